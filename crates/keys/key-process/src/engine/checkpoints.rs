//! Tracks the last checkpoint (signed position) of each audit log. A position never decreases. Only
//! a restart of the key process resets it, and a restart shows in the log, because it changes the
//! boot id that each checkpoint contains.

use std::sync::{Mutex, PoisonError};

use strongroom_base::Random;
use strongroom_key_protocol::Code;

use super::Outcome;

/// The most logs in one run of the key process. A server begins another log only when it finds that
/// its log was reverted.
pub(super) const LOGS_MAX: usize = 8;

/// A position in one writer's log.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) writer: [u8; 16],
    pub(super) sequence: u64,
}

/// The last checkpoint of each log in this run of the key process.
pub(super) struct Checkpoints {
    boot: [u8; 16],
    last: Mutex<Vec<Position>>,
}

impl Checkpoints {
    pub(super) fn new(random: &dyn Random) -> Self {
        let mut boot = [0; 16];
        random.fill(&mut boot);
        Self {
            boot,
            last: Mutex::new(Vec::with_capacity(LOGS_MAX)),
        }
    }

    /// Returns the random id of this run.
    pub(super) fn boot(&self) -> [u8; 16] {
        self.boot
    }

    /// Records `next` as the last position of its log. Fails unless it advances a known log, or
    /// begins a new one within the limit.
    pub(super) fn advance(&self, next: Position) -> Outcome<()> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let has_room = last.len() < LOGS_MAX;
        match last.iter_mut().find(|known| known.writer == next.writer) {
            Some(known) if known.precedes(&next) => *known = next,
            None if has_room => last.push(next),
            _ => return Err(Code::CheckpointRefused),
        }
        Ok(())
    }
}

impl Position {
    fn precedes(&self, next: &Self) -> bool {
        self.writer == next.writer && self.sequence < next.sequence
    }
}
