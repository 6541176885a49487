//! Locks a secret, and commits a change of it. Labels and versions are in one record, so every
//! reader sees exactly one AWSCURRENT.

use std::sync::Arc;

use strongroom_aws::text::secretsmanager as text;
use strongroom_core::access::authorize::{Authorized, Operation};
use strongroom_core::failure::Failure;
use strongroom_core::request;
use strongroom_core::storage::records::Record;
use strongroom_core::storage::secrets::SecretName;
use strongroom_core::threads::locks::{LockClass, WriteGuard};
use strongroom_core::unsealed::Core;

use super::draft::Draft;
use super::queries::SecretQueries;
use super::records::secrets::SecretRecord;
use super::rules::{existing, limit_exceeded};
use super::secret::Secret;
use super::{replication, retention, versions};

/// Locks a secret and its replicas in other Regions, by account and name.
const SECRET_LOCK: LockClass = LockClass("secretsmanager:secret");
/// Leaves room in the store's largest record for access dates and the state of a rotation.
pub(super) const RECORD_BYTES_MAX: usize = 224 * 1024;

/// Locks the secret of the request until the guard is dropped, and authorizes the request again.
/// Errors: ResourceNotFoundException.
pub(super) async fn lock<'r, O: Operation>(
    request: Authorized<'r, O>,
) -> Result<(WriteGuard, Authorized<'r, O>, Arc<Secret>), Failure> {
    let name = existing(&request)?.record.full_name();
    let (guard, request) = lock_name(request, &name).await?;
    let secret = existing(&request)?;
    Ok((guard, request, secret))
}

/// As [`lock`], for a secret that need not exist.
pub(super) async fn lock_name<'r, O: Operation>(
    request: Authorized<'r, O>,
    name: &SecretName,
) -> Result<(WriteGuard, Authorized<'r, O>), Failure> {
    request::lock_and_reauthorize(request, SECRET_LOCK, &(name.account, &name.name)).await
}

/// Locks a secret for a change that the server makes itself.
pub(super) async fn lock_for_timer(core: &Core, name: &SecretName) -> WriteGuard {
    core.locks
        .write(SECRET_LOCK, &(name.account, &name.name))
        .await
}

/// Commits `draft` with the audit record of the request, and then updates the replicas. Returns the
/// committed record.
pub(super) async fn save<O: Operation>(
    request: &Authorized<'_, O>,
    mut draft: Draft,
) -> Result<SecretRecord, Failure> {
    let core = request.core();
    draft.record.changed = core.env.clock.now().into();
    retention::settle(request.call(), draft.old.as_deref(), &mut draft.record)?;
    if draft.new_version.is_some() {
        retention::make_room(core, &mut draft.record);
    }
    versions::check_limits(&draft.record)?;
    replication::prepare(request.call(), &mut draft).await?;
    if draft.record.to_bytes().len() > RECORD_BYTES_MAX {
        return Err(limit_exceeded(text::METADATA_TOO_LARGE));
    }
    let copies = replication::copied_bytes(core, &draft)?;
    // A restored server updates replicas from this commit. Those updates also carry revocations, so
    // they do not wait for the journal themselves.
    if draft.new_version.is_some() || !draft.new_replicas.is_empty() {
        draft.changes = draft.changes.with_key_material();
    }
    let (old, record) = (draft.old.as_deref(), draft.record);
    let changes = core
        .records
        .change_secret(draft.changes, old, Some(&record))?;
    request.commit(changes.causing_copies(copies)).await?;
    // The call has succeeded. If this fails, the secret's timer repeats it.
    if !record.replicas.is_empty()
        && let Err(failure) = replication::synchronize(core, &record.full_name()).await
    {
        tracing::warn!(%failure, secret = record.arn(), "replication is delayed");
    }
    Ok(record)
}

/// Commits a change that the server makes itself. The secret's timer updates the replicas.
pub(super) async fn save_for_timer(core: &Core, mut draft: Draft) -> Result<(), Failure> {
    for replica in &mut draft.record.replicas {
        replica.is_behind = true;
    }
    let copies = replication::copied_bytes(core, &draft)?;
    let (old, new) = (draft.old.as_deref(), Some(&draft.record));
    let changes = core.records.change_secret(draft.changes, old, new)?;
    core.records
        .commit_scheduled(draft.record.account, changes.causing_copies(copies))
        .await
}
