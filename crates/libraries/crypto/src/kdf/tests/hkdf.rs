use crate::kdf::hkdf_sha512;
use crate::test_vectors::bytes;

// AWS Encryption SDK, "Message Format V2 Test Vectors", test 1: the content encryption key and the commitment.
#[test]
fn keys_of_a_published_message() {
    let secret = bytes("fa9ebec213d5c3d90ead82d914c4412769fa5658ba4ffed39230e8b92fb6e6cd");
    let salt = bytes("4dfbd1314d9d55925b817232c5e36d6e3e5e230f018930e2c2c1f243f67dc179");
    for (info, expected) in [
        (
            [b"\x04\x78".as_slice(), b"DERIVEKEY"],
            "57aef7d35c8c26d9348f139cdd025e05a73ab8ac4edd7ca55ad90a4d899453e3",
        ),
        (
            [b"COMMIT".as_slice(), b"KEY"],
            "17cf08f733db51049f3a5ccb5effae218dbe9bf13a8f63ccb1b81e1d51ff2f4c",
        ),
    ] {
        assert!(hkdf_sha512(&salt, &secret, &info).matches(&bytes(expected)));
    }
}
