//! Limits the refusals that anonymous clients can write to the audit log. Each node counts its own.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Mutex;

use strongroom_core::storage::key::KeyName;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;

/// The most refusals of one address for one key that are audited in an hour.
const SENDER_REFUSALS_MAX: usize = 10;
/// The same for all addresses.
const KEY_REFUSALS_MAX: usize = 200;
/// The same for all keys. It also bounds the counts in memory.
const REFUSALS_MAX: usize = 20_000;

const HOUR_SECONDS: i64 = 60 * 60;

/// The audited refusals of the current hour.
#[derive(Default)]
struct Hour {
    /// When the hour ends, in seconds of domain time.
    end: i64,
    count: usize,
    senders: HashMap<KeyName, Vec<IpAddr>>,
}

/// Counts a refusal, and returns whether it is audited.
pub(crate) fn count(core: &Core, key: &KeyName, address: IpAddr) -> bool {
    let now = core.domain_time().seconds();
    let hour = core.extensions.get::<Mutex<Hour>>();
    let mut hour = locked(&hour);
    if now >= hour.end {
        *hour = Hour {
            end: now + HOUR_SECONDS,
            ..Hour::default()
        };
    }
    if hour.count >= REFUSALS_MAX {
        return false;
    }
    let senders = hour.senders.entry(key.clone()).or_default();
    let earlier = senders.iter().filter(|other| **other == address).count();
    if earlier >= SENDER_REFUSALS_MAX || senders.len() >= KEY_REFUSALS_MAX {
        return false;
    }
    senders.push(address);
    let is_last = earlier + 1 == SENDER_REFUSALS_MAX || senders.len() == KEY_REFUSALS_MAX;
    hour.count += 1;
    if is_last || hour.count == REFUSALS_MAX {
        let key = key.arn();
        tracing::warn!(key, %address, "refused unlocks have reached an hourly audit limit");
    }
    true
}
