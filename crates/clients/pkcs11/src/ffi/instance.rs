//! The process's library state, from C_Initialize to C_Finalize. A child of fork() has none until
//! it calls C_Initialize itself.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use cryptoki_sys::{
    CK_SESSION_HANDLE, CKR_CRYPTOKI_ALREADY_INITIALIZED, CKR_CRYPTOKI_NOT_INITIALIZED,
};

use crate::error::{Result, Rv};
#[cfg(unix)]
use crate::ffi::fork;
#[cfg(windows)]
use crate::ffi::windows;
use crate::handles;
use crate::library::Library;
use crate::session::Session;

/// Lock-free, because a child of fork() could inherit a lock from a thread that does not exist
/// there.
static CURRENT: ArcSwapOption<Library> = ArcSwapOption::const_empty();

/// Implements C_Initialize, except for its argument checks.
///
/// # Errors
/// `CKR_CRYPTOKI_ALREADY_INITIALIZED`, or `CKR_GENERAL_ERROR` if the configuration is unusable.
pub(crate) fn initialize() -> Result<()> {
    #[cfg(windows)]
    windows::pin_library()?;
    if !is_inherited() && CURRENT.load().is_some() {
        return Err(Rv(CKR_CRYPTOKI_ALREADY_INITIALIZED));
    }
    let library = Library::new()?;
    #[cfg(unix)]
    fork::mark_process();
    // In a child of fork() this replaces the parent's state, whose connections must not be shared.
    let library = Arc::new(library);
    if let Some(parent) = CURRENT.swap(Some(Arc::clone(&library)))
        && let Some(inherited) = parent.kms()
    {
        if let Some(own) = library.kms() {
            own.inherit(inherited);
        }
        // Both processes have the same epoll instances. Closing a connection here would remove it
        // from the parent's too.
        std::mem::forget(parent);
    }
    Ok(())
}

/// Implements C_Finalize.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED`.
pub(crate) fn finalize() -> Result<()> {
    let library = current()?;
    handles::release_all();
    CURRENT.store(None);
    for slot in library.slots() {
        slot.disconnect();
    }
    Ok(())
}

/// Returns the library state.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED` unless this process has called C_Initialize.
pub(crate) fn current() -> Result<Arc<Library>> {
    let library = CURRENT.load_full().filter(|_| !is_inherited());
    library.ok_or(Rv(CKR_CRYPTOKI_NOT_INITIALIZED))
}

/// Returns whether any library state is that of a parent process.
fn is_inherited() -> bool {
    #[cfg(unix)]
    return !fork::is_marked_process();
    #[cfg(windows)]
    false
}

/// Looks up a session of the current library.
///
/// # Errors
/// `CKR_CRYPTOKI_NOT_INITIALIZED` or `CKR_SESSION_HANDLE_INVALID`.
pub(crate) fn session(handle: CK_SESSION_HANDLE) -> Result<Arc<Session>> {
    current()?.session(handle)
}
