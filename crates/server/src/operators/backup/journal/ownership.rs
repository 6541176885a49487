//! Decides whether a server may continue a journal, and from where.

use std::sync::Arc;

use strongroom_audit::{Record, Value};
use strongroom_aws::time::iso8601;
use strongroom_core::audit::server_events::{encoded, of_server};
use strongroom_core::failure::Failure;
use strongroom_core::kms::Kms;
use strongroom_core::storage::records::restores::JournalRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_health::Condition;
use strongroom_store::Expect;
use strongroom_store::replica::Relation;

use super::archive::Archive;
use super::fault::Fault;
use super::file::JournalFile;
use super::relocation;
use crate::operators::backup::link::Content;
use crate::server::Server;

/// The most writer IDs that a store remembers.
const WRITERS_MAX: usize = 1024;

/// The right to write a journal, for one term of one process.
pub(super) struct Claim {
    pub(super) archive: Archive,
    pub(super) term: u64,
    pub(super) writer: u64,
    /// See [`JournalRecord::replaced`].
    pub(super) replaced: Option<[u8; 8]>,
    /// The number of the next file.
    pub(super) next: u64,
    /// The last usable file.
    pub(super) last: Option<JournalFile>,
    /// Whether a restore cannot reach the next file, which must then be a full one.
    pub(super) has_gap: bool,
}

impl Claim {
    /// Returns the file that the next changes apply to.
    pub(super) fn base(&self) -> Option<&JournalFile> {
        self.last.as_ref().filter(|_| !self.has_gap)
    }
}

/// Returns the term in which `kms` leads, which is 0 on a single server.
pub(super) fn leading_term(kms: &Kms) -> Option<u64> {
    let Some(nodes) = kms.nodes() else {
        return Some(0);
    };
    let progress = nodes.replica().progress();
    progress.is_leading.then_some(progress.position.term)
}

/// Returns the records, if the server still leads in `term`. Never hold them while using the target.
pub(super) fn records_in(server: &Server, term: u64) -> Result<Arc<Kms>, Fault> {
    let kms = server
        .last_kms()
        .filter(|kms| leading_term(kms) == Some(term));
    kms.ok_or(Fault::Overtaken)
}

/// Reads the end of the journal, and commits a new writer ID. No file of this process is beyond
/// the store's sequence `own_sequence`.
pub(super) async fn claim(
    server: &Server,
    archive: Archive,
    term: u64,
    own_sequence: u64,
) -> Result<Claim, Fault> {
    check_successors(server, &archive, term).await?;
    let extent = archive.run(|archive| archive.extent(1)).await?;
    let mut last = None;
    for &number in extent.numbers.iter().rev() {
        match archive
            .run(move |it| it.check(number, it.open(number)?))
            .await
        {
            Ok(file) if file.is_authentic(records_in(server, term)?.records.journal_keys()) => {
                last = Some(file);
                break;
            }
            Err(fault) if !fault.is_of_one_file() => return Err(fault),
            _ => tracing::warn!(
                file = archive.path(number),
                "skipping an unusable journal file"
            ),
        }
    }
    if let Some(end) = last.as_ref().filter(|it| it.link.content == Content::End) {
        let kms = records_in(server, term)?;
        record_end(&kms, end).await?;
        return Err(Fault::Overtaken);
    }
    archive
        .run(|it| {
            it.target
                .journals()
                .prepare(&it.name)
                .map_err(Fault::Target)
        })
        .await?;
    let kms = records_in(server, term)?;
    let Registration {
        writer,
        replaced,
        former_target,
    } = register(&kms, &archive, last.as_ref(), own_sequence).await?;
    drop(kms);
    if let Some(former) = former_target {
        relocation::mark(&archive, &former).await;
    }
    let next = extent.next();
    let has_gap = !last
        .as_ref()
        .is_some_and(|it| it.link.number + 1 == next && extent.reaches(it.link.number));
    Ok(Claim {
        archive,
        term,
        writer,
        replaced,
        next,
        last,
        has_gap,
    })
}

/// A new writer ID, and what the store knew before it.
struct Registration {
    writer: u64,
    replaced: Option<[u8; 8]>,
    former_target: Option<String>,
}

async fn register(
    kms: &Kms,
    archive: &Archive,
    last: Option<&JournalFile>,
    own_sequence: u64,
) -> Result<Registration, Fault> {
    let (expect, record) = kms
        .records
        .read_replaceable::<JournalRecord>(&JournalRecord::name())?;
    let is_damaged = record.is_none() && expect != Expect::Absent;
    let mut record = record.unwrap_or_default();
    if let Some(file) = last {
        let (former, end) = match record
            .writers
            .iter()
            .position(|(id, _)| *id == file.link.writer)
        {
            Some(index) => record.writers.remove(index),
            None if is_damaged => (file.link.writer, Some(file.sequence)),
            None => return Err(Fault::OtherWriter),
        };
        if is_ahead(kms, file, end.unwrap_or(own_sequence)) {
            return Err(Fault::OtherWriter);
        }
        // Among the newest, because it is needed until this writer has stored a file.
        record.writers.push((former, end));
    }
    let writer = u64::from_be_bytes(kms.env.random_bytes());
    record.writers.push((writer, None));
    record
        .writers
        .drain(..record.writers.len().saturating_sub(WRITERS_MAX));
    let former_target = record.target.replace(archive.target.to_string());
    kms.records.put_journal_record(expect, &record).await?;
    Ok(Registration {
        writer,
        replaced: record.replaced,
        former_target,
    })
}

/// Looks for later histories in the target. A promotion supersedes the server even if its end was
/// never written, or was removed. Any other may be a test copy's, and is only reported.
pub(super) async fn check_successors(
    server: &Server,
    archive: &Archive,
    term: u64,
) -> Result<(), Fault> {
    let successors = archive
        .run(|it| it.successors().map_err(Fault::Target))
        .await?;
    let own = Some(archive.history().unwrap_or_default());
    for successor in &successors {
        // An unreadable one must not stop this server, and is reported below.
        let Ok(Some(file)) = successor
            .run(move |it| it.last_file_if(|link| link.replaced == own))
            .await
        else {
            continue;
        };
        let kms = records_in(server, term)?;
        if file.is_authentic(kms.records.journal_keys()) {
            record_end(&kms, &file).await?;
            return Err(Fault::Overtaken);
        }
    }
    let fork = successors.last().and_then(|it| it.series.history).map(|history| {
Condition::HistoryForked.found(
format!("{} has files of the later history {history}", archive.target),
"if that copy has replaced this server, stop this one; otherwise stop the copy, and remove its journal and backups",
)
});
    server.journal.progress().fork = fork;
    Ok(())
}

/// Returns whether `file` has commits that the store lacks. After `strongroom move`, that is unknown.
fn is_ahead(kms: &Kms, file: &JournalFile, own_sequence: u64) -> bool {
    match (file.link.cluster, kms.nodes().map(|nodes| nodes.replica())) {
        (None, None) => file.sequence > own_sequence,
        (Some((history, position)), Some(replica)) if history == replica.history() => {
            matches!(
                replica.relation_to(position),
                Relation::Ahead | Relation::Diverged
            )
        }
        _ => false,
    }
}

async fn record_end(kms: &Kms, end: &JournalFile) -> Result<(), Failure> {
    let (expect, _) = kms
        .records
        .read_replaceable::<JournalRecord>(&JournalRecord::name())?;
    let record = JournalRecord {
        ended: Some(end.id.time),
        ..JournalRecord::default()
    };
    let time = iso8601(end.summary.made);
    let event = Record {
        details: Some(Value::texts([("promotionTime", time.as_str())])),
        ..of_server(&kms.env, "SupersedeServer")?
    };
    let changes = Changes::default()
        .put(JournalRecord::name(), expect, &record)
        .put_outbox(&event.event_id, &encoded(&event)?);
    kms.records.commit(changes.using_reserve()).await
}
