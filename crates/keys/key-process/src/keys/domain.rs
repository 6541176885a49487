//! A domain: the root key, and the *ring*, which is the set of domain keys. Each domain key is
//! numbered by its *epoch*, and wraps *tokens*, the encrypted keys that the service stores.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf;
use strongroom_key_protocol::wire::{Malformed, Reader};

/// The most epochs that a ring may hold. A full ring refuses rotation until an epoch is retired.
pub const EPOCHS_MAX: usize = 64;

const FIRST_EPOCH: u32 = 1;

/// A domain with all its keys.
pub struct Domain {
    id: [u8; 16],
    root: Arc<Secret<[u8; 32]>>,
    root_kdf: Arc<HmacSha256>,
    ring: BTreeMap<u32, Arc<DomainKey>>,
    current: (u32, Arc<DomainKey>),
}

struct DomainKey {
    material: Secret<[u8; 32]>,
    kdf: HmacSha256,
}

impl DomainKey {
    fn new(material: Secret<[u8; 32]>) -> Arc<Self> {
        let kdf = HmacSha256::new(material.expose());
        Arc::new(Self { material, kdf })
    }

    fn generate(random: &dyn Random) -> Arc<Self> {
        Self::new(random_key(random))
    }
}

impl Domain {
    /// Generates a new domain with one epoch.
    pub fn generate(random: &dyn Random) -> Self {
        let mut id = [0; 16];
        random.fill(&mut id);
        let first = DomainKey::generate(random);
        Self::assemble(
            id,
            Arc::new(random_key(random)),
            BTreeMap::from([(FIRST_EPOCH, Arc::clone(&first))]),
            (FIRST_EPOCH, first),
        )
    }

    /// Rebuilds a domain from the contents of a seal. `ring` comes from [`Domain::ring_bytes`].
    pub(super) fn restore(
        id: [u8; 16],
        root: Secret<[u8; 32]>,
        ring: &[u8],
    ) -> Result<Self, Malformed> {
        let mut reader = Reader::new(ring);
        let current: u32 = reader.field()?;
        let count = usize::from(reader.field::<u8>()?);
        if count > EPOCHS_MAX {
            return Err(Malformed);
        }
        let mut keys = BTreeMap::new();
        for _ in 0..count {
            let epoch = reader.field()?;
            let key = DomainKey::new(reader.field()?);
            keys.insert(epoch, key);
        }
        reader.end()?;
        let current_key = keys.get(&current).cloned().ok_or(Malformed)?;
        Ok(Self::assemble(
            id,
            Arc::new(root),
            keys,
            (current, current_key),
        ))
    }

    fn assemble(
        id: [u8; 16],
        root: Arc<Secret<[u8; 32]>>,
        ring: BTreeMap<u32, Arc<DomainKey>>,
        current: (u32, Arc<DomainKey>),
    ) -> Self {
        let root_kdf = Arc::new(HmacSha256::new(root.expose()));
        Self {
            id,
            root,
            root_kdf,
            ring,
            current,
        }
    }

    fn with_ring(
        &self,
        ring: BTreeMap<u32, Arc<DomainKey>>,
        current: (u32, Arc<DomainKey>),
    ) -> Self {
        Self {
            id: self.id,
            root: Arc::clone(&self.root),
            root_kdf: Arc::clone(&self.root_kdf),
            ring,
            current,
        }
    }

    /// The same domain with a fresh key in the next epoch, or `None` when the ring is full.
    pub fn with_next_epoch(&self, random: &dyn Random) -> Option<Self> {
        let epoch = self
            .current
            .0
            .checked_add(1)
            .filter(|_| self.ring.len() < EPOCHS_MAX)?;
        let key = DomainKey::generate(random);
        let mut ring = self.ring.clone();
        ring.insert(epoch, Arc::clone(&key));
        Some(self.with_ring(ring, (epoch, key)))
    }

    /// Returns the domain without `epoch`, or `None` if that epoch is current or unknown.
    pub fn without_epoch(&self, epoch: u32) -> Option<Self> {
        let mut ring = self.ring.clone();
        ring.remove(&epoch).filter(|_| epoch != self.current.0)?;
        Some(self.with_ring(ring, (self.current.0, Arc::clone(&self.current.1))))
    }

    /// Returns the domain's random identifier.
    pub fn id(&self) -> [u8; 16] {
        self.id
    }

    /// The root key.
    pub fn root(&self) -> &Secret<[u8; 32]> {
        &self.root
    }

    /// The domain keys, by epoch.
    #[cfg(debug_assertions)]
    pub(crate) fn danger_keys(&self) -> impl Iterator<Item = &Secret<[u8; 32]>> {
        self.ring.values().map(|key| &key.material)
    }

    /// The epoch whose key wraps new tokens.
    pub fn current_epoch(&self) -> u32 {
        self.current.0
    }

    /// Returns the epochs in the ring, in ascending order.
    pub fn epochs(&self) -> Vec<u32> {
        self.ring.keys().copied().collect()
    }

    /// The current epoch and its key.
    pub fn current(&self) -> (u32, &HmacSha256) {
        (self.current.0, &self.current.1.kdf)
    }

    /// Returns the key of `epoch`, or `None` if that epoch is retired or unknown.
    pub fn key_of(&self, epoch: u32) -> Option<&HmacSha256> {
        self.ring.get(&epoch).map(|key| &key.kdf)
    }

    /// Derives a key from the root key, for the purpose that `label` names.
    pub fn derived(&self, label: &[u8]) -> Secret<[u8; 32]> {
        kdf::derive_key(&self.root_kdf, label, &[&self.id])
    }

    /// Encodes the ring for sealing: the current epoch, a count, then each epoch with its plaintext
    /// key.
    pub fn ring_bytes(&self) -> Secret<Vec<u8>> {
        let entry_length = size_of::<u32>() + 32;
        let mut out = Vec::with_capacity(size_of::<u32>() + 1 + self.ring.len() * entry_length);
        out.extend_from_slice(&self.current.0.to_be_bytes());
        out.push(u8::try_from(self.ring.len()).unwrap_or(u8::MAX));
        for (epoch, key) in &self.ring {
            out.extend_from_slice(&epoch.to_be_bytes());
            out.extend_from_slice(key.material.expose());
        }
        out.into()
    }
}

/// Generates a random 256-bit key.
pub fn random_key(random: &dyn Random) -> Secret<[u8; 32]> {
    let mut key = Secret::zeroed();
    random.fill(key.expose_mut());
    key
}
