//! Watches the files of this server's own audit log, and accepts gaps (docs/design/audit.md). It
//! also runs on a sealed server and on a standby, which cannot replace their log.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_audit::{Header, Record, Value};
use strongroom_base::{Instant, hex};
use strongroom_core::audit::keys::look_after_checkpoint_keys;
use strongroom_core::audit::log::{AuditLog, Durability};
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::{Cause, Failure};
use strongroom_health::{Condition, job_failure};
use strongroom_service_cloudtrail::{copies, replace_log_if_due};

use super::running;
use crate::server::Server;

/// The pause between two checks of the open segment.
const PAUSE: Duration = Duration::from_secs(1);
/// A check of the closed segments is followed by this multiple of its duration, up to a limit.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MAX: Duration = Duration::from_secs(30);

const END_CHECK: &str = "the file audit-end";
const CHAIN_CHECK: &str = "the check for missing audit segments";
/// Stands for the name of a node in the report of an accepted gap.
const OWN_NAME: &str = "(this server)";

impl Server {
    /// Ends the reports of lost records. Returns the node and the cause of each gap.
    pub async fn accept_audit_gaps(&self) -> Result<Vec<(String, String)>, String> {
        let failed =
            |failure: Failure| format!("{failure}; check `strongroom status`, and try again");
        let mut accepted = Vec::new();
        if !self.is_standby() {
            let kms = self
                .kms()
                .ok_or("the server is sealed; run `strongroom unseal` first")?;
            if self.audit_status().has_lost_end {
                replace_log_if_due(&kms).await.map_err(failed)?;
            }
            accepted = copies::accept_gaps(&kms).await.map_err(failed)?;
        }
        let own = self.accept_own_gap().await.map_err(failed)?;
        accepted.extend(own.map(|cause| (OWN_NAME.to_owned(), cause)));
        Ok(accepted)
    }

    /// Notes where the log ends, for the next start to check. Call it after [`Server::close`].
    pub fn note_audit_end(&self) {
        if let Err(error) = self.audit.note_end() {
            tracing::warn!(%error, "cannot note where the audit log ends");
        }
    }

    /// Accepts the gap that no replacement of the log will list, and returns its cause.
    async fn accept_own_gap(&self) -> Result<Option<String>, Failure> {
        let unreadable = |error: io::Error| Cause::Log(error.kind());
        let has_lost_end = self.is_standby() && self.audit_status().has_lost_end;
        let found = self.on_log(AuditLog::unaccepted_break).await;
        let found = found.map_err(unreadable)?;
        let cause = match found {
            Some(header) => cause_of(&header),
            None if has_lost_end => "its newest records were removed".to_owned(),
            None => return Ok(None),
        };
        let id = hex::encode(&self.audit.id());
        let payload = encoded(&Record {
            details: Some(Value::texts([("logId", id.as_str()), ("reason", &cause)])),
            ..of_server(&self.env, "AcceptAuditGap")?
        })?;
        let appended = self.audit.append(payload, Durability::Synced).await;
        appended.map_err(|_| Cause::Audit)?;
        if has_lost_end {
            self.audit.accept_lost_end();
        }
        let segment = found.map_or(0, |header| header.segment);
        let noted = self.on_log(move |log| log.accept_breaks(segment)).await;
        noted.map_err(unreadable)?;
        self.checks.post(CHAIN_CHECK, None);
        Ok(Some(cause))
    }

    async fn check_open_segment(&self) {
        let noted = self.on_log(|log| Ok((log.leave_displaced_segment(), log.note_end())));
        let (has_left, noted) = noted.await.unwrap_or_else(|error| (false, Err(error)));
        let failure = noted.err().map(|error| job_failure(END_CHECK, error));
        self.checks.post(END_CHECK, failure);
        // The public keys may be gone with the folder.
        if has_left
            && let Some(kms) = self.answering()
            && let Err(failure) =
                look_after_checkpoint_keys(&kms, &kms.audit_keys, self.audit.folder(), &kms.health)
                    .await
        {
            tracing::warn!(%failure, "cannot write the public keys of the audit log again");
        }
    }

    async fn check_closed_segments(&self) {
        let finding = match self.on_log(AuditLog::unaccepted_break).await {
            // A lost end breaks the chain too, and has a finding of its own.
            _ if self.audit_status().has_lost_end => None,
            Ok(found) => found.map(|header| {
                Condition::AuditGap.found(
                    format!("the audit log is incomplete: {}", cause_of(&header)),
                    format!(
                        "put the original files back into {}; if you lack them, run `strongroom audit accept-gaps`",
                        self.audit.folder().display()
                    ),
                )
            }),
            // The next check of the open segment creates the folder again.
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => Some(job_failure(CHAIN_CHECK, error)),
        };
        self.checks.post(CHAIN_CHECK, finding);
    }

    /// Runs `work` on a thread that may wait for the disk.
    async fn on_log<T: Send + 'static>(
        &self,
        work: impl FnOnce(&AuditLog) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let log = Arc::clone(&self.audit);
        let done = strongroom_workers::spawn_blocking(move || work(&log)).await;
        done.map_err(io::Error::other)?
    }
}

/// Watches the log's files for as long as the server runs.
pub(super) async fn watch(server: Weak<Server>) {
    let mut due = Instant(Duration::ZERO);
    while let Some(server) = running(&server) {
        server.check_open_segment().await;
        let started = server.env.clock.monotonic();
        if due <= started {
            server.check_closed_segments().await;
            let took = server.env.clock.monotonic().since(started);
            let pause = took.saturating_mul(PAUSE_FACTOR).min(PAUSE_MAX);
            due = Instant(started.0.saturating_add(pause));
        }
        drop(server);
        tokio::time::sleep(PAUSE).await;
    }
}

fn cause_of(header: &Header) -> String {
    format!(
        "a segment before number {} was removed, shortened or replaced",
        header.segment
    )
}
