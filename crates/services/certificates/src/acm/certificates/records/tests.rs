use strongroom_base::hex;
use strongroom_core::storage::records::{Millis, Record};

use super::{
    ContentRecord, ManagedRecord, RenewalFailureRecord, RenewalRecord, RequestedRecord,
    SealedKeyRecord,
};
use crate::acm_pca::records::{PermissionRecord, ResourceName};

const NAME: &str = "836c3132333435363738393031326975732d656173742d316161";

fn check<R: Record>(record: &R, expected: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), expected);
    let read = R::from_bytes(&hex::decode(expected).unwrap()).unwrap();
    assert_eq!(read.to_bytes(), record.to_bytes());
}

#[test]
fn the_bytes_of_certificates_and_permissions_are_fixed() {
    let name = ResourceName {
        account: "123456789012".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "a".into(),
    };
    let mut record = ManagedRecord {
        name: name.clone(),
        created: Millis(1),
        content: ContentRecord {
            obtained: Millis(2),
            expires: Millis(3),
            path: vec![vec![4].into()],
            key: SealedKeyRecord {
                data_key: vec![5],
                ciphertext: vec![6],
            },
        },
        tags: Vec::new(),
        requested: None,
    };
    let common = format!("{NAME}01840203814104824105410680");
    check(&record, &format!("0184{common}"));
    record.requested = Some(RequestedRecord {
        authority: name,
        serial: [7; 16],
        is_exportable: true,
        is_exported: false,
        prefers_logging: true,
        renewal: Some(RenewalRecord {
            time: Millis(8),
            failure: Some(RenewalFailureRecord {
                reason: "b".into(),
                cause: "c".into(),
            }),
        }),
        request: Some([9; 32]),
        predecessors: vec![[7; 16].into()],
    });
    let (serial, hash) = ("07".repeat(16), "09".repeat(32));
    let requested = format!("88{NAME}50{serial}f5f4f5820882616261635820{hash}8150{serial}");
    check(&record, &format!("0185{common}{requested}"));
    let permission = PermissionRecord {
        authority: "a".into(),
        created: Millis(1),
    };
    check(&permission, "0182616101");
}
