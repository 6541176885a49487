//! The stored form of clusters of HSMs, of what they keep, and of their backups. Users, objects and keys are sealed by the HSMs, and
//! opaque here.

use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};

use crate::storage::records::{Millis, TagRecord, records, text};

/// A cluster of HSMs.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HsmClusterRecord {
    /// The account it belongs to.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region it is in.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// `cluster-…`; of a development server the name of its own cluster.
    #[n(2)]
    pub id: String,
    /// When it was made.
    #[n(3)]
    pub created: Millis,
    /// Random; what its HSMs keep is stored under it.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub storage_id: [u8; 16],
    /// Where it is in its life.
    #[n(5)]
    pub stage: ClusterStage,
    /// What makes it this cluster; nothing before its first HSM started, and after its last one was wiped.
    #[n(6)]
    pub identity: Option<HsmIdentityRecord>,
    /// Its HSMs, in the order they were made.
    #[n(7)]
    pub hsms: Vec<HostedHsmRecord>,
    /// `hsm2m.medium`, or another.
    #[n(8)]
    pub hsm_type: String,
    /// Whether it was made in the mode FIPS.
    #[n(9)]
    pub is_fips: bool,
    /// Whether its addresses are of both kinds.
    #[n(10)]
    pub is_dualstack: bool,
    /// The subnets that it may have HSMs in, each in a zone of its own.
    #[n(11)]
    pub subnets: Vec<SubnetRecord>,
    /// How long its backups are kept.
    #[n(12)]
    pub retention_days: u16,
    /// The backup that it was made of.
    #[n(13)]
    pub source_backup: Option<String>,
    /// Its tags, in the order they were added.
    #[n(14)]
    pub tags: Vec<TagRecord>,
    /// Its last backup.
    #[n(15)]
    pub last_backup: Option<LastBackupRecord>,
    /// What it is still to be given of a backup.
    #[n(16)]
    pub restoring: Option<BackupContentRecord>,
}

/// The last backup of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct LastBackupRecord {
    /// `backup-…`.
    #[n(0)]
    pub id: String,
    /// When it was made.
    #[n(1)]
    pub time: Millis,
    /// How many changes there were.
    #[n(2)]
    pub sequence: u64,
}

/// What HSMs kept when their cluster was backed up.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct BackupContentRecord {
    /// Unique; the parts are stored under it, for all copies once.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub id: [u8; 16],
    /// How many parts there are.
    #[n(1)]
    pub parts: u32,
    /// The head of all of it.
    #[n(2)]
    pub head: HsmHeadRecord,
}

/// Where a cluster is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(crate) enum ClusterStage {
    /// There.
    #[n(1)]
    Available,
    /// What a backup has is still being copied.
    #[n(2)]
    Restoring,
    /// What it kept is being deleted.
    #[n(3)]
    Deleting,
    /// Its last HSM wiped itself: nobody has its keys.
    #[n(4)]
    Zeroized,
}

/// What a cluster and all its backups have in common. Certificates are in DER.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HsmIdentityRecord {
    /// The cluster's root key, as only an HSM of this domain opens it.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub seal: Vec<u8>,
    /// What applications know the HSMs by, a SubjectPublicKeyInfo.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: Vec<u8>,
    /// The request for the cluster's certificate.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub csr: Vec<u8>,
    /// The certificate of the first HSM.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub hsm_certificate: Vec<u8>,
    /// The certificate of the key that signed it.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub hardware_certificate: Vec<u8>,
    /// The cluster's certificate, which its owner signed; empty before.
    #[cbor(n(5), with = "minicbor::bytes")]
    pub certificate: Vec<u8>,
    /// The certificate of its owner's authority; empty before.
    #[cbor(n(6), with = "minicbor::bytes")]
    pub trust_anchor: Vec<u8>,
}

/// An HSM of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HostedHsmRecord {
    /// `hsm-…`.
    #[n(0)]
    pub id: String,
    /// Its zone.
    #[n(1)]
    pub zone: String,
    /// Its subnet.
    #[n(2)]
    pub subnet: String,
    /// The name of its network interface.
    #[n(3)]
    pub interface: String,
    /// The address of that.
    #[n(4)]
    pub address: String,
    /// Where it is in its life.
    #[n(5)]
    pub stage: HsmStage,
}

/// Where an HSM is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(crate) enum HsmStage {
    /// It has never run.
    #[n(1)]
    New,
    /// It runs whenever the server is open.
    #[n(2)]
    Started,
    /// It is to end, and be forgotten.
    #[n(3)]
    Deleting,
    /// It wiped itself, and never starts again.
    #[n(4)]
    Zeroized,
}

/// A subnet, and the zone that it stands for.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SubnetRecord {
    /// `us-east-1a`.
    #[n(0)]
    pub zone: String,
    /// `subnet-…`.
    #[n(1)]
    pub id: String,
}

/// A backup of a cluster, without what its HSMs keep.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HsmBackupRecord {
    /// The account it belongs to.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region it is in.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// `backup-…`.
    #[n(2)]
    pub id: String,
    /// The cluster.
    #[n(3)]
    pub cluster: String,
    /// When it was made.
    #[n(4)]
    pub created: Millis,
    /// What the HSMs kept.
    #[n(5)]
    pub content: BackupContentRecord,
    /// What made it that cluster.
    #[n(6)]
    pub identity: HsmIdentityRecord,
    /// `hsm2m.medium`, or another.
    #[n(7)]
    pub hsm_type: String,
    /// Whether the cluster was made in the mode FIPS.
    #[n(8)]
    pub is_fips: bool,
    /// How long it lasts, where its cluster does not say so any more; for ever if it is a copy.
    #[n(9)]
    pub retention_days: Option<u16>,
    /// Whether somebody said that it never ends.
    #[n(10)]
    pub never_expires: bool,
    /// When it is gone, if it was deleted.
    #[n(11)]
    pub purge_at: Option<Millis>,
    /// What it is a copy of.
    #[n(12)]
    pub source: Option<BackupSourceRecord>,
    /// Its tags, in the order they were added.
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
}

impl HsmBackupRecord {
    /// How long a deleted or expired backup can be restored (AWS CloudHSM API, DeleteBackup).
    pub(crate) const RECOVERY_WINDOW: Duration = Duration::from_secs(7 * 24 * 60 * 60);

    /// Returns the policy to evaluate. One that still names users and roles by ARN shares nothing.
    pub(crate) fn sharing_policy(&self) -> Option<&str> {
        self.written_policy.as_ref().and(self.policy.as_deref())
    }
}

/// What a backup is a copy of.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct BackupSourceRecord {
    /// The Region.
    #[cbor(n(0), with = "text")]
    pub region: Region,
    /// The backup there.
    #[n(1)]
    pub backup: String,
    /// When it was copied.
    #[n(2)]
    pub copied: Millis,
}

/// Some of what the HSMs of a cluster kept when it was backed up.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HsmBackupPartRecord {
    /// The records.
    #[n(0)]
    pub records: Vec<HsmRecord>,
}

/// An object, a user or another record of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HsmRecord {
    /// Its number.
    #[n(0)]
    pub number: u64,
    /// Its sealed content.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub value: Vec<u8>,
}

/// What tells which records a cluster has, all of them and none but them.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct HsmHeadRecord {
    /// How many changes there were.
    #[n(0)]
    pub sequence: u64,
    /// The head, authenticated by the cluster.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub head: Vec<u8>,
}

records!(
    HsmBackupPartRecord,
    HsmBackupRecord,
    HsmClusterRecord,
    HsmHeadRecord,
    HsmRecord
);

#[cfg(test)]
mod tests;
