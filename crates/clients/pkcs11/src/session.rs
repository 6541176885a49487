//! Sessions (§5.6). They exist only in the library: the HSM tracks applications, not sessions.

use std::sync::{Arc, Mutex, MutexGuard};

use cryptoki_sys::{
    CK_FLAGS, CK_OBJECT_HANDLE, CKF_DECRYPT, CKF_DIGEST, CKF_ENCRYPT, CKF_FIND_OBJECTS,
    CKF_MESSAGE_DECRYPT, CKF_MESSAGE_ENCRYPT, CKF_MESSAGE_SIGN, CKF_MESSAGE_VERIFY, CKF_SIGN,
    CKF_SIGN_RECOVER, CKF_VERIFY, CKF_VERIFY_RECOVER, CKR_SESSION_READ_ONLY,
};
use strongroom_base::{Instant, Secret};
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes};

use crate::error::{Result, Rv};
use crate::handles;
use crate::operation::MaybeOperation;
use crate::operation::cipher::{CipherOperation, Direction};
use crate::operation::digest::DigestOperation;
use crate::operation::key::Key;
use crate::operation::message_cipher::MessageCipher;
use crate::operation::message_signature::MessageSignature;
use crate::operation::search::Search;
use crate::operation::signature::{
    SignMode, SignatureOperation, VerifyRecoverOperation, VerifySignatureOperation,
};
use crate::slot::Slot;
use crate::sync::lock;

/// An open session.
pub(crate) struct Session {
    pub(crate) slot: Arc<Slot>,
    pub(crate) is_read_write: bool,
    state: Mutex<SessionState>,
}

/// A wrapped key of which the caller has learned only the length.
pub(crate) struct UndeliveredWrap {
    /// The encoded command.
    pub(crate) request: Secret<Vec<u8>>,
    pub(crate) wrapped: Secret<Vec<u8>>,
    pub(crate) time: Instant,
}

/// The mutable state of a session, including at most one active operation of each kind.
#[derive(Default)]
pub(crate) struct SessionState {
    pub(crate) search: Option<Search>,
    pub(crate) encryption: Option<CipherOperation>,
    pub(crate) decryption: Option<CipherOperation>,
    pub(crate) digest: Option<DigestOperation>,
    pub(crate) signature: Option<SignatureOperation>,
    pub(crate) verification: Option<SignatureOperation>,
    pub(crate) verify_signature: Option<VerifySignatureOperation>,
    pub(crate) sign_recover: Option<SignatureOperation>,
    pub(crate) verify_recover: Option<VerifyRecoverOperation>,
    pub(crate) message_encryption: Option<MessageCipher>,
    pub(crate) message_decryption: Option<MessageCipher>,
    pub(crate) message_signature: Option<MessageSignature>,
    pub(crate) message_verification: Option<MessageSignature>,
    /// The session objects created in this session, which are destroyed when it closes.
    pub(crate) objects: Vec<u64>,
    /// The key whose last use failed for lack of a context-specific login.
    pub(crate) refused_key: Option<u64>,
    /// The key of a context-specific login that the next call without `C_*Init` consumes.
    pub(crate) authenticated_key: Option<u64>,
    /// The result of a length query of C_WrapKey.
    pub(crate) undelivered_wrap: Option<UndeliveredWrap>,
    /// The state derived from C_SeedRandom.
    pub(crate) seed: Option<Secret<Vec<u8>>>,
    /// [`Slot::logouts`] when the operations were last accessed.
    logouts: u64,
}

impl SessionState {
    pub(crate) fn cipher(&mut self, direction: Direction) -> &mut Option<CipherOperation> {
        match direction {
            Direction::Encrypt => &mut self.encryption,
            Direction::Decrypt => &mut self.decryption,
        }
    }

    pub(crate) fn signing(&mut self, mode: SignMode) -> &mut Option<SignatureOperation> {
        match mode {
            SignMode::Sign => &mut self.signature,
            SignMode::Verify => &mut self.verification,
        }
    }

    pub(crate) fn message_cipher(&mut self, direction: Direction) -> &mut Option<MessageCipher> {
        match direction {
            Direction::Encrypt => &mut self.message_encryption,
            Direction::Decrypt => &mut self.message_decryption,
        }
    }

    pub(crate) fn message_signature(&mut self, mode: SignMode) -> &mut Option<MessageSignature> {
        match mode {
            SignMode::Sign => &mut self.message_signature,
            SignMode::Verify => &mut self.message_verification,
        }
    }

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
            (CKF_VERIFY, &mut self.verify_signature),
            (CKF_SIGN_RECOVER, &mut self.sign_recover),
            (CKF_VERIFY_RECOVER, &mut self.verify_recover),
            (CKF_MESSAGE_ENCRYPT, &mut self.message_encryption),
            (CKF_MESSAGE_DECRYPT, &mut self.message_decryption),
            (CKF_MESSAGE_SIGN, &mut self.message_signature),
            (CKF_MESSAGE_VERIFY, &mut self.message_verification),
        ]
    }

    /// Drops the state that depended on a login. The HSM has already dropped its part.
    fn end_login(&mut self) {
        self.refused_key = None;
        self.authenticated_key = None;
        self.undelivered_wrap = None;
        if let Some(search) = &mut self.search {
            search.refresh();
        }
        for (_, operation) in self.keyed() {
            if operation.key().is_some_and(Key::needs_login) {
                operation.discard();
            }
        }
    }
}

impl Session {
    pub(crate) fn new(slot: Arc<Slot>, is_read_write: bool) -> Self {
        Self {
            slot,
            is_read_write,
            state: Mutex::default(),
        }
    }

    /// Locks the session's state, after discarding the operations of an earlier login.
    pub(crate) fn state(&self) -> MutexGuard<'_, SessionState> {
        let mut state = lock(&self.state);
        let logouts = self.slot.logouts();
        if std::mem::replace(&mut state.logouts, logouts) != logouts {
            state.end_login();
        }
        state
    }

    /// Checks that the session may create, change or destroy an object.
    ///
    /// # Errors
    /// `CKR_SESSION_READ_ONLY` for a token object in a read-only session.
    pub(crate) fn check_write_access(&self, is_token: bool) -> Result<()> {
        if is_token && !self.is_read_write {
            return Err(Rv(CKR_SESSION_READ_ONLY));
        }
        Ok(())
    }

    /// Records an object that this session has created, and returns the caller's handle for it.
    pub(crate) fn register(&self, object: &api::Object) -> CK_OBJECT_HANDLE {
        self.slot.cache.insert(object);
        // Go by the reply: another key's unwrap or derive template may have set CKA_TOKEN.
        if Attributes::from_encoded(&object.attributes).flag(cka::TOKEN) != Some(true) {
            self.state().objects.push(object.handle);
        }
        handles::to_caller(self.slot.id, object.handle)
    }

    /// Terminates the operations that `flags` selects. Returns whether one of them was active.
    pub(crate) fn cancel(&self, flags: CK_FLAGS) -> bool {
        let mut state = self.state();
        let mut was_active = flags & CKF_FIND_OBJECTS != 0 && state.search.take().is_some();
        was_active |= flags & CKF_DIGEST != 0 && state.digest.take().is_some();
        for (flag, operation) in state.keyed() {
            if flags & flag != 0 {
                was_active |= operation.key().is_some();
                operation.cancel(&self.slot);
            }
        }
        was_active
    }

    /// Terminates the current message of the message-based operation that `flag` selects.
    pub(crate) fn cancel_message(&self, flag: CK_FLAGS) {
        let mut state = self.state();
        let message: Option<&mut dyn MaybeOperation> = match flag {
            CKF_MESSAGE_ENCRYPT => state
                .message_encryption
                .as_mut()
                .map(MessageCipher::current),
            CKF_MESSAGE_DECRYPT => state
                .message_decryption
                .as_mut()
                .map(MessageCipher::current),
            CKF_MESSAGE_SIGN => state
                .message_signature
                .as_mut()
                .map(MessageSignature::current),
            CKF_MESSAGE_VERIFY => state
                .message_verification
                .as_mut()
                .map(MessageSignature::current),
            _ => None,
        };
        if let Some(message) = message {
            message.cancel(&self.slot);
        }
    }

    /// Terminates all operations and destroys the session's objects.
    pub(crate) fn release(&self) {
        self.cancel(CK_FLAGS::MAX);
        let objects = std::mem::take(&mut self.state().objects);
        for object in objects {
            self.slot.cache.remove(object);
            handles::release(self.slot.id, object);
            // The object may already be gone, or the HSM unreachable.
            let _destroyed = self.slot.call(&api::DestroyObject { object });
        }
    }
}
