//! The copies of audit logs in a backup target (docs/design/audit.md). Every method may block.
//!
//! INVARIANT: the name of a piece identifies its content, so a server never overwrites the records of
//! another, even of a clone that writes the same log.

mod download;
mod evicted;
mod former;
mod piece;
mod room;
mod upload;

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak, mpsc};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::{Env, affinity, hex};
use strongroom_core::audit::log::LogPosition;
use strongroom_core::audit::log::content::{SegmentId, SegmentSource};
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::records::Millis;
use strongroom_core::unsealed::Core;
use tokio::sync::Semaphore;

pub use download::Placement;
pub use evicted::Evicted;
pub use upload::{Divergence, Upload};

use crate::detached::detach;
use crate::identity::Provenance;
use crate::making::read_domain;
use crate::schedule::{Files, Target};
use crate::{Backups, Host, disk};
use piece::Piece;
use room::Refusal;

/// Begins the name of an archive.
const PREFIX: &str = "audit-";
/// The folder of the [`LogState`]s.
const STATES: &str = "logs";
const STATE_FORMAT: u8 = 1;
const PURPOSE: &[u8] = b"strongroom audit archive v1\0";
/// The largest file: a segment that has outgrown its limit on a full disk, and its encryption.
const FILE_BYTES_MAX: u64 = 129 << 20;
/// The most files of one log, or logs of one archive, that a listing returns.
const LISTED_MAX: usize = 1_000_000;
/// How long a reader waits for an evicted segment.
const FETCH_TIME_MAX: Duration = Duration::from_secs(15);
/// The most fetches at once, which bounds the threads that wait for a target that hangs.
const FETCHES_MAX: usize = 16;
const SEALED: &str = "the server is sealed; run `strongroom unseal`";

/// The ID of a log.
pub type LogId = [u8; 16];

/// The audit logs of one domain in a target.
#[derive(Clone)]
pub struct AuditArchive {
    target: Arc<dyn Target>,
    cipher: Arc<dyn Cipher>,
    env: Env,
    data: PathBuf,
    /// How many scheduled backups the target holds.
    backups_kept: usize,
    /// `audit-DOMAIN`, with the beginning of the domain's ID.
    name: String,
    fetches: Arc<Semaphore>,
    /// Present while a bucket refuses the filler.
    refused: Arc<Mutex<Option<Refusal>>>,
    /// The evicted segments that were read back since it was last complete.
    verified: Arc<Mutex<BTreeSet<(LogId, Piece)>>>,
    /// The same archive in the former targets that this server can address, the latest first.
    former: Arc<[AuditArchive]>,
}

/// What the writer of a log last said about it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LogState {
    /// The name of its node, or the host name of its standby.
    #[n(0)]
    pub name: Option<String>,
    /// The ID of its standby, while it is the log of one.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub standby: Option<[u8; 16]>,
    /// When it was first copied.
    #[n(2)]
    pub since: Millis,
    /// When it ended at `end`.
    #[n(3)]
    pub time: Millis,
    /// Its first segment that is not pruned.
    #[n(4)]
    pub first: u64,
    /// The end of its durable frames.
    #[n(5)]
    pub end: LogPosition,
    /// The bytes before `end`.
    #[cbor(n(6), with = "minicbor::bytes")]
    pub check: [u8; 8],
    /// The archive lacks no piece of the segments before this one.
    #[n(7)]
    pub copied_segment: u64,
}

/// Encrypts the files of an archive.
trait Cipher: Send + Sync {
    fn seal(&self, purpose: &[u8], content: &[u8]) -> io::Result<Vec<u8>>;

    fn open(&self, purpose: &[u8], sealed: &[u8]) -> io::Result<Option<Vec<u8>>>;
}

/// The keys of a server's store. They are borrowed for each file, so they end with a sealing.
struct StoreCipher(Weak<dyn Host>);

impl StoreCipher {
    fn records(&self) -> io::Result<Arc<Core>> {
        let host = self.0.upgrade();
        let records = host.and_then(|host| host.records().or_else(|| host.reads()));
        records.ok_or_else(|| io::Error::new(ErrorKind::NotConnected, SEALED))
    }
}

impl Cipher for StoreCipher {
    fn seal(&self, purpose: &[u8], content: &[u8]) -> io::Result<Vec<u8>> {
        Ok(self
            .records()?
            .records
            .journal_keys()
            .seal_value(purpose, content))
    }

    fn open(&self, purpose: &[u8], sealed: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self
            .records()?
            .records
            .journal_keys()
            .open_value(purpose, sealed))
    }
}

impl Backups {
    /// Returns the archive in this server's target, if it has a target and a domain. It does not use
    /// the target, but notes a new one in the data folder.
    pub fn audit_archive(&self) -> Option<AuditArchive> {
        let schedule = self.schedule.as_ref()?;
        let [a, b, c, d, ..] = read_domain(&self.site.data).ok()?;
        let archive = AuditArchive {
            target: Arc::clone(&schedule.target),
            cipher: Arc::new(StoreCipher(self.site.host.clone())),
            env: self.site.env.clone(),
            data: self.site.data.clone(),
            backups_kept: schedule.keep,
            name: format!("{PREFIX}{}", hex::encode(&[a, b, c, d])),
            fetches: Arc::new(Semaphore::new(FETCHES_MAX)),
            refused: Arc::default(),
            verified: Arc::default(),
            former: Arc::new([]),
        };
        Some(archive.with_former_targets())
    }

    /// Returns whether the server with these records may write to the archive. One that may be a
    /// copy changes no other system.
    pub fn may_archive_audit_log(&self, core: &Core) -> bool {
        let records = &core.records;
        // Only the journal's writer asks whether the original is running.
        let is_asking = self.journal.is_some() && self.provenance() == Provenance::Rebooted;
        let is_original = !records.is(Restriction::Restored) && !is_asking;
        // Once a moved server has stored a file, it has taken its original's place in the target.
        let may_be_clone = records.is_moved() && self.report().last.is_none();
        self.is_standby()
            || (is_original || records.journals_hold())
                && !records.is(Restriction::Behind)
                && !may_be_clone
    }
}

impl AuditArchive {
    /// Starts `work` on a thread that nothing else waits for, because a target may hang.
    pub fn run<T, F>(&self, work: F) -> impl Future<Output = io::Result<T>> + Send + use<T, F>
    where
        T: Send + 'static,
        F: FnOnce(&Self) -> io::Result<T> + Send + 'static,
    {
        let archive = self.clone();
        let done = detach(move || work(&archive));
        async { done.await? }
    }

    /// Returns the pause between two rounds of copying. A bucket charges for each request.
    pub fn interval(&self) -> Duration {
        Duration::from_secs(if self.target.folder().is_some() {
            2
        } else {
            10
        })
    }

    /// Returns whether it would survive the loss of the data folder's disk.
    pub fn is_on_other_device(&self) -> bool {
        let folder = self.target.folder();
        folder.is_none_or(|folder| !disk::is_shared(folder, &self.data))
    }

    /// Returns its address, for messages.
    pub fn address(&self) -> String {
        format!(
            "{}/{}",
            self.target.to_string().trim_end_matches('/'),
            self.name
        )
    }

    /// Returns what an operator can do about an error of the other methods.
    pub fn remedy(&self, error: &io::Error) -> &'static str {
        match error.kind() {
            ErrorKind::StorageFull => {
                "enlarge the backup target, or limit the log with max_age or max_bytes in [audit]"
            }
            _ => self
                .target
                .remedy(Refusal::original(error).unwrap_or(error)),
        }
    }

    /// Returns the IDs of its logs.
    pub fn logs(&self) -> io::Result<Vec<LogId>> {
        self.list(STATES, hex::decode_lower)
    }

    /// Returns the state of a log, if it has one.
    pub fn state(&self, log: LogId) -> io::Result<Option<LogState>> {
        let bytes = match self.read(&state_path(log)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let state = bytes.strip_prefix(&[STATE_FORMAT]).map(minicbor::decode);
        let unknown = || io::Error::other("a later version has written the state of an audit log");
        state.and_then(Result::ok).map(Some).ok_or_else(unknown)
    }

    /// Removes the segments of a log that precede `first`. With `u64::MAX`, it removes the whole log.
    pub fn prune(&self, log: LogId, first: u64) -> io::Result<()> {
        // The state goes first, so that no server adopts the remains.
        if first == u64::MAX {
            self.remove(&state_path(log))?;
        }
        let pieces = self.pieces(log)?;
        let mut pruned = pieces.iter().take_while(|piece| piece.segment < first);
        pruned.try_for_each(|piece| self.remove(&piece.path(log)))
    }

    /// Returns the copy of a closed segment. It blocks for a limited time, and fails with
    /// [`ErrorKind::InvalidData`] if the copy is damaged.
    pub fn copy_of(&self, segment: SegmentId) -> io::Result<Vec<u8>> {
        self.in_time(move |archive| archive.read(&Piece::of_segment(segment).path(segment.log)))
    }

    /// Replaces a damaged copy with the `stored` form of its segment. It blocks for a limited time.
    pub fn mend(&self, segment: SegmentId, stored: Vec<u8>) -> io::Result<()> {
        self.in_time(move |archive| {
            let path = Piece::of_segment(segment).path(segment.log);
            archive.write(&path, &stored)
        })
    }

    fn in_time<T, F>(&self, work: F) -> io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce(&Self) -> io::Result<T> + Send + 'static,
    {
        let turn = Arc::clone(&self.fetches).try_acquire_owned();
        let turn = turn.map_err(|_| ErrorKind::TimedOut)?;
        let (archive, (sender, receiver)) = (self.clone(), mpsc::sync_channel(1));
        let thread = std::thread::Builder::new().name("backup".into());
        let run = move || {
            let _turn = turn;
            // The caller may have stopped waiting.
            let _ = sender.send(work(&archive));
        };
        affinity::unpinned(|| thread.spawn(run))?;
        receiver
            .recv_timeout(FETCH_TIME_MAX)
            .map_err(|_| ErrorKind::TimedOut)?
    }

    /// As [`Self::state`], but a damaged one counts as absent, because the next upload replaces it.
    fn intact_state(&self, log: LogId) -> io::Result<Option<LogState>> {
        match self.state(log) {
            Err(error) if error.kind() == ErrorKind::InvalidData => Ok(None),
            state => state,
        }
    }

    /// Fails if the target may be an empty mount point.
    fn check_mounted(&self) -> io::Result<()> {
        match self.target.journals().names("")?.is_empty() {
            true => Err(io::Error::other(
                "it has neither a backup nor a journal yet",
            )),
            false => Ok(()),
        }
    }

    fn write_state(&self, log: LogId, state: &LogState) -> io::Result<()> {
        self.write(&state_path(log), &state.to_bytes()?)
    }

    /// Returns the pieces of a log, in the order of their positions.
    fn pieces(&self, log: LogId) -> io::Result<Vec<Piece>> {
        let mut pieces = self.list(&hex::encode(&log), Piece::parse)?;
        pieces.sort_unstable();
        Ok(pieces)
    }

    fn list<T>(&self, folder: &str, parse: fn(&str) -> Option<T>) -> io::Result<Vec<T>> {
        let mut found = Vec::new();
        self.files()?
            .for_each_file(&self.path(folder), &mut |name| {
                found.extend(parse(name));
                match found.len() > LISTED_MAX {
                    true => Err(io::Error::other(format!(
                        "{folder} has more than {LISTED_MAX} files"
                    ))),
                    false => Ok(()),
                }
            })?;
        Ok(found)
    }

    fn read(&self, file: &str) -> io::Result<Vec<u8>> {
        let (path, mut sealed) = (self.path(file), Vec::new());
        let source = self.files()?.open_file(&path)?;
        source.take(FILE_BYTES_MAX).read_to_end(&mut sealed)?;
        let opened = self
            .cipher
            .open(&[PURPOSE, file.as_bytes()].concat(), &sealed)?;
        opened.ok_or_else(|| {
            io::Error::new(
                ErrorKind::InvalidData,
                format!("{path} is damaged or was altered"),
            )
        })
    }

    fn write(&self, file: &str, content: &[u8]) -> io::Result<()> {
        let sealed = self
            .cipher
            .seal(&[PURPOSE, file.as_bytes()].concat(), content)?;
        self.files()?.put_file(&self.path(file), sealed)
    }

    fn remove(&self, file: &str) -> io::Result<()> {
        self.files()?.remove_file(&self.path(file))
    }

    fn files(&self) -> io::Result<&dyn Files> {
        self.target.files().ok_or(ErrorKind::Unsupported.into())
    }

    fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.name)
    }
}

impl SegmentSource for AuditArchive {
    fn fetch(&self, segment: SegmentId) -> Result<Vec<u8>, String> {
        let copy = self.copy_of(segment).or_else(|error| {
            if error.kind() == ErrorKind::InvalidData {
                self.ask_for_read_back();
            }
            let mut copies = self.former.iter().map(|former| former.copy_of(segment));
            match error.kind() {
                ErrorKind::NotFound | ErrorKind::InvalidData => {
                    copies.find_map(Result::ok).ok_or(error)
                }
                _ => Err(error),
            }
        });
        copy.map_err(|error| match error.kind() {
            ErrorKind::NotConnected => SEALED.to_owned(),
            ErrorKind::TimedOut => format!(
                "{} does not answer; check the backup target",
                self.address()
            ),
            ErrorKind::NotFound => format!(
                "{} lacks segment {}; mount the target, or {}",
                self.address(),
                segment.number,
                self.remedy_for_evicted()
            ),
            ErrorKind::InvalidData => {
                format!("it cannot be read: {error}; {}", self.remedy_for_evicted())
            }
            _ => format!("it cannot be read: {error}; {}", self.remedy(&error)),
        })
    }
}

impl LogState {
    fn to_bytes(&self) -> io::Result<Vec<u8>> {
        let fields = minicbor::to_vec(self).map_err(|_| ErrorKind::InvalidData)?;
        Ok([&[STATE_FORMAT], fields.as_slice()].concat())
    }
}

fn state_path(log: LogId) -> String {
    format!("{STATES}/{}", hex::encode(&log))
}

#[cfg(test)]
mod tests;
