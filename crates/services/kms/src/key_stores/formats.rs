//! The ciphertexts of keys in custom key stores. `docs/reference/formats.md` has the layouts.

use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::ciphertext::{Maker, beginning, write_beginning};
use strongroom_key_protocol::key::MaterialId;
use strongroom_token_api::protocol;
use strongroom_xks::{Ciphertext, IV_BYTES, METADATA_BYTES_MAX, TAG_BYTES};

/// The format bytes of ciphertexts. Format 1 is the key process's own.
const CLUSTER_FORMAT: u8 = 2;
const PROXY_FORMAT: u8 = 3;
const TOKEN_FORMAT: u8 = 4;

/// The length of the random IV. One HSM key encrypts all messages, and random 96-bit IVs would be
/// safe for only 2^32 messages.
pub(super) const CLUSTER_IV_BYTES: usize = 16;

/// The parts of a ciphertext that an HSM made.
pub(super) struct ClusterCiphertext<'c> {
    /// Everything up to and including the IV.
    pub header: &'c [u8],
    pub iv: &'c [u8],
    /// The encrypted data and the tag.
    pub data: &'c [u8],
}

/// The parts of a ciphertext that the key process and then a proxy encrypted.
pub(super) struct ProxyCiphertext<'c> {
    /// Everything up to and including the digest.
    pub header: &'c [u8],
    /// The SHA-256 of the inner ciphertext, so that a proxy cannot substitute another one.
    pub digest: &'c [u8; 32],
    pub outer: Ciphertext,
}

/// The parts of a ciphertext that a PKCS#11 token made. The token may choose the IV, so the header
/// ends before it.
pub(super) struct TokenCiphertext<'c> {
    /// Everything up to and including the format.
    pub header: &'c [u8],
    pub iv: &'c [u8],
    /// The encrypted data and the tag.
    pub data: &'c [u8],
}

impl<'c> ClusterCiphertext<'c> {
    pub(super) fn header(
        maker: Maker,
        material: &MaterialId,
        iv: &[u8; CLUSTER_IV_BYTES],
    ) -> Vec<u8> {
        header(maker, material, CLUSTER_FORMAT, iv)
    }

    pub(super) fn read(blob: &'c [u8]) -> Option<Self> {
        let (header, iv, data) = split::<CLUSTER_IV_BYTES>(blob, CLUSTER_FORMAT)?;
        (data.len() > TAG_BYTES).then_some(Self { header, iv, data })
    }
}

impl<'c> ProxyCiphertext<'c> {
    pub(super) fn header(maker: Maker, material: &MaterialId, inner: &[u8]) -> Vec<u8> {
        header(maker, material, PROXY_FORMAT, &sha256(&[inner]))
    }

    /// Appends the proxy's output, `outer`, to the header in `blob`.
    pub(super) fn write(mut blob: Vec<u8>, outer: &Ciphertext) -> Vec<u8> {
        for field in [&outer.iv, &outer.metadata] {
            blob.push(u8::try_from(field.len()).unwrap_or(u8::MAX));
            blob.extend_from_slice(field);
        }
        blob.extend_from_slice(&outer.data);
        blob.extend_from_slice(&outer.tag);
        blob
    }

    pub(super) fn read(blob: &'c [u8]) -> Option<Self> {
        let (header, digest, rest) = split(blob, PROXY_FORMAT)?;
        let (iv, rest) = prefixed(rest).filter(|(iv, _)| IV_BYTES.contains(&iv.len()))?;
        let (metadata, rest) = prefixed(rest).filter(|(it, _)| it.len() <= METADATA_BYTES_MAX)?;
        let (data, tag) = rest.split_last_chunk::<TAG_BYTES>()?;
        let outer = Ciphertext {
            data: data.to_vec(),
            metadata: metadata.to_vec(),
            iv: iv.to_vec(),
            tag: tag.to_vec(),
        };
        (!data.is_empty()).then_some(Self {
            header,
            digest,
            outer,
        })
    }
}

impl<'c> TokenCiphertext<'c> {
    pub(super) fn header(maker: Maker, material: &MaterialId) -> Vec<u8> {
        header(maker, material, TOKEN_FORMAT, &[])
    }

    /// Appends the token's output to a header.
    pub(super) fn write(mut blob: Vec<u8>, output: &protocol::Ciphertext) -> Vec<u8> {
        blob.push(u8::try_from(output.iv.len()).unwrap_or(u8::MAX));
        blob.extend_from_slice(&output.iv);
        blob.extend_from_slice(&output.data);
        blob
    }

    pub(super) fn read(blob: &'c [u8]) -> Option<Self> {
        let (header, _, rest) = split::<0>(blob, TOKEN_FORMAT)?;
        let (iv, data) = prefixed(rest).filter(|(iv, _)| protocol::IV_BYTES.contains(&iv.len()))?;
        let length = data.len().checked_sub(protocol::TAG_BYTES)?;
        let is_valid = (1..=protocol::PLAINTEXT_BYTES_MAX).contains(&length);
        is_valid.then_some(Self { header, iv, data })
    }
}

/// Returns the additional authenticated data for a proxy or a token. It contains a hash of the
/// context, because the context itself can be longer than a proxy or token is required to accept.
pub(super) fn hashed_aad(header: &[u8], context: &[u8]) -> Vec<u8> {
    [header, &sha256(&[context])].concat()
}

fn header(maker: Maker, material: &MaterialId, format: u8, last: &[u8]) -> Vec<u8> {
    let mut header = Vec::with_capacity(256);
    write_beginning(maker, material, &mut header);
    header.push(format);
    header.extend_from_slice(last);
    header
}

/// Returns the header, its last field, and what follows it.
fn split<const N: usize>(blob: &[u8], format: u8) -> Option<(&[u8], &[u8; N], &[u8])> {
    let (_, _, rest) = beginning(blob)?;
    let (last, rest) = rest.strip_prefix(&[format])?.split_first_chunk()?;
    Some((blob.get(..blob.len() - rest.len())?, last, rest))
}

fn prefixed(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first()?;
    rest.split_at_checked(usize::from(*length))
}

#[cfg(test)]
mod tests;
