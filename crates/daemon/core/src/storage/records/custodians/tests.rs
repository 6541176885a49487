use strongroom_base::hex;

use super::{CustodianRecord, CustodiansRecord};
use crate::storage::records::{Millis, Record};

#[test]
fn the_stored_form_is_stable() {
    let record = CustodiansRecord(vec![CustodianRecord {
        slot: "a".into(),
        share: 1,
        recipient: "b".into(),
        verifier: vec![9; 32],
        acknowledgments: 2,
        acknowledged: Some(Millis(3)),
    }]);
    let expected = format!("0181818661610161625820{}0203", "09".repeat(32));
    assert_eq!(hex::encode(&record.to_bytes()), expected);
}
