//! Tests how much each account may write as a store with a quota of 100 MiB fills up.

use strongroom_base::hex;

use super::*;
use crate::storage::records::Record;

const MIB: u64 = 1 << 20;
const WRITE_BYTES: u64 = 16 << 10;

fn account(number: u8) -> AccountId {
    format!("{number:012}").parse().unwrap()
}

fn observe(ledger: &mut Ledger, used_bytes: u64) {
    ledger.observe(SharedUsage {
        used_bytes,
        quota_bytes: 100 * MIB,
    });
}

/// Writes until the first refusal, with a measurement after each write. Returns the MiB in use.
fn fill(ledger: &mut Ledger, number: u8, overdraft: Overdraft, now: Instant) -> u64 {
    while let Ok(charge) = ledger.charge(account(number), WRITE_BYTES, overdraft, now) {
        ledger.settle(&charge, true);
        observe(ledger, ledger.measured + WRITE_BYTES);
        assert!(ledger.measured < 100 * MIB);
    }
    ledger.measured / MIB
}

fn filled(now: Instant) -> Ledger {
    let mut ledger = Ledger::default();
    observe(&mut ledger, 0);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Refused, now), 76);
    ledger
}

#[test]
fn each_account_leaves_half_of_the_rest_until_space_is_freed() {
    let now = Instant::now();
    let mut ledger = filled(now);
    assert_eq!(fill(&mut ledger, 2, Overdraft::Refused, now), 78);
    assert_eq!(fill(&mut ledger, 3, Overdraft::Refused, now), 79);
    observe(&mut ledger, 71 * MIB);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Refused, now), 76);
}

#[test]
fn changes_that_end_access_have_bounded_allowances() {
    let now = Instant::now();
    let mut ledger = filled(now);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Policy, now), 77);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Throttled, now), 78);
    let later = now + THROTTLING_PERIOD;
    assert_eq!(fill(&mut ledger, 1, Overdraft::Policy, later), 78);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Throttled, later), 79);
    assert_eq!(
        ledger
            .charge(account(1), 1, Overdraft::Allowed, later)
            .map(drop),
        Ok(())
    );
}

#[test]
fn a_burst_between_two_measurements_leaves_room() {
    let (mut ledger, now) = (Ledger::default(), Instant::now());
    observe(&mut ledger, 60 * MIB);
    let mut write = |number| {
        ledger
            .charge(account(number), WRITE_BYTES, Overdraft::Refused, now)
            .map(drop)
    };
    assert!((0..16 * MIB / WRITE_BYTES).any(|_| write(1) == Err(Cause::SpaceShare)));
    assert_eq!(write(2), Ok(()));
}

#[test]
fn a_new_leader_continues_the_counts() {
    let now = Instant::now();
    let bytes = filled(now).to_record().to_bytes();
    assert_eq!(
        hex::encode(&bytes),
        "018181836c3030303030303030303030311a0040000000"
    );
    let mut ledger = Ledger::from_record(SpaceSharesRecord::from_bytes(&bytes).unwrap());
    observe(&mut ledger, 76 * MIB);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Refused, now), 76);
}

#[test]
fn failed_writes_use_up_nothing() {
    let now = Instant::now();
    for (number, overdraft, end) in [
        (2, Overdraft::Refused, 78),
        (1, Overdraft::Policy, 77),
        (1, Overdraft::Throttled, 77),
    ] {
        let mut ledger = filled(now);
        for _ in 0..100 {
            let charge = ledger.charge(account(number), MIB, overdraft, now).unwrap();
            ledger.settle(&charge, false);
        }
        assert_eq!(fill(&mut ledger, number, overdraft, now), end);
    }
}

#[test]
fn one_large_copy_stops_where_many_small_writes_do() {
    let (mut ledger, now) = (Ledger::default(), Instant::now());
    observe(&mut ledger, 50 * MIB);
    let mut copy = |mib| ledger.charge(account(1), mib * MIB, Overdraft::Refused, now);
    assert_eq!(copy(27).err(), Some(Cause::SpaceShare));
    let charge = copy(26).unwrap();
    observe(&mut ledger, 60 * MIB);
    observe(&mut ledger, 76 * MIB);
    ledger.settle(&charge, true);
    assert_eq!(fill(&mut ledger, 1, Overdraft::Refused, now), 76);
    assert_eq!(fill(&mut ledger, 2, Overdraft::Refused, now), 78);
}
