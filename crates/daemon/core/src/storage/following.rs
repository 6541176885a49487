//! The state that the calls of a serving standby share with the reader of its journal
//! (docs/design/journal.md).
//!
//! The reader applies each new *file* of the main site's journal to the standby's store. A file can
//! also hold *intents*: commits of new key material that the main site copies to the journal before
//! it makes them, and that may still fail.

mod age;

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use strongroom_base::Clock;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::overlay::{Layer, Rows};

pub use age::Age;

/// How long a call waits for a read of the journal.
const READ_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a call waits while a file is applied, or while a promotion writes the store's anchor.
const CHANGE_WAIT_MAX: Duration = Duration::from_secs(10);
/// The shortest gap between heartbeats that counts as a *pause*. A process that was stopped or
/// suspended for this long may have missed revocations.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The rows that the intents of the last file write. `None` is a deletion.
pub type IntentRows = Rows;

/// The settings of a standby that serves.
#[derive(Clone, Debug)]
pub struct ServingOptions {
    /// The name of this standby at the main site.
    pub name: String,
    /// The address of the main site, to which clients must send changes.
    pub main_site: String,
    /// How long it serves without a new journal file.
    pub max_age: Duration,
    /// The name of another journal that the operator allows the standby to switch to. Without this
    /// setting, it switches only to a journal that began with the promotion of a standby.
    pub follow: Option<String>,
}

/// The state of a store that is updated from journal files while it serves reads.
pub struct Following {
    /// Its settings.
    pub options: ServingOptions,
    /// Notified when a call waits for a read of the journal.
    pub wake: Notify,
    clock: Arc<dyn Clock>,
    /// The age of the last file, or `None` while the standby must not serve at all.
    age: ArcSwapOption<Age>,
    intents: ArcSwap<IntentRows>,
    /// The number of [`Change`]s that have ended.
    generation: AtomicU64,
    progress: watch::Sender<Progress>,
    /// When the process was last known to run, in milliseconds of the monotonic clock.
    running: AtomicU64,
    /// The number of the first journal read after a pause, or 0 if calls need not wait for one.
    awaited_read: AtomicU64,
    /// Whether the first read after a pause has found more files than it could apply while calls
    /// waited.
    has_backlog: AtomicBool,
}

#[derive(Default)]
struct Progress {
    reads_begun: u64,
    reads_ended: u64,
    /// Whether reads of the journal are failing or late, so that calls should not wait for one.
    is_unread: bool,
    changes_under_way: usize,
}

/// A guard that is held from before the store changes until the caches are invalidated.
pub struct Change<'f>(&'f Following);

impl Following {
    /// Returns the state of a standby that does not serve yet.
    pub fn new(options: ServingOptions, clock: Arc<dyn Clock>) -> Self {
        Self {
            options,
            wake: Notify::new(),
            running: AtomicU64::new(millis(&*clock)),
            awaited_read: AtomicU64::new(0),
            has_backlog: AtomicBool::new(false),
            clock,
            age: ArcSwapOption::empty(),
            intents: ArcSwap::default(),
            generation: AtomicU64::new(0),
            progress: watch::Sender::default(),
        }
    }

    /// Lets the standby serve until `age` exceeds [`ServingOptions::max_age`]. `None` stops it from
    /// serving.
    pub fn serve_with(&self, age: Option<Age>) {
        self.age.store(age.map(Arc::new));
    }

    /// Returns whether the standby's data may be older than `max_age`, or it has a backlog of files
    /// to apply.
    pub fn is_stale(&self) -> bool {
        let is_old = |age: &Age| age.read(&*self.clock) > self.options.max_age;
        self.has_backlog() || self.age.load().as_deref().is_none_or(is_old)
    }

    /// Returns whether the standby is still applying the files that were written while its process
    /// was paused.
    pub fn has_backlog(&self) -> bool {
        self.has_backlog.load(Ordering::SeqCst)
    }

    /// Records a heartbeat, by which pauses are detected. Call it several times a second.
    pub fn note_running(&self) {
        if self.has_paused() {
            let next = self.progress.borrow().reads_begun + 1;
            self.awaited_read.fetch_max(next, Ordering::SeqCst);
        }
        self.running.store(millis(&*self.clock), Ordering::SeqCst);
    }

    /// Waits briefly for a read of the journal if the process was stopped or suspended, so that the
    /// calls that have queued meanwhile are not answered from outdated records. If the read is
    /// still applying files when the wait ends, the standby is stale until a read ends.
    pub async fn wait_after_pause(&self) {
        if self.has_paused() {
            self.note_running();
        }
        let number = self.awaited_read.load(Ordering::SeqCst);
        if number == 0 {
            return;
        }
        self.wake.notify_one();
        let (mut progress, seen) = (self.progress.subscribe(), self.generation());
        let is_over =
            |it: &Progress| it.reads_ended >= number || (it.is_unread && it.reads_begun >= number);
        drop(timeout(READ_WAIT_MAX, progress.wait_for(is_over)).await);
        self.settle().await;
        // The closure runs under the lock of `progress`, so that the read cannot end between the
        // check and the setting of `has_backlog`.
        self.progress.send_if_modified(|progress| {
            if progress.reads_ended < number && self.generation() != seen {
                self.has_backlog.store(true, Ordering::SeqCst);
            }
            false
        });
        let _paused_again =
            (self.awaited_read).compare_exchange(number, 0, Ordering::SeqCst, Ordering::SeqCst);
    }

    fn has_paused(&self) -> bool {
        let running = self.running.load(Ordering::SeqCst);
        Duration::from_millis(millis(&*self.clock).saturating_sub(running)) >= PAUSE_MIN
    }

    /// Replaces the rows that its [`Layer`] adds. Call it during a [`Change`].
    pub fn set_intents(&self, rows: IntentRows) {
        self.intents.store(Arc::new(rows));
    }

    /// Runs `read`, which reads the row `key`, and also returns whether the row came from an
    /// intent. Repeats `read` if the intents were replaced meanwhile.
    pub(super) fn read_row<T>(&self, key: &[u8], mut read: impl FnMut() -> T) -> (T, bool) {
        loop {
            let intents = self.intents.load_full();
            let row = read();
            if Arc::ptr_eq(&intents, &self.intents.load()) {
                return (row, intents.contains_key(key));
            }
        }
    }

    /// Returns a number that grows when a [`Change`] ends.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::SeqCst)
    }

    /// Begins a change of the store. A call that fails during the change waits until the change has
    /// ended, and then runs again.
    pub fn begin_change(&self) -> Change<'_> {
        self.progress
            .send_modify(|progress| progress.changes_under_way += 1);
        Change(self)
    }

    /// Waits briefly for the end of the change that is under way.
    pub(super) async fn settle(&self) {
        let (mut progress, seen) = (self.progress.subscribe(), self.generation());
        let ended = progress.wait_for(|it| it.changes_under_way == 0 || self.generation() != seen);
        drop(timeout(CHANGE_WAIT_MAX, ended).await);
    }

    /// Counts a read of the journal that begins now, and returns its number.
    pub fn begin_read(&self) -> u64 {
        let mut number = 0;
        self.progress.send_if_modified(|progress| {
            progress.reads_begun += 1;
            number = progress.reads_begun;
            false
        });
        number
    }

    /// Releases the calls that have waited for the successful read `number`.
    pub fn end_read(&self, number: u64) {
        self.progress.send_modify(|progress| {
            progress.reads_ended = progress.reads_ended.max(number);
            progress.is_unread = false;
            self.has_backlog.store(false, Ordering::SeqCst);
        });
    }

    /// Releases all waiting calls. No call waits again until a read has succeeded.
    pub fn stop_waiting(&self) {
        self.progress
            .send_if_modified(|progress| !std::mem::replace(&mut progress.is_unread, true));
    }

    /// Returns whether the last read of the journal succeeded in time.
    pub fn is_read(&self) -> bool {
        !self.progress.borrow().is_unread
    }

    /// Waits briefly for a read of the journal that begins after this call, and returns whether the
    /// store has changed since the generation `seen`. All waiting calls share one read.
    pub async fn catch_up(&self, seen: u64) -> bool {
        let mut progress = self.progress.subscribe();
        let begun = progress.borrow().reads_begun;
        if self.is_read() {
            self.wake.notify_one();
            let read = progress.wait_for(|it| it.reads_ended > begun || it.is_unread);
            let is_late = timeout(READ_WAIT_MAX, read).await.is_err();
            if is_late {
                self.stop_waiting();
            }
        }
        self.settle().await;
        self.generation() != seen
    }
}

/// The main site acknowledges a new key once its intent is copied, and may be lost before the next
/// file contains the committed rows. The standby must have the key even then. The intents are not
/// written to its store, because the hash of the store's rows must keep matching the root hash in
/// the last journal file that it has applied.
impl Layer for Following {
    fn rows(&self) -> impl Deref<Target = Rows> {
        self.intents.load_full()
    }
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        self.0.generation.fetch_add(1, Ordering::SeqCst);
        self.0
            .progress
            .send_modify(|progress| progress.changes_under_way -= 1);
    }
}

fn millis(clock: &dyn Clock) -> u64 {
    u64::try_from(clock.monotonic().0.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
