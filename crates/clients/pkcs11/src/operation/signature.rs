//! Signing and verification. Hashing and public-key verification need no secret, so they run in the
//! library.

use cryptoki_sys::{
    CKR_DATA_LEN_RANGE, CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED,
    CKR_SIGNATURE_LEN_RANGE,
};
use strongroom_base::Secret;
use strongroom_crypto::hash::Hasher;
use strongroom_key_protocol::application::{self as api, DATA_LENGTH_MAX, Purpose};
use strongroom_key_protocol::mechanism::Family;

use crate::error::{Result, Rv};
use crate::mechanism::{Mechanism, hash};
use crate::operation::key::Key;
use crate::operation::{Operation, Status};
use crate::output::Output;
use crate::public_key;
use crate::slot::Slot;

/// Whether an operation signs or verifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignMode {
    Sign,
    Verify,
}

/// An active signature or MAC operation.
pub(crate) struct SignatureOperation {
    mode: SignMode,
    mechanism: Mechanism,
    key: Key,
    input: Input,
    is_multi_part: bool,
}

/// The input received so far.
enum Input {
    /// Hashed as it arrives.
    Digest(Hasher),
    /// Buffered in the library.
    Buffered(Secret<Vec<u8>>),
    /// Streamed to the HSM's operation with this ID.
    Streamed(u32),
}

impl Operation for SignatureOperation {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(self, slot: &Slot) {
        if let Input::Streamed(operation) = self.input {
            // If this fails, the HSM drops the operation when the application disconnects.
            let _cancelled = slot.call(&api::CancelOperation { operation });
        }
    }
}

impl SignatureOperation {
    /// Creates an operation without contacting the HSM.
    pub(crate) fn new(mode: SignMode, mechanism: Mechanism, key: Key) -> Self {
        let input = match (mechanism.info.family, mechanism.info.hash) {
            (Family::Hmac, _) | (_, None) => Input::Buffered(Vec::new().into()),
            (_, Some(algorithm)) => Input::Digest(Hasher::new(hash(algorithm))),
        };
        Self {
            mode,
            mechanism,
            key,
            input,
            is_multi_part: false,
        }
    }

    /// Creates an operation whose input is already hashed, if the mechanism signs a digest.
    pub(crate) fn prehashed(mode: SignMode, mechanism: Mechanism, key: Key) -> Self {
        Self {
            input: Input::Buffered(Vec::new().into()),
            ..Self::new(mode, mechanism, key)
        }
    }

    /// Returns the signature of a complete message.
    pub(crate) fn sign_all(&mut self, slot: &Slot, data: &[u8]) -> Result<Secret<Vec<u8>>> {
        self.absorb(slot, data)?;
        self.sign(slot)
    }

    /// Adds one part of a multi-part message.
    pub(crate) fn update(&mut self, slot: &Slot, data: &[u8]) -> Result<Status> {
        self.is_multi_part = true;
        self.absorb(slot, data)?;
        Ok(Status::Active)
    }

    /// Signs a single-part message.
    pub(crate) fn sign_single_part(
        &mut self,
        slot: &Slot,
        data: &[u8],
        out: &mut Output<'_>,
    ) -> Result<Status> {
        if self.is_multi_part {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        if !out.reserve(self.length()?)? {
            return Ok(Status::Active);
        }
        out.write(self.sign_all(slot, data)?.expose())?;
        Ok(Status::Finished)
    }

    /// Signs the parts added so far.
    pub(crate) fn sign_final(&mut self, slot: &Slot, out: &mut Output<'_>) -> Result<Status> {
        if !out.reserve(self.length()?)? {
            return Ok(Status::Active);
        }
        out.write(self.sign(slot)?.expose())?;
        Ok(Status::Finished)
    }

    /// Verifies the signature of a single-part message.
    pub(crate) fn verify_single_part(
        &mut self,
        slot: &Slot,
        data: &[u8],
        signature: &[u8],
    ) -> Result<Status> {
        if self.is_multi_part {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        self.absorb(slot, data)?;
        self.verify_final(slot, signature)
    }

    /// Verifies the signature of the parts added so far.
    pub(crate) fn verify_final(&mut self, slot: &Slot, signature: &[u8]) -> Result<Status> {
        self.verify(slot, signature).map(|()| Status::Finished)
    }

    /// Returns whether the HSM accepts the input in several commands.
    fn can_stream(&self) -> bool {
        matches!(
            self.mechanism.info.family,
            Family::Hmac | Family::AesCmac | Family::Eddsa | Family::MlDsa
        )
    }

    /// Returns the length of the signature in bytes.
    pub(crate) fn length(&self) -> Result<usize> {
        public_key::signature_bytes(&self.mechanism, self.key.attributes())
    }

    fn absorb(&mut self, slot: &Slot, data: &[u8]) -> Result<()> {
        let can_stream = self.can_stream() && slot.kms().is_none();
        match &mut self.input {
            Input::Digest(hasher) => {
                hasher.update(data);
                return Ok(());
            }
            Input::Buffered(buffer) if buffer.expose().len() + data.len() <= DATA_LENGTH_MAX => {
                buffer.expose_mut().extend_from_slice(data);
                return Ok(());
            }
            // Public-key verification is local, so the size limit of a command does not apply.
            Input::Buffered(buffer) if self.key.is_public() => {
                buffer.expose_mut().extend_from_slice(data);
                return Ok(());
            }
            Input::Buffered(_) if !can_stream => return Err(Rv(CKR_DATA_LEN_RANGE)),
            Input::Buffered(_) | Input::Streamed(_) => {}
        }
        let operation = self.hsm_operation(slot)?;
        for data in data.chunks(DATA_LENGTH_MAX) {
            slot.call(&api::UpdateOperation { operation, data })?;
        }
        Ok(())
    }

    /// Returns the ID of the HSM's operation. The first call starts it and sends the buffered
    /// input.
    fn hsm_operation(&mut self, slot: &Slot) -> Result<u32> {
        let buffer = match &self.input {
            Input::Streamed(operation) => return Ok(*operation),
            Input::Buffered(buffer) => buffer,
            Input::Digest(_) => return Err(Rv(CKR_OPERATION_NOT_INITIALIZED)),
        };
        let started = slot.call(&api::InitOperation {
            purpose: match self.mode {
                SignMode::Sign => Purpose::Sign,
                SignMode::Verify => Purpose::Verify,
            },
            mechanism: self.mechanism.info.number,
            parameter: self.mechanism.parameter()?,
            key: self.key.use_once()?,
        })?;
        let operation = started.operation;
        let data = buffer.expose();
        let sent = slot.call(&api::UpdateOperation { operation, data });
        self.input = Input::Streamed(operation);
        sent.map(|_| operation)
    }

    /// Takes the digest or buffered message. Returns the HSM's operation ID as `Err` if the input
    /// was streamed.
    fn take_input(&mut self) -> Result<Secret<Vec<u8>>, u32> {
        let empty = Input::Buffered(Vec::new().into());
        match std::mem::replace(&mut self.input, empty) {
            Input::Digest(hasher) => Ok(hasher.finish().into()),
            Input::Buffered(buffer) => Ok(buffer),
            Input::Streamed(operation) => Err(operation),
        }
    }

    fn sign(&mut self, slot: &Slot) -> Result<Secret<Vec<u8>>> {
        let input = self.take_input();
        if let (Ok(input), Some(token)) = (&input, slot.kms()) {
            return token.sign(&self.mechanism, self.key.handle, input.expose());
        }
        let reply = match input {
            Ok(input) => slot.call(&api::Sign {
                mechanism: self.mechanism.info.number,
                parameter: self.mechanism.parameter()?,
                key: self.key.use_once()?,
                data: input.expose(),
            })?,
            Err(operation) => slot.call(&api::FinishOperation {
                operation,
                signature: &[],
            })?,
        };
        Ok(reply.data)
    }

    fn verify(&mut self, slot: &Slot, signature: &[u8]) -> Result<()> {
        if signature.len() != self.length()? {
            return Err(Rv(CKR_SIGNATURE_LEN_RANGE));
        }
        match self.take_input() {
            Ok(input) if self.key.is_public() => {
                self.key.revalidate(slot)?;
                let (key, input) = (self.key.attributes(), input.expose());
                public_key::verify(&self.mechanism, key, input, signature)
            }
            Ok(input) => slot.call(&api::Verify {
                mechanism: self.mechanism.info.number,
                parameter: self.mechanism.parameter()?,
                key: self.key.use_once()?,
                data: input.expose(),
                signature,
            }),
            Err(operation) => slot
                .call(&api::FinishOperation {
                    operation,
                    signature,
                })
                .map(drop),
        }
    }
}

/// A verification whose signature was supplied at initialization.
pub(crate) struct VerifySignatureOperation {
    pub(crate) signature: Vec<u8>,
    pub(crate) inner: SignatureOperation,
}

impl Operation for VerifySignatureOperation {
    fn key(&self) -> &Key {
        self.inner.key()
    }

    fn cancel(self, slot: &Slot) {
        self.inner.cancel(slot);
    }
}

/// An active verification with message recovery.
pub(crate) struct VerifyRecoverOperation {
    pub(crate) mechanism: Mechanism,
    pub(crate) key: Key,
}

impl Operation for VerifyRecoverOperation {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(self, _: &Slot) {}
}
