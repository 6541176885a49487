//! Periodic work: the deletion, rotation and expiry of keys, the audit outbox, and the record of
//! domain time.
//!
//! Every decision uses the stored records, never memory alone, and *domain time*: the server's own
//! clock, which does not follow a jump of the system clock at once.

pub mod unneeded_keys;

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_audit::Value;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_store::{StoreError, Table};

use crate::access::grants;
use crate::audit;
use crate::audit::outbox;
use crate::audit::recorded;
use crate::audit::server_events;
use crate::audit::server_events::encoded;
use crate::catalog::{Job, RunJob, Schedule, Work};
use crate::dependents;
use crate::failure::{Cause, Failure, skip_damage};
use crate::keys::life_cycle::end_of_window;
use crate::keys::multi_region;
use crate::keys::{imports, rotation};
use crate::protection::Protection;
use crate::restriction::Activity;
use crate::runner::{self, Next, Routine};
use crate::storage::key::{Key, KeyName};
use crate::storage::records::{AccountRecord, KeyRecord, KeyState, Millis, TimerKind};
use crate::storage::repository::{AliasName, Changes};
use crate::unsealed::{Core, provider_keys};
use crate::usage::last_use;
use crate::usage::series;
use crate::usage::turns::Deadline;

/// The interval between checks for due timers.
const TICK: Duration = Duration::from_millis(500);
/// How often domain time is recorded.
const TICKS_PER_CLOCK_RECORD: u32 = 120;
/// The interval between maintenance rounds for the audit signing keys.
const AUDIT_KEYS_PAUSE: Duration = Duration::from_secs(60);
const AUDIT_KEYS_FIRST_PAUSE: Duration = Duration::from_secs(1);
/// How long a stopping node waits for the leader to store its pending data.
const NODE_FLUSH_TIME_MAX: Duration = Duration::from_secs(3);
/// How long one tick works on due keys. Each rotation waits for the journal, so a backlog of them
/// would hold back all other timers.
const DUE_KEYS_TIME_MAX: Duration = Duration::from_secs(5);
const PAGE: usize = 500;
const SPACE_SHARES_JOB: &str = "the accounts' shares of etcd";
const DUE_KEYS_JOB: &str = "a key with a due timer";

/// Starts the long-running jobs and those of [`Schedule::Start`]. A job that declares an `activity`
/// starts once no restriction, such as a hold, forbids that activity. The others start now.
pub async fn start_jobs(core: &Arc<Core>) {
    for job in core.catalog.jobs() {
        let core = Arc::downgrade(core);
        match (job.work, job.activity) {
            (Work::Scheduled(Schedule::Start, _), None) => run_job(core, job).await,
            (Work::LongRunning(task), None) => {
                strongroom_workers::spawn(task(core));
            }
            (Work::Scheduled(Schedule::Start, _) | Work::LongRunning(_), Some(activity)) => {
                strongroom_workers::spawn(async move {
                    runner::while_allowed(&core, activity, || run_job(core.clone(), job)).await;
                });
            }
            (Work::Scheduled(..), _) => {}
        }
    }
}

/// Starts the only job that a serving standby needs: it fetches the keys of identity providers.
pub async fn start_standby_jobs(core: &Arc<Core>) {
    for job in core
        .catalog
        .jobs()
        .filter(|job| job.name == provider_keys::JOB)
    {
        run_job(Arc::downgrade(core), job).await;
    }
}

async fn run_job(core: Weak<Core>, job: &'static Job) {
    match job.work {
        Work::LongRunning(task) => task(core).await,
        Work::Scheduled(_, run) => {
            if let Some(core) = core.upgrade() {
                note_outcome(&core, job.name, run(&core).await);
            }
        }
    }
}

/// Runs the timers of `core` until it is closed.
pub async fn run(core: Weak<Core>) {
    runner::repeat(core, Ticks(TICKS_PER_CLOCK_RECORD)).await;
}

/// Counts the ticks since domain time was recorded.
struct Ticks(u32);

impl Routine for Ticks {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        tick(&core, &mut self.0).await;
        Next::After(TICK)
    }
}

async fn tick(core: &Arc<Core>, ticks: &mut u32) {
    // Every node tracks whether the store is full, because any of them may be the leader that must
    // postpone deletions once the store has room again.
    core.observe_deletion_grace();
    if !core.is_current() {
        return;
    }
    core.records.wait_for_journal_check().await;
    note_outcome(
        core,
        "the restore hold",
        core.store_hold(server_events::put_hold).await,
    );
    match core.lead() {
        Some(_lead) => {
            let deadline = tokio::time::Instant::now() + DUE_KEYS_TIME_MAX;
            run_key_timers(core, Deadline(Some(deadline))).await;
            note_outcome(
                core,
                SPACE_SHARES_JOB,
                core.records.store_space_shares().await,
            );
        }
        None => {
            let refreshed = core.records.timers.refresh(&core.records);
            note_outcome(core, "the timer index", refreshed);
            // Only the leader runs these two jobs. Recording a success clears any failure that this
            // node reported while it led.
            note_outcome(core, DUE_KEYS_JOB, Ok(()));
            note_outcome(core, SPACE_SHARES_JOB, Ok(()));
        }
    }
    run_jobs(core, Schedule::Tick).await;
    note_outcome(core, "damaged records", handle_damage(core).await);
    note_outcome(
        core,
        "the audit outbox",
        outbox::empty(core, &core.audit, &core.outbox).await,
    );
    flush_usage_if_due(core).await;
    *ticks += 1;
    if *ticks >= TICKS_PER_CLOCK_RECORD {
        note_outcome(
            core,
            "the domain time record",
            core.record_domain_time().await,
        );
        run_jobs(core, Schedule::Minute).await;
        *ticks = 0;
    }
}

/// Rebuilds the damaged timers of keys, and finds the accounts of other damaged records.
async fn handle_damage(core: &Core) -> Result<(), Failure> {
    let records = &core.records;
    for name in records.keys_with_damaged_timers().await? {
        // A timer is not rebuilt while the server is on hold. `strongroom resume` lists the
        // readable timers and then the damaged ones, so it would miss a timer that is rebuilt in
        // between.
        if let Some(_lead) = core.lead().filter(|_| core.may(Activity::RunSchedules)) {
            skip_damage(records.rebuild_timer(&name).await)?;
        }
    }
    records
        .identify_damage(None, Table::Accounts, |account: &AccountRecord| {
            [account.id.as_str()]
        })
        .await
}

/// Stores the last uses and metrics that are due, and records the outcomes for the health condition
/// `job_failing`.
pub async fn flush_usage_if_due(core: &Core) {
    let signed = last_use::flush_if_due(core, &core.signers.uses).await;
    let used = last_use::flush_if_due(core, &core.last_uses).await;
    let measured = series::tick(core, &core.measurements).await;
    for (job, result) in [
        ("the last-use records of access keys and roles", signed),
        ("the last-use records of keys", used),
        ("the key metrics", measured),
    ] {
        // `Ok(false)` means that no flush was due. That must not count as a success, or it would
        // clear the failure of the last flush.
        if !matches!(result, Ok(false)) {
            note_outcome(core, job, result.map(drop));
        }
    }
}

/// Returns the function of `job`, if the job belongs to `schedule` and no restriction, such as a
/// hold, makes it wait.
fn runnable(core: &Core, job: &Job, schedule: Schedule) -> Option<RunJob> {
    let Work::Scheduled(own, run) = job.work else {
        return None;
    };
    (own == schedule && job.activity.is_none_or(|activity| core.may(activity))).then_some(run)
}

async fn run_jobs(core: &Arc<Core>, schedule: Schedule) {
    for job in core.catalog.jobs() {
        if let Some(run) = runnable(core, job, schedule) {
            note_outcome(core, job.name, run(core).await);
        }
    }
}

/// Runs every job of `schedule`, and returns the first failure.
async fn flush(core: &Arc<Core>, schedule: Schedule) -> Result<(), Failure> {
    let mut result = Ok(());
    for job in core.catalog.jobs() {
        if let Some(run) = runnable(core, job, schedule) {
            result = result.and(run(core).await);
        }
    }
    result
}

fn note_outcome(core: &Core, job: &'static str, result: Result<(), Failure>) {
    core.record_job(job, result.as_ref().err());
    // Once the job has raised the condition `job_failing`, the condition is logged instead of each
    // failure.
    if !core.health.has_findings(job) {
        log_failure(job, result);
    }
}

/// Logs a failed job and continues, so that it cannot block the others. A later tick retries it.
fn log_failure(what: &str, result: Result<(), Failure>) {
    match result {
        // `Closed` means that a reset has closed the store. The `Core` that replaces this one takes
        // over the work.
        Ok(()) | Err(Failure::Internal(Cause::Store(StoreError::Closed))) => {}
        // The server's status reports the cause.
        Err(failure) if failure.is_not_leader() || failure.is_restricted() => {}
        Err(failure) => tracing::warn!(
            %failure,
            "maintenance of {what} failed; retrying"
        ),
    }
}

/// Maintains the signing keys of the audit log in the folder `log` until `core` is closed.
pub async fn maintain_audit_keys(core: Weak<Core>, log: PathBuf) {
    runner::repeat(core, AuditKeys { log }).await;
}

struct AuditKeys {
    log: PathBuf,
}

impl Routine for AuditKeys {
    // RSA key generation must not compete with the first requests.
    const FIRST_PAUSE: Duration = AUDIT_KEYS_FIRST_PAUSE;

    async fn round(&mut self, core: Arc<Core>) -> Next {
        let log = &self.log;
        let results = [
            audit::keys::maintain_checkpoint_keys(&core, &core.audit_keys, log, &core.health).await,
            audit::keys::maintain_digest_keys(&core, &core.audit_keys).await,
        ];
        let failure = results.iter().find_map(|result| result.as_ref().err());
        core.record_job("the audit signing keys", failure);
        for result in results {
            match result {
                // A concurrent change, such as a domain rotation, interfered. The next round
                // retries.
                Ok(()) | Err(Failure::Conflict) => {}
                Err(failure) => tracing::warn!(
                    %failure,
                    "maintenance of the audit signing keys failed; retrying"
                ),
            }
        }
        Next::After(AUDIT_KEYS_PAUSE)
    }
}

/// Returns the time of the next key timer in the store, or `None` if there is none or timers may
/// not run.
pub fn next_due(core: &Core) -> Result<Option<UnixMillis>, Failure> {
    let timers = &core.records.timers;
    timers.refresh(&core.records)?;
    Ok(timers.next().filter(|_| core.may(Activity::Destroy)))
}

/// Runs all key timers that are due.
pub async fn run_due_key_timers(core: &Core) {
    run_key_timers(core, Deadline::default()).await;
    unneeded_keys::delete_due(core).await;
}

async fn run_key_timers(core: &Core, deadline: Deadline) {
    let timers = &core.records.timers;
    note_outcome(core, "the timer index", timers.refresh(&core.records));
    // Skipping expiry timers is safe, because expired material is unusable even before its timer
    // runs: see `State::as_of_now`.
    if timers.is_incomplete() || !core.may(Activity::Destroy) {
        return;
    }
    let mut result = Ok(());
    for name in timers.due(core.deletion_time()) {
        match run_due_timer(core, &name).await {
            // The key changed concurrently, perhaps by a cancellation. The next tick checks it
            // again.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(other) => result = Err(other),
        }
        if deadline.has_passed() || result.as_ref().is_err_and(Failure::is_restricted) {
            break;
        }
    }
    note_outcome(core, DUE_KEYS_JOB, result);
    log_failure("the timer index", timers.refresh(&core.records));
}

/// Rereads the key and runs its next timer, if that is still due.
async fn run_due_timer(core: &Core, name: &KeyName) -> Result<(), Failure> {
    let key = core.records.key(name)?;
    let next = key.as_ref().and_then(|key| key.record.next_due());
    let (Some(key), Some((due, kind))) = (key, next) else {
        return Ok(());
    };
    if UnixMillis::from(due) > core.deletion_time() || !core.may(Activity::Destroy) {
        return Ok(());
    }
    match kind {
        TimerKind::Deletion => match core.extended_deadline(due) {
            Some(deadline) => postpone_deletion(core, &key, deadline).await,
            // Resources that depend on the key may postpone its deletion, so the key is not deleted
            // here. `unneeded_keys` searches for them, and deletes the key if there are none.
            None if dependents::can_postpone_deletion(core, &key.record) => {
                expire_overdue(core, &key).await
            }
            None => delete(core, &key).await,
        },
        TimerKind::Rotation => rotation::rotate_by_plan(core, &key).await,
        TimerKind::Expiry => imports::expire(core, &key, due).await,
    }
}

/// Expires the overdue material of a key that still exists after its deletion date. The deletion
/// remains the key's next timer, so its expiry timer would never run.
async fn expire_overdue(core: &Core, key: &Arc<Key>) -> Result<(), Failure> {
    match key.record.expiration().flatten() {
        Some(due) if UnixMillis::from(due) <= core.deletion_time() => {
            imports::expire(core, key, due).await
        }
        _ => Ok(()),
    }
}

async fn postpone_deletion(core: &Core, key: &Key, deadline: Millis) -> Result<(), Failure> {
    let mut record = key.record.clone();
    record.deletion = Some(deadline);
    let changes = core.records.change_key(Changes::default(), key, &record)?;
    core.records.commit(changes).await?;
    tracing::warn!(key = %key.arn, until = iso8601(deadline.into()), "deletion postponed because the store was full");
    Ok(())
}

async fn delete(core: &Core, key: &Arc<Key>) -> Result<(), Failure> {
    let _guard = core.locks.write(grants::GRANTS_LOCK, &key.name).await;
    // The decision to delete the key holds only for the version of its record that was examined.
    let current = core.records.key(&key.name)?;
    let mut key = current
        .filter(|current| current.version == key.version)
        .ok_or(Failure::Conflict)?;
    // Grants and aliases may not fit in one commit, so they are removed in batches. After a crash,
    // the next tick continues.
    while let Some(part) = remove_some(core, &key.name)? {
        // Each batch also writes the key. A concurrent cancellation then conflicts and is evaluated
        // again, instead of restoring a partly deleted key.
        let mut record = key.record.clone();
        record.deletion = Some(Millis::DELETION_BEGUN);
        let part = core.records.change_key(part, &key, &record)?;
        core.records.commit(part).await?;
        key = core.records.key(&key.name)?.ok_or(Failure::Conflict)?;
    }
    let details = recorded::key_id(key.name.id.as_str());
    let mut record = server_events::of_key_with(&core.env, "DeleteKey", &key, details);
    let in_store = key.record.key_store.as_ref().map(recorded::key_store);
    record.additional = in_store.map(Value::Object);
    let changes = leave_related(core, removal(core, &key)?, &key)?;
    let changes = changes.put_outbox(&record.event_id, &encoded(&record)?);
    core.records.commit(changes).await?;
    tracing::info!(key = %key.arn, "key deleted");
    Ok(())
}

/// Returns the changes that remove the next batch of a key's grants, or else its aliases. Returns
/// `None` if neither are left.
fn remove_some(core: &Core, key: &KeyName) -> Result<Option<Changes>, Failure> {
    match grants::remove_some(core, key)? {
        Some(changes) => Ok(Some(changes)),
        None => remove_aliases(core, key),
    }
}

/// Returns the changes that remove the aliases of a key, of which there are at most 50.
fn remove_aliases(core: &Core, key: &KeyName) -> Result<Option<Changes>, Failure> {
    let listed = core.records.list_key_aliases(key, None, PAGE)?.records;
    if listed.is_empty() {
        return Ok(None);
    }
    let mut changes = Changes::default();
    for listed in listed {
        let name = AliasName {
            account: key.account,
            region: key.region.clone(),
            name: listed.name,
        };
        if let Some(alias) = core.records.alias(&name)? {
            changes = changes.delete_alias(&name, alias.version);
        }
        changes = changes.delete_key_alias(key, &name.name);
    }
    Ok(Some(changes))
}

/// Returns the changes that remove a key and its records, except grants and aliases. They fit in
/// one commit: one write for each material, and a few more.
fn removal(core: &Core, key: &Key) -> Result<Changes, Failure> {
    let changes = Changes::default()
        .delete_key(key)
        .leave_key_store(&key.record);
    let changes = grants::remove_count(&core.records, &key.name, changes)?;
    let changes = core.records.remove_expiry(changes, &key.record)?;
    let mut changes = last_use::remove(core, &key.name, changes)?;
    for material in &key.record.materials {
        changes = changes.delete_material_owner(&key.name.region, &material.id);
    }
    if let Some(policy) = core.records.policy(&key.name)? {
        changes = changes.delete_policy(&key.name, policy.version);
    }
    if let Some(timer) = core.records.timer(&key.name)? {
        changes = changes.delete_timer(&key.name, timer.version);
    }
    // A primary key is deleted after all of its replicas, with which it shares its protection.
    if !key.is_replica() {
        changes = Protection::of_key(&core.records, &key.name)?.end(changes);
    }
    Ok(changes)
}

/// Removes a replica from the Region lists of its related keys.
fn leave_related(core: &Core, changes: Changes, key: &Arc<Key>) -> Result<Changes, Failure> {
    if !key.is_replica() {
        return Ok(changes);
    }
    let mut others = multi_region::related(&core.records, key)?;
    others.retain(|other| other.name != key.name);
    let mut left: Vec<KeyRecord> = others.iter().map(|other| other.record.clone()).collect();
    for record in &mut left {
        let regions = record.multi_region.take();
        record.multi_region = regions.map(|regions| regions.without_replica(&key.name.region));
        begin_window_after_last_replica(core, record);
    }
    // New imported material waits until every related key has it. This replica may have been the
    // only one that lacked it.
    imports::settle_pending(&mut left);
    multi_region::put_related(&core.records, changes, others.iter().zip(&left))
}

/// Starts the deletion waiting period of a primary key once its last replica is gone (KMS Developer
/// Guide, deleting multi-Region keys). The key tokens (the encrypted keys, which include a state)
/// need no update, because they are the same in `PendingReplicaDeletion` and `PendingDeletion`.
fn begin_window_after_last_replica(core: &Core, record: &mut KeyRecord) {
    let has_replicas = (record.multi_region.as_ref()).is_some_and(|one| !one.replicas.is_empty());
    if has_replicas || record.state != KeyState::PendingReplicaDeletion {
        return;
    }
    if let Some(days) = record.pending_window_days.take() {
        record.state = KeyState::PendingDeletion;
        record.deletion = Some(end_of_window(core, days));
    }
}

/// Flushes the state that ticks store periodically, whether or not it is due. It deletes no keys.
pub async fn settle(core: &Arc<Core>) -> Result<(), Failure> {
    settle_until(core, Deadline::default()).await
}

/// As [`settle`], but stops storing usage data at `deadline`.
pub async fn settle_until(core: &Arc<Core>, deadline: Deadline) -> Result<(), Failure> {
    let recorded = flush(core, Schedule::LocalFlush).await;
    let flushed = match core.nodes() {
        None => flush_shared(core).await,
        Some(_) if !core.is_current() => Err(StoreError::NotLeader.into()),
        Some(_) => tokio::time::timeout(NODE_FLUSH_TIME_MAX, flush_shared(core))
            .await
            .unwrap_or(Err(StoreError::NotLeader.into())),
    };
    // Usage comes last, because with many keys it takes longest.
    let used = match &flushed {
        Err(failure) if failure.is_not_leader() => Ok(()),
        _ => {
            let signed = last_use::flush(core, &core.signers.uses, deadline).await;
            signed.and(last_use::flush(core, &core.last_uses, deadline).await)
        }
    };
    let measured = series::flushing::flush_until(core, &core.measurements, deadline).await;
    if deadline.has_passed() {
        tracing::warn!("no time is left to store further last uses and metrics");
    }
    flushed.and(used).and(measured).and(recorded)
}

/// Flushes the state that a node can store only through the leader: the audit outbox, the jobs of
/// [`Schedule::StoreFlush`] and domain time.
async fn flush_shared(core: &Arc<Core>) -> Result<(), Failure> {
    let emptied = outbox::empty(core, &core.audit, &core.outbox).await;
    let accessed = flush(core, Schedule::StoreFlush).await;
    core.record_domain_time().await?;
    emptied.and(accessed)
}
