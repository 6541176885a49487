//! The queues that all services share.

use strongroom_workers::PerWorker;

use crate::threads::queue::{Queue, Resource};

/// One queue for each [`Resource`] of the core.
pub struct Queues {
    /// They narrow together, because the workers share the processors.
    pub workers: PerWorker<Queue>,
    pub private_keys: Queue,
    pub rsa_generation: Queue,
    pub changes: Queue,
    pub commits: Queue,
    pub long_reads: Queue,
}

impl Default for Queues {
    fn default() -> Self {
        let worker = Queue::new(Resource::Workers);
        Self {
            workers: PerWorker::new(|| worker.sibling()),
            private_keys: Queue::new(Resource::PrivateKeys),
            rsa_generation: Queue::new(Resource::RsaGeneration),
            changes: Queue::new(Resource::Changes),
            commits: Queue::new(Resource::Commits),
            long_reads: Queue::new(Resource::LongReads),
        }
    }
}
