//! Selects the newest events for a page from a backward scan of the log.
//!
//! The log is not in the order of time, because the record of a change waits in the outbox while
//! later calls are logged. Each event is returned exactly once, whatever the times are. The order
//! is exact unless a record is displaced by more than one call can scan.

use strongroom_base::UnixMillis;

use super::cursor::{Cursor, Place, Rank, Returned};

/// The most bytes of stored records on a page, unless it has only one. Their events take several
/// times as much.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// The most matching events that one call sorts.
pub(super) const SORTED_MAX: usize = 8192;

struct Selected<T> {
    rank: Rank,
    bytes: usize,
    event: T,
}

/// Matching events that did not fit on the page.
#[derive(Clone, Copy)]
struct Deferred {
    highest: Rank,
    last_place: Place,
}

/// A page under construction.
pub(super) struct Selection<T> {
    limit: usize,
    /// The events of earlier pages that this scan meets again.
    returned: Option<Returned>,
    /// In descending order of rank.
    selected: Vec<Selected<T>>,
    bytes: usize,
    deferred: Option<Deferred>,
    offered: usize,
}

impl<T> Selection<T> {
    pub(super) fn new(limit: usize, returned: Option<Returned>) -> Self {
        Self {
            limit,
            returned,
            selected: Vec::new(),
            bytes: 0,
            deferred: None,
            offered: 0,
        }
    }

    /// Considers the next matching event, whose record has `bytes` bytes. `event` is called only if
    /// it fits, and returns `None` for a duplicate. Returns false if the scan must stop before it.
    pub(super) fn offer(
        &mut self,
        rank: Rank,
        bytes: usize,
        event: impl FnOnce() -> Option<T>,
    ) -> bool {
        if self.offered >= SORTED_MAX {
            return false;
        }
        self.offered += 1;
        if let Some(returned) = self.returned.filter(|it| rank >= it.down_to) {
            // Further back, this event would count as returned. It waits for a cursor without
            // exceptions.
            return rank.place >= returned.from;
        }
        let index = self.selected.partition_point(|it| it.rank > rank);
        if index >= self.limit || self.deferred.is_some_and(|it| rank < it.highest) {
            self.defer(rank);
        } else if let Some(event) = event() {
            self.selected.insert(index, Selected { rank, bytes, event });
            self.bytes += bytes;
            self.shrink();
        }
        true
    }

    fn shrink(&mut self) {
        while self.selected.len() > self.limit
            || self.selected.len() > 1 && self.bytes > PAGE_BYTES_MAX
        {
            let Some(oldest) = self.selected.pop() else {
                return;
            };
            self.bytes -= oldest.bytes;
            self.defer(oldest.rank);
        }
    }

    fn defer(&mut self, rank: Rank) {
        let earlier = self.deferred;
        self.deferred = Some(Deferred {
            highest: earlier.map_or(rank, |it| it.highest.max(rank)),
            last_place: earlier.map_or(rank.place, |it| it.last_place.max(rank.place)),
        });
    }

    /// Returns whether a further page is known to have an event.
    pub(super) fn has_overflowed(&self) -> bool {
        self.deferred.is_some()
    }

    /// Returns whether the page is final, if no record before `place` is newer than `newest`.
    pub(super) fn is_complete(&self, place: Place, newest: UnixMillis) -> bool {
        let is_full = self.selected.len() >= self.limit || self.has_overflowed();
        // `newest` can be wrong after a clock change, and the cursor must not depend on it.
        let has_covered_exceptions = self.returned.is_none_or(|it| place <= it.from);
        let oldest = self.selected.last().map(|it| it.rank.time.into());
        is_full && has_covered_exceptions && oldest >= Some(newest)
    }

    /// Returns the events, each with the cursor that starts at it, and the cursor of the next page.
    /// The records before `unread` were not scanned.
    pub(super) fn finish(self, unread: Option<Place>) -> (Vec<(T, Cursor)>, Option<Cursor>) {
        let last_deferred = self.deferred.map(|it| it.last_place);
        let places: Vec<_> = self.selected.iter().map(|it| it.rank.place).collect();
        let mut returned = self.returned;
        let mut events = Vec::with_capacity(places.len());
        for (index, Selected { rank, event, .. }) in self.selected.into_iter().enumerate() {
            let remaining = places.iter().copied().skip(index).chain(last_deferred);
            let last = remaining.fold(rank.place, Place::max);
            events.push((event, cursor_through(last, returned)));
            returned = Some(Returned {
                from: returned.map_or(rank.place, |it| it.from.min(rank.place)),
                down_to: rank,
            });
        }
        let next = last_deferred.map(|last| cursor_through(last, returned));
        (events, next.or(unread.map(Cursor::at)))
    }
}

/// Returns the cursor of the events up to and including `last`, except those in `returned`.
fn cursor_through(last: Place, returned: Option<Returned>) -> Cursor {
    Cursor {
        before: last.successor(),
        returned: returned.filter(|it| it.from < last),
    }
}
