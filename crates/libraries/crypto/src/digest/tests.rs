use super::{Sha256, Sha384, Sha512, sha256};
use crate::test_vectors::array;

/// `message` has the digest `expected`, in one piece and in every split into two.
fn check(message: &[u8], expected: &str) {
    assert_eq!(sha256(&[message]), array(expected));
    for middle in 0..=message.len() {
        let (head, tail) = message.split_at(middle);
        let mut digest = Sha256::new();
        digest.update(head);
        digest.update(tail);
        assert_eq!(digest.finish(), array(expected));
        assert_eq!(sha256(&[head, tail]), array(expected));
    }
}

#[test]
fn fips_180_examples() {
    check(
        b"",
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
    );
    check(
        b"abc",
        "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
    );
    check(
        b"abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
        "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1",
    );
}

// FIPS 180-4 examples of NIST's cryptographic toolkit, "SHA384.pdf", the first message.
#[test]
fn sha_384_of_pieces() {
    let mut digest = Sha384::new();
    digest.update(b"a");
    digest.update(b"bc");
    let expected = array(
        "cb00753f45a35e8bb5a03d699ac65007272c32ab0eded163
         1a8b605a43ff5bed8086072ba1e7cc2358baeca134c825a7",
    );
    assert_eq!(digest.finish(), expected);
}

// The same message in "SHA512.pdf".
#[test]
fn sha_512_of_pieces() {
    let mut digest = Sha512::new();
    digest.update(b"a");
    digest.update(b"bc");
    let expected = array(
        "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a
         2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f",
    );
    assert_eq!(digest.finish(), expected);
}
