//! Decides which versions a write destroys.
//!
//! INVARIANT: only a new version displaces old ones, and a secret comes to keep fewer only when a
//! caller who may destroy versions sets a tag. Removing a tag never has that effect, because tools
//! such as Terraform remove every tag that they do not know. Each call's change passes [`settle`].

use std::collections::BTreeSet;
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Keys, require_on_secret};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::{Stored, TagRecord};
use strongroom_core::unsealed::Core;

use super::records::secrets::{Retention, SecretRecord, VersionRecord};
use super::rules::{TAGS_MAX, invalid_parameter, invalid_request, require_unreplicated};
use super::secret::{PREVIOUS, Secret};
use super::vault_settings::{MAX_VERSIONS_TAG, NEWEST, is_valid_limit, max_versions, value_of};
use super::versions::{KEEP_VERSIONS_TAG, VERSIONS_MAX, count, destroy};

/// Beyond this number, AWS's rule deletes the oldest versions without a label.
pub(super) const VERSIONS_KEPT: usize = 100;
/// A secret that drops no version is reported when it has room for only so many.
const WRITES_LEFT_WARNED: usize = 200;
/// AWS's rule keeps a version at least this long.
const VERSION_AGE_MIN: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns whether the secret keeps its versions without a label, instead of following AWS's rule.
pub fn keeps_versions(record: &SecretRecord) -> bool {
    of(record).is_some()
}

/// Returns the number of writes after which the secret is full, if it never drops a version and
/// they are few.
pub fn writes_left(record: &SecretRecord) -> Option<usize> {
    let keeps_all = of(record) == Some(Retention::All) && max_versions(record).is_none();
    let left = keeps_all.then(|| VERSIONS_MAX.saturating_sub(count(record)));
    left.filter(|left| *left <= WRITES_LEFT_WARNED)
}

/// Returns what the secret keeps apart from its limit, or `None` for AWS's rule.
pub(super) fn of(record: &SecretRecord) -> Option<Retention> {
    match value_of(record, KEEP_VERSIONS_TAG) {
        Some(NEWEST) => Some(Retention::Newest),
        Some(_) => Some(Retention::All),
        None => record
            .retention
            .or(max_versions(record).map(|_| Retention::Newest)),
    }
}

/// Carries the retention of `old` over into its new `record`, and authorizes a lower one. Errors:
/// AccessDeniedException, InvalidParameterException, InvalidRequestException.
pub(super) fn settle(
    call: &Call<'_>,
    old: Option<&Secret>,
    record: &mut SecretRecord,
) -> Result<(), Failure> {
    record.retention = match has_tag(record) {
        true => None,
        false => record.retention.max(old.and_then(|old| of(&old.record))),
    };
    authorize(call, old, record)
}

/// Destroys the versions that a new one displaces.
pub(super) fn make_room(core: &Core, record: &mut SecretRecord) {
    // A restored server may have settings that were changed since. A later write catches up.
    if core.may(Activity::Destroy) {
        match max_versions(record) {
            Some(limit) => prune(record, limit),
            None if !keeps_versions(record) => delete_deprecated(record, core.deletion_time()),
            None => {}
        }
    }
    // Versions with a label outlast a limit, and can thus fill the secret.
    if max_versions(record).is_some() || of(record) == Some(Retention::Newest) {
        drop_oldest(record);
    }
}

/// Refuses a requested tag that `record`, which already has it, would not honour.
pub(super) fn require_honoured(
    record: &SecretRecord,
    (key, value): (&str, &str),
) -> Result<(), Failure> {
    let keeps_all = of(record) == Some(Retention::All);
    match key {
        MAX_VERSIONS_TAG if !value.parse().is_ok_and(is_valid_limit) => Err(invalid_parameter(
            "The tag strongroom:max-versions takes a number up to 1000, or 0 for no limit.",
        )),
        KEEP_VERSIONS_TAG if keeps_all && max_versions(record).is_some() => Err(invalid_request(
            "The secret's limit would still destroy versions. Remove the tag strongroom:max-versions first.",
        )),
        _ => Ok(()),
    }
}

/// Lets a promoted replica of another account, which has its own tags, keep what its primary kept.
/// Older programs neither copy nor honour the stored retention, so it gets the tag if there is room.
pub(super) fn inherit(record: &mut SecretRecord, primary: Option<&SecretRecord>) {
    let was_kept = primary.is_some_and(keeps_versions) || record.versions.len() > VERSIONS_KEPT;
    record.retention = record.retention.or(was_kept.then_some(Retention::All));
    let value = match record.retention {
        None => return,
        Some(Retention::Newest) => NEWEST,
        Some(Retention::All) => "",
    };
    if !has_tag(record) && record.tags.len() < TAGS_MAX {
        record
            .tags
            .push(TagRecord::from((KEEP_VERSIONS_TAG, value)));
    }
}

/// Lets a policy that demands a recovery window forbid the destruction of versions.
pub(super) fn without_recovery(keys: &mut Keys<'_>) {
    keys.truth("secretsmanager:forcedeletewithoutrecovery", Some(true));
}

fn has_tag(record: &SecretRecord) -> bool {
    value_of(record, KEEP_VERSIONS_TAG).is_some()
}

/// Later writes destroy versions on behalf of the caller who lowers the retention.
fn authorize(call: &Call<'_>, old: Option<&Secret>, record: &SecretRecord) -> Result<(), Failure> {
    let require_destroyer = |secret: &Secret| {
        let action = "secretsmanager:DeleteSecret";
        require_on_secret(call, action, secret, &without_recovery)
    };
    let limit = max_versions(record);
    let Some(old) = old else {
        // Without a limit, a new secret keeps more than AWS's rule does.
        if limit.is_some() {
            let record = record.clone();
            require_destroyer(&Secret::load(Stored { version: 0, record })?)?;
        }
        return Ok(());
    };
    let drops_oldest = |record: &SecretRecord| of(record) == Some(Retention::Newest);
    if limit.is_some_and(|new| max_versions(&old.record).is_none_or(|former| new < former)) {
        require_destroyer(old)?;
        require_unreplicated(call.core, old).map_err(|failure| match failure {
            Failure::Refused(_) => invalid_parameter(
                "A limit destroys versions, so it cannot be set or lowered while the secret is replicated. End the replication first.",
            ),
            failure => failure,
        })?;
    } else if drops_oldest(record) && !drops_oldest(&old.record) {
        require_destroyer(old)?;
    }
    Ok(())
}

fn is_prunable(record: &SecretRecord, version: &VersionRecord) -> bool {
    record.labels_of(&version.id).all(|label| label == PREVIOUS)
}

/// Destroys the versions before the last `limit` numbers, except those with a label other than
/// AWSPREVIOUS.
fn prune(record: &mut SecretRecord, limit: u32) {
    let newest_pruned = record.last_number.saturating_sub(limit);
    destroy(record, |record, version| {
        version.number.is_some_and(|number| number <= newest_pruned) && is_prunable(record, version)
    });
}

/// Destroys as many versions as exceed [`VERSIONS_MAX`].
fn drop_oldest(record: &mut SecretRecord) {
    let excess = count(record).saturating_sub(VERSIONS_MAX);
    let versions = record.versions.iter();
    let oldest = versions.filter(|version| is_prunable(record, version));
    // The last one is new.
    let oldest = oldest.filter_map(|version| version.number.filter(|it| *it < record.last_number));
    let dropped: BTreeSet<Option<u32>> = oldest.take(excess).map(Some).collect();
    destroy(record, |_, version| dropped.contains(&version.number));
}

/// Applies AWS's rule.
fn delete_deprecated(record: &mut SecretRecord, now: UnixMillis) {
    let mut excess = record.versions.len().saturating_sub(VERSIONS_KEPT);
    record.versions.retain(|version| {
        let is_deleted = excess > 0
            && now.since(version.created.into()) >= VERSION_AGE_MIN
            && !record
                .labels
                .iter()
                .any(|known| known.version_id == version.id);
        excess -= usize::from(is_deleted);
        !is_deleted
    });
}
