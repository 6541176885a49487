//! Sessions (§5.6). They exist only in the library: the HSM tracks applications, not sessions.

use std::sync::{Arc, Mutex, MutexGuard};

use cryptoki_sys::{
    CK_FLAGS, CK_SESSION_HANDLE, CK_SESSION_INFO, CK_SLOT_ID, CK_STATE, CKF_DECRYPT, CKF_DIGEST,
    CKF_ENCRYPT, CKF_FIND_OBJECTS, CKF_MESSAGE_DECRYPT, CKF_MESSAGE_ENCRYPT, CKF_MESSAGE_SIGN,
    CKF_MESSAGE_VERIFY, CKF_RW_SESSION, CKF_SERIAL_SESSION, CKF_SIGN, CKF_SIGN_RECOVER, CKF_VERIFY,
    CKF_VERIFY_RECOVER, CKR_ARGUMENTS_BAD, CKR_SESSION_PARALLEL_NOT_SUPPORTED,
    CKR_SESSION_READ_ONLY, CKR_SESSION_READ_WRITE_SO_EXISTS, CKS_RO_PUBLIC_SESSION,
    CKS_RO_USER_FUNCTIONS, CKS_RW_PUBLIC_SESSION, CKS_RW_SO_FUNCTIONS, CKS_RW_USER_FUNCTIONS,
};
use strongroom_base::Secret;
use strongroom_hsm_api::application::{self as api, Role};
use strongroom_hsm_api::attribute::{self as cka, Attributes};

use crate::crypt::Crypt;
use crate::digests::Digesting;
use crate::failure::{Outcome, Rv};
use crate::library::{current, hold};
use crate::messages::{encrypted, signed};
use crate::objects::Finding;
use crate::operations::{Key, MaybeOperation};
use crate::recovery::Recovering;
use crate::signatures::Signing;
use crate::signatures::known::Known;
use crate::slots::Slot;

/// An open session.
pub(crate) struct Session {
    pub(crate) slot: Arc<Slot>,
    pub(crate) can_write: bool,
    operations: Mutex<Operations>,
}

/// The mutable state of a session, including at most one active operation of each kind.
#[derive(Default)]
pub(crate) struct Operations {
    pub(crate) finding: Option<Finding>,
    pub(crate) encryption: Option<Crypt>,
    pub(crate) decryption: Option<Crypt>,
    pub(crate) digest: Option<Digesting>,
    pub(crate) signature: Option<Signing>,
    pub(crate) verification: Option<Signing>,
    pub(crate) known_signature: Option<Known>,
    pub(crate) recoverable_signature: Option<Signing>,
    pub(crate) recovery: Option<Recovering>,
    pub(crate) encrypted_messages: Option<encrypted::Messages>,
    pub(crate) decrypted_messages: Option<encrypted::Messages>,
    pub(crate) signed_messages: Option<signed::Messages>,
    pub(crate) verified_messages: Option<signed::Messages>,
    /// The session objects created in this session, which are destroyed when it closes.
    pub(crate) objects: Vec<u64>,
    /// The key whose last use failed for lack of a context-specific login.
    pub(crate) refused_key: Option<u64>,
    /// The key of a context-specific login that the next call without `C_*Init` consumes.
    pub(crate) authenticated_key: Option<u64>,
    /// The state derived from C_SeedRandom.
    pub(crate) seed: Option<Secret<Vec<u8>>>,
    /// [`Slot::logouts`] when the operations were last accessed.
    logouts: u64,
}

impl Operations {
    /// Returns the keys of the active operations.
    pub(crate) fn keys(&mut self) -> impl Iterator<Item = &Key> {
        self.keyed()
            .into_iter()
            .filter_map(|(_, operation)| MaybeOperation::key(operation))
    }

    /// Returns every kind of operation that uses a key, with its flag for C_SessionCancel.
    fn keyed(&mut self) -> [(CK_FLAGS, &mut dyn MaybeOperation); 11] {
        [
            (CKF_ENCRYPT, &mut self.encryption),
            (CKF_DECRYPT, &mut self.decryption),
            (CKF_SIGN, &mut self.signature),
            (CKF_VERIFY, &mut self.verification),
            (CKF_VERIFY, &mut self.known_signature),
            (CKF_SIGN_RECOVER, &mut self.recoverable_signature),
            (CKF_VERIFY_RECOVER, &mut self.recovery),
            (CKF_MESSAGE_ENCRYPT, &mut self.encrypted_messages),
            (CKF_MESSAGE_DECRYPT, &mut self.decrypted_messages),
            (CKF_MESSAGE_SIGN, &mut self.signed_messages),
            (CKF_MESSAGE_VERIFY, &mut self.verified_messages),
        ]
    }

    /// Drops the state that depended on a login. The HSM has already dropped its part.
    fn end_login(&mut self) {
        self.refused_key = None;
        self.authenticated_key = None;
        for (_, operation) in self.keyed() {
            if operation.key().is_some_and(Key::needs_login) {
                operation.discard();
            }
        }
    }
}

impl Session {
    /// Locks the session's state, after discarding the operations of an earlier login.
    pub(crate) fn operations(&self) -> MutexGuard<'_, Operations> {
        let mut operations = hold(&self.operations);
        let logouts = self.slot.logouts();
        if std::mem::replace(&mut operations.logouts, logouts) != logouts {
            operations.end_login();
        }
        operations
    }

    /// Checks that the session may create, change or destroy an object.
    ///
    /// # Errors
    /// `CKR_SESSION_READ_ONLY` for a token object in a read-only session.
    pub(crate) fn require_writing(&self, lasts: bool) -> Outcome<()> {
        if lasts && !self.can_write {
            return Err(Rv(CKR_SESSION_READ_ONLY));
        }
        Ok(())
    }

    /// Records an object that this session has created, and returns its handle.
    pub(crate) fn made(&self, object: &api::Object) -> u64 {
        self.slot.cache.insert(object);
        // Go by the reply: another key's unwrap or derive template may have set CKA_TOKEN.
        if Attributes::from_encoded(&object.attributes).flag(cka::TOKEN) != Some(true) {
            self.operations().objects.push(object.handle);
        }
        object.handle
    }

    fn end(&self) {
        cancel(self, CK_FLAGS::MAX);
        let objects = std::mem::take(&mut self.operations().objects);
        for object in objects {
            self.slot.cache.remove(object);
            // The object may already be gone, or the HSM unreachable.
            let _ended = self.slot.call(&api::DestroyObject { object });
        }
    }

    /// Implements C_GetSessionInfo.
    pub(crate) fn info(&self) -> CK_SESSION_INFO {
        let login = self.slot.current_role();
        let state: CK_STATE = match (login, self.can_write) {
            (None, false) => CKS_RO_PUBLIC_SESSION,
            (None, true) => CKS_RW_PUBLIC_SESSION,
            (Some(Role::CryptoUser), false) => CKS_RO_USER_FUNCTIONS,
            (Some(Role::CryptoUser), true) => CKS_RW_USER_FUNCTIONS,
            (Some(Role::Admin), _) => CKS_RW_SO_FUNCTIONS,
        };
        let writing = if self.can_write { CKF_RW_SESSION } else { 0 };
        CK_SESSION_INFO {
            slotID: self.slot.id,
            state,
            flags: CKF_SERIAL_SESSION | writing,
            ulDeviceError: 0,
        }
    }
}

/// Implements C_OpenSession.
///
/// # Errors
/// `CKR_SLOT_ID_INVALID`, `CKR_SESSION_PARALLEL_NOT_SUPPORTED`, `CKR_TOKEN_NOT_PRESENT`,
/// `CKR_SESSION_COUNT`, or `CKR_SESSION_READ_WRITE_SO_EXISTS` for a read-only session while the
/// security officer is logged in.
pub(crate) fn open(slot: CK_SLOT_ID, flags: CK_FLAGS) -> Outcome<CK_SESSION_HANDLE> {
    let library = current()?;
    let slot = library.slot(slot)?;
    if flags & CKF_SERIAL_SESSION == 0 {
        return Err(Rv(CKR_SESSION_PARALLEL_NOT_SUPPORTED));
    }
    slot.greeting()?;
    let can_write = flags & CKF_RW_SESSION != 0;
    let was_admin = hold(&slot.login).role == Some(Role::Admin);
    if !can_write && was_admin && slot.current_role() == Some(Role::Admin) {
        return Err(Rv(CKR_SESSION_READ_WRITE_SO_EXISTS));
    }
    library.keep(Session {
        slot: Arc::clone(slot),
        can_write,
        operations: Mutex::default(),
    })
}

/// Implements C_CloseSession. Closing a slot's last session logs the application out (§5.6.2).
///
/// # Errors
/// `CKR_SESSION_HANDLE_INVALID`.
pub(crate) fn close(handle: CK_SESSION_HANDLE) -> Outcome<()> {
    let library = current()?;
    let session = library.take(handle)?;
    session.end();
    if library.count(&session.slot).0 == 0 {
        log_out_quietly(&session.slot);
    }
    Ok(())
}

/// Implements C_CloseAllSessions.
///
/// # Errors
/// `CKR_SLOT_ID_INVALID`.
pub(crate) fn close_all(slot: CK_SLOT_ID) -> Outcome<()> {
    let library = current()?;
    let slot = library.slot(slot)?;
    for session in library.take_all(slot) {
        session.end();
    }
    log_out_quietly(slot);
    Ok(())
}

fn log_out_quietly(slot: &Slot) {
    // Closing succeeds even if nobody is logged in or the HSM is unreachable.
    let _logged_out = slot.log_out();
}

/// Implements C_SessionCancel. Returns whether one of the selected operations was active.
pub(crate) fn cancel(session: &Session, flags: CK_FLAGS) -> bool {
    let mut operations = session.operations();
    let mut was_active = flags & CKF_FIND_OBJECTS != 0 && operations.finding.take().is_some();
    was_active |= flags & CKF_DIGEST != 0 && operations.digest.take().is_some();
    for (flag, operation) in operations.keyed() {
        if flags & flag != 0 {
            was_active |= operation.key().is_some();
            operation.cancel(&session.slot);
        }
    }
    was_active
}

/// Implements `C_*Init` with a null mechanism, which terminates the active operation (§5.8.1).
///
/// # Errors
/// `CKR_ARGUMENTS_BAD` if none is active, as in version 2.40.
pub(crate) fn terminate(session: &Session, operation: CK_FLAGS) -> Outcome<()> {
    cancel(session, operation)
        .then_some(())
        .ok_or(Rv(CKR_ARGUMENTS_BAD))
}
