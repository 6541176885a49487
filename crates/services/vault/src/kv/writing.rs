//! Writes a secret with CreateSecret, or with PutSecretValue if it exists.

use std::collections::BTreeMap;

use http::StatusCode;
use strongroom_aws::error::SecretsException;
use strongroom_aws::json::{self, Json, Writer};
use strongroom_aws::sigv4::BearerScope;
use strongroom_aws::text::secretsmanager::CHECK_AND_SET;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::request::{self, ATTEMPTS_MAX};
use strongroom_service_secretsmanager::vault_settings::is_cas_required;
use strongroom_service_secretsmanager::{
    CheckAndSet, EXPECTED_NUMBER, MAKE_ROOM, MAY_RESTORE, writes_left,
};
use zeroize::Zeroizing;

use super::metadata::{peek, write_destroyed_version, write_version};
use super::reading::read;
use super::settings::Changes;
use crate::client::{self, Client, number, text};
use crate::error::{Error, is};
use crate::parameters::Parameters;
use crate::response::{Response, write_json};

const UNREADABLE: Cause = Cause::Encoding("the current version of a Vault secret");

/// Stores the `data` of `body` as the new current version.
pub(super) async fn write(client: &Client<'_>, name: &str, body: &[u8]) -> Result<Response, Error> {
    let body = json::parse(body).map_err(|_| invalid_body())?;
    let (data, expected) = parse(client, name, &body)?;
    store(client, name, data, expected).await
}

/// Merges the `data` of `body` into the current version, and stores the result as a new one.
pub(super) async fn patch(client: &Client<'_>, name: &str, body: &[u8]) -> Result<Response, Error> {
    let body = json::parse(body).map_err(|_| invalid_body())?;
    let (changes, expected) = parse(client, name, &body)?;
    for _ in 0..ATTEMPTS_MAX {
        let response = read(client, name, None).await?;
        let is_deleted = response.status != StatusCode::OK;
        let response = Zeroizing::new(response.body);
        let response = client::parse(&response)?;
        let current = response.get("data").ok_or(UNREADABLE)?;
        let metadata = current.get("metadata").ok_or(UNREADABLE)?;
        let base = Parameters::new(metadata, &["version"])?.number("version")?;
        let is_required = peek(client, name)?.is_some_and(|secret| is_cas_required(&secret.record));
        if expected.is_none() && is_required {
            return Err(Error::invalid(
                "check-and-set parameter required for this call",
            ));
        }
        if expected.is_some() && expected != base {
            return Err(Error::invalid(CHECK_AND_SET));
        }
        if let (true, Json::Object(members)) = (is_deleted, metadata) {
            let response = Response::data(client.request_id, |out| {
                for (name, value) in members {
                    out.name(name);
                    write_json(value, out);
                }
            });
            let status = StatusCode::NOT_FOUND;
            return Ok(Response { status, ..response });
        }
        match store(client, name, &merge(current.get("data"), changes), base).await {
            // Another write came between the two calls.
            Err(Error::Call(failure)) if is(&failure, SecretsException::PreconditionNotMet) => {}
            result => return result,
        }
    }
    Err(Cause::Contention.into())
}

/// RFC 7386 §2
fn merge<'j>(target: Option<&Json<'j>>, changes: &Json<'j>) -> Json<'j> {
    let Json::Object(changes) = changes else {
        return changes.clone();
    };
    let mut members = match target {
        Some(Json::Object(members)) => members.iter().cloned().collect(),
        _ => BTreeMap::new(),
    };
    for (name, change) in changes {
        let old = members.remove(name);
        if *change != Json::Null {
            members.insert(name.clone(), merge(old.as_ref(), change));
        }
    }
    Json::Object(members.into_iter().collect())
}

async fn store(
    client: &Client<'_>,
    name: &str,
    data: &Json<'_>,
    expected: Option<u32>,
) -> Result<Response, Error> {
    let mut out = Writer::new();
    write_json(data, &mut out);
    let value = Zeroizing::new(out.into_bytes());
    let value =
        str::from_utf8(&value).map_err(|_| Cause::Encoding("the data of a Vault secret"))?;
    let may_create = expected.is_none_or(|number| number == 0);
    let response = match may_create && peek(client, name)?.is_none() {
        true => match create(client, name, value).await {
            // Another client was first.
            Err(failure) if is(&failure, SecretsException::ResourceExists) => {
                put(client, name, value, expected).await
            }
            created => created,
        },
        false => put(client, name, value, expected).await,
    };
    let response = response?;
    let response = client::parse(&response)?;
    // CreateSecret adds the first version.
    let number = Parameters::new(&response, &["Number"])?
        .number("Number")?
        .unwrap_or(1);
    let secret = peek(client, name)?.ok_or(Failure::Conflict)?;
    let mut versions = secret.record.versions.iter();
    let version = versions.find(|version| version.number == Some(number));
    if let Some(left) = writes_left(&secret.record) {
        client.warn(format!(
            "This secret takes only {left} more versions. To make room, {MAKE_ROOM}."
        ));
    }
    Ok(Response::data(client.request_id, |out| match version {
        Some(version) => write_version(out, &secret.record, version),
        // A later write has already pruned it.
        None => write_destroyed_version(out, &secret.record, number),
    }))
}

fn invalid_body() -> Error {
    Error::invalid(
        r#"the body must be {"data": {...}}, optionally with "options": {"cas": NUMBER}"#,
    )
}

/// Returns the data, and the number of the version that it must replace.
fn parse<'b>(
    client: &Client<'_>,
    secret: &str,
    body: &'b Json<'b>,
) -> Result<(&'b Json<'b>, Option<u32>), Error> {
    let request = client.parameters(body, &["data", "options", "version"], &["path"])?;
    let Some(data @ Json::Object(_)) = request.get("data") else {
        return Err(invalid_body());
    };
    // A client that takes a mount for KV sends its transit requests here.
    if is_transit_request(secret, data) {
        return Err(Error::invalid(
            "this looks like a transit request, and was not stored as a secret; for transit, \
             create the key first, delete any secret with this path without recovery, and use \
             a token that is not --kv-only; for a secret, choose another path or field",
        ));
    }
    let expected = match request.get("options") {
        None => None,
        // Vault reads this null as 0.
        Some(options) if options.get("cas") == Some(&Json::Null) => Some(0),
        Some(options) => Parameters::new(options, &["cas"])?.number("cas")?,
    };
    Ok((data, expected))
}

async fn create(
    client: &Client<'_>,
    name: &str,
    value: &str,
) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let mut input = Changes::NONE.for_creation(name);
    input.push(("SecretString", text(value)));
    client.call_secrets("CreateSecret", None, input).await
}

async fn put(
    client: &Client<'_>,
    name: &str,
    value: &str,
    expected: Option<u32>,
) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let mut input = vec![("SecretId", text(name)), ("SecretString", text(value))];
    input.extend(expected.map(|expected| (EXPECTED_NUMBER, number(expected))));
    input.push((MAY_RESTORE, Json::Bool(client.scope == BearerScope::Full)));
    match client
        .call_secrets("PutSecretValue", Some(request::json::<CheckAndSet>), input)
        .await
    {
        Err(failure) if expected.is_some() && is(&failure, SecretsException::ResourceNotFound) => {
            Err(refuse_with(
                SecretsException::PreconditionNotMet,
                CHECK_AND_SET,
            ))
        }
        result => result,
    }
}

/// Returns whether `path` names a transit operation, and `data` has its input.
fn is_transit_request(path: &str, data: &Json<'_>) -> bool {
    let has = |name: &str| data.get(name).is_some() || data.get("batch_input").is_some();
    path.split('/').skip(1).any(|segment| match segment {
        "encrypt" => has("plaintext"),
        "decrypt" | "rewrap" => has("ciphertext"),
        "hash" | "hmac" | "sign" | "verify" => has("input"),
        "datakey" => has("bits") || has("context"),
        _ => false,
    })
}
