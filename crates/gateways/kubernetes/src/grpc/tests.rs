use proptest::prelude::*;

use super::{Code, decode, percent_encode};
use crate::messages::DecryptRequest;

fn check(body: &[u8], expected: Result<&str, Code>) {
    let decoded = decode::<DecryptRequest>(body);
    let decoded = decoded.as_ref().map(|request| request.uid.as_str());
    assert_eq!(decoded.map_err(|status| status.code), expected, "{body:?}");
}

#[test]
fn a_request_is_exactly_one_uncompressed_message() {
    check(b"\0\0\0\0\0", Ok(""));
    check(b"\0\0\0\0\x03\x12\x01a", Ok("a"));
    check(b"\x01\0\0\0\x03\x12\x01a", Err(Code::Unimplemented));
    check(b"", Err(Code::Internal));
    check(b"\0\0\0\0\x04\x12\x01a", Err(Code::Internal));
    check(b"\0\0\0\0\0\0\0\0\0\0", Err(Code::Internal));
    check(b"\0\0\0\0\x03\x12\x01\xff", Err(Code::Internal));
}

#[test]
fn status_messages_fit_a_header() {
    assert_eq!(percent_encode("50% ä\r\nb"), "50%25 %C3%A4%0D%0Ab");
    assert_eq!(percent_encode(&"€".repeat(1000)), "%E2%82%AC".repeat(341));
}

proptest! {
    #[test]
    fn no_message_causes_a_panic(message: Vec<u8>) {
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        let _ = decode::<DecryptRequest>(&[&[0][..], &length, &message].concat());
        let _ = decode::<DecryptRequest>(&message);
    }
}
