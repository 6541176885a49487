//! Takes the right to continue a journal, if the store is current.

use std::sync::Arc;

use strongroom_core::storage::records::lineage::Point;
use strongroom_core::storage::records::restores::JournalRecord;
use strongroom_core::unsealed::Core;

use super::probe;
use crate::Backups;
use crate::journal::archive::Archive;
use crate::journal::fault::{Fault, Flaw};
use crate::journal::file::JournalFile;
use crate::journal::numbering;
use crate::journal::replayed::apply_intents;
use crate::link::Sharing;
use crate::takeover::decision::Role;
use crate::takeover::evidence::{Evidence, History};
use crate::takeover::{Verdict, record_end};

/// The right to write a journal, for one span.
pub(super) struct Claim {
    pub(super) archive: Archive,
    pub(super) term: u64,
    pub(super) span: u64,
    /// The store's last point before that span, until the first file is attempted.
    pub(super) origin: Option<Point>,
    /// See [`JournalRecord::replaced`].
    pub(super) replaced: Option<[u8; 8]>,
    pub(super) retaken_from: Option<u64>,
    /// The number of the next file.
    pub(super) next: u64,
    /// A full file, before which nothing needs to be listed.
    pub(super) full: u64,
    /// The last usable file.
    pub(super) last: Option<JournalFile>,
    /// Whether a restore cannot reach the next file, which must then be a full one.
    pub(super) has_gap: bool,
    /// Whether numbers were skipped, so that another writer could have chosen different ones.
    pub(super) has_skipped: bool,
}

/// The file that a running writer would have stored next.
#[derive(Clone, Copy)]
pub(super) struct Interrupted {
    pub(super) span: u64,
    pub(super) next: u64,
}

impl Claim {
    pub(super) fn last_sharing(&self) -> Option<Sharing> {
        self.last.as_ref()?.link.sharing
    }

    /// Returns the file that the next changes apply to.
    pub(super) fn base(&self) -> Option<&JournalFile> {
        self.last.as_ref().filter(|_| !self.has_gap)
    }
}

impl Backups {
    /// Returns the records, if the server still leads in `term`. Never hold them while using the target.
    pub(super) fn records_in(&self, term: u64) -> Result<Arc<Core>, Fault> {
        let core = self
            .last_core()
            .filter(|core| core.records.leading_term() == Some(term));
        core.ok_or(Fault::Overtaken)
    }

    /// Compares the store with the target, and begins a span. Returns `None` if the server has given way.
    pub(super) async fn claim(
        &self,
        term: u64,
        interrupted: Option<Interrupted>,
    ) -> Result<Option<(Claim, Vec<History>)>, Fault> {
        let deciding = self.deciding.lock().await;
        if !self.records_in(term)?.records.writes_journal() {
            return Ok(None);
        }
        let store = self.describe_open_store().await?;
        let archive = store.archive.clone();
        // This checks the mount, and creates a folder that was never used.
        archive
            .run(|archive| archive.backups().map_err(Fault::Target))
            .await?;
        let evidence = Evidence {
            own: self.read_own(&archive).await?,
            others: self.read_others(&archive, &[]).await?,
        };
        if let Some(end) = evidence
            .own
            .end
            .as_ref()
            .or(store.promotion(&evidence.others))
        {
            record_end(&*self.records_in(term)?, end).await?;
            return Ok(None);
        }
        let has_successor =
            evidence.own.held.is_some() || self.is_replaced(&archive, &evidence.others).await?;
        let role = match has_successor {
            // Another server took its place when it did not answer, as if it had been stopped.
            true => Role::Newcomer,
            false => self.role_after(&archive, interrupted).await?,
        };
        self.snapshots.set_refused(true);
        let retaken_from = match Box::pin(self.judge(&store, &evidence, role)).await? {
            Verdict::Current => None,
            Verdict::Retake(span) => Some(span),
            Verdict::CommitIntents(intents) => {
                // Calls that wait for a copy would keep the records open.
                self.release_waiters();
                self.reopen(async { Ok(apply_intents(&*self.site.engine, intents).await?) })
                    .await?;
                return Ok(None);
            }
            Verdict::GiveWay(step) => {
                self.records_in(term)?;
                self.give_way(&store, step).await?;
                return Ok(None);
            }
        };

        let has_seen_end =
            probe::has_confirmed_leader(&*self.records_in(term)?) || interrupted.is_some();
        if !self.choose_history(&store, &evidence, has_seen_end).await? {
            return Ok(None);
        }
        drop(deciding);
        self.snapshots.set_refused(false);
        let lineage = store.lineage.unwrap_or_default();
        let full = lineage.first_file.unwrap_or(1);
        let extent = archive
            .run(move |archive| {
                archive.prepare()?;
                archive.extent(full)
            })
            .await?;
        let listed = evidence.own.listed;
        if extent.numbers.last().is_some_and(|last| *last != listed) {
            return Err(Fault::Overtaken);
        }
        let known = store
            .last_stored
            .max(extent.next() - 1)
            .max(lineage.target.is_some().into());
        let has_skipped = listed < known;
        let next = match has_skipped {
            true => numbering::after_loss(known, self.site.env.clock.now()),
            false => listed + 1,
        };
        let last = evidence.own.tip.map(|tip| tip.file);
        if next > numbering::NUMBER_MAX {
            return Err(archive.flawed(listed, Flaw::Foreign));
        }
        let mut origin = None;
        let register = |record: &mut JournalRecord| {
            origin = record.last_point();
            record.target = Some(archive.target.to_string());
            record.first_file = has_skipped.then_some(next).or(record.first_file);
        };
        let needed = last.as_ref().map(|file| file.link.writer);
        let span = self
            .records_in(term)?
            .records
            .begin_span(needed, register)
            .await?;
        if let Some(former) = &lineage.target {
            self.leave(&archive, former).await;
        }
        let is_connected = last
            .as_ref()
            .is_some_and(|file| file.link.number + 1 == next && extent.reaches(file.link.number));
        let claim = Claim {
            archive,
            term,
            span,
            origin,
            replaced: lineage.replaced,
            retaken_from,
            next,
            full,
            last,
            has_gap: !is_connected || retaken_from.is_some(),
            has_skipped,
        };
        Ok(Some((claim, evidence.others)))
    }

    async fn role_after(
        &self,
        archive: &Archive,
        interrupted: Option<Interrupted>,
    ) -> Result<Role, Fault> {
        let Some(Interrupted { span, next }) = interrupted else {
            return Ok(Role::Newcomer);
        };
        // If this process did not store that file, its memory was reverted too.
        Ok(match self.read_file(archive, next).await? {
            Some(found) if found.point.span == span => Role::Newcomer,
            _ => Role::Writer,
        })
    }
}
