//! The root key of a cluster, sealed under the domain, and the keys derived from it. Possession of
//! the root key gives full control of the cluster, so it leaves the HSM only in its seal.

use strongroom_base::{Random, Secret, hex};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::signature::{Curve, EcKeyPair};
use strongroom_crypto::{Unauthentic, ec, kdf};
use strongroom_key_process::keys::domain::Domain;
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use crate::sealing::SealingKey;

const MAGIC: &[u8; 6] = b"SRCLUS";
/// The number of candidates for the identity's private scalar. For P-256, about one candidate in
/// four billion is out of range.
const SCALAR_ATTEMPTS_MAX: u8 = 8;

/// The keys of a cluster.
pub(crate) struct ClusterKeys {
    /// Identifies the cluster. A restore preserves it.
    lineage: [u8; 16],
    /// The seal authenticates it, so backups and clones keep it.
    pub(crate) mode: Mode,
    /// Seals records.
    pub(crate) records: SealingKey,
    /// Seals the key material inside records.
    pub(crate) material: SealingKey,
    /// Seals replicas for other clusters with the same root key.
    pub(crate) replicas: SealingKey,
    /// Seals tickets.
    pub(crate) tickets: SealingKey,
    /// Computes the root of all records, and authenticates heads.
    pub(crate) heads: HmacSha256,
    /// Binds requests for approval to the arguments of their commands.
    pub(crate) requests: HmacSha256,
    /// The TLS key with which HSMs authenticate to applications.
    pub(crate) identity: EcKeyPair,
}

impl ClusterKeys {
    /// Generates a root key. Returns the cluster's keys and its seal.
    pub(crate) fn generate(
        domain: &Domain,
        random: &dyn Random,
        mode: Mode,
    ) -> Option<(Self, Vec<u8>)> {
        let mut lineage = [0; 16];
        random.fill(&mut lineage);
        let mut root = Secret::zeroed();
        random.fill(root.expose_mut());
        let mut seal = header(mode, &lineage);
        let sealed = key_encryption_key(domain, &lineage).seal(random, &seal, root.expose());
        sealed.write(&mut seal);
        Some((Self::derive(mode, lineage, &root)?, seal))
    }

    /// Opens a seal.
    ///
    /// # Errors
    /// [`Unauthentic`] if the seal is malformed or belongs to another domain.
    pub(crate) fn open(domain: &Domain, seal: &[u8]) -> Result<Self, Unauthentic> {
        let (mode, lineage, sealed) = read(seal).map_err(|Malformed| Unauthentic)?;
        let root = key_encryption_key(domain, &lineage).open(&header(mode, &lineage), sealed)?;
        let root = Secret::from_slice(root.expose()).ok_or(Unauthentic)?;
        Self::derive(mode, lineage, &root).ok_or(Unauthentic)
    }

    /// Derives the keys of a cluster from its root key.
    pub(crate) fn derive(mode: Mode, lineage: [u8; 16], root: &Secret<[u8; 32]>) -> Option<Self> {
        let root = HmacSha256::new(root.expose());
        let derive_key = |label: &[u8]| kdf::derive_key(&root, label, &[&lineage]);
        Some(Self {
            lineage,
            mode,
            records: SealingKey::new(&derive_key(b"strongroom hsm records v1")),
            material: SealingKey::new(&derive_key(b"strongroom hsm keys v1")),
            replicas: SealingKey::new(&derive_key(b"strongroom hsm replicas v1")),
            tickets: SealingKey::new(&derive_key(b"strongroom hsm tickets v1")),
            heads: HmacSha256::new(derive_key(b"strongroom hsm heads v1").expose()),
            requests: HmacSha256::new(derive_key(b"strongroom hsm requests v1").expose()),
            identity: identity(&root, &lineage)?,
        })
    }

    /// Returns the cluster's serial number: 16 hexadecimal digits.
    pub(crate) fn serial(&self) -> String {
        let hash = sha256(&[b"strongroom hsm serial v1", &self.lineage]);
        hex::encode(&hash).chars().take(16).collect()
    }
}

/// Derives the TLS key, so that all HSMs of the cluster have the same one without storing it.
fn identity(root: &HmacSha256, lineage: &[u8; 16]) -> Option<EcKeyPair> {
    (0..SCALAR_ATTEMPTS_MAX).find_map(|attempt| {
        let label = b"strongroom hsm identity v1";
        let scalar = kdf::derive_key(root, label, &[lineage, &[attempt]]);
        ec::from_number(Curve::P256, scalar.expose()).ok()
    })
}

fn key_encryption_key(domain: &Domain, lineage: &[u8; 16]) -> SealingKey {
    let clusters = HmacSha256::new(domain.derived(b"strongroom hsm clusters v1").expose());
    let key = kdf::derive_key(&clusters, b"strongroom hsm cluster v1", &[lineage]);
    SealingKey::new(&key)
}

/// The format states the mode, so a program that would not enforce it cannot open the seal.
fn format_of(mode: Mode) -> u16 {
    match mode {
        Mode::Unrestricted => 1,
        Mode::Fips => 2,
    }
}

fn header(mode: Mode, lineage: &[u8; 16]) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    format_of(mode).write(&mut out);
    lineage.write(&mut out);
    out
}

fn read(seal: &[u8]) -> Result<(Mode, [u8; 16], &[u8]), Malformed> {
    let mut reader = Reader::new(seal);
    if reader.take(MAGIC.len())? != MAGIC {
        return Err(Malformed);
    }
    let format: u16 = reader.field()?;
    let mode = Mode::ALL.iter().find(|mode| format_of(**mode) == format);
    let found = (*mode.ok_or(Malformed)?, reader.field()?, reader.field()?);
    reader.end()?;
    Ok(found)
}
