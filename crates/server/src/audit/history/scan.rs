//! Reads the segments of the log backwards, part by part. What is damaged is passed over, as the verifier's business.

use std::fs::File;
use std::io::{self, BufReader};
use std::path::Path;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::{Event, events};
use strongroom_audit::{LogError, LogReader, Record};
use strongroom_base::UnixMillis;

use super::known::{Known, Segment, StoredRecord};
use super::{Place, Query};
use crate::audit::log::segments;

/// The most records that one look-up reads; the part in which it is reached is read to its end.
const RECORDS_MAX: usize = 262_144;
/// The most bytes of stored records on one page, but for the last of them: as events they take several times as much.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// What a segment that is passed over counts as, in records: opening it and reading its first record.
const PASSED_OVER: usize = 64;
/// How much later than a later one a record may have been appended: changes wait in the outbox.
const DISORDER_MAX: Duration = Duration::from_secs(15 * 60);

/// An event that was found, in the words of LookupEvents.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Found {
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
    /// Where its record begins.
    #[n(9)]
    pub place: Place,
}

impl Found {
    fn of(event: &Event<'_>, place: Place) -> Self {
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
            place,
        }
    }
}

/// Part of what was asked for.
#[derive(Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Page {
    /// Newest first; perhaps nothing although there is more.
    #[n(0)]
    pub found: Vec<Found>,
    /// Where it goes on, if it does.
    #[n(1)]
    pub next: Option<Place>,
}

/// At most `limit` events that `query` asks for, newest first, before `before`. Errors: a folder or segment that cannot
/// be read.
pub(super) fn page(
    known: &mut Known,
    folder: &Path,
    query: &Query,
    before: Option<Place>,
    limit: usize,
) -> io::Result<Page> {
    let mut scan = Scan {
        known,
        query,
        before,
        limit,
        budget: RECORDS_MAX,
        bytes: PAGE_BYTES_MAX,
        newer: None,
        page: Page::default(),
    };
    let mut segments = segments(folder)?;
    while let Some((number, path)) = segments.pop() {
        if before.is_some_and(|before| number > before.segment) {
            continue;
        }
        if !scan.wants_more() {
            scan.page.next = scan.page.next.or(Some(after(number)));
            break;
        }
        match scan.look_at(number, &path)? {
            Ahead::More => {}
            Ahead::Full | Ahead::Nothing => break,
        }
    }
    // Records are appended about in the order of their times.
    scan.page
        .found
        .sort_by_key(|found| std::cmp::Reverse(found.time));
    Ok(scan.page)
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
    /// More, but the page is full.
    Full,
    /// Nothing that is asked for.
    Nothing,
}

struct Scan<'q> {
    known: &'q mut Known,
    query: &'q Query,
    before: Option<Place>,
    limit: usize,
    budget: usize,
    /// What is left of [`PAGE_BYTES_MAX`].
    bytes: usize,
    /// The segment that was read before this one.
    newer: Option<u64>,
    page: Page,
}

impl Scan<'_> {
    fn wants_more(&self) -> bool {
        self.page.found.len() < self.limit && self.budget > 0 && self.bytes > 0
    }

    fn look_at(&mut self, number: u64, path: &Path) -> io::Result<Ahead> {
        let Some(began) = beginning(path)? else {
            self.spend(PASSED_OVER);
            return Ok(Ahead::More);
        };
        let is_later = began > self.query.end.plus(DISORDER_MAX);
        if is_later {
            self.spend(PASSED_OVER);
            return Ok(Ahead::More);
        }
        let segment = self.known.take(number, path)?;
        let ahead = self.read(number, path, &segment);
        self.known.put(number, segment);
        self.newer = Some(number);
        let ahead = ahead?;
        let is_last = began.plus(DISORDER_MAX) < self.query.start;
        Ok(if is_last && !matches!(ahead, Ahead::Full) {
            Ahead::Nothing
        } else {
            ahead
        })
    }

    /// Shows what of the segment is asked for, newest first, as long as there is room on the page.
    fn read(&mut self, number: u64, path: &Path, segment: &Segment) -> io::Result<Ahead> {
        let before = self.before.filter(|before| before.segment == number);
        let mut end = before.unwrap_or(after(number));
        for index in (0..segment.parts_before(end.offset)).rev() {
            if !self.wants_more() {
                self.page.next = Some(end);
                return Ok(Ahead::Full);
            }
            let mut part = segment.part(path, index)?;
            self.spend(part.len());
            part.retain(|stored| stored.offset < end.offset);
            while let Some(stored) = part.pop() {
                if !self.show(number, segment, &stored) {
                    self.page.next = Some(end);
                    return Ok(Ahead::Full);
                }
                end.offset = stored.offset;
            }
        }
        Ok(Ahead::More)
    }

    /// Shows what a record tells, if it is asked for. Nothing is shown twice. Tells whether there was room for it.
    fn show(&mut self, number: u64, segment: &Segment, stored: &StoredRecord) -> bool {
        // Whoever cannot read it passes it over.
        let Ok(record) = Record::decode(&stored.payload) else {
            return true;
        };
        // No account is told of one call twice.
        let mut events = events(&record).into_iter();
        let Some(event) = events.find(|event| self.query.asks_for(event)) else {
            return true;
        };
        if self.comes_again(segment, stored.number) {
            return true;
        }
        let bytes = stored.payload.len();
        // One always has room, however long it is.
        let has_room = self.page.found.is_empty() || bytes <= self.bytes;
        if !has_room || self.page.found.len() >= self.limit {
            return false;
        }
        self.bytes = self.bytes.saturating_sub(bytes);
        let place = Place {
            segment: number,
            offset: stored.offset,
        };
        self.page.found.push(Found::of(&event, place));
        true
    }

    /// Whether a record stands in the log again, and was or will be shown there.
    fn comes_again(&self, segment: &Segment, number: usize) -> bool {
        let newer = self.newer;
        segment.comes_again(number) || newer.is_some_and(|it| self.known.has(it, segment, number))
    }

    fn spend(&mut self, records: usize) {
        self.budget = self.budget.saturating_sub(records);
    }
}

/// The time of the first record of a segment; nothing if it has none.
fn beginning(path: &Path) -> io::Result<Option<UnixMillis>> {
    for frame in LogReader::new(BufReader::new(File::open(path)?)) {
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
