//! Collects the health conditions that `status`, the metrics, the log and the console report.
//! Collecting never waits for another process: slow checks run separately and post their findings.

mod audit;
pub mod auto_unseal;
pub(super) mod damage;
mod journal;
mod listing;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_base::id::AccountId;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};
use strongroom_workers::BoxFuture;

use super::Server;
use crate::services::{AutoUnsealSource, CATALOG, HealthSource};
use audit::SigningWatch;
use damage::KnownDamage;
use journal::Journal;

pub use listing::{ListedFinding, list};

/// How often the conditions are collected for the log.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

impl Server {
    /// Returns everything that needs an operator, the critical conditions first.
    pub fn health(&self) -> Vec<Finding> {
        self.health_for(None)
    }

    /// Returns the current conditions that the configuration accepts, which [`Self::health`] omits.
    pub fn accepted_conditions(&self) -> Vec<Finding> {
        let mut findings = self.backups.health();
        findings.extend(self.checks.findings());
        findings.retain(|finding| self.is_accepted(finding));
        findings
    }

    fn is_accepted(&self, finding: &Finding) -> bool {
        let accepted = &self.settings.accepted_conditions;
        accepted.contains(&finding.condition)
    }

    /// Lets two operations of `core` query this server: `DescribeHealth` for the health conditions,
    /// and `GetKeyReport` for whether auto-unseal uses a stored passphrase or shares.
    pub(super) fn share_health(&self, core: &Core) {
        let server = self.itself.clone();
        let collect = move |account| Some(server.upgrade()?.health_for(Some(account)));
        core.extensions
            .get_or_insert_with(|| HealthSource(Box::new(collect)));
        let server = self.itself.clone();
        let check = move || Some(server.upgrade()?.unsealing.has_stored_secret());
        core.extensions
            .get_or_insert_with(|| AutoUnsealSource(Box::new(check)));
    }

    /// Collects the findings. If `account` is given, the findings of other accounts may be
    /// incomplete.
    fn health_for(&self, account: Option<AccountId>) -> Vec<Finding> {
        let mut findings = self.checks.findings();
        match self.core() {
            Some(core) => {
                findings.extend(of_records(&core));
                findings.extend(of_services(&core, account));
                findings.extend(core.nodes().into_iter().flat_map(|nodes| nodes.health()));
            }
            None if !self.has_restriction(Restriction::Sealed) => {
                if let Some(reads) = self.standby_reads() {
                    findings.extend(reads.records.check_damage());
                    findings.extend(reads.health.findings());
                    // Only STS is checked. The other services report on work that only the main
                    // site does.
                    let logins = (strongroom_service_iam::sts::DEFINITION.health)(&reads, account);
                    findings.extend(logins.into_iter().flatten());
                }
            }
            None => findings.extend(self.sealed_findings()),
        }
        findings.extend(self.tamper_findings());
        findings.extend(self.disk_finding());
        findings.extend(audit::findings(&self.audit_status()));
        findings.extend(self.known_damage().findings(self));
        findings.extend(self.gateway_health.store_findings());
        findings.extend(self.file_findings());
        findings.extend(self.kmip_gateways.findings(self.env.clock.now()));
        findings.extend(self.retention_health());
        findings.extend(self.backups.health());
        findings.retain(|finding| !self.is_accepted(finding));
        findings.sort_by_key(|finding| (finding.condition.severity(), finding.condition));
        findings
    }

    /// Returns a copy of the known damage, so that the lock is not held during slow disk access.
    pub(super) fn known_damage(&self) -> KnownDamage {
        locked(&self.damage).clone()
    }

    /// Collects the conditions for the log, and saves any damage that was found. This blocks.
    fn review_health(&self) -> Vec<Finding> {
        let (findings, mut damage) = (self.health(), self.known_damage());
        damage.update(self);
        *locked(&self.damage) = damage;
        findings
    }

    fn sealed_findings(&self) -> Vec<Finding> {
        let Some(mismatch) = self.mismatch() else {
            let cause = self.sealed_because();
            return vec![Condition::Sealed.found(
                cause.unwrap_or_else(|| "the server has not been unsealed".to_owned()),
                "run `strongroom unseal`; if the server stays sealed, see its log",
            )];
        };
        let next_step = "restore the matching files, or after a restore, run the `anchor accept` \
                         command that `strongroom anchor show` prints";
        vec![
            Condition::Sealed.found("the store does not match its anchor", next_step),
            Condition::AnchorMismatch.found(mismatch.to_string(), next_step),
        ]
    }

    fn disk_finding(&self) -> Option<Finding> {
        (!self.audit.has_room() || self.engine.is_full()).then(|| {
            Condition::DiskFull.found(
                format!("the disk of {} is full", self.folder.path().display()),
                "free space on it; once the audit log's reserve is used up, only calls that end \
                 access work",
            )
        })
    }

    fn file_findings(&self) -> Vec<Finding> {
        let now = self.env.clock.now();
        let mut findings = self.notices.noted().files.findings(now);
        let gateway = self.gateway_health.files().unwrap_or_default();
        findings.extend(gateway.findings(now).into_iter().map(|finding| Finding {
            cause: format!("in the S3 gateway, {}", finding.cause),
            ..finding
        }));
        findings
    }
}

/// Logs the conditions as they appear and end, until the server stops.
#[inline(never)]
pub fn watch(server: Arc<Server>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut journal, mut signing) = (Journal::default(), SigningWatch::default());
        while !server.closed.load(Ordering::Relaxed) {
            let now = server.env.clock.monotonic();
            let status = server.answering().is_some().then(|| server.audit_status());
            let unsigned = signing.observe(status.as_ref(), now);
            server.checks.post("audit signatures", unsigned);
            if server.audit_status().needs_segment {
                // Retry a segment that could not be started. The audit log itself would try again
                // only when its next segment is due.
                let audit = Arc::clone(&server.audit);
                let _ = strongroom_workers::spawn_blocking(move || audit.begin_segment()).await;
            }
            server.check_certificate().await;
            // The first read of a large store can block.
            let collecting = Arc::clone(&server);
            match strongroom_workers::spawn_blocking(move || collecting.review_health()).await {
                Ok(findings) => journal
                    .update(&findings, now)
                    .iter()
                    .for_each(journal::write),
                Err(error) if error.is_cancelled() => return,
                Err(error) => tracing::error!(%error, "cannot collect the health conditions"),
            }
            tokio::time::sleep(WATCH_INTERVAL).await;
        }
    })
}

/// Returns the conditions of the store and of domain time.
fn of_records(core: &Core) -> Vec<Finding> {
    let (mut findings, store) = (Vec::new(), core.records.health());
    if !(store.absence_proved && store.writable) {
        findings.push(Condition::StoreDamaged.found(
            "records in the store are missing or unreadable, so some calls fail",
            "restore a backup with `strongroom restore`",
        ));
    }
    findings.extend(core.records.check_damage());
    if core.earlier_records().is_some() {
        let remedy = "check the disk; stop the server, and remove the folder `local` from its data folder, \
                      which loses only CloudWatch samples and can repeat syslog events";
        let local = core.local_records().health();
        if !(local.absence_proved && local.writable) {
            findings.push(
                Condition::JobFailing.found("the store in the folder `local` is damaged", remedy),
            );
        }
        let damage = core.local_records().check_damage().into_iter();
        findings.extend(damage.map(|found| Condition::JobFailing.found(found.cause, remedy)));
    } else if core.settings.journal.is_some() {
        findings.push(Condition::JobFailing.found(
            "the folder `local` in the data folder could not be opened, so metrics enlarge the journal",
            "check the disk's free space, move that folder aside if it exists, and restart",
        ));
    }
    findings.extend(of_hold(core));
    let confirm =
        "correct the system clock, or run `strongroom domain confirm-clock` if it is right";
    if let Some(clocks) = core.differing_clocks() {
        let side = match clocks.system > clocks.domain {
            true => "ahead",
            false => "behind",
        };
        let cause =
            format!("the system clock and domain time disagree: the system clock is {side}");
        findings.push(Condition::ClocksDisagree.found(cause, confirm));
    }
    if core.records.timers.is_incomplete() {
        findings.push(Condition::DeletionHeld.found(
            "the timers of keys cannot be read, so no key is deleted, rotated or expired",
            "restart the server; if that does not help, restore a backup",
        ));
    } else if core.is_time_held() {
        let cause = "the system clock jumped ahead, or domain time cannot be read";
        findings.push(Condition::DeletionHeld.found(cause, confirm));
    }
    findings
}

fn of_hold(core: &Core) -> Option<Finding> {
    Some(match core.records.check(Activity::RunSchedules).err()? {
        Restriction::Superseded => Condition::Superseded.found(
            "a standby was promoted, so this server refuses all calls",
            "send clients to the new server, and stop this one",
        ),
        Restriction::Behind => Condition::StoreBehind.found(
            "the store or its audit log is older than the backup journal, as after a reverted \
             snapshot or a move",
            "run `strongroom resume --keep journal`, which lists the changes and catches up; if a \
             test copy made them, stop it, and pass --keep store instead",
        ),
        Restriction::Forked => Condition::StoreForked.found(
            "this store and its backup journal have different changes, so keys may be missing and \
             revocations undone",
            "stop any copy of this server, run `strongroom resume --dry-run` to list the \
             differences, and choose with --keep",
        ),
        Restriction::Restored => {
            let reason = match (core.hold_start(), core.records.hold_cause()) {
                (Err(failure), _) => {
                    format!("the server cannot read whether it was restored ({failure})")
                }
                (_, Some(HoldCause::CaughtUp)) => "the server has recovered by itself, or is a \
                                                   copy or a reverted snapshot that has caught up \
                                                   with its journal"
                    .to_owned(),
                _ => "the server was restored or is a copy".to_owned(),
            };
            Condition::RestoreHold.found(
                format!(
                    "{reason}, so backups, trails, syslog, notifications, rotations and deletions \
                     wait"
                ),
                "if it replaces the original, run `strongroom resume`; never resume a test copy",
            )
        }
        _ => return None,
    })
}

fn of_services(core: &Core, account: Option<AccountId>) -> Vec<Finding> {
    let mut findings = core.health.findings();
    for definition in CATALOG.definitions() {
        match (definition.health)(core, account) {
            Ok(found) => findings.extend(found),
            Err(failure) => findings.push(Condition::JobFailing.found(
                format!("{} cannot be checked: {failure}", definition.service.title),
                "fix that cause; until then, its conditions are not reported",
            )),
        }
    }
    findings
}
