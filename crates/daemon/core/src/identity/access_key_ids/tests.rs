//! The format of access key IDs, and the stored bytes of a deleted key.

use super::{DeletedAccessKeyRecord, decode, encode};
use crate::storage::records::Record as _;

#[test]
fn an_id_contains_its_account() {
    for (account, random, id) in [
        ("000000000000", 0, "ASIAQAAAAAAAAAAAAAAA"),
        ("000000000001", u128::MAX, "ASIAQAAAAAAA77777777"),
        ("999999999999", 1, "ASIA6RVFFB77QAAAAAAB"),
    ] {
        let account = account.parse().unwrap();
        assert_eq!(encode("ASIA", &account, random), id);
        assert_eq!(decode(id), Some(account));
    }
}

#[test]
fn other_ids_have_no_account() {
    for id in [
        "AKIAAAAAAAAAAAAAAAAA",
        "AKIA7777777777777777",
        "AIDAQAAAAAAAAAAAAAAA",
        "AKIAQAAAAAAAAAAAAAA1",
        "AKIAQAAAAAAAAAAAAAAAA",
        "AKIA",
    ] {
        assert_eq!(decode(id), None, "{id}");
    }
}

#[test]
fn a_deleted_key_has_fixed_bytes() {
    let record = DeletedAccessKeyRecord {
        account: "111122223333".parse().unwrap(),
    };
    let bytes = b"\x01\x81\x6c111122223333";
    assert_eq!(record.to_bytes(), bytes);
    assert_eq!(DeletedAccessKeyRecord::from_bytes(bytes), Ok(record));
}
