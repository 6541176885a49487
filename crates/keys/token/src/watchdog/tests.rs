use super::{Call, Calls};

/// Returns the first tick that finds a hang among calls with these kinds and budgets.
fn check(running: &[(bool, u32)]) -> Option<u32> {
    let mut calls = Calls::default();
    for &(is_generation, ticks_left) in running {
        calls.running.push(Call {
            thread: std::thread::current().id(),
            id: 0,
            is_generation,
            ticks_left,
        });
    }
    (1..100).find(|_| calls.tick())
}

#[test]
fn calls_that_wait_for_a_key_generation_do_not_hang() {
    assert_eq!(check(&[]), None);
    assert_eq!(check(&[(false, 9), (false, 2)]), Some(3));
    assert_eq!(check(&[(false, 2), (true, 60)]), Some(61));
}
