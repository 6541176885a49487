//! The worker threads that serve requests, and the separate thread to which long reads move.

use std::io;

use strongroom_base::affinity;
use strongroom_key_protocol::frame::CHANNELS_MAX;
use strongroom_workers::{Thread, processors};

use super::aside;

pub use strongroom_workers::Workers;
pub(crate) use strongroom_workers::number;

/// The maximum number of workers. Each needs its own socket to the key process, and one socket is
/// reserved for work other than requests.
pub const WORKERS_MAX: usize = CHANNELS_MAX - 1;

/// The worker threads and the thread for long reads. Dropping this cancels their tasks.
pub struct Threads {
    // Dropped first, because the workers may still hand tasks to the thread for long reads.
    workers: strongroom_workers::Threads,
    _beside: Thread,
}

impl Threads {
    /// Starts one worker for each processor, and pins it to that processor.
    ///
    /// # Errors
    /// Fails if a thread or its runtime cannot be created.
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

    /// Returns a handle to the workers.
    pub fn workers(&self) -> Workers {
        self.workers.workers()
    }
}
