//! Evaluates the policies for an object request. Any error is a denial.

use std::borrow::Cow;

use strongroom_aws::s3::Source as CopySource;
use strongroom_aws::s3::admission::Details;
use strongroom_base::percent::encode;
use strongroom_core::access::authorize::{
    Denied, Requester, ResourceRef, Verdict, denied_in_bucket,
};
use strongroom_core::failure::Failure;
use strongroom_core::identity::policies_of;
use strongroom_policy::Denial;

use super::condition_keys;
use super::object_request::ObjectRequest;
use super::permissions::{self, Permission};

/// The limits within which a request is allowed.
pub(super) struct Allowed {
    /// The indexes of the objects of DeleteObjects that the caller may not delete.
    pub refused: Vec<usize>,
    pub may_list: bool,
    pub may_count_tags: bool,
}

struct Evaluation<'r> {
    request: &'r ObjectRequest<'r>,
    requester: Requester<'r>,
}

/// Authorizes a request against the current policies. Fails with AccessDenied.
pub(super) fn decide(request: &ObjectRequest<'_>) -> Result<Allowed, Failure> {
    let evaluation = Evaluation::new(request)?;
    for permission in permissions::of_request(request) {
        if let Some(denial) = evaluation.denial(&permission)? {
            let resource_ref = ResourceRef::InBucket(&permission.arn, permission.bucket);
            let requester = &evaluation.requester;
            return Err(denied_in_bucket(
                requester,
                permission.action,
                &resource_ref,
                &Denied(denial),
            ));
        }
    }
    let mut refused = Vec::new();
    if let Details::Deletions { objects, .. } = &request.admission.details {
        for (index, object) in objects.iter().enumerate() {
            if !evaluation.allows(&permissions::of_deletion(request.bucket, object))? {
                refused.push(index);
            }
        }
    }
    let optional =
        |permission: Option<_>| permission.map_or(Ok(false), |it| evaluation.allows(&[it]));
    Ok(Allowed {
        refused,
        may_list: optional(permissions::to_learn_absence(request))?,
        may_count_tags: optional(permissions::to_count_tags(request))?,
    })
}

impl<'r> Evaluation<'r> {
    fn new(request: &'r ObjectRequest<'r>) -> Result<Self, Failure> {
        let records = &request.core.records;
        let caller = request.caller.now(records)?;
        let requester = Requester {
            core: request.core,
            region: &request.bucket.record.region,
            source: &request.source,
            policies: policies_of(records, &caller)?,
            caller,
            shown: &[],
            stated: None,
        };
        Ok(Self { request, requester })
    }

    fn allows(&self, permissions: &[Permission<'r>]) -> Result<bool, Failure> {
        for permission in permissions {
            if self.denial(permission)?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn denial(&self, permission: &Permission<'r>) -> Result<Option<Denial>, Failure> {
        let parsed = self.request.parsed;
        let copy_source = parsed.header_text("x-amz-copy-source");
        if let Some(action) = permission.not_denied {
            let denial = self.evaluate(&permission.with(action), copy_source.clone())?;
            if matches!(denial, Some(Denial::Explicit(_) | Denial::Undetermined)) {
                return Ok(denial);
            }
        }
        let denial = self.evaluate(permission, copy_source)?;
        match (denial, &parsed.input.source) {
            (None, Some(source)) => self.denial_of_source(permission, source),
            _ => Ok(denial),
        }
    }

    /// Finds a Deny that names a copy's source in another spelling than the client chose. A Deny
    /// that also applies to an empty source is an allowlist, which the client's spelling passed.
    fn denial_of_source(
        &self,
        permission: &Permission<'r>,
        source: &CopySource,
    ) -> Result<Option<Denial>, Failure> {
        let allowlist = self.evaluate(permission, Some("".into()))?;
        for spelling in spellings(source) {
            let denial = self.evaluate(permission, Some(spelling.into()))?;
            if matches!(denial, Some(Denial::Explicit(_))) && denial != allowlist {
                return Ok(denial);
            }
        }
        Ok(None)
    }

    fn evaluate(
        &self,
        permission: &Permission<'r>,
        copy_source: Option<Cow<'r, str>>,
    ) -> Result<Option<Denial>, Failure> {
        let resource_ref = ResourceRef::InBucket(&permission.arn, permission.bucket);
        let verdict = self
            .requester
            .decide(permission.action, &resource_ref, &|keys| {
                condition_keys::fill(self.request, permission, keys);
                keys.maybe("s3:x-amz-copy-source", copy_source.clone());
            })?;
        Ok(match verdict {
            Verdict::Allowed => None,
            Verdict::Denied(Denied(denial)) => Some(denial),
        })
    }
}

/// Returns the ways in which a policy may spell a copy's source.
fn spellings(source: &CopySource) -> [String; 4] {
    let plain = format!("{}/{}", source.bucket, source.key);
    let mut encoded = String::new();
    encode(plain.as_bytes(), &mut encoded);
    let encoded = encoded.replace("%2F", "/");
    [format!("/{plain}"), plain, format!("/{encoded}"), encoded]
}
