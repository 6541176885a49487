//! Ends the process when the module hangs, because a PKCS#11 call cannot be interrupted.
//!
//! It counts its own ticks, so a suspended machine or a stopped process does not look like a hang.

use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{io, process, thread};

use crate::lock;

const TICKS_PER_SECOND: u32 = 2;
/// How many times longer key generation may take. Small devices need minutes for RSA-4096.
const GENERATION_FACTOR: u32 = 30;

pub(crate) struct Watchdog {
    ticks_max: u32,
    calls: Arc<Mutex<Calls>>,
}

#[derive(Default)]
struct Calls {
    last_id: u64,
    running: Vec<Call>,
}

struct Call {
    id: u64,
    thread: thread::ThreadId,
    is_generation: bool,
    ticks_left: u32,
}

impl Watchdog {
    pub(crate) fn start(timeout_seconds: u32) -> io::Result<Self> {
        let calls = Arc::new(Mutex::new(Calls::default()));
        let watched = Arc::clone(&calls);
        thread::Builder::new().spawn(move || {
            while !lock(&watched).tick() {
                thread::park_timeout(Duration::from_secs(1) / TICKS_PER_SECOND);
            }
            tracing::error!(
                "the module hangs, so the program exits to be restarted; if the token is only \
                 slow, raise --timeout"
            );
            // `exit` would run the module's destructors, which may wait for the call that hangs.
            process::abort()
        })?;
        Ok(Self {
            ticks_max: timeout_seconds * TICKS_PER_SECOND,
            calls,
        })
    }

    /// Runs calls into the module.
    pub(crate) fn watch<T>(&self, work: impl FnOnce() -> T) -> T {
        self.run(false, self.ticks_max, work)
    }

    /// Runs a key generation. Other calls do not age meanwhile: many tokens do one thing at a time.
    pub(crate) fn watch_generation<T>(&self, work: impl FnOnce() -> T) -> T {
        self.run(true, self.ticks_max * GENERATION_FACTOR, work)
    }

    /// Gives this thread's work a new period, after the module has answered.
    pub(crate) fn renew(&self) {
        let thread = thread::current().id();
        for call in &mut lock(&self.calls).running {
            if call.thread == thread {
                call.ticks_left = call.ticks_left.max(self.ticks_max);
            }
        }
    }

    fn run<T>(&self, is_generation: bool, ticks_left: u32, work: impl FnOnce() -> T) -> T {
        let mut calls = lock(&self.calls);
        calls.last_id += 1;
        let id = calls.last_id;
        calls.running.push(Call {
            id,
            thread: thread::current().id(),
            is_generation,
            ticks_left,
        });
        drop(calls);
        // A panic leaves the call listed, so the process restarts then too.
        let result = work();
        lock(&self.calls).running.retain(|call| call.id != id);
        result
    }
}

impl Calls {
    /// Returns whether a call has used up its time.
    fn tick(&mut self) -> bool {
        let is_generating = self.running.iter().any(|call| call.is_generation);
        for call in &mut self.running {
            if call.is_generation == is_generating {
                let Some(left) = call.ticks_left.checked_sub(1) else {
                    return true;
                };
                call.ticks_left = left;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests;
