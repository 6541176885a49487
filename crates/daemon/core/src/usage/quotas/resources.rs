//! Resource quotas (KMS Developer Guide, "Resource quotas"). A call that would exceed one fails
//! with LimitExceededException.

use std::fmt::Display;
use std::ops::ControlFlow;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_aws::error::KmsException;
use strongroom_aws::text;
use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, Region};
use strongroom_store::Cursor;

use super::Defaults;
use crate::failure::{Failure, refuse_with};
use crate::state::State;
use crate::storage::records::KeyRecord;
use crate::storage::scan;
use crate::threads::sharded::Sharded;

/// AWS's quota of aliases per key, which is also the highest that can be configured.
pub const ALIASES_PER_KEY_MAX: usize = 50;
pub const GRANTS_PER_KEY_MAX: u32 = 50_000;
/// The highest quota of custom key stores of one account in one Region.
pub const KEY_STORES_MAX: usize = 100;
const AWS_KEY_STORES: usize = 10;
/// AWS's quota of keys of one account in one Region.
const AWS_KEYS: u32 = 100_000;
/// The default space for the certificates of one account. In etcd, they take up to three times as
/// much.
pub(super) const CERTIFICATE_MIB: usize = 256;
/// The default number of parameters: the sum of AWS's quotas for the two tiers.
pub(super) const PARAMETERS: usize = 110_000;
/// The maximum number of cached key counts in a shard. A full shard is cleared, and its keys are
/// counted again when needed.
const KNOWN_MAX: usize = 1024;
/// How long a count that has reached the quota is trusted before the keys are counted again.
const FULL_TIME: Duration = Duration::from_secs(1);

/// The resource quotas of an account or a key. An unset quota takes its built-in value; for `keys`,
/// that means no limit and no counting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Resources {
    /// Keys of one account in one Region, in any state; those that AWS services manage do not count.
    pub keys: Option<u32>,
    /// Aliases of one key, at most 50.
    pub aliases_per_key: Option<usize>,
    /// Grants on one key, at most 50,000.
    pub grants_per_key: Option<u32>,
    /// Custom key stores of one account in one Region, at most 100.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub custom_key_stores: Option<usize>,
    /// The space for the CAs, certificates and ACME resources of one account, in MiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_mib: Option<usize>,
    /// Parameters of one account in one Region, in both tiers together.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parameters: Option<usize>,
}

impl Resources {
    /// Validates the quotas, and fills in the unset ones from `defaults`.
    pub(super) fn with(self, defaults: Defaults) -> Result<Self, String> {
        let too_many = |name, most: &dyn Display| {
            let text = format!("the quota {name} must be at most {most}");
            Err(text)
        };
        if self.aliases_per_key > Some(ALIASES_PER_KEY_MAX) {
            return too_many("aliases_per_key", &ALIASES_PER_KEY_MAX);
        }
        if self.grants_per_key > Some(GRANTS_PER_KEY_MAX) {
            return too_many("grants_per_key", &GRANTS_PER_KEY_MAX);
        }
        if self.custom_key_stores > Some(KEY_STORES_MAX) {
            return too_many("custom_key_stores", &KEY_STORES_MAX);
        }
        Ok(match defaults {
            Defaults::None => self,
            Defaults::Aws => Self {
                keys: self.keys.or(Some(AWS_KEYS)),
                custom_key_stores: self.custom_key_stores.or(Some(AWS_KEY_STORES)),
                ..self
            },
        })
    }
}

/// Cached key counts, for the accounts and Regions whose quota has been checked.
#[derive(Default)]
pub(super) struct Keys(Sharded<CountScope, Known>);

/// An account, a Region, and the leader's term of office in which their keys were counted. The term
/// is 0 on a single server. In a cluster, a new term does not find the earlier counts, which lack
/// any keys that another leader has created meanwhile.
type CountScope = (AccountId, Region, u64);

#[derive(Clone, Copy)]
struct Known {
    counted: u32,
    /// The number of creations that have started since the count.
    begun: u32,
    at: UnixMillis,
}

impl Keys {
    /// Reserves quota for one more key. Concurrent creations may exceed the quota, as in AWS.
    pub(super) async fn take(
        &self,
        state: &State,
        resources: &Resources,
        (account, region): (AccountId, Region),
    ) -> Result<(), Failure> {
        let Some(quota) = resources.keys else {
            return Ok(());
        };
        let now = state.domain_time();
        let home = (
            account,
            region,
            state.nodes().map_or(0, |nodes| nodes.term()),
        );
        let has_room = match self.room(&home, quota, now) {
            Some(has_room) => has_room,
            None => {
                let counted = count(state, &home, quota).await?;
                self.note(&home, counted, (now, state.domain_time()));
                self.room(&home, quota, now).unwrap_or(false)
            }
        };
        match has_room {
            true => Ok(()),
            // Counting stops at the quota, so the actual number is unknown.
            false => Err(refuse_with(
                KmsException::LimitExceeded,
                text::too_many_keys(quota, quota),
            )),
        }
    }

    /// Returns whether the quota has room, and reserves it if so. Returns `None` if the keys must
    /// be counted first.
    fn room(&self, home: &CountScope, quota: u32, now: UnixMillis) -> Option<bool> {
        let mut shard = self.0.shard(home);
        let known = shard.get_mut(home)?;
        if known.counted.saturating_add(known.begun) < quota {
            known.begun += 1;
            return Some(true);
        }
        // Recount after a while: some creations may have failed, and keys may have been deleted.
        (now.since(known.at) < FULL_TIME).then_some(false)
    }

    /// Caches the number of keys that a scan from `began` to `at` has counted. If another task has
    /// cached a count meanwhile, that count stays, because it includes later reservations.
    fn note(&self, home: &CountScope, counted: u32, (began, at): (UnixMillis, UnixMillis)) {
        let mut shard = self.0.shard(home);
        if shard.get(home).is_some_and(|known| known.at >= began) {
            return;
        }
        if shard.len() >= KNOWN_MAX {
            shard.clear();
        }
        let begun = 0;
        shard.insert(home.clone(), Known { counted, begun, at });
    }
}

/// Counts the customer managed keys, and stops at `most`.
async fn count(
    state: &State,
    (account, region, _): &CountScope,
    most: u32,
) -> Result<u32, Failure> {
    let records = &state.records;
    let read = |after: Option<&Cursor>, limit| records.list_keys(account, region, after, limit);
    let mut counted: u32 = 0;
    let take = |key: KeyRecord| {
        counted = counted.saturating_add(u32::from(key.managed_for.is_none()));
        match counted < most {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    };
    scan::each(None, read, take).await?;
    Ok(counted)
}
