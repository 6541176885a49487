use super::*;

fn at(seconds: u64) -> Instant {
    Instant(Duration::from_secs(seconds))
}

#[test]
fn a_lasting_condition_is_logged_once_then_hourly_and_at_its_end() {
    let (mut journal, sealed) = (Journal::default(), [Condition::Sealed.found("why", "")]);
    let ended = Entry::Ended(Condition::Sealed, "why".to_owned());
    for (seconds, findings, expected) in [
        (0, &sealed[..], None),
        (1, &[], None),
        (10, &sealed, None),
        (11, &sealed, Some(Entry::Appeared(&sealed[0]))),
        (3609, &sealed, None),
        (3610, &sealed, Some(Entry::Continues(&sealed[0], 1))),
        (3611, &sealed, None),
        (3612, &[], Some(ended)),
        (3613, &[], None),
    ] {
        let entries = journal.update(findings, at(seconds));
        assert_eq!(entries, Vec::from_iter(expected), "at {seconds} s");
    }
}

#[test]
fn many_occurrences_take_few_lines_and_none_ends_by_being_displaced() {
    let finding = |number: usize| Condition::KeyMaterialExpiring.found(number.to_string(), "");
    let mut findings: Vec<_> = (0..1000).map(finding).collect();
    let mut journal = Journal::default();
    journal.update(&findings, at(0));
    assert_eq!(journal.update(&findings, at(1)).len(), LISTED_MAX);
    findings.reverse();
    for seconds in [2, 3, 3600] {
        assert_eq!(journal.update(&findings, at(seconds)), []);
    }
    let reminder = Entry::Continues(&findings[0], 1000);
    assert_eq!(journal.update(&findings, at(86_400)), [reminder]);
    assert_eq!(journal.update(&[], at(86_401)).len(), LISTED_MAX);
}
