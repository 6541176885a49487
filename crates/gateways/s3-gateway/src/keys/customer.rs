//! SSE-C: keys that the client supplies with each request. Only a salted HMAC is stored, to
//! recognize a wrong key.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::{Code, Error};
use strongroom_base::Secret;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::legacy_digest::Md5;

use crate::object::WrappingKey;
use crate::request::Request;

/// The prefix of the SSE-C headers for the target object.
pub(crate) const OBJECT: &str = "x-amz-server-side-encryption-customer-";
/// The prefix of the SSE-C headers for the source of a copy.
pub(crate) const COPY_SOURCE: &str = "x-amz-copy-source-server-side-encryption-customer-";
/// The common beginning of S3's SSE-C error messages (S3 API Reference).
const MESSAGE_PREFIX: &str =
    "Requests specifying Server Side Encryption with Customer provided keys must provide";
const LABEL: &[u8] = b"strongroom s3 customer key v1";

/// A customer-provided key.
#[derive(Clone)]
pub(crate) struct CustomerKey {
    key: WrappingKey,
    /// Set for an upload part or a copy source, where S3 reports a wrong key differently.
    is_repeated: bool,
}

impl CustomerKey {
    /// Parses the SSE-C headers that begin with `prefix`, if there are any.
    pub(crate) fn from_request(request: &Request, prefix: &str) -> Result<Option<Self>, Error> {
        let header = |name: &str| request.header(&format!("{prefix}{name}"));
        let (algorithm, key, md5) = (header("algorithm"), header("key"), header("key-md5"));
        if algorithm.is_none() && key.is_none() && md5.is_none() {
            return Ok(None);
        }
        if !request.head.is_confidential() {
            return Err(super::insecure("Customer provided keys"));
        }
        let algorithm = algorithm.ok_or_else(|| incomplete("a valid encryption algorithm."))?;
        if algorithm != "AES256" {
            return Err(Code::InvalidEncryptionAlgorithmError.into());
        }
        let key = key.ok_or_else(|| incomplete("an appropriate secret key."))?;
        let md5 = md5.ok_or_else(|| incomplete("the client calculated MD5 of the secret key."))?;
        let bytes = STANDARD.decode(&*key).map(Secret::new);
        let bytes = bytes.ok().and_then(|it| Secret::from_slice(it.expose()));
        let bytes = bytes.ok_or_else(|| {
            Error::new(
                Code::InvalidArgument,
                "The secret key was invalid for the specified algorithm.",
            )
        })?;
        let mut digest = Md5::new();
        digest.update(bytes.expose());
        if STANDARD.encode(digest.finish()) != md5 {
            return Err(Error::new(
                Code::InvalidArgument,
                "The calculated MD5 hash of the key did not match the hash that was provided.",
            ));
        }
        Ok(Some(Self {
            key: Arc::new(bytes),
            is_repeated: prefix == COPY_SOURCE,
        }))
    }

    /// Marks the key as belonging to an existing multipart upload.
    pub(crate) fn repeated(self) -> Self {
        Self {
            is_repeated: true,
            ..self
        }
    }

    pub(super) fn key(&self) -> WrappingKey {
        Arc::clone(&self.key)
    }

    /// Computes the key check value for the envelope `id`.
    pub(super) fn key_check(&self, id: &[u8; 16]) -> [u8; 32] {
        HmacSha256::new(self.key.expose()).sign(&[LABEL, id])
    }

    /// Verifies the key against a stored check value.
    pub(super) fn verify(&self, id: &[u8; 16], key_check: &[u8; 32]) -> Result<(), Error> {
        let verified = HmacSha256::new(self.key.expose()).verify(&[LABEL, id], key_check);
        verified.map_err(|_| match self.is_repeated {
            false => Error::new(
                Code::AccessDenied,
                format!("{MESSAGE_PREFIX} the correct secret key."),
            ),
            true => Error::new(
                Code::InvalidRequest,
                "The provided encryption parameters did not match the ones used originally.",
            ),
        })
    }
}

fn incomplete(missing_part: &str) -> Error {
    Error::new(
        Code::InvalidArgument,
        format!("{MESSAGE_PREFIX} {missing_part}"),
    )
}

/// Returns the error for an SSE-C object that is accessed without a key.
pub(super) fn missing() -> Error {
    Error::new(
        Code::InvalidRequest,
        "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.",
    )
}

/// Returns the error for an SSE-C key that is sent for an object that does not use SSE-C.
pub(super) fn inapplicable() -> Error {
    Error::new(
        Code::InvalidRequest,
        "The encryption parameters are not applicable to this object.",
    )
}
