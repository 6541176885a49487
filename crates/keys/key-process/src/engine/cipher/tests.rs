//! Tests with ciphertexts that only a holder of the message key could forge.

use strongroom_base::{Random, hex};
use strongroom_crypto::{Unauthentic, aead};

use strongroom_key_protocol::ciphertext::{
    COMMITMENT_LENGTH, HEADER_LENGTH, Header, Maker, NONCE_LENGTH,
};
use strongroom_key_protocol::key::Spec;

use super::{MessageKey, open, seal};
use crate::engine::material::material_id;

const CONTEXT: &[u8] = b"context";

struct Sevens;

impl Random for Sevens {
    fn fill(&self, out: &mut [u8]) {
        out.fill(7);
    }
}

fn message_key() -> MessageKey {
    MessageKey::new(&[1; 32], b"key")
}

/// Returns a ciphertext that has `header`, and a GCM tag that is valid for that header.
fn with_header(key: &MessageKey, header: &[u8]) -> Vec<u8> {
    let parts = Header::read(header).unwrap();
    let mut forged = header.to_vec();
    aead::seal(
        key.derive(parts.salt).encryption_key.expose(),
        parts.nonce,
        &[header, CONTEXT].concat(),
        b"plaintext",
        &mut forged,
    );
    forged
}

/// Stored ciphertexts name their key by its material id, so the ids must never change. The expected
/// values were computed with Python's `hmac`.
#[test]
fn material_ids_are_fixed_and_ciphertexts_use_them() {
    const PLAIN: &str = "e53e4441b8fe53ed35e44867f5a3501b76f80d5d836a595c692c8e11dbd5023c";
    // The id of 90 bytes of material. Like the material of a transit key, that exceeds a block of
    // SHA-256.
    const LONG: &str = "271ecb62255f04e780f32db1672cd41db5408c8b8c070fb99e55635556da8906";
    const HMAC: &str = "f73dda35973fbd291490c097d393d45653d3183980dd3bd89286df5539c93572";
    for (material, expected) in [(&[1; 32][..], PLAIN), (&[1; 90], LONG)] {
        let id = material_id(Spec::Symmetric, material, b"key");
        assert_eq!(hex::encode(&id), expected);
        assert_eq!(MessageKey::new(material, b"key").material_id, id);
    }
    let id = material_id(Spec::Hmac256, &[1; 32], b"key");
    assert_eq!(hex::encode(&id), HMAC);
}

/// A GCM tag can be valid under more than one key, so only the commitment identifies the intended
/// key.
#[test]
fn a_commitment_to_another_key_is_refused_though_the_tag_fits() {
    let key = message_key();
    let sealed = seal(&key, Maker::Encrypt, CONTEXT, b"plaintext", &Sevens);
    let header = &sealed[..HEADER_LENGTH];
    assert_eq!(with_header(&key, header), sealed);
    assert_eq!(open(&key, CONTEXT, &sealed).unwrap().expose(), b"plaintext");
    let commitment = HEADER_LENGTH - NONCE_LENGTH - COMMITMENT_LENGTH;
    for byte in 0..COMMITMENT_LENGTH {
        let mut header = header.to_vec();
        header[commitment + byte] ^= 1;
        let forged = with_header(&key, &header);
        assert_eq!(open(&key, CONTEXT, &forged).err(), Some(Unauthentic));
    }
}
