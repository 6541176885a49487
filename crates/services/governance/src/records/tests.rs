use strongroom_core::dependents::succession::Succession;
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

#[test]
fn a_succession_has_fixed_bytes() {
    let ids = [
        "1234abcd-12ab-44cd-86ef-1234567890ab",
        "5678abcd-12ab-44cd-86ef-1234567890ab",
    ];
    let [former, successor] = ids.map(|id| KeyName {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: id.parse().unwrap(),
    });
    let succession = Succession {
        former,
        successor,
        began: Millis(7),
        is_compromised: true,
        has_access: true,
        has_aliases: false,
    };
    let place = b"\x83\x6c111122223333\x69us-east-1\x78\x24".as_slice();
    let [former, successor] = ids.map(str::as_bytes);
    assert_eq!(
        succession.to_bytes(),
        [
            b"\x01\x86",
            place,
            former,
            place,
            successor,
            b"\x07\xf5\xf5\xf4"
        ]
        .concat()
    );
}
