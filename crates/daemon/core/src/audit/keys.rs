//! The keys that sign the audit log: Ed25519 for checkpoints and RSA-2048 for digest files. A
//! *checkpoint* is a signature within the log that covers all records before it. A *digest file* is
//! CloudTrail's signed list of delivered log files.
//!
//! Only the key process sees the private keys. This module holds their *tokens*, which are the
//! private keys in encrypted form, and their public keys. The keys sign nothing else.

mod checkpoints;
pub mod upkeep;

use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwap;
use strongroom_audit::CheckpointKeyId;
use strongroom_base::{UnixMillis, hex};
use strongroom_crypto::rsa_public_key::{fingerprint, pkcs1_of_spki};
use strongroom_key_protocol::command::{SignCheckpoint, SignDigest};

use crate::audit::log::Signature;
use crate::failure::{Failure, Unreadable};
use crate::key_process::{CallError, KeyProcess};
use crate::storage::records::{AuditKeyRecord, AuditKeyUse};
use crate::storage::repository::Repository;

pub use checkpoints::Checkpoints;
pub use upkeep::{maintain_checkpoint_keys, maintain_digest_keys};

/// The subfolder of the audit folder that holds the public checkpoint keys.
pub const PUBLIC_KEYS_FOLDER: &str = "keys";

/// A digest file's signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestSignature {
    /// The fingerprint of the key that signed.
    pub fingerprint: String,
    /// RSASSA-PKCS1-v1_5 with SHA-256, 256 bytes.
    pub signature: Vec<u8>,
}

/// A public digest key, as ListPublicKeys returns it (CloudTrail API, PublicKey).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestPublicKey {
    /// The DER RSAPublicKey (RFC 8017 §A.1.1).
    pub value: Vec<u8>,
    /// MD5 of `value` in lower hexadecimal.
    pub fingerprint: String,
    /// ValidityStartTime.
    pub valid_from: UnixMillis,
    /// ValidityEndTime.
    pub valid_until: UnixMillis,
}

/// The reason why signing failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsigned {
    /// The signing key has not been created yet.
    NoKey,
    /// The key process refused the command or is unavailable.
    KeyProcess(CallError),
}

impl std::fmt::Display for Unsigned {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoKey => out.write_str("the signing key has not been created yet"),
            Self::KeyProcess(error) => error.fmt(out),
        }
    }
}

impl From<CallError> for Unsigned {
    fn from(error: CallError) -> Self {
        Self::KeyProcess(error)
    }
}

/// The audit keys of an unsealed server. [`AuditKeys::refresh`] reloads them from the store.
pub struct AuditKeys {
    key_process: KeyProcess,
    held: ArcSwap<LoadedKeys>,
    /// The records from which `held` was built. The lock also serializes refreshes.
    refreshing: Mutex<Vec<AuditKeyRecord>>,
}

#[derive(Default)]
struct LoadedKeys {
    /// The newest checkpoint key that still has its token.
    checkpoint: Option<CheckpointKey>,
    /// The digest keys, oldest first.
    digests: Vec<DigestKey>,
}

struct CheckpointKey {
    id: CheckpointKeyId,
    token: Vec<u8>,
}

struct DigestKey {
    public: DigestPublicKey,
    token: Option<Vec<u8>>,
}

impl AuditKeys {
    /// Returns an empty set of keys.
    pub(crate) fn new(key_process: KeyProcess) -> Self {
        Self {
            key_process,
            held: ArcSwap::default(),
            refreshing: Mutex::default(),
        }
    }

    /// Reloads the keys from the store.
    pub(crate) fn refresh(&self, records: &Repository) -> Result<(), Failure> {
        // The lock serializes refreshes, so that an older read never overwrites a newer one.
        let mut previous = self
            .refreshing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let readable = records.readable_audit_keys()?;
        let is_complete = readable.skipped == 0;
        let mut current = readable.without_versions().records;
        // If some records are unreadable, keep the keys that were loaded before and are now
        // missing. A key whose record has been damaged thus goes on signing until it is replaced.
        for key in previous.iter() {
            if !is_complete && current.iter().all(|other| other.id != key.id) {
                current.push(key.clone());
            }
        }
        let held = LoadedKeys::of(current.clone())?;
        *previous = current;
        self.held.store(Arc::new(held));
        Ok(())
    }

    /// Asks the key process to sign a checkpoint: the log with the ID `writer` has the chain hash
    /// `link` after `sequence` records. The command is sent immediately, even if the future is
    /// awaited later.
    ///
    /// # Errors
    /// [`Unsigned`], with [`CheckpointRefused`](strongroom_key_protocol::Code::CheckpointRefused) if the
    /// key process has already signed this sequence number or a later one.
    pub fn sign_checkpoint(
        &self,
        writer: [u8; 16],
        sequence: u64,
        link: [u8; 32],
    ) -> impl Future<Output = Result<Signature, Unsigned>> + Send + use<> {
        let held = self.held.load();
        let asked = held.checkpoint.as_ref().map(|key| {
            let command = SignCheckpoint {
                token: &key.token,
                writer,
                sequence,
                link,
            };
            (key.id, self.key_process.call(&command))
        });
        async move {
            let (key, answer) = asked.ok_or(Unsigned::NoKey)?;
            let signed = answer.await?;
            let signature = <[u8; 64]>::try_from(signed.signature);
            Ok(Signature {
                key,
                boot: signed.boot,
                time: signed.time,
                signature: signature.map_err(|_| CallError::Lost)?,
            })
        }
    }

    /// Signs `message`, of at most 4,096 bytes, for a digest that ends at `time`. It uses the key
    /// that was valid at that time, so that a verifier that lists the period's keys finds it even
    /// if the digest is late. If there is no such key, it uses the newest.
    ///
    /// # Errors
    /// [`Unsigned`].
    pub async fn sign_digest(
        &self,
        time: UnixMillis,
        message: &[u8],
    ) -> Result<DigestSignature, Unsigned> {
        let held = self.held.load_full();
        let (key, token) = held.digest_key(time).ok_or(Unsigned::NoKey)?;
        let signed = self
            .key_process
            .call(&SignDigest { token, message })
            .await?;
        Ok(DigestSignature {
            fingerprint: key.fingerprint.clone(),
            signature: signed.signature,
        })
    }

    /// Returns the fingerprint of the key that [`AuditKeys::sign_digest`] would use. A digest
    /// contains this fingerprint, so it is needed before signing.
    pub fn digest_fingerprint(&self, time: UnixMillis) -> Option<String> {
        let held = self.held.load();
        let (key, _) = held.digest_key(time)?;
        Some(key.fingerprint.clone())
    }

    /// Returns the public digest keys that are valid at any time from `start` to `end`, oldest
    /// first.
    pub fn public_keys(&self, start: UnixMillis, end: UnixMillis) -> Vec<DigestPublicKey> {
        let held = self.held.load();
        let all = held.digests.iter().map(|key| &key.public);
        all.filter(|key| key.valid_from <= end && start <= key.valid_until)
            .cloned()
            .collect()
    }
}

impl LoadedKeys {
    fn of(mut records: Vec<AuditKeyRecord>) -> Result<Self, Unreadable> {
        records.sort_by_key(|record| record.created);
        let mut held = Self::default();
        for record in records {
            match record.signs {
                AuditKeyUse::Checkpoints => {
                    held.checkpoint = checkpoint(record).or(held.checkpoint)
                }
                AuditKeyUse::Digests => held.digests.push(digest(record)?),
            }
        }
        Ok(held)
    }

    fn digest_key(&self, time: UnixMillis) -> Option<(&DigestPublicKey, &[u8])> {
        let of_time = |key: &&DigestKey| key.public.is_valid_at(time);
        let usable = || self.digests.iter().filter(|key| key.token.is_some());
        let key = usable().rfind(of_time).or_else(|| usable().next_back())?;
        Some((&key.public, key.token.as_deref()?))
    }
}

impl DigestPublicKey {
    fn is_valid_at(&self, time: UnixMillis) -> bool {
        self.valid_from <= time && time <= self.valid_until
    }
}

fn checkpoint(record: AuditKeyRecord) -> Option<CheckpointKey> {
    let (id, token) = (record.id, record.token?);
    Some(CheckpointKey { id, token })
}

fn digest(record: AuditKeyRecord) -> Result<DigestKey, Unreadable> {
    let value = pkcs1_of_spki(&record.public).map_err(|_| Unreadable)?;
    Ok(DigestKey {
        public: DigestPublicKey {
            fingerprint: hex::encode(&fingerprint(value)),
            value: value.to_vec(),
            valid_from: record.created.into(),
            valid_until: record.expires.ok_or(Unreadable)?.into(),
        },
        token: record.token,
    })
}
