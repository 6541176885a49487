//! The messages that the gateway sends to the service, on the socket that only `s3.amazonaws.com`
//! can reach. Each is the JSON body of a POST to its path. A failure is returned as an [`Error`] in
//! JSON, with its status.
//!
//! The gateway has no permissions of its own. It forwards the client's request unchanged, and the
//! service authenticates, authorizes and audits it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::moving::MoveTask;
use super::tags::Tags;
use super::{Error, control};

/// A message from the gateway to the service.
pub trait Message: Serialize + for<'d> Deserialize<'d> {
    /// The path that the message is posted to.
    const PATH: &'static str;
    /// The type of the service's reply.
    type Reply: Serialize + for<'d> Deserialize<'d>;
}

macro_rules! messages {
    ($($name:ty, $path:literal -> $reply:ty;)*) => {
        $(impl Message for $name {
            const PATH: &'static str = $path;
            type Reply = $reply;
        })*
    };
}

messages! {
    AdmitAll, "/strongroom/s3/admit" -> Vec<Result<Admitted, Error>>;
    FindRegion, "/strongroom/s3/find-region" -> String;
    ReportOutcome, "/strongroom/s3/report-outcome" -> Done;
    BucketRequest, "/strongroom/s3/carry-out" -> BucketResponse;
    MatchCors, "/strongroom/s3/match-cors" -> CorsMatch;
    DryRun, "/strongroom/s3/dry-run" -> BucketResponse;
    VerifyChunks, "/strongroom/s3/verify-chunks" -> Done;
    GenerateOwnedKey, "/strongroom/s3/make-owned-key" -> OwnedKey;
    UnwrapOwnedKey, "/strongroom/s3/open-owned-key" -> OwnedKey;
    CheckStore, "/strongroom/s3/check-store" -> StoreCheck;
    ClaimStore, "/strongroom/s3/claim-store" -> Done;
    ExchangeCounts, "/strongroom/s3/exchange-counts" -> Tasks;
}

/// The header in which every message names the gateway's store: [`FOLDER_PREFIX`] and the ID of a
/// folder, or the URL of a remote store. The nodes of a cluster accept only one store.
pub const STORE_HEADER: &str = "x-strongroom-store";
/// The beginning of a folder's name in [`STORE_HEADER`].
pub const FOLDER_PREFIX: &str = "folder ";

/// Asks whether the gateway may use its store. It does not record the store.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CheckStore {}

/// The reply to [`CheckStore`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StoreCheck {
    /// The name is acceptable, but one URL can lead to different stores.
    Accepted {
        /// Some of the cluster's buckets.
        buckets: Vec<Bucket>,
        /// Whether the right store is certain to hold one of them. A bucket whose creation was
        /// interrupted may be in none.
        is_proof: bool,
    },
    /// The cluster uses another store. The text is for operators, not for clients.
    Refused(String),
}

/// Records the gateway's store, if it is the first.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClaimStore {
    /// The bucket of [`StoreCheck::Accepted`] that the gateway has found in its store.
    pub found: Option<Bucket>,
}

/// Reports on the counts that a gateway was given, and asks for tasks. A gateway sends it every
/// second, and whenever a count ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExchangeCounts {
    /// A random ID of the gateway's process.
    pub gateway: String,
    /// The IDs of the tasks that are still running.
    pub running: BTreeSet<String>,
    /// The results of the tasks that have ended, by ID. A count that is not complete is `None`.
    pub finished: BTreeMap<String, Option<ObjectCounts>>,
}

/// The reply to [`ExchangeCounts`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Tasks {
    /// The counts to begin.
    pub counts: Vec<CountTask>,
    /// All moves that the gateway is to run. It stops any other.
    pub moves: Vec<MoveTask>,
}

/// Asks a gateway to count what a bucket has under some KMS keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CountTask {
    /// A random ID.
    pub id: String,
    /// The bucket.
    pub bucket: Bucket,
    /// The ARNs of the keys.
    pub key_arns: Vec<String>,
}

/// The result of a [`CountTask`] that has read the whole bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectCounts {
    /// The count of each of the task's keys, by its ARN.
    pub keys: BTreeMap<String, KeyCount>,
    /// The number of versions and uploads whose key cannot be determined.
    pub unreadable: u64,
}

/// The versions and uploads of a bucket under one KMS key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCount {
    /// The number of objects, with each version counted separately.
    pub versions: u64,
    /// The number of unfinished multipart uploads. All parts of an upload have its key.
    pub uploads: u64,
}

/// A request as the client sent it, without its body.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Head {
    /// The HTTP method.
    pub method: String,
    /// The raw path and query, which the signature covers.
    pub target: String,
    /// All headers, in order. Each character of a value stands for one byte.
    pub headers: Vec<(String, String)>,
    /// The client's IP address.
    pub peer: IpAddr,
    /// Whether the request arrived over a secure transport.
    pub is_secure: bool,
    /// Whether the gateway allows this client SSE-KMS and SSE-C without one. Policies ignore this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_trusted_loopback: bool,
    /// The bucket of a virtual-hosted-style request.
    pub host_bucket: Option<String>,
    /// The client's TLS version, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_version: Option<TlsVersion>,
    /// The fields of PostObject that precede the file, with `${filename}` expanded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub form: Option<Vec<(String, String)>>,
}

impl Head {
    /// Returns whether its transport is good enough for SSE-KMS and SSE-C.
    pub fn is_confidential(&self) -> bool {
        self.is_secure || self.is_trusted_loopback
    }

    /// Returns whether the request is for S3 Control.
    pub fn is_for_control(&self) -> bool {
        let header_names = self.headers.iter().map(|(name, _)| name.as_str());
        control::is_request(&self.target, header_names)
    }
}

/// A TLS version. Only a front end can report versions before 1.2.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the names are the version numbers")]
pub enum TlsVersion {
    V1_0,
    V1_1,
    V1_2,
    V1_3,
}

impl TlsVersion {
    /// Parses `1.3`, or `TLSv1.3` as nginx and HAProxy write it.
    pub fn parse(text: &str) -> Option<Self> {
        match text.strip_prefix("TLSv").unwrap_or(text) {
            "1" | "1.0" => Some(Self::V1_0),
            "1.1" => Some(Self::V1_1),
            "1.2" => Some(Self::V1_2),
            "1.3" => Some(Self::V1_3),
            _ => None,
        }
    }

    /// Returns the value of `s3:TlsVersion`.
    pub fn number(self) -> &'static str {
        match self {
            Self::V1_0 => "1.0",
            Self::V1_1 => "1.1",
            Self::V1_2 => "1.2",
            Self::V1_3 => "1.3",
        }
    }
}

/// A batch of admission requests. Each gets its own result.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AdmitAll(pub Vec<Admit<'static>>);

/// Asks the service to authenticate and authorize an operation that the gateway executes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Admit<'h> {
    /// The client's request.
    pub head: Cow<'h, Head>,
    /// The object to be read, if it exists. For a copy, this is the source.
    pub object: Option<ObjectState>,
    /// The request ID that the client and the audit log see.
    pub request_id: Cow<'h, str>,
    /// The inputs that are not in the head.
    pub details: Details,
}

/// Inputs from the body or the store. The gateway executes exactly these values.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Details {
    /// The operation has none.
    None,
    /// The tags of PutObjectTagging.
    Tags(Tags),
    /// A batch of the objects of DeleteObjects.
    Deletions {
        /// The index of the batch's first object in the request.
        offset: usize,
        /// The objects.
        objects: Vec<Deletion>,
    },
    /// The multipart upload that the request continues.
    Upload {
        /// The [`INHERITED_HEADERS`] of its CreateMultipartUpload.
        headers: Vec<(String, String)>,
        /// Its tags and its bucket key.
        state: ObjectState,
    },
    /// The keys of UpdateObjectEncryption.
    KeyChange {
        /// The object's KMS key, if it has one.
        from: Option<KmsKey>,
        /// The new key.
        to: KmsKey,
    },
}

/// The headers of CreateMultipartUpload that policies also see on the upload's later requests.
pub const INHERITED_HEADERS: &[&str] = &[
    "x-amz-acl",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

/// An object in DeleteObjects.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Deletion {
    /// The key.
    pub key: String,
    /// The version, if one is named.
    pub version: Option<String>,
    /// The ETag that the object must have, or `*`.
    pub etag: Option<String>,
}

/// Looks up the Region of a bucket, which S3 reveals to anyone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FindRegion {
    /// The name of the bucket.
    pub bucket: String,
}

/// Reports how an audited request ended. The service replies once it has written the data events.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReportOutcome {
    /// As in [`Admit`].
    pub request_id: String,
    /// The outcome of the request as a whole.
    pub outcome: Outcome,
    /// The [`AUDITED_RESPONSE_HEADERS`] of a successful write.
    pub response_headers: Vec<(String, String)>,
    /// The objects that DeleteObjects did not delete, by their index in the request.
    pub failed_deletions: BTreeMap<usize, super::Code>,
}

/// The response headers that a data event records as its response elements.
pub const AUDITED_RESPONSE_HEADERS: &[&str] = &[
    "x-amz-copy-source-version-id",
    "x-amz-delete-marker",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-version-id",
];

/// How a request ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// It succeeded.
    Succeeded,
    /// It failed with this error.
    Failed(Error),
    /// It was interrupted, and may have taken effect.
    Unknown,
}

/// The state of an existing object that authorization depends on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ObjectState {
    /// The object's tags.
    pub tags: Vec<(String, String)>,
    /// Whether the store withholds the tags. A decision that depends on them is then a denial.
    #[serde(default)]
    pub has_unknown_tags: bool,
    /// The KMS key, if the object uses a bucket key. The service then checks the caller's current
    /// access to it, because the gateway may not call KMS.
    pub bucket_key: Option<KmsKey>,
}

/// A KMS key and the encryption context that it is used with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmsKey {
    /// The key's ARN. For a write, any identifier that the client or the bucket's rule gives, such
    /// as an alias.
    pub id: String,
    /// The encryption context.
    pub context: BTreeMap<String, String>,
}

/// The reply to an authorized [`Admit`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Admitted {
    /// The caller.
    pub caller: Caller,
    /// The request's bucket.
    pub bucket: Bucket,
    /// The bucket of a copy's source.
    pub source: Option<Bucket>,
    /// How to encrypt the new object, if the request starts one.
    pub sealing: Option<Encryption>,
    /// For DeleteObjects: the indexes of the objects that the caller may not delete.
    pub refused: Vec<usize>,
    /// The context for [`VerifyChunks`], if the body has signed chunks.
    pub chunks: Option<ChunkContext>,
    /// A token for calling KMS on the caller's behalf, with `Authorization: Strongroom-Forward
    /// SESSION`. It is valid for a few minutes and only on this socket. Requests without Signature
    /// Version 4 get none.
    pub session: Option<String>,
    /// If the object is missing: whether the caller may list the bucket. If not, the client gets
    /// AccessDenied instead of NoSuchKey (S3 API, GetObject, "Permissions").
    pub may_list: bool,
    /// Whether the caller may learn how many tags the object has.
    pub may_count_tags: bool,
    /// Whether the service vouches for the caller's access to the request's bucket keys. If not,
    /// the gateway must not use its cached copies.
    pub has_key_access: bool,
    /// Whether a trail records the request. The gateway then sends [`ReportOutcome`].
    pub is_audited: bool,
}

/// The identity that sent a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Caller {
    /// The account ID, or `None` for an anonymous request.
    pub account: Option<String>,
    /// The caller's ARN; empty for an anonymous request.
    pub arn: String,
    /// Distinguishes callers, including different sessions of one role.
    pub id: String,
}

/// The parts of a bucket's record that the gateway needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    /// The bucket name.
    pub name: String,
    /// A unique ID. A bucket that is deleted and created again gets a new one, and so inherits
    /// nothing.
    pub id: String,
    /// The owner's account ID.
    pub account: String,
    /// The Region.
    pub region: String,
    /// The partition in the bucket's ARN.
    pub partition: String,
    /// The versioning state.
    pub versioning: Versioning,
    /// Whether a remote store's bucket of this name is foreign unless it has a binding. If not, the
    /// bucket predates bindings or was adopted without one, and is bound at its first request.
    pub requires_binding: bool,
}

/// The versioning state of a bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Versioning {
    /// Versioning has never been enabled.
    #[default]
    Never,
    /// Every write creates a new version.
    Enabled,
    /// Existing versions are kept, and writes replace the null version.
    Suspended,
}

/// The encryption of a new object, chosen from the request's headers and the bucket's default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encryption {
    /// SSE-S3.
    Owned,
    /// SSE-KMS.
    Kms {
        /// The KMS key and encryption context.
        key: KmsKey,
        /// The key that `key.id` resolved to when the request was authorized. The gateway must use
        /// no other. `None` for the alias of an AWS managed key, which never changes its target.
        key_arn: Option<String>,
        /// Whether to use an S3 Bucket Key. If so, the service has already checked that the caller
        /// may use the KMS key.
        is_bucket_key: bool,
    },
    /// SSE-C: the request supplies the key.
    Customer,
}

/// The context for verifying chunk signatures.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChunkContext {
    /// An opaque handle for the signing key, which stays in the service. It is valid for a few
    /// hours.
    pub key: String,
    /// The previous signature in the chain. For the first chunk, this is the request's signature.
    pub seed: String,
}

/// Executes a bucket operation. S3 errors are audited and returned as a [`BucketResponse`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BucketRequest {
    /// The client's request.
    pub head: Head,
    /// The complete request body.
    pub body: Vec<u8>,
}

/// Authorizes and validates a bucket operation without committing it, so that the gateway can
/// consult its store first. Only a rejection is audited.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DryRun(pub BucketRequest);

/// The HTTP response to relay to the client.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BucketResponse {
    /// The status code.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
    /// The bucket of a successful CreateBucket, DeleteBucket or PutBucketVersioning, if it exists.
    pub bucket: Option<Bucket>,
}

/// Matches a cross-origin request against the CORS rules of a bucket.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MatchCors {
    /// The bucket's name.
    pub bucket: String,
    /// The Origin header.
    pub origin: String,
    /// The method of the request, or the one that its preflight announces.
    pub method: String,
    /// The header names that a preflight announces, in lowercase.
    pub headers: Vec<String>,
}

/// The result of [`MatchCors`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum CorsMatch {
    /// A rule matches. The response gets these headers.
    Allowed(Vec<(String, String)>),
    /// No rule matches, or the bucket does not exist.
    Forbidden,
}

/// Verifies a batch of chunk signatures.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerifyChunks {
    /// The signing key and the seed signature.
    pub claim: ChunkContext,
    /// The chunks, in order. Each signature covers the previous one, starting with the seed.
    pub chunks: Vec<Chunk>,
    /// The trailer, in the last batch of a body that has one.
    pub trailer: Option<Chunk>,
}

/// The digest and signature of a chunk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chunk {
    /// The hexadecimal SHA-256 of the chunk's data, or of the trailer's lines.
    pub digest: String,
    /// The signature that the client sent.
    pub signature: String,
}

/// An empty reply.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Done {}

/// Generates a wrapping key for a bucket's SSE-S3 objects.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GenerateOwnedKey {
    /// The ID of the bucket that the key is bound to.
    pub bucket: String,
}

/// Unwraps a key from [`GenerateOwnedKey`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnwrapOwnedKey {
    /// The bucket ID.
    pub bucket: String,
    /// The wrapped key, in base64.
    pub sealed: String,
}

/// An SSE-S3 wrapping key. The recipient must zeroize the plaintext.
#[derive(Serialize, Deserialize)]
pub struct OwnedKey {
    /// The 32-byte key, in base64.
    pub plaintext: String,
    /// The key wrapped so that only the service can unwrap it, in base64.
    pub sealed: String,
}

/// What is wrong with a gateway's object store. The gateway repeats it while it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StoreFault {
    /// Its disk has little space left.
    Filling,
    /// Its disk is full.
    Full,
    /// It cannot be reached or opened, or rejects the gateway's credentials.
    Unusable,
    /// It fails to store objects.
    Unwritable,
    /// It is not the store of the cluster.
    Rejected,
}

impl Message for StoreFault {
    const PATH: &'static str = "/strongroom/s3/store-fault";
    type Reply = ();
}
