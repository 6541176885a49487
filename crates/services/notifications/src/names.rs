//! The names by which people know resources: aliases of keys, and paths of secrets and parameters.

use strongroom_base::id::{AccountId, KeyId};
use strongroom_core::dependents::resolve_key;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::unsealed::Core;
use strongroom_policy::ArnParts;

/// The most aliases of one key that an event names.
const ALIASES_MAX: usize = 5;

/// Returns the ID in the ARN of a key.
pub(crate) fn key_id(arn: &str) -> Option<&str> {
    let parts = ArnParts::parse(arn).ok()?;
    parts
        .resource
        .strip_prefix("key/")
        .filter(|_| parts.service == "kms")
}

/// Returns the path in a name, or in the ARN of a secret or parameter, without a leading slash.
pub(crate) fn path_in(name: &str) -> Option<&str> {
    let path = match name.strip_prefix("arn:") {
        Some(arn) => match arn.splitn(5, ':').nth(4)?.split_once([':', '/'])? {
            ("secret" | "parameter", path) => path,
            _ => return None,
        },
        None => name,
    };
    Some(path.trim_start_matches('/'))
}

/// Shortens the names and ARNs of `resources`. The `keys` of `account` keep their ARNs until
/// [`with_aliases`] can read the store.
pub(crate) fn short_names<'k>(
    account: AccountId,
    resources: &[String],
    keys: impl Iterator<Item = &'k str>,
) -> Vec<String> {
    let is_own_key = |arn: &&str| {
        key_id(arn).is_some()
            && ArnParts::parse(arn).is_ok_and(|parts| parts.account == account.as_str())
    };
    // A caller's own text can contain the ARN of another account's key, which shortening exposes.
    let others = resources
        .iter()
        .filter(|name| key_id(name).is_none() && name.parse::<KeyId>().is_err())
        .map(|name| short_name(name))
        .filter(|name| key_id(name).is_none());
    distinct(others.chain(keys.filter(is_own_key).map(str::to_owned)))
}

/// Replaces the ARN of each key by its aliases, if it has any.
pub(crate) fn with_aliases(core: &Core, names: &[String]) -> Vec<String> {
    distinct(names.iter().flat_map(|name| {
        // The ARN still identifies the key, so a failure costs only comfort.
        let aliases = aliases(core, name).filter(|aliases| !aliases.is_empty());
        aliases.unwrap_or_else(|| vec![name.clone()])
    }))
}

fn aliases(core: &Core, arn: &str) -> Option<Vec<String>> {
    key_id(arn)?;
    let parts = ArnParts::parse(arn).ok()?;
    let (account, region) = (parts.account.parse().ok()?, parts.region.parse().ok()?);
    let key = resolve_key(core, account, &region, arn).ok()??;
    let page = core
        .records
        .list_key_aliases(&key.name, None, ALIASES_MAX)
        .ok()?;
    Some(page.records.into_iter().map(|alias| alias.name).collect())
}

fn short_name(name: &str) -> String {
    if let Some(secret) = SecretName::of_arn(name) {
        return secret.name;
    }
    let Ok(parts) = ArnParts::parse(name) else {
        return name.to_owned();
    };
    let parameter = parts
        .resource
        .strip_prefix("parameter")
        .filter(|_| parts.service == "ssm");
    parameter.unwrap_or(parts.resource).to_owned()
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut known = Vec::new();
    for name in names {
        if !known.contains(&name) {
            known.push(name);
        }
    }
    known
}
