//! `strongroom disk add`. It never replaces a machine's key, which would lock its disks.

use serde_json::{Value, json};
use strongroom_http_client::{RequestError, Service};
use strongroom_service_disks::{ALIAS_PREFIX, NAME_TAG, NETWORKS_TAG, PRINCIPAL, SIGNING_ALIAS};

use super::machine::{describe, tag, tags, text};
use crate::api_client::{ApiClient, Asked};
use crate::table::printable;
use crate::{BoxError, output};
use strongroom_commands::commands::alias;

const SPEC: &str = "ECC_NIST_P521";
const USAGE: &str = "KEY_AGREEMENT";
const SEARCH: &str = "SearchKeys";
const TEMPORARY_ERRORS: [&str; 2] = ["InternalServiceException", "ThrottlingException"];

/// Makes a new key, or `existing`, the key of the machine `name`.
pub(super) fn add(
    api_client: &mut ApiClient,
    name: &str,
    networks: &str,
    existing: Option<&str>,
) -> Result<(), BoxError> {
    let alias = format!("{ALIAS_PREFIX}{name}");
    let aliases = alias::list(api_client)?;
    let exists = |wanted: &str| aliases.iter().any(|it| text(it, "AliasName") == wanted);
    if exists(&alias) {
        let remedy = format!("run `strongroom disk show {name}`, or choose another name");
        return Err(format!("the machine {name} already exists; {remedy}").into());
    }
    let existing = existing
        .map(|key| adopt(api_client, name, key))
        .transpose()?;
    if existing.is_none() {
        refuse_second_key(api_client, name)?;
    }
    if !exists(SIGNING_ALIAS) {
        create_signing_key(api_client)?;
    }
    let key = match existing {
        Some(key) => key,
        None => create(api_client, USAGE, &format!("Unlocks the disks of {name}"))?,
    };
    let input = json!({ "KeyId": key, "Tags": [
        { "TagKey": NAME_TAG, "TagValue": name },
        { "TagKey": NETWORKS_TAG, "TagValue": networks },
    ] });
    allow(api_client, &key, "kms:DeriveSharedSecret")
        .and_then(|()| api_client.call(&Asked::about("TagResource", &key), &input))
        .and_then(|_| alias::create(api_client, &alias, &key))
        .map_err(|error| format!("{name} was not added (repeat with --key {key}): {error}").into())
}

/// Fails if the machine `name` has lost its alias, but still has a key.
fn refuse_second_key(api_client: &mut ApiClient, name: &str) -> Result<(), BoxError> {
    let mut kept = Vec::new();
    for key in tagged_keys(api_client, name)? {
        let id = printable(text(&key, "KeyId"));
        match key.pointer("/Metadata/KeyState").and_then(Value::as_str) {
            Some("PendingDeletion" | "PendingReplicaDeletion") => output::note(&format!(
                "strongroom: warning: the former key {id} of {name} is scheduled for deletion; \
                 bind its disks again"
            )),
            _ => kept.push(id),
        }
    }
    let key = match kept.as_slice() {
        [] => return Ok(()),
        [key] => key,
        _ => {
            output::note(&format!(
                "strongroom: to see which key was in use, run `strongroom key list --filter tag={NAME_TAG}={name}`"
            ));
            "KEY"
        }
    };
    Err(format!(
        "{name} has lost its alias, but its disks still need the key {}\n  repeat with --key {key}; \
         for a new key, which opens none of them, first run \
         `aws kms untag-resource --key-id {key} --tag-keys {NAME_TAG} --region {}`",
        kept.join(" or "),
        api_client.current_region()
    )
    .into())
}

/// Returns the keys whose tag names the machine. The caller need not be allowed to search, so an
/// incomplete result only causes a warning.
fn tagged_keys(api_client: &mut ApiClient, name: &str) -> Result<Vec<Value>, BoxError> {
    let filter = format!("{NAME_TAG}={name}");
    api_client.switch_to(Service::STRONGROOM)?;
    let input = json!({ "Filters": [{ "Name": "tag", "Value": filter }], "Limit": 1000 });
    let found = match api_client.try_call(SEARCH, &input) {
        Ok(found) => found,
        Err(RequestError::Refused { code, .. }) if !TEMPORARY_ERRORS.contains(&&*code) => {
            Value::Null
        }
        Err(error) => return Err(api_client.explained(&error, &Asked::of(SEARCH))),
    };
    api_client.switch_to(Service::KMS)?;
    if found.is_null() || found.get("Undetermined").and_then(Value::as_u64) > Some(0) {
        output::note(&format!(
            "strongroom: warning: not all keys could be searched for the tag {filter}; a new key \
             opens no disk that was bound to an earlier {name}"
        ));
    }
    let keys = found.get("Keys").and_then(Value::as_array);
    Ok(keys.cloned().unwrap_or_default())
}

/// Of several commands that run at once, all use the key that gets the alias first.
fn create_signing_key(api_client: &mut ApiClient) -> Result<(), BoxError> {
    let key = create(api_client, "SIGN_VERIFY", "Signs advertisements for disks")?;
    let allowed = allow(api_client, &key, "kms:Sign");
    let Err(error) = allowed.and_then(|()| alias::create(api_client, SIGNING_ALIAS, &key)) else {
        return Ok(());
    };
    let unused = format!("the signing key {key} was created, but is unused: {error}");
    match describe(api_client, SIGNING_ALIAS) {
        Ok(first) if text(&first, "Arn") == key => {}
        Ok(_) => output::note(&format!("strongroom: warning: {unused}")),
        Err(_) => return Err(unused.into()),
    }
    Ok(())
}

/// Returns the ARN of `key`, if it can become the key of the machine `name`.
fn adopt(api_client: &mut ApiClient, name: &str, key: &str) -> Result<String, BoxError> {
    let metadata = describe(api_client, key)?;
    let arn = text(&metadata, "Arn");
    if text(&metadata, "KeySpec") != SPEC || text(&metadata, "KeyUsage") != USAGE {
        return Err(format!("--key must name an {SPEC} key for {USAGE}").into());
    }
    if tag(&tags(api_client, arn)?, NAME_TAG).is_some_and(|owner| owner != name) {
        return Err(format!("{arn} belongs to another machine; see its tag {NAME_TAG}").into());
    }
    Ok(arn.to_owned())
}

/// Creates a key, and returns its ARN.
fn create(api_client: &mut ApiClient, usage: &str, description: &str) -> Result<String, BoxError> {
    let input = json!({ "KeySpec": SPEC, "KeyUsage": usage, "Description": description });
    let output = api_client.call(&Asked::of("CreateKey"), &input)?;
    let arn = output.pointer("/KeyMetadata/Arn").and_then(Value::as_str);
    Ok(arn.ok_or("CreateKey returned no ARN")?.to_owned())
}

/// Adds a statement to the policy of `key` that allows `action` to the listener for disks.
fn allow(api_client: &mut ApiClient, key: &str, action: &str) -> Result<(), BoxError> {
    let input = json!({ "KeyId": key, "PolicyName": "default" });
    let output = api_client.call(&Asked::about("GetKeyPolicy", key), &input)?;
    let mut policy: Value = serde_json::from_str(text(&output, "Policy"))?;
    let member = policy.get_mut("Statement");
    let member = member.ok_or("the key policy has no statement")?;
    let mut statements = match member.take() {
        Value::Array(statements) => statements,
        statement => vec![statement],
    };
    let statement = json!({
        "Sid": "UnlockDisks",
        "Effect": "Allow",
        "Principal": { "Service": PRINCIPAL },
        "Action": action,
        "Resource": "*",
    });
    if statements.contains(&statement) {
        return Ok(());
    }
    statements.push(statement);
    *member = statements.into();
    let input = json!({ "KeyId": key, "PolicyName": "default", "Policy": policy.to_string() });
    api_client.call(&Asked::about("PutKeyPolicy", key), &input)?;
    Ok(())
}
