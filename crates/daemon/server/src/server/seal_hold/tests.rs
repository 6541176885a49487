//! The file of the hold, and holds that overlap.

use super::*;

#[test]
fn any_content_of_the_file_is_a_hold() {
    let data = tempfile::tempdir().unwrap();
    for (content, cause) in [
        (b"operator\n".as_slice(), Cause::Operator),
        (b"alarm lid\nrest", Cause::Alarm("lid".to_owned())),
        (b"", Cause::Unknown),
        (b"\xff\0", Cause::Unknown),
        (b"x".repeat(100_000).as_slice(), Cause::Unknown),
    ] {
        fs::write(data.path().join(FILE), content).unwrap();
        assert_eq!(SealHold::load(data.path()).cause().as_deref(), Some(&cause));
    }
}

#[test]
fn unsealing_ends_only_the_hold_that_it_began_under() {
    let data = tempfile::tempdir().unwrap();
    let hold = SealHold::load(data.path());
    let stored = || {
        hold.store().unwrap();
        SealHold::load(data.path()).cause()
    };
    let alarm = |text: &str| Cause::Alarm(text.to_owned());
    for cause in [alarm("first"), alarm("second"), Cause::Operator] {
        let seen = hold.cause();
        hold.begin(cause);
        assert!(!hold.end(&seen));
        assert_eq!(stored().as_deref(), Some(&alarm("first")));
    }
    assert!(hold.end(&hold.cause()));
    assert_eq!(stored(), None);
}

#[test]
fn alarms_stay_in_the_file_until_they_are_audited() {
    let data = tempfile::tempdir().unwrap();
    let alarm = |sensor: &str, time: &str, slot_keys: &str| Alarm {
        sensor: sensor.to_owned(),
        time: time.to_owned(),
        slot_keys: slot_keys.to_owned(),
    };
    let distinct = [
        alarm("lid", "1", "kept"),
        alarm("lid", "2", "destroyed"),
        alarm("rear\ndoor", "3", NOT_DESTROYED),
    ];
    let repeats = [
        alarm("lid", "4", "destroyed"),
        alarm("rear\ndoor", "5", "destroyed"),
    ];
    for alarm in distinct.iter().chain(&repeats) {
        let hold = SealHold::load(data.path());
        hold.begin(Cause::Alarm("lid".to_owned()));
        hold.add_unaudited(alarm.clone());
        hold.store().unwrap();
    }
    for alarm in &distinct {
        let hold = SealHold::load(data.path());
        assert_eq!(hold.first_unaudited().as_ref(), Some(alarm));
        hold.mark_audited(alarm);
        hold.store().unwrap();
    }
    let hold = SealHold::load(data.path());
    assert_eq!(hold.first_unaudited(), None);
    assert!(hold.cause().is_some());
}
