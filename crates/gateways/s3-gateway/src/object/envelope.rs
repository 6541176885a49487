//! An object's envelope: its wrapped content key, and the information needed to recover the
//! wrapping key. UpdateObjectEncryption replaces only the envelope.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_crypto::aead::{self, KEY_BYTES, NONCE_BYTES, TAG_BYTES};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::derive_key;

use super::encoding::{Reader, write_prefixed};
use super::{ContentKey, Corrupt};

const VERSION: u8 = 1;
const LABEL: &[u8] = b"strongroom s3 envelope v1";
/// Each envelope derives its own key, so a fixed nonce is safe.
const NONCE: [u8; NONCE_BYTES] = [0; NONCE_BYTES];

/// A key that wraps content keys.
pub type WrappingKey = Arc<Secret<[u8; KEY_BYTES]>>;

/// An object's bucket and key. An envelope opens only under the name that it was sealed for.
#[derive(Clone, Copy, Debug)]
pub struct ObjectName<'n> {
    /// The bucket name.
    pub bucket: &'n str,
    /// The object key.
    pub key: &'n str,
}

/// How to recover the wrapping key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wrapped {
    /// SSE-S3: the service unwraps it.
    Owned {
        /// The wrapping key, encrypted by the service.
        sealed: Vec<u8>,
    },
    /// SSE-KMS: KMS decrypts it.
    Kms {
        /// The ARN of the KMS key.
        key: String,
        /// The wrapping key, encrypted by KMS.
        ciphertext: Vec<u8>,
        /// The client's encryption context. `aws:s3:arn` is derived from the object's name.
        context: BTreeMap<String, String>,
        /// Whether the wrapping key is an S3 Bucket Key.
        is_bucket_key: bool,
    },
    /// SSE-C: the client supplies it.
    Customer {
        /// An HMAC that recognizes a wrong key.
        key_check: [u8; 32],
    },
}

/// A wrapped content key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// A random, unique ID.
    pub id: [u8; 16],
    /// How to recover the wrapping key.
    pub wrapped: Wrapped,
    /// The encrypted content key and its tag.
    sealed: [u8; KEY_BYTES + TAG_BYTES],
}

impl Envelope {
    /// Wraps `content` under `wrapping` for the object `name`. `id` must be random.
    pub fn seal(
        id: [u8; 16],
        name: ObjectName<'_>,
        wrapped: Wrapped,
        wrapping: &WrappingKey,
        content: &ContentKey,
    ) -> Self {
        let mut envelope = Self {
            id,
            wrapped,
            sealed: [0; KEY_BYTES + TAG_BYTES],
        };
        let mut sealed = Vec::with_capacity(envelope.sealed.len());
        let (key, aad) = (envelope.key(wrapping), envelope.associated_data(name));
        aead::seal(key.expose(), &NONCE, &aad, content.expose(), &mut sealed);
        envelope.sealed.copy_from_slice(&sealed);
        envelope
    }

    /// Unwraps the content key.
    ///
    /// # Errors
    ///
    /// [`Corrupt`] if the envelope was altered, belongs to another name, or `wrapping` is wrong.
    pub fn open(
        &self,
        name: ObjectName<'_>,
        wrapping: &WrappingKey,
    ) -> Result<ContentKey, Corrupt> {
        let (key, aad) = (self.key(wrapping), self.associated_data(name));
        let opened = aead::open(key.expose(), &NONCE, &aad, &self.sealed);
        let opened = opened.map_err(|_| Corrupt)?;
        Secret::from_slice(opened.expose())
            .map(Arc::new)
            .ok_or(Corrupt)
    }

    /// Serializes the envelope.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = self.header();
        out.extend_from_slice(&self.sealed);
        out
    }

    /// Parses the output of [`Envelope::encode`].
    ///
    /// # Errors
    ///
    /// [`Corrupt`] if `bytes` is malformed or has an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, Corrupt> {
        let mut input = Reader(bytes);
        if input.byte()? != VERSION {
            return Err(Corrupt);
        }
        let mode = input.byte()?;
        let id = *input.array()?;
        let wrapped = match mode {
            1 => Wrapped::Owned {
                sealed: input.prefixed()?.to_vec(),
            },
            2 | 3 => Wrapped::Kms {
                is_bucket_key: mode == 3,
                key: input.text()?,
                ciphertext: input.prefixed()?.to_vec(),
                context: decode_context(&mut input)?,
            },
            4 => Wrapped::Customer {
                key_check: *input.array()?,
            },
            _ => return Err(Corrupt),
        };
        let sealed = *input.array()?;
        input.end()?;
        Ok(Self {
            id,
            wrapped,
            sealed,
        })
    }

    fn key(&self, wrapping: &WrappingKey) -> Secret<[u8; KEY_BYTES]> {
        derive_key(&HmacSha256::new(wrapping.expose()), LABEL, &[&self.id])
    }

    /// Serializes every field except the content key.
    fn header(&self) -> Vec<u8> {
        let mode = match &self.wrapped {
            Wrapped::Owned { .. } => 1,
            Wrapped::Kms { is_bucket_key, .. } => 2 + u8::from(*is_bucket_key),
            Wrapped::Customer { .. } => 4,
        };
        let mut out = vec![VERSION, mode];
        out.extend_from_slice(&self.id);
        match &self.wrapped {
            Wrapped::Owned { sealed } => write_prefixed(sealed, &mut out),
            Wrapped::Kms {
                key,
                ciphertext,
                context,
                ..
            } => {
                write_prefixed(key.as_bytes(), &mut out);
                write_prefixed(ciphertext, &mut out);
                encode_context(context, &mut out);
            }
            Wrapped::Customer { key_check } => out.extend_from_slice(key_check),
        }
        out
    }

    /// Returns the associated data, which binds the content key to the header and the name.
    fn associated_data(&self, name: ObjectName<'_>) -> Vec<u8> {
        let mut aad = self.header();
        write_prefixed(name.bucket.as_bytes(), &mut aad);
        write_prefixed(name.key.as_bytes(), &mut aad);
        aad
    }
}

fn encode_context(context: &BTreeMap<String, String>, out: &mut Vec<u8>) {
    let count = u16::try_from(context.len()).unwrap_or(u16::MAX);
    out.extend_from_slice(&count.to_be_bytes());
    for (name, value) in context {
        write_prefixed(name.as_bytes(), out);
        write_prefixed(value.as_bytes(), out);
    }
}

fn decode_context(input: &mut Reader<'_>) -> Result<BTreeMap<String, String>, Corrupt> {
    let count = u16::from_be_bytes(*input.array()?);
    (0..count)
        .map(|_| Ok((input.text()?, input.text()?)))
        .collect()
}
