//! Says whether a journal may lack keys. Restores, drills, standbys, `resume` and `backup list` all
//! ask here (docs/design/takeover.md).

use std::fmt;

use serde::{Serialize, Serializer};
use strongroom_base::UnixMillis;
use strongroom_core::storage::records::lineage::BranchState;

use super::archive::Archive;
use super::fault::Fault;
use super::live::{self, LiveRecord};
use super::relocation;
use crate::link::{Link, Sharing};

/// A reason why a restored store may lack keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// Only a backup was restored.
    NoJournal,
    /// The journal continues in this target.
    Moved(String),
    /// This backup was made later, and without the journal.
    NewerBackup(String),
    /// The target has later histories. This is the newest, with its journal's name and its ID.
    Successor(String, [u8; 8]),
    /// A server on hold has continued the journal in this folder.
    Held(String),
    /// The journal went on without the changes that a server on hold had written to this folder.
    Bypassed(String),
    /// The record names another history as live, is contested, or is damaged.
    NotLive,
    /// A promotion has ended the journal, and the target has no later one.
    Promoted,
    /// The cluster's nodes had not all proven that they share the target.
    Unshared,
    /// A cluster of an earlier version wrote to this folder, and did not check that.
    Unchecked,
    /// The server started without the end of an earlier journal, and nobody has vouched for it.
    Unconfirmed,
}

/// What a target shows about one journal file.
#[derive(Default)]
struct Facts {
    link: Link,
    is_in_folder: bool,
    is_live: bool,
    new_target: Option<String>,
    newer_backup: Option<String>,
    successor: Option<(String, [u8; 8])>,
    held: Option<String>,
    bypassed: Option<String>,
}

/// Returns the doubts of a reader that stops at the file `link`, which was made at `time`. It ignores
/// backups after `limit`. Blocks.
pub(crate) fn read(
    archive: &Archive,
    link: &Link,
    time: UnixMillis,
    limit: Option<UnixMillis>,
) -> Result<Vec<Doubt>, Fault> {
    let is_end = archive.base.is_none() && !archive.has(link.number + 1)?;
    let is_bypassed = archive.is_bypassed()?;
    let (number, archive) = (archive.base.unwrap_or(link.number), &archive.journal());
    let is_live = match LiveRecord::read(archive, None) {
        Err(fault) if fault.is_of_one_file() => false,
        record => record?.is_none_or(|record| {
            (record.live == archive.id() || record.is_awaited_by(link))
                && record.contested_by.is_none()
        }),
    };
    let backup = archive
        .backup_after(time, limit.unwrap_or(UnixMillis(i64::MAX)))
        .map_err(Fault::Target)?;
    let successor = live::successors(archive)?.pop();
    let holds = archive.all_held()?;
    let held = holds.iter().find(|it| is_end && it.base == Some(number));
    let bypassed = holds.iter().find(|it| it.base < Some(number));
    Ok(judge(Facts {
        link: link.clone(),
        is_in_folder: archive.target.folder().is_some(),
        is_live: is_live && !is_bypassed,
        new_target: relocation::new_target(archive, number)?,
        newer_backup: backup.map(|name| name.as_str().to_owned()),
        successor: successor.map(|later| (later.name.clone(), later.id())),
        held: held.map(|held| held.name.clone()),
        bypassed: bypassed.map(|held| held.name.clone()),
    }))
}

/// Returns the doubts, the gravest first.
fn judge(facts: Facts) -> Vec<Doubt> {
    let link = facts.link;
    let doubts = [
        facts.new_target.map(Doubt::Moved),
        facts.newer_backup.map(Doubt::NewerBackup),
        match facts.successor {
            Some((name, id)) => Some(Doubt::Successor(name, id)),
            None if facts.is_live => facts.held.map(Doubt::Held),
            None => Some(Doubt::NotLive),
        },
        facts.bypassed.map(Doubt::Bypassed),
        match link.sharing {
            Some(Sharing::Proven(_)) => None,
            Some(Sharing::Unproven) => Some(Doubt::Unshared),
            None => (link.cluster.is_some() && facts.is_in_folder).then_some(Doubt::Unchecked),
        },
        (link.branch == Some(BranchState::Unconfirmed)).then_some(Doubt::Unconfirmed),
    ];
    doubts.into_iter().flatten().collect()
}

impl fmt::Display for Doubt {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoJournal => out
                .write_str("only a backup was read, so any later keys and revocations are omitted"),
            Self::Moved(target) => write!(
                out,
                "the server, or a copy of it, changed its backup target to {target}, which may have \
                 later keys"
            ),
            Self::NewerBackup(name) => write!(
                out,
                "the journal may lack keys, because it was off or failing, and {name} is newer"
            ),
            Self::Successor(name, _) => write!(
                out,
                "the target also has the later history {name}, which may have later keys"
            ),
            Self::Held(name) => write!(
                out,
                "a restored server on hold has written later changes to {name}"
            ),
            Self::Bypassed(name) => write!(
                out,
                "the journal went on without the changes that a server on hold had written to {name}"
            ),
            Self::NotLive => out.write_str(
                "the journal is not known to be the live one, so another may have later keys",
            ),
            Self::Promoted => out.write_str(
                "a standby was promoted, and has written no journal here; it may have later keys",
            ),
            Self::Unshared => out.write_str(
                "not all nodes of the cluster have proven that they share the target, so later keys \
                 may be in another node's",
            ),
            Self::Unchecked => out.write_str(
                "a cluster of an earlier version wrote this folder; if its nodes had separate \
                 folders, later keys are in the others, so copy them all into one",
            ),
            Self::Unconfirmed => out.write_str(
                "the server of this journal started without the end of an earlier one, and may lack \
                 its keys and revocations; copy any earlier files back before you resume",
            ),
        }
    }
}

impl Serialize for Doubt {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use strongroom_store::replica::Position;

    use super::Doubt::*;
    use super::*;

    #[test]
    fn each_sign_of_later_keys_is_a_doubt() {
        type Change = fn(&mut Facts);
        let name = || "x".to_owned();
        let cases: [(Change, Option<Doubt>); 12] = [
            (|_| {}, None),
            (|it| it.new_target = Some("x".into()), Some(Moved(name()))),
            (
                |it| it.newer_backup = Some("x".into()),
                Some(NewerBackup(name())),
            ),
            (
                |it| it.successor = Some(("x".into(), [7; 8])),
                Some(Successor(name(), [7; 8])),
            ),
            (|it| it.held = Some("x".into()), Some(Held(name()))),
            (|it| it.bypassed = Some("x".into()), Some(Bypassed(name()))),
            (|it| it.is_live = false, Some(NotLive)),
            (
                |it| it.link.sharing = Some(Sharing::Unproven),
                Some(Unshared),
            ),
            (|it| it.link.sharing = None, Some(Unchecked)),
            (
                |it| (it.link.sharing, it.is_in_folder) = (None, false),
                None,
            ),
            (|it| (it.link.sharing, it.link.cluster) = (None, None), None),
            (
                |it| it.link.branch = Some(BranchState::Unconfirmed),
                Some(Unconfirmed),
            ),
        ];
        for (change, expected) in cases {
            let mut facts = Facts {
                link: Link {
                    cluster: Some(([1; 16], Position { index: 2, term: 3 })),
                    sharing: Some(Sharing::Proven(4)),
                    branch: Some(BranchState::Confirmed),
                    ..Link::default()
                },
                is_in_folder: true,
                is_live: true,
                ..Facts::default()
            };
            change(&mut facts);
            assert_eq!(judge(facts), Vec::from_iter(expected));
        }
    }
}
