//! The operators' socket: one JSON line in, one out, on a Unix socket that only the server's own user
//! and root can open. It answers while the server is sealed. Only an account that is drafted takes a second line.

mod forwarding;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_aws::time::iso8601;
use strongroom_backup::journal::{JournalStatus, Lag};
use strongroom_backup::schedule::BackupStatus;
use strongroom_backup::takeover::{Comparison, Side};
use strongroom_base::file_fault::without_input;
use strongroom_base::{UnixMillis, hex};
use strongroom_core::access::guardrails::{self, Unchanged};
use strongroom_core::access::strictness;
use strongroom_core::audit::log::{AuditStatus, ReserveState};
use strongroom_core::failure::Failure;
use strongroom_core::held_work::Intent;
use strongroom_core::key_process::anchor::Mismatch;
use strongroom_core::key_process::{CallError, Exit};
use strongroom_core::nodes::{ClusterStatus, Joiner, NodeId, NodeStatus};
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::records::{AccountRecord, Strictness, TimerKind};
use strongroom_core::threads::queue::Party;
use strongroom_core::threads::scope;
use strongroom_hsm_api::anchor::Position;
use strongroom_hsm_api::command::{UnsealOutcome, UnsealProgress};
use strongroom_hsm_api::slot::SlotStatus;
use strongroom_hsm_api::status::Phase;
use strongroom_service_cloudhsm::registry::HsmRegistry;
use strongroom_service_s3::{adoption, object_store};
use strongroom_store::Cursor;
use strongroom_workers::BoxFuture;
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader,
};
use tokio::net::{UnixListener, UnixStream};

use crate::clock::{self, ClockStatus};
use crate::go_back::go_back;
use crate::hsms::{self, HsmAnswer};
use crate::node_conditions;
use crate::nodes;
use crate::processes::{self, KEY_PROCESS_TIMEOUT, Processes};
use crate::providers::{self, ListedProvider, NewProvider, Trusted};
use crate::read_only;
use crate::resume::{self, WorkGroup};
use crate::upgrade::{self, UpgradeStatus};
use crate::usage_report::StandingKey;
use crate::{proof, recovery, slots};
use strongroom_server::accounts::{self, NewAccount};
use strongroom_server::listening::serve_each;
use strongroom_server::server::Server;
use strongroom_server::server::health::{self, ListedFinding};
use strongroom_server::server::notices::ForClients;
use strongroom_server::server::retention::{Faults, Pruned};
use strongroom_server::server::tamper::TamperStatus;
use strongroom_server::services::BackupPlan;
use strongroom_server::services::explain::{self, ExplainQuestion, Explanation, Unexplained};
pub use strongroom_service_s3::adoption::Adoption;

/// The socket's name in the data folder.
pub const SOCKET_FILE: &str = "admin.sock";

/// A secret from a backup fits, and the node link can forward it.
const LINE_BYTES_MAX: u64 = 15 * 1024 * 1024;
/// The accounts of one answer.
const ACCOUNTS_PER_ANSWER: usize = 500;
/// The keys of one answer.
const KEYS_PER_ANSWER: usize = 500;
const CONNECTIONS_MAX: usize = 16;
const RECEIVE_TIME_MAX: Duration = Duration::from_secs(30);
/// How long the credentials of a drafted account may take to be shown. Nothing waits meanwhile but one connection.
const SHOW_TIME_MAX: Duration = Duration::from_secs(300);

/// What operators may ask.
#[derive(Serialize, Deserialize)]
#[serde(tag = "command", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Question {
    /// How the server is.
    Status,
    /// List the health conditions of the other nodes.
    ListNodeConditions,
    /// Take an unseal secret.
    Unseal {
        /// The box to the key process's exchange key, in hexadecimal.
        sealed: String,
    },
    /// Tell how the HSMs for applications are. A sealed server starts them to receive secrets.
    ListHsms,
    /// Have an HSM take an unseal secret.
    UnsealHsm {
        /// The HSM.
        id: String,
        /// The box to its exchange key, in hexadecimal.
        sealed: String,
    },
    /// Back up a cluster of HSMs now.
    BackUpHsms {
        /// The cluster.
        cluster: String,
    },
    /// Forget all keys until operators unseal the server again.
    Seal,
    /// Seal, and block auto-unseal until a person unseals, also after a restart.
    SealAndHold,
    /// The same on every node that answers.
    SealAndHoldAll,
    /// Create an account and credentials of its root.
    CreateAccount {
        /// Twelve digits; random when absent.
        id: Option<String>,
    },
    /// Make an account and credentials of its root, to be stored when [`Question::StoreAccount`] follows on the connection.
    DraftAccount {
        /// Twelve digits; random when absent.
        id: Option<String>,
        /// The IAM user who gets the credentials in place of the root.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        administrator: Option<String>,
    },
    /// The credentials of the account that was drafted on this connection were shown: store it.
    StoreAccount,
    /// Tell the accounts that are stored, some at a time.
    ListAccounts {
        /// What the last answer said comes next; absent at first.
        after: Option<String>,
    },
    /// Tell the keys of every account, some at a time.
    ListKeys {
        /// What the last answer said comes next; absent at first.
        after: Option<String>,
    },
    /// Limit every principal of an account.
    SetGuardrail {
        /// The account.
        account: String,
        /// A policy document without principals.
        document: String,
    },
    /// Tell what limits every principal of an account.
    GetGuardrail {
        /// The account.
        account: String,
    },
    /// Take away what limits every principal of an account.
    RemoveGuardrail {
        /// The account.
        account: String,
    },
    /// Set whether everything of an account waits until its audit record is on the disk.
    SetStrictAudit {
        /// The account.
        account: String,
        /// Whether it does.
        strict: bool,
    },
    /// Trust an identity provider, or renew its keys.
    AddProvider(NewProvider),
    /// List the identity providers.
    ListProviders,
    /// Stop trusting an identity provider that was added.
    RemoveProvider {
        /// Its issuer.
        issuer: String,
    },
    /// Stop reporting the audit records that were lost with former nodes.
    AcceptAuditGaps,
    /// Stop waiting for the reports of a serving standby that is gone.
    AcceptSilentStandby {
        /// Its name in the condition `standby_silent`.
        name: String,
    },
    /// Remove the oldest segments of this server's audit log.
    PruneAudit {
        /// Only records before this time are removed; in milliseconds since the epoch.
        before: i64,
        /// How to treat damaged and missing segments.
        faults: Faults,
    },
    /// Whether somebody may do something, and why.
    Explain(ExplainQuestion),
    /// Return the ID of an S3 bucket.
    GetBucketId {
        /// The bucket's name.
        name: String,
    },
    /// Attach a bucket that exists in an object store.
    AdoptBucket(Adoption),
    /// Let the next S3 gateway record its folder or store.
    ForgetObjectStore,
    /// Where store and anchor are.
    ShowAnchor,
    /// Go on with a store that does not fit its anchor.
    AcceptRollback {
        /// The sequence that the store must be at.
        store: u64,
        /// Why, for the audit log.
        reason: String,
    },
    /// Go back to the backup that the data folder was restored from.
    GoBack {
        /// When it was made, in ISO 8601.
        backup: String,
    },
    /// Make a new domain key and wrap every key again.
    RotateDomain,
    /// Forget the domain key of an epoch.
    RetireEpoch {
        /// The epoch.
        epoch: u32,
    },
    /// Set domain time to the system clock.
    ConfirmClock {
        /// The operator's system clock, in milliseconds since the epoch.
        now: i64,
    },
    /// Find out which of these keys and secrets the server lacks.
    FindMissing {
        /// Their ARNs.
        arns: Vec<String>,
    },
    /// List the work that a restored server holds back.
    ListHeldWork,
    /// End the hold of a restored server.
    Resume,
    /// The same, with a choice between the store and a journal that differs from it.
    ResumeKeeping {
        /// The side whose changes remain.
        side: Side,
        /// Whether only to list the effects.
        is_dry_run: bool,
        /// The number of lost keys that the operator has seen, which must not be exceeded.
        listed_keys: Option<usize>,
    },
    /// Apply the rest of the journal on a standby, and report how far that is.
    CatchUp,
    /// Make a standby the main server, on hold.
    Promote {
        /// Whether to go on if the journal cannot be read to its end, or ended.
        force: bool,
    },
    /// Raise the stored version, which ends the option to roll back.
    FinalizeUpgrade {
        /// The version that the operator has confirmed.
        version: u8,
    },
    /// How all nodes of the cluster are.
    ListNodes,
    /// Invite a node to the cluster.
    InviteNode,
    /// Invite a node that has proved possession of a join credential.
    InviteJoiner {
        /// Its name.
        name: String,
        /// The ID of the credential.
        credential: String,
    },
    /// Revoke a join credential.
    RevokeJoinCredential {
        /// Its ID.
        credential: String,
    },
    /// Remove a node or an invitation.
    RemoveNode {
        /// Its name.
        name: String,
    },
    /// Serve without waiting for other nodes to confirm that etcd has lost no changes.
    ResumeNode,
    /// Serve from the copies of the nodes that answer, until etcd does.
    ServeReadOnly,
    /// Seal every node that answers.
    SealAll,
    /// Issue the challenge for one proof of a passphrase or shares.
    NewChallenge,
    /// List the slots of `hsm.seal`.
    ListSlots,
    /// Open a slot in this node's key process.
    OpenSlot {
        /// The slot.
        name: String,
        /// Boxes as for [`Question::Unseal`]; none to have the server ask its hardware.
        secrets: Vec<String>,
    },
    /// Add or remove a slot, or mark one as tested.
    ChangeSlots {
        /// The change, encoded by [`proof::to_hex`].
        change: String,
        /// The proof for it, encoded likewise.
        proof: String,
    },
    /// Restore an account's access to itself or to one of its resources.
    Recover {
        /// A [`recovery::Request`] as JSON.
        request: String,
        /// The proof for exactly that text. Without it, the request is only checked.
        proof: Option<String>,
    },
}

/// What they are answered.
#[derive(Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "kebab-case")]
pub enum Answer {
    /// The keys and secrets that the server lacks.
    Missing {
        /// Their ARNs.
        arns: Vec<String>,
    },
    /// How the server is.
    Status(Box<StatusAnswer>),
    /// The health conditions of the other nodes.
    NodeConditions {
        /// Each names its node.
        conditions: Vec<ListedFinding>,
    },
    /// What became of the unseal secret.
    Unseal {
        /// `opened`, `share-accepted`, `share-known`, `share-wrong`, `secret-wrong`.
        outcome: String,
        /// The share's number, 0 when it was none.
        share: u8,
        /// Shares given.
        given: u8,
        /// Shares needed.
        needed: u8,
    },
    /// How the HSMs for applications are.
    Hsms {
        /// All that run here, or ought to.
        hsms: Vec<HsmAnswer>,
    },
    /// A backup of a cluster of HSMs.
    HsmBackup {
        /// `backup-…`.
        id: String,
    },
    /// A new account. The secret is shown this once.
    Account {
        /// The account.
        id: String,
        /// The access key id.
        access_key_id: String,
        /// The secret access key.
        secret_access_key: String,
    },
    /// Accounts, in no order that means anything.
    Accounts {
        /// Some of them.
        accounts: Vec<AccountAnswer>,
        /// What to ask for next; absent after the last.
        next: Option<String>,
    },
    /// Keys, in no order that means anything.
    Keys {
        /// Some of them.
        keys: Vec<StandingKey>,
        /// What to ask for next; absent after the last.
        next: Option<String>,
    },
    /// What limits every principal of an account, if anything does.
    Guardrail {
        /// The document as it was given.
        document: Option<String>,
    },
    /// An identity provider is trusted.
    ProviderAdded(Trusted),
    /// The identity providers.
    Providers {
        /// All of them.
        providers: Vec<ListedProvider>,
    },
    /// What was removed from the audit log.
    AuditPruned(Pruned),
    /// The gaps that were accepted.
    AuditGapsAccepted {
        /// The name of each node, with the cause.
        gaps: Vec<(String, String)>,
    },
    /// Whether somebody may do something, and why.
    Explanation(Box<Explanation>),
    /// The ID of an S3 bucket.
    BucketId {
        /// Absent if the server has no such bucket.
        id: Option<String>,
    },
    /// Where store and anchor are.
    Anchor(AnchorAnswer),
    /// The server is open, as it was when a backup was made.
    WentBack {
        /// How many changes were made since; absent when nothing tells.
        changes: Option<u64>,
    },
    /// A finished rotation.
    Rotated {
        /// The current epoch.
        epoch: u32,
        /// Keys wrapped again.
        rewrapped: u64,
        /// Keys left for the next rotation.
        left: u64,
    },
    /// Domain time agrees with the system clock.
    ClockConfirmed {
        /// Both clocks before the change; absent if they already agreed.
        before: Option<ClockStatus>,
    },
    /// The work that a restored server holds back, or has just resumed.
    HeldWork {
        /// Absent if the server was not on hold.
        groups: Option<Vec<WorkGroup>>,
        /// The store beside its journals.
        #[serde(default)]
        comparison: Comparison,
    },
    /// How far a standby is, or was when it was promoted.
    Standby(Lag),
    /// The upgrade is finalized.
    Upgrade(UpgradeStatus),
    /// How all nodes are.
    Nodes(ClusterStatus),
    /// Which nodes serve without etcd.
    ReadOnly(read_only::Outcome),
    /// An invitation for one node.
    Invitation {
        /// The content of its file.
        document: String,
    },
    /// This node is sealed, and so are all others but these.
    SealedAll {
        /// The nodes that did not answer, each with the cause.
        unreached: Vec<String>,
    },
    /// A node was removed, or an invitation withdrawn.
    RemovedNode {
        /// False if the node did not confirm the delivery of its audit log.
        is_drained: bool,
    },
    /// The challenge for one proof.
    Challenge {
        /// Encoded by [`proof::to_hex`].
        challenge: String,
    },
    /// The slots of `hsm.seal`.
    Slots {
        /// Their list, encoded by [`proof::to_hex`].
        slots: String,
    },
    /// The change of the slots is in effect.
    SlotsChanged {
        /// The shares of a new slot, each in a box to the operator's command, in hexadecimal.
        shares: Vec<String>,
    },
    /// The result of a recovery.
    Recovery {
        /// It depends on the request.
        reply: recovery::Reply,
    },
    /// Not done: the shares are valid, but more are needed.
    TooFewShares,
    /// Done.
    Done,
    /// Not done, and why.
    Refused {
        /// For the operator.
        reason: String,
    },
    /// The change may or may not have taken effect.
    Uncertain {
        /// For the operator.
        reason: String,
    },
}

/// An account that is stored.
#[derive(Serialize, Deserialize)]
pub struct AccountAnswer {
    /// Twelve digits.
    pub id: String,
    /// When it was created, in ISO 8601.
    pub created: String,
    /// Whether a guardrail limits it.
    pub has_guardrail: bool,
    /// Whether its audit is strict.
    pub strict_audit: bool,
}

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
    /// Whether a production server has no backup schedule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_backups: bool,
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

/// Binds the socket. One that an earlier server left behind is removed: the folder's lock says that it
/// is not in use.
pub fn bind(server: &Server) -> io::Result<UnixListener> {
    let path = socket_path(server.folder().path())?;
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    // The folder is 0700: there is no moment in which others could connect.
    let listener = UnixListener::bind(&path)?;
    std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    Ok(listener)
}

/// Where the socket of a data folder is.
pub fn socket_path(data: &std::path::Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(data)?.join(SOCKET_FILE);
    // sockaddr_un has room for 108 bytes with the final zero.
    if path.as_os_str().len() >= 108 {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "the path of the data folder is too long for a Unix socket (at most 96 bytes)",
        ));
    }
    Ok(path)
}

/// Answers operators until the server ends.
#[inline(never)]
pub fn serve(server: Arc<Server>, listener: UnixListener) -> BoxFuture<'static, ()> {
    forwarding::register(&server);
    node_conditions::register(&server);
    nodes::register(&server);
    read_only::register(&server);
    slots::register(&server);
    Box::pin(accept_all(server, listener))
}

async fn accept_all(server: Arc<Server>, listener: UnixListener) {
    let accept = |cx: &mut Context<'_>| listener.poll_accept(cx);
    serve_each(CONNECTIONS_MAX, accept, |stream| {
        let server = Arc::clone(&server);
        async move {
            // An operator who goes away gets no answer.
            let _ = converse(&server, stream).await;
        }
    })
    .await;
}

async fn converse(server: &Arc<Server>, mut stream: UnixStream) -> io::Result<()> {
    let peer = stream.peer_cred()?.uid();
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read.take(LINE_BYTES_MAX));
    let answer = if peer != 0 && peer != rustix::process::geteuid().as_raw() {
        Answer::Refused {
            reason: "only the server's user and root can use the admin socket".to_owned(),
        }
    } else {
        match tokio::time::timeout(RECEIVE_TIME_MAX, receive(&mut lines)).await?? {
            Ok(Question::DraftAccount { id, administrator }) => {
                match draft_account(server, id, administrator).await {
                    Ok(account) => {
                        reply(&mut write, &account_credentials(&account)).await?;
                        match tokio::time::timeout(SHOW_TIME_MAX, receive(&mut lines)).await?? {
                            Ok(Question::StoreAccount) => store_account(server, &account).await,
                            _ => return Ok(()),
                        }
                    }
                    Err(refused) => refused,
                }
            }
            Ok(question) => forwarding::answer(server, question).await,
            Err(refused) => refused,
        }
    };
    reply(&mut write, &answer).await
}

/// Answers `question` as the admin socket would.
pub fn ask(server: &Arc<Server>, question: Question) -> BoxFuture<'_, Answer> {
    Box::pin(forwarding::answer(server, question))
}

/// Asks the leader to invite the node `name`, which has proved that it has the join credential
/// with the ID `credential`.
pub async fn invite_joiner(server: Arc<Server>, name: String, credential: String) -> Answer {
    forwarding::answer(&server, Question::InviteJoiner { name, credential }).await
}

/// The question in the next line, or what is answered to a line that is none.
async fn receive(lines: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Result<Question, Answer>> {
    let mut line = String::new();
    lines.read_line(&mut line).await?;
    Ok(
        serde_json::from_str(&line).map_err(|error| Answer::Refused {
            reason: format!(
                "invalid admin request: {}",
                without_input(&error.to_string())
            ),
        }),
    )
}

async fn reply(write: &mut (impl AsyncWrite + Unpin), answer: &Answer) -> io::Result<()> {
    let mut reply = serde_json::to_vec(answer)?;
    reply.push(b'\n');
    write.write_all(&reply).await
}

/// Answers on this server. In a cluster, the operator is at the node `asking`.
async fn answer(server: &Arc<Server>, question: Question, asking: NodeId) -> Answer {
    let answering = pin!(async {
        let answer = dispatch(server, question, asking).await;
        match server.kms().filter(|_| scope::take_revocation()) {
            Some(kms) => match kms.records.copy_revocation().await {
                Ok(()) => answer,
                Err(failure) => failed(&failure),
            },
            None => answer,
        }
    });
    scope::run(Party::Server, answering).await
}

async fn dispatch(server: &Arc<Server>, question: Question, asking: NodeId) -> Answer {
    let refused = |reason: String| Answer::Refused { reason };
    match question {
        Question::Status => Answer::Status(Box::new(status(server).await)),
        Question::ListNodeConditions => (node_conditions::gather(server).await)
            .map_or_else(refused, |conditions| Answer::NodeConditions { conditions }),
        Question::Unseal { sealed } => match hex::decode(&sealed) {
            Some(boxed) => unseal(server, &boxed).await,
            None => refused("the sealed secret is not hexadecimal".to_owned()),
        },
        Question::ListHsms => Answer::Hsms {
            hsms: hsms::all(server).await,
        },
        Question::UnsealHsm { id, sealed } => match hex::decode(&sealed) {
            Some(boxed) => unseal_hsm(server, &id, boxed).await,
            None => refused("the sealed secret is not hexadecimal".to_owned()),
        },
        Question::BackUpHsms { cluster } => back_up_hsms(server, &cluster).await,
        Question::Seal | Question::SealAndHold if server.hooks().is_some() => {
            refused("a development server is never sealed".to_owned())
        }
        Question::Seal => {
            server.seal().await;
            Answer::Done
        }
        Question::SealAndHold => {
            let held = server.begin_seal_hold().await;
            server.seal().await;
            held.map_or_else(
                |cause| refused(format!("the server is sealed, but {cause}")),
                |()| Answer::Done,
            )
        }
        Question::SealAndHoldAll => {
            let sealed = nodes::seal_and_hold_all(server).await;
            sealed.map_or_else(refused, |unreached| Answer::SealedAll { unreached })
        }
        Question::CreateAccount { id } => match draft_account(server, id, None).await {
            Ok(account) => match store_account(server, &account).await {
                Answer::Done => account_credentials(&account),
                refused => refused,
            },
            Err(refused) => refused,
        },
        Question::DraftAccount { .. } | Question::StoreAccount => {
            refused("no account creation is in progress on this connection".to_owned())
        }
        Question::ListAccounts { after } => list_accounts(server, after.as_deref()),
        Question::ListKeys { after } => list_keys(server, after.as_deref()),
        Question::SetGuardrail { account, document } => {
            change_guardrail(server, &account, Some(&document)).await
        }
        Question::RemoveGuardrail { account } => change_guardrail(server, &account, None).await,
        Question::GetGuardrail { account } => get_guardrail(server, &account),
        Question::SetStrictAudit { account, strict } => {
            change_strictness(server, &account, strict.into()).await
        }
        Question::AddProvider(new) => add_provider(server, new).await,
        Question::ListProviders => list_providers(server),
        Question::RemoveProvider { issuer } => remove_provider(server, &issuer).await,
        Question::AcceptSilentStandby { name } => {
            let accepted = server.accept_silent_standby(&name).await;
            accepted.map_or_else(refused, |gaps| Answer::AuditGapsAccepted { gaps })
        }
        Question::AcceptAuditGaps => {
            let accepted = server.accept_audit_gaps().await;
            accepted.map_or_else(refused, |gaps| Answer::AuditGapsAccepted { gaps })
        }
        Question::PruneAudit { before, faults } => {
            let pruned = server.prune_audit_log(UnixMillis(before), faults).await;
            pruned.map_or_else(refused, Answer::AuditPruned)
        }
        Question::Explain(question) => explanation(server, &question),
        Question::GetBucketId { name } => bucket_id(server, &name),
        Question::AdoptBucket(bucket) => adopt_bucket(server, bucket).await,
        Question::ForgetObjectStore => forget_object_store(server).await,
        Question::ShowAnchor => match server.show_anchor().await {
            Ok(found) => Answer::Anchor(anchor_answer(&found)),
            Err(error) => refused(error.to_string()),
        },
        Question::AcceptRollback { store, reason } => accept_rollback(server, store, reason).await,
        Question::GoBack { backup } => go_back(server, &backup)
            .await
            .map_or_else(refused, |changes| Answer::WentBack { changes }),
        Question::RotateDomain => match server.rotate_domain().await {
            Ok(done) => Answer::Rotated {
                epoch: done.epoch,
                rewrapped: done.rewrapped,
                left: done.left,
            },
            Err(error) => refused(error.to_string()),
        },
        Question::RetireEpoch { epoch } => match server.retire_epoch(epoch).await {
            Ok(()) => Answer::Done,
            Err(error) => refused(error.to_string()),
        },
        Question::ConfirmClock { now } => confirm_clock(server, UnixMillis(now)).await,
        Question::FindMissing { arns } => match server.kms() {
            Some(kms) => recovery::deleted::missing(&kms.records, arns)
                .map_or_else(refused, |arns| Answer::Missing { arns }),
            None => refused("the server is sealed".to_owned()),
        },
        Question::ListHeldWork => review_held_work(server, Intent::List, None, None).await,
        Question::CatchUp => server
            .backups
            .update_standby()
            .await
            .map_or_else(refused, Answer::Standby),
        Question::Promote { force } => server
            .backups
            .promote(force)
            .await
            .map_or_else(refused, Answer::Standby),
        Question::Resume => review_held_work(server, Intent::Resume, None, None).await,
        Question::ResumeKeeping {
            side,
            is_dry_run,
            listed_keys,
        } => {
            let intent = if is_dry_run {
                Intent::List
            } else {
                Intent::Resume
            };
            review_held_work(server, intent, Some(side), listed_keys).await
        }
        Question::FinalizeUpgrade { version } => finalize_upgrade(server, version).await,
        Question::ListNodes => match nodes::open(server) {
            Ok((_, nodes)) => Answer::Nodes(nodes.cluster_status().await),
            Err(reason) => refused(reason),
        },
        Question::InviteNode => {
            let invited = nodes::invite(server, None).await;
            invited.map_or_else(refused, |document| Answer::Invitation { document })
        }
        Question::InviteJoiner { name, credential } => {
            let (name, credential) = (&name, &credential);
            let invited = nodes::invite(server, Some(Joiner { name, credential })).await;
            invited.map_or_else(refused, |document| Answer::Invitation { document })
        }
        Question::RevokeJoinCredential { credential } => {
            let revoked = nodes::revoke_credential(server, &credential).await;
            revoked.map_or_else(refused, |()| Answer::Done)
        }
        Question::RemoveNode { name } => {
            let removed = nodes::remove(server, &name, asking).await;
            removed.map_or_else(refused, |is_drained| Answer::RemovedNode { is_drained })
        }
        Question::ResumeNode => {
            (nodes::resume(server).await).map_or_else(refused, |()| Answer::Done)
        }
        Question::ServeReadOnly => {
            (read_only::serve_on_survivors(server).await).map_or_else(refused, Answer::ReadOnly)
        }
        Question::SealAll => {
            let sealed = nodes::seal_all(server).await;
            sealed.map_or_else(refused, |unreached| Answer::SealedAll { unreached })
        }
        Question::NewChallenge => (proof::challenge(server).await)
            .map_or_else(Answer::from, |challenge| Answer::Challenge { challenge }),
        Question::ListSlots => {
            (slots::list(server).await).map_or_else(Answer::from, |slots| Answer::Slots { slots })
        }
        Question::OpenSlot { name, secrets } => {
            let opened = slots::open(server, name, &secrets).await;
            opened.map_or_else(Answer::from, |()| Answer::Done)
        }
        Question::ChangeSlots { change, proof } => {
            let changed = slots::change(server, &change, &proof).await;
            changed.map_or_else(Answer::from, |shares| Answer::SlotsChanged { shares })
        }
        Question::Recover { request, proof } => {
            let recovered = recovery::run(server, &request, proof.as_deref()).await;
            recovered.map_or_else(Answer::from, |reply| Answer::Recovery { reply })
        }
    }
}

impl From<proof::Refusal> for Answer {
    fn from(refusal: proof::Refusal) -> Self {
        match refusal {
            proof::Refusal::TooFewShares => Self::TooFewShares,
            proof::Refusal::Refused(reason) => Self::Refused { reason },
            proof::Refusal::Uncertain(reason) => Self::Uncertain { reason },
        }
    }
}

async fn accept_rollback(server: &Arc<Server>, store: u64, reason: String) -> Answer {
    let reason = match recovery::parse_reason(&reason) {
        Ok(reason) => reason,
        Err(reason) => return Answer::Refused { reason },
    };
    match server.accept_rollback(store, reason).await {
        Ok(_) => Answer::Done,
        Err(error) => Answer::Refused {
            reason: error.to_string(),
        },
    }
}

fn anchor_answer(found: &Mismatch) -> AnchorAnswer {
    let position = |position: Position| PositionAnswer {
        epoch: position.epoch,
        sequence: position.sequence,
        seal: position.seal,
    };
    AnchorAnswer {
        fit: found.name().to_owned(),
        text: found.to_string(),
        anchor: found.anchor.map(position),
        store: found.store.map(position),
    }
}

/// Answers [`Answer::Done`] if `[seal]` or another operator was faster, and the secret is unused.
async fn unseal(server: &Server, boxed: &[u8]) -> Answer {
    let answer = match server.unseal(boxed).await {
        Err(error) if error.is_already_unsealed() => {
            server.open_if_unsealed().await.map(|()| Answer::Done)
        }
        offered => offered.map(|progress| unseal_answer(&progress)),
    };
    match (answer, server.nodes()) {
        (Ok(answer), Some(nodes)) => nodes.wait_until_serving().await.map_or_else(
            |cause| Answer::Refused {
                reason: format!(
                    "this node is unsealed but not serving, and will keep trying: {cause}"
                ),
            },
            |()| answer,
        ),
        (Ok(_), None) if server.has_restriction(Restriction::Behind) => Answer::Refused {
            reason: "the server is unsealed, but is behind its journal, and serves no calls; run \
                `strongroom resume`"
                .to_owned(),
        },
        (Ok(answer), None) => answer,
        (Err(error), _) => Answer::Refused {
            reason: error.to_string(),
        },
    }
}

async fn unseal_hsm(server: &Server, id: &str, boxed: Vec<u8>) -> Answer {
    match hsms::unseal(server, id, boxed).await {
        Ok(progress) => unseal_answer(&progress),
        Err(reason) => Answer::Refused { reason },
    }
}

async fn back_up_hsms(server: &Server, cluster: &str) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match HsmRegistry::of(&kms).back_up(cluster).await {
        Ok(id) => Answer::HsmBackup { id },
        Err(cause) => Answer::Refused {
            reason: format!("there is no backup of {cluster}: {cause}"),
        },
    }
}

fn unseal_answer(progress: &UnsealProgress) -> Answer {
    Answer::Unseal {
        outcome: outcome_name(progress.outcome).to_owned(),
        share: progress.share,
        given: progress.given,
        needed: progress.needed,
    }
}

fn outcome_name(outcome: UnsealOutcome) -> &'static str {
    match outcome {
        UnsealOutcome::Opened => "opened",
        UnsealOutcome::ShareAccepted => "share-accepted",
        UnsealOutcome::ShareKnown => "share-known",
        UnsealOutcome::ShareWrong => "share-wrong",
        UnsealOutcome::SecretWrong => "secret-wrong",
    }
}

/// An account with credentials that are stored nowhere yet, or why there is none.
async fn draft_account(
    server: &Server,
    id: Option<String>,
    administrator: Option<String>,
) -> Result<NewAccount, Answer> {
    let refused = |reason: &str| Answer::Refused {
        reason: reason.to_owned(),
    };
    let kms = server.kms();
    let kms = kms.ok_or_else(|| refused("the server is sealed; run `strongroom unseal` first"))?;
    let id = id.unwrap_or_else(|| random_account(server)).parse();
    let id = id.map_err(|_| refused("an account ID must have 12 digits"))?;
    let administrator = administrator.as_deref().map(accounts::parse_user_name);
    let administrator = administrator.transpose().map_err(refused)?;
    let mut account = accounts::draft(&kms, id).await.map_err(not_created)?;
    account.administrator = administrator;
    Ok(account)
}

async fn store_account(server: &Server, account: &NewAccount) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    if let Some(nodes) = kms.nodes() {
        return forwarding::store_account(nodes, account).await;
    }
    let stored = accounts::store(&kms, account).await;
    stored.map_or_else(not_created, |()| Answer::Done)
}

fn account_credentials(account: &NewAccount) -> Answer {
    Answer::Account {
        id: account.id.to_string(),
        access_key_id: account.access_key_id.clone(),
        secret_access_key: account.secret_access_key.expose().clone(),
    }
}

fn not_created(failure: Failure) -> Answer {
    if failure.is_uncertain() {
        let reason = failure.to_string();
        return Answer::Uncertain { reason };
    }
    let reason = match failure {
        Failure::Conflict => "the account already exists".to_owned(),
        Failure::Stale(_) => "the domain key was rotated during the request; try again".to_owned(),
        failure => format!("the account could not be created: {failure}"),
    };
    Answer::Refused { reason }
}

fn sealed() -> Answer {
    Answer::Refused {
        reason: "the server is sealed".to_owned(),
    }
}

fn failed(failure: &Failure) -> Answer {
    let reason = match failure {
        Failure::Conflict => {
            "the request conflicted with a concurrent change; try again".to_owned()
        }
        failure => format!("the records could not be read or written: {failure}"),
    };
    Answer::Refused { reason }
}

fn list_accounts(server: &Server, after: Option<&str>) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    let cursor = after.and_then(hex::decode);
    let cursor = cursor.map(|bytes| Cursor::from_bytes(&bytes));
    match kms
        .records
        .list_accounts(cursor.as_ref(), ACCOUNTS_PER_ANSWER)
    {
        Ok(page) => Answer::Accounts {
            accounts: page.records.iter().map(account_answer).collect(),
            next: page.next.map(|next| hex::encode(next.as_bytes())),
        },
        Err(failure) => failed(&failure),
    }
}

fn account_answer(account: &AccountRecord) -> AccountAnswer {
    AccountAnswer {
        id: account.id.to_string(),
        created: iso8601(account.created.into()),
        has_guardrail: account.guardrail.is_some(),
        strict_audit: account.strict_audit == Some(true),
    }
}

fn list_keys(server: &Server, after: Option<&str>) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    let cursor = after.and_then(hex::decode);
    let cursor = cursor.map(|bytes| Cursor::from_bytes(&bytes));
    match kms.records.list_all_keys(cursor.as_ref(), KEYS_PER_ANSWER) {
        Ok(page) => Answer::Keys {
            keys: page
                .records
                .iter()
                .map(|stored| StandingKey::of(&stored.record))
                .collect(),
            next: page.next.map(|next| hex::encode(next.as_bytes())),
        },
        Err(failure) => failed(&failure),
    }
}

async fn change_guardrail(server: &Server, account: &str, document: Option<&str>) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match guardrails::change(&kms, account, document).await {
        Ok(()) => Answer::Done,
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

async fn change_strictness(server: &Server, account: &str, strictness: Strictness) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match strictness::change(&kms, account, strictness).await {
        Ok(()) => Answer::Done,
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

async fn add_provider(server: &Server, new: NewProvider) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match providers::add(&kms, new).await {
        Ok(trusted) => Answer::ProviderAdded(trusted),
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

fn list_providers(server: &Server) -> Answer {
    match server.kms().map(|kms| providers::list(&kms)) {
        Some(Ok(providers)) => Answer::Providers { providers },
        Some(Err(failure)) => failed(&failure),
        None => sealed(),
    }
}

async fn remove_provider(server: &Server, issuer: &str) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match providers::remove(&kms, issuer).await {
        Ok(()) => Answer::Done,
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

fn bucket_id(server: &Server, name: &str) -> Answer {
    match server.kms().map(|kms| kms.records.bucket(name)) {
        Some(Ok(bucket)) => Answer::BucketId {
            id: bucket.map(|bucket| bucket.record.id.clone()),
        },
        Some(Err(failure)) => failed(&failure),
        None => sealed(),
    }
}

async fn adopt_bucket(server: &Server, bucket: Adoption) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match adoption::adopt(&kms, bucket).await {
        Ok(()) => Answer::Done,
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

async fn confirm_clock(server: &Server, now: UnixMillis) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match clock::confirm(&kms, now).await {
        Ok(before) => Answer::ClockConfirmed { before },
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

async fn review_held_work(
    server: &Server,
    intent: Intent,
    keep: Option<Side>,
    listed_keys: Option<usize>,
) -> Answer {
    match resume::review(server, intent, keep, listed_keys).await {
        Ok((groups, comparison)) => Answer::HeldWork { groups, comparison },
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

async fn finalize_upgrade(server: &Server, version: u8) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match upgrade::finalize(&kms, version).await {
        Ok(status) => Answer::Upgrade(status),
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

async fn forget_object_store(server: &Server) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match object_store::forget(&kms).await {
        Ok(()) => Answer::Done,
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

fn get_guardrail(server: &Server, account: &str) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match guardrails::document(&kms, account) {
        Ok(document) => Answer::Guardrail { document },
        Err(Unchanged::Refused(reason)) => Answer::Refused { reason },
        Err(Unchanged::Failed(failure)) => failed(&failure),
    }
}

fn explanation(server: &Server, question: &ExplainQuestion) -> Answer {
    let Some(kms) = server.kms() else {
        return sealed();
    };
    match explain::explain(&kms, question) {
        Ok(explanation) => Answer::Explanation(Box::new(explanation)),
        Err(Unexplained::Question(reason)) => Answer::Refused { reason },
        Err(Unexplained::Refused(refusal)) => {
            let text = refusal.message.unwrap_or_default();
            let reason = format!("{}: {text}", refusal.exception.name());
            Answer::Refused { reason }
        }
        Err(Unexplained::Failed(failure)) => failed(&failure),
    }
}

fn random_account(server: &Server) -> String {
    let drawn = u64::from_be_bytes(server.env.random_bytes());
    format!("{:012}", drawn % 1_000_000_000_000)
}

async fn status(server: &Server) -> StatusAnswer {
    let probe = tokio::time::timeout(KEY_PROCESS_TIMEOUT, server.key_process_status()).await;
    if server.kms().is_none()
        && matches!(probe, Ok(Ok(_)))
        && server.is_settled().await
        && let Err(error) = server.open_if_unsealed().await
    {
        tracing::error!(%error, "the records cannot be opened");
    }
    if let Some(kms) = server.kms()
        && let Err(failure) = kms.records.timers.refresh(&kms.records)
    {
        tracing::warn!(%failure, "the count of keys pending deletion may be out of date");
    }
    let upgrade = match server.kms() {
        Some(kms) => upgrade::status(&kms).await.ok(),
        None => None,
    };
    let store = server.kms().map(|kms| {
        let health = kms.records.health();
        StoreAnswer {
            absence_proved: health.absence_proved,
            writable: health.writable,
            surveyed: health.surveyed,
            keys_pending_deletion: kms.records.timers.count(TimerKind::Deletion),
            deletion_held: kms.is_time_held() || kms.records.timers.is_incomplete(),
        }
    });
    let clock = server.kms().and_then(|kms| ClockStatus::of(&kms));
    let audit = audit_answer(&server.audit_status());
    let mismatch = server.mismatch();
    let anchor = mismatch.as_ref().map(anchor_answer);
    let node = server.nodes().map(|nodes| nodes.status());
    let noted = server.notices().noted();
    let sealed_because = server.sealed_because().filter(|_| store.is_none());
    let status = match probe {
        // Sealing or unsealing may have finished in the meantime.
        Ok(Ok(_)) => server.key_process_status().await,
        Ok(Err(error)) => Err(error),
        Err(_) => Err(CallError::Ended(Exit::Unresponsive)),
    };
    let processes = Processes::of(server, status.as_ref()).await;
    let conditions = Some(health::list(&server.health()));
    let Ok(status) = status else {
        return StatusAnswer {
            state: "restarting".to_owned(),
            restrictions: server.forbidden_activities(),
            conditions,
            seal: None,
            unsealed_by: None,
            shares_given: 0,
            shares_needed: 0,
            seal_version: 0,
            epoch: 0,
            epochs: Vec::new(),
            self_tests_passed: 0,
            sealed_because,
            tamper: server.tamper_status(),
            clients: noted.clients,
            not_renewed: noted.files.not_renewed,
            exchange_key: String::new(),
            protections: Vec::new(),
            store,
            anchor,
            clock,
            backup: server.backups.backup_status(),
            lacks_backups: server.backup_plan == BackupPlan::Missing,
            journal: server.backups.journal_status(),
            upgrade,
            audit,
            node,
            processes,
        };
    };
    StatusAnswer {
        state: match status.phase {
            Phase::Open if server.is_standby() => "standby",
            Phase::Open if anchor.is_some() => "unanchored",
            Phase::Open if store.is_none() => "opening",
            Phase::Open if server.has_restriction(Restriction::Behind) => "behind",
            phase => phase_name(phase),
        }
        .to_owned(),
        restrictions: server.forbidden_activities(),
        conditions,
        seal: seal_name(&status.slots.0).map(str::to_owned),
        unsealed_by: Some(status.unsealed_by).filter(|slot| !slot.is_empty()),
        shares_given: status.shares_given,
        shares_needed: status.shares_needed,
        seal_version: status.seal_version,
        epoch: status.epoch,
        epochs: status.epochs.0,
        self_tests_passed: status.self_tests_passed,
        sealed_because,
        tamper: server.tamper_status(),
        clients: noted.clients,
        not_renewed: noted.files.not_renewed,
        exchange_key: hex::encode(&status.exchange_key),
        protections: processes::by_name(status.protections.0),
        store,
        anchor,
        clock,
        backup: server.backups.backup_status(),
        lacks_backups: server.backup_plan == BackupPlan::Missing,
        journal: server.backups.journal_status(),
        upgrade,
        audit,
        node,
        processes,
    }
}

fn audit_answer(status: &AuditStatus) -> AuditAnswer {
    let signed = status.last_checkpoint;
    let covered = signed.map_or(0, |last| last.sequence);
    let time = signed.and_then(|last| i64::try_from(last.time).ok());
    let millis = |age: Duration| u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
    AuditAnswer {
        reserve: reserve_name(status.reserve).to_owned(),
        records: status.sequence,
        queue: status.queue,
        unsynced_millis: status.unsynced.map(millis),
        last_checkpoint: time.map(|time| iso8601(UnixMillis(time))),
        unsigned: status.sequence.saturating_sub(covered),
        passed_over: status.passed_over,
    }
}

fn reserve_name(state: ReserveState) -> &'static str {
    match state {
        ReserveState::Whole => "whole",
        ReserveState::InUse => "in-use",
        ReserveState::UsedUp => "used-up",
    }
}

fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::Empty => "empty",
        Phase::Sealed => "sealed",
        Phase::Open => "open",
        Phase::Failed => "failed",
    }
}

fn seal_name(slots: &[SlotStatus]) -> Option<&'static str> {
    let kind = slots.first()?.info.kind;
    match slots.iter().all(|slot| slot.info.kind == kind) {
        true => Some(kind.name()),
        false => Some("slots"),
    }
}
