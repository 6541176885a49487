//! Digests that the back end's Rust half leaves out: MD5 (RFC 1321), for names that others prescribe and never where a collision
//! would matter, and SHAKE256 (FIPS 202 §6.2).

use std::ptr::{self, NonNull};

use aws_lc_sys::{
    EVP_DigestFinal_ex, EVP_DigestFinalXOF, EVP_DigestInit, EVP_DigestUpdate, EVP_MD, EVP_MD_CTX,
    EVP_MD_CTX_free, EVP_MD_CTX_new, EVP_md5, EVP_shake256,
};

/// The back end had no memory.
pub(crate) struct Refused;

/// A digest of input that arrives in pieces.
struct Context(NonNull<EVP_MD_CTX>);

// SAFETY: nobody else has the context, and it belongs to no thread.
unsafe impl Send for Context {}

impl Context {
    /// The digest of nothing yet, with an algorithm of the back end.
    fn new(algorithm: unsafe extern "C" fn() -> *const EVP_MD) -> Result<Self, Refused> {
        // SAFETY: it takes nothing, and returns a context of our own, or none.
        let context = unsafe { EVP_MD_CTX_new() };
        let context = Self(NonNull::new(context).ok_or(Refused)?);
        // SAFETY: it takes nothing, and returns an object that lives for ever.
        let algorithm = unsafe { algorithm() };
        // SAFETY: both pointers are valid (include/openssl/digest.h).
        let begun = unsafe { EVP_DigestInit(context.0.as_ptr(), algorithm) };
        (begun == 1).then_some(context).ok_or(Refused)
    }

    /// Digests `data`, too.
    fn update(&mut self, data: &[u8]) {
        // SAFETY: the context is initialized, `data` readable for its length. It always succeeds.
        unsafe { EVP_DigestUpdate(self.0.as_ptr(), data.as_ptr().cast(), data.len()) };
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        // SAFETY: the context came from EVP_MD_CTX_new, and nobody uses it any more.
        unsafe { EVP_MD_CTX_free(self.0.as_ptr()) };
    }
}

/// An MD5 digest of input that arrives in pieces.
pub(crate) struct Md5(Context);

impl Md5 {
    /// The digest of nothing yet.
    pub(crate) fn new() -> Result<Self, Refused> {
        Context::new(EVP_md5).map(Self)
    }

    /// Digests `data`, too.
    pub(crate) fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// The digest of everything.
    pub(crate) fn finish(self) -> [u8; 16] {
        let mut digest = [0; 16];
        // SAFETY: the context is initialized, and `digest` has room for the 16 bytes of MD5. It always succeeds.
        unsafe { EVP_DigestFinal_ex(self.0.0.as_ptr(), digest.as_mut_ptr(), ptr::null_mut()) };
        digest
    }
}

/// SHAKE256 of input that arrives in pieces.
pub(crate) struct Shake256(Context);

impl Shake256 {
    /// Begins with the concatenation of `parts`.
    pub(crate) fn new(parts: &[&[u8]]) -> Result<Self, Refused> {
        let mut context = Context::new(EVP_shake256)?;
        for part in parts {
            context.update(part);
        }
        Ok(Self(context))
    }

    pub(crate) fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    /// Returns the first 64 bytes of the output.
    pub(crate) fn finish(self) -> Result<[u8; 64], Refused> {
        let mut digest = [0; 64];
        // SAFETY: the context is initialized, and `digest` has room for as many bytes as are asked for.
        let made =
            unsafe { EVP_DigestFinalXOF(self.0.0.as_ptr(), digest.as_mut_ptr(), digest.len()) };
        (made == 1).then_some(digest).ok_or(Refused)
    }
}

/// The first 64 bytes that SHAKE256 makes of `parts`, one after the other.
pub(crate) fn shake256(parts: &[&[u8]]) -> Result<[u8; 64], Refused> {
    Shake256::new(parts)?.finish()
}
