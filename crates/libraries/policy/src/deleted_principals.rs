//! Removes deleted principals from a policy that an API has returned, so that the policy can be
//! stored again.

use serde_json::Value;

use crate::Principal;

/// Removes the deleted users and roles, which an API shows by their unique IDs instead of ARNs.
/// They match no caller, and a policy that names one cannot be stored again.
pub fn without_deleted_principals(mut policy: Value) -> Value {
    match policy.get_mut("Statement") {
        Some(Value::Array(statements)) => statements.retain_mut(keeps_a_principal),
        Some(statement) => {
            let is_kept = keeps_a_principal(statement);
            if !is_kept {
                *statement = Value::Array(Vec::new());
            }
        }
        None => {}
    }
    policy
}

/// Removes the deleted principals from a statement, and returns whether it still applies to anybody.
fn keeps_a_principal(statement: &mut Value) -> bool {
    if loses_all_principals(statement, "NotPrincipal")
        && let Some(members) = statement.as_object_mut()
    {
        members.remove("NotPrincipal");
        members.insert("Principal".to_owned(), "*".into());
    }
    !loses_all_principals(statement, "Principal")
}

/// Removes the deleted principals from one element, and returns whether it is then empty.
fn loses_all_principals(statement: &mut Value, element: &str) -> bool {
    let Some(Value::Object(principals)) = statement.get_mut(element) else {
        return false;
    };
    let mut names = match principals.remove("AWS") {
        Some(Value::Array(names)) => names,
        name => Vec::from_iter(name),
    };
    names.retain(|name| {
        let principal = name.as_str().and_then(|name| Principal::parse("AWS", name));
        !matches!(principal, Some(Principal::UniqueId(_)))
    });
    match names.as_slice() {
        [] => None,
        [name] => principals.insert("AWS".to_owned(), name.clone()),
        _ => principals.insert("AWS".to_owned(), names.into()),
    };
    principals.is_empty()
}
