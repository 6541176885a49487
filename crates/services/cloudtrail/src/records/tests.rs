use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::*;

fn delivery() -> TrailDeliveryRecord {
    TrailDeliveryRecord {
        account: "123456789012".parse().unwrap(),
        home: "us-east-1".parse().unwrap(),
        trail: "main".into(),
        region: "eu-west-1".parse().unwrap(),
        position: LogPositionRecord {
            segment: 1,
            offset: 2,
        },
        planned: Some(DeliveryStepRecord {
            to: LogPositionRecord {
                segment: 3,
                offset: 4,
            },
            time: Millis(5),
            suffix: "s".into(),
        }),
        digest: Some(DigestRecord {
            since: Millis(6),
            previous: Some(PreviousDigestRecord {
                bucket: "b".into(),
                key: "d".into(),
                hash: [7; 32],
                signature: vec![8],
            }),
            files: vec![DeliveredFileRecord {
                bucket: "b".into(),
                key: "f".into(),
                hash: [9; 32],
                newest: Millis(11),
                oldest: Millis(10),
            }],
        }),
        delivered: Some(Millis(12)),
        attempted: Some(Millis(13)),
        error: Some("e".into()),
        digest_delivered: Some(Millis(14)),
        digest_error: Some("g".into()),
        logs: None,
    }
}

fn check_golden<R: Record + PartialEq + std::fmt::Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

#[test]
fn bytes_do_not_change() {
    check_golden(
        &delivery(),
        concat!(
            "018c",
            "6c313233343536373839303132",
            "6975732d656173742d31",
            "646d61696e",
            "6965752d776573742d31",
            "820102",
            "83820304056173",
            "8306",
            "8461626164",
            "58200707070707070707070707070707070707070707070707070707070707070707",
            "4108",
            "818561626166",
            "58200909090909090909090909090909090909090909090909090909090909090909",
            "0b0a",
            "0c0d6165",
            "0e6167",
        ),
    );
    let position = LogPositionRecord {
        segment: 1,
        offset: 2,
    };
    check_golden(
        &StreamRecord {
            log: None,
            position,
        },
        "0181820102",
    );
}
