use strongroom_base::hex;

use super::{Cipher, Direction, Mode, WrongLength, unwrap, unwrap_padded, wrap, wrap_padded};
use crate::Unauthentic;

fn bytes(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}

fn run(mode: Mode, direction: Direction, key: &[u8], iv: &[u8], data: &[u8]) -> Vec<u8> {
    let mut cipher = Cipher::new(mode, direction, key, iv).unwrap();
    let (first, second) = data.split_at(16);
    let mut out = cipher.update(first).unwrap().expose().clone();
    out.extend(cipher.update(second).unwrap().expose());
    out
}

// SP 800-38A §F.1.1, F.2.1 and F.5.1: the first two blocks, with AES-128.
#[test]
fn known_ciphertexts_of_each_mode() {
    let key = bytes("2b7e151628aed2a6abf7158809cf4f3c");
    let plaintext = bytes("6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e51");
    for (mode, iv, expected) in [
        (
            Mode::Ecb,
            "",
            "3ad77bb40d7a3660a89ecaf32466ef97f5d3d58503b9699de785895a96fdbaaf",
        ),
        (
            Mode::Cbc,
            "000102030405060708090a0b0c0d0e0f",
            "7649abac8119b246cee98e9b12e9197d5086cb9b507219ee95db113a917678b2",
        ),
        (
            Mode::Ctr,
            "f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff",
            "874d6191b620e3261bef6864990db6ce9806f66b7970fdff8617187bb9fffdff",
        ),
    ] {
        let (iv, ciphertext) = (bytes(iv), bytes(expected));
        let encrypted = run(mode, Direction::Encrypt, &key, &iv, &plaintext);
        assert_eq!(encrypted, ciphertext, "{mode:?}");
        let decrypted = run(mode, Direction::Decrypt, &key, &iv, &ciphertext);
        assert_eq!(decrypted, plaintext, "{mode:?}");
    }
}

// The GCM specification of McGrew and Viega, test cases 4 and 6: IVs of 96 and of 480 bits.
#[test]
fn gcm_takes_short_and_long_ivs() {
    let key = bytes("feffe9928665731c6d6a8f9467308308");
    let plaintext = bytes(concat!(
        "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72",
        "1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39"
    ));
    let associated = bytes("feedfacedeadbeeffeedfacedeadbeefabaddad2");
    for (iv, tag) in [
        (
            "cafebabefacedbaddecaf888",
            "5bc94fbc3221a5db94fae95ae7121a47",
        ),
        (
            concat!(
                "9313225df88406e555909c5aff5269aa6a7a9538534f7da1e4c303d2a318a728",
                "c3c0c95156809539fcf0e2429a6b525416aedbf5a0de6a57a637b39b"
            ),
            "619cc5aefffe0bfa462af43c1699d050",
        ),
    ] {
        let iv = bytes(iv);
        let begun = |direction| {
            let mut cipher = Cipher::new(Mode::Gcm, direction, &key, &iv).unwrap();
            cipher.associate(&associated).unwrap();
            cipher
        };
        let mut cipher = begun(Direction::Encrypt);
        let ciphertext = cipher.update(&plaintext).unwrap();
        assert_eq!(hex::encode(&cipher.tag().unwrap()), tag);
        for (tag, outcome) in [
            (bytes(tag), Ok(())),
            (bytes(tag)[..12].to_vec(), Ok(())),
            (vec![0; 16], Err(Unauthentic)),
            (bytes(tag)[..3].to_vec(), Err(Unauthentic)),
        ] {
            let mut cipher = begun(Direction::Decrypt);
            let decrypted = cipher.update(ciphertext.expose()).unwrap();
            assert_eq!(decrypted.expose(), &plaintext);
            assert_eq!(cipher.verify(&tag), outcome);
        }
    }
}

// RFC 3394 §4.6 and RFC 5649 §6.
#[test]
fn known_wrapped_keys() {
    let kek = bytes("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f");
    let key = bytes("00112233445566778899aabbccddeeff000102030405060708090a0b0c0d0e0f");
    let wrapped = wrap(&kek, &key).unwrap();
    let expected =
        "28c9f404c4b810f4cbccb35cfb87f8263f5786e2d80ed326cbc7f0e71a99f43bfb988b9b7a02dd21";
    assert_eq!(hex::encode(&wrapped), expected);
    assert_eq!(unwrap(&kek, &wrapped).unwrap().expose(), &key);

    let kek = bytes("5840df6e29b02af1ab493b705bf16ea1ae8338f4dcc176a8");
    let key = bytes("c37b7e6492584340bed12207808941155068f738");
    let wrapped = wrap_padded(&kek, &key).unwrap();
    let expected = "138bdeaa9b8fa7fc61f97742e72248ee5ae6ae5360d1ae6a5f54f373fa543b6a";
    assert_eq!(hex::encode(&wrapped), expected);
    assert_eq!(unwrap_padded(&kek, &wrapped).unwrap().expose(), &key);
    assert_eq!(unwrap(&kek, &wrapped).err(), Some(Unauthentic));
    assert_eq!(wrap(&kek, &key), Err(WrongLength));
    assert_eq!(wrap_padded(&kek, b""), Err(WrongLength));
}

#[test]
fn lengths_that_a_mode_does_not_take_are_refused() {
    let new = |mode, key: usize, iv: usize| {
        Cipher::new(mode, Direction::Encrypt, &vec![0; key], &vec![0; iv]).err()
    };
    assert_eq!(new(Mode::Cbc, 17, 16), Some(WrongLength));
    assert_eq!(new(Mode::Cbc, 16, 12), Some(WrongLength));
    assert_eq!(new(Mode::Ecb, 16, 16), Some(WrongLength));
    assert_eq!(new(Mode::Gcm, 16, 0), Some(WrongLength));
    let mut cipher = Cipher::new(Mode::Cbc, Direction::Encrypt, &[0; 16], &[0; 16]).unwrap();
    assert_eq!(cipher.update(&[0; 15]).err(), Some(WrongLength));
    assert_eq!(cipher.tag(), Err(WrongLength));
}
