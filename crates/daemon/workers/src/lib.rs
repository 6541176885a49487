//! The threads that serve connections, each with a runtime of its own: a request stays on one thread from its first
//! byte to its last, and what requests of one turn ask of others leaves in one message.

pub mod budget;
pub mod cleartext;
pub mod connections;
pub mod pool;
pub mod socket_client;
mod tasks;

use std::cell::Cell;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread::JoinHandle;

use tokio::runtime::{Builder, Handle};
use tokio::sync::watch;

pub use tasks::{spawn, spawn_blocking};

/// The future of a large entry point, such as a server's accept loop.
///
/// The compiler generates an `async fn`, and every future that it awaits, again in each crate that
/// polls it. An `#[inline(never)]` function that returns this type is compiled once, in its own
/// crate and at that crate's optimization level.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

thread_local! {
    static NUMBER: Cell<usize> = const { Cell::new(0) };
}

/// The number of the worker whose thread this is, from 1; 0 on every other thread.
pub fn number() -> usize {
    NUMBER.get()
}

/// Returns the number of processors at the first call. A pinned thread would count only its own.
pub fn processors() -> usize {
    static COUNT: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
    *COUNT
}

/// Who serves connections. Without any, the runtime of whoever has something to do does it.
#[derive(Clone, Default)]
pub struct Workers(Arc<[Worker]>);

struct Worker {
    runtime: Handle,
    busy: Arc<AtomicUsize>,
}

/// A thread with a runtime. Dropping it ends what it does.
pub struct Thread {
    runtime: Handle,
    stop: watch::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

/// The threads of workers. Dropping them ends what they do.
pub struct Threads {
    workers: Workers,
    threads: Vec<Thread>,
}

/// Something that a worker does, counted while it lives.
struct Task(Arc<AtomicUsize>);

impl Thread {
    /// Starts a thread called `name`, which does `begin` first.
    ///
    /// # Errors
    /// When the thread or its runtime cannot be made.
    pub fn start(name: String, begin: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let (stop, mut stopped) = watch::channel(());
        let mut runtime = Builder::new_current_thread();
        // Its threads for blocking work would inherit the processor of a pinned thread.
        #[cfg(target_os = "linux")]
        runtime.on_thread_start(strongroom_base::affinity::unpin);
        let runtime = runtime.enable_all().build()?;
        let handle = runtime.handle().clone();
        let thread = std::thread::Builder::new().name(name).spawn(move || {
            begin();
            // Nothing is ever said but the end.
            let _ = runtime.block_on(stopped.changed());
        })?;
        Ok(Self {
            runtime: handle,
            stop,
            thread: Some(thread),
        })
    }

    /// Its runtime.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }

    fn tell_to_end(&self) {
        let _ = self.stop.send(());
    }
}

impl Drop for Thread {
    fn drop(&mut self) {
        self.tell_to_end();
        if let Some(thread) = self.thread.take() {
            // Whoever goes on must not meet what it still does.
            let _ = thread.join();
        }
    }
}

impl Threads {
    /// Starts `count` workers. The thread of each does `begin` first.
    ///
    /// # Errors
    /// When a thread or its runtime cannot be made.
    pub fn start(count: usize, begin: impl Fn() + Clone + Send + 'static) -> io::Result<Self> {
        let threads = (1..=count).map(|number| {
            let begin = begin.clone();
            Thread::start(format!("worker{number}"), move || {
                NUMBER.set(number);
                begin();
            })
        });
        let threads: Vec<Thread> = threads.collect::<io::Result<_>>()?;
        let worker = |thread: &Thread| Worker {
            runtime: thread.runtime.clone(),
            busy: Arc::default(),
        };
        Ok(Self {
            workers: Workers(threads.iter().map(worker).collect()),
            threads,
        })
    }

    /// The workers on them.
    pub fn workers(&self) -> Workers {
        self.workers.clone()
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // All of them, before the first is waited for.
        self.threads.iter().for_each(Thread::tell_to_end);
    }
}

impl Workers {
    /// Their runtimes, in the order of their numbers.
    pub fn runtimes(&self) -> impl Iterator<Item = &Handle> {
        self.0.iter().map(|worker| &worker.runtime)
    }

    /// Has the worker with the least to do run `work` to its end.
    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        let work: BoxFuture<'static, ()> = Box::pin(work);
        let idlest = (self.0.iter()).min_by_key(|worker| worker.busy.load(Ordering::Relaxed));
        match idlest {
            Some(worker) => worker.spawn(work),
            None => drop(tokio::spawn(work)),
        }
    }
}

impl Worker {
    fn spawn(&self, work: BoxFuture<'static, ()>) {
        let task = Task::begin(&self.busy);
        self.runtime.spawn(async move {
            work.await;
            drop(task);
        });
    }
}

impl Task {
    fn begin(busy: &Arc<AtomicUsize>) -> Self {
        busy.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(busy))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// One of something for each worker, and one for all other threads: nobody waits for another processor's.
pub struct PerWorker<T>(Box<[T]>);

impl<T> PerWorker<T> {
    /// Makes them all.
    pub fn new(make: impl FnMut() -> T) -> Self {
        let all = std::iter::repeat_with(make).take(processors().saturating_add(1));
        Self(all.collect())
    }

    /// That of this thread. Where there are more workers than processors, some share theirs.
    pub fn here(&self) -> &T {
        let place = number() % self.0.len().max(1);
        match self.0.get(place) {
            Some(here) => here,
            None => std::process::abort(),
        }
    }
}

#[cfg(test)]
mod tests;
