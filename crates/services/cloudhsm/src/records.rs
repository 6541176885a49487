//! The stored form of clusters, their HSMs' records, and backups. The HSMs seal users and objects,
//! so those are opaque here.

use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{Millis, TagRecord, records, text};

/// The id of a development server's built-in cluster, and of its only HSM.
pub const DEVELOPMENT: &str = "development";

/// A cluster of HSMs.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmClusterRecord {
    /// The owning account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// `cluster-…`, or `development` for a development server's built-in cluster.
    #[n(2)]
    pub id: String,
    /// The creation time.
    #[n(3)]
    pub created: Millis,
    /// The random prefix under which the HSMs' records are stored.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub storage_id: [u8; 16],
    /// The lifecycle stage.
    #[n(5)]
    pub stage: ClusterStage,
    /// The seal and certificates. Absent before the first HSM starts, and after zeroization.
    #[n(6)]
    pub identity: Option<HsmIdentityRecord>,
    /// The HSMs, in order of creation.
    #[n(7)]
    pub hsms: Vec<HostedHsmRecord>,
    /// The HSM type, such as `hsm2m.medium`.
    #[n(8)]
    pub hsm_type: String,
    /// Whether the mode is FIPS.
    #[n(9)]
    pub is_fips: bool,
    /// Whether HSMs have an IPv6 address as well as an IPv4 address.
    #[n(10)]
    pub is_dualstack: bool,
    /// The subnets for HSMs, one per Availability Zone.
    #[n(11)]
    pub subnets: Vec<SubnetRecord>,
    /// The retention period of its backups.
    #[n(12)]
    pub retention_days: u16,
    /// The id of the backup that it was created from.
    #[n(13)]
    pub source_backup: Option<String>,
    /// The tags, in the order they were added.
    #[n(14)]
    pub tags: Vec<TagRecord>,
    /// The most recent backup.
    #[n(15)]
    pub last_backup: Option<LastBackupRecord>,
    /// The backup content to copy while the stage is [`ClusterStage::Restoring`].
    #[n(16)]
    pub restoring: Option<BackupContentRecord>,
    /// Whether its HSMs enforce the FIPS mode. Absent if not.
    #[n(17)]
    pub enforces_fips: Option<bool>,
}

/// The most recent backup of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LastBackupRecord {
    /// `backup-…`.
    #[n(0)]
    pub id: String,
    /// The creation time.
    #[n(1)]
    pub time: Millis,
    /// The sequence number of the last commit that it covers.
    #[n(2)]
    pub sequence: u64,
}

/// A reference to the records in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BackupContentRecord {
    /// The unique prefix under which the parts are stored. Copies of a backup share the parts.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub id: [u8; 16],
    /// The number of parts.
    #[n(1)]
    pub parts: u32,
    /// The cluster's head at the time of the backup.
    #[n(2)]
    pub head: HsmHeadRecord,
}

/// The lifecycle stage of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ClusterStage {
    /// Its HSMs may run.
    #[n(1)]
    Available,
    /// A backup is being copied into it.
    #[n(2)]
    Restoring,
    /// Its records are being deleted.
    #[n(3)]
    Deleting,
    /// Its last HSM zeroized itself, so its keys are lost.
    #[n(4)]
    Zeroized,
}

/// The cryptographic identity that a cluster shares with its backups. Certificates are in DER.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmIdentityRecord {
    /// The cluster's root key, sealed so that only an HSM of this domain can open it.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub seal: Vec<u8>,
    /// The SubjectPublicKeyInfo by which clients authenticate the HSMs.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: Vec<u8>,
    /// The certificate signing request for that key.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub csr: Vec<u8>,
    /// The certificate of the first HSM.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub hsm_certificate: Vec<u8>,
    /// The certificate of the issuer of `hsm_certificate`.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub hardware_certificate: Vec<u8>,
    /// The cluster certificate, signed by the owner. Empty before InitializeCluster.
    #[cbor(n(5), with = "minicbor::bytes")]
    pub certificate: Vec<u8>,
    /// The owner's CA certificate. Empty before InitializeCluster.
    #[cbor(n(6), with = "minicbor::bytes")]
    pub trust_anchor: Vec<u8>,
}

/// An HSM of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HostedHsmRecord {
    /// `hsm-…`.
    #[n(0)]
    pub id: String,
    /// The Availability Zone.
    #[n(1)]
    pub zone: String,
    /// The subnet id.
    #[n(2)]
    pub subnet: String,
    /// The id of the network interface, `eni-…`.
    #[n(3)]
    pub interface: String,
    /// The IPv4 address of the network interface.
    #[n(4)]
    pub address: String,
    /// The lifecycle stage.
    #[n(5)]
    pub stage: HsmStage,
    /// The name of the node that runs it; absent if a single machine created it. A single machine
    /// ignores and keeps the name, so that the HSM returns to its node after a restore.
    #[n(6)]
    pub node: Option<String>,
}

/// The lifecycle stage of an HSM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum HsmStage {
    /// It has never run.
    #[n(1)]
    New,
    /// It has started before, and runs whenever the server is unsealed.
    #[n(2)]
    Started,
    /// DeleteHsm was called. It is stopped, and removed once the cluster is backed up.
    #[n(3)]
    Deleting,
    /// It zeroized itself, and never starts again.
    #[n(4)]
    Zeroized,
}

/// A subnet and its Availability Zone.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SubnetRecord {
    /// `us-east-1a`.
    #[n(0)]
    pub zone: String,
    /// `subnet-…`.
    #[n(1)]
    pub id: String,
}

/// The metadata of a backup. The records are in [`HsmBackupPartRecord`]s.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmBackupRecord {
    /// The owning account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// `backup-…`.
    #[n(2)]
    pub id: String,
    /// The id of the cluster that was backed up.
    #[n(3)]
    pub cluster: String,
    /// The creation time.
    #[n(4)]
    pub created: Millis,
    /// The backed-up records.
    #[n(5)]
    pub content: BackupContentRecord,
    /// The identity of the cluster.
    #[n(6)]
    pub identity: HsmIdentityRecord,
    /// The HSM type, such as `hsm2m.medium`.
    #[n(7)]
    pub hsm_type: String,
    /// Whether the cluster's mode was FIPS.
    #[n(8)]
    pub is_fips: bool,
    /// The retention period once the cluster is deleted. Absent for a copy, which never expires.
    #[n(9)]
    pub retention_days: Option<u16>,
    /// Whether the owner exempted it from retention.
    #[n(10)]
    pub never_expires: bool,
    /// The end of the recovery window, if the backup is pending deletion.
    #[n(11)]
    pub purge_at: Option<Millis>,
    /// The source, if this is a copy from another Region.
    #[n(12)]
    pub source: Option<BackupSourceRecord>,
    /// The tags, in the order they were added.
    #[n(13)]
    pub tags: Vec<TagRecord>,
    /// The resource policy that shares it, with users and roles replaced by their unique ids.
    #[n(14)]
    pub policy: Option<String>,
    /// That policy as its owner wrote it. If only this is absent, `policy` still contains ARNs.
    #[n(15)]
    pub written_policy: Option<String>,
    /// When its deletion was last cancelled.
    #[n(16)]
    pub restored_at: Option<Millis>,
    /// The same field of the cluster.
    #[n(17)]
    pub enforces_fips: Option<bool>,
}

impl HsmBackupRecord {
    /// How long a deleted or expired backup can be restored (AWS CloudHSM API, DeleteBackup).
    pub(crate) const RECOVERY_WINDOW: Duration = Duration::from_secs(7 * 24 * 60 * 60);

    /// Returns the policy to evaluate. One that still names users and roles by ARN shares nothing.
    pub(crate) fn sharing_policy(&self) -> Option<&str> {
        self.written_policy.as_ref().and(self.policy.as_deref())
    }
}

/// The source of a copied backup.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BackupSourceRecord {
    /// The Region.
    #[cbor(n(0), with = "text")]
    pub region: Region,
    /// The id of the backup in that Region.
    #[n(1)]
    pub backup: String,
    /// When it was copied.
    #[n(2)]
    pub copied: Millis,
}

/// One part of the records in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmBackupPartRecord {
    /// The records.
    #[n(0)]
    pub records: Vec<HsmRecord>,
}

/// An object, a user or another record of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmRecord {
    /// The id that the HSM assigned.
    #[n(0)]
    pub number: u64,
    /// Its sealed content.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub value: Vec<u8>,
}

/// The head of a cluster, with which an HSM verifies that no record is missing, stale or added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct HsmHeadRecord {
    /// The sequence number of the last commit that it covers.
    #[n(0)]
    pub sequence: u64,
    /// The head, authenticated with the cluster's key.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub head: Vec<u8>,
    /// The latest transactions. Absent on a single machine and in backups.
    #[n(2)]
    pub journal: Option<HsmJournalRecord>,
}

/// What the HSMs of other nodes need to know about the transactions up to a head.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct HsmJournalRecord {
    /// The ids that each of the latest transactions wrote or deleted, oldest first.
    #[n(0)]
    pub changed: Vec<Vec<u64>>,
    /// The last stored transaction of each HSM.
    #[n(1)]
    pub origins: Vec<HsmOriginRecord>,
}

/// The last stored transaction of an HSM.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmOriginRecord {
    /// `hsm-…`.
    #[n(0)]
    pub hsm: String,
    /// The SHA-256 hash that identifies the transaction.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub digest: [u8; 32],
}

/// The token label of a restored cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmLabelRecord {
    /// The label of the cluster that was backed up.
    #[n(0)]
    pub label: String,
}

/// The last allowed use of a token key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmKeyUsageRecord {
    /// The storage id of the cluster.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub storage_id: [u8; 16],
    /// The handle of the key.
    #[n(1)]
    pub handle: u64,
    /// The time of the use.
    #[n(2)]
    pub time: Millis,
    /// The name of the HSM user.
    #[n(3)]
    pub user: String,
    /// The kind of use, as in audit records.
    #[n(4)]
    pub kind: String,
}

/// The periods for which the audit log has every use of a cluster's keys.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmCoverageRecord {
    /// The storage id of the cluster.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub storage_id: [u8; 16],
    /// When the recording began, or when the last gap ended that `gaps` had no room for.
    #[n(1)]
    pub since: Millis,
    /// The progress of each HSM that has served since the recording began.
    #[n(2)]
    pub hsms: Vec<HsmProgressRecord>,
    /// The gaps, in the order in which they were found.
    #[n(3)]
    pub gaps: Vec<HsmGapRecord>,
}

/// How far the uses of one HSM are in the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmProgressRecord {
    /// `hsm-…`.
    #[n(0)]
    pub hsm: String,
    /// A random number for the HSM's process. Absent once the end of that process is recorded.
    #[n(1)]
    pub run: Option<u64>,
    /// Each earlier use is in the log, or within a gap.
    #[n(2)]
    pub complete_until: Millis,
    /// When the HSM began to have more totals than the log takes. Absent without such a backlog.
    #[n(3)]
    pub behind_since: Option<Millis>,
}

/// A period in which uses may be missing from the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HsmGapRecord {
    /// `hsm-…`.
    #[n(0)]
    pub hsm: String,
    /// The start of the period.
    #[n(1)]
    pub from: Millis,
    /// Its end.
    #[n(2)]
    pub until: Millis,
    /// The cause, as in the audit record.
    #[n(3)]
    pub cause: String,
}

records!(
    HsmBackupPartRecord,
    HsmBackupRecord,
    HsmClusterRecord,
    HsmCoverageRecord,
    HsmHeadRecord,
    HsmKeyUsageRecord,
    HsmLabelRecord,
    HsmRecord
);

#[cfg(test)]
mod tests;
