//! The details of S3 audit records: the bucket's owner, and the fields of data events.

use strongroom_base::id::AccountId;
use strongroom_crypto::digest::sha256;

use crate::record::{Record, Value};

/// The CloudTrail resource type of S3 objects.
pub const S3_OBJECT: &str = "AWS::S3::Object";

const BUCKET_OWNER: &str = "bucketOwner";
const REQUEST_ID: &str = "requestID";
const TRAILS: &str = "trails";

/// The fields that only data events have, stored in [`Record::details`].
#[derive(Clone, Debug)]
pub struct DataDetails<'r> {
    /// The account that owns the bucket. S3 ARNs do not contain it.
    pub bucket_owner: AccountId,
    /// The `x-amz-request-id`, which is not a UUID.
    pub request_id: &'r str,
    /// The [`trail_id`] of each trail that selected the event when it occurred. Changing a trail's
    /// selectors afterwards does not affect its delivery.
    pub trails: &'r [Value],
}

impl<'r> DataDetails<'r> {
    /// Returns `None` for a management event.
    pub(super) fn of(record: &'r Record) -> Option<Self> {
        let details = record.details.as_ref().filter(|_| record.service == "s3")?;
        let Value::List(trails) = details.get(TRAILS)? else {
            return None;
        };
        Some(Self {
            bucket_owner: bucket_owner(record)?,
            request_id: details.get(REQUEST_ID)?.as_text()?,
            trails,
        })
    }

    /// Returns the value for [`Record::details`].
    pub fn to_value(&self) -> Value {
        Value::Object(vec![
            (BUCKET_OWNER.to_owned(), self.bucket_owner.as_str().into()),
            (REQUEST_ID.to_owned(), self.request_id.into()),
            (TRAILS.to_owned(), Value::List(self.trails.to_vec())),
        ])
    }
}

/// Returns [`Record::details`] for a management call on a bucket of another account.
pub fn foreign_bucket_details(owner: AccountId) -> Value {
    Value::texts([(BUCKET_OWNER, owner.as_str())])
}

/// Returns the bucket's owner if `record` names one.
pub(super) fn bucket_owner(record: &Record) -> Option<AccountId> {
    let details = record.details.as_ref().filter(|_| record.service == "s3")?;
    details.get(BUCKET_OWNER)?.as_text()?.parse().ok()
}

/// Returns a short identifier for a trail. It only has to distinguish the trails of one account.
pub fn trail_id(arn: &str) -> Value {
    let hash = sha256(&[arn.as_bytes()]);
    let prefix = hash.first_chunk().copied().unwrap_or_default();
    Value::Integer(i64::from_be_bytes(prefix))
}
