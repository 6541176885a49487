//! Ed25519 signatures with a context (include/openssl/curve25519.h).

use std::ffi::c_int;

use aws_lc_sys::{
    ED25519_keypair_from_seed, ED25519ctx_sign, ED25519ctx_verify, ED25519ph_sign, ED25519ph_verify,
};
use strongroom_base::Secret;

use crate::Unauthentic;

/// The back end's functions for one variant.
pub(crate) struct Functions {
    sign: unsafe extern "C" fn(*mut u8, *const u8, usize, *const u8, *const u8, usize) -> c_int,
    verify: unsafe extern "C" fn(*const u8, usize, *const u8, *const u8, *const u8, usize) -> c_int,
}

pub(crate) const ED25519_CTX: Functions = Functions {
    sign: ED25519ctx_sign,
    verify: ED25519ctx_verify,
};
pub(crate) const ED25519_PH: Functions = Functions {
    sign: ED25519ph_sign,
    verify: ED25519ph_verify,
};

impl Functions {
    /// Returns `None` if the context has an invalid length.
    pub(crate) fn sign(&self, seed: &[u8; 32], context: &[u8], message: &[u8]) -> Option<[u8; 64]> {
        let (mut public, mut private) = ([0; 32], Secret::new([0_u8; 64]));
        let key = private.expose_mut().as_mut_ptr();
        // SAFETY: writes 32 and 64 bytes and reads 32, the sizes of these arrays.
        unsafe { ED25519_keypair_from_seed(public.as_mut_ptr(), key, seed.as_ptr()) };
        let mut signature = [0; 64];
        // SAFETY: signature and key have 64 bytes each, and the slices come with their lengths.
        let status = unsafe {
            (self.sign)(
                signature.as_mut_ptr(),
                message.as_ptr(),
                message.len(),
                key,
                context.as_ptr(),
                context.len(),
            )
        };
        (status == 1).then_some(signature)
    }

    pub(crate) fn verify(
        &self,
        public: &[u8; 32],
        context: &[u8],
        message: &[u8],
        signature: &[u8; 64],
    ) -> Result<(), Unauthentic> {
        // SAFETY: signature and key have 64 and 32 bytes, and the slices come with their lengths.
        let status = unsafe {
            (self.verify)(
                message.as_ptr(),
                message.len(),
                signature.as_ptr(),
                public.as_ptr(),
                context.as_ptr(),
                context.len(),
            )
        };
        (status == 1).then_some(()).ok_or(Unauthentic)
    }
}
