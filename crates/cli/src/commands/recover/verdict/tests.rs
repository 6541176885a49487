use super::*;

const MINUTE: Duration = Duration::from_mins(1);
const DAY: Duration = Duration::from_hours(24);

#[test]
fn every_doubt_fails_a_check_except_the_age_of_a_copy_and_an_accepted_lack_of_a_journal() {
    let live = |accepts_no_journal| {
        Some(LiveTarget {
            interval: DAY,
            accepts_no_journal,
        })
    };
    let (copy, strict, accepting) = (None, live(false), live(true));
    // The last two columns count the faults and the limits.
    let cases = [
        (strict, None, Some(MINUTE), 0, 0),
        (strict, None, Some(DAY), 1, 0),
        (strict, None, None, 0, 0),
        (accepting, None, Some(DAY), 1, 0),
        (copy, None, Some(MINUTE), 0, 0),
        (copy, None, Some(90 * DAY), 0, 1),
        (copy, Some(Doubt::NotLive), Some(90 * DAY), 1, 1),
        (copy, Some(Doubt::Promoted), Some(MINUTE), 1, 0),
        (accepting, Some(Doubt::Unconfirmed), None, 1, 0),
        (copy, Some(Doubt::NoJournal), Some(90 * DAY), 0, 1),
        (strict, Some(Doubt::NoJournal), Some(MINUTE), 1, 0),
        (accepting, Some(Doubt::NoJournal), Some(DAY), 0, 1),
        (accepting, Some(Doubt::NoJournal), Some(2 * DAY), 1, 1),
    ];
    for (row, (live, doubt, age, faults, limits)) in cases.into_iter().enumerate() {
        for uncopied in [None, Some("a key".to_owned())] {
            // A copy never has the latest changes of the running server.
            let expected = match (&uncopied, live) {
                (None, _) => (faults, limits),
                (Some(_), Some(_)) => (faults + 1, limits),
                (Some(_), None) => (faults, limits + 1),
            };
            let verdict = Subject { live, uncopied }.judge(doubt.as_slice(), age, Duration::ZERO);
            let found = (verdict.faults.len(), verdict.limits.len());
            assert_eq!(found, expected, "row {row}");
            let passes = verdict.check(&mut Findings::new(true, 0)).is_ok();
            assert_eq!(passes, expected.0 == 0, "row {row}");
        }
    }
}

#[test]
fn a_live_journal_that_ends_in_the_future_fails_a_check() {
    for (lead, faults) in [(MINUTE, 0), (DAY, 1)] {
        let live = Some(LiveTarget {
            interval: DAY,
            accepts_no_journal: false,
        });
        let uncopied = None;
        let verdict = Subject { live, uncopied }.judge(&[], Some(Duration::ZERO), lead);
        assert_eq!(verdict.faults.len(), faults);
    }
}
