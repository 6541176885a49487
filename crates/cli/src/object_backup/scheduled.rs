//! Copies the folders of the running gateways to the backup target after each scheduled backup.
//!
//! The server does this, because a gateway must not reach the target. It is apart from the server's
//! own backups, which never wait for it.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use strongroom_backup::schedule::objects::{Archive, CopyKey, Draft, NotCopied, Permit, Plan};
use strongroom_core::runner::{self, Next, Worker};
use strongroom_health::{Condition, Finding};
use strongroom_s3_gateway::store::folder::Export;
use strongroom_server::server::Server;
use strongroom_server::server::gateway_health::{GatewayState, StoreLocation};
use tokio::time::timeout;

use crate::table::printable;

const TICK: Duration = Duration::from_secs(1);
/// The first pause after a failure, unless the interval is shorter. Each attempt reads the whole
/// index, and may upload filler.
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_MAX: Duration = Duration::from_mins(15);
/// A copy is overdue when it takes longer than both the interval and this.
const COPY_TIME_MIN: Duration = Duration::from_mins(1);
/// The rounds for which a gateway may be connected without naming its store.
const SILENT_ROUNDS_MAX: u32 = 10;
const HEALTH_SOURCE: &str = "copies of S3 objects";
const OPT_OUT: &str =
    "if you back up the folder in another way, set [backup] include_objects = false, and restart";

/// Starts the worker. It is idle until a gateway connects.
pub(crate) fn start(server: &Arc<Server>) {
    strongroom_workers::spawn(runner::run(Copier {
        server: Arc::clone(server),
        progress: Progress::default(),
        silent_rounds: 0,
    }));
}

struct Copier {
    server: Arc<Server>,
    progress: Progress,
    silent_rounds: u32,
}

/// What has been done for one backup.
#[derive(Clone, Default)]
struct Progress {
    backup: String,
    /// The stores of the gateways at the last attempt.
    stores: Vec<StoreLocation>,
    /// The IDs of the folders that need no further attempt.
    done: BTreeSet<String>,
    findings: Vec<Finding>,
}

impl Worker for Copier {
    async fn round(&mut self) -> Next {
        let stores = self.server.gateway_health.locations();
        let Some(plan) = self.server.backups.object_plan() else {
            // Other conditions tell why there are no backups.
            self.post(None);
            return Next::After(TICK);
        };
        if stores.is_empty() {
            self.check_silence();
            return Next::After(TICK);
        }
        self.silent_rounds = 0;
        let pause_max = plan.interval.min(PAUSE_MAX);
        if self.is_due(&plan, &stores) || !self.progress.findings.is_empty() {
            self.attempt(plan, stores).await;
        }
        self.post(self.progress.findings.clone());
        match self.progress.findings.is_empty() {
            true => Next::After(TICK),
            false => Next::Retry {
                min: pause_max.min(PAUSE_MIN),
                max: pause_max,
            },
        }
    }

    /// Ends the pause after a failure when there is another backup, or a gateway stops or starts.
    async fn woken(&mut self) {
        loop {
            tokio::time::sleep(TICK).await;
            let stores = self.server.gateway_health.locations();
            let plan = self.server.backups.object_plan();
            if plan.is_none_or(|plan| self.is_due(&plan, &stores)) {
                return;
            }
        }
    }
}

impl Copier {
    fn is_due(&self, plan: &Plan, stores: &[StoreLocation]) -> bool {
        self.progress.backup != plan.backup || self.progress.stores != stores
    }

    async fn attempt(&mut self, plan: Plan, stores: Vec<StoreLocation>) {
        let key = match self.server.backups.copy_key().await {
            Ok(key) => key,
            // The key process has a condition of its own, and the next round tries again.
            Err(failure) => return tracing::debug!(%failure, "no key for copying the S3 objects"),
        };
        if self.progress.backup != plan.backup {
            self.progress.done.clear();
        }
        (self.progress.backup, self.progress.stores) = (plan.backup.clone(), stores);
        let (mut progress, backups) = (self.progress.clone(), Arc::clone(&self.server.backups));
        let (patience, target) = (plan.interval.max(COPY_TIME_MIN), plan.target.to_string());
        let mut copying = pin!(plan.run(move |plan| {
            progress.advance(plan, &key, &|| backups.object_permit());
            progress
        }));
        let outcome = match timeout(patience, &mut copying).await {
            Ok(outcome) => outcome,
            Err(_) => {
                self.post([found(
                    format!("copying the S3 objects to {target} takes longer than the interval"),
                    "wait for a large first copy; otherwise check that the target and the \
                     gateway's folder respond",
                )]);
                copying.await
            }
        };
        match outcome {
            Ok(progress) => self.progress = progress,
            Err(error) => {
                self.progress.findings = vec![found(
                    format!("the S3 objects cannot be copied: {error}"),
                    "raise the server's limit of tasks or memory",
                )];
            }
        }
    }

    /// A gateway that is down has a condition of its own.
    fn check_silence(&mut self) {
        self.silent_rounds = match self.server.gateway_health.current() {
            (GatewayState::Serving, _) => self.silent_rounds.saturating_add(1),
            _ => 0,
        };
        self.post((self.silent_rounds > SILENT_ROUNDS_MAX).then(|| {
            found(
                "the S3 gateway does not tell where it keeps its objects, so they are not copied",
                "restart the gateway with the server's version",
            )
        }));
    }

    fn post(&self, findings: impl IntoIterator<Item = Finding>) {
        self.server.checks.post(HEALTH_SOURCE, findings);
    }
}

impl Progress {
    /// Copies the folders that are not done. Blocks.
    fn advance(&mut self, plan: &Plan, key: &CopyKey, permit: &dyn Fn() -> Permit) {
        self.findings.clear();
        // Copies would fill the disk that the server needs. That target has a condition of its own.
        if plan.shares_data_disk() {
            return;
        }
        let mut in_use = Vec::new();
        for store in &self.stores.clone() {
            let StoreLocation::Folder { id, path } = store else {
                continue;
            };
            let Some(archive) = plan.archive(id) else {
                let damaged = NotCopied::Source(io::Error::other("its ID is malformed"));
                self.findings.extend(explain(plan, path, &damaged));
                continue;
            };
            in_use.push(archive.name().to_owned());
            if plan.shares_disk(path) {
                self.findings.push(on_same_disk(plan, path));
            } else if !self.done.contains(id) {
                match copy(plan, &archive, path, id, key, permit) {
                    Ok(()) => self.done.extend([id.clone()]),
                    // This makes another attempt due as soon as the server may copy again.
                    Err(NotCopied::Interrupted) => return self.stores.clear(),
                    Err(error) => self.findings.extend(explain(plan, path, &error)),
                }
            }
        }
        // The journal's writer, or the next backup, reports a target that cannot be listed.
        for archive in plan.archives().unwrap_or_default() {
            // A store can list the prefix of objects that have been deleted.
            let has_files = || archive.has_files().unwrap_or(true);
            if !in_use.iter().any(|name| name == archive.name()) && has_files() {
                self.findings.push(abandoned(plan, &archive));
            }
        }
    }
}

fn copy(
    plan: &Plan,
    archive: &Archive,
    folder: &Path,
    id: &str,
    key: &CopyKey,
    permit: &dyn Fn() -> Permit,
) -> Result<(), NotCopied> {
    let is_empty = Export::begin(folder, id).and_then(|export| export.is_empty());
    // A gateway that has lost its folder starts with an empty one. A restore must not have to choose.
    if is_empty.map_err(NotCopied::Source)? && !archive.has_files().map_err(NotCopied::Target)? {
        return Ok(());
    }
    let fill = |draft: &mut Draft<'_>| -> io::Result<()> {
        let export = Export::begin(folder, id)?;
        export.for_each_row(|row| draft.add_row(row))?;
        export.for_each_file(|path, file, length| draft.add_file(path, file, length))
    };
    archive.add(plan, key, permit, fill)?;
    tracing::info!(
        backup = plan.backup,
        archive = archive.name(),
        "S3 objects copied and verified"
    );
    Ok(())
}

fn explain(plan: &Plan, folder: &Path, error: &NotCopied) -> Option<Finding> {
    let (target, folder) = (&plan.target, printable(&folder.to_string_lossy()));
    Some(match error {
        NotCopied::Interrupted => return None,
        NotCopied::Source(error) => {
            let error = printable(&error.to_string().replace("\n  ", "; "));
            found(
                format!("the S3 objects in {folder} cannot be read for the backup: {error}"),
                format!(
                    "restore the folder if it has lost files, or let the server read it at the \
                     gateway's path, outside /home and /tmp; {OPT_OUT}"
                ),
            )
        }
        NotCopied::NoRoom => found(
            format!(
                "the S3 objects in {folder} are not copied, because {target} needs the rest of its \
                 space for the journal"
            ),
            format!("enlarge its disk, or delete objects; {OPT_OUT}"),
        ),
        NotCopied::Target(error) => found(
            format!("the S3 objects in {folder} cannot be copied to {target}: {error}"),
            format!("{}; {OPT_OUT}", target.remedy(error)),
        ),
        NotCopied::Removal(error) => found(
            format!("old copies of the S3 objects cannot be removed from {target}: {error}"),
            target.remedy(error),
        ),
    })
}

fn on_same_disk(plan: &Plan, folder: &Path) -> Finding {
    let (target, folder) = (&plan.target, printable(&folder.to_string_lossy()));
    found(
        format!("the S3 objects in {folder} are not copied, because {target} is on the same disk"),
        format!("move either to another disk; {OPT_OUT}"),
    )
}

fn abandoned(plan: &Plan, archive: &Archive) -> Finding {
    let (target, name) = (&plan.target, archive.name());
    found(
        format!(
            "{target} has the S3 objects of a folder that no gateway uses, in {name}; that folder \
             may be lost or unmounted"
        ),
        format!(
            "stop the gateway, and mount its disk or run `strongroom restore --objects DIR`; if \
             you no longer need those objects, delete {name} in the target"
        ),
    )
}

fn found(cause: impl Into<String>, next_step: impl Into<String>) -> Finding {
    Condition::ObjectBackupFailed.found(cause.into(), next_step.into())
}
