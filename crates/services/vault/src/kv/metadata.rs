//! Describes a secret and its versions.

use std::sync::Arc;

use strongroom_aws::json::{Json, Writer};
use strongroom_aws::time::iso8601;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::secrets::{SecretRecord, VersionRecord};
use strongroom_core::storage::secrets::{Secret, SecretName};
use strongroom_service_secretsmanager::deleted_versions::{current_number, is_removed};

use crate::client::{Client, member, text};
use crate::error::Error;
use crate::response::{Response, literal, string};

/// Answers `MOUNT/metadata/PATH`, with DescribeSecret.
pub(super) async fn read(client: &Client<'_>, name: &str) -> Result<Response, Error> {
    let input = vec![("SecretId", text(name))];
    client.call_secrets("DescribeSecret", None, input).await?;
    let secret = peek(client, name)?.filter(|secret| !is_removed(&secret.record));
    let secret = secret.ok_or(Error::NotFound)?;
    let record = &secret.record;
    let oldest = record.versions.iter().find_map(|version| version.number);
    Ok(Response::data(client.request_id, |out| {
        literal(out, "cas_required", false);
        string(out, "created_time", &iso8601(record.created.into()));
        literal(out, "current_version", current_number(record).unwrap_or(0));
        literal(out, "custom_metadata", "null");
        string(out, "delete_version_after", "0s");
        literal(out, "max_versions", 0);
        // Vault reports 0 until it has pruned a version.
        let oldest = oldest.filter(|number| *number > 1);
        literal(out, "oldest_version", oldest.unwrap_or(0));
        string(out, "updated_time", &iso8601(record.changed.into()));
        out.name("versions");
        out.object(|out| {
            for version in &record.versions {
                if let Some(number) = version.number {
                    out.name(&number.to_string());
                    out.object(|out| write_state(out, record, version));
                }
            }
        });
    }))
}

/// Reads a secret without authorization. Use it only to prepare a call, or after one was authorized.
pub(super) fn peek(client: &Client<'_>, name: &str) -> Result<Option<Arc<Secret>>, Failure> {
    let place = (client.caller.account, client.region.clone());
    client.kms.records.secret(&SecretName::at(&place, name))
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
    literal(out, "custom_metadata", "null");
    literal(out, "version", version.number.unwrap_or(0));
}

fn write_state(out: &mut Writer, record: &SecretRecord, version: &VersionRecord) {
    let scheduled = record.deletion.map(|deletion| deletion.requested);
    let deleted = version.deleted.or(scheduled);
    let deleted = deleted.map(|time| iso8601(time.into()));
    string(out, "created_time", &iso8601(version.created.into()));
    string(out, "deletion_time", &deleted.unwrap_or_default());
    literal(out, "destroyed", false);
}
