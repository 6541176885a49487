//! Describes a secret and its versions.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use strongroom_aws::json::{Json, Writer};
use strongroom_aws::time::iso8601;
use strongroom_core::failure::Failure;
use strongroom_core::storage::secrets::SecretName;
use strongroom_service_secretsmanager::deleted_versions::{current_number, is_removed};
use strongroom_service_secretsmanager::keeps_versions;
use strongroom_service_secretsmanager::records::secrets::{SecretRecord, VersionRecord};
use strongroom_service_secretsmanager::repository::SecretRecords;
use strongroom_service_secretsmanager::secret::Secret;
use strongroom_service_secretsmanager::vault_settings::{is_cas_required, max_versions};

use crate::client::{Client, member, text};
use crate::error::Error;
use crate::response::{Response, literal, string};

/// The maximum number of destroyed versions that the metadata lists.
const DESTROYED_MAX: u32 = 1_000;

/// Answers `MOUNT/metadata/PATH`, with DescribeSecret.
pub(super) async fn read(client: &Client<'_>, name: &str) -> Result<Response, Error> {
    let input = vec![("SecretId", text(name))];
    client.call_secrets("DescribeSecret", None, input).await?;
    let secret = peek(client, name)?.filter(|secret| !is_removed(&secret.record));
    let secret = secret.ok_or(Error::NotFound)?;
    let record = &secret.record;
    let mut versions: BTreeMap<_, _> = recent_numbers(record)
        .map(|number| (number, None))
        .collect();
    let stored = record.versions.iter();
    versions.extend(stored.filter_map(|version| Some((version.number?, Some(version)))));
    let limit = max_versions(record);
    Ok(Response::data(client.request_id, |out| {
        literal(out, "cas_required", is_cas_required(record));
        string(out, "created_time", &iso8601(record.created.into()));
        literal(out, "current_version", current_number(record).unwrap_or(0));
        write_custom(out, record);
        string(out, "delete_version_after", "0s");
        literal(out, "max_versions", limit.unwrap_or(0));
        // Vault reports 0 until the secret has reached its limit.
        let is_full = limit.is_some_and(|limit| record.last_number >= limit);
        let oldest = versions.keys().next().copied();
        let oldest = oldest.filter(|number| *number > 1 || is_full);
        literal(out, "oldest_version", oldest.unwrap_or(0));
        string(out, "updated_time", &iso8601(record.changed.into()));
        out.name("versions");
        out.object(|out| {
            for (number, version) in &versions {
                out.name(&number.to_string());
                out.object(|out| match version {
                    Some(version) => write_state(out, record, version),
                    None => write_destroyed(out, record),
                });
            }
        });
    }))
}

/// Returns the numbers that count as destroyed if they have no version. Earlier ones were pruned.
pub(super) fn recent_numbers(record: &SecretRecord) -> RangeInclusive<u32> {
    let count = max_versions(record).map_or(DESTROYED_MAX, |count| count.min(DESTROYED_MAX));
    let first = record.last_number.saturating_sub(count - 1).max(1);
    let oldest = record.versions.iter().find_map(|version| version.number);
    let oldest = oldest.filter(|_| !keeps_versions(record));
    first.max(oldest.unwrap_or(1))..=record.last_number
}

/// Reads a secret without authorization. Use it only to prepare a call, or after one was authorized.
pub(super) fn peek(client: &Client<'_>, name: &str) -> Result<Option<Arc<Secret>>, Failure> {
    let place = (client.caller.account, client.region.clone());
    client.core.records.secret(&SecretName::at(&place, name))
}

/// Returns the version that a call's `output` names.
pub(super) fn version_of<'s>(
    secret: &'s Secret,
    output: &Json<'_>,
) -> Result<&'s VersionRecord, Failure> {
    let version = member(output, "VersionId").and_then(|id| secret.record.version(id));
    version.ok_or(Failure::Conflict)
}

/// Writes the members that describe a version beside its data.
pub(super) fn write_version(out: &mut Writer, record: &SecretRecord, version: &VersionRecord) {
    write_state(out, record, version);
    write_custom(out, record);
    literal(out, "version", version.number.unwrap_or(0));
}

/// As [`write_version`], for a destroyed one.
pub(super) fn write_destroyed_version(out: &mut Writer, record: &SecretRecord, number: u32) {
    write_destroyed(out, record);
    write_custom(out, record);
    literal(out, "version", number);
}

fn write_custom(out: &mut Writer, record: &SecretRecord) {
    let Some(pairs) = &record.custom_metadata else {
        return literal(out, "custom_metadata", "null");
    };
    out.name("custom_metadata");
    out.object(|out| {
        for pair in pairs {
            string(out, &pair.key, &pair.value);
        }
    });
}

/// Writes the state of a destroyed version. Its own times are gone with it.
fn write_destroyed(out: &mut Writer, record: &SecretRecord) {
    string(out, "created_time", &iso8601(record.created.into()));
    string(out, "deletion_time", "");
    literal(out, "destroyed", true);
}

fn write_state(out: &mut Writer, record: &SecretRecord, version: &VersionRecord) {
    let scheduled = record.deletion.map(|deletion| deletion.requested);
    let deleted = version.deleted.or(scheduled);
    let deleted = deleted.map(|time| iso8601(time.into()));
    string(out, "created_time", &iso8601(version.created.into()));
    string(out, "deletion_time", &deleted.unwrap_or_default());
    literal(out, "destroyed", version.is_placeholder == Some(true));
}
