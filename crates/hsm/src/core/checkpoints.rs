//! How far the audit log was signed in this life of the key process. It never goes back: nothing but the end
//! of the process resets it, and then the boot is another.

use std::sync::{Mutex, PoisonError};

use strongroom_base::Random;
use strongroom_hsm_api::Code;

use super::Outcome;

/// The most logs of one life. A server begins another only when it finds that its log was reverted.
pub(super) const LOGS_MAX: usize = 8;

/// Where a log stands.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) writer: [u8; 16],
    pub(super) sequence: u64,
}

/// The checkpoints of this life.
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

    /// Names this life.
    pub(super) fn boot(&self) -> [u8; 16] {
        self.boot
    }

    /// Takes `next` as the last position of its log, if it is the first or after the last.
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
