//! The versions that Vault clients have deleted, which no API reads until they are undeleted.

use strongroom_core::storage::records::Millis;

use crate::records::secrets::{SecretRecord, VersionRecord};
use crate::secret::CURRENT;

/// The message for a call that needs a deleted version.
pub(super) const DELETED: &str =
    "The version was deleted through the Vault API. To use it, undelete it there.";

/// Returns the number of the version with AWSCURRENT, or the last number if it was destroyed.
pub fn current_number(record: &SecretRecord) -> Option<u32> {
    match record.labelled(CURRENT) {
        Some(id) => record.version(id)?.number,
        None => (record.last_number > 0).then_some(record.last_number),
    }
}

/// Returns whether the secret was deleted as a whole, and not version by version. Vault clients
/// then see no trace of it.
pub fn is_removed(record: &SecretRecord) -> bool {
    record.deletion.is_some() && !needs_rescue(record)
}

/// Returns whether the secret's deletion was scheduled only because its last version was deleted,
/// which programs up to 0.7.0 do.
///
/// INVARIANT: this program stores no such record, because it calls [`keep_one`] whenever it
/// schedules a deletion.
pub(super) fn needs_rescue(record: &SecretRecord) -> bool {
    let Some(deletion) = record.deletion.filter(|_| are_all_deleted(record)) else {
        return false;
    };
    // A later DeleteSecret has another time than any version. If a version is gone, it may have had
    // this time, and the doubt must not destroy the others.
    let versions = || record.versions.iter();
    let count = versions()
        .filter(|version| version.number.is_some())
        .count();
    versions().any(|version| version.deleted == Some(deletion.requested))
        || u32::try_from(count) != Ok(record.last_number)
}

/// Cancels the deletion of a secret that [`needs_rescue`]. Its versions stay deleted.
pub(super) fn rescue(record: &mut SecretRecord) {
    if needs_rescue(record) {
        record.deletion = None;
    }
}

/// Returns whether the secret has versions, and each one is deleted.
pub(super) fn are_all_deleted(record: &SecretRecord) -> bool {
    let is_left = |version: &VersionRecord| version.number.is_some() && version.deleted.is_none();
    has_deleted(record) && !record.versions.iter().any(is_left)
}

/// Undeletes the current version, or else the newest, if no other is left, so that the secret has a
/// value once it is restored.
pub(super) fn keep_one(record: &mut SecretRecord) {
    if are_all_deleted(record) {
        let numbers = record.versions.iter().filter_map(|version| version.number);
        let current = match record.labelled(CURRENT) {
            Some(_) => current_number(record),
            None => numbers.max(),
        };
        for version in &mut record.versions {
            version.deleted = version.deleted.filter(|_| version.number != current);
        }
    }
}

/// Cancels a scheduled deletion, and keeps every version deleted.
pub(super) fn cancel_deletion(record: &mut SecretRecord) {
    if let Some(deletion) = record.deletion.take() {
        delete(record, deletion.requested, |_| true);
    }
}

/// Deletes the versions whose numbers are selected.
pub(super) fn delete(record: &mut SecretRecord, time: Millis, is_selected: impl Fn(u32) -> bool) {
    for version in &mut record.versions {
        if version.number.is_some_and(&is_selected) {
            version.deleted.get_or_insert(time);
        }
    }
}

fn has_deleted(record: &SecretRecord) -> bool {
    let mut versions = record.versions.iter();
    versions.any(|version| version.deleted.is_some())
}
