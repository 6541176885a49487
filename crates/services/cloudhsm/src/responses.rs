//! Converts stored clusters, HSMs and backups to the shapes of the API.

use std::net::Ipv6Addr;

use strongroom_aws::cloudhsm::{
    Backup, BackupPolicy, BackupRetentionPolicy, BackupRetentionType, BackupState, Boolean,
    Certificates, Cluster, ClusterMode, ClusterState, ExternalSubnetMapping, Hsm, HsmState, Hsms,
    NetworkType, Tag, TagList, Timestamp,
};
use strongroom_base::hex;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;

use super::certificates;
use super::health::{self, Health};
use super::queries::ResourceName;
use super::records::{
    ClusterStage, HostedHsmRecord, HsmBackupRecord, HsmClusterRecord, HsmIdentityRecord, HsmStage,
};
use crate::queries::HsmQueries;

/// The number of hexadecimal digits in an EC2 resource id.
const EC2_ID_DIGITS: usize = 17;
const HSM_ZEROIZED: &str = "The HSM zeroized itself and cannot be restarted.";
const CLUSTER_ZEROIZED: &str = "All HSMs zeroized themselves, and the cluster's keys are lost. Restore a backup into a new cluster.";
const HSM_SEALED: &str = "The HSM is sealed. Run `strongroom unseal`.";

/// Describes a cluster.
pub(super) fn cluster(core: &Core, record: &HsmClusterRecord) -> Result<Cluster, Failure> {
    let state = state(core, record)?;
    let message = (state == ClusterState::Degraded).then(|| CLUSTER_ZEROIZED.into());
    let identity = record.identity.as_ref();
    Ok(Cluster {
        backup_policy: Some(BackupPolicy::Default),
        backup_retention_policy: Some(BackupRetentionPolicy {
            kind: Some(BackupRetentionType::Days),
            value: Some(record.retention_days.to_string().into()),
        }),
        cluster_id: Some(record.id.as_str().into()),
        create_timestamp: Some(Timestamp(record.created.into())),
        hsms: Some(Hsms(
            (record.hsms.iter())
                .map(|item| hsm(core, record, item))
                .collect(),
        )),
        hsm_type: Some(record.hsm_type.as_str().into()),
        security_group: Some(ec2_id("sg", &[&record.id]).into()),
        source_backup_id: record.source_backup.as_deref().map(Into::into),
        state: Some(state),
        state_message: message,
        subnet_mapping: Some(ExternalSubnetMapping(
            (record.subnets.iter())
                .map(|subnet| (subnet.zone.as_str().into(), subnet.id.as_str().into()))
                .collect(),
        )),
        vpc_id: Some(vpc(record).into()),
        network_type: Some(match record.is_dualstack {
            true => NetworkType::Dualstack,
            false => NetworkType::Ipv4,
        }),
        certificates: Some(identity.map_or_else(Certificates::default, cluster_certificates)),
        tag_list: tags(&record.tags),
        mode: Some(mode(record.is_fips)),
        ..Cluster::default()
    })
}

/// Derives the state of a cluster from its records and its running HSMs.
pub(super) fn state(core: &Core, record: &HsmClusterRecord) -> Result<ClusterState, Failure> {
    let has_certificate =
        (record.identity.as_ref()).is_some_and(|identity| !identity.certificate.is_empty());
    Ok(match record.stage {
        ClusterStage::Restoring => ClusterState::CreateInProgress,
        ClusterStage::Deleting => ClusterState::DeleteInProgress,
        ClusterStage::Zeroized => ClusterState::Degraded,
        ClusterStage::Available if !has_certificate => ClusterState::Uninitialized,
        // Activation creates the first record, which is the admin.
        ClusterStage::Available => {
            let first = core.records.list_hsm_records(&record.storage_id, None, 1)?;
            match first.records.is_empty() {
                true if !is_serving(core, record) => ClusterState::InitializeInProgress,
                true => ClusterState::Initialized,
                false => ClusterState::Active,
            }
        }
    })
}

/// Returns whether at least one HSM serves applications, or the cluster has no HSMs.
fn is_serving(core: &Core, record: &HsmClusterRecord) -> bool {
    let mut hsms = record.hsms.iter();
    record.hsms.is_empty() || hsms.any(|hsm| health::of(core, hsm) == Health::Serving)
}

/// AWS CloudHSM API, Certificates: the CSR and the hardware chain before initialization, and the
/// cluster certificate afterwards.
fn cluster_certificates(identity: &HsmIdentityRecord) -> Certificates {
    if !identity.certificate.is_empty() {
        let certificate = certificates::certificate(&identity.certificate);
        return Certificates {
            cluster_certificate: Some(certificate.into()),
            ..Certificates::default()
        };
    }
    let hardware = certificates::certificate(&identity.hardware_certificate);
    Certificates {
        cluster_csr: Some(certificates::request(&identity.csr).into()),
        hsm_certificate: Some(certificates::certificate(&identity.hsm_certificate).into()),
        aws_hardware_certificate: Some(hardware.as_str().into()),
        manufacturer_hardware_certificate: Some(hardware.into()),
        cluster_certificate: None,
    }
}

/// Describes an HSM.
pub(super) fn hsm(core: &Core, cluster: &HsmClusterRecord, record: &HostedHsmRecord) -> Hsm {
    let (state, message) = hsm_state(core, cluster, record);
    Hsm {
        availability_zone: Some(record.zone.as_str().into()),
        cluster_id: Some(cluster.id.as_str().into()),
        subnet_id: Some(record.subnet.as_str().into()),
        eni_id: Some(record.interface.as_str().into()),
        eni_ip: Some(record.address.as_str().into()),
        eni_ip_v6: cluster
            .is_dualstack
            .then(|| ipv6_address(record).to_string().into()),
        hsm_id: record.id.as_str().into(),
        hsm_type: Some(cluster.hsm_type.as_str().into()),
        state: Some(state),
        state_message: message.map(Into::into),
    }
}

/// Derives a unique local address (RFC 4193) from the id of an HSM.
fn ipv6_address(record: &HostedHsmRecord) -> Ipv6Addr {
    let [a, b, c, d, e, f, g, h, ..] = sha256(&[record.id.as_bytes()]);
    Ipv6Addr::from([0xfd, 0, 0, 0, 0, 0, 0, 0, a, b, c, d, e, f, g, h])
}

fn hsm_state(
    core: &Core,
    cluster: &HsmClusterRecord,
    record: &HostedHsmRecord,
) -> (HsmState, Option<String>) {
    let unhealthy = match record.stage {
        HsmStage::Deleting => return (HsmState::DeleteInProgress, None),
        HsmStage::Zeroized => return (HsmState::Degraded, Some(HSM_ZEROIZED.to_owned())),
        HsmStage::New => HsmState::CreateInProgress,
        HsmStage::Started => HsmState::Degraded,
    };
    match health::of(core, record) {
        Health::Starting => (HsmState::CreateInProgress, None),
        // The record was read before the HSM stored its certificates.
        Health::Uninitialized if cluster.identity.is_none() => (HsmState::CreateInProgress, None),
        Health::Serving | Health::Uninitialized => (HsmState::Active, None),
        Health::Sealed => (unhealthy, Some(HSM_SEALED.to_owned())),
        Health::Failing(reason) => (unhealthy, Some(reason)),
        Health::Zeroized => (HsmState::Degraded, Some(HSM_ZEROIZED.to_owned())),
    }
}

/// Describes a backup.
pub(super) fn backup(record: &HsmBackupRecord) -> Backup {
    let source = record.source.as_ref();
    Backup {
        backup_id: record.id.as_str().into(),
        backup_arn: Some(ResourceName::of_backup(record).arn().into()),
        backup_state: Some(backup_state(record)),
        cluster_id: Some(record.cluster.as_str().into()),
        create_timestamp: Some(Timestamp(record.created.into())),
        copy_timestamp: source.map(|source| Timestamp(source.copied.into())),
        never_expires: Some(Boolean(record.never_expires)),
        source_region: source.map(|source| source.region.as_str().into()),
        source_backup: source.map(|source| source.backup.as_str().into()),
        source_cluster: source.map(|_| record.cluster.as_str().into()),
        delete_timestamp: record.purge_at.map(|time| Timestamp(time.into())),
        tag_list: tags(&record.tags),
        hsm_type: Some(record.hsm_type.as_str().into()),
        mode: Some(mode(record.is_fips)),
    }
}

/// Returns the state of a backup.
pub(super) fn backup_state(record: &HsmBackupRecord) -> BackupState {
    match record.purge_at {
        Some(_) => BackupState::PendingDeletion,
        None => BackupState::Ready,
    }
}

fn mode(is_fips: bool) -> ClusterMode {
    match is_fips {
        true => ClusterMode::Fips,
        false => ClusterMode::NonFips,
    }
}

/// Returns `None` if there are no tags, because a TagList must not be empty.
fn tags(records: &[TagRecord]) -> Option<TagList> {
    let tags = records.iter().map(tag).collect::<Vec<_>>();
    (!tags.is_empty()).then_some(TagList(tags))
}

/// Converts a stored tag.
pub(super) fn tag(record: &TagRecord) -> Tag {
    Tag {
        key: record.key.as_str().into(),
        value: record.value.as_str().into(),
    }
}

/// Returns a placeholder VPC id, which is the same for all clusters of an account in a Region.
pub(super) fn vpc(record: &HsmClusterRecord) -> String {
    ec2_id("vpc", &[record.account.as_str(), record.region.as_str()])
}

/// Derives a stable id in the format of EC2 from `inputs`.
pub(super) fn ec2_id(kind: &str, inputs: &[&str]) -> String {
    let parts: Vec<&[u8]> = inputs.iter().map(|part| part.as_bytes()).collect();
    let digits = hex::encode(&sha256(&parts));
    format!("{kind}-{}", digits.get(..EC2_ID_DIGITS).unwrap_or_default())
}
