//! The symmetric ciphertext format. Each message gets its own derived AES-256-GCM key, and a
//! commitment that binds the ciphertext to that key. The layout is drawn in
//! `docs/reference/formats.md`.

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf::Kbkdf512;
use strongroom_crypto::{Unauthentic, aead};
use strongroom_key_protocol::ciphertext::{
    COMMITMENT_LENGTH, HEADER_LENGTH, Header, Maker, NONCE_LENGTH, SALT_LENGTH,
};
use strongroom_key_protocol::key::MaterialId;

use super::material::derive_material_id;

const LABEL: &[u8] = b"strongroom message v1";

/// A symmetric backing key, ready to derive message keys.
pub(super) struct MessageKey {
    derivation: Kbkdf512,
    material_id: MaterialId,
}

struct Derived {
    encryption_key: Secret<[u8; 32]>,
    commitment: [u8; COMMITMENT_LENGTH],
}

impl MessageKey {
    /// Prepares `material` for key derivation. `identity` names the KMS key and enters every
    /// derivation, so two KMS keys with equal material derive different message keys.
    pub(super) fn new(material: &[u8], identity: &[u8]) -> Self {
        let material = HmacSha256::new(material);
        let material_id = derive_material_id(&material, identity);
        let length = u32::try_from(identity.len()).unwrap_or(u32::MAX);
        let bound = [&length.to_be_bytes(), identity, material_id.as_slice()];
        Self {
            derivation: Kbkdf512::new(&material, LABEL, &bound),
            material_id,
        }
    }

    fn derive(&self, salt: &[u8; SALT_LENGTH]) -> Derived {
        let mut derived = Derived {
            encryption_key: Secret::zeroed(),
            commitment: [0; COMMITMENT_LENGTH],
        };
        let halves = [derived.encryption_key.expose_mut(), &mut derived.commitment];
        self.derivation.derive(salt, halves);
        derived
    }
}

/// Encrypts `plaintext` with a fresh salt and nonce, bound to the canonical `context`.
pub(super) fn seal(
    key: &MessageKey,
    maker: Maker,
    context: &[u8],
    plaintext: &[u8],
    random: &dyn Random,
) -> Vec<u8> {
    let mut drawn = [0; SALT_LENGTH + NONCE_LENGTH];
    random.fill(&mut drawn);
    let mut salt = [0; SALT_LENGTH];
    let mut nonce = [0; NONCE_LENGTH];
    let (drawn_salt, drawn_nonce) = drawn.split_at(SALT_LENGTH);
    salt.copy_from_slice(drawn_salt);
    nonce.copy_from_slice(drawn_nonce);
    let derived = key.derive(&salt);

    let mut associated = Vec::with_capacity(HEADER_LENGTH + context.len());
    let header = Header {
        maker,
        material_id: &key.material_id,
        salt: &salt,
        commitment: &derived.commitment,
        nonce: &nonce,
    };
    header.write(&mut associated);
    let mut ciphertext = Vec::with_capacity(HEADER_LENGTH + plaintext.len() + 16);
    ciphertext.extend_from_slice(&associated);
    associated.extend_from_slice(context);
    aead::seal(
        derived.encryption_key.expose(),
        &nonce,
        &associated,
        plaintext,
        &mut ciphertext,
    );
    ciphertext
}

/// Decrypts `ciphertext`. Every failure is the same [`Unauthentic`].
pub(super) fn open(
    key: &MessageKey,
    context: &[u8],
    ciphertext: &[u8],
) -> Result<Secret<Vec<u8>>, Unauthentic> {
    let (header, body) = ciphertext
        .split_at_checked(HEADER_LENGTH)
        .ok_or(Unauthentic)?;
    let parts = Header::read(header).ok_or(Unauthentic)?;
    if *parts.material_id != key.material_id {
        return Err(Unauthentic);
    }
    let derived = key.derive(parts.salt);
    // Check the commitment before GCM. GCM alone does not commit to its key: an attacker can craft
    // a ciphertext whose tag is valid under two keys.
    if !Secret::new(derived.commitment).matches(parts.commitment) {
        return Err(Unauthentic);
    }
    let associated = [header, context].concat();
    aead::open(
        derived.encryption_key.expose(),
        parts.nonce,
        &associated,
        body,
    )
}

/// The key that encrypts the message in `ciphertext`.
#[cfg(debug_assertions)]
pub(super) fn danger_message_key(key: &MessageKey, ciphertext: &[u8]) -> Option<Secret<[u8; 32]>> {
    let (header, _) = ciphertext.split_at_checked(HEADER_LENGTH)?;
    Some(key.derive(Header::read(header)?.salt).encryption_key)
}

#[cfg(test)]
mod tests;
