//! Checks on every node that it could write the journal, so that one which cannot does not lead.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::nodes::Message;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::runner::{Next, Worker};
use strongroom_core::storage::journal::WAIT_MAX;
use strongroom_core::unsealed::Core;
use strongroom_health::Condition;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::Backups;
use crate::journal::fault::Fault;

const TICK: Duration = Duration::from_secs(1);
/// The time between probes while everything works.
const INTERVAL: Duration = Duration::from_secs(10);

/// Asks a node whether it can use its target now.
#[derive(Encode, Decode)]
struct CanWrite;

impl Message for CanWrite {
    const KIND: &'static str = "probe-backup-target";
    type Reply = Option<bool>;
}

/// Asks a node whether it leads, and has found the store current.
#[derive(Encode, Decode)]
struct IsConfirmed;

impl Message for IsConfirmed {
    const KIND: &'static str = "journal-confirmed";
    type Reply = Option<bool>;
}

/// Set when a leader has answered that with yes.
#[derive(Default)]
struct ConfirmedLeader(OnceLock<()>);

/// Owned by the probing thread, so that a target that hangs costs only one.
#[derive(Default)]
struct Turn(Arc<Mutex<()>>);

pub(crate) struct Prober {
    backups: Arc<Backups>,
    succeeded: Option<Instant>,
}

impl Backups {
    /// Answers the other nodes for as long as `core` is open.
    pub fn serve_nodes(self: &Arc<Self>, core: &Arc<Core>) {
        self.answer_examiner(core);
        core.handle(|core, IsConfirmed| async move {
            Some(
                core.settings.journal.is_some()
                    && core.records.writes_journal()
                    && !core.records.is(Restriction::Uncompared),
            )
        });
        let backups = Arc::clone(self);
        core.handle(move |_, CanWrite| {
            let backups = Arc::clone(&backups);
            async move { Some(backups.probe().await?.is_ok()) }
        });
    }

    pub(crate) fn probe_worker(self: &Arc<Self>) -> Option<Prober> {
        self.journal_target()?;
        Some(Prober {
            backups: Arc::clone(self),
            succeeded: None,
        })
    }

    pub(super) async fn ask_leader(&self) -> Option<()> {
        let core = self
            .core()
            .filter(|core| core.is_current() && !has_confirmed_leader(core))?;
        let (nodes, records) = (Arc::clone(core.nodes()?), Arc::downgrade(&core));
        drop(core);
        let leader = nodes.leader().filter(|id| *id != nodes.id())?;
        if let [(_, Ok(Some(true)))] = nodes.ask_each(vec![leader], &IsConfirmed, TICK).await[..] {
            let core = records.upgrade()?;
            core.extensions
                .get::<ConfirmedLeader>()
                .0
                .get_or_init(|| ());
            core.records.rule_out_promotion();
        }
        Some(())
    }

    /// Returns `None` unless this is a node that would write a journal if it led.
    async fn probe(&self) -> Option<Result<(), Fault>> {
        let core = self.core().filter(|core| {
            self.journal.is_some()
                && core.nodes().is_some()
                && core.is_current()
                && core.may(Activity::RunSchedules)
        })?;
        let archive = self.own_archive(core.records.journal_keys()).ok()?;
        let turn = Arc::clone(&core.extensions.get::<Turn>().0);
        drop(core);
        let probing = async {
            let turn = turn.lock_owned().await;
            archive
                .run(move |archive| {
                    let _turn = turn;
                    archive
                        .backups()
                        .and_then(|_| archive.target.journals().probe(&archive.name))
                        .map_err(Fault::Target)
                })
                .await
        };
        Some(archive.unless_stalled(WAIT_MAX, probing).await)
    }
}

impl Worker for Prober {
    async fn round(&mut self) -> Next {
        let backups = &self.backups;
        backups.ask_leader().await;
        let is_down = backups
            .journal
            .as_ref()
            .is_some_and(|journal| journal.is_down());
        if !is_down && self.succeeded.is_some_and(|time| time.elapsed() < INTERVAL) {
            return Next::After(TICK);
        }
        let outcome = backups.probe().await;
        self.succeeded = matches!(outcome, Some(Ok(()))).then(Instant::now);
        let fault = outcome.and_then(Result::err);
        // The leader reports `journal_failing` instead.
        let is_follower = backups
            .host()
            .is_ok_and(|host| host.is(Restriction::Follower));
        let reported = fault
            .as_ref()
            .filter(|_| is_follower)
            .zip(backups.journal_target());
        backups.report().probe = reported
            .map(|(fault, target)| fault.finding(Condition::BackupTargetUnusable, &**target));

        if let Some(nodes) = backups.core().and_then(|core| core.nodes().cloned()) {
            let mut others = nodes.present();
            others.retain(|id| fault.is_some() && *id != nodes.id());
            let replies = nodes.ask_each(others, &CanWrite, WAIT_MAX).await;
            // The second probe keeps the end of a common outage from causing an election.
            let is_alone = replies
                .iter()
                .any(|(_, reply)| matches!(reply, Ok(Some(true))))
                && matches!(backups.probe().await, Some(Err(_)));
            nodes.set_lacks_target(is_alone);
        }
        Next::After(TICK)
    }
}

/// Returns whether another node has compared the store since this one was unsealed. Nodes may have
/// separate folders, so a new leader cannot always see the end of the journal itself.
pub(super) fn has_confirmed_leader(core: &Core) -> bool {
    core.extensions.get::<ConfirmedLeader>().0.get().is_some()
}
