use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::*;

const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

fn record() -> BackupRecord {
    BackupRecord {
        number: 1,
        name: "n".into(),
        target: "t".into(),
        node: Some("a".into()),
        system_time: Millis(2),
        domain_time: Millis(3),
        has_damage: None,
        has_journal: None,
    }
}

#[test]
fn record_bytes_do_not_change() {
    let bytes = record().to_bytes();
    assert_eq!(hex::encode(&bytes), "018601616e617461610203");
    assert_eq!(BackupRecord::from_bytes(&bytes), Ok(record()));
}

#[test]
fn a_weekly_backup_is_due_when_either_clock_has_moved_by_a_week() {
    for (case, system_days, domain_days, node, target, is_due) in [
        ("a day early", 6, 6, "a", "t", false),
        ("on time", 7, 7, "a", "t", true),
        ("the server was off", 7, 0, "a", "t", true),
        ("the clock was set back by days", 2, 7, "a", "t", true),
        ("the clock was a year ahead", -365, 0, "a", "t", true),
        ("the clock was a day ahead", -1, 0, "a", "t", false),
        ("domain time was set back", 0, -365, "a", "t", true),
        ("a new target", 0, 0, "a", "u", true),
        ("a new leader with its own folder", 0, 0, "b", "u", false),
    ] {
        let plan = Plan {
            interval: Duration::from_secs(7 * 24 * 60 * 60),
            target: target.to_owned(),
            rounds: mpsc::channel(1).0,
        };
        let now = Clocks {
            system: UnixMillis(2 + system_days * DAY_MILLIS),
            domain: UnixMillis(3 + domain_days * DAY_MILLIS),
        };
        assert_eq!(plan.is_due(&record(), Some(node), now), is_due, "{case}");
    }
}
