use strongroom_base::hex;
use strongroom_core::storage::records::{Millis, Record};

use super::{
    AuthorityRecord, CertificateRecord, CrlSettingsRecord, IssueRequestRecord, ResourceName,
    RevocationRecord,
};

const NAME: &str = "836c3132333435363738393031326975732d656173742d316161";
const KEY: &str = "1234abcd-12ab-34cd-56ef-1234567890ab";

fn check<R: Record + PartialEq + std::fmt::Debug>(record: &R, expected: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), expected);
    let read = R::from_bytes(&hex::decode(expected).unwrap());
    assert_eq!(read.as_ref(), Ok(record));
}

#[test]
fn the_bytes_of_an_authority_are_fixed() {
    let name = ResourceName {
        account: "123456789012".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "a".into(),
    };
    check(&name, &format!("01{NAME}"));
    let authority = AuthorityRecord {
        name,
        key: KEY.parse().unwrap(),
        created: Millis(1),
        state_changed: Millis(2),
        is_root: true,
        is_short_lived: false,
        configuration: vec![3],
        csr: vec![4],
        path: vec![vec![5].into()],
        expires: Some(Millis(6)),
        is_disabled: true,
        restorable_until: Some(Millis(7)),
        crl: Some(CrlSettingsRecord {
            days: 8,
            host: Some("h".into()),
            omits_extension: false,
        }),
        tags: Vec::new(),
        request: Some([9; 32]),
        unused_since: Some(Millis(10)),
    };
    let (key, request) = (hex::encode(KEY.as_bytes()), "09".repeat(32));
    let fields = "0102f5f44103410481410506f50783086168f480";
    check(
        &authority,
        &format!("0190{NAME}7824{key}{fields}5820{request}0a"),
    );
}

#[test]
fn the_bytes_of_certificates_and_revocations_are_fixed() {
    let (serial, digits) = ([7; 16], "07".repeat(16));
    let certificate = CertificateRecord {
        authority: "a".into(),
        serial,
        expires: Millis(1),
        der: vec![2],
        is_self_signed: false,
        acme_account: Some("b".into()),
    };
    check(&certificate, &format!("0186616150{digits}014102f46162"));
    let revocation = RevocationRecord {
        authority: "a".into(),
        serial: serial.to_vec(),
        expires: Millis(1),
        revoked: Millis(2),
        reason: "R".into(),
    };
    check(&revocation, &format!("0185616150{digits}01026152"));
    let request = IssueRequestRecord {
        authority: "a".into(),
        hash: [7; 32],
        expires: Millis(1),
        serial,
    };
    check(
        &request,
        &format!("018461615820{digits}{digits}0150{digits}"),
    );
}
