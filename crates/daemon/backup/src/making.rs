//! Makes a backup of a data folder, beside a server that uses it or without one. Nobody waits for it: it reads a snapshot of the
//! store, and files that are only ever replaced or appended to.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strongroom_audit::{LogError, LogReader};
use strongroom_base::history::HistoryId;
use strongroom_base::{Env, Secret, UnixMillis};
use strongroom_core::audit::keys::PUBLIC_KEYS_FOLDER;
use strongroom_core::audit::log::content::{StoredSegment, Unfetched};
use strongroom_core::audit::log::segments;
use strongroom_core::audit::{AUDIT_FOLDER, audit_folder};
use strongroom_core::domain::{DomainError, SEAL_BYTES_MAX, SEAL_FILE};
use strongroom_core::unsealed::deletion_grace;
use strongroom_service_cloudhsm::hsm_hosting::roster;
use strongroom_store::{
    BackupWriter, FILE_BYTES_MAX, Folder, FolderError, Head, Kind, OpenError, Snapshot, StoreError,
    read_file,
};

use super::disk::Disk;
use super::link::{Link, SnapshotRequest};
use super::omitted_log::{self, OmittedLog};
use super::{DEV_KEY_FILE, Part, Summary, domain_of, local_store, segment_name};

/// How often the domain key may be replaced just when a backup begins.
const ATTEMPTS_MAX: usize = 10;
const DEV_KEY_BYTES_MAX: u64 = 64;

/// Whether a backup contains the audit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogChoice {
    /// It does, and a restored server continues that log.
    Included,
    /// It holds only the log's public keys, and a restored server begins a new log.
    Omitted,
}

/// A backup that begins: all that was answered before is in it.
pub struct Backup {
    snapshot: Snapshot,
    local: Result<Option<Snapshot>, OpenError>,
    head: Head,
    link: Option<Link>,
    summary: Summary,
    files: Files,
}

/// The part of a backup that follows the store. Nothing is held up for it.
pub struct Beside {
    writer: BackupWriter,
    summary: Summary,
    files: Files,
}

/// What lies beside the store.
struct Files {
    seal: Vec<u8>,
    dev_key: Option<Secret<Vec<u8>>>,
    hsm_roster: Option<Vec<u8>>,
    deletion_grace: Option<Vec<u8>>,
    public_keys: Vec<(String, PathBuf)>,
    segments: Vec<Segment>,
    disk: Disk,
}

/// A segment of the audit log, up to where it was when the backup began.
struct Segment {
    number: u64,
    path: PathBuf,
    length: u64,
    is_evicted: bool,
    /// Keeps it from being pruned, compressed or evicted.
    _hold: Arc<File>,
}

/// Why there is no backup.
#[derive(Debug, thiserror::Error)]
pub enum NotMade {
    /// The data folder cannot be used.
    Folder(FolderError),
    /// The store cannot be opened.
    Store(OpenError),
    /// Its records cannot be read.
    Records(StoreError),
    /// The store was never used.
    Unused,
    /// There is no `hsm.seal`.
    NoSeal,
    /// `hsm.seal` is of another domain than the store.
    OtherSeal,
    /// The domain key was replaced again and again.
    Changing,
    /// Another copy of the server writes to the target.
    OtherWriter,
    /// A file beside the store cannot be read.
    File(PathBuf, io::Error),
    /// The backup would leave too little room on the disk of the data folder.
    NoRoom,
    /// The backup cannot be written.
    Write(#[source] io::Error),
}

impl fmt::Display for NotMade {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(FolderError::OtherKind { .. }) => out.write_str(
                "this data folder was created by dev, which stores the key with the data; stop the server and copy the folder",
            ),
            Self::Folder(error) => error.fmt(out),
            Self::Store(error) => error.fmt(out),
            Self::Records(StoreError::Damaged) => out.write_str(
                "records in the store are damaged or missing; keep your existing backups",
            ),
            Self::Records(error) => write!(out, "the store cannot be read: {error}"),
            Self::Unused => out.write_str("this server was never unsealed: there is nothing to back up"),
            Self::NoSeal => DomainError::NoSeal.fmt(out),
            Self::OtherSeal => write!(
                out,
                "{SEAL_FILE} belongs to a different domain than the store; restore the matching file"
            ),
            Self::OtherWriter => out.write_str("the store may be behind its journal"),
            Self::Changing => out.write_str("the domain key is being replaced; try again"),
            Self::File(path, error) if Unfetched::of(error).is_some() => {
                write!(out, "{}: {error}, or pass --omit-audit-log", path.display())
            }
            Self::File(path, error) => write!(out, "{}: {error}", path.display()),
            Self::NoRoom => out.write_str(
                "it would leave the server too little space on the data folder's disk",
            ),
            Self::Write(error) => error.fmt(out),
        }
    }
}

impl From<StoreError> for NotMade {
    fn from(error: StoreError) -> Self {
        Self::Records(error)
    }
}

impl Backup {
    /// Begins a backup of the data folder `data`. Until its store is written, the write-ahead log of a server that uses the folder
    /// only grows.
    pub fn begin(data: &Path, env: &Env) -> Result<Self, NotMade> {
        Self::begin_as(data, Kind::Server, env.clock.now(), None)
    }

    /// As [`Self::begin`], for a folder of any kind. The backup states that it was made at `made`.
    pub(super) fn begin_as(
        data: &Path,
        kind: Kind,
        made: UnixMillis,
        journal: Option<(&SnapshotRequest, Option<HistoryId>)>,
    ) -> Result<Self, NotMade> {
        Folder::check(data, kind).map_err(NotMade::Folder)?;
        let (journal, history) = journal.unzip();
        for _ in 0..ATTEMPTS_MAX {
            let seal = read_seal(data)?;
            let (snapshot, link) = match journal.and_then(SnapshotRequest::wait) {
                Some((_, link)) if link.history.map(HistoryId) != history.flatten() => {
                    return Err(NotMade::OtherWriter);
                }
                Some((snapshot, link)) => (snapshot, Some(link)),
                None if journal.is_some_and(SnapshotRequest::is_refused) => {
                    return Err(NotMade::OtherWriter);
                }
                None => (Snapshot::take(data).map_err(NotMade::Store)?, None),
            };
            let local = local_store::snapshot(data);
            // After the store: what has left its outbox by then is in the log.
            let files = Files::find(data, kind, seal)?;
            // INVARIANT: the seal has the domain key of every record. A new key is in the file before a record needs it, and an
            // old one until none does: so it must have been the same before and after.
            if read_seal(data)? == files.seal {
                return Ok(Self {
                    link,
                    local,
                    ..Self::of(snapshot, files, kind, made)?
                });
            }
        }
        Err(NotMade::Changing)
    }

    fn of(snapshot: Snapshot, files: Files, kind: Kind, made: UnixMillis) -> Result<Self, NotMade> {
        let head = Head {
            made,
            program: env!("CARGO_PKG_VERSION").to_owned(),
            store: snapshot.inventory().clone(),
        };
        let summary = Summary::of(&head).ok_or(NotMade::Unused)?;
        if domain_of(&files.seal) != Some(summary.domain) {
            return Err(NotMade::OtherSeal);
        }
        Ok(Self {
            snapshot,
            head,
            link: None,
            local: Ok(None),
            summary: Summary { kind, ..summary },
            files,
        })
    }

    /// Drops the audit log from the backup, if `log` says so.
    #[must_use]
    pub fn with_log(mut self, log: LogChoice) -> Self {
        if log == LogChoice::Omitted {
            let segments = std::mem::take(&mut self.files.segments);
            let newest_first = segments.iter().rev();
            let found = newest_first.map(|segment| (segment.number, segment.path.as_path()));
            self.summary.omitted_log = Some(OmittedLog::of(found));
        }
        self
    }

    /// Returns an upper estimate of the bytes that [`Self::write_store`] writes.
    pub(super) fn store_length(&self) -> u64 {
        let local = self.local.as_ref().ok().and_then(Option::as_ref);
        self.snapshot.length() + local.map_or(0, Snapshot::length)
    }

    /// How many bytes are to be read, about.
    pub fn length(&self) -> u64 {
        let segments = self.files.segments.iter().map(|segment| segment.length);
        segments.fold(self.store_length(), u64::saturating_add)
    }

    /// Writes the store to `out`, and tells `read` of the bytes that are read for it. The rest may go elsewhere.
    pub fn write_store(
        mut self,
        out: &mut dyn Write,
        read: &mut dyn FnMut(u64),
    ) -> Result<Beside, NotMade> {
        let disk = &self.files.disk;
        let out = &mut disk.watch(out);
        let mut writer = BackupWriter::begin(out, &self.head).map_err(NotMade::Write)?;
        if let Some(link) = &self.link {
            link.write(&mut writer, out).map_err(NotMade::Write)?;
        }
        let row_bytes = self.snapshot.length() / self.summary.records.max(1);
        self.snapshot.read(|row| {
            read(row_bytes);
            writer.row(out, row).map_err(NotMade::Write)
        })?;
        writer.end_rows(out).map_err(NotMade::Write)?;
        drop(self.snapshot);
        let fault = match self.local {
            Ok(Some(local)) => {
                // A roster must follow the pieces, and an empty one lists no HSM.
                self.files.hsm_roster.get_or_insert_default();
                read(local.length());
                local_store::write(&mut writer, out, self.head, &local).map_err(NotMade::Write)?
            }
            absent => absent.err().map(NotMade::Store),
        };
        if let Some(fault) = fault {
            tracing::warn!(%fault, "the backup omits the folder `local`");
            self.summary.lacks_local_store = true;
        }
        Ok(Beside {
            writer,
            summary: self.summary,
            files: self.files,
        })
    }
}

impl Beside {
    /// Writes the rest of the backup.
    pub fn write(
        mut self,
        out: &mut dyn Write,
        read: &mut dyn FnMut(u64),
    ) -> Result<Summary, NotMade> {
        let Files {
            seal,
            dev_key,
            hsm_roster,
            deletion_grace,
            public_keys,
            segments,
            disk,
        } = &self.files;
        let out = &mut disk.watch(out);
        let writer = &mut self.writer;
        let mut put = |name: &str, content: &[u8]| {
            let written = writer.file(out, name, content);
            written.map_err(NotMade::Write)
        };
        put(SEAL_FILE, seal)?;
        if let Some(key) = dev_key {
            put(DEV_KEY_FILE, key.expose())?;
        }
        if let Some(log) = &self.summary.omitted_log {
            put(omitted_log::FILE, log.text().as_bytes())?;
        }
        if let Some(content) = hsm_roster {
            put(roster::FILE, content)?;
        }
        if let Some(content) = deletion_grace {
            put(deletion_grace::FILE, content)?;
        }
        for (name, path) in public_keys {
            let content = read_part(path, u64::MAX)?;
            put(
                &format!("{AUDIT_FOLDER}/{PUBLIC_KEYS_FOLDER}/{name}"),
                &content,
            )?;
        }
        let last = segments.last().map(|segment| segment.number);
        for segment in segments {
            let mut content = match segment.is_evicted {
                true => StoredSegment::open(&segment.path)
                    .and_then(|stored| stored.stored())
                    .map_err(|error| NotMade::File(segment.path.clone(), error))?,
                false => read_part(&segment.path, segment.length)?,
            };
            if Some(segment.number) == last {
                cut_to_frames(&mut content);
            }
            let name = segment_name(segment.number);
            put(&format!("{AUDIT_FOLDER}/{name}"), &content)?;
            read(segment.length);
        }
        self.writer.finish(out).map_err(NotMade::Write)?;
        Ok(self.summary)
    }
}

impl Files {
    /// Those of the data folder `data`, as far as they are now.
    fn find(data: &Path, kind: Kind, seal: Vec<u8>) -> Result<Self, NotMade> {
        let log = audit_folder(data);
        let keys = log.join(PUBLIC_KEYS_FOLDER);
        let dev_key = match kind {
            Kind::Dev => read_optional(data.join(DEV_KEY_FILE), DEV_KEY_BYTES_MAX)?,
            Kind::Server => None,
        };
        Ok(Self {
            seal,
            dev_key: dev_key.map(Secret::new),
            hsm_roster: read_optional(data.join(roster::FILE), roster::BYTES_MAX)?,
            deletion_grace: read_optional(
                data.join(deletion_grace::FILE),
                deletion_grace::BYTES_MAX,
            )?,
            public_keys: find_public_keys(&keys).map_err(|error| NotMade::File(keys, error))?,
            segments: find_segments(&log).map_err(|error| NotMade::File(log, error))?,
            disk: Disk::of(data).map_err(|error| NotMade::File(data.to_owned(), error))?,
        })
    }
}

pub(super) fn read_optional(path: PathBuf, bytes_max: u64) -> Result<Option<Vec<u8>>, NotMade> {
    read_file(&path, bytes_max).map_err(|error| NotMade::File(path, error))
}

/// Returns the ID of the domain in the data folder `data`.
pub fn read_domain(data: &Path) -> Result<[u8; 16], NotMade> {
    domain_of(&read_seal(data)?).ok_or(NotMade::OtherSeal)
}

fn read_seal(data: &Path) -> Result<Vec<u8>, NotMade> {
    let path = data.join(SEAL_FILE);
    match read_file(&path, SEAL_BYTES_MAX) {
        Ok(seal) => seal.ok_or(NotMade::NoSeal),
        Err(error) => Err(NotMade::File(path, error)),
    }
}

fn find_public_keys(folder: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let entries = match fs::read_dir(folder) {
        // It comes with the first key.
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().into_string().unwrap_or_default();
        let whole = format!("{AUDIT_FOLDER}/{PUBLIC_KEYS_FOLDER}/{name}");
        if Part::of(&whole) == Some(Part::PublicKey) {
            found.push((name, entry.path()));
        }
    }
    found.sort();
    Ok(found)
}

fn find_segments(log: &Path) -> io::Result<Vec<Segment>> {
    let hold = Arc::new(hold_segments(log)?);
    let mut found = Vec::new();
    for (number, path) in segments(log)? {
        let stored = StoredSegment::open(&path)?;
        let is_evicted = stored.is_evicted();
        let length = match is_evicted {
            true => stored.stored_length(),
            false => fs::metadata(&path)?.len(),
        };
        found.push(Segment {
            number,
            path,
            length,
            is_evicted,
            _hold: Arc::clone(&hold),
        });
    }
    Ok(found)
}

/// The first `length` bytes of the file at `path`, or fewer if it is shorter.
fn read_part(path: &Path, length: u64) -> Result<Vec<u8>, NotMade> {
    let mut content = Vec::new();
    let limit = u64::try_from(FILE_BYTES_MAX).unwrap_or(u64::MAX);
    let read = File::open(path).and_then(|file| {
        let mut file = file.take(length.min(limit.saturating_add(1)));
        file.read_to_end(&mut content)
    });
    match read {
        Ok(read) if read <= FILE_BYTES_MAX => Ok(content),
        Ok(_) => Err(NotMade::File(
            path.to_owned(),
            ErrorKind::FileTooLarge.into(),
        )),
        Err(error) => Err(NotMade::File(path.to_owned(), error)),
    }
}

/// Takes away what was just being written at the end of a segment.
fn cut_to_frames(content: &mut Vec<u8>) {
    let end = LogReader::new(content.as_slice()).find_map(|frame| match frame {
        Err(LogError::Torn { offset, .. }) => usize::try_from(offset).ok(),
        _ => None,
    });
    content.truncate(end.unwrap_or(content.len()));
}

/// Keeps pruning from removing segments in the folder `log` while the returned file is open, also
/// in another process. It first waits for a removal that is under way.
fn hold_segments(log: &Path) -> io::Result<File> {
    let folder = File::open(log)?;
    folder.lock_shared()?;
    Ok(folder)
}
