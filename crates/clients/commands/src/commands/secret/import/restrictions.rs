//! Finds what protects a secret in another Secrets Manager, and would not protect its copy.
//!
//! No policy is copied: its principals and conditions name the source's accounts, so a copied Deny
//! could look right and match nobody.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use strongroom_http_client::{RequestError, Service};

use super::batch::Item;
use crate::BoxError;
use crate::api_client::{ApiClient, SECRETS_MANAGER};
use crate::json::{items, member, text};
use crate::secrets::{DEFAULT_VERSION_KEY, Secrets};

const DEFAULT_KEY: &str = "alias/aws/secretsmanager";

/// The keys of the source that were examined, by the names that its secrets give them.
#[derive(Default)]
pub(super) struct Keys(BTreeMap<String, SourceKey>);

#[derive(Clone)]
struct SourceKey {
    /// Its ARN, or its name if it cannot be described.
    arn: String,
    is_customer_managed: bool,
    restriction: Option<String>,
}

/// Returns a customer managed key that protects a listed `version`, unless the default key opens it.
/// Any of its keys decrypts a version, so whoever is denied the version is denied this key.
pub(super) fn version_key(version: &Value) -> Option<&str> {
    let keys = items(version, "KmsKeyIds");
    let has_default = keys.iter().any(|key| key == DEFAULT_VERSION_KEY);
    let last = keys.last().and_then(Value::as_str);
    last.filter(|key| !has_default && !key.ends_with(DEFAULT_KEY))
}

/// Reads the policies of `secret`, of its key and of `version_keys` in the source. Returns whether
/// it has a resource policy.
pub(super) fn read(
    source: &mut ApiClient,
    keys: &mut Keys,
    secret: &Value,
    version_keys: &BTreeSet<String>,
    item: &mut Item,
) -> Result<bool, BoxError> {
    let input = json!({ "SecretId": text(secret, "ARN") });
    let output = source.try_call("GetResourcePolicy", &input);
    let policy = output.map(|output| text(&output, "ResourcePolicy").to_owned());
    item.restrictions
        .extend(restriction("its resource policy", &policy));
    let names = version_keys.iter().map(String::as_str);
    let mut seen = BTreeSet::new();
    for name in own_key(secret).into_iter().chain(names) {
        let key = match keys.0.get(name) {
            Some(known) => known.clone(),
            None => read_key(source, name)?,
        };
        keys.0.insert(name.to_owned(), key.clone());
        if seen.insert(key.arn) {
            item.has_own_key |= key.is_customer_managed;
            item.restrictions.extend(key.restriction);
        }
    }
    Ok(policy.is_ok_and(|policy| !policy.is_empty()))
}

/// Returns the restrictions that the copy of `item` would lack. `key` is the value of `--key`.
pub(super) fn dropped(
    target: &mut Secrets,
    item: &Item,
    key: Option<&str>,
) -> Result<Vec<String>, BoxError> {
    if item.versions.is_empty() {
        return Ok(Vec::new());
    }
    let mut dropped = item.restrictions.clone();
    let copy = match item.has_own_key || !item.tags.is_empty() {
        true => target.find("DescribeSecret", &item.name, json!({}))?,
        false => None,
    };
    if item.has_own_key && key.is_none() && copy.as_ref().and_then(own_key).is_none() {
        let cause = "its readers need its KMS key, but the copy has none without --key";
        dropped.push(cause.to_owned());
    }
    // A policy here may deny by tag. Only a new secret gets the tags, because others may have chosen
    // those of an existing one.
    if let Some(copy) = &copy {
        let missing = item.tags.iter().filter(|tag| {
            !text(tag, "Key").starts_with("strongroom:") && !items(copy, "Tags").contains(*tag)
        });
        dropped.extend(missing.map(|tag| {
            let (name, value) = (text(tag, "Key"), text(tag, "Value"));
            format!("the secret here lacks its tag {name}={value}")
        }));
    }
    Ok(dropped)
}

/// Returns the key of a described secret, unless it is the default one.
fn own_key(secret: &Value) -> Option<&str> {
    let key = member(secret, "KmsKeyId").as_str();
    key.filter(|key| !key.ends_with(DEFAULT_KEY))
}

fn read_key(source: &mut ApiClient, name: &str) -> Result<SourceKey, BoxError> {
    source.use_service(Service::KMS)?;
    let described = source.try_call("DescribeKey", &json!({ "KeyId": name }));
    let arn = match &described {
        Ok(described) => text(member(described, "KeyMetadata"), "Arn").to_owned(),
        Err(_) => name.to_owned(),
    };
    let policy = described.and_then(|described| key_policy(source, &described));
    let policy = policy.transpose();
    source.use_service(SECRETS_MANAGER)?;
    let subject = format!("the policy of its key {name}");
    Ok(SourceKey {
        arn,
        is_customer_managed: policy.is_some(),
        restriction: policy.and_then(|policy| restriction(&subject, &policy)),
    })
}

/// Returns `None` for an AWS managed key, which admits every reader of the secret.
fn key_policy(source: &mut ApiClient, described: &Value) -> Result<Option<String>, RequestError> {
    let key = member(described, "KeyMetadata");
    if text(key, "KeyManager") == "AWS" {
        return Ok(None);
    }
    let input = json!({ "KeyId": text(key, "Arn"), "PolicyName": "default" });
    let output = source.try_call("GetKeyPolicy", &input)?;
    Ok(Some(text(&output, "Policy").to_owned()))
}

/// Describes a policy that denies something, or may. An empty text stands for no policy.
fn restriction(subject: &str, policy: &Result<String, RequestError>) -> Option<String> {
    match policy {
        Ok(policy) if policy.is_empty() || only_allows(policy) => None,
        Ok(_) => Some(format!("{subject} has a Deny")),
        Err(error) => Some(format!(
            "{subject} may have a Deny, but cannot be read ({error})"
        )),
    }
}

fn only_allows(policy: &str) -> bool {
    let allows = |statement: &Value| text(statement, "Effect") == "Allow";
    serde_json::from_str::<Value>(policy).is_ok_and(|policy| match member(&policy, "Statement") {
        Value::Array(statements) => statements.iter().all(allows),
        statement => allows(statement),
    })
}
