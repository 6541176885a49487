//! The keys that a data key leads to (framework/transitive-requirements, "HKDF Encryption Key" and "HKDF Commit Key").

use strongroom_base::Secret;
use strongroom_crypto::aead::Cipher;
use strongroom_crypto::kdf::hkdf_sha512;

use crate::suite::Suite;

/// The length of a data key in bytes.
pub const DATA_KEY_BYTES: usize = 32;

/// A data key as the key service gives it.
pub type DataKey = Secret<[u8; DATA_KEY_BYTES]>;

/// What encrypts the message.
pub(crate) fn cipher(suite: Suite, data_key: &DataKey, message_id: &[u8; 32]) -> Cipher {
    let info = [suite.id().to_be_bytes().as_slice(), b"DERIVEKEY"].concat();
    Cipher::new(hkdf_sha512(message_id, data_key.expose(), &[&info]).expose())
}

/// What stands in the header, and only one data key leads to.
pub(crate) fn commitment(data_key: &DataKey, message_id: &[u8; 32]) -> Secret<[u8; 32]> {
    hkdf_sha512(message_id, data_key.expose(), &[b"COMMITKEY"])
}
