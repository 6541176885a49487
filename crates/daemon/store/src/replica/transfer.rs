//! Operator actions on a shared store while the domain is sealed: upload to it, leave it, and use
//! an invitation. No key is available here, so these checks prevent mistakes, not attacks.

use std::time::Duration;

use strongroom_crypto::digest::sha256;

use super::head::claimed_index;
use super::{HistoryId, NodeId, layout};
use crate::engine::{Engine, StoreError};
use crate::shared::{
    Revision, SHARED_BYTES_MAX, SHARED_WRITES_MAX, SharedError, SharedRow, SharedStore,
    SharedTransaction, SharedWrite, scale_to_lease,
};

/// The rows that are read from either store at a time.
const PAGE_ROWS: usize = 256;
/// How long a running node may take to write a heartbeat after the leader has died.
const TAKEOVER_TIME: Duration = Duration::from_secs(4);
/// How long a running node may take to write a heartbeat after the leader has stopped cleanly.
const HANDOVER_TIME: Duration = Duration::from_millis(1500);

/// Why a transfer failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// The shared store failed.
    #[error(transparent)]
    Shared(#[from] SharedError),
    /// The local store failed.
    #[error("the local store cannot be read: {0}")]
    Copy(StoreError),
    /// The prefix already has keys.
    #[error(
        "this prefix in etcd is in use; choose another prefix, or add this machine to \
         that cluster with `strongroom node invite` and `strongroom join`"
    )]
    InUse,
    /// The prefix holds another history, or none.
    #[error("this prefix in etcd does not hold this cluster's store; check the etcd address")]
    Foreign,
    /// The shared store did not return the rows that it was given.
    #[error(
        "etcd did not return the records that were written to it; make sure that nothing \
         else writes to this prefix"
    )]
    Incomplete,
    /// Nodes still use the shared store.
    #[error("other nodes of this cluster are running; stop them all, and this node last")]
    Running,
    /// The shared store has later commits than the copy.
    #[error(
        "etcd has later changes than this node's copy; start and unseal this node, and \
         stop it after all others"
    )]
    Behind,
    /// The shared store lacks the copy's last commit.
    #[error("etcd lacks this node's last commit")]
    Different,
    /// Another node has already moved the store.
    #[error(
        "another node has already moved this store; join that node with a new data folder, or if it is lost, use `strongroom backup --allow-stale` and `strongroom restore` here"
    )]
    Moved,
    /// The invitation is no longer open.
    #[error(
        "this invitation was already used or withdrawn; create another with \
         `strongroom node invite`"
    )]
    InvitationUsed,
}

impl From<StoreError> for TransferError {
    fn from(error: StoreError) -> Self {
        Self::Copy(error)
    }
}

/// Fails unless the shared store has no key at all.
pub async fn check_unused(shared: &dyn SharedStore) -> Result<(), TransferError> {
    let page = shared.read(&[], &[u8::MAX], 0, 1).await?;
    page.rows
        .is_empty()
        .then_some(())
        .ok_or(TransferError::InUse)
}

/// Reserves an unused shared store for `history`. Of several callers, only one succeeds.
pub async fn claim(
    shared: &dyn SharedStore,
    history: &HistoryId,
) -> Result<Revision, TransferError> {
    check_unused(shared).await?;
    let claim = vec![(layout::CLAIM.to_vec(), Some(history.to_vec()))];
    let claimed = write(shared, (layout::CLAIM, 0), claim).await?;
    claimed.ok_or(TransferError::InUse)
}

/// Copies all rows of `copy` to an unused shared store, reads them back, and returns their number.
/// After a failure it removes what it wrote, as far as the store answers.
pub async fn upload(
    copy: &dyn Engine,
    shared: &dyn SharedStore,
    history: &HistoryId,
) -> Result<u64, TransferError> {
    let guard = (layout::CLAIM, claim(shared, history).await?);
    let uploaded = copy_rows(copy, shared, guard).await;
    if uploaded.is_err() {
        // A failure of the cleanup is ignored, because the error of the upload is more useful.
        let _removed = withdraw(shared, history).await;
    }
    uploaded
}

/// Removes what [`upload`] wrote. Fails if a node has already committed to the shared store.
pub async fn withdraw(shared: &dyn SharedStore, history: &HistoryId) -> Result<(), TransferError> {
    check_claim(shared, history).await?;
    loop {
        let page = shared.read(layout::ROWS, layout::ROWS_END, 0, PAGE_ROWS);
        let keys = page.await?.rows.into_iter().map(|row| (row.key, None));
        let mut deletions: Vec<_> = keys.collect();
        let is_last = deletions.is_empty();
        if is_last {
            deletions.push((layout::CLAIM.to_vec(), None));
        }
        let written = write(shared, (layout::HEAD, 0), deletions).await?;
        written.ok_or(TransferError::InUse)?;
        if is_last {
            return Ok(());
        }
    }
}

/// Fails unless the shared store holds `history`.
pub async fn check_claim(
    shared: &dyn SharedStore,
    history: &HistoryId,
) -> Result<(), TransferError> {
    let claim = get(shared, layout::CLAIM).await?;
    let is_ours = claim.is_some_and(|claim| claim.value == history);
    is_ours.then_some(()).ok_or(TransferError::Foreign)
}

/// The precondition that [`close`] checks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Closing {
    /// The copy holds the shared store's last commit.
    IfCurrent,
    /// The shared store has no later commits.
    UnlessBehind,
    /// No precondition: the node has found that the shared store does not continue its copy.
    Regardless,
}

/// Ends the history in the shared store, so that `node` alone continues it: no node can commit or
/// renew its lease afterwards. Repeating the call on the same node succeeds.
pub async fn close(
    copy: &dyn Engine,
    shared: &dyn SharedStore,
    (history, node): (&HistoryId, NodeId),
    closing: Closing,
    lease: Duration,
) -> Result<(), TransferError> {
    check_claim(shared, history).await?;
    let own = copy.get(layout::COPY_HEAD)?.map(|entry| entry.value);
    let own = own.unwrap_or_default();
    let marker = [layout::MOVED, &node.to_be_bytes(), &sha256(&[&own])].concat();
    let head = get(shared, layout::HEAD).await?;
    match &head {
        Some(head) if head.value == marker => return Ok(()),
        Some(head) if head.value.starts_with(layout::MOVED) => return Err(TransferError::Moved),
        _ => check_idle(shared, lease).await?,
    }
    let theirs = head.as_ref().map_or(&[][..], |head| &head.value);
    if closing != Closing::Regardless && claimed_index(theirs) > claimed_index(&own) {
        return Err(TransferError::Behind);
    }
    if closing == Closing::IfCurrent && head.is_some() && theirs != own {
        return Err(TransferError::Different);
    }
    let guard = (layout::HEAD, head.map_or(0, |head| head.revision));
    let written = write(shared, guard, vec![(layout::HEAD.to_vec(), Some(marker))]).await?;
    written.map(drop).ok_or(TransferError::Running)
}

/// Marks the invitation of `node` as open.
pub async fn open_invitation(shared: &dyn SharedStore, node: NodeId) -> Result<(), SharedError> {
    let key = invitation_key(node);
    let marker = vec![(key.clone(), Some(Vec::new()))];
    write(shared, (&key, 0), marker).await.map(drop)
}

/// Marks the open invitation of `node` as used. The leader checks the invitation again when the
/// node first connects.
pub async fn use_invitation(shared: &dyn SharedStore, node: NodeId) -> Result<(), TransferError> {
    let key = invitation_key(node);
    let open = get(shared, &key).await?;
    let guard = (&*key, open.ok_or(TransferError::InvitationUsed)?.revision);
    let written = write(shared, guard, vec![(key.clone(), None)]).await?;
    written.map(drop).ok_or(TransferError::InvitationUsed)
}

/// Watches the leader's heartbeat for a while. Fails if it changes, because a node then leads or
/// has taken over.
async fn check_idle(shared: &dyn SharedStore, lease: Duration) -> Result<(), TransferError> {
    let before = get(shared, layout::PULSE).await?;
    let wait = before.as_ref().map_or(HANDOVER_TIME, |_| TAKEOVER_TIME);
    tokio::time::sleep(scale_to_lease(wait, lease)).await;
    let is_idle = get(shared, layout::PULSE).await? == before;
    is_idle.then_some(()).ok_or(TransferError::Running)
}

fn invitation_key(node: NodeId) -> Vec<u8> {
    [layout::INVITATIONS, node.to_string().as_bytes()].concat()
}

async fn copy_rows(
    copy: &dyn Engine,
    shared: &dyn SharedStore,
    guard: (&[u8], Revision),
) -> Result<u64, TransferError> {
    let (mut after, mut count) = (None, 0);
    let mut from = layout::ROWS.to_vec();
    loop {
        let page = copy.scan(&[], after.as_deref(), PAGE_ROWS.min(SHARED_WRITES_MAX))?;
        let (mut writes, mut bytes, mut has_more) = (Vec::new(), 0, page.more);
        for (key, entry) in page.entries {
            bytes += key.len() + entry.value.len() + layout::ROW_OVERHEAD_BYTES;
            if bytes > SHARED_BYTES_MAX {
                has_more = true;
                break;
            }
            if key != layout::COPY_HEAD {
                writes.push(layout::encode(&key, Some((entry.version, &entry.value))));
            }
            after = Some(key);
        }
        if let Some((last, _)) = writes.last() {
            let until = [last, &[0][..]].concat();
            let written = write(shared, guard, writes.clone()).await?;
            written.ok_or(TransferError::InUse)?;
            verify(shared, &from, &until, &writes).await?;
            (from, count) = (until, count + writes.len() as u64);
        }
        if !has_more {
            return Ok(count);
        }
    }
}

/// Fails unless the range holds exactly the rows `expected`.
async fn verify(
    shared: &dyn SharedStore,
    from: &[u8],
    until: &[u8],
    expected: &[SharedWrite],
) -> Result<(), TransferError> {
    let (mut from, mut found) = (from.to_vec(), Vec::new());
    while found.len() <= expected.len() {
        let page = shared.read(&from, until, 0, PAGE_ROWS).await?;
        let next = page.rows.last().map(|row| [&row.key, &[0][..]].concat());
        found.extend(page.rows.into_iter().map(|row| (row.key, Some(row.value))));
        match next.filter(|_| page.more) {
            Some(next) => from = next,
            None => break,
        }
    }
    (found == expected)
        .then_some(())
        .ok_or(TransferError::Incomplete)
}

async fn get(shared: &dyn SharedStore, key: &[u8]) -> Result<Option<SharedRow>, SharedError> {
    Ok(shared.confirm(&[key]).await?.rows.pop())
}

async fn write(
    shared: &dyn SharedStore,
    (guard, guard_revision): (&[u8], Revision),
    writes: Vec<SharedWrite>,
) -> Result<Option<Revision>, SharedError> {
    let transaction = SharedTransaction {
        guard: guard.to_vec(),
        guard_revision,
        writes,
    };
    shared.commit(&transaction).await
}
