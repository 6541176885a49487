//! The library between C_Initialize and C_Finalize: its slots and sessions. A child of fork() has none before it initializes
//! the library itself.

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

/// The most sessions of an application.
pub(crate) const SESSIONS_MAX: usize = 1024;

/// Lock-free, as a lock could be held by a thread that a fork() left behind.
static CURRENT: ArcSwapOption<Library> = ArcSwapOption::const_empty();

/// An initialized library.
pub(crate) struct Library {
    slots: Vec<Arc<Slot>>,
    sessions: RwLock<HashMap<CK_SESSION_HANDLE, Arc<Session>>>,
    next_session: AtomicU64,
}

/// C_Initialize, after its arguments were checked.
///
/// # Errors
/// `CKR_CRYPTOKI_ALREADY_INITIALIZED`, or `CKR_GENERAL_ERROR` when the file with the clusters cannot be read.
pub(crate) fn initialize() -> Outcome<()> {
    if fork::is_own_process() && CURRENT.load().is_some() {
        return Err(Rv(CKR_CRYPTOKI_ALREADY_INITIALIZED));
    }
    let library = Library::new()?;
    fork::own_process().map_err(|_| Rv(CKR_GENERAL_ERROR))?;
    // What the parent had is its own: its connections would be shared otherwise.
    CURRENT.store(Some(Arc::new(library)));
    Ok(())
}

/// C_Finalize.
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

/// The library, if this process initialized it.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED`.
pub(crate) fn current() -> Outcome<Arc<Library>> {
    let library = CURRENT.load_full().filter(|_| fork::is_own_process());
    library.ok_or(Rv(CKR_CRYPTOKI_NOT_INITIALIZED))
}

/// A session of the library.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED`, `CKR_SESSION_HANDLE_INVALID`.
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

    /// All slots, by their numbers.
    pub(crate) fn slots(&self) -> &[Arc<Slot>] {
        &self.slots
    }

    /// The slot of a number.
    ///
    /// # Errors
    /// `CKR_SLOT_ID_INVALID`.
    pub(crate) fn slot(&self, id: CK_SLOT_ID) -> Outcome<&Arc<Slot>> {
        let slot = usize::try_from(id)
            .ok()
            .and_then(|index| self.slots.get(index));
        slot.ok_or(Rv(CKR_SLOT_ID_INVALID))
    }

    /// The session of a handle.
    ///
    /// # Errors
    /// `CKR_SESSION_HANDLE_INVALID`.
    pub(crate) fn session(&self, handle: CK_SESSION_HANDLE) -> Outcome<Arc<Session>> {
        let sessions = self.sessions.read().unwrap_or_else(PoisonError::into_inner);
        let session = sessions.get(&handle).cloned();
        session.ok_or(Rv(CKR_SESSION_HANDLE_INVALID))
    }

    /// Keeps a new session.
    ///
    /// # Errors
    /// `CKR_SESSION_COUNT`.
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

    /// Takes a session out.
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

    /// Takes all sessions of a slot out.
    pub(crate) fn take_all(&self, slot: &Slot) -> Vec<Arc<Session>> {
        let mut sessions = self
            .sessions
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let of_slot = sessions.extract_if(|_, session| session.slot.id == slot.id);
        of_slot.map(|(_, session)| session).collect()
    }

    /// How many sessions a slot has, and how many of them can write.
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

/// Tells whoever started the program why there is no token: the interface has no words for it.
#[allow(
    clippy::print_stderr,
    reason = "a library without configuration has no other way to say so"
)]
fn complain(error: &dyn std::error::Error) {
    eprintln!("strongroom: {error}");
}

/// Holds a lock, whatever happened to who held it before.
pub(crate) fn hold<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
