//! The steps that open, close or seal the server during a takeover, in which it becomes the writer
//! of its backup journal (docs/design/takeover.md).

use std::sync::Arc;

use strongroom_audit::Record;
use strongroom_backup::Host;
use strongroom_core::catalog::Task;
use strongroom_core::domain::{DomainError, distribution};
use strongroom_core::key_process::anchor::AnchorError;
use strongroom_core::restriction::Restriction;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::hsm_hosting;

use super::{Server, StartError, URGENT_FLUSH_TIME_MAX, settle_within};

impl Host for Server {
    fn records(&self) -> Option<Arc<Core>> {
        self.core()
    }

    fn last_records(&self) -> Option<Arc<Core>> {
        self.previous().upgrade()
    }

    fn reads(&self) -> Option<Arc<Core>> {
        self.standby_reads()
    }

    fn open_reads(&self) -> Task<'_, Result<(), String>> {
        Box::pin(async {
            self.open_standby_reads()
                .await
                .map_err(|error| match error {
                    StartError::Anchor(AnchorError::Mismatch(_)) => {
                        "the key process does not accept the standby's store".to_owned()
                    }
                    other => other.to_string(),
                })
        })
    }

    fn is_standby(&self) -> bool {
        self.role.is_standby()
    }

    fn is(&self, restriction: Restriction) -> bool {
        self.has_restriction(restriction)
    }

    fn reopen<'h>(&'h self, work: Task<'h, ()>) -> Task<'h, Result<(), String>> {
        Box::pin(async {
            self.reopen_after(work)
                .await
                .map_err(|error| error.to_string())
        })
    }

    fn adopt_seal(&self) -> Task<'_, Result<(), String>> {
        Box::pin(async {
            let _changing = self.changing.lock().await;
            self.load_new_seal()
                .await
                .map_err(|error| error.to_string())
        })
    }

    fn prepare_promotion(&self) -> Task<'_, Result<(), String>> {
        Box::pin(async {
            self.check_promotion()
                .await
                .map_err(|error| error.to_string())
        })
    }

    fn leave_standby<'h>(&'h self, event: &'h Record) -> Task<'h, Result<(), String>> {
        Box::pin(async {
            let was_serving = self.standby_reads().is_some();
            self.open_promoted(event).await.map_err(|error| {
                match was_serving && self.is_standby() && self.standby_reads().is_none() {
                    true => {
                        format!("{error}; the standby refuses calls until it is unsealed again")
                    }
                    false => error.to_string(),
                }
            })
        })
    }
}

impl Server {
    /// Loads the `hsm.seal` from the journal into the key process. If the slot that unsealed the
    /// process was removed, the process restarts and must be unsealed with another slot.
    pub(super) async fn load_new_seal(&self) -> Result<(), StartError> {
        if let Err(error) = distribution::load(&self.key_process, &self.folder).await {
            tracing::warn!(%error, "cannot open the new hsm.seal; the server must be unsealed again");
            self.close_records();
            self.key_process.disconnect();
            drop(self.take_process());
            return Err(StartError::SealReplaced);
        }
        Ok(())
    }

    async fn reopen_after(&self, work: Task<'_, ()>) -> Result<(), StartError> {
        let _changing = self.changing.lock().await;
        let core = self
            .open
            .swap(None)
            .ok_or(StartError::Domain(DomainError::Sealed))?;
        hsm_hosting::stop(&core, URGENT_FLUSH_TIME_MAX).await;
        if let Err(failure) = settle_within(&core, URGENT_FLUSH_TIME_MAX).await {
            tracing::warn!(%failure, "cannot store all pending records before the store is replaced");
        }
        // Sign the audit log now. The store is about to be replaced, and the new store may lack the
        // log's signing key.
        let _unsigned = self.audit.settle().await;
        drop(core);
        self.close_records();
        // Wait as long as it takes, because giving up would leave the server closed. Every call has
        // a time limit, so the wait ends.
        while self.wait_for_previous().await.is_err() {
            tracing::warn!("waiting for running calls before the store is replaced");
        }
        work.await;
        self.open_records().await
    }
}
