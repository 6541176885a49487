use std::collections::BTreeSet;

use super::{DRAWN_BYTES, RandomBuffer, SystemRandom};
use crate::env::Random;

#[test]
fn what_is_drawn_for_ids_is_given_out_once() {
    let draw = || {
        let mut ids = BTreeSet::new();
        for _ in 0..3 * DRAWN_BYTES / 16 {
            let mut id = [0; 16];
            SystemRandom.fill_id(&mut id);
            ids.insert(id);
        }
        ids
    };
    let other = std::thread::spawn(draw);
    let mut ids = draw();
    ids.extend(other.join().unwrap());
    assert_eq!(ids.len(), 6 * DRAWN_BYTES / 16);
}

#[test]
fn what_was_given_out_is_kept_nowhere() {
    let mut drawn = RandomBuffer::<DRAWN_BYTES>::empty();
    for length in [16, 7, DRAWN_BYTES - 16, DRAWN_BYTES, DRAWN_BYTES + 1, 1] {
        let mut given = vec![0; length];
        drawn.fill(&mut given);
        assert!(
            given.iter().any(|byte| *byte != 0) || length == 1,
            "{length}"
        );
        let spent = &drawn.bytes[drawn.left..];
        assert!(spent.iter().all(|byte| *byte == 0), "{length}");
    }
    assert!(drawn.left > 0);
    drawn.forget();
    assert_eq!((drawn.left, drawn.bytes), (0, [0; DRAWN_BYTES]));
}
