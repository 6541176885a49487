//! The queues that all services share.

use strongroom_workers::PerWorker;

use crate::threads::queue::{PartyLimit, Queue, Resource};

/// The queues of the core, except the queue for commits, which belongs to the repository.
pub struct Queues {
    /// One queue for each worker thread. When accounts compete in one of these queues, all of the
    /// queues lower their limit of concurrent calls, because the workers share the processors.
    pub workers: PerWorker<Queue>,
    pub private_keys: Queue,
    pub rsa_generation: Queue,
    pub(crate) changes: PartyLimit,
    pub(crate) long_reads: PartyLimit,
}

impl Default for Queues {
    fn default() -> Self {
        let worker = Queue::new(Resource::Workers);
        Self {
            workers: PerWorker::new(|| worker.sibling()),
            private_keys: Queue::new(Resource::PrivateKeys),
            rsa_generation: Queue::new(Resource::RsaGeneration),
            changes: PartyLimit::new(Resource::Changes),
            long_reads: PartyLimit::new(Resource::LongReads),
        }
    }
}
