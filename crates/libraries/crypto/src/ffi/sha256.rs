//! SHA-256 (FIPS 180-4) in states of 112 bytes that lie where the caller has them. The back end's Rust half keeps the state
//! of a digest on the heap, and that of an HMAC in 1.2 KiB, three times what SHA-3 needs.

use std::ptr;

use aws_lc_sys::{OPENSSL_cleanse, SHA256_CTX, SHA256_Final, SHA256_Init, SHA256_Update};

/// What was hashed so far; wiped when it ends.
pub(crate) struct State(SHA256_CTX);

impl State {
    /// The state before anything is hashed.
    pub(crate) fn new() -> Self {
        let mut state = SHA256_CTX {
            h: [0; 8],
            Nl: 0,
            Nh: 0,
            data: [0; 64],
            num: 0,
            md_len: 0,
        };
        // SAFETY: the pointer is to a state that is ours. It always succeeds (include/openssl/sha.h).
        unsafe { SHA256_Init(&mut state) };
        Self(state)
    }

    /// Hashes `data`, too.
    pub(crate) fn update(&mut self, data: &[u8]) {
        // SAFETY: the state is initialized, `data` readable for its length. It always succeeds.
        unsafe { SHA256_Update(&mut self.0, data.as_ptr().cast(), data.len()) };
    }

    /// Writes the digest. The state is good for nothing afterwards but to become another one.
    pub(crate) fn finish(&mut self, digest: &mut [u8; 32]) {
        // SAFETY: the state is initialized, and `digest` has room for 32 bytes. It fails only for states of SHA-224.
        unsafe { SHA256_Final(digest.as_mut_ptr(), &mut self.0) };
    }

    /// Becomes another state, where it lies.
    pub(crate) fn become_copy_of(&mut self, other: &Self) {
        self.0 = other.0;
    }
}

impl Drop for State {
    fn drop(&mut self) {
        // SAFETY: the state is ours, as long as its type says, and integers, for which zero is a value.
        unsafe { OPENSSL_cleanse(ptr::from_mut(&mut self.0).cast(), size_of::<SHA256_CTX>()) };
    }
}
