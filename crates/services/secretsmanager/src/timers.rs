//! What happens to secrets without a call: deletion at the end of the recovery window, rotation,
//! delayed replication, and the storing of access dates. Decisions come from the records.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

use super::change::{lock_for_timer, save_for_timer};
use super::draft::Draft;
use super::queries::SecretQueries;
use super::records::SecretTimerRecord;
use super::records::secrets::SecretRecord;
use super::repository::SecretRecords;
use super::views::timers::SecretTimers;
use super::{accesses, deleted_versions, invocations, overdue, replication, retention, runs};
use crate::queries;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_store::{Cursor, Table};

/// The maximum number of due secrets that one round looks at.
const DUE_SECRETS_MAX: usize = 1_024;
/// The maximum number of secrets whose access dates one round stores.
const ACCESSES_MAX: usize = 256;
const DUE_SECRETS_JOB: &str = "a secret that is due";
/// The number of secrets that one round of [`review_stored`] reads.
const SEARCHED_SECRETS_MAX: usize = 64;

/// How far [`review_stored`] has come since the server was unsealed.
#[derive(Clone, Default)]
struct Search {
    after: Option<Cursor>,
    is_done: bool,
}

/// Does one round. A node that does not lead only counts, and stores its access dates.
pub(crate) async fn tick(core: &Arc<Core>) -> Result<(), Failure> {
    let led = match core.lead() {
        Some(_lead) => lead_round(core).await,
        None => {
            // Withdraws what this node reported while it led.
            core.record_job(DUE_SECRETS_JOB, None);
            Ok(())
        }
    };
    let counted = overdue::count(core).await;
    let rebuilt = rebuild_timers(core).await;
    let searched = review_stored(core).await;
    led.and(accesses::flush(core, ACCESSES_MAX).await)
        .and(counted)
        .and(rebuilt)
        .and(searched)
}

async fn rebuild_timers(core: &Core) -> Result<(), Failure> {
    for name in queries::with_damaged_timers(&core.records).await? {
        // On hold it stays damaged, so that `resume` cannot miss it between two lists.
        if let Some(_lead) = core.lead().filter(|_| core.may(Activity::RunSchedules)) {
            let _guard = lock_for_timer(core, &name).await;
            skip_damage(queries::rebuild_timer(&core.records, &name).await)?;
        }
    }
    Ok(())
}

/// Gives a timer to each nearly full secret, which programs before stored version 4 did not.
pub(crate) async fn note_nearly_full(core: &Core) -> Result<(), Failure> {
    let read = |after: Option<&Cursor>, limit| {
        let page = core
            .records
            .list_readable(Table::Secrets, &[], after, limit);
        Ok(page?.without_versions())
    };
    let mut names = Vec::new();
    scan::each(None, read, |record: SecretRecord| {
        names.extend(retention::writes_left(&record).map(|_| record.full_name()));
        ControlFlow::Continue(())
    })
    .await?;
    for name in names {
        let _guard = lock_for_timer(core, &name).await;
        skip_damage(queries::rebuild_timer(&core.records, &name).await)?;
    }
    Ok(())
}

/// Reads the next few secrets, and cancels the deletions that version 0.7.0 has scheduled unasked.
async fn review_stored(core: &Core) -> Result<(), Failure> {
    let progress = core.extensions.get::<Mutex<Search>>();
    let Search { after, is_done } = locked(&progress).clone();
    if is_done || !core.may(Activity::RunSchedules) {
        return Ok(());
    }
    let Some(_lead) = core.lead() else {
        return Ok(());
    };
    let page = core
        .records
        .list_readable::<SecretRecord>(Table::Secrets, &[], after.as_ref(), SEARCHED_SECRETS_MAX)?
        .without_versions();
    for record in &page.records {
        if deleted_versions::needs_rescue(record) {
            let name = record.full_name();
            let _guard = lock_for_timer(core, &name).await;
            skip_damage(rescue(core, &name).await)?;
        }
    }
    *locked(&progress) = Search {
        is_done: page.next.is_none(),
        after: page.next,
    };
    Ok(())
}

/// Cancels the deletion of a locked secret, if only its versions were deleted.
async fn rescue(core: &Core, name: &SecretName) -> Result<(), Failure> {
    let secret = core.records.secret(name)?;
    if let Some(secret) = secret.filter(|secret| deleted_versions::needs_rescue(&secret.record)) {
        let mut draft = Draft::of(&secret);
        deleted_versions::rescue(&mut draft.record);
        save_for_timer(core, draft).await?;
        tracing::info!(
            secret = secret.arn,
            "deletion canceled because only the secret's versions were deleted"
        );
    }
    Ok(())
}

async fn lead_round(core: &Arc<Core>) -> Result<(), Failure> {
    run_due(core).await?;
    let limit = match core.may(Activity::RunSchedules) {
        // Held rotations must not hide one that a caller has requested.
        false => usize::MAX,
        // Damaged secrets stay at the head of their queue.
        true => {
            invocations::INVOCATIONS_PER_FUNCTION_MAX + core.records.damaged_count(Table::Secrets)
        }
    };
    let due = core
        .records
        .view::<SecretTimers>(&())
        .await?
        .due_steps(core.domain_time(), limit);
    let mut result = Ok(());
    for name in due {
        match core.records.secret(&name) {
            Ok(Some(secret)) if invocations::is_due(core, &secret) => {
                invocations::spawn(core, &secret);
            }
            Ok(_) => {}
            // A damaged secret must not hold back the rotation of others.
            Err(failure) => result = Err(failure),
        }
    }
    sweep_values(core).await.and(result)
}

/// Deletes the first batch of discarded values that has no damaged row.
async fn sweep_values(core: &Core) -> Result<(), Failure> {
    let mut after = None;
    while let Some(changes) = core.records.sweep_secret_values(&mut after)? {
        if skip_damage(core.records.commit(changes).await)?.is_some() || after.is_none() {
            break;
        }
    }
    Ok(())
}

/// Does what is due to secrets, except invoking functions.
pub async fn run_due(core: &Core) -> Result<(), Failure> {
    run_first_due(core, DUE_SECRETS_MAX).await
}

/// Looks at up to `limit` due secrets, not counting those whose deletion is delayed.
pub(crate) async fn run_first_due(core: &Core, mut limit: usize) -> Result<(), Failure> {
    let timers = core.records.view::<SecretTimers>(&()).await?;
    let now = match core.may(Activity::Destroy) {
        true => core.domain_time(),
        // Only replication is due at this time.
        false => UnixMillis(0),
    };
    // Delayed deletions stay at the head of the queue.
    let has_delay = core.deletion_time() < now;
    let due = timers.due(now, if has_delay { usize::MAX } else { limit });
    drop(timers);
    let mut last_failure = None;
    for name in due {
        if limit == 0 {
            break;
        }
        let is_delayed = has_delay
            && matches!(core.records.secret(&name), Ok(Some(secret)) if is_deletion_delayed(core, &secret.record));
        if is_delayed {
            tokio::task::yield_now().await;
        } else {
            limit -= 1;
        }
        match look_at(core, &name).await {
            // The next round looks again.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(failure) => {
                if !core.health.has_findings(DUE_SECRETS_JOB) {
                    tracing::warn!(%failure, secret = name.name, "a secret's timer failed; retrying");
                }
                last_failure = Some(failure);
            }
        }
    }
    core.record_job(DUE_SECRETS_JOB, last_failure.as_ref());
    Ok(())
}

/// Stores all access dates.
pub(crate) async fn settle(core: &Core) -> Result<(), Failure> {
    accesses::flush(core, usize::MAX).await
}

fn is_deletion_delayed(core: &Core, record: &SecretRecord) -> bool {
    record
        .deletion
        .is_some_and(|deletion| deletion.due > core.deletion_time().into())
}

async fn look_at(core: &Core, name: &SecretName) -> Result<(), Failure> {
    let _guard = lock_for_timer(core, name).await;
    replication::synchronize(core, name).await?;
    if !core.may(Activity::Destroy) {
        return Ok(());
    }
    // The date can come before `review_stored` has reached the secret.
    rescue(core, name).await?;
    let now = core.domain_time().into();
    let secret = core.records.secret(name)?;
    let is_due =
        |record: &SecretRecord| SecretTimerRecord::of(record).is_some_and(|timer| timer.due <= now);
    let Some(secret) = secret.filter(|secret| is_due(&secret.record)) else {
        return Ok(());
    };
    if is_deletion_delayed(core, &secret.record) {
        return Ok(());
    }
    if let Some(mut deletion) = secret.record.deletion
        && let Some(deadline) = core.extended_deadline(deletion.due)
    {
        let mut draft = Draft::of(&secret);
        deletion.due = deadline;
        draft.record.deletion = Some(deletion);
        save_for_timer(core, draft).await?;
        tracing::warn!(
            secret = secret.arn,
            until = iso8601(deadline.into()),
            "deletion postponed because the store was full"
        );
    } else if secret.record.deletion.is_some() {
        let changes = core
            .records
            .change_secret(Changes::default(), Some(&secret), None)?;
        let changes = runs::put_event(
            core,
            changes,
            &secret.record,
            "EndSecretVersionDelete",
            None,
        )?;
        core.records.commit(changes).await?;
        tracing::info!(secret = secret.arn, "secret deleted");
    } else if runs::current(&secret.record).is_none() {
        let mut draft = Draft::of(&secret);
        runs::start_scheduled(core, &mut draft)?;
        save_for_timer(core, draft).await?;
    }
    Ok(())
}
