//! Work that keeps one processor busy, several pieces at a time.

use std::sync::{Mutex, PoisonError};
use std::thread;

use crate::Outcome;

/// How many pieces run beside each other: the machines that run this have two processors at least.
const LANES: usize = 2;

/// Does `work` for all `items`, and returns what came of each, as they ended. They begin in their order. `work` is also given the
/// number of its lane, below [`LANES`], which no other piece has meanwhile.
pub(crate) fn run_beside_each_other<T: Send, R: Send>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(usize, T) -> R + Sync,
) -> Outcome<Vec<R>> {
    run_in_lanes(LANES, items, work)
}

/// As [`run_beside_each_other`], with `count` lanes.
pub(crate) fn run_in_lanes<T: Send, R: Send>(
    count: usize,
    items: impl IntoIterator<Item = T>,
    work: impl Fn(usize, T) -> R + Sync,
) -> Outcome<Vec<R>> {
    let left = Mutex::new(items.into_iter().collect::<Vec<_>>().into_iter());
    let next = || left.lock().unwrap_or_else(PoisonError::into_inner).next();
    let run_some = |lane| {
        let mut done = Vec::new();
        while let Some(item) = next() {
            done.push(work(lane, item));
        }
        done
    };
    thread::scope(|scope| {
        let lanes: Vec<_> = (0..count)
            .map(|lane| scope.spawn(move || run_some(lane)))
            .collect();
        let mut all = Vec::new();
        for lane in lanes {
            all.extend(lane.join().map_err(|_| "a lane ended by a panic")?);
        }
        Ok(all)
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::{LANES, run_beside_each_other};

    #[test]
    fn pieces_run_beside_each_other_and_none_is_lost() {
        // Nobody passes alone.
        let together = Barrier::new(LANES);
        let mut done = run_beside_each_other(0..LANES * 3, |lane, piece| {
            together.wait();
            assert!(lane < LANES);
            piece
        })
        .unwrap();
        done.sort_unstable();
        assert_eq!(done, (0..LANES * 3).collect::<Vec<_>>());
    }
}
