//! The state of active operations, from `C_*Init` to the final call. Operations use a slot but know
//! nothing about sessions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cryptoki_sys::{
    CKR_BUFFER_TOO_SMALL, CKR_KEY_FUNCTION_NOT_PERMITTED, CKR_KEY_HANDLE_INVALID,
    CKR_MECHANISM_INVALID, CKR_OBJECT_HANDLE_INVALID, CKR_OPERATION_NOT_INITIALIZED,
    CKR_USER_NOT_LOGGED_IN,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes, class};
use strongroom_hsm_api::mechanism::Mechanism;

use crate::failure::{Outcome, Rv};
use crate::library::hold;
use crate::slots::Slot;

/// An operation that uses a key and may have state in the HSM.
pub(crate) trait Operation {
    /// Releases the operation's state in the HSM.
    fn cancel(self, slot: &Slot);

    /// Returns the operation's key.
    fn key(&self) -> &Key;
}

/// An `Option` of any kind of operation.
pub(crate) trait MaybeOperation {
    /// Returns the key, if an operation is active.
    fn key(&self) -> Option<&Key>;

    /// Terminates the operation, in the HSM too.
    fn cancel(&mut self, slot: &Slot);

    /// Drops an operation that the HSM has already terminated.
    fn discard(&mut self);
}

impl<O: Operation> MaybeOperation for Option<O> {
    fn key(&self) -> Option<&Key> {
        self.as_ref().map(O::key)
    }

    fn cancel(&mut self, slot: &Slot) {
        if let Some(operation) = self.take() {
            operation.cancel(slot);
        }
    }

    fn discard(&mut self) {
        *self = None;
    }
}

/// The status of an operation after a successful call.
pub(crate) enum Next {
    Stays,
    Ends,
}

/// Runs one call of the `active` operation. Every error except `CKR_BUFFER_TOO_SMALL` terminates
/// the operation (§5.8.2, §5.13.2).
///
/// # Errors
/// `CKR_OPERATION_NOT_INITIALIZED` if there is no operation, or the error of `call`.
pub(crate) fn go_on<O: Operation>(
    place: &mut Option<O>,
    slot: &Slot,
    work: impl FnOnce(&mut O, &Slot) -> Outcome<Next>,
) -> Outcome<()> {
    let operation = place.as_mut().ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    match work(operation, slot) {
        Ok(Next::Stays) => Ok(()),
        Err(error @ Rv(CKR_BUFFER_TOO_SMALL)) => Err(error),
        Ok(Next::Ends) => {
            *place = None;
            Ok(())
        }
        Err(error) => {
            slot.cache.remove(operation.key().handle);
            place.cancel(slot);
            Err(error)
        }
    }
}

/// A key with the attributes that it had when the operation was initialized.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) handle: u64,
    attributes: Arc<[u8]>,
    /// With CKA_ALWAYS_AUTHENTICATE: whether the operation has an unused context-specific login.
    authenticated: Option<Arc<AtomicBool>>,
}

impl Key {
    /// Looks up a key for use with `mechanism`. `usage` is the attribute that must permit the
    /// operation, such as CKA_SIGN.
    ///
    /// # Errors
    /// `CKR_KEY_HANDLE_INVALID`, `CKR_KEY_FUNCTION_NOT_PERMITTED`, `CKR_KEY_TYPE_INCONSISTENT`,
    /// `CKR_USER_NOT_LOGGED_IN`, or `CKR_MECHANISM_INVALID` if CKA_ALLOWED_MECHANISMS excludes the
    /// mechanism.
    pub(crate) fn for_use(
        slot: &Slot,
        handle: u64,
        permits: u32,
        mechanism: &Mechanism,
    ) -> Outcome<Self> {
        // The HSM never sees the use of a public key, so its attributes must be current.
        if let Some(attributes) = slot.cache.get(handle)
            && let key = Self::new(handle, attributes)
            && !key.is_public()
            && key.check(slot, permits, mechanism).is_ok()
        {
            return Ok(key);
        }
        let attributes = slot.attributes(handle).map_err(|error| match error {
            Rv(CKR_OBJECT_HANDLE_INVALID) => Rv(CKR_KEY_HANDLE_INVALID),
            other => other,
        })?;
        let key = Self::new(handle, attributes);
        key.check(slot, permits, mechanism)?;
        Ok(key)
    }

    fn new(handle: u64, attributes: Arc<[u8]>) -> Self {
        let always =
            Attributes::from_encoded(&attributes).flag(cka::ALWAYS_AUTHENTICATE) == Some(true);
        Self {
            handle,
            attributes,
            authenticated: always.then(Arc::default),
        }
    }

    fn check(&self, slot: &Slot, permits: u32, mechanism: &Mechanism) -> Outcome<()> {
        let attributes = self.attributes();
        let key_type = attributes.number(cka::KEY_TYPE);
        mechanism.check_key_type(key_type.ok_or(Rv(CKR_KEY_HANDLE_INVALID))?)?;
        if attributes.flag(permits) != Some(true) {
            return Err(Rv(CKR_KEY_FUNCTION_NOT_PERMITTED));
        }
        if attributes.list_contains(cka::ALLOWED_MECHANISMS, mechanism.number) == Some(false) {
            return Err(Rv(CKR_MECHANISM_INVALID));
        }
        if self.needs_login() && hold(&slot.login).role.is_none() {
            return Err(Rv(CKR_USER_NOT_LOGGED_IN));
        }
        Ok(())
    }

    pub(crate) fn needs_login(&self) -> bool {
        !self.is_public() || self.attributes().flag(cka::PRIVATE) == Some(true)
    }

    pub(crate) fn always_authenticates(&self) -> bool {
        self.authenticated.is_some()
    }

    pub(crate) fn is_authenticated(&self) -> bool {
        self.authenticated
            .as_ref()
            .is_some_and(|flag| flag.load(Ordering::Relaxed))
    }

    pub(crate) fn set_authenticated(&self) {
        if let Some(flag) = &self.authenticated {
            flag.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the handle for one use, and consumes the context-specific login if it needs one.
    ///
    /// # Errors
    /// `CKR_USER_NOT_LOGGED_IN` if that login is missing.
    pub(crate) fn use_once(&self) -> Outcome<u64> {
        match &self.authenticated {
            Some(flag) if !flag.swap(false, Ordering::Relaxed) => Err(Rv(CKR_USER_NOT_LOGGED_IN)),
            _ => Ok(self.handle),
        }
    }

    pub(crate) fn attributes(&self) -> Attributes<'_> {
        Attributes::from_encoded(&self.attributes)
    }

    pub(crate) fn is_public(&self) -> bool {
        self.attributes().number(cka::CLASS) == Some(class::PUBLIC_KEY)
    }
}
