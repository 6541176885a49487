//! AES as the back end's C code has it, with keys of every length. Says nothing about how it should be used.

use std::ffi::c_int;
use std::mem::MaybeUninit;
use std::ptr::{self, NonNull, null, null_mut};

use aws_lc_sys::{
    AES_KEY, AES_set_decrypt_key, AES_set_encrypt_key, AES_unwrap_key, AES_unwrap_key_padded,
    AES_wrap_key, AES_wrap_key_padded, EVP_CIPHER, EVP_CIPHER_CTX, EVP_CIPHER_CTX_ctrl,
    EVP_CIPHER_CTX_free, EVP_CIPHER_CTX_new, EVP_CIPHER_CTX_set_padding, EVP_CTRL_AEAD_GET_TAG,
    EVP_CTRL_AEAD_SET_IVLEN, EVP_CTRL_AEAD_SET_TAG, EVP_CipherFinal_ex, EVP_CipherInit_ex,
    EVP_CipherUpdate, EVP_aes_128_cbc, EVP_aes_128_ctr, EVP_aes_128_ecb, EVP_aes_128_gcm,
    EVP_aes_192_cbc, EVP_aes_192_ctr, EVP_aes_192_ecb, EVP_aes_192_gcm, EVP_aes_256_cbc,
    EVP_aes_256_ctr, EVP_aes_256_ecb, EVP_aes_256_gcm, OPENSSL_cleanse,
};
use strongroom_base::Secret;

use crate::cipher::{Direction, Mode, TAG_BYTES};

/// The back end did not do it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Refused;

/// A message under way; its key schedule is wiped when it is freed.
pub(crate) struct Context(NonNull<EVP_CIPHER_CTX>);

// SAFETY: the object belongs to no thread.
unsafe impl Send for Context {}

impl Drop for Context {
    fn drop(&mut self) {
        // SAFETY: owned, and not used again.
        unsafe { EVP_CIPHER_CTX_free(self.0.as_ptr()) };
    }
}

impl Context {
    /// Begins a message; the caller vouches that the mode takes an IV of this length.
    pub(crate) fn new(
        mode: Mode,
        direction: Direction,
        key: &[u8],
        iv: &[u8],
    ) -> Result<Self, Refused> {
        let algorithm = algorithm(mode, key.len()).ok_or(Refused)?;
        // SAFETY: asks nothing.
        let context = Self(NonNull::new(unsafe { EVP_CIPHER_CTX_new() }).ok_or(Refused)?);
        let encrypts = c_int::from(direction == Direction::Encrypt);
        context.init(algorithm, null(), null(), encrypts)?;
        if mode == Mode::Gcm {
            context.control(EVP_CTRL_AEAD_SET_IVLEN, iv.len(), null_mut())?;
        }
        // The key is as long as the algorithm takes it, and the IV as long as it was told or has to be.
        context.init(null(), key.as_ptr(), iv.as_ptr(), encrypts)?;
        // SAFETY: the context is alive. It always succeeds.
        unsafe { EVP_CIPHER_CTX_set_padding(context.0.as_ptr(), 0) };
        Ok(context)
    }

    fn init(
        &self,
        algorithm: *const EVP_CIPHER,
        key: *const u8,
        iv: *const u8,
        encrypts: c_int,
    ) -> Result<(), Refused> {
        // SAFETY: the context is alive; the algorithm is static, or null for the same as before; `new` passes a key and an IV
        // of the lengths that are read, or null.
        succeeded(unsafe {
            EVP_CipherInit_ex(self.0.as_ptr(), algorithm, null_mut(), key, iv, encrypts)
        })
    }

    fn control(&self, command: c_int, length: usize, data: *mut u8) -> Result<(), Refused> {
        let length = c_int::try_from(length).map_err(|_| Refused)?;
        // SAFETY: the context is alive, and every caller passes `length` bytes where the command takes some.
        succeeded(unsafe { EVP_CIPHER_CTX_ctrl(self.0.as_ptr(), command, length, data.cast()) })
    }

    /// Authenticates `data` alone.
    pub(crate) fn associate(&mut self, data: &[u8]) -> Result<(), Refused> {
        if data.is_empty() {
            return Ok(());
        }
        let (length, mut written) = (c_int::try_from(data.len()).map_err(|_| Refused)?, 0);
        // SAFETY: the context is alive; without an output nothing is written but the length.
        succeeded(unsafe {
            EVP_CipherUpdate(
                self.0.as_ptr(),
                null_mut(),
                &mut written,
                data.as_ptr(),
                length,
            )
        })
    }

    /// Processes `data` into `out`, which is as long. Without padding nothing is held back of whole blocks.
    pub(crate) fn update(&mut self, data: &[u8], out: &mut [u8]) -> Result<(), Refused> {
        if data.is_empty() {
            return Ok(());
        }
        let length = c_int::try_from(data.len()).map_err(|_| Refused)?;
        if out.len() != data.len() {
            return Err(Refused);
        }
        let mut written = 0;
        // SAFETY: the context is alive, and writes no more than it reads: whole blocks, or the modes of a stream.
        succeeded(unsafe {
            EVP_CipherUpdate(
                self.0.as_ptr(),
                out.as_mut_ptr(),
                &mut written,
                data.as_ptr(),
                length,
            )
        })?;
        if written == length {
            Ok(())
        } else {
            Err(Refused)
        }
    }

    /// Ends an encrypted message of GCM.
    pub(crate) fn tag(&mut self) -> Result<[u8; TAG_BYTES], Refused> {
        self.finish()?;
        let mut tag = [0; TAG_BYTES];
        self.control(EVP_CTRL_AEAD_GET_TAG, tag.len(), tag.as_mut_ptr())?;
        Ok(tag)
    }

    /// Ends a decrypted message of GCM, and refuses another tag than its own.
    pub(crate) fn verify(&mut self, tag: &[u8]) -> Result<(), Refused> {
        // Only read, though the type does not say so.
        let mut copy = tag.to_vec();
        self.control(EVP_CTRL_AEAD_SET_TAG, copy.len(), copy.as_mut_ptr())?;
        self.finish()
    }

    fn finish(&mut self) -> Result<(), Refused> {
        let (mut rest, mut written) = ([0; 16], 0);
        // SAFETY: the context is alive, and writes at most a block.
        succeeded(unsafe { EVP_CipherFinal_ex(self.0.as_ptr(), rest.as_mut_ptr(), &mut written) })
    }
}

/// The back end's algorithm for keys of this length, static.
fn algorithm(mode: Mode, key_bytes: usize) -> Option<*const EVP_CIPHER> {
    let get = match (mode, key_bytes) {
        (Mode::Ecb, 16) => EVP_aes_128_ecb,
        (Mode::Ecb, 24) => EVP_aes_192_ecb,
        (Mode::Ecb, 32) => EVP_aes_256_ecb,
        (Mode::Cbc, 16) => EVP_aes_128_cbc,
        (Mode::Cbc, 24) => EVP_aes_192_cbc,
        (Mode::Cbc, 32) => EVP_aes_256_cbc,
        (Mode::Ctr, 16) => EVP_aes_128_ctr,
        (Mode::Ctr, 24) => EVP_aes_192_ctr,
        (Mode::Ctr, 32) => EVP_aes_256_ctr,
        (Mode::Gcm, 16) => EVP_aes_128_gcm,
        (Mode::Gcm, 24) => EVP_aes_192_gcm,
        (Mode::Gcm, 32) => EVP_aes_256_gcm,
        _ => return None,
    };
    // SAFETY: asks nothing.
    Some(unsafe { get() })
}

/// A key schedule for wrapping; wiped when it ends.
struct Schedule(Box<AES_KEY>);

impl Drop for Schedule {
    fn drop(&mut self) {
        // SAFETY: the schedule is ours, as long as its type says, and integers, for which zero is a value.
        unsafe { OPENSSL_cleanse(ptr::from_mut(&mut *self.0).cast(), size_of::<AES_KEY>()) };
    }
}

/// Prepares a key for one direction.
type Prepare = unsafe extern "C" fn(*const u8, std::ffi::c_uint, *mut AES_KEY) -> c_int;

impl Schedule {
    fn new(prepare: Prepare, key: &[u8]) -> Result<Self, Refused> {
        let bits = std::ffi::c_uint::try_from(key.len() * 8).map_err(|_| Refused)?;
        if !matches!(bits, 128 | 192 | 256) {
            return Err(Refused);
        }
        let mut schedule = Box::new(MaybeUninit::zeroed());
        // SAFETY: reads as many bits of the key as it is told, and writes a schedule.
        let outcome = unsafe { prepare(key.as_ptr(), bits, schedule.as_mut_ptr()) };
        // SAFETY: all zero is a schedule too, and it was written over.
        let schedule = Self(unsafe { schedule.assume_init() });
        // These functions say 0 when they succeed.
        if outcome == 0 {
            Ok(schedule)
        } else {
            Err(Refused)
        }
    }
}

/// RFC 3394; `key` has at least 16 bytes, in whole blocks of 8.
pub(crate) fn wrap(kek: &[u8], key: &[u8]) -> Result<Vec<u8>, Refused> {
    let schedule = Schedule::new(AES_set_encrypt_key, kek)?;
    let mut wrapped = vec![0; key.len() + 8];
    // SAFETY: the schedule encrypts, null means the usual initial value, and 8 bytes more than `key` has are written.
    let written = unsafe {
        AES_wrap_key(
            &*schedule.0,
            null(),
            wrapped.as_mut_ptr(),
            key.as_ptr(),
            key.len(),
        )
    };
    if usize::try_from(written) == Ok(wrapped.len()) {
        Ok(wrapped)
    } else {
        Err(Refused)
    }
}

/// Undoes [`wrap`]; `wrapped` has at least 24 bytes, in whole blocks of 8.
pub(crate) fn unwrap(kek: &[u8], wrapped: &[u8]) -> Result<Secret<Vec<u8>>, Refused> {
    let schedule = Schedule::new(AES_set_decrypt_key, kek)?;
    let mut key = Secret::from(vec![0; wrapped.len().saturating_sub(8)]);
    // SAFETY: the schedule decrypts, null means the usual initial value, and 8 bytes less than `wrapped` has are written.
    let written = unsafe {
        AES_unwrap_key(
            &*schedule.0,
            null(),
            key.expose_mut().as_mut_ptr(),
            wrapped.as_ptr(),
            wrapped.len(),
        )
    };
    if usize::try_from(written) == Ok(key.expose().len()) {
        Ok(key)
    } else {
        Err(Refused)
    }
}

/// RFC 5649.
pub(crate) fn wrap_padded(kek: &[u8], key: &[u8]) -> Result<Vec<u8>, Refused> {
    let schedule = Schedule::new(AES_set_encrypt_key, kek)?;
    let mut wrapped = vec![0; key.len().next_multiple_of(8) + 8];
    let mut length = 0;
    // SAFETY: the schedule encrypts, and at most as many bytes are written as it is told.
    succeeded(unsafe {
        AES_wrap_key_padded(
            &*schedule.0,
            wrapped.as_mut_ptr(),
            &mut length,
            wrapped.len(),
            key.as_ptr(),
            key.len(),
        )
    })?;
    wrapped.truncate(length);
    Ok(wrapped)
}

/// Undoes [`wrap_padded`].
pub(crate) fn unwrap_padded(kek: &[u8], wrapped: &[u8]) -> Result<Secret<Vec<u8>>, Refused> {
    let schedule = Schedule::new(AES_set_decrypt_key, kek)?;
    let mut key = Secret::from(vec![0; wrapped.len()]);
    let mut length = 0;
    // SAFETY: the schedule decrypts, and at most as many bytes are written as it is told.
    succeeded(unsafe {
        AES_unwrap_key_padded(
            &*schedule.0,
            key.expose_mut().as_mut_ptr(),
            &mut length,
            wrapped.len(),
            wrapped.as_ptr(),
            wrapped.len(),
        )
    })?;
    key.expose_mut().truncate(length);
    Ok(key)
}

fn succeeded(outcome: c_int) -> Result<(), Refused> {
    if outcome == 1 { Ok(()) } else { Err(Refused) }
}
