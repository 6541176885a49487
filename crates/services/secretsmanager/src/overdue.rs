//! The secrets whose rotation or replication has failed, or that are nearly full, for health
//! conditions and metrics.

use std::sync::Mutex;

use strongroom_base::command::Command;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::MetricKind;
use strongroom_core::storage::repository::Series;
use strongroom_core::storage::secrets::{Place, SecretName};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::{Minute, note_sample};
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};

use super::repository::SecretRecords;
use super::retention::writes_left;
use super::versions::MAKE_ROOM;
use super::views::timers::SecretTimers;

/// The last total, and the minute in which it was counted.
#[derive(Default)]
struct LastCount(Mutex<Option<(usize, Minute)>>);

/// Returns the number of overdue rotations of all accounts, once they have been counted.
pub fn total(core: &Core) -> Option<usize> {
    let last = core.extensions.get::<LastCount>();
    locked(&last.0).map(|(total, _)| total)
}

/// Updates the total. The leader also samples CloudWatch's metric, once in a minute.
pub(super) async fn count(core: &Core) -> Result<(), Failure> {
    let timers = core.records.view::<SecretTimers>(&()).await?;
    let total = timers.overdue().map(|(_, count)| count).sum();
    let findings = timers.overdue_secrets(OCCURRENCES_MAX).map(finding);
    core.health.post("overdue secret rotations", findings);
    let findings = timers.failed_replicas(OCCURRENCES_MAX).map(replica_finding);
    core.health.post("failed secret replicas", findings);
    let nearly_full = timers.nearly_full(OCCURRENCES_MAX);
    let findings = Vec::from_iter(nearly_full.filter_map(|secret| room_finding(core, secret)));
    core.health.post("nearly full secrets", findings);
    drop(timers);
    let minute = Minute::of(core.env.clock.now());
    let last = core.extensions.get::<LastCount>();
    let previous = locked(&last.0).replace((total, minute));
    if previous.is_none_or(|(_, counted)| counted != minute) && core.lead().is_some() {
        sample(core).await?;
    }
    Ok(())
}

/// Records the number of overdue rotations of each account and Region that has any.
pub async fn sample(core: &Core) -> Result<(), Failure> {
    let timers = core.records.view::<SecretTimers>(&()).await?;
    for ((account, region), count) in timers.overdue() {
        let metric = MetricKind::OverdueSecretRotations;
        let series = Series::in_region(*account, region, metric, Vec::new());
        note_sample(
            &core.measurements,
            series,
            core.env.clock.now(),
            count as f64,
        );
    }
    Ok(())
}

fn finding(((account, region), name): (&Place, &String)) -> Finding {
    let finding = Condition::SecretRotationOverdue.found(
        format!("the rotation of the secret {name} of account {account} in {region} has failed"),
        "repair its rotation function and rotate the secret, or cancel the rotation",
    );
    finding.in_account(account)
}

fn replica_finding(((account, region), name): (&Place, &String)) -> Finding {
    let describe = Command::aws("secretsmanager describe-secret", region).option("secret-id", name);
    let finding = Condition::SecretReplicaFailed.found(
        format!("a replica of the secret {name} of account {account} in {region} has failed"),
        format!("fix the cause that `{describe}` shows and add the replica again, or remove it"),
    );
    finding.in_account(account)
}

/// Reads the secret, because an older program changes it without updating its timer.
fn room_finding(core: &Core, (place, name): (&Place, &String)) -> Option<Finding> {
    // A damaged secret has a condition of its own.
    let secret = core.records.secret(&SecretName::at(place, name)).ok()??;
    let ((account, region), left) = (place, writes_left(&secret.record)?);
    let finding = Condition::SecretNearlyFull.found(
        format!(
            "the secret {name} of account {account} in {region} keeps all its versions, and takes only {left} more"
        ),
        MAKE_ROOM,
    );
    Some(finding.in_account(account))
}
