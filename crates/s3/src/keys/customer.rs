//! SSE-C: keys that clients bring with each request. They are never kept, only a salted HMAC that tells whether one is right.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::{Code, Error};
use strongroom_base::Secret;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::legacy_digest::Md5;

use crate::object::WrappingKey;
use crate::request::Request;

/// What the headers of an object's key begin with.
pub(crate) const OBJECT: &str = "x-amz-server-side-encryption-customer-";
/// The same for the source of a copy.
pub(crate) const COPY_SOURCE: &str = "x-amz-copy-source-server-side-encryption-customer-";
/// Amazon S3 API Reference: how messages about SSE-C begin.
const MESSAGE_PREFIX: &str =
    "Requests specifying Server Side Encryption with Customer provided keys must provide";
const LABEL: &[u8] = b"strongroom s3 customer key v1";

/// A key that a client brought.
#[derive(Clone)]
pub(crate) struct CustomerKey {
    key: WrappingKey,
    /// Whether it was brought before: for the upload of a part, or the source of a copy.
    is_repeated: bool,
}

impl CustomerKey {
    /// The key in the headers that begin with `prefix`, if there is one.
    pub(crate) fn from_request(request: &Request, prefix: &str) -> Result<Option<Self>, Error> {
        let header = |name: &str| request.header(&format!("{prefix}{name}"));
        let (algorithm, key, md5) = (header("algorithm"), header("key"), header("key-md5"));
        if algorithm.is_none() && key.is_none() && md5.is_none() {
            return Ok(None);
        }
        if !request.head.is_secure {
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

    /// The same key for a part of an upload.
    pub(crate) fn repeated(self) -> Self {
        Self {
            is_repeated: true,
            ..self
        }
    }

    pub(super) fn key(&self) -> WrappingKey {
        Arc::clone(&self.key)
    }

    /// What is kept of the key in the envelope `id`.
    pub(super) fn key_check(&self, id: &[u8; 16]) -> [u8; 32] {
        HmacSha256::new(self.key.expose()).sign(&[LABEL, id])
    }

    /// Whether it is the key that this was kept of.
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

/// The object needs a key, and none was brought.
pub(super) fn missing() -> Error {
    Error::new(
        Code::InvalidRequest,
        "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.",
    )
}

/// A key was brought for an object that needs none.
pub(super) fn inapplicable() -> Error {
    Error::new(
        Code::InvalidRequest,
        "The encryption parameters are not applicable to this object.",
    )
}
