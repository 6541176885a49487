//! The gauges of the server's current state. They are read only during a scrape, so they cost the
//! request path nothing.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use strongroom_core::audit::log::{AuditStatus, ReserveState};
use strongroom_core::restriction::Restriction;
use strongroom_core::unsealed::Core;
use strongroom_service_certificates::acm_pca::timers::{Expiries, expiries};
use strongroom_service_cloudwatch as cloudwatch;
use strongroom_service_secretsmanager as secretsmanager;

use super::Families;
use super::cluster::Cluster;
use crate::server::Server;

/// The server's state at the time of a scrape.
pub(super) struct Standing {
    calls_in_flight: usize,
    audit: AuditStatus,
    /// `None` while the domain is sealed.
    open: Option<Open>,
    is_sealed: bool,
}

/// The state that is available only while the domain is unsealed.
struct Open {
    store_writable: bool,
    /// The number of committed audit records that are not yet in the audit log, or `None` if the
    /// store cannot be read.
    outbox_records: Option<usize>,
    keys_pending_deletion: usize,
    /// The number of samples that were dropped from CloudWatch metrics.
    measurements_dropped: u64,
    /// The seconds until imported key material next expires, or `None` if none expires.
    expiry_seconds: Option<f64>,
    /// How far the system clock is ahead of domain time.
    clock_offset_seconds: i64,
    certificates: Expiries,
    /// The number of secrets whose rotation is overdue, or `None` until they have been counted.
    overdue_rotations: Option<usize>,
    /// The lag of alarm evaluation, and the number of failed evaluations.
    alarms: (Duration, u64),
    /// `None` on a single server.
    cluster: Option<Cluster>,
}

impl Standing {
    pub(super) fn of(server: &Server) -> Self {
        Self {
            calls_in_flight: server.key_process_calls_in_flight(),
            audit: server.audit_status(),
            is_sealed: server.has_restriction(Restriction::Sealed),
            open: server.core().as_ref().map(Open::of),
        }
    }

    pub(super) fn tell(&self, families: &mut Families<'_>) -> fmt::Result {
        families.gauge(
            "key_process_calls_in_flight",
            "Calls waiting for a reply from the key process.",
            Some(self.calls_in_flight),
        )?;
        families.gauge(
            "sealed",
            "1 while the server is sealed, else 0.",
            Some(u32::from(self.is_sealed)),
        )?;
        self.encode_audit(families)?;
        self.encode_open(families)?;
        families.info(
            "build",
            "The running version.",
            &[("version", env!("CARGO_PKG_VERSION"))],
        )
    }

    fn encode_audit(&self, families: &mut Families<'_>) -> fmt::Result {
        families.counter(
            "audit_records",
            "Records written to the audit log.",
            self.audit.records_written,
        )?;
        families.gauge(
            "audit_queue_records",
            "Records waiting to be written to the audit log.",
            Some(self.audit.queue),
        )?;
        families.seconds(
            "audit_unsynced",
            "Age of the oldest audit record not yet synced to disk; 0 if all are synced.",
            Some(self.audit.unsynced.unwrap_or_default().as_secs_f64()),
        )?;
        families.gauge(
            "audit_reserve",
            "State of the disk space reserved for the audit log: 2 intact, 1 in use, 0 exhausted.",
            Some(reserve_number(self.audit.reserve)),
        )?;
        families.seconds(
            "audit_last_checkpoint_timestamp",
            "When the last checkpoint of the audit log was signed.",
            self.audit
                .last_checkpoint
                .map(|last| Duration::from_millis(last.time).as_secs_f64()),
        )?;
        families.gauge(
            "audit_passed_over_records",
            "Damaged outbox records that will not reach the audit log.",
            Some(self.audit.passed_over),
        )
    }

    fn encode_open(&self, families: &mut Families<'_>) -> fmt::Result {
        let open = self.open.as_ref();
        if let Some(cluster) = open.and_then(|open| open.cluster.as_ref()) {
            cluster.tell(families)?;
        }
        families.gauge(
            "store_writable",
            "1 while the store accepts changes, else 0.",
            open.map(|open| u32::from(open.store_writable)),
        )?;
        families.gauge(
            "audit_outbox_records",
            "Change records not yet moved to the audit log, counted up to 1000.",
            open.and_then(|open| open.outbox_records),
        )?;
        families.gauge(
            "measurements_dropped",
            "Samples dropped from CloudWatch metrics since unsealing because a limit was reached.",
            open.map(|open| open.measurements_dropped),
        )?;
        families.seconds(
            "alarm_evaluation_lag",
            "Alarm evaluation lag of the slowest account at the start of the current minute.",
            open.map(|open| open.alarms.0.as_secs_f64()),
        )?;
        families.gauge(
            "alarm_evaluation_failures",
            "Failed alarm evaluations since unsealing.",
            open.map(|open| open.alarms.1),
        )?;
        families.seconds(
            "ca_earliest_expiry_timestamp",
            "Earliest expiry of a certificate authority that is neither disabled nor deleted.",
            open.and_then(|open| open.certificates.authority.map(|end| end as f64)),
        )?;
        families.seconds(
            "crl_earliest_expiry_timestamp",
            "The earliest nextUpdate of the CRLs; 0 if one cannot be signed.",
            open.and_then(|open| open.certificates.crl.map(|end| end as f64)),
        )?;
        families.seconds(
            "clock_offset",
            "How far the system clock is ahead of domain time; 0 if they agree within two minutes.",
            open.map(|open| open.clock_offset_seconds as f64),
        )?;
        families.gauge(
            "secret_rotations_overdue",
            "Secrets whose rotation failed and has not succeeded since.",
            open.and_then(|open| open.overdue_rotations),
        )?;
        families.gauge(
            "keys_pending_deletion",
            "Keys whose next scheduled event is deletion.",
            open.map(|open| open.keys_pending_deletion),
        )?;
        families.gauge(
            "seconds_until_key_material_expiration",
            "Seconds until the earliest expiry of imported key material.",
            open.and_then(|open| open.expiry_seconds),
        )
    }
}

fn reserve_number(reserve: ReserveState) -> u32 {
    match reserve {
        ReserveState::UsedUp => 0,
        ReserveState::InUse => 1,
        ReserveState::Whole => 2,
    }
}

impl Open {
    fn of(core: &Arc<Core>) -> Self {
        let timers = &core.records.timers;
        // The error can be ignored: an unreadable record keeps its entry in the index, and the job
        // that runs the timers reports the failure.
        let _ = timers.refresh(&core.records);
        let (now, clocks) = (core.later_time(), core.differing_clocks());
        Self {
            store_writable: core.records.health().writable,
            outbox_records: core.records.outbox_length().ok(),
            measurements_dropped: core.measurements.dropped(),
            keys_pending_deletion: timers
                .count(strongroom_core::storage::records::TimerKind::Deletion),
            clock_offset_seconds: clocks.map_or(0, |it| it.system.seconds() - it.domain.seconds()),
            certificates: expiries(core),
            overdue_rotations: secretsmanager::overdue::total(core),
            alarms: cloudwatch::timers::health(core),
            cluster: core.nodes().map(|nodes| Cluster::of(nodes)),
            expiry_seconds: timers.next_expiry().map(|due| due.since(now).as_secs_f64()),
        }
    }
}
