//! The standby role, in which a server keeps its records closed until it is promoted.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use strongroom_audit::Record;
use strongroom_backup::STANDBY_FILE;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::Cause;
use strongroom_core::key_process::anchor::AnchorError;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_core::state::hold;
use strongroom_core::unsealed::{Core, standbys};
use strongroom_key_protocol::command::Fit;
use strongroom_service_cloudtrail::delivery;
use strongroom_store::remove_file;
use tokio::sync::MutexGuard;
use tokio::time::timeout;

use super::{Server, StartError, key_process_failed};

/// How long a stop waits for the delivery of audit events.
const DELIVERY_TIME_MAX: Duration = Duration::from_secs(5);

pub(super) struct Role {
    is_standby: AtomicBool,
    pub(super) is_unsealed: AtomicBool,
    /// The records from which a serving standby answers calls; see [`Server::standby_reads`].
    pub(super) reads: ArcSwapOption<Core>,
    /// The version of `hsm.seal` when `reads` was last opened or refreshed.
    pub(super) seal_version: AtomicU64,
}

impl Role {
    pub(super) fn of(data: &Path) -> Self {
        Self {
            is_standby: data.join(STANDBY_FILE).try_exists().unwrap_or(true).into(),
            is_unsealed: AtomicBool::new(false),
            reads: ArcSwapOption::empty(),
            seal_version: AtomicU64::new(0),
        }
    }

    pub(super) fn is_standby(&self) -> bool {
        self.is_standby.load(Ordering::Relaxed)
    }
}

impl Server {
    /// Returns whether this server is a standby, sealed or not.
    pub fn is_standby(&self) -> bool {
        self.role.is_standby()
    }

    /// Stops the serving standbys after [`Self::begin_seal_hold`], if this is a single server. One
    /// node cannot know that the other nodes have begun a seal hold too, so a cluster needs
    /// `seal --all`.
    pub async fn halt_standbys_if_single(&self) -> Result<(), String> {
        if self.is_node() {
            return Ok(());
        }
        self.halt_standbys().await.map_err(|standby| {
            format!(
                "{standby} may go on decrypting; if this is the live main site, check with \
                 'strongroom status' there, and run 'strongroom seal' there"
            )
        })
    }

    /// Stops the serving standbys, once all nodes have begun a seal hold. The error names the
    /// standbys that may not learn of the hold, with the cause.
    pub async fn halt_standbys(&self) -> Result<(), String> {
        // No standby follows another standby or a superseded server.
        if self.is_standby() || self.has_restriction(Restriction::Superseded) {
            return Ok(());
        }
        let core = self.core();
        let stored = core.as_ref().and_then(|core| core.other_standbys().ok());
        let mut listed = match stored {
            Some(listed) => listed,
            None => standbys::listed_in(self.folder.path())
                .map_err(|error| format!("any standby ({error})"))?,
        };
        listed.retain(|standby| standby.until.is_none());
        if listed.is_empty() {
            return Ok(());
        }
        let cause = match core {
            None => "this server was already sealed, so it has told no standby now",
            Some(core) if core.records.is(Restriction::Restored) => {
                "a restored server that is not resumed tells no standby"
            }
            Some(core) if !core.halt_standbys().await => "the journal cannot be written",
            Some(_) => {
                listed.retain(|standby| standby.is_silent(self.env.clock.now()));
                "it may not reach the backup target"
            }
        };
        let names = Vec::from_iter(listed.into_iter().map(|standby| standby.name));
        match names.is_empty() {
            true => Ok(()),
            false => Err(format!("the standby {} ({cause})", names.join(", "))),
        }
    }

    /// Delivers the audit log to the trails before a server stops. A standby that replaces it can
    /// deliver only the part of that log that was copied to the backup target, and only if the
    /// store is finalized at version 5 (see `retention::adoption`).
    pub(super) async fn deliver_before_stop(&self, core: &Arc<Core>) {
        if self.delivery.is_some() && core.records.is(Restriction::Superseded) {
            tracing::warn!("a superseded server delivers no audit events; keep its data folder");
        }
        let may_have_standby = self.settings.journal.is_some()
            && core.is_current()
            && core.may(Activity::RunSchedules);
        let Some(delivery) = self.delivery.as_ref().filter(|_| may_have_standby) else {
            return;
        };
        // Only durable records are delivered.
        let _unsynced = self.audit.settle().await;
        let log = audit_folder(self.folder.path());
        let delivered = timeout(DELIVERY_TIME_MAX, delivery::drain(core, delivery, &log)).await;
        if !matches!(delivered, Ok(Ok(true))) {
            tracing::warn!(
                "some audit events are not delivered; they follow at the next start, unless a standby is promoted"
            );
        }
    }

    /// Checks for the usual failures of a promotion while it can still be abandoned: before the
    /// main server is stopped, and before the key process stops accepting the store that was
    /// replayed from the journal.
    pub(super) async fn check_promotion(&self) -> Result<(), AnchorError> {
        hold::mark(self.folder.path()).map_err(AnchorError::NotHeld)?;
        self.store_anchor.prepare(&self.client()?).await?;
        let synced = self.audit.settle().await;
        synced.map_err(|_| AnchorError::NotAudited)
    }

    /// Anchors the store of a promoted standby, and opens its records. The server is then on hold,
    /// like a restored one. This can be repeated after a failure.
    pub(super) async fn open_promoted(&self, event: &Record) -> Result<(), StartError> {
        // The key process refuses all keys until the store fits its new anchor, so calls are paused
        // until then.
        let pause = self.backups.following().map(|following| {
            following.stop_waiting();
            following.begin_change()
        });
        let anchored = self.anchor_promoted().await;
        if anchored.is_err() && pause.is_some() {
            self.restart_key_process().await;
        }
        drop(pause);
        let _changing = anchored?;
        let failed = |cause: Cause| StartError::Records(cause.into());
        let event = encoded(event).map_err(StartError::Records)?;
        let appended = self.audit.append(event, Durability::Synced).await;
        appended.map_err(|_| failed(Cause::Audit))?;
        remove_file(self.folder.path(), STANDBY_FILE)
            .map_err(|error| failed(Cause::File(STANDBY_FILE, error.kind())))?;
        self.role.is_standby.store(false, Ordering::Relaxed);

        self.open_records().await
    }

    /// Restarts the key process after a failed promotion, so that a serving standby can be unsealed
    /// again. A key process that has compared the store with an anchor no longer accepts a store
    /// that is replayed from the journal.
    async fn restart_key_process(&self) {
        tracing::warn!("the promotion has failed; the standby must be unsealed again");
        let _changing = self.changing.lock().await;
        self.save_standby_uses().await;
        self.close_records();
        self.key_process.disconnect();
        drop(self.take_process());
    }

    /// Anchors the promoted store, and returns the guard that excludes changes of the domain.
    async fn anchor_promoted(&self) -> Result<MutexGuard<'_, ()>, StartError> {
        let found = self.show_anchor().await.map_err(StartError::Anchor)?;
        let changing = self.changing.lock().await;
        if found.fit != Fit::Fits {
            let sequence = found.store.map_or(0, |store| store.sequence);
            let accepted = self.accept(sequence, "promotion of the standby").await;
            accepted.map_err(StartError::Anchor)?;
        }
        if self.standby_reads().is_some() {
            self.attach(&self.client().map_err(key_process_failed)?)
                .await?;
        }
        Ok(changing)
    }
}
