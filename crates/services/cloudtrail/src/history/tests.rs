use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use strongroom_audit::log::{Chain, Checkpoint, checkpoint_key_id};
use strongroom_audit::{Identity, IdentityKind, Outcome, Record, Value};
use strongroom_base::id::uuid_of_hash;
use strongroom_base::{Env, Instant};
use strongroom_core::audit::log::{AuditLog, AuditOptions};

use super::cursor::{Rank, Returned};
use super::rate::Rates;
use super::scan::RUN_RECORDS;
use super::selection::SORTED_MAX;
use super::*;

mod hsm_keys;
mod search;

const ACCOUNT: &str = "111122223333";
const REGION: &str = "eu-west-1";
const MINUTE: i64 = 60_000;

/// The `number`-th record, completed in the minute of that number.
fn record(number: u8) -> Record {
    Record {
        event_id: uuid_of_hash([number; 16]),
        request_id: uuid_of_hash([0; 16]),
        time: UnixMillis(i64::from(number) * MINUTE),
        service: "kms".to_owned(),
        operation: format!("Op{number}"),
        region: REGION.parse().unwrap(),
        account: ACCOUNT.parse().unwrap(),
        identity: Identity {
            kind: IdentityKind::Root,
            principal_id: ACCOUNT.to_owned(),
            arn: format!("arn:aws:iam::{ACCOUNT}:root"),
            access_key_id: "AKIA".to_owned(),
            session: None,
        },
        source_address: "127.0.0.1".to_owned(),
        user_agent: String::new(),
        tls: None,
        resources: Vec::new(),
        parameters: None,
        response: None,
        additional: None,
        details: None,
        outcome: Outcome::Success,
        read_only: true,
    }
}

/// A log that grows.
struct Log {
    folder: tempfile::TempDir,
    chain: Chain,
}

impl Log {
    fn new() -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            chain: Chain::new([7; 16]),
        }
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    fn segment(&self, number: u64) -> PathBuf {
        self.path().join(format!("{number:012}.log"))
    }

    fn write(&self, segment: u64, bytes: &[u8]) {
        let mut options = OpenOptions::new();
        let file = options
            .create(true)
            .append(true)
            .open(self.segment(segment));
        file.unwrap().write_all(bytes).unwrap();
    }

    /// Begins a segment with these records.
    fn begin(&mut self, segment: u64, numbers: std::ops::RangeInclusive<u8>) {
        let header = self.chain.header(segment, 0);
        self.write(segment, &header);
        self.append(segment, numbers);
    }

    fn append(&mut self, segment: u64, numbers: std::ops::RangeInclusive<u8>) {
        for number in numbers {
            let payload = record(number).encode().unwrap();
            let frame = self.chain.append(&payload).unwrap();
            self.write(segment, &frame);
        }
    }

    fn sign(&mut self, segment: u64) {
        let checkpoint = self.chain.checkpoint(&Checkpoint {
            writer: self.chain.writer(),
            boot: [1; 16],
            time: 1,
            sequence: self.chain.sequence(),
            link: self.chain.link(),
            key: checkpoint_key_id(b"key"),
            signature: [0; 64],
        });
        self.write(segment, &checkpoint);
    }
}

/// Three segments: 1 to 4, 5 to 7 with a checkpoint between, 8 to 9 and a torn end.
fn log() -> Log {
    let mut log = Log::new();
    log.begin(1, 1..=4);
    log.begin(2, 5..=5);
    log.sign(2);
    log.append(2, 6..=7);
    log.begin(3, 8..=9);
    log.write(3, &[0, 0, 1]);
    log
}

fn everything() -> Query {
    Query {
        account: ACCOUNT.parse().unwrap(),
        region: REGION.parse().unwrap(),
        attribute: None,
        filter: None,
        start: UnixMillis(0),
        end: UnixMillis(i64::MAX),
    }
}

/// A page for somebody who remembers nothing.
fn page(folder: &Path, query: &Query, cursor: Option<Cursor>, limit: usize) -> io::Result<Page> {
    scan::page(&mut Known::default(), folder, query, cursor, limit)
}

fn names(page: &Page) -> Vec<&str> {
    page.found
        .iter()
        .map(|(found, _)| found.name.as_str())
        .collect()
}

/// All pages of a query, by the names on each.
fn pages(folder: &Path, query: &Query, limit: usize) -> Vec<Vec<String>> {
    let (mut all, mut before) = (Vec::new(), None);
    loop {
        let page = page(folder, query, before, limit).unwrap();
        all.push(names(&page).into_iter().map(str::to_owned).collect());
        match page.next {
            None => return all,
            next => before = next,
        }
    }
}

#[test]
fn pages_go_backwards_through_all_segments() {
    let log = log();
    let newest_first: Vec<String> = (1..=9).rev().map(|number| format!("Op{number}")).collect();
    for limit in 1..=10 {
        let pages = pages(log.path(), &everything(), limit);
        assert!(
            pages.iter().all(|page| page.len() <= limit),
            "{limit} {pages:?}"
        );
        assert_eq!(pages.concat(), newest_first, "{limit}");
    }
}

#[test]
fn a_segment_that_is_set_aside_after_the_listing_hides_no_older_one() {
    let log = log();
    // Like such a segment, a dangling link is listed and cannot be opened.
    std::os::unix::fs::symlink("absent", log.segment(4)).unwrap();
    let first = page(log.path(), &everything(), None, 3).unwrap();
    assert_eq!(names(&first), ["Op9", "Op8", "Op7"]);
}

#[test]
fn a_search_is_incomplete_if_its_log_is_replaced_between_two_pages() {
    let (log, data, env) = (log(), tempfile::tempdir().unwrap(), Env::system());
    let folder = data.path().join("audit");
    let first = page(log.path(), &everything(), None, 3).unwrap();
    fs::rename(log.path(), &folder).unwrap();
    let open = AuditLog::open(&folder, &env, AuditOptions::DEVELOPMENT).unwrap();
    open.replace_reverted(&env, 0).unwrap();
    let second = page(&folder, &everything(), first.next, 3).unwrap();
    assert!(second.found.is_empty() && second.damaged.is_some());
}

#[test]
fn a_page_stands_although_the_log_grows() {
    let mut log = log();
    let first = page(log.path(), &everything(), None, 3).unwrap();
    assert_eq!(names(&first), ["Op9", "Op8", "Op7"]);
    log.begin(4, 10..=12);
    let second = page(log.path(), &everything(), first.next, 3).unwrap();
    assert_eq!(names(&second), ["Op6", "Op5", "Op4"]);
}

#[test]
fn what_stands_twice_is_shown_once() {
    for limit in 1..=6 {
        let mut log = Log::new();
        log.begin(1, 1..=3);
        log.append(1, 2..=3);
        let mut found = pages(log.path(), &everything(), limit).concat();
        found.sort();
        assert_eq!(found, ["Op1", "Op2", "Op3"], "{limit}");
    }
}

#[test]
fn damage_hides_what_follows_it_in_its_segment_only() {
    let log = log();
    let mut bytes = fs::read(log.segment(1)).unwrap();
    let third = bytes.len() - bytes.len() / 3;
    bytes[third] ^= 1;
    fs::write(log.segment(1), bytes).unwrap();
    let found = pages(log.path(), &everything(), 50).concat();
    assert_eq!(found, ["Op9", "Op8", "Op7", "Op6", "Op5", "Op2", "Op1"]);
}

#[test]
fn segments_out_of_the_time_asked_for_are_passed_over() {
    let mut log = Log::new();
    log.begin(1, 1..=2);
    log.begin(2, 100..=101);
    log.begin(3, 200..=201);
    let between = |start: i64, end: i64| Query {
        start: UnixMillis(start * MINUTE),
        end: UnixMillis(end * MINUTE),
        ..everything()
    };
    for (query, expected) in [
        (between(100, 100), vec!["Op100"]),
        (between(2, 150), vec!["Op101", "Op100", "Op2"]),
        (between(150, 250), vec!["Op201", "Op200"]),
        (between(0, 1), vec!["Op1"]),
        (between(120, 180), vec![]),
    ] {
        assert_eq!(
            pages(log.path(), &query, 50).concat(),
            expected,
            "{query:?}"
        );
    }
    // A segment that would have to be read cannot be; the others are not touched.
    fs::remove_file(log.segment(1)).unwrap();
    fs::create_dir(log.segment(1)).unwrap();
    assert!(page(log.path(), &between(200, 201), None, 1).is_ok());
    assert!(page(log.path(), &between(0, 1), None, 1).is_err());
}

#[test]
fn an_empty_log_has_no_events() {
    let log = Log::new();
    let nothing = [Vec::<String>::new()];
    assert_eq!(pages(log.path(), &everything(), 5), nothing);
    log.write(1, b"");
    assert_eq!(pages(log.path(), &everything(), 5), nothing);
}

#[test]
fn tokens_are_bound_to_their_query() {
    let place = Place {
        segment: 7,
        offset: u64::MAX,
    };
    let time = UnixMillis(5).into();
    let returned = Some(Returned {
        from: place,
        down_to: Rank { time, place },
    });
    let cursor = Cursor {
        before: place,
        returned,
    };
    let token = cursor.token(b"query").unwrap();
    assert_eq!(Cursor::of_token(&token, b"query"), Some(cursor));
    assert_eq!(Cursor::of_token(&token, b"another"), None);
    for other in ["", "A", "====", &token[1..], &format!("{token}AA")] {
        assert_eq!(Cursor::of_token(other, b"query"), None, "{other}");
    }
}

/// Returns a log with records at the times of `segments`, named by their position. `header` gives
/// the time of a header, from the latest time before it.
fn log_at(segments: &[&[i64]], header: impl Fn(i64) -> i64) -> Log {
    let (mut log, mut position, mut newest) = (Log::new(), 0, 0);
    for (segment, times) in (1..).zip(segments) {
        let mut bytes = log.chain.header(segment, header(newest));
        for time in *times {
            let record = Record {
                event_id: format!("00000000-0000-4000-8000-{position:012}"),
                operation: position.to_string(),
                time: UnixMillis(*time),
                ..record(1)
            };
            bytes.extend(log.chain.append(&record.encode().unwrap()).unwrap());
            (position, newest) = (position + 1, newest.max(*time));
        }
        log.write(segment, &bytes);
    }
    log
}

/// Returns the positions of all events of a [`log_at`]. Like a cluster, it uses only the first
/// `used` events of each page.
fn positions(log: &Log, limit: usize, used: usize) -> Vec<usize> {
    let (mut known, mut all, mut cursor) = (Known::default(), Vec::new(), None);
    loop {
        let page = scan::page(&mut known, log.path(), &everything(), cursor, limit).unwrap();
        assert!(page.found.len() <= limit);
        let names = names(&page).into_iter().take(used);
        all.extend(names.map(|name| name.parse::<usize>().unwrap()));
        let next = page
            .found
            .get(used)
            .map(|(_, cursor)| *cursor)
            .or(page.next);
        if next.is_none() {
            return all;
        }
        assert_ne!(next, cursor);
        cursor = next;
    }
}

fn newest_first(times: &[i64]) -> Vec<usize> {
    let mut positions: Vec<_> = (0..times.len()).collect();
    positions.sort_by_key(|position| std::cmp::Reverse((times[*position], *position)));
    positions
}

/// Returns every sequence of five times from 1 to 3.
fn all_orders() -> impl Iterator<Item = Vec<i64>> {
    (0..3_i64.pow(5)).map(|code| (0..5).map(|it| code / 3_i64.pow(it) % 3 + 1).collect())
}

#[test]
fn delayed_records_are_sorted_across_pages_and_segments() {
    for times in all_orders() {
        let log = log_at(&[&times[..2], &times[2..]], |newest| newest);
        for (limit, used) in [(1, 1), (2, 2), (3, 1), (3, 2)] {
            let found = positions(&log, limit, used);
            assert_eq!(found, newest_first(&times), "{times:?} {limit} {used}");
        }
    }
}

#[test]
fn a_clock_that_was_set_back_hides_no_event() {
    for times in all_orders() {
        let log = log_at(&[&times[..1], &times[1..2], &times[2..]], |_| 0);
        for (limit, used) in [(1, 1), (2, 2), (3, 1)] {
            let mut found = positions(&log, limit, used);
            found.sort_unstable();
            assert_eq!(found, [0, 1, 2, 3, 4], "{times:?} {limit} {used}");
        }
    }
}

#[test]
fn delayed_records_are_sorted_across_runs() {
    let mut times: Vec<i64> = (10..).take(2 * RUN_RECORDS).collect();
    times.extend([20, 1500, 3000]);
    let log = log_at(&[&times], |newest| newest);
    assert_eq!(positions(&log, 500, 500), newest_first(&times));
}

#[test]
fn a_record_that_is_too_late_to_sort_is_returned_once() {
    let mut times: Vec<i64> = (10..).take(SORTED_MAX + 100).collect();
    times.push(1);
    let mut found = positions(&log_at(&[&times], |newest| newest), 3000, 3000);
    let late = found.iter().position(|it| *it == times.len() - 1).unwrap();
    assert_eq!(late, SORTED_MAX - 1);
    found.remove(late);
    assert_eq!(found, Vec::from_iter((0..times.len() - 1).rev()));
}

#[test]
fn only_what_is_recent_is_counted() {
    let rates = Rates::default();
    let account = |number: u32| format!("{number:012}").parse().unwrap();
    let region: Region = REGION.parse().unwrap();
    let at = |seconds: u64| Instant(Duration::from_secs(seconds));
    for number in 0..4096 {
        assert!(rates.admit(&account(number), &region, at(1)));
    }
    assert!(!rates.admit(&account(5000), &region, at(1)));
    assert!(rates.admit(&account(0), &region, at(1)));
    assert!(!rates.admit(&account(0), &region, at(1)));
    assert!(rates.admit(&account(5000), &region, at(2)));
}

#[test]
fn who_asks_in_many_regions_takes_no_place_of_others() {
    let rates = Rates::default();
    let account = |number: u32| format!("{number:012}").parse().unwrap();
    let region = |number: u32| format!("zz-yy-{number}").parse::<Region>().unwrap();
    let now = Instant(Duration::from_secs(1));
    let admitted = (0..10_000).filter(|number| rates.admit(&account(1), &region(*number), now));
    assert_eq!(admitted.count(), 32);
    assert!(rates.admit(&account(2), &region(0), now));
}

/// A log with one segment of three runs, the last with one record.
fn long_log() -> Log {
    let mut log = Log::new();
    let mut bytes = log.chain.header(1, 0);
    for number in 0..=2 * RUN_RECORDS {
        let record = Record {
            event_id: format!("00000000-0000-4000-8000-{number:012}"),
            operation: format!("Op{number}"),
            ..record(1)
        };
        let frame = log.chain.append(&record.encode().unwrap());
        bytes.extend(frame.unwrap());
    }
    log.write(1, &bytes);
    log
}

#[test]
fn pages_go_through_a_long_segment() {
    let log = long_log();
    let whole: Vec<_> = (0..=2 * RUN_RECORDS)
        .map(|number| format!("Op{number}"))
        .collect();
    for limit in [50, 1000] {
        let (mut known, mut found, mut before) = (Known::default(), Vec::new(), None);
        loop {
            let page = scan::page(&mut known, log.path(), &everything(), before, limit).unwrap();
            assert!(page.found.len() == limit || page.next.is_none());
            found.extend(names(&page).into_iter().map(str::to_owned));
            match page.next {
                None => break,
                next => before = next,
            }
        }
        found.sort_by_key(|name| name[2..].parse::<usize>().unwrap());
        assert_eq!(found, whole, "{limit}");
    }
}

#[test]
fn a_remembered_segment_follows_its_file() {
    let (mut log, mut known) = (Log::new(), Known::default());
    let mut check = |log: &Log, expected: &[&str]| {
        let page = scan::page(&mut known, log.path(), &everything(), None, 50).unwrap();
        assert_eq!(names(&page), expected);
    };
    log.begin(1, 1..=2);
    check(&log, &["Op2", "Op1"]);
    log.append(1, 3..=3);
    check(&log, &["Op3", "Op2", "Op1"]);
    for (numbers, expected) in [
        (4..=7, &["Op7", "Op6", "Op5", "Op4"][..]),
        (8..=8, &["Op8"]),
    ] {
        fs::remove_file(log.segment(1)).unwrap();
        log.begin(1, numbers);
        check(&log, expected);
    }
}

/// Events can be a hundred times as long as most are.
#[test]
fn a_page_is_bounded_in_bytes_too() {
    let mut log = Log::new();
    let mut long = |segment: u64, numbers: std::ops::RangeInclusive<u8>| {
        let header = log.chain.header(segment, 0);
        log.write(segment, &header);
        for number in numbers {
            let mut record = record(number);
            let text = "p".repeat(90 * 1024);
            record.parameters = Some(Value::texts([("description", text.as_str())]));
            let frame = log.chain.append(&record.encode().unwrap()).unwrap();
            log.write(segment, &frame);
        }
    };
    long(1, 1..=20);
    long(2, 21..=25);
    let pages = pages(log.path(), &everything(), 50);
    let counts: Vec<_> = pages.iter().map(Vec::len).collect();
    assert_eq!(counts, [11, 11, 3]);
    let expected: Vec<_> = (1..=25).rev().map(|number| format!("Op{number}")).collect();
    assert_eq!(pages.concat(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_lookup_that_waits_too_long_behind_its_account_is_throttled() {
    let log = log();
    let lookups = Lookups::default();
    let read = || lookups.read(log.path().to_owned(), everything(), None, 1);
    let party = Party::Account(everything().account);
    let turn = strongroom_workbench::queues::occupy(&lookups.turns, party).unwrap();
    assert_eq!(read().await, Err(NotRead::TooMany));
    drop(turn);
    assert_eq!(names(&read().await.unwrap()), ["Op9"]);
}

#[test]
fn what_looked_damaged_while_it_was_written_is_found_later() {
    let mut log = Log::new();
    log.begin(1, 1..=3);
    let whole = fs::read(log.segment(1)).unwrap();
    let mut half = whole.clone();
    let place = half.len() - 40;
    half[place] ^= 1;
    let mut known = Known::default();
    for (bytes, expected) in [
        (half, vec!["Op2", "Op1"]),
        (whole, vec!["Op3", "Op2", "Op1"]),
    ] {
        fs::write(log.segment(1), bytes).unwrap();
        let page = scan::page(&mut known, log.path(), &everything(), None, 50).unwrap();
        assert_eq!(names(&page), expected);
    }
}
