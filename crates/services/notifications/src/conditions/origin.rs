//! Decides whose alert a condition is: that of a site, or of one of its nodes.
//!
//! INVARIANT: two servers send the same origin for a condition only if they exchange their claims
//! on it. Neither can then resolve an alert whose condition the other still has.

use serde::{Deserialize, Serialize};
use strongroom_core::nodes::NodeId;
use strongroom_health::Condition;

use crate::subscription::Scope;

/// The conditions of what all nodes share: the store, its resources, its backups and the cluster.
/// Any other is about the node that has it, which at worst opens one alert for each node.
const OF_SITE: &[Condition] = &[
    Condition::AuditGap,
    Condition::BackupDamaged,
    Condition::BackupFailed,
    Condition::BackupOverdue,
    Condition::BackupTargetUnshared,
    Condition::CaExpired,
    Condition::CaExpiring,
    Condition::CertificateRenewalFailed,
    Condition::CrlExpiring,
    Condition::CrlUnavailable,
    Condition::DeletionHeld,
    Condition::EtcdAlarm,
    Condition::EtcdCompactionFailing,
    Condition::EtcdFilling,
    Condition::EtcdFull,
    Condition::EtcdMemberUnreachable,
    Condition::EtcdRecordsAltered,
    Condition::EtcdUsageUnknown,
    Condition::HistoryForked,
    Condition::HsmBackupOverdue,
    Condition::HsmCertificateExpired,
    Condition::HsmCertificateExpiring,
    Condition::ImportedCertificateExpiring,
    Condition::JournalFailing,
    Condition::KeyDeletionOverdue,
    Condition::KeyMaterialExpired,
    Condition::KeyMaterialExpiring,
    Condition::KeyRotationOverdue,
    Condition::KeyStoreDisconnected,
    Condition::KmipCertificateExpired,
    Condition::KmipCertificateExpiring,
    Condition::KmipKeysMixed,
    Condition::NeededKeyPendingDeletion,
    Condition::NoBackups,
    Condition::NoJournal,
    Condition::NoLeader,
    Condition::NodeClocksDiffer,
    Condition::NodeSettingsDiffer,
    Condition::NodeUnreachable,
    Condition::RestoreHold,
    Condition::RoleTrustOpen,
    Condition::SecretNearlyFull,
    Condition::SecretReplicaFailed,
    Condition::SecretRotationOverdue,
    Condition::SharesUntested,
    Condition::SlotUntested,
    Condition::StandbySilent,
    Condition::StoreBehind,
    Condition::StoreForked,
    Condition::Superseded,
    Condition::TokenKeyMissing,
    Condition::TrailDeliveryFailing,
];

/// The server that reports. All of it is known while the server is sealed.
pub struct Sender {
    /// Its name for people: that of the node, or of the machine.
    pub name: String,
    /// The ID of its data folder, which no copy shares.
    pub folder: String,
    /// The ID of its site, which the nodes of a cluster share.
    pub site: String,
    /// Its number, if it is a node.
    pub node: Option<NodeId>,
}

/// The part of an alert's identity that tells servers apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    pub(super) site: Option<String>,
    pub(super) node: Option<String>,
}

impl Sender {
    /// Returns the origin of its own conditions. An account learns no name of a machine.
    pub(super) fn origin(&self, scope: Scope) -> Origin {
        Origin {
            site: Some(self.site.clone()),
            node: self.node.map(|number| match scope {
                Scope::Server => self.name.clone(),
                Scope::Account(_) => number.to_string(),
            }),
        }
    }
}

impl Origin {
    /// Returns the origin of the condition `name`, if a server with this origin reports it.
    pub(super) fn of(&self, name: &str) -> Self {
        Self {
            site: self.site.clone(),
            node: self.node.clone().filter(|_| !is_of_site(name)),
        }
    }
}

/// Returns whether the nodes of a cluster have one alert for the condition `name`.
pub(super) fn is_of_site(name: &str) -> bool {
    OF_SITE.iter().any(|condition| condition.name() == name)
}
