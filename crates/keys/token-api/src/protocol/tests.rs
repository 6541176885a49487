use proptest::collection::vec;
use proptest::prelude::*;
use strongroom_base::hex;

use super::*;
use crate::refusal::Code;

fn receive(inbox: &mut Inbox, bytes: &[u8]) {
    inbox.space()[..bytes.len()].copy_from_slice(bytes);
    inbox.advance(bytes.len());
}

#[test]
fn frames_have_fixed_bytes() {
    let mut out = Vec::new();
    append_reply(&mut out, &Ok(VERSION));
    append_request(&mut out, &GenerateRandom { length: 32 });
    append_reply(&mut out, &Err::<(), _>(Code::Busy.because("x")));
    assert_eq!(hex::encode(&out), "00020001000316002000050102000178");
    assert_eq!(object_id(b"0123456789abcdef"), b"srkms/1:0123456789abcdef");
}

#[test]
fn frames_are_wiped_once_read() {
    let mut inbox = Inbox::default();
    receive(&mut inbox, b"\0\x06secret\0");
    assert_eq!(inbox.next_frame(), Ok(Some(&b"secret"[..])));
    inbox.space();
    assert!(inbox.bytes.expose().iter().all(|byte| *byte == 0));
}

#[test]
fn an_oversized_frame_is_refused_before_it_arrives() {
    let mut inbox = Inbox::default();
    receive(&mut inbox, &[0x1f, 0xff]);
    assert_eq!(inbox.next_frame(), Err(Malformed));
}

proptest! {
    #[test]
    fn frames_survive_any_segmentation(bodies in vec(vec(any::<u8>(), 0..40), 0..8), size in 1..60_usize) {
        let mut stream = Vec::new();
        bodies.iter().for_each(|body| body.write(&mut stream));
        let (mut inbox, mut received) = (Inbox::default(), Vec::new());
        for segment in stream.chunks(size) {
            receive(&mut inbox, segment);
            while let Some(body) = inbox.next_frame().unwrap() {
                // Arbitrary bytes must not panic the decoder.
                let _reply = decode_reply::<Sealed>(body);
                received.push(body.to_vec());
            }
        }
        prop_assert_eq!(received, bodies);
    }
}
