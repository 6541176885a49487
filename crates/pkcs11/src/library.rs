//! The slots and sessions that exist between C_Initialize and C_Finalize.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use arc_swap::ArcSwapOption;
use cryptoki_sys::{
    CK_SESSION_HANDLE, CK_SLOT_ID, CKR_CRYPTOKI_ALREADY_INITIALIZED, CKR_CRYPTOKI_NOT_INITIALIZED,
    CKR_GENERAL_ERROR, CKR_SESSION_COUNT, CKR_SESSION_HANDLE_INVALID, CKR_SLOT_ID_INVALID,
};
use strongroom_hsm_client::Configuration;

use crate::failure::{Outcome, Rv};
use crate::ffi::fork;
use crate::sessions::Session;
use crate::slots::Slot;

/// The maximum number of sessions per application.
pub(crate) const SESSIONS_MAX: usize = 1024;

/// Lock-free, because a child of fork() could inherit a lock from a thread that does not exist
/// there.
static CURRENT: ArcSwapOption<Library> = ArcSwapOption::const_empty();

/// An initialized library.
pub(crate) struct Library {
    slots: Vec<Arc<Slot>>,
    sessions: RwLock<HashMap<CK_SESSION_HANDLE, Arc<Session>>>,
    next_session: AtomicU64,
}

/// Implements C_Initialize, except for its argument checks.
///
/// # Errors
/// `CKR_CRYPTOKI_ALREADY_INITIALIZED`, or `CKR_GENERAL_ERROR` if the configuration is unusable.
pub(crate) fn initialize() -> Outcome<()> {
    if fork::is_own_process() && CURRENT.load().is_some() {
        return Err(Rv(CKR_CRYPTOKI_ALREADY_INITIALIZED));
    }
    let library = Library::new()?;
    fork::own_process().map_err(|_| Rv(CKR_GENERAL_ERROR))?;
    // In a child of fork() this replaces the parent's state, whose connections must not be shared.
    CURRENT.store(Some(Arc::new(library)));
    Ok(())
}

/// Implements C_Finalize.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED`.
pub(crate) fn finalize() -> Outcome<()> {
    let library = current()?;
    CURRENT.store(None);
    for slot in &library.slots {
        slot.forget();
    }
    Ok(())
}

/// Returns the library state.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED` unless this process has called C_Initialize.
pub(crate) fn current() -> Outcome<Arc<Library>> {
    let library = CURRENT.load_full().filter(|_| fork::is_own_process());
    library.ok_or(Rv(CKR_CRYPTOKI_NOT_INITIALIZED))
}

/// Looks up a session of the current library.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED` or `CKR_SESSION_HANDLE_INVALID`.
pub(crate) fn session(handle: CK_SESSION_HANDLE) -> Outcome<Arc<Session>> {
    current()?.session(handle)
}

impl Library {
    fn new() -> Outcome<Self> {
        let configuration =
            Configuration::read(&Configuration::default_path()).map_err(|error| {
                complain(&error);
                Rv(CKR_GENERAL_ERROR)
            })?;
        let slots = (0..).zip(&configuration.clusters);
        let slots = slots.map(|(id, cluster)| Slot::new(id, cluster).map(Arc::new));
        Ok(Self {
            slots: slots.collect::<Outcome<_>>()?,
            sessions: RwLock::default(),
            next_session: AtomicU64::new(1),
        })
    }

    /// Returns all slots, indexed by ID.
    pub(crate) fn slots(&self) -> &[Arc<Slot>] {
        &self.slots
    }

    /// Looks up a slot.
    ///
    /// # Errors
    /// `CKR_SLOT_ID_INVALID`.
    pub(crate) fn slot(&self, id: CK_SLOT_ID) -> Outcome<&Arc<Slot>> {
        let slot = usize::try_from(id)
            .ok()
            .and_then(|index| self.slots.get(index));
        slot.ok_or(Rv(CKR_SLOT_ID_INVALID))
    }

    /// Looks up a session.
    ///
    /// # Errors
    /// `CKR_SESSION_HANDLE_INVALID`.
    pub(crate) fn session(&self, handle: CK_SESSION_HANDLE) -> Outcome<Arc<Session>> {
        let sessions = self.sessions.read().unwrap_or_else(PoisonError::into_inner);
        let session = sessions.get(&handle).cloned();
        session.ok_or(Rv(CKR_SESSION_HANDLE_INVALID))
    }

    /// Stores a new session and returns its handle.
    ///
    /// # Errors
    /// `CKR_SESSION_COUNT` if [`SESSIONS_MAX`] sessions are open.
    pub(crate) fn keep(&self, session: Session) -> Outcome<CK_SESSION_HANDLE> {
        let handle = self.next_session.fetch_add(1, Ordering::Relaxed);
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if sessions.len() >= SESSIONS_MAX {
            return Err(Rv(CKR_SESSION_COUNT));
        }
        sessions.insert(handle, Arc::new(session));
        Ok(handle)
    }

    /// Removes a session and returns it.
    ///
    /// # Errors
    /// `CKR_SESSION_HANDLE_INVALID`.
    pub(crate) fn take(&self, handle: CK_SESSION_HANDLE) -> Outcome<Arc<Session>> {
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let session = sessions.remove(&handle);
        session.ok_or(Rv(CKR_SESSION_HANDLE_INVALID))
    }

    /// Removes all sessions of a slot and returns them.
    pub(crate) fn take_all(&self, slot: &Slot) -> Vec<Arc<Session>> {
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let of_slot = sessions.extract_if(|_, session| session.slot.id == slot.id);
        of_slot.map(|(_, session)| session).collect()
    }

    /// Returns a slot's number of sessions and of read/write sessions.
    pub(crate) fn count(&self, slot: &Slot) -> (usize, usize) {
        let sessions = self.sessions.read().unwrap_or_else(PoisonError::into_inner);
        let of_slot = || {
            sessions
                .values()
                .filter(|session| session.slot.id == slot.id)
        };
        let writing = of_slot().filter(|session| session.can_write).count();
        (of_slot().count(), writing)
    }
}

/// Prints the cause of a failed C_Initialize, which a return value cannot convey.
#[allow(
    clippy::print_stderr,
    reason = "a library without configuration has no other way to say so"
)]
fn complain(error: &dyn std::error::Error) {
    eprintln!("strongroom: {error}");
}

/// Locks a mutex, ignoring poisoning: a panic fails only the call in which it occurs.
pub(crate) fn hold<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
