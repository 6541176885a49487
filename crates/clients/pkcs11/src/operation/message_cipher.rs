//! The state of message-based AES-GCM encryption or decryption.

use cryptoki_sys::CKR_MECHANISM_PARAM_INVALID;
use strongroom_base::Random as _;
use strongroom_base::env::SystemRandom;
use strongroom_key_protocol::mechanism::GCM_IV_BYTES;

use crate::error::{Result, Rv};
use crate::mechanism::Mechanism;
use crate::operation::cipher::{CipherOperation, Direction};
use crate::operation::key::Key;
use crate::operation::{MaybeOperation, Operation};
use crate::slot::Slot;

/// The minimum length of the random part of an IV (SP 800-38D §8.2.2).
const RANDOM_BYTES_MIN: usize = 12;

/// An active message-based encryption or decryption, with its current multi-part message.
pub(crate) struct MessageCipher {
    pub(crate) direction: Direction,
    pub(crate) mechanism: Mechanism,
    pub(crate) key: Key,
    pub(crate) current: Option<CipherOperation>,
}

/// A message's `CK_GCM_MESSAGE_PARAMS`. Encryption writes the tag and a generated IV to them.
pub(crate) struct MessageParameters<'p> {
    pub(crate) iv: &'p mut [u8],
    pub(crate) source: IvSource,
    pub(crate) tag: &'p mut [u8],
}

/// The source of a message's IV during encryption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IvSource {
    Caller,
    /// Generated, except for the first `fixed_bytes`.
    Random {
        fixed_bytes: usize,
    },
}

impl Operation for MessageCipher {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(mut self, slot: &Slot) {
        self.current.cancel(slot);
    }
}

impl MessageCipher {
    /// Returns the multi-part message in progress, if any.
    pub(crate) fn current(&mut self) -> &mut dyn MaybeOperation {
        &mut self.current
    }

    /// Creates the operation for one message, generating its IV if requested.
    pub(crate) fn new_message(
        &self,
        slot: &Slot,
        parameters: &mut MessageParameters<'_>,
        associated: &[u8],
    ) -> Result<CipherOperation> {
        let encrypts = self.direction == Direction::Encrypt;
        let wants_standard_iv = parameters.source == IvSource::Random { fixed_bytes: 0 }
            && parameters.iv.len() == GCM_IV_BYTES;
        if encrypts && !wants_standard_iv {
            parameters.generate_iv()?;
        }
        let tag_bits = u8::try_from(parameters.tag.len() * 8);
        let tag_bits = tag_bits.map_err(|_| Rv(CKR_MECHANISM_PARAM_INVALID))?;
        let mechanism = self
            .mechanism
            .with_gcm(Some(parameters.iv), associated, tag_bits)?;
        let mut cipher = CipherOperation::new(self.direction, mechanism, self.key.clone());
        if encrypts && wants_standard_iv {
            parameters.iv.copy_from_slice(&cipher.generate_iv(slot)?);
        }
        Ok(cipher)
    }
}

impl MessageParameters<'_> {
    fn generate_iv(&mut self) -> Result<()> {
        let IvSource::Random { fixed_bytes } = self.source else {
            return Ok(());
        };
        let random = self.iv.get_mut(fixed_bytes..).unwrap_or_default();
        if random.len() < RANDOM_BYTES_MIN {
            return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
        }
        SystemRandom.fill(random);
        Ok(())
    }

    pub(crate) fn write_tag(&mut self, tag: &[u8]) -> Result<()> {
        if self.tag.len() != tag.len() {
            return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
        }
        self.tag.copy_from_slice(tag);
        Ok(())
    }
}
