//! The key of an operation, and the checks that `C_*Init` makes on it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cryptoki_sys::{
    CKR_DEVICE_MEMORY, CKR_KEY_FUNCTION_NOT_PERMITTED, CKR_KEY_HANDLE_INVALID,
    CKR_MECHANISM_INVALID, CKR_OPERATION_ACTIVE, CKR_USER_NOT_LOGGED_IN,
};
use strongroom_key_protocol::application::{self as api, Purpose};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class};
use strongroom_key_protocol::mechanism::{self, uses};
use strongroom_key_protocol::mode::Mode;

use crate::error::{Result, Rv};
use crate::kms;
use crate::mechanism::Mechanism;
use crate::slot::Slot;
use crate::sync::lock;

/// A key with the attributes that it had when the operation was initialized.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) handle: u64,
    attributes: Arc<[u8]>,
    /// The attribute that must permit the operation, such as CKA_SIGN.
    usage: u32,
    mechanism: &'static mechanism::Mechanism,
    /// False in the KMS slot, where the caller's credentials take the place of a login.
    has_login: bool,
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
        mechanism: &'static mechanism::Mechanism,
    ) -> Result<Self> {
        check_mode(slot, usage, mechanism)?;
        // The HSM never sees the use of a public key, so its attributes must be current.
        if let Some(attributes) = slot.cache.get(handle)
            && let key = Self::new(slot, handle, attributes, usage, mechanism)
            && !key.is_public()
            && key.check(slot).is_ok()
        {
            return Ok(key);
        }
        let attributes = slot.key_attributes(handle)?;
        let key = Self::new(slot, handle, attributes, usage, mechanism);
        key.check(slot).inspect_err(|_| key.report_refusal(slot))?;
        Ok(key)
    }

    /// Lets the HSM refuse an operation that the library has refused, so that the audit log counts it.
    fn report_refusal(&self, slot: &Slot) {
        let purpose = match self.usage {
            _ if slot.kms().is_some() || self.is_public() => return,
            cka::ENCRYPT => Purpose::Encrypt,
            cka::DECRYPT => Purpose::Decrypt,
            cka::SIGN => Purpose::Sign,
            cka::VERIFY => Purpose::Verify,
            _ => return,
        };
        let started = slot.call(&api::InitOperation {
            purpose,
            mechanism: self.mechanism.number,
            parameter: mechanism::Parameter::None,
            key: self.handle,
        });
        // The key's attributes have changed meanwhile.
        if let Ok(api::OperationStarted { operation }) = started {
            let _cancelled = slot.call(&api::CancelOperation { operation });
        }
    }

    /// Refuses parameters that KMS cannot honour, if this is a private key of the KMS slot.
    ///
    /// # Errors
    /// `CKR_MECHANISM_PARAM_INVALID`.
    pub(crate) fn check_parameter(&self, slot: &Slot, mechanism: &Mechanism) -> Result<()> {
        match slot.kms().is_some() && !self.is_public() {
            true => kms::check_parameter(mechanism),
            false => Ok(()),
        }
    }

    /// Repeats the checks of `C_*Init` before a public key is used in the library, where the HSM
    /// cannot make them. Recently cached attributes suffice, so that a use directly after `C_*Init`
    /// needs no second round trip.
    ///
    /// # Errors
    /// Those of [`Self::for_use`].
    pub(crate) fn revalidate(&self, slot: &Slot) -> Result<()> {
        let attributes = match slot.cache.get(self.handle) {
            Some(attributes) => attributes,
            None => slot.key_attributes(self.handle)?,
        };
        Self::new(slot, self.handle, attributes, self.usage, self.mechanism).check(slot)
    }

    /// Asks the HSM whether its key protection rules allow an AES or MAC operation, if they might
    /// not, so that a refusal comes from `C_*Init`. Leaves no operation active in the HSM.
    ///
    /// # Errors
    /// `CKR_MECHANISM_INVALID` or `CKR_MECHANISM_PARAM_INVALID`.
    pub(crate) fn check_protection(
        &self,
        slot: &Slot,
        purpose: Purpose,
        mechanism: &Mechanism,
    ) -> Result<()> {
        if !self.may_be_protected(purpose) {
            return Ok(());
        }
        let started = slot.call(&api::InitOperation {
            purpose,
            mechanism: mechanism.info.number,
            parameter: mechanism.parameter()?,
            key: self.handle,
        });
        match started {
            Ok(api::OperationStarted { operation }) => {
                // If this fails, the HSM drops the operation when the application disconnects.
                let _cancelled = slot.call(&api::CancelOperation { operation });
                Ok(())
            }
            // A single-part call needs no capacity, and the HSM checks it anyway.
            Err(Rv(CKR_DEVICE_MEMORY | CKR_OPERATION_ACTIVE)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn may_be_protected(&self, purpose: Purpose) -> bool {
        let attributes = self.attributes();
        let sets = |number| attributes.flag(number) == Some(true);
        let has = |number| attributes.get(number).is_some();
        let decrypts = sets(cka::DECRYPT) || sets(cka::UNWRAP) && !has(cka::UNWRAP_TEMPLATE);
        let wrapping = [
            cka::WRAP,
            cka::UNWRAP,
            cka::TRUSTED,
            cka::FORMER_WRAPPING_KEY,
        ];
        let hides_wrapped_keys = !decrypts && wrapping.into_iter().any(sets);
        has(cka::DERIVE_TEMPLATE) || purpose == Purpose::Encrypt && hides_wrapped_keys
    }

    fn new(
        slot: &Slot,
        handle: u64,
        attributes: Arc<[u8]>,
        usage: u32,
        mechanism: &'static mechanism::Mechanism,
    ) -> Self {
        let always =
            Attributes::from_encoded(&attributes).flag(cka::ALWAYS_AUTHENTICATE) == Some(true);
        Self {
            handle,
            attributes,
            usage,
            mechanism,
            has_login: slot.kms().is_none(),
            authenticated: always.then(Arc::default),
        }
    }

    fn check(&self, slot: &Slot) -> Result<()> {
        let (attributes, mechanism) = (self.attributes(), self.mechanism);
        let key_type = attributes.number(cka::KEY_TYPE);
        mechanism.check_key_type(key_type.ok_or(Rv(CKR_KEY_HANDLE_INVALID))?)?;
        if attributes.flag(self.usage) != Some(true) {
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
        self.has_login && (!self.is_public() || self.attributes().flag(cka::PRIVATE) == Some(true))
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

/// Applies the cluster's mode at `C_*Init`, and to public keys, whose use the HSM never sees.
fn check_mode(slot: &Slot, usage: u32, mechanism: &mechanism::Mechanism) -> Result<()> {
    let needed = match usage {
        cka::ENCRYPT => uses::ENCRYPT,
        cka::DECRYPT => uses::DECRYPT,
        _ => mechanism.uses,
    };
    // Most mechanisms are available in every mode, and need no round trip to learn it.
    if Mode::Fips.uses(mechanism) & needed == 0 && slot.mode()? == Mode::Fips {
        return Err(Rv(CKR_MECHANISM_INVALID));
    }
    Ok(())
}
