//! Adds the logs that were downloaded from the backup target to the registry of logs. It does no
//! I/O.

use std::time::Duration;

use strongroom_backup::audit_archive::{LogId, LogState};
use strongroom_base::UnixMillis;
use strongroom_core::audit::log::LogPosition;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::records::standbys::ServingStandby;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudtrail::copies::registry::{Coverage, Log, Registry, SINGLE_NAME};

/// How long this server keeps downloading a former log after that log has ended.
///
/// A superseded server can still copy its last records to the archive during this time. Later
/// records come from a server that runs beside this one, and must not reach this server's
/// deliveries. A server on hold keeps downloading without this limit.
const FOLLOWING_TIME: Duration = Duration::from_secs(2 * 60);

/// Decides which former logs may still grow.
#[derive(Clone, Copy)]
pub(super) struct Time {
    pub(super) now: UnixMillis,
    /// Whether this server is on hold after a restore. If so, it has not yet replaced the server
    /// that it was copied from, whose log may still grow.
    pub(super) is_on_hold: bool,
}

/// The facts that determine a log's entry in the registry.
pub(super) struct Listing<'l> {
    pub(super) core: &'l Core,
    pub(super) standbys: &'l [ServingStandby],
    /// The time of the restore, if the logs were looked for because of one.
    pub(super) restore: Option<Millis>,
    pub(super) time: Time,
    /// The log that this server has replaced only because the archive had more of it.
    pub(super) overtaken: Option<LogId>,
}

impl Listing<'_> {
    /// Adds the log `id` to the registry, or updates it, as `state` describes it. `is_reached` says
    /// whether the local copy has everything up to that state.
    pub(super) fn enter(
        &self,
        registry: &mut Registry,
        id: LogId,
        state: &LogState,
        is_reached: bool,
    ) {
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
            if is_reached && log.standby != state.standby {
                let former = std::mem::replace(&mut log.standby, state.standby);
                let known = log.former_standbys.get_or_insert_default();
                known.extend(former.filter(|former| !known.contains(former)));
            }
            return;
        }
        // Decide whether the log's writer was lost, so that the archive determines where the log
        // ends. That does not apply to the log of a removed node, or to a log that was replaced
        // because it lost records: these keep their gaps.
        let is_lost = match log.copied_until {
            Some(_) => self.time.follows(log),
            None => {
                is_new
                    || log.is_of_standby()
                    || self.overtaken == Some(id)
                    || self.is_lost_with_cluster(log)
            }
        };
        if is_lost {
            if log.copied_until.is_none() || self.time.is_on_hold {
                // The end is never dated before the log's last state. The clock of a new machine
                // can be far behind, and an end dated by that clock would make the log expire too
                // early.
                log.ended = Some(log.ended.unwrap_or(self.time.now.into()).max(state.time));
            }
            (log.coverage, log.copied_until) = (Coverage::Copied, Some(state.time));
            log.end = log.end.max(state.end);
        }
    }

    fn is_lost_with_cluster(&self, log: &Log) -> bool {
        let has_lasted = |restore| log.ended.is_none_or(|ended| ended >= restore);
        let nodes = self.core.nodes();
        self.restore.is_some_and(has_lasted)
            && log.history != [0; 16]
            && nodes.is_none_or(|nodes| log.node_in(nodes).is_none())
    }
}

impl Time {
    pub(super) fn of(core: &Core) -> Self {
        Self {
            now: core.env.clock.now(),
            is_on_hold: matches!(core.hold_start(), Ok(Some(_))),
        }
    }

    /// Returns whether the server that wrote `log` may still be copying records to the archive.
    pub(super) fn follows(self, log: &Log) -> bool {
        match log.ended {
            Some(_) if self.is_on_hold && log.copied_until.is_some() => true,
            Some(ended) => self.now.since(ended.into()) < FOLLOWING_TIME,
            None => log.is_of_standby(),
        }
    }
}
