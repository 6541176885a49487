//! Seals key material for storage, and caches the keys that have been unsealed.

use std::sync::Arc;

use strongroom_base::Random;
use strongroom_crypto::Unauthentic;
use strongroom_hsm::keys::cache::KeyCache;
use strongroom_hsm_api::error::ErrorCode;

use crate::authorization::Allowed;
use crate::memory::Room;
use crate::sealing::{self, SealingKey};

use crate::material::Material;

/// The sealed keys of a cluster, and those that are open.
pub(crate) struct Vault {
    opened: KeyCache<Material>,
    room: Arc<Room>,
}

impl Vault {
    /// One whose open keys take at most about `bytes_max`.
    pub(crate) fn new(bytes_max: usize, room: Arc<Room>) -> Self {
        Self {
            opened: KeyCache::new(bytes_max),
            room,
        }
    }

    /// The token of `material`, for the object with this handle alone.
    pub(crate) fn seal(
        key: &SealingKey,
        random: &dyn Random,
        handle: u64,
        material: &Material,
    ) -> Vec<u8> {
        key.seal(random, &handle.to_be_bytes(), material.encode().expose())
    }

    /// The key that somebody may use.
    ///
    /// # Errors
    /// [`ErrorCode::KeyTypeInconsistent`] of a public key, which has no material.
    pub(crate) fn open(
        &self,
        key: &SealingKey,
        allowed: &Allowed<'_>,
    ) -> Result<Arc<Material>, ErrorCode> {
        if !allowed.takes_key() {
            return Err(ErrorCode::GeneralError);
        }
        let object = allowed.object();
        let (salt, _) = sealing::split(&object.token).ok_or(ErrorCode::KeyTypeInconsistent)?;
        if let Some(material) = self.opened.get(salt, &object.token) {
            return Ok(material);
        }
        let bytes = key
            .open(&object.handle.to_be_bytes(), &object.token)
            .map_err(|Unauthentic| ErrorCode::GeneralError)?;
        let material = Material::decode(bytes.expose()).map_err(|_| ErrorCode::GeneralError)?;
        let material = Arc::new(material);
        // Where there is little, it is opened again the next time.
        if self.room.check_for_user().is_ok() {
            self.opened.insert(*salt, &object.token, &material);
        }
        Ok(material)
    }
}
