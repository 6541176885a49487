//! The keys, secrets and parameters that Strongroom's own API names by a type and a name, as
//! AllowAccess does. They are read from the parameters, which a denied call has too.

use strongroom_base::id::KeyId;

use super::{Event, RESOURCE_ARNS};
use crate::log::Summary;
use crate::name::Name;
use crate::record::Value;

/// The operations that change the access to a folder, and so to all that is or will be in it.
const FOLDER_OPERATIONS: [&str; 7] = [
    "AddGroupMember",
    "AddPrincipal",
    "AllowAccess",
    "ApplyIamChange",
    "RemoveGroupMember",
    "RemovePrincipal",
    "RevokeAccess",
];
/// What follows the slash at the end of a folder's name.
const WILDCARD: &str = "*";

impl Event<'_> {
    /// Tests the name of each asset in the request.
    pub(super) fn has_asset(&self, test: &dyn Fn(Name<'_>) -> bool) -> bool {
        let record = self.record;
        let is_named = |name: Name<'_>| {
            let mut name = name;
            if name.account.is_empty() {
                (name.region, name.account) = (record.region.as_str(), record.account.as_str());
            }
            test(name)
        };
        let parameters = record.parameters.as_ref();
        record.service == "strongroom" && parameters.is_some_and(|all| has_name(all, &is_named))
    }

    /// Returns whether it changes the access to a folder that contains the resource `wanted`.
    pub(super) fn changes_folder_of(&self, wanted: &str) -> bool {
        if !FOLDER_OPERATIONS.contains(&self.record.operation.as_str()) {
            return false;
        }
        let arns = match self
            .record
            .additional
            .as_ref()
            .and_then(|all| all.get(RESOURCE_ARNS))
        {
            Some(Value::List(arns)) => arns.as_slice(),
            _ => &[],
        };
        let mut listed = arns.iter().filter_map(|arn| Name::of_arn(arn.as_text()?));
        listed.any(|folder| contains(folder, wanted))
            || self.has_asset(&|folder| contains(folder, wanted))
    }
}

/// Returns false only if no summarized record [changes a folder](Event::changes_folder_of) of `wanted`.
pub(super) fn may_change_folder_of(summary: &Summary, wanted: &str) -> bool {
    folder_mark(wanted).is_some_and(|mark| summary.may_name(mark))
        && FOLDER_OPERATIONS.iter().any(|name| summary.may_name(name))
}

/// Returns a form of the name of every folder, if a folder can contain the resource `wanted`.
pub(super) fn folder_mark<'m>(wanted: &str) -> Option<&'m str> {
    Name::of(wanted).id.contains('/').then_some(WILDCARD)
}

fn has_name<'v>(value: &'v Value, test: &dyn Fn(Name<'v>) -> bool) -> bool {
    match value {
        Value::List(items) => items.iter().any(|item| has_name(item, test)),
        Value::Object(members) => {
            name_of(value).is_some_and(test) || members.iter().any(|(_, it)| has_name(it, test))
        }
        Value::Bool(_) | Value::Integer(_) | Value::Text(_) => false,
    }
}

/// Reads a reference as the API does: an alias may lack its prefix, and a parameter its first slash.
fn name_of(reference: &Value) -> Option<Name<'_>> {
    let text = reference.get("name").or_else(|| reference.get("resource"));
    let text = text?.as_text()?;
    let (kind, id) = match reference.get("type")?.as_text()? {
        "key" if text.parse::<KeyId>().is_ok() => ("key", text),
        "key" => ("alias", text.strip_prefix("alias/").unwrap_or(text)),
        "parameter" => ("parameter", text.strip_prefix('/').unwrap_or(text)),
        "secret" => ("secret", text),
        _ => return None,
    };
    Some(Name::of_arn(text).unwrap_or_else(|| Name::of_kind(kind, id)))
}

fn contains(folder: Name<'_>, wanted: &str) -> bool {
    let stem = folder.id.strip_suffix(WILDCARD);
    let Some(stem) = stem.filter(|stem| stem.ends_with('/')) else {
        return false;
    };
    let is_inside = |path: &str| path.starts_with(stem);
    let scope = (folder.kind, folder.region, folder.account);
    match (Name::of_arn(wanted), folder.kind) {
        (_, "alias" | "key") => false,
        (Some(arn), _) => (arn.kind, arn.region, arn.account) == scope && is_inside(arn.id),
        (None, kind) => {
            let prefixes: &[&str] = match kind {
                "parameter" => &["", "/", "parameter/"],
                _ => &["", "secret:"],
            };
            let mut paths = prefixes
                .iter()
                .filter_map(|prefix| wanted.strip_prefix(prefix));
            paths.any(is_inside)
        }
    }
}
