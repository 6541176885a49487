//! Starts `strongroom hsm` in any role: takes a new process through the steps of
//! `docs/design/jail.md`, until its lanes (the threads that serve sockets) are running. No secret
//! may exist before the last step.
//!
//! Besides the lanes, a *pool* of threads runs commands that take milliseconds, and one *slow
//! worker* runs those that take longer.

mod failure;
mod memory;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::io;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, Barrier, OnceLock};

use rustix::process::setpriority_process;
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock, Random, affinity};
use strongroom_crypto::kdf::Argon2Block;
use strongroom_crypto::random::BackendRandom;
use strongroom_crypto::self_test;
use strongroom_key_protocol::frame::{CHANNELS_MAX, MESSAGE_LENGTH_MAX};
use strongroom_key_protocol::launch::SecretMemory;
use strongroom_key_protocol::status::Protection;

use crate::arena::{self, Arena, Heap, Scratch, Source, kernel_page_bytes};
use crate::channels::Channels;
use crate::engine::{KeyEngine, Setup, WorkingMemory};
use crate::jail::{self, Contacts, Protections};
use crate::random::{self, BufferedRandom};
use crate::serve::{Ended, Server};
use crate::threads::{self, park_forever, thread_arena_bytes, wipe_registers};

pub use failure::StartError;

/// The arena memory for everything but lanes and keys: the crypto library's state, frames queued
/// for the slow worker, spare RSA key pairs, and control blocks.
const ARENA_BASE_BYTES: usize = 3 << 20;
/// The part of [`ARENA_BASE_BYTES`] that an unsealed, idle process uses.
const IDLE_BYTES: usize = 768 << 10;
/// The nice value, out of 19, of the threads that run long operations. A higher value would lower
/// the latency of a concurrent Encrypt. But the value also applies against every other process on
/// the machine, and signing must not starve. At this value, these threads get a tenth of a
/// processor beside busy threads.
const NICENESS: i32 = 10;
/// One lane for each possible socket.
const LANES_MAX: usize = CHANNELS_MAX;
/// Cached keys take at most this fraction of the memory limit, which all processes share.
const KEY_CACHE_LIMIT_DIVISOR: usize = 32;

/// The purpose of a key process. All roles share the same startup, arena and sandbox.
pub trait Role: Send + Sync + Sized + 'static {
    /// The peers that the process serves.
    const CONTACTS: Contacts;
    /// The minimum number of lanes.
    const LANES_MIN: usize;
    /// The ordinary memory for data that is not secret, in bytes, or 0 for none.
    const ORDINARY_BYTES: usize;
    /// The nice value of the pool's threads, out of 19, or `None` to keep their priority. It
    /// applies against the lanes and against every other process on the machine.
    const POOL_NICENESS: Option<i32>;
    /// Its sockets, ready for use.
    type Sockets: Send + 'static;

    /// Prepares the sockets, with system calls that the seccomp filter later forbids.
    ///
    /// # Errors
    /// The sockets do not suit the role. The process then ends.
    fn prepare(sockets: Vec<BorrowedFd<'static>>) -> io::Result<Self::Sockets>;

    /// Creates the role's state inside the sandbox. All its allocations come from `heap`.
    fn begin(sockets: Self::Sockets, setup: Setup, heap: &'static Heap) -> Self;

    /// Runs a lane until its peers are gone. `before_waiting` runs before each wait.
    fn run_lane(&self, lane: usize, before_waiting: fn()) -> Ended;

    /// Runs a thread of the pool, which handles commands that take milliseconds.
    fn run_pooled(&self, before_waiting: fn()) -> Ended;

    /// Runs the slow worker.
    fn run_slow(&self, before_waiting: fn()) -> Ended;
}

/// The key process of the KMS.
impl Role for Server<'static> {
    const CONTACTS: Contacts = Contacts::Service;
    const LANES_MIN: usize = 1;
    const ORDINARY_BYTES: usize = 0;
    const POOL_NICENESS: Option<i32> = Some(NICENESS);
    type Sockets = Vec<BorrowedFd<'static>>;

    fn prepare(sockets: Vec<BorrowedFd<'static>>) -> io::Result<Self::Sockets> {
        Ok(sockets)
    }

    fn begin(sockets: Self::Sockets, setup: Setup, _: &'static Heap) -> Self {
        Self::new(KeyEngine::new(setup), sockets)
    }

    fn run_lane(&self, lane: usize, before_waiting: fn()) -> Ended {
        self.run_lane(lane, before_waiting)
    }

    fn run_pooled(&self, before_waiting: fn()) -> Ended {
        self.run_pooled(before_waiting)
    }

    fn run_slow(&self, before_waiting: fn()) -> Ended {
        self.run_slow(before_waiting)
    }
}

/// How a key process is started.
pub struct Start {
    /// Its allocator, which must be the global one.
    pub heap: &'static Heap,
    /// The SOCK_SEQPACKET ends to serve.
    pub channels: Channels,
    /// Whether keys may fall back to locked memory.
    pub secret_memory: SecretMemory,
}

/// Enters the arena and the sandbox, runs the self-tests, and serves as `R` until a socket closes,
/// which ends the process. Sockets without a lane are closed before the first command is answered.
///
/// Call it while the process has one thread. It returns only if the process cannot start.
pub fn run<R: Role>(start: Start) -> Result<Infallible, StartError> {
    let Start {
        heap,
        mut channels,
        secret_memory,
    } = start;
    jail::forbid_dumping().map_err(StartError::Jail)?;
    let key_cache_bytes_max = strongroom_base::memory::limit() / KEY_CACHE_LIMIT_DIVISOR;
    let smallest = ThreadPlan::smallest(kernel_page_bytes(), R::LANES_MIN);
    let least = smallest.arena_bytes();
    arena::raise_lock_limit();
    let (mut arena, scratch) = memory::take(&Source::Secretmem, secret_memory, least)?;
    let budget_bytes = arena.budget_bytes(least);
    let plan = smallest.grown_within(budget_bytes, channels.count());
    // After the first socket, there is one socket for each worker thread of the service. An HSM has
    // no such sockets.
    let workers = match R::CONTACTS {
        Contacts::Service => channels.count() - 1,
        Contacts::Applications => 0,
    };
    arena.obtain(plan.working_set_bytes());
    let protection = arena.protection();
    channels.keep(plan.lanes);
    // The sockets are leaked, because the lanes serve them for as long as the process lives.
    let channels: &'static Channels = Box::leak(Box::new(channels));
    if R::ORDINARY_BYTES > 0 {
        let ordinary = Arena::ordinary(R::ORDINARY_BYTES).map_err(StartError::Ordinary)?;
        heap.add_ordinary(ordinary).map_err(StartError::Arena)?;
    }
    heap.enter_arena(arena).map_err(StartError::Arena)?;
    arena::shelter_crypto_library().map_err(|_| StartError::Allocator)?;
    // Draw random bytes now, because the crypto library's first draw makes system calls that the
    // sandbox forbids.
    BackendRandom.fill(&mut [0; 32]);
    // Likewise, the clock must initialize before the sandbox is entered.
    SystemClock.now();
    let confined =
        jail::confine(&channels.all(), protection, R::CONTACTS).map_err(StartError::Jail)?;
    let sockets = R::prepare(channels.all()).map_err(StartError::Sockets)?;

    // The key cache gets at most three quarters of the remaining arena. A quarter stays free,
    // because the crypto library's allocations do not fill their pages.
    let key_cache_bytes = key_cache_bytes_max.min((budget_bytes - plan.arena_bytes()) / 4 * 3);
    let stage = Arc::new(Stage::<R>::default());
    let run_slow = |role: &R| role.run_slow(wipe_thread_state);
    spawn_worker(heap, "slow", &stage, || give_way(NICENESS), run_slow)?;
    for number in 0..plan.pooled {
        let name = format!("pool{}", number + 1);
        let settle = move || {
            if let Some(niceness) = R::POOL_NICENESS {
                give_way(niceness);
            }
            // Pin each pool thread. Otherwise the kernel lets two threads of low priority share a
            // processor while another processor is idle.
            affinity::pin(number, plan.pooled);
        };
        let run_pooled = |role: &R| role.run_pooled(wipe_thread_state);
        spawn_worker(heap, &name, &stage, settle, run_pooled)?;
    }
    let begin = move |protections: Protections| {
        let granted = memory::Granted {
            arena: protection,
            budget_bytes,
            scratch: scratch.protection(),
        };
        let setup = Setup {
            random: Arc::new(BufferedRandom),
            clock: Arc::new(SystemClock),
            working_memory: Box::new(scratch),
            key_cache_bytes,
            protections: Box::new(move || described(granted.protections(heap).into(), protections)),
            self_tests_passed: passed_self_tests(),
        };
        R::begin(sockets, setup, heap)
    };
    let mut begin = Some(begin);
    for lane in 0..plan.lanes {
        let (stage, begin) = (Arc::clone(&stage), begin.take());
        let settle = move || {
            // A lane is pinned to the processor of the service's worker thread that it serves, so
            // that neither has to wake another processor.
            if let Some(worker) = lane.checked_sub(1) {
                affinity::pin(worker, workers);
            }
        };
        let serve = move || {
            // The first lane creates the role's state. All threads wait for that state, so the
            // low-priority slow worker must not be the one to create it.
            if let Some(begin) = begin {
                let protections = stage.jailed.wait();
                stage.role.get_or_init(|| begin(*protections));
            }
            end(stage.role.wait().run_lane(lane, wipe_thread_state))
        };
        spawn_settled(heap, &format!("lane{}", lane + 1), settle, serve)?;
    }
    let protections = confined.apply_seccomp().map_err(StartError::Jail)?;
    // This cannot fail, because only this thread sets the value, once.
    let _ = stage.jailed.set(protections);
    park_forever()
}

/// Wipes this thread's buffered random bytes and vector registers before it waits.
fn wipe_thread_state() {
    random::forget();
    wipe_registers();
}

/// The number of threads of each kind, in addition to the slow worker.
struct ThreadPlan {
    lanes: usize,
    pooled: usize,
    /// The arena memory for each thread's stack.
    stack_bytes: usize,
}

impl ThreadPlan {
    /// Returns the minimum: `lanes` lanes and one pool thread, for a kernel page size of
    /// `page_bytes`.
    fn smallest(page_bytes: usize, lanes: usize) -> Self {
        Self {
            lanes,
            pooled: 1,
            stack_bytes: thread_arena_bytes(page_bytes),
        }
    }

    /// Adds threads as far as the arena has room: a pool thread per processor, and a lane per
    /// socket or per processor, whichever is more. Half of the arena beyond the minimum is left for
    /// keys.
    fn grown_within(mut self, arena_bytes: usize, sockets: usize) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let room = arena_bytes.saturating_sub(self.arena_bytes());
        // Threads may use half of `room`, and the pool at most a quarter of that half.
        let more_pooled = (processors - 1).min(room / 8 / self.stack_bytes);
        let beside_keys = room / 2 - more_pooled * self.stack_bytes;
        let wanted = processors.max(sockets).min(LANES_MAX);
        let more_lanes = wanted.saturating_sub(self.lanes);
        self.pooled += more_pooled;
        self.lanes += more_lanes.min(beside_keys / self.lane_bytes());
        self
    }

    /// Returns the arena memory of one lane: its stack, and a buffer for each direction.
    fn lane_bytes(&self) -> usize {
        self.stack_bytes + 2 * MESSAGE_LENGTH_MAX
    }

    /// The memory of an unsealed, idle process: stacks, buffers, and root and domain keys.
    fn working_set_bytes(&self) -> usize {
        self.arena_bytes() - ARENA_BASE_BYTES + IDLE_BYTES
    }

    /// Returns the arena memory that is needed for everything but keys.
    fn arena_bytes(&self) -> usize {
        // The additional stack is the slow worker's.
        let stacks = (self.pooled + 1) * self.stack_bytes;
        ARENA_BASE_BYTES + self.lanes * self.lane_bytes() + stacks
    }
}

/// The two startup events that threads wait for: the completed sandbox, then the role's state.
struct Stage<R> {
    jailed: OnceLock<Protections>,
    role: OnceLock<R>,
}

impl<R> Default for Stage<R> {
    fn default() -> Self {
        Self {
            jailed: OnceLock::new(),
            role: OnceLock::new(),
        }
    }
}

/// Starts a thread other than a lane. It calls `settle` before the seccomp filter is applied, and
/// `run` afterwards.
fn spawn_worker<R: Role>(
    heap: &'static Heap,
    name: &str,
    stage: &Arc<Stage<R>>,
    settle: impl FnOnce() + Send + 'static,
    run: fn(&R) -> Ended,
) -> Result<(), StartError> {
    let stage = Arc::clone(stage);
    spawn_settled(heap, name, settle, move || end(run(stage.role.wait())))
}

/// Starts a thread that calls `settle` and then `work`. Returns once `settle` has finished.
fn spawn_settled(
    heap: &'static Heap,
    name: &str,
    settle: impl FnOnce() + Send + 'static,
    work: impl FnOnce() + Send + 'static,
) -> Result<(), StartError> {
    let barrier = Arc::new(Barrier::new(2));
    let thread_barrier = Arc::clone(&barrier);
    let work = move || {
        settle();
        thread_barrier.wait();
        work();
    };
    threads::spawn(heap, name, work).map_err(StartError::Thread)?;
    // `settle` makes system calls that the seccomp filter forbids, so wait for it.
    barrier.wait();
    Ok(())
}

/// Lowers the priority of the calling thread. On Linux, each thread has its own nice value.
fn give_way(niceness: i32) {
    // If this fails, the thread merely competes with the lanes.
    let _lowered = setpriority_process(None, niceness);
}

fn passed_self_tests() -> Option<u32> {
    self_test::run().ok()?;
    u32::try_from(self_test::Check::ALL.len()).ok()
}

/// Returns all protections for a status report: `current`, the memory protections that hold now,
/// followed by the other protections as they were at start.
fn described(mut current: Vec<Protection>, at_start: Protections) -> Vec<Protection> {
    for (name, held) in at_start.describe() {
        if !current.iter().any(|protection| protection.name == name) {
            let name = name.to_owned();
            current.push(Protection { name, held });
        }
    }
    current
}

/// Ends the process when its peers are gone, which also releases its memory.
fn end(Ended: Ended) {
    threads::end_process()
}

impl WorkingMemory for Scratch {
    fn lend(&mut self, kib: u32, work: &mut dyn FnMut(&mut [Argon2Block])) -> bool {
        Self::lend(self, usize::try_from(kib).unwrap_or(usize::MAX), work)
    }

    fn give_back(&mut self) {
        self.release();
    }
}
