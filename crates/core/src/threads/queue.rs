//! Turns for what takes seconds. Whoever would wait longer for one than clients wait for an answer is told so, and whoever nobody
//! waits for any more gets none.

use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use super::unbroken::is_abandoned;

/// A queue in which everybody waits for some time at most.
pub struct Queue {
    turns: Semaphore,
    patience: Duration,
}

/// A turn, which lasts as long as this.
pub type QueueTurn<'q> = SemaphorePermit<'q>;

impl Queue {
    /// Gives so many turns at one time to those who have waited no longer than `patience`.
    pub(crate) fn new(turns: usize, patience: Duration) -> Self {
        Self {
            turns: Semaphore::new(turns),
            patience,
        }
    }

    /// Waits for a turn; nothing when that took too long, or whoever asked for it has gone.
    pub async fn turn(&self) -> Option<QueueTurn<'_>> {
        let turn = timeout(self.patience, self.turns.acquire()).await;
        turn.ok()?.ok().filter(|_| !is_abandoned())
    }
}

#[cfg(test)]
mod tests;
