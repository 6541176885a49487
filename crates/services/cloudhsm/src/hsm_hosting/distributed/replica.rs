//! Connects one local HSM with the other nodes: keeps it current, renews its lease, proposes its
//! transactions, and releases their replies.
//!
//! The stored head alone decides whether a transaction of the HSM is committed. It is abandoned only
//! if no proposal can have stored it.

use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::{Clock, Instant};
use strongroom_core::nodes::{LinkError, Nodes};
use strongroom_core::restriction::Restriction;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::{
    Abandon, CatchUp, Changes as HsmChanges, Commit, Confirm, Lease, NoteUncopied, Release, Serve,
    TakeChanges,
};
use strongroom_key_protocol::wire::encode;
use strongroom_store::Table;
use tokio::sync::{Mutex, watch};
use tokio::time::{sleep, timeout};

use super::feed::Feed;
use super::journal;
use super::ordering::{Propose, Verdict, ask_in_term};
use super::progress::{self, AwaitTransaction, Progress};
use crate::hsm_hosting::HsmError;
use crate::hsm_hosting::lifecycle::{cluster, own_cluster};
use crate::hsm_hosting::process::Process;
use crate::hsm_hosting::recorder::Recording;
use crate::hsm_hosting::replication::{CommitOutcome, ZEROIZE_RETRY_DELAY};
use crate::queries::ResourceName;
use crate::records::HsmStage;

/// The delay before a proposal with an unknown outcome is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long the reply to a stored transaction waits for a leader's verdict. That covers an election,
/// and a leader's own wait for the backup journal.
const VERDICT_WAIT_MAX: Duration = Duration::from_secs(30);

/// A serving HSM of this node.
pub(in crate::hsm_hosting) struct Replica<'r> {
    core_handle: &'r Weak<Core>,
    nodes: Arc<Nodes>,
    clock: Arc<dyn Clock>,
    cluster: &'r ResourceName,
    storage_id: [u8; 16],
    hsm: &'r str,
    process: &'r Process,
    /// Held while the HSM's head moves, and while its transaction is taken or abandoned.
    state: Mutex<State>,
    progress: watch::Sender<Progress>,
    /// The HSM's last committed transaction, and when this node saw it stored.
    committed: watch::Sender<(u64, Instant)>,
    /// The last transaction that a leader has decided. It decides a revocation when the backup
    /// journal has it.
    answered: watch::Sender<u64>,
    /// The last committed transaction whose replies are released.
    released: AtomicU64,
}

struct State {
    feed: Feed,
    /// The HSM's unsettled transaction, which follows its head.
    pending: Option<Arc<HsmChanges>>,
}

impl<'r> Replica<'r> {
    /// Loads the records into an HSM, and tells it to serve. Other HSMs go on writing meanwhile.
    pub(in crate::hsm_hosting) async fn join(
        core_handle: &'r Weak<Core>,
        (cluster, hsm): (&'r ResourceName, &'r str),
        process: &'r Process,
    ) -> Result<Self, HsmError> {
        let core = core_handle.upgrade().ok_or(HsmError::Sealed)?;
        let record = own_cluster(&core, cluster, hsm)?;
        let certificate = &record.identity.ok_or(HsmError::Retired)?.certificate;
        let nodes = Arc::clone(core.nodes().ok_or(HsmError::Sealed)?);
        let clock = Arc::clone(&core.env.clock);
        let progress = progress::register(&core, record.storage_id);
        drop(core);
        let control = &process.control;
        control.call(&Lease { until: 0 }).await?;
        let mut feed = Feed::new(core_handle, control, record.storage_id);
        let stored = feed.stage(None).await?;
        let head = &stored.head;
        control.call(&Serve { head, certificate }).await?;
        progress.send_modify(|progress| progress.sequence = stored.sequence);
        let pending = None;
        let replica = Self {
            core_handle,
            nodes,
            committed: watch::Sender::new((0, clock.monotonic())),
            clock,
            cluster,
            storage_id: record.storage_id,
            hsm,
            process,
            state: Mutex::new(State { feed, pending }),
            progress,
            answered: watch::Sender::new(0),
            released: AtomicU64::new(0),
        };
        replica.renew().await?;
        Ok(replica)
    }

    /// Runs until the HSM exits or is zeroized.
    pub(in crate::hsm_hosting) async fn run(
        &self,
        recording: &Recording,
    ) -> Result<CommitOutcome, HsmError> {
        let working = async {
            tokio::select! {
                Err(error) = self.propose_changes(recording) => error,
                Err(error) = self.release_replies() => error,
                Err(error) = self.end_lease_early() => error,
            }
        };
        let result = tokio::select! {
            result = self.follow() => result,
            error = working => Err(error),
        };
        // A zeroized HSM exits as soon as it has replied, which is not a failure.
        match result {
            Err(HsmError::Command(_)) if self.is_zeroized()? => Ok(CommitOutcome::Zeroized),
            result => result,
        }
    }

    /// Passes on every transaction and every lease.
    async fn follow(&self) -> Result<CommitOutcome, HsmError> {
        let (mut heads, mut leases) = (self.nodes.changes(Table::HsmHeads), self.nodes.lease());
        while self.renew().await? == CommitOutcome::Running {
            let changed = async {
                tokio::select! {
                    changed = heads.changed() => changed,
                    changed = leases.changed() => changed,
                }
            };
            let changed = self.process.while_running(changed).await?;
            changed.map_err(|_| HsmError::Sealed)?;
        }
        Ok(CommitOutcome::Zeroized)
    }

    /// Brings the HSM up to date with this node's copy, and then gives it the node's lease.
    async fn renew(&self) -> Result<CommitOutcome, HsmError> {
        // INVARIANT: the lease is read before the records, so the HSM has all that it covers.
        let until = self.nodes.lease().borrow().until;
        (self.progress).send_modify(|progress| progress.lease_end = progress.lease_end.max(until));
        let mut state = self.state.lock().await;
        let head = state.feed.head()?;
        let checked = own_cluster(&*self.core()?, self.cluster, self.hsm);
        if let Err(error) = checked {
            return self.confirm_zeroization(&state).await?.ok_or(error);
        }
        let is_stored = |changes: &mut Arc<HsmChanges>| {
            head.sequence >= changes.sequence
                && journal::is_stored(&head, self.hsm, &journal::digest(changes))
        };
        if let Some(changes) = state.pending.take_if(is_stored) {
            self.commit(&mut state.feed, &changes).await?;
        }
        let applied = self.progress.borrow().sequence;
        if head.sequence != applied {
            // Another HSM got the next sequence number, so this one offers its changes again.
            state.pending = None;
            let stored = state.feed.stage(Some(applied)).await?;
            let head = &stored.head;
            self.process.control.call(&CatchUp { head }).await?;
            (self.progress).send_modify(|progress| progress.sequence = stored.sequence);
        }
        let until = until.min(self.nodes.lease().borrow().until);
        let until = match self.core()?.records.is(Restriction::Behind) {
            true => 0,
            false => u64::try_from(until.0.as_millis()).unwrap_or(0),
        };
        self.process.control.call(&Lease { until }).await?;
        Ok(CommitOutcome::Running)
    }

    /// Stops the HSM when the node gives up its lease, even during a long catch-up. Other nodes do
    /// not wait for a node that has left.
    async fn end_lease_early(&self) -> Result<Infallible, HsmError> {
        let mut leases = self.nodes.lease();
        loop {
            leases.changed().await.map_err(|_| HsmError::Sealed)?;
            if !self.nodes.check_lease() {
                self.process.control.call(&Lease { until: 0 }).await?;
            }
        }
    }

    async fn commit(&self, feed: &mut Feed, changes: &HsmChanges) -> Result<(), HsmError> {
        let sequence = changes.sequence;
        self.process.control.call(&Commit { sequence }).await?;
        let written: Vec<_> = changes.records.0.iter().map(|record| record.id).collect();
        feed.note(&written, &changes.deleted.0);
        (self.progress).send_modify(|progress| progress.sequence = sequence);
        (self.committed).send_replace((sequence, self.clock.monotonic()));
        Ok(())
    }

    /// Lets the HSM reply and exit, if its zeroization is stored. That changes no record, so the
    /// other HSMs need not have it first.
    async fn confirm_zeroization(&self, state: &State) -> Result<Option<CommitOutcome>, HsmError> {
        let Some(changes) = state.pending.as_ref().filter(|it| it.is_zeroized) else {
            return Ok(None);
        };
        if !self.is_zeroized()? {
            return Ok(None);
        }
        // Confirm also releases the replies to earlier transactions.
        let earlier = *self.committed.borrow();
        if earlier.0 > self.released.load(Ordering::Relaxed) {
            self.wait_for_all(earlier).await;
        }
        let sequence = changes.sequence;
        self.wait_for_answer(sequence).await?;
        self.process.control.call(&Confirm { sequence }).await?;
        Ok(Some(CommitOutcome::Zeroized))
    }

    fn is_zeroized(&self) -> Result<bool, HsmError> {
        let hsms = cluster(&*self.core()?, self.cluster)?.map(|stored| stored.record.hsms);
        let mut hsms = hsms.iter().flatten();
        Ok(hsms.any(|hsm| hsm.id == self.hsm && hsm.stage == HsmStage::Zeroized))
    }

    async fn propose_changes(&self, recording: &Recording) -> Result<Infallible, HsmError> {
        loop {
            let changes = Arc::new(self.process.change_feed.call(&TakeChanges {}).await?);
            if changes.is_zeroized {
                recording.finish_before_zeroization().await;
            }
            let mut state = self.state.lock().await;
            // Otherwise the HSM has caught up meanwhile, and offers the changes again.
            if changes.previous == self.progress.borrow().sequence {
                state.pending = Some(Arc::clone(&changes));
                drop(state);
                self.settle(&changes).await?;
            }
        }
    }

    /// Proposes a transaction until it is committed, overtaken or abandoned.
    async fn settle(&self, changes: &HsmChanges) -> Result<(), HsmError> {
        let mut proposal = Propose {
            cluster: self.cluster.clone(),
            hsm: self.hsm.to_owned(),
            changes: changes.encode_without_details(),
            term: 0,
            knows_uncopied: Some(true),
            details: Some(encode(&changes.details)),
        };
        let mut may_be_stored = false;
        while self.progress.borrow().sequence < changes.sequence
            || may_be_stored && !self.is_superseded()?
        {
            proposal.term = self.nodes.term();
            match ask_in_term(&self.nodes, proposal.term, &proposal).await {
                Ok(Verdict::Decided) => break,
                Ok(Verdict::Uncopied) => {
                    self.process.control.call(&NoteUncopied {}).await?;
                    break;
                }
                Ok(Verdict::Refused) => return self.abandon(changes).await,
                Err(LinkError::NotSent(_)) if !may_be_stored => return self.abandon(changes).await,
                Ok(Verdict::Expired) if may_be_stored || self.nodes.check_lease() => {}
                Ok(Verdict::Expired) => return self.abandon(changes).await,
                _ => may_be_stored = true,
            }
            sleep(RETRY_DELAY).await;
        }
        self.answered.send_replace(changes.sequence);
        let mut progress = self.progress.subscribe();
        let reached = progress.wait_for(|progress| progress.sequence >= changes.sequence);
        reached.await.map(drop).map_err(|_| HsmError::Sealed)
    }

    async fn abandon(&self, changes: &HsmChanges) -> Result<(), HsmError> {
        let mut state = self.state.lock().await;
        if state.pending.take().is_some() {
            let sequence = changes.sequence;
            self.process.control.call(&Abandon { sequence }).await?;
        }
        drop(state);
        if changes.is_zeroized {
            sleep(ZEROIZE_RETRY_DELAY).await;
        }
        Ok(())
    }

    /// Releases the replies to committed transactions, once no HSM serves without them.
    async fn release_replies(&self) -> Result<Infallible, HsmError> {
        let mut committed = self.committed.subscribe();
        loop {
            committed.changed().await.map_err(|_| HsmError::Sealed)?;
            let (sequence, stored) = *committed.borrow_and_update();
            self.wait_for_all((sequence, stored)).await;
            self.wait_for_answer(sequence).await?;
            self.released.store(sequence, Ordering::Relaxed);
            self.process.control.call(&Release { sequence }).await?;
        }
    }

    /// Waits for the verdict on a stored transaction. Fails without one, or if a standby has taken
    /// over: the backup journal may then lack the transaction.
    async fn wait_for_answer(&self, sequence: u64) -> Result<(), HsmError> {
        let mut answered = self.answered.subscribe();
        let waiting = timeout(
            VERDICT_WAIT_MAX,
            answered.wait_for(|last| *last >= sequence),
        );
        waiting.await.map(drop).map_err(|_| HsmError::Lagging)?;
        match self.is_superseded()? {
            true => Err(HsmError::Storage(Restriction::Superseded.into())),
            false => Ok(()),
        }
    }

    fn is_superseded(&self) -> Result<bool, HsmError> {
        Ok(self.core()?.records.is(Restriction::Superseded))
    }

    async fn wait_for_all(&self, (sequence, stored): (u64, Instant)) {
        let awaited = AwaitTransaction {
            storage_id: self.storage_id,
            sequence,
        };
        progress::wait_for_all((&self.nodes, &self.clock), awaited, stored).await;
    }

    fn core(&self) -> Result<Arc<Core>, HsmError> {
        self.core_handle.upgrade().ok_or(HsmError::Sealed)
    }
}
