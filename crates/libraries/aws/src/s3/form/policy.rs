//! The signed policy that restricts a browser upload (S3 API Reference, "POST Policy").

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::Value;

use crate::s3::{Code, Error};
use crate::time::parse_iso8601;

/// The fields that need no condition.
const EXEMPT: &[&str] = &["awsaccesskeyid", "policy", "signature", "x-amz-signature"];

#[derive(Clone, Debug)]
pub(super) struct Policy {
    /// In seconds since the epoch.
    expires: i64,
    conditions: Vec<Condition>,
    size_min: u64,
    size_max: u64,
}

#[derive(Clone, Debug)]
struct Condition {
    operator: Operator,
    /// In lower case.
    field: String,
    value: String,
}

#[derive(Clone, Copy, Debug)]
enum Operator {
    Equals,
    StartsWith,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    expiration: String,
    conditions: Vec<Value>,
}

impl Policy {
    /// Parses the base64 text of a policy. Fails with InvalidPolicyDocument.
    pub(super) fn parse(encoded: &str) -> Result<Self, Error> {
        let json = STANDARD.decode(encoded).ok();
        let json = json.and_then(|json| String::from_utf8(json).ok());
        let json = json.ok_or_else(|| invalid("it must be UTF-8 JSON in base64."))?;
        let document: Document = serde_json::from_str(&standard_json(&json))
            .map_err(|error| invalid(&format!("{error}.")))?;
        let expires =
            parse_iso8601(&document.expiration).filter(|_| document.expiration.contains('T'));
        let expires = expires.ok_or_else(|| invalid("'expiration' must be an ISO 8601 time."))?;
        let mut policy = Self {
            expires: expires.seconds(),
            conditions: Vec::new(),
            size_min: 0,
            size_max: u64::MAX,
        };
        for (index, condition) in document.conditions.iter().enumerate() {
            policy.add(condition).ok_or_else(|| {
                invalid(&format!(
                    "conditions[{index}] must be an exact match, starts-with or content-length-range."
                ))
            })?;
        }
        Ok(policy)
    }

    pub(super) fn sizes(&self) -> RangeInclusive<u64> {
        self.size_min..=self.size_max
    }

    /// Checks that every condition holds and that every field has a condition.
    pub(super) fn check(&self, fields: &BTreeMap<String, String>, now: i64) -> Result<(), Error> {
        if now > self.expires {
            return Err(denied("Policy expired."));
        }
        // The value stays out of the message: it may be a session token or a customer's key.
        if let Some(failed) = self.conditions.iter().find(|it| !it.holds(fields)) {
            return Err(denied(&format!(
                "Policy Condition failed: ${}",
                failed.field
            )));
        }
        let covered = self.conditions.iter().map(|it| it.field.as_str());
        let covered: BTreeSet<&str> = covered.chain(EXEMPT.iter().copied()).collect();
        match fields.keys().find(|name| !covered.contains(name.as_str())) {
            Some(name) => Err(denied(&format!("Extra input fields: {name}"))),
            None => Ok(()),
        }
    }

    /// Returns `None` if `condition` is malformed.
    fn add(&mut self, condition: &Value) -> Option<()> {
        if let Some(pairs) = condition.as_object().filter(|pairs| !pairs.is_empty()) {
            let mut pairs = pairs.iter();
            return pairs
                .try_for_each(|(field, value)| self.add_match(Operator::Equals, field, value));
        }
        let [operator, first, second] = condition.as_array()?.as_slice() else {
            return None;
        };
        let operator = match operator.as_str()?.to_ascii_lowercase().as_str() {
            "eq" => Operator::Equals,
            "starts-with" => Operator::StartsWith,
            "content-length-range" => {
                let size = |it: &Value| it.as_u64().or_else(|| it.as_str()?.parse().ok());
                self.size_min = self.size_min.max(size(first)?);
                self.size_max = self.size_max.min(size(second)?);
                return Some(());
            }
            _ => return None,
        };
        self.add_match(operator, first.as_str()?.strip_prefix('$')?, second)
    }

    fn add_match(&mut self, operator: Operator, field: &str, value: &Value) -> Option<()> {
        let value = match value {
            Value::String(text) => text.clone(),
            Value::Number(_) | Value::Bool(_) => value.to_string(),
            Value::Null | Value::Array(_) | Value::Object(_) => return None,
        };
        let field = field.to_ascii_lowercase();
        self.conditions.push(Condition {
            operator,
            field,
            value,
        });
        Some(())
    }
}

impl Condition {
    fn holds(&self, fields: &BTreeMap<String, String>) -> bool {
        let sent = fields.get(&self.field).map_or("", String::as_str);
        match self.operator {
            Operator::Equals => sent == self.value,
            // Browsers use the last type of a list, so `image/png,text/html` is not an image.
            Operator::StartsWith if self.field == "content-type" => sent
                .split(',')
                .all(|one| one.trim_start().starts_with(&self.value)),
            Operator::StartsWith => sent.starts_with(&self.value),
        }
    }
}

/// Rewrites the two escapes that policies add to JSON.
fn standard_json(policy: &str) -> String {
    let rewrite = |part: &str| part.replace(r"\$", "$").replace(r"\v", r"\u000b");
    policy
        .split(r"\\")
        .map(rewrite)
        .collect::<Vec<_>>()
        .join(r"\\")
}

fn invalid(reason: &str) -> Error {
    Error::new(
        Code::InvalidPolicyDocument,
        format!("Invalid Policy: {reason}"),
    )
}

fn denied(reason: &str) -> Error {
    Error::new(
        Code::AccessDenied,
        format!("Invalid according to Policy: {reason}"),
    )
}
