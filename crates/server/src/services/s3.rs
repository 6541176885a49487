//! S3, as far as it is about buckets and about who may do what with objects. Objects are elsewhere: the gateway has them, and asks here
//! on a socket of its own.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::{self as wire, Code};
use strongroom_aws::shape::NotShape;

use super::table;
use crate::identity::forwards;
use crate::operation::{ErrorForm, Limit, Most, Place, Service};
use crate::request::json;
use crate::threads::locks::LockClass;

mod admission;
pub(crate) mod adoption;
mod authentication;
mod bucket_operation;
mod buckets;
mod condition_keys;
mod cors;
mod decision;
mod encryption;
mod errors;
pub(crate) mod events;
mod keys;
pub(crate) mod messages;
mod object_encryption;
mod object_request;
pub(crate) mod owned_keys;
mod permissions;
mod policies;
mod settings;
mod unsupported_settings;

/// S3.
pub(crate) static SERVICE: Service = Service {
    name: wire::SIGNING_NAME,
    title: "S3",
    action_prefix: "s3",
    json: None,
    query: None,
    cbor: None,
    refuse_input,
    errors: ErrorForm::Plain,
    place: Place::Regions,
    changes_rights: false,
    serves_user_sessions: true,
    shapes: wire::shapes::OPERATIONS,
    differences: DIFFERENCES,
    limits: LIMITS,
};

table! {
    "CreateBucket" json::<buckets::CreateBucket>, Bucket ["s3:CreateBucket", "s3:TagResource", "s3:PutBucketOwnershipControls"], Mutation;
    "DeleteBucket" json::<buckets::DeleteBucket>, Bucket ["s3:DeleteBucket"], Mutation;
    "DeleteBucketCors" json::<cors::DeleteBucketCors>, Bucket ["s3:PutBucketCORS"], Mutation;
    "DeleteBucketEncryption" json::<encryption::DeleteBucketEncryption>, Bucket ["s3:PutEncryptionConfiguration"], Mutation;
    "DeleteBucketOwnershipControls" json::<settings::DeleteBucketOwnershipControls>, Bucket ["s3:PutBucketOwnershipControls"], Mutation;
    "DeleteBucketPolicy" json::<policies::DeleteBucketPolicy>, Bucket ["s3:DeleteBucketPolicy"], Mutation;
    "DeleteBucketTagging" json::<settings::DeleteBucketTagging>, Bucket ["s3:PutBucketTagging"], Mutation;
    "DeletePublicAccessBlock" json::<policies::DeletePublicAccessBlock>, Bucket ["s3:PutBucketPublicAccessBlock"], Mutation;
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
    "GetBucketTagging" json::<settings::GetBucketTagging>, Bucket ["s3:GetBucketTagging"], Read;
    "GetBucketVersioning" json::<settings::GetBucketVersioning>, Bucket ["s3:GetBucketVersioning"], Read;
    "GetBucketWebsite" json::<unsupported_settings::MissingSetting<shapes::GetBucketWebsiteRequest>>, Bucket ["s3:GetBucketWebsite"], Read;
    "GetObjectLockConfiguration" json::<unsupported_settings::MissingSetting<shapes::GetObjectLockConfigurationRequest>>, Bucket ["s3:GetBucketObjectLockConfiguration"], Read;
    "GetPublicAccessBlock" json::<policies::GetPublicAccessBlock>, Bucket ["s3:GetBucketPublicAccessBlock"], Read;
    "HeadBucket" json::<buckets::HeadBucket>, Bucket ["s3:ListBucket"], Read;
    "ListBuckets" json::<buckets::ListBuckets>, Account ["s3:ListAllMyBuckets"], Read;
    "PutBucketAbac" json::<settings::PutBucketAbac>, Bucket ["s3:PutBucketAbac"], Mutation;
    "PutBucketAcl" json::<settings::PutBucketAcl>, Bucket ["s3:PutBucketAcl"], Mutation;
    "PutBucketCors" json::<cors::PutBucketCors>, Bucket ["s3:PutBucketCORS"], Mutation;
    "PutBucketEncryption" json::<encryption::PutBucketEncryption>, Bucket ["s3:PutEncryptionConfiguration"], Mutation;
    "PutBucketOwnershipControls" json::<settings::PutBucketOwnershipControls>, Bucket ["s3:PutBucketOwnershipControls"], Mutation;
    "PutBucketPolicy" json::<policies::PutBucketPolicy>, Bucket ["s3:PutBucketPolicy"], Mutation;
    "PutBucketTagging" json::<settings::PutBucketTagging>, Bucket ["s3:PutBucketTagging"], Mutation;
    "PutBucketVersioning" json::<settings::PutBucketVersioning>, Bucket ["s3:PutBucketVersioning"], Mutation;
    "PutPublicAccessBlock" json::<policies::PutPublicAccessBlock>, Bucket ["s3:PutBucketPublicAccessBlock"], Mutation;
}
use strongroom_aws::s3::shapes;

/// Serializes the creation of buckets, by account id.
const BUCKETS_LOCK: LockClass = LockClass("s3:buckets");

/// What users of AWS would notice, by operation. An empty list is the goal.
const DIFFERENCES: &[(&str, &str)] = &[
    (
        "CreateBucket",
        "There is one namespace of names for all partitions. ACLs, Object Lock, and buckets of an account's own namespace answer NotImplemented. On a development server new buckets take SSE-C.",
    ),
    (
        "GetBucketAccelerateConfiguration",
        "Transfers are never accelerated.",
    ),
    ("GetBucketAcl", "Buckets have the ACL of their owner only."),
    (
        "GetBucketLifecycleConfiguration",
        "There are no lifecycle rules.",
    ),
    ("GetBucketLogging", "There are no access logs."),
    (
        "GetBucketNotificationConfiguration",
        "There are no notifications.",
    ),
    ("GetBucketReplication", "There is no replication."),
    ("GetBucketWebsite", "There are no websites."),
    ("GetObjectLockConfiguration", "There is no Object Lock."),
    (
        "HeadBucket",
        "Is audited as other operations on buckets are; AWS counts it among those on data.",
    ),
    (
        "PutBucketAbac",
        "TagResource and UntagResource are not served: to change the tags, disable ABAC meanwhile.",
    ),
    (
        "PutBucketAcl",
        "Always answers AccessControlListNotSupported, as of buckets whose owner owns all objects.",
    ),
    (
        "PutBucketEncryption",
        "aws:kms:dsse answers NotImplemented.",
    ),
    (
        "PutBucketOwnershipControls",
        "Takes BucketOwnerEnforced only; the others answer NotImplemented.",
    ),
    ("PutBucketVersioning", "MFA delete answers NotImplemented."),
];

/// What its callers may have at most, in the order of documents.
const LIMITS: &[Limit] = &[
    Limit(
        "buckets of an account",
        Most::Count(&buckets::BUCKETS_MAX),
        "TooManyBuckets",
    ),
    Limit(
        "tags of a bucket",
        Most::Count(&settings::TAGS_MAX),
        "InvalidTag",
    ),
    Limit(
        "length of a bucket's policy",
        Most::Bytes(policies::POLICY_BYTES_MAX),
        "MalformedPolicy",
    ),
    Limit(
        "CORS rules of a bucket",
        Most::Count(&cors::RULES_MAX),
        "InvalidRequest",
    ),
    Limit(
        "size of a bucket's CORS rules",
        Most::Bytes(cors::RULES_BYTES_MAX),
        "InvalidRequest",
    ),
    Limit(
        "keys of DeleteObjects",
        Most::Count(&admission::DELETIONS_MAX),
        "MalformedXML",
    ),
    Limit(
        "callers for whom the gateway uses keys of KMS at one time",
        Most::Count(&forwards::SESSIONS_MAX),
        "ExpiredToken; the client tries again",
    ),
    Limit(
        "uploads with signed chunks at one time",
        Most::Count(&forwards::UPLOADS_MAX),
        "SignatureDoesNotMatch; the client tries again",
    ),
];

/// What a client is told of a body that does not fit its shape.
fn refuse_input(_: &NotShape) -> Refusal {
    Refusal::new(Code::MalformedXml, Code::MalformedXml.message())
}

#[cfg(test)]
mod tests;
