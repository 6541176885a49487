//! The threads beside a simulated runtime: its blocking pool, and the thread that syncs the audit log.
//!
//! They run only while the runtime waits for them, so their speed cannot change the order of its tasks.

use std::pin::pin;
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use strongroom_core::audit::log::AuditLog;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::unconstrained;

/// A thread that has not reached its gate by then has ended or is stuck.
const ARRIVAL_TIME_MAX: Duration = Duration::from_secs(120);

/// Occupies the only blocking thread of a runtime. That also keeps its paused clock from advancing
/// to the next timer.
pub(super) struct BlockingPool {
    runtime: Handle,
    release: Mutex<mpsc::Sender<()>>,
}

/// Holds the audit log's thread at its [`Gate`], until it is dropped.
pub(super) struct AuditThread {
    log: Arc<AuditLog>,
    gate: Arc<Gate>,
}

/// A point at which one thread can be stopped.
#[derive(Default)]
pub(super) struct Gate {
    state: Mutex<GateState>,
    changed: Condvar,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum GateState {
    #[default]
    Open,
    Closed,
    Reached,
}

struct Unpark(Thread);

/// Returns a single-threaded runtime with a paused clock. Drop its pool first.
pub(super) fn runtime() -> (Runtime, BlockingPool) {
    let runtime = Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .max_blocking_threads(1)
        .build()
        .expect("a runtime");
    let pool = BlockingPool {
        runtime: runtime.handle().clone(),
        release: Mutex::new(mpsc::channel().0),
    };
    pool.run();
    (runtime, pool)
}

impl BlockingPool {
    /// Runs the queued tasks to their end, and occupies the thread again.
    pub(super) fn run(&self) {
        let (release, released) = mpsc::channel();
        let (start, started) = mpsc::channel();
        self.runtime.spawn_blocking(move || {
            start.send(()).expect("the caller waits");
            let _disconnected = released.recv();
        });
        *self.release.lock().expect("the pool") = release;
        started.recv().expect("the blocking thread");
    }
}

impl AuditThread {
    /// Stops the thread of `log`, whose clock must make it pass `gate`.
    pub(super) fn hold(log: Arc<AuditLog>, gate: Arc<Gate>) -> Self {
        let held = Self { log, gate };
        held.stop();
        held
    }

    /// Syncs every appended record, and stops the thread again.
    pub(super) fn run(&self) {
        // The simulator has no signing keys, and the refusal would need the waiting runtime.
        self.log.clear_signer();
        let waker = Waker::from(Arc::new(Unpark(thread::current())));
        let mut context = Context::from_waker(&waker);
        let mut settling = pin!(unconstrained(self.log.settle()));
        loop {
            if let Poll::Ready(settled) = settling.as_mut().poll(&mut context) {
                settled.expect("the audit log");
                return self.stop();
            }
            self.gate.set(GateState::Open);
            thread::park();
        }
    }

    fn stop(&self) {
        self.gate.set(GateState::Closed);
        // A sleeping thread reaches the gate only after a message.
        let _pending = pin!(self.log.settle()).poll(&mut Context::from_waker(Waker::noop()));
        self.gate.wait_until_reached();
    }
}

impl Drop for AuditThread {
    fn drop(&mut self) {
        self.gate.set(GateState::Open);
    }
}

impl Gate {
    /// Waits until the gate is open.
    pub(super) fn pass(&self) {
        let mut state = self.state.lock().expect("the gate");
        while *state != GateState::Open {
            *state = GateState::Reached;
            self.changed.notify_all();
            state = self.changed.wait(state).expect("the gate");
        }
    }

    fn set(&self, state: GateState) {
        *self.state.lock().expect("the gate") = state;
        self.changed.notify_all();
    }

    fn wait_until_reached(&self) {
        let state = self.state.lock().expect("the gate");
        let is_absent = |state: &mut GateState| *state != GateState::Reached;
        let waited = self
            .changed
            .wait_timeout_while(state, ARRIVAL_TIME_MAX, is_absent);
        let timeout = waited.expect("the gate").1;
        assert!(!timeout.timed_out(), "the thread has not reached its gate");
    }
}

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}
