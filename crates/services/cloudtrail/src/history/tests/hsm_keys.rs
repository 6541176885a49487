//! Searches for the keys of HSMs, and for the gaps in the record of their uses.

use std::ops::ControlFlow;

use strongroom_audit::Identity;
use strongroom_audit::cloudtrail::{
    HSM_USE_GAP, OutcomeFilter, USE_HSM_KEY, events, hsm_label_text,
};
use strongroom_aws::time::iso8601;
use strongroom_core::audit::hsm_progress::{self, HsmProgress, ProgressFile};
use strongroom_core::audit::log::shrinking::compress;

use super::search::{call, log_of, search_forward};
use super::*;
use crate::history::forward::ForwardScan;
use crate::search::HsmGaps;

const FIRST: &str = "cluster-aaaaaaaaaaa";
const SECOND: &str = "cluster-bbbbbbbbbbb";

/// Each record's time is its number.
fn records() -> Vec<Record> {
    let (from, until) = (iso8601(UnixMillis(2000)), iso8601(UnixMillis(4000)));
    let gap = [("from", &*from), ("until", &*until), ("cause", "killed")];
    let of_key = |handle, label, user| [("object", handle), ("label", label), ("user", user)];
    let kinds = [(2, "sign"), (4, "decrypt"), (5, "derive"), (6, "decrypt")];
    let kind = |number| {
        kinds
            .into_iter()
            .find_map(|(at, kind)| (at == number).then_some(("use", kind)))
    };
    let events = [
        (1, "CN_GENERATE_KEY", FIRST, of_key("26", "old", "ann")),
        (2, USE_HSM_KEY, FIRST, of_key("26", "old", "ann")),
        (3, "CN_MODIFY_OBJECT", FIRST, of_key("26", "new", "ann")),
        (4, USE_HSM_KEY, FIRST, of_key("26", "new", "bob")),
        (5, USE_HSM_KEY, FIRST, of_key("27", "backup-key", "ann")),
        (6, USE_HSM_KEY, SECOND, of_key("26", "other", "cem")),
        (9000, HSM_USE_GAP, FIRST, gap),
    ];
    Vec::from(events.map(|(number, operation, cluster, details)| {
        Record {
            service: "cloudhsm".to_owned(),
            operation: operation.to_owned(),
            identity: Identity::internal(),
            details: Some(Value::texts(
                details
                    .into_iter()
                    .chain([("clusterId", cluster)])
                    .chain(kind(number)),
            )),
            ..call(number)
        }
    }))
}

/// Resolves the names of `filter`. Returns the numbers of its events in the whole log, and of its
/// gaps in `period`.
fn search(log: &Log, mut filter: Filter, (start, end): (i64, i64)) -> (Vec<i64>, usize) {
    let segments = strongroom_core::audit::log::segments(log.path()).unwrap();
    let segments = Vec::from_iter(segments.into_iter().map(|(_, path)| path));
    let mut progress = |_| {};
    let mut scan = ForwardScan::new(&mut progress);
    scan.resolve(&segments, &mut filter).unwrap();
    let mut select = |filter: &Filter| {
        let (mut found, always) = (Vec::new(), UnixMillis(0)..=UnixMillis(i64::MAX));
        let visit = |record: &Record| {
            let events = events(record).into_iter();
            let events = events.filter(|event| filter.matches(event));
            found.extend(events.map(|event| (event.time().0, event.json())));
            ControlFlow::<()>::Continue(())
        };
        scan.scan(&segments, filter, &always, visit).unwrap();
        found
    };
    let numbers = select(&filter).iter().map(|(number, _)| *number).collect();
    let mut gaps = HsmGaps::new(&filter, UnixMillis(start)..=UnixMillis(end));
    for (_, event) in filter.of_hsm_gaps().iter().flat_map(select) {
        gaps.add(&event);
    }
    (numbers, gaps.into_reasons_and_notes().0.len())
}

fn of_key(name: &str) -> Filter {
    Filter {
        resource: Some(name.to_owned()),
        ..Filter::default()
    }
}

#[test]
fn a_label_finds_its_key_under_every_label_and_in_no_other_cluster() {
    let log = log_of(&records());
    super::search::summarize(&log, 1);
    for (name, numbers, gaps) in [
        ("old", vec![1, 2, 3, 4], 1),
        ("new", vec![1, 2, 3, 4], 1),
        ("backup-key", vec![5], 1),
        // A cluster can have a key whose label it has never logged.
        ("other", vec![6], 1),
        ("New", vec![], 0),
        ("0x000000000000001a", vec![1, 2, 3, 4, 6], 1),
        ("cluster-bbbbbbbbbbb/0x1a", vec![6], 0),
        (SECOND, vec![6], 0),
        (FIRST, vec![1, 2, 3, 4, 5, 9000], 1),
    ] {
        let found = search(&log, of_key(name), (0, 5000));
        assert_eq!(found, (numbers, gaps), "{name}");
    }
}

fn of_principal(name: &str) -> Filter {
    Filter {
        principal: Some(name.to_owned()),
        ..Filter::default()
    }
}

fn with_operation(name: &str, filter: Filter) -> Filter {
    Filter {
        operations: vec![name.to_owned()],
        ..filter
    }
}

#[test]
fn a_gap_is_reported_to_the_searches_whose_events_it_can_hide() {
    let mut all = records();
    let key = format!("arn:aws:kms:{REGION}:{ACCOUNT}:key/");
    let (of_kms, of_key_store) = (format!("{key}1"), format!("{key}2"));
    for label in [of_key_store.as_str(), "cluster-signingkeys"] {
        let details = [("clusterId", SECOND), ("object", "28"), ("label", label)];
        all.push(Record {
            details: Some(Value::texts(details)),
            ..records().remove(0)
        });
    }
    let log = log_of(&all);
    for (period, gaps) in [
        ((0, 1999), 0),
        ((0, 2000), 1),
        ((2500, 3000), 1),
        ((4000, 5000), 1),
        ((5000, 10_000), 0),
    ] {
        assert_eq!(search(&log, of_key("new"), period).1, gaps, "{period:?}");
    }
    let denied = Filter {
        outcome: Some(OutcomeFilter::Denied),
        ..Filter::default()
    };
    let of_request = Filter {
        request: Some("1".to_owned()),
        ..Filter::default()
    };
    for (filter, gaps) in [
        (Filter::default(), 0),
        (denied, 0),
        (of_request, 0),
        (of_principal("Bob"), 1),
        (of_principal(ACCOUNT), 0),
        (of_principal("arn:aws:iam::111122223333:user/bob"), 0),
        (of_key("alias/new"), 0),
        (of_key(&of_kms), 0),
        (of_key(&of_key_store), 1),
        (of_key("cluster-signingkeys"), 1),
        (with_operation(USE_HSM_KEY, Filter::default()), 1),
        (with_operation("Decrypt", Filter::default()), 0),
        (with_operation("Unwrap", of_key("new")), 1),
        (with_operation("C_Sign", of_key("new")), 1),
        (with_operation("CreateKey", Filter::default()), 0),
    ] {
        assert_eq!(
            search(&log, filter.clone(), (0, 5000)).1,
            gaps,
            "{filter:?}"
        );
    }
}

#[test]
fn an_operation_finds_the_totals_of_its_kind_and_says_if_they_include_others() {
    let log = log_of(&records());
    super::search::summarize(&log, 1);
    for (operation, numbers, notes) in [
        ("Decrypt", vec![4, 6], 0),
        ("SIGN", vec![2], 0),
        ("Encrypt", vec![], 0),
        ("GenerateMac", vec![2], 1),
        ("DeriveSharedSecret", vec![5], 1),
    ] {
        let filter = with_operation(operation, Filter::default());
        let gaps = HsmGaps::new(&filter, UnixMillis(0)..=UnixMillis(9));
        assert_eq!(gaps.into_reasons_and_notes().1.len(), notes, "{operation}");
        assert_eq!(search(&log, filter, (0, 9)).0, numbers, "{operation}");
    }
}

#[test]
fn a_person_is_found_among_the_approvers_and_by_their_unix_account() {
    let names = Value::List(vec!["bob".into(), "cem".into()]);
    let details = vec![
        ("user".to_owned(), "ann".into()),
        ("approvers".to_owned(), names),
        ("source".to_owned(), "unix:root".into()),
    ];
    let log = log_of(&[Record {
        details: Some(Value::Object(details)),
        ..records().remove(2)
    }]);
    super::search::summarize(&log, 1);
    for (name, numbers) in [
        ("ann", vec![3]),
        ("Bob", vec![3]),
        ("cem", vec![3]),
        ("dan", vec![]),
        ("unix:root", vec![3]),
        ("unix:ann", vec![]),
    ] {
        assert_eq!(
            search(&log, of_principal(name), (0, 9)).0,
            numbers,
            "{name}"
        );
    }
}

#[test]
fn a_label_is_found_as_it_was_given() {
    let (long, cut_in_a_letter) = ("x".repeat(130), "ก".repeat(50));
    for label in ["กุญแจ", "e\u{301}", "a\u{1b}b", &long, &cut_in_a_letter] {
        let logged = hsm_label_text(label.as_bytes());
        let details = [("clusterId", FIRST), ("object", "26"), ("label", &logged)];
        let record = Record {
            details: Some(Value::texts(details)),
            ..records().remove(1)
        };
        // A subscription has no synonyms from the log.
        let mut watch = of_key(label);
        watch.add_spellings();
        assert!(watch.matches(&events(&record)[0]), "{label}");
        // The label also leads to the key's events under another label.
        let log = log_of(&[record, records().remove(3)]);
        assert_eq!(search(&log, of_key(label), (0, 9)).0, [2, 4], "{label}");
    }
    assert_eq!(hsm_label_text("กุญแจ\u{202e}".as_bytes()), r"กุญแจ\u{202e}");
}

#[test]
fn a_search_finds_the_totals_and_gaps_that_began_in_its_period_and_were_logged_later() {
    let mut all = Vec::from_iter((5000..6500).map(call));
    all.push(records().remove(6));
    for (number, first) in [(9001, 3000), (9002, 4000)] {
        let first = iso8601(UnixMillis(first));
        let details = [("clusterId", FIRST), ("object", "26"), ("first", &first)];
        all.push(Record {
            event_id: call(number).event_id,
            time: call(number).time,
            details: Some(Value::texts(details)),
            ..records().remove(1)
        });
    }
    // The three late events have the second segment to themselves.
    let log = log_of(&all);
    compress(log.path(), &log.segment(2)).unwrap();
    super::search::summarize(&log, 2);
    for (includes_late_events, numbers) in [(true, vec![9001, 9000]), (false, vec![])] {
        let query = Query {
            filter: Some(Filter {
                includes_late_events,
                ..Filter::default()
            }),
            end: UnixMillis(3999),
            ..everything()
        };
        let ids = Vec::from_iter(numbers.into_iter().map(|number| call(number).event_id));
        assert_eq!(
            super::search::search(&mut Known::default(), &log, &query),
            ids
        );
        assert_eq!(search_forward(&log, &query), (ids, 0));
    }
}

#[test]
fn a_stalled_hsm_makes_a_search_incomplete_and_a_healthy_one_gives_a_note() {
    let (soon, overdue) = (9000, 3_600_000);
    // Whether the server runs, whether the HSM has a backlog, the time, the end of the search, and
    // the numbers of reasons and notes.
    for (is_running, is_behind, now, end, expected) in [
        (true, false, soon, 4999, (0, 0)),
        (false, true, overdue, 4999, (0, 0)),
        (true, false, soon, 5000, (0, 1)),
        // The clock was two hours ahead when the progress was stored, or differs by a second.
        (true, false, -7_200_000, -7_260_000, (1, 0)),
        (false, false, -7_200_000, -7_260_000, (1, 0)),
        (true, false, 4000, 4000, (0, 1)),
        (true, false, soon, i64::MAX, (0, 1)),
        (false, false, soon, i64::MAX, (1, 0)),
        (true, true, soon, i64::MAX, (1, 0)),
        (true, false, overdue, i64::MAX, (1, 0)),
    ] {
        let (folder, mut file) = (tempfile::tempdir().unwrap(), ProgressFile::default());
        let runs = [FIRST, SECOND].map(|cluster| HsmProgress {
            account: String::new(),
            region: String::new(),
            cluster: cluster.to_owned(),
            hsm: "hsm-a".to_owned(),
            complete_until: 5000,
            is_behind,
        });
        file.write(folder.path(), runs.into()).unwrap();
        let _server = is_running.then_some(file);
        let filter = of_key(FIRST);
        let mut gaps = HsmGaps::new(&filter, UnixMillis(i64::MIN)..=UnixMillis(end));
        gaps.add_progress(hsm_progress::read(folder.path()), |_| true, UnixMillis(now));
        let (reasons, notes) = gaps.into_reasons_and_notes();
        assert_eq!(
            (reasons.len(), notes.len()),
            expected,
            "{is_running} {is_behind} {now} {end}"
        );
    }
}

#[test]
fn a_stall_makes_a_search_about_an_hsm_incomplete_and_gives_others_a_note() {
    // The numbers of reasons and notes.
    for (filter, expected) in [
        (with_operation(USE_HSM_KEY, Filter::default()), (1, 0)),
        (of_key(FIRST), (1, 0)),
        (of_key(SECOND), (0, 0)),
        (Filter::default(), (0, 1)),
        (of_key("never-logged"), (0, 1)),
        (of_key("cluster-secrets"), (0, 1)),
        (of_key("alias/of-kms"), (0, 1)),
        (of_key("arn:aws:kms:us-east-1:111122223333:key/k"), (0, 0)),
    ] {
        let run = HsmProgress {
            account: String::new(),
            region: String::new(),
            cluster: FIRST.to_owned(),
            hsm: "hsm-a".to_owned(),
            complete_until: 5000,
            is_behind: true,
        };
        let mut gaps = HsmGaps::new(&filter, UnixMillis(0)..=UnixMillis(8000));
        gaps.add_progress(Ok(vec![run]), |_| true, UnixMillis(9000));
        let (reasons, notes) = gaps.into_reasons_and_notes();
        assert_eq!((reasons.len(), notes.len()), expected, "{filter:?}");
    }
}

#[test]
fn a_sum_of_denied_uses_hides_no_success() {
    let time = iso8601(UnixMillis(0));
    let details = serde_json::json!({"clusterId": FIRST, "from": time, "until": time, "cause": "denied-overflow"});
    let event = serde_json::json!({ "serviceEventDetails": details }).to_string();
    for (outcome, expected) in [(None, 1), (Some(OutcomeFilter::Success), 0)] {
        let filter = Filter {
            outcome,
            operations: vec![USE_HSM_KEY.to_owned()],
            ..Filter::default()
        };
        let mut gaps = HsmGaps::new(&filter, UnixMillis(0)..=UnixMillis(9));
        gaps.add(&event);
        assert_eq!(gaps.into_reasons_and_notes().0.len(), expected);
    }
}
