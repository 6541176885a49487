//! The key file of a destroyable slot. The slot's secret is the XOR of this file and the value that
//! its device protects, so erasing the file disables the slot in every copy of `hsm.seal`.

use std::path::Path;

use strongroom_base::{Env, Secret};
use strongroom_key_protocol::slot::{DESTROYABLE_MAGIC, HARDWARE_SECRET_LENGTH, split_destroyable};
use strongroom_server::server::erasure::{erase, slot_key_name};
use strongroom_store::{read_file, replace_file};

use crate::{BoxError, output};

type Bytes = Secret<[u8; HARDWARE_SECRET_LENGTH]>;

/// The ID of a key file.
pub(crate) struct SlotKey([u8; 16]);

/// The data folder does not have a slot's key file.
#[derive(Debug, thiserror::Error)]
#[error(
    "a tamper alarm destroyed the slot, or it was added in another data folder; unseal \
     with a passphrase or shares, and add a new slot"
)]
pub(crate) struct Missing;

impl SlotKey {
    /// Stores a new key in the folder `data`.
    pub(crate) fn create(data: &Path) -> Result<Self, BoxError> {
        let env = Env::system();
        let (key, mut content) = (Self(env.random_bytes()), Bytes::zeroed());
        env.random.fill(content.expose_mut());
        replace_file(data, &key.file_name(), content.expose()).map_err(|error| {
            format!(
                "cannot store the slot's key file in {}: {error}",
                data.display()
            )
        })?;
        Ok(key)
    }

    /// Splits the bytes of a destroyable slot into its key and the device's bytes.
    pub(crate) fn split(stored: &[u8]) -> Option<(Self, &[u8])> {
        let (id, rest) = split_destroyable(stored)?;
        Some((Self(*id), rest))
    }

    /// Returns the bytes for a slot whose device has returned `stored`.
    pub(crate) fn join(&self, stored: &[u8]) -> Vec<u8> {
        [DESTROYABLE_MAGIC, self.0.as_slice(), stored].concat()
    }

    /// Converts a slot's secret to the value for its device, or back. Calls `input` only if the
    /// key file exists.
    pub(crate) fn mask(
        &self,
        data: &Path,
        input: impl FnOnce() -> Result<Bytes, BoxError>,
    ) -> Result<Bytes, BoxError> {
        let path = data.join(self.file_name());
        let content = read_file(&path, HARDWARE_SECRET_LENGTH as u64)
            .map_err(|error| format!("{}: {error}", path.display()))?;
        let content = Secret::new(content.ok_or(Missing)?);
        if content.expose().len() != HARDWARE_SECRET_LENGTH {
            return Err(format!("{} is damaged; replace the slot", path.display()).into());
        }
        let mut value = input()?;
        for (byte, mask) in value.expose_mut().iter_mut().zip(content.expose()) {
            *byte ^= mask;
        }
        Ok(value)
    }

    /// Erases the key file if `data` has it, and warns if that fails.
    pub(crate) fn discard(&self, data: &Path) {
        if let Err(error) = erase(&[data.join(self.file_name())]) {
            output::note(&format!(
                "strongroom: warning: cannot erase the slot's key file {error}"
            ));
        }
    }

    pub(crate) fn exists(&self, data: &Path) -> bool {
        data.join(self.file_name()).exists()
    }

    pub(crate) fn file_name(&self) -> String {
        slot_key_name(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_bytes_do_not_change() {
        let stored = b"SRSKEY\x010123456789abcdefdevice";
        let (key, rest) = SlotKey::split(stored).unwrap();
        assert_eq!(key.file_name(), "slot-key-30313233343536373839616263646566");
        assert_eq!(rest, b"device");
        assert_eq!(key.join(rest), stored);
        assert!((0..23).all(|length| SlotKey::split(&stored[..length]).is_none()));
    }
}
