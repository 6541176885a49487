//! The `[quotas]` table of the configuration. A service with quotas of its own adds a section here.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_core::usage::quotas::{Defaults, Quotas, Resources};
use strongroom_service_cloudhsm as cloudhsm;

use super::operations;

/// Quotas as they are written: TOML in a configuration, JSON for a control of development.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Written {
    /// What counts where nothing is said.
    #[serde(default)]
    pub defaults: Defaults,
    /// Calls a second, by the name of the quota: an operation's, or that of a group such as `symmetric`.
    #[serde(default)]
    pub requests: BTreeMap<String, u32>,
    /// What an account or a key may have.
    #[serde(default)]
    pub resources: Resources,
    /// What IAM lets an account have, by the name of the quota.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub iam: BTreeMap<String, usize>,
    /// Clusters and HSMs.
    #[serde(default)]
    pub cloudhsm: cloudhsm::quotas::CloudHsmQuotas,
}

impl Written {
    /// Returns the quotas to enforce. Fails if a name is unknown or a value exceeds its maximum.
    pub fn validate(&self) -> Result<Quotas, String> {
        let quotas = Quotas::new(
            self.defaults,
            &self.requests,
            self.resources,
            &self.iam,
            operations(),
        )?;
        Ok(quotas.with_section(self.cloudhsm.validated()?))
    }
}
