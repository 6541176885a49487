//! The service's side of S3: bucket operations, and the authorization of object requests. The
//! gateway stores the objects, and calls this module over its own socket.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::{self as wire, Code};
use strongroom_aws::shape::NotShape;
use strongroom_core::catalog::{Definition, Job, Schedule};
use strongroom_core::harm;
use strongroom_core::identity::forwards;
use strongroom_core::operation::{ErrorForm, Limit, Most, Place, Service};
use strongroom_core::request::json;
use strongroom_core::table;
use strongroom_core::threads::locks::LockClass;

pub mod admission;
pub mod adoption;
mod authentication;
mod bucket_operation;
mod buckets;
mod condition_keys;
mod cors;
mod counts;
mod decision;
pub mod dependents;
mod encryption;
mod errors;
pub(crate) mod events;
mod harms;
mod keys;
pub mod messages;
mod needs;
mod object_encryption;
mod object_request;
pub mod object_store;
pub(crate) mod owned_keys;
mod permissions;
mod policies;
mod settings;
mod tags;
mod unsupported_settings;

/// The operations and background work of S3.
pub static DEFINITION: Definition = Definition {
    migrate: |core| Box::pin(dependents::remember_default_keys(core)),
    prepare: |core| {
        Box::pin(async {
            if let Err(failure) = owned_keys::prepare(core).await {
                tracing::warn!(%failure, "the SSE-S3 key will be created on first use instead");
            }
        })
    },
    serve_nodes: messages::serve_nodes,
    jobs: &[
        Job::new("overdue data events", Schedule::Minute, |core| {
            Box::pin(events::write_overdue(core))
        })
        .even_on_hold(),
        Job::new("pending data events", Schedule::LocalFlush, |core| {
            Box::pin(events::flush(core))
        })
        .even_on_hold(),
    ],
    dependents: &[dependents::BUCKETS],
    needs: needs::NEEDS,
    ..Definition::new(&SERVICE, &[OPERATIONS])
};

/// The registration of S3.
pub static SERVICE: Service = Service {
    name: wire::SIGNING_NAME,
    title: "S3",
    action_prefix: "s3",
    json: None,
    query: None,
    cbor: None,
    refuse_input,
    errors: ErrorForm::PlainWith("InternalError"),
    place: Place::Regions,
    changes_rights: false,
    serves_user_sessions: true,
    shapes: wire::shapes::OPERATIONS,
    differences: DIFFERENCES,
    limits: LIMITS,
};

table! {
    "CreateBucket" json::<buckets::CreateBucket>, Bucket ["s3:CreateBucket", "s3:TagResource", "s3:PutBucketOwnershipControls"], Mutation => [];
    "DeleteBucket" json::<buckets::DeleteBucket>, Bucket ["s3:DeleteBucket"], Mutation => [harms::DELETED];
    "DeleteBucketCors" json::<cors::DeleteBucketCors>, Bucket ["s3:PutBucketCORS"], Mutation => [harm::ROUTINE_LOSS];
    "DeleteBucketEncryption" json::<encryption::DeleteBucketEncryption>, Bucket ["s3:PutEncryptionConfiguration"], Mutation => [harm::ROUTINE_REACH];
    "DeleteBucketOwnershipControls" json::<settings::DeleteBucketOwnershipControls>, Bucket ["s3:PutBucketOwnershipControls"], Mutation => [];
    "DeleteBucketPolicy" json::<policies::DeleteBucketPolicy>, Bucket ["s3:DeleteBucketPolicy"], Mutation => [harms::LOCKED, harm::ROUTINE_LOSS];
    "DeleteBucketTagging" json::<tags::DeleteBucketTagging>, Bucket ["s3:PutBucketTagging"], Mutation => [harm::ROUTINE_REACH];
    "DeletePublicAccessBlock" json::<policies::DeletePublicAccessBlock>, Bucket ["s3:PutBucketPublicAccessBlock"], Mutation => [harms::UNBLOCKED, harm::ROUTINE_REACH];
    "GetBucketAbac" json::<settings::GetBucketAbac>, Bucket ["s3:GetBucketAbac"], Read;
    "GetBucketAccelerateConfiguration" json::<unsupported_settings::EmptySetting<shapes::GetBucketAccelerateConfigurationRequest>>, Bucket ["s3:GetAccelerateConfiguration"], Read;
    "GetBucketAcl" json::<settings::GetBucketAcl>, Bucket ["s3:GetBucketAcl"], Read;
    "GetBucketCors" json::<cors::GetBucketCors>, Bucket ["s3:GetBucketCORS"], Read;
    "GetBucketEncryption" json::<encryption::GetBucketEncryption>, Bucket ["s3:GetEncryptionConfiguration"], Read;
    "GetBucketLifecycleConfiguration" json::<unsupported_settings::MissingSetting<shapes::GetBucketLifecycleConfigurationRequest>>, Bucket ["s3:GetLifecycleConfiguration"], Read;
    "GetBucketLocation" json::<buckets::GetBucketLocation>, Bucket ["s3:GetBucketLocation"], Read;
    "GetBucketLogging" json::<unsupported_settings::EmptySetting<shapes::GetBucketLoggingRequest>>, Bucket ["s3:GetBucketLogging"], Read;
    "GetBucketNotificationConfiguration" json::<unsupported_settings::EmptySetting<shapes::GetBucketNotificationConfigurationRequest>>, Bucket ["s3:GetBucketNotification"], Read;
    "GetBucketOwnershipControls" json::<settings::GetBucketOwnershipControls>, Bucket ["s3:GetBucketOwnershipControls"], Read;
    "GetBucketPolicy" json::<policies::GetBucketPolicy>, Bucket ["s3:GetBucketPolicy"], Read;
    "GetBucketPolicyStatus" json::<policies::GetBucketPolicyStatus>, Bucket ["s3:GetBucketPolicyStatus"], Read;
    "GetBucketReplication" json::<unsupported_settings::MissingSetting<shapes::GetBucketReplicationRequest>>, Bucket ["s3:GetReplicationConfiguration"], Read;
    "GetBucketRequestPayment" json::<settings::GetBucketRequestPayment>, Bucket ["s3:GetBucketRequestPayment"], Read;
    "GetBucketTagging" json::<tags::GetBucketTagging>, Bucket ["s3:GetBucketTagging"], Read;
    "GetBucketVersioning" json::<settings::GetBucketVersioning>, Bucket ["s3:GetBucketVersioning"], Read;
    "GetBucketWebsite" json::<unsupported_settings::MissingSetting<shapes::GetBucketWebsiteRequest>>, Bucket ["s3:GetBucketWebsite"], Read;
    "GetObjectLockConfiguration" json::<unsupported_settings::MissingSetting<shapes::GetObjectLockConfigurationRequest>>, Bucket ["s3:GetBucketObjectLockConfiguration"], Read;
    "GetPublicAccessBlock" json::<policies::GetPublicAccessBlock>, Bucket ["s3:GetBucketPublicAccessBlock"], Read;
    "HeadBucket" json::<buckets::HeadBucket>, Bucket ["s3:ListBucket"], Read;
    "ListBuckets" json::<buckets::ListBuckets>, Account ["s3:ListAllMyBuckets"], Read;
    "ListTagsForResource" json::<tags::ListTagsForResource>, Bucket ["s3:ListTagsForResource"], Read;
    "PutBucketAbac" json::<settings::PutBucketAbac>, Bucket ["s3:PutBucketAbac"], Mutation => [harm::ROUTINE_REACH];
    "PutBucketAcl" json::<settings::PutBucketAcl>, Bucket ["s3:PutBucketAcl"], Mutation => [];
    "PutBucketCors" json::<cors::PutBucketCors>, Bucket ["s3:PutBucketCORS"], Mutation => [harm::ROUTINE_REACH];
    "PutBucketEncryption" json::<encryption::PutBucketEncryption>, Bucket ["s3:PutEncryptionConfiguration"], Mutation => [harm::ROUTINE_REACH];
    "PutBucketOwnershipControls" json::<settings::PutBucketOwnershipControls>, Bucket ["s3:PutBucketOwnershipControls"], Mutation => [];
    "PutBucketPolicy" json::<policies::PutBucketPolicy>, Bucket ["s3:PutBucketPolicy"], Mutation => [harms::OPENED, harms::LOCKED, harm::ROUTINE_REACH];
    "PutBucketTagging" json::<tags::PutBucketTagging>, Bucket ["s3:PutBucketTagging"], Mutation => [harm::ROUTINE_REACH];
    "PutBucketVersioning" json::<settings::PutBucketVersioning>, Bucket ["s3:PutBucketVersioning"], Mutation => [harm::ROUTINE_DELETION];
    "PutPublicAccessBlock" json::<policies::PutPublicAccessBlock>, Bucket ["s3:PutBucketPublicAccessBlock"], Mutation => [harms::BLOCKED, harms::UNBLOCKED, harm::ROUTINE_REACH];
    "TagResource" json::<tags::TagResource>, Bucket ["s3:TagResource"], Mutation => [harm::ROUTINE_REACH];
    "UntagResource" json::<tags::UntagResource>, Bucket ["s3:UntagResource"], Mutation => [harm::ROUTINE_REACH];
}
use strongroom_aws::s3::shapes;

/// Serializes the creation and deletion of buckets, by account id.
const BUCKETS_LOCK: LockClass = LockClass("s3:buckets");

/// Differences from AWS, by operation. The goal is an empty list.
const DIFFERENCES: &[(&str, &str)] = &[
    (
        "CreateBucket",
        "Bucket names are unique across all partitions. ACLs, Object Lock and account-level namespaces fail with NotImplemented. On a development server, new buckets allow SSE-C.",
    ),
    (
        "GetBucketAccelerateConfiguration",
        "Transfers are never accelerated.",
    ),
    ("GetBucketAcl", "The only grant is the owner's."),
    (
        "GetBucketLifecycleConfiguration",
        "Lifecycle rules are not supported.",
    ),
    ("GetBucketLogging", "Access logs are not supported."),
    (
        "GetBucketNotificationConfiguration",
        "Notifications are not supported.",
    ),
    ("GetBucketReplication", "Replication is not supported."),
    ("GetBucketWebsite", "Websites are not supported."),
    (
        "GetObjectLockConfiguration",
        "Object Lock is not supported.",
    ),
    (
        "HeadBucket",
        "Audited as a management event; AWS treats it as a data event.",
    ),
    (
        "PutBucketAcl",
        "Always fails with AccessControlListNotSupported, as under BucketOwnerEnforced.",
    ),
    (
        "PutBucketEncryption",
        "aws:kms:dsse fails with NotImplemented.",
    ),
    (
        "PutBucketOwnershipControls",
        "Values other than BucketOwnerEnforced fail with NotImplemented.",
    ),
    (
        "PutBucketVersioning",
        "MFA delete fails with NotImplemented.",
    ),
];

/// The service's limits, in the order in which the documentation lists them.
const LIMITS: &[Limit] = &[
    Limit(
        "buckets per account",
        Most::Count(&buckets::BUCKETS_MAX),
        "TooManyBuckets",
    ),
    Limit(
        "tags per bucket",
        Most::Count(&tags::TAGS_MAX),
        "InvalidTag, TooManyTags",
    ),
    Limit(
        "size of a bucket policy",
        Most::Bytes(policies::POLICY_BYTES_MAX),
        "MalformedPolicy",
    ),
    Limit(
        "CORS rules per bucket",
        Most::Count(&cors::RULES_MAX),
        "InvalidRequest",
    ),
    Limit(
        "size of a bucket's CORS rules",
        Most::Bytes(cors::RULES_BYTES_MAX),
        "InvalidRequest",
    ),
    Limit(
        "keys per DeleteObjects request",
        Most::Count(&admission::DELETIONS_MAX),
        "MalformedXML",
    ),
    Limit(
        "concurrent callers for whom the gateway calls KMS",
        Most::Count(&forwards::SESSIONS_MAX),
        "ExpiredToken; the client retries",
    ),
    Limit(
        "concurrent uploads with signed chunks",
        Most::Count(&forwards::UPLOADS_MAX),
        "SignatureDoesNotMatch; the client retries",
    ),
];

/// Returns the error for a body that does not match its shape.
fn refuse_input(_: &NotShape) -> Refusal {
    Refusal::new(Code::MalformedXml, Code::MalformedXml.message())
}
