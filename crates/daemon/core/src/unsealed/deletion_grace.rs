//! Postpones deletions because of a full store. A full store refuses the calls that cancel a
//! deletion. No scheduled deletion therefore begins while the store is full, or during a *grace
//! period* of one day after it has room again.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_base::durable::Draft;

use super::Core;
use crate::restriction::Activity;
use crate::storage::records::Millis;
use crate::threads::sharded::locked;

/// The file in the data folder that keeps the [`Phase`] across a restart.
pub const FILE: &str = "deletion-grace";
/// The largest size of that file.
pub const BYTES_MAX: u64 = 64;
/// How long a deletion can be cancelled once the store has room again.
const GRACE: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// No grace period is running. There is no file.
    Normal,
    /// The store is full. The file is empty, so that it needs no free block.
    Full,
    /// A grace period is running. The file has one line: its end, in milliseconds of domain time.
    Until(UnixMillis),
}

/// Whether this server's store is full, or recently was.
pub(super) struct DeletionGrace {
    file: PathBuf,
    phases: Mutex<Phases>,
}

struct Phases {
    current: Phase,
    saved: Phase,
}

impl DeletionGrace {
    pub(super) fn open(file: PathBuf) -> Self {
        let parse = |text: String| text.strip_suffix('\n')?.parse().ok().map(UnixMillis);
        let saved = match fs::read_to_string(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Phase::Normal,
            read => read.ok().and_then(parse).map_or(Phase::Full, Phase::Until),
        };
        let current = saved;
        let phases = Mutex::new(Phases { current, saved });
        Self { file, phases }
    }

    /// Notes whether the store is full at the domain time `now`, and returns the end of the grace
    /// period if one is running. A new period counts from `start`.
    fn observe(&self, is_full: bool, now: UnixMillis, start: UnixMillis) -> Option<UnixMillis> {
        let (mut phases, latest) = (locked(&self.phases), start.plus(GRACE));
        let next = match phases.current {
            _ if is_full => Phase::Full,
            Phase::Full => Phase::Until(latest),
            Phase::Until(end) if end <= now => Phase::Normal,
            // `end` is more than a day later than the end of a period that would start now. It was
            // probably computed from a system clock that was far ahead, so restart the period. The
            // other explanation is that the system clock is now more than a day behind. Restarting
            // is safe then too: once the clock is corrected, domain time takes a day to follow the
            // jump, so deletions still wait that long.
            Phase::Until(end) if end > latest.plus(GRACE) => Phase::Until(latest),
            unchanged => unchanged,
        };
        let has_changed = std::mem::replace(&mut phases.current, next) != next;
        if phases.saved != next {
            match self.save(next) {
                Ok(()) => phases.saved = next,
                Err(error) if has_changed => {
                    tracing::warn!(%error, "{FILE} cannot be updated; retrying");
                }
                Err(_) => {}
            }
        }
        match next {
            Phase::Normal => None,
            Phase::Full => Some(latest),
            Phase::Until(end) => Some(end),
        }
    }

    fn save(&self, phase: Phase) -> io::Result<()> {
        let content = match phase {
            Phase::Normal => {
                return fs::remove_file(&self.file).or_else(|error| match error.kind() {
                    ErrorKind::NotFound => Ok(()),
                    _ => Err(error),
                });
            }
            Phase::Full => String::new(),
            Phase::Until(end) => format!("{}\n", end.0),
        };
        let replace = || {
            let mut draft = Draft::at(self.file.with_extension("new"), &self.file)?;
            draft.write_all(content.as_bytes())?;
            draft.replace()
        };
        replace().or_else(|error| match phase {
            // A full disk may refuse even an empty temporary file, but the end of an earlier period
            // must not stay in the real file. So empty the file in place, which is atomic too.
            Phase::Full if self.file.exists() => File::options()
                .write(true)
                .truncate(true)
                .open(&self.file)?
                .sync_all(),
            _ => Err(error),
        })
    }
}

impl Core {
    /// Checks whether the store is full, and returns the end of the grace period if one is running.
    pub fn observe_deletion_grace(&self) -> Option<UnixMillis> {
        self.update_deletion_grace(self.records.is_full() || !self.audit.has_room())
    }

    /// Starts a grace period, because the store may have been full without this server's knowledge.
    pub fn start_deletion_grace(&self) {
        self.update_deletion_grace(true);
    }

    fn update_deletion_grace(&self, is_full: bool) -> Option<UnixMillis> {
        // The period starts from the later of domain time and the system clock. Domain time alone
        // could lag after a restart, because a full store could not record it.
        let (now, start) = (self.deletion_time(), self.later_time());
        self.deletion_grace.observe(is_full, now, start)
    }

    /// Returns the date to which a full store postpones a deletion that is due at `deadline`: the
    /// end of the grace period. Returns `None` if no period is running, or the deletion has begun.
    pub fn extended_deadline(&self, deadline: Millis) -> Option<Millis> {
        let end = self.observe_deletion_grace().map(Millis::from);
        end.filter(|_| deadline != Millis::DELETION_BEGUN)
    }

    /// Returns whether a deletion that was scheduled for `deadline` can no longer be cancelled.
    pub fn is_window_over(&self, deadline: Millis) -> bool {
        UnixMillis::from(deadline) <= self.deletion_time()
            && self.extended_deadline(deadline).is_none()
            && (deadline == Millis::DELETION_BEGUN || self.may(Activity::Destroy))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(number: i64) -> UnixMillis {
        UnixMillis(number * 3_600_000)
    }

    #[test]
    fn the_grace_period_ends_a_day_after_there_is_room_with_or_without_restarts() {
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
                let observed = grace.observe(is_full, hour(now), hour(now));
                assert_eq!(observed, end.map(hour), "{now}");
                assert_eq!(file.exists(), end.is_some());
            }
        }
    }

    #[test]
    fn a_corrected_clock_shortens_the_grace_period_to_a_day() {
        let folder = tempfile::tempdir().unwrap();
        let grace = DeletionGrace::open(folder.path().join(FILE));
        grace.observe(true, hour(1), hour(9000));
        assert_eq!(grace.observe(false, hour(2), hour(9001)), Some(hour(9025)));
        assert_eq!(grace.observe(false, hour(3), hour(3)), Some(hour(27)));
        assert_eq!(grace.observe(false, hour(27), hour(27)), None);
    }

    #[test]
    fn a_clock_that_is_hours_behind_does_not_shorten_the_grace_period() {
        let folder = tempfile::tempdir().unwrap();
        let grace = DeletionGrace::open(folder.path().join(FILE));
        grace.observe(true, hour(1), hour(23));
        for wall in [23, 1, 24] {
            assert_eq!(grace.observe(false, hour(1), hour(wall)), Some(hour(47)));
        }
    }

    #[test]
    fn a_full_store_is_recorded_even_if_no_draft_can_be_created() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(FILE);
        fs::write(&file, "1\n").unwrap();
        fs::create_dir(file.with_extension("new")).unwrap();
        DeletionGrace::open(file.clone()).observe(true, hour(1), hour(1));
        assert_eq!(
            DeletionGrace::open(file).observe(false, hour(2), hour(2)),
            Some(hour(26))
        );
    }

    #[test]
    fn a_failed_save_is_retried() {
        let parent = tempfile::tempdir().unwrap();
        let (folder, now) = (parent.path().join("late"), UnixMillis(1));
        let grace = DeletionGrace::open(folder.join(FILE));
        grace.observe(true, now, now);
        fs::create_dir(&folder).unwrap();
        grace.observe(true, now, now);
        assert!(folder.join(FILE).exists());
    }
}
