//! Finds the outbox records that a node has already written, in this node's log or in its copies of
//! other logs. The search is bounded and ignores unreadable files, because a record that it misses
//! is merely logged twice.

use std::collections::{BTreeSet, HashSet};
use std::fs;
use std::path::Path;

use strongroom_audit::{Frame, Record};
use strongroom_base::UnixMillis;

use crate::audit::copies::COPIES_FOLDER;
use crate::audit::log::content::{self, StoredSegment};
use crate::audit::log::segments;

/// A segment is searched if its period comes within this distance of a record's time.
const DISTANCE_MILLIS_MAX: i64 = 15_000;
/// This many of the newest segments are always read, because a restart can delay the logging of a
/// record for any length of time.
const LAST_SEGMENTS: usize = 2;
/// The most segments of one log that are read.
const SEGMENTS_MAX: usize = 64;

/// Returns the event IDs of the records with one of these `times`, in the folder `log` or its copies.
pub(super) fn find(log: &Path, times: &BTreeSet<UnixMillis>) -> HashSet<String> {
    let copies = fs::read_dir(log.join(COPIES_FOLDER)).into_iter().flatten();
    let folders = copies.flatten().map(|entry| entry.path());
    let mut found = HashSet::new();
    for folder in folders.chain([log.to_owned()]) {
        search(&folder, times, &mut found);
    }
    found
}

fn search(folder: &Path, times: &BTreeSet<UnixMillis>, found: &mut HashSet<String>) {
    let (mut ended, mut read) = (i64::MAX, 0);
    for (_, path) in segments(folder).unwrap_or_default().into_iter().rev() {
        let segment = StoredSegment::open(&path).ok();
        let segment = segment.filter(|segment| !segment.is_evicted());
        let Some(Ok(Some(header))) = segment.map(|segment| segment.header()) else {
            continue;
        };
        let from = UnixMillis(header.time.saturating_sub(DISTANCE_MILLIS_MAX));
        let to = UnixMillis(ended.saturating_add(DISTANCE_MILLIS_MAX));
        ended = header.time;
        if read < LAST_SEGMENTS || times.range(from..).next().is_some_and(|time| *time <= to) {
            let candidates = frames(&path).filter(Frame::is_record).filter(|frame| {
                Record::time_in(&frame.payload).is_some_and(|time| times.contains(&time))
            });
            let records = candidates.filter_map(|frame| Record::decode(&frame.payload).ok());
            found.extend(records.map(|record| record.event_id));
            read += 1;
        } else if times.first().is_none_or(|oldest| to < *oldest) {
            break;
        }
        if read == SEGMENTS_MAX {
            break;
        }
    }
}

fn frames(path: &Path) -> impl Iterator<Item = Frame> {
    let readers = content::frames(path).into_iter();
    readers.flat_map(|reader| reader.map_while(Result::ok))
}
