//! Creates a data folder from a backup and the journal after it.

use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use strongroom_aws::time::iso8601;
use strongroom_base::{Env, UnixMillis};
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::keys::PUBLIC_KEYS_FOLDER;
use strongroom_core::state::hold;
use strongroom_core::storage::records::lineage::BranchState;
use strongroom_core::storage::records::restores::HoldCause;
use strongroom_store::{FolderDraft, make_folder, replace_file};

use super::archive::Archive;
use super::choice::{Candidates, JournalEnd, Undecided};
use super::clock;
use super::fault::{Fault, Flaw};
use super::file::JournalFile;
use super::follower::{Follower, Stop, Until};
use super::{live, relocation};
use crate::STANDBY_FILE;
use crate::link::{Link, Sharing};
use crate::schedule::name::Series;
use crate::schedule::target::Target;
use crate::{OmittedLog, Origin, Summary};

/// A running server writes a file every minute.
const SILENT_MILLIS_MAX: i64 = 120_000;

/// What to restore.
pub struct Request<'r> {
    /// Where the backups and journals are.
    pub target: Arc<dyn Target>,
    /// The journal, which must be named if several could be meant.
    pub journal: Option<&'r str>,
    /// Where to stop.
    pub until: Until,
    /// Whether the server will keep following the journal.
    pub is_standby: bool,
}

/// What was restored.
pub struct Restored {
    /// The snapshot that the store has.
    pub summary: Summary,
    /// The backup or full file that it began with.
    pub base: String,
    /// The name of the journal.
    pub journal: String,
    /// The number of the last file that was applied.
    pub file: u64,
    /// Whether the journal is known to have no later change.
    pub is_at_end: bool,
    /// Why the store may lack keys that nobody chose to omit.
    pub doubts: Vec<Doubt>,
    /// The other journals that copies of the server have written.
    pub copies: Vec<String>,
}

/// A reason why a restored store may lack keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// Only a backup was restored.
    NoJournal,
    /// The cluster's nodes had not all proven that they share the target.
    Unshared,
    /// A cluster of an earlier version wrote to this folder, and did not check that.
    Unchecked,
    /// The server started without the end of an earlier journal, and nobody has vouched for it.
    Unconfirmed,
    /// The target has this journal of a later history.
    Successor(String),
    /// The server of this other journal may be the one that clients used.
    Rival(String),
    /// The journal is that of a copy.
    Copy,
}

impl Doubt {
    /// Returns the doubt about a cluster's journal that ends with the file `link`.
    fn of_cluster(link: &Link, target: &dyn Target) -> Option<Self> {
        match link.sharing {
            Some(Sharing::Proven(_)) => None,
            Some(Sharing::Unproven) => Some(Self::Unshared),
            None => link.cluster.and(target.folder()).map(|_| Self::Unchecked),
        }
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoJournal => out.write_str("only a backup was read, so any later keys and revocations are omitted"),
            Self::Unshared => Fault::Unshared.fmt(out),
            Self::Unchecked => out.write_str(
                "a cluster of an earlier version wrote this folder; if its nodes had separate \
                 folders, later keys are in the others, so copy them all into one",
            ),
            Self::Unconfirmed => out.write_str(
                "the server of this journal started without the end of an earlier one, and may lack \
                 its keys and revocations; copy any earlier files back before you resume",
            ),
            Self::Successor(name) => write!(out, "the target also has the later history {name}, whose keys are omitted"),
            Self::Rival(name) => write!(out, "another server went on in {name}; if clients used that one, name it with --journal"),
            Self::Copy => out.write_str("a copy wrote this journal, so the keys of the live history are omitted"),
        }
    }
}

/// Fills `draft`, which the caller finishes. Returns `None` if the newest history has no journal. An
/// error is a text with its remedy.
pub fn fill(
    env: &Env,
    request: &Request<'_>,
    draft: &FolderDraft,
) -> Result<Option<Restored>, String> {
    let target = &*request.target;
    let candidates =
        Candidates::read(&request.target, "").map_err(|error| unreadable(target, &error))?;
    let chosen = candidates.choose(request.journal, request.until);
    let Some(archive) = chosen.map_err(|cause| explain_choice(target, &candidates, &cause))? else {
        return Ok(None);
    };
    if let Until::Time(time) = request.until {
        check_unambiguous(&archive, time)?;
    }
    let unwritten = |error| format!("the data folder cannot be written: {error}");
    let follower =
        Follower::begin(archive.clone(), draft.content().to_owned()).map_err(unwritten)?;
    let mut pass = follower.pass(request.until, None);
    pass.wants_local_store = true;
    let stop = pass
        .run()
        .map_err(|fault| explain(&archive, &fault, follower.position()))?;
    let (Some(mut file), Some(base)) = (pass.applied, pass.base) else {
        return Err(explain_missing_base(&archive));
    };
    file.summary.lacks_local_store = pass.lacks_local_store;
    follower.finish().map_err(unwritten)?;
    check_complete(&archive, request, &file, stop)?;
    let later = live::successors(&archive).map_err(|fault| unusable(target, &fault))?;
    let cause = match stop {
        Stop::Limit => HoldCause::Chosen {
            is_end: false,
            newest: later.last().unwrap_or(&archive).id(),
        },
        Stop::Exhausted | Stop::Ended(_) => HoldCause::Following,
    };
    write_files(env, draft.content(), &file, request.is_standby)
        .and_then(|()| hold::mark_as(draft.content(), cause))
        .map_err(unwritten)?;
    let (own, copies): (Vec<_>, _) = candidates
        .copies()
        .into_iter()
        .partition(|name| *name == archive.name);
    // A time can lie in a period in which another node led.
    let is_exact = matches!(request.until, Until::File(_));
    let doubts = [
        Doubt::of_cluster(&file.link, target).filter(|_| !is_exact),
        (file.link.branch == Some(BranchState::Unconfirmed)).then_some(Doubt::Unconfirmed),
        later
            .last()
            .map(|later| Doubt::Successor(later.name.clone())),
        candidates
            .copy_after(UnixMillis(
                file.summary.made.0.saturating_add(SILENT_MILLIS_MAX),
            ))
            .filter(|_| stop != Stop::Limit)
            .or_else(|| candidates.overlap_with(&archive))
            .map(Doubt::Rival),
        own.first().map(|_| Doubt::Copy),
    ];
    Ok(Some(Restored {
        summary: file.summary,
        base,
        journal: archive.name,
        file: file.link.number,
        is_at_end: stop != Stop::Limit,
        doubts: doubts.into_iter().flatten().collect(),
        copies,
    }))
}

/// Returns a journal of `target` that goes on after `backup`, with the time of its last file. Nothing is
/// authenticated, so the result serves only for a warning.
pub fn newer_than(target: &Arc<dyn Target>, backup: &Summary) -> Option<(String, UnixMillis)> {
    let first = Archive::new(
        target,
        Series {
            domain: backup.domain,
            history: None,
        },
    );
    for archive in live::successors(&first)
        .unwrap_or_default()
        .iter()
        .rev()
        .chain([&first])
    {
        if let Ok(Some(found)) = JournalEnd::read(target, &archive.name)
            && found.time > backup.made
        {
            return Some((found.archive.name, found.time));
        }
    }
    None
}

fn check_unambiguous(archive: &Archive, time: UnixMillis) -> Result<(), String> {
    let meanings =
        clock::meanings(archive, time).map_err(|fault| explain(archive, &fault, (0, time)))?;
    let Some(files) = meanings else {
        return Ok(());
    };
    let lines = files.iter().map(|file| {
        format!(
            "\n  --until {} --journal {}  dated {}",
            file.number,
            archive.name,
            iso8601(file.time)
        )
    });
    Err(format!(
        "the server's clock was set back across {}, so that time is ambiguous; choose a file, of which a higher number is later:{}",
        iso8601(time),
        String::from_iter(lines)
    ))
}

fn write_files(env: &Env, data: &Path, file: &JournalFile, is_standby: bool) -> io::Result<()> {
    let log = audit_folder(data);
    make_folder(&log)?;
    make_folder(&log.join(PUBLIC_KEYS_FOLDER))?;
    let omitted = OmittedLog::up_to(file.link.log_segment);
    omitted.begin_successor(env, &log, file.summary.made)?;
    file.id.write(data)?;

    match is_standby {
        true => replace_file(data, STANDBY_FILE, &env.random_bytes::<8>()),
        false => Origin::of(&file.summary).write(data),
    }
}

/// Fails if `file` is less than what was asked for, although no file is missing.
fn check_complete(
    archive: &Archive,
    request: &Request<'_>,
    file: &JournalFile,
    stop: Stop,
) -> Result<(), String> {
    let (name, number, time) = (&archive.name, file.link.number, iso8601(file.summary.made));
    if request.is_standby && matches!(stop, Stop::Ended(_)) {
        return Err(format!(
            "a promotion has ended {name}\n  follow the journal of the promoted server"
        ));
    }
    let limit = match request.until {
        Until::File(wanted) if wanted == number => return Ok(()),
        Until::File(_) => {
            return Err(format!(
                "{name} ends with file {number}, of {time}\n  pass --until end"
            ));
        }
        Until::Time(limit) => limit,
        Until::End => UnixMillis(i64::MAX),
    };
    let failed = |error| unreadable(&*archive.target, &error);
    if let Some(target) = relocation::new_target(archive, number)
        .map_err(|fault| unusable(&*archive.target, &fault))?
    {
        let alternative = match request.is_standby {
            true => String::new(),
            false => format!(", or pass --until {number} --journal {name} to omit those changes"),
        };
        return Err(format!(
            "{} lacks the changes after {time}, because the server, or a copy of it, then changed \
             its backup target to {target}\n  restore from that target{alternative}",
            archive.target
        ));
    }
    match archive
        .backup_after(file.summary.made, limit)
        .map_err(failed)?
    {
        Some(backup) => Err(format!(
            "{name} reaches only {time}, because it was off or failing, and {} is newer\n  \
             restore that backup, or pass --until {number} --journal {name}",
            backup.as_str()
        )),
        _ => Ok(()),
    }
}

pub(crate) fn unreadable(target: &dyn Target, error: &io::Error) -> String {
    format!(
        "{target} cannot be read: {error}\n  {}",
        target.remedy(error)
    )
}

fn unusable(target: &dyn Target, fault: &Fault) -> String {
    format!(
        "{target} cannot be read: {fault}\n  {}",
        fault.remedy(target)
    )
}

fn explain_choice(target: &dyn Target, listing: &Candidates, cause: &Undecided) -> String {
    let choose = format!(
        "choose a usable journal of {target} with --journal NAME, or restore one backup file:{listing}"
    );
    match cause {
        Undecided::Illegible => format!(
            "no journal of {target} can be read:{listing}\n  only if that cannot be repaired, \
             restore one backup file, which lacks all later keys"
        ),
        Undecided::Unknown => choose,
        Undecided::BadRecord(cause) => format!("the live history is unknown: {cause}\n  {choose}"),
        Undecided::Lacks(name) => format!(
            "{target} lacks {name}, in which the server went on\n  finish the copy, or {choose}"
        ),
        Undecided::Contested => format!("no journal is known to continue all others\n  {choose}"),
        Undecided::AmbiguousNumber => {
            format!("each journal of {target} has its own numbers; add --journal NAME:{listing}")
        }
    }
}

fn explain(archive: &Archive, fault: &Fault, (number, time): (u64, UnixMillis)) -> String {
    let name = &archive.name;
    let repair = match fault {
        Fault::File(_, Flaw::Unreadable(obstacle)) => obstacle.remedy(),
        _ => "put the right file back",
    };
    let remedy = match (fault.is_of_one_file(), number) {
        (false, _) => fault.remedy(&*archive.target).to_owned(),
        (true, 0) => {
            format!("{repair}, or restore one backup file without --until")
        }
        (true, _) => format!(
            "the last good position is file {number}, of {}; {repair}, or pass \
             --until {number} --journal {name} and lose all later changes",
            iso8601(time)
        ),
    };
    format!(
        "nothing was restored from {}: {fault}\n  {remedy}",
        archive.target
    )
}

fn explain_missing_base(archive: &Archive) -> String {
    let name = &archive.name;
    match archive.oldest_base().unwrap_or_default() {
        Some((backup, number)) => format!(
            "that is before the oldest backup of {name}, which was made at {}\n  \
             pass a later time, or --until {number} --journal {name}; `strongroom backup list` shows any earlier history",
            iso8601(backup.time())
        ),
        None => format!(
            "{name} has no backup or full file up to that point\n  put its backup back, or pass a later time"
        ),
    }
}
