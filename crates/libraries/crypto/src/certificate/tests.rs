//! Certificates that real CAs issue and strict parsers reject.

use strongroom_base::UnixMillis;

use super::Certificate;
use crate::der::{self, element, sequence};
use crate::signature::{Curve, EcKeyPair, Hash, Input};

/// 2027-01-01T00:00:00Z.
const NOW: UnixMillis = UnixMillis(1_798_761_600_000);
/// An OID below 2.25, whose last arc is a UUID.
const UUID: &[u8] =
    b"\x69\x83\xf0\x9d\xa7\xeb\xcf\xde\xe0\xc7\xa1\xa7\xb2\xc0\x94\x8c\xc8\xf9\xd7\x76";
const CLIENT_AUTH: &[u8] = b"\x2b\x06\x01\x05\x05\x07\x03\x02";
const CRITICAL: &[u8] = b"\x01\x01\xff";

fn oid(bytes: &[u8]) -> Vec<u8> {
    element(der::OBJECT_IDENTIFIER, &[bytes])
}

fn name(tag: u8, value: &[u8]) -> Vec<u8> {
    let common_name = sequence(&[&oid(b"\x55\x04\x03"), &element(tag, &[value])]);
    sequence(&[&element(der::SET, &[&common_name])])
}

fn validity(times: [&str; 2]) -> Vec<u8> {
    let tag = |time: &str| if time.len() == 13 { 23 } else { 24 };
    let [from, to] = times.map(|time| element(tag(time), &[time.as_bytes()]));
    sequence(&[&from, &to])
}

fn extension(id: &[u8], critical: &[u8], value: &[u8]) -> Vec<u8> {
    let extension = sequence(&[&oid(id), critical, &element(der::OCTET_STRING, &[value])]);
    element(der::context_constructed(3), &[&sequence(&[&extension])])
}

/// Whether a self-signed certificate with `value` as its `field` authenticates a client now.
fn is_accepted(field: &str, value: &[u8]) -> bool {
    let key = EcKeyPair::generate(Curve::P256);
    let algorithm = sequence(&[&oid(b"\x2a\x86\x48\xce\x3d\x04\x03\x02")]);
    let fields = [
        ("version", b"\xa0\x03\x02\x01\x02".to_vec()),
        ("serial", der::unsigned(&[1])),
        ("algorithm", algorithm.clone()),
        ("name", name(12, b"ca")),
        ("validity", validity(["260101000000Z", "280101000000Z"])),
        ("name", name(12, b"ca")),
        ("key", key.public_spki()),
        ("rest", Vec::new()),
    ];
    let fields = fields.map(|(name, usual)| if name == field { value.to_vec() } else { usual });
    let signed = sequence(&[&fields.concat()]);
    let signature = key.sign(Hash::Sha256, Input::Message(&signed)).unwrap();
    let bytes = sequence(&[&signed, &algorithm, &der::bit_string(&signature)]);
    Certificate::read(&bytes).is_ok_and(|read| {
        assert_eq!(read.key(), key.public_spki());
        read.is_signed_by(&read) && read.is_good_at(NOW) && read.may_prove_clients()
    })
}

#[test]
fn unusual_certificates_are_accepted() {
    let purposes = sequence(&[&oid(UUID), &oid(CLIENT_AUTH)]);
    for (field, value) in [
        ("version", Vec::new()),
        ("version", b"\xa0\x03\x02\x01\x00".to_vec()),
        ("serial", der::unsigned(&[0x99; 32])),
        ("serial", element(der::INTEGER, &[&[0, 0, 1]])),
        ("serial", element(der::INTEGER, &[&[0x80]])),
        ("name", sequence(&[])),
        ("name", name(28, b"\0\0\0a")),
        ("validity", validity(["00010101000000Z", "99991231235959Z"])),
        ("validity", validity(["691231230000Z", "491231235959Z"])),
        ("validity", validity(["700101000000Z", "20280101000000Z"])),
        ("validity", validity(["270101000000Z", "270101000000Z"])),
        ("rest", b"\x81\x02\x00\x01\x82\x02\x00\x02".to_vec()),
        ("rest", extension(UUID, b"", b"not DER")),
        ("rest", extension(b"\x2a\x03", b"\x01\x01\x00", b"")),
        ("rest", extension(b"\x55\x1d\x25", CRITICAL, &purposes)),
        (
            "rest",
            extension(b"\x55\x1d\x0f", CRITICAL, b"\x03\x03\x00\x80\x00"),
        ),
    ] {
        assert!(is_accepted(field, &value), "{field}: {value:02x?}");
    }
}

#[test]
fn expired_restricted_and_malformed_certificates_are_rejected() {
    let unknown = extension(UUID, CRITICAL, b"");
    for (field, value) in [
        ("validity", validity(["270101000001Z", "280101000000Z"])),
        ("validity", validity(["260101000000Z", "261231235959Z"])),
        ("validity", validity(["500101000000Z", "690101000000Z"])),
        ("validity", validity(["260101000000Z", "281301000000Z"])),
        (
            "rest",
            [extension(UUID, b"", b""), unknown.clone()].concat(),
        ),
        ("rest", unknown),
        (
            "rest",
            extension(b"\x55\x1d\x25", b"", &sequence(&[&oid(UUID)])),
        ),
        ("rest", extension(b"\x55\x1d\x0f", b"", b"\x03\x02\x02\x04")),
        ("rest", extension(b"\x55\x1d\x0f", b"", b"")),
    ] {
        assert!(!is_accepted(field, &value), "{field}: {value:02x?}");
    }
}
