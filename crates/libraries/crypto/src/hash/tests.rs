use strongroom_base::hex;

use super::{Hash, Hasher};

// FIPS 180-4 and FIPS 202, examples of "abc", as `openssl dgst` prints them.
#[test]
fn known_digests() {
    for (hash, expected) in [
        (Hash::Sha1, "a9993e364706816aba3e25717850c26c9cd0d89d"),
        (
            Hash::Sha224,
            "23097d223405d8228642a477bda255b32aadbce4bda0b3f7e36c9da7",
        ),
        (
            Hash::Sha256,
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
        ),
        (
            Hash::Sha3_256,
            "3a985da74fe225b2045c172d6bd390bd855f086e3e9d525b46bfe24511431532",
        ),
    ] {
        assert_eq!(hex::encode(&hash.digest(b"abc")), expected, "{hash:?}");
        let mut hasher = Hasher::new(hash);
        hasher.update(b"a");
        hasher.update(b"bc");
        assert_eq!(hex::encode(&hasher.finish()), expected, "{hash:?}");
        assert_eq!(hash.bytes() * 2, expected.len());
    }
}
