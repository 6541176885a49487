//! The Regions that this node's gateways serve, so that no client is enrolled for another one.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;

const REGIONS_MAX: usize = 64;
/// A Region is forgotten when only others have had heartbeats for this long.
const SILENCE_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Heartbeats(Mutex<BTreeMap<AccountId, BTreeMap<Region, Instant>>>);

/// Notes a heartbeat of a gateway.
pub fn note(core: &Core, account: AccountId, region: Region) {
    let (heartbeats, now) = (
        core.extensions.get::<Heartbeats>(),
        core.env.clock.monotonic(),
    );
    let mut accounts = locked(&heartbeats.0);
    let regions = accounts.entry(account).or_default();
    regions.retain(|_, time| now.since(*time) < SILENCE_MAX);
    if regions.len() < REGIONS_MAX {
        regions.insert(region, now);
    }
}

pub(crate) fn served(core: &Core, account: AccountId) -> Vec<Region> {
    let heartbeats = core.extensions.get::<Heartbeats>();
    locked(&heartbeats.0)
        .get(&account)
        .into_iter()
        .flat_map(BTreeMap::keys)
        .cloned()
        .collect()
}
