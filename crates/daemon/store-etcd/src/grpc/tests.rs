use bytes::{BufMut, BytesMut};
use proptest::prelude::*;
use prost::Message;

use super::{encode, take_message};
use crate::failure::Failure;
use crate::messages::{Compact, WatchResponse};

#[test]
fn a_message_is_taken_only_when_it_is_complete() {
    let encoded = encode(&Compact { revision: 300 }).unwrap();
    assert_eq!(encoded[..], [0, 0, 0, 0, 3, 0x08, 0xac, 0x02]);
    let mut buffer = BytesMut::new();
    for byte in &encoded {
        assert_eq!(take_message(&mut buffer), Ok(None));
        buffer.put_u8(*byte);
    }
    buffer.put_u8(0);
    assert_eq!(take_message(&mut buffer), Ok(Some(encoded.slice(5..))));
    assert_eq!(buffer[..], [0]);
}

#[test]
fn compressed_and_oversized_messages_are_rejected_before_they_arrive() {
    for (prefix, failure) in [
        ([1, 0, 0, 0, 1], Failure::NotEtcd),
        ([0, 2, 0, 0, 1], Failure::ResponseTooLarge),
    ] {
        assert_eq!(take_message(&mut BytesMut::from(&prefix[..])), Err(failure));
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn any_message_is_consumed_whole(body: Vec<u8>) {
        let mut buffer = BytesMut::from(&[0][..]);
        buffer.put_u32(u32::try_from(body.len()).unwrap());
        buffer.put_slice(&body);
        let message = take_message(&mut buffer).unwrap().unwrap();
        prop_assert_eq!(&message, &body);
        prop_assert!(buffer.is_empty());
        let _valid_or_not = WatchResponse::decode(message);
    }
}
