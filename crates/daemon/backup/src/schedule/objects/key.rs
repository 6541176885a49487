//! Protects the gateway's index in a target. The gateway encrypts the content of objects, but its
//! index has their names, tags, metadata and MD5 digests in the clear.

use std::io::{self, ErrorKind};

use minicbor::bytes::ByteArray;
use strongroom_base::Secret;
use strongroom_crypto::aead::{self, NONCE_BYTES};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::derive_key;
use strongroom_key_protocol::command::StoreKeys;

use super::format::{Id, Root, damaged, encode, truncate};

/// Each piece has a key of its own, which its content determines, so no key seals two plaintexts.
const NONCE: [u8; NONCE_BYTES] = [0; NONCE_BYTES];

/// The key of a domain's copies.
pub struct CopyKey(Secret<[u8; 32]>);

impl CopyKey {
    /// Derives it from the keys of the domain's store, which never change.
    pub fn new(keys: &StoreKeys) -> Self {
        let seal = HmacSha256::new(keys.seal.expose());
        Self(derive_key(&seal, b"strongroom object-copies v1", &[]))
    }

    /// Returns the ID of a piece of rows. Without the key, it confirms no guess of the content.
    pub(super) fn id_of(&self, content: &[u8]) -> Id {
        truncate(self.derive(b"name", &[content]).expose())
    }

    /// Encrypts the `content` that has the ID `piece`.
    pub(super) fn seal(&self, piece: Id, content: &[u8]) -> Vec<u8> {
        let (key, mut sealed) = (self.derive(b"seal", &[piece.as_slice()]), Vec::new());
        aead::seal(key.expose(), &NONCE, &[], content, &mut sealed);
        sealed
    }

    pub(super) fn open(&self, piece: Id, sealed: &[u8]) -> io::Result<Secret<Vec<u8>>> {
        let key = self.derive(b"seal", &[piece.as_slice()]);
        aead::open(key.expose(), &NONCE, &[], sealed).map_err(|_| damaged())
    }

    /// Returns the tag that binds the pieces of `root` to the `path` of its file.
    pub(super) fn sign(&self, path: &str, root: &Root) -> io::Result<ByteArray<32>> {
        Ok(ByteArray::from(*self.tag(path, root)?.expose()))
    }

    pub(super) fn verify(&self, path: &str, root: &Root) -> io::Result<()> {
        match self.tag(path, root)?.matches(root.tag.as_slice()) {
            true => Ok(()),
            false => Err(io::Error::new(
                ErrorKind::InvalidData,
                format!("{path} was altered, or is the copy of another server"),
            )),
        }
    }

    fn tag(&self, path: &str, root: &Root) -> io::Result<Secret<[u8; 32]>> {
        let signed = encode(&(path, &root.backup, &root.rows, &root.entries))?;
        Ok(self.derive(b"copy", &[signed.as_slice()]))
    }

    fn derive(&self, label: &[u8], context: &[&[u8]]) -> Secret<[u8; 32]> {
        derive_key(&HmacSha256::new(self.0.expose()), label, context)
    }
}
