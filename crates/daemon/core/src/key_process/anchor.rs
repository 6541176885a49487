//! The service's side of the rollback anchor. It reads the store and the anchor file, and asks the
//! key process whether they match. A store that does not match is never opened, unless an operator
//! accepts it.
//!
//! A *statement* is the key process's authenticated record of the store's *position*: the sequence
//! number of its last commit, the *root hash* of all its rows, and an *epoch* that counts accepted
//! rollbacks. The store holds its latest statement, and the anchor file holds the latest two in its
//! two *slots*. These are unrelated to the slots that unseal the domain. See
//! `docs/design/anchor.md`.

mod file;
mod link;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strongroom_base::access::READ_ONLY_REMEDY;
use strongroom_base::{Clock, Secret};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::anchor::{Position, STATEMENT_LENGTH, Statement as AnchorStatement};
use strongroom_key_protocol::command::{
    AcceptAnchor, CheckAnchor, Fit, Found, GetStoreKeys, StoreKeys,
};
use strongroom_key_protocol::wire::decode;
use strongroom_store::{Engine, Measured, Statement, StoreError};

pub use file::AnchorFile;
pub use file::goes_first;
use link::Link;

use crate::key_process::{CallError, Client, KeyProcess};

/// The name of the anchor file, which is in the data folder unless another path is configured.
pub const ANCHOR_FILE: &str = "anchor";

/// Returns the domain that the anchor `file` names, without authenticating it.
pub fn stated_domain(file: &Path) -> Option<[u8; 16]> {
    let mut slots = AnchorFile::read(file).ok()?.into_iter();
    slots.find_map(|slot| {
        Some(
            decode::<AnchorStatement>(&cut_to_statement(&slot))
                .ok()?
                .domain,
        )
    })
}

/// The result of comparing a store with its anchor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The kind of mismatch.
    pub fit: Fit,
    /// The last acknowledged position according to the anchor file. It is not authenticated.
    pub anchor: Option<Position>,
    /// The position that the store's own statement claims.
    pub store: Option<Position>,
    /// Whether the store's rows have the root hash of that position.
    pub is_store_as_stated: bool,
}

impl Mismatch {
    /// Returns the name of the mismatch in status output and audit records.
    pub fn name(&self) -> &'static str {
        name(self.fit)
    }
}

/// Returns the name of `fit` in status output and audit records.
pub(crate) fn name(fit: Fit) -> &'static str {
    match fit {
        Fit::Fits => "fits",
        Fit::StoreBehind => "store-behind",
        Fit::StoreChanged => "store-changed",
        Fit::StoreUnstated => "store-unstated",
        Fit::AnchorMissing => "anchor-missing",
        Fit::AnchorBehind => "anchor-behind",
        Fit::SealBehind => "seal-behind",
    }
}

impl std::fmt::Display for Mismatch {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self.fit {
            Fit::Fits => "the store matches its anchor",
            Fit::StoreBehind => "the store is older than its anchor",
            Fit::StoreChanged => "records in the store were rolled back, removed or added",
            Fit::StoreUnstated => "the store's authenticated statement is missing or invalid",
            Fit::AnchorMissing => "the anchor is missing or invalid",
            Fit::AnchorBehind => "the anchor is older than the store",
            Fit::SealBehind => "hsm.seal is older than the anchor",
        })?;
        let tell = |position: Option<Position>| match position {
            Some(position) => format!("epoch {}, sequence {}", position.epoch, position.sequence),
            None => "an unknown position".to_owned(),
        };
        let (store, anchor) = (tell(self.store), tell(self.anchor));
        write!(out, " (store at {store}; anchor at {anchor})")
    }
}

/// Why the store is not anchored.
#[derive(Debug, thiserror::Error)]
pub enum AnchorError {
    /// The store does not match its anchor.
    Mismatch(Box<Mismatch>),
    /// The store matches its anchor, so there is nothing to accept.
    AlreadyMatches,
    /// The store's sequence differs from the one that the operator gave.
    SequenceDiffers {
        /// The actual sequence of the store.
        store: u64,
    },
    /// The anchor file belongs to another domain.
    ForeignDomain,
    /// The key process refused or is gone.
    KeyProcess(CallError),
    /// The anchor file could not be read or written.
    File(io::Error),
    /// The store could not be read or written.
    Store(StoreError),
    /// The acceptance could not be written to the audit log.
    NotAudited,
    /// The marker file that puts the server on hold after an accepted rollback could not be
    /// written.
    NotHeld(io::Error),
}

impl std::fmt::Display for AnchorError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Mismatch(mismatch) => write!(
                out,
                "{mismatch}: restore the matching files, or after a restore, run the `anchor accept` command that `strongroom anchor show` prints"
            ),
            Self::AlreadyMatches => out.write_str("the store matches its anchor; there is nothing to accept"),
            Self::SequenceDiffers { store } => write!(
                out,
                "the store is at sequence {store}; run `strongroom anchor show` for details"
            ),
            Self::ForeignDomain => out.write_str(
                "the anchor file belongs to another store; configure a different file, or remove it",
            ),
            Self::KeyProcess(CallError::Refused(Code::Sealed)) => {
                out.write_str("the server is sealed; run `strongroom unseal` first")
            }
            Self::KeyProcess(error) => error.fmt(out),
            Self::File(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => write!(
                out,
                "the anchor file could not be read or written: {error}; {READ_ONLY_REMEDY}"
            ),
            Self::File(error) => {
                write!(out, "the anchor file could not be read or written: {error}")
            }
            Self::Store(error) => write!(out, "the store could not be anchored: {error}"),
            Self::NotHeld(error) => write!(
                out,
                "the rollback was not accepted, because the data folder cannot be written: {error}"
            ),
            Self::NotAudited => {
                out.write_str("the rollback was not accepted, because its audit record could not be written")
            }
        }
    }
}

impl From<CallError> for AnchorError {
    fn from(error: CallError) -> Self {
        Self::KeyProcess(error)
    }
}

impl From<StoreError> for AnchorError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// A store together with its anchor file.
pub struct StoreAnchor {
    pub engine: Arc<dyn Engine>,
    pub file: PathBuf,
    pub key_process: KeyProcess,
    pub clock: Arc<dyn Clock>,
}

/// The inputs of a comparison: the store's root hash and statement, and the slots of the anchor
/// file.
pub(crate) struct Findings {
    measured: Measured,
    slots: [Vec<u8>; 2],
}

impl Findings {
    fn as_request(&self) -> Found<'_> {
        let [first, second] = &self.slots;
        Found {
            root: self.measured.root.to_bytes(),
            store: self.measured.statement.as_deref().unwrap_or_default(),
            first,
            second,
        }
    }

    /// Describes these findings, with `fit` as the result of the comparison.
    pub(crate) fn mismatch(&self, fit: Fit) -> Mismatch {
        let slots = self.slots.iter().filter_map(|slot| position(slot));
        let store = self.measured.statement.as_deref().and_then(position);
        let root = self.measured.root.to_bytes();
        Mismatch {
            fit,
            anchor: slots.max_by_key(Position::age),
            store,
            is_store_as_stated: store.is_some_and(|store| store.root == root),
        }
    }

    /// Returns whether the anchor and the store belong to different domains.
    fn has_foreign_anchor(&self) -> bool {
        let store = self.measured.statement.as_deref().and_then(domain);
        let mut anchored = self.slots.iter().filter_map(|slot| domain(slot)).peekable();
        store.is_some() && anchored.peek().is_some() && anchored.all(|one| Some(one) != store)
    }
}

/// Returns the position in `statement`, without authenticating it.
fn position(statement: &[u8]) -> Option<Position> {
    let stated: AnchorStatement = decode(statement).ok()?;
    Some(stated.position)
}

/// Returns the domain in `statement`, without authenticating it.
fn domain(statement: &[u8]) -> Option<[u8; 16]> {
    let stated: AnchorStatement = decode(statement).ok()?;
    Some(stated.domain)
}

/// Parses a statement that the key process has returned.
fn read_statement(bytes: Vec<u8>) -> Result<Statement, CallError> {
    let stated = position(&bytes).ok_or(CallError::Lost)?;
    Ok(Statement {
        sequence: stated.sequence,
        bytes,
    })
}

/// Returns the statement in a slot without its zero padding, or no bytes if the slot has none.
pub fn cut_to_statement(slot: &[u8]) -> Vec<u8> {
    match AnchorStatement::read_padded(slot) {
        Ok(_) => slot.iter().take(STATEMENT_LENGTH).copied().collect(),
        Err(_) => Vec::new(),
    }
}

impl StoreAnchor {
    /// Attaches the store to its anchor if they match. Otherwise nothing is changed.
    pub async fn attach(&self, client: &Client) -> Result<(), AnchorError> {
        match self.compare_and_attach(client).await {
            // To save time, the root hash of a large store is first computed from a saved list of
            // its rows' hashes. This error means that the rows have turned out to differ from that
            // list. One retry is enough, because the engine has now read the rows themselves.
            Err(AnchorError::Store(StoreError::Unanchored)) => {
                self.compare_and_attach(client).await
            }
            attached => attached,
        }
    }

    async fn compare_and_attach(&self, client: &Client) -> Result<(), AnchorError> {
        let StoreKeys { anchor, .. } = client.call(&GetStoreKeys {}).await?;
        let findings = self.read_findings(anchor).await?;
        let found = findings.as_request();
        let checked = client.call(&CheckAnchor { found }).await?;
        match checked.fit {
            Fit::Fits => self.attach_anchor(checked.statement).await,
            fit => Err(AnchorError::Mismatch(findings.mismatch(fit).into())),
        }
    }

    /// Lets the key process of a standby use its keys, which it does only after a successful
    /// comparison with an anchor.
    ///
    /// A standby has no anchor file, so the statement in its store is presented in place of that
    /// file. This proves nothing about a rollback, so call it only if the main site's journal
    /// vouches for the store.
    pub async fn present_replayed(&self, client: &Client) -> Result<(), AnchorError> {
        let StoreKeys { anchor, .. } = client.call(&GetStoreKeys {}).await?;
        let mut findings = self.read_findings(anchor).await?;
        let statement = findings.measured.statement.clone().unwrap_or_default();
        findings.slots = [statement, Vec::new()];
        let found = findings.as_request();
        match client.call(&CheckAnchor { found }).await?.fit {
            Fit::Fits => Ok(()),
            fit => Err(AnchorError::Mismatch(findings.mismatch(fit).into())),
        }
    }

    /// Compares the store with its anchor, without changing either.
    pub async fn show(&self, client: &Client) -> Result<Mismatch, AnchorError> {
        let StoreKeys { anchor, .. } = client.call(&GetStoreKeys {}).await?;
        let findings = self.read_findings(anchor).await?;
        let found = findings.as_request();
        let checked = client.call(&CheckAnchor { found }).await?;
        Ok(findings.mismatch(checked.fit))
    }

    /// Returns the positions of a store that is in use and of its anchor. They are not compared,
    /// because concurrent commits would cause a false mismatch.
    pub async fn positions(&self, client: &Client) -> Result<Mismatch, AnchorError> {
        let StoreKeys { anchor, .. } = client.call(&GetStoreKeys {}).await?;
        Ok(self.read_findings(anchor).await?.mismatch(Fit::Fits))
    }

    /// Returns the mismatch, and a statement that accepts the store in its current state. Fails
    /// unless the store mismatches its anchor and is at `sequence`. The statement is not stored
    /// yet.
    pub async fn accept(
        &self,
        client: &Client,
        sequence: u64,
    ) -> Result<(Mismatch, Vec<u8>), AnchorError> {
        let StoreKeys { anchor, .. } = client.call(&GetStoreKeys {}).await?;
        let findings = self.read_findings(anchor).await?;
        // Accepting would overwrite the other store's anchor.
        if findings.has_foreign_anchor() {
            return Err(AnchorError::ForeignDomain);
        }
        let found = findings.as_request();
        let fit = client.call(&CheckAnchor { found }).await?.fit;
        if fit == Fit::Fits {
            return Err(AnchorError::AlreadyMatches);
        }
        let mismatch = findings.mismatch(fit);
        let found = findings.as_request();
        match client.call(&AcceptAnchor { found, sequence }).await {
            Ok(accepted) => Ok((mismatch, accepted.statement)),
            Err(CallError::Refused(Code::AnchorRefused)) => Err(AnchorError::SequenceDiffers {
                store: mismatch.store.map_or(0, |store| store.sequence),
            }),
            Err(error) => Err(error.into()),
        }
    }

    /// Checks that the anchor file is writable and does not belong to another store, and creates an
    /// empty anchor file if there is none.
    ///
    /// It does not ask the key process to compare the store with that file. A mismatch would make
    /// the key process refuse to use keys, and so undo a standby's [`Self::present_replayed`].
    pub async fn prepare(&self, client: &Client) -> Result<(), AnchorError> {
        AnchorFile::open(&self.file).map_err(AnchorError::File)?;
        let StoreKeys { anchor, .. } = client.call(&GetStoreKeys {}).await?;
        match self.read_findings(anchor).await?.has_foreign_anchor() {
            true => Err(AnchorError::ForeignDomain),
            false => Ok(()),
        }
    }

    /// Durably writes `statement` to the store and to the anchor file, as the latest statement of
    /// both.
    pub async fn attach_anchor(&self, statement: Vec<u8>) -> Result<(), AnchorError> {
        let statement = read_statement(statement)?;
        let file = AnchorFile::open(&self.file).map_err(AnchorError::File)?;
        let link = Link {
            key_process: self.key_process.clone(),
            clock: Arc::clone(&self.clock),
            file,
        };
        self.engine.attach_anchor(Arc::new(link), statement).await?;
        Ok(())
    }

    async fn read_findings(&self, key: Secret<[u8; 32]>) -> Result<Findings, AnchorError> {
        let engine = Arc::clone(&self.engine);
        let measured = strongroom_workers::spawn_blocking(move || engine.measure(&key));
        let slots = AnchorFile::read(&self.file).map_err(AnchorError::File)?;
        Ok(Findings {
            measured: measured.await.unwrap_or(Err(StoreError::Closed))?,
            slots: slots.map(|slot| cut_to_statement(&slot)),
        })
    }
}

#[cfg(test)]
mod tests;
