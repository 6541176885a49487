//! Seals key material for storage, and caches the keys that have been unsealed.

use std::sync::Arc;

use strongroom_base::Random;
use strongroom_crypto::Unauthentic;
use strongroom_key_process::keys::cache::KeyCache;
use strongroom_key_protocol::error::ErrorCode;

use crate::authorization::Authorized;
use crate::memory::MemoryBudget;
use crate::objects::Object;
use crate::sealing::{self, SealingKey};

use crate::material::Material;

/// A cache of unsealed keys.
pub(crate) struct Vault {
    cache: KeyCache<Material>,
    budget: Arc<MemoryBudget>,
}

impl Vault {
    /// Creates a cache of about `bytes_max` bytes.
    pub(crate) fn new(bytes_max: usize, budget: Arc<MemoryBudget>) -> Self {
        Self {
            cache: KeyCache::new(bytes_max),
            budget,
        }
    }

    /// Empties the cache. Keys are unsealed again on their next use.
    pub(crate) fn clear(&self) {
        self.cache.clear();
    }

    /// Seals `material` and binds it to the object `handle`.
    pub(crate) fn seal(
        key: &SealingKey,
        random: &dyn Random,
        handle: u64,
        material: &Material,
    ) -> Vec<u8> {
        key.seal(random, &handle.to_be_bytes(), material.encode().expose())
    }

    /// Checks that the key material of `object` decrypts, without revealing it.
    pub(crate) fn check(key: &SealingKey, object: &Object) -> Result<(), ErrorCode> {
        unseal(key, object).map(drop)
    }

    /// Returns the key material of an authorized object.
    ///
    /// # Errors
    /// [`ErrorCode::KeyTypeInconsistent`] if the object has none, as for a public key.
    pub(crate) fn open(
        &self,
        key: &SealingKey,
        authorized: &Authorized<'_>,
    ) -> Result<Arc<Material>, ErrorCode> {
        if !authorized.needs_key_material() {
            return Err(ErrorCode::GeneralError);
        }
        let object = authorized.object();
        let (salt, _) = sealing::split(&object.sealed_key).ok_or(ErrorCode::KeyTypeInconsistent)?;
        if let Some(material) = self.cache.get(salt, &object.sealed_key) {
            return Ok(material);
        }
        let material = Arc::new(unseal(key, object)?);
        // If memory is low, the key is unsealed again on its next use.
        if self.budget.check_for_user().is_ok() {
            self.cache.insert(*salt, &object.sealed_key, &material);
        }
        Ok(material)
    }
}

fn unseal(key: &SealingKey, object: &Object) -> Result<Material, ErrorCode> {
    let bytes = key
        .open(&object.handle.to_be_bytes(), &object.sealed_key)
        .map_err(|Unauthentic| ErrorCode::GeneralError)?;
    Material::decode(bytes.expose()).map_err(|_| ErrorCode::GeneralError)
}
