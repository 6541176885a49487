//! Decides which waiting events of a webhook become a summary, and which one is sent next.

use std::collections::BTreeMap;
use std::time::Duration;

use strongroom_base::{Instant, UnixMillis};

use crate::records::{EventRecord, Group};

/// A group sends this many single events in a window, and then one summary for each further window.
pub(super) const SINGLES_MAX: usize = 10;
pub(super) const WINDOW: Duration = Duration::from_secs(60);
/// How long routine changes are collected, from the first one.
const ROUTINE_WINDOW: Duration = Duration::from_secs(24 * 60 * 60);

/// For each group in a window, its start and the messages that it has used up.
#[derive(Default)]
pub(super) struct Windows(BTreeMap<Group, (Instant, usize)>);

#[derive(Default)]
pub(super) struct Plan<'e> {
    /// Each set of events that becomes one summary.
    pub(super) merges: Vec<Vec<&'e EventRecord>>,
    /// The event to send, which is in none of those.
    pub(super) next: Option<&'e EventRecord>,
}

impl Windows {
    pub(super) fn count_sent(&mut self, now: Instant, event: &EventRecord) {
        let (_, used) = self.0.entry(event.group()).or_insert((now, 0));
        *used += if event.is_summary() { SINGLES_MAX } else { 1 };
    }

    pub(super) fn plan<'e>(
        &mut self,
        (now, date): (Instant, UnixMillis),
        waiting: impl Iterator<Item = &'e EventRecord>,
    ) -> Plan<'e> {
        self.0.retain(|_, (start, _)| now.since(*start) < WINDOW);
        let mut groups: BTreeMap<Group, Vec<&EventRecord>> = BTreeMap::new();
        for event in waiting {
            groups.entry(event.group()).or_default().push(event);
        }
        let (mut merges, mut candidates) = (Vec::new(), Vec::new());
        for (group, mut events) in groups {
            let used = self.0.get(&group).map_or(0, |(_, used)| *used);
            events.sort_by_key(|event| event.time);
            if events.iter().any(|event| event.is_routine()) {
                match events.as_slice() {
                    [summary] => {
                        candidates.extend(is_day_over(summary, date).then_some((used, *summary)))
                    }
                    _ => merges.push(events),
                }
                continue;
            }
            let (mut rest, mut singles): (Vec<_>, Vec<_>) =
                events.into_iter().partition(|event| event.is_summary());
            rest.extend(singles.drain(singles.len().min(SINGLES_MAX.saturating_sub(used))..));
            let summary = rest.first().filter(|_| used == 0 && rest.len() == 1);
            let first = singles
                .first()
                .into_iter()
                .chain(summary)
                .min_by_key(|event| event.time);
            candidates.extend(first.map(|event| (used, *event)));
            merges.extend((rest.len() > 1).then_some(rest));
        }
        // The group that has sent the least goes first.
        let next = candidates
            .into_iter()
            .min_by_key(|(used, event)| (*used, event.time));
        Plan {
            merges,
            next: next.map(|(_, event)| event),
        }
    }
}

/// The stored time outlasts a restart and a change of leader. If the clock was set back since, the
/// summary does not wait for that time to return.
fn is_day_over(summary: &EventRecord, date: UnixMillis) -> bool {
    let start = UnixMillis::from(summary.time);
    date.since(start).max(start.since(date)) >= ROUTINE_WINDOW
}

#[cfg(test)]
mod tests;
