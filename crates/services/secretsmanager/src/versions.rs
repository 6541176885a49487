//! The rules for versions and staging labels, applied to a record in memory.

use std::collections::BTreeSet;

use strongroom_aws::text::secretsmanager as text;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Millis;

use super::deleted_versions::DELETED;
use super::records::secrets::{LabelRecord, SecretRecord, ValueId, VersionRecord};
use super::rules::{invalid_parameter, invalid_request, limit_exceeded};
use super::secret::{CURRENT, PENDING, PREVIOUS};

/// A secret with this tag keeps all its versions, as databases need for their old keys.
pub const KEEP_VERSIONS_TAG: &str = "strongroom:keep-versions";
/// `strongroom secret import` writes earlier versions under this label. They may have been current
/// at their source.
const IMPORT_LABEL: &str = "strongroom-import";
/// The labels of the versions whose fields a rotation may copy under the secret's present key.
pub(super) const ROTATED: [&str; 2] = [CURRENT, PENDING];
/// The maximum number of versions, including those that are too new to delete.
pub(super) const VERSIONS_MAX: usize = 1_000;
/// The remedy for a full secret.
pub const MAKE_ROOM: &str = "first make sure that nothing needs the oldest versions, as a database needs its old \
                             keys; then set the secret's tag strongroom:keep-versions to newest, with which each \
                             write destroys the oldest version, or if it has no replicas, set a limit with the \
                             tag strongroom:max-versions (max_versions in Vault) or run `bao kv destroy`";
/// The maximum number of labels besides AWSCURRENT.
pub(super) const LABELS_MAX: usize = 20;
/// Every version that has a number has a value.
pub(super) const NO_VALUE: Cause = Cause::Inconsistent("a secret's version has no value");
/// The maximum number of characters of a VersionId.
const ID_LENGTH_MAX: usize = 64;

/// Adds a version with a value, or gives its value to a version that has none.
pub(super) fn add(record: &mut SecretRecord, id: &str, value: ValueId, created: Millis) {
    record.versions.retain(|version| version.id != id);
    // Rotation functions compare dates, so those that a wrong clock put in the future must move.
    let mut limit = created;
    for version in record.versions.iter_mut().rev() {
        if version.created > created {
            limit = Millis(limit.0.saturating_sub(1));
            version.created = limit;
        }
    }
    record.last_number = record.last_number.saturating_add(1);
    record.versions.push(VersionRecord {
        id: id.to_owned(),
        created,
        value: Some(value),
        number: Some(record.last_number),
        accessed: None,
        deleted: None,
        never_current: Some(true),
        is_placeholder: None,
    });
}

/// Adds the AWSPENDING version of a rotation. Only a test has a value at this point.
pub(super) fn add_pending(
    record: &mut SecretRecord,
    id: &str,
    value: Option<ValueId>,
    created: Millis,
) {
    record.versions.push(VersionRecord {
        id: id.to_owned(),
        created,
        value,
        number: None,
        accessed: None,
        deleted: None,
        never_current: Some(true),
        is_placeholder: None,
    });
    set_label(record, PENDING, id);
}

/// Moves `label` to the version `id`. AWSPREVIOUS goes to the version that loses AWSCURRENT.
pub(super) fn attach(record: &mut SecretRecord, label: &str, id: &str) -> Result<(), Failure> {
    let old = record.labelled(label).map(str::to_owned);
    if old.as_deref() == Some(id) {
        return Ok(());
    }
    if record
        .version(id)
        .is_none_or(|version| version.number.is_none())
    {
        return Err(invalid_request(text::VERSION_WITHOUT_VALUE));
    }
    let is_deleted = |version: &VersionRecord| version.deleted.is_some();
    if label == CURRENT && record.version(id).is_some_and(is_deleted) {
        return Err(invalid_request(DELETED));
    }
    if label == PREVIOUS && record.labelled(CURRENT) == Some(id) {
        return Err(invalid_parameter(text::CURRENT_AND_PREVIOUS));
    }
    set_label(record, label, id);
    if let (CURRENT, Some(old)) = (label, old) {
        set_label(record, PREVIOUS, &old);
    }
    Ok(())
}

/// Removes `label`. A version that never got a value of its own goes with it.
pub(super) fn detach(record: &mut SecretRecord, label: &str) {
    let Some(id) = record.labelled(label).map(str::to_owned) else {
        return;
    };
    record.labels.retain(|known| known.label != label);
    record
        .versions
        .retain(|version| version.id != id || version.number.is_some());
}

/// Returns the version that has AWSPENDING but not AWSCURRENT, which means an unfinished rotation.
pub(super) fn unfinished(record: &SecretRecord) -> Option<&str> {
    let pending = record.labelled(PENDING);
    pending.filter(|_| pending != record.labelled(CURRENT))
}

/// Checks the numbers of labels and versions. AWSPENDING does not count as a label here, so that a
/// scheduled rotation can always start.
pub(super) fn check_limits(record: &SecretRecord) -> Result<(), Failure> {
    let labels = record.labels.iter();
    if labels
        .filter(|known| ![CURRENT, PENDING].contains(&&*known.label))
        .count()
        > LABELS_MAX
    {
        return Err(limit_exceeded(text::too_many("staging labels", LABELS_MAX)));
    }
    if count(record) > VERSIONS_MAX {
        let cause = text::too_many("versions", VERSIONS_MAX);
        return Err(limit_exceeded(format!(
            "{cause} To make room, {MAKE_ROOM}."
        )));
    }
    Ok(())
}

/// An id beyond ASCII may count several times, so that versions leave room for a policy.
pub(super) fn count(record: &SecretRecord) -> usize {
    let versions = record.versions.iter();
    let numbered = versions.filter(|version| version.number.is_some());
    numbered
        .map(|version| version.id.len().div_ceil(ID_LENGTH_MAX))
        .sum()
}

/// Removes the selected versions and their labels. The commit deletes their values.
pub(super) fn destroy(
    record: &mut SecretRecord,
    is_selected: impl Fn(&SecretRecord, &VersionRecord) -> bool,
) {
    let selected = record
        .versions
        .iter()
        .filter(|version| is_selected(record, version));
    let ids: BTreeSet<String> = selected.map(|version| version.id.clone()).collect();
    record.versions.retain(|version| !ids.contains(&version.id));
    record
        .labels
        .retain(|label| !ids.contains(&label.version_id));
}

fn set_label(record: &mut SecretRecord, label: &str, id: &str) {
    if record.labelled(label) == Some(id) {
        return;
    }
    detach(record, label);
    if [CURRENT, IMPORT_LABEL].contains(&label)
        && let Some(version) = record.versions.iter_mut().find(|version| version.id == id)
    {
        version.never_current = None;
    }
    record.labels.push(LabelRecord {
        label: label.to_owned(),
        version_id: id.to_owned(),
    });
}
