//! Multi-part operations, for data that exceeds one command. Their state never leaves the HSM.

use std::sync::Arc;

use strongroom_base::{Random, Secret};
use strongroom_crypto::Unauthentic;
use strongroom_crypto::cipher::{Cipher, Direction, WrongLength};
use strongroom_crypto::mac::Mac;
use strongroom_key_protocol::application::Purpose;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{Family, Mechanism, Parameter};

use super::long_message::LongMessage;
use super::{encryption, signature};
use crate::material::Material;
use crate::memory::MemoryBudget;

/// The cryptographic state of a multi-part operation.
pub(crate) struct Multipart {
    purpose: Purpose,
    state: State,
    /// The generated IV, until it has been returned in front of the first output.
    iv: Vec<u8>,
}

enum State {
    Cipher {
        cipher: Cipher,
        tag_bytes: usize,
        /// The number of bytes that the message may still grow by.
        remaining: u128,
    },
    Mac(Mac),
    Message(LongMessage),
}

impl Multipart {
    /// Initializes an operation.
    ///
    /// # Errors
    /// The errors of [`encryption::init_cipher`] and [`signature::init_mac`].
    pub(crate) fn new(
        purpose: Purpose,
        mechanism: &Mechanism,
        parameter: &Parameter<'_>,
        material: &Arc<Material>,
        random: &dyn Random,
    ) -> Result<Self, ErrorCode> {
        let iv = match purpose {
            Purpose::Encrypt => encryption::generate_iv(parameter, random),
            Purpose::Decrypt | Purpose::Sign | Purpose::Verify => Vec::new(),
        };
        let parameter = &encryption::with_iv(parameter, &iv);
        let cipher = |direction| -> Result<State, ErrorCode> {
            let key = material.secret()?;
            let (cipher, tag_bytes) =
                encryption::init_cipher(mechanism, parameter, key, direction, &[])?;
            Ok(State::Cipher {
                cipher,
                tag_bytes,
                remaining: encryption::bytes_max(parameter)?,
            })
        };
        let state = match purpose {
            Purpose::Encrypt => cipher(Direction::Encrypt)?,
            Purpose::Decrypt => cipher(Direction::Decrypt)?,
            Purpose::Sign if matches!(mechanism.family, Family::Eddsa | Family::MlDsa) => {
                State::Message(LongMessage::new(mechanism, parameter, material))
            }
            Purpose::Sign | Purpose::Verify => {
                State::Mac(signature::init_mac(mechanism, parameter, material)?)
            }
        };
        Ok(Self { purpose, state, iv })
    }

    /// Processes the next part. Block modes require whole blocks.
    ///
    /// # Errors
    /// [`ErrorCode::DataLengthRange`] for a partial block, or if the message becomes too long.
    pub(crate) fn update(
        &mut self,
        budget: &MemoryBudget,
        data: &[u8],
    ) -> Result<Secret<Vec<u8>>, ErrorCode> {
        match &mut self.state {
            State::Cipher {
                cipher, remaining, ..
            } => {
                let rest = remaining.checked_sub(data.len() as u128);
                *remaining = rest.ok_or(ErrorCode::DataLengthRange)?;
                let data = cipher.update(data);
                let mut data = data.map_err(|WrongLength| ErrorCode::DataLengthRange)?;
                data.expose_mut().splice(..0, self.iv.drain(..));
                Ok(data)
            }
            State::Message(message) => {
                message.append(budget, data)?;
                Ok(Vec::new().into())
            }
            State::Mac(mac) => {
                mac.update(data);
                Ok(Vec::new().into())
            }
        }
    }

    /// Finishes the operation. Returns the signature, MAC or tag, or verifies `signature`.
    ///
    /// # Errors
    /// [`ErrorCode::SignatureInvalid`] or [`ErrorCode::EncryptedDataInvalid`] if verification
    /// fails.
    pub(crate) fn finish(self, signature: &[u8]) -> Result<Secret<Vec<u8>>, ErrorCode> {
        let empty = Vec::new().into();
        match (self.state, self.purpose) {
            (State::Message(message), _) => message.sign(),
            (State::Mac(mac), Purpose::Verify) => {
                signature::verify_mac(mac, signature).map(|()| empty)
            }
            (State::Mac(mac), _) => Ok(mac.finish().into()),
            (State::Cipher { tag_bytes: 0, .. }, _) => Ok(empty),
            (
                State::Cipher {
                    cipher, tag_bytes, ..
                },
                Purpose::Decrypt,
            ) => {
                if signature.len() != tag_bytes {
                    return Err(ErrorCode::EncryptedDataLengthRange);
                }
                let verified = cipher.verify(signature);
                verified
                    .map(|()| empty)
                    .map_err(|Unauthentic| ErrorCode::EncryptedDataInvalid)
            }
            (
                State::Cipher {
                    cipher, tag_bytes, ..
                },
                _,
            ) => {
                let tag = cipher
                    .tag()
                    .map_err(|WrongLength| ErrorCode::GeneralError)?;
                let mut out = self.iv;
                out.extend(tag.iter().take(tag_bytes));
                Ok(out.into())
            }
        }
    }
}
