//! Reads one page of a search, from the newest segment backwards. It skips damaged frames, and
//! reports that it did.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::{Event, Synonyms, events};
use strongroom_audit::log::{Candidate, RESTORE_EVENT, SegmentLimits, Sieve};
use strongroom_audit::{Header, LogError, Record};
use strongroom_base::UnixMillis;
use strongroom_core::audit::log::content::{StoredSegment, Unfetched};
use strongroom_core::audit::log::continuity::continuous_since;
use strongroom_core::audit::log::{replacement, segments};
use strongroom_core::storage::records::Millis;

use super::cursor::{Cursor, Place, Rank};
use super::index::load;
use super::known::{Known, Segment};
use super::selection::Selection;
use super::{Query, Uses};
use crate::copies::files;
use crate::copies::registry::Registry;

/// The most records that one look-up decodes. Cheaper work counts against it too.
const RECORDS_MAX: usize = 262_144;
/// How many records the sieve examines in the time that one takes to decode.
const SIFTED_PER_RECORD: usize = 8;
/// After each run of this many decoded records, a full page may end without a further event.
pub(super) const RUN_RECORDS: usize = 1024;
/// What a segment that is passed over counts as, in records: opening it and reading its first record.
const PASSED_OVER: usize = 64;
/// The bytes of a summary that count as one record.
const SUMMARY_BYTES_PER_RECORD: usize = 64;
/// The usual limit of the time for which the record of a change waits in the outbox.
const DISORDER_MAX: Duration = Duration::from_secs(15 * 60);
/// How far a record can be from the first of its segment, in either direction, if the clock was set.
const SPREAD_MAX: Duration = SegmentLimits::DEFAULT.span.saturating_add(DISORDER_MAX);

/// An event that was found, in the words of LookupEvents.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Found {
    /// EventId.
    #[n(0)]
    pub id: String,
    /// EventName.
    #[n(1)]
    pub name: String,
    /// EventSource.
    #[n(2)]
    pub source: String,
    /// EventTime.
    #[cbor(n(3), with = "millis")]
    pub time: UnixMillis,
    /// ReadOnly.
    #[n(4)]
    pub is_read_only: bool,
    /// AccessKeyId.
    #[n(5)]
    pub access_key_id: Option<String>,
    /// Username.
    #[n(6)]
    pub username: Option<String>,
    /// Type and name of each of the Resources.
    #[n(7)]
    pub resources: Vec<(Option<String>, String)>,
    /// CloudTrailEvent.
    #[n(8)]
    pub json: String,
    /// The access decision, if policies denied the call.
    #[n(9)]
    pub decision: Option<String>,
    /// The synonyms that it reveals and the search lacked.
    #[cbor(n(10), default)]
    pub synonyms: Synonyms,
}

impl Found {
    pub(crate) fn of(event: &Event<'_>, query: &Query) -> Self {
        let resources = event.named_resources().into_iter();
        Self {
            id: event.id.clone(),
            name: event.name().to_owned(),
            source: event.source(),
            time: event.time(),
            is_read_only: event.is_read_only(),
            access_key_id: event.access_key_id().map(str::to_owned),
            username: event.username().map(str::to_owned),
            resources: resources
                .map(|named| (named.kind.map(str::to_owned), named.name))
                .collect(),
            json: event.json(),
            synonyms: query
                .filter
                .as_ref()
                .map(|filter| filter.synonyms_in(event))
                .unwrap_or_default(),
            decision: event.decision().map(str::to_owned),
        }
    }
}

/// Part of what was asked for.
#[derive(Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Page {
    /// Newest first, each with the cursor that starts at it. It can be empty although there is more.
    #[n(0)]
    pub found: Vec<(Found, Cursor)>,
    /// Where it goes on, if it does.
    #[n(1)]
    pub next: Option<Cursor>,
    /// The number of a segment that may hide events of this page, because it is damaged or its log
    /// was replaced during the search.
    #[n(2)]
    pub damaged: Option<u64>,
    /// The time before which the log lacks records, or the epoch.
    #[n(3)]
    pub pruned_before: Option<Millis>,
    /// Always true. Without it, a node of 0.7.0 reports its search as incomplete.
    #[n(4)]
    pub follows_sessions: bool,
    /// Replaces `found` in a summary.
    #[n(5)]
    pub uses: Option<Uses>,
    /// Whether an evicted segment that cannot be fetched may hide events of this page.
    #[cbor(n(6), default)]
    pub lacks_evicted: bool,
    /// See [`restored_at`].
    #[n(7)]
    pub restored: Option<Millis>,
}

impl Page {
    /// Returns the time before which pruning, a gap or a restore has left its log without records.
    pub(crate) fn lost_before(&self, registry: &Registry) -> Option<Millis> {
        let restored = registry.lost_before(self.restored.map(UnixMillis::from));
        self.pruned_before.max(restored.map(Millis::from))
    }
}

/// At most `limit` events of `cursor` that `query` asks for, newest first. Errors: a folder or segment that cannot
/// be read.
pub(super) fn page(
    known: &mut Known,
    folder: &Path,
    query: &Query,
    cursor: Option<Cursor>,
    limit: usize,
) -> io::Result<Page> {
    page_within(RECORDS_MAX, known, folder, query, cursor, limit)
}

/// As [`page`], reading about `budget` records at most.
pub(super) fn page_within(
    budget: usize,
    known: &mut Known,
    folder: &Path,
    query: &Query,
    cursor: Option<Cursor>,
    limit: usize,
) -> io::Result<Page> {
    let before = cursor.map(|cursor| cursor.before);
    let mut segments = segments(folder)?;
    let (mut pruned_before, restored) = start_of(&segments).unzip();
    // It opens every segment, so only the first page of a search pays for it.
    if query.filter.is_some() && cursor.is_none() {
        pruned_before = pruned_before.max(continuous_since(&segments)?);
    }
    let uses = query
        .filter
        .as_ref()
        .filter(|filter| filter.is_summary)
        .map(|_| {
            let mut uses = Uses::default();
            uses.regions.insert(query.region.to_string());
            uses.log_start = segments
                .iter()
                .find_map(|(_, path)| beginning(&StoredSegment::open(path).ok()?).ok()?)
                .map(Millis::from);
            uses
        });
    let mut scan = Scan {
        uses,
        known,
        query,
        before,
        budget,
        newer: None,
        is_past_start: false,
        open: segments.last().map(|(number, _)| *number),
        damaged: None,
        lacks_evicted: false,
        sieve: Sieve::new(query.filter.as_ref(), query.start..=query.end),
        selection: Selection::new(limit, cursor.and_then(|cursor| cursor.returned)),
    };
    segments.retain(|(number, _)| before.is_none_or(|before| *number <= before.segment));
    let mut unread = None;
    // The newest segment that the page needs, and that has left the folder.
    let mut vanished = before
        .map(|before| before.segment)
        .filter(|_| segments.is_empty());
    while let Some((number, path)) = segments.pop() {
        let ahead = match scan.look_at(number, &path) {
            // Older segments remain if this one was set aside, and not pruned.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                vanished = vanished.or(Some(number));
                continue;
            }
            ahead => ahead?,
        };
        match ahead {
            Ahead::More => {}
            Ahead::Nothing => break,
            Ahead::Unread(place) => {
                unread = Some(place);
                break;
            }
        }
    }
    if let Some(number) = vanished {
        let start = start_of(&files::list(folder)?);
        pruned_before = pruned_before.max(start.map(|(pruned, _)| pruned));
        if replacement::has_moved(folder, number) {
            scan.damaged = Some(number);
        }
    }
    let (found, mut next) = scan.selection.finish(unread);
    // An earlier page may have skipped more than this one could. Its exceptions then still apply.
    if scan.budget == 0
        && let Some(next) = next
            .as_mut()
            .filter(|next| Some(**next) == unread.map(Cursor::at))
    {
        let (returned, before) = (cursor.and_then(|cursor| cursor.returned), next.before);
        next.returned = returned.filter(|returned| returned.from < before);
    }
    Ok(Page {
        found,
        next,
        damaged: scan.damaged,
        lacks_evicted: scan.lacks_evicted,
        restored: restored.flatten().map(Millis::from),
        follows_sessions: true,
        uses: scan.uses,
        pruned_before: Some(pruned_before.map_or(Millis(0), Millis::from)),
    })
}

/// Returns [`missing_before`] and [`restored_at`] for the first readable one of the `listed` segments.
fn start_of(listed: &[(u64, PathBuf)]) -> Option<(UnixMillis, Option<UnixMillis>)> {
    listed.iter().find_map(|(_, path)| {
        let first = StoredSegment::open(path).ok()?;
        Some((missing_before(&first)?, restored_at(&first)))
    })
}

/// Returns the time before which a log that starts with this segment lacks records, because they
/// were pruned. That is the epoch for a whole log, and `None` if the segment is unreadable.
pub fn missing_before(segment: &StoredSegment) -> Option<UnixMillis> {
    let header = segment.head().next()?.ok()?;
    let header = Header::from_bytes(&header.payload);
    let header = header.filter(|header| header.sequence > 0);
    Some(UnixMillis(header.map_or(0, |header| header.time)))
}

/// Returns when a log that starts with this segment began, if that was at the restore of a backup
/// without the earlier log.
pub fn restored_at(segment: &StoredSegment) -> Option<UnixMillis> {
    let first = segment.head().map_while(Result::ok).nth(1)?;
    let first = Record::decode(&first.payload).ok()?;
    (first.operation == RESTORE_EVENT).then_some(first.time)
}

/// What follows a segment: all of it is still to be read.
fn after(segment: u64) -> Place {
    Place {
        segment,
        offset: u64::MAX,
    }
}

/// What may be found in older segments.
enum Ahead {
    /// More.
    More,
    /// The records before this place, which are left for the next page.
    Unread(Place),
    /// Nothing that is asked for.
    Nothing,
}

struct Scan<'q> {
    known: &'q mut Known,
    query: &'q Query,
    before: Option<Place>,
    budget: usize,
    /// The segment that was read before this one.
    newer: Option<PathBuf>,
    /// Whether the next newer segment began before the time that is asked for.
    is_past_start: bool,
    /// The segment that is being written.
    open: Option<u64>,
    /// A damaged segment that was needed.
    damaged: Option<u64>,
    lacks_evicted: bool,
    sieve: Sieve,
    selection: Selection<Found>,
    uses: Option<Uses>,
}

impl Scan<'_> {
    fn look_at(&mut self, number: u64, path: &Path) -> io::Result<Ahead> {
        if self.budget == 0 {
            return Ok(Ahead::Unread(after(number)));
        }
        let file = StoredSegment::open(path)?;
        let Some(began) = beginning(&file)? else {
            // It has no records, or damage hides them all.
            let segment = self.known.take(&file, &self.sieve)?;
            self.note_damage(number, &segment);
            self.known.put(path, segment);
            self.spend(PASSED_OVER);
            return Ok(Ahead::More);
        };
        // LookupEvents assumes that the clock was never set back, because its quota allows few pages.
        let is_lookup = self.query.filter.is_none();
        let margin = if is_lookup { DISORDER_MAX } else { SPREAD_MAX };
        // A segment of an earlier version can span more, but ends before the next one begins. No later
        // segment is passed over like this, because a change can wait in the outbox for any time.
        let is_earlier = self.is_past_start && began.plus(margin) < self.query.start;
        self.is_past_start = began.plus(DISORDER_MAX) < self.query.start;
        if is_earlier {
            self.spend(PASSED_OVER);
            return Ok(Ahead::More);
        }
        let (summary, bytes) = load(&file);
        let ahead = if summary.is_some_and(|summary| !self.query.may_match(&summary)) {
            self.spend(PASSED_OVER);
            self.newer = None;
            Ahead::More
        } else {
            self.read(number, &file)?
        };
        // Only now, so that every page gets further than the one before it.
        self.spend(bytes / SUMMARY_BYTES_PER_RECORD);
        let is_last = is_lookup && self.is_past_start;
        Ok(if is_last && matches!(ahead, Ahead::More) {
            Ahead::Nothing
        } else {
            ahead
        })
    }

    /// Reads a segment, unless it is evicted and cannot be fetched.
    fn read(&mut self, number: u64, file: &StoredSegment) -> io::Result<Ahead> {
        // Each further attempt could wait for a target that hangs.
        if self.lacks_evicted && file.is_evicted() {
            return Ok(Ahead::More);
        }
        let segment = match self.known.take(file, &self.sieve) {
            // LookupEvents cannot say that a page is incomplete, so it fails.
            Err(error) if Unfetched::of(&error).is_some() && self.query.filter.is_some() => {
                tracing::warn!(%error, segment = number, "a search lacks a part of the audit log");
                self.lacks_evicted = true;
                return Ok(Ahead::More);
            }
            taken => taken?,
        };
        self.note_damage(number, &segment);
        let ahead = self.select(number, &segment);
        self.spend(segment.records.count() / SIFTED_PER_RECORD);
        self.known.put(file.path(), segment);
        self.newer = Some(file.path().to_owned());
        Ok(ahead)
    }

    /// Scans a segment backwards until the page is complete or the budget is spent.
    fn select(&mut self, number: u64, segment: &Segment) -> Ahead {
        let before = self.before.filter(|before| before.segment == number);
        let mut end = before.unwrap_or(after(number));
        let newer = self.newer.as_deref().and_then(|path| self.known.get(path));
        let (query, selection, uses) = (self.query, &mut self.selection, &mut self.uses);
        // Returns false if the scan must stop before this record.
        let mut offer = |selection: &mut Selection<Found>, candidate: &Candidate| {
            // `audit verify` reports a record that cannot be read.
            let Ok((record, bytes)) = segment.records.decode(candidate) else {
                return true;
            };
            // No account has two events of one call.
            let Some(event) = events(&record)
                .into_iter()
                .find(|event| query.asks_for(event))
            else {
                return true;
            };
            if let Some(uses) = uses {
                return uses.add(&event, query);
            }
            let rank = Rank {
                time: event.time().into(),
                place: Place {
                    segment: number,
                    offset: candidate.offset(),
                },
            };
            selection.offer(rank, bytes, || {
                // A record that is in the log twice is returned from its later place.
                let is_repeated = segment.records.is_repeated(candidate, newer);
                (!is_repeated).then(|| Found::of(&event, query))
            })
        };
        let candidates = segment.records.candidates(&mut self.sieve, end.offset);
        for (decoded, candidate) in (1_usize..).zip(candidates.rev()) {
            if self.budget == 0 || !offer(selection, &candidate) {
                return Ahead::Unread(end);
            }
            self.budget -= 1;
            end.offset = candidate.offset();
            // The next records may show that no further page is needed.
            let may_stop = selection.has_overflowed() || decoded.is_multiple_of(RUN_RECORDS);
            if may_stop && selection.is_complete(end, candidate.newest_before) {
                return Ahead::Unread(end);
            }
        }
        Ahead::More
    }

    fn note_damage(&mut self, number: u64, segment: &Segment) {
        if segment.is_damaged(self.open != Some(number)) {
            self.damaged = Some(number);
        }
    }

    fn spend(&mut self, records: usize) {
        self.budget = self.budget.saturating_sub(records);
    }
}

/// The time of the first record of a segment; nothing if it has none.
fn beginning(segment: &StoredSegment) -> io::Result<Option<UnixMillis>> {
    for frame in segment.head() {
        match frame {
            Ok(frame) if frame.is_record() => {
                if let Ok(record) = Record::decode(&frame.payload) {
                    return Ok(Some(record.time));
                }
            }
            Ok(_) | Err(LogError::Torn { .. } | LogError::Damaged { .. }) => {}
            Err(LogError::Read(error)) => return Err(error),
        }
    }
    Ok(None)
}

/// A time as milliseconds since the epoch.
mod millis {
    use minicbor::decode::Error as DecodeError;
    use minicbor::encode::{Error as EncodeError, Write};
    use minicbor::{Decoder, Encoder};
    use strongroom_base::UnixMillis;

    pub(super) fn encode<C, W: Write>(
        time: &UnixMillis,
        encoder: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), EncodeError<W::Error>> {
        encoder.i64(time.0)?.ok()
    }

    pub(super) fn decode<C>(
        decoder: &mut Decoder<'_>,
        _: &mut C,
    ) -> Result<UnixMillis, DecodeError> {
        decoder.i64().map(UnixMillis)
    }
}
