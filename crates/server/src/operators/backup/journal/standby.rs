//! Keeps a standby up to date, and promotes it.

use std::collections::BTreeSet;
use std::fs;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_audit::{Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_base::history::HistoryId;
use strongroom_core::audit::server_events::{PROMOTION_EVENT, of_server};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::restores::JournalRecord;
use strongroom_health::{Condition, Finding};
use strongroom_store::{SealedStore, StoreError};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::archive::Archive;
use super::draft::Draft;
use super::fault::Fault;
use super::follower::{Follower, Stop, Until};
use super::relocation;
use crate::operators::backup::link::{Content, Link};
use crate::operators::backup::making::read_domain;
use crate::operators::backup::schedule::name::Series;
use crate::operators::backup::schedule::target::Target;
use crate::server::Server;
use crate::server::replayed::Replayed;
use crate::server::standby::STANDBY_FILE;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often the target is listed, which reveals gaps.
const LISTING_INTERVAL: Duration = Duration::from_secs(10);
const FAILURE_PAUSE: Duration = Duration::from_secs(2);
/// How long a command waits for each step that uses the target.
const STEP_TIME_MAX: Duration = Duration::from_secs(30);
/// How often a promotion competes with a running main server for the next file.
const ATTEMPTS_MAX: usize = 200;
const BUSY: &str = "another `strongroom promote` is running";
const OTHER_STANDBY: &str =
    "another standby was promoted, and must be gone for good before this one is";

/// How far a standby is.
#[derive(Serialize, Deserialize)]
pub struct Lag {
    /// The name of the journal.
    pub journal: String,
    /// The number of the last applied file.
    pub file: u64,
    /// When it was made, in ISO 8601.
    pub time: String,
    /// Its age.
    pub seconds: u64,
    /// Why the journal may have later changes.
    pub problem: Option<String>,
    /// Why a forced promotion could not end the journal.
    pub not_ended: Option<String>,
}

struct Standby {
    follower: Arc<Follower>,
    /// Its writer ID.
    id: u64,
    promoting: Mutex<()>,
}

#[derive(Default)]
struct Started(OnceLock<Arc<Standby>>);

/// Follows the journal in `target`, if the server is a standby.
pub(in crate::operators::backup) fn start(server: &Arc<Server>, target: &Arc<dyn Target>) {
    if !server.is_standby() {
        return;
    }
    match Standby::open(server, target) {
        Ok(standby) => {
            let started = server.extensions.get::<Started>();
            let standby = started.0.get_or_init(|| Arc::new(standby));
            tokio::spawn(follow(Arc::clone(server), Arc::clone(standby)));
        }
        Err(fault) => server.journal.progress().failure = Some(unusable(fault.to_string())),
    }
}

async fn follow(server: Arc<Server>, standby: Arc<Standby>) {
    let mut listed: Option<Instant> = None;
    standby.report(&server, None);
    while server.is_standby() {
        if server.is_unsealed_standby() {
            let lists = listed.is_none_or(|time| time.elapsed() >= LISTING_INTERVAL);
            server.journal.progress().behind_since = Some(server.env.clock.monotonic());
            let failure = match standby.update(&server, lists).await {
                Ok(Stop::Ended(id)) if id != standby.id => Some(unusable(OTHER_STANDBY.to_owned())),
                Ok(Stop::Ended(_)) => Some(Condition::StandbyBehind.found(
                    "its promotion is incomplete",
                    "run `strongroom promote` again",
                )),
                Ok(_) | Err(Fault::Overtaken) => None,
                Err(fault) => {
                    Some(fault.finding(Condition::StandbyBehind, &*standby.follower.archive.target))
                }
            };
            let has_failed = failure.is_some();
            standby.report(&server, failure);
            if has_failed {
                listed = None;
                sleep(FAILURE_PAUSE).await;
            } else if lists {
                listed = Some(Instant::now());
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn unusable(cause: String) -> Finding {
    Condition::StandbyBehind.found(
        cause,
        "move this data folder aside, and run `strongroom restore --standby` again",
    )
}

/// Applies the rest of the journal, and returns how far that is.
pub(crate) async fn catch_up(server: &Server) -> Result<Lag, String> {
    let standby = Standby::of(server)?;
    let _promoting = standby.promoting.try_lock().map_err(|_| BUSY)?;
    let problem = standby.read_to_end(server, true).await.err();
    let checked = standby.freeze_and_check(server).await;
    standby.set_frozen(false).await?;
    checked?;
    Ok(standby.lag(server, problem, None))
}

/// Ends the journal and opens the store, on hold.
pub(crate) async fn promote(server: &Server, force: bool) -> Result<Lag, String> {
    let standby = Standby::of(server)?;
    let _promoting = standby.promoting.try_lock().map_err(|_| BUSY)?;
    let promoted = standby.promote(server, force).await;
    if promoted.is_err() && server.is_standby() {
        standby.set_frozen(false).await?;
    }
    promoted
}

impl Standby {
    fn open(server: &Server, target: &Arc<dyn Target>) -> Result<Self, Fault> {
        let data = server.folder().path();
        let position = Replayed::read(data).map_err(Fault::local)?;
        let id = fs::read(data.join(STANDBY_FILE)).map_err(Fault::local)?;
        let (Some(position), Ok(id)) = (position, id.try_into()) else {
            return Err(Fault::local(
                "the data folder does not say which journal it follows",
            ));
        };
        let series = Series {
            domain: read_domain(data)?,
            history: position.history.map(HistoryId),
        };
        let (archive, engine) = (Archive::new(target, series), Arc::clone(&server.engine));
        Ok(Self {
            follower: Arc::new(Follower::new(
                archive,
                data.to_owned(),
                engine,
                Some(position),
            )),
            id: u64::from_be_bytes(id),
            promoting: Mutex::new(()),
        })
    }

    fn of(server: &Server) -> Result<Arc<Self>, &'static str> {
        if !server.is_standby() {
            return Err("this server is not a standby; if it is on hold, run `strongroom resume`");
        }
        if !server.is_unsealed_standby() {
            return Err("the standby is sealed; run `strongroom unseal` first");
        }
        let started = server.extensions.get::<Started>().0.get().cloned();
        started.ok_or("the standby follows no journal; see `strongroom status`")
    }

    fn report(&self, server: &Server, failure: Option<Finding>) {
        let (number, time) = self.follower.position();
        let mut progress = server.journal.progress();
        if server.is_standby() {
            progress.last = Some((self.follower.archive.name.clone(), number, time));
            (progress.behind_since, progress.failure) = (None, failure);
        }
    }

    fn lag(&self, server: &Server, problem: Option<String>, not_ended: Option<String>) -> Lag {
        let (file, time) = self.follower.position();
        Lag {
            journal: self.follower.archive.name.clone(),
            file,
            time: iso8601(time),
            seconds: server.env.clock.now().since(time).as_secs(),
            problem,
            not_ended,
        }
    }

    /// Applies new files. Unless it `lists` the target, a gap looks like the end.
    async fn update(&self, server: &Server, lists: bool) -> Result<Stop, Fault> {
        server.measure().await?;
        let (follower, keys) = (Arc::clone(&self.follower), keys_of(server).await?);
        let update = move |archive: &Archive| {
            follower.recover(&keys)?;
            let mut pass = follower.pass(Until::End, Some(&keys));
            let stop = if lists { pass.run() } else { pass.advance() }?;
            if lists && stop == Stop::Exhausted {
                check_not_abandoned(archive, follower.position())?;
            }
            Ok(stop)
        };
        let stop = self.follower.archive.run(update).await;
        if server.is_unsealed_standby() {
            server.adopt_seal().await.map_err(Fault::local)?;
        }
        stop
    }

    /// Returns whether this standby has already ended the journal.
    async fn read_to_end(&self, server: &Server, lists: bool) -> Result<bool, String> {
        match self.limit(self.update(server, lists)).await? {
            Stop::Ended(id) if id != self.id => Err(OTHER_STANDBY.to_owned()),
            stop => Ok(stop != Stop::Exhausted),
        }
    }

    async fn promote(&self, server: &Server, force: bool) -> Result<Lag, String> {
        // Before the main server is stopped for a store that cannot be opened.
        let read = self.read_to_end(server, true).await;
        self.freeze_and_check(server).await?;
        self.set_frozen(false).await?;
        let (problem, not_ended) = match self.end_after_last_file(server, read).await {
            Ok(()) => (None, None),
            Err(cause) if force => (
                Some(cause),
                self.limit(self.end_after_gap(server)).await.err(),
            ),
            Err(cause) => {
                let Lag { file, time, .. } = self.lag(server, None, None);
                return Err(format!(
                    "the standby was not promoted: {cause}\n  its last good position is file {file}, \
                     of {time}; fix the cause, or pass --force and lose any later changes"
                ));
            }
        };
        self.freeze_and_check(server).await?;
        server
            .adopt_seal()
            .await
            .map_err(|error| error.to_string())?;
        let lag = self.lag(server, problem, not_ended);
        let (file, seconds) = (lag.file.to_string(), lag.seconds.to_string());
        let details = [
            ("journal", &lag.journal),
            ("lastFile", &file),
            ("lastFileTime", &lag.time),
            ("lagSeconds", &seconds),
        ];
        let details = details
            .into_iter()
            .chain(lag.problem.iter().map(|cause| ("forcedDespite", cause)));
        let event = Record {
            details: Some(Value::texts(
                details.map(|(name, text)| (name, text.as_str())),
            )),
            ..of_server(&server.env, PROMOTION_EVENT).map_err(|error| error.to_string())?
        };
        let left = server.leave_standby(&event).await;
        left.map_err(|error| {
            format!(
                "the promotion is incomplete: {error}; fix that, and follow `strongroom status`"
            )
        })?;
        let replaced = self.follower.archive.history().unwrap_or_default();
        if let Err(failure) = record_replaced(server, replaced).await {
            tracing::warn!(%failure, "only the end of its journal can stop the former main server");
        }
        Ok(lag)
    }

    async fn freeze_and_check(&self, server: &Server) -> Result<(), String> {
        self.set_frozen(true).await?;
        match server.is_replay_authentic().await.map_err(|error| error.to_string())? {
            true => Ok(()),
            false => Err("the standby's store does not match the journal; check its disk, or restore an earlier point with `strongroom restore --until`".to_owned()),
        }
    }

    async fn set_frozen(&self, is_frozen: bool) -> Result<(), String> {
        let follower = Arc::clone(&self.follower);
        let set = tokio::task::spawn_blocking(move || follower.set_frozen(is_frozen));
        set.await.map_err(|error| error.to_string())
    }

    /// `read` is the result of [`Self::read_to_end`].
    async fn end_after_last_file(
        &self,
        server: &Server,
        mut read: Result<bool, String>,
    ) -> Result<(), String> {
        for _ in 0..ATTEMPTS_MAX {
            if read?
                || self
                    .limit(self.write_end(server, self.follower.position().0 + 1))
                    .await?
            {
                return Ok(());
            }
            read = self.read_to_end(server, false).await;
        }
        Err("the main server keeps writing to the journal; stop it first".to_owned())
    }

    async fn end_after_gap(&self, server: &Server) -> Result<(), Fault> {
        // The main server would never find an end in a folder that it has left.
        let (number, _) = self.follower.position();
        self.follower
            .archive
            .run(move |it| check_not_relocated(it, number))
            .await?;
        for _ in 0..ATTEMPTS_MAX {
            let extent = self
                .follower
                .archive
                .run(|archive| archive.extent(1))
                .await?;
            if extent.numbers.is_empty() {
                return Err(Fault::local("it has no files"));
            }
            if self.write_end(server, extent.next()).await? {
                return Ok(());
            }
        }
        Err(Fault::Overtaken)
    }

    /// Returns false if `number` is taken.
    async fn write_end(&self, server: &Server, number: u64) -> Result<bool, Fault> {
        let archive = &self.follower.archive;
        let link = Link {
            content: Content::End,
            history: archive.history(),
            number,
            previous: None,
            writer: self.id,
            log_segment: 0,
            cluster: None,
            replaced: None,
            setback: None,
        };
        let (env, data, keys) = (
            server.env.clone(),
            server.folder().path().to_owned(),
            keys_of(server).await?,
        );
        let write = move |archive: &Archive| {
            let (draft, _) = Draft::make(&env, &data, link, None, |_| Some(BTreeSet::new()))?;
            archive.create(number, draft.finish(&keys, &[])?.1)
        };
        match archive.run(write).await {
            Err(Fault::Overtaken) => Ok(false),
            written => written.map(|()| true),
        }
    }

    async fn limit<T>(&self, step: impl Future<Output = Result<T, Fault>>) -> Result<T, String> {
        let target = &self.follower.archive.target;
        match timeout(STEP_TIME_MAX, step).await {
            Ok(result) => result.map_err(|fault| format!("the journal in {target}: {fault}")),
            Err(_) => Err(format!(
                "{target} does not answer, or the standby is still catching up"
            )),
        }
    }
}

/// Has all later journal files say which history this server has replaced.
async fn record_replaced(server: &Server, history: [u8; 8]) -> Result<(), Failure> {
    let kms = server.kms().ok_or(StoreError::Closed)?;
    let (expect, record) = kms.records.read_replaceable(&JournalRecord::name())?;
    let record = JournalRecord {
        replaced: Some(history),
        ..record.unwrap_or_default()
    };
    kms.records.put_journal_record(expect, &record).await
}

/// Fails if the main server was restored, or has gone on elsewhere or without a journal after this file.
fn check_not_abandoned(archive: &Archive, (number, time): (u64, UnixMillis)) -> Result<(), Fault> {
    check_not_relocated(archive, number)?;
    let backup = archive
        .backup_after(time, UnixMillis(i64::MAX))
        .map_err(Fault::Target)?;
    let journal = archive
        .successors()
        .map_err(Fault::Target)?
        .pop()
        .map(|it| it.name);
    let newer = journal.or(backup.map(|name| name.as_str().to_owned()));
    newer.map_or(Ok(()), |name| Err(Fault::Abandoned(name)))
}

fn check_not_relocated(archive: &Archive, number: u64) -> Result<(), Fault> {
    let target = relocation::new_target(archive, number).map_err(Fault::Target)?;
    target.map_or(Ok(()), |target| Err(Fault::Relocated(target)))
}

async fn keys_of(server: &Server) -> Result<SealedStore, Fault> {
    server.sealed_store().await.map_err(Fault::local)
}
