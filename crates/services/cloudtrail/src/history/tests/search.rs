use strongroom_audit::Resource;
use strongroom_audit::cloudtrail::{OutcomeFilter, events};
use strongroom_audit::log::{Interner, Sieve};
use strongroom_base::fold::fold;
use strongroom_core::audit::log::content::StoredSegment;
use strongroom_core::audit::log::excerpt::Excerpt;
use strongroom_core::audit::log::shrinking::{compress, evict};

use super::*;
use crate::history::forward::ForwardScan;

const KEY: &str = "1234abcd-12ab-34cd-56ef-1234567890ab";
const RECORDS_PER_SEGMENT: u64 = 1500;
const OPERATIONS: [&str; 4] = ["Encrypt", "Decrypt", "Sign", "ListObjectsV2"];

fn arn(service: &str, resource: &str) -> String {
    format!("arn:aws:{service}:{REGION}:{ACCOUNT}:{resource}")
}

pub(super) fn call(number: u64) -> Record {
    let mut record = record(0);
    record.event_id = uuid_of_hash(u128::from(number).to_le_bytes());
    record.time = UnixMillis(i64::try_from(number).unwrap());
    record.operation = "Encrypt".to_owned();
    record
}

fn failure(code: &str) -> Outcome {
    let (code, message) = (code.to_owned(), String::new());
    Outcome::Exception { code, message }
}

/// Mostly the same call, so that searches can skip parts and segments.
fn random_call(seed: u64, number: u64) -> Record {
    let draw = |label: &[u8], count: u64| fold(seed << 32 | number, label) % count;
    let mut record = call(number);
    if draw(b"rare", 400) != 0 {
        return record;
    }
    let operation = usize::try_from(draw(b"operation", 4)).unwrap();
    record.operation = OPERATIONS[operation].to_owned();
    if operation == 3 {
        record.service = "s3".to_owned();
    }
    record.identity.kind = IdentityKind::IamUser;
    record.identity.arn = format!("arn:aws:iam::{ACCOUNT}:user/u{}", draw(b"user", 3));
    record.resources = match draw(b"resource", 3) {
        0 => vec![Resource::new(arn("kms", &format!("key/{KEY}")))],
        1 => vec![Resource::new(arn("secretsmanager", "secret:a/b-AbCdEf"))],
        _ => Vec::new(),
    };
    let context = Value::texts([("a", "b")]);
    let alias = format!("alias/a{}", draw(b"alias", 2));
    record.parameters = Some(Value::Object(vec![
        ("encryptionContext".to_owned(), context),
        ("keyId".to_owned(), Value::Text(alias)),
    ]));
    record.outcome = match draw(b"outcome", 3) {
        0 => failure("AccessDeniedException"),
        1 => failure("DisabledException"),
        _ => Outcome::Success,
    };
    record
}

/// Writes closed segments with dictionaries, and an empty open one.
pub(super) fn log_of(records: &[Record]) -> Log {
    let mut log = Log::new();
    let size = usize::try_from(RECORDS_PER_SEGMENT).unwrap();
    for (number, records) in (1..).zip(records.chunks(size).chain([&records[..0]])) {
        let mut bytes = log.chain.header(number, 0);
        let mut interner = Interner::new(&log.chain);
        for record in records {
            let payload = record.encode().unwrap();
            interner
                .append(&mut log.chain, &payload, &mut bytes)
                .unwrap();
        }
        log.write(number, &bytes);
    }
    log
}

/// A segment is summarized only after the file system's clock has advanced.
pub(super) fn summarize(log: &Log, segment: u64) {
    let file = StoredSegment::open(&log.segment(segment)).unwrap();
    assert!((0..1_000_000).any(|_| index::summarize(&file).is_ok()));
}

/// Returns the IDs that the search of a data folder finds, newest first, and its faults.
pub(super) fn search_forward(log: &Log, query: &Query) -> (Vec<String>, usize) {
    let segments = strongroom_core::audit::log::segments(log.path()).unwrap();
    let segments = Vec::from_iter(segments.into_iter().map(|(_, path)| path));
    let (mut ids, mut progress) = (Vec::new(), |_| {});
    let mut scan = ForwardScan::new(&mut progress);
    let filter = query.filter.as_ref().unwrap();
    let visit = |record: &Record| {
        let wanted = events(record)
            .into_iter()
            .filter(|event| query.asks_for(event));
        ids.extend(wanted.map(|event| event.id));
        std::ops::ControlFlow::<()>::Continue(())
    };
    scan.scan(&segments, filter, &(query.start..=query.end), visit)
        .unwrap();
    ids.reverse();
    (ids, scan.faults.len() + scan.unfetched.len())
}

pub(super) fn search(known: &mut Known, log: &Log, query: &Query) -> Vec<String> {
    let (mut ids, mut cursor) = (Vec::new(), None);
    loop {
        let page = scan::page(known, log.path(), query, cursor, 3).unwrap();
        ids.extend(page.found.into_iter().map(|(found, _)| found.id));
        cursor = page.next;
        if cursor.is_none() {
            return ids;
        }
    }
}

fn denied() -> Query {
    let filter = Some(Filter {
        outcome: Some(OutcomeFilter::Denied),
        ..Filter::default()
    });
    Query {
        filter,
        ..everything()
    }
}

#[test]
fn an_indexed_search_equals_a_plain_scan() {
    let mut matches = 0;
    for seed in 0..2 {
        let numbers = 0..3 * RECORDS_PER_SEGMENT;
        let records: Vec<_> = numbers.map(|number| random_call(seed, number)).collect();
        let log = log_of(&records);
        (2..=3).for_each(|segment| compress(log.path(), &log.segment(segment)).unwrap());
        (1..=3).for_each(|segment| summarize(&log, segment));
        let mut known = Known::default();
        for round in 0..40 {
            let draw = |label: &[u8], count: u64| fold(seed << 32 | round, label) % count;
            let pick = |label: &[u8], names: &[&str]| {
                let name = names.get(usize::try_from(draw(label, 8)).unwrap());
                name.map(|name| (*name).to_owned())
            };
            let operation = pick(b"operation", &["decrypt", "Sign", "ListObjects"]);
            let filter = Filter {
                outcome: match draw(b"outcome", 3) {
                    0 => Some(OutcomeFilter::Denied),
                    _ => Some(OutcomeFilter::Failed),
                },
                principal: pick(b"principal", &["u0", "u1", ACCOUNT]),
                resource: pick(b"resource", &[KEY, "a/b", &arn("kms", "alias/a0")]),
                operations: operation.into_iter().collect(),
                ..Filter::default()
            };
            let query = Query {
                filter: Some(filter),
                start: UnixMillis(i64::try_from(draw(b"start", 2000)).unwrap()),
                ..everything()
            };
            let all = records.iter().rev().flat_map(events);
            let wanted = all.filter(|event| query.asks_for(event));
            let expected: Vec<_> = wanted.map(|event| event.id).collect();
            assert_eq!(
                search(&mut known, &log, &query),
                expected,
                "{seed} {query:?}"
            );
            matches += expected.len();
            assert_eq!(
                search_forward(&log, &query),
                (expected, 0),
                "{seed} {query:?}"
            );
        }
    }
    assert!(matches > 0);
}

#[test]
fn a_search_reads_only_the_blocks_with_its_name_or_period() {
    let mut records = Vec::from_iter((0..RECORDS_PER_SEGMENT).map(call));
    records[1400].resources = vec![Resource::new(arn("kms", &format!("key/{KEY}")))];
    let log = log_of(&records);
    compress(log.path(), &log.segment(1)).unwrap();
    let file = StoredSegment::open(&log.segment(1)).unwrap();
    let filter = Filter {
        resource: Some(KEY.to_owned()),
        ..Filter::default()
    };
    let read = |filter, period| {
        let mut sieve = Sieve::new(filter, period);
        let read = Excerpt::select(&file, &sieve).unwrap().read().unwrap();
        let found = read.candidates(&mut sieve, u64::MAX);
        let found = found.map(|it| (it.offset(), it.newest_before, read.decode(&it).unwrap().0));
        (Vec::from_iter(found), read.count())
    };
    let (all, count) = read(None, UnixMillis(0)..=UnixMillis(2000));
    assert_eq!(count, records.len());
    for (found, count) in [
        read(Some(&filter), UnixMillis(0)..=UnixMillis(2000)),
        read(None, UnixMillis(1400)..=UnixMillis(1400)),
    ] {
        assert_eq!(found, [all[1400].clone()]);
        assert!(count < records.len() / 2, "{count}");
    }
}

#[test]
fn every_form_of_a_name_matches_or_is_rejected() {
    let (key, alias) = (arn("kms", &format!("key/{KEY}")), arn("kms", "alias/a"));
    let secret = arn("secretsmanager", "secret:db/main-AbCdEf");
    let mut record = call(1);
    record.resources = vec![Resource::new(&key), Resource::new(&secret)];
    record.parameters = Some(Value::texts([("keyId", "alias/a")]));
    let mut summary = strongroom_audit::log::Summary::default();
    summary.add(&record.encode().unwrap());
    let filter = |name: &str| Filter {
        resource: Some(name.to_owned()),
        ..Filter::default()
    };
    let event = events(&record).remove(0);
    let partial = arn("secretsmanager", "secret:db/main");
    for name in [KEY, &key, "alias/a", &alias, "db/main", &secret, &partial] {
        assert!(filter(name).matches(&event), "{name}");
        assert!(filter(name).may_match(&summary), "{name}");
    }
    let foreign = alias.replace(ACCOUNT, "444455556666");
    for name in ["alias/b", "main", &foreign] {
        assert!(!filter(name).matches(&event), "{name}");
    }
    assert!(!filter("alias/b").may_match(&summary));
    for name in ["", "alias/*", " alias/a", "arn:aws:kms"] {
        assert!(filter(name).check().is_err(), "{name}");
    }
}

#[test]
fn a_failure_that_was_stored_as_a_success_is_found() {
    let failed = Filter {
        outcome: Some(OutcomeFilter::Failed),
        ..Filter::default()
    };
    for (service, operation, detail, expected) in [
        ("cloudhsm", "CN_LOGIN", ("response", "0"), "Success"),
        ("cloudhsm", "CN_LOGIN", ("response", "164"), "PinLocked"),
        ("cloudhsm", "CN_CHANGE_PSWD", ("response", "48"), "HsmError"),
        (
            "secretsmanager",
            "RotationFailed",
            ("reason", "timeout"),
            "RotationFailed",
        ),
        (
            "strongroom",
            "TamperAlarm",
            ("slotKeys", "destroyed"),
            "Success",
        ),
        (
            "strongroom",
            "TamperAlarm",
            ("slotKeys", "not all destroyed: a link"),
            "SlotsNotDestroyed",
        ),
        (
            "strongroom",
            "BeginSealHold",
            ("error", "full"),
            "HoldNotStored",
        ),
    ] {
        let stored = Record {
            service: service.to_owned(),
            operation: operation.to_owned(),
            identity: strongroom_audit::Identity::internal(),
            details: Some(Value::texts([detail])),
            outcome: Outcome::Success,
            ..call(1)
        }
        .encode()
        .unwrap();
        let mut summary = strongroom_audit::log::Summary::default();
        summary.add(&stored);
        let record = Record::decode(&stored).unwrap();
        assert_eq!(record.outcome.to_string(), expected);
        assert_eq!(failed.matches(&events(&record)[0]), expected != "Success");
        assert_eq!(failed.may_match(&summary), expected != "Success");
    }
}

#[test]
fn an_arn_does_not_match_a_namesake_of_another_type() {
    let mut record = call(1);
    record.service = "iam".to_owned();
    record.parameters = Some(Value::texts([("userName", "app")]));
    let event = events(&record).remove(0);
    for (name, expected) in [
        (format!("arn:aws:iam::{ACCOUNT}:user/app"), true),
        (format!("arn:aws:iam::{ACCOUNT}:role/app"), false),
        (arn("kms", "alias/app"), false),
        (arn("secretsmanager", "secret:app-AbCdEf"), false),
    ] {
        let filter = Filter {
            resource: Some(name),
            ..Filter::default()
        };
        assert_eq!(filter.matches(&event), expected, "{filter:?}");
    }
}

#[test]
fn the_index_finds_the_links_of_a_name_among_its_uses() {
    let key = arn("kms", &format!("key/{KEY}"));
    let mut records: Vec<_> = (0..2 * RECORDS_PER_SEGMENT).map(call).collect();
    for record in &mut records {
        record.resources = vec![Resource::new(&key)];
        record.parameters = Some(Value::texts([("keyId", "alias/orders")]));
    }
    records[700].operation = "DeleteAlias".to_owned();
    records[700].parameters = Some(Value::texts([("aliasName", "alias/orders")]));
    let log = log_of(&records);
    let mut filter = Filter {
        resource: Some("orders".to_owned()),
        is_resolving: true,
        ..Filter::default()
    };
    for (segment, expected) in [(1, true), (2, false)] {
        summarize(&log, segment);
        let file = StoredSegment::open(&log.segment(segment)).unwrap();
        let summary = index::load(&file).0.unwrap();
        assert_eq!(filter.may_match(&summary), expected, "{segment}");
    }
    let event = events(&records[700]).remove(0);
    filter.synonyms = filter.synonyms_in(&event);
    assert_eq!(filter.synonyms.resources, [key]);
    assert!(!filter.matches(&event));
}

#[test]
fn a_stale_or_damaged_summary_hides_nothing() {
    let mut records: Vec<_> = (0..RECORDS_PER_SEGMENT).map(call).collect();
    records[1400].outcome = failure("AccessDenied");
    let expected = [records[1400].event_id.clone()];
    let (log, mut known) = (log_of(&records), Known::default());
    let segment = log.segment(1);
    let intact = fs::read(&segment).unwrap();
    let mut damaged = intact.clone();
    damaged[intact.len() / 2..][..200].fill(0xff);
    fs::write(&segment, damaged).unwrap();
    summarize(&log, 1);
    let first_page = |known: &mut Known| {
        let page = scan::page(known, log.path(), &everything(), None, 1).unwrap();
        page.damaged
    };
    assert!(search(&mut Known::default(), &log, &denied()).is_empty());
    assert_eq!(search_forward(&log, &denied()), (Vec::new(), 1));
    assert_eq!(first_page(&mut known), Some(1));
    fs::write(&segment, intact).unwrap();
    assert_eq!(first_page(&mut known), None);
    assert_eq!(search(&mut known, &log, &denied()), expected);

    summarize(&log, 1);
    let summary = index::summary_path(&segment);
    fs::write(&summary, b"damaged").unwrap();
    assert_eq!(search(&mut known, &log, &denied()), expected);
    summarize(&log, 1);
    assert_eq!(search(&mut known, &log, &denied()), expected);
    fs::remove_file(&segment).unwrap();
    index::remove_orphans(log.path()).unwrap();
    assert!(!summary.exists());
}

#[test]
fn a_search_says_when_it_needs_an_evicted_segment() {
    let mut records: Vec<_> = (0..2 * RECORDS_PER_SEGMENT).map(call).collect();
    records[10].outcome = failure("AccessDenied");
    let log = log_of(&records);
    for segment in [1, 2] {
        let path = log.segment(segment);
        let copy = fs::read(&path).unwrap();
        compress(log.path(), &path).unwrap();
        summarize(&log, segment);
        evict(log.path(), &StoredSegment::open(&path).unwrap(), copy).unwrap();
    }
    let later = Query {
        start: records[1500].time,
        ..denied()
    };
    for (query, unfetched) in [(denied(), 1), (later, 0)] {
        let found = page(log.path(), &query, None, 1).unwrap();
        assert_eq!(usize::from(found.lacks_evicted), unfetched);
        assert_eq!(search_forward(&log, &query), (Vec::new(), unfetched));
    }
    assert!(page(log.path(), &everything(), None, 1).is_err());
}

#[test]
fn a_wrong_clock_hides_nothing_from_a_search() {
    // The clock goes back within the first segment, and is weeks behind in the second and third.
    let times = [1010, 1000, 2, 3, 995, 1015].map(|hours: i64| hours * 60 * MINUTE);
    let segments = [&times[..2], &times[2..3], &times[3..4], &times[4..]];
    let log = log_at(&segments, |_| 0);
    for (start, end, expected) in [(times[1], times[1], 1), (times[1], times[5], 3)] {
        let query = Query {
            filter: Some(Filter::default()),
            start: UnixMillis(start),
            end: UnixMillis(end),
            ..everything()
        };
        let found = search(&mut Known::default(), &log, &query);
        assert_eq!(found.len(), expected, "{query:?}");
    }
}

#[test]
fn a_change_that_waited_for_days_in_the_outbox_is_found_in_its_period() {
    let times = [1, 100, 2].map(|hours: i64| hours * 60 * MINUTE);
    let log = log_at(&[&times[..1], &times[1..]], |_| 0);
    for filter in [None, Some(Filter::default())] {
        let query = Query {
            filter,
            end: UnixMillis(times[2]),
            ..everything()
        };
        assert_eq!(search(&mut Known::default(), &log, &query).len(), 2);
    }
}

#[test]
fn skipped_work_counts_against_the_budget() {
    let records: Vec<_> = (0..3 * RECORDS_PER_SEGMENT).map(call).collect();
    let log = log_of(&records);
    let is_finished = |budget| {
        let page = scan::page_within(
            budget,
            &mut Known::default(),
            log.path(),
            &denied(),
            None,
            1,
        );
        page.unwrap().next.is_none()
    };
    assert!(!is_finished(300));
    (1..=3).for_each(|segment| summarize(&log, segment));
    assert!(is_finished(300));
    assert!(!is_finished(100));
}
