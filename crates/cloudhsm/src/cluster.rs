//! What makes a cluster one: its root key, sealed under the domain, and all that follows from it. Whoever has the root key is
//! the cluster, so it never leaves but in its seal.

use strongroom_base::{Random, Secret, hex};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::signature::{Curve, EcKeyPair};
use strongroom_crypto::{Unauthentic, ec, kdf};
use strongroom_hsm::keys::domain::Domain;
use strongroom_hsm_api::wire::{Field, Malformed, Reader};

use crate::sealing::SealingKey;

const MAGIC: &[u8; 6] = b"SRCLUS";
const FORMAT: u16 = 1;
/// Tries for the private number of the identity: of P-256 the first is wrong once in four billion clusters.
const IDENTITY_TRIES: u8 = 8;

/// The keys of a cluster.
pub(crate) struct Cluster {
    /// Tells it from others, and is the same after a restore.
    lineage: [u8; 16],
    /// Seals records.
    pub(crate) records: SealingKey,
    /// Seals key material inside of records.
    pub(crate) tokens: SealingKey,
    /// Seals what another cluster with the same root key takes in.
    pub(crate) replicas: SealingKey,
    /// Seals tickets.
    pub(crate) tickets: SealingKey,
    /// Makes the root of all records, and authenticates heads.
    pub(crate) heads: HmacSha256,
    /// What applications know it by.
    pub(crate) identity: EcKeyPair,
}

impl Cluster {
    /// A new cluster, and the bytes of its seal.
    pub(crate) fn generate(domain: &Domain, random: &dyn Random) -> Option<(Self, Vec<u8>)> {
        let mut lineage = [0; 16];
        random.fill(&mut lineage);
        let mut root = Secret::zeroed();
        random.fill(root.expose_mut());
        let mut seal = beginning(&lineage);
        let sealed = key_encryption_key(domain, &lineage).seal(random, &seal, root.expose());
        sealed.write(&mut seal);
        Some((Self::of(lineage, &root)?, seal))
    }

    /// The cluster of a seal.
    ///
    /// # Errors
    /// [`Unauthentic`] when it is none of this domain.
    pub(crate) fn open(domain: &Domain, seal: &[u8]) -> Result<Self, Unauthentic> {
        let (lineage, sealed) = read(seal).map_err(|Malformed| Unauthentic)?;
        let root = key_encryption_key(domain, &lineage).open(&beginning(&lineage), sealed)?;
        let root = Secret::from_slice(root.expose()).ok_or(Unauthentic)?;
        Self::of(lineage, &root).ok_or(Unauthentic)
    }

    /// Derives the keys of a cluster from its root key.
    pub(crate) fn of(lineage: [u8; 16], root: &Secret<[u8; 32]>) -> Option<Self> {
        let root = HmacSha256::new(root.expose());
        let derived = |label: &[u8]| {
            let mut key = Secret::<[u8; 32]>::zeroed();
            kdf::kbkdf(&root, label, &[&lineage], key.expose_mut());
            key
        };
        Some(Self {
            lineage,
            records: SealingKey::new(&derived(b"strongroom hsm records v1")),
            tokens: SealingKey::new(&derived(b"strongroom hsm keys v1")),
            replicas: SealingKey::new(&derived(b"strongroom hsm replicas v1")),
            tickets: SealingKey::new(&derived(b"strongroom hsm tickets v1")),
            heads: HmacSha256::new(derived(b"strongroom hsm heads v1").expose()),
            identity: identity(&root, &lineage)?,
        })
    }

    /// What tells it from other clusters, for people: 16 digits.
    pub(crate) fn serial(&self) -> String {
        let hash = sha256(&[b"strongroom hsm serial v1", &self.lineage]);
        hex::encode(&hash).chars().take(16).collect()
    }
}

/// The same for every HSM of the cluster, without a record of its own.
fn identity(root: &HmacSha256, lineage: &[u8; 16]) -> Option<EcKeyPair> {
    (0..IDENTITY_TRIES).find_map(|tried| {
        let mut number = Secret::<[u8; 32]>::zeroed();
        let label = b"strongroom hsm identity v1";
        kdf::kbkdf(root, label, &[lineage, &[tried]], number.expose_mut());
        ec::from_number(Curve::P256, number.expose()).ok()
    })
}

fn key_encryption_key(domain: &Domain, lineage: &[u8; 16]) -> SealingKey {
    let clusters = HmacSha256::new(domain.derived(b"strongroom hsm clusters v1").expose());
    let mut key = Secret::<[u8; 32]>::zeroed();
    kdf::kbkdf(
        &clusters,
        b"strongroom hsm cluster v1",
        &[lineage],
        key.expose_mut(),
    );
    SealingKey::new(&key)
}

fn beginning(lineage: &[u8; 16]) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    FORMAT.write(&mut out);
    lineage.write(&mut out);
    out
}

fn read(seal: &[u8]) -> Result<([u8; 16], &[u8]), Malformed> {
    let mut reader = Reader::new(seal);
    if reader.take(MAGIC.len())? != MAGIC || reader.field::<u16>()? != FORMAT {
        return Err(Malformed);
    }
    let found = (reader.field()?, reader.field()?);
    reader.end()?;
    Ok(found)
}
