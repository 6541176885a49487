//! What the gateway asks the service, on the socket that only `s3.amazonaws.com` can reach: each message is the JSON body of a POST
//! to its path. The gateway has no rights: it shows the client's request as it came, and the service verifies, decides and records.
//! A refusal is an [`Error`](super::Error) in JSON, with its status.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::Error;
use super::tags::Tags;

/// A message, and what it is answered with.
pub trait Message: Serialize + for<'d> Deserialize<'d> {
    /// Where it is sent to.
    const PATH: &'static str;
    /// The answer.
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
}

/// A request as the client sent it, without its body.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Head {
    /// The method.
    pub method: String,
    /// Path and query, as sent: the signature covers them so.
    pub target: String,
    /// All headers in their order. Each character of a value stands for one byte.
    pub headers: Vec<(String, String)>,
    /// Who sent it.
    pub peer: IpAddr,
    /// Whether nobody on the way could read it.
    pub is_secure: bool,
    /// The bucket that the host names, if it names one.
    pub host_bucket: Option<String>,
    /// The client's TLS version, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_version: Option<TlsVersion>,
    /// The fields of PostObject that precede the file, with `${filename}` expanded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub form: Option<Vec<(String, String)>>,
}

/// A version of TLS. Only a front end can report those before 1.2.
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

/// Questions that travel together; each has an answer of its own.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AdmitAll(pub Vec<Admit<'static>>);

/// May this be done? For everything that the gateway does itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Admit<'h> {
    /// The request.
    pub head: Cow<'h, Head>,
    /// The object that is read, if it is known: of copies the source.
    pub object: Option<ObjectState>,
    /// The ID under which the client and the audit log know the request.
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
    /// The objects that DeleteObjects did not delete, by their index in the request.
    pub failed_deletions: BTreeMap<usize, super::Code>,
}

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

/// What decisions need of an object that exists.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ObjectState {
    /// Its tags.
    pub tags: Vec<(String, String)>,
    /// Whether the store withholds the tags. A decision that depends on them is then a denial.
    #[serde(default)]
    pub has_unknown_tags: bool,
    /// If it is sealed under a bucket key of KMS: whoever reads it must have rights on that key now, though KMS is not called.
    pub bucket_key: Option<KmsKey>,
}

/// A key of KMS, and the encryption context that it is used with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmsKey {
    /// The key's ARN; of what is written also an alias, as the client or the bucket's rule names it.
    pub id: String,
    /// The context.
    pub context: BTreeMap<String, String>,
}

/// It may be done.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Admitted {
    /// Who asks.
    pub caller: Caller,
    /// The bucket that the request names.
    pub bucket: Bucket,
    /// The bucket of a copy's source.
    pub source: Option<Bucket>,
    /// Of what is written: how it shall be encrypted.
    pub sealing: Option<Encryption>,
    /// Of DeleteObjects: the places in the list of those that this caller may not delete.
    pub refused: Vec<usize>,
    /// What chunks of the body are verified by, if they are signed ([`VerifyChunks`]).
    pub chunks: Option<ChunkContext>,
    /// Stands for the caller towards KMS, for some minutes and on this socket only: `Authorization: Strongroom-Forward SESSION`.
    /// Nobody who did not sign by version 4 has one.
    pub session: Option<String>,
    /// If there is no object: whether the caller may list the bucket. Else what is missing is refused instead (S3 API, GetObject,
    /// "Permissions").
    pub may_list: bool,
    /// Whether the caller may learn how many tags the object has.
    pub may_count_tags: bool,
    /// Whether the caller's access to the bucket keys in the question was checked. If not, the
    /// gateway must not use its cached copies.
    pub has_key_access: bool,
    /// Whether a trail records the request. The gateway then sends [`ReportOutcome`].
    pub is_audited: bool,
}

/// Who asks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Caller {
    /// The account; nothing of somebody who did not sign.
    pub account: Option<String>,
    /// The ARN; empty of somebody who did not sign.
    pub arn: String,
    /// Tells requesters apart, and sessions of one role.
    pub id: String,
}

/// What the gateway needs of a bucket's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    /// The name.
    pub name: String,
    /// Another one for each bucket that ever was: a new one has nothing of an earlier one of its name.
    pub id: String,
    /// The owner.
    pub account: String,
    /// The Region.
    pub region: String,
    /// The partition, as in its ARN.
    pub partition: String,
    /// Whether versions are kept.
    pub versioning: Versioning,
}

/// Whether a bucket keeps versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Versioning {
    /// It never did.
    #[default]
    Never,
    /// It does.
    Enabled,
    /// It did.
    Suspended,
}

/// How an object shall be encrypted, from the request's headers and the bucket's rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encryption {
    /// SSE-S3.
    Owned,
    /// SSE-KMS.
    Kms {
        /// The key, and the context that it is used with.
        key: KmsKey,
        /// Whether one wrapping key serves the bucket. Then the service has already decided that the caller may use the key.
        is_bucket_key: bool,
    },
    /// SSE-C: the request brings the key.
    Customer,
}

/// What proves signed chunks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChunkContext {
    /// Names the signing key to the service; opaque, and good for some hours.
    pub key: String,
    /// The signature of the request, which the first chunk's covers.
    pub seed: String,
}

/// Carries out an operation on buckets. Errors are in the answer: they are S3's, and recorded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BucketRequest {
    /// The request.
    pub head: Head,
    /// Its whole body.
    pub body: Vec<u8>,
}

/// Authorizes and validates an operation on buckets without committing it, so that the gateway can
/// consult its store first. Only a refusal is audited.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DryRun(pub BucketRequest);

/// What the client is answered.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BucketResponse {
    /// The status.
    pub status: u16,
    /// Headers.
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

/// Verifies chunks, many at once.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerifyChunks {
    /// Which key.
    pub claim: ChunkContext,
    /// The chunks in their order; their signatures cover each other, beginning with the claim's seed.
    pub chunks: Vec<Chunk>,
    /// The trailer, if it came already.
    pub trailer: Option<Chunk>,
}

/// What is known of a chunk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chunk {
    /// The SHA-256 of its data, in hexadecimal; of a trailer of its lines.
    pub digest: String,
    /// The signature that came with it.
    pub signature: String,
}

/// Nothing else is to be told.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Done {}

/// Makes a wrapping key for objects of a bucket that are encrypted by S3's own keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GenerateOwnedKey {
    /// The bucket's id, to which it is bound.
    pub bucket: String,
}

/// Opens such a key again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnwrapOwnedKey {
    /// The bucket's id.
    pub bucket: String,
    /// The key as it was sealed, in base64.
    pub sealed: String,
}

/// A wrapping key, in plaintext and sealed. Whoever takes it wipes it.
#[derive(Serialize, Deserialize)]
pub struct OwnedKey {
    /// 32 bytes in base64.
    pub plaintext: String,
    /// The same, as only the service opens it, in base64.
    pub sealed: String,
}
