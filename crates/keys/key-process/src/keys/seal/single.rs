//! Format 2 of `hsm.seal`. The secret of the only slot encrypts the root key, and the root key
//! encrypts the ring of domain keys.

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::{aead, kdf};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::slot::FIRST_SLOT;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use super::method::{KeyEncryptionKey, Method};
use super::{Format, NONCE_LENGTH, Plan, Seal, Shares, Slot, SlotKey, WorkingMemory};
use crate::keys::domain::Domain;

pub(super) const RING_SALT_LENGTH: usize = 24;
/// The format number in the root key's associated data. It must stay 1, although the seal has
/// format 2, because stored root keys are bound to it. Encrypting them again would need the slot's
/// key-encryption key, which the process does not keep.
const ROOT_FORMAT: u16 = 1;

impl Seal {
    /// Seals a new domain. Returns the seal, the key of its slot, and any shares for operators.
    ///
    /// # Errors
    /// [`Code::Malformed`] if the plan is invalid, and [`Code::Busy`] if there is no memory to hash
    /// a passphrase.
    pub fn create(
        domain: &Domain,
        plan: Plan,
        memory: &mut dyn WorkingMemory,
        random: &dyn Random,
    ) -> Result<(Self, SlotKey, Shares), Code> {
        let (method, kek, shares) = Method::prepare(&domain.id(), plan, memory, random)?;
        if method.kind().is_hardware() {
            return Err(Code::Malformed);
        }
        let mut seal = Self {
            format: Format::Single,
            version: 0,
            domain: domain.id(),
            slots: vec![only_slot(method.clone(), Vec::new())],
            ring_salt: [0; RING_SALT_LENGTH],
            body: Vec::new(),
        };
        let mut nonce = [0; NONCE_LENGTH];
        random.fill(&mut nonce);
        let (bound, root) = (seal.head_bytes(ROOT_FORMAT), domain.root().expose());
        let mut root_box = nonce.to_vec();
        aead::seal(kek.expose(), &nonce, &bound, root, &mut root_box);
        seal.slots = vec![only_slot(method, root_box)];
        let key = SlotKey::derive(&kek);
        Ok((seal.next_single(domain, random), key, shares))
    }

    /// The next version of this seal, with the ring of `domain`.
    pub(super) fn next_single(&self, domain: &Domain, random: &dyn Random) -> Self {
        let mut next = Self {
            format: Format::Single,
            version: self.version.saturating_add(1),
            domain: self.domain,
            slots: self.slots.clone(),
            ring_salt: [0; RING_SALT_LENGTH],
            body: Vec::new(),
        };
        random.fill(&mut next.ring_salt);
        let bound = next.bytes_before_ring();
        let key = ring_key(domain.root(), &next.ring_salt);
        // The salt gives each version its own key, so the nonce can be constant.
        aead::seal(
            key.expose(),
            &[0; NONCE_LENGTH],
            &bound,
            domain.ring_bytes().expose(),
            &mut next.body,
        );
        next
    }

    /// Returns the domain of this seal, if `kek` is the key of its slot.
    pub(super) fn open_single(&self, slot: &Slot, kek: &KeyEncryptionKey) -> Option<Domain> {
        let (nonce, sealed_root) = slot.key_box.split_first_chunk::<NONCE_LENGTH>()?;
        let bound = self.head_bytes(ROOT_FORMAT);
        let root = aead::open(kek.expose(), nonce, &bound, sealed_root).ok()?;
        self.open_ring(Secret::from_slice(root.expose())?)
    }

    /// Returns the domain of this seal, if `root` is its root key.
    pub(super) fn open_ring(&self, root: Secret<[u8; 32]>) -> Option<Domain> {
        let key = ring_key(&root, &self.ring_salt);
        let bound = self.bytes_before_ring();
        let ring = aead::open(key.expose(), &[0; NONCE_LENGTH], &bound, &self.body).ok()?;
        Domain::restore(self.domain, root, ring.expose()).ok()
    }

    /// The key that seals the ring of `domain` in this version.
    #[cfg(debug_assertions)]
    pub(crate) fn danger_ring_key(&self, domain: &Domain) -> Secret<[u8; 32]> {
        ring_key(domain.root(), &self.ring_salt)
    }

    /// Derives the key-encryption key from the bytes of a key file.
    #[cfg(debug_assertions)]
    pub(crate) fn danger_key_encryption_key(
        &self,
        key_file: &[u8],
    ) -> Result<KeyEncryptionKey, Code> {
        Method::KeyFile.derive_key(&self.domain, key_file, &mut super::NoMemory)
    }

    /// Returns the bytes that stay the same when the ring changes. They are the root key's
    /// associated data.
    fn head_bytes(&self, format: u16) -> Vec<u8> {
        let mut out = self.header(format);
        for slot in &self.slots {
            slot.method.write(&mut out);
        }
        out
    }

    /// Returns the ring's associated data: every byte before it, including the format and version.
    pub(super) fn bytes_before_ring(&self) -> Vec<u8> {
        let mut out = self.head_bytes(self.format.number());
        self.version.write(&mut out);
        for slot in &self.slots {
            slot.key_box.write(&mut out);
        }
        self.ring_salt.write(&mut out);
        out
    }

    pub(super) fn read_single(
        domain: [u8; 16],
        reader: &mut Reader<'_>,
    ) -> Result<Self, Malformed> {
        let method: Method = reader.field()?;
        if method.kind().is_hardware() {
            return Err(Malformed);
        }
        Ok(Self {
            format: Format::Single,
            domain,
            version: reader.field()?,
            slots: vec![only_slot(method, reader.field()?)],
            ring_salt: reader.field()?,
            body: reader.field()?,
        })
    }
}

/// Returns the slot of a format 2 seal. It counts as tested, which means that its secret is known
/// to work, because the slots cannot be changed before this slot has opened the seal.
fn only_slot(method: Method, root_box: Vec<u8>) -> Slot {
    Slot {
        // This format stores no name.
        name: FIRST_SLOT.to_owned(),
        node: String::new(),
        is_tested: true,
        method,
        key_box: root_box,
    }
}

fn ring_key(root: &Secret<[u8; 32]>, salt: &[u8; RING_SALT_LENGTH]) -> Secret<[u8; 32]> {
    kdf::derive_key(
        &HmacSha256::new(root.expose()),
        b"strongroom ring v1",
        &[salt],
    )
}
