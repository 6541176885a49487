//! The fields of a browser upload (S3 API Reference, "POST Object").

mod policy;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use self::policy::Policy;
use super::{Code, Error};

/// Fields that stand for the standard header of the same name.
const HEADER_FIELDS: &[&str] = &[
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
    "if-match",
    "if-none-match",
];

/// The fields that precede the file.
#[derive(Clone, Debug)]
pub struct Form {
    /// By lower-case name. Always includes `bucket`.
    fields: BTreeMap<String, String>,
    policy: Option<Policy>,
}

impl Form {
    /// Parses the fields posted to `bucket`. Fails with InvalidArgument, InvalidPolicyDocument or
    /// AccessDenied.
    pub(super) fn parse(bucket: &str, sent: &[(String, String)]) -> Result<Self, Error> {
        let mut fields = BTreeMap::new();
        for (name, value) in sent {
            let name = name.to_ascii_lowercase();
            if name.starts_with("x-ignore-") {
                continue;
            }
            if fields.insert(name.clone(), value.clone()).is_some() {
                let message = format!("The form has more than one field named '{name}'.");
                return Err(Error::new(Code::InvalidArgument, message).with("ArgumentName", name));
            }
        }
        let named = fields.insert("bucket".to_owned(), bucket.to_owned());
        if named.is_some_and(|named| named != bucket) {
            let message = "The field 'bucket' must name the bucket that the form is posted to.";
            return Err(Error::new(Code::AccessDenied, message));
        }
        let policy = fields.get("policy").map(|policy| Policy::parse(policy));
        Ok(Self {
            policy: policy.transpose()?,
            fields,
        })
    }

    /// Returns the field with this lower-case name.
    pub fn field(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }

    /// Returns a field, or InvalidArgument if it is missing or empty.
    pub(crate) fn required(&self, name: &str) -> Result<&str, Error> {
        self.field(name)
            .filter(|value| !value.is_empty())
            .ok_or_else(|| {
                let message = format!(
                    "Bucket POST must contain a field named '{name}'. \
                 If it is specified, please check the order of the fields."
                );
                Error::invalid_argument(message, name, "")
            })
    }

    /// Checks the fields against the form's policy at `now`, in seconds since the epoch. Fails with
    /// AccessDenied.
    pub fn check_policy(&self, now: i64) -> Result<(), Error> {
        let policy = self.policy.as_ref();
        policy.map_or(Ok(()), |policy| policy.check(&self.fields, now))
    }

    /// Returns the file sizes that the policy allows.
    pub fn sizes(&self) -> RangeInclusive<u64> {
        self.policy.as_ref().map_or(0..=u64::MAX, Policy::sizes)
    }

    /// Returns the fields that stand for headers, by header name.
    pub(super) fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().filter_map(|(name, value)| {
            let name = if name == "acl" { "x-amz-acl" } else { name };
            let is_header = name.starts_with("x-amz-") || HEADER_FIELDS.contains(&name);
            is_header.then_some((name, value.as_str()))
        })
    }
}
