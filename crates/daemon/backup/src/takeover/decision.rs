//! The rules of a takeover, as pure functions (docs/design/takeover.md).
//!
//! Some facts are costly. A function returns `Examine` or `Ask` when it needs one, and the caller
//! then calls it again.

use strongroom_core::storage::records::restores::HoldCause;

use super::comparison::Side;
use crate::identity::Provenance;

/// Whether the compared server has been writing the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// It has not, so later files may be its own future.
    Newcomer,
    /// It has, so they are those of a copy.
    Writer,
}

/// The last authentic file of the store's own journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastFile {
    /// There is none, and the store is on hold or has never written one.
    Absent,
    /// There is none, although the store has written some.
    Lost,
    /// The store has it, and is not on hold.
    Known,
    /// The store lacks only its intents.
    Uncommitted,
    /// The store has its rows, or has caught up with an earlier file.
    Matched,
    /// Another server, or a later state of this one, wrote it.
    Foreign,
    /// Another server wrote it to take the journal back from this one.
    Retaken,
}

/// A history that may have changes which the store has neither adopted nor discarded.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rival {
    pub(super) kin: Kin,
    pub(super) rows: Rows,
}

/// How a rival relates to the store's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kin {
    Own,
    LaterBranch,
    Other,
}

/// The result of restoring a rival.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rows {
    Unexamined,
    Unreadable,
    /// They differ from the store's only in bookkeeping.
    Equal,
    /// They lack a change of the store, or another server wrote them in a history of its own.
    Diverged,
    /// They have every change of the store, but lack one of another rival.
    Ahead,
    /// They account for every change of the store and of the other rivals.
    AheadOfAll,
}

/// The input of [`compare`].
#[derive(Clone, Debug)]
pub(super) struct Facts {
    pub(super) role: Role,
    pub(super) provenance: Provenance,
    pub(super) last_file: LastFile,
    /// Whether nothing shows that later files are missing.
    pub(super) has_end: bool,
    /// Whether the store has no key of its own beside a journal that has gone on without it.
    /// `None` until that is examined.
    pub(super) is_outdated: Option<bool>,
    /// The store's own journal first, and then the oldest.
    pub(super) rivals: Vec<Rival>,
}

/// The result of [`compare`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// Restore the rivals that [concern](Role::is_concerned_by) the role.
    Examine,
    Current,
    Retake,
    CommitIntents,
    Hold(HoldCause),
    /// Take the rows of the rival with this index, and go on hold.
    CatchUp(usize, HoldCause),
}

impl Outcome {
    /// Returns whether it lets the store serve without the changes of a journal that was not read.
    pub(super) fn needs_all_facts(self) -> bool {
        !matches!(
            self,
            Self::CommitIntents
                | Self::Hold(HoldCause::Behind)
                | Self::CatchUp(_, HoldCause::Behind | HoldCause::CaughtUp)
        )
    }
}

impl Role {
    /// No other history stops a running writer.
    pub(super) fn is_concerned_by(self, kin: Kin) -> bool {
        self == Self::Newcomer || kin == Kin::Own
    }
}

/// Decides whether a store is current.
pub(super) fn compare(facts: &Facts) -> Outcome {
    use Outcome::*;
    match (compare_journals(facts), facts.is_outdated) {
        (outcome @ (Examine | CommitIntents | CatchUp(_, HoldCause::CaughtUp)), _)
        | (outcome, Some(false)) => outcome,
        (_, None) => Examine,
        // The other server may be a test copy, so only an operator adopts its changes.
        (CatchUp(own, _), Some(true)) => CatchUp(own, HoldCause::Behind),
        (_, Some(true)) => Hold(HoldCause::Behind),
    }
}

fn compare_journals(facts: &Facts) -> Outcome {
    let &Facts {
        role, last_file, ..
    } = facts;
    let rivals = || {
        facts
            .rivals
            .iter()
            .filter(|rival| role.is_concerned_by(rival.kin))
    };
    let is_original = facts.provenance < Provenance::Moved
        && facts.has_end
        && rivals().all(|rival| rival.kin != Kin::LaterBranch);
    match last_file {
        LastFile::Known | LastFile::Lost if role == Role::Writer || is_original => {
            return Outcome::Current;
        }
        LastFile::Uncommitted => return Outcome::CommitIntents,
        _ => {}
    }
    let has_file = !matches!(last_file, LastFile::Absent | LastFile::Lost);
    let mut differs = false;
    for rival in rivals() {
        match (rival.rows, rival.kin) {
            (Rows::Unexamined, _) => return Outcome::Examine,
            (Rows::Unreadable, Kin::Own) if role == Role::Newcomer => {
                return Outcome::Hold(HoldCause::Behind);
            }
            // `resume` reports it.
            (Rows::Unreadable, Kin::Other) if has_file => {}
            (Rows::Unreadable, _) => return Outcome::Hold(HoldCause::Forked),
            (Rows::Equal, _) => {}
            (Rows::Diverged | Rows::Ahead | Rows::AheadOfAll, _) => differs = true,
        }
    }
    if differs {
        return match successor(&facts.rivals).filter(|_| role == Role::Newcomer) {
            Some((index, cause)) => Outcome::CatchUp(index, cause),
            None => Outcome::Hold(HoldCause::Forked),
        };
    }
    match last_file {
        LastFile::Foreign if role == Role::Writer => Outcome::Retake,
        LastFile::Foreign | LastFile::Retaken => Outcome::Hold(HoldCause::CaughtUp),
        _ => Outcome::Current,
    }
}

/// Returns the index of the rival to catch up with, and the hold after that.
fn successor(rivals: &[Rival]) -> Option<(usize, HoldCause)> {
    if let Some(index) = rivals
        .iter()
        .rposition(|rival| rival.rows == Rows::AheadOfAll)
    {
        return Some((index, HoldCause::CaughtUp));
    }
    let is_own = |rival: &Rival| (rival.kin, rival.rows) == (Kin::Own, Rows::Ahead);
    Some((rivals.iter().position(is_own)?, HoldCause::Forked))
}

/// The input of [`resume`].
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) keep: Option<Side>,
    /// The cause of the present hold, if it has one.
    pub(super) hold: Option<HoldCause>,
    pub(super) is_node: bool,
    /// Whether another history competes with that of a server that is not on hold, or has left it behind.
    pub(super) has_other_history: bool,
    /// Those that differ from the store, in the order of [`Facts::rivals`].
    pub(super) rivals: Vec<Rival>,
    /// The index of the last rival that accounts for the changes of all others.
    pub(super) complete: Option<usize>,
}

/// The result of [`resume`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    KeepStore,
    /// Take the rows of the rival with this index, and compare again.
    Follow(usize),
    /// Take them, and discard all other histories.
    Adopt(usize),
    Refuse(Refusal),
}

/// Why `resume` cannot go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// A node cannot replace its rows.
    Node,
    /// No rival has the changes of all.
    Several,
    /// The operator must choose between the store and a rival.
    Changes,
    /// The operator must choose, although no rival has a change.
    OtherHistory,
}

/// Decides which side `resume` keeps.
pub(super) fn resume(request: &Request) -> Choice {
    let successor = successor(&request.rivals).map(|(index, _)| index);
    let candidate = successor.or(request.complete);
    // A store that is behind must not serve the rows of a history that another has continued.
    let (successor, candidate) = match (request.hold, request.complete) {
        (Some(HoldCause::Behind), Some(last)) => (successor.filter(|it| *it == last), Some(last)),
        _ => (successor, candidate),
    };
    let is_followed = |index: &usize| match request.hold {
        Some(HoldCause::CaughtUp | HoldCause::Behind) => true,
        Some(HoldCause::Following | HoldCause::Chosen { .. }) => {
            request.rivals.get(*index).map(|rival| rival.kin) == Some(Kin::Own)
        }
        Some(HoldCause::Forked) | None => false,
    };
    let source = match request.keep {
        Some(Side::Store) => return Choice::KeepStore,
        Some(Side::Journal) => candidate,
        None => successor.filter(is_followed),
    };
    let is_complete = |index: usize| {
        request.complete == Some(index)
            || request.rivals.get(index).map(|rival| rival.rows) == Some(Rows::AheadOfAll)
    };
    match source {
        Some(_) if request.is_node => Choice::Refuse(Refusal::Node),
        Some(index) if request.keep.is_some() && is_complete(index) => Choice::Adopt(index),
        Some(index) => Choice::Follow(index),
        None if candidate.is_some() => Choice::Refuse(Refusal::Changes),
        None if !request.rivals.is_empty() => Choice::Refuse(Refusal::Several),
        None if request.has_other_history && request.keep.is_none() => {
            Choice::Refuse(Refusal::OtherHistory)
        }
        None => Choice::KeepStore,
    }
}

/// What a current store knows of its journal's end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// It has no journal yet, or this process or an earlier leader has seen the end.
    Settled,
    /// The store has it, and it is in the target or the former folder.
    Found,
    /// The former folder has files that the store lacks.
    FormerAhead,
    Missing,
}

/// Whether another server writes a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Original {
    Unasked,
    Silent,
    Running,
}

/// The result of [`start`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    Ask,
    Continue,
    /// Begin a history that has the end of the former one. An operator must confirm that it is no copy.
    Move,
    /// Begin a history that competes with the former one, and that an operator must confirm.
    Branch,
    Hold(HoldCause),
    /// Write nothing until an operator names the former folder again.
    Return,
}

/// Decides which history a current store writes.
pub(crate) fn start(provenance: Provenance, end: End, original: Original) -> Start {
    use Provenance::*;
    match (end, provenance, original) {
        (End::Settled, Same | Rebooted, _) | (End::Found, Same, _) => Start::Continue,
        (End::Settled, Moved | Copied, _) => Start::Move,
        (End::Found, _, Original::Unasked) => Start::Ask,
        // It is a copy, and must not take the place of its original after a restart.
        (End::Found, _, Original::Running) => Start::Hold(HoldCause::Following),
        (End::Found, Rebooted, Original::Silent) => Start::Continue,
        (End::Found, Moved | Copied, Original::Silent) => Start::Move,
        (End::FormerAhead, Same | Rebooted, _) => Start::Return,
        (End::FormerAhead, Moved | Copied, _) => Start::Hold(HoldCause::Forked),
        (End::Missing, ..) => Start::Branch,
    }
}

/// What the target's record says of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Live,
    Copy,
    /// It competes with another, and an operator must choose.
    Contested,
}

/// Returns the standing of a history that the record does not describe, or `None` to ask first.
pub(super) fn enter(is_copy: bool, is_replaced: bool, original: Original) -> Option<Standing> {
    match original {
        _ if is_copy => Some(Standing::Copy),
        _ if is_replaced => Some(Standing::Contested),
        Original::Unasked => None,
        Original::Silent => Some(Standing::Live),
        Original::Running => Some(Standing::Copy),
    }
}

#[cfg(test)]
mod tests;
