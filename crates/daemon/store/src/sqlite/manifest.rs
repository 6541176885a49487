//! `store.manifest` lists the rows of a large store that was closed cleanly, so that the next start
//! can serve requests before it has read them all. A manifest is valid for one start, and only for
//! the exact state of the store that it describes. That state includes the [`Root`], a keyed digest
//! of all rows, and the *statement*, with which the key process has authenticated that root for the
//! anchor.
//!
//! The format is title (8) ‖ salt (24) ‖ SHA-256(sequence ‖ count and digest of the keys ‖
//! statement) ‖ root (32), then the rows in pieces of 32,768. Each piece is
//! AES-256-GCM(KBKDF(anchor key, "strongroom manifest v1", salt), number of the piece, key's hash
//! (16) ‖ identity (16) for each row) ‖ tag, with everything before the first piece as associated
//! data. The file is not synced: if a power failure leaves it incomplete, it fails to decrypt.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use strongroom_base::durable::Draft;
use strongroom_base::env::SystemRandom;
use strongroom_base::{Random, Secret};
use strongroom_crypto::aead::{Cipher, NONCE_BYTES, TAG_BYTES};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::derive_key;

use crate::anchor::{Identity, KeyedRoot, Root};
use crate::folder::unfinished;

use super::keys::{KeyHash, KeySet, Known};
use super::listing::rows_expected;
use super::open::Totals;

const FILE: &str = "store.manifest";
const TITLE: [u8; 8] = *b"SRrows\x00\x01";
const LABEL: &[u8] = b"strongroom manifest v1";
const SALT_BYTES: usize = 24;
const STATE_BYTES: usize = 32;
const ROOT_BYTES: usize = 32;
const HEADER_BYTES: usize = TITLE.len() + SALT_BYTES + STATE_BYTES + ROOT_BYTES;
const HALF_BYTES: usize = 16;
const ROW_BYTES: usize = 2 * HALF_BYTES;
const PIECE_ROWS: usize = 1 << 15;

/// A manifest whose header matches the store. Only [`Manifest::take`] authenticates it.
pub(super) struct Manifest {
    path: PathBuf,
    file: File,
    header: [u8; HEADER_BYTES],
    totals: Totals,
}

impl Manifest {
    /// Returns the manifest in `folder` if it matches `totals` and `statement`. Removes a manifest
    /// that does not match.
    pub(super) fn find(folder: &Path, totals: Totals, statement: &[u8]) -> Option<Self> {
        let found = Self::read(folder, totals, statement);
        let useless = match found {
            Some(_) => unfinished(folder, FILE),
            None => folder.join(FILE),
        };
        // The error is ignored, because usually there is no such file to remove.
        let _removed = fs::remove_file(useless);
        found
    }

    fn read(folder: &Path, totals: Totals, statement: &[u8]) -> Option<Self> {
        let path = folder.join(FILE);
        let mut file = File::open(&path).ok()?;
        let mut header = [0; HEADER_BYTES];
        file.read_exact(&mut header).ok()?;
        let (title, rest) = header.split_first_chunk()?;
        let (state, _) = rest.split_at_checked(SALT_BYTES)?.1.split_first_chunk()?;
        let is_its = *title == TITLE && *state == state_of(&totals, statement);
        is_its.then_some(Self {
            path,
            file,
            header,
            totals,
        })
    }

    /// Deletes the file, and returns its rows and their root if it was written with `key`.
    pub(super) fn take(self, key: &Secret<[u8; 32]>) -> Option<(KeySet, KeyedRoot)> {
        // A manifest that cannot be deleted is not used. Otherwise every start could rely on it,
        // and the rows might never be verified.
        fs::remove_file(&self.path).ok()?;
        let (_, root) = self.header.split_last_chunk::<ROOT_BYTES>()?;
        let rooted = KeyedRoot::at(key, Root::from_bytes(root));
        let cipher = cipher(
            &rooted.key,
            self.header.get(TITLE.len()..)?.get(..SALT_BYTES)?,
        );
        let mut file = BufReader::new(self.file);
        let mut left = usize::try_from(self.totals.keys.count).ok()?;
        // Only the pieces authenticate the header, so there must be at least one.
        if left == 0 {
            return None;
        }
        let mut keys = KeySet::with_capacity(rows_expected(self.totals.keys));
        let mut piece = Vec::new();
        for number in 0_u64.. {
            if left == 0 {
                break;
            }
            let rows = left.min(PIECE_ROWS);
            piece.resize(rows * ROW_BYTES, 0);
            file.read_exact(&mut piece).ok()?;
            let mut tag = [0; TAG_BYTES];
            file.read_exact(&mut tag).ok()?;
            cipher
                .open_in_place(&nonce(number), &self.header, &mut piece, &tag)
                .ok()?;
            for row in piece.as_chunks::<HALF_BYTES>().0.as_chunks::<2>().0 {
                let [hash, identity] = *row;
                let identity = Identity::from_bytes(identity)?;
                keys.insert(KeyHash::from_bytes(hash), Known::Row(identity));
            }
            left -= rows;
        }
        keys.prove_absence();
        Some((keys, rooted))
    }
}

/// Returns the size in bytes of a manifest of `rows` rows, without the tags.
pub(super) fn length(rows: usize) -> u64 {
    (HEADER_BYTES as u64).saturating_add((rows as u64).saturating_mul(ROW_BYTES as u64))
}

/// Writes the manifest of a store with `keys`, none of which may be [`Known::Lost`].
pub(super) fn write(
    folder: &Path,
    totals: &Totals,
    statement: &[u8],
    rooted: &KeyedRoot,
    keys: &KeySet,
) -> io::Result<()> {
    let mut salt = [0; SALT_BYTES];
    SystemRandom.fill(&mut salt);
    let header = [
        &TITLE[..],
        &salt,
        &state_of(totals, statement),
        &rooted.root.to_bytes(),
    ]
    .concat();
    let cipher = cipher(&rooted.key, &salt);
    let mut draft = Draft::in_folder(folder, FILE)?;
    write_all(draft.file(), &header, &cipher, keys.rows())?;
    draft.replace_unsynced()
}

fn write_all(
    file: &mut File,
    header: &[u8],
    cipher: &Cipher,
    rows: impl Iterator<Item = (KeyHash, Identity)>,
) -> io::Result<()> {
    file.write_all(header)?;
    let (mut rows, mut piece) = (rows.peekable(), Vec::new());
    for number in 0_u64.. {
        if rows.peek().is_none() {
            break;
        }
        piece.clear();
        for (key, identity) in rows.by_ref().take(PIECE_ROWS) {
            piece.extend(key.to_bytes());
            piece.extend(identity.to_bytes());
        }
        let tag = cipher.seal_in_place(&nonce(number), header, &mut piece);
        piece.extend(tag);
        file.write_all(&piece)?;
    }
    Ok(())
}

/// Returns a digest of the store's state as its `meta` row records it.
fn state_of(totals: &Totals, statement: &[u8]) -> [u8; STATE_BYTES] {
    sha256(&[
        &totals.sequence.to_be_bytes(),
        &totals.keys.count.to_be_bytes(),
        &totals.keys.sum.to_be_bytes(),
        statement,
    ])
}

fn cipher(key: &HmacSha256, salt: &[u8]) -> Cipher {
    let derived = derive_key(key, LABEL, &[salt]);
    Cipher::new(derived.expose())
}

/// Returns the piece's number as its nonce. That is safe because no two pieces have the same
/// number, and no two manifests have the same key.
fn nonce(piece: u64) -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    for (byte, number) in nonce.iter_mut().rev().zip(piece.to_le_bytes()) {
        *byte = number;
    }
    nonce
}

#[cfg(test)]
mod tests;
