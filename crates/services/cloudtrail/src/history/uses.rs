//! The summary of a page: the last time of each use. Its size depends on the number of distinct
//! uses, and not on the number of events.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::{Event, Use};
use strongroom_core::storage::records::Millis;

use super::Query;
use super::matching::region_of;

/// A page ends once the names in its uses have this size.
const NAME_BYTES_MAX: usize = 1 << 20;
/// Or with this many events, so that a slow machine answers before the client gives up.
const EVENTS_MAX: usize = 16_384;

/// The uses in one part of a log.
#[derive(Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Uses {
    /// The last time of each.
    #[n(0)]
    pub last: BTreeMap<Use, Millis>,
    /// The number of events that it summarizes.
    #[n(1)]
    pub events: usize,
    /// The time of the log's first record.
    #[n(2)]
    pub log_start: Option<Millis>,
    /// The Region of the search, and the others in which its principal has events.
    #[n(3)]
    pub regions: BTreeSet<String>,
    #[cbor(skip)]
    name_bytes: usize,
}

impl Uses {
    /// Adds the uses of `event`, or only its Region if that is not the Region of `query`. Returns
    /// false if the page is full.
    pub(super) fn add(&mut self, event: &Event<'_>, query: &Query) -> bool {
        if self.name_bytes >= NAME_BYTES_MAX || self.events >= EVENTS_MAX {
            return false;
        }
        self.events += 1;
        let uses = if query.lists_assumptions() {
            Vec::from_iter(event.assumption())
        } else if region_of(event) == query.region.as_str() {
            event.uses()
        } else {
            self.regions.insert(region_of(event).to_owned());
            return true;
        };
        for used in uses {
            self.insert(used, event.time().into());
        }
        true
    }

    /// Adds the uses in the log of another node.
    pub(crate) fn merge(&mut self, other: Self) {
        self.events += other.events;
        self.regions.extend(other.regions);
        self.log_start = self.log_start.into_iter().chain(other.log_start).min();
        for (used, time) in other.last {
            self.insert(used, time);
        }
    }

    fn insert(&mut self, used: Use, time: Millis) {
        let last = self.last.entry(used).or_insert_with_key(|used| {
            self.name_bytes += used.principal.len()
                + used.resource.len()
                + used.through.as_ref().map_or(0, String::len)
                + used.person.as_ref().map_or(0, String::len);
            time
        });
        *last = time.max(*last);
    }
}
