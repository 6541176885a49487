//! AES and SHA-256 with a data key that stays in this process.

use strongroom_base::Secret;
use strongroom_crypto::cipher::{Cipher, Direction, Mode, WrongLength};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::padding::{pad, unpad};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{self as api, AesMessage, AesMode};
use strongroom_key_protocol::frame::FRAME_LENGTH_MAX;
use strongroom_key_protocol::scheme::EncryptionScheme;

use crate::engine::{KeyEngine, Outcome};

/// The most data in one AES command. It leaves room in the reply's frame for padding or a tag.
const DATA_BYTES_MAX: usize = FRAME_LENGTH_MAX - 1024;

impl KeyEngine {
    pub(in crate::engine) fn use_data_key(
        &self,
        command: api::UseDataKey<'_>,
    ) -> Outcome<api::Plaintext> {
        let key = self.open_data_key(command.token, command.context, command.data_key)?;
        let output =
            apply(key.expose(), &command.message).map_err(|WrongLength| Code::InputRefused)?;
        Ok(api::Plaintext {
            plaintext: output.ok_or(Code::MacRefused)?,
        })
    }

    pub(in crate::engine) fn digest_data_key(
        &self,
        command: api::DigestDataKey<'_>,
    ) -> Outcome<api::Plaintext> {
        let key = self.open_data_key(command.token, command.context, command.data_key)?;
        Ok(api::Plaintext {
            plaintext: Secret::new(sha256(&[key.expose()]).to_vec()),
        })
    }

    fn open_data_key(
        &self,
        token: &[u8],
        context: &[u8],
        data_key: &[u8],
    ) -> Outcome<Secret<Vec<u8>>> {
        if token.is_empty() {
            return Ok(Secret::new(data_key.to_vec()));
        }
        let decryption = api::Decrypt {
            token,
            scheme: EncryptionScheme::Symmetric,
            context,
            ciphertext: data_key,
            recipient: &[],
        };
        Ok(self.decrypt(decryption)?.plaintext)
    }
}

/// Encrypts or decrypts the data of `message` with the AES key `key`. Returns `None` if decryption
/// finds a wrong tag or wrong padding.
fn apply(key: &[u8], message: &AesMessage<'_>) -> Result<Option<Secret<Vec<u8>>>, WrongLength> {
    let (data, tag_length) = (message.data, usize::from(message.tag_length));
    if data.len() > DATA_BYTES_MAX || key.len() != usize::from(message.key_length) {
        return Err(WrongLength);
    }
    let mode = match message.mode {
        AesMode::Cbc | AesMode::PaddedCbc => Mode::Cbc,
        AesMode::Gcm => Mode::Gcm,
    };
    let direction = match message.is_encrypting {
        true => Direction::Encrypt,
        false => Direction::Decrypt,
    };
    let mut cipher = Cipher::new(mode, direction, key, message.iv)?;
    if !message.associated_data.is_empty() {
        cipher.associate(message.associated_data)?;
    }
    Ok(match (message.mode, direction) {
        (AesMode::Cbc, _) => Some(cipher.update(data)?),
        (AesMode::PaddedCbc, Direction::Encrypt) => Some(cipher.update(pad(data).expose())?),
        (AesMode::PaddedCbc, Direction::Decrypt) => unpad(cipher.update(data)?).ok(),
        (AesMode::Gcm, Direction::Encrypt) => {
            let mut output = cipher.update(data)?;
            output
                .expose_mut()
                .extend(cipher.tag()?.get(..tag_length).ok_or(WrongLength)?);
            Some(output)
        }
        (AesMode::Gcm, Direction::Decrypt) => {
            let Some(end) = data.len().checked_sub(tag_length) else {
                return Ok(None);
            };
            let (ciphertext, tag) = data.split_at(end);
            let plaintext = cipher.update(ciphertext)?;
            cipher.verify(tag).is_ok().then_some(plaintext)
        }
    })
}
