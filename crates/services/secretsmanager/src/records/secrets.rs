//! The stored form of secrets. Metadata and values are separate records, and a value never changes.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{Millis, TagRecord, records, text};

/// A secret, without its values.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SecretRecord {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub name: String,
    /// The six random characters that end the ARN.
    #[n(3)]
    pub suffix: String,
    #[n(4)]
    pub created: Millis,
    #[n(5)]
    pub changed: Millis,
    /// The start of the last day, in UTC, on which a value was read.
    #[n(6)]
    pub accessed: Option<Millis>,
    #[n(7)]
    pub description: Option<String>,
    /// The KMS key as the client named it. Absent for the AWS managed key.
    #[n(8)]
    pub kms_key_id: Option<String>,
    #[n(9)]
    pub tags: Vec<TagRecord>,
    /// The resource policy, with users and roles by unique id.
    #[n(10)]
    pub policy: Option<String>,
    /// The versions, oldest first.
    #[n(11)]
    pub versions: Vec<VersionRecord>,
    /// The staging labels. Each occurs once.
    #[n(12)]
    pub labels: Vec<LabelRecord>,
    /// The highest version number so far.
    #[n(13)]
    pub last_number: u32,
    #[n(14)]
    pub deletion: Option<DeletionRecord>,
    /// Absent until rotation is configured or cancelled.
    #[n(15)]
    pub rotation: Option<Box<SecretRotationRecord>>,
    #[n(16)]
    pub replicas: Vec<ReplicaRecord>,
    /// Present if this secret is a replica.
    #[n(17)]
    pub primary: Option<Box<PrimaryRecord>>,
    /// The ARNs of former primaries that the resource policy came from. A Deny for them still applies.
    #[n(18)]
    pub policy_origins: Option<Vec<String>>,
    /// The `custom_metadata` of Vault clients, by key.
    #[n(19)]
    pub custom_metadata: Option<Vec<TagRecord>>,
    /// The retention that applies unless a tag sets one. It comes from the secret's former tags or
    /// from its primary.
    #[n(20)]
    pub retention: Option<Retention>,
}

/// The versions that a secret keeps in place of AWS's 100. A greater value keeps more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum Retention {
    /// A full secret drops its oldest version to take a new one.
    #[n(0)]
    Newest,
    /// A full secret takes no new version.
    #[n(1)]
    All,
}

/// The random name of a [`SecretValueRecord`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(transparent)]
pub struct ValueId(#[cbor(n(0), with = "minicbor::bytes")] pub [u8; 16]);

/// A version of a secret.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct VersionRecord {
    /// The VersionId.
    #[n(0)]
    pub id: String,
    #[n(1)]
    pub created: Millis,
    /// Absent until the rotation that created the version puts a value.
    #[n(2)]
    pub value: Option<ValueId>,
    /// The number by which Vault clients name the version. Absent without a value, and for the
    /// copy that tests a rotation function.
    #[n(3)]
    pub number: Option<u32>,
    /// The start of the last day, in UTC, on which the value was read.
    #[n(4)]
    pub accessed: Option<Millis>,
    /// When a Vault client deleted it.
    #[n(5)]
    pub deleted: Option<Millis>,
    /// True if it is known never to have had AWSCURRENT. An older program drops this field.
    #[n(6)]
    pub never_current: Option<bool>,
    /// `Some(true)` if its value is a placeholder for one that the source of an import had deleted.
    #[n(7)]
    pub is_placeholder: Option<bool>,
}

/// A staging label.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LabelRecord {
    #[n(0)]
    pub label: String,
    #[n(1)]
    pub version_id: String,
}

/// A scheduled deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeletionRecord {
    #[n(0)]
    pub requested: Millis,
    /// The end of the recovery window, in domain time.
    #[n(1)]
    pub due: Millis,
}

/// The configuration and state of rotation. Times are in domain time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SecretRotationRecord {
    #[n(0)]
    pub is_enabled: bool,
    /// The ARN of the rotation function.
    #[n(1)]
    pub function: Option<String>,
    #[n(2)]
    pub rules: Option<RulesRecord>,
    #[n(3)]
    pub last_rotated: Option<Millis>,
    /// The next rotation window.
    #[n(4)]
    pub window: Option<WindowRecord>,
    /// The rotation in progress.
    #[n(5)]
    pub run: Option<RunRecord>,
    /// When a rotation was due that has failed. Absent after the next one succeeds.
    #[n(6)]
    pub overdue_since: Option<Millis>,
}

/// RotationRules, as the client sent them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RulesRecord {
    #[n(0)]
    pub days: Option<i32>,
    #[n(1)]
    pub expression: Option<String>,
    #[n(2)]
    pub duration: Option<String>,
}

/// A rotation window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct WindowRecord {
    #[n(0)]
    pub start: Millis,
    /// The last second of the window.
    #[n(1)]
    pub end: Millis,
}

/// A rotation in progress.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RunRecord {
    /// The version that is to become current.
    #[n(0)]
    pub version_id: String,
    /// The RotationToken.
    #[n(1)]
    pub token: String,
    #[n(2)]
    pub step: Step,
    /// The number of failed attempts.
    #[n(3)]
    pub failures: u8,
    /// When the step may be invoked. While it is open, this is its deadline.
    #[n(4)]
    pub due: Millis,
    /// Whether the step was invoked and has no result yet.
    #[n(5)]
    pub is_open: bool,
    /// Whether it only tests the function.
    #[n(6)]
    pub is_test: bool,
    /// The start of the restore hold during which a caller requested it, and which it ignores.
    #[n(7)]
    pub requested_in_hold: Option<Millis>,
}

/// A step of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Step {
    #[n(0)]
    Create,
    #[n(1)]
    Set,
    #[n(2)]
    Test,
    #[n(3)]
    Finish,
}

/// A replica, as its primary secret knows it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ReplicaRecord {
    #[n(0)]
    pub arn: String,
    /// The replica's KMS key, as the client named it.
    #[n(1)]
    pub kms_key_id: String,
    /// Whether the replica lacks a committed change of the primary.
    #[n(2)]
    pub is_behind: bool,
    /// Why replication failed.
    #[n(3)]
    pub error: Option<String>,
    /// The data keys of the versions that are still to be copied, encrypted for the replica.
    #[n(4)]
    pub keys: Vec<PendingKeyRecord>,
    /// The ARN of the KMS key with which the caller who added the replica was allowed to decrypt.
    #[n(5)]
    pub admitted_key_arn: String,
    /// The unique id of the user, role or account that added the replica.
    #[n(6)]
    pub admitted_by: Option<String>,
}

/// The data key of a version that a replica lacks.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PendingKeyRecord {
    #[n(0)]
    pub version_id: String,
    #[n(1)]
    pub key: DataKeyRecord,
}

/// A primary secret, as its replica knows it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PrimaryRecord {
    #[n(0)]
    pub arn: String,
    /// Whether the primary has ever associated this replica.
    #[n(1)]
    pub was_associated: bool,
}

/// The value of a version, encrypted with AES-256-GCM under a data key of its own.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SecretValueRecord {
    /// The SecretVersionId in the encryption context. A test copy has that of its original.
    #[n(0)]
    pub version_id: String,
    #[n(1)]
    pub is_binary: bool,
    #[cbor(n(2), with = "minicbor::bytes")]
    pub ciphertext: Vec<u8>,
    /// The data key under each KMS key that can decrypt it, newest first.
    #[n(3)]
    pub keys: Vec<DataKeyRecord>,
}

impl SecretValueRecord {
    /// Returns its approximate size in bytes, in memory or encoded.
    pub fn size(&self) -> usize {
        let keys = self
            .keys
            .iter()
            .map(|key| size_of_val(key) + key.key_arn.len() + key.ciphertext.len());
        size_of::<Self>() + self.version_id.len() + self.ciphertext.len() + keys.sum::<usize>()
    }

    /// Returns whether the KMS key `key_arn` can decrypt the value.
    pub fn is_under(&self, key_arn: &str) -> bool {
        self.keys.iter().any(|key| key.key_arn == key_arn)
    }
}

/// A data key, encrypted under a KMS key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DataKeyRecord {
    #[n(0)]
    pub key_arn: String,
    /// Whether the KMS key is the AWS managed key.
    #[n(1)]
    pub is_default: bool,
    #[cbor(n(2), with = "minicbor::bytes")]
    pub ciphertext: Vec<u8>,
}

records!(SecretRecord, SecretValueRecord);

#[cfg(test)]
mod tests;
