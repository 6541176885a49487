//! Seeds, seeded randomness, and a clock that only tests move.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use strongroom_base::{Clock, Instant, Random, UnixMillis};
use strongroom_crypto::digest::sha256;

/// The value of `STRONGROOM_SIM_<name>`.
#[allow(clippy::disallowed_methods, reason = "xtask sets the size of a run")]
pub(crate) fn setting(name: &str, default: u64) -> u64 {
    std::env::var(format!("STRONGROOM_SIM_{name}")).map_or(default, |text| text.parse().unwrap())
}

/// Runs `round` with consecutive seeds, and names the seed that fails.
pub(crate) fn for_each_seed(mut round: impl FnMut(u64)) {
    let first = setting("SEED", 1);
    for seed in first..first + setting("HISTORIES", 12) {
        let outcome = catch_unwind(AssertUnwindSafe(|| round(seed)));
        assert!(
            outcome.is_ok(),
            "repeat with `cargo xtask sim hsm {seed} --histories 1`"
        );
    }
}

/// A reproducible stream of random bytes.
pub(crate) struct Seeded {
    seed: u64,
    counter: AtomicU64,
}

impl Seeded {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            seed,
            counter: AtomicU64::new(0),
        }
    }

    pub(crate) fn below(&self, limit: usize) -> usize {
        let mut bytes = [0; 4];
        self.fill(&mut bytes);
        usize::try_from(u32::from_be_bytes(bytes)).unwrap() % limit
    }

    pub(crate) fn pick<T: Copy>(&self, all: &[T]) -> T {
        all[self.below(all.len())]
    }
}

impl Random for Seeded {
    fn fill(&self, out: &mut [u8]) {
        for chunk in out.chunks_mut(32) {
            let counter = self.counter.fetch_add(1, Ordering::Relaxed);
            let block = sha256(&[&self.seed.to_be_bytes(), &counter.to_be_bytes()]);
            chunk.copy_from_slice(&block[..chunk.len()]);
        }
    }
}

#[derive(Default)]
pub(crate) struct ManualClock(AtomicU64);

impl ManualClock {
    pub(crate) fn advance(&self, seconds: u64) {
        self.0.fetch_add(seconds, Ordering::Relaxed);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> UnixMillis {
        UnixMillis(1_800_000_000_000).plus(self.monotonic().0)
    }

    fn monotonic(&self) -> Instant {
        Instant(Duration::from_secs(self.0.load(Ordering::Relaxed)))
    }
}
