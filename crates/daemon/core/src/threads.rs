//! The threads that serve requests, and their shared queues, locks and state.

mod abandonment;
pub mod aside;
pub mod extensions;
pub mod in_flight;
pub mod join;
pub mod locks;
pub mod log_limit;
pub mod queue;
pub mod scope;
pub mod sharded;
pub mod unbroken;
pub mod uncopied;
pub mod workers;
