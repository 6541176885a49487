//! Reads the elements of a policy document.

use serde_json::Value;

pub(super) fn statements(policy: &Value) -> &[Value] {
    policy.get("Statement").map_or(&[], as_list)
}

/// Returns the operator, the key and the values of each test.
pub(super) fn conditions(statement: &Value) -> impl Iterator<Item = (&String, &String, &Value)> {
    let operators = statement.get("Condition").and_then(Value::as_object);
    operators
        .into_iter()
        .flatten()
        .flat_map(|(operator, tests)| {
            let tests = tests.as_object().into_iter().flatten();
            tests.map(move |(key, values)| (operator, key, values))
        })
}

/// Returns the texts in a member that is a text, a list of them, or an object with such members.
pub(super) fn texts<'v>(object: &'v Value, name: &str) -> impl Iterator<Item = &'v str> + use<'v> {
    let values = match object.get(name) {
        Some(Value::Object(members)) => Vec::from_iter(members.values()),
        member => Vec::from_iter(member),
    };
    values
        .into_iter()
        .flat_map(as_list)
        .filter_map(Value::as_str)
}

/// The policy language allows a single value in place of a list.
pub(super) fn as_list(value: &Value) -> &[Value] {
    value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
}
