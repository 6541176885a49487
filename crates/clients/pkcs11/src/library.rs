//! The slots and sessions that exist between C_Initialize and C_Finalize.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use cryptoki_sys::{
    CK_SESSION_HANDLE, CK_SLOT_ID, CKR_GENERAL_ERROR, CKR_SESSION_COUNT,
    CKR_SESSION_HANDLE_INVALID, CKR_SLOT_ID_INVALID, CKR_TOKEN_NOT_RECOGNIZED,
};
use strongroom_hsm_client::{Cluster, Configuration, PATH_VARIABLE};

use crate::error::{Result, Rv};
use crate::session::Session;
use crate::slot::Slot;
use crate::sync::lock;
use crate::{handles, kms, log};

/// The maximum number of sessions per application.
pub(crate) const SESSIONS_MAX: usize = 1024;

/// An initialized library.
pub(crate) struct Library {
    slots: Vec<Arc<Slot>>,
    sessions: RwLock<HashMap<CK_SESSION_HANDLE, Arc<Session>>>,
    last_session: Mutex<CK_SESSION_HANDLE>,
}

impl Library {
    /// Reads the configuration and creates a slot for each cluster. The KMS slot follows them if the
    /// environment asks for it, or if no HSM is configured: a program that uses an HSM sees no other
    /// keys and calls no other server.
    ///
    /// # Errors
    /// `CKR_GENERAL_ERROR` if the configuration is unusable.
    pub(crate) fn new() -> Result<Self> {
        let path = Configuration::default_path();
        let is_named = std::env::var_os(PATH_VARIABLE).is_some_and(|path| !path.is_empty());
        let is_missing = || path.is_absolute() && matches!(path.try_exists(), Ok(false));
        let (clusters, missing) = match Configuration::read(&path) {
            Ok(configuration) => (configuration.clusters, None),
            Err(error) if !is_named && is_missing() => (Vec::new(), Some(error)),
            Err(error) => return Err(unusable(error)),
        };
        let mut library = Self::with_clusters(&clusters)?;
        let is_requested = kms::Token::is_requested();
        if !is_requested && (is_named || !library.slots.is_empty()) {
            return Ok(library);
        }
        match (kms::Token::new(), missing) {
            (Ok(token), _) => {
                let slot = Slot::for_kms(library.slot_count(), token);
                library.slots.push(Arc::new(slot));
            }
            (Err(cause), _) if is_requested => {
                return Err(unusable(format_args!("no KMS keys: {cause}")));
            }
            (Err(cause), Some(error)) => {
                return Err(unusable(format_args!(
                    "no HSM: {error}; no KMS keys: {cause}"
                )));
            }
            // With the package's empty file, p11-kit loads the library into unrelated programs.
            (Err(_), None) => {}
        }
        Ok(library)
    }

    /// Creates a slot for each cluster.
    ///
    /// # Errors
    /// Those of [`Slot::new`].
    pub(crate) fn with_clusters(clusters: &[Cluster]) -> Result<Self> {
        let slots = clusters.iter();
        let slots = slots.map(|cluster| Slot::new(cluster.slot.into(), cluster).map(Arc::new));
        Ok(Self {
            slots: slots.collect::<Result<_>>()?,
            sessions: RwLock::default(),
            last_session: Mutex::default(),
        })
    }

    /// Returns the slots, in the order of the configuration.
    pub(crate) fn slots(&self) -> &[Arc<Slot>] {
        &self.slots
    }

    /// Returns the token of the KMS slot, if there is one.
    pub(crate) fn kms(&self) -> Option<&kms::Token> {
        self.slots.last()?.kms()
    }

    /// Returns the number of slots, including unused ones. Their IDs count from 0.
    pub(crate) fn slot_count(&self) -> CK_SLOT_ID {
        let ends = self.slots.iter().map(|slot| slot.id + 1);
        ends.max().unwrap_or(0)
    }

    /// Returns whether this slot only holds its place in the list, so that a program that selects
    /// a slot by its index does not reach the next cluster.
    pub(crate) fn is_unused(&self, id: CK_SLOT_ID) -> bool {
        id < self.slot_count() && self.slots.iter().all(|slot| slot.id != id)
    }

    /// Looks up the slot of a cluster.
    ///
    /// # Errors
    /// `CKR_SLOT_ID_INVALID`, or `CKR_TOKEN_NOT_RECOGNIZED` for an unused slot.
    pub(crate) fn slot(&self, id: CK_SLOT_ID) -> Result<&Arc<Slot>> {
        let slot = self.slots.iter().find(|slot| slot.id == id);
        slot.ok_or_else(|| match self.is_unused(id) {
            true => Rv(CKR_TOKEN_NOT_RECOGNIZED),
            false => Rv(CKR_SLOT_ID_INVALID),
        })
    }

    /// Looks up a session.
    ///
    /// # Errors
    /// `CKR_SESSION_HANDLE_INVALID`.
    pub(crate) fn session(&self, handle: CK_SESSION_HANDLE) -> Result<Arc<Session>> {
        let sessions = self.sessions.read().unwrap_or_else(PoisonError::into_inner);
        let session = sessions.get(&handle).cloned();
        session.ok_or(Rv(CKR_SESSION_HANDLE_INVALID))
    }

    /// Stores a new session and returns its handle.
    ///
    /// # Errors
    /// `CKR_SESSION_COUNT` if [`SESSIONS_MAX`] sessions are open.
    pub(crate) fn add_session(&self, session: Session) -> Result<CK_SESSION_HANDLE> {
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if sessions.len() >= SESSIONS_MAX {
            return Err(Rv(CKR_SESSION_COUNT));
        }
        let handle = handles::allocate(&mut lock(&self.last_session), |handle| {
            sessions.contains_key(handle)
        });
        sessions.insert(handle, Arc::new(session));
        Ok(handle)
    }

    /// Removes a session and returns it.
    ///
    /// # Errors
    /// `CKR_SESSION_HANDLE_INVALID`.
    pub(crate) fn remove_session(&self, handle: CK_SESSION_HANDLE) -> Result<Arc<Session>> {
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let session = sessions.remove(&handle);
        session.ok_or(Rv(CKR_SESSION_HANDLE_INVALID))
    }

    /// Removes all sessions of a slot and returns them.
    pub(crate) fn remove_sessions(&self, slot: &Slot) -> Vec<Arc<Session>> {
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let in_slot = sessions.extract_if(|_, session| session.slot.id == slot.id);
        in_slot.map(|(_, session)| session).collect()
    }

    /// Returns a slot's number of sessions and of read/write sessions.
    pub(crate) fn session_counts(&self, slot: &Slot) -> (usize, usize) {
        let sessions = self.sessions.read().unwrap_or_else(PoisonError::into_inner);
        let in_slot = || {
            sessions
                .values()
                .filter(|session| session.slot.id == slot.id)
        };
        let read_write = in_slot().filter(|session| session.is_read_write).count();
        (in_slot().count(), read_write)
    }
}

/// Logs the cause of a failed C_Initialize.
fn unusable(cause: impl Display) -> Rv {
    log::write(cause);
    Rv(CKR_GENERAL_ERROR)
}
