//! Exported key tokens, the form in which the service stores keys. A token is key material that is
//! encrypted under a domain key, with the key's attributes as associated data.

use strongroom_base::{Random, Secret};
use strongroom_crypto::{aead, kdf};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::key::{Attributes, SALT_LENGTH, TokenHeader};

use crate::keys::domain::Domain;

const LABEL: &[u8] = b"strongroom ekt v1";

/// Each salt derives its own wrapping key, which encrypts only once, so the nonce can be constant.
const NONCE: [u8; 12] = [0; 12];

/// Wraps `material` under the current domain key, with a fresh salt.
pub(super) fn wrap(
    domain: &Domain,
    attributes: &Attributes<'_>,
    material: &[u8],
    random: &dyn Random,
) -> Vec<u8> {
    let mut salt = [0; SALT_LENGTH];
    random.fill(&mut salt);
    let (epoch, domain_key) = domain.current();
    let header = TokenHeader::write(epoch, &salt, attributes);
    let mut token = header.clone();
    aead::seal(
        wrapping_key(domain_key, &salt).expose(),
        &NONCE,
        &header,
        material,
        &mut token,
    );
    token
}

/// Decrypts `token`. Returns its header, which is now authenticated, and the key material.
pub(super) fn unwrap<'a>(
    domain: &Domain,
    token: &'a [u8],
) -> Result<(TokenHeader<'a>, Secret<Vec<u8>>), Code> {
    let header = TokenHeader::read(token).map_err(|_| Code::TokenRefused)?;
    let domain_key = domain.key_of(header.epoch).ok_or(Code::TokenRefused)?;
    let (bound, wrapped) = token
        .split_at_checked(header.length)
        .ok_or(Code::TokenRefused)?;
    let key = wrapping_key(domain_key, &header.salt);
    let material =
        aead::open(key.expose(), &NONCE, bound, wrapped).map_err(|_| Code::TokenRefused)?;
    Ok((header, material))
}

/// The key that wraps the material of `token`.
#[cfg(debug_assertions)]
pub(super) fn danger_wrapping_key(domain: &Domain, token: &[u8]) -> Option<Secret<[u8; 32]>> {
    let header = TokenHeader::read(token).ok()?;
    Some(wrapping_key(domain.key_of(header.epoch)?, &header.salt))
}

fn wrapping_key(
    domain_key: &strongroom_crypto::hmac::HmacSha256,
    salt: &[u8; SALT_LENGTH],
) -> Secret<[u8; 32]> {
    kdf::derive_key(domain_key, LABEL, &[salt])
}
