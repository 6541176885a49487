use strongroom_base::hex;

use super::{CustodianRecord, CustodiansRecord, RemovedSlotRecord};
use crate::storage::records::{Millis, Record};

#[test]
fn the_stored_form_is_stable() {
    let custodians = vec![CustodianRecord {
        slot: "a".into(),
        share: 1,
        recipient: "b".into(),
        verifier: vec![9; 32],
        acknowledgments: 2,
        acknowledged: Some(Millis(3)),
    }];
    let removed = vec![RemovedSlotRecord {
        slot: "c".into(),
        time: Millis(4),
    }];
    let record = CustodiansRecord {
        custodians,
        removed,
    };
    let expected = format!("0182818661610161625820{}02038182616304", "09".repeat(32));
    assert_eq!(hex::encode(&record.to_bytes()), expected);
}
