//! Passes the audit records of standbys to webhook subscriptions. A standby cannot store
//! notifications, so the main site does that when the standby's log arrives.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use strongroom_core::audit::log::Arrival;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::runner::{Next, Routine};
use strongroom_core::unsealed::{AuditWatcher, Core, Flush};

use super::following::{Followed, Grown};
use super::progress::blocking;
use super::reader::{self, Unread};
use crate::copies::registry::{Log, Registry};

const INTERVAL: Duration = Duration::from_secs(1);
/// The most records of one step, because sealing waits for it.
const RECORDS_MAX: usize = 65_536;

/// Follows the logs of standbys.
#[derive(Default)]
pub(crate) struct Notifier(Followed);

impl Routine for Notifier {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let Some(watcher) = core.settings.audit_watcher.clone() else {
            return Next::Stop;
        };
        let result = self.notify_all(&core, &watcher).await;
        core.record_job("the events of standbys", result.as_ref().err());
        Next::After(match result {
            Ok(true) => Duration::ZERO,
            Ok(false) | Err(_) => INTERVAL,
        })
    }
}

impl Notifier {
    /// Returns whether more records are waiting.
    async fn notify_all(
        &mut self,
        core: &Core,
        watcher: &Arc<dyn AuditWatcher>,
    ) -> Result<bool, Failure> {
        let mut has_more = false;
        // A promoted standby notifies by itself.
        let position = |_: &Registry, log: &Log| log.notified.filter(|_| log.ended.is_none());
        for copy in self.0.grown(core, position).await? {
            match notify(core, watcher, &copy).await? {
                RECORDS_MAX => has_more = true,
                _ => self.0.finish(&copy),
            }
        }
        Ok(has_more)
    }
}

/// Passes the next records of `copy` to `watcher`, and returns their number.
async fn notify(
    core: &Core,
    watcher: &Arc<dyn AuditWatcher>,
    copy: &Grown,
) -> Result<usize, Failure> {
    let (folder, from, observer) = (copy.folder.clone(), copy.from, Arc::clone(watcher));
    let (read, count) = blocking(move || {
        let mut count = 0;
        let read = reader::read(&folder, from.into(), None, |record| {
            if count == RECORDS_MAX {
                return ControlFlow::Break(());
            }
            count += 1;
            // A record that was decoded can be encoded again.
            observer.observe(&record.encode().unwrap_or_default(), Arrival::Direct);
            ControlFlow::Continue(())
        });
        (read, count)
    })
    .await?;
    let stop = read.map_err(|unread| match unread {
        Unread::Damaged(_) => Cause::Log(std::io::ErrorKind::InvalidData),
        Unread::Failed(error) => Cause::Log(error.kind()),
    })?;
    if count > 0 {
        // In this order, so that a crash repeats notifications instead of losing them.
        watcher.flush(core, Flush::Due).await?;
        Registry::update_log(core, copy.log, None, &|log| {
            log.notified = Some(stop.at.into())
        })
        .await?;
    }
    Ok(count)
}
