use strongroom_aws::s3::admission::{Bucket, Versioning};

use super::*;

const START: Instant = Instant(Duration::ZERO);

fn renew(moves: &mut Moves<()>, now: Instant, id: &str, credentials: &str) -> String {
    let task = MoveTask {
        id: id.to_owned(),
        bucket: Bucket {
            name: "orders".to_owned(),
            id: "1".to_owned(),
            account: "111122223333".to_owned(),
            region: "us-east-1".to_owned(),
            partition: "aws".to_owned(),
            versioning: Versioning::Enabled,
            requires_binding: true,
        },
        source: "old".to_owned(),
        destination: "new".to_owned(),
    };
    moves
        .renew(now, task, (credentials.to_owned(), ()))
        .unwrap()
}

#[test]
fn a_move_lasts_only_while_its_caller_asks_for_it() {
    let mut moves = Moves::default();
    renew(&mut moves, START, "a", "alice");
    renew(&mut moves, START, "b", "bob");
    assert_eq!(renew(&mut moves, Instant(LEASE / 2), "c", "alice"), "a");
    let tasks = moves.assign(Instant(LEASE), "first", |_| true);
    assert_eq!(Vec::from_iter(tasks.iter().map(|it| &*it.id)), ["a"]);
    assert!(moves.find(Instant(LEASE), "b").is_none());
    assert!(moves.find(Instant(LEASE * 2), "a").is_none());
}

#[test]
fn a_move_passes_to_another_gateway_only_if_its_own_has_stopped() {
    let mut moves = Moves::default();
    renew(&mut moves, START, "a", "alice");
    assert_eq!(moves.assign(START, "first", |_| true).len(), 1);
    assert_eq!(moves.assign(START, "second", |_| true).len(), 0);
    assert_eq!(moves.assign(START, "second", |_| false).len(), 1);
    assert_eq!(moves.assign(START, "first", |_| true).len(), 0);
}

#[test]
fn one_account_cannot_occupy_a_gateway() {
    let mut moves = Moves::default();
    for id in ["a", "b", "c", "d"] {
        renew(&mut moves, START, id, id);
    }
    let tasks = moves.assign(START, "first", |_| true);
    assert_eq!(tasks.len(), ACCOUNT_RUNNING_MAX);
}

#[test]
fn the_moved_versions_are_reported_before_a_failure() {
    let mut moves = Moves::default();
    renew(&mut moves, START, "a", "alice");
    let end = MoveEnd {
        failed: 1,
        ..MoveEnd::default()
    };
    moves.report("a", 2, None);
    moves.report("a", 3, Some(end.clone()));
    assert!(moves.find(START, "a").is_none());
    assert_eq!(moves.collect("a"), (5, None));
    assert_eq!(moves.collect("a"), (0, Some(end)));
    assert_eq!(renew(&mut moves, START, "b", "alice"), "b");
}
