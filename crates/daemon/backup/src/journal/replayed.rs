//! The last journal file that a restored store has taken, until the store is first opened.

use std::io::{self, ErrorKind};
use std::path::Path;

use minicbor::{Decode, Encode};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::records::lineage::Progress;
use strongroom_store::{
    Change, Commit, Engine, Entry, FILE_BYTES_MAX, SealedStore, StoreError, read_file, remove_file,
    replace_file,
};

use super::store_progress;
use crate::Backups;
use crate::link::Link;

const FILE: &str = "journal-position";
const PROOF_PURPOSE: &[u8] = b"strongroom journal v1";

/// Keys, each with its new entry or with none for a deletion.
pub(crate) type Rows = Vec<(Vec<u8>, Option<Entry>)>;

/// Identifies a journal file.
#[derive(Clone, Encode, Decode)]
pub struct Replayed {
    #[cbor(n(0), with = "minicbor::bytes")]
    pub(crate) history: Option<[u8; 8]>,
    #[n(1)]
    pub(crate) number: u64,
    #[n(2)]
    pub(crate) time: Millis,
    /// Covers all of the file before its proof.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub(crate) digest: [u8; 32],
    /// Its intents, sealed for the digest and the root.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub(crate) proof: Vec<u8>,
    /// Its snapshot's position in the writer's span.
    #[n(5)]
    pub(crate) progress: Option<Progress>,
    /// Its place in the journal. Older records lack it.
    #[n(6)]
    pub(crate) link: Option<Link>,
}

/// Returns the proof of the file with `digest`, whose snapshot has `root`.
pub(crate) fn prove(
    keys: &SealedStore,
    digest: &[u8; 32],
    root: &[u8; 32],
    intents: &[&Commit],
) -> Result<Vec<u8>, Failure> {
    let intents = minicbor::to_vec(intents).map_err(|_| Cause::Encoding("a journal file"))?;
    Ok(keys.seal_value(&[PROOF_PURPOSE, digest, root].concat(), &intents))
}

impl Replayed {
    /// Returns the file that the store in the folder `data` has taken last, if it has not been opened since.
    pub fn read(data: &Path) -> io::Result<Option<Self>> {
        let bytes = read_file(&data.join(FILE), 2 * FILE_BYTES_MAX as u64)?;
        let decoded = bytes.map(|bytes| minicbor::decode(&bytes)).transpose();
        decoded.map_err(|_| io::Error::new(ErrorKind::InvalidData, format!("{FILE} is damaged")))
    }

    pub(crate) fn write(&self, data: &Path) -> io::Result<()> {
        let bytes = minicbor::to_vec(self).map_err(|_| ErrorKind::InvalidData)?;
        replace_file(data, FILE, &bytes)
    }

    /// Returns the intents, or `None` unless the file is authentic and describes a store with `root`.
    pub fn verify(&self, keys: &SealedStore, root: &[u8; 32]) -> Option<Vec<Commit>> {
        let purpose = [PROOF_PURPOSE, &self.digest, root].concat();
        minicbor::decode(&keys.open_value(&purpose, &self.proof)?).ok()
    }
}

impl Backups {
    /// Returns false if the store came from a journal, but its last file does not vouch for it.
    pub async fn is_replay_authentic(&self) -> Result<bool, Failure> {
        let site = &self.site;
        let Some(replayed) = Replayed::read(&site.data).map_err(unusable)? else {
            return Ok(true);
        };
        let root = site.measure(&site.engine).await?;
        Ok(replayed.verify(&site.store().await?, &root).is_some())
    }

    /// Commits the intents of the last file. Call it once the store is anchored, before any other commit.
    pub(crate) async fn commit_intents(&self) -> Result<(), Failure> {
        let site = &self.site;
        let Some(replayed) = Replayed::read(&site.data).map_err(unusable)? else {
            return Ok(());
        };
        let root = site.measure(&site.engine).await?;
        if let Some(intents) = replayed.verify(&site.store().await?, &root) {
            let progress = replayed.progress.unwrap_or_default();
            let file = if has_writes(&intents) {
                replayed.number
            } else {
                0
            };
            store_progress::note(&site.data, &*site.engine, Progress { file, ..progress })?;
            apply_intents(&*site.engine, intents).await?;
        }
        remove_file(&site.data, FILE).map_err(unusable)
    }
}

/// Returns whether any of `intents` is more than a request for a file.
pub(crate) fn has_writes<'c>(intents: impl IntoIterator<Item = &'c Commit>) -> bool {
    intents.into_iter().any(|intent| !intent.writes.is_empty())
}

/// Commits those of `intents` whose versions match.
pub async fn apply_intents(engine: &dyn Engine, intents: Vec<Commit>) -> Result<(), Failure> {
    let rows = rows_of_intents(engine, intents)?;
    // They share a transaction, which changes the root, so a repeated attempt finds none.
    if !rows.is_empty() {
        engine.overwrite(Box::new(rows.into_iter().map(Ok))).await?;
    }
    Ok(())
}

/// Returns the rows that [`apply_intents`] would write.
pub(crate) fn rows_of_intents(engine: &dyn Engine, intents: Vec<Commit>) -> Result<Rows, Failure> {
    let version_of = |key: &[u8]| Ok(engine.get(key)?.map(|entry| entry.version));
    let mut rows = Vec::new();
    for intent in intents {
        if intent.find_conflict::<StoreError>(version_of)?.is_some() {
            continue;
        }
        for write in intent.writes {
            let version = write.expect.next_version().ok_or(StoreError::TooLarge)?;
            rows.push(match write.change {
                Change::Put(value) => (write.key, Some(Entry { version, value })),
                Change::Delete => (write.key, None),
            });
        }
    }
    Ok(rows)
}

fn unusable(error: io::Error) -> Failure {
    Cause::File(FILE, error.kind()).into()
}
