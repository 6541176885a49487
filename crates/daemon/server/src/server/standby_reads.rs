//! The records from which a serving standby answers. They are kept apart from [`Server::core`], so
//! that no job, operator command or other listener can reach them by accident.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strongroom_core::audit::{self, audit_folder};
use strongroom_core::storage::following::Following;
use strongroom_core::storage::overlay::Overlay;
use strongroom_core::unsealed::{Core, Settings, added_providers, provider_keys};
use strongroom_core::{domain, timers};
use strongroom_key_protocol::command::GetStoreKeys;

use super::{Server, StartError, key_process_failed};
use crate::services::CATALOG;

impl Server {
    /// Returns the records that answer the AWS APIs, KMIP and the Vault port.
    #[inline]
    pub fn answering(&self) -> Option<Arc<Core>> {
        // The main records are checked twice. A promotion opens them and then closes the standby's,
        // and both steps can happen between the first two reads.
        self.core()
            .or_else(|| self.standby_reads())
            .or_else(|| self.core())
    }

    /// Returns the open records of a serving standby.
    pub(crate) fn standby_reads(&self) -> Option<Arc<Core>> {
        self.role.reads.load_full()
    }

    /// Opens the standby's records, or refreshes the state that they derive from the store and the
    /// seal. The store must have been verified against the journal.
    pub(super) async fn open_standby_reads(&self) -> Result<(), StartError> {
        let _changing = self.changing.lock().await;
        let is_wanted = || self.is_standby() && self.role.is_unsealed.load(Ordering::SeqCst);
        let Some(following) = self.backups.following().filter(|_| is_wanted()) else {
            return Ok(());
        };
        let status = self.key_process_status().await;
        let seal = status.map_err(key_process_failed)?.seal_version;
        let has_new_seal = self.role.seal_version.swap(seal, Ordering::Relaxed) != seal;
        let Some(core) = self.standby_reads() else {
            provider_keys::mark_outdated(self.folder.path()).map_err(StartError::Records)?;
            let core = self.read_replayed_store(following).await?;
            self.load_audit_keys(&core).await;
            let signer = audit::keys::Checkpoints::new(Arc::clone(&core.audit_keys));
            self.audit.set_signer(Arc::new(signer));
            if self.runs_jobs {
                timers::start_standby_jobs(&core).await;
            }
            self.share_health(&core);
            self.share_status(&core);
            self.role.reads.store(Some(core));
            // Check again, because a tamper alarm seals the server without taking the `changing`
            // lock.
            if !is_wanted() {
                self.close_records();
            }
            return Ok(());
        };
        if has_new_seal {
            // The new seal may have a new domain key. Mark the refresh as a change of the store, so
            // that a call runs again if it has met a key that is encrypted under that domain key.
            let _change = following.begin_change();
            core.signers.forget_keys();
        }
        core.reload_domain_time();
        added_providers::follow_main_site(&core);
        self.load_audit_keys(&core).await;
        Ok(())
    }

    /// Saves the last uses that a serving standby holds only in memory.
    pub(super) async fn save_standby_uses(&self) {
        if let Some(reads) = self.standby_reads() {
            self.backups.save_uses(reads).await;
        }
    }

    /// Fails the calls that are under way, and all later ones.
    pub(super) fn close_standby_reads(&self) {
        if let Some(reads) = self.role.reads.swap(None) {
            reads.records.cut_off();
        }
    }

    async fn read_replayed_store(
        &self,
        following: &Arc<Following>,
    ) -> Result<Arc<Core>, StartError> {
        let client = self.client().map_err(key_process_failed)?;
        let presented = self.store_anchor.present_replayed(&client).await;
        presented.map_err(StartError::Anchor)?;
        let keys = client.call(&GetStoreKeys {}).await;
        let engine = Arc::new(Overlay {
            store: Arc::clone(&self.engine),
            layer: Arc::clone(following),
        });
        let settings = Settings {
            journal: None,
            ..self.settings.clone()
        };
        let core = Core::open(
            &CATALOG,
            self.env.clone(),
            settings,
            domain::sealed_store(keys.map_err(key_process_failed)?, engine, &self.env),
            self.key_process.clone(),
            Arc::clone(&self.audit),
            self.metrics(),
        );
        core.records.follow(following);
        Ok(Arc::new(core))
    }

    /// Loads the main site's audit signing key, with which the standby signs its own log. A
    /// rotation of the domain key wraps that key anew, so it is loaded again at each refresh.
    async fn load_audit_keys(&self, core: &Core) {
        let log = audit_folder(self.folder.path());
        let loading =
            audit::keys::maintain_checkpoint_keys(core, &core.audit_keys, &log, &core.health);
        core.record_job("the audit signing keys", loading.await.as_ref().err());
    }
}
