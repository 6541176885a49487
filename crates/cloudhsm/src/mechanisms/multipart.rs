//! Operations of several parts, for data longer than a message. Their state is in here, and nobody else can go on with them.

use std::sync::Arc;

use strongroom_base::{Random, Secret};
use strongroom_crypto::Unauthentic;
use strongroom_crypto::cipher::{Cipher, Direction, WrongLength};
use strongroom_crypto::mac::Mac;
use strongroom_hsm_api::application::Purpose;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{Family, Mechanism, Parameter};

use super::long_message::LongMessage;
use super::{encryption, signature};
use crate::material::Material;
use crate::memory::Room;

/// An operation under way.
pub(crate) struct Running {
    purpose: Purpose,
    state: State,
    /// The generated IV, until it has been returned in front of the first output.
    iv: Vec<u8>,
}

enum State {
    Cipher {
        cipher: Cipher,
        tag_bytes: usize,
        /// How many bytes may still come.
        left: u128,
    },
    Mac(Mac),
    Message(LongMessage),
}

impl Running {
    /// Begins an operation.
    ///
    /// # Errors
    /// [`ErrorCode`], as the standard has it.
    pub(crate) fn begin(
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
            let (cipher, tag_bytes) = encryption::begin(mechanism, parameter, key, direction, &[])?;
            Ok(State::Cipher {
                cipher,
                tag_bytes,
                left: encryption::bytes_max(parameter)?,
            })
        };
        let state = match purpose {
            Purpose::Encrypt => cipher(Direction::Encrypt)?,
            Purpose::Decrypt => cipher(Direction::Decrypt)?,
            Purpose::Sign if matches!(mechanism.family, Family::Eddsa | Family::MlDsa) => {
                State::Message(LongMessage::new(mechanism, parameter, material))
            }
            Purpose::Sign | Purpose::Verify => {
                State::Mac(signature::begin_mac(mechanism, parameter, material)?)
            }
        };
        Ok(Self { purpose, state, iv })
    }

    /// Takes the next data: whole blocks, where the mode has blocks.
    ///
    /// # Errors
    /// [`ErrorCode::DataLengthRange`] for other lengths, and past what one message may have.
    pub(crate) fn go_on(&mut self, room: &Room, data: &[u8]) -> Result<Secret<Vec<u8>>, ErrorCode> {
        match &mut self.state {
            State::Cipher { cipher, left, .. } => {
                let rest = left.checked_sub(data.len() as u128);
                *left = rest.ok_or(ErrorCode::DataLengthRange)?;
                let data = cipher.update(data);
                let mut data = data.map_err(|WrongLength| ErrorCode::DataLengthRange)?;
                data.expose_mut().splice(..0, self.iv.drain(..));
                Ok(data)
            }
            State::Message(message) => {
                message.append(room, data)?;
                Ok(Vec::new().into())
            }
            State::Mac(mac) => {
                mac.update(data);
                Ok(Vec::new().into())
            }
        }
    }

    /// Ends: gives the MAC or tag, or compares it.
    ///
    /// # Errors
    /// [`ErrorCode::SignatureInvalid`] or [`ErrorCode::EncryptedDataInvalid`] when it is another.
    pub(crate) fn finish(self, signature: &[u8]) -> Result<Secret<Vec<u8>>, ErrorCode> {
        let nothing = Vec::new().into();
        match (self.state, self.purpose) {
            (State::Message(message), _) => message.sign(),
            (State::Mac(mac), Purpose::Verify) => {
                signature::end_mac(mac, signature).map(|()| nothing)
            }
            (State::Mac(mac), _) => Ok(mac.finish().into()),
            (State::Cipher { tag_bytes: 0, .. }, _) => Ok(nothing),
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
                    .map(|()| nothing)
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
