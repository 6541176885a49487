use std::collections::BTreeSet;

use super::{Board, Condition, next_expiry};

const MANUAL: &str = include_str!("../../../../docs/operations/monitoring.md");

/// Returns the names in one column of the manual's table of conditions.
fn documented(column: usize) -> BTreeSet<&'static str> {
    let rows = MANUAL.lines();
    let rows = rows.skip_while(|line| !line.starts_with("| Subject | Critical | Warning |"));
    let rows = rows.take_while(|line| line.starts_with('|'));
    let cells = rows.filter_map(|row| row.split('|').nth(column));
    cells
        .flat_map(|cell| cell.split('`').skip(1).step_by(2))
        .collect()
}

#[test]
fn the_manual_lists_every_condition_under_its_severity() {
    for (column, severity) in [(2, "critical"), (3, "warning")] {
        let all = Condition::ALL.iter();
        let conditions = all.filter(|condition| condition.severity().name() == severity);
        let names: BTreeSet<_> = conditions.map(|condition| condition.name()).collect();
        assert_eq!(documented(column), names, "{severity}");
    }
}

#[test]
fn names_are_unique() {
    let names: BTreeSet<_> = Condition::ALL.iter().map(|it| it.name()).collect();
    assert_eq!(names.len(), Condition::ALL.len());
}

#[test]
fn only_failures_in_a_row_are_reported() {
    let (board, failure) = (Board::default(), Condition::JobFailing.found("", ""));
    for (has_failed, reported) in [
        (true, 0),
        (true, 0),
        (false, 0),
        (true, 0),
        (true, 0),
        (true, 1),
        (true, 1),
        (false, 0),
    ] {
        board.record_attempt("job", has_failed.then(|| failure.clone()));
        assert_eq!(board.findings().len(), reported);
        assert_eq!(board.has_findings("job"), reported > 0);
    }
}

#[test]
fn an_expired_certificate_counts_only_if_no_other_is_valid() {
    for (expiries, expected) in [
        (&[][..], None),
        (&[30, 20], Some(20)),
        (&[5, 20], Some(20)),
        (&[10, 20], Some(10)),
        (&[5, 7], Some(7)),
    ] {
        assert_eq!(next_expiry(expiries, 10), expected, "{expiries:?}");
    }
}
