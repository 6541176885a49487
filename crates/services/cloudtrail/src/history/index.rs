//! The index of a log: `index/<number>.summary` for each closed segment. It is derived, so a summary
//! that is missing, damaged or stale only makes a search read its segment. All functions block.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use strongroom_audit::log::{SUMMARY_BYTES_MAX, Summary};
use strongroom_audit::{LogError, LogReader};
use strongroom_base::durable::Draft;
use strongroom_core::audit::log::content::{COMPRESSIBLE_BYTES_MIN, StoredSegment};

const FOLDER: &str = "index";
const SUFFIX: &str = "summary";
const DRAFT: &str = "summary.new";

/// Returns the path of a segment's summary.
pub fn summary_path(segment: &Path) -> PathBuf {
    let name = segment.file_name().unwrap_or_default();
    let folder = segment.with_file_name(FOLDER);
    folder.join(name).with_extension(SUFFIX)
}

/// Returns the summary of a segment if it is intact and current, and the number of bytes read.
pub(super) fn load(segment: &StoredSegment) -> (Option<Summary>, usize) {
    let mut bytes = Vec::new();
    let version = File::open(summary_path(segment.path()))
        .and_then(|file| file.take(SUMMARY_BYTES_MAX as u64).read_to_end(&mut bytes))
        .and_then(|_| segment.version());
    let summary = version
        .ok()
        .and_then(|version| Summary::from_bytes(&bytes, &version));
    (summary, bytes.len())
}

/// Builds the summary of a closed segment, unless it has a current one. It is not synced, because
/// its checksum detects a torn one. A small segment is read quickly enough without one, and a damaged
/// one gets none, because searches must report the damage.
///
/// # Errors
/// [`io::ErrorKind::WouldBlock`] if the segment has changed just now; if a file cannot be read or written.
pub fn summarize(segment: &StoredSegment) -> io::Result<()> {
    if segment.length() < COMPRESSIBLE_BYTES_MIN || load(segment).0.is_some() {
        return Ok(());
    }
    let (path, version) = (segment.path(), segment.version()?);
    let folder = path.with_file_name(FOLDER);
    match DirBuilder::new().mode(0o700).create(&folder) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        created => created?,
    }
    let mut out = Draft::at(folder.join(DRAFT), &summary_path(path))?;
    // File times are coarse. Within the same tick, another change could keep the version.
    let (now, changed) = (out.file().metadata()?, path.metadata()?);
    if segment.is_plain()
        && (now.ctime(), now.ctime_nsec()) == (changed.ctime(), changed.ctime_nsec())
    {
        return Err(io::ErrorKind::WouldBlock.into());
    }
    let content = segment.content()?;
    if !content.is_intact
        && let Some(LogError::Damaged { .. }) =
            LogReader::new(content.bytes.as_slice()).skip_intact()
    {
        return Ok(());
    }
    out.write_all(&Summary::of_segment(&content.bytes).to_bytes(&version))?;
    out.replace_unsynced()
}

/// Removes the summaries whose segments are gone from `folder`.
///
/// # Errors
/// If the index cannot be read or changed.
pub fn remove_orphans(folder: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(folder.join(FOLDER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let segment = folder.join(entry.file_name()).with_extension("log");
        if summary_path(&segment) == entry.path() && !segment.try_exists()? {
            match fs::remove_file(entry.path()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed?,
            }
        }
    }
    Ok(())
}
