use strongroom_base::hex;

use crate::hash::Hash;
use crate::kdf::{expand, extract, x963};
use crate::mac::Unsuitable;

// RFC 5869 appendix A.1.
#[test]
fn hkdf_makes_the_known_keys() {
    let salt = hex::decode("000102030405060708090a0b0c").unwrap();
    let key = extract(Hash::Sha256, &salt, &[0x0b; 22]).unwrap();
    assert_eq!(
        hex::encode(key.expose()),
        "077709362c2e32df0ddc3f0dc47bba6390b6c73bb50f9c3122ec844ad7c2b3e5"
    );
    let info = hex::decode("f0f1f2f3f4f5f6f7f8f9").unwrap();
    let out = expand(Hash::Sha256, key.expose(), &info, 42).unwrap();
    assert_eq!(
        hex::encode(out.expose()),
        "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865"
    );
    let too_long = expand(Hash::Sha256, key.expose(), b"", 255 * 32 + 1);
    assert_eq!(too_long.err(), Some(Unsuitable));
}

/// The first two blocks, as SEC 1 §3.6.1 puts them together.
#[test]
fn x963_hashes_the_secret_with_a_counter() {
    let first = Hash::Sha1.digest(b"secret\x00\x00\x00\x01shared");
    let second = Hash::Sha1.digest(b"secret\x00\x00\x00\x02shared");
    let expected = [first, second].concat();
    let out = x963(Hash::Sha1, b"secret", b"shared", 30);
    assert_eq!(out.expose(), &expected[..30]);
}
