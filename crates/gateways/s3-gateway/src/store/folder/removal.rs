//! Garbage collection: removes the files of unreferenced contents once no reader has them pinned.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::thread::JoinHandle;

use rusqlite::Connection;

use super::content::Segments;
use super::database::Readers;
use super::files::Files;
use super::writer::Writer;
use crate::store::StoreError;

/// The number of contents that are removed per transaction.
const BATCH_CONTENTS: usize = 64;

/// Wakes the remover thread.
#[derive(Clone)]
pub(super) struct Waker(SyncSender<()>);

/// Returns a waker and the receiver on which the remover waits.
pub(super) fn waker() -> (Waker, Receiver<()>) {
    let (waker, wakeups) = sync_channel(1);
    (Waker(waker), wakeups)
}

impl Waker {
    pub(super) fn wake(&self) {
        // A full channel means that a wake-up is already pending.
        let _ = self.0.try_send(());
    }
}

/// Tracks the contents that are being read.
pub(super) struct Pins {
    /// Held shared from lookup to pin, and exclusively while the remover selects contents.
    gate: RwLock<()>,
    pinned: Mutex<BTreeMap<i64, Pinned>>,
    waker: Waker,
}

#[derive(Default)]
struct Pinned {
    readers: usize,
    /// Whether the remover is waiting for these readers.
    is_unused: bool,
}

impl Pins {
    pub(super) fn new(waker: Waker) -> Self {
        Self {
            gate: RwLock::default(),
            pinned: Mutex::default(),
            waker,
        }
    }

    /// While the guard exists, any content found in the database can still be pinned.
    pub(super) fn gate(&self) -> RwLockReadGuard<'_, ()> {
        self.gate.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether `content` is pinned. If so, its last reader will wake the remover.
    fn is_pinned(&self, content: i64) -> bool {
        let mut pinned = self.pinned();
        let read = pinned.get_mut(&content);
        read.map(|pinned| pinned.is_unused = true).is_some()
    }

    fn pinned(&self) -> MutexGuard<'_, BTreeMap<i64, Pinned>> {
        self.pinned.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Keeps the files of a content from being removed.
pub(super) struct Pin {
    pins: Arc<Pins>,
    content: i64,
}

impl Pin {
    pub(super) fn new(pins: &Arc<Pins>, content: i64) -> Self {
        pins.pinned().entry(content).or_default().readers += 1;
        Self {
            pins: Arc::clone(pins),
            content,
        }
    }

    pub(super) fn content(&self) -> i64 {
        self.content
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        let mut pinned = self.pins.pinned();
        let Some(found) = pinned.get_mut(&self.content) else {
            return;
        };
        found.readers = found.readers.saturating_sub(1);
        if found.readers > 0 {
            return;
        }
        let is_unused = found.is_unused;
        pinned.remove(&self.content);
        drop(pinned);
        if is_unused {
            self.pins.waker.wake();
        }
    }
}

/// The state of the remover thread.
pub(super) struct Removal {
    pub(super) readers: Arc<Readers>,
    pub(super) writer: Arc<Writer>,
    pub(super) files: Arc<Files>,
    pub(super) pins: Arc<Pins>,
}

impl Removal {
    /// Returns the candidates that are not pinned, and that no copy has referenced in the meantime.
    fn unreachable(
        &self,
        candidates: Vec<(i64, Segments)>,
    ) -> Result<Vec<(i64, Segments)>, StoreError> {
        self.readers.read_blocking(|database| {
            let unused = "SELECT 1 FROM contents WHERE number=?1 AND users=0";
            let mut unused = database.prepare_cached(unused)?;
            let _gate = self
                .pins
                .gate
                .write()
                .unwrap_or_else(PoisonError::into_inner);
            let mut unreachable = Vec::new();
            for (content, segments) in candidates {
                if !self.pins.is_pinned(content) && unused.exists([content])? {
                    unreachable.push((content, segments));
                }
            }
            Ok(unreachable)
        })
    }

    fn remove_unused(&self) -> Result<(), StoreError> {
        let mut after = 0;
        loop {
            let unused = self
                .readers
                .read_blocking(|database| unused(database, after))?;
            let Some((last, _)) = unused.last() else {
                return Ok(());
            };
            after = *last;
            let unused = self.unreachable(unused)?;
            // A backup that begins after this check does not contain these contents. Otherwise
            // the first write after the backup wakes the remover again.
            if self.files.are_retained()? {
                return Ok(());
            }
            if unused.is_empty() {
                continue;
            }
            let mut removed = Vec::new();
            for (content, segments) in unused {
                segments
                    .files()
                    .try_for_each(|file| self.files.remove(file))?;
                removed.push(content);
            }
            self.writer.change_blocking(move |database| {
                let mut delete = database.prepare_cached("DELETE FROM contents WHERE number=?1")?;
                for content in &removed {
                    delete.execute([content])?;
                }
                Ok(())
            })?;
        }
    }
}

/// Returns a batch of unreferenced contents with numbers greater than `after`.
fn unused(database: &Connection, after: i64) -> Result<Vec<(i64, Segments)>, StoreError> {
    let unused = "SELECT number, segments FROM contents WHERE users=0 AND number>?1 ORDER BY number LIMIT ?2";
    let mut unused = database.prepare_cached(unused)?;
    let mut rows = unused.query((after, i64::try_from(BATCH_CONTENTS).unwrap_or(1)))?;
    let mut found = Vec::new();
    while let Some(row) = rows.next()? {
        let segments = row.get_ref(1)?.as_blob().map_err(rusqlite::Error::from)?;
        found.push((row.get(0)?, Segments::decode(segments)?));
    }
    Ok(found)
}

/// The remover thread. It stops on drop, and resumes any remaining work at the next start.
pub(super) struct Remover {
    is_stopping: Arc<AtomicBool>,
    waker: Waker,
    thread: Option<JoinHandle<()>>,
}

impl Remover {
    pub(super) fn start(removal: Removal, waker: Waker, wakeups: Receiver<()>) -> io::Result<Self> {
        let is_stopping = Arc::new(AtomicBool::new(false));
        let should_stop = Arc::clone(&is_stopping);
        let run = move || {
            while wakeups.recv().is_ok() && !should_stop.load(Ordering::Acquire) {
                if let Err(error) = removal.remove_unused() {
                    tracing::warn!(
                        %error,
                        "files of deleted objects could not be removed yet"
                    );
                }
            }
        };
        let thread = std::thread::Builder::new().name("objects-remover".to_owned());
        let thread = Some(thread.spawn(run)?);
        waker.wake();
        Ok(Self {
            is_stopping,
            waker,
            thread,
        })
    }
}

impl Drop for Remover {
    fn drop(&mut self) {
        self.is_stopping.store(true, Ordering::Release);
        self.waker.wake();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
