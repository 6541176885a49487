//! LastAccessedDate. The first read of a version on each day is noted in memory and stored soon
//! after, so a read never waits for a commit. A crash loses the notes until the next read.

use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::records::Record;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::secrets::Place;
use strongroom_core::threads::sharded::SHARDS;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::secret_reads::{Days, SecretReads, day_of};

use super::queries::SecretQueries;
use super::records::secrets::{SecretRecord, VersionRecord};
use super::repository::SecretRecords;

/// The maximum number of secrets in one commit.
const COMMIT_SECRETS_MAX: usize = 64;
/// No further secret is added to a commit of this size.
const COMMIT_BYTES_MAX: usize = 128 * 1024;
/// A commit of notes loses against any other change to one of its secrets.
const SETTLE_ATTEMPTS_MAX: usize = 3;

/// Notes that the value of `version` was read.
pub(super) fn note(core: &Core, record: &SecretRecord, version: &VersionRecord) {
    let today = day_of(core.env.clock.now());
    if version.accessed < Some(today) {
        let accesses = core.extensions.get::<SecretReads>();
        accesses.note(record.arn(), &version.id, today);
    }
}

/// Returns the last day on which the secret was read, or only its version `version`. While a standby
/// is silent, that is today: the date has no value for unknown, and an old one invites a deletion.
pub(super) fn last(
    core: &Core,
    record: &SecretRecord,
    version: Option<&VersionRecord>,
) -> Option<UnixMillis> {
    let (accesses, arn) = (core.extensions.get::<SecretReads>(), record.arn());
    let shard = accesses.days.shard(&arn);
    let noted = shard.get(&arn);
    let day = match version {
        Some(version) => noted
            .and_then(|days| days.get(&version.id))
            .copied()
            .max(version.accessed),
        None => noted
            .and_then(|days| days.values().max())
            .copied()
            .max(record.accessed),
    };
    drop(shard);
    match core.may_lack_use(day) {
        Ok(false) => day.map(Into::into),
        Ok(true) | Err(_) => Some(day_of(core.env.clock.now()).into()),
    }
}

/// Stores the notes of at most `limit` secrets.
pub(super) async fn flush(core: &Core, limit: usize) -> Result<(), Failure> {
    let accesses = core.extensions.get::<SecretReads>();
    let mut notes = Vec::new();
    for shard in accesses.days.shards() {
        let some = shard.iter().take(limit.div_ceil(SHARDS));
        notes.extend(some.map(|(arn, days)| (arn.clone(), days.clone())));
    }
    store_all(core, notes).await
}

/// Stores the notes of the secrets in `place`, so that earlier reads do not move a secret while a
/// list in the order of last access is paged. If the store refuses, the timer retries and reports it.
pub(super) async fn settle(core: &Core, (account, region): &Place) {
    let accesses = core.extensions.get::<SecretReads>();
    let partition = region.partition();
    let prefix = format!("arn:{partition}:secretsmanager:{region}:{account}:");
    for _ in 0..SETTLE_ATTEMPTS_MAX {
        let mut notes = Vec::new();
        for shard in accesses.days.shards() {
            let own = shard.iter().filter(|(arn, _)| arn.starts_with(&prefix));
            notes.extend(own.map(|(arn, days)| (arn.clone(), days.clone())));
        }
        if notes.is_empty() || !core.is_current() || store_all(core, notes).await.is_err() {
            return;
        }
    }
}

/// Stores `notes`, and forgets those that were stored.
async fn store_all(core: &Core, mut notes: Vec<(String, Days)>) -> Result<(), Failure> {
    let accesses = core.extensions.get::<SecretReads>();
    notes.sort();
    let mut rest = notes.as_slice();
    while !rest.is_empty() {
        let (count, result) = store(core, rest).await?;
        let (stored, later) = rest.split_at(count);
        rest = later;
        if result == Stored::No {
            continue;
        }
        for (arn, days) in stored {
            accesses.forget(arn, days);
        }
    }
    Ok(())
}

#[derive(PartialEq, Eq)]
enum Stored {
    Yes,
    /// A secret changed meanwhile. The next flush tries again.
    No,
}

/// Commits the first of `notes`, and returns how many it took.
async fn store(core: &Core, notes: &[(String, Days)]) -> Result<(usize, Stored), Failure> {
    let (mut changes, mut bytes, mut count) = (Changes::default(), 0, 0);
    for (arn, days) in notes.iter().take(COMMIT_SECRETS_MAX) {
        if bytes >= COMMIT_BYTES_MAX {
            break;
        }
        count += 1;
        let Some(secret) = skip_damage(core.records.secret_with_arn(arn))?.flatten() else {
            continue;
        };
        let mut record = secret.record.clone();
        record.accessed = record.accessed.max(days.values().max().copied());
        for version in &mut record.versions {
            version.accessed = version.accessed.max(days.get(&version.id).copied());
        }
        if record != secret.record {
            bytes += record.to_bytes().len();
            changes = core
                .records
                .change_secret(changes, Some(&secret), Some(&record))?;
        }
    }
    if bytes == 0 {
        return Ok((count, Stored::Yes));
    }
    match core.records.commit_from_any_node(changes).await {
        Ok(()) => Ok((count, Stored::Yes)),
        Err(Failure::Conflict) => Ok((count, Stored::No)),
        Err(failure) => Err(failure),
    }
}
