//! The segments that a command reads, in the order in which they were written.

use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use strongroom_audit::{LogError, Record};
use strongroom_base::UnixMillis;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::content::{self, StoredSegment};
use strongroom_core::audit::log::continuity::{breaks, continuous_since, unaccepted};
use strongroom_core::audit::log::{self, LogPosition};
use strongroom_service_cloudtrail::copies::registry::Registry;
use strongroom_service_cloudtrail::history;

use super::listing::{Listing, OtherNodes};
use crate::BoxError;

/// Returns since when the log of a data folder is continuous, if earlier records were removed.
/// `registry` has the logs that make up for a restore.
pub(crate) fn missing_before(
    data: &Path,
    registry: &Registry,
) -> Result<Option<UnixMillis>, BoxError> {
    Listing::read(data, OtherNodes::None, |listing| {
        let listed = &listing.own;
        let (pruned, restored) = start(listed)?;
        Ok(pruned
            .max(registry.lost_before(restored))
            .max(broken_before(listed)?))
    })
}

/// Returns when the log with these segments resumes after the last one that is missing or shortened.
pub(super) fn broken_before(listed: &[(u64, PathBuf)]) -> Result<Option<UnixMillis>, BoxError> {
    Ok(continuous_since(listed)?)
}

/// Returns whether the log of a data folder lacks records from `start` on between two of its
/// segments, and no operator has accepted that.
pub(super) fn has_open_break(data: &Path, start: UnixMillis) -> Result<bool, BoxError> {
    let found = Listing::read(data, OtherNodes::None, |listing| Ok(breaks(&listing.own)?))?;
    let open = unaccepted(&audit_folder(data), &found)?;
    Ok(open
        .iter()
        .any(|found| found.earlier_end.is_some() && UnixMillis(found.header.time) >= start))
}

/// Returns a position up to which the server wrote the log of a data folder, if the log lacks it.
pub(super) fn lost_end(data: &Path) -> Result<Option<LogPosition>, BoxError> {
    let folder = audit_folder(data);
    let lost = log::lost_end(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    Ok(lost)
}

/// Returns when the log with these segments begins: if earlier records were pruned, and if a restore
/// began it.
pub(super) fn start(
    listed: &[(u64, PathBuf)],
) -> Result<(Option<UnixMillis>, Option<UnixMillis>), BoxError> {
    let Some((_, path)) = listed.first() else {
        return Ok((None, None));
    };
    let first = stored(path)?;
    let pruned = history::missing_before(&first).filter(|time| time.0 > 0);
    Ok((pruned, history::restored_at(&first)))
}

/// These files, which are named as segments are.
pub(super) fn of_files(files: &[PathBuf]) -> Result<Vec<(u64, PathBuf)>, BoxError> {
    let mut found = Vec::new();
    for path in files {
        let stem = path.file_stem().and_then(|stem| stem.to_str());
        let number = stem.and_then(|stem| stem.parse().ok());
        let number = number.ok_or_else(|| {
            format!(
                "{}: the name of a segment file must be its number",
                path.display()
            )
        })?;
        found.push((number, path.clone()));
    }
    found.sort();
    Ok(found)
}

/// Gives the records of a segment to `take`, up to what a crash tore off its end or is being written: what was answered
/// comes before that. A segment that was pruned since it was listed has none.
/// Errors: what cannot be read, and damage, with the segment's name; those of `take`.
pub(crate) fn read(
    path: &Path,
    take: &mut impl FnMut(&Record) -> Result<(), BoxError>,
) -> Result<(), BoxError> {
    let named = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
    let frames = match content::frames(path) {
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => return Ok(()),
        opened => opened.map_err(|error| named(&error))?,
    };
    for frame in frames {
        let frame = match frame {
            Ok(frame) => frame,
            Err(LogError::Torn { .. }) => return Ok(()),
            Err(error) => return Err(named(&error).into()),
        };
        if !frame.is_record() {
            continue;
        }
        let at = |error| named(&format!("at byte {}: {error}", frame.offset));
        let record = Record::decode(&frame.payload).map_err(at)?;
        take(&record)?;
    }
    Ok(())
}

/// Opens the file of a segment.
pub(super) fn stored(path: &Path) -> Result<StoredSegment, BoxError> {
    Ok(StoredSegment::open(path).map_err(|error| format!("{}: {error}", path.display()))?)
}

/// Returns a reader of a segment's content.
pub(super) fn open(path: &Path) -> Result<Box<dyn Read + Send>, BoxError> {
    let reader = stored(path)?.reader();
    Ok(reader.map_err(|error| format!("{}: {error}", path.display()))?)
}
