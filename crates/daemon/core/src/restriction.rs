//! The table of activities that each server state forbids (docs/design/takeover.md).

use strongroom_aws::text;

/// An activity that a server performs only in some states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Answering calls.
    Serve,
    /// Reporting readiness to load balancers.
    BeReady,
    /// Committing anything but bookkeeping, which the server updates by itself, such as the last
    /// uses of keys.
    Change,
    /// Committing key material or a secret value.
    AddMaterial,
    /// Writing the backup journal.
    Lead,
    /// Backups, deliveries, renewals and the retention of logs.
    RunSchedules,
    /// Deleting keys, secrets and CAs, and rotating them on a schedule.
    Destroy,
}

/// A reason why a server refrains from some activities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restriction {
    /// The server is sealed, or an operator is cutting off all access.
    Sealed,
    /// The store does not match its anchor, the file that detects rollbacks.
    Anchor,
    /// The server is a standby that applies the journal, and answers no calls.
    Standby,
    /// The server is a standby that applies the journal, and answers the calls that change nothing.
    ReadOnly,
    /// The server is a read-only standby whose data may be older than its settings allow.
    Stale,
    /// The key process does not answer.
    KeyProcess,
    /// The audit log cannot be written.
    AuditLog,
    /// The node's TLS certificate has expired, and another node can serve.
    Certificate,
    /// The node has no lease, or is being removed.
    Cluster,
    /// A standby has replaced the server.
    Superseded,
    /// A serving standby may have replaced the server.
    ///
    /// This is assumed if the journal has been unreadable since unsealing. It is also assumed if
    /// the server is on hold, and the journal shows that another server has continued this server's
    /// history.
    MayBeSuperseded,
    /// The store lacks changes of its journal, and could not catch up.
    Behind,
    /// The store and its journal each have changes that the other lacks.
    Forked,
    /// The store was restored or has applied missing changes from its journal, and no operator has
    /// resumed the server.
    Restored,
    /// Another node leads.
    Follower,
    /// Key material cannot be copied to the journal.
    JournalRequired,
    /// The store has not been compared with its journal recently.
    Uncompared,
    /// The backup target also has the backups or journal of a competing store, or this store
    /// records that it has found those there earlier.
    OtherHistory,
    /// The store has a version that must be migrated first.
    Unmigrated,
}

impl Activity {
    /// All activities.
    pub const ALL: [Self; 7] = [
        Self::Serve,
        Self::BeReady,
        Self::Change,
        Self::AddMaterial,
        Self::Lead,
        Self::RunSchedules,
        Self::Destroy,
    ];

    /// Returns its name in `status` and the metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Serve => "serve",
            Self::BeReady => "be_ready",
            Self::Change => "change",
            Self::AddMaterial => "add_material",
            Self::Lead => "lead",
            Self::RunSchedules => "run_schedules",
            Self::Destroy => "destroy",
        }
    }

    /// Returns the restrictions that forbid it, the most fundamental first.
    #[inline]
    pub const fn forbidden_by(self) -> &'static [Restriction] {
        use Restriction::*;
        match self {
            Self::Serve => &[
                Sealed, Standby, Stale, Cluster, Superseded, Behind, Unmigrated,
            ],
            Self::BeReady => &[
                Sealed,
                Anchor,
                Standby,
                Stale,
                KeyProcess,
                AuditLog,
                Certificate,
                Cluster,
                Superseded,
                Behind,
                MayBeSuperseded,
                Unmigrated,
            ],
            Self::Change => &[Sealed, Standby, ReadOnly, Superseded, Behind],
            Self::AddMaterial => &[
                Sealed,
                Standby,
                ReadOnly,
                Superseded,
                Behind,
                Forked,
                JournalRequired,
            ],
            Self::Lead => &[
                Sealed, Standby, ReadOnly, Superseded, Behind, Forked, Restored, Follower,
            ],
            Self::RunSchedules => &[
                Sealed, Standby, ReadOnly, Superseded, Behind, Forked, Restored, Unmigrated,
            ],
            Self::Destroy => &[
                Sealed,
                Standby,
                ReadOnly,
                Cluster,
                Superseded,
                Behind,
                Forked,
                Restored,
                OtherHistory,
                Uncompared,
                Unmigrated,
            ],
        }
    }
}

impl Restriction {
    /// Returns its name in `status`, `/ready` and the metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Sealed => "sealed",
            Self::Anchor => "anchor",
            Self::Standby => "standby",
            Self::ReadOnly => "read_only",
            Self::Stale => "stale",
            Self::KeyProcess => "key_process",
            Self::AuditLog => "audit_log",
            Self::Certificate => "certificate",
            Self::Cluster => "cluster",
            Self::Superseded => "superseded",
            Self::MayBeSuperseded => "may_be_superseded",
            Self::Behind => "behind",
            Self::Forked => "forked",
            Self::Restored => "restored",
            Self::Follower => "follower",
            Self::JournalRequired => "journal_required",
            Self::Uncompared => "uncompared",
            Self::OtherHistory => "other_history",
            Self::Unmigrated => "unmigrated",
        }
    }

    /// Returns the message for a client whose call it prevents.
    pub fn client_message(self) -> &'static str {
        match self {
            Self::Sealed | Self::Anchor | Self::Standby => text::SEALED,
            Self::ReadOnly => text::READ_ONLY,
            Self::Stale => text::STALE,
            Self::KeyProcess => text::KEY_PROCESS_UNAVAILABLE,
            Self::AuditLog => text::AUDIT_UNAVAILABLE,
            Self::Certificate | Self::Cluster | Self::Follower => text::NO_LEASE,
            Self::Superseded => text::SUPERSEDED,
            Self::Behind | Self::Forked => text::BEHIND,
            Self::MayBeSuperseded => text::MAY_BE_SUPERSEDED,
            Self::Unmigrated => text::UNMIGRATED,
            Self::Restored | Self::JournalRequired | Self::Uncompared | Self::OtherHistory => {
                text::JOURNAL_UNAVAILABLE
            }
        }
    }
}
