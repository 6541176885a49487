//! Quotas on an account's request rates and resources. Without configuration, only those of IAM and
//! CloudHSM apply, and nothing else is counted. Limits that AWS fixes for everybody, such as 50
//! tags, are checked by the operations that they restrict.

mod counted;
pub mod iam;
mod requests;
mod resources;

use std::any::Any;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_base::id::{AccountId, Region};

use crate::failure::Failure;
use crate::operation::{Input, Op};
use crate::state::State;
use crate::threads::extensions::Extensions;

use requests::Requests;
use resources::Keys;
pub use resources::Resources;
pub use resources::{ALIASES_PER_KEY_MAX, GRANTS_PER_KEY_MAX, KEY_STORES_MAX};

/// The values of the quotas that the configuration does not set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Defaults {
    /// No quota.
    #[default]
    None,
    /// AWS's default quotas.
    Aws,
}

/// The quotas in force.
pub struct Quotas {
    requests: Requests,
    resources: Resources,
    iam: iam::Configured,
    keys: Keys,
    /// The quotas that services define themselves, by type.
    sections: Extensions,
}

impl Quotas {
    /// Builds the configured quotas for `operations`. Fails if a name is unknown or a value exceeds
    /// its maximum.
    pub fn new(
        defaults: Defaults,
        requests: &BTreeMap<String, u32>,
        resources: Resources,
        iam: &BTreeMap<String, usize>,
        operations: impl Iterator<Item = &'static Op>,
    ) -> Result<Self, String> {
        Ok(Self {
            requests: Requests::new(defaults, requests, operations)?,
            resources: resources.with(defaults)?,
            iam: iam::Configured::new(iam)?,
            keys: Keys::default(),
            sections: Extensions::default(),
        })
    }

    /// Adds the quotas of a service.
    pub fn with_section<T: Any + Send + Sync>(self, section: T) -> Self {
        self.sections.get_or_insert_with(|| section);
        self
    }

    /// Returns the quotas of a service, or their defaults if none were added.
    pub fn section<T: Any + Copy + Default + Send + Sync>(&self) -> T {
        *self.sections.get()
    }

    /// Counts a call of `op` by an account in a Region. Fails with ThrottlingException if the
    /// account has exceeded its quota for the current second.
    pub(crate) fn spend(
        &self,
        state: &State,
        op: &Op,
        input: &Input<'_>,
        (account, region): (AccountId, &Region),
    ) -> Result<(), Failure> {
        let second = state.env.clock.monotonic().0.as_secs();
        self.requests.spend(op, input, (account, region), second)
    }

    /// Reserves quota for one more key of `account` in `region`. Fails with LimitExceededException
    /// if none is left.
    pub(crate) async fn take_key(
        &self,
        state: &State,
        account: AccountId,
        region: &Region,
    ) -> Result<(), Failure> {
        let home = (account, region.clone());
        self.keys.take(state, &self.resources, home).await
    }
}

/// Returns the quota of keys of one account in one Region, if there is one.
pub fn keys(quotas: Option<&Quotas>) -> Option<u32> {
    quotas?.resources.keys
}

/// Returns how many aliases a key may have under `quotas`.
pub fn aliases_per_key(quotas: Option<&Quotas>) -> usize {
    let quota = quotas.and_then(|quotas| quotas.resources.aliases_per_key);
    quota.unwrap_or(ALIASES_PER_KEY_MAX)
}

/// Returns how many grants a key may have under `quotas`.
pub fn grants_per_key(quotas: Option<&Quotas>) -> u32 {
    let quota = quotas.and_then(|quotas| quotas.resources.grants_per_key);
    quota.unwrap_or(GRANTS_PER_KEY_MAX)
}

/// Returns how many custom key stores an account may have in a Region under `quotas`.
pub fn key_stores(quotas: Option<&Quotas>) -> usize {
    let quota = quotas.and_then(|quotas| quotas.resources.custom_key_stores);
    quota.unwrap_or(KEY_STORES_MAX)
}

/// Returns how many MiB the certificates of an account may take under `quotas`.
pub fn certificate_mib(quotas: Option<&Quotas>) -> usize {
    let quota = quotas.and_then(|quotas| quotas.resources.certificate_mib);
    quota.unwrap_or(resources::CERTIFICATE_MIB)
}

/// Returns how many parameters an account may have in a Region under `quotas`.
pub fn parameters(quotas: Option<&Quotas>) -> usize {
    let quota = quotas.and_then(|quotas| quotas.resources.parameters);
    quota.unwrap_or(resources::PARAMETERS)
}
