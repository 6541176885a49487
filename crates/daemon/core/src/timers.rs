//! Periodic work: the deletion, rotation and expiry of keys, the audit outbox, and the record of
//! domain time.
//!
//! Every decision uses domain time and the stored records, never memory alone.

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
use crate::gathering::earlier_uses;
use crate::keys::life_cycle::end_of_window;
use crate::keys::multi_region;
use crate::keys::{imports, rotation};
use crate::kms::{Kms, provider_keys};
use crate::restriction::Activity;
use crate::runner::{self, Next, Routine};
use crate::storage::key::{Key, KeyName};
use crate::storage::records::{AccountRecord, KeyRecord, KeyState, Millis, TimerKind};
use crate::storage::repository::{AliasName, Changes};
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

/// Starts the long-running jobs and those of [`Schedule::Start`]: the held ones when the hold ends,
/// and the others now.
pub async fn start_jobs(kms: &Arc<Kms>) {
    earlier_uses::start(kms).await;
    for job in kms.catalog.jobs() {
        let kms = Arc::downgrade(kms);
        match (job.work, job.activity) {
            (Work::Scheduled(Schedule::Start, _), None) => run_job(kms, job).await,
            (Work::LongRunning(task), None) => {
                strongroom_workers::spawn(task(kms));
            }
            (Work::Scheduled(Schedule::Start, _) | Work::LongRunning(_), Some(activity)) => {
                strongroom_workers::spawn(async move {
                    runner::while_allowed(&kms, activity, || run_job(kms.clone(), job)).await;
                });
            }
            (Work::Scheduled(..), _) => {}
        }
    }
}

/// Starts the only job that a serving standby needs: it fetches the keys of identity providers.
pub async fn start_standby_jobs(kms: &Arc<Kms>) {
    for job in kms
        .catalog
        .jobs()
        .filter(|job| job.name == provider_keys::JOB)
    {
        run_job(Arc::downgrade(kms), job).await;
    }
}

async fn run_job(kms: Weak<Kms>, job: &'static Job) {
    match job.work {
        Work::LongRunning(task) => task(kms).await,
        Work::Scheduled(_, run) => {
            if let Some(kms) = kms.upgrade() {
                note_outcome(&kms, job.name, run(&kms).await);
            }
        }
    }
}

/// Runs the timers of `kms` until it is closed.
pub async fn run(kms: Weak<Kms>) {
    runner::repeat(kms, Ticks(TICKS_PER_CLOCK_RECORD)).await;
}

/// Counts the ticks since domain time was recorded.
struct Ticks(u32);

impl Routine for Ticks {
    async fn round(&mut self, kms: Arc<Kms>) -> Next {
        tick(&kms, &mut self.0).await;
        Next::After(TICK)
    }
}

async fn tick(kms: &Arc<Kms>, ticks: &mut u32) {
    // On every node, because another may lead when there is room again.
    kms.observe_deletion_grace();
    if !kms.is_current() {
        return;
    }
    kms.records.wait_for_journal_check().await;
    note_outcome(
        kms,
        "the restore hold",
        kms.store_hold(server_events::put_hold).await,
    );
    match kms.lead() {
        Some(_lead) => {
            let deadline = tokio::time::Instant::now() + DUE_KEYS_TIME_MAX;
            run_key_timers(kms, Deadline(Some(deadline))).await;
            note_outcome(
                kms,
                SPACE_SHARES_JOB,
                kms.records.store_space_shares().await,
            );
        }
        None => {
            let refreshed = kms.records.timers.refresh(&kms.records);
            note_outcome(kms, "the timer index", refreshed);
            // Withdraws what this node reported while it led.
            note_outcome(kms, DUE_KEYS_JOB, Ok(()));
            note_outcome(kms, SPACE_SHARES_JOB, Ok(()));
        }
    }
    run_jobs(kms, Schedule::Tick).await;
    note_outcome(kms, "damaged records", handle_damage(kms).await);
    note_outcome(
        kms,
        "the audit outbox",
        outbox::empty(kms, &kms.audit, &kms.outbox).await,
    );
    flush_usage_if_due(kms).await;
    *ticks += 1;
    if *ticks >= TICKS_PER_CLOCK_RECORD {
        note_outcome(
            kms,
            "the domain time record",
            kms.record_domain_time().await,
        );
        run_jobs(kms, Schedule::Minute).await;
        *ticks = 0;
    }
}

/// Rebuilds the damaged timers of keys, and finds the accounts of other damaged records.
async fn handle_damage(kms: &Kms) -> Result<(), Failure> {
    let records = &kms.records;
    for name in records.keys_with_damaged_timers().await? {
        // On hold it stays damaged, so that `resume` cannot miss it between two lists.
        if let Some(_lead) = kms.lead().filter(|_| kms.may(Activity::RunSchedules)) {
            skip_damage(records.rebuild_timer(&name).await)?;
        }
    }
    records
        .identify_damage(None, Table::Accounts, |account: &AccountRecord| {
            [account.id.as_str()]
        })
        .await
}

/// Stores the last uses and metrics that are due, and records the outcomes for `job_failing`.
pub async fn flush_usage_if_due(kms: &Kms) {
    let signed = last_use::flush_if_due(kms, &kms.signers.uses).await;
    let used = last_use::flush_if_due(kms, &kms.last_uses).await;
    let measured = series::tick(kms, &kms.measurements).await;
    for (job, result) in [
        ("the last-use records of access keys and roles", signed),
        ("the last-use records of keys", used),
        ("the key metrics", measured),
    ] {
        // A tick between two flushes must not count as a success.
        if !matches!(result, Ok(false)) {
            note_outcome(kms, job, result.map(drop));
        }
    }
}

/// Returns the function of `job`, if it belongs to `schedule` and is not held.
fn runnable(kms: &Kms, job: &Job, schedule: Schedule) -> Option<RunJob> {
    let Work::Scheduled(own, run) = job.work else {
        return None;
    };
    (own == schedule && job.activity.is_none_or(|activity| kms.may(activity))).then_some(run)
}

async fn run_jobs(kms: &Arc<Kms>, schedule: Schedule) {
    for job in kms.catalog.jobs() {
        if let Some(run) = runnable(kms, job, schedule) {
            note_outcome(kms, job.name, run(kms).await);
        }
    }
}

/// Runs every job of `schedule`, and returns the first failure.
async fn flush(kms: &Arc<Kms>, schedule: Schedule) -> Result<(), Failure> {
    let mut result = Ok(());
    for job in kms.catalog.jobs() {
        if let Some(run) = runnable(kms, job, schedule) {
            result = result.and(run(kms).await);
        }
    }
    result
}

fn note_outcome(kms: &Kms, job: &'static str, result: Result<(), Failure>) {
    kms.record_job(job, result.as_ref().err());
    // From then on, the condition `job_failing` is logged instead.
    if !kms.health.has_findings(job) {
        log_failure(job, result);
    }
}

/// Logs a failed job and continues, so that it cannot block the others. A later tick retries it.
fn log_failure(what: &str, result: Result<(), Failure>) {
    match result {
        // The records were closed by a reset, and the new instance takes over the work.
        Ok(()) | Err(Failure::Internal(Cause::Store(StoreError::Closed))) => {}
        // A health condition reports the cause once.
        Err(failure) if failure.is_not_leader() || failure.is_journal_refusal() => {}
        Err(failure) => tracing::warn!(
            %failure,
            "maintenance of {what} failed; retrying"
        ),
    }
}

/// Maintains the signing keys of the audit log in the folder `log` until `kms` is closed.
pub async fn look_after_audit_keys(kms: Weak<Kms>, log: PathBuf) {
    runner::repeat(kms, AuditKeys { log }).await;
}

struct AuditKeys {
    log: PathBuf,
}

impl Routine for AuditKeys {
    // RSA key generation must not compete with the first requests.
    const FIRST_PAUSE: Duration = AUDIT_KEYS_FIRST_PAUSE;

    async fn round(&mut self, kms: Arc<Kms>) -> Next {
        let log = &self.log;
        let results = [
            audit::keys::look_after_checkpoint_keys(&kms, &kms.audit_keys, log, &kms.health).await,
            audit::keys::look_after_digest_keys(&kms, &kms.audit_keys).await,
        ];
        let failure = results.iter().find_map(|result| result.as_ref().err());
        kms.record_job("the audit signing keys", failure);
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
pub fn next_due(kms: &Kms) -> Result<Option<UnixMillis>, Failure> {
    let timers = &kms.records.timers;
    timers.refresh(&kms.records)?;
    Ok(timers.next().filter(|_| kms.may(Activity::Destroy)))
}

/// Runs all key timers that are due.
pub async fn look_at_due_keys(kms: &Kms) {
    run_key_timers(kms, Deadline::default()).await;
    unneeded_keys::delete_due(kms).await;
}

async fn run_key_timers(kms: &Kms, deadline: Deadline) {
    let timers = &kms.records.timers;
    note_outcome(kms, "the timer index", timers.refresh(&kms.records));
    // Expired material is unusable on hold too: see `State::as_of_now`.
    if timers.is_incomplete() || !kms.may(Activity::Destroy) {
        return;
    }
    let mut result = Ok(());
    for name in timers.due(kms.deletion_time()) {
        match run_due_timer(kms, &name).await {
            // The key changed concurrently, perhaps by a cancellation. The next tick checks it
            // again.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(other) => result = Err(other),
        }
        if deadline.has_passed() || result.as_ref().is_err_and(Failure::is_journal_refusal) {
            break;
        }
    }
    note_outcome(kms, DUE_KEYS_JOB, result);
    log_failure("the timer index", timers.refresh(&kms.records));
}

/// Rereads the key and runs its next timer, if that is still due.
async fn run_due_timer(kms: &Kms, name: &KeyName) -> Result<(), Failure> {
    let key = kms.records.key(name)?;
    let next = key.as_ref().and_then(|key| key.record.next_due());
    let (Some(key), Some((due, kind))) = (key, next) else {
        return Ok(());
    };
    if UnixMillis::from(due) > kms.deletion_time() || !kms.may(Activity::Destroy) {
        return Ok(());
    }
    match kind {
        TimerKind::Deletion => match kms.extended_deadline(due) {
            Some(deadline) => postpone_deletion(kms, &key, deadline).await,
            // Left to `unneeded_keys`.
            None if dependents::can_hold(kms, &key.record) => expire_overdue(kms, &key).await,
            None => delete(kms, &key).await,
        },
        TimerKind::Rotation => rotation::rotate_by_plan(kms, &key).await,
        TimerKind::Expiry => imports::expire(kms, &key, due).await,
    }
}

/// Expires the material of a key that outlasts its deletion date, which hides later timers.
async fn expire_overdue(kms: &Kms, key: &Arc<Key>) -> Result<(), Failure> {
    match key.record.expiration().flatten() {
        Some(due) if UnixMillis::from(due) <= kms.deletion_time() => {
            imports::expire(kms, key, due).await
        }
        _ => Ok(()),
    }
}

async fn postpone_deletion(kms: &Kms, key: &Key, deadline: Millis) -> Result<(), Failure> {
    let mut record = key.record.clone();
    record.deletion = Some(deadline);
    let changes = kms.records.change_key(Changes::default(), key, &record)?;
    kms.records.commit(changes).await?;
    tracing::warn!(key = %key.arn, until = iso8601(deadline.into()), "deletion postponed because the store was full");
    Ok(())
}

async fn delete(kms: &Kms, key: &Arc<Key>) -> Result<(), Failure> {
    let _guard = kms.locks.write(grants::GRANTS_LOCK, &key.name).await;
    // The decision to delete it holds only for the version that was examined.
    let current = kms.records.key(&key.name)?;
    let mut key = current
        .filter(|current| current.version == key.version)
        .ok_or(Failure::Conflict)?;
    // Grants and aliases may not fit in one commit, so they are removed in batches. After a crash,
    // the next tick continues.
    while let Some(part) = remove_some(kms, &key.name)? {
        // Each batch also writes the key. A concurrent cancellation then conflicts and is evaluated
        // again, instead of restoring a partly deleted key.
        let mut record = key.record.clone();
        record.deletion = Some(Millis::DELETION_BEGUN);
        let part = kms.records.change_key(part, &key, &record)?;
        kms.records.commit(part).await?;
        key = kms.records.key(&key.name)?.ok_or(Failure::Conflict)?;
    }
    let details = recorded::key_id(key.name.id.as_str());
    let mut record = server_events::of_key_with(&kms.env, "DeleteKey", &key, details);
    let in_store = key.record.key_store.as_ref().map(recorded::key_store);
    record.additional = in_store.map(Value::Object);
    let changes = leave_related(kms, removal(kms, &key)?, &key)?;
    let changes = changes.put_outbox(&record.event_id, &encoded(&record)?);
    kms.records.commit(changes).await?;
    tracing::info!(key = %key.arn, "key deleted");
    Ok(())
}

/// Returns the changes that remove the next batch of a key's grants, or else its aliases. Returns
/// `None` if neither are left.
fn remove_some(kms: &Kms, key: &KeyName) -> Result<Option<Changes>, Failure> {
    match grants::remove_some(kms, key)? {
        Some(changes) => Ok(Some(changes)),
        None => remove_aliases(kms, key),
    }
}

/// Returns the changes that remove the aliases of a key, of which there are at most 50.
fn remove_aliases(kms: &Kms, key: &KeyName) -> Result<Option<Changes>, Failure> {
    let listed = kms.records.list_key_aliases(key, None, PAGE)?.records;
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
        if let Some(alias) = kms.records.alias(&name)? {
            changes = changes.delete_alias(&name, alias.version);
        }
        changes = changes.delete_key_alias(key, &name.name);
    }
    Ok(Some(changes))
}

/// Returns the changes that remove a key and its records, except grants and aliases. They fit in
/// one commit: one write for each material, and a few more.
fn removal(kms: &Kms, key: &Key) -> Result<Changes, Failure> {
    let changes = Changes::default()
        .delete_key(key)
        .leave_key_store(&key.record);
    let changes = grants::remove_count(&kms.records, &key.name, changes)?;
    let changes = kms.records.remove_expiry(changes, &key.record)?;
    let mut changes = last_use::remove(kms, &key.name, changes)?;
    for material in &key.record.materials {
        changes = changes.delete_material_owner(&key.name.region, &material.id);
    }
    if let Some(policy) = kms.records.policy(&key.name)? {
        changes = changes.delete_policy(&key.name, policy.version);
    }
    if let Some(timer) = kms.records.timer(&key.name)? {
        changes = changes.delete_timer(&key.name, timer.version);
    }
    Ok(changes)
}

/// Removes a replica from the Region lists of its related keys.
fn leave_related(kms: &Kms, changes: Changes, key: &Arc<Key>) -> Result<Changes, Failure> {
    if !key.is_replica() {
        return Ok(changes);
    }
    let mut others = multi_region::related(&kms.records, key)?;
    others.retain(|other| other.name != key.name);
    let mut left: Vec<KeyRecord> = others.iter().map(|other| other.record.clone()).collect();
    for record in &mut left {
        let regions = record.multi_region.take();
        record.multi_region = regions.map(|regions| regions.without_replica(&key.name.region));
        begin_window_after_last_replica(kms, record);
    }
    // This replica may have been the only one whose import the others were waiting for.
    imports::settle_pending(&mut left);
    multi_region::put_related(&kms.records, changes, others.iter().zip(&left))
}

/// KMS developer guide, deleting multi-Region keys: a primary's window begins when its last replica is
/// gone. The tokens of both states are the same.
fn begin_window_after_last_replica(kms: &Kms, record: &mut KeyRecord) {
    let has_replicas = (record.multi_region.as_ref()).is_some_and(|one| !one.replicas.is_empty());
    if has_replicas || record.state != KeyState::PendingReplicaDeletion {
        return;
    }
    if let Some(days) = record.pending_window_days.take() {
        record.state = KeyState::PendingDeletion;
        record.deletion = Some(end_of_window(kms, days));
    }
}

/// Flushes the state that ticks store periodically, whether or not it is due. It deletes no keys.
pub async fn settle(kms: &Arc<Kms>) -> Result<(), Failure> {
    settle_until(kms, Deadline::default()).await
}

/// As [`settle`], but stops storing usage data at `deadline`.
pub async fn settle_until(kms: &Arc<Kms>, deadline: Deadline) -> Result<(), Failure> {
    let recorded = flush(kms, Schedule::LocalFlush).await;
    let flushed = match kms.nodes() {
        None => flush_shared(kms).await,
        Some(_) if !kms.is_current() => Err(StoreError::NotLeader.into()),
        Some(_) => tokio::time::timeout(NODE_FLUSH_TIME_MAX, flush_shared(kms))
            .await
            .unwrap_or(Err(StoreError::NotLeader.into())),
    };
    // Usage comes last, because with many keys it takes longest.
    let used = match &flushed {
        Err(failure) if failure.is_not_leader() => Ok(()),
        _ => {
            let signed = last_use::flush(kms, &kms.signers.uses, deadline).await;
            signed.and(last_use::flush(kms, &kms.last_uses, deadline).await)
        }
    };
    let measured = series::flushing::flush_until(kms, &kms.measurements, deadline).await;
    if deadline.has_passed() {
        tracing::warn!("no time is left to store further last uses and metrics");
    }
    flushed.and(used).and(measured).and(recorded)
}

/// Stores what a node can only store through the leader.
async fn flush_shared(kms: &Arc<Kms>) -> Result<(), Failure> {
    let emptied = outbox::empty(kms, &kms.audit, &kms.outbox).await;
    let accessed = flush(kms, Schedule::StoreFlush).await;
    kms.record_domain_time().await?;
    emptied.and(accessed)
}
