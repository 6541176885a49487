use strongroom_base::hex;

use super::{ConditionRecord, DenialRecord};
use crate::storage::records::Record;

#[test]
fn denial_record_bytes_do_not_change() {
    let record = DenialRecord {
        account: "123456789012".parse().unwrap(),
        principal_id: "i".into(),
        principal_name: Some("n".into()),
        principal_arn: "a".into(),
        action: "x:Y".into(),
        resource: "*".into(),
        is_explicit: true,
        statement: Some("{}".into()),
        conditions: vec![ConditionRecord {
            key: "k".into(),
            values: vec!["v".into()],
        }],
    };
    let golden = concat!(
        "01",
        "89",
        "6c313233343536373839303132",
        "6169",
        "616e",
        "6161",
        "63783a59",
        "612a",
        "f5",
        "627b7d",
        "8182616b816176",
    );
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    // Encoded messages are padded with zeros, which decoding must ignore.
    let padded = hex::decode(&format!("{golden}0000")).unwrap();
    assert_eq!(DenialRecord::from_bytes(&padded), Ok(record));
}
