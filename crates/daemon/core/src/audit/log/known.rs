//! Remembers which records are already in the log although the outbox could deliver them again.
//! These are the records at the end of the log when it was opened, and the records moved from the
//! outbox since then whose outbox entries may still exist. The number of remembered records is
//! bounded.

use super::EventIds;

/// The maximum number of moved event IDs that are remembered. Beyond it, a record may be written
/// twice, and its event ID identifies the duplicate.
const KNOWN_MAX: usize = 65_536;

/// Event ids of records that the log holds.
pub(super) struct KnownEvents {
    at_start: EventIds,
    moved: EventIds,
}

impl KnownEvents {
    /// Starts with the event IDs that were found at the end of the log.
    pub(super) fn new(at_start: EventIds) -> Self {
        Self {
            at_start,
            moved: EventIds::new(),
        }
    }

    pub(super) fn contains(&self, event_id: &str) -> bool {
        self.at_start.contains(event_id) || self.moved.contains(event_id)
    }

    pub(super) fn add<'i>(&mut self, event_ids: impl Iterator<Item = &'i String>) {
        let room = KNOWN_MAX.saturating_sub(self.moved.len());
        self.moved.extend(event_ids.take(room).cloned());
    }

    pub(super) fn forget<'i>(&mut self, event_ids: impl Iterator<Item = &'i String>) {
        for event_id in event_ids {
            self.moved.remove(event_id);
        }
    }

    pub(super) fn forget_start(&mut self) {
        self.at_start = EventIds::new();
    }
}
