//! The repository on a node of a cluster. Each commit carries a *note*, which tells the other nodes
//! which cache entries to invalidate. They cannot derive that from the commit itself, because its
//! stored keys are hashes.

use std::sync::Arc;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_store::replica::Applied;
use strongroom_store::{Change, Commit, Engine, Expect, Name, Outcome, StoreError, Table, Write};

use super::{Changes, Invalidation, OutboxEntry, Repository};
use crate::failure::{Cause, Failure};
use crate::nodes::{LinkError, Message, NodeId, Nodes};
use crate::storage::propagation::Propagation;

/// Asks the leader to make a commit for another node. The leader takes no lock for it, so only the
/// expected versions protect it.
#[derive(Encode, Decode)]
struct Store {
    /// The stored keys that the commit depends on, each with its expected version, or with `None`
    /// if it must be absent.
    #[n(0)]
    reads: Vec<(ByteVec, Option<u64>)>,
    /// The stored keys to write, each with its expected version as in `reads`, and with its new
    /// value or `None` to delete it.
    #[n(1)]
    writes: Vec<(ByteVec, Option<u64>, Option<ByteVec>)>,
    #[n(2)]
    note: ByteVec,
    /// Whether the commit may use the space that is reserved for revoking access. See
    /// [`Changes::using_reserve`].
    #[n(3)]
    uses_reserve: bool,
}

/// The outcome of a [`Store`] request.
#[derive(Clone, Copy, Encode, Decode)]
#[cbor(index_only)]
enum Stored {
    #[n(0)]
    Committed,
    #[n(1)]
    Conflict,
    #[n(2)]
    Busy,
    #[n(3)]
    TooLarge,
    #[n(4)]
    Full,
    #[n(5)]
    Uncertain,
}

impl Message for Store {
    const KIND: &'static str = "store";
    /// The outcome, and the index of the leader's latest commit, up to which the asking node then
    /// catches up. `None` if the node that was asked does not lead.
    type Reply = Option<(Stored, u64)>;
}

impl Store {
    fn of(commit: Commit, note: Vec<u8>, uses_reserve: bool) -> Self {
        let version = |expect| match expect {
            Expect::Absent => None,
            Expect::At(version) => Some(version),
        };
        let reads = commit.reads.into_iter();
        let writes = commit.writes.into_iter().map(|write| {
            let value = match write.change {
                Change::Put(value) => Some(value.into()),
                Change::Delete => None,
            };
            (write.key.into(), version(write.expect), value)
        });
        Self {
            reads: reads.map(|(key, it)| (key.into(), version(it))).collect(),
            writes: writes.collect(),
            note: note.into(),
            uses_reserve,
        }
    }

    async fn run(self, nodes: &Nodes) -> Option<(Stored, u64)> {
        let expect = |version: Option<u64>| version.map_or(Expect::Absent, Expect::At);
        let reads = self.reads.into_iter();
        let writes = self.writes.into_iter().map(|(key, version, value)| Write {
            key: key.into(),
            expect: expect(version),
            change: value.map_or(Change::Delete, |value| Change::Put(value.into())),
        });
        let commit = Commit {
            reads: reads.map(|(key, it)| (key.into(), expect(it))).collect(),
            writes: writes.collect(),
        };
        let lead = nodes.lead()?;
        let (replica, note) = (nodes.replica(), || self.note.to_vec());
        let pending = match self.uses_reserve {
            true => replica.commit_with_reserve(commit, &note),
            false => replica.commit_with_note(commit, &note),
        };
        let stored = match pending.await {
            Ok(Outcome::Committed { .. }) => Stored::Committed,
            Ok(Outcome::Conflict { .. }) => Stored::Conflict,
            Err(StoreError::NotLeader) => return None,
            Err(StoreError::Busy) => Stored::Busy,
            Err(StoreError::TooLarge) => Stored::TooLarge,
            Err(StoreError::Full | StoreError::SharedFull | StoreError::SharedUnmeasured) => {
                Stored::Full
            }
            Err(_) => Stored::Uncertain,
        };
        drop(lead);
        let index = nodes.index();
        if let Stored::Committed = stored {
            nodes.settle().await;
        }
        Some((stored, index))
    }
}

impl Repository {
    /// Makes this the repository of a node in the cluster `nodes`. Call it before anything else
    /// uses the repository.
    pub fn join(&self, nodes: &Arc<Nodes>) {
        let weak = Arc::downgrade(self.nodes.get_or_init(|| Arc::clone(nodes)));
        nodes.handle(move |_, store: Store| {
            let nodes = weak.upgrade();
            async move { store.run(&*nodes?).await }
        });
    }

    /// Returns the cluster, or `None` on a single server.
    pub(crate) fn nodes(&self) -> Option<&Arc<Nodes>> {
        self.nodes.get()
    }

    /// As [`Repository::commit`], but through the leader if this node does not lead. Only the
    /// expected versions in `changes` protect against concurrent writes, because a lock on this
    /// node does not exclude other nodes.
    pub async fn commit_from_any_node(&self, changes: Changes) -> Result<(), Failure> {
        let Some(nodes) = self.nodes() else {
            return self.commit(changes).await;
        };
        if changes.needs_copy {
            return Err(Cause::Invariant("key material bypasses the journal").into());
        }
        self.check_change(&changes)?;
        let changes = changes.with_outbox(Some(nodes.id()));
        let commit = self.store.seal_transaction(changes.transaction)?;
        commit.check_limits()?;
        let store = Store::of(commit, note(&changes.touched), changes.uses_reserve);
        // Dropping this invalidates the cached counts of users, buckets and so on that the commit
        // affects.
        let _recount = self.counts.begin(&changes.recounted);
        let (stored, index) = nodes.ask_leader(&store).await?;
        let has_caught_up = nodes.catch_up(index).await;
        Err(match stored {
            Stored::Committed if has_caught_up => return Ok(()),
            Stored::Conflict => Failure::Conflict,
            Stored::Busy => StoreError::Busy.into(),
            Stored::TooLarge => StoreError::TooLarge.into(),
            Stored::Full => StoreError::SharedFull.into(),
            Stored::Committed | Stored::Uncertain => StoreError::Uncertain.into(),
        })
    }

    /// Waits until no cache of a serving node holds a record older than the version that
    /// `propagation` belongs to.
    pub async fn propagate(&self, propagation: &Propagation) {
        if propagation.is_complete() {
            return;
        }
        // Boxed, so that they do not enlarge the future of every caller.
        match self.nodes() {
            Some(nodes) => Box::pin(nodes.settle_table(propagation.table)).await,
            None => Box::pin(self.changing.settle()).await,
        }
        propagation.complete();
    }

    /// Returns the commit that puts an audit record into the outbox, for whichever node leads next.
    pub fn unowned_outbox(&self, event_id: &str, record: &[u8]) -> Result<Commit, Failure> {
        let changes = Changes::default().put_outbox(event_id, record);
        Ok(self
            .store
            .seal_transaction(changes.with_outbox(None).transaction)?)
    }

    /// Invalidates the cache entries of the records that `applied` replaced.
    pub fn invalidate(&self, applied: &Applied<'_>) {
        if !applied.is_own {
            self.gate.note_lineage_change();
            self.counts.clear();
        }
        let Some(notes) = applied.notes else {
            return self.forget_all();
        };
        for note in notes {
            self.forget_noted(note);
        }
    }

    /// Invalidates the cache entries that the note of a commit names.
    pub(super) fn forget_noted(&self, note: &[u8]) {
        if note.is_empty() {
            return;
        }
        match minicbor::decode::<Vec<Invalidation>>(note) {
            Ok(touched) => touched.iter().for_each(|touched| self.forget(touched)),
            // The note may come from a newer release, and name a cache that this release does not
            // know.
            Err(_) => self.forget_all(),
        }
    }

    /// Returns whether `entry` is stored under this node's ID. A single server owns all entries.
    pub(crate) fn is_own_outbox_entry(&self, entry: &OutboxEntry) -> Result<bool, StoreError> {
        let Some(nodes) = self.nodes() else {
            return Ok(true);
        };
        let name = Name::new(Table::Outbox, &[&nodes.id().to_be_bytes()]);
        let (key, _) = &entry.place;
        Ok(key.as_bytes().starts_with(&self.store.store_key(&name)?))
    }

    /// Returns a filter that accepts the stored keys of the outbox entries that this node must move
    /// to its audit log. Each node moves the entries that it committed, and the leader also moves
    /// the entries that no node owns.
    pub(super) fn outbox_filter(&self) -> Result<impl Fn(&[u8]) -> bool, StoreError> {
        let prefix = |id: NodeId| {
            let name = Name::new(Table::Outbox, &[&id.to_be_bytes()]);
            self.store.store_key(&name)
        };
        let (mut own, mut others, mut takes_rest) = (None, Vec::new(), true);
        if let Some(nodes) = self.nodes() {
            own = Some(prefix(nodes.id())?);
            takes_rest = nodes.lead().is_some();
            let members = nodes.members().into_iter().map(|member| member.id);
            let owners = members.chain(nodes.lease_holders());
            others = owners.map(prefix).collect::<Result<_, _>>()?;
        }
        Ok(move |key: &[u8]| {
            own.as_ref().is_some_and(|own| key.starts_with(own))
                || takes_rest && !others.iter().any(|other| key.starts_with(other))
        })
    }

    /// Empties all caches. Policies are cleared before keys, so that a reader cannot get the new
    /// record of a key together with its old policy.
    pub fn forget_all(&self) {
        // Every field is listed, so that adding a cache fails to compile until it is handled here.
        let Self {
            metrics: _,
            store: _,
            nodes: _,
            journal: _,
            following: _,
            gate: _,
            spans: _,
            closed: _,
            changing: _,
            snapshots: _,
            commits: _,
            damage: _,
            space_shares: _,
            default_policies: _,
            policies,
            keys,
            aliases,
            materials,
            access_keys,
            entities,
            counts,
            grantees,
            buckets,
            key_stores,
            secrets,
            members,
            views,
            data_trails,
            revisions,
            timers,
        } = self;
        policies.clear();
        keys.clear();
        aliases.clear();
        materials.clear();
        access_keys.clear();
        entities.clear();
        counts.clear();
        grantees.clear();
        buckets.clear();
        key_stores.clear();
        secrets.clear();
        members.clear();
        views.clear();
        data_trails.clear();
        revisions.increment_all();
        timers.note_all_changed();
    }
}

impl From<LinkError> for Failure {
    fn from(error: LinkError) -> Self {
        match error {
            LinkError::NotSent(_) => StoreError::NotLeader.into(),
            LinkError::Lost => StoreError::Uncertain.into(),
        }
    }
}

/// Returns the note of a commit that replaces `touched`.
pub(super) fn note(touched: &[Invalidation]) -> Vec<u8> {
    match touched {
        [] => Vec::new(),
        // If encoding fails, send an undecodable note, which makes every node empty all its caches.
        _ => minicbor::to_vec(touched).unwrap_or_else(|_| vec![u8::MAX]),
    }
}
