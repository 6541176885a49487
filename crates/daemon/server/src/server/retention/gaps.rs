//! Watches the files of this server's own audit log, and accepts gaps (docs/design/audit.md). It
//! also runs on a sealed server and on a standby, which cannot replace their log.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_audit::{Record, Value};
use strongroom_backup::audit_archive::LogId;
use strongroom_base::hex;
use strongroom_core::audit::keys::maintain_checkpoint_keys;
use strongroom_core::audit::log::continuity::{self, Break};
use strongroom_core::audit::log::{AuditLog, Durability};
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::{Cause, Failure};
use strongroom_health::{Condition, job_failure};
use strongroom_service_cloudtrail::{copies, replace_log_if_due};

use super::adoption::place;
use super::files::blocking;
use super::pruner::Pruner;
use super::{PAUSE_MIN, running};
use crate::server::Server;

/// How long an operator waits for missing segments from the backup target.
const RESTORE_TIME_MAX: Duration = Duration::from_secs(60);
const END_CHECK: &str = "the file chain-end";
const CHAIN_CHECK: &str = "the check for missing audit segments";

impl Server {
    /// Ends the reports of lost records. Returns the node and the cause of each gap. The node is
    /// empty for this server's own log.
    ///
    /// Evicted segments that no backup target has are given up only with `gives_up_lost`, because
    /// an unmounted target looks like a loss. If the target still lacks any, this fails after it
    /// has accepted the other gaps.
    pub async fn accept_audit_gaps(
        &self,
        gives_up_lost: bool,
    ) -> Result<Vec<(String, String)>, String> {
        let failed =
            |failure: Failure| format!("{failure}; check `strongroom status`, and try again");
        let sealed = "the server is sealed; run `strongroom unseal` first";
        if !self.is_standby() && self.core().is_none() {
            return Err(sealed.to_owned());
        }
        // A backup target that fails must not keep other gaps from being accepted.
        let given_up = match gives_up_lost {
            true => self.give_up_lost_segments().await,
            false => Ok(Vec::new()),
        };
        let (mut accepted, obstacle) = match given_up {
            Ok(given_up) => (given_up, None),
            Err(obstacle) => (Vec::new(), Some(obstacle)),
        };
        if !self.is_standby() {
            let core = self.core().ok_or(sealed)?;
            if self.audit_status().has_lost_end {
                replace_log_if_due(&core).await.map_err(failed)?;
            }
            accepted.extend(copies::accept_gaps(&core).await.map_err(failed)?);
        }
        let own = self.accept_own_gaps().await.map_err(failed)?;
        accepted.extend(own.into_iter().map(|cause| (String::new(), cause)));
        let obstacle = match obstacle {
            None => self.require_evicted(gives_up_lost).await.err(),
            found => found,
        };
        match obstacle {
            None => Ok(accepted),
            Some(obstacle) if accepted.is_empty() => Err(obstacle),
            Some(obstacle) => {
                let causes = Vec::from_iter(accepted.into_iter().map(|(_, cause)| cause));
                let causes = causes.join("; ");
                Err(format!(
                    "other gaps were accepted ({causes}), but {obstacle}"
                ))
            }
        }
    }

    /// Records durably that an operator has accepted a gap in `log`.
    pub(super) async fn record_accepted_gap(&self, log: LogId, cause: &str) -> Result<(), Failure> {
        let id = hex::encode(&log);
        let payload = encoded(&Record {
            details: Some(Value::texts([("logId", id.as_str()), ("reason", cause)])),
            ..of_server(&self.env, "AcceptAuditGap")?
        })?;
        let appended = self.audit.append(payload, Durability::Synced).await;
        appended.map_err(|_| Cause::Audit)?;
        Ok(())
    }

    /// Notes where the log ends, for the next start to check. Call it after [`Server::close`].
    pub fn note_audit_end(&self) {
        if let Err(error) = self.audit.note_end() {
            tracing::warn!(%error, "cannot note where the audit log ends");
        }
    }

    /// Reports the breaks in the chain that no operator has accepted.
    pub(super) async fn check_closed_segments(&self, pruner: &mut Pruner) {
        let finding = match self.find_breaks(pruner).await {
            // A log whose newest records were removed has a break in its chain too, but that has a
            // finding of its own.
            _ if self.audit_status().has_lost_end => None,
            Ok((_, open)) => open.first().map(|newest| {
                Condition::AuditGap.found(
                    format!("the audit log is incomplete: {}", cause_of(newest)),
                    format!(
                        "put the original files back into {}; if you lack them, run `strongroom audit accept-gaps`, which first restores those that the backup target has",
                        self.audit.folder().display()
                    ),
                )
            }),
            // The audit folder is missing. The next check of the open segment creates it again.
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => Some(job_failure(CHAIN_CHECK, error)),
        };
        self.checks.post(CHAIN_CHECK, finding);
    }

    /// Returns all breaks in the chain, and those of them that are not accepted.
    async fn find_breaks(&self, pruner: &mut Pruner) -> io::Result<(Vec<Break>, Vec<Break>)> {
        let found = pruner.unexplained_breaks(self).await?;
        self.on_log(move |log| {
            let open = continuity::unaccepted(log.folder(), &found)?;
            Ok((found, open))
        })
        .await
    }

    /// Accepts the gaps in this server's own log, and returns their causes.
    ///
    /// The loss of the log's newest records is accepted here only on a standby. Any other server
    /// replaces its log, and the replacement lists that gap.
    async fn accept_own_gaps(&self) -> Result<Vec<String>, Failure> {
        let unusable = |error: io::Error| Cause::Log(error.kind());
        let mut pruner = self.retention.pruner.lock().await;
        self.restore_closed_segments().await;
        let has_lost_end = self.is_standby() && self.audit_status().has_lost_end;
        let (found, open) = self.find_breaks(&mut pruner).await.map_err(unusable)?;
        let mut causes: Vec<_> = open.iter().map(cause_of).collect();
        if causes.is_empty() {
            if !has_lost_end {
                self.checks.post(CHAIN_CHECK, None);
                return Ok(causes);
            }
            causes.push("its newest records were removed".to_owned());
        }
        for cause in &causes {
            self.record_accepted_gap(self.audit.id(), cause).await?;
        }
        let accepted = self.on_log(move |log| {
            continuity::accept(log.folder(), &found)?;
            match has_lost_end {
                true => log.accept_lost_end(),
                false => Ok(()),
            }
        });
        accepted.await.map_err(unusable)?;
        self.checks.post(CHAIN_CHECK, None);
        Ok(causes)
    }

    /// Puts back the missing and shortened segments that the backup target has.
    async fn restore_closed_segments(&self) {
        let Some(archive) = self.retention.archive() else {
            return;
        };
        let (log, folder) = (self.audit.id(), self.audit.folder().to_owned());
        let last_closed = self.audit.durable_end().segment.saturating_sub(1);
        let stated_start = self.retention.stated_start.load(Ordering::Relaxed);
        let restored = archive.run(move |archive| {
            let Some(state) = archive.state(log)? else {
                return Ok(());
            };
            let closed = state.first.max(stated_start)..=last_closed;
            archive.download(log, &folder, closed, &|| place(archive, &folder))
        });
        match tokio::time::timeout(RESTORE_TIME_MAX, restored).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%error, "cannot restore audit segments from the backup target")
            }
            Err(_) => {
                tracing::warn!("audit segments are still being restored from the backup target")
            }
        }
    }

    async fn check_open_segment(&self) {
        let noted = self.on_log(|log| Ok((log.leave_displaced_segment(), log.note_end())));
        let (has_left, noted) = noted.await.unwrap_or_else(|error| (false, Err(error)));
        let failure = noted.err().map(|error| job_failure(END_CHECK, error));
        self.checks.post(END_CHECK, failure);
        // The open segment was removed, renamed, shortened or replaced. The whole folder may be
        // gone, so write the log's public keys again.
        if has_left
            && let Some(core) = self.answering()
            && let Err(failure) =
                maintain_checkpoint_keys(&core, &core.audit_keys, self.audit.folder(), &core.health)
                    .await
        {
            tracing::warn!(%failure, "cannot write the public keys of the audit log again");
        }
    }

    /// Runs `work` on a thread that may wait for the disk.
    async fn on_log<T: Send + 'static>(
        &self,
        work: impl FnOnce(&AuditLog) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let log = Arc::clone(&self.audit);
        blocking(move || work(&log)).await
    }
}

/// Watches the open segment for as long as the server runs.
pub(super) async fn watch_open_segment(server: Weak<Server>) {
    while let Some(server) = running(&server) {
        server.check_open_segment().await;
        drop(server);
        tokio::time::sleep(PAUSE_MIN).await;
    }
}

fn cause_of(found: &Break) -> String {
    format!(
        "a segment before number {} was removed, shortened or replaced",
        found.header.segment
    )
}
