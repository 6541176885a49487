//! A real backup folder behind a link that can fail or be slow.

use std::fmt;
use std::io::{self, ErrorKind, Read};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use strongroom_backup::NotMade;
use strongroom_backup::schedule::{FolderTarget, Journals, Name, Series, Source, Target};
use tempfile::SpooledTempFile;
use tokio::runtime::Handle;

/// The time that a slow link takes for each journal file.
const SLOW_READ_TIME: Duration = Duration::from_secs(20);

/// The state of the target, as all servers see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetState {
    /// It works.
    Working,
    /// Every request fails.
    Down,
    /// It can only be read.
    Full,
    /// It stores journal files, but reports a failure.
    LosesReplies,
    /// Reading a journal file takes long.
    Slow,
    /// After this many requests, one fails, and then it works.
    FailsAfter(usize),
}

pub(super) struct SimTarget {
    pub(super) folder: FolderTarget,
    pub(super) state: Arc<Mutex<TargetState>>,
    /// Lets any other running server answer a question.
    pub(super) answer: Box<dyn Fn() + Send + Sync>,
    /// The runtime whose clock a slow read advances.
    pub(super) runtime: Handle,
}

impl SimTarget {
    fn state(&self) -> TargetState {
        *self.state.lock().unwrap()
    }

    fn readable(&self) -> io::Result<&FolderTarget> {
        let mut state = self.state.lock().unwrap();
        let (next, fails) = match *state {
            TargetState::FailsAfter(0) => (TargetState::Working, true),
            TargetState::FailsAfter(count) => (TargetState::FailsAfter(count - 1), false),
            other => (other, other == TargetState::Down),
        };
        *state = next;
        match fails {
            true => Err(ErrorKind::HostUnreachable.into()),
            false => Ok(&self.folder),
        }
    }

    fn writable(&self) -> io::Result<&FolderTarget> {
        match self.state() {
            TargetState::Full => Err(ErrorKind::StorageFull.into()),
            _ => self.readable(),
        }
    }

    fn take_time(&self) {
        let (sender, passed) = mpsc::channel::<()>();
        self.runtime.spawn(async move {
            tokio::time::pause();
            tokio::time::advance(SLOW_READ_TIME).await;
            tokio::time::resume();
            drop(sender);
        });
        let _disconnected = passed.recv();
    }
}

impl Target for SimTarget {
    fn list(&self, series: &Series) -> io::Result<Vec<Name>> {
        self.readable()?.list(series)
    }

    fn store(&self, name: &Name, source: &Source) -> Result<(), NotMade> {
        self.writable().map_err(NotMade::Write)?.store(name, source)
    }

    fn open(&self, name: &Name) -> io::Result<Box<dyn Read>> {
        self.readable()?.open(name)
    }

    fn remove(&self, name: &Name) -> io::Result<()> {
        self.readable()?.remove(name)
    }

    /// No crash interrupts a backup here, so there is nothing to remove.
    fn sweep(&self, _: &Series) {}

    fn answer_time(&self) -> Duration {
        Duration::ZERO
    }

    fn journals(&self) -> &dyn Journals {
        self
    }

    fn remedy(&self, error: &io::Error) -> &'static str {
        self.folder.remedy(error)
    }
}

impl Journals for SimTarget {
    fn names(&self, start: &str) -> io::Result<Vec<String>> {
        self.readable()?.names(start)
    }

    fn prepare(&self, journal: &str) -> io::Result<()> {
        self.readable()?.prepare(journal)
    }

    fn numbers(&self, journal: &str, first: u64) -> io::Result<Vec<u64>> {
        self.readable()?.numbers(journal, first)
    }

    fn create(&self, journal: &str, number: u64, content: SpooledTempFile) -> io::Result<()> {
        self.writable()?.create(journal, number, content)?;
        if journal.starts_with("questions-") {
            (self.answer)();
        }
        match self.state() {
            TargetState::LosesReplies => Err(ErrorKind::ConnectionReset.into()),
            _ => Ok(()),
        }
    }

    fn read(&self, journal: &str, number: u64) -> io::Result<Option<Box<dyn Read>>> {
        let file = self.readable()?.read(journal, number)?;
        if file.is_some() && self.state() == TargetState::Slow {
            self.take_time();
        }
        Ok(file)
    }

    fn delete(&self, journal: &str, number: u64) -> io::Result<()> {
        self.readable()?.delete(journal, number)
    }
}

impl fmt::Display for SimTarget {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.folder.fmt(out)
    }
}
