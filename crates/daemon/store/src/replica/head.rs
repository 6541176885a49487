//! The head: the one row that every commit rewrites. It is sealed, names its predecessor and
//! covers all other rows, so the shared store can neither forge, reorder nor omit a commit.

use minicbor::{Decode, Encode};
use strongroom_crypto::digest::Sha256;

use super::{Fault, HistoryId, NodeId};
use crate::sealed::SealedStore;
use crate::shared::{Revision, SharedWrite};
use crate::version::StoreVersion;

const PURPOSE: &[u8] = b"strongroom head v1";

/// Identifies a commit. The default precedes every commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Position {
    /// Counts the commits of the history.
    #[n(0)]
    pub index: u64,
    /// The random identifier of the term, the period of one leader in which the commit was made.
    /// Within a term, no index is proposed twice, so index and term identify one commit.
    #[n(1)]
    pub term: u64,
}

/// The state of the shared store after one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Head {
    #[n(0)]
    pub(super) position: Position,
    #[n(1)]
    pub(super) previous: Position,
    /// The revision that wrote the previous head: where a restarted node resumes the feed.
    #[n(2)]
    pub(super) previous_revision: Revision,
    #[n(3)]
    pub(super) leader: NodeId,
    /// The [`Root`](crate::anchor::Root), a keyed digest, of all rows except the head.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub(super) root: [u8; 32],
    /// The [`digest`] of the rows that the transaction wrote.
    #[cbor(n(5), with = "minicbor::bytes")]
    pub(super) writes: [u8; 32],
    /// The notes of the transaction's commits (see
    /// [`Engine::commit_with_note`](crate::Engine::commit_with_note)), or `None` if a commit had no
    /// note or the notes were too large.
    #[cbor(n(6), with = "notes", has_nil)]
    pub(super) notes: Option<Vec<Vec<u8>>>,
    /// The version that a program needs to follow this head. It is stored as the head's format
    /// byte.
    #[cbor(skip)]
    pub(super) version: StoreVersion,
}

impl Head {
    /// Encodes and encrypts the head: index (8, big-endian) ‖ sealed value. The value is format (1)
    /// ‖ CBOR, and its associated data binds it to `history` and the index.
    pub(super) fn seal(&self, records: &SealedStore, history: &HistoryId) -> Vec<u8> {
        let index = self.position.index.to_be_bytes();
        let sealed = records.seal_value(&[PURPOSE, history, &index].concat(), &self.to_bytes());
        [&index[..], &sealed].concat()
    }

    pub(super) fn open(
        records: &SealedStore,
        history: &HistoryId,
        sealed: &[u8],
    ) -> Result<Self, Fault> {
        let (index, sealed) = sealed.split_first_chunk::<8>().ok_or(Fault::Foreign)?;
        let bytes = records.open_value(&[PURPOSE, history, index].concat(), sealed);
        Self::from_bytes(&bytes.ok_or(Fault::Foreign)?)
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = vec![self.version.number()];
        // Writing to memory cannot fail.
        let _written = minicbor::encode(self, &mut bytes);
        bytes
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, Fault> {
        let (format, body) = bytes.split_first().ok_or(Fault::Newer)?;
        let version = StoreVersion::from_number(*format).ok_or(Fault::Newer)?;
        let head = minicbor::decode(body).map_err(|_| Fault::Newer)?;
        Ok(Self { version, ..head })
    }
}

/// Returns the unauthenticated index of a sealed head, for callers that have no key.
pub(super) fn claimed_index(sealed: &[u8]) -> u64 {
    sealed.first_chunk().map_or(0, |it| u64::from_be_bytes(*it))
}

/// Sorts `writes` by key, and returns the SHA-256 of their keys and values, each after its length.
/// A deletion has the length 2^64 - 1.
pub(super) fn digest(writes: &mut [SharedWrite]) -> [u8; 32] {
    writes.sort_unstable();
    let mut digest = Sha256::new();
    for part in writes.iter().flat_map(|(key, to)| [Some(key), to.as_ref()]) {
        let length = part.map_or(u64::MAX, |part| part.len() as u64);
        digest.update(&length.to_be_bytes());
        digest.update(part.map_or(&[], Vec::as_slice));
    }
    digest.finish()
}

/// Notes as an array of byte strings.
mod notes {
    use minicbor::bytes::{ByteSlice, ByteVec};
    use minicbor::decode::Error as DecodeError;
    use minicbor::encode::{Error as EncodeError, Write};
    use minicbor::{Decoder, Encoder};

    type Notes = Option<Vec<Vec<u8>>>;

    pub(super) fn encode<C, W: Write>(
        notes: &Notes,
        encoder: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), EncodeError<W::Error>> {
        let notes = notes.as_ref().map(|notes| {
            let slices = notes.iter().map(|note| note.as_slice().into());
            slices.collect::<Vec<&ByteSlice>>()
        });
        encoder.encode(notes)?.ok()
    }

    pub(super) fn decode<C>(decoder: &mut Decoder<'_>, _: &mut C) -> Result<Notes, DecodeError> {
        let notes: Option<Vec<ByteVec>> = decoder.decode()?;
        Ok(notes.map(|notes| notes.into_iter().map(Vec::from).collect()))
    }

    pub(super) fn is_nil(notes: &Notes) -> bool {
        notes.is_none()
    }

    pub(super) fn nil() -> Option<Notes> {
        Some(None)
    }
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;

    #[test]
    fn a_head_has_fixed_bytes() {
        let head = Head {
            position: Position { index: 7, term: 9 },
            previous: Position { index: 5, term: 8 },
            previous_revision: 20,
            leader: 2,
            root: [0xaa; 32],
            writes: [0xbb; 32],
            notes: Some(vec![vec![1, 2]]),
            version: StoreVersion::V1,
        };
        let (root, writes) = ("aa".repeat(32), "bb".repeat(32));
        let expected = format!("018782070982050814025820{root}5820{writes}81420102");
        assert_eq!(hex::encode(&head.to_bytes()), expected);
        let mut bytes = head.to_bytes();
        assert_eq!(Head::from_bytes(&bytes), Ok(head));
        bytes[0] = StoreVersion::NEWEST.number();
        assert_eq!(Head::from_bytes(&bytes).unwrap().to_bytes(), bytes);
        bytes[0] += 1;
        assert_eq!(Head::from_bytes(&bytes), Err(Fault::Newer));
    }
}
