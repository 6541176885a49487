//! The condition keys of object requests (Service Authorization Reference, "Condition keys for
//! Amazon S3"). A key has a value only if the operation acts on that value. Keys that describe the
//! connection and the signature are in `authentication`.

use std::borrow::Cow;

use strongroom_aws::s3::Operation;
use strongroom_aws::s3::admission::Details;
use strongroom_aws::s3::input::Tagging;
use strongroom_core::access::authorize::Keys;

use super::object_encryption::ALGORITHM;
use super::object_request::ObjectRequest;
use super::permissions::Permission;

/// Keys that are named after their header. Requests with grants or Object Lock are rejected.
const HEADER_KEYS: &[&str] = &[
    "s3:if-none-match",
    "s3:x-amz-acl",
    "s3:x-amz-metadata-directive",
    "s3:x-amz-object-annotation-directive",
    "s3:x-amz-server-side-encryption-customer-algorithm",
    "s3:x-amz-storage-class",
    "s3:x-amz-website-redirect-location",
];

/// Fills in all keys except `s3:x-amz-copy-source`, which has several spellings.
pub(super) fn fill<'r>(
    request: &'r ObjectRequest<'r>,
    permission: &Permission<'r>,
    keys: &mut Keys<'r>,
) {
    let operation = request.parsed.route.operation;
    keys.maybe("s3:versionid", permission.version);
    keys.maybe("s3:if-match", permission.if_match);
    keys.maybe("s3:prefix", permission.prefix);
    for key in HEADER_KEYS {
        keys.maybe(key, request.policy_header(key.trim_start_matches("s3:")));
    }
    if permission.action == "s3:PutObject" {
        keys.truth(
            "s3:objectcreationoperation",
            Some(operation.creates_object()),
        );
    }
    if matches!(
        operation,
        Operation::ListObjects
            | Operation::ListObjectsV2
            | Operation::ListObjectVersions
            | Operation::ListMultipartUploads
    ) {
        fill_listing(request, keys);
    }
    fill_encryption(request, keys);
    let pair = |(key, value): &'r (String, String)| (key.as_str(), value.as_str());
    keys.new_object_tags(request.new_tags().iter().map(pair));
    keys.object_tags(permission.existing_tags.iter().map(pair));
    let object = request.admission.object.as_ref();
    if object.is_some_and(|object| object.has_unknown_tags) {
        keys.undetermined_prefix("s3:existingobjecttag/");
        if request.parsed.input.tagging == Tagging::Copied {
            keys.undetermined_prefix("s3:requestobjecttag");
        }
    }
}

fn fill_listing<'r>(request: &'r ObjectRequest<'r>, keys: &mut Keys<'r>) {
    let parameters = &request.parsed.parameters;
    keys.maybe("s3:prefix", parameters.get("prefix"));
    keys.maybe("s3:delimiter", parameters.get("delimiter"));
    let max = parameters
        .get("max-keys")
        .and_then(|text| text.parse::<i32>().ok());
    keys.maybe("s3:max-keys", max.map(|max| max.to_string()));
}

fn fill_encryption<'r>(request: &'r ObjectRequest<'r>, keys: &mut Keys<'r>) {
    let algorithm = match &request.admission.details {
        Details::KeyChange { .. } => Some(Cow::from("aws:kms")),
        _ => request.policy_header(ALGORITHM),
    };
    keys.maybe("s3:x-amz-server-side-encryption", algorithm);
    // Policies compare the key's ARN, however the request names it.
    keys.maybe(
        "s3:x-amz-server-side-encryption-aws-kms-key-id",
        request.kms_key.as_deref(),
    );
}
