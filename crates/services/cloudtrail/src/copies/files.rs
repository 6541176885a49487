//! Reads a log in chunks, and appends them to a copy. All functions block.
//!
//! INVARIANT: a copy grows only at its end, by bytes that follow that end in the log.

use std::collections::HashMap;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use minicbor::{Decode, Encode};
use strongroom_audit::log::whole_frames;
use strongroom_audit::{LogError, LogReader};
use strongroom_core::audit::log::content::{StoredSegment, write_at};
use strongroom_core::audit::log::replacement::{diverged_folder, move_segments};
use strongroom_core::audit::log::segments::{segment_path, sync};
use strongroom_core::audit::log::{LogPosition, segments};
use strongroom_core::threads::sharded::locked;
use strongroom_store::{FREE_BYTES_RESERVE, folder_of, make_folder};

use super::ending::Ending;

/// The largest chunk, which holds several of the largest frames.
const CHUNK_BYTES_MAX: u64 = 1 << 20;
/// The check value that ends a frame, and depends on the whole log before it.
const CHECK_BYTES: u64 = 8;
/// Beyond the store's reserve, copies leave this fraction of the disk free, up to a limit.
const SPARED_DIVISOR: u64 = 10;
const SPARED_BYTES_MAX: u64 = 1 << 30;

/// The part of a log that a copy has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Extent {
    /// The first segment after which none is missing.
    #[n(0)]
    pub first: u64,
    #[n(1)]
    pub end: LogPosition,
    /// Whether a reader has found damage in it.
    #[n(2)]
    pub is_damaged: bool,
    #[n(3)]
    pub ending: Ending,
}

/// The end of a copy. The default is that of an empty one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Tail {
    #[n(0)]
    pub(super) end: LogPosition,
    /// The last bytes before it.
    #[cbor(n(1), with = "minicbor::bytes")]
    check: Vec<u8>,
}

/// The bytes that follow a tail, in its segment or at the start of a later one.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Chunk {
    #[n(0)]
    after: Tail,
    #[n(1)]
    segment: u64,
    #[cbor(n(2), with = "minicbor::bytes")]
    bytes: Vec<u8>,
}

/// What a log has for a copy.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Chunk(Chunk),
    Nothing,
    /// The log has other bytes at the copy's end.
    Diverged,
}

/// The copies on this node.
#[derive(Default)]
pub(super) struct Copies {
    ends: Mutex<Ends>,
    /// By folder, the last file and how it ends.
    endings: Mutex<HashMap<PathBuf, (Version, Ending)>>,
    /// By folder, the files of a damaged copy as they were then.
    damaged: Mutex<HashMap<PathBuf, Vec<Version>>>,
}

/// By folder, the last file and the end of its valid part.
type Ends = HashMap<PathBuf, (Version, LogPosition)>;
/// The inode, length and change time of a file.
type Version = (u64, u64, i64, i64);

impl Extent {
    /// That of a missing copy.
    pub(super) const NONE: Self = Self {
        first: u64::MAX,
        end: LogPosition {
            segment: 0,
            offset: 0,
        },
        is_damaged: false,
        ending: Ending {
            is_signed_off: false,
            time: None,
        },
    };
}

impl Copies {
    /// Returns the durable part of the copy in `folder`, unless it is empty.
    pub(super) fn extent(&self, folder: &Path) -> io::Result<Option<Extent>> {
        let Some(end) = end(&mut locked(&self.ends), folder)? else {
            return Ok(None);
        };
        let damaged = locked(&self.damaged).get(folder).cloned();
        Ok(Some(Extent {
            first: last_run(&list(folder)?)?,
            end,
            is_damaged: damaged.is_some() && damaged == Some(versions(folder)?),
            ending: self.ending(folder, end.segment)?,
        }))
    }

    fn ending(&self, folder: &Path, segment: u64) -> io::Result<Ending> {
        let path = segment_path(folder, segment);
        let mut endings = locked(&self.endings);
        let current = version(&path.metadata()?);
        if let Some(&(_, ending)) = endings.get(folder).filter(|(known, _)| *known == current) {
            return Ok(ending);
        }
        let ending = Ending::read(&path)?;
        endings.insert(folder.to_owned(), (current, ending));
        Ok(ending)
    }

    /// Counts the copy in `folder` as damaged until one of its files changes.
    pub(super) fn note_damage(&self, folder: &Path) -> io::Result<()> {
        let versions = versions(folder)?;
        locked(&self.damaged).insert(folder.to_owned(), versions);
        Ok(())
    }

    /// Reads the whole copy in `folder`, and notes any damage.
    pub(super) fn scan(&self, folder: &Path) -> io::Result<()> {
        for (_, path) in list(folder)? {
            let segment = StoredSegment::open(&path)?;
            if segment.is_evicted() {
                continue;
            }
            let error = LogReader::new(segment.reader()?).skip_intact();
            if let Some(LogError::Damaged { .. } | LogError::Read(_)) = error {
                return self.note_damage(folder);
            }
        }
        Ok(())
    }

    /// Returns the tail of the copy in `folder`.
    pub(super) fn tail(&self, folder: &Path) -> io::Result<Tail> {
        tail(&mut locked(&self.ends), folder)
    }

    /// Appends `chunk` durably if it follows the copy in `folder`, and returns the tail either way.
    /// Fails with [`ErrorKind::StorageFull`] well before the disk is full.
    pub(super) fn append(&self, folder: &Path, chunk: &Chunk) -> io::Result<Tail> {
        let mut ends = locked(&self.ends);
        let before = tail(&mut ends, folder)?;
        if before != chunk.after || chunk.segment < before.end.segment {
            return Ok(before);
        }
        make_folder(folder_of(folder))?;
        check_room(folder_of(folder))?;
        make_folder(folder)?;
        let segment = chunk.segment;
        let start = if segment == before.end.segment {
            before.end.offset
        } else {
            0
        };
        ends.remove(folder);
        let file = write_at(
            folder,
            LogPosition {
                segment,
                offset: start,
            },
            &chunk.bytes,
        )?;
        let offset = start.saturating_add(chunk.bytes.len() as u64);
        let end = LogPosition { segment, offset };
        ends.insert(folder.to_owned(), (version(&file.metadata()?), end));
        tail_at(folder, end)
    }

    /// Moves the branch that begins with `stray` out of the copy in `folder`, if that has followed it.
    pub(super) fn set_aside(&self, folder: &Path, stray: &Tail) -> io::Result<()> {
        let _ends = locked(&self.ends);
        if holds(folder, stray)? != Some(true) {
            return Ok(());
        }
        let (aside, first) = (diverged_folder(folder), stray.end.segment);
        // The first segment goes last, because it identifies the branch after a crash.
        move_segments(folder, &aside, first.saturating_add(1)..)?;
        move_segments(folder, &aside, first..)
    }

    /// Removes the segments before `first` from the copy in `folder`, and the folder with the last.
    pub(super) fn prune(&self, folder: &Path, first: u64) -> io::Result<()> {
        let mut ends = locked(&self.ends);
        let listed = list(folder)?;
        let is_over = match listed.last() {
            Some((last, _)) => *last < first,
            // Only segments that were set aside are left, which expire with the whole log.
            None => first == u64::MAX && folder.exists(),
        };
        if is_over {
            ends.remove(folder);
            return fs::remove_dir_all(folder);
        }
        let mut pruned = listed.iter().take_while(|(number, _)| *number < first);
        pruned.try_for_each(|(_, path)| fs::remove_file(path))
    }
}

/// Returns the segments of a copy, which may have no folder.
pub fn list(folder: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    match segments(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed,
    }
}

/// Returns the segments of a copy that stay in it: those from `first` on, without the branch that
/// begins with `stray`. A download from the backup target brings that branch back for a moment.
pub fn list_kept(
    folder: &Path,
    first: u64,
    stray: Option<&Tail>,
) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut listed = list(folder)?;
    // The caller meets the same error if it reads that segment.
    let stray = stray.filter(|stray| matches!(holds(folder, stray), Ok(Some(true))));
    listed.retain(|(number, _)| {
        *number >= first && stray.is_none_or(|stray| *number < stray.end.segment)
    });
    Ok(listed)
}

/// Returns whether the log in `folder` reaches `position`, unless that segment was pruned or skipped.
pub(crate) fn reaches(folder: &Path, position: LogPosition) -> io::Result<Option<bool>> {
    match StoredSegment::open(&segment_path(folder, position.segment)) {
        Ok(segment) => Ok(Some(position.offset <= segment.length())),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let last = list(folder)?.pop().map_or(0, |(number, _)| number);
            Ok((last < position.segment).then_some(false))
        }
        Err(error) => Err(error),
    }
}

/// As [`reaches`], but the log must also have the same bytes there.
pub(super) fn holds(folder: &Path, tail: &Tail) -> io::Result<Option<bool>> {
    match reaches(folder, tail.end)? {
        Some(true) => Ok(Some(tail_at(folder, tail.end)? == *tail)),
        other => Ok(other),
    }
}

/// Returns the end of each intact frame of a segment in `folder`.
pub(super) fn frame_ends(folder: &Path, segment: u64) -> io::Result<Vec<LogPosition>> {
    let file = StoredSegment::open(&segment_path(folder, segment))?;
    let (mut offsets, mut end) = (Vec::new(), file.length());
    for frame in LogReader::new(io::Read::take(file.reader()?, end)) {
        match frame {
            Ok(frame) => offsets.push(frame.offset),
            Err(LogError::Torn { offset, .. } | LogError::Damaged { offset, .. }) => end = offset,
            Err(LogError::Read(error)) => return Err(error),
        }
    }
    let ends = offsets.into_iter().chain([end]).skip(1);
    Ok(ends.map(|offset| LogPosition { segment, offset }).collect())
}

/// Reads what follows `tail` within the part `extent` of the log in `folder`.
pub(super) fn next(folder: &Path, extent: Extent, tail: &Tail) -> io::Result<Next> {
    let wanted = extent.first.max(tail.end.segment)..=extent.end.segment;
    for (segment, path) in list(folder)? {
        if !wanted.contains(&segment) {
            continue;
        }
        let file = StoredSegment::open(&path)?;
        let length = match segment == extent.end.segment {
            true => extent.end.offset,
            false => file.length(),
        };
        let mut start = 0;
        if segment == tail.end.segment {
            start = tail.end.offset;
            if start > length || tail_at(folder, tail.end)? != *tail {
                return Ok(Next::Diverged);
            }
            if start == length {
                continue;
            }
        }
        let end = length.min(start.saturating_add(CHUNK_BYTES_MAX));
        let mut bytes = file.read(start..end)?;
        // Damaged bytes have no frames, and are copied as they are.
        if end < length
            && let whole @ 1.. = whole_frames(&bytes)
        {
            bytes.truncate(whole);
        }
        let after = tail.clone();
        return Ok(Next::Chunk(Chunk {
            after,
            segment,
            bytes,
        }));
    }
    Ok(Next::Nothing)
}

/// Returns the first of the `listed` segments after which none is missing. A log can skip numbers,
/// so the chain decides.
pub fn last_run(listed: &[(u64, PathBuf)]) -> io::Result<u64> {
    for ((earlier, before), (number, path)) in listed.iter().zip(listed.iter().skip(1)).rev() {
        if earlier + 1 == *number {
            continue;
        }
        let header = StoredSegment::open(path)?.header()?;
        let end = LogPosition {
            segment: *earlier,
            offset: StoredSegment::open(before)?.length(),
        };
        let check = tail_at(folder_of(before), end)?.check;
        if !header.is_some_and(|header| header.previous.starts_with(&check)) {
            return Ok(*number);
        }
    }
    Ok(listed.first().map_or(0, |(number, _)| *number))
}

fn version(file: &Metadata) -> Version {
    (file.ino(), file.len(), file.ctime(), file.ctime_nsec())
}

fn versions(folder: &Path) -> io::Result<Vec<Version>> {
    list(folder)?
        .iter()
        .map(|(_, path)| Ok(version(&path.metadata()?)))
        .collect()
}

fn end(ends: &mut Ends, folder: &Path) -> io::Result<Option<LogPosition>> {
    let listed = list(folder)?;
    let Some((last, path)) = listed.last() else {
        return Ok(None);
    };
    let at = |offset| LogPosition {
        segment: *last,
        offset,
    };
    let metadata = path.metadata()?;
    if let Some(&(_, end)) = ends
        .get(folder)
        .filter(|(known, _)| *known == version(&metadata))
    {
        return Ok(Some(end));
    }
    // A crash can leave bytes that are not durable, or not valid. The next chunk overwrites the latter.
    sync(&File::open(path)?);
    sync(&File::open(folder)?);
    let segment = StoredSegment::open(path)?;
    let length = segment.length();
    let end = match LogReader::new(segment.reader()?).skip_intact() {
        None => at(length),
        Some(LogError::Torn { offset, .. } | LogError::Damaged { offset, .. }) => at(offset),
        Some(LogError::Read(error)) => return Err(error),
    };
    ends.insert(folder.to_owned(), (version(&metadata), end));
    Ok(Some(end))
}

fn tail(ends: &mut Ends, folder: &Path) -> io::Result<Tail> {
    end(ends, folder)?.map_or(Ok(Tail::default()), |end| tail_at(folder, end))
}

pub(super) fn tail_at(folder: &Path, end: LogPosition) -> io::Result<Tail> {
    let segment = StoredSegment::open(&segment_path(folder, end.segment))?;
    let check = segment.read(end.offset.saturating_sub(CHECK_BYTES)..end.offset)?;
    Ok(Tail { end, check })
}

/// Fails with [`ErrorKind::StorageFull`] if copies must leave the rest of the disk of `folder` alone.
pub fn check_room(folder: &Path) -> io::Result<()> {
    let disk = rustix::fs::statvfs(folder)?;
    let spared = disk.f_blocks.saturating_mul(disk.f_frsize) / SPARED_DIVISOR;
    let needed = spared.min(SPARED_BYTES_MAX) + FREE_BYTES_RESERVE + CHUNK_BYTES_MAX;
    match disk.f_bavail.saturating_mul(disk.f_frsize) >= needed {
        true => Ok(()),
        false => Err(ErrorKind::StorageFull.into()),
    }
}
