//! The messages with which a gateway moves the objects of a bucket to another KMS key.
//!
//! No client request accompanies them, and the gateway gets no session for KMS. The service knows
//! the caller of each task, authorizes each version, and makes the KMS calls itself.

use serde::{Deserialize, Serialize};

use super::Error;
use super::admission::{Bucket, Done, KmsKey, Message, ObjectState, ReportOutcome};

/// The most versions in one [`AdmitMoves`].
pub const VERSIONS_MAX: usize = 256;

/// Asks a gateway to encrypt again what a bucket has under a KMS key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveTask {
    /// A random ID.
    pub id: String,
    /// The bucket.
    pub bucket: Bucket,
    /// The ARN of the former key.
    pub source: String,
    /// The ARN of the new key.
    pub destination: String,
}

/// Asks for the keys with which to move some versions. Each gets its own result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AdmitMoves {
    /// The ID of the [`MoveTask`].
    pub task: String,
    /// The versions.
    pub versions: Vec<VersionToMove>,
}

/// An object version under the former key of a [`MoveTask`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VersionToMove {
    /// The object key.
    pub key: String,
    /// The version ID.
    pub version: String,
    /// Its tags, and its KMS key if it uses a bucket key.
    pub state: ObjectState,
    /// Its KMS key and encryption context.
    pub kms_key: KmsKey,
    /// Its encrypted data key, in base64.
    pub ciphertext: String,
}

/// The keys for an authorized [`VersionToMove`], in base64. The recipient must zeroize the plaintexts.
#[derive(Serialize, Deserialize)]
pub struct AdmittedMove {
    /// The plaintext of the former data key.
    pub former: String,
    /// The plaintext of the new data key.
    pub plaintext: String,
    /// The new data key, encrypted under the new KMS key.
    pub ciphertext: String,
    /// The request ID under which to report the outcome, if a trail records the move.
    pub audited_as: Option<String>,
}

/// Reports the progress of a [`MoveTask`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReportMoves {
    /// The ID of the task.
    pub task: String,
    /// The number of versions that have moved since the last report.
    pub moved: u64,
    /// The outcomes of the audited moves.
    pub outcomes: Vec<ReportOutcome>,
    /// What the task has left behind, if it has ended.
    pub end: Option<MoveEnd>,
}

/// The failures of a [`MoveTask`]. The texts are for its caller.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveEnd {
    /// The number of versions that could not be moved.
    pub failed: u64,
    /// The object key and the cause of the first of them.
    pub first_failure: Option<(String, String)>,
    /// Why the gateway could not list the whole bucket.
    pub interruption: Option<String>,
}

impl Message for AdmitMoves {
    const PATH: &'static str = "/strongroom/s3/admit-moves";
    type Reply = Vec<Result<AdmittedMove, Error>>;
}

impl Message for ReportMoves {
    const PATH: &'static str = "/strongroom/s3/report-moves";
    type Reply = Done;
}
