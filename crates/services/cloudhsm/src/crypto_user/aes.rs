//! The AES-256-GCM commands that key stores and the XKS proxy send to an HSM.

use strongroom_key_protocol::application::{Decrypt, Encrypt, GenerateKey};
use strongroom_key_protocol::attribute::Attributes;
use strongroom_key_protocol::mechanism::{AES_GCM, AES_KEY_GEN, Parameter};

/// The length of an AES-256 key.
pub const KEY_BYTES: u64 = 32;
const TAG_BITS: u8 = 128;

/// Generates a key with the encoded attributes `template`.
pub fn generate_key(template: &[u8]) -> GenerateKey<'_> {
    GenerateKey {
        mechanism: AES_KEY_GEN,
        parameter: Parameter::None,
        template: Attributes::from_encoded(template),
    }
}

/// Encrypts `data` to a ciphertext and its tag. Without an `iv`, the HSM generates one and puts it
/// before the ciphertext.
pub fn encrypt<'a>(key: u64, iv: Option<&'a [u8]>, aad: &'a [u8], data: &'a [u8]) -> Encrypt<'a> {
    Encrypt {
        mechanism: AES_GCM,
        parameter: parameter(iv, aad),
        key,
        data,
    }
}

/// Decrypts `data`, which is a ciphertext followed by its tag.
pub fn decrypt<'a>(key: u64, iv: &'a [u8], aad: &'a [u8], data: &'a [u8]) -> Decrypt<'a> {
    Decrypt {
        mechanism: AES_GCM,
        parameter: parameter(Some(iv), aad),
        key,
        data,
    }
}

fn parameter<'a>(iv: Option<&'a [u8]>, associated: &'a [u8]) -> Parameter<'a> {
    match iv {
        Some(iv) => Parameter::Gcm {
            iv,
            associated,
            tag_bits: TAG_BITS,
        },
        None => Parameter::GcmPrefixed {
            associated,
            tag_bits: TAG_BITS,
        },
    }
}
