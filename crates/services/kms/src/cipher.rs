//! Chooses between the key process and a custom key store for the encryption operations.

use strongroom_core::access::authorize::{Authorized, Operation};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::{Key, USABLE};
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::key::MaterialId;

use super::cryptography::material_in_use;
use super::key_stores::{self, StoreKey};

/// The backend that encrypts and decrypts for a key.
pub(super) enum Cipher<'k> {
    /// The key process, with the key's token: its material, encrypted under a domain key.
    Token(&'k [u8]),
    Store(StoreKey<'k>),
}

/// As [`material_in_use`], for the operations that also accept keys in custom key stores.
pub(super) fn cipher_in_use<'k, O: Operation>(
    request: &'k Authorized<'_, O>,
    key: &'k Key,
) -> Result<(&'k MaterialId, Cipher<'k>), Failure> {
    if let Some(in_store) = StoreKey::of(request.call(), key)? {
        return Ok((&in_store.material().id, Cipher::Store(in_store)));
    }
    let (material, token) = material_in_use(request, key)?;
    Ok((material, Cipher::Token(token)))
}

/// Refuses a key that is not Enabled, or whose custom key store is not connected.
pub(super) fn require_usable(core: &Core, key: &Key) -> Result<(), Failure> {
    key_stores::require_available(core, key)?;
    key.require_state(USABLE)
}
