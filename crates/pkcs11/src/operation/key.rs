//! The key of an operation, and the checks that `C_*Init` makes on it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cryptoki_sys::{
    CKR_KEY_FUNCTION_NOT_PERMITTED, CKR_KEY_HANDLE_INVALID, CKR_MECHANISM_INVALID,
    CKR_OBJECT_HANDLE_INVALID, CKR_USER_NOT_LOGGED_IN,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes, class};
use strongroom_hsm_api::mechanism::Mechanism;

use crate::error::{Result, Rv};
use crate::slot::Slot;
use crate::sync::lock;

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
        usage: u32,
        mechanism: &Mechanism,
    ) -> Result<Self> {
        // The HSM never sees the use of a public key, so its attributes must be current.
        if let Some(attributes) = slot.cache.get(handle)
            && let key = Self::new(handle, attributes)
            && !key.is_public()
            && key.check(slot, usage, mechanism).is_ok()
        {
            return Ok(key);
        }
        let attributes = slot.attributes(handle).map_err(|error| match error {
            Rv(CKR_OBJECT_HANDLE_INVALID) => Rv(CKR_KEY_HANDLE_INVALID),
            other => other,
        })?;
        let key = Self::new(handle, attributes);
        key.check(slot, usage, mechanism)?;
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

    fn check(&self, slot: &Slot, usage: u32, mechanism: &Mechanism) -> Result<()> {
        let attributes = self.attributes();
        let key_type = attributes.number(cka::KEY_TYPE);
        mechanism.check_key_type(key_type.ok_or(Rv(CKR_KEY_HANDLE_INVALID))?)?;
        if attributes.flag(usage) != Some(true) {
            return Err(Rv(CKR_KEY_FUNCTION_NOT_PERMITTED));
        }
        if attributes.list_contains(cka::ALLOWED_MECHANISMS, mechanism.number) == Some(false) {
            return Err(Rv(CKR_MECHANISM_INVALID));
        }
        if self.needs_login() && lock(&slot.login).role.is_none() {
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
    pub(crate) fn use_once(&self) -> Result<u64> {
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
