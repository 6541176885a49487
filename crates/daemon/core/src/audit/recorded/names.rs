//! The names of members in CloudTrail records: the API's names with a lower-case first letter or,
//! for S3, the names that were sent in headers and documents.

use strongroom_audit::Value;
use strongroom_aws::json::{self, Json};
use strongroom_aws::s3::{SIGNING_NAME, wire};
use strongroom_aws::shape::{Member, Model};

use crate::operation::Service;

/// Members whose names in CloudTrail differ from those in the API.
const RENAMED: &[(&str, &str)] = &[("CloudHsmClusterId", "clusterId")];
/// The depth of a policy: document, statement list, statement, condition block, operator and value
/// list.
const POLICY_DEPTH_MAX: usize = 6;
/// A policy with more values than this is recorded as its text, which always fits into a record.
const POLICY_VALUES_MAX: usize = 512;

/// A naming convention for members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Names {
    /// The API's name with a lower-case first letter.
    LowerCamelCase,
    /// The name as it is sent in an HTTP header, a query parameter or an XML document.
    AsSent,
}

impl Names {
    /// Returns the convention for requests to `service`.
    pub(super) fn of(service: &Service) -> Self {
        match service.name {
            SIGNING_NAME => Self::AsSent,
            _ => Self::LowerCamelCase,
        }
    }

    /// Returns the recorded form of a list of the shape `model`. In XML a list of one item looks
    /// like a single element, so S3 records that item without a list.
    pub(super) fn list(self, model: &Model, items: Vec<Value>) -> Value {
        if self == Self::LowerCamelCase {
            return Value::List(items);
        }
        let items = match <[Value; 1]>::try_from(items) {
            Ok([only]) => only,
            Err(items) => Value::List(items),
        };
        match wire::item_name(model.name) {
            Some(name) => Value::Object(vec![(name.to_owned(), items)]),
            None => items,
        }
    }

    /// Returns the recorded name and value of `member`, in a structure of the shape `model`.
    pub(super) fn member(self, model: &Model, member: &Member, value: Value) -> (String, Value) {
        match (self, member.name) {
            (Self::LowerCamelCase, name) => (lower_camel_case(name), value),
            (Self::AsSent, "Bucket") => ("bucketName".to_owned(), value),
            (Self::AsSent, "Policy") => ("bucketPolicy".to_owned(), policy(value)),
            (Self::AsSent, name) => (wire::name_as_sent(model.name, name).to_owned(), value),
        }
    }
}

fn lower_camel_case(member: &str) -> String {
    if let Some((_, renamed)) = RENAMED.iter().find(|(known, _)| *known == member) {
        return (*renamed).to_owned();
    }
    let mut name = member.to_owned();
    if let Some(first) = name.get_mut(..1) {
        first.make_ascii_lowercase();
    }
    name
}

/// Returns a policy as structured JSON, or as its text if it is invalid or too large.
fn policy(text: Value) -> Value {
    let json = text.as_text().and_then(|text| {
        let json = json::parse(text.as_bytes()).ok()?;
        to_recorded_value(&json, POLICY_DEPTH_MAX, &mut { POLICY_VALUES_MAX })
    });
    json.unwrap_or(text)
}

fn to_recorded_value(json: &Json<'_>, depth: usize, left: &mut usize) -> Option<Value> {
    *left = left.checked_sub(1)?;
    match json {
        Json::Null => None,
        Json::Bool(value) => Some(Value::Bool(*value)),
        Json::Number(text) => {
            let number = text.parse().map(Value::Integer);
            Some(number.unwrap_or_else(|_| text.as_ref().into()))
        }
        Json::String(text) => Some(text.as_ref().into()),
        Json::Array(items) => {
            let depth = depth.checked_sub(1)?;
            let items = items
                .iter()
                .map(|item| to_recorded_value(item, depth, left));
            items.collect::<Option<_>>().map(Value::List)
        }
        Json::Object(members) => {
            let depth = depth.checked_sub(1)?;
            let members = members.iter().map(|(name, value)| {
                Some((name.to_string(), to_recorded_value(value, depth, left)?))
            });
            members.collect::<Option<_>>().map(Value::Object)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strongroom_audit::Value;

    use super::policy;

    /// Returns the recorded form of the policy `text`, as JSON.
    fn recorded(text: &str) -> serde_json::Value {
        serde_json::to_value(policy(text.into())).unwrap()
    }

    #[test]
    fn policies_are_recorded_as_what_they_say() {
        let small = json!({"Statement": [{"Effect": "Deny", "Condition": {"NumericLessThan": {"s3:max-keys": [10, 1.5]}}}]});
        let mut told = small.clone();
        told["Statement"][0]["Condition"]["NumericLessThan"]["s3:max-keys"][1] = "1.5".into();
        assert_eq!(recorded(&small.to_string()), told);
        // A policy that is too large, too deep or invalid is still recorded, as its text.
        let many = json!({"Statement": vec![1; 511]}).to_string();
        let deep = json!({"a": {"a": {"a": {"a": {"a": {"a": {}}}}}}}).to_string();
        for text in [many.as_str(), &deep, "{", "[null]"] {
            assert_eq!(policy(text.into()), Value::from(text));
        }
    }
}
