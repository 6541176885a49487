//! Has every node prove that it sees the leader's files (docs/design/takeover.md).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::nodes::{Message, NodeId};
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Next, Worker};
use strongroom_core::storage::journal::{Moment, WAIT_MAX};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_health::{Condition, Finding};
use tokio::time::Instant;

use crate::Backups;
use crate::journal::archive::Archive;
use crate::journal::choice::JournalEnd;
use crate::journal::fault::Fault;
use crate::journal::file::peek;
use crate::journal::relocation;
use crate::link::Sharing;

const TICK: Duration = Duration::from_millis(200);
/// The time between two rounds once the answers no longer change.
const INTERVAL: Duration = Duration::from_secs(10);
/// How many rounds in a row must give the same answers for that.
const STEADY_ROUNDS: u32 = 10;
/// How often a node marks its target in one term, in case a former leader has added a late file.
const MARK_INTERVAL: Duration = Duration::from_mins(5);
/// Completes "changed its backup target to".
const ELSEWHERE: &str = "that of another node";

/// The last file that the leader has stored.
#[derive(Clone, Encode, Decode)]
enum LastFile {
    /// Its number and time. A folder that began as a copy can have another file with that number.
    #[n(0)]
    Journal(#[n(0)] u64, #[n(1)] i64),
    #[n(1)]
    Backup(#[n(0)] String),
    /// The leader has no target.
    #[n(2)]
    Absent,
}

/// Asks a node whether its target has a file. There is no reply if the target cannot be read.
#[derive(Encode, Decode)]
struct Sees {
    #[n(0)]
    file: LastFile,
    /// The nodes that have failed, so that every node reports them. A pass holds only for the leader
    /// that saw it.
    #[n(1)]
    failed: Vec<NodeId>,
}

impl Message for Sees {
    const KIND: &'static str = "sees-backup-file";
    type Reply = Option<bool>;
}

type Answers = BTreeMap<NodeId, bool>;

#[derive(Default)]
struct State {
    answers: Mutex<Answers>,
    /// Owned by the reading thread, so that a target that hangs costs only one.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// Questions the nodes while this one leads.
pub(crate) struct Examiner {
    backups: Arc<Backups>,
    /// The term and the present nodes of the last round, with its time.
    last: Option<((u64, Vec<NodeId>), Instant)>,
    steady_rounds: u32,
}

impl Backups {
    pub(crate) fn sharing_worker(self: &Arc<Self>) -> Examiner {
        Examiner {
            backups: Arc::clone(self),
            last: None,
            steady_rounds: 0,
        }
    }

    pub(super) fn answer_examiner(self: &Arc<Self>, core: &Arc<Core>) {
        let backups = Arc::clone(self);
        core.handle(move |core, Sees { file, failed }| {
            let failed_term = core
                .nodes()
                .filter(|nodes| failed.contains(&nodes.id()))
                .map(|nodes| nodes.term());
            *locked(&core.extensions.get::<State>().answers) =
                failed.into_iter().map(|id| (id, false)).collect();
            let backups = Arc::clone(&backups);
            async move {
                // Before it answers, so that a node which has been examined can continue the journal.
                backups.ask_leader().await;
                let sees = backups.sees(file).await?;
                if sees {
                    backups.report().marked = None;
                } else if let Some(term) = failed_term
                    && let Err(fault) = backups.mark_outdated(term).await
                {
                    tracing::warn!(%fault, "cannot mark this node's backup target as outdated");
                }
                Some(sees)
            }
        });
    }

    /// Marks this node's target, whose last file may still say that all nodes share it.
    async fn mark_outdated(&self, term: u64) -> Result<(), Fault> {
        let (clock, marked) = (&*self.site.env.clock, self.report().marked);
        let is_due =
            marked.is_none_or(|(last, time)| last != term || time.age(clock) >= MARK_INTERVAL);
        let Some(core) = self.core().filter(|_| is_due && self.journal.is_some()) else {
            return Ok(());
        };
        let own = self.own_archive(core.records.journal_keys())?;
        let left = core
            .records
            .branch()?
            .map_or(Vec::new(), |branch| branch.left);
        drop(core);
        let marking = async {
            let live = own.of_id(self.sound_record(&own).await?.unwrap_or_default().live);
            // A leader without the journal's end has left it. Any other history is not this cluster's.
            if live.id() != own.id() && !left.contains(&live.id()) {
                return Ok(());
            }
            let is_proven = |live: &Archive| {
                let end = JournalEnd::read(&live.target, &live.name).map_err(Fault::Target)?;
                Ok(end.is_some_and(|end| end.link.sharing != Some(Sharing::Unproven)))
            };
            match live.run(is_proven).await? {
                true => self.record_move(&live, ELSEWHERE.to_owned(), true).await,
                false => Ok(()),
            }
        };
        own.unless_stalled(relocation::WAIT_MAX, marking).await?;
        self.report().marked = Some((term, Moment::now(clock)));
        Ok(())
    }

    pub(crate) fn sharing_health(&self) -> Option<Finding> {
        let core = self.core()?;
        let (mut members, answers) = (core.nodes()?.members(), answers_of(&core));
        members.retain(|member| answers.get(&member.id) == Some(&false));
        let names = Vec::from_iter(members.into_iter().map(|member| member.name));
        (!names.is_empty()).then(|| Condition::BackupTargetUnshared.found(
            format!("the leader's backup files are not in the target of node {}, so a recovery from one target can lack keys", names.join(", ")),
            "give all nodes the same [backup] table, with a bucket or a shared folder, and restart \
             them one by one",
        ))
    }

    async fn sees(&self, file: LastFile) -> Option<bool> {
        match (&file, &self.schedule, &self.journal) {
            (LastFile::Absent, None, _) => return Some(true),
            (_, None, _) | (LastFile::Journal(..), _, None) => return Some(false),
            _ => {}
        }
        let core = self.core().filter(|core| core.is_current())?;
        let archive = self.own_archive(core.records.journal_keys()).ok()?;
        let turn = Arc::clone(&core.extensions.get::<State>().turn)
            .try_lock_owned()
            .ok()?;
        drop(core);
        let look = move |archive: &Archive| {
            let _turn = turn;
            // A listing tells a missing disk from a missing file.
            let backups = || archive.backups().map_err(Fault::Target);
            match file {
                LastFile::Journal(number, time) if archive.has(number)? => {
                    let (summary, _) = peek(archive.open(number)?)
                        .map_err(|fault| Fault::of_file(&archive.path(number), fault))?;
                    Ok(summary.made.0 == time)
                }
                LastFile::Journal(..) => backups().map(|_| false),
                LastFile::Absent => Ok(false),
                LastFile::Backup(name) => Ok(backups()?.iter().any(|found| found.as_str() == name)),
            }
        };
        archive
            .unless_stalled(WAIT_MAX, archive.run(look))
            .await
            .ok()
    }
}

impl Worker for Examiner {
    async fn round(&mut self) -> Next {
        self.examine().await;
        Next::After(TICK)
    }
}

impl Examiner {
    async fn examine(&mut self) -> Option<()> {
        let backups = &self.backups;
        let core = backups
            .core()
            .filter(|core| core.nodes().is_some() && core.may(Activity::Lead))?;
        let (nodes, before) = (Arc::clone(core.nodes()?), answers_of(&core));
        drop(core);
        let cluster = (nodes.term(), nodes.present());
        match self.last.as_ref().filter(|(last, _)| *last == cluster) {
            None => self.steady_rounds = 0,
            Some((_, time)) if self.steady_rounds >= STEADY_ROUNDS && time.elapsed() < INTERVAL => {
                return None;
            }
            Some(_) => {}
        }
        let file = match backups.journal {
            Some(_) => {
                let (_, number, time) = backups.report().last.clone()?;
                LastFile::Journal(number, time.0)
            }
            None if backups.schedule.is_none() => LastFile::Absent,
            None => LastFile::Backup(backups.backup_status()?.last?.name),
        };
        self.last = Some((cluster, Instant::now()));
        self.steady_rounds = self.steady_rounds.saturating_add(1);
        let question = Sees {
            file,
            failed: before
                .iter()
                .filter(|(_, sees)| !**sees)
                .map(|(id, _)| *id)
                .collect(),
        };
        let replies = nodes.ask_others(&question, WAIT_MAX).await;
        // The file may be gone for all nodes.
        backups.sees(question.file).await.filter(|sees| *sees)?;
        let mut answers = before.clone();
        // The nodes that shared a former leader's target do not share this one.
        if answers.get(&nodes.id()) == Some(&false) {
            answers.extend(nodes.members().iter().map(|member| (member.id, false)));
        }
        answers.insert(nodes.id(), true);
        answers.extend(
            replies
                .into_iter()
                .filter_map(|(id, reply)| Some((id, reply.ok()??))),
        );
        if answers != before {
            self.steady_rounds = 0;
            *locked(&backups.core()?.extensions.get::<State>().answers) = answers;
        }
        Some(())
    }
}

/// Returns what a journal file of this cluster says, after one that said `last`.
pub(super) fn of_next_file(core: &Core, last: Option<Sharing>) -> Option<Sharing> {
    let nodes = core.nodes()?;
    let mut answers = answers_of(core);
    answers.entry(nodes.id()).or_insert(true);
    let members = nodes
        .members()
        .into_iter()
        .map(|member| (member.id, answers.get(&member.id).copied()));
    Some(conclude(&members.collect(), last))
}

/// A node that is down cannot answer, so the last proof holds for the same members.
fn conclude(members: &BTreeMap<NodeId, Option<bool>>, last: Option<Sharing>) -> Sharing {
    let ids = Vec::from_iter(members.keys().flat_map(|id| id.to_be_bytes()));
    let [a, b, c, d, ..] = sha256(&[&ids]);
    let proven = Sharing::Proven(u32::from_be_bytes([a, b, c, d]));
    match members
        .values()
        .all(|answer| answer.unwrap_or(last == Some(proven)))
    {
        true => proven,
        false => Sharing::Unproven,
    }
}

fn answers_of(core: &Core) -> Answers {
    locked(&core.extensions.get::<State>().answers).clone()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_outlasts_a_silent_node_but_not_a_new_or_failing_one() {
        let with = |other, last| conclude(&[(1, Some(true)), other].into(), last);
        let proven = with((2, Some(true)), None);
        assert_ne!(proven, Sharing::Unproven);
        assert_eq!(with((2, None), Some(proven)), proven);
        assert_eq!(with((2, None), None), Sharing::Unproven);
        assert_eq!(with((3, None), Some(proven)), Sharing::Unproven);
        assert_eq!(with((2, Some(false)), Some(proven)), Sharing::Unproven);
    }
}
