//! Which parameters and headers each operation takes. A request is never mistaken for the same
//! request without its subresource, its precondition or its copy source.
//!
//! `conformance/s3/test_every_input.py` checks these tables against botocore's model.

use super::operation::{Level, Operation, Route};
use super::{Code, Error, Parameters};

/// Parameters without a value that select an operation, whether or not it is supported.
const SUBRESOURCES: &[&str] = &[
    "abac",
    "accelerate",
    "acl",
    "analytics",
    "annotation",
    "attributes",
    "cors",
    "default-storage-class",
    "delete",
    "encryption",
    "intelligent-tiering",
    "inventory",
    "legal-hold",
    "lifecycle",
    "location",
    "logging",
    "metadataAnnotationTable",
    "metadataConfiguration",
    "metadataInventoryTable",
    "metadataJournalTable",
    "metadataTable",
    "metrics",
    "notification",
    "object-lock",
    "ownershipControls",
    "part",
    "policy",
    "policyStatus",
    "publicAccessBlock",
    "renameObject",
    "replication",
    "requestPayment",
    "restore",
    "retention",
    "select",
    "session",
    "tagging",
    "torrent",
    "uploads",
    "versioning",
    "versions",
    "website",
];
/// Names that applications add to URLs to defeat caches, besides any that contain "cache".
const CACHE_BUSTERS: &[&str] = &[
    "bust",
    "cb",
    "nonce",
    "r",
    "rand",
    "random",
    "rnd",
    "t",
    "time",
    "timestamp",
    "ts",
    "v",
];
/// Parameters whose value selects the target of an operation.
const SELECTORS: &[&str] = &[
    "annotationName",
    "list-type",
    "max-directory-buckets",
    "partNumber",
    "select-type",
    "uploadId",
    "versionId",
];

/// How an operation treats a header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Treatment {
    /// Authorization and execution both see it.
    Visible,
    /// It belongs to other operations and has no effect, so it must not satisfy a policy either.
    Hidden,
    /// Ignoring it would change the meaning of the request.
    Refused,
}

/// Rejects parameters that select a different operation or target than `route`.
pub(super) fn check_parameters(route: &Route, parameters: &Parameters) -> Result<(), Error> {
    let operation = route.operation.name();
    let mut foreign = parameters
        .all()
        .filter(|(name, _)| !takes_parameter(route, name));
    foreign.try_for_each(|(name, value)| {
        if is_subresource(route, name, value) {
            let message = format!(
                "{} with the subresource '{name}' is not supported on this resource.",
                route.method
            );
            return Err(Error::new(Code::MethodNotAllowed, message).with("Method", route.method));
        }
        // Ignoring a misspelled `tagKeys` would report the removal of tags that remain.
        let is_stray = route.operation == Operation::UntagResource
            && !name.to_ascii_lowercase().starts_with("x-");
        if is_stray || SELECTORS.iter().any(|one| one.eq_ignore_ascii_case(name)) {
            let message = format!("{operation} does not accept the parameter {name}.");
            return Err(Error::invalid_argument(message, name, value));
        }
        Ok(())
    })
}

fn takes_parameter(route: &Route, name: &str) -> bool {
    use Operation::{GetObject, HeadObject, UpdateObjectEncryption};
    route.query.contains(&name)
        || match name {
            "versionId" => {
                route.version_action.is_some() || route.operation == UpdateObjectEncryption
            }
            "partNumber" => matches!(route.operation, GetObject | HeadObject),
            "tagKeys" => route.operation == Operation::UntagResource,
            _ => false,
        }
}

/// Reads tolerate any cache buster. Writes also reject an unknown bare word: S3 gains subresources
/// every year, and ignoring one would overwrite or delete the request's target.
fn is_subresource(route: &Route, name: &str, value: &str) -> bool {
    let is_known = SUBRESOURCES.contains(&name);
    if route.is_read_only() {
        return is_known && value.is_empty();
    }
    if !value.is_empty() {
        // These two select only reads, and applications use the names for their own purposes.
        return is_known && !matches!(name, "part" | "session");
    }
    let name = name.to_ascii_lowercase();
    // One final digit may be a version; random tokens have digits elsewhere.
    let stem = name
        .strip_suffix(|character: char| character.is_ascii_digit())
        .unwrap_or(&name);
    let is_word = !stem.is_empty()
        && stem
            .bytes()
            .all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
    is_word && !name.starts_with("x-") && !name.contains("cache") && !CACHE_BUSTERS.contains(&stem)
}

/// Returns how the operation of `route` treats the header `name`, given in lower case.
pub(super) fn treatment(route: &Route, name: &str) -> Treatment {
    use Operation::{
        AbortMultipartUpload, CopyObject, CreateBucket, DeleteObject, GetObject, HeadObject,
        PutBucketAcl, PutObjectAcl, UploadPartCopy,
    };
    let operation = route.operation;
    let is_download = matches!(operation, GetObject | HeadObject);
    let is_copy = matches!(operation, CopyObject | UploadPartCopy);
    let starts_object = operation.starts_object();
    let optional = |is_member| match is_member {
        true => Treatment::Visible,
        false => Treatment::Hidden,
    };
    let binding = |is_member| match is_member || route.is_read_only() {
        true => optional(is_member),
        false => Treatment::Refused,
    };
    let Some(name) = name.strip_prefix("x-amz-") else {
        return match name {
            // Some clients repeat them on each step of an upload. Its completion evaluates them.
            "if-match" | "if-none-match" if route.action == "s3:PutObject" => Treatment::Visible,
            "if-match" | "if-none-match" => binding(is_download || operation == DeleteObject),
            "if-unmodified-since" => binding(is_download),
            _ => Treatment::Visible,
        };
    };
    match name {
        "if-match-size" | "if-match-last-modified-time" => binding(operation == DeleteObject),
        "if-match-initiated-time" => binding(operation == AbortMultipartUpload),
        _ if name.starts_with("if-") => binding(false),
        "copy-source-range" => binding(operation == UploadPartCopy),
        // Multipart copies repeat the source's headers when they create and complete the upload.
        _ if name.starts_with("copy-source") && route.method == "POST" => Treatment::Hidden,
        _ if name.starts_with("copy-source-server-side-encryption-") => optional(is_copy),
        _ if name.starts_with("copy-source") => binding(is_copy),
        "write-offset-bytes" => binding(false),
        _ if name.starts_with("object-lock-") || name.starts_with("rename-source") => {
            binding(false)
        }
        "metadata-directive" | "tagging-directive" | "object-annotation-directive" => {
            optional(operation == CopyObject)
        }
        "tagging" | "storage-class" | "website-redirect-location" => optional(starts_object),
        _ if name == "acl" || name.starts_with("grant-") => optional(
            starts_object || matches!(operation, CreateBucket | PutBucketAcl | PutObjectAcl),
        ),
        _ if name.starts_with("server-side-encryption-customer-") => {
            optional(route.level == Level::Object || starts_object)
        }
        _ if name.starts_with("server-side-encryption") => optional(starts_object),
        _ => Treatment::Visible,
    }
}
