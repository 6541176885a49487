//! Streams the events of all accounts to the syslog receiver, independently of trails. The position
//! is stored after the events are sent, so a failure can repeat events, but never skips any.

use std::fmt;
use std::io::{self, ErrorKind};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_audit::{Record, cloudtrail};
use strongroom_base::UnixMillis;
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::audit::log::{LogPosition, replacement};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};
use strongroom_store::{Expect, StoreVersion};

use super::following::Followed;
use super::progress::blocking;
use super::reader::{self, Unread};
use super::sink::SinkError;
use super::syslog::{Connection, SyslogSink};
use super::{Delivery, Pause};
use crate::copies::registry::{Log, Registry};
use crate::copies::{LogId, files};
use crate::queries::{DeliveryQueries, DeliveryWrites, stream_records};
use crate::records::{LogPositionRecord as Position, StreamRecord};
use crate::reverts;

/// The interval between checks for new events.
const TICK: Duration = Duration::from_secs(1);
/// The limits of one batch, in events and in bytes. The position is stored after each batch.
const BATCH_EVENTS_MAX: usize = 1_000;
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The number of bytes without events that are read again instead of storing a new position.
const UNNOTED_BYTES_MAX: u64 = 1 << 20;

/// The reason that the stream is stalled.
#[derive(Debug)]
pub(super) enum Stopped {
    /// The receiver failed.
    Receiver(SinkError),
    /// The audit log cannot be read.
    Log(Unread),
    /// The store failed.
    Store(Failure),
}

impl Stopped {
    fn finding(&self) -> Finding {
        let next_step = match self {
            Self::Receiver(_) => "start the receiver, or correct [delivery.syslog] and restart",
            Self::Log(_) => "run `strongroom audit verify`",
            Self::Store(_) => "fix that cause; the stream resumes by itself",
        };
        let cause = format!("the syslog stream is stalled: {self}");
        Condition::SyslogDeliveryFailing.found(cause, next_step)
    }
}

impl fmt::Display for Stopped {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Receiver(error) => write!(out, "the receiver failed: {error}"),
            Self::Log(unread) => unread.fmt(out),
            Self::Store(failure) => write!(out, "the store failed: {failure}"),
        }
    }
}

impl From<SinkError> for Stopped {
    fn from(error: SinkError) -> Self {
        Self::Receiver(error)
    }
}

impl From<Unread> for Stopped {
    fn from(unread: Unread) -> Self {
        Self::Log(unread)
    }
}

impl From<Failure> for Stopped {
    fn from(failure: Failure) -> Self {
        Self::Store(failure)
    }
}

/// Sends events until `core` is closed.
pub(super) async fn run(core: Weak<Core>, delivery: Arc<Delivery>, log: PathBuf) {
    let Some(sink) = &delivery.syslog else {
        return;
    };
    let (mut stream, mut pause) = (Stream::new(sink), Pause::default());
    while core.strong_count() > 0 {
        let mut result = stream.send_new(&core, &log).await;
        if result.is_ok() {
            result = stream.send_copies(&core).await;
        }
        if let Some(core) = core.upgrade() {
            let finding = result.as_ref().err().map(Stopped::finding);
            core.health.record_attempt("syslog", finding);
        }
        let wait = match result {
            Ok(()) => {
                pause.reset();
                TICK
            }
            Err(stopped) => {
                tracing::warn!(%stopped, "the syslog stream is stalled; retrying");
                pause.after_failure()
            }
        };
        tokio::time::sleep(wait).await;
    }
}

/// The receiver, and the open connection to it, if any.
pub(super) struct Stream<'a> {
    sink: &'a SyslogSink,
    connection: Option<Connection>,
    followed: Followed,
}

/// Where the stream continues.
struct Progress {
    /// The version of its record.
    version: Option<u64>,
    log: LogId,
    from: Position,
}

/// Events with their times, and the position at which the next batch begins.
struct Batch {
    events: Vec<(UnixMillis, String)>,
    to: Position,
    /// Whether the log is damaged at `to`. Only a read from there reports the damage as an error.
    ends_at_damage: bool,
}

impl<'a> Stream<'a> {
    pub(super) fn new(sink: &'a SyslogSink) -> Self {
        Self {
            sink,
            connection: None,
            followed: Followed::default(),
        }
    }

    /// Sends all new events, and stores the position after each batch.
    ///
    /// # Errors
    /// [`Stopped`]. The progress of earlier batches is kept.
    pub(super) async fn send_new(&mut self, core: &Weak<Core>, log: &Path) -> Result<(), Stopped> {
        loop {
            let Some(Progress {
                version,
                log: id,
                from,
            }) = position(core, log).await?
            else {
                return Ok(());
            };
            let path = log.to_owned();
            let batch = blocking(move || collect(&path, from)).await??;
            let is_far = is_far(from, batch.to);
            if batch.events.is_empty() && !is_far && !batch.ends_at_damage {
                return Ok(());
            }
            self.send(&batch.events).await?;
            let Some(core) = core.upgrade() else {
                return Ok(());
            };
            reverts::make_durable(&core, batch.to.into()).await?;
            let record = StreamRecord {
                position: batch.to,
                log: Some(id),
            };
            let expect = version.map_or(Expect::Absent, Expect::At);
            let changes = Changes::default().put_stream(expect, &record);
            stream_records(&core).commit(changes).await?;
        }
    }

    /// Sends the new events in the logs of standbys, and those that a lost server had not sent.
    async fn send_copies(&mut self, core: &Weak<Core>) -> Result<(), Stopped> {
        let grown = match core.upgrade() {
            Some(core) => self.followed.grown(&core, position_of_copy).await?,
            None => return Ok(()),
        };
        for copy in grown {
            let mut from = Position::from(copy.from);
            loop {
                let folder = copy.folder.clone();
                let batch = blocking(move || read_batch(&folder, from, None)).await??;
                if batch.events.is_empty() && !batch.ends_at_damage {
                    break;
                }
                self.send(&batch.events).await?;
                let Some(core) = core.upgrade() else {
                    return Ok(());
                };
                from = batch.to;
                Registry::update_log(&core, copy.log, None, &|log| {
                    log.streamed = Some(from.into())
                })
                .await?;
            }
            self.followed.finish(&copy);
        }
        Ok(())
    }

    async fn send(&mut self, events: &[(UnixMillis, String)]) -> Result<(), SinkError> {
        if events.is_empty() {
            return Ok(());
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.sink.connect().await?,
        };
        self.sink.send(&mut connection, events).await?;
        // Keep the connection only after a success.
        self.connection = Some(connection);
        Ok(())
    }
}

/// Returns the stream's position and the version of its record, or `None` if the service is closed.
/// A new stream begins at the start of the log.
async fn position(core: &Weak<Core>, log: &Path) -> Result<Option<Progress>, Stopped> {
    let Some(core) = core.upgrade() else {
        return Ok(None);
    };
    // A node keeps this position in its own folder, and must not wait for etcd.
    if core.nodes().is_none() {
        drop(reverts::check(&core).await?);
    }
    let stored = match stream_records(&core).stream()? {
        Some(Stored { version, record }) => Some((version, record)),
        None => take_earlier_position(&core)
            .await?
            .map(|record| (1, record)),
    };
    let (version, mut record) = stored.unzip();
    if record.is_none_or(|record| record.log.is_some_and(|log| log != core.audit.id())) {
        record = change_log(&core, record).await?;
    }
    let (folder, log) = (log.to_owned(), core.audit.id());
    let from = blocking(move || position_in(&folder, log, record)).await?;
    let from = from.map_err(|error| Failure::Internal(Cause::Log(error.kind())))?;
    Ok(Some(Progress { version, log, from }))
}

/// Keeps the `former` position of a log that a restore has left behind, for its copy. Returns the
/// position from which this server continues: a promoted standby's log is partly sent already.
async fn change_log(
    core: &Core,
    former: Option<StreamRecord>,
) -> Result<Option<StreamRecord>, Failure> {
    let (own, folder) = (core.audit.id(), core.audit.folder().to_owned());
    let replaced = blocking(move || replacement::history(&folder)).await?;
    let replaced = replaced.map_err(|error| Cause::Log(error.kind()))?;
    if let Some(StreamRecord { position, log: Some(log) }) = former
        // The stream itself reads a replaced log up to its fork.
        && replaced.iter().all(|replaced| replaced.fork.log != log)
        && core.records.version()? >= StoreVersion::V5
    {
        let keep = |registry: &mut Registry| registry.former_stream = Some((log, position.into()));
        Registry::update(core, None, &keep).await?;
    }
    let registry = Registry::read(core).unwrap_or_default();
    let sent = registry.get(own).and_then(|log| log.streamed);
    let sent = sent.map(|position| StreamRecord {
        position: position.into(),
        log: Some(own),
    });
    Ok(sent.or(former))
}

fn position_of_copy(registry: &Registry, log: &Log) -> Option<LogPosition> {
    let former = registry.former_stream.filter(|(id, _)| *id == log.id);
    // The position of a standby is outdated once that has been promoted and has sent its log itself.
    let streamed = log
        .streamed
        .filter(|_| log.ended.is_none() || former.is_some());
    streamed.max(former.map(|(_, position)| position))
}

/// Returns where to continue in the log `id`. A position in another log skips nothing of this one.
fn position_in(folder: &Path, id: LogId, record: Option<StreamRecord>) -> io::Result<Position> {
    let Some(StreamRecord { position, log }) = record else {
        return match replacement::history(folder)?.is_empty() {
            true => reader::beginning(folder),
            false => Ok(LogPosition::default().into()),
        };
    };
    let applies = match log {
        Some(log) => log == id,
        None => files::reaches(folder, position.into())? != Some(false),
    };
    match applies {
        true => Ok(position),
        false => Ok(position.min(reader::beginning(folder)?)),
    }
}

/// Moves the position that this server had before it became a node to its local records. Left in
/// the shared ones, it would be applied to another log after a restore or a move.
async fn take_earlier_position(core: &Core) -> Result<Option<StreamRecord>, Failure> {
    let is_first = core.nodes().is_none_or(|nodes| nodes.is_first());
    let Some(records) = core.earlier_records().filter(|_| is_first) else {
        return Ok(None);
    };
    let Some(Stored { version, record }) = records.stream()? else {
        return Ok(None);
    };
    // In this order: a position that is lost only repeats events.
    let deletion = Changes::default().delete_stream(version);
    records.commit_from_any_node(deletion).await?;
    let copy = Changes::default().put_stream(Expect::Absent, &record);
    core.local_records().commit(copy).await?;
    Ok(Some(record))
}

/// Returns the next events. Those that replaced logs have before their forks come first.
fn collect(log: &Path, from: Position) -> Result<Batch, Unread> {
    // Read first, so that the history has any replacement that moved segments meanwhile.
    let own = read_batch(log, from, None);
    for replaced in replacement::history(log)? {
        let fork = Position::from(replaced.fork.at);
        if from >= fork {
            continue;
        }
        let copy = copy_folder(log, &replaced.fork.log);
        for folder in [&copy, &replacement::diverged_folder(&copy)] {
            match read_batch(folder, from, Some(fork)) {
                Ok(batch) if batch.events.is_empty() && !batch.ends_at_damage => {}
                Ok(batch) => {
                    return Ok(Batch {
                        to: batch.to.min(fork),
                        ..batch
                    });
                }
                Err(Unread::Damaged(at)) if at >= fork => {}
                // The log has expired.
                Err(Unread::Failed(error)) if error.kind() == ErrorKind::NotFound => {}
                Err(unread) => return Err(unread),
            }
        }
    }
    own
}

fn read_batch(log: &Path, from: Position, to: Option<Position>) -> Result<Batch, Unread> {
    let (mut events, mut bytes) = (Vec::new(), 0usize);
    let take = |record: Record| {
        if events.len() >= BATCH_EVENTS_MAX || bytes >= BATCH_BYTES_MAX {
            return ControlFlow::Break(());
        }
        for event in cloudtrail::events(&record) {
            let json = event.json();
            bytes = bytes.saturating_add(json.len());
            events.push((event.time(), json));
        }
        ControlFlow::Continue(())
    };
    let stop = reader::read(log, from, to, take)?;
    Ok(Batch {
        events,
        to: stop.at,
        ends_at_damage: stop.is_damaged,
    })
}

fn is_far(from: Position, to: Position) -> bool {
    to.segment != from.segment || to.offset.saturating_sub(from.offset) > UNNOTED_BYTES_MAX
}
