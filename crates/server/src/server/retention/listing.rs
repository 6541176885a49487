//! Enters the logs that came through the backup target in the list of logs. It does no I/O.

use std::time::Duration;

use strongroom_backup::audit_archive::{LogId, LogState};
use strongroom_base::UnixMillis;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::kms::Kms;
use strongroom_core::storage::records::standbys::ServingStandby;
use strongroom_service_cloudtrail::copies::registry::{Coverage, Log, Registry, SINGLE_NAME};

/// A superseded server can still copy its last records for this long. Anything later comes from a
/// server that runs beside this one, and must not reach this one's deliveries.
const FOLLOWING_TIME: Duration = Duration::from_secs(2 * 60);

/// What decides the entry of a log.
pub(super) struct Listing<'l> {
    pub(super) kms: &'l Kms,
    pub(super) standbys: &'l [ServingStandby],
    /// Whether the logs were looked for because of a restore.
    pub(super) is_restored: bool,
    /// The log that this server has replaced only because the archive had more of it.
    pub(super) overtaken: Option<LogId>,
}

impl Listing<'_> {
    /// Lists the log `id` as `state` describes it.
    pub(super) fn enter(&self, registry: &mut Registry, id: LogId, state: &LogState) {
        let is_new = registry.get(id).is_none();
        if is_new {
            let start = state.standby.map(|_| LogPosition::default());
            registry.logs.push(Log {
                id,
                name: state.name.clone().unwrap_or_else(|| SINGLE_NAME.to_owned()),
                coverage: Coverage::Copied,
                standby: state.standby,
                streamed: start,
                notified: start,
                ..Log::default()
            });
        }
        let Some(log) = registry.logs.iter_mut().find(|log| log.id == id) else {
            return;
        };
        log.first = log.first.max(state.first);
        let is_serving = |it: &ServingStandby| Some(it.id) == state.standby && it.until.is_none();
        if log.is_of_standby() && self.standbys.iter().any(is_serving) {
            (log.ended, log.copied_until) = (None, None);
            return;
        }
        let now = self.kms.env.clock.now();
        // The log of a node that was removed, or one that was replaced for lost records, keeps its gap.
        let is_lost = match log.copied_until {
            Some(_) => is_followed(log, now),
            None => {
                is_new
                    || log.is_of_standby()
                    || self.overtaken == Some(id)
                    || self.is_restored && self.is_of_former_cluster(log)
            }
        };
        if is_lost {
            if log.copied_until.is_none() {
                // The clock of a new machine can be far behind, which would make the log expire.
                log.ended = Some(log.ended.unwrap_or(now.into()).max(state.time));
            }
            (log.coverage, log.copied_until) = (Coverage::Copied, Some(state.time));
            log.end = log.end.max(state.end);
        }
    }

    fn is_of_former_cluster(&self, log: &Log) -> bool {
        log.history != [0; 16]
            && self
                .kms
                .nodes()
                .is_none_or(|nodes| log.node_in(nodes).is_none())
    }
}

/// Returns whether the writer of `log` may still be copying it.
pub(super) fn is_followed(log: &Log, now: UnixMillis) -> bool {
    match log.ended {
        Some(ended) => now.since(ended.into()) < FOLLOWING_TIME,
        None => log.is_of_standby(),
    }
}
