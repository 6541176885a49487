//! Finds the times that a journal has passed more than once, because a clock was set back.

use std::io::Read;

use strongroom_base::UnixMillis;
use strongroom_store::BackupFault;

use super::archive::Archive;
use super::fault::Fault;
use super::file::peek;
use crate::link::Content;
use crate::schedule::unreadable::Unreadable;

/// What the beginning of a file says about time.
#[derive(Clone, Copy)]
pub(super) struct Dated {
    pub(super) number: u64,
    pub(super) time: UnixMillis,
    setback: Option<u64>,
}

/// If `time` is ambiguous, returns each file that a restore until then could end with.
pub(super) fn meanings(archive: &Archive, time: UnixMillis) -> Result<Option<Vec<Dated>>, Fault> {
    let numbers = archive.numbers(1)?;
    if !is_repeated(archive, &numbers, time)? {
        return Ok(None);
    }
    let (mut ends, mut candidate) = (Vec::new(), None);
    let mut open = archive.reader();
    for number in numbers {
        match read(number, open(number))? {
            Some(file) if file.time <= time => candidate = Some(file),
            Some(_) => ends.extend(candidate.take()),
            None => {}
        }
    }
    ends.extend(candidate);
    Ok(Some(ends))
}

/// Follows the setbacks from the end of the journal, which takes two reads for each.
fn is_repeated(archive: &Archive, numbers: &[u64], time: UnixMillis) -> Result<bool, Fault> {
    let (mut limit, mut later) = (u64::MAX, None);
    for &number in numbers.iter().rev() {
        if number > limit {
            continue;
        }
        let Some(file) = read(number, archive.open(number))? else {
            continue;
        };
        if later.is_some_and(|later| (later..file.time).contains(&time)) {
            return Ok(true);
        }
        (limit, later) = (file.setback.unwrap_or(0), Some(file.time));
    }
    Ok(false)
}

/// Returns `None` for an unusable file, and for an end, which has the time of another server.
fn read(number: u64, opened: Result<impl Read, Fault>) -> Result<Option<Dated>, Fault> {
    match opened.map(peek) {
        Ok(Ok((summary, Some(link)))) if link.number == number && link.content != Content::End => {
            Ok(Some(Dated {
                number,
                time: summary.made,
                setback: link.setback,
            }))
        }
        Ok(Err(BackupFault::Read(error))) | Err(Fault::Target(error))
            if Unreadable::of(&error).is_none() =>
        {
            Err(Fault::Target(error))
        }
        _ => Ok(None),
    }
}
