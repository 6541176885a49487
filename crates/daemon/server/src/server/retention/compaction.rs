//! Keeps the closed segments of all logs in the data folder small and searchable: compresses them,
//! summarizes them, and evicts the oldest to the backup target before the disk fills. The [parent
//! module](super) defines the terms.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::Duration;

use strongroom_backup::audit_archive::AuditArchive;
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::audit::log::content::{StoredSegment, Unfetched};
use strongroom_core::audit::log::shrinking;
use strongroom_core::runner::{Next, Worker};
use strongroom_core::unsealed::Core;
use strongroom_service_cloudtrail::copies::files::list;
use strongroom_service_cloudtrail::copies::registry::Registry;
use strongroom_service_cloudtrail::history::{Lookups, index};
use strongroom_store::StoreVersion;

use super::disk::is_short;
use super::files::{Space, blocking};
use super::{PAUSE_FACTOR, PAUSE_MAX, PAUSE_MIN, running};
use crate::server::Server;

/// The most segments that one round compresses or evicts. It is limited because a server that stops
/// waits for the round.
const SEGMENTS_PER_ROUND_MAX: usize = 8;
/// The most segments that eviction skips because the archive lacks them. After that, it concludes
/// that the archive is behind.
const UNCOPIED_MAX: usize = 16;
/// How long the segments of the last search stay in memory, at least.
const SEARCH_MEMORY_TIME: Duration = Duration::from_secs(10);

/// The worker that compresses, summarizes and evicts segments.
pub(super) struct Compaction {
    server: Weak<Server>,
    /// The segments that need no more work, each with the change times of its file and its summary.
    finished: HashMap<PathBuf, Stamp>,
    /// Whether compression was allowed when those segments were finished.
    may_compress: bool,
    released: tokio::time::Instant,
}

type Stamp = [Option<(i64, i64)>; 2];

/// The work of one round.
struct Round {
    log: PathBuf,
    folders: Vec<PathBuf>,
    /// Whether the disk has room for compression. Its last free space is reserved for audit
    /// records.
    has_room: bool,
    may_compress: bool,
    archive: Option<AuditArchive>,
    remaining: usize,
}

/// The result of an attempt to evict a segment.
enum Eviction {
    Done,
    /// The segment is not compressed, is evicted already, or its copy in the archive has just been
    /// replaced.
    Skipped,
    /// The backup target lacks it.
    Uncopied,
    /// The backup target cannot be read.
    Unreadable,
}

impl Compaction {
    pub(super) fn new(server: Weak<Server>) -> Self {
        Self {
            server,
            finished: HashMap::new(),
            may_compress: false,
            released: tokio::time::Instant::now(),
        }
    }
}

impl Worker for Compaction {
    async fn round(&mut self) -> Next {
        let Some(server) = running(&self.server) else {
            return Next::Stop;
        };
        let Some(core) = server.answering() else {
            return Next::After(PAUSE_MIN);
        };
        let started = tokio::time::Instant::now();
        if started >= self.released + SEARCH_MEMORY_TIME {
            core.extensions.get::<Lookups>().release_if_idle();
            self.released = started;
        }
        let mut round = Round::of(&core, server.retention.archive().cloned());
        drop((server, core));
        if std::mem::replace(&mut self.may_compress, round.may_compress) != round.may_compress {
            self.finished.clear();
        }
        let mut finished = std::mem::take(&mut self.finished);
        let done = blocking(move || {
            let result = round.evict().and(round.finish_segments(&mut finished));
            Ok((finished, result.map(|()| round.remaining == 0)))
        });
        let has_more = done.await.and_then(|(finished, result)| {
            self.finished = finished;
            result
        });
        match has_more {
            Ok(true) => Next::After(Duration::ZERO),
            Ok(false) => {
                Next::After((started.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MIN * 5))
            }
            Err(error) => {
                tracing::warn!(%error, "cannot compress, index or evict a segment of the audit log; retrying");
                Next::Retry {
                    min: PAUSE_MIN,
                    max: PAUSE_MAX,
                }
            }
        }
    }
}

/// Returns whether closed segments may be compressed. That needs room on the disk, and stored
/// version 5, because an earlier release cannot read compressed segments.
pub(super) fn may_compress(core: &Core) -> bool {
    core.audit.has_room()
        && core
            .records
            .version()
            .is_ok_and(|version| version >= StoreVersion::V5)
}

impl Round {
    fn of(core: &Core, archive: Option<AuditArchive>) -> Self {
        let log = core.audit.folder().to_owned();
        // An unreadable registry is not reported here, because the job that maintains the copies
        // reports it.
        let listed = Registry::read(core).unwrap_or_default().logs.into_iter();
        let copies = listed.map(|other| copy_folder(&log, &other.id));
        Self {
            folders: copies.chain([log.clone()]).collect(),
            log,
            has_room: core.audit.has_room(),
            may_compress: may_compress(core),
            archive,
            remaining: SEGMENTS_PER_ROUND_MAX,
        }
    }

    /// Compresses and summarizes the closed segments, newest first. A failure with one segment does
    /// not stop the work on the others.
    fn finish_segments(&mut self, finished: &mut HashMap<PathBuf, Stamp>) -> io::Result<()> {
        let (mut earlier, mut result) = (std::mem::take(finished), Ok(()));
        for folder in &self.folders {
            result = result.and(index::remove_orphans(folder));
            for path in closed_segments(folder)?.into_iter().rev() {
                let found = stamp(&path);
                if earlier.remove(&path) == Some(found) {
                    finished.insert(path, found);
                } else if self.remaining > 0 && self.has_room {
                    match self.finish(&path) {
                        Ok(()) => {
                            let now = stamp(&path);
                            self.remaining -= usize::from(now != found);
                            finished.insert(path, now);
                        }
                        Err(error) if is_transient(&error) => {}
                        Err(error) => result = Err(error),
                    }
                }
            }
        }
        result
    }

    fn finish(&self, path: &Path) -> io::Result<()> {
        if self.may_compress {
            shrinking::compress(&self.log, path)?;
        }
        index::summarize(&StoredSegment::open(path)?)
    }

    /// Evicts the oldest segments of each log while the disk is short of space.
    fn evict(&mut self) -> io::Result<()> {
        let needs_room = || Space::of(&self.log).map(is_short);
        let Some(archive) = &self.archive else {
            return Ok(());
        };
        if !needs_room()? || !archive.is_on_other_device() {
            return Ok(());
        }
        let mut result = Ok(());
        for folder in &self.folders {
            let mut uncopied = 0;
            for path in closed_segments(folder)? {
                if self.remaining == 0 || !needs_room()? {
                    return result;
                }
                match evict(&self.log, &path, archive) {
                    Ok(Eviction::Done) => self.remaining -= 1,
                    Ok(Eviction::Skipped) => {}
                    Ok(Eviction::Uncopied) if uncopied < UNCOPIED_MAX => uncopied += 1,
                    // The archive is behind or cannot be read. Another health condition reports
                    // that.
                    Ok(Eviction::Uncopied | Eviction::Unreadable) => break,
                    Err(error) if is_transient(&error) => break,
                    Err(error) => result = Err(error),
                }
            }
        }
        result
    }
}

fn evict(log: &Path, path: &Path, archive: &AuditArchive) -> io::Result<Eviction> {
    let segment = StoredSegment::open(path)?;
    let Some(id) = segment.id().filter(|_| !segment.is_evicted()) else {
        return Ok(Eviction::Skipped);
    };
    let named =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    match archive.copy_of(id) {
        Ok(copy) => match shrinking::evict(log, &segment, copy).map_err(named)? {
            0 => Ok(Eviction::Skipped),
            _ => Ok(Eviction::Done),
        },
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Eviction::Uncopied),
        // The archive's copy is damaged, so replace it. The next round reads the new copy, and
        // evicts the segment.
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            tracing::warn!(%error, "replacing a copy of the audit log in the backup target");
            archive
                .mend(id, segment.stored()?)
                .map(|()| Eviction::Skipped)
                .map_err(named)
        }
        Err(_) => Ok(Eviction::Unreadable),
    }
}

fn closed_segments(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut listed = list(folder)?;
    listed.pop();
    Ok(listed.into_iter().map(|(_, path)| path).collect())
}

fn stamp(segment: &Path) -> Stamp {
    [segment, &index::summary_path(segment)].map(|path| {
        let file = path.metadata().ok()?;
        Some((file.ctime(), file.ctime_nsec()))
    })
}

/// Returns whether pruning, a backup or the backup target caused `error`, so that the next round
/// can try again.
fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::WouldBlock)
        || Unfetched::of(error).is_some()
}
