//! Decrypts, and tells an invalid ciphertext from a token that is failing.
//!
//! SoftHSM 2.6 reports a wrong tag as `CKR_GENERAL_ERROR`, and network HSMs report overload with
//! equally vague codes. Callers may discard data that is called invalid, so such a code is believed
//! only if it repeats before and after a valid sample decrypts, and a damaged sample gets it too.

use std::sync::Mutex;

use cryptoki::context::Function;
use cryptoki::error::{Error, RvError};
use strongroom_base::Secret;
use strongroom_token_api::protocol::Ciphertext;
use strongroom_token_api::refusal::Code;

use crate::fault::{Fault, Result};
use crate::lock;
use crate::return_codes::Class;
use crate::watchdog::Watchdog;

type Plaintext = Secret<Vec<u8>>;
/// Takes the IV and the data.
type Decryption<'d> = &'d dyn Fn(&[u8], &[u8]) -> Result<Plaintext>;

/// The code with which the token has answered a damaged ciphertext of one mechanism.
#[derive(Default)]
pub(crate) struct DamageCode(Mutex<Option<RvError>>);

/// A key with its mechanism.
pub(crate) struct Cipher<'c> {
    /// Returns the encryption of any plaintext.
    pub encrypt_sample: &'c dyn Fn() -> Result<Ciphertext>,
    pub decrypt_once: Decryption<'c>,
    pub damage_code: &'c DamageCode,
    pub watchdog: &'c Watchdog,
}

impl Cipher<'_> {
    pub(crate) fn decrypt(&self, iv: &[u8], data: &[u8]) -> Result<Plaintext> {
        let fault = match (self.decrypt_once)(iv, data) {
            Err(fault @ Fault::Module(Error::Pkcs11(_, Function::Decrypt))) => fault,
            result => return result,
        };
        match fault.class() {
            Some(Class::InvalidData) => Err(fault.with_code(Code::CiphertextInvalid).into()),
            Some(Class::Unexplained) => self.compare(fault, iv, data),
            _ => Err(fault),
        }
    }

    fn compare(&self, fault: Fault, iv: &[u8], data: &[u8]) -> Result<Plaintext> {
        let repeats = |result: &Result<Plaintext>| {
            result.as_ref().is_err_and(|again| again.rv() == fault.rv())
        };
        let mut result = self.decrypt_again(iv, data);
        if repeats(&result) {
            result = match self.probe() {
                Ok(damage_code) => {
                    let last = self.decrypt_again(iv, data);
                    if repeats(&last) {
                        return Err(self.judge(fault, damage_code));
                    }
                    last
                }
                Err(other) => Err(other),
            };
        }
        match result {
            Ok(plaintext) => {
                self.distrust(&fault);
                Ok(plaintext)
            }
            Err(other) if other.code().is_transient() => Err(other),
            // The caller's ciphertext may have caused `fault`, so it must not end the login.
            Err(_) => Err(fault.with_code(Code::TokenFailed).into()),
        }
    }

    /// Names a fault that only the caller's ciphertext gets.
    fn judge(&self, fault: Fault, damage_code: Option<RvError>) -> Fault {
        if damage_code == fault.rv() {
            return fault.with_code(Code::CiphertextInvalid).into();
        }
        // The known code may have been learned while the token was failing.
        *lock(&self.damage_code.0) = None;
        fault.with_code(Code::TokenFailed).into()
    }

    /// Checks that the key decrypts now, and returns the code for damage, if it is consistent.
    fn probe(&self) -> Result<Option<RvError>> {
        self.watchdog.renew();
        let Ciphertext { iv, data } = (self.encrypt_sample)()?;
        let decrypt_valid = || {
            self.decrypt_again(&iv, &data)
                .inspect_err(|fault| self.distrust(fault))
        };
        decrypt_valid()?;
        if let Some(code) = *lock(&self.damage_code.0) {
            return Ok(Some(code));
        }
        let mut damaged = data.clone();
        if let Some(last) = damaged.last_mut() {
            *last ^= 1;
        }
        let decrypt_damaged = || {
            let code = self.decrypt_again(&iv, &damaged).err()?.rv()?;
            matches!(Class::of(code), Class::Unexplained | Class::InvalidData).then_some(code)
        };
        // The answer is kept, so it must be the same before and after a success.
        let first = decrypt_damaged();
        decrypt_valid()?;
        let code = first.filter(|_| decrypt_damaged() == first);
        *lock(&self.damage_code.0) = code;
        Ok(code)
    }

    /// Forgets the code for damage if a valid ciphertext got it.
    fn distrust(&self, fault: &Fault) {
        lock(&self.damage_code.0).take_if(|code| Some(*code) == fault.rv());
    }

    fn decrypt_again(&self, iv: &[u8], data: &[u8]) -> Result<Plaintext> {
        self.watchdog.renew();
        (self.decrypt_once)(iv, data)
    }
}
