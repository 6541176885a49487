//! Tests of commands with a recipient's public key: the reply contains no plaintext, and the recipient's private key
//! opens it.

use strongroom_crypto::rsa_encryption::{OaepHash, RsaDecryptingKey};
use strongroom_crypto::signature::{Curve, EcKeyPair, RsaKeySize};

use super::every_key::{generate, public};
use super::*;

/// Decrypts the content key of an EnvelopedData (RFC 5652 §6.1), and checks that the content has
/// the length of `plaintext_bytes` with padding (§6.3).
fn check_envelope(envelope: &[u8], holder: &RsaDecryptingKey, plaintext_bytes: usize) {
    let padded = plaintext_bytes / 16 * 16 + 16;
    // The content is followed only by the end-of-contents markers of the five elements that enclose it.
    let envelope = envelope.strip_suffix(&[0; 10]).unwrap();
    // The content is an OCTET STRING in a [0] of indefinite length. It is shorter than 128 bytes in
    // these tests, so its length takes one byte.
    let header = [0xa0, 0x80, 4, u8::try_from(padded).unwrap()];
    assert_eq!(
        envelope[..envelope.len() - padded].last_chunk(),
        Some(&header)
    );
    let length = holder.size().bytes();
    let key = (0..envelope.len() - length)
        .filter(|at| envelope[*at..].starts_with(&[4, 0x82, 1, 0]))
        .find_map(|at| {
            let encrypted = &envelope[at + 4..at + 4 + length];
            holder.decrypt(OaepHash::Sha256, encrypted).ok()
        });
    assert_eq!(key.unwrap().expose().len(), 32);
}

#[test]
fn every_command_with_a_recipient_encrypts_its_plaintext_for_that_recipient() {
    let (engine, _) = open_engine();
    let holder = RsaDecryptingKey::generate(RsaKeySize::Rsa2048);
    let spki = holder.public_spki();
    let recipient = spki.as_slice();
    let token = new_key(&engine).token;
    let token = token.as_slice();

    let random = GenerateRandom {
        length: 40,
        recipient,
    };
    let made = call(&engine, &random).unwrap().plaintext;
    check_envelope(made.expose(), &holder, 40);

    let data_key = GenerateDataKey {
        token,
        context: b"c",
        length: 32,
        recipient,
    };
    let made = call(&engine, &data_key).unwrap();
    check_envelope(made.plaintext.expose(), &holder, 32);
    assert_eq!(
        decrypt(&engine, token, b"c", &made.ciphertext)
            .unwrap()
            .len(),
        32
    );

    let opened = Decrypt {
        token,
        scheme: EncryptionScheme::Symmetric,
        context: b"c",
        ciphertext: &made.ciphertext,
        recipient,
    };
    let opened = call(&engine, &opened).unwrap().plaintext;
    check_envelope(opened.expose(), &holder, 32);

    let pair = GenerateDataKeyPair {
        token,
        context: b"",
        spec: Spec::Ed25519,
        recipient,
    };
    let made = call(&engine, &pair).unwrap();
    let private = decrypt(&engine, token, b"", &made.ciphertext).unwrap();
    check_envelope(made.plaintext.expose(), &holder, private.len());

    let one = generate(&engine, Spec::EccP384, Usage::KeyAgreement);
    let derive = DeriveSharedSecret {
        token: &one,
        public: &public(&engine, &one),
        recipient,
    };
    let made = call(&engine, &derive).unwrap().plaintext;
    check_envelope(made.expose(), &holder, 48);
}

#[test]
fn a_recipient_that_is_no_rsa_key_is_refused() {
    let (engine, _) = open_engine();
    let ec = EcKeyPair::generate(Curve::P256).public_spki();
    let mut cut = RsaDecryptingKey::generate(RsaKeySize::Rsa2048).public_spki();
    cut.pop();
    for (recipient, expected) in [
        (&ec[..], Code::PublicKeyRefused),
        (b"no key", Code::PublicKeyRefused),
        (&cut, Code::PublicKeyRefused),
        (&[0x30; 1025], Code::Malformed),
    ] {
        let random = GenerateRandom {
            length: 8,
            recipient,
        };
        assert_eq!(call(&engine, &random).err(), Some(expected));
    }
}
