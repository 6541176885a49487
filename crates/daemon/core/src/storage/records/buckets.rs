//! The stored form of S3 buckets and their configuration. Objects are stored elsewhere.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};

use super::{Millis, TagRecord, text};

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BucketRecord {
    /// The owning account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region it was created in.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// Its name, which no other bucket has.
    #[n(2)]
    pub name: String,
    /// A unique id of 32 hexadecimal digits, which is never reused.
    #[n(3)]
    pub id: String,
    /// When it was created.
    #[n(4)]
    pub created: Millis,
    /// The default encryption of its objects.
    #[n(5)]
    pub encryption: EncryptionRuleRecord,
    /// Its policy, with principals bound to their unique ids.
    #[n(6)]
    pub policy: Option<String>,
    /// Its public access block. Absent once the block has been deleted.
    #[n(7)]
    pub public_access: Option<PublicAccessRecord>,
    /// Its ownership controls. Absent once they are deleted.
    #[n(8)]
    pub ownership: Option<OwnershipRecord>,
    /// Its tags, in the order they were given.
    #[n(9)]
    pub tags: Vec<TagRecord>,
    /// Whether it keeps versions of objects.
    #[n(10)]
    pub versioning: VersioningRecord,
    /// Whether policy conditions can test its tags (PutBucketAbac).
    #[n(11)]
    pub tags_decide: bool,
    /// Its CORS rules, in order of precedence.
    #[n(12)]
    pub cors: Option<Vec<CorsRuleRecord>>,
    /// `Some(true)` if the remote object store has a *binding* for the bucket: a record of this
    /// bucket's ID.
    ///
    /// If the S3 gateway then finds a remote bucket of the same name without a binding, it refuses
    /// that bucket instead of adopting it.
    #[n(13)]
    pub requires_binding: Option<bool>,
}

/// A CORS rule (S3 API, CORSRule).
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CorsRuleRecord {
    /// An optional name.
    #[n(0)]
    pub id: Option<String>,
    /// Allowed origins, each with at most one `*`.
    #[n(1)]
    pub origins: Vec<String>,
    /// Allowed methods.
    #[n(2)]
    pub methods: Vec<String>,
    /// Allowed request headers, each with at most one `*`.
    #[n(3)]
    pub headers: Vec<String>,
    /// Response headers that pages may read.
    #[n(4)]
    pub exposed_headers: Vec<String>,
    /// How long browsers may cache a preflight response.
    #[n(5)]
    pub max_age_seconds: Option<i32>,
}

/// The default encryption of a bucket's objects, and the encryption types that it blocks.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct EncryptionRuleRecord {
    /// The type of server-side encryption.
    #[n(0)]
    pub keys: EncryptionKeys,
    /// The KMS key as the client named it. Absent without SSE-KMS, and for the AWS managed key.
    #[n(1)]
    pub kms_key: Option<String>,
    /// BucketKeyEnabled.
    #[n(2)]
    pub uses_bucket_key: bool,
    /// Whether customer-provided keys (SSE-C) are rejected.
    #[n(3)]
    pub blocks_customer_keys: bool,
}

/// The type of server-side encryption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum EncryptionKeys {
    /// AES256: keys that S3 owns (SSE-S3).
    #[n(1)]
    Owned,
    /// aws:kms.
    #[n(2)]
    Kms,
}

/// PublicAccessBlockConfiguration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct PublicAccessRecord {
    /// BlockPublicAcls.
    #[n(0)]
    pub blocks_acls: bool,
    /// IgnorePublicAcls.
    #[n(1)]
    pub ignores_acls: bool,
    /// BlockPublicPolicy.
    #[n(2)]
    pub blocks_policy: bool,
    /// RestrictPublicBuckets.
    #[n(3)]
    pub restricts_bucket: bool,
}

impl PublicAccessRecord {
    /// Blocks all public access.
    pub const ALL: Self = Self {
        blocks_acls: true,
        ignores_acls: true,
        blocks_policy: true,
        restricts_bucket: true,
    };
}

/// ObjectOwnership. There are no ACLs, so the bucket owner always owns the objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum OwnershipRecord {
    /// BucketOwnerEnforced.
    #[n(1)]
    BucketOwnerEnforced,
}

/// Whether a bucket keeps versions of objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum VersioningRecord {
    /// Versioning was never enabled.
    #[n(1)]
    Never,
    /// Versioning is enabled.
    #[n(2)]
    Enabled,
    /// Versioning is suspended.
    #[n(3)]
    Suspended,
}

/// An entry in the index of an account's buckets, with the fields that listings return.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct OwnedBucketRecord {
    /// The bucket's name.
    #[n(0)]
    pub name: String,
    /// The Region it was created in.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// When it was created.
    #[n(2)]
    pub created: Millis,
}

#[cfg(test)]
mod tests;
