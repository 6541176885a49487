//! The versions that Vault clients have deleted, which no API reads until they are undeleted.
//!
//! A tag lists their numbers and ranges, as in `1-3 7`. It is stored, replicated and backed up like
//! any other, so this needs no new stored version.

use std::collections::BTreeSet;

use strongroom_core::failure::Failure;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::records::secrets::{SecretRecord, VersionRecord};
use strongroom_core::storage::secrets::CURRENT;
use strongroom_core::tags::{self, KeyCase};

use super::rules::{limit_exceeded, not_found};
use super::tags::TAGS_MAX;

const TAG: &str = "strongroom:deleted-versions";
/// Secrets Manager API, Tag: the maximum length of a value.
const TAG_VALUE_LENGTH_MAX: usize = 256;

/// Returns the number of the version with AWSCURRENT.
pub fn current_number(record: &SecretRecord) -> Option<u32> {
    current(record)?.number
}

/// Returns whether `version` is listed as deleted.
pub fn is_deleted(record: &SecretRecord, version: &VersionRecord) -> bool {
    let tag = record.tags.iter().find(|tag| tag.key == TAG);
    let (Some(tag), Some(number)) = (tag, version.number) else {
        return false;
    };
    tag.value.split(' ').any(|range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        matches!(
            (first.parse::<u32>(), last.parse::<u32>()),
            (Ok(first), Ok(last)) if (first..=last).contains(&number)
        )
    })
}

/// Returns whether the secret was deleted as a whole, and not version by version. Vault clients
/// then see no trace of it.
pub fn is_removed(record: &SecretRecord) -> bool {
    record.deletion.is_some() && current(record).is_none_or(|version| !is_deleted(record, version))
}

/// Errors: ResourceNotFoundException for a deleted version.
pub(super) fn require_readable(
    record: &SecretRecord,
    version: &VersionRecord,
) -> Result<(), Failure> {
    match is_deleted(record, version) {
        true => Err(not_found(format!(
            "The version was deleted through the Vault API. To read it, undelete it there, or \
             remove the tag {TAG}."
        ))),
        false => Ok(()),
    }
}

/// Returns the numbers of the versions that are listed as deleted.
pub(super) fn marked(record: &SecretRecord) -> BTreeSet<u32> {
    let versions = record.versions.iter();
    let deleted = versions.filter(|version| is_deleted(record, version));
    deleted.filter_map(|version| version.number).collect()
}

/// Returns the numbers of all versions.
pub(super) fn numbers(record: &SecretRecord) -> BTreeSet<u32> {
    let versions = record.versions.iter();
    versions.filter_map(|version| version.number).collect()
}

/// Lists exactly `deleted` as deleted. Errors: LimitExceededException.
pub(super) fn mark(record: &mut SecretRecord, deleted: &BTreeSet<u32>) -> Result<(), Failure> {
    let mut ranges: Vec<(u32, u32)> = Vec::new();
    for &number in deleted {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            _ => ranges.push((number, number)),
        }
    }
    let texts = ranges.iter().map(|(first, last)| match first == last {
        true => first.to_string(),
        false => format!("{first}-{last}"),
    });
    let value = texts.collect::<Vec<_>>().join(" ");
    if value.is_empty() {
        tags::remove(&mut record.tags, [TAG], KeyCase::Sensitive);
        return Ok(());
    }
    if value.len() > TAG_VALUE_LENGTH_MAX {
        return Err(limit_exceeded(
            "The secret has too many separate ranges of deleted versions. Delete or undelete the \
             versions between them.",
        ));
    }
    let tag = [TagRecord::from((TAG, value.as_str()))];
    tags::merge(&mut record.tags, tag, KeyCase::Sensitive, TAGS_MAX).map_err(|_| {
        limit_exceeded(format!(
            "The secret has no room for the tag {TAG}. Remove another tag."
        ))
    })
}

/// Takes the current version off the list.
pub(super) fn unmark_current(record: &mut SecretRecord) -> Result<(), Failure> {
    let mut deleted = marked(record);
    match current_number(record).is_some_and(|number| deleted.remove(&number)) {
        true => mark(record, &deleted),
        false => Ok(()),
    }
}

/// Cancels a scheduled deletion, and keeps every version deleted.
pub(super) fn cancel_deletion(record: &mut SecretRecord) -> Result<(), Failure> {
    if record.deletion.take().is_none() {
        return Ok(());
    }
    let all = numbers(record);
    mark(record, &all)
}

fn current(record: &SecretRecord) -> Option<&VersionRecord> {
    record.version(record.labelled(CURRENT)?)
}
