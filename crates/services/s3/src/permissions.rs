//! The permissions that an object request needs (S3 User Guide, "Required permissions for Amazon
//! S3 API operations").

use std::borrow::Cow;

use strongroom_aws::s3::Operation;
use strongroom_aws::s3::admission::Deletion;
use strongroom_aws::s3::input::{Acl, Tagging};
use strongroom_core::storage::buckets::Bucket;
use strongroom_core::storage::records::VersioningRecord;

use super::object_request::ObjectRequest;

/// An action on a resource, with the condition values that belong to that resource.
#[derive(Clone)]
pub(super) struct Permission<'r> {
    pub action: &'static str,
    /// A further action that no policy may deny, although none needs to allow it.
    pub not_denied: Option<&'static str>,
    pub arn: Cow<'r, str>,
    pub bucket: &'r Bucket,
    pub version: Option<&'r str>,
    pub existing_tags: &'r [(String, String)],
    pub if_match: Option<&'r str>,
    /// The value of `s3:prefix`, for a listing that the request only implies.
    pub prefix: Option<&'r str>,
}

impl<'r> Permission<'r> {
    fn new(action: &'static str, bucket: &'r Bucket, arn: Cow<'r, str>) -> Self {
        Self {
            action,
            not_denied: None,
            arn,
            bucket,
            version: None,
            existing_tags: &[],
            if_match: None,
            prefix: None,
        }
    }

    pub(super) fn with(&self, action: &'static str) -> Self {
        Self {
            action,
            not_denied: None,
            ..self.clone()
        }
    }

    fn with_either(&self, current: &'static str, versioned: &'static str) -> Self {
        if self.version.is_none() {
            return self.with(current);
        }
        // In a bucket without versions, `versionId=null` must not evade a Deny of the plain action.
        let is_unversioned = matches!(self.bucket.record.versioning, VersioningRecord::Never);
        Self {
            not_denied: is_unversioned.then_some(current),
            ..self.with(versioned)
        }
    }

    fn read_tags(&self) -> Self {
        self.with_either("s3:GetObjectTagging", "s3:GetObjectVersionTagging")
    }
}

/// Returns the permissions for the whole request. DeleteObjects has none; see [`of_deletion`].
pub(super) fn of_request<'r>(request: &'r ObjectRequest<'r>) -> Vec<Permission<'r>> {
    let (operation, input) = (request.parsed.route.operation, &request.parsed.input);
    let target = target(request);
    let mut all = match operation {
        Operation::DeleteObjects => return Vec::new(),
        Operation::DeleteObject => return to_delete(&target),
        _ => vec![target.clone()],
    };
    if operation == Operation::GetObjectAttributes {
        all.push(target.with_either("s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"));
    }
    // S3 User Guide, "Conditional writes": the outcome reveals the object's ETag.
    if (operation.starts_object() || operation.creates_object()) && target.if_match.is_some() {
        all.push(target.with("s3:GetObject"));
    }
    if operation.starts_object() && !request.new_tags().is_empty() {
        all.push(target.with("s3:PutObjectTagging"));
    }
    if operation.starts_object() && input.acl != Acl::Absent {
        all.push(target.with("s3:PutObjectAcl"));
    }
    if let Some((bucket, source)) = request.copy_source() {
        let arn = format!("{}/{}", bucket.arn(), source.key);
        let source = Permission {
            version: source.version.as_deref(),
            existing_tags: request.existing_tags(),
            ..Permission::new("s3:GetObject", bucket, arn.into())
        };
        // Checked before the permissions for tags, whose denial reveals that the source has tags.
        all.insert(1, source.with_either("s3:GetObject", "s3:GetObjectVersion"));
        if input.tagging == Tagging::Copied && !source.existing_tags.is_empty() {
            all.push(source.read_tags());
        }
    }
    all
}

/// Returns the permissions for one object of DeleteObjects.
pub(super) fn of_deletion<'r>(bucket: &'r Bucket, object: &'r Deletion) -> Vec<Permission<'r>> {
    let arn = format!("{}/{}", bucket.arn(), object.key);
    to_delete(&Permission {
        version: object.version.as_deref(),
        if_match: object.etag.as_deref(),
        ..Permission::new("s3:DeleteObject", bucket, arn.into())
    })
}

/// Returns the permission to learn that the object is missing, if the request found none. It is that
/// of a listing with the key as its prefix, which would reveal the same.
pub(super) fn to_learn_absence<'r>(request: &'r ObjectRequest<'r>) -> Option<Permission<'r>> {
    let route = request.parsed.route;
    let needs_object = match route.operation {
        Operation::CopyObject | Operation::UploadPartCopy | Operation::UpdateObjectEncryption => {
            true
        }
        Operation::DeleteObject => false,
        _ => route.version_action.is_some(),
    };
    let (bucket, prefix) = match request.copy_source() {
        Some((bucket, source)) => (bucket, Some(source.key.as_str())),
        None => (request.bucket, request.parsed.address.key.as_deref()),
    };
    (needs_object && request.admission.object.is_none()).then(|| Permission {
        prefix,
        ..Permission::new("s3:ListBucket", bucket, bucket.arn().into())
    })
}

/// Returns the permission to receive `x-amz-tagging-count`, if the response would have it.
pub(super) fn to_count_tags<'r>(request: &'r ObjectRequest<'r>) -> Option<Permission<'r>> {
    let operation = request.parsed.route.operation;
    let is_download = matches!(operation, Operation::GetObject | Operation::HeadObject);
    (is_download && !request.existing_tags().is_empty()).then(|| target(request).read_tags())
}

fn target<'r>(request: &'r ObjectRequest<'r>) -> Permission<'r> {
    let (route, input) = (request.parsed.route, &request.parsed.input);
    let version = input.version.as_deref();
    let object = Permission {
        version,
        existing_tags: match input.source {
            Some(_) => &[],
            None => request.existing_tags(),
        },
        if_match: request.parsed.header("if-match"),
        ..Permission::new(route.action, request.bucket, request.arn.as_str().into())
    };
    object.with_either(route.action, route.version_action.unwrap_or(route.action))
}

fn to_delete<'r>(object: &Permission<'r>) -> Vec<Permission<'r>> {
    let mut all = vec![object.with_either("s3:DeleteObject", "s3:DeleteObjectVersion")];
    // S3 User Guide, "Conditional deletes".
    if object.if_match.is_some_and(|etag| etag != "*") {
        all.push(object.with("s3:GetObject"));
    }
    all
}
