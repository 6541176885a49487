//! Carries the last uses of a serving standby to the main site, as sealed files in the target's folder
//! `standby-DOMAIN`. The journal brings them back, and the standby then stops repeating them.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{Next, Worker};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::unsealed::standbys::UseReport;
use strongroom_health::{Condition, Finding};
use strongroom_store::{SealedStore, read_file, replace_file};
use tempfile::spooled_tempfile;
use tokio::task::JoinHandle;

use super::{Serving, log_tail};
use crate::journal::archive::Archive;
use crate::journal::fault::Fault;
use crate::journal::numbering;
use crate::making::read_domain;
use crate::schedule::name::Series;
use crate::{Backups, STANDBY_FILE};

const PURPOSE: &[u8] = b"strongroom standby report v1";
/// The standby's own copy of its last report. It is sealed with the number 0.
const LOCAL_FILE: &str = "standby-uses";
/// Holds the number of the standby's last report in the target.
const NUMBER_FILE: &str = "standby-report";
const REPORT_BYTES_MAX: u32 = 256 << 20;
/// The most files that the main site reads. Each standby keeps one.
const REPORTS_MAX: usize = 64;

const TICK: Duration = Duration::from_millis(250);
/// The time after which a report is written in any case. It also tells the main site that none is missing.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// The least time between two reports, which grows by a second for each [`USES_PER_SECOND`].
const PAUSE_MIN: Duration = Duration::from_secs(1);
const USES_PER_SECOND: usize = 2_000;
const READ_INTERVAL: Duration = Duration::from_secs(5);

/// Writes the reports of a serving standby.
pub struct ReportWriter {
    backups: Arc<Backups>,
    serving: Arc<Serving>,
    /// When the last report was made, and the least pause after it.
    last: Option<(Instant, Duration)>,
    /// Runs apart, so that the local copy is kept while the target hangs.
    upload: Option<JoinHandle<Result<(), Fault>>>,
    /// The last report, until its upload begins.
    unsent: Option<Vec<u8>>,
    has_failed: bool,
}

/// Reads them at the main site.
pub struct ReportReader {
    backups: Arc<Backups>,
    /// The records and the term for which the files in `taken` were read.
    tenure: Option<(Weak<Core>, Option<u64>)>,
    taken: BTreeSet<u64>,
}

/// Set once the records have the uses of earlier processes. It also orders the writers of the copy.
#[derive(Default)]
struct Recalled(Mutex<bool>);

impl Backups {
    /// Returns the worker that reports the uses of a serving standby.
    pub fn report_writer(self: &Arc<Self>) -> Option<ReportWriter> {
        Some(ReportWriter {
            backups: Arc::clone(self),
            serving: Arc::clone(self.serving.as_ref()?),
            last: None,
            upload: None,
            unsent: None,
            has_failed: false,
        })
    }

    /// Returns the worker that reads those reports, if the server has a journal.
    pub fn report_reader(self: &Arc<Self>) -> Option<ReportReader> {
        self.journal_target()?;
        Some(ReportReader {
            backups: Arc::clone(self),
            tenure: None,
            taken: BTreeSet::new(),
        })
    }

    /// Keeps the uses that a serving standby has noted in `reads`, before it seals, stops or is promoted.
    pub async fn save_uses(&self, reads: Arc<Core>) -> Option<UseReport> {
        let name = self.serving.as_ref()?.following.options.name.clone();
        let data = self.site.data.clone();
        let saving = strongroom_workers::spawn_blocking(move || save(&reads, &name, &data));
        saving.await.ok()
    }

    /// Reports the standbys whose uses this server may lack.
    pub(crate) fn standbys_health(&self) -> Vec<Finding> {
        let core = self.core().filter(|core| core.may(Activity::Lead));
        let silent = core.and_then(|core| core.silent_standbys().ok());
        let findings = silent.into_iter().flatten().map(|standby| {
            let (name, heard) = (standby.name, iso8601(standby.heard.into()));
            Condition::StandbySilent.found(
                format!("the standby {name} has not reported the uses of keys since {heard}"),
                format!("run 'strongroom status' there; if it is gone for good, run `strongroom audit accept-gaps --standby {name}` here"),
            )
        });
        findings.collect()
    }

    fn report_folder(&self) -> Result<Archive, Fault> {
        let target = self.journal_target().ok_or(Fault::Overtaken)?;
        let series = Series {
            domain: read_domain(&self.site.data)?,
            history: None,
        };
        Ok(Archive::new(target, series).beside("standby"))
    }
}

impl Worker for ReportWriter {
    async fn round(&mut self) -> Next {
        if !self.backups.is_standby() {
            return Next::Stop;
        }
        if let Some(upload) = self.upload.take_if(|upload| upload.is_finished()) {
            let outcome = upload.await;
            self.note(outcome.unwrap_or_else(|error| Err(Fault::local(error))));
        }
        let Some(core) = self.backups.host().ok().and_then(|host| host.reads()) else {
            self.last = None;
            return Next::After(TICK);
        };
        let now = self.backups.site.env.clock.monotonic();
        let is_due = self.last.is_none_or(|(time, pause)| {
            // The main site lists a standby again, or in another history, when a new report arrives.
            let is_unlisted = locked(&self.serving.state)
                .file
                .is_some_and(|it| !it.is_listed);
            let wait = match (
                UseReport::has_unreported_uses(&core),
                self.has_failed || is_unlisted,
            ) {
                (true, _) => pause,
                (false, true) => pause.max(READ_INTERVAL),
                (false, false) => IDLE_INTERVAL,
            };
            now.since(time) >= wait.min(IDLE_INTERVAL)
        });
        if is_due && let Some(report) = self.backups.save_uses(core).await {
            let seconds = (report.count() / USES_PER_SECOND) as u64;
            self.last = Some((now, PAUSE_MIN + Duration::from_secs(seconds)));
            self.unsent = minicbor::to_vec(&report).ok();
        }
        if self.upload.is_none()
            && let Some(report) = self.unsent.take()
        {
            self.upload = Some(strongroom_workers::spawn(send(
                Arc::clone(&self.backups),
                report,
            )));
        }
        Next::After(TICK)
    }
}

impl ReportWriter {
    fn note(&mut self, outcome: Result<(), Fault>) {
        self.has_failed = outcome.is_err();
        // Another standby has taken the number, and the next attempt takes another.
        let fault = outcome.err().filter(|it| !matches!(it, Fault::Overtaken));
        let finding = fault.map(|fault| {
            Condition::StandbySilent.found(
                format!("this standby cannot report the uses of keys: {fault}"),
                "let it reach the backup target, and create and delete files there",
            )
        });
        self.serving
            .change_state(|state| state.unreported = finding);
    }
}

impl Worker for ReportReader {
    async fn round(&mut self) -> Next {
        // A failure of the target has its own condition, and so has a standby that is not heard.
        if let Err(fault) = self.read().await {
            tracing::debug!(%fault, "cannot read the reports of standbys");
        }
        Next::After(READ_INTERVAL)
    }
}

impl ReportReader {
    async fn read(&mut self) -> Result<(), Fault> {
        self.publish().await;
        let Some(core) = self.backups.core().filter(|core| core.may(Activity::Lead)) else {
            return Ok(());
        };
        let (records, term) = (Arc::downgrade(&core), core.records.leading_term());
        drop(core);
        // The uses of a report wait in memory, so other records need it again.
        let tenure = self.tenure.replace((records.clone(), term));
        if !tenure.is_some_and(|earlier| earlier.0.ptr_eq(&records) && earlier.1 == term) {
            self.taken.clear();
        }
        let folder = self.backups.report_folder()?;
        let listed = folder.run(|folder| folder.numbers(1)).await?;
        let listed = BTreeSet::from_iter(listed.into_iter().rev().take(REPORTS_MAX));
        let mut reports = Vec::new();
        for number in listed.difference(&self.taken).copied() {
            let sealed = match folder.run(move |folder| download(folder, number)).await {
                // Its standby has just replaced it.
                Err(fault) if fault.is_of_one_file() => continue,
                sealed => sealed?,
            };
            let core = records.upgrade().ok_or(Fault::Overtaken)?;
            reports
                .extend(open(core.records.journal_keys(), number, &sealed).map(|it| (number, it)));
        }
        let core = records.upgrade().ok_or(Fault::Overtaken)?;
        if core.take_reports(&reports).await? {
            // The standby waits for this file, and searches must say what they lack before it serves.
            self.publish().await;
            core.records.flush_journal().await;
        }
        self.taken = listed;
        Ok(())
    }

    async fn publish(&self) {
        let reads = || self.backups.host().ok()?.reads();
        let Some(core) = self.backups.core().or_else(reads) else {
            return;
        };
        let data = self.backups.site.data.clone();
        let publishing = strongroom_workers::spawn_blocking(move || {
            let published = core.publish_standbys(&data);
            core.record_job("the list of standbys", published.as_ref().err());
        });
        drop(publishing.await);
    }
}

/// Returns whether `data` is the data folder of a standby that has served.
pub fn has_served(data: &Path) -> bool {
    [STANDBY_FILE, LOCAL_FILE]
        .iter()
        .all(|file| data.join(file).exists())
}

/// Returns the report of `core`, and keeps a copy for the next process. Blocks.
fn save(core: &Core, name: &str, data: &Path) -> UseReport {
    let (keys, recalled) = (
        core.records.journal_keys(),
        core.extensions.get::<Recalled>(),
    );
    let mut is_recalled = locked(&recalled.0);
    if !std::mem::replace(&mut *is_recalled, true) {
        if let Err(error) = log_tail::note_uses(core, &data.join(LOCAL_FILE)) {
            tracing::warn!(%error, "cannot read the audit log; the uses just before a crash are lost");
        }
        match read_file(&data.join(LOCAL_FILE), REPORT_BYTES_MAX.into()) {
            Ok(None) => {}
            read => match read
                .ok()
                .flatten()
                .and_then(|sealed| open(keys, 0, &sealed))
            {
                Some(earlier) => earlier.note(core),
                None => tracing::warn!("{LOCAL_FILE} is damaged; unreported uses of keys are lost"),
            },
        }
    }
    let report = UseReport::collect(core, name);
    let sealed = keys.seal_value(&purpose(0), &minicbor::to_vec(&report).unwrap_or_default());
    if let Err(error) = replace_file(data, LOCAL_FILE, &sealed) {
        tracing::warn!(%error, "cannot keep the uses of keys for a restart");
    }
    report
}

/// Stores `report` in the target, and removes the one that it replaces.
async fn send(backups: Arc<Backups>, report: Vec<u8>) -> Result<(), Fault> {
    let (site, folder) = (&backups.site, backups.report_folder()?);
    let (keys, now, data) = (site.store().await?, site.env.clock.now(), site.data.clone());
    folder
        .run(move |folder| upload(folder, &keys, &report, now, &data))
        .await
}

fn upload(
    folder: &Archive,
    keys: &SealedStore,
    report: &[u8],
    now: UnixMillis,
    data: &Path,
) -> Result<(), Fault> {
    let listed = folder.numbers(1)?;
    if listed.is_empty() {
        // Nobody would read a report in an empty mount point.
        if folder.lacks_journals()? {
            return Err(Fault::without_journals());
        }
        folder.prepare()?;
    }
    let previous = read_file(&data.join(NUMBER_FILE), 8).ok().flatten();
    let previous = previous.and_then(|bytes| Some(u64::from_be_bytes(bytes.try_into().ok()?)));
    let last = listed.last().copied().max(previous).unwrap_or(0);
    let number = numbering::by_clock(now).max(last.saturating_add(1));
    let mut content = spooled_tempfile(REPORT_BYTES_MAX as usize);
    content
        .write_all(&keys.seal_value(&purpose(number), report))
        .map_err(Fault::local)?;
    folder.create(number, content)?;
    let noted = replace_file(data, NUMBER_FILE, &number.to_be_bytes());
    if let Some(previous) = previous.filter(|previous| listed.contains(previous)) {
        let deleted = folder.target.journals().delete(&folder.name, previous);
        deleted.map_err(Fault::Target)?;
    }
    noted.map_err(Fault::local)
}

fn download(folder: &Archive, number: u64) -> Result<Vec<u8>, Fault> {
    let mut sealed = Vec::new();
    let mut source = folder.open(number)?.take(REPORT_BYTES_MAX.into());
    source.read_to_end(&mut sealed).map_err(Fault::of_read)?;
    Ok(sealed)
}

/// Returns `None` unless `sealed` is the authentic report `number`.
fn open(keys: &SealedStore, number: u64, sealed: &[u8]) -> Option<UseReport> {
    minicbor::decode(&keys.open_value(&purpose(number), sealed)?).ok()
}

/// Binds a report to its number, so that a copy of an old one cannot pass for a new one.
fn purpose(number: u64) -> Vec<u8> {
    [PURPOSE, &number.to_be_bytes()].concat()
}
