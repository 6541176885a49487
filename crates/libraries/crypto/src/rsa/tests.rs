use super::{Encryption, PrivateKey, PublicKey, Refusal, Signature, public_numbers, show_numbers};
use crate::Unauthentic;
use crate::hash::Hash;
use crate::signature::{self, Input, RsaPadding, Scheme};

const KEY: &[u8] = include_bytes!("../self_test/rsa_2048_test_key.pk8");

fn pair() -> (PrivateKey, PublicKey) {
    let private = PrivateKey::from_pkcs8(KEY).unwrap();
    let spki = private.public_spki();
    let (modulus, exponent) = public_numbers(&spki).unwrap();
    let public = PublicKey::from_numbers(modulus, exponent).unwrap();
    assert_eq!(public.to_spki(), spki);
    (private, public)
}

#[test]
fn every_padding_signs_what_it_verifies() {
    let (private, public) = pair();
    let hashes = [
        Hash::Sha1,
        Hash::Sha224,
        Hash::Sha256,
        Hash::Sha384,
        Hash::Sha512,
    ];
    let hashed = hashes.into_iter().flat_map(|hash| {
        let pss = |mask, salt| Signature::Pss { hash, mask, salt };
        [
            Signature::Pkcs1(Some(hash)),
            pss(hash, 20),
            pss(Hash::Sha1, 0),
        ]
        .map(|padding| (padding, hash.digest(b"message")))
    });
    let others = [
        (Signature::Raw, vec![1; 256]),
        (Signature::Raw, vec![7; 5]),
        (Signature::Pkcs1(None), b"anything".to_vec()),
    ];
    for (padding, input) in hashed.chain(others) {
        let signature = private.sign(padding, &input).unwrap();
        assert_eq!(
            public.verify(padding, &input, &signature),
            Ok(()),
            "{padding:?}"
        );
        let mut other = input.clone();
        other[0] ^= 1;
        let outcome = public.verify(padding, &other, &signature);
        assert_eq!(outcome, Err(Unauthentic), "{padding:?}");
    }
}

#[test]
fn signatures_are_those_of_the_other_module() {
    let (private, _) = pair();
    let digest = Hash::Sha256.digest(b"message");
    let pss = Signature::Pss {
        hash: Hash::Sha256,
        mask: Hash::Sha256,
        salt: 32,
    };
    for (ours, theirs) in [
        (Signature::Pkcs1(Some(Hash::Sha256)), RsaPadding::Pkcs1),
        (pss, RsaPadding::Pss),
    ] {
        let signature = private.sign(ours, &digest).unwrap();
        let scheme = Scheme::Rsa(theirs, signature::Hash::Sha256);
        let message = Input::Message(b"message");
        let verified = signature::verify(scheme, &private.public_spki(), message, &signature);
        assert_eq!(verified, Ok(()));
    }
}

#[test]
fn every_padding_decrypts_what_it_encrypted() {
    let (private, public) = pair();
    let oaep = |hash, mask, label| Encryption::Oaep { hash, mask, label };
    for padding in [
        Encryption::Pkcs1,
        oaep(Hash::Sha1, Hash::Sha1, b""),
        oaep(Hash::Sha256, Hash::Sha1, b"label"),
        oaep(Hash::Sha512, Hash::Sha512, b""),
    ] {
        let ciphertext = public.encrypt(padding, b"secret").unwrap();
        let plaintext = private.decrypt(padding, &ciphertext).unwrap();
        assert_eq!(plaintext.expose(), b"secret", "{padding:?}");
    }
    let ciphertext = public.encrypt(Encryption::Raw, b"\x05").unwrap();
    let number = private.decrypt(Encryption::Raw, &ciphertext).unwrap();
    assert_eq!((number.expose().len(), number.expose()[255]), (256, 5));
    let other = oaep(Hash::Sha256, Hash::Sha256, b"label");
    let ciphertext = public.encrypt(other, b"secret").unwrap();
    let without = oaep(Hash::Sha256, Hash::Sha256, b"");
    assert_eq!(
        private.decrypt(without, &ciphertext).err(),
        Some(Unauthentic)
    );
}

#[test]
fn what_does_not_fit_is_refused() {
    let (private, public) = pair();
    let too_long = private.sign(Signature::Pkcs1(None), &[0; 246]);
    assert_eq!(too_long, Err(Refusal::Length));
    let not_below_the_modulus = private.sign(Signature::Raw, &[0xff; 256]);
    assert_eq!(not_below_the_modulus, Err(Refusal::Value));
    let too_long = public.encrypt(Encryption::Pkcs1, &[0; 246]);
    assert_eq!(too_long, Err(Refusal::Length));
    assert!(PrivateKey::generate(1024).is_err());
    assert!(PublicKey::from_numbers(&[0xff; 128], &[1, 0, 1]).is_err());
    assert!(PublicKey::from_numbers(&[], &[]).is_err());
}

#[test]
fn a_key_can_be_taken_apart_and_put_together() {
    let again = show_numbers(KEY, PrivateKey::from_numbers)
        .unwrap()
        .unwrap();
    let (private, _) = pair();
    assert!(again.to_pkcs8().matches(private.to_pkcs8().expose()));
}
