//! Authorizes access to S3 buckets. In the owner's account, either an identity policy or the bucket
//! policy suffices. Other accounts need both.

use std::sync::Arc;

use strongroom_aws::s3::Code;
use strongroom_aws::text::Where;

use super::decision::Denied;
use super::{Requester, Resource, ResourceRef, TargetCheck, Verdict};
use crate::failure::{Failure, refuse_with};
use crate::identity::Identity;
use crate::storage::buckets::{Bucket, bucket_arn};

impl TargetCheck<'_, '_> {
    /// Looks up and authorizes a bucket. Errors: NoSuchBucket, which any caller may learn, and
    /// AccessDenied.
    pub(super) fn bucket(&self, name: &str, owner: Option<&str>) -> Result<Arc<Bucket>, Failure> {
        let bucket = self.call.core.records.bucket(name)?;
        let absent = || refuse_with(Code::NoSuchBucket, Code::NoSuchBucket.message());
        let bucket = bucket.ok_or_else(absent)?;
        let arn = bucket.arn();
        self.call.note_resource(arn.clone());
        self.call.note_bucket_owner(bucket.record.account);
        // S3 API, x-amz-expected-bucket-owner.
        if owner.is_some_and(|owner| owner != bucket.record.account.as_str()) {
            return Err(refuse_with(
                Code::AccessDenied,
                Code::AccessDenied.message(),
            ));
        }
        let resource_ref = ResourceRef::InBucket(&arn, &bucket);
        match self
            .requester
            .decide(self.action, &resource_ref, self.fill)?
        {
            Verdict::Allowed => Ok(bucket),
            Verdict::Denied(denied) => {
                self.note_denial(self.action, &resource_ref, &denied.0, self.fill);
                let requester = self.requester;
                Err(denied_in_bucket(
                    requester,
                    self.action,
                    &resource_ref,
                    &denied,
                ))
            }
        }
    }

    /// Authorizes the creation of a bucket with this name.
    pub(super) fn new_bucket(&self, name: &str) -> Result<Resource, Failure> {
        let arn = bucket_arn(&self.call.region, name);
        self.call.note_resource(arn.clone());
        self.own(&arn, Where::Resource(&quoted(&arn)))
    }
}

/// Returns the error for a denied `action` in a bucket. Only callers in the owner's account learn
/// the reason (S3 User Guide, "Troubleshoot access denied (403 Forbidden) errors").
pub fn denied_in_bucket(
    requester: &Requester<'_>,
    action: &str,
    resource_ref: &ResourceRef<'_>,
    denied: &Denied,
) -> Failure {
    let caller = &requester.caller;
    match resource_ref {
        ResourceRef::InBucket(arn, bucket)
            if bucket.record.account == caller.account
                && !matches!(caller.identity, Identity::Anonymous) =>
        {
            requester.refusal(action, Where::Resource(&quoted(arn)), denied)
        }
        _ => refuse_with(Code::AccessDenied, Code::AccessDenied.message()),
    }
}

/// Unlike other services, S3 quotes ARNs in its denials.
fn quoted(arn: &str) -> String {
    format!("\"{arn}\"")
}
