//! Maintains the audit signing keys: creates missing keys, replaces keys before they expire, and
//! writes the public keys beside the log. It never creates a key while the existing ones cannot be
//! listed.
//!
//! A key's *token* is its private key in encrypted form, which only the key process can use.

use std::io;
use std::path::Path;
use std::time::Duration;

use strongroom_audit::log::checkpoint_key_id;
use strongroom_aws::pem;
use strongroom_base::{UnixMillis, hex};
use strongroom_health::{Board, job_failure};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{GenerateKey, GetPublicKey};
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State as TokenState, Usage};
use strongroom_store::{Expect, make_folder, replace_file};

use super::{AuditKeys, PUBLIC_KEYS_FOLDER};
use crate::failure::Failure;
use crate::key_process::CallError;
use crate::state::State;
use crate::storage::records::{AuditKeyRecord, AuditKeyUse, Stored};
use crate::storage::repository::{AUDIT_KEYS_MAX, Changes};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// The validity period of a digest key (CloudTrail user guide, "Validating CloudTrail log file
/// integrity").
const DIGEST_KEY_VALID: Duration = Duration::from_secs(30 * DAY.as_secs());
/// A digest key is replaced this long before it expires.
const DIGEST_KEY_LEFT: Duration = Duration::from_secs(2 * DAY.as_secs());
/// How long a private digest key is kept after it expires, to sign late digests.
const DIGEST_KEY_KEPT: Duration = Duration::from_secs(30 * DAY.as_secs());

/// Creates a checkpoint key unless a usable one exists, and writes all public checkpoint keys
/// beside the log.
pub async fn maintain_checkpoint_keys(
    state: &State,
    keys: &AuditKeys,
    log: &Path,
    health: &Board,
) -> Result<(), Failure> {
    let lead = state.lead();
    let stored_keys = StoredKeys::read(state, keys)?;
    let current = stored_keys.newest(AuditKeyUse::Checkpoints, |_| true);
    if lead.is_some() && !can_sign(state, current).await? {
        create_key(state, keys, &stored_keys, AuditKeyUse::Checkpoints, current).await?;
    }
    let keys = state.records.readable_audit_keys()?.records;
    let (job, error) = ("the public keys in audit/keys", publish(&keys, log).err());
    health.post(job, error.map(|error| job_failure(job, error)));
    Ok(())
}

/// Creates a digest key unless a usable one stays valid for long enough, and deletes the private
/// keys that expired long ago.
pub async fn maintain_digest_keys(state: &State, keys: &AuditKeys) -> Result<(), Failure> {
    let Some(_lead) = state.lead() else {
        return Ok(());
    };
    let stored_keys = StoredKeys::read(state, keys)?;
    let now = state.env.clock.now();
    let soon = now.plus(DIGEST_KEY_LEFT);
    let current = stored_keys.newest(AuditKeyUse::Digests, |key| {
        UnixMillis::from(key.created) <= now && end_of(key).is_some_and(|end| soon < end)
    });
    if !can_sign(state, current).await? {
        create_key(state, keys, &stored_keys, AuditKeyUse::Digests, current).await?;
    }
    delete_expired_tokens(state, keys).await
}

/// A snapshot of the stored keys.
struct StoredKeys(Vec<Stored<AuditKeyRecord>>);

impl StoredKeys {
    fn read(state: &State, keys: &AuditKeys) -> Result<Self, Failure> {
        keys.refresh(&state.records)?;
        Ok(Self(state.records.readable_audit_keys()?.records))
    }

    /// Returns the newest key for `signs` that has a private key and satisfies `fits`.
    fn newest(
        &self,
        signs: AuditKeyUse,
        fits: impl Fn(&AuditKeyRecord) -> bool,
    ) -> Option<&Stored<AuditKeyRecord>> {
        let all = self.0.iter();
        all.filter(|stored| stored.record.signs == signs && stored.record.token.is_some())
            .filter(|stored| fits(&stored.record))
            .max_by_key(|stored| stored.record.created)
    }

    /// Returns the digest key to delete if the store already has the maximum number of audit keys:
    /// the oldest digest key, preferring those that can no longer sign. It is never the key
    /// `replaced`.
    fn surplus(
        &self,
        replaced: Option<&Stored<AuditKeyRecord>>,
    ) -> Option<&Stored<AuditKeyRecord>> {
        if self.0.len() < AUDIT_KEYS_MAX {
            return None;
        }
        let is_replaced =
            |key: &AuditKeyRecord| replaced.is_some_and(|replaced| replaced.record.id == key.id);
        let keys = self.0.iter();
        keys.filter(|stored| stored.record.signs == AuditKeyUse::Digests)
            .filter(|stored| !is_replaced(&stored.record))
            .min_by_key(|stored| (stored.record.token.is_some(), stored.record.created))
    }
}

fn end_of(key: &AuditKeyRecord) -> Option<UnixMillis> {
    key.expires.map(UnixMillis::from)
}

/// Returns whether `key` exists and the key process accepts its token. The key process refuses a
/// token that is encrypted under a retired domain key, as in a store that was restored from an old
/// copy.
async fn can_sign(state: &State, key: Option<&Stored<AuditKeyRecord>>) -> Result<bool, Failure> {
    let Some(token) = key.and_then(|stored| stored.record.token.as_deref()) else {
        return Ok(false);
    };
    match state.key_process.call(&GetPublicKey { token }).await {
        Ok(_) => Ok(true),
        Err(CallError::Refused(Code::TokenRefused)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Creates a key. `replaced` is the current key, if the key process refuses its token. That token
/// is then deleted, and the public key is kept.
async fn create_key(
    state: &State,
    keys: &AuditKeys,
    stored_keys: &StoredKeys,
    signs: AuditKeyUse,
    replaced: Option<&Stored<AuditKeyRecord>>,
) -> Result<(), Failure> {
    let _making = state.making_token();
    let record = generate(state, signs).await?;
    let mut changes = Changes::default().put_audit_key(Expect::Absent, &record);
    if let Some(replaced) = replaced {
        changes = changes.put_audit_key(Expect::At(replaced.version), &without_token(replaced));
    }
    if let Some(surplus) = stored_keys.surplus(replaced) {
        changes = changes.delete_audit_key(surplus);
    }
    state.records.commit(changes).await?;
    let signs = match record.signs {
        AuditKeyUse::Checkpoints => "checkpoints",
        AuditKeyUse::Digests => "digests",
    };
    tracing::info!(
        signs,
        id = hex::encode(&record.id),
        "audit signing key created"
    );
    keys.refresh(&state.records)
}

async fn generate(state: &State, signs: AuditKeyUse) -> Result<AuditKeyRecord, Failure> {
    let attributes = attributes(signs);
    let made = state.key_process.call(&GenerateKey { attributes }).await?;
    let token = made.token;
    let public = state
        .key_process
        .call(&GetPublicKey { token: &token })
        .await?;
    let created = state.env.clock.now();
    let expires = (signs == AuditKeyUse::Digests).then(|| created.plus(DIGEST_KEY_VALID).into());
    Ok(AuditKeyRecord {
        id: checkpoint_key_id(&public.der),
        signs,
        token: Some(token),
        public: public.der,
        created: created.into(),
        expires,
    })
}

fn attributes(signs: AuditKeyUse) -> Attributes<'static> {
    let (identity, spec): (&[u8], _) = match signs {
        AuditKeyUse::Checkpoints => (b"audit/checkpoints", Spec::Ed25519),
        AuditKeyUse::Digests => (b"audit/digests", Spec::Rsa2048),
    };
    Attributes {
        identity,
        placement: b"",
        owner: 0,
        spec,
        usage: Usage::SignAudit,
        origin: Origin::Generated,
        state: TokenState::Enabled,
        version: 1,
        wrapping: None,
    }
}

fn without_token(stored: &Stored<AuditKeyRecord>) -> AuditKeyRecord {
    AuditKeyRecord {
        token: None,
        ..stored.record.clone()
    }
}

/// Deletes the private keys that expired long ago, so that nobody can forge digests with them.
async fn delete_expired_tokens(state: &State, keys: &AuditKeys) -> Result<(), Failure> {
    let now = state.env.clock.now();
    let is_over = |key: &AuditKeyRecord| {
        key.token.is_some() && end_of(key).is_some_and(|end| end.plus(DIGEST_KEY_KEPT) < now)
    };
    for stored in state.records.readable_audit_keys()?.records {
        if is_over(&stored.record) {
            let record = without_token(&stored);
            let changes = Changes::default().put_audit_key(Expect::At(stored.version), &record);
            state.records.commit(changes).await?;
            keys.refresh(&state.records)?;
        }
    }
    Ok(())
}

/// Writes each public checkpoint key to `log`/keys/ID.pem, unless that file is up to date.
fn publish(keys: &[Stored<AuditKeyRecord>], log: &Path) -> io::Result<()> {
    let folder = log.join(PUBLIC_KEYS_FOLDER);
    make_folder(&folder)?;
    let keys = keys.iter().map(|stored| &stored.record);
    for key in keys.filter(|key| key.signs == AuditKeyUse::Checkpoints) {
        let name = format!("{}.pem", hex::encode(&key.id));
        let pem = pem::encode(pem::PUBLIC_KEY, &key.public);
        if std::fs::read(folder.join(&name)).ok().as_deref() != Some(pem.as_bytes()) {
            replace_file(&folder, &name, pem.as_bytes())?;
        }
    }
    Ok(())
}
