//! Signing and verification. Hashing and public-key verification need no secret, so they run in the
//! library.

use cryptoki_sys::{
    CKR_DATA_LEN_RANGE, CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED,
    CKR_SIGNATURE_LEN_RANGE,
};
use strongroom_base::Secret;
use strongroom_crypto::hash::Hasher;
use strongroom_hsm_api::application::{self as api, DATA_LENGTH_MAX, Purpose};
use strongroom_hsm_api::mechanism::Family;

use super::Task;
use crate::digests::hash;
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Next, Operation};
use crate::output::Output;
use crate::public_keys;
use crate::slots::Slot;

/// An active signature or MAC operation.
pub(crate) struct Signing {
    task: Task,
    mechanism: Mechanism,
    key: Key,
    data: Data,
    is_begun: bool,
}

/// The input received so far.
enum Data {
    /// Hashed as it arrives.
    Digest(Hasher),
    /// Buffered in the library.
    Whole(Secret<Vec<u8>>),
    /// Streamed to the HSM's operation with this ID.
    Sent(u32),
}

impl Operation for Signing {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(self, slot: &Slot) {
        if let Data::Sent(operation) = self.data {
            // If this fails, the HSM drops the operation when the application disconnects.
            let _cancelled = slot.call(&api::CancelOperation { operation });
        }
    }
}

impl Signing {
    /// Creates an operation without contacting the HSM.
    pub(crate) fn new(task: Task, mechanism: Mechanism, key: Key) -> Self {
        let data = match (mechanism.row.family, mechanism.row.hash) {
            (Family::Hmac, _) | (_, None) => Data::Whole(Vec::new().into()),
            (_, Some(chosen)) => Data::Digest(Hasher::new(hash(chosen))),
        };
        Self {
            task,
            mechanism,
            key,
            data,
            is_begun: false,
        }
    }

    /// Adds one part of a multi-part message.
    pub(crate) fn part(&mut self, slot: &Slot, data: &[u8]) -> Outcome<Next> {
        self.is_begun = true;
        self.take(slot, data)?;
        Ok(Next::Stays)
    }

    /// Signs a single-part message.
    pub(crate) fn whole(
        &mut self,
        slot: &Slot,
        data: &[u8],
        out: &mut Output<'_>,
    ) -> Outcome<Next> {
        if self.is_begun {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        if !out.takes(self.length()?)? {
            return Ok(Next::Stays);
        }
        self.take(slot, data)?;
        out.put(self.sign(slot)?.expose())?;
        Ok(Next::Ends)
    }

    /// Signs the parts added so far.
    pub(crate) fn finish(&mut self, slot: &Slot, out: &mut Output<'_>) -> Outcome<Next> {
        if !out.takes(self.length()?)? {
            return Ok(Next::Stays);
        }
        out.put(self.sign(slot)?.expose())?;
        Ok(Next::Ends)
    }

    /// Verifies the signature of a single-part message.
    pub(crate) fn compare_whole(
        &mut self,
        slot: &Slot,
        data: &[u8],
        signature: &[u8],
    ) -> Outcome<Next> {
        if self.is_begun {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        self.take(slot, data)?;
        self.compare(slot, signature)
    }

    /// Verifies the signature of the parts added so far.
    pub(crate) fn compare(&mut self, slot: &Slot, signature: &[u8]) -> Outcome<Next> {
        self.verify(slot, signature).map(|()| Next::Ends)
    }

    /// Returns whether the HSM accepts the input in several commands.
    fn can_stream(&self) -> bool {
        matches!(
            self.mechanism.row.family,
            Family::Hmac | Family::AesCmac | Family::Eddsa | Family::MlDsa
        )
    }

    /// Returns the length of the signature in bytes.
    pub(crate) fn length(&self) -> Outcome<usize> {
        public_keys::signature_bytes(&self.mechanism, self.key.attributes())
    }

    fn take(&mut self, slot: &Slot, data: &[u8]) -> Outcome<()> {
        let can_stream = self.can_stream();
        match &mut self.data {
            Data::Digest(hasher) => {
                hasher.update(data);
                return Ok(());
            }
            Data::Whole(whole) if whole.expose().len() + data.len() <= DATA_LENGTH_MAX => {
                whole.expose_mut().extend_from_slice(data);
                return Ok(());
            }
            // Public-key verification is local, so the size limit of a command does not apply.
            Data::Whole(whole) if self.key.is_public() => {
                whole.expose_mut().extend_from_slice(data);
                return Ok(());
            }
            Data::Whole(_) if !can_stream => return Err(Rv(CKR_DATA_LEN_RANGE)),
            Data::Whole(_) | Data::Sent(_) => {}
        }
        let operation = self.operation(slot)?;
        for data in data.chunks(DATA_LENGTH_MAX) {
            slot.call(&api::UpdateOperation { operation, data })?;
        }
        Ok(())
    }

    /// Returns the ID of the HSM's operation. The first call starts it and sends the buffered
    /// input.
    fn operation(&mut self, slot: &Slot) -> Outcome<u32> {
        let whole = match &self.data {
            Data::Sent(operation) => return Ok(*operation),
            Data::Whole(whole) => whole,
            Data::Digest(_) => return Err(Rv(CKR_OPERATION_NOT_INITIALIZED)),
        };
        let begun = slot.call(&api::InitOperation {
            purpose: match self.task {
                Task::Sign => Purpose::Sign,
                Task::Verify => Purpose::Verify,
            },
            mechanism: self.mechanism.row.number,
            parameter: self.mechanism.parameter()?,
            key: self.key.use_once()?,
        })?;
        let operation = begun.operation;
        let data = whole.expose();
        let sent = slot.call(&api::UpdateOperation { operation, data });
        self.data = Data::Sent(operation);
        sent.map(|_| operation)
    }

    /// Takes the digest or buffered message. Returns the HSM's operation ID as `Err` if the input
    /// was streamed.
    fn input(&mut self) -> Result<Secret<Vec<u8>>, u32> {
        let nothing = Data::Whole(Vec::new().into());
        match std::mem::replace(&mut self.data, nothing) {
            Data::Digest(hasher) => Ok(hasher.finish().into()),
            Data::Whole(whole) => Ok(whole),
            Data::Sent(operation) => Err(operation),
        }
    }

    fn sign(&mut self, slot: &Slot) -> Outcome<Secret<Vec<u8>>> {
        let made = match self.input() {
            Ok(input) => slot.call(&api::Sign {
                mechanism: self.mechanism.row.number,
                parameter: self.mechanism.parameter()?,
                key: self.key.use_once()?,
                data: input.expose(),
            })?,
            Err(operation) => slot.call(&api::FinishOperation {
                operation,
                signature: &[],
            })?,
        };
        Ok(made.data)
    }

    fn verify(&mut self, slot: &Slot, signature: &[u8]) -> Outcome<()> {
        if signature.len() != self.length()? {
            return Err(Rv(CKR_SIGNATURE_LEN_RANGE));
        }
        match self.input() {
            Ok(input) if self.key.is_public() => {
                let (key, input) = (self.key.attributes(), input.expose());
                public_keys::verify(&self.mechanism, key, input, signature)
            }
            Ok(input) => slot.call(&api::Verify {
                mechanism: self.mechanism.row.number,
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
