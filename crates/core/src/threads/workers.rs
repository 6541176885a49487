//! The workers that serve requests. Requests that read much leave for a thread beside them.

use std::io;

use strongroom_base::affinity;
use strongroom_hsm_api::frame::CHANNELS_MAX;
use strongroom_workers::{Thread, processors};

use super::aside;

pub use strongroom_workers::Workers;
pub(crate) use strongroom_workers::number;

/// More would share sockets to the key process: one is left for everything that is no request.
pub const WORKERS_MAX: usize = CHANNELS_MAX - 1;

/// The threads of workers, and the one beside them. Dropping them ends what they do.
pub struct Threads {
    // Ends first: it may still leave work for the other.
    workers: strongroom_workers::Threads,
    _beside: Thread,
}

impl Threads {
    /// One for each processor, and pinned to it.
    ///
    /// # Errors
    /// When a thread or its runtime cannot be made.
    pub fn for_processors() -> io::Result<Self> {
        let beside = Thread::start("aside".to_owned(), aside::share_thread)?;
        let elsewhere = beside.runtime().clone();
        let count = processors().min(WORKERS_MAX);
        let begin = move || {
            aside::set(elsewhere.clone());
            affinity::pin(number().saturating_sub(1), count);
        };
        Ok(Self {
            workers: strongroom_workers::Threads::start(count, begin)?,
            _beside: beside,
        })
    }

    /// The workers on them.
    pub fn workers(&self) -> Workers {
        self.workers.workers()
    }
}
