//! The thread that writes to `index.db`, with group commit: queued changes share one transaction
//! and one sync. No change is acknowledged before it is durable.

use std::io;
use std::io::Write as _;
use std::sync::{Mutex, PoisonError};
use std::thread::JoinHandle;

use rusqlite::{Connection, Error, ErrorCode};
use tokio::sync::{mpsc, oneshot};

use super::content;
use super::files::NewFile;
use super::removal::Waker;
use crate::store::StoreError;

/// The capacity of the queue. Senders wait while it is full.
const QUEUE_CHANGES_MAX: usize = 1024;
/// Maximum number of changes per transaction.
const BATCH_CHANGES_MAX: usize = 256;

/// Applies a change, given `None` if no transaction could be started. Returns the callback for the
/// outcome of the transaction.
type Change = Box<dyn FnOnce(Option<&Connection>) -> Notify + Send>;
type Notify = Box<dyn FnOnce(Commit) + Send>;

/// The outcome of a transaction.
#[derive(Clone, Copy)]
enum Commit {
    Durable,
    /// It was rolled back because the disk is full.
    Full,
    Failed,
}

/// A handle to the writer thread.
pub(super) struct Writer {
    queue: Mutex<Option<mpsc::Sender<Change>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Writer {
    /// Starts the thread. It wakes `released` whenever there are unreferenced contents.
    pub(super) fn start(connection: Connection, released: Waker) -> io::Result<Self> {
        let (queue, changes) = mpsc::channel(QUEUE_CHANGES_MAX);
        let run = move || run(&connection, changes, &released);
        let thread = std::thread::Builder::new().name("objects-writer".to_owned());
        Ok(Self {
            queue: Mutex::new(Some(queue)),
            thread: Mutex::new(Some(thread.spawn(run)?)),
        })
    }

    /// Applies `change` atomically. `file` is persisted only if the change commits.
    pub(super) async fn change<T: Send + 'static>(
        &self,
        file: NewFile,
        change: impl FnOnce(&Connection) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let (change, receiver) = prepare(file, change);
        let queue = self.queue().ok_or_else(closed)?;
        queue.send(change).await.map_err(|_| closed())?;
        receiver.await.unwrap_or_else(|_| Err(closed()))
    }

    /// The blocking variant of [`Writer::change`].
    pub(super) fn change_blocking<T: Send + 'static>(
        &self,
        change: impl FnOnce(&Connection) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let (change, receiver) = prepare(NewFile::none(), change);
        let queue = self.queue().ok_or_else(closed)?;
        queue.blocking_send(change).map_err(|_| closed())?;
        receiver.blocking_recv().unwrap_or_else(|_| Err(closed()))
    }

    fn queue(&self) -> Option<mpsc::Sender<Change>> {
        let queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        queue.clone()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let queue = self.queue.get_mut().unwrap_or_else(PoisonError::into_inner);
        *queue = None;
        let thread = self
            .thread
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(thread) = thread.take() {
            // The thread drains its queue first. If it panicked, its callers have already received
            // errors.
            let _ = thread.join();
        }
    }
}

fn closed() -> StoreError {
    StoreError::Failed("the writer of index.db has stopped".to_owned())
}

fn prepare<T: Send + 'static>(
    file: NewFile,
    change: impl FnOnce(&Connection) -> Result<T, StoreError> + Send + 'static,
) -> (Change, oneshot::Receiver<Result<T, StoreError>>) {
    let (sender, receiver) = oneshot::channel();
    let change: Change = Box::new(move |database| {
        let outcome = match database {
            Some(database) => in_savepoint(database, change),
            None => Err(StoreError::Failed("cannot start a transaction".to_owned())),
        };
        Box::new(move |commit_result| {
            let outcome = match commit_result {
                Commit::Durable => outcome,
                Commit::Full => Err(StoreError::Full),
                Commit::Failed => Err(StoreError::Failed("index.db cannot be written".to_owned())),
            };
            // The file must be kept even if the request was cancelled, because the change is
            // committed.
            match &outcome {
                Ok(_) => file.persist(),
                Err(_) => drop(file),
            }
            let _cancelled = sender.send(outcome);
        })
    });
    (change, receiver)
}

/// Applies a change in a savepoint, so that its failure does not affect the rest of the batch.
fn in_savepoint<T>(
    database: &Connection,
    change: impl FnOnce(&Connection) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    execute(database, "SAVEPOINT change")?;
    let outcome = change(database);
    // If SQLite has rolled back the whole transaction, `commit` fails every change in the batch.
    if !database.is_autocommit() {
        if outcome.is_err() {
            execute(database, "ROLLBACK TO change")?;
        }
        execute(database, "RELEASE change")?;
    }
    outcome
}

fn execute(database: &Connection, statement: &str) -> rusqlite::Result<()> {
    database.prepare_cached(statement)?.execute([]).map(drop)
}

fn run(database: &Connection, mut changes: mpsc::Receiver<Change>, released: &Waker) {
    while let Some(first) = changes.blocking_recv() {
        if let Err(error) = execute(database, "BEGIN IMMEDIATE") {
            first(None)(failed_commit(&error));
            continue;
        }
        let mut notifiers = vec![first(Some(database))];
        while notifiers.len() < BATCH_CHANGES_MAX && !database.is_autocommit() {
            match changes.try_recv() {
                Ok(change) => notifiers.push(change(Some(database))),
                Err(_) => break,
            }
        }
        let commit_result = commit(database);
        notifiers
            .into_iter()
            .for_each(|notify| notify(commit_result));
        // If the query fails, the remover runs into the same error and logs it.
        if content::has_unused(database).unwrap_or(true) {
            released.wake();
        }
    }
}

fn commit(database: &Connection) -> Commit {
    if database.is_autocommit() {
        // SQLite has rolled back the transaction, which it does when the disk is full.
        return Commit::Full;
    }
    match execute(database, "COMMIT") {
        Ok(()) => Commit::Durable,
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::DiskFull) => {
            // ROLLBACK fails only if SQLite has already rolled back.
            let _ = execute(database, "ROLLBACK");
            Commit::Full
        }
        Err(error) => fatal(&error),
    }
}

fn failed_commit(error: &Error) -> Commit {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => Commit::Full,
        _ => Commit::Failed,
    }
}

/// Aborts the process. After a failed commit the state on disk is unknown, and only SQLite's
/// recovery at the next start can determine it.
fn fatal(error: &Error) -> ! {
    let _ = writeln!(
        io::stderr(),
        "strongroom: fatal: index.db could not be written: {error}"
    );
    std::process::abort()
}
