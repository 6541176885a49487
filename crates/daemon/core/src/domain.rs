//! Manages the key process's domain: `hsm.seal`, initialization, unsealing, and the rotation of
//! domain keys, which rewraps all key tokens.
//!
//! A *token* here is a key token: a key or secret that is wrapped (encrypted) under a domain key.
//! An *epoch* is the number of a domain key. A *seal* is the content of `hsm.seal`.

pub mod distribution;
mod mfa_devices;
pub mod migration_backup;
mod service_keys;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::Record;
use strongroom_base::{Env, Secret};
use strongroom_crypto::exchange::{Recipient, seal_to};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::StoreKeys as HsmStoreKeys;
use strongroom_key_protocol::command::{
    Abandon, Confirm, GetStatus, Initialize, LoadSeal, PURPOSE_SHARE, PURPOSE_UNSEAL,
    PendingChange, RetireEpoch, Rewrap, RotateDomain, Unseal, UnsealOutcome, UnsealProgress,
};
use strongroom_key_protocol::key::TokenHeader;
use strongroom_key_protocol::status::{SealKind, Status};
use strongroom_key_protocol::wire::Field;
use strongroom_store::{Cursor, Engine, Expect, Folder, SealedStore, StoreKeys, Table};
use tokio::task::JoinSet;

use crate::audit::log::Durability;
use crate::audit::server_events;
use crate::audit::server_events::encoded;
use crate::failure::{Cause, Failure};
use crate::key_process::anchor::AnchorFile;
use crate::key_process::{Answer, CallError, Client};
use crate::storage::records::{self, AccessKeyRecord, AuditKeyRecord, KeyRecord, Stored};
use crate::storage::repository::{Changes, Readable};
use crate::unsealed::Core;

pub use distribution::staged_seals;

/// The file beside the store that holds the root key and the domain keys, encrypted.
pub const SEAL_FILE: &str = "hsm.seal";

/// The maximum size of `hsm.seal`.
pub const SEAL_BYTES_MAX: u64 = 64 * 1024;
const PAGE: usize = 500;
/// The maximum number of passes over all tokens in a rotation. Each pass retries the tokens that
/// the previous one could not rewrap.
const REWRAP_PASSES_MAX: usize = 8;
/// A `Confirm` that cannot be sent is retried for one minute.
const CONFIRM_ATTEMPTS_MAX: usize = 600;
const CONFIRM_PAUSE: Duration = Duration::from_millis(100);

/// Why the domain could not be changed.
#[derive(Debug)]
pub enum DomainError {
    /// The key process refused the command or is unavailable.
    KeyProcess(CallError),
    /// `hsm.seal` could not be read or written.
    Seal(io::Error),
    /// The anchor file could not be created.
    Anchor(io::Error),
    /// There is no `hsm.seal`.
    NoSeal,
    /// Records could not be read or written.
    Records(Failure),
    /// The epoch cannot be retired, because this number of tokens is still wrapped under it.
    EpochInUse(u64),
    /// The startup check of the store is still running. Until it ends, lists can omit a key whose
    /// row was lost. Retiring an epoch could then destroy the domain key that is needed to recover
    /// that key.
    StartupCheckRunning,
    /// The change is durable, but the key process did not confirm it.
    NotConfirmed,
    /// The change took effect, but the anchor was not updated.
    AnchorNotUpdated(Failure),
    /// The domain is sealed.
    Sealed,
    /// The new seal could not be distributed to all nodes of the cluster.
    Nodes(String),
}

impl From<CallError> for DomainError {
    fn from(error: CallError) -> Self {
        Self::KeyProcess(error)
    }
}

impl From<io::Error> for DomainError {
    fn from(error: io::Error) -> Self {
        Self::Seal(error)
    }
}

impl From<Failure> for DomainError {
    fn from(failure: Failure) -> Self {
        Self::Records(failure)
    }
}

impl std::fmt::Display for DomainError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::KeyProcess(CallError::Refused(Code::SealUnreadable)) => write!(
                out,
                "{SEAL_FILE} is damaged, or was written by a newer version of Strongroom; restore it from a copy"
            ),
            Self::KeyProcess(CallError::Refused(Code::EpochRefused)) => out.write_str(
                "this epoch is current or does not exist; `strongroom status` lists the epochs",
            ),
            Self::KeyProcess(error) => error.fmt(out),
            Self::Seal(error) => write!(out, "{SEAL_FILE} could not be read or written: {error}"),
            Self::Anchor(error) => write!(out, "the anchor file could not be created: {error}"),
            Self::NoSeal => write!(
                out,
                "{SEAL_FILE} is missing; restore it from a copy, because no key can be used without it"
            ),
            Self::Records(failure) if failure.is_damage() => write!(
                out,
                "{failure}; repair it first, as `strongroom status` describes"
            ),
            Self::Records(failure) => {
                write!(out, "the store could not be read or written: {failure}")
            }
            Self::EpochInUse(tokens) => write!(
                out,
                "{tokens} keys are still wrapped under this epoch; rotate first, then retire it"
            ),
            Self::StartupCheckRunning => out.write_str(
                "the startup check of the store is still running; try again when `strongroom status` reports the store as sound",
            ),
            Self::NotConfirmed => write!(out, "the change was written to {SEAL_FILE}, but the key process did not confirm it; it takes effect when the key process restarts"),
            Self::AnchorNotUpdated(failure) => write!(out, "the change took effect, but the anchor was not updated ({failure}); until the next change to a key, a rollback to the previous {SEAL_FILE} would not be detected"),
            Self::Nodes(text) => out.write_str(text),
            Self::Sealed => out.write_str("the server is sealed; run `strongroom unseal` first"),
        }
    }
}

/// The secret that seals a new domain.
pub enum NewSeal<'s> {
    /// A 32-byte key stored beside the data. For development only.
    KeyFile(&'s Secret<[u8; 32]>),
    /// A passphrase of at least 12 bytes.
    Passphrase(&'s Secret<String>),
    /// Secret shares with a threshold.
    Shares {
        /// The number of shares needed to unseal.
        threshold: u8,
        /// The total number of shares.
        count: u8,
    },
}

/// Creates a domain in an empty key process. Returns its shares, if any, in the form that operators
/// keep.
///
/// The anchor at `anchor` and then `hsm.seal` are durable before the domain takes effect.
pub async fn initialize(
    client: &Client,
    folder: &Folder,
    seal: &NewSeal<'_>,
    anchor: &Path,
) -> Result<Vec<Secret<Vec<u8>>>, DomainError> {
    let domain = draft(client, seal).await?;
    domain.store(folder, anchor)?;
    domain.confirm(client).await
}

/// A new domain that is pending in a key process, and may not be stored yet.
pub struct NewDomain {
    change: PendingChange,
    recipient: Recipient,
}

/// Creates a pending domain in an empty key process. It takes effect with [`NewDomain::confirm`].
pub async fn draft(client: &Client, seal: &NewSeal<'_>) -> Result<NewDomain, DomainError> {
    let status = client.call(&GetStatus {}).await?;
    let recipient = Recipient::generate();
    let boxed = |secret: &[u8]| sealed_to_key_process(&status, secret);
    let (kind, threshold, shares, secret) = match seal {
        NewSeal::KeyFile(key) => (SealKind::KeyFile, 0, 0, boxed(key.expose())?),
        NewSeal::Passphrase(passphrase) => (
            SealKind::Passphrase,
            0,
            0,
            boxed(passphrase.expose().as_bytes())?,
        ),
        NewSeal::Shares { threshold, count } => (SealKind::Shares, *threshold, *count, Vec::new()),
    };
    let command = Initialize {
        kind,
        threshold,
        shares,
        secret: &secret,
        recipient: recipient.public(),
    };
    let change = client.call(&command).await?;
    Ok(NewDomain { change, recipient })
}

impl NewDomain {
    /// Stores the domain durably in `folder`, and its anchor at `anchor`.
    pub fn store(&self, folder: &Folder, anchor: &Path) -> Result<(), DomainError> {
        // The anchor comes first, so that a domain that requires one never exists without it.
        AnchorFile::begin(anchor, &self.change.statement).map_err(DomainError::Anchor)?;
        Ok(folder.replace_file(SEAL_FILE, &self.change.seal)?)
    }

    /// Activates the domain in the key process. Returns its shares, if any, in the form that
    /// operators keep.
    pub async fn confirm(&self, client: &Client) -> Result<Vec<Secret<Vec<u8>>>, DomainError> {
        let version = self.change.version;
        let confirmed = client.call(&Confirm { version }).await?;
        let open = |sealed: &Vec<u8>| {
            let share = self.recipient.open(PURPOSE_SHARE, sealed);
            share.map_err(|_| CallError::Lost.into())
        };
        confirmed.shares.0.iter().map(open).collect()
    }
}

/// Encrypts `secret` to the key process's ephemeral key in `status`.
pub fn sealed_to_key_process(status: &Status, secret: &[u8]) -> Result<Vec<u8>, DomainError> {
    seal_to(&status.exchange_key, PURPOSE_UNSEAL, secret)
        .map_err(|_| DomainError::KeyProcess(CallError::Lost))
}

/// Returns the encrypted store over `engine`, using `keys` from an unsealed key process.
pub fn sealed_store(keys: HsmStoreKeys, engine: Arc<dyn Engine>, env: &Env) -> SealedStore {
    let HsmStoreKeys { seal, name, .. } = keys;
    SealedStore::new(engine, &StoreKeys { seal, name }, Arc::clone(&env.random))
}

/// Returns whether `folder` holds a domain.
pub fn exists(folder: &Folder) -> io::Result<bool> {
    Ok(folder.read_file(SEAL_FILE, SEAL_BYTES_MAX)?.is_some())
}

/// Unseals an empty key process with the domain in `folder` and `key`, or creates a domain if the
/// folder has none.
///
/// If `hsm.seal` was lost after the store had been used, the anchor of the lost domain prevents the
/// creation of a new domain.
pub async fn open_or_make(
    client: &Client,
    folder: &Folder,
    key: &Secret<[u8; 32]>,
    anchor: &Path,
) -> Result<(), DomainError> {
    if exists(folder)? {
        load(client, folder).await?;
        return unseal_with_key_file(client, key).await;
    }
    // A domain that is sealed by a key file has no shares.
    initialize(client, folder, &NewSeal::KeyFile(key), anchor)
        .await
        .map(drop)
}

/// Loads `hsm.seal` into an empty key process.
pub async fn load(client: &Client, folder: &Folder) -> Result<(), DomainError> {
    // The backup from before a migration may hold an outdated seal: a restore may have replaced
    // `hsm.seal`, or the process may have died in `replace_seal` before it removed the backup.
    migration_backup::expire(folder.path());
    let seal = folder
        .read_file(SEAL_FILE, SEAL_BYTES_MAX)?
        .ok_or(DomainError::NoSeal)?;
    Ok(client.call(&LoadSeal { seal: &seal }).await?)
}

/// Submits an unseal secret that is already encrypted to the key process.
pub async fn unseal(client: &Client, boxed: &[u8]) -> Result<UnsealProgress, DomainError> {
    Ok(client.call(&Unseal { secret: boxed }).await?)
}

/// Unseals with a key file; anything but success is an error.
pub async fn unseal_with_key_file(
    client: &Client,
    key: &Secret<[u8; 32]>,
) -> Result<(), DomainError> {
    let status = client.call(&GetStatus {}).await?;
    let boxed = sealed_to_key_process(&status, key.expose())?;
    match unseal(client, &boxed).await?.outcome {
        UnsealOutcome::Opened => Ok(()),
        _ => Err(DomainError::Sealed),
    }
}

/// The result of a domain key rotation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rotation {
    /// The epoch that is current now.
    pub epoch: u32,
    /// The number of tokens that were rewrapped.
    pub rewrapped: u64,
    /// The number of tokens that could not be rewrapped, for example because of concurrent changes.
    /// The next rotation retries them.
    pub left: u64,
}

/// Creates a new domain key and rewraps all tokens under it, while the server keeps serving. Tokens
/// left over from an earlier rotation are rewrapped first.
pub async fn rotate(core: &Arc<Core>, folder: &Folder) -> Result<Rotation, DomainError> {
    let mut rotation = Rotation {
        epoch: core.key_process.call(&GetStatus {}).await?.epoch,
        ..Rotation::default()
    };
    // An unreadable record must not prevent the creation of a new domain key.
    if let Err(error) = rewrap_all(core, &mut rotation).await {
        tracing::warn!(%error, "cannot rewrap all keys left over from an earlier rotation");
    }
    let record = record_of(core, "RotateDomain")?;
    let change = propose(core, || core.key_process.call(&RotateDomain {})).await?;
    commit_change(core, folder, &change, &record).await?;
    // Tokens that are being created under the old epoch must be committed before the scan.
    core.wait_for_tokens().await;
    rotation.epoch = core.key_process.call(&GetStatus {}).await?.epoch;
    rewrap_all(core, &mut rotation).await?;
    Ok(rotation)
}

/// Destroys the domain key of `epoch`, unless stored tokens still use it. Anything wrapped under it
/// in any copy of the store becomes unrecoverable.
pub async fn retire(core: &Core, folder: &Folder, epoch: u32) -> Result<(), DomainError> {
    if core.key_process.call(&GetStatus {}).await?.epoch == epoch {
        return Err(CallError::Refused(Code::EpochRefused).into());
    }
    if !core.records.health().surveyed {
        return Err(DomainError::StartupCheckRunning);
    }
    core.wait_for_tokens().await;
    let left = count_tokens(core, epoch).await?;
    if left > 0 {
        return Err(DomainError::EpochInUse(left));
    }
    let record = record_of(core, "RetireEpoch")?;
    let change = propose(core, || core.key_process.call(&RetireEpoch { epoch })).await?;
    let retired = commit_change(core, folder, &change, &record).await;
    // Session secrets under that epoch are now invalid, so drop the signing keys derived from them.
    core.signers.forget_keys();
    retired
}

/// Sends the command `ask`, which creates a pending change of `hsm.seal` in the key process. If an
/// earlier attempt has left a change pending, abandons that change and asks again.
pub async fn propose<R: for<'b> Field<'b>>(
    core: &Core,
    ask: impl Fn() -> Answer<R>,
) -> Result<R, DomainError> {
    core.records.announce_seal_change().await?;
    match ask().await {
        Err(CallError::Refused(Code::ChangePending)) => {
            let version = core
                .key_process
                .call(&GetStatus {})
                .await?
                .seal_version
                .saturating_add(1);
            core.key_process.call(&Abandon { version }).await?;
            Ok(ask().await?)
        }
        other => Ok(other?),
    }
}

/// Makes a pending change durable and then activates it. The folder's lock excludes other writers
/// of `hsm.seal`.
pub async fn commit_change(
    core: &Core,
    folder: &Folder,
    change: &PendingChange,
    record: &Record,
) -> Result<(), DomainError> {
    if let Some(nodes) = core.nodes() {
        distribution::commit(core, nodes, change, record).await?;
        core.records.flush_journal().await;
        return Ok(());
    }
    let version = change.version;
    if let Err(error) = replace_seal(folder, &change.seal) {
        core.key_process.call(&Abandon { version }).await?;
        return Err(error.into());
    }
    // A durable change is audited even if its confirmation fails. It is also confirmed even if the
    // audit write fails, because the file and the key process must not disagree.
    let recorded = append_audit_record(core, record).await;
    for _ in 0..CONFIRM_ATTEMPTS_MAX {
        match core.key_process.call(&Confirm { version }).await {
            Ok(_) => {
                // The anchor must record the new seal, so that a rollback to the old one is
                // detected.
                let stated = core.records.renew_statement().await;
                core.records.flush_journal().await;
                return recorded.and(stated.map_err(DomainError::AnchorNotUpdated));
            }
            // The command was not sent, so it is safe to retry.
            Err(CallError::Overloaded) => tokio::time::sleep(CONFIRM_PAUSE).await,
            Err(_) => break,
        }
    }
    Err(DomainError::NotConfirmed)
}

/// Replaces `hsm.seal`, and removes the backup from before a migration, if there is one, because it
/// holds the former seal.
fn replace_seal(folder: &Folder, seal: &[u8]) -> io::Result<()> {
    folder.replace_file(SEAL_FILE, seal)?;
    migration_backup::expire(folder.path());
    Ok(())
}

/// Durably writes the audit record of an operator's `operation` on the domain.
pub async fn write_audit_record(core: &Core, operation: &str) -> Result<(), DomainError> {
    append_audit_record(core, &record_of(core, operation)?).await
}

fn record_of(core: &Core, operation: &str) -> Result<Record, Failure> {
    Ok(server_events::of_server(&core.env, operation)?)
}

/// Appends `record` to the audit log, and waits until it is durable.
pub async fn append_audit_record(core: &Core, record: &Record) -> Result<(), DomainError> {
    let appended = core
        .audit
        .append(encoded(record)?, Durability::Synced)
        .await;
    core.wait_for_audit_copies().await;
    Ok(appended.map_err(|_| Failure::Internal(Cause::Audit))?)
}

fn epoch_of(token: &[u8]) -> u32 {
    TokenHeader::read(token).map_or(0, |header| header.epoch)
}

/// Rewraps every token that is not under the rotation's epoch.
async fn rewrap_all(core: &Arc<Core>, rotation: &mut Rotation) -> Result<(), DomainError> {
    for _ in 0..REWRAP_PASSES_MAX {
        rotation.left = 0;
        rewrap_keys(core, rotation).await?;
        rewrap_access_keys(core, rotation).await?;
        rewrap_audit_keys(core, rotation).await?;
        mfa_devices::rewrap(core, rotation).await?;
        service_keys::rewrap(core, rotation).await?;
        if rotation.left == 0 {
            break;
        }
    }
    Ok(())
}

async fn rewrap_keys(core: &Arc<Core>, rotation: &mut Rotation) -> Result<(), DomainError> {
    let epoch = rotation.epoch;
    let mut after = None;
    loop {
        let page = rotation.read_page::<KeyRecord>(core, Table::Keys, after.as_ref())?;
        let old = page
            .records
            .into_iter()
            .filter(|stored| tokens(&stored.record).any(|token| epoch_of(token) != epoch));
        rotation.count(
            run_concurrently(old.map(|stored| rewrap_key(Arc::clone(core), stored))).await,
        )?;
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => return Ok(()),
        }
    }
}

async fn rewrap_key(core: Arc<Core>, stored: Stored<KeyRecord>) -> Result<(), Failure> {
    let mut record = stored.record;
    for material in &mut record.materials {
        if let Some(token) = &material.token {
            let rewrapped = core.key_process.call(&Rewrap { token }).await?;
            material.token = Some(rewrapped.token);
        }
    }
    let changes = Changes::default().put_key(Expect::At(stored.version), &record);
    core.records.commit(changes).await
}

async fn rewrap_access_keys(core: &Arc<Core>, rotation: &mut Rotation) -> Result<(), DomainError> {
    let epoch = rotation.epoch;
    let mut after = None;
    loop {
        let page =
            rotation.read_page::<AccessKeyRecord>(core, Table::AccessKeys, after.as_ref())?;
        let old = page
            .records
            .into_iter()
            .filter(|stored| epoch_of(&stored.record.token) != epoch);
        rotation.count(
            run_concurrently(old.map(|stored| rewrap_access_key(Arc::clone(core), stored))).await,
        )?;
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => return Ok(()),
        }
    }
}

async fn rewrap_access_key(
    core: Arc<Core>,
    stored: Stored<AccessKeyRecord>,
) -> Result<(), Failure> {
    let mut record = stored.record;
    let command = Rewrap {
        token: &record.token,
    };
    record.token = core.key_process.call(&command).await?.token;
    let changes = Changes::default().put_access_key(Expect::At(stored.version), &record);
    core.records.commit(changes).await
}

/// Rewraps the keys that sign the audit log. They are read without paging, because there are at
/// most [`AUDIT_KEYS_MAX`](crate::storage::repository::AUDIT_KEYS_MAX).
async fn rewrap_audit_keys(core: &Arc<Core>, rotation: &mut Rotation) -> Result<(), DomainError> {
    let epoch = rotation.epoch;
    let keys = core.records.readable_audit_keys()?;
    rotation.left += keys.skipped as u64;
    let listed = keys.records.into_iter();
    let old = listed.filter(|stored| has_other_epoch(&stored.record, epoch));
    rotation.count(
        run_concurrently(old.map(|stored| rewrap_audit_key(Arc::clone(core), stored))).await,
    )?;
    // The audit signer must load the rewrapped tokens now, because the key process refuses the old
    // tokens once their epoch is retired.
    Ok(core.audit_keys.refresh(&core.records)?)
}

fn has_other_epoch(record: &AuditKeyRecord, epoch: u32) -> bool {
    (record.token.as_ref()).is_some_and(|token| epoch_of(token) != epoch)
}

async fn rewrap_audit_key(core: Arc<Core>, stored: Stored<AuditKeyRecord>) -> Result<(), Failure> {
    let mut record = stored.record;
    if let Some(token) = &record.token {
        record.token = Some(core.key_process.call(&Rewrap { token }).await?.token);
    }
    let changes = Changes::default().put_audit_key(Expect::At(stored.version), &record);
    core.records.commit(changes).await
}

/// Runs the work of one page concurrently, so that its commits share disk syncs.
async fn run_concurrently(
    work: impl Iterator<Item = impl Future<Output = Result<(), Failure>> + Send + 'static>,
) -> Vec<Result<(), Failure>> {
    let mut running: JoinSet<_> = work.collect();
    let mut results = Vec::with_capacity(running.len());
    while let Some(joined) = running.join_next().await {
        // A panic is a bug that affects only one record. Treat it as a conflict, so that the next
        // pass retries the record.
        results.push(joined.unwrap_or(Err(Failure::Conflict)));
    }
    results
}

impl Rotation {
    /// Reads the next page of records to rewrap, and adds the number of damaged records to `left`.
    fn read_page<R: records::Record>(
        &mut self,
        core: &Core,
        table: Table,
        after: Option<&Cursor>,
    ) -> Result<Readable<R>, Failure> {
        let page = core.records.list_readable(table, &[], after, PAGE)?;
        self.left += page.skipped as u64;
        Ok(page)
    }

    /// Counts the results of one page. A record that fails does not stop the others: it counts as
    /// left over, and blocks the retirement of its epoch.
    fn count(&mut self, results: Vec<Result<(), Failure>>) -> Result<(), DomainError> {
        for result in results {
            match result {
                Ok(()) => self.rewrapped += 1,
                Err(Failure::Internal(Cause::KeyProcess(
                    error @ (CallError::Lost | CallError::Ended(_)),
                ))) => {
                    return Err(error.into());
                }
                Err(Failure::Conflict) => self.left += 1,
                Err(failure) => {
                    tracing::warn!(%failure, "cannot rewrap a key; it remains under an earlier domain key");
                    self.left += 1;
                }
            }
        }
        Ok(())
    }
}

fn tokens(record: &KeyRecord) -> impl Iterator<Item = &[u8]> {
    record
        .materials
        .iter()
        .filter_map(|material| material.token.as_deref())
}

/// Returns the number of stored tokens that are wrapped under the domain key of `epoch`.
///
/// INVARIANT: a damaged record is an error and is never skipped, because it may need that domain
/// key once it is repaired.
async fn count_tokens(core: &Core, epoch: u32) -> Result<u64, DomainError> {
    let mut count = 0;
    let mut after = None;
    loop {
        let page = core.records.list_all_keys(after.as_ref(), PAGE)?;
        let all = page
            .records
            .iter()
            .flat_map(|stored| tokens(&stored.record));
        count += all.filter(|token| epoch_of(token) == epoch).count() as u64;
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => break,
        }
        // Let requests run between pages.
        tokio::task::yield_now().await;
    }
    let mut after = None;
    loop {
        let page = core.records.list_all_access_keys(after.as_ref(), PAGE)?;
        let all = page
            .records
            .iter()
            .map(|stored| stored.record.token.as_slice());
        count += all.filter(|token| epoch_of(token) == epoch).count() as u64;
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => break,
        }
        tokio::task::yield_now().await;
    }
    count += mfa_devices::count(core, epoch).await?;
    count += service_keys::count(core, epoch)?;
    let audit_keys = core.records.list_audit_keys()?;
    let all = audit_keys
        .iter()
        .filter_map(|stored| stored.record.token.as_deref());
    Ok(count + all.filter(|token| epoch_of(token) == epoch).count() as u64)
}
