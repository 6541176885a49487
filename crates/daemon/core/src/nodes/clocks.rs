//! Compares the system clocks of the nodes. A node with a wrong clock rejects every signature, so
//! it must neither serve nor lead.

use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_base::{Instant, UnixMillis};

use super::Nodes;

/// Two clocks agree if they differ by at most this much, which is the tolerance of request
/// signatures.
const DIFFERENCE_MAX: Duration = Duration::from_secs(5 * 60);
/// How long a reading of another node's clock stays valid.
const READING_AGE_MAX: Duration = Duration::from_secs(10);

/// Another node's system clock, and when it was reported.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) time: UnixMillis,
    pub(super) received: Instant,
}

impl Nodes {
    /// Returns whether most nodes agree on a time that this node's clock does not show.
    pub fn is_clock_wrong(&self) -> bool {
        let others = self.other_clocks();
        is_outvoted(self.env.clock.now(), others.iter().map(|(_, time)| *time))
    }

    /// Notes whether this node's system clock agrees with *domain time*, the clock that is kept in
    /// the store.
    ///
    /// If two nodes' clocks disagree and there is no majority, the node whose clock also disagrees
    /// with domain time should not lead.
    pub fn set_has_steady_clock(&self, is_steady: bool) {
        self.has_steady_clock.store(is_steady, Ordering::Relaxed);
    }

    /// Returns whether this node's clock disagrees with domain time and with every clock that other
    /// nodes have reported. Returns `false` if no other node has reported its clock.
    pub(super) fn is_clock_doubtful(&self) -> bool {
        let (others, own) = (self.other_clocks(), self.env.clock.now());
        !self.has_steady_clock.load(Ordering::Relaxed)
            && !others.is_empty()
            && !others.iter().any(|(_, time)| agree(own, *time))
    }

    /// Returns the names of the nodes whose clocks disagree with this one's.
    pub(super) fn disagreeing_clocks(&self) -> Vec<String> {
        let (others, own) = (self.other_clocks(), self.env.clock.now());
        let disagreeing = others.into_iter().filter(|(_, time)| !agree(own, *time));
        disagreeing.map(|(name, _)| name).collect()
    }

    /// Returns the estimated current time on each node that has reported its clock recently.
    fn other_clocks(&self) -> Vec<(String, UnixMillis)> {
        let (roster, now) = (self.roster(), self.now());
        let clocks = roster.joined().filter_map(|member| {
            let reading = self.peer(member.id).clock?;
            let age = now.since(reading.received);
            (age <= READING_AGE_MAX).then(|| (member.name.clone(), reading.time.plus(age)))
        });
        clocks.collect()
    }
}

fn agree(one: UnixMillis, other: UnixMillis) -> bool {
    Duration::from_millis(one.0.abs_diff(other.0)) <= DIFFERENCE_MAX
}

/// Returns whether a majority of all clocks agrees with one of `others`, while no majority agrees
/// with `own`.
fn is_outvoted(own: UnixMillis, others: impl Iterator<Item = UnixMillis>) -> bool {
    let all: Vec<_> = others.chain([own]).collect();
    let has_majority = |time| all.iter().filter(|it| agree(time, **it)).count() * 2 > all.len();
    !has_majority(own) && all.iter().copied().any(has_majority)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_outvotes_a_clock() {
        let minutes = |count: i64| UnixMillis(count * 60_000);
        for (own, others, expected) in [
            (120, &[0, 0][..], true),
            (-120, &[0, 1], true),
            (6, &[0, 0], true),
            (5, &[0, 0], false),
            (0, &[120, 0], false),
            (4, &[-4, 0], false),
            (120, &[], false),
            (120, &[0], false),
            (120, &[0, 60], false),
            (120, &[120, 0, 0], false),
            (120, &[120, 0, 0, 0], true),
        ] {
            let others = others.iter().copied().map(minutes);
            assert_eq!(is_outvoted(minutes(own), others), expected, "{own}");
        }
    }
}
