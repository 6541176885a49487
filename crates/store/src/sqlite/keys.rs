//! Which rows exist, kept apart from the file, since SQLite has no page checksums: a damaged index would otherwise turn
//! a record into one that never was, and an older genuine row would pass for the present one.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasherDefault, Hash, Hasher};

use strongroom_crypto::digest::sha256;

use crate::anchor::Identity;

/// Stands for a key: its SHA-256, truncated to 128 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KeyHash(u128);

impl Hash for KeyHash {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let [half @ .., _, _, _, _, _, _, _, _] = self.0.to_ne_bytes();
        state.write_u64(u64::from_ne_bytes(half));
    }
}

/// Takes what is a hash already for the hash. Keys of the store are made with a secret: only who writes the file could
/// choose them, and nothing but time would be lost.
#[derive(Default)]
pub(super) struct Unhashed(u64);

impl Hasher for Unhashed {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(*byte);
        }
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl KeyHash {
    pub(super) fn of(key: &[u8]) -> Self {
        let [head @ .., _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _] = sha256(&[key]);
        Self::from_bytes(head)
    }

    pub(super) fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    pub(super) fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(u128::from_be_bytes(bytes))
    }
}

/// How many keys there are, and the sum modulo 2^128 of their hashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyDigest {
    pub(super) count: u64,
    pub(super) sum: u128,
}

impl KeyDigest {
    pub(super) fn add(&mut self, key: KeyHash) {
        self.count = self.count.wrapping_add(1);
        self.sum = self.sum.wrapping_add(key.0);
    }

    pub(super) fn remove(&mut self, key: KeyHash) {
        self.count = self.count.wrapping_sub(1);
        self.sum = self.sum.wrapping_sub(key.0);
    }
}

/// What is known of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Known {
    /// Its row is the one with this identity; any other is damaged.
    Row(Identity),
    /// The index has it, the table did not: whatever is found is damaged.
    Lost,
}

/// The keys that exist and the identities of their rows: about 55 bytes of memory each.
#[derive(Default)]
pub(super) struct KeySet {
    known: HashMap<KeyHash, Known, BuildHasherDefault<Unhashed>>,
    proves_absence: bool,
}

impl KeySet {
    /// An empty one with room for so many keys.
    pub(super) fn with_capacity(keys: usize) -> Self {
        Self {
            known: HashMap::with_capacity_and_hasher(keys, BuildHasherDefault::default()),
            proves_absence: false,
        }
    }

    /// These are all keys, and the index finds each: what is not here, and what a scan leaves out, is absent.
    pub(super) fn prove_absence(&mut self) {
        self.proves_absence = true;
    }

    /// Whether absence can be told from loss.
    pub(super) fn proves_absence(&self) -> bool {
        self.proves_absence
    }

    /// Takes in those of `index`, each of them another one, that have no row, and gives the number of rows that are not in it.
    pub(super) fn add_lost(&mut self, index: &[KeyHash]) -> usize {
        let rows = self.known.len();
        let lost = index.iter().filter(|key| {
            let entry = self.known.entry(**key);
            let is_vacant = matches!(entry, Entry::Vacant(_));
            entry.or_insert(Known::Lost);
            is_vacant
        });
        let lost = lost.count();
        rows.saturating_sub(index.len().saturating_sub(lost))
    }

    pub(super) fn insert(&mut self, key: KeyHash, known: Known) {
        self.known.insert(key, known);
    }

    pub(super) fn extend(&mut self, keys: impl IntoIterator<Item = (KeyHash, Known)>) {
        self.known.extend(keys);
    }

    pub(super) fn remove(&mut self, key: KeyHash) {
        self.known.remove(&key);
    }

    pub(super) fn get(&self, key: KeyHash) -> Option<Known> {
        self.known.get(&key).copied()
    }

    pub(super) fn len(&self) -> usize {
        self.known.len()
    }

    /// Those that have a row.
    pub(super) fn rows(&self) -> impl Iterator<Item = (KeyHash, Identity)> + Clone + Send {
        self.known.iter().filter_map(|(key, known)| match known {
            Known::Row(identity) => Some((*key, *identity)),
            Known::Lost => None,
        })
    }

    pub(super) fn identities(&self) -> impl Iterator<Item = Identity> + Clone + Send {
        self.rows().map(|(_, identity)| identity)
    }
}
