//! The reply to a request for the server's status.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_backup::journal::JournalStatus;
use strongroom_backup::schedule::BackupStatus;
use strongroom_core::nodes::NodeStatus;
use strongroom_server::server::health::ListedFinding;
use strongroom_server::server::notices::ClientSettings;
use strongroom_server::server::tamper::TamperStatus;

use crate::clock::ClockStatus;
use crate::processes::Processes;
use crate::upgrade::UpgradeStatus;

/// The status of a server.
#[derive(Serialize, Deserialize)]
pub struct StatusAnswer {
    /// `open`, `opening` (unsealed, but the store cannot be read), `unanchored` (unsealed, but the store does not fit
    /// its anchor), `behind`, `standby`, `sealed`, `empty`, `failed` or `restarting`.
    pub state: String,
    /// Each activity that this state forbids, with the reason.
    pub restrictions: BTreeMap<String, String>,
    /// The health conditions that need an operator.
    pub conditions: Vec<ListedFinding>,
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
    /// The reason why a server with auto-unseal is still sealed.
    pub sealed_because: Option<String>,
    /// The sensors and the seal hold.
    pub tamper: TamperStatus,
    /// The connection settings for clients; absent while the server starts.
    pub clients: Option<ClientSettings>,
    /// The errors of files that could not be reloaded: certificates, and keys of identity
    /// providers.
    pub not_renewed: Vec<String>,
    /// The key to which unseal secrets must be sealed, in hexadecimal.
    pub exchange_key: String,
    /// The protections of the key process by name, and whether each is in effect.
    pub protections: Vec<(String, bool)>,
    /// Whether the store can prove absence and accepts changes; absent while sealed.
    pub store: Option<StoreAnswer>,
    /// The mismatch between the store and its anchor; absent if they match, or have not been
    /// compared.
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
    /// The stored version; absent while sealed, and if it cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<UpgradeStatus>,
    /// The status of the audit log.
    pub audit: AuditAnswer,
    /// The node's status in its cluster; absent on a single server, and while sealed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeStatus>,
    /// The key process, the HSMs and the S3 gateway.
    #[serde(flatten)]
    pub processes: Processes,
}

/// The positions of the store and its anchor, and the result of comparing them.
#[derive(Serialize, Deserialize)]
pub struct AnchorAnswer {
    /// `fits`, `store-behind`, `store-changed`, `store-unstated`, `anchor-missing`, `anchor-behind` or `seal-behind`.
    pub fit: String,
    /// A description of `fit`.
    pub text: String,
    /// The store's last position according to the anchor file; absent if that file has none.
    pub anchor: Option<PositionAnswer>,
    /// The position that the store itself states; absent if it has none.
    pub store: Option<PositionAnswer>,
}

/// The position of a store in its history.
#[derive(Serialize, Deserialize)]
pub struct PositionAnswer {
    /// The number of times that a store was accepted although it did not match its anchor.
    pub epoch: u32,
    /// The sequence number, which counts the store's commits.
    pub sequence: u64,
    /// The version of `hsm.seal`.
    pub seal: u64,
}

/// The status of the audit log.
#[derive(Serialize, Deserialize)]
pub struct AuditAnswer {
    /// The state of the disk reserve: `whole`, `in-use` (most changes are refused) or `used-up`
    /// (only calls that end access work).
    pub reserve: String,
    /// Records since the log began.
    pub records: u64,
    /// Records that wait to be written.
    pub queue: usize,
    /// The age of the oldest unsynced record, in milliseconds; absent if all are synced.
    pub unsynced_millis: Option<u64>,
    /// When the last checkpoint was signed, in ISO 8601; absent without one.
    pub last_checkpoint: Option<String>,
    /// The number of records after that checkpoint.
    pub unsigned: u64,
    /// The number of outbox entries that are skipped because they cannot be read.
    pub passed_over: u64,
}

/// The status of the store.
#[derive(Serialize, Deserialize)]
pub struct StoreAnswer {
    /// Whether the store can distinguish an absent record from a lost one.
    pub absence_proved: bool,
    /// Whether changes are accepted.
    pub writable: bool,
    /// Whether the whole store has been read since the start. Until then, a large store is assumed
    /// to be unchanged since it was closed.
    pub surveyed: bool,
    /// The number of keys that are pending deletion.
    pub keys_pending_deletion: usize,
    /// Whether deletion is held: the wall clock jumped ahead, or timers cannot be read.
    pub deletion_held: bool,
}
