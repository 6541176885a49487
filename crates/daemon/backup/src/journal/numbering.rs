//! Keeps the numbers of journal files from being used twice, because a copy of the target may still
//! have the files that the target has lost.

use std::fs::OpenOptions;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use strongroom_base::UnixMillis;
use strongroom_store::read_file;

/// Holds the history and number of the last file that this data folder has stored.
pub(crate) const FILE: &str = "journal-last";
/// 2025-01-01, from which [`by_clock`] counts hundredths of a second.
const EPOCH_MILLIS: i64 = 1_735_689_600_000;
/// No claim begins above this, so that its files stay within the twelve digits of a name.
pub(crate) const NUMBER_MAX: u64 = 900_000_000_000;
/// Leaves room below that, whatever the clock says.
const CLOCK_NUMBER_MAX: u64 = 500_000_000_000;
/// If the clock is of no use, this covers the files that a snapshot or another node has hidden.
const MARGIN: u64 = 1_000_000;

/// Returns the number at which a journal continues if files up to at least `known` are lost.
pub(crate) fn after_loss(known: u64, now: UnixMillis) -> u64 {
    match by_clock(now) {
        number if number > known => number,
        _ => known.saturating_add(MARGIN),
    }
}

/// Returns a number that grows with the time.
pub(crate) fn by_clock(now: UnixMillis) -> u64 {
    let hundredths = now.0.saturating_sub(EPOCH_MILLIS) / 10;
    u64::try_from(hundredths).unwrap_or(0).min(CLOCK_NUMBER_MAX)
}

/// Returns the number of the last file that the folder `data` is known to have stored, or 0.
pub(crate) fn last_stored(data: &Path, history: [u8; 8]) -> u64 {
    let content = read_file(&data.join(FILE), 16)
        .unwrap_or_default()
        .unwrap_or_default();
    let number = content
        .strip_prefix(&history)
        .and_then(|rest| rest.first_chunk());
    number
        .map(|bytes| u64::from_be_bytes(*bytes))
        .filter(|number| *number < NUMBER_MAX - MARGIN)
        .unwrap_or(0)
}

/// Notes a stored file. New keys wait for this, and an older value is only less precise, so it is not synced.
pub(crate) fn note_stored(data: &Path, history: [u8; 8], number: u64) {
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(data.join(FILE));
    if let Err(error) =
        file.and_then(|file| file.write_all_at([history, number.to_be_bytes()].as_flattened(), 0))
    {
        tracing::debug!(%error, "cannot update {FILE}");
    }
}
