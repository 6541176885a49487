//! Encrypt, Decrypt and ReEncrypt. The plaintext of ReEncrypt never leaves the key process.

use strongroom_base::Secret;
use strongroom_crypto::Unauthentic;
use strongroom_crypto::rsa_encryption::{OaepHash, RsaDecryptingKey};
use strongroom_crypto::sm2::Sm2KeyPair;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::ciphertext::Maker;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::Usage;
use strongroom_key_protocol::scheme::EncryptionScheme;

use crate::engine::cipher::{self, MessageKey};
use crate::engine::key::{Form, Key};
use crate::engine::recipient::Recipient;
use crate::engine::{KeyEngine, Outcome};

impl KeyEngine {
    pub(in crate::engine) fn encrypt(&self, command: api::Encrypt<'_>) -> Outcome<api::Ciphertext> {
        if command.plaintext.len() > api::PLAINTEXT_LENGTH_MAX {
            return Err(Code::Malformed);
        }
        let key = self.usable_key(command.token, Usage::EncryptDecrypt)?;
        let key = EncryptionKey::of(&key, command.scheme, command.context)?;
        Ok(api::Ciphertext {
            ciphertext: self.encrypt_with(key, command.plaintext)?,
        })
    }

    pub(in crate::engine) fn decrypt(&self, command: api::Decrypt<'_>) -> Outcome<api::Plaintext> {
        let key = self.usable_key(command.token, Usage::EncryptDecrypt)?;
        let key = EncryptionKey::of(&key, command.scheme, command.context)?;
        let recipient = Recipient::read(command.recipient)?;
        let plaintext = decrypt_with(key, command.ciphertext)?;
        Ok(api::Plaintext {
            plaintext: recipient.address(plaintext)?,
        })
    }

    pub(in crate::engine) fn re_encrypt(
        &self,
        command: api::ReEncrypt<'_>,
    ) -> Outcome<api::Ciphertext> {
        let source = self.usable_key(command.source, Usage::EncryptDecrypt)?;
        let destination = self.usable_key(command.destination, Usage::EncryptDecrypt)?;
        let from = EncryptionKey::of(&source, command.source_scheme, command.source_context)?;
        let to = EncryptionKey::of(
            &destination,
            command.destination_scheme,
            command.destination_context,
        )?;
        let plaintext = decrypt_with(from, command.ciphertext)?;
        Ok(api::Ciphertext {
            ciphertext: self.encrypt_with(to, plaintext.expose())?,
        })
    }

    fn encrypt_with(&self, key: EncryptionKey<'_>, plaintext: &[u8]) -> Outcome<Vec<u8>> {
        match key {
            EncryptionKey::Symmetric(key, context) => {
                self.seal_message(key, Maker::Encrypt, context, plaintext)
            }
            EncryptionKey::Oaep(pair, hash) => pair
                .encrypt(hash, plaintext)
                .map_err(|_| Code::InputRefused),
            EncryptionKey::Sm2(pair) => pair.encrypt(plaintext).map_err(|_| Code::InputRefused),
        }
    }

    /// Encrypts with a symmetric key. `maker` is written to the ciphertext's header, and tells
    /// whether an encryption or a data key operation produced it.
    pub(super) fn seal_message(
        &self,
        key: &MessageKey,
        maker: Maker,
        context: &[u8],
        plaintext: &[u8],
    ) -> Outcome<Vec<u8>> {
        if context.len() > api::CONTEXT_LENGTH_MAX {
            return Err(Code::Malformed);
        }
        Ok(cipher::seal(key, maker, context, plaintext, &*self.random))
    }
}

/// A key with a scheme that fits it.
#[derive(Clone, Copy)]
enum EncryptionKey<'k> {
    Symmetric(&'k MessageKey, &'k [u8]),
    Oaep(&'k RsaDecryptingKey, OaepHash),
    Sm2(&'k Sm2KeyPair),
}

impl<'k> EncryptionKey<'k> {
    fn of(key: &'k Key, scheme: EncryptionScheme, context: &'k [u8]) -> Outcome<Self> {
        let with_scheme = match (&key.form, scheme) {
            (Form::Symmetric(key), EncryptionScheme::Symmetric) => {
                return Ok(Self::Symmetric(key, context));
            }
            (Form::RsaDecrypting(pair), EncryptionScheme::OaepSha1) => {
                Self::Oaep(pair, OaepHash::Sha1)
            }
            (Form::RsaDecrypting(pair), EncryptionScheme::OaepSha256) => {
                Self::Oaep(pair, OaepHash::Sha256)
            }
            (Form::Sm2(pair), EncryptionScheme::Sm2) => Self::Sm2(pair),
            _ => return Err(Code::UsageRefused),
        };
        // Only the symmetric format binds a context. Ignoring one here would mislead the caller.
        if context.is_empty() {
            Ok(with_scheme)
        } else {
            Err(Code::Malformed)
        }
    }
}

fn decrypt_with(key: EncryptionKey<'_>, ciphertext: &[u8]) -> Outcome<Secret<Vec<u8>>> {
    if ciphertext.len() > api::CIPHERTEXT_LENGTH_MAX {
        return Err(Code::CiphertextRefused);
    }
    let opened = match key {
        EncryptionKey::Symmetric(_, context) if context.len() > api::CONTEXT_LENGTH_MAX => {
            Err(Unauthentic)
        }
        EncryptionKey::Symmetric(key, context) => cipher::open(key, context, ciphertext),
        EncryptionKey::Oaep(pair, hash) => pair.decrypt(hash, ciphertext),
        EncryptionKey::Sm2(pair) => pair.decrypt(ciphertext),
    };
    match opened {
        // An empty plaintext is refused. Anyone can encrypt one to a public key, but no command
        // here encrypts or can return an empty plaintext.
        Ok(plaintext) if !plaintext.expose().is_empty() => Ok(plaintext),
        Ok(_) | Err(Unauthentic) => Err(Code::CiphertextRefused),
    }
}
