//! The list of conditions. Their names are public: alert rules and scripts match them.

use crate::Severity;

macro_rules! conditions {
    ($($variant:ident $name:literal $severity:ident $summary:literal;)*) => {
        /// A kind of problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Condition {
            $(#[doc = $summary] $variant,)*
        }

        impl Condition {
            /// All conditions.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns its name.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// Returns how urgent it is.
            pub fn severity(self) -> Severity {
                match self {
                    $(Self::$variant => Severity::$severity,)*
                }
            }

            /// Describes it in one sentence that reveals nothing about a particular server.
            pub fn summary(self) -> &'static str {
                match self {
                    $(Self::$variant => $summary,)*
                }
            }
        }
    };
}

conditions! {
    // The server and its processes.
    Sealed "sealed" Critical "The server is sealed.";

    // Keys, secrets and certificates.
    KeyMaterialExpiring "key_material_expiring" Warning "Imported key material expires soon.";

    // The disk and the audit log.
    DiskFull "disk_full" Critical "The disk is full, so most changes are refused.";
    DiskFilling "disk_filling" Warning "The disk is filling up.";
    AuditPruningStalled "audit_pruning_stalled" Warning "The audit log exceeds its retention.";

    // Backups.
    BackupFailed "backup_failed" Warning "The last scheduled backup failed.";
    BackupOverdue "backup_overdue" Warning "The newest backup is older than its schedule allows.";

    // etcd.
    EtcdCertificateExpiring "etcd_certificate_expiring" Warning "A certificate for etcd expires soon.";
    EtcdCertificateExpired "etcd_certificate_expired" Critical "A certificate for etcd has expired.";
    EtcdMemberUnreachable "etcd_member_unreachable" Warning "A member of etcd does not answer.";
    EtcdEndpointOutdated "etcd_endpoint_outdated" Warning "A configured endpoint no longer leads to etcd.";
    EtcdAlarm "etcd_alarm" Critical "etcd has raised an alarm, and refuses changes.";

    // The cluster.
    EtcdUnavailable "etcd_unavailable" Critical "etcd does not answer, so changes are refused.";
    EtcdHistoryLost "etcd_history_lost" Critical "The store in etcd does not continue this node's copy.";
    EtcdRecordsAltered "etcd_records_altered" Critical "Something other than a node changed records in etcd.";
    EtcdFilling "etcd_filling" Warning "etcd is approaching its quota.";
    EtcdFull "etcd_full" Critical "etcd is too full for most changes.";
    EtcdCompactionFailing "etcd_compaction_failing" Warning "Old revisions cannot be discarded from etcd.";
    NodeNotServing "node_not_serving" Critical "This node holds no lease, and refuses calls.";
    NodeUnreachable "node_unreachable" Warning "Another node does not answer.";
    NodeClockWrong "node_clock_wrong" Critical "This node's clock disagrees with those of the other nodes.";
    NodeClocksDiffer "node_clocks_differ" Warning "Another node's clock disagrees with this node's.";
    NodeReadOnly "node_read_only" Critical "An operator has let this node serve without etcd and without some nodes.";
    NodeSettingsDiffer "node_settings_differ" Warning "Nodes have different settings or versions.";
    NoLeader "no_leader" Critical "No node leads, so changes are refused.";
}
