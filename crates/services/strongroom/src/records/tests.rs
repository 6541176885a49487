use strongroom_core::dependents::used_keys::UsedKeyRecord;
use strongroom_core::storage::records::Record;

use super::*;

#[test]
fn the_records_of_dependents_have_fixed_bytes() {
    let account = "111122223333".parse().unwrap();
    let used = UsedKeyRecord {
        account,
        resource_arn: "r".into(),
        key_arn: "k".into(),
    };
    assert_eq!(used.to_bytes(), b"\x01\x83\x6c111122223333\x61r\x61k");

    let id = "1234abcd-12ab-44cd-86ef-1234567890ab";
    let needed = NeededKeyRecord {
        key: KeyName {
            account,
            region: "us-east-1".parse().unwrap(),
            id: id.parse().unwrap(),
        },
        kinds: [("a".into(), vec!["t".into()])].into(),
        lost: Some(Millis(7)),
    };
    let start = b"\x01\x83\x83\x6c111122223333\x69us-east-1\x78\x24";
    assert_eq!(
        needed.to_bytes(),
        [start, id.as_bytes(), b"\xa1\x61a\x81\x61t\x07"].concat()
    );
}
