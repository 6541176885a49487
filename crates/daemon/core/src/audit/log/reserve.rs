//! The reserve: preallocated disk space that keeps the log writable while the disk is full.
//!
//! The space is allocated to the open segment beyond its end, and a small part to the empty file
//! that becomes the next segment. The log writes into this space without freeing it first, so no
//! other program can take it, as it could if a placeholder file were deleted to make room. The
//! allocation outlasts the process. On a copy-on-write file system, an allocation does not
//! guarantee later writes.
//!
//! The *floor* is the last part of the reserve, which ordinary calls cannot use.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;

use rustix::fs::{StatVfs, statvfs};

use super::segments::{Segment, open_own};
use super::space::{allocate, free_bytes, held_bytes, is_full};

/// The files in which version 0.7.0 and earlier kept their reserves.
const FORMER_FILES: [&str; 2] = ["reserve", "pruning-reserve"];
/// The empty file that becomes the next segment.
pub(super) const NEXT_FILE: &str = "next";
/// The reserve takes at most an eighth of a small disk.
const DISK_SHARE: u64 = 8;
/// The maximum size of the floor. It is enough for the records of about 2,000 starts of the server.
const FLOOR_BYTES_MAX: u64 = 1 << 20;
/// The free space that must remain after the whole reserve is allocated. Without it, the next
/// records would start to consume the reserve again.
const MARGIN_BYTES: u64 = 1 << 20;
/// The smallest allocation that is worth making.
const STEP_BYTES_MIN: u64 = 1 << 16;

/// How much of the reserve remains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReserveState {
    /// Ordinary calls have used all of the reserve that they may use. Only calls that revoke access
    /// succeed.
    UsedUp,
    /// The disk has no room to refill the part of the reserve that the log has used. Ordinary
    /// changes are refused.
    InUse,
    /// The reserve is fully allocated.
    Whole,
}

/// How much of the reserve a record may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// All but the floor, which is kept for the other claims.
    Ordinary,
    /// Also most of the floor, for a record that the server needs in order to unseal or to seal.
    Sealing,
    /// All of it, for checkpoints and for a pruning statement: the record that is logged before old
    /// segments are removed.
    Pruning,
}

/// Why the log moves on to a new segment. That frees the old segment's reserve, which another
/// program may then take. On a full disk, the log therefore moves on only for some reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// The new segment can wait until the disk has room.
    Routine,
    /// Pruning is about to remove the segment. The next segment must have room for the pruning
    /// statement.
    Pruning,
    /// The segment can take no more records.
    Unusable,
}

/// The reserve of one log.
pub(super) struct Reserve {
    /// The space to preallocate for the open segment.
    bytes: u64,
    /// The part of that space that ordinary records cannot use.
    floor: u64,
    state: ReserveState,
}

impl Reserve {
    /// Sizes a reserve of at most `bytes_max` for the log in `folder`. It allocates nothing yet.
    pub(super) fn new(folder: &Path, bytes_max: u64) -> Self {
        for name in FORMER_FILES {
            // A failure is ignored, because a leftover file only wastes its space.
            let _ = fs::remove_file(folder.join(name));
        }
        let size = |disk: StatVfs| disk.f_blocks.saturating_mul(disk.f_frsize);
        let disk = statvfs(folder).map(size).ok().filter(|bytes| *bytes > 0);
        let total = disk.map_or(bytes_max, |disk| bytes_max.min(disk / DISK_SHARE));
        let floor = FLOOR_BYTES_MAX.min(total / 8);
        Self {
            bytes: total.saturating_sub(2 * floor),
            floor,
            state: ReserveState::Whole,
        }
    }

    pub(super) fn state(&self) -> ReserveState {
        self.state
    }

    /// Returns whether the log in `folder` should leave its segment now.
    pub(super) fn allows(&self, reason: Reason, folder: &Path) -> bool {
        match reason {
            Reason::Routine => free_bytes(statvfs(folder)) >= self.next_bytes() + MARGIN_BYTES,
            Reason::Pruning => self.prepare_next(folder),
            Reason::Unusable => true,
        }
    }

    /// Returns whether a starting server should go on writing to `last`, because the disk is too
    /// full to give up the reserve of `last` for a new segment.
    pub(super) fn must_continue_in(&self, last: &Segment) -> bool {
        last.held() >= STEP_BYTES_MIN && !self.allows(Reason::Routine, last.folder())
    }

    /// Makes sure that `segment` has room for `bytes`, besides the part of the reserve that `claim`
    /// may not use.
    ///
    /// # Errors
    /// If the disk lacks that room.
    pub(super) fn admit(
        &self,
        segment: &mut Segment,
        bytes: usize,
        claim: Claim,
    ) -> io::Result<()> {
        let left = match claim {
            // Once the reserve is used up, ordinary records need an extra margin. Otherwise short
            // records would still succeed while longer ones fail.
            Claim::Ordinary if self.state == ReserveState::UsedUp => self.floor + STEP_BYTES_MIN,
            Claim::Ordinary => self.floor,
            Claim::Sealing => self.floor / 4,
            Claim::Pruning => 0,
        };
        segment.preallocate(left.saturating_add(bytes as u64), 0)
    }

    /// Notes that a record with this `claim` was appended to `segment`. If the reserve was whole,
    /// it refills the space that the record used.
    pub(super) fn note_written(&mut self, segment: &mut Segment, claim: Claim) {
        match self.state {
            ReserveState::Whole if segment.held() < self.bytes => self.retake(segment, 0),
            ReserveState::UsedUp if claim == Claim::Ordinary => self.enter(ReserveState::InUse),
            _ => {}
        }
    }

    /// Notes that a record found no space.
    pub(super) fn use_up(&mut self) {
        self.enter(ReserveState::UsedUp);
    }

    /// Allocates the whole reserve if the disk has room for it, and returns whether it is whole.
    pub(super) fn fill(&self, segment: &mut Segment) -> bool {
        // Allocate one step more than needed, so that only few writes have to wait for an
        // allocation.
        let step = (self.bytes / 64).max(STEP_BYTES_MIN);
        self.prepare_next(segment.folder())
            && (segment.held() >= self.bytes
                || segment.preallocate(self.bytes + step, MARGIN_BYTES).is_ok())
    }

    /// Allocates the whole reserve. If the disk lacks room for that, it allocates up to `released`
    /// bytes, which another segment has just freed.
    pub(super) fn retake(&mut self, segment: &mut Segment, released: u64) {
        if self.fill(segment) {
            return self.enter(ReserveState::Whole);
        }
        let free = free_bytes(statvfs(segment.folder())).saturating_sub(STEP_BYTES_MIN);
        let wanted = segment.held().saturating_add(released.min(free));
        // This fails if another program has taken the space first. The error is ignored, because
        // the state is derived below from the space that the segment has.
        let _ = segment.preallocate(wanted.min(self.bytes), 0);
        self.enter(match self.admit(segment, 1, Claim::Ordinary) {
            Ok(()) => ReserveState::InUse,
            Err(_) => ReserveState::UsedUp,
        });
    }

    /// Returns the space to preallocate for the next segment. It exceeds the floor, so that
    /// ordinary calls have room there too.
    fn next_bytes(&self) -> u64 {
        2 * self.floor
    }

    /// Preallocates the space of the next segment, and returns whether the disk had room for it.
    fn prepare_next(&self, folder: &Path) -> bool {
        let allocate = |file: File| allocate(&file, 0, held_bytes(&file), self.next_bytes(), 0);
        let file = open_own(OpenOptions::new().create(true), &folder.join(NEXT_FILE));
        // Only a full disk matters here. Any other failure is reported later, if it keeps the next
        // segment from beginning.
        !file.and_then(allocate).is_err_and(|error| is_full(&error))
    }

    fn enter(&mut self, state: ReserveState) {
        match (std::mem::replace(&mut self.state, state), state) {
            (ReserveState::Whole, ReserveState::InUse) => tracing::error!(
                "the disk is full: the audit log is using its reserve, and most changes are refused until you free space"
            ),
            (ReserveState::Whole | ReserveState::InUse, ReserveState::UsedUp) => tracing::error!(
                "the disk is full and the audit log's reserve is used up; until you free space, only calls that end access succeed"
            ),
            (ReserveState::InUse | ReserveState::UsedUp, ReserveState::Whole) => {
                tracing::info!("the audit log's reserve is restored; changes are accepted again");
            }
            _ => {}
        }
    }
}
