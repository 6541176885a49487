//! Secrets as fields of records and of messages between nodes. They are wiped when dropped.

use std::sync::Arc;

use minicbor::{Decode, Decoder, Encode, Encoder, decode, encode};
use strongroom_base::Secret;

/// A password or secret access key. Clones share one copy.
#[derive(Clone)]
pub struct SecretText(Arc<Secret<String>>);

/// Bytes that may hold a plaintext.
pub struct SecretBytes(pub Secret<Vec<u8>>);

impl SecretText {
    /// Copies `secret`.
    pub fn copy_of(secret: &Secret<String>) -> Self {
        Secret::new(secret.expose().clone()).into()
    }

    pub fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl From<Secret<String>> for SecretText {
    fn from(secret: Secret<String>) -> Self {
        Self(Arc::new(secret))
    }
}

impl<C> Encode<C> for SecretText {
    fn encode<W: encode::Write>(
        &self,
        out: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        out.str(self.expose())?.ok()
    }
}

impl<'b, C> Decode<'b, C> for SecretText {
    fn decode(input: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        Ok(Secret::new(input.str()?.to_owned()).into())
    }
}

impl<C> Encode<C> for SecretBytes {
    fn encode<W: encode::Write>(
        &self,
        out: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        out.bytes(self.0.expose())?.ok()
    }
}

impl<'b, C> Decode<'b, C> for SecretBytes {
    fn decode(input: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        Ok(Self(Secret::new(input.bytes()?.to_vec())))
    }
}
