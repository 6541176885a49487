//! `strongroom hsm`: from a fresh process to lanes that serve, in the order of `docs/design/jail.md`, whatever its role is.
//! Nothing secret may exist before the last step.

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
use strongroom_hsm_api::frame::{CHANNELS_MAX, MESSAGE_LENGTH_MAX};
use strongroom_hsm_api::launch::SecretMemory;
use strongroom_hsm_api::status::Protection;

use crate::arena::{self, Arena, Heap, Scratch, Source, kernel_page_bytes};
use crate::channels::Channels;
use crate::core::{Core, Setup, WorkingMemory};
use crate::jail::{self, Contacts, Protections};
use crate::random::{self, DrawnTogether};
use crate::serve::{Ended, Server};
use crate::threads::{self, park_forever, thread_arena_bytes, wipe_registers};

pub use failure::StartError;

/// What the arena holds besides lanes and keys: the crypto library's state, frames that wait for the
/// slow worker, spare RSA key pairs, control blocks.
const ARENA_BASE_BYTES: usize = 3 << 20;
/// The part of [`ARENA_BASE_BYTES`] that an unsealed, idle process uses.
const IDLE_BYTES: usize = 768 << 10;
/// How much those who work long give way to lanes, of 19. More would spare an Encrypt beside them some waiting, but it
/// holds against every process of the machine: beside threads that always have something to do they get a tenth of a
/// processor, and who signs must not starve.
const NICENESS: i32 = 10;
/// One for each socket that there can be.
const LANES_MAX: usize = CHANNELS_MAX;
/// Cached keys take at most this fraction of the memory limit, which all processes share.
const KEY_CACHE_LIMIT_DIVISOR: usize = 32;

/// What a key process is for. Everything else of it is the same for all.
pub trait Role: Send + Sync + Sized + 'static {
    /// Whom it talks with.
    const CONTACTS: Contacts;
    /// How many lanes it cannot do without.
    const LANES_MIN: usize;
    /// How much ordinary memory it may use, for what is no secret; 0 for none.
    const ORDINARY_BYTES: usize;
    /// How much its pool gives way to lanes, and to every other process of the machine, of 19; nothing if it does not.
    const POOL_NICENESS: Option<i32>;
    /// Its sockets, ready for use.
    type Sockets: Send + 'static;

    /// Does with its sockets what the jail forbids later.
    ///
    /// # Errors
    /// When it was not given what it needs; the process ends then.
    fn prepare(sockets: Vec<BorrowedFd<'static>>) -> io::Result<Self::Sockets>;

    /// Begins, in the jail. Everything that it allocates comes from `heap`.
    fn begin(sockets: Self::Sockets, setup: Setup, heap: &'static Heap) -> Self;

    /// Runs a lane until there is nobody left to serve. `before_waiting` runs whenever it is about to wait.
    fn run_lane(&self, lane: usize, before_waiting: fn()) -> Ended;

    /// Runs a thread of the pool, for what takes milliseconds.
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
        Self::new(Core::new(setup), sockets)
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

/// Enters the arena and the jail, runs the self-tests and plays its role until a socket ends, which ends
/// the process. Sockets that there are no lanes for are closed before the first command is answered.
/// Returns only when it cannot start. Must be called with a single thread.
pub fn run<R: Role>(start: Start) -> Result<Infallible, StartError> {
    let Start {
        heap,
        mut channels,
        secret_memory,
    } = start;
    jail::forbid_dumping().map_err(StartError::Jail)?;
    let key_cache_bytes_max = strongroom_base::memory::limit() / KEY_CACHE_LIMIT_DIVISOR;
    let smallest = Crew::smallest(kernel_page_bytes(), R::LANES_MIN);
    let least = smallest.arena_bytes();
    arena::raise_lock_limit();
    let (mut arena, scratch) = memory::take(&Source::Secretmem, secret_memory, least)?;
    let budget_bytes = arena.budget_bytes(least);
    let crew = smallest.grown_within(budget_bytes, channels.count());
    // Each worker of the service has a socket after the first. An HSM has no such sockets.
    let workers = match R::CONTACTS {
        Contacts::Service => channels.count() - 1,
        Contacts::Applications => 0,
    };
    arena.obtain(crew.working_set_bytes());
    let shelter = arena.shelter();
    channels.keep(crew.lanes);
    // The lanes serve them for as long as the process lives.
    let channels: &'static Channels = Box::leak(Box::new(channels));
    if R::ORDINARY_BYTES > 0 {
        let ordinary = Arena::ordinary(R::ORDINARY_BYTES).map_err(StartError::Ordinary)?;
        heap.add_ordinary(ordinary).map_err(StartError::Arena)?;
    }
    heap.enter_arena(arena).map_err(StartError::Arena)?;
    arena::shelter_crypto_library().map_err(|_| StartError::Allocator)?;
    // The library's first draw asks the kernel for things that the jail forbids later.
    BackendRandom.fill(&mut [0; 32]);
    // Nor may a clock find out later where it is read.
    SystemClock.now();
    let confined =
        jail::confine(&channels.all(), shelter, R::CONTACTS).map_err(StartError::Jail)?;
    let sockets = R::prepare(channels.all()).map_err(StartError::Sockets)?;

    // A quarter stays free: what the crypto library allocates does not fill its pages.
    let key_cache_bytes = key_cache_bytes_max.min((budget_bytes - crew.arena_bytes()) / 4 * 3);
    let stage = Arc::new(Stage::<R>::default());
    let run_slow = |role: &R| role.run_slow(leave_nothing);
    spawn_behind(heap, "slow", &stage, || give_way(NICENESS), run_slow)?;
    for number in 0..crew.pooled {
        let name = format!("pool{}", number + 1);
        let settle = move || {
            if let Some(niceness) = R::POOL_NICENESS {
                give_way(niceness);
            }
            // The kernel lets two threads of low priority share a processor while another is idle.
            affinity::pin(number, crew.pooled);
        };
        let run_pooled = |role: &R| role.run_pooled(leave_nothing);
        spawn_behind(heap, &name, &stage, settle, run_pooled)?;
    }
    let begin = move |protections: Protections| {
        let granted = memory::Granted {
            arena: shelter,
            budget_bytes,
            scratch: scratch.shelter(),
        };
        let setup = Setup {
            random: Arc::new(DrawnTogether),
            clock: Arc::new(SystemClock),
            working_memory: Box::new(scratch),
            key_cache_bytes,
            protections: Box::new(move || described(granted.protections(heap).into(), protections)),
            self_tests_passed: passed_self_tests(),
        };
        R::begin(sockets, setup, heap)
    };
    let mut begin = Some(begin);
    for lane in 0..crew.lanes {
        let (stage, begin) = (Arc::clone(&stage), begin.take());
        let settle = move || {
            // It shares the processor of its worker, so that neither has to wake another one.
            if let Some(worker) = lane.checked_sub(1) {
                affinity::pin(worker, workers);
            }
        };
        let serve = move || {
            // The first lane, and not the slow worker, which gives way: everybody waits for it.
            if let Some(begin) = begin {
                let protections = stage.jailed.wait();
                stage.role.get_or_init(|| begin(*protections));
            }
            end(stage.role.wait().run_lane(lane, leave_nothing))
        };
        spawn_settled(heap, &format!("lane{}", lane + 1), settle, serve)?;
    }
    let protections = confined.seal_off().map_err(StartError::Jail)?;
    // Set once, by this thread alone.
    let _ = stage.jailed.set(protections);
    park_forever()
}

/// What a thread does before it waits.
fn leave_nothing() {
    random::forget();
    wipe_registers();
}

/// How many threads there are of each kind, beside the slow worker.
struct Crew {
    lanes: usize,
    pooled: usize,
    /// What the stack of each takes of the arena.
    stack_bytes: usize,
}

impl Crew {
    /// `lanes`, and one of each other kind, where the kernel's pages have `page_bytes`.
    fn smallest(page_bytes: usize, lanes: usize) -> Self {
        Self {
            lanes,
            pooled: 1,
            stack_bytes: thread_arena_bytes(page_bytes),
        }
    }

    /// A lane for each socket and a thread of the pool for each processor, no fewer lanes than those, as far as the arena
    /// has room: half of it is for keys, but for one of each.
    fn grown_within(mut self, arena_bytes: usize, sockets: usize) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let room = arena_bytes.saturating_sub(self.arena_bytes());
        // A quarter of the half.
        let more_pooled = (processors - 1).min(room / 8 / self.stack_bytes);
        let beside_keys = room / 2 - more_pooled * self.stack_bytes;
        let wanted = processors.max(sockets).min(LANES_MAX);
        let more_lanes = wanted.saturating_sub(self.lanes);
        self.pooled += more_pooled;
        self.lanes += more_lanes.min(beside_keys / self.lane_bytes());
        self
    }

    /// What a lane takes of the arena: its stack, and a buffer for each direction.
    fn lane_bytes(&self) -> usize {
        self.stack_bytes + 2 * MESSAGE_LENGTH_MAX
    }

    /// The memory of an unsealed, idle process: stacks, buffers, and root and domain keys.
    fn working_set_bytes(&self) -> usize {
        self.arena_bytes() - ARENA_BASE_BYTES + IDLE_BYTES
    }

    /// What the arena holds besides keys.
    fn arena_bytes(&self) -> usize {
        // And the slow worker.
        let stacks = (self.pooled + 1) * self.stack_bytes;
        ARENA_BASE_BYTES + self.lanes * self.lane_bytes() + stacks
    }
}

/// What the threads wait for: the jail, then whoever plays the role.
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

/// Starts a thread beside the lanes; it does `settle` before the jail shuts, and `run` in it.
fn spawn_behind<R: Role>(
    heap: &'static Heap,
    name: &str,
    stage: &Arc<Stage<R>>,
    settle: impl FnOnce() + Send + 'static,
    run: fn(&R) -> Ended,
) -> Result<(), StartError> {
    let stage = Arc::clone(stage);
    spawn_settled(heap, name, settle, move || end(run(stage.role.wait())))
}

/// Starts a thread that does `settle` and then `work`, and returns between the two.
fn spawn_settled(
    heap: &'static Heap,
    name: &str,
    settle: impl FnOnce() + Send + 'static,
    work: impl FnOnce() + Send + 'static,
) -> Result<(), StartError> {
    let calmed = Arc::new(Barrier::new(2));
    let is_calm = Arc::clone(&calmed);
    let work = move || {
        settle();
        is_calm.wait();
        work();
    };
    threads::spawn(heap, name, work).map_err(StartError::Thread)?;
    // The jail forbids what it does first.
    calmed.wait();
    Ok(())
}

/// Lowers the priority of this thread: on Linux a priority is one of a thread.
fn give_way(niceness: i32) {
    // Where it is refused, the thread competes with the lanes, and nothing else is lost.
    let _lowered = setpriority_process(None, niceness);
}

fn passed_self_tests() -> Option<u32> {
    self_test::run().ok()?;
    u32::try_from(self_test::Check::ALL.len()).ok()
}

/// Completes the `current` memory protections with those that were established at start.
fn described(mut current: Vec<Protection>, at_start: Protections) -> Vec<Protection> {
    for (name, held) in at_start.describe() {
        if !current.iter().any(|protection| protection.name == name) {
            let name = name.to_owned();
            current.push(Protection { name, held });
        }
    }
    current
}

/// Nobody is left to serve; memory goes with the process.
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
