//! Diffie-Hellman with the whole point as its result, which the back end's `EVP` API does not offer.

use std::ptr::{NonNull, null, null_mut};

use aws_lc_sys::{
    EC_KEY, EC_KEY_get0_group, EC_KEY_get0_private_key, EC_KEY_get0_public_key, EC_POINT,
    EC_POINT_free, EC_POINT_mul, EC_POINT_new, EC_POINT_point2oct, EVP_PKEY_get0_EC_KEY,
    point_conversion_form_t,
};
use strongroom_base::Secret;

use super::{PKey, Refused, succeeded};

/// The length of the longest uncompressed point in bytes, that on P-521.
const POINT_BYTES_MAX: usize = 133;

struct Point(NonNull<EC_POINT>);

impl Drop for Point {
    fn drop(&mut self) {
        // SAFETY: owned, and not used again. The allocator wipes it.
        unsafe { EC_POINT_free(self.0.as_ptr()) };
    }
}

impl PKey {
    /// Returns the product of this private key and the point of `peer`, uncompressed (SEC 1 §2.3.3).
    /// The back end refuses a point of another curve.
    pub(crate) fn multiply(&self, peer: &Self) -> Result<Secret<Vec<u8>>, Refused> {
        let (own, peer) = (self.ec_key()?, peer.ec_key()?);
        // SAFETY: not null, and alive as long as its key.
        let group = unsafe { EC_KEY_get0_group(own.as_ptr()) };
        // SAFETY: not null, and alive as long as its key.
        let number = unsafe { EC_KEY_get0_private_key(own.as_ptr()) };
        // SAFETY: not null, and alive as long as its key.
        let point = unsafe { EC_KEY_get0_public_key(peer.as_ptr()) };
        if group.is_null() || number.is_null() || point.is_null() {
            return Err(Refused);
        }
        // SAFETY: the group is alive.
        let product = unsafe { EC_POINT_new(group) };
        let product = NonNull::new(product).map(Point).ok_or(Refused)?;
        let target = product.0.as_ptr();
        // SAFETY: all are alive; the generator's factor and the context may be null.
        succeeded(unsafe { EC_POINT_mul(group, target, null(), point, number, null_mut()) })?;
        let mut encoded = Secret::new(vec![0; POINT_BYTES_MAX]);
        let bytes = encoded.expose_mut();
        let (start, room) = (bytes.as_mut_ptr(), bytes.len());
        let form = point_conversion_form_t::POINT_CONVERSION_UNCOMPRESSED;
        // SAFETY: writes at most `room` bytes.
        let length = unsafe { EC_POINT_point2oct(group, target, form, start, room, null_mut()) };
        // Zero is a failure, and one byte is the point at infinity.
        if length <= 1 {
            return Err(Refused);
        }
        bytes.truncate(length);
        Ok(encoded)
    }

    fn ec_key(&self) -> Result<NonNull<EC_KEY>, Refused> {
        // SAFETY: the key is alive; a borrowed pointer, or null for keys of other kinds.
        NonNull::new(unsafe { EVP_PKEY_get0_EC_KEY(self.as_ptr()) }).ok_or(Refused)
    }
}
