//! The leader's side: takes over, and commits groups of proposals (queued commits) to the shared
//! store. Every transaction requires that the [`Head`] is unchanged, so a former leader cannot
//! commit after another node has taken over. A *term*, the period in which this node leads, ends
//! with the first transaction that is not known to have succeeded.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::head::{Head, Position, digest};
use super::{Fault, Replica, layout, locked};
use crate::anchor::{Identity, KeyedRoot, Root};
use crate::engine::{Change, Commit, Entry, Expect, Outcome, Pending, Room, StoreError, Write};
use crate::sealed::Table;
use crate::shared::{
    Revision, SHARED_BYTES_MAX, SHARED_WRITES_MAX, SharedError, SharedTransaction, SharedWrite,
    scale_to_lease,
};
use crate::version::{Marker, StoreVersion};

/// The room that a transaction leaves for the notes in its head, and for the rest of the head.
const NOTES_BYTES_MAX: usize = 96 * 1024;
const HEAD_BYTES_MAX: usize = NOTES_BYTES_MAX + 4096;
/// The most rows, and bytes of rows, in one transaction. Two further writes are reserved for the
/// head and the heartbeat.
const GROUP_ROWS_MAX: usize = SHARED_WRITES_MAX - 2;
const GROUP_BYTES_MAX: usize = SHARED_BYTES_MAX - HEAD_BYTES_MAX;
/// For how long the leader keeps resending a transaction that gets no answer. This outlasts an
/// election in etcd.
const RESEND_TIME_MAX: Duration = Duration::from_secs(8);
const RESEND_PAUSE: Duration = Duration::from_millis(100);

/// A commit that waits for the writer.
pub(super) struct Proposal {
    commit: Commit,
    note: Option<Vec<u8>>,
    /// The term in which the commit was proposed. It is refused in any later term.
    term: u64,
    reply: Reply,
}

/// The channel for a proposal's result. It answers [`StoreError::Uncertain`] if it is dropped
/// without a result, as when the writer is cancelled.
struct Reply(Option<oneshot::Sender<Result<Outcome, StoreError>>>);

/// Proposals that share a transaction. None depends on a key that another writes.
#[derive(Default)]
struct Group {
    proposals: Vec<Proposal>,
    written: BTreeSet<Vec<u8>>,
    bytes: usize,
}

/// The content of a transaction.
struct Draft<'d> {
    previous: Option<Arc<Head>>,
    previous_revision: Revision,
    position: Position,
    root: Root,
    writes: Vec<&'d Write>,
    notes: Option<Vec<Vec<u8>>>,
}

/// Why a transaction is not in the copy.
enum Unfinished {
    /// Another transaction came first.
    Overtaken,
    /// It had no effect.
    Failed(Fault),
    /// It may have had an effect.
    Uncertain(Fault),
}

impl Reply {
    fn send(mut self, result: Result<Outcome, StoreError>) {
        if let Some(sender) = self.0.take() {
            // The caller may have stopped waiting.
            let _ = sender.send(result);
        }
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        if let Some(sender) = self.0.take() {
            let _ = sender.send(Err(StoreError::Uncertain));
        }
    }
}

impl Group {
    fn has_room_for(&self, commit: &Commit) -> bool {
        let reads = commit.reads.iter().map(|(key, _)| key);
        let mut keys = reads.chain(commit.writes.iter().map(|write| &write.key));
        self.written.len() + commit.writes.len() <= GROUP_ROWS_MAX
            && self.bytes + shared_size(commit) <= GROUP_BYTES_MAX
            && !keys.any(|key| self.written.contains(key))
    }

    fn add(&mut self, proposal: Proposal) {
        let writes = proposal.commit.writes.iter();
        self.written.extend(writes.map(|write| write.key.clone()));
        self.bytes += shared_size(&proposal.commit);
        self.proposals.push(proposal);
    }

    fn notes(&self) -> Option<Vec<Vec<u8>>> {
        let notes = self.proposals.iter().map(|it| it.note.clone());
        let notes: Vec<_> = notes.collect::<Option<_>>()?;
        (notes.iter().map(Vec::len).sum::<usize>() <= NOTES_BYTES_MAX).then_some(notes)
    }
}

impl Replica {
    /// Begins a history with the rows that [`upload`](super::transfer::upload) copied from this
    /// node, changed by `first`. Returns whether this node now leads.
    pub async fn begin_history(&self, first: Commit) -> Result<bool, Fault> {
        let _writing = self.writing.lock().await;
        let claim = self.shared.confirm(&[layout::CLAIM]).await?.rows.pop();
        if claim.ok_or(Fault::Empty)?.value != self.history {
            return Err(Fault::Foreign);
        }
        if self.index() > 0 {
            return Ok(false);
        }
        // The copy may still have the head row of an earlier history. That row was not uploaded, so
        // it must not count in the root of the shared store.
        let stale = self.identity(layout::COPY_HEAD)?;
        let rooted = KeyedRoot::at(&self.root_key, self.copy.measure(&self.root_key)?.root);
        let root = rooted.root_after([(stale, None)].into_iter());
        self.begin_term(None, 0, root, &first.writes).await
    }

    /// Makes this node the leader, unless the shared store has a commit that the copy lacks.
    /// Returns whether this node now leads.
    pub async fn take_over(&self) -> Result<bool, Fault> {
        let _writing = self.writing.lock().await;
        let Some((head, revision)) = self.last_commit() else {
            return Ok(false);
        };
        let root = Root::from_bytes(&head.root);
        self.begin_term(Some(head), revision, root, &[]).await
    }

    /// Writes a heartbeat, which shows other nodes that the leader is alive.
    pub async fn pulse(&self) -> Result<(), Fault> {
        self.write_pulse(Some(self.node.to_be_bytes().to_vec()))
            .await
    }

    /// Ends this node's term, and tells other nodes to take over at once.
    pub async fn hand_over(&self) -> Result<(), Fault> {
        let _writing = self.writing.lock().await;
        let was_leading = self.progress().is_leading;
        self.resign();
        match was_leading {
            true => self.write_pulse(None).await,
            false => Ok(()),
        }
    }

    /// Ends this node's term.
    pub fn resign(&self) {
        self.progress
            .send_if_modified(|progress| std::mem::take(&mut progress.is_leading));
    }

    pub(super) fn propose(&self, commit: Commit, note: Option<Vec<u8>>, room: Room) -> Pending {
        let progress = self.progress();
        let refusal = match commit.check_limits() {
            Ok(()) if shared_size(&commit) > GROUP_BYTES_MAX => Some(StoreError::TooLarge),
            Ok(()) if !progress.is_leading => Some(StoreError::NotLeader),
            Ok(()) if is_ordinary(&commit, room) && self.copy.is_full() => Some(StoreError::Full),
            checked => checked.err(),
        };
        if let Some(error) = refusal {
            return Pending::ready(Err(error));
        }
        let Ok(place) = self.proposals.try_reserve() else {
            return Pending::ready(Err(match self.proposals.is_closed() {
                true => StoreError::NotLeader,
                false => StoreError::Busy,
            }));
        };
        let (reply, receiver) = oneshot::channel();
        place.send(Proposal {
            commit,
            note,
            term: progress.position.term,
            reply: Reply(Some(reply)),
        });
        Pending::waiting(receiver)
    }

    pub(super) async fn commit_proposals(&self, mut queue: mpsc::Receiver<Proposal>) {
        let mut next = None;
        loop {
            if next.is_none() {
                next = queue.recv().await;
            }
            if next.is_none() {
                return;
            }
            let _writing = self.writing.lock().await;
            let mut group = Group::default();
            while let Some(proposal) = next.take_if(|it| group.has_room_for(&it.commit)) {
                match self.decide(&proposal) {
                    Ok(None) => group.add(proposal),
                    Ok(Some(outcome)) => proposal.reply.send(Ok(outcome)),
                    Err(error) => proposal.reply.send(Err(error)),
                }
                next = queue.try_recv().ok();
            }
            if !group.proposals.is_empty() {
                self.commit_group(group).await;
            }
        }
    }

    /// Checks a proposal against the copy. Returns its outcome if it conflicts or writes nothing,
    /// and `None` if it must be sent to the shared store.
    fn decide(&self, proposal: &Proposal) -> Result<Option<Outcome>, StoreError> {
        let progress = self.progress();
        if !progress.is_leading || progress.position.term != proposal.term {
            return Err(StoreError::NotLeader);
        }
        let version_of = |key: &[u8]| Ok(self.copy.get(key)?.map(|entry| entry.version));
        if let Some(key) = proposal.commit.find_conflict::<StoreError>(version_of)? {
            return Ok(Some(Outcome::Conflict { key: key.to_vec() }));
        }
        let sequence = progress.position.index;
        Ok((proposal.commit.writes.is_empty()).then_some(Outcome::Committed { sequence }))
    }

    async fn commit_group(&self, group: Group) {
        let before = self.progress().position;
        let result = match self.last_commit() {
            Some((head, previous_revision)) => {
                let commits = group.proposals.iter().map(|it| &it.commit);
                let draft = Draft {
                    root: Root::from_bytes(&head.root),
                    previous: Some(head),
                    previous_revision,
                    position: Position {
                        index: before.index + group.proposals.len() as u64,
                        term: before.term,
                    },
                    writes: commits.flat_map(|commit| &commit.writes).collect(),
                    notes: group.notes(),
                };
                self.transact(draft).await
            }
            None => Err(Unfinished::Overtaken),
        };
        let result = result.map_err(|unfinished| {
            self.resign();
            match unfinished {
                Unfinished::Failed(Fault::Shared(SharedError::Full(_))) => StoreError::SharedFull,
                Unfinished::Failed(Fault::Copy(error)) => error,
                Unfinished::Overtaken | Unfinished::Failed(_) => StoreError::NotLeader,
                Unfinished::Uncertain(_) => StoreError::Uncertain,
            }
        });
        for (proposal, sequence) in group.proposals.into_iter().zip(before.index + 1..) {
            (proposal.reply).send(result.map(|()| Outcome::Committed { sequence }));
        }
    }

    async fn begin_term(
        &self,
        previous: Option<Arc<Head>>,
        previous_revision: Revision,
        root: Root,
        writes: &[Write],
    ) -> Result<bool, Fault> {
        let mut term = [0; 8];
        self.random.fill(&mut term);
        let position = Position {
            index: self.index() + 1,
            term: u64::from_be_bytes(term),
        };
        let old = self.copy.get(layout::TERMS)?;
        let expect = old.map_or(Expect::Absent, |entry| Expect::At(entry.version));
        let terms = locked(&self.held).terms.with(position);
        let terms = Write {
            key: layout::TERMS.to_vec(),
            expect,
            change: Change::Put(terms.seal(&self.records, expect)?),
        };
        let draft = Draft {
            previous,
            previous_revision,
            position,
            root,
            writes: writes.iter().chain([&terms]).collect(),
            notes: Some(Vec::new()),
        };
        match self.transact(draft).await {
            Ok(()) => self.progress.send_modify(|it| it.is_leading = true),
            Err(Unfinished::Overtaken) => return Ok(false),
            Err(Unfinished::Failed(fault) | Unfinished::Uncertain(fault)) => return Err(fault),
        }
        Ok(true)
    }

    /// Commits `draft` to the shared store, and then to the copy.
    async fn transact(&self, draft: Draft<'_>) -> Result<(), Unfinished> {
        let rows = self.rows_of(&draft);
        let (rows, root) = rows.map_err(|error| Unfinished::Failed(error.into()))?;
        let encode = |(key, entry): &(Vec<u8>, Option<Entry>)| {
            layout::encode(key, entry.as_ref().map(|it| (it.version, &*it.value)))
        };
        let mut writes: Vec<SharedWrite> = rows.iter().map(encode).collect();
        let version = self.version_after(&draft);
        let head = Head {
            version: version.map_err(|error| Unfinished::Failed(error.into()))?,
            position: draft.position,
            previous: draft.previous.map(|it| it.position).unwrap_or_default(),
            previous_revision: draft.previous_revision,
            leader: self.node,
            root: root.to_bytes(),
            writes: digest(&mut writes),
            notes: draft.notes,
        };
        let sealed = head.seal(&self.records, &self.history);
        writes.push((layout::HEAD.to_vec(), Some(sealed.clone())));
        writes.push((layout::PULSE.to_vec(), Some(self.node.to_be_bytes().into())));
        let transaction = SharedTransaction {
            guard: layout::HEAD.to_vec(),
            guard_revision: draft.previous_revision,
            writes,
        };
        let revision = self.send(&transaction, &sealed).await?;
        let applied = self.apply(rows, (head, sealed), revision).await;
        applied.map_err(|error| Unfinished::Uncertain(error.into()))
    }

    /// Returns the version that a program needs to open the store after `draft`.
    fn version_after(&self, draft: &Draft<'_>) -> Result<StoreVersion, StoreError> {
        let before = match &draft.previous {
            Some(head) => head.version,
            None => StoreVersion::of_markers(|marker| self.records.has_marker(marker))?,
        };
        let is_written = |marker: &Marker| draft.writes.iter().any(|it| it.key == marker.key());
        let written = Marker::ALL.into_iter().filter(is_written);
        Ok(written.map(Marker::version).fold(before, Ord::max))
    }

    /// Returns the rows that `draft` changes, and the root that results.
    #[expect(clippy::type_complexity, reason = "the rows are as `apply` takes them")]
    fn rows_of(
        &self,
        draft: &Draft<'_>,
    ) -> Result<(Vec<(Vec<u8>, Option<Entry>)>, Root), StoreError> {
        let (mut rows, mut identities) = (Vec::new(), Vec::new());
        for write in &draft.writes {
            let entry = match &write.change {
                Change::Put(value) => Some(Entry {
                    version: write.expect.next_version().ok_or(StoreError::TooLarge)?,
                    value: value.clone(),
                }),
                // The shared store's feed omits the deletion of an absent key. If the head's digest
                // of the writes included it, the other nodes would reject the transaction.
                Change::Delete if write.expect == Expect::Absent => continue,
                Change::Delete => None,
            };
            let after = entry.as_ref();
            let after = after.map(|it| Identity::of(&write.key, it.version, &it.value));
            identities.push((self.identity(&write.key)?, after));
            rows.push((write.key.clone(), entry));
        }
        let rooted = KeyedRoot::at(&self.root_key, draft.root);
        Ok((rows, rooted.root_after(identities.into_iter())))
    }

    /// Sends `transaction` until its outcome is known. Its guard lets it succeed at most once.
    async fn send(
        &self,
        transaction: &SharedTransaction,
        head: &[u8],
    ) -> Result<Revision, Unfinished> {
        let deadline = Instant::now() + scale_to_lease(RESEND_TIME_MAX, self.lease);
        let mut unanswered = None;
        loop {
            let error = match (self.shared.commit(transaction).await, &unanswered) {
                (Ok(Some(revision)), _) => return Ok(revision),
                (Ok(None), None) => return Err(Unfinished::Overtaken),
                (Err(error @ SharedError::Rejected(_)), None) => {
                    return Err(Unfinished::Failed(error.into()));
                }
                (Ok(None), Some(earlier)) => SharedError::clone(earlier),
                (Err(error), _) => error,
            };
            // Read the head to learn whether the transaction took effect despite the error: an
            // earlier attempt may have succeeded, and etcd can apply a transaction that it reports
            // as exceeding its quota.
            if let Ok(mut page) = self.shared.confirm(&[layout::HEAD]).await {
                let is_full = matches!(error, SharedError::Full(_)) && unanswered.is_none();
                match page.rows.pop() {
                    Some(row) if row.value == head => return Ok(row.revision),
                    Some(row) if row.revision != transaction.guard_revision => {
                        return Err(Unfinished::Uncertain(error.into()));
                    }
                    _ if is_full => return Err(Unfinished::Failed(error.into())),
                    _ => {}
                }
            }
            if Instant::now() >= deadline {
                return Err(Unfinished::Uncertain(error.into()));
            }
            unanswered = Some(error);
            tokio::time::sleep(RESEND_PAUSE).await;
        }
    }

    /// Writes the heartbeat, or deletes it if `value` is `None`. Nothing is written if a commit
    /// comes first, but every commit rewrites the heartbeat too.
    async fn write_pulse(&self, value: Option<Vec<u8>>) -> Result<(), Fault> {
        let Some((_, guard_revision)) = self.last_commit() else {
            return Ok(());
        };
        let transaction = SharedTransaction {
            guard: layout::HEAD.to_vec(),
            guard_revision,
            writes: vec![(layout::PULSE.to_vec(), value)],
        };
        self.shared.commit(&transaction).await?;
        Ok(())
    }

    pub(super) fn last_commit(&self) -> Option<(Arc<Head>, Revision)> {
        let held = locked(&self.held);
        held.head.clone().zip(held.revision)
    }

    fn identity(&self, key: &[u8]) -> Result<Option<Identity>, StoreError> {
        let entry = self.copy.get(key)?;
        Ok(entry.map(|entry| Identity::of(key, entry.version, &entry.value)))
    }
}

/// Returns whether a full disk refuses `commit`. A change to the list of nodes is never refused,
/// because a revocation on a full disk can depend on one. The revocation needs a leader that has
/// been admitted to that list, and it waits for every node that the list does not mark as absent.
fn is_ordinary(commit: &Commit, room: Room) -> bool {
    let is_of_nodes = |write: &Write| write.key.first() == Some(&Table::Nodes.number());
    room == Room::Ordinary && !commit.writes.is_empty() && !commit.writes.iter().any(is_of_nodes)
}

fn shared_size(commit: &Commit) -> usize {
    commit.size() + commit.writes.len() * layout::ROW_OVERHEAD_BYTES
}
