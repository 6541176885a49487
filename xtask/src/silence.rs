//! Detects a test runner that hangs. Runners report each finished test, so a limit on silence stops
//! a hanging test and never a slow run that makes progress.

use std::cell::Cell;
use std::io::{self, Read};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::limit::end;

/// How long a campaign may stay silent beyond its own duration.
pub(crate) const RUST_TEST_MAX: Duration = Duration::from_secs(10 * 60);

thread_local! {
    static LIMIT: Cell<Duration> = const { Cell::new(Duration::MAX) };
}

/// Runs `work`, and kills any command whose output it keeps that prints nothing for `limit`.
pub(crate) fn at_most<T>(limit: Duration, work: impl FnOnce() -> T) -> T {
    let outer = LIMIT.replace(limit);
    let result = work();
    LIMIT.set(outer);
    result
}

/// Watches the output of one process.
pub(crate) struct Silence {
    progress: Sender<()>,
    watch: JoinHandle<Option<Duration>>,
}

impl Silence {
    /// Starts to watch `process`, with the limit that applies to this thread.
    pub(crate) fn watch(process: u32) -> Self {
        let (limit, (progress, reports)) = (LIMIT.get(), channel());
        let watch = thread::spawn(move || {
            loop {
                match reports.recv_timeout(limit) {
                    Ok(()) => {}
                    Err(RecvTimeoutError::Disconnected) => return None,
                    Err(RecvTimeoutError::Timeout) => break,
                }
            }
            end(process);
            Some(limit)
        });
        Self { progress, watch }
    }

    /// Wraps an output stream of the process, so that each read counts as progress.
    pub(crate) fn observe<R: Read>(&self, stream: R) -> Observed<R> {
        let progress = self.progress.clone();
        Observed { stream, progress }
    }

    /// Waits until all observed streams are dropped, and returns the limit if it was exceeded.
    pub(crate) fn exceeded(self) -> Option<Duration> {
        drop(self.progress);
        self.watch.join().unwrap_or_default()
    }
}

/// An output stream that reports progress.
pub(crate) struct Observed<R> {
    stream: R,
    progress: Sender<()>,
}

impl<R: Read> Read for Observed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.stream.read(buffer);
        let _already_exceeded = self.progress.send(());
        read
    }
}
