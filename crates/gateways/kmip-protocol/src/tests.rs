use proptest::prelude::*;
use strongroom_base::{UnixMillis, input};

use crate::message::{self, ENVELOPE_BYTES, write_version};
use crate::tag::{self, Tag};
use crate::ttlv::{DEPTH_MAX, Item, Scalar, Writer};
use crate::{Batch, Operation, REQUEST_BYTES_MAX, Reason, Version, request_length};

/// Returns a request that continues after failures, with an empty payload for each operation.
fn request(operations: &[u32]) -> Vec<u8> {
    let mut out = Writer::new(Version::V1_4);
    out.structure(tag::REQUEST_MESSAGE, |out| {
        out.structure(tag::REQUEST_HEADER, |out| {
            write_version(out, Version::V1_4);
            out.enumeration(tag::BATCH_ERROR_CONTINUATION_OPTION, 1);
            out.integer(tag::BATCH_COUNT, operations.len().try_into().unwrap());
        });
        for operation in operations {
            out.structure(tag::BATCH_ITEM, |out| {
                out.enumeration(tag::OPERATION, *operation);
                out.structure(tag::REQUEST_PAYLOAD, |_| {});
            });
        }
    });
    out.as_bytes().to_vec()
}

fn nest(out: &mut Writer, levels: usize) {
    if levels > 0 {
        out.structure(tag::ATTRIBUTE, |out| nest(out, levels - 1));
    }
}

#[test]
fn each_type_has_its_fixed_encoding() {
    for (value, encoded) in [
        (Scalar::Integer(-2), "02 00000004 fffffffe00000000"),
        (Scalar::LongInteger(258), "03 00000008 0000000000000102"),
        (
            Scalar::BigInteger(vec![1; 8]),
            "04 00000008 0101010101010101",
        ),
        (Scalar::Enumeration(255), "05 00000004 000000ff00000000"),
        (Scalar::Boolean(true), "06 00000008 0000000000000001"),
        (Scalar::Text("key".into()), "07 00000003 6b65790000000000"),
        (Scalar::Bytes(Vec::new()), "08 00000000"),
        (Scalar::DateTime(1 << 32), "09 00000008 0000000100000000"),
        (Scalar::Interval(60), "0a 00000004 0000003c00000000"),
    ] {
        let encoded = input::hex(&format!("540001 {encoded}")).unwrap();
        let mut out = Writer::new(Version::V1_0);
        out.scalar(Tag(0x54_0001), &value);
        assert_eq!(out.as_bytes(), encoded);
        assert_eq!(Item::parse(&encoded).unwrap().value(), Ok(value));
    }
}

#[test]
fn malformed_items_are_invalid_messages() {
    for encoded in [
        "01 000000",
        "01 00000008 4200010800000001",
        "01 00000004 0000000000000000",
        "02 00000008 0000000000000000",
        "04 00000001 0000000000000000",
        "06 00000008 0000000000000002",
        "07 00000001 ff00000000000000",
        "08 00000001 00",
        "08 00000000 00",
        "08 ffffffff",
        "0b 00000000",
    ] {
        let bytes = input::hex(&format!("420001 {encoded}")).unwrap();
        let reason = Item::parse(&bytes).err().map(|failure| failure.reason);
        assert_eq!(reason, Some(Reason::INVALID_MESSAGE), "{encoded}");
    }
}

#[test]
fn limits_on_depth_and_size_are_exact() {
    for excess in [0, 1] {
        let mut out = Writer::new(Version::V1_0);
        nest(&mut out, DEPTH_MAX + excess);
        assert_eq!(Item::parse(out.as_bytes()).is_ok(), excess == 0);
        let header = 0x4200_7801_0000_0000 + (REQUEST_BYTES_MAX - 8 + excess) as u64;
        assert_eq!(request_length(header.to_be_bytes()).is_ok(), excess == 0);
    }
    let empty = message::response(UnixMillis(0), 0, &Writer::new(Version::V1_4));
    assert_eq!(empty.as_bytes().len(), ENVELOPE_BYTES);
}

#[test]
fn the_placeholder_never_outlives_a_failed_or_ambiguous_selection() {
    const REKEY: u32 = 4;
    let [locate, create, activate, destroy] = [
        Operation::Locate,
        Operation::Create,
        Operation::Activate,
        Operation::Destroy,
    ]
    .map(|operation| operation as u32);
    for (second, found, destroyed) in [
        (locate, Some(r#""b""#), Some("b")),
        (locate, Some(r#""b","c""#), None),
        (locate, Some(""), None),
        (locate, None, None),
        (create, None, None),
        (REKEY, None, None),
        (activate, None, Some("a")),
    ] {
        let message = request(&[locate, second, destroy]);
        let mut batch = Batch::parse(&message).unwrap();
        let (mut outputs, mut input) = ([Some(r#""a""#), found].into_iter(), None);
        while let Some(call) = batch.next_call() {
            if call.operation == Operation::Destroy {
                input = Some(String::from_utf8(call.input.expose().clone()).unwrap());
                break;
            }
            let output = outputs
                .next()
                .unwrap()
                .map(|ids| format!(r#"{{"UniqueIdentifiers":[{ids}]}}"#));
            let denied = Reason::PERMISSION_DENIED.because("denied");
            batch.complete(call, output.as_ref().map(String::as_bytes).ok_or(denied));
        }
        let expected = destroyed.map(|id| format!(r#"{{"UniqueIdentifier":"{id}"}}"#));
        assert_eq!(input, expected, "{second} {found:?}");
    }
}

proptest! {
    #[test]
    fn a_damaged_request_gets_a_valid_response(index: prop::sample::Index, byte: u8) {
        let mut message = request(&Operation::ALL.map(|operation| operation as u32));
        *index.get_mut(&mut message) = byte;
        let response = match Batch::parse(&message) {
            Ok(mut batch) => {
                while let Some(call) = batch.next_call() {
                    batch.complete(call, Ok(br#"{"UniqueIdentifiers":["a"]}"#));
                }
                batch.finish(UnixMillis(0))
            }
            Err(rejection) => rejection.response(UnixMillis(0)),
        };
        prop_assert!(Item::parse(response.as_bytes()).is_ok());
    }
}
