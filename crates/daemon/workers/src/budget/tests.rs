use std::iter::from_fn;

use super::{Budget, lock};

#[test]
fn each_owner_leaves_half_of_the_reserve() {
    let budget = Budget::new(512, 128);
    let held = ["a", "b", "c"].map(|id| Vec::from_iter(from_fn(|| budget.take(id, 1).ok())));
    assert_eq!(held.each_ref().map(Vec::len), [512, 64, 32]);
    drop(held);
    let usage = lock(&budget.usage);
    assert_eq!((usage.total, usage.by_owner.len()), (0, 0));
}

#[test]
fn reservations_that_move_to_one_owner_have_one_share() {
    let budget = Budget::new(512, 128);
    let mut held = Vec::new();
    for number in 0..1000 {
        let place = budget.take(number.to_string(), 1).unwrap();
        for _ in 0..2 {
            let moved = place.set("a".to_owned(), 1);
            assert_eq!(moved.is_ok(), number < 512);
        }
        held.push(place);
    }
    assert_eq!(lock(&budget.usage).total, 512);
}

#[test]
fn a_place_is_released_once() {
    let budget = Budget::new(512, 128);
    let [_kept, refused] = ["a", "a"].map(|id| budget.take(id, 1).unwrap());
    refused.release();
    assert_eq!(lock(&budget.usage).total, 1);
    drop(refused);
    assert_eq!(lock(&budget.usage).total, 1);
}
