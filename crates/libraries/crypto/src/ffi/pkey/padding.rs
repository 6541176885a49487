//! RSA with every padding and hash that applications choose, over digests and short data.

use std::ffi::{c_int, c_void};

use aws_lc_sys::{
    EVP_MD, EVP_PKEY_CTX, EVP_PKEY_CTX_set_rsa_mgf1_md, EVP_PKEY_CTX_set_rsa_oaep_md,
    EVP_PKEY_CTX_set_rsa_padding, EVP_PKEY_CTX_set_rsa_pss_saltlen, EVP_PKEY_CTX_set_signature_md,
    EVP_PKEY_CTX_set0_rsa_oaep_label, EVP_PKEY_decrypt, EVP_PKEY_decrypt_init, EVP_PKEY_encrypt,
    EVP_PKEY_encrypt_init, EVP_PKEY_sign, EVP_PKEY_sign_init, EVP_PKEY_size, EVP_PKEY_verify,
    EVP_PKEY_verify_init, EVP_sha1, EVP_sha3_224, EVP_sha3_256, EVP_sha3_384, EVP_sha3_512,
    EVP_sha224, EVP_sha256, EVP_sha384, EVP_sha512, OPENSSL_free, OPENSSL_memdup, RSA_NO_PADDING,
    RSA_PKCS1_OAEP_PADDING, RSA_PKCS1_PADDING, RSA_PKCS1_PSS_PADDING,
};
use strongroom_base::Secret;

use super::{Context, PKey, Refused, succeeded};
use crate::hash::Hash;
use crate::rsa::{Encryption, Signature};

impl PKey {
    /// A signature over `input`, which is as `padding` takes it.
    pub(crate) fn rsa_sign(&self, padding: Signature, input: &[u8]) -> Result<Vec<u8>, Refused> {
        let context = Context::with(self)?;
        // SAFETY: the context is fresh.
        succeeded(unsafe { EVP_PKEY_sign_init(context.as_ptr()) })?;
        context.pad_signature(padding)?;
        let mut signature = vec![0; self.rsa_bytes()];
        let mut length = signature.len();
        // SAFETY: the context was set up to sign, and writes at most `length` bytes.
        succeeded(unsafe {
            EVP_PKEY_sign(
                context.as_ptr(),
                signature.as_mut_ptr(),
                &mut length,
                input.as_ptr(),
                input.len(),
            )
        })?;
        signature.truncate(length);
        Ok(signature)
    }

    /// Refuses a `signature` that is not one over `input`.
    pub(crate) fn rsa_verify(
        &self,
        padding: Signature,
        input: &[u8],
        signature: &[u8],
    ) -> Result<(), Refused> {
        let context = Context::with(self)?;
        // SAFETY: the context is fresh.
        succeeded(unsafe { EVP_PKEY_verify_init(context.as_ptr()) })?;
        context.pad_signature(padding)?;
        // SAFETY: the context was set up to verify.
        succeeded(unsafe {
            EVP_PKEY_verify(
                context.as_ptr(),
                signature.as_ptr(),
                signature.len(),
                input.as_ptr(),
                input.len(),
            )
        })
    }

    /// `data` encrypted to the public key.
    pub(crate) fn rsa_encrypt(
        &self,
        padding: Encryption<'_>,
        data: &[u8],
    ) -> Result<Vec<u8>, Refused> {
        let context = Context::with(self)?;
        // SAFETY: the context is fresh.
        succeeded(unsafe { EVP_PKEY_encrypt_init(context.as_ptr()) })?;
        context.pad_encryption(padding)?;
        let mut out = vec![0; self.rsa_bytes()];
        let mut length = out.len();
        // SAFETY: the context was set up to encrypt, and writes at most `length` bytes.
        succeeded(unsafe {
            EVP_PKEY_encrypt(
                context.as_ptr(),
                out.as_mut_ptr(),
                &mut length,
                data.as_ptr(),
                data.len(),
            )
        })?;
        out.truncate(length);
        Ok(out)
    }

    /// What was encrypted to the public key.
    pub(crate) fn rsa_decrypt(
        &self,
        padding: Encryption<'_>,
        data: &[u8],
    ) -> Result<Secret<Vec<u8>>, Refused> {
        let context = Context::with(self)?;
        // SAFETY: the context is fresh.
        succeeded(unsafe { EVP_PKEY_decrypt_init(context.as_ptr()) })?;
        context.pad_encryption(padding)?;
        let mut out = Secret::from(vec![0; self.rsa_bytes()]);
        let mut length = out.expose().len();
        // SAFETY: the context was set up to decrypt, and writes at most `length` bytes.
        succeeded(unsafe {
            EVP_PKEY_decrypt(
                context.as_ptr(),
                out.expose_mut().as_mut_ptr(),
                &mut length,
                data.as_ptr(),
                data.len(),
            )
        })?;
        out.expose_mut().truncate(length);
        Ok(out)
    }

    /// The length of the modulus.
    fn rsa_bytes(&self) -> usize {
        // SAFETY: the key is alive.
        let bytes = unsafe { EVP_PKEY_size(self.as_ptr()) };
        usize::try_from(bytes).unwrap_or(0)
    }
}

impl Context {
    /// For a context that was set up to sign or verify with an RSA key.
    fn pad_signature(&self, padding: Signature) -> Result<(), Refused> {
        match padding {
            Signature::Raw => self.set_padding(RSA_NO_PADDING),
            Signature::Pkcs1(None) => self.set_padding(RSA_PKCS1_PADDING),
            Signature::Pkcs1(Some(hash)) => {
                self.set_padding(RSA_PKCS1_PADDING)?;
                self.set_hash(EVP_PKEY_CTX_set_signature_md, hash)
            }
            Signature::Pss { hash, mask, salt } => {
                self.set_padding(RSA_PKCS1_PSS_PADDING)?;
                self.set_hash(EVP_PKEY_CTX_set_signature_md, hash)?;
                self.set_hash(EVP_PKEY_CTX_set_rsa_mgf1_md, mask)?;
                // SAFETY: the context is alive, and takes a number.
                succeeded(unsafe { EVP_PKEY_CTX_set_rsa_pss_saltlen(self.as_ptr(), salt.into()) })
            }
        }
    }

    /// For a context that was set up to encrypt or decrypt with an RSA key.
    fn pad_encryption(&self, padding: Encryption<'_>) -> Result<(), Refused> {
        match padding {
            Encryption::Raw => self.set_padding(RSA_NO_PADDING),
            Encryption::Pkcs1 => self.set_padding(RSA_PKCS1_PADDING),
            Encryption::Oaep { hash, mask, label } => {
                self.set_padding(RSA_PKCS1_OAEP_PADDING)?;
                self.set_hash(EVP_PKEY_CTX_set_rsa_oaep_md, hash)?;
                self.set_hash(EVP_PKEY_CTX_set_rsa_mgf1_md, mask)?;
                self.set_label(label)
            }
        }
    }

    fn set_padding(&self, padding: c_int) -> Result<(), Refused> {
        // SAFETY: the context is alive, and takes a number.
        succeeded(unsafe { EVP_PKEY_CTX_set_rsa_padding(self.as_ptr(), padding) })
    }

    fn set_hash(
        &self,
        set: unsafe extern "C" fn(*mut EVP_PKEY_CTX, *const EVP_MD) -> c_int,
        hash: Hash,
    ) -> Result<(), Refused> {
        // SAFETY: the context is alive, and the hash is static.
        succeeded(unsafe { set(self.as_ptr(), message_digest(hash)) })
    }

    fn set_label(&self, label: &[u8]) -> Result<(), Refused> {
        if label.is_empty() {
            return Ok(());
        }
        // SAFETY: as many bytes are readable as it is told.
        let copy: *mut c_void = unsafe { OPENSSL_memdup(label.as_ptr().cast(), label.len()) };
        if copy.is_null() {
            return Err(Refused);
        }
        // SAFETY: the context is alive, and takes over the copy if it succeeds.
        let taken = succeeded(unsafe {
            EVP_PKEY_CTX_set0_rsa_oaep_label(self.as_ptr(), copy.cast(), label.len())
        });
        if taken.is_err() {
            // SAFETY: it was not taken over, and is not used again.
            unsafe { OPENSSL_free(copy) };
        }
        taken
    }
}

/// The back end's hash, static.
fn message_digest(hash: Hash) -> *const EVP_MD {
    let get = match hash {
        Hash::Sha1 => EVP_sha1,
        Hash::Sha224 => EVP_sha224,
        Hash::Sha256 => EVP_sha256,
        Hash::Sha384 => EVP_sha384,
        Hash::Sha512 => EVP_sha512,
        Hash::Sha3_224 => EVP_sha3_224,
        Hash::Sha3_256 => EVP_sha3_256,
        Hash::Sha3_384 => EVP_sha3_384,
        Hash::Sha3_512 => EVP_sha3_512,
    };
    // SAFETY: asks nothing.
    unsafe { get() }
}
