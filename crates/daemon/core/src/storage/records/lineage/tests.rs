use strongroom_base::hex;

use super::*;
use crate::storage::records::Record;

fn closed_at(progress: Progress) -> JournalRecord {
    let mut record = JournalRecord::default();
    record.open(1, None);
    record.close(progress);
    record
}

#[test]
fn a_store_has_a_point_only_if_its_span_reaches_it() {
    let (server, cluster) = (Progress::of_server, Progress::of_cluster);
    let with_intents = |progress| Progress {
        file: 4,
        ..progress
    };
    for (end, span, progress, expected) in [
        (server(5), 1, server(5), true),
        (server(5), 1, server(6), false),
        (server(5), 2, server(1), false),
        (server(5), 1, with_intents(server(5)), false),
        (server(6), 1, with_intents(server(5)), true),
        (cluster(5), 1, with_intents(cluster(5)), false),
        (cluster(6), 1, with_intents(cluster(5)), true),
        (
            Progress {
                sequence: 99,
                ..cluster(5)
            },
            1,
            cluster(6),
            false,
        ),
    ] {
        let point = Point { span, progress };
        assert_eq!(closed_at(end).has(point), expected, "{end:?} {point:?}");
    }
}

#[test]
fn an_earlier_program_may_have_changed_a_store_after_its_last_span() {
    let journal = closed_at(Progress::of_server(9));
    for (end, is_behind) in [(None, true), (Some(5), false)] {
        let mut store = JournalRecord {
            writers: vec![(1, end)],
            ..JournalRecord::default()
        };
        store.close(Progress::of_server(7));
        assert_eq!(journal.has(store.last_point().unwrap()), is_behind);
    }
}

#[test]
fn the_span_of_the_last_file_outlasts_the_limit() {
    let mut record = closed_at(Progress::of_cluster(1));
    for span in 2..=SPANS_MAX as u64 + 1 {
        record.open(span, Some(1));
        record.close(Progress::of_cluster(span));
    }
    assert!(record.end_of(1).is_some() && record.end_of(2).is_none());
    assert_eq!(record.ends.unwrap().len(), SPANS_MAX);
}

#[test]
fn the_stored_form_is_stable() {
    let mut record = closed_at(Progress::of_cluster(3));
    record.settle(&[Settled {
        history: [9; 8],
        change: record.last_point(),
    }]);
    record.first_file = Some(7);
    assert_eq!(
        hex::encode(&record.to_bytes()),
        "018781820100f6f6f681820183030000818248090909090909090982018303000007"
    );
}

#[test]
fn the_stored_form_of_a_branch_is_stable() {
    let mut record = JournalRecord::default();
    record.begin_branch([0; 8], [9; 8]);
    assert_eq!(
        hex::encode(&record.to_bytes()),
        "018980f6f6f6f68181480000000000000000f6f6834809090909090909098188000000000000000000"
    );
}
