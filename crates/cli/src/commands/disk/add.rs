//! `strongroom disk add`. It never replaces a machine's key, which would lock its disks.

use serde_json::{Value, json};
use strongroom_service_disks::{ALIAS_PREFIX, NAME_TAG, NETWORKS_TAG, PRINCIPAL, SIGNING_ALIAS};

use super::machine::{describe, tag, tags, text};
use crate::commands::alias;
use crate::customer::{Asked, Customer};
use crate::{Failed, output};

const SPEC: &str = "ECC_NIST_P521";
const USAGE: &str = "KEY_AGREEMENT";

/// Makes a new key, or `existing`, the key of the machine `name`.
pub(super) fn add(
    customer: &mut Customer,
    name: &str,
    networks: &str,
    existing: Option<&str>,
) -> Result<(), Failed> {
    let alias = format!("{ALIAS_PREFIX}{name}");
    let aliases = alias::list(customer)?;
    let exists = |wanted: &str| aliases.iter().any(|it| text(it, "AliasName") == wanted);
    if exists(&alias) {
        let remedy = format!("run `strongroom disk show {name}`, or choose another name");
        return Err(format!("the machine {name} already exists; {remedy}").into());
    }
    let existing = existing.map(|key| adopt(customer, name, key)).transpose()?;
    if !exists(SIGNING_ALIAS) {
        create_signing_key(customer)?;
    }
    let key = match existing {
        Some(key) => key,
        None => create(customer, USAGE, &format!("Unlocks the disks of {name}"))?,
    };
    let input = json!({ "KeyId": key, "Tags": [
        { "TagKey": NAME_TAG, "TagValue": name },
        { "TagKey": NETWORKS_TAG, "TagValue": networks },
    ] });
    allow(customer, &key, "kms:DeriveSharedSecret")
        .and_then(|()| customer.call(&Asked::about("TagResource", &key), &input))
        .and_then(|_| alias::create(customer, &alias, &key))
        .map_err(|error| format!("{name} was not added (repeat with --key {key}): {error}").into())
}

/// Of several commands that run at once, all use the key that gets the alias first.
fn create_signing_key(customer: &mut Customer) -> Result<(), Failed> {
    let key = create(customer, "SIGN_VERIFY", "Signs advertisements for disks")?;
    let allowed = allow(customer, &key, "kms:Sign");
    let Err(error) = allowed.and_then(|()| alias::create(customer, SIGNING_ALIAS, &key)) else {
        return Ok(());
    };
    let unused = format!("the signing key {key} was created, but is unused: {error}");
    match describe(customer, SIGNING_ALIAS) {
        Ok(first) if text(&first, "Arn") == key => {}
        Ok(_) => output::note(&format!("strongroom: warning: {unused}")),
        Err(_) => return Err(unused.into()),
    }
    Ok(())
}

/// Returns the ARN of `key`, if it can become the key of the machine `name`.
fn adopt(customer: &mut Customer, name: &str, key: &str) -> Result<String, Failed> {
    let metadata = describe(customer, key)?;
    let arn = text(&metadata, "Arn");
    if text(&metadata, "KeySpec") != SPEC || text(&metadata, "KeyUsage") != USAGE {
        return Err(format!("--key must name an {SPEC} key for {USAGE}").into());
    }
    if tag(&tags(customer, arn)?, NAME_TAG).is_some_and(|owner| owner != name) {
        return Err(format!("{arn} belongs to another machine; see its tag {NAME_TAG}").into());
    }
    Ok(arn.to_owned())
}

/// Creates a key, and returns its ARN.
fn create(customer: &mut Customer, usage: &str, description: &str) -> Result<String, Failed> {
    let input = json!({ "KeySpec": SPEC, "KeyUsage": usage, "Description": description });
    let output = customer.call(&Asked::of("CreateKey"), &input)?;
    let arn = output.pointer("/KeyMetadata/Arn").and_then(Value::as_str);
    Ok(arn.ok_or("CreateKey returned no ARN")?.to_owned())
}

/// Adds a statement to the policy of `key` that allows `action` to the listener for disks.
fn allow(customer: &mut Customer, key: &str, action: &str) -> Result<(), Failed> {
    let input = json!({ "KeyId": key, "PolicyName": "default" });
    let output = customer.call(&Asked::about("GetKeyPolicy", key), &input)?;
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
    customer.call(&Asked::about("PutKeyPolicy", key), &input)?;
    Ok(())
}
