//! Values that must not be copied, printed or left behind in memory.

use subtle::ConstantTimeEq;

use crate::Wipe;

/// A secret value: wiped on drop, compared in constant time, without `Debug`, `Clone` or
/// serialization. Reading it is always visible as a call to [`Secret::expose`].
pub struct Secret<T: Wipe>(T);

impl<T: Wipe> Secret<T> {
    /// Takes ownership of `value`; the caller must hold no other copy of it.
    pub fn new(value: T) -> Self {
        Self(value)
    }

    /// Returns a reference to the secret value.
    pub fn expose(&self) -> &T {
        &self.0
    }

    /// Returns a mutable reference, for filling the secret in place.
    pub fn expose_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<const N: usize> Secret<[u8; N]> {
    /// An all-zero secret to be filled in place.
    pub fn zeroed() -> Self {
        Self([0; N])
    }

    /// Copies `bytes`, or `None` when their length is not exactly `N`.
    pub fn from_slice(bytes: &[u8]) -> Option<Self> {
        let mut secret = Self::zeroed();
        if bytes.len() != N {
            return None;
        }
        secret.0.copy_from_slice(bytes);
        Some(secret)
    }
}

impl<T: Wipe + AsRef<[u8]>> Secret<T> {
    /// Constant-time equality; only the lengths may be learned from its duration.
    pub fn matches(&self, other: &[u8]) -> bool {
        self.0.as_ref().ct_eq(other).into()
    }
}

impl<T: Wipe> Drop for Secret<T> {
    fn drop(&mut self) {
        self.0.wipe();
    }
}

impl From<Vec<u8>> for Secret<Vec<u8>> {
    fn from(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }
}
