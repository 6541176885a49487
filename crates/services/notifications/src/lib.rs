//! Tells webhooks of health conditions and security events (docs/design/notifications.md).
//!
//! Events wait in the store, and the leader sends them. Conditions must also be sent while there is
//! no store, so each node keeps its own in a file.

pub mod conditions;
mod courier;
mod events;
pub mod mail;
mod message;
mod names;
pub mod records;
mod subscription;
pub mod template;

use strongroom_core::catalog::{Job, Schedule};
use strongroom_core::unsealed::Flush;

pub use events::watcher::Watcher;
pub use message::test_notification;
pub use subscription::{Automation, InvalidSubscription, Rule, Scope, Subscription, check_limits};

const JOB: &str = "the notifications of events";

/// Sends the notifications of events.
pub const DELIVERY: Job = Job::routine::<events::delivery::Delivery>(JOB);

/// Stores those that are still in memory, before the server seals or stops.
pub const FINAL_FLUSH: Job = Job::new(JOB, Schedule::StoreFlush, |core| {
    Box::pin(async {
        match &core.settings.audit_watcher {
            Some(watcher) => watcher.flush(core, Flush::All).await,
            None => Ok(()),
        }
    })
});
