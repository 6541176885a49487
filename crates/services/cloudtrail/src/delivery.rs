//! Delivers the audit log. The events that trails select go to a folder or an S3 endpoint, as
//! CloudTrail log files with signed digests. All events go to a syslog receiver. Delivery never
//! modifies the log, and retries whatever it could not deliver.

pub mod backlog;
mod digests;
pub mod drain;
mod encryption;
pub mod folder;
mod following;
pub(crate) mod held_work;
mod logs;
mod progress;
mod reader;
mod rounds;
pub mod s3;
pub mod sink;
pub(crate) mod standby_events;
mod steps;
pub mod stranded;
mod stream;
pub mod syslog;
mod takeover;

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_core::restriction::Activity;
use strongroom_core::runner::{self, Backoff};
use strongroom_core::unsealed::Core;

pub use drain::drain;
use sink::Sink;
use syslog::SyslogSink;

/// The default interval between deliveries of log files.
pub const INTERVAL: Duration = Duration::from_secs(5 * 60);
/// As [`INTERVAL`], in development.
pub const INTERVAL_IN_DEVELOPMENT: Duration = Duration::from_secs(5);
/// The period of a digest (CloudTrail User Guide, "CloudTrail digest file structure": each hour).
pub const DIGEST_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// The destinations and intervals of audit log delivery.
pub struct Delivery {
    /// The destination of the trails' files. Without one, no files are delivered.
    pub sink: Option<Arc<dyn Sink>>,
    /// The syslog receiver, which gets all events.
    pub syslog: Option<SyslogSink>,
    /// How often files are delivered.
    pub interval: Duration,
    /// The period of a digest, in whole seconds.
    pub digest_interval: Duration,
}

/// Delivers the audit log in the folder `log` until `core` is closed. Pauses while it is on hold.
pub async fn run(core: Weak<Core>, delivery: Arc<Delivery>, log: PathBuf) {
    let deliver = || async {
        let files = rounds::run(core.clone(), Arc::clone(&delivery), log.clone());
        let copies = takeover::run(core.clone(), Arc::clone(&delivery));
        let messages = stream::run(core.clone(), Arc::clone(&delivery), log.clone());
        tokio::join!(files, copies, messages);
    };
    runner::while_allowed(&core, Activity::RunSchedules, deliver).await;
}

/// The backoff between failed attempts. It grows with each failure, up to a maximum.
#[derive(Default)]
struct Pause(Backoff);

impl Pause {
    const MIN: Duration = Duration::from_secs(1);
    const MAX: Duration = Duration::from_secs(5 * 60);

    /// Records a failure, and returns the time to wait.
    fn after_failure(&mut self) -> Duration {
        self.0.after_failure(Self::MIN, Self::MAX)
    }

    /// Returns whether there were three failures in a row, or more.
    fn is_prolonged(&self) -> bool {
        self.0.latest() >= Self::MIN * 4
    }

    fn reset(&mut self) {
        self.0.reset();
    }
}

#[cfg(test)]
mod tests;
