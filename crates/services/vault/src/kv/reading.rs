//! Reads a secret with GetSecretValue.

use http::StatusCode;
use strongroom_aws::error::SecretsException;
use strongroom_aws::json::{self, Json, Writer};
use strongroom_core::failure::Failure;
use strongroom_core::request::ATTEMPTS_MAX;
use strongroom_service_secretsmanager::deleted_versions::{current_number, is_removed};
use strongroom_service_secretsmanager::records::secrets::SecretRecord;
use strongroom_service_secretsmanager::vault_settings::PLACEHOLDER;

use super::metadata::{peek, recent_numbers, version_of, write_destroyed_version, write_version};
use crate::client::{Client, member, parse, text};
use crate::error::{Error, is};
use crate::response::{Response, literal, write_json};

/// Returns the version with this number, or the current one.
pub(super) async fn read(
    client: &Client<'_>,
    name: &str,
    number: Option<u32>,
) -> Result<Response, Error> {
    for _ in 1..ATTEMPTS_MAX {
        match read_once(client, name, number).await {
            // A write has pruned the version since it was read.
            Err(Error::Call(Failure::Conflict)) => {}
            result => return result,
        }
    }
    read_once(client, name, number).await
}

async fn read_once(
    client: &Client<'_>,
    name: &str,
    number: Option<u32>,
) -> Result<Response, Error> {
    let mut input = vec![("SecretId", text(name))];
    if let Some(number) = number {
        let secret = peek(client, name)?;
        let mut versions = secret.iter().flat_map(|secret| &secret.record.versions);
        // A missing version is asked for too, so that a user without permission gets 403.
        let id = match versions.find(|version| version.number == Some(number)) {
            Some(version) => version.id.clone(),
            None => client.request_id.to_owned(),
        };
        input.push(("VersionId", Json::String(id.into())));
    }
    let output = match client.call_secrets("GetSecretValue", None, input).await {
        Ok(output) => output,
        Err(failure) => return describe_deleted(client, name, number, failure),
    };
    let output = parse(&output)?;
    let secret = peek(client, name)?.ok_or(Failure::Conflict)?;
    let version = version_of(&secret, &output)?;
    let value = member(&output, "SecretString");
    if let (Some(PLACEHOLDER), Some(number)) = (value, version.number) {
        return Ok(destroyed(client, &secret.record, number));
    }
    let data = value
        .and_then(|value| json::parse(value.as_bytes()).ok())
        .ok_or_else(|| Error::invalid("the SecretString of the secret is not a JSON object"))?;
    Ok(Response::data(client.request_id, |out| {
        out.name("data");
        write_json(&data, out);
        out.name("metadata");
        out.object(|out| write_version(out, &secret.record, version));
    }))
}

/// Returns the metadata of a deleted or destroyed version with status 404, or else `failure`.
fn describe_deleted(
    client: &Client<'_>,
    name: &str,
    number: Option<u32>,
    failure: Failure,
) -> Result<Response, Error> {
    // Both follow the authorization.
    let may_be_deleted = is(&failure, SecretsException::ResourceNotFound)
        || is(&failure, SecretsException::InvalidRequest);
    let Some(secret) = peek(client, name)?.filter(|_| may_be_deleted) else {
        return Err(failure.into());
    };
    let record = &secret.record;
    let Some(number) = number
        .or_else(|| current_number(record))
        .filter(|_| !is_removed(record))
    else {
        return Err(record.deletion.map_or(failure.into(), |_| Error::NotFound));
    };
    let mut versions = record.versions.iter();
    match versions.find(|version| version.number == Some(number)) {
        Some(version) if version.deleted.is_some() => Ok(without_data(client, |out| {
            write_version(out, record, version)
        })),
        None if recent_numbers(record).contains(&number) => Ok(destroyed(client, record, number)),
        _ if record.deletion.is_some() => Err(Error::NotFound),
        _ => Err(failure.into()),
    }
}

fn destroyed(client: &Client<'_>, record: &SecretRecord, number: u32) -> Response {
    without_data(client, |out| {
        write_destroyed_version(out, record, number);
    })
}

fn without_data(client: &Client<'_>, write_metadata: impl FnOnce(&mut Writer)) -> Response {
    Response {
        status: StatusCode::NOT_FOUND,
        ..Response::data(client.request_id, |out| {
            literal(out, "data", "null");
            out.name("metadata");
            out.object(write_metadata);
        })
    }
}
