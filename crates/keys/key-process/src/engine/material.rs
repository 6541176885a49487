//! Generates, imports and identifies key material. Each key has one canonical encoding, so equal
//! keys have equal identifiers regardless of their origin.

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::{HmacHash, HmacSha256};
use strongroom_crypto::ml_kem::{self, MlKemKeyPair};
use strongroom_crypto::signature::{
    EcKeyPair, Ed25519KeyPair, ML_DSA_SEED_BYTES, MlDsaKeyPair, RsaKeyPair,
};
use strongroom_crypto::sm2::Sm2KeyPair;
use strongroom_crypto::{der, digest, kdf, transit};
use strongroom_key_protocol::command::SECRET_TEXT_LENGTH;
use strongroom_key_protocol::key::{MaterialId, Spec};

use super::kind::Kind;
use crate::keys::rsa_pool::RsaPairs;

/// The length of symmetric material, in bytes.
const SYMMETRIC_BYTES: usize = 32;
/// The longest signing secret that can be imported, in bytes.
const SECRET_BYTES_MAX: usize = 128;

const MATERIAL_ID_LABEL: &[u8] = b"strongroom material id v1";
const HMAC_MATERIAL_LABEL: &[u8] = b"strongroom hmac material v1";

/// The alphabet of secret access keys: 64 characters, so six random bits choose one without bias.
const SECRET_ALPHABET: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Generates material: raw bytes, a seed, or PKCS#8. Returns `None` for secrets that are revealed
/// on creation, which have their own commands.
pub(super) fn generate(
    spec: Spec,
    random: &dyn Random,
    rsa: &RsaPairs<'_>,
) -> Option<Secret<Vec<u8>>> {
    match Kind::of(spec) {
        Kind::Symmetric => Some(random_bytes(random, SYMMETRIC_BYTES)),
        Kind::Hmac(hash) => Some(random_bytes(random, hash.tag_bytes())),
        // FIPS 204 §6.1 and FIPS 203 §7.1: every seed yields a valid key pair.
        Kind::MlDsa(_) => Some(random_bytes(random, ML_DSA_SEED_BYTES)),
        Kind::MlKem(_) => Some(random_bytes(random, ml_kem::SEED_BYTES)),
        Kind::Rsa(size) => Some(rsa.pair(size).to_pkcs8()),
        Kind::Ec(curve) => Some(EcKeyPair::generate(curve).to_pkcs8()),
        Kind::Sm2 => Some(Sm2KeyPair::generate().to_pkcs8()),
        Kind::Ed25519 => Some(Ed25519KeyPair::generate().to_pkcs8()),
        Kind::SigningSecret | Kind::CodeSeed => None,
    }
}

/// A key pair for a caller to keep.
pub(super) struct DataKeyPair {
    /// The private half, as PKCS#8.
    pub(super) private: Secret<Vec<u8>>,
    /// The public half, as DER SubjectPublicKeyInfo.
    pub(super) public: Vec<u8>,
}

/// Generates a key pair. Returns `None` if `spec` is not asymmetric.
pub(super) fn generate_data_key_pair(spec: Spec, rsa: &RsaPairs<'_>) -> Option<DataKeyPair> {
    macro_rules! halves {
        ($pair:expr) => {{
            let pair = $pair;
            Some(DataKeyPair {
                private: pair.to_pkcs8(),
                public: pair.public_spki(),
            })
        }};
    }
    match Kind::of(spec) {
        Kind::Rsa(size) => halves!(rsa.pair(size)),
        Kind::Ec(curve) => halves!(EcKeyPair::generate(curve)),
        Kind::Sm2 => halves!(Sm2KeyPair::generate()),
        Kind::Ed25519 => halves!(Ed25519KeyPair::generate()),
        Kind::MlKem(size) => halves!(MlKemKeyPair::generate(size)),
        Kind::MlDsa(level) => halves!(MlDsaKeyPair::generate(level)),
        Kind::Symmetric | Kind::SigningSecret | Kind::CodeSeed | Kind::Hmac(_) => None,
    }
}

/// Converts imported material to the canonical encoding. Returns `None` if it does not match
/// `spec`. PKCS#8 may be BER, and an ML-DSA key is imported as its seed.
pub(super) fn import(spec: Spec, bytes: &Secret<Vec<u8>>) -> Option<Secret<Vec<u8>>> {
    match Kind::of(spec) {
        Kind::Symmetric if transit::Material::parse(bytes.expose()).is_some() => {
            Some(bytes.expose().clone().into())
        }
        Kind::Symmetric => raw(bytes, SYMMETRIC_BYTES, SYMMETRIC_BYTES),
        Kind::Hmac(hash) => raw(bytes, hash.tag_bytes(), block_bytes(hash)),
        Kind::MlDsa(_) => raw(bytes, ML_DSA_SEED_BYTES, ML_DSA_SEED_BYTES),
        Kind::SigningSecret => raw(bytes, 1, SECRET_BYTES_MAX),
        kind => import_pkcs8(kind, &der::to_der(bytes.expose()).ok()?),
    }
}

/// The private key of a PrivateKeyInfo in DER.
fn import_pkcs8(kind: Kind, der: &Secret<Vec<u8>>) -> Option<Secret<Vec<u8>>> {
    let der = der.expose();
    match kind {
        Kind::Rsa(size) => {
            let pair = RsaKeyPair::from_foreign_pkcs8(der).ok()?;
            (pair.size() == size).then(|| pair.to_pkcs8())
        }
        Kind::Ec(curve) => {
            let pair = EcKeyPair::from_pkcs8(der).ok()?;
            (pair.curve() == curve).then(|| pair.to_pkcs8())
        }
        Kind::MlKem(size) => {
            let pair = MlKemKeyPair::from_pkcs8(der).ok()?;
            (pair.size() == size).then(|| pair.to_seed().expose().to_vec().into())
        }
        Kind::Sm2 => Sm2KeyPair::from_pkcs8(der).ok().map(|pair| pair.to_pkcs8()),
        Kind::Ed25519 => Ed25519KeyPair::from_pkcs8(der)
            .ok()
            .map(|pair| pair.to_pkcs8()),
        Kind::Symmetric | Kind::Hmac(_) | Kind::SigningSecret | Kind::CodeSeed | Kind::MlDsa(_) => {
            None
        }
    }
}

fn raw(bytes: &Secret<Vec<u8>>, least: usize, most: usize) -> Option<Secret<Vec<u8>>> {
    let bytes = bytes.expose();
    (least..=most)
        .contains(&bytes.len())
        .then(|| bytes.clone().into())
}

/// Returns the block size of the hash (FIPS 180-4 §1, figure 1). It is the longest HMAC key that
/// can be imported: HMAC hashes a longer key first (RFC 2104 §2), so such a key and its hash would
/// be equivalent.
fn block_bytes(hash: HmacHash) -> usize {
    match hash {
        HmacHash::Sha224 | HmacHash::Sha256 => 64,
        HmacHash::Sha384 | HmacHash::Sha512 => 128,
    }
}

/// A random text of [`SECRET_TEXT_LENGTH`] characters.
pub(super) fn generate_secret_text(random: &dyn Random) -> Secret<Vec<u8>> {
    let mut text = random_bytes(random, SECRET_TEXT_LENGTH);
    for byte in text.expose_mut() {
        *byte = SECRET_ALPHABET
            .get(usize::from(*byte & 63))
            .copied()
            .unwrap_or(b'A');
    }
    text
}

/// `length` random bytes.
pub(super) fn random_bytes(random: &dyn Random, length: usize) -> Secret<Vec<u8>> {
    let mut bytes = Secret::from(vec![0; length]);
    random.fill(bytes.expose_mut());
    bytes
}

/// Returns the identifier of `material` in the key that `identity` names. Equal material has
/// another identifier in a key with another identity.
pub(super) fn material_id(spec: Spec, material: &[u8], identity: &[u8]) -> MaterialId {
    match Kind::of(spec) {
        // For an HMAC key, the identifier is derived from a hash of the material. If it were
        // derived from the material itself, a caller could compute it with GenerateMac. The hash
        // has a label, because HMAC replaces a long key with its plain hash, which is therefore
        // equivalent to the key.
        Kind::Hmac(_) => {
            let hashed = Secret::new(digest::sha256(&[HMAC_MATERIAL_LABEL, material]));
            derive_material_id(&HmacSha256::new(hashed.expose()), identity)
        }
        Kind::Symmetric
        | Kind::SigningSecret
        | Kind::CodeSeed
        | Kind::Rsa(_)
        | Kind::Ec(_)
        | Kind::Sm2
        | Kind::Ed25519
        | Kind::MlDsa(_)
        | Kind::MlKem(_) => derive_material_id(&HmacSha256::new(material), identity),
    }
}

/// Returns the identifier of the material with which `key` was initialized. Never pass the material
/// of a KMS HMAC key directly: [`material_id`] must hash it first.
pub(super) fn derive_material_id(key: &HmacSha256, identity: &[u8]) -> MaterialId {
    let mut id = [0; 32];
    kdf::kbkdf(key, MATERIAL_ID_LABEL, &[identity], &mut id);
    id
}
