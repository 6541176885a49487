//! The set of existing rows, kept in memory because SQLite has no page checksums. Without it, a
//! damaged index could make a record look absent, and an older genuine row could pass for the
//! current one.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasherDefault, Hash, Hasher};

use strongroom_crypto::digest::sha256;

use crate::anchor::Identity;

/// The SHA-256 of a key, truncated to 128 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KeyHash(u128);

impl Hash for KeyHash {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let [half @ .., _, _, _, _, _, _, _, _] = self.0.to_ne_bytes();
        state.write_u64(u64::from_ne_bytes(half));
    }
}

/// A pass-through hasher for values that are already hashes. Store keys are derived with a secret,
/// so only an attacker who can write the file could cause collisions, and those would only cost
/// time.
#[derive(Default)]
pub(super) struct PassThroughHasher(u64);

impl Hasher for PassThroughHasher {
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

/// The expected state of a key's row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Known {
    /// The row has this [`Identity`]: a hash of its key, its version and the start of its value.
    /// Any other row under the key is damaged.
    Row(Identity),
    /// The key was in the index but not in the table, so any row under it is damaged.
    Lost,
}

/// The keys that exist and the identities of their rows: about 55 bytes of memory each.
#[derive(Default)]
pub(super) struct KeySet {
    known: HashMap<KeyHash, Known, BuildHasherDefault<PassThroughHasher>>,
    proves_absence: bool,
}

impl KeySet {
    /// Creates an empty set with room for `keys` entries.
    pub(super) fn with_capacity(keys: usize) -> Self {
        Self {
            known: HashMap::with_capacity_and_hasher(keys, BuildHasherDefault::default()),
            proves_absence: false,
        }
    }

    /// Declares that the set and the index are complete. From then on, a key that is not in the
    /// set, or that a scan omits, counts as absent.
    pub(super) fn prove_absence(&mut self) {
        self.proves_absence = true;
    }

    /// Returns whether an absent key can be distinguished from a lost one.
    pub(super) fn proves_absence(&self) -> bool {
        self.proves_absence
    }

    /// Marks the keys of `index` that have no row as lost, and returns the number of rows that are
    /// missing from `index`. The keys of `index` must be distinct.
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

    /// Returns the keys that have a row, with the identities of their rows.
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
