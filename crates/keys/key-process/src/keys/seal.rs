//! `hsm.seal`: the root key and the ring (the set of domain keys), encrypted so that each of its
//! slots opens them. Its layout is drawn in `docs/reference/formats.md`; this module never sees a
//! file.
//!
//! A new seal has one slot and format 2. The first change of its slots converts it to format 3.

mod method;
mod single;
mod slots;
mod unsealing;

use strongroom_base::{Random, Secret};
use strongroom_crypto::kdf::Argon2Block;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::slot::{SlotInfo, SlotStatus};
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use super::domain::Domain;
use method::Method;
use single::RING_SALT_LENGTH;

pub use method::{PASSPHRASE_LENGTH_MAX, PASSPHRASE_LENGTH_MIN, Plan, Shares, generate_shares};
pub use slots::{SlotKey, SlotPublicKey};
pub use unsealing::ShareCollector;

/// The longest `hsm.seal`, in bytes.
const SEAL_LENGTH_MAX: usize = 48 * 1024;
const MAGIC: &[u8; 6] = b"SRSEAL";
const NONCE_LENGTH: usize = 12;

/// The working memory of Argon2id, which no other process can read.
pub trait WorkingMemory: Send {
    /// Lends `kib` KiB to `work`, and wipes them afterwards. Returns false if there is not enough
    /// memory.
    fn lend(&mut self, kib: u32, work: &mut dyn FnMut(&mut [Argon2Block])) -> bool;

    /// Frees the memory until the next passphrase is tried.
    fn give_back(&mut self);
}

/// A [`WorkingMemory`] that lends nothing, for an engine that is never unsealed by a passphrase.
pub struct NoMemory;

impl WorkingMemory for NoMemory {
    fn lend(&mut self, _: u32, _: &mut dyn FnMut(&mut [Argon2Block])) -> bool {
        false
    }

    fn give_back(&mut self) {}
}

strongroom_key_protocol::numbers! {
    /// The format version of a seal.
    Format: u16 {
        /// One slot encrypts the root key, and the root key encrypts the ring.
        Single = 2,
        /// Each slot encrypts a seal key, which encrypts the root key and the ring.
        Slots = 3,
    }
}

/// A parsed seal. It contains no plaintext secret, so it need not be hidden from an attacker.
pub struct Seal {
    format: Format,
    version: u64,
    domain: [u8; 16],
    /// Never empty.
    slots: Vec<Slot>,
    /// The salt of the key that encrypts the ring. Only format 2 uses it.
    ring_salt: [u8; RING_SALT_LENGTH],
    /// The encrypted ring, or in format 3 the encrypted [`Contents`].
    body: Vec<u8>,
}

/// One way to open a seal.
#[derive(Clone)]
struct Slot {
    name: String,
    node: String,
    is_tested: bool,
    method: Method,
    /// The encrypted root key, or in format 3 the encrypted seal key.
    key_box: Vec<u8>,
}

/// What a seal protects.
pub struct Contents {
    /// The root key and the ring.
    pub domain: Domain,
    /// The public key of each slot, in order.
    pub public_keys: Vec<SlotPublicKey>,
}

/// The result of opening a seal with a secret.
pub struct Unsealed {
    /// What the seal protects.
    pub contents: Contents,
    /// The name of the slot that the secret opened.
    pub slot: String,
    /// The key of that slot, which also opens later versions of the seal.
    pub key: SlotKey,
}

impl Seal {
    /// The next version of this seal, with the same slots and the ring of `contents`.
    ///
    /// # Errors
    /// [`Code::SealUnreadable`] if the public keys are not those of this seal's slots.
    pub fn with_ring_of(&self, contents: &Contents, random: &dyn Random) -> Result<Self, Code> {
        match self.format {
            Format::Single => Ok(self.next_single(&contents.domain, random)),
            Format::Slots => self.next_with_slots(self.slots.clone(), contents, random),
        }
    }

    /// Opens `next`, a later version of this seal, with the keys that opened this one.
    ///
    /// # Errors
    /// [`Code::NoOpenedSlot`] if none of `keys` fits, and [`Code::SealUnreadable`] if `next` is not
    /// a later seal of `domain`.
    pub fn open_successor(
        &self,
        next: &Self,
        domain: &Domain,
        keys: &[SlotKey],
    ) -> Result<Contents, Code> {
        if next.version <= self.version || next.domain != self.domain {
            return Err(Code::SealUnreadable);
        }
        let contents = match (self.format, next.format) {
            (_, Format::Slots) => next.open_with_any(keys)?,
            // Format 2 never follows format 3. A format 2 seal can be written with the root key
            // alone, which the holder of a removed slot still knows.
            (Format::Slots, _) => return Err(Code::SealUnreadable),
            (_, _) => {
                let root = Secret::new(*domain.root().expose());
                Contents {
                    domain: next.open_ring(root).ok_or(Code::SealUnreadable)?,
                    public_keys: keys.iter().map(SlotKey::public).collect(),
                }
            }
        };
        match contents.domain.root().matches(domain.root().expose()) {
            true => Ok(contents),
            false => Err(Code::SealUnreadable),
        }
    }

    /// Returns the id of the sealed domain.
    pub fn domain_id(&self) -> [u8; 16] {
        self.domain
    }

    /// Returns the seal's version, which each change increments.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Describes the slots. `is_opened` receives the index of each slot, and returns whether this
    /// process has that slot's key.
    pub fn slots(&self, is_opened: impl Fn(usize) -> bool) -> Vec<SlotStatus> {
        let describe = |(index, slot): (usize, &Slot)| SlotStatus {
            info: slot.info(),
            is_tested: slot.is_tested,
            is_opened: is_opened(index),
        };
        self.slots.iter().enumerate().map(describe).collect()
    }

    /// Encodes the seal as the content of its file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = match self.format {
            Format::Single => self.bytes_before_ring(),
            Format::Slots => self.bytes_before_contents(),
        };
        self.body.write(&mut out);
        out
    }

    /// Parses the content of a seal file.
    ///
    /// # Errors
    /// [`Code::SealUnreadable`] if it is malformed or has an unknown format.
    pub fn parse(bytes: &[u8]) -> Result<Self, Code> {
        if bytes.len() > SEAL_LENGTH_MAX {
            return Err(Code::SealUnreadable);
        }
        Self::read(Reader::new(bytes)).map_err(|Malformed| Code::SealUnreadable)
    }

    fn read(mut reader: Reader<'_>) -> Result<Self, Malformed> {
        if reader.take(MAGIC.len())? != MAGIC {
            return Err(Malformed);
        }
        let (format, domain) = (reader.field()?, reader.field()?);
        let seal = match format {
            Format::Single => Self::read_single(domain, &mut reader)?,
            Format::Slots => Self::read_slots(domain, &mut reader)?,
        };
        reader.end()?;
        Ok(seal)
    }

    /// The bytes that begin every format.
    fn header(&self, format: u16) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        format.write(&mut out);
        self.domain.write(&mut out);
        out
    }
}

impl Slot {
    fn info(&self) -> SlotInfo {
        let (threshold, shares, hardware) = match &self.method {
            Method::KeyFile | Method::Passphrase { .. } => (0, 0, Vec::new()),
            Method::Shares { threshold, digests } => {
                let count = u8::try_from(digests.0.len()).unwrap_or(u8::MAX);
                (*threshold, count, Vec::new())
            }
            Method::Tpm(sealed) | Method::Pkcs11(sealed) => (0, 0, sealed.clone()),
        };
        SlotInfo {
            name: self.name.clone(),
            kind: self.method.kind(),
            threshold,
            shares,
            hardware,
            node: self.node.clone(),
        }
    }
}

#[cfg(test)]
mod tests;
