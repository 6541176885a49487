//! Tells slow work from a target that hangs.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The signs of progress of the threads that use one target.
#[derive(Clone, Default)]
pub(crate) struct Pulse {
    beats: Arc<AtomicU64>,
    local_steps: Arc<AtomicU64>,
}

/// A step that does not depend on the target, and so cannot hang on it.
pub(crate) struct LocalStep(Pulse);

struct Watched(Box<dyn Read>, Pulse);

impl Pulse {
    pub(crate) fn beat(&self) {
        self.beats.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn local_step(&self) -> LocalStep {
        self.local_steps.fetch_add(1, Ordering::Relaxed);
        LocalStep(self.clone())
    }

    /// Counts each read of `source` as progress.
    pub(crate) fn watch(&self, source: Box<dyn Read>) -> Box<dyn Read> {
        Box::new(Watched(source, self.clone()))
    }

    /// Returns a number that grows with any progress.
    pub(crate) fn count(&self) -> u64 {
        self.beats
            .fetch_add(self.local_steps.load(Ordering::Relaxed), Ordering::Relaxed);
        self.beats.load(Ordering::Relaxed)
    }
}

impl Drop for LocalStep {
    fn drop(&mut self) {
        self.0.beat();
        self.0.local_steps.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Read for Watched {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).inspect(|_| self.1.beat())
    }
}
