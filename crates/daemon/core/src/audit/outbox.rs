//! The audit outbox. The record of a mutation is committed together with the change, and this
//! module then moves it to the audit log. No record is lost or written twice. A damaged entry is
//! skipped, and never blocks later ones.

mod logged;

use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};

use strongroom_audit::Record;
use strongroom_base::UnixMillis;
use tokio::sync::Mutex;

use crate::audit::copies::{COPIES_FOLDER, Holders};
use crate::audit::log::AuditLog;
use crate::failure::{Cause, Failure};
use crate::state::State;
use crate::storage::repository::{Changes, OutboxEntry};

/// The number of records that are moved at once, and deleted in one commit.
const PAGE: usize = 250;
/// The number of pages that one run moves. The rest waits for the next run.
const PAGES_PER_TURN: usize = 32;
/// The maximum number of damaged entries that are tracked.
const DAMAGED_MAX: usize = 65_536;
/// In a cluster, the most already logged entries that are kept in the outbox because no other node
/// has a copy of their records yet.
const UNCOPIED_MAX: usize = 1000;

/// The state of moving records from the outbox to the log.
#[derive(Default)]
pub struct Outbox {
    damaged: Mutex<Damaged>,
    /// Whether the entries that were already in the outbox when the server was unsealed have all
    /// reached the log.
    is_recovered: AtomicBool,
    /// The other nodes' copies of this node's log. Before an entry is deleted, they get time to
    /// receive its record.
    pub holders: Holders,
}

/// Store keys of entries that cannot be read.
#[derive(Default)]
struct Damaged(HashSet<Vec<u8>>);

impl Damaged {
    fn note(&mut self, entry: Vec<u8>) {
        if self.0.len() < DAMAGED_MAX && self.0.insert(entry) {
            tracing::error!("skipping a damaged record in the audit outbox");
        }
    }
}

/// Moves the records in the outbox to the audit log.
pub async fn empty(state: &State, log: &AuditLog, outbox: &Outbox) -> Result<(), Failure> {
    let mut damaged = outbox.damaged.lock().await;
    let mut after = None;
    let mut room = UNCOPIED_MAX;
    for _ in 0..PAGES_PER_TURN {
        let page = state.records.outbox(after.as_ref(), PAGE)?;
        page.damaged
            .into_iter()
            .for_each(|entry| damaged.note(entry));
        let mut readable = Vec::new();
        for entry in page.entries {
            match Record::decode(&entry.payload) {
                Ok(record) if AuditLog::fits_size_limit(&entry.payload) => {
                    readable.push((record.time, entry))
                }
                _ => damaged.note(entry.event_id.into_bytes()),
            }
        }
        // The store does not return them in chronological order.
        readable.sort_by_key(|(time, _)| *time);
        skip_logged(state, log, outbox, &readable).await?;
        let entries = readable.into_iter().map(|(_, entry)| entry).collect();
        move_all(state, log, outbox, entries, &mut room).await?;
        after = page.next;
        if after.is_none() {
            log.forget_start();
            outbox.is_recovered.store(true, Ordering::Relaxed);
            break;
        }
    }
    let count = u64::try_from(damaged.0.len()).unwrap_or(u64::MAX);
    log.set_unreadable_entries(count);
    Ok(())
}

/// Finds the `entries` whose records are already in an audit log, and makes `log` skip them.
/// Another node, or this node before a restart, may have logged a record without deleting its
/// entry.
async fn skip_logged(
    state: &State,
    log: &AuditLog,
    outbox: &Outbox,
    entries: &[(UnixMillis, OutboxEntry)],
) -> Result<(), Failure> {
    let is_recovered = outbox.is_recovered.load(Ordering::Relaxed);
    let mut times = BTreeSet::new();
    for (time, entry) in entries {
        let is_new = is_recovered && state.records.is_own_outbox_entry(entry)?;
        if !is_new && !log.is_known(&entry.event_id) {
            times.insert(*time);
        }
    }
    if times.is_empty() || !log.folder().join(COPIES_FOLDER).exists() {
        return Ok(());
    }
    let folder = log.folder().to_owned();
    let found = strongroom_workers::spawn_blocking(move || logged::find(&folder, &times)).await;
    let found = found.map_err(|_| Cause::Task("searching the audit log"))?;
    let event_ids = entries.iter().map(|(_, entry)| &entry.event_id);
    log.add_known(event_ids.filter(|id| found.contains(*id)));
    Ok(())
}

/// Appends `entries` to the log, and deletes them from the outbox. A crash between the two steps
/// leaves a record in both places, so the log skips the records that it already holds. While no
/// other node has a copy of the records, up to `room` entries stay in the outbox.
async fn move_all(
    state: &State,
    log: &AuditLog,
    outbox: &Outbox,
    mut entries: Vec<OutboxEntry>,
    room: &mut usize,
) -> Result<(), Failure> {
    if entries.is_empty() {
        return Ok(());
    }
    let records: Vec<_> = entries
        .iter_mut()
        .map(|entry| (entry.event_id.clone(), std::mem::take(&mut entry.payload)))
        .collect();
    let appended = log.append_once(&records).await;
    appended.map_err(|_| Failure::Internal(Cause::Audit))?;
    if let Some(nodes) = state.nodes()
        && !outbox.holders.wait(nodes, log.durable_end()).await
    {
        *room -= entries.drain(..entries.len().min(*room)).len();
        if entries.is_empty() {
            return Ok(());
        }
    }
    // The deletion may use the space that the store reserves for a full disk, because it frees
    // pages that the outbox entries of further revocations need.
    let changes = Changes::default().using_reserve();
    let changes = entries.iter().fold(changes, Changes::delete_outbox);
    state.records.commit_from_any_node(changes).await?;
    log.forget_known(entries.iter().map(|entry| &entry.event_id));
    Ok(())
}
