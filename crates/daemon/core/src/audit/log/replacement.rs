//! Replaces a reverted log with a new log, its *successor* (docs/design/audit.md). A log is
//! *reverted* if it once reached further than it does now, as after the disk was returned to a
//! snapshot. It then has two *branches*: the lost one, and the one that this server has written
//! since.
//!
//! The successor is prepared in a folder of its own. Writing one file, the list of pending
//! replacements, commits it, so a crash leaves either the old log or the successor whole. No
//! segment is changed or deleted. All functions block.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};

use minicbor::{Decode, Encode};
use strongroom_audit::log::{Frame, Interner, REPLACE_EVENT};
use strongroom_audit::{Chain, Header, LogError, Record, Value};
use strongroom_base::{Env, UnixMillis, hex};
use strongroom_store::{folder_of, make_folder, read_file, replace_file};

use super::content::{self, StoredSegment};
use super::segments::{LogPosition, Segment, segment_path, segments};
use crate::audit::copies::{COPIES_FOLDER, copy_folder};
use crate::audit::server_events::{encoded, of_server};
use crate::failure::Failure;

/// The file that lists the replacements that are not yet recorded in the store.
const PENDING_FILE: &str = "replaced";
/// The file in the folder of copies that lists the replacements that the store has recorded.
const RECORDED_FILE: &str = "predecessors";
const LIST_BYTES_MAX: u64 = 1 << 20;
const STAGING_FOLDER: &str = "successor";
const DIVERGED_FOLDER: &str = "diverged";

/// A position at which a log diverged into two branches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Fork {
    /// The ID of the log.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub log: [u8; 16],
    /// The position at which this server's branch diverges.
    #[n(1)]
    pub at: LogPosition,
    /// A position that the lost branch reached.
    #[n(2)]
    pub reached: LogPosition,
    /// Whether it is unclear which branch a CloudTrail trail has been delivering. The trail's
    /// stored position in the log, or its planned next step, may then refer to a different branch
    /// from the one in the copies of this log.
    #[n(3)]
    pub is_delivery_ambiguous: bool,
}

/// A log that was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Replaced {
    /// The fork that caused the replacement.
    #[n(0)]
    pub fork: Fork,
    /// The first segment of its successor.
    #[n(1)]
    first: u64,
    /// The last segment of the successor at the time of the replacement.
    #[n(2)]
    last: u64,
    /// The first segment of the replaced log that has bytes after the fork.
    #[n(3)]
    diverged: u64,
    /// Whether the successor's records may be altered or incomplete. That is so if it took over
    /// records of an earlier process, which anyone may have edited since, or if it could not read a
    /// damaged segment to its end.
    #[n(4)]
    pub is_doubtful: bool,
}

/// The new log while it is prepared.
struct Successor {
    folder: PathBuf,
    chain: Chain,
    next_number: u64,
    /// The number of its first records that an earlier process wrote. Anyone may have edited them
    /// since.
    unverified_records: u64,
    /// The number of segments of the old log that could not be read to their end.
    damaged_segments: u64,
}

/// Returns the replacements in the folder `log` that the store does not have yet, oldest first.
///
/// # Errors
/// If their file is unreadable or damaged.
pub fn pending(log: &Path) -> io::Result<Vec<Replaced>> {
    read_list(&log.join(PENDING_FILE))
}

/// Returns all replacements in the folder `log`, oldest first.
///
/// # Errors
/// If a list is unreadable or damaged, or segments are being moved.
pub fn history(log: &Path) -> io::Result<Vec<Replaced>> {
    // The pending list is read first. A concurrent `clear_pending` moves entries from it to the
    // recorded list, so the opposite order could miss them in both. Likewise, the staging folder is
    // checked after the pending list, so that a replacement that is still moving segments is
    // noticed.
    let mut pending = pending(log)?;
    if !pending.is_empty() && log.join(STAGING_FOLDER).try_exists()? {
        return Err(ErrorKind::ResourceBusy.into());
    }
    let mut all = read_list(&log.join(COPIES_FOLDER).join(RECORDED_FILE))?;
    pending.retain(|replaced| !all.contains(replaced));
    all.append(&mut pending);
    Ok(all)
}

/// Returns whether a replacement has moved the segment `number` out of the folder `log`, or may be
/// moving it now.
pub fn has_moved(log: &Path, number: u64) -> bool {
    match history(log) {
        Ok(all) => all.iter().any(|replaced| number < replaced.first),
        Err(error) => error.kind() == ErrorKind::ResourceBusy,
    }
}

fn read_list(path: &Path) -> io::Result<Vec<Replaced>> {
    let Some(bytes) = read_file(path, LIST_BYTES_MAX)? else {
        return Ok(Vec::new());
    };
    minicbor::decode(&bytes).map_err(|_| {
        let path = path.display();
        io::Error::other(format!("{path} is damaged; move it out of the data folder"))
    })
}

/// Marks the pending replacements as recorded, once the store has them.
///
/// # Errors
/// If a list cannot be read or changed.
pub fn clear_pending(log: &Path) -> io::Result<()> {
    let bytes = minicbor::to_vec(history(log)?).map_err(|_| ErrorKind::InvalidData)?;
    let copies = log.join(COPIES_FOLDER);
    make_folder(&copies)?;
    replace_file(&copies, RECORDED_FILE, &bytes)?;
    fs::remove_file(log.join(PENDING_FILE))?;
    File::open(log)?.sync_all()
}

/// Returns the subfolder of `copy`, the folder of a replaced log, that holds the segments whose
/// records the successor has taken over.
pub fn diverged_folder(copy: &Path) -> PathBuf {
    copy.join(DIVERGED_FOLDER)
}

/// Moves the segments with these `numbers` durably, oldest first.
///
/// # Errors
/// If a folder cannot be read or changed.
pub fn move_segments(from: &Path, to: &Path, numbers: impl RangeBounds<u64>) -> io::Result<()> {
    let mut moved = segments(from)?;
    moved.retain(|(number, _)| numbers.contains(number));
    if moved.is_empty() {
        return Ok(());
    }
    make_folder(to)?;
    for (number, path) in moved {
        fs::rename(path, segment_path(to, number))?;
    }
    File::open(to)?.sync_all()?;
    File::open(from)?.sync_all()
}

/// Replaces the log in the folder `log`. The frames from `opened` on are trusted, because only this
/// process has written them. Returns three things of the new log: the number of its first segment,
/// its open last segment, and its chain.
pub(super) fn run(
    env: &Env,
    log: &Path,
    fork: Fork,
    opened: LogPosition,
) -> io::Result<(u64, Segment, Chain)> {
    let lock = File::open(log)?;
    lock.try_lock()?;
    finish(log)?;
    let prepared = prepare(env, log, fork, opened);
    if let Err(error) = finish(log)
        && prepared.is_ok()
    {
        // Neither log can be written now. The next start moves the remaining segments.
        tracing::error!(%error, "cannot move the segments of the audit log; check its disk");
        std::process::abort();
    }
    prepared
}

/// Completes a replacement that was committed, and discards a successor that was not.
pub(super) fn finish(log: &Path) -> io::Result<()> {
    let staging = log.join(STAGING_FOLDER);
    if !staging.try_exists()? {
        return Ok(());
    }
    if let Some(Replaced {
        fork,
        diverged,
        first,
        last,
        ..
    }) = pending(log)?.pop()
    {
        let copy = copy_folder(log, &fork.log);
        move_segments(log, &copy, ..diverged)?;
        move_segments(log, &diverged_folder(&copy), ..first)?;
        move_segments(&staging, log, first..=last)?;
    }
    fs::remove_dir_all(staging)
}

/// Writes the new log, and commits it.
fn prepare(
    env: &Env,
    log: &Path,
    fork: Fork,
    opened: LogPosition,
) -> io::Result<(u64, Segment, Chain)> {
    let mut listed = segments(log)?;
    // The new log is numbered above every segment of both branches, because delivery to syslog
    // resumes from a stored position. That position must precede the whole new log, or records
    // would be skipped.
    let used = listed.last().map_or(0, |(number, _)| *number);
    let first = used.max(fork.reached.segment).saturating_add(1);
    let mut successor = Successor {
        folder: log.join(STAGING_FOLDER),
        chain: Chain::new(env.random_bytes()),
        next_number: first,
        unverified_records: 0,
        damaged_segments: 0,
    };
    let copy = copy_folder(log, &fork.log);
    for folder in [
        &successor.folder,
        folder_of(&copy),
        &copy,
        &diverged_folder(&copy),
    ] {
        make_folder(folder)?;
    }
    let is_whole = StoredSegment::open(&segment_path(log, fork.at.segment))
        .is_ok_and(|segment| segment.length() <= fork.at.offset);
    let diverged = fork.at.segment.saturating_add(is_whole.into());
    listed.retain(|(number, _)| *number >= diverged);
    for (number, path) in listed {
        let from = fork.at.max(LogPosition::start_of(number));
        successor.take_over(&path, from.offset)?;
        if from < opened {
            successor.unverified_records = successor.chain.sequence();
        }
    }
    let record = record(env, fork, &successor);
    let record = record.map_err(|failure| io::Error::other(failure.to_string()))?;
    let mut segment = successor.begin_segment(env.clock.now())?;
    let frame = successor.chain.append(&record);
    segment.append(&frame.map_err(|_| ErrorKind::InvalidData)?)?;
    segment.sync();

    let (mut replaced, last) = (pending(log)?, segment.number());
    replaced.push(Replaced {
        fork,
        first,
        last,
        diverged,
        is_doubtful: successor.unverified_records > 0 || successor.damaged_segments > 0,
    });
    let bytes = minicbor::to_vec(&replaced).map_err(|_| ErrorKind::InvalidData)?;
    replace_file(log, PENDING_FILE, &bytes)?;
    tracing::warn!(
        log = hex::encode(&fork.log),
        "the audit log lacks records, as after a return to a snapshot or the loss of a segment; continuing in a new log"
    );
    Ok((first, segment.moved_to(log), successor.chain))
}

fn record(env: &Env, fork: Fork, successor: &Successor) -> Result<Vec<u8>, Failure> {
    let text = |position: LogPosition| format!("{}:{}", position.segment, position.offset);
    let details = Value::texts([
        ("replacedLogId", hex::encode(&fork.log).as_str()),
        ("forkedAt", &text(fork.at)),
        ("reached", &text(fork.reached)),
        ("movedRecords", &successor.chain.sequence().to_string()),
        (
            "unverifiedRecords",
            &successor.unverified_records.to_string(),
        ),
        ("damagedSegments", &successor.damaged_segments.to_string()),
    ]);
    encoded(&Record {
        details: Some(details),
        ..of_server(env, REPLACE_EVENT)?
    })
}

impl Successor {
    /// Appends the intact records of the segment at `path`, from `offset` on.
    fn take_over(&mut self, path: &Path, offset: u64) -> io::Result<()> {
        let mut is_damaged = false;
        let frames = content::frames(path)?.map_while(|frame| match frame {
            Ok(frame) => Some(Ok(frame)),
            Err(LogError::Read(error)) => Some(Err(error)),
            Err(LogError::Torn { .. }) => None,
            Err(LogError::Damaged { .. }) => {
                is_damaged = true;
                None
            }
        });
        self.append_frames(frames, offset)?;
        if is_damaged {
            self.damaged_segments = self.damaged_segments.saturating_add(1);
        }
        Ok(())
    }

    fn append_frames(
        &mut self,
        mut frames: impl Iterator<Item = io::Result<Frame>>,
        offset: u64,
    ) -> io::Result<()> {
        let first = frames.next().transpose()?;
        let Some(header) = first.and_then(|frame| Header::from_bytes(&frame.payload)) else {
            return Ok(());
        };
        // The new segment keeps the time of the old header, because searches use that time to
        // decide whether to skip a segment.
        let time = UnixMillis(header.time);
        let mut segment = self.begin_segment(time)?;
        let mut interner = Interner::new(&self.chain);
        for frame in frames {
            let frame = frame?;
            if !frame.is_record() || frame.offset < offset {
                continue;
            }
            if !segment.has_room(Interner::bytes_max(&frame.payload)) {
                segment.sync();
                segment = self.begin_segment(time)?;
                interner.begin_segment();
            }
            let mut bytes = Vec::new();
            let appended = interner.append(&mut self.chain, &frame.payload, &mut bytes);
            appended.map_err(|_| ErrorKind::InvalidData)?;
            segment.append(&bytes)?;
        }
        segment.sync();
        Ok(())
    }

    fn begin_segment(&mut self, time: UnixMillis) -> io::Result<Segment> {
        let number = self.next_number;
        self.next_number = number.saturating_add(1);
        Segment::create(&self.folder, number, &mut self.chain, time)
    }
}
