use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use strongroom_base::Secret;
use strongroom_base::env::SystemRandom;

use crate::frame::{Kind, aad, nonce};
use crate::header::{Content, Header};
use crate::{
    Context, DataKey, Draft, EncryptedDataKey, FRAME_BYTES_MAX, Message, OpenError, SealError,
    Suite, keys,
};

const FRAME: usize = 16;
const SUITES: [Suite; 2] = [Suite::Committed, Suite::Signed];

fn data_key(byte: u8) -> DataKey {
    Secret::new([byte; 32])
}

fn data_keys() -> Vec<EncryptedDataKey> {
    vec![EncryptedDataKey {
        provider_id: "aws-kms".to_owned(),
        provider_info: b"arn:aws:kms:us-east-1:111122223333:key/k".to_vec(),
        ciphertext: b"sealed".to_vec(),
    }]
}

fn context(pairs: &[(&str, &str)]) -> Context {
    let pairs = pairs.iter();
    pairs
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

/// The message of `plaintext` in frames of [`FRAME`] bytes.
fn seal(suite: Suite, plaintext: &[u8]) -> Vec<u8> {
    let draft = Draft::new(suite, context(&[("tenant", "7"), ("file", "é")])).unwrap();
    let draft = draft.with_frames_of(u32::try_from(FRAME).unwrap());
    let (mut input, mut message) = (plaintext, Vec::new());
    let length = draft.seal(
        &SystemRandom,
        &data_key(7),
        data_keys(),
        &mut input,
        &mut message,
    );
    assert_eq!(length.unwrap(), plaintext.len() as u64);
    message
}

/// The message of `plaintext` without frames, which this crate reads but does not write. It is sealed with `data_key(7)`.
fn seal_whole(plaintext: &[u8], committed_to: &DataKey) -> Vec<u8> {
    let message_id = [9; 32];
    let header = Header {
        suite: Suite::Committed,
        message_id,
        context: context(&[("tenant", "7")]),
        data_keys: data_keys(),
        content: Content::Whole,
        commitment: *keys::commitment(committed_to, &message_id).expose(),
    };
    let cipher = keys::cipher(header.suite, &data_key(7), &message_id);
    let head = header.encode().unwrap();
    let head_tag = cipher.seal_in_place(&nonce(0), &head, &mut []);
    let mut content = plaintext.to_vec();
    let aad = aad(&message_id, Kind::Whole, 1, content.len());
    // Writers choose the IV.
    let iv = nonce(77);
    let tag = cipher.seal_in_place(&iv, &aad, &mut content);
    let length = (content.len() as u64).to_be_bytes();
    [&head, &head_tag[..], &iv, &length, &content, &tag].concat()
}

fn open(message: &[u8], key: &DataKey) -> Result<Vec<u8>, OpenError> {
    let mut plaintext = Vec::new();
    let length = Message::read(message)?.open(key, &mut plaintext)?;
    assert_eq!(length, plaintext.len() as u64);
    Ok(plaintext)
}

#[test]
fn every_length_comes_back() {
    for suite in SUITES {
        for length in 0..=3 * FRAME + 1 {
            let plaintext: Vec<u8> = (0..=255).cycle().take(length).collect();
            let message = seal(suite, &plaintext);
            assert_eq!(open(&message, &data_key(7)).unwrap(), plaintext);
            let read = Message::read(&message[..]).unwrap();
            assert_eq!((read.suite(), read.data_keys()), (suite, &data_keys()[..]));
            assert_eq!(read.context()["file"], "é");
        }
    }
}

/// Long enough for the digest to leave its thread for another.
#[test]
fn long_messages_are_signed_as_short_ones_are() {
    let plaintext: Vec<u8> = (0..=250).cycle().take(3_000_000).collect();
    let draft = Draft::new(Suite::Signed, Context::new()).unwrap();
    let mut message = Vec::new();
    let sealed = draft.seal(
        &SystemRandom,
        &data_key(7),
        data_keys(),
        &mut &plaintext[..],
        &mut message,
    );
    assert_eq!(sealed.unwrap(), 3_000_000);
    assert!(open(&message, &data_key(7)).unwrap() == plaintext);
    let end = message.len() - 1;
    message[end] ^= 1;
    let changed = open(&message, &data_key(7));
    assert!(matches!(changed, Err(OpenError::Signature)));
}

#[test]
fn messages_without_frames_open() {
    for length in [0, 1, 1000] {
        let plaintext = vec![5; length];
        let message = seal_whole(&plaintext, &data_key(7));
        assert_eq!(open(&message, &data_key(7)).unwrap(), plaintext);
    }
}

#[test]
fn every_changed_bit_and_every_cut_is_refused() {
    let plaintext = [5; 2 * FRAME + 3];
    for (kind, message) in [
        ("committed", seal(Suite::Committed, &plaintext)),
        ("signed", seal(Suite::Signed, &plaintext)),
        ("without frames", seal_whole(&plaintext, &data_key(7))),
    ] {
        for bit in 0..message.len() * 8 {
            let mut changed = message.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(open(&changed, &data_key(7)).is_err(), "{kind}: bit {bit}");
        }
        for length in 0..message.len() {
            let cut = open(&message[..length], &data_key(7));
            assert!(matches!(cut, Err(OpenError::Cut)), "{kind}: {length}");
        }
        let longer = open(&[&message[..], &[0]].concat(), &data_key(7));
        assert!(matches!(longer, Err(OpenError::Trailing)));
        let other = open(&message, &data_key(8));
        assert!(matches!(other, Err(OpenError::OtherDataKey)));
    }
}

/// AES-GCM lets a forger make one ciphertext that is authentic under two keys, and opens to what each reader should see.
#[test]
fn a_data_key_opens_only_what_commits_to_it() {
    let message = seal_whole(b"ten", &data_key(8));
    let sealed_with = open(&message, &data_key(7));
    assert!(matches!(sealed_with, Err(OpenError::OtherDataKey)));
    let committed_to = open(&message, &data_key(8));
    assert!(matches!(committed_to, Err(OpenError::HeaderChanged)));
}

/// Frames are cut out of the message and put elsewhere; each is authentic by itself.
#[test]
fn frames_have_one_order() {
    let message = seal(Suite::Committed, &[5; 3 * FRAME]);
    let frame = 4 + 12 + FRAME + 16;
    let last = 4 + 4 + 12 + 4 + 16;
    let start = message.len() - last - 3 * frame;
    let (head, body) = message.split_at(start);
    let (first, rest) = body.split_at(frame);
    let (second, rest) = rest.split_at(frame);
    for (frames, number) in [
        ([second, first, rest].concat(), 1),
        ([first, first, rest].concat(), 2),
        ([first, rest].concat(), 2),
        (rest[frame..].to_vec(), 1),
    ] {
        let opened = open(&[head, &frames].concat(), &data_key(7));
        assert!(matches!(opened, Err(OpenError::FrameChanged(found)) if found == number));
    }
}

/// Takes what is written, as a pipe would.
fn released(message: &[u8]) -> Vec<u8> {
    let mut plaintext = Vec::new();
    let opened = Message::read(message)
        .unwrap()
        .open(&data_key(7), &mut plaintext);
    assert!(opened.is_err());
    plaintext
}

#[test]
fn the_last_frame_waits_for_the_end_and_no_frame_for_its_tag() {
    let plaintext: Vec<u8> = (0..35).collect();
    for suite in SUITES {
        let message = seal(suite, &plaintext);
        assert_eq!(
            released(&[&message[..], b"x"].concat()),
            plaintext[..2 * FRAME]
        );
    }
    let mut message = seal(Suite::Committed, &plaintext);
    let in_second_frame = message.len() - (4 + 4 + 12 + 4 + 3 + 16) - 17;
    message[in_second_frame] ^= 1;
    assert_eq!(released(&message), plaintext[..FRAME]);
    let mut message = seal(Suite::Signed, &plaintext);
    let end = message.len() - 1;
    message[end] ^= 1;
    assert_eq!(released(&message), plaintext[..2 * FRAME]);
}

/// Whoever may only decrypt has the data key and the message, but not the key that signs.
#[test]
fn with_the_data_key_alone_a_signed_message_cannot_be_changed() {
    let message = seal(Suite::Signed, b"ten");
    let mut forged = Draft::new(Suite::Signed, Context::new()).unwrap();
    let mut bytes = Vec::new();
    // The data key is bound to the first public key, so the forged message has to name that one.
    forged.bind_to(Message::read(&message[..]).unwrap().context().clone());
    forged
        .seal(
            &SystemRandom,
            &data_key(7),
            data_keys(),
            &mut &b"one thousand"[..],
            &mut bytes,
        )
        .unwrap();
    assert!(matches!(
        open(&bytes, &data_key(7)),
        Err(OpenError::Signature)
    ));
}

#[test]
fn what_is_no_message_is_told_apart() {
    let check = |message: &[u8], expected: &str| {
        let error = open(message, &data_key(7)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    };
    check(b"", "is truncated");
    check(b"-----BEGIN PGP MESSAGE-----", "not an encrypted message");
    check(&[2, 4, 0x79], "not an encrypted message");
    let text = STANDARD.encode(seal(Suite::Signed, b"x"));
    check(text.as_bytes(), "in base64");
    check(&[1, 0x80, 3, 0x78], "legacy algorithm suite 0x0378");
    check(b"AYADeA==", "in base64");
}

#[test]
fn what_a_header_may_claim_has_limits() {
    let message = seal(Suite::Committed, b"x");
    let parts = 4 + 32 + 16;
    let header = message.len() - (4 + 4 + 12 + 4 + 1 + 16);
    let claim = |at: usize, bytes: &[u8]| {
        let mut changed = message.clone();
        changed[at..at + bytes.len()].copy_from_slice(bytes);
        open(&changed, &data_key(7)).unwrap_err()
    };
    let frame_length = header - parts;
    let most = u32::try_from(FRAME_BYTES_MAX).unwrap();
    let longer = (most + 1).to_be_bytes();
    assert!(matches!(
        claim(frame_length, &longer),
        OpenError::FrameTooLong(_)
    ));
    assert!(matches!(
        claim(frame_length, &most.to_be_bytes()),
        OpenError::HeaderChanged
    ));
    assert!(matches!(
        claim(frame_length, &[0; 4]),
        OpenError::Malformed("content type")
    ));

    // As many data keys as the format allows, each as long as it allows.
    let endless = [&message[..35], &[0, 0, 0xff, 0xff]].concat();
    let mut endless = endless.as_slice().chain(std::io::repeat(b'A'));
    let read = Message::read(&mut endless);
    assert!(matches!(read, Err(OpenError::HeaderTooLong)));
}

#[test]
fn what_no_header_can_say_is_not_sealed() {
    let reserved = Draft::new(Suite::Signed, context(&[("aws-crypto-x", "")]));
    assert!(matches!(reserved, Err(SealError::Reserved(key)) if key == "aws-crypto-x"));
    let seal = |context, data_keys| {
        let draft = Draft::new(Suite::Committed, context).unwrap();
        let sealed = draft.seal(
            &SystemRandom,
            &data_key(7),
            data_keys,
            &mut &b""[..],
            &mut Vec::new(),
        );
        sealed.unwrap_err()
    };
    let long = context(&[("a", &"x".repeat(65_530))]);
    assert!(matches!(seal(long, data_keys()), SealError::ContextTooLong));
    assert!(matches!(
        seal(Context::new(), Vec::new()),
        SealError::DataKeys
    ));
    let many = vec![data_keys().remove(0); 5000];
    assert!(matches!(seal(Context::new(), many), SealError::DataKeys));
}

proptest! {
    #[test]
    fn no_bytes_make_it_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        let _refused = open(&bytes, &data_key(7));
        let _refused = open(&[&[2, 4, 0x78][..], &bytes].concat(), &data_key(7));
    }
}
