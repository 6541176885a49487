//! An encryption or decryption. Input that fits into one command takes one round trip to the HSM;
//! longer input is streamed. Padding, incomplete blocks and public keys are handled in the library.

use cryptoki_sys::{
    CKR_DATA_LEN_RANGE, CKR_DEVICE_ERROR, CKR_ENCRYPTED_DATA_INVALID, CKR_ENCRYPTED_DATA_LEN_RANGE,
    CKR_FUNCTION_NOT_SUPPORTED, CKR_OPERATION_ACTIVE,
};
use strongroom_base::env::SystemRandom;
use strongroom_base::{Random as _, Secret};
use strongroom_crypto::padding::{NotPadded, pad, unpad};
use strongroom_hsm_api::application::{self as api, DATA_LENGTH_MAX, Purpose};
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::mechanism::{Family, GCM_IV_BYTES, Parameter};

use super::{Direction, Iv};
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Next, Operation};
use crate::output::Output;
use crate::public_keys;
use crate::slots::Slot;

const BLOCK_BYTES: usize = 16;
/// The most data per command, rounded down to whole blocks.
const PIECE_BYTES: usize = DATA_LENGTH_MAX / BLOCK_BYTES * BLOCK_BYTES;

/// An active encryption or decryption.
pub(crate) struct Crypt {
    direction: Direction,
    mechanism: Mechanism,
    key: Key,
    /// Input that has not been sent to the HSM yet.
    pending: Secret<Vec<u8>>,
    /// AES-GCM plaintext that is withheld until the tag has been verified.
    unverified: Secret<Vec<u8>>,
    /// The operation's ID in the HSM, once it has been started there.
    operation: Option<u32>,
    is_begun: bool,
    /// The final part, if it did not fit the caller's buffer.
    last: Option<Secret<Vec<u8>>>,
    /// A ciphertext and its plaintext that did not fit the caller's buffer. Decrypting again would
    /// need another context-specific login.
    undelivered: Option<(Vec<u8>, Secret<Vec<u8>>)>,
}

impl Operation for Crypt {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(self, slot: &Slot) {
        if let Some(operation) = self.operation {
            // If this fails, the HSM drops the operation when the application disconnects.
            let _cancelled = slot.call(&api::CancelOperation { operation });
        }
    }
}

impl Crypt {
    /// Creates an operation without contacting the HSM.
    pub(crate) fn new(direction: Direction, mechanism: Mechanism, key: Key) -> Self {
        Self {
            direction,
            mechanism,
            key,
            pending: Vec::new().into(),
            unverified: Vec::new().into(),
            operation: None,
            is_begun: false,
            last: None,
            undelivered: None,
        }
    }

    /// Starts an encryption in the HSM at once if its key protection rules might refuse it, so that
    /// the error comes from C_EncryptInit.
    pub(super) fn begin_if_guarded(&mut self, slot: &Slot) -> Outcome<()> {
        let attributes = self.key.attributes();
        let sets = |number| attributes.flag(number) == Some(true);
        let has = |number| attributes.get(number).is_some();
        let decrypts = sets(cka::DECRYPT) || sets(cka::UNWRAP) && !has(cka::UNWRAP_TEMPLATE);
        let wrapping = [
            cka::WRAP,
            cka::UNWRAP,
            cka::TRUSTED,
            cka::FORMER_WRAPPING_KEY,
        ];
        let is_guarded = has(cka::DERIVE_TEMPLATE) || !decrypts && wrapping.into_iter().any(sets);
        if is_guarded
            && self.direction == Direction::Encrypt
            && self.ready(0).is_ok()
            && self.prefix_bytes() == 0
        {
            self.operation(slot)?;
        }
        Ok(())
    }

    /// Replaces the IV of a new AES-GCM encryption with a random one, and returns it.
    pub(crate) fn generate_iv(&mut self, slot: &Slot) -> Outcome<Iv> {
        let attributes = self.key.attributes();
        // The HSM accepts any IV for such a key, so generating it here saves three round trips.
        if attributes.flag(cka::DECRYPT) == Some(true)
            && attributes.get(cka::DERIVE_TEMPLATE).is_none()
        {
            let mut iv = Iv::default();
            SystemRandom.fill(&mut iv);
            self.mechanism = self.mechanism.with_iv(Some(&iv))?;
            return Ok(iv);
        }
        self.mechanism = self.mechanism.with_iv(None)?;
        let operation = self.operation(slot)?;
        let first = slot.call(&api::UpdateOperation {
            operation,
            data: &[],
        })?;
        Iv::try_from(first.data.expose().as_slice()).map_err(|_| Rv(CKR_DEVICE_ERROR))
    }

    /// Encrypts or decrypts a single-part message.
    pub(super) fn whole(
        &mut self,
        slot: &Slot,
        data: &[u8],
        out: &mut Output<'_>,
    ) -> Outcome<Next> {
        if self.is_begun || self.last.is_some() {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        let longest = self.length_of(data.len());
        let is_exact = self.direction == Direction::Encrypt;
        if out.is_question(longest) || is_exact && !out.takes(longest)? {
            return Ok(Next::Stays);
        }
        let result = match self.undelivered.take() {
            Some((input, result)) if input == data => result,
            _ => self.at_once(slot, data)?,
        };
        let delivered = out.put(result.expose());
        if delivered.is_err() && self.key.always_authenticates() {
            self.undelivered = Some((data.to_vec(), result));
        }
        delivered.map(|()| Next::Ends)
    }

    /// Processes one part of a multi-part message.
    pub(crate) fn part(&mut self, slot: &Slot, data: &[u8], out: &mut Output<'_>) -> Outcome<Next> {
        if self.last.is_some() {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        let is_verified_first = self.is_verified_first();
        let length = match self.ready(data.len())? {
            ready if ready == 0 || is_verified_first => 0,
            ready => self.prefix_bytes() + ready,
        };
        if !out.takes(length)? {
            return Ok(Next::Stays);
        }
        self.is_begun = true;
        self.pending.expose_mut().extend_from_slice(data);
        if is_verified_first && self.prefix_bytes() > 0 {
            let Some(iv) = self.pending.expose().get(..GCM_IV_BYTES) else {
                return out.put(&[]).map(|()| Next::Stays);
            };
            self.mechanism = self.mechanism.with_iv(Some(iv))?;
            self.pending.expose_mut().drain(..GCM_IV_BYTES);
        }
        let ready = self.ready(0)?;
        let rest = self.pending.expose_mut().split_off(ready);
        let whole = std::mem::replace(&mut self.pending, rest.into());
        let result = self.feed(slot, whole.expose())?;
        if is_verified_first {
            let unverified = self.unverified.expose_mut();
            unverified.extend_from_slice(result.expose());
            out.put(&[])?;
        } else {
            out.put(result.expose())?;
        }
        Ok(Next::Stays)
    }

    /// Finishes a multi-part message and writes the remaining output.
    pub(crate) fn finish(&mut self, slot: &Slot, out: &mut Output<'_>) -> Outcome<Next> {
        let last = match self.last.take() {
            Some(last) => last,
            None => {
                // More data may follow a length query, so it must not finish the message.
                let longest = self.final_length();
                let is_exact = self.direction == Direction::Encrypt;
                if out.is_question(longest) || is_exact && !out.takes(longest)? {
                    return Ok(Next::Stays);
                }
                self.last_part(slot)?
            }
        };
        let is_taken = out.takes(last.expose().len());
        if is_taken == Ok(true) {
            out.put(last.expose())?;
            return Ok(Next::Ends);
        }
        self.last = Some(last);
        is_taken.map(|_| Next::Stays)
    }

    fn family(&self) -> Family {
        self.mechanism.row.family
    }

    /// Returns the output length for `length` bytes of input; for decryption, an upper bound.
    fn length_of(&self, length: usize) -> usize {
        let encrypts = self.direction == Direction::Encrypt;
        match self.family() {
            Family::RsaPkcs | Family::RsaRaw | Family::RsaOaep => {
                public_keys::modulus_bytes(self.key.attributes())
            }
            Family::AesCbcPad if encrypts => (length / BLOCK_BYTES + 1) * BLOCK_BYTES,
            Family::AesGcm if encrypts => self.prefix_bytes() + length + self.tag_bytes(),
            Family::AesKeyWrap if encrypts => length + 8,
            Family::AesKeyWrapPadded if encrypts => length.next_multiple_of(8) + 8,
            _ => length,
        }
    }

    /// Returns the length of the final part; for decryption, an upper bound.
    fn final_length(&self) -> usize {
        match (self.direction, self.family()) {
            (_, Family::AesCbcPad) => BLOCK_BYTES,
            (Direction::Encrypt, _) => self.prefix_bytes() + self.tag_bytes(),
            (Direction::Decrypt, _) => self.unverified.expose().len(),
        }
    }

    /// Returns the length of an IV in front of the ciphertext that has yet to be written or read.
    fn prefix_bytes(&self) -> usize {
        match (self.mechanism.parameter(), self.operation) {
            (Ok(Parameter::GcmPrefixed { .. }), None) => GCM_IV_BYTES,
            _ => 0,
        }
    }

    fn tag_bytes(&self) -> usize {
        match self.mechanism.parameter() {
            Ok(Parameter::Gcm { tag_bits, .. } | Parameter::GcmPrefixed { tag_bits, .. }) => {
                usize::from(tag_bits / 8)
            }
            _ => 0,
        }
    }

    /// Returns whether plaintext must be withheld until the tag has been verified.
    fn is_verified_first(&self) -> bool {
        self.direction == Direction::Decrypt && self.family() == Family::AesGcm
    }

    /// Returns the output for a complete message.
    pub(crate) fn at_once(&mut self, slot: &Slot, data: &[u8]) -> Outcome<Secret<Vec<u8>>> {
        if self.key.is_public() {
            return public_keys::encrypt(&self.mechanism, self.key.attributes(), data);
        }
        let encrypts = self.direction == Direction::Encrypt;
        let is_padded = self.family() == Family::AesCbcPad;
        let padded = (encrypts && is_padded).then(|| pad(data));
        let data = padded.as_ref().map_or(data, |padded| padded.expose());
        if data.len() > DATA_LENGTH_MAX
            || !self.mechanism.fits_with(data)
            || self.operation.is_some()
        {
            // A copy does the work, so that the call can be repeated with a larger buffer.
            let mut copy = Self::new(self.direction, self.mechanism.clone(), self.key.clone());
            copy.operation = self.operation.take();
            let result = copy.in_pieces(slot, data);
            copy.cancel(slot);
            return result;
        }
        let (mechanism, parameter) = (self.mechanism.row.number, self.mechanism.parameter()?);
        let key = self.key.use_once()?;
        let result = if encrypts {
            slot.call(&api::Encrypt {
                mechanism,
                parameter,
                key,
                data,
            })?
        } else {
            slot.call(&api::Decrypt {
                mechanism,
                parameter,
                key,
                data,
            })?
        };
        match !encrypts && is_padded {
            true => unpadded(result.data),
            false => Ok(result.data),
        }
    }

    /// Streams a complete message to the HSM. Plaintext must already be padded.
    fn in_pieces(&mut self, slot: &Slot, mut data: &[u8]) -> Outcome<Secret<Vec<u8>>> {
        let encrypts = self.direction == Direction::Encrypt;
        if !encrypts && self.prefix_bytes() > 0 {
            let iv = data
                .split_off(..GCM_IV_BYTES)
                .ok_or(Rv(CKR_ENCRYPTED_DATA_LEN_RANGE))?;
            self.mechanism = self.mechanism.with_iv(Some(iv))?;
        }
        let is_gcm = self.family() == Family::AesGcm;
        let tag_bytes = if is_gcm && !encrypts {
            self.tag_bytes()
        } else {
            0
        };
        let end = data.len().checked_sub(tag_bytes);
        let parts = end.and_then(|end| data.split_at_checked(end));
        let (data, tag) = parts.ok_or(Rv(CKR_ENCRYPTED_DATA_LEN_RANGE))?;
        let mut result = self.feed(slot, data)?;
        let ended = self.end(slot, tag)?;
        result.expose_mut().extend_from_slice(ended.expose());
        match !encrypts && self.family() == Family::AesCbcPad {
            true => unpadded(result),
            false => Ok(result),
        }
    }

    /// Returns how many pending bytes can be sent after `more` are added. Incomplete blocks, and
    /// bytes that may turn out to be padding or the tag, are held back.
    fn ready(&self, more: usize) -> Outcome<usize> {
        let total = self.pending.expose().len() + more;
        let decrypts = self.direction == Direction::Decrypt;
        let blocks = |bytes: usize| bytes / BLOCK_BYTES * BLOCK_BYTES;
        match self.family() {
            Family::AesCbcPad if decrypts => Ok(blocks(total.saturating_sub(1))),
            Family::AesEcb | Family::AesCbc | Family::AesCbcPad => Ok(blocks(total)),
            Family::AesGcm if decrypts => Ok(total.saturating_sub(self.tag_bytes())),
            Family::AesCtr | Family::AesGcm => Ok(total),
            // The standard defines the other mechanisms as single-part only.
            _ => Err(Rv(CKR_FUNCTION_NOT_SUPPORTED)),
        }
    }

    fn feed(&mut self, slot: &Slot, data: &[u8]) -> Outcome<Secret<Vec<u8>>> {
        let mut result = Secret::from(Vec::with_capacity(data.len()));
        for data in data.chunks(PIECE_BYTES) {
            let operation = self.operation(slot)?;
            let made = slot.call(&api::UpdateOperation { operation, data })?;
            result.expose_mut().extend_from_slice(made.data.expose());
        }
        Ok(result)
    }

    fn operation(&mut self, slot: &Slot) -> Outcome<u32> {
        if let Some(operation) = self.operation {
            return Ok(operation);
        }
        let begun = slot.call(&api::InitOperation {
            purpose: match self.direction {
                Direction::Encrypt => Purpose::Encrypt,
                Direction::Decrypt => Purpose::Decrypt,
            },
            mechanism: self.mechanism.row.number,
            parameter: self.mechanism.parameter()?,
            key: self.key.handle,
        })?;
        self.operation = Some(begun.operation);
        Ok(begun.operation)
    }

    fn end(&mut self, slot: &Slot, signature: &[u8]) -> Outcome<Secret<Vec<u8>>> {
        let operation = self.operation(slot)?;
        self.operation = None;
        let ended = slot.call(&api::FinishOperation {
            operation,
            signature,
        })?;
        Ok(ended.data)
    }

    /// Returns the number of input bytes whose output has not been returned yet.
    pub(crate) fn kept(&self) -> usize {
        self.pending.expose().len() + self.unverified.expose().len()
    }

    /// Processes the pending input and the padding or tag, and returns the final part.
    pub(crate) fn last_part(&mut self, slot: &Slot) -> Outcome<Secret<Vec<u8>>> {
        let pending = std::mem::replace(&mut self.pending, Vec::new().into());
        let pending = pending.expose();
        match (self.direction, self.family()) {
            (Direction::Encrypt, Family::AesCbcPad) => {
                let last = self.feed(slot, pad(pending).expose())?;
                self.end(slot, &[])?;
                Ok(last)
            }
            (Direction::Decrypt, Family::AesCbcPad) => {
                if pending.len() != BLOCK_BYTES {
                    return Err(Rv(CKR_ENCRYPTED_DATA_LEN_RANGE));
                }
                let last = self.feed(slot, pending)?;
                self.end(slot, &[])?;
                unpadded(last)
            }
            (Direction::Decrypt, Family::AesGcm) if self.prefix_bytes() > 0 => {
                Err(Rv(CKR_ENCRYPTED_DATA_LEN_RANGE))
            }
            (Direction::Decrypt, Family::AesGcm) => {
                self.end(slot, pending)?;
                Ok(std::mem::replace(&mut self.unverified, Vec::new().into()))
            }
            (Direction::Encrypt, _) if !pending.is_empty() => Err(Rv(CKR_DATA_LEN_RANGE)),
            (Direction::Decrypt, _) if !pending.is_empty() => Err(Rv(CKR_ENCRYPTED_DATA_LEN_RANGE)),
            _ => self.end(slot, &[]),
        }
    }
}

fn unpadded(data: Secret<Vec<u8>>) -> Outcome<Secret<Vec<u8>>> {
    unpad(data).map_err(|NotPadded| Rv(CKR_ENCRYPTED_DATA_INVALID))
}
