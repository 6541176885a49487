//! A server that keeps its records closed until it is promoted.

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
use strongroom_core::kms::Kms;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_hsm_api::command::Fit;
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
    /// See [`Server::standby_reads`].
    pub(super) reads: ArcSwapOption<Kms>,
    /// The version of `hsm.seal` that those records have last seen.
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

    /// Delivers the audit log of a server that a standby may replace, because that cannot deliver it.
    pub(super) async fn deliver_before_stop(&self, kms: &Arc<Kms>) {
        if self.delivery.is_some() && kms.records.is(Restriction::Superseded) {
            tracing::warn!("a superseded server delivers no audit events; keep its data folder");
        }
        let may_have_standby =
            self.settings.journal.is_some() && kms.is_current() && kms.may(Activity::RunSchedules);
        let Some(delivery) = self.delivery.as_ref().filter(|_| may_have_standby) else {
            return;
        };
        // Only durable records are delivered.
        let _unsynced = self.audit.settle().await;
        let log = audit_folder(self.folder.path());
        let delivered = timeout(DELIVERY_TIME_MAX, delivery::drain(kms, delivery, &log)).await;
        if !matches!(delivered, Ok(Ok(true))) {
            tracing::warn!(
                "some audit events are not delivered; they follow at the next start, unless a standby is promoted"
            );
        }
    }

    /// Accepts the store of a standby and opens it, on hold. It can be repeated after a failure.
    pub(super) async fn open_promoted(&self, event: &Record) -> Result<(), StartError> {
        // The key process refuses all keys until the store fits its new anchor, so calls wait for that.
        let pause = self.backups.following().map(|following| {
            following.stop_waiting();
            following.begin_change()
        });
        let anchored = self.anchor_promoted().await;
        if anchored.is_err() {
            self.save_standby_uses().await;
            self.close_standby_reads();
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

    /// Returns the lock on changes of the domain, once the anchor has the store.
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
