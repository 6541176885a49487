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
    TamperAlarm "tamper_alarm" Critical "A tamper sensor has sealed the server.";
    TamperSensorUnreadable "tamper_sensor_unreadable" Warning "A tamper sensor cannot be read.";
    SlotNotDestroyable "slot_not_destroyable" Warning "A tamper alarm would not destroy an unattended slot.";
    AnchorMismatch "anchor_mismatch" Critical "The store does not match its rollback anchor.";
    MigrationPending "migration_pending" Critical "The store of an earlier version is not migrated, so calls are refused.";
    StoreDamaged "store_damaged" Critical "The store is damaged.";
    RecordDamaged "record_damaged" Critical "A stored record cannot be read.";
    KeyProcessDown "key_process_down" Critical "The key process does not serve.";
    HsmDown "hsm_down" Critical "An HSM does not serve.";
    GatewayDown "gateway_down" Critical "The S3 or KMIP gateway is not running.";
    ObjectStoreFailing "object_store_failing" Critical "The S3 gateway's object store is full or does not work.";
    CrashLoop "crash_loop" Critical "A process keeps failing.";
    NoSecretMemory "no_secret_memory" Warning "No key is in secret memory, so root can read all keys.";
    SecretMemoryExhausted "secret_memory_exhausted" Warning "Secret memory does not hold all keys.";
    ClocksDisagree "clocks_disagree" Warning "The system clock and domain time disagree.";
    DeletionHeld "deletion_held" Warning "Scheduled deletions are suspended.";
    JobFailing "job_failing" Warning "A background job keeps failing or falls behind.";
    AutoUnsealFailing "auto_unseal_failing" Warning "A source of the unseal secret does not work.";
    SharesUntested "shares_untested" Critical "The shares of a slot's custodians have not been tested.";
    SlotUntested "slot_untested" Warning "An unseal slot has not been tested.";
    FileNotRenewed "file_not_renewed" Warning "A changed file cannot be loaded.";
    TlsCertificateExpiring "tls_certificate_expiring" Warning "A certificate in the server's configuration expires soon.";
    TlsCertificateExpired "tls_certificate_expired" Critical "A certificate in the server's configuration has expired.";
    TlsCertificateUnusable "tls_certificate_unusable" Critical "No client accepts the certificate of a listener.";
    TlsCertificateSuspect "tls_certificate_suspect" Warning "Some clients may reject the certificate of a listener.";

    // Access.
    RoleTrustOpen "role_trust_open" Warning "A role trusts every customer of a shared identity provider.";
    OidcRefreshFailing "oidc_refresh_failing" Warning "The keys of an identity provider cannot be refreshed.";
    SignInFailing "sign_in_failing" Warning "The identity provider does not issue tokens for single sign-on.";
    OidcKeysMissing "oidc_keys_missing" Critical "The keys of an identity provider have never been fetched, so its tokens are refused.";

    // Audit records and deliveries.
    AuditStalled "audit_stalled" Critical "The audit log does not reach the disk.";
    AuditUnsigned "audit_unsigned" Critical "New audit records are not signed.";
    AuditDamaged "audit_damaged" Critical "A segment of the audit log is damaged.";
    AuditRecordsLost "audit_records_lost" Critical "Damaged records cannot be moved to the audit log.";
    AuditCopyLagging "audit_copy_lagging" Warning "Another node or the backup target lacks audit records that this server has.";
    AuditGap "audit_gap" Warning "Audit records may have been lost with a segment or a node.";
    TrailDeliveryFailing "trail_delivery_failing" Warning "The files of a trail cannot be delivered.";
    SyslogDeliveryFailing "syslog_delivery_failing" Warning "Audit events cannot be sent to syslog.";
    WebhookDeliveryFailing "webhook_delivery_failing" Warning "Notifications cannot be delivered to a webhook.";

    // Keys, secrets and certificates.
    KeyMaterialExpiring "key_material_expiring" Warning "Imported key material expires soon.";
    KeyMaterialExpired "key_material_expired" Critical "Imported key material has expired.";
    KeyRotationOverdue "key_rotation_overdue" Warning "The rotation of a key is overdue.";
    KeyDeletionOverdue "key_deletion_overdue" Warning "The deletion of a key is overdue.";
    NeededKeyPendingDeletion "needed_key_pending_deletion" Critical "Live data depends on a key that is pending deletion.";
    KeyStoreDisconnected "key_store_disconnected" Warning "A custom key store that has keys is disconnected.";
    KeyStoreFailing "key_store_failing" Critical "A custom key store cannot be used.";
    TokenKeyMissing "token_key_missing" Critical "The material of a key is missing from its token.";
    SecretRotationOverdue "secret_rotation_overdue" Warning "The rotation of a secret has failed.";
    SecretReplicaFailed "secret_replica_failed" Warning "A replica of a secret is missing or out of date.";
    SecretNearlyFull "secret_nearly_full" Warning "A secret that keeps all its versions will soon take no new one.";
    CaExpiring "ca_expiring" Warning "A certificate authority expires soon.";
    CaExpired "ca_expired" Critical "A certificate authority has expired.";
    CrlExpiring "crl_expiring" Warning "A CRL cannot be renewed.";
    CrlUnavailable "crl_unavailable" Critical "A certificate authority has no valid CRL.";
    CertificateRenewalFailed "certificate_renewal_failed" Warning "The managed renewal of a certificate has failed.";
    ImportedCertificateExpiring "imported_certificate_expiring" Warning "An imported certificate expires soon, or has expired.";
    KmipCertificateExpiring "kmip_certificate_expiring" Warning "A certificate of a KMIP client expires soon.";
    KmipCertificateExpired "kmip_certificate_expired" Critical "An active certificate of a KMIP client has expired.";
    KmipKeysMixed "kmip_keys_mixed" Warning "A KMIP space depends on several KMS keys.";
    HsmCertificateExpiring "hsm_certificate_expiring" Warning "A certificate of an HSM cluster expires soon.";
    HsmCertificateExpired "hsm_certificate_expired" Critical "All client CAs of an HSM cluster have expired.";
    HsmBackupOverdue "hsm_backup_overdue" Warning "The daily backup of an HSM cluster is overdue.";

    // The disk and the audit log.
    DiskFull "disk_full" Critical "The disk is full, so most changes are refused.";
    DiskFilling "disk_filling" Warning "The disk is filling up.";
    AuditPruningStalled "audit_pruning_stalled" Warning "The audit log exceeds its retention.";

    // Backups.
    NoBackups "no_backups" Warning "No backups are scheduled, so all keys are lost with the data folder.";
    NoJournal "no_journal" Warning "The backups have no journal, so a recovery lacks the newest keys and revocations.";
    BackupSharesDisk "backup_shares_disk" Warning "The backups are on the data folder's disk, so all keys are lost with that disk.";
    RestoreHold "restore_hold" Warning "A restored server makes no backups, deliveries, rotations or deletions until it is resumed.";
    BackupFailed "backup_failed" Warning "The last scheduled backup failed.";
    BackupOverdue "backup_overdue" Warning "The newest backup is older than its schedule allows.";
    BackupDamaged "backup_damaged" Warning "A file in the backup target cannot be read back.";
    ObjectBackupFailed "object_backup_failed" Warning "The objects in the S3 gateway's folder are not copied to the backup target.";
    JournalFailing "journal_failing" Critical "Changes are not copied to the backup journal.";
    StandbyBehind "standby_behind" Critical "The standby does not receive the main server's changes.";
    StandbyStale "standby_stale" Critical "The standby may lack revocations, so it refuses calls.";
    StandbySilent "standby_silent" Warning "A standby does not report its uses of keys, so last uses are unknown.";
    HistoryForked "history_forked" Critical "Another copy of this server has its own history, so a recovery can lack keys.";
    StoreBehind "store_behind" Critical "The store lacks changes of its backup journal, so calls are refused.";
    StoreForked "store_forked" Critical "The store and its backup journal have different changes, so new key material is refused.";
    BackupTargetUnusable "backup_target_unusable" Warning "This node could not write the backup journal if it led.";
    BackupTargetUnshared "backup_target_unshared" Critical "The nodes do not share one backup target, so a recovery can lack keys.";
    Superseded "superseded" Critical "A standby has replaced this server, so calls are refused.";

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
    EtcdUsageUnknown "etcd_usage_unknown" Critical "etcd does not report its usage and alarms, so most changes are refused.";
    EtcdCompactionFailing "etcd_compaction_failing" Warning "Old revisions cannot be discarded from etcd.";
    NodeNotServing "node_not_serving" Critical "This node holds no lease, and refuses calls.";
    NodeDuplicated "node_duplicated" Critical "Two processes run as the same node.";
    NodeUnreachable "node_unreachable" Warning "Another node does not answer.";
    NodeClockWrong "node_clock_wrong" Critical "This node's clock disagrees with those of the other nodes.";
    NodeClocksDiffer "node_clocks_differ" Warning "Another node's clock disagrees with this node's.";
    NodeReadOnly "node_read_only" Critical "An operator has let this node serve without etcd and without some nodes.";
    NodeSettingsDiffer "node_settings_differ" Warning "Nodes have different settings or versions.";
    NoLeader "no_leader" Critical "No node leads, so changes are refused.";
}
