//! The reply to a request for the server's status.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_backup::journal::JournalStatus;
use strongroom_backup::schedule::BackupStatus;
use strongroom_core::nodes::NodeStatus;
use strongroom_server::server::health::ListedFinding;
use strongroom_server::server::notices::ForClients;
use strongroom_server::server::tamper::TamperStatus;

use crate::clock::ClockStatus;
use crate::processes::Processes;
use crate::upgrade::UpgradeStatus;

/// How the server is.
#[derive(Serialize, Deserialize)]
pub struct StatusAnswer {
    /// `open`, `opening` (unsealed, but the store cannot be read), `unanchored` (unsealed, but the store does not fit
    /// its anchor), `behind`, `standby`, `sealed`, `empty`, `failed` or `restarting`.
    pub state: String,
    /// Each activity that this state forbids, with the reason.
    #[serde(default)]
    pub restrictions: BTreeMap<String, String>,
    /// What needs an operator; absent from the answer of an older server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditions: Option<Vec<ListedFinding>>,
    /// `key-file`, `passphrase`, `shares`, or `slots` if those are of several kinds; absent while restarting.
    pub seal: Option<String>,
    /// The slot that unsealed the server; absent while sealed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsealed_by: Option<String>,
    /// Shares given so far.
    pub shares_given: u8,
    /// Shares needed to unseal.
    pub shares_needed: u8,
    /// The version of `hsm.seal`.
    pub seal_version: u64,
    /// The current epoch of the domain key.
    pub epoch: u32,
    /// The epochs whose keys are kept.
    pub epochs: Vec<u32>,
    /// Self-tests passed at power-up.
    pub self_tests_passed: u32,
    /// Why a server that can open without people is still sealed.
    #[serde(default)]
    pub sealed_because: Option<String>,
    /// The sensors and the seal hold.
    #[serde(default)]
    pub tamper: TamperStatus,
    /// What clients need; absent while the server starts.
    #[serde(default)]
    pub clients: Option<ForClients>,
    /// What is wrong with files that were to be read again: certificates, and keys of identity providers.
    #[serde(default)]
    pub not_renewed: Vec<String>,
    /// The key to which unseal secrets must be sealed, in hexadecimal.
    pub exchange_key: String,
    /// The protections of the key process by name, and whether they hold here.
    pub protections: Vec<(String, bool)>,
    /// Whether the store can prove absence and accepts changes; absent while sealed.
    pub store: Option<StoreAnswer>,
    /// How the store does not fit its anchor; absent when it does, and before it was compared.
    #[serde(default)]
    pub anchor: Option<AnchorAnswer>,
    /// Both clocks; absent if they agree, and while sealed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockStatus>,
    /// Scheduled backups; absent without a schedule, and while sealed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// The conditions that hold, but that the configuration accepts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_conditions: Vec<ListedFinding>,
    /// The backup journal; absent without one, and while sealed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal: Option<JournalStatus>,
    /// The stored version; absent while sealed, if it cannot be read, and from an older server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<UpgradeStatus>,
    /// How the audit log is.
    pub audit: AuditAnswer,
    /// How it takes part in its cluster; absent on a single server, and while sealed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeStatus>,
    /// The key process, the HSMs and the S3 gateway.
    #[serde(flatten)]
    pub processes: Processes,
}

/// Where store and anchor are, and how that goes together.
#[derive(Serialize, Deserialize)]
pub struct AnchorAnswer {
    /// `fits`, `store-behind`, `store-changed`, `store-unstated`, `anchor-missing`, `anchor-behind` or `seal-behind`.
    pub fit: String,
    /// The same in words.
    pub text: String,
    /// Where the anchor file says that the store was last; absent when it says nothing.
    pub anchor: Option<PositionAnswer>,
    /// Where the store says that it is; absent when it says nothing.
    pub store: Option<PositionAnswer>,
}

/// How far a store is.
#[derive(Serialize, Deserialize)]
pub struct PositionAnswer {
    /// How often a store was accepted that did not fit.
    pub epoch: u32,
    /// Counts its commits.
    pub sequence: u64,
    /// The version of `hsm.seal`.
    pub seal: u64,
}

/// How the audit log is.
#[derive(Serialize, Deserialize)]
pub struct AuditAnswer {
    /// `whole`; `in-use`: most changes are refused; `used-up`: only calls that end access work.
    pub reserve: String,
    /// Records since the log began.
    pub records: u64,
    /// Records that wait to be written.
    pub queue: usize,
    /// For how long the oldest record has not been synced, in milliseconds; absent when all are.
    pub unsynced_millis: Option<u64>,
    /// When the last checkpoint was signed, in ISO 8601; absent without one.
    pub last_checkpoint: Option<String>,
    /// Records after it.
    pub unsigned: u64,
    /// Outbox entries that cannot be read and are passed over.
    pub passed_over: u64,
}

/// How the store is.
#[derive(Serialize, Deserialize)]
pub struct StoreAnswer {
    /// Whether a missing record is certain to be missing.
    pub absence_proved: bool,
    /// Whether changes are accepted.
    pub writable: bool,
    /// Whether all of it was read since the start; a large store is taken for what it was at the end until then.
    pub surveyed: bool,
    /// Keys that wait for their deletion.
    pub keys_pending_deletion: usize,
    /// Whether deletion is held: the wall clock jumped ahead, or timers cannot be read.
    pub deletion_held: bool,
}
