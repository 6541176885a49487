//! Rewrites a policy that names a key, so that it treats the key's successor in the same way.
//!
//! An element or condition lists values, and a key is selected if it matches any of them. That is
//! also true of negated forms such as NotResource. Adding the successor beside its predecessor
//! therefore extends an Allow, a Deny and an exception alike.

use serde_json::Value;
use strongroom_policy::{matches_pattern, without_deleted_principals};

use crate::storage::key::KeyName;

/// Returns `document` with `successor` added wherever it selects `former`, or `None` if that
/// changes nothing.
pub fn extend_to_successor(
    document: &str,
    former: &KeyName,
    successor: &KeyName,
) -> Option<String> {
    // Parsing is slow, so it is skipped if possible. A policy can select one key and not another
    // only by the key's ID or by a pattern after `key/`.
    if !document.contains(former.id.as_str()) && !document.contains("key/") {
        return None;
    }
    let original: Value = serde_json::from_str(document).ok()?;
    let mut extended = original.clone();
    let statements = match extended.get_mut("Statement")? {
        Value::Array(statements) => statements.as_mut_slice(),
        statement => std::slice::from_mut(statement),
    };
    for (name, element) in statements.iter_mut().flat_map(members) {
        match name {
            "Resource" | "NotResource" => extend(element, former, successor),
            "Condition" => {
                let tests = members(element).flat_map(|(_, tests)| members(tests));
                tests.for_each(|(_, values)| extend(values, former, successor));
            }
            _ => {}
        }
    }
    (extended != original).then(|| extended.to_string())
}

/// Converts a resource policy, as its service shows it, to a form that can be stored again, by
/// removing the deleted principals. Returns `None` if that leaves no statement, in which case the
/// policy had no effect.
pub fn storable(shown: &str) -> Option<String> {
    let policy = without_deleted_principals(shown.parse().ok()?);
    let statements = policy.get("Statement")?.as_array();
    (!statements.is_some_and(Vec::is_empty)).then(|| policy.to_string())
}

fn members(object: &mut Value) -> impl Iterator<Item = (&str, &mut Value)> {
    let members = object.as_object_mut().into_iter().flatten();
    members.map(|(name, value)| (name.as_str(), value))
}

fn extend(element: &mut Value, former: &KeyName, successor: &KeyName) {
    let values = match &*element {
        Value::Array(values) => values.as_slice(),
        value => std::slice::from_ref(value),
    };
    let texts = || values.iter().filter_map(Value::as_str);
    // Replace only the key ID, to keep wildcards and policy variables in the rest of an ARN.
    let twins = texts().map(|text| text.replace(former.id.as_str(), successor.id.as_str()));
    let mut added = Vec::from_iter(twins.filter(|twin| texts().all(|text| text != twin)));
    let selects = |key: &KeyName| texts().any(|pattern| matches_pattern(pattern, &key.arn()));
    // A pattern can also select a key by a part of its ID.
    if added.is_empty() && selects(former) && !selects(successor) {
        added.push(successor.arn());
    }
    if !added.is_empty() {
        let added = added.into_iter().map(Value::from);
        *element = values.iter().cloned().chain(added).collect();
    }
}

#[cfg(test)]
mod tests;
