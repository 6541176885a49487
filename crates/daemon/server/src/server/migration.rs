//! Brings a store from before version 0.7.0 to stored version 4 (docs/design/versions.md).
//!
//! Each repair can be repeated, and leaves a store that the earlier program still reads. Only the
//! last commit raises the version, so the next attempt completes a migration that was interrupted.

pub(super) mod last_uses;

use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_backup::NotMade;
use strongroom_backup::schedule::Source;
use strongroom_core::domain::migration_backup::{self, FILE as BACKUP_FILE};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::nodes::NodeStatus;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::runner::{self, Next, Routine};
use strongroom_core::unsealed::Core;
use strongroom_health::Condition;
use strongroom_store::StoreVersion;

use super::Server;
use crate::services::CATALOG;

const PAUSE: Duration = Duration::from_millis(250);
/// How often a server checks whether the upgrade is finalized, while it still has the backup from
/// before the migration.
const FINALIZE_POLL: Duration = Duration::from_secs(2);
const RETRY: Next = Next::Retry {
    min: Duration::from_secs(1),
    max: Duration::from_secs(30),
};
/// How long [`Server::wait_for_migration`] waits.
const WAIT_MAX: Duration = Duration::from_secs(15);
const BACKUP_JOB: &str = "the backup from before the migration";
const USES_JOB: &str = "the last uses from before the migration";

/// The reason why a store is not migrated.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("the leader has not migrated it yet")]
    Follower,
    #[error("it has not been compared with its backup journal")]
    Uncompared,
    #[error("node {0} runs an older program, or has not left the cluster yet")]
    OlderNode(String),
    #[error("its backup cannot be written to {BACKUP_FILE} in the data folder: {0}")]
    Backup(io::Error),
    #[error("a step has failed: {0}")]
    Failed(Failure),
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl Obstacle {
    fn remedy(&self) -> &'static str {
        match self {
            Self::Follower => {
                "if the leader runs version 0.7.0, run 'strongroom upgrade finalize' there; \
                 otherwise upgrade it, and see its 'strongroom status'"
            }
            Self::Uncompared => "if this lasts, resolve journal_failing",
            Self::OlderNode(_) => "stop or upgrade that node",
            Self::Backup(error) if error.kind() == io::ErrorKind::StorageFull => {
                "the disk needs free space for a copy of the store, and 64 MiB more"
            }
            Self::Backup(_) | Self::Failed(_) => "fix that cause; the server tries again",
        }
    }
}

impl Server {
    /// Waits briefly for the store to be migrated.
    ///
    /// # Errors
    /// The reason why the store is not migrated, with the remedy.
    pub async fn wait_for_migration(&self) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + WAIT_MAX;
        while let Some(core) = self.core().filter(|core| is_due(core)) {
            if tokio::time::Instant::now() >= deadline {
                return Err(describe_wait(&core));
            }
            drop(core);
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Migrates the store if that is due, and returns when to try again. The store must have been
    /// compared with its journal.
    pub(super) async fn migrate(&self, core: &Core) -> Next {
        match is_due(core) {
            true => report(core, self.attempt_migration(core).await.err()),
            false => report(core, None),
        }
    }

    async fn attempt_migration(&self, core: &Core) -> Result<(), Obstacle> {
        let _lead = core.lead().ok_or(Obstacle::Follower)?;
        if let Some(nodes) = core.nodes() {
            let nodes = nodes.cluster_status().await.nodes;
            if let Some(node) = nodes.into_iter().find(may_run_older_program) {
                return Err(Obstacle::OlderNode(node.name));
            }
        }
        let (from, data) = (core.records.version()?, self.folder.path());
        back_up(core, data).await.map_err(Obstacle::Backup)?;
        core.records.index_grantees().await?;
        for definition in CATALOG.definitions() {
            (definition.migrate)(core).await?;
        }
        last_uses::store(core, data).await?;
        core.raise_version(StoreVersion::OLDEST_SERVED).await?;
        tracing::warn!(
            %from,
            to = %StoreVersion::OLDEST_SERVED,
            backup = %data.join(BACKUP_FILE).display(),
            "migrated the store; older programs now refuse it"
        );
        Ok(())
    }
}

/// Migrates the store as soon as that is possible. Later, removes the backup from before the
/// migration once it is no longer needed.
pub(super) async fn run(server: Weak<Server>, core: Weak<Core>) {
    runner::repeat(core, Migration(server)).await;
}

struct Migration(Weak<Server>);

impl Routine for Migration {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let Some(server) = self.0.upgrade() else {
            return Next::Stop;
        };
        let data = server.folder.path();
        let has_backup = expire_backup(&core, data);
        core.record_job(BACKUP_JOB, has_backup.as_ref().err());
        if !core.is_current() {
            return Next::After(PAUSE);
        }
        if core.records.is(Restriction::Unmigrated) {
            // A server on hold need not wait for the comparison with its journal: it writes no
            // journal, and `resume` makes that comparison.
            let is_uncompared = core.records.awaits_comparison()
                && !core.records.is(Restriction::Restored)
                && !core.records.is(Restriction::Follower);
            return match is_uncompared && is_due(&core) {
                true => report(&core, Some(Obstacle::Uncompared)),
                false => server.migrate(&core).await,
            };
        }
        report(&core, None);
        let stored = last_uses::store(&core, data).await;
        core.record_job(USES_JOB, stored.as_ref().err());
        match stored.and(has_backup) {
            Ok(false) => Next::Stop,
            Ok(true) => Next::After(FINALIZE_POLL),
            Err(_) => RETRY,
        }
    }
}

/// Returns whether the store needs the migration and may be changed. A store that is behind or
/// superseded must stay unchanged, and has its own health condition.
fn is_due(core: &Core) -> bool {
    core.records.is(Restriction::Unmigrated) && core.may(Activity::Change)
}

/// Returns whether `node` must delay the migration, because it may run an older program. A node
/// that is absent and does not answer causes no delay: if it returns with an older program, it
/// refuses the migrated store.
fn may_run_older_program(node: &NodeStatus) -> bool {
    let has_answered = node.version.is_some();
    (node.present || has_answered)
        && node.program_version < Some(StoreVersion::OLDEST_SERVED.number())
}

/// Raises or withdraws `migration_pending`, and returns when to try again.
fn report(core: &Core, obstacle: Option<Obstacle>) -> Next {
    let finding = obstacle.as_ref().map(|obstacle| {
        let cause = format!("the store must be migrated, but {obstacle}");
        Condition::MigrationPending.found(cause, obstacle.remedy())
    });
    core.health.post("the store's version", finding);
    match obstacle {
        Some(Obstacle::Backup(_) | Obstacle::Failed(_)) => RETRY,
        _ => Next::After(PAUSE),
    }
}

/// Returns the cause and remedy of `migration_pending`, for the operator who unseals.
fn describe_wait(core: &Core) -> String {
    let mut findings = core.health.findings().into_iter();
    match findings.find(|found| found.condition == Condition::MigrationPending) {
        Some(found) => format!("{}; {}", found.cause, found.next_step),
        None => "the store is being migrated".to_owned(),
    }
}

async fn back_up(core: &Core, data: &Path) -> io::Result<()> {
    let source = Source::unlinked(core, data.to_owned());
    let data = data.to_owned();
    let write = move |file: &mut _| {
        source.write(file).map_err(|error| match error {
            NotMade::NoRoom => io::Error::new(io::ErrorKind::StorageFull, error),
            NotMade::Write(error) => error,
            error => io::Error::other(error),
        })
    };
    strongroom_workers::spawn_blocking(move || migration_backup::write(&data, write)).await?
}

/// Removes the backup from before the migration, once the upgrade is finalized or that backup is
/// outdated. Returns whether the backup remains.
fn expire_backup(core: &Core, data: &Path) -> Result<bool, Failure> {
    let remains = match core.records.version()? < StoreVersion::NEWEST {
        true => migration_backup::remove_if_outdated(data),
        false => migration_backup::remove(data).map(|()| false),
    };
    Ok(remains.map_err(|error| Cause::File(BACKUP_FILE, error.kind()))?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_nodes_that_can_write_an_older_version_delay_the_migration() {
        for (present, version, program_version, delays) in [
            (true, Some("0.3.0"), None, true),
            (true, Some("0.6.0"), Some(3), true),
            (false, Some("0.6.0"), Some(3), true),
            (true, None, None, true),
            (false, None, None, false),
            (true, Some("0.7.0"), Some(4), false),
        ] {
            let node = json!({
                "id": 2, "name": "b", "address": "b:1", "role": "follower", "state": "serving",
                "present": present, "version": version, "program_version": program_version,
            });
            let status = serde_json::from_value(node.clone()).unwrap();
            assert_eq!(may_run_older_program(&status), delays, "{node}");
        }
    }
}
