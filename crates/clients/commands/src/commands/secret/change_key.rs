//! `strongroom secret change-key`. UpdateSecret succeeds even if it re-encrypts nothing, so the
//! outcome comes from the keys that the versions have afterwards.

use serde_json::{Value, json};
use strongroom_http_client::Service;

use super::Target;
use crate::api_client::SECRETS_MANAGER;
use crate::json::{items, text};
use crate::secrets::replacement::has_label;
use crate::secrets::{CURRENT, DEFAULT_VERSION_KEY, PENDING, PREVIOUS};
use crate::table::printable;
use crate::{BoxError, input};

/// The labels of the versions that UpdateSecret re-encrypts.
const RE_ENCRYPTED: [&str; 3] = [CURRENT, PENDING, PREVIOUS];

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The new KMS key
    #[arg(short, long, value_parser = input::key)]
    key: String,
    #[command(flatten)]
    target: Target,
}

pub(super) fn run(Arguments { key, target }: &Arguments) -> Result<(), BoxError> {
    let (name, mut secrets) = (&target.name, target.open()?);
    secrets.0.use_service(Service::KMS)?;
    let metadata = secrets.0.describe_key(key)?;
    secrets.0.use_service(SECRETS_MANAGER)?;
    let updated = secrets.call("UpdateSecret", name, json!({ "KmsKeyId": key }))?;
    let change = printable(&format!("new versions use {key}"));
    let versions = secrets.versions(name).map_err(|error| {
        format!("{change}, but the keys of the existing ones could not be checked: {error}")
    })?;
    let Ok(remaining) = left_behind(&versions, &metadata) else {
        return Err(format!(
            "{change}, but a current, pending or previous version still needs a former key\n  \
             check that the former key is enabled, and that you have kms:Decrypt on it and kms:Encrypt \
             on the new one; then repeat the command"
        )
        .into());
    };
    let outcome = format!(
        "{change}, which also decrypts {} of the {} existing ones. They all keep their former \
         keys, so run `strongroom key dependents` before you delete such a key",
        versions.len() - remaining.len(),
        versions.len(),
    );
    let response = json!({
        "ARN": text(&updated, "ARN"),
        "Name": text(&updated, "Name"),
        "KmsKeyId": key,
        "VersionsUnderFormerKeys": remaining,
    });
    target.report(&response, &outcome)
}

/// A version that UpdateSecret should have re-encrypted is not under the new key.
#[derive(Debug, PartialEq, Eq)]
struct NotReEncrypted;

/// Returns the IDs of the versions that the key with this `metadata` does not decrypt.
fn left_behind<'v>(
    versions: &'v [Value],
    metadata: &Value,
) -> Result<Vec<&'v str>, NotReEncrypted> {
    let is_default = text(metadata, "KeyManager") == "AWS";
    let is_new =
        |key: &str| key == text(metadata, "Arn") || is_default && key == DEFAULT_VERSION_KEY;
    let mut remaining = Vec::new();
    for version in versions {
        let mut keys = items(version, "KmsKeyIds").iter().filter_map(Value::as_str);
        if keys.any(is_new) {
            continue;
        }
        if RE_ENCRYPTED.iter().any(|label| has_label(version, label)) {
            return Err(NotReEncrypted);
        }
        remaining.push(text(version, "VersionId"));
    }
    Ok(remaining)
}

#[cfg(test)]
mod tests;
