//! A full store refuses the calls that cancel a deletion. No scheduled deletion therefore begins
//! while the store is full, or within a day after it.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::UnixMillis;

use super::Kms;
use crate::storage::records::Millis;
use crate::threads::sharded::locked;

/// The file in the data folder that keeps the [`Phase`] across a restart.
pub(super) const FILE: &str = "deletion-grace";
/// How long a deletion can be cancelled once the store has room again.
const GRACE: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// There is no file.
    Normal,
    /// The file is empty, so that it needs no free block.
    Full,
    /// The file has one line: the end of the grace period, in milliseconds of domain time.
    Until(UnixMillis),
}

/// Whether this server's store is full, or recently was.
pub(super) struct DeletionGrace {
    file: PathBuf,
    phase: Mutex<Phase>,
}

impl DeletionGrace {
    pub(super) fn open(file: PathBuf) -> Self {
        let parse = |text: String| text.strip_suffix('\n')?.parse().ok().map(UnixMillis);
        let phase = Mutex::new(match fs::read_to_string(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Phase::Normal,
            read => read.ok().and_then(parse).map_or(Phase::Full, Phase::Until),
        });
        Self { file, phase }
    }

    /// Notes whether the store is full at `now`. Returns the earliest time for a deletion, if that
    /// is later.
    fn observe(&self, is_full: bool, now: UnixMillis) -> Option<UnixMillis> {
        let (mut phase, latest) = (locked(&self.phase), now.plus(GRACE));
        let next = match *phase {
            _ if is_full => Phase::Full,
            Phase::Full => Phase::Until(latest),
            Phase::Until(end) if end <= now => Phase::Normal,
            unchanged => unchanged,
        };
        if std::mem::replace(&mut *phase, next) != next
            && let Err(error) = self.save(next)
        {
            tracing::warn!(%error, "the grace period of deletions may not survive a restart");
        }
        match next {
            Phase::Normal => None,
            Phase::Full => Some(latest),
            Phase::Until(end) => Some(end.min(latest)),
        }
    }

    fn save(&self, phase: Phase) -> io::Result<()> {
        match phase {
            Phase::Normal => fs::remove_file(&self.file),
            Phase::Full => fs::write(&self.file, ""),
            Phase::Until(end) => fs::write(&self.file, format!("{}\n", end.0)),
        }
    }
}

impl Kms {
    /// Checks whether the store is full, and returns the end of the grace period if one is running.
    pub(crate) fn observe_deletion_grace(&self) -> Option<UnixMillis> {
        let is_full = self.records.is_full() || !self.audit.has_room();
        self.deletion_grace.observe(is_full, self.domain_time())
    }

    /// Returns the later date of a deletion that is due at `deadline`, if a full store postpones it.
    pub(crate) fn extended_deadline(&self, deadline: Millis) -> Option<Millis> {
        let end = self.observe_deletion_grace().map(Millis::from);
        end.filter(|_| deadline != Millis::DELETION_BEGUN)
    }

    /// Returns whether a deletion that was scheduled for `deadline` can no longer be cancelled.
    pub(crate) fn is_window_over(&self, deadline: Millis) -> bool {
        UnixMillis::from(deadline) <= self.domain_time()
            && self.extended_deadline(deadline).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grace_period_ends_a_day_after_there_is_room_with_or_without_restarts() {
        let hour = |number: i64| UnixMillis(number * 3_600_000);
        for restarts in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let file = folder.path().join(FILE);
            let mut grace = DeletionGrace::open(file.clone());
            for (is_full, now, end) in [
                (false, 1, None),
                (true, 2, Some(26)),
                (false, 100, Some(124)),
                (false, 123, Some(124)),
                (false, 124, None),
            ] {
                if restarts {
                    grace = DeletionGrace::open(file.clone());
                }
                assert_eq!(grace.observe(is_full, hour(now)), end.map(hour), "{now}");
                assert_eq!(file.exists(), end.is_some());
            }
        }
    }
}
