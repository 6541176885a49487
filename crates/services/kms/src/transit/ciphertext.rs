//! The format of a transit ciphertext after its prefix `vault:vN:`. The bytes are a KMS ciphertext
//! of the plaintext or, if KMS does not accept the plaintext's length, an envelope:
//!
//! `02 ‖ length of W (2 bytes) ‖ W ‖ AES-256-GCM(plaintext)`, where W is the encrypted data key.
//!
//! A label is appended to the encryption context. It separates the two forms, and prevents the KMS
//! API's Decrypt from opening either.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::EncryptionContextType;
use strongroom_base::Secret;
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::unsealed::Core;
use strongroom_crypto::aead;
use strongroom_key_protocol::command;
use strongroom_key_protocol::scheme::EncryptionScheme;

use crate::cipher::Cipher;
use crate::cryptography::{await_reply, canonical_context};

/// The longest plaintext, chosen so that its ciphertext, in base64, still fits in a request.
pub const PLAINTEXT_BYTES_MAX: usize = 512 << 10;

/// The first byte of an envelope. A KMS ciphertext begins with 1.
const ENVELOPE: u8 = 2;
/// The labels that are appended to the encryption context. Their first four bytes are not a valid
/// length in a canonical context, so no context that a client sends can imitate a label.
const DIRECT_LABEL: &[u8] = b"\xff\xff\xff\xffstrongroom transit v1";
const ENVELOPE_LABEL: &[u8] = b"\xff\xff\xff\xffstrongroom transit envelope v1";
/// A fixed nonce is safe, because each data key encrypts only once.
const NONCE: [u8; aead::NONCE_BYTES] = [0; aead::NONCE_BYTES];

/// The parts of a ciphertext.
pub struct Parts<'c> {
    /// The KMS ciphertext: the encrypted plaintext, or an envelope's encrypted data key.
    pub wrapped: &'c [u8],
    /// The encrypted content of an envelope.
    pub content: Option<&'c [u8]>,
}

impl<'c> Parts<'c> {
    /// Splits a ciphertext. Returns `None` for a truncated envelope.
    pub fn of(ciphertext: &'c [u8]) -> Option<Self> {
        let Some(rest) = ciphertext.strip_prefix(&[ENVELOPE]) else {
            return Some(Self {
                wrapped: ciphertext,
                content: None,
            });
        };
        let (length, rest) = rest.split_first_chunk()?;
        let (wrapped, content) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        Some(Self {
            wrapped,
            content: Some(content),
        })
    }

    /// Decrypts. Errors: InvalidCiphertextException.
    pub(super) async fn open(
        &self,
        core: &Core,
        cipher: &Cipher<'_>,
        context: Option<&EncryptionContextType>,
    ) -> Result<Secret<Vec<u8>>, Failure> {
        let invalid = || refuse(KmsException::InvalidCiphertext);
        if self.wrapped.len() > command::CIPHERTEXT_LENGTH_MAX {
            return Err(invalid());
        }
        let label = self.content.map_or(DIRECT_LABEL, |_| ENVELOPE_LABEL);
        let context = &labelled(context, label);
        let opened = match cipher {
            Cipher::Store(key) => key.decrypt(context, self.wrapped, &[]).await?,
            Cipher::Token(token) => {
                let command = command::Decrypt {
                    token,
                    scheme: EncryptionScheme::Symmetric,
                    context,
                    ciphertext: self.wrapped,
                    recipient: &[],
                };
                await_reply(core.key_process.call(&command))
                    .await?
                    .plaintext
            }
        };
        let Some(content) = self.content else {
            return Ok(opened);
        };
        let data_key = Secret::from_slice(opened.expose()).ok_or_else(invalid)?;
        aead::open(data_key.expose(), &NONCE, self.wrapped, content).map_err(|_| invalid())
    }
}

/// Encrypts a plaintext of any length.
pub(super) async fn seal(
    core: &Core,
    cipher: &Cipher<'_>,
    context: Option<&EncryptionContextType>,
    plaintext: &[u8],
) -> Result<Vec<u8>, Failure> {
    if !(1..=command::PLAINTEXT_LENGTH_MAX).contains(&plaintext.len()) {
        let context = labelled(context, ENVELOPE_LABEL);
        let (data_key, wrapped) = new_data_key(core, cipher, &context, 32).await?;
        let data_key = Secret::from_slice(data_key.expose());
        let data_key = data_key.ok_or(Cause::Reply("a data key of another length"))?;
        let length = u16::try_from(wrapped.len()).map_err(|_| Cause::Reply("a long data key"))?;
        let mut out = vec![ENVELOPE];
        out.extend_from_slice(&length.to_be_bytes());
        out.extend_from_slice(&wrapped);
        aead::seal(data_key.expose(), &NONCE, &wrapped, plaintext, &mut out);
        return Ok(out);
    }
    let context = &labelled(context, DIRECT_LABEL);
    match cipher {
        Cipher::Store(key) => key.encrypt(context, plaintext).await,
        Cipher::Token(token) => {
            let command = command::Encrypt {
                token,
                scheme: EncryptionScheme::Symmetric,
                context,
                plaintext,
            };
            Ok(await_reply(core.key_process.call(&command))
                .await?
                .ciphertext)
        }
    }
}

/// Returns `length` random bytes, and their ciphertext.
pub(super) async fn seal_random(
    core: &Core,
    cipher: &Cipher<'_>,
    context: Option<&EncryptionContextType>,
    length: u16,
) -> Result<(Secret<Vec<u8>>, Vec<u8>), Failure> {
    new_data_key(core, cipher, &labelled(context, DIRECT_LABEL), length).await
}

async fn new_data_key(
    core: &Core,
    cipher: &Cipher<'_>,
    context: &[u8],
    length: u16,
) -> Result<(Secret<Vec<u8>>, Vec<u8>), Failure> {
    match cipher {
        Cipher::Store(key) => key.generate_data_key(context, length, &[]).await,
        Cipher::Token(token) => {
            let command = command::GenerateDataKey {
                token,
                context,
                length,
                recipient: &[],
            };
            let made = await_reply(core.key_process.call(&command)).await?;
            Ok((made.plaintext, made.ciphertext))
        }
    }
}

fn labelled(context: Option<&EncryptionContextType>, label: &[u8]) -> Vec<u8> {
    let mut bytes = canonical_context(context);
    bytes.extend_from_slice(label);
    bytes
}
