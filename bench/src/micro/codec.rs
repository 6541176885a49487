//! What an Encrypt is on its way: JSON that comes and goes, the frame to the key process, the audit record.

use std::hint::black_box;

use strongroom_audit::log::{Interner, Summary};
use strongroom_audit::{Chain, Identity, IdentityKind, Outcome as Ended, Record, Resource, Value};
use strongroom_aws::kms::{
    CiphertextType, EncryptRequest, EncryptResponse, EncryptionAlgorithmSpec,
};
use strongroom_aws::shape;
use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, Region};
use strongroom_key_protocol::command::{Command, Encrypt};
use strongroom_key_protocol::frame::{RequestFrame, append_request, frames};
use strongroom_key_protocol::scheme::EncryptionScheme;
use strongroom_key_protocol::wire::{self, Field};

use super::repeat;
use crate::Outcome;

const KEY: &str = "arn:aws:kms:us-east-1:000000000000:key/1234abcd-12ab-34cd-56ef-1234567890ab";
const BODY: &[u8] = br#"{"KeyId":"1234abcd-12ab-34cd-56ef-1234567890ab","Plaintext":"d2hhdCBpcyBlbmNyeXB0ZWQgdW5kZXIgbG9hZDogcmVxdWVzdCAwMDAwMDAwMDAwMDAwMDAwMDAwMCAuLi4gLg==","EncryptionContext":{"tenant":"a","purpose":"load"}}"#;
/// As long as a symmetric key's token.
const TOKEN: [u8; 240] = [1; 240];
const CONTEXT: [u8; 40] = [2; 40];
const PLAINTEXT: [u8; 64] = [3; 64];

pub(super) fn decode_encrypt(times: u64) -> Outcome<()> {
    repeat(times, || {
        let read = shape::decode::<EncryptRequest>(black_box(BODY));
        read.map_err(|error| format!("{:?}", error.json()))
    })
}

pub(super) fn encode_encrypt(times: u64) -> Outcome<()> {
    let reply = EncryptResponse {
        ciphertext_blob: Some(CiphertextType(vec![4; 180])),
        key_id: Some(KEY.into()),
        encryption_algorithm: Some(EncryptionAlgorithmSpec::SymmetricDefault),
    };
    repeat(times, || Ok(shape::encode(black_box(&reply))))
}

pub(super) fn encode_frame(times: u64) -> Outcome<()> {
    repeat(times, || Ok(frame()))
}

pub(super) fn decode_frame(times: u64) -> Outcome<()> {
    let message = frame();
    repeat(times, || {
        let mut frames = frames::<RequestFrame<'_>>(black_box(&message));
        let frame = frames.next().ok_or("no frame")?;
        let frame = frame.map_err(|_| "no frame")?;
        let command: Encrypt<'_> = wire::decode(frame.body).map_err(|_| "no command")?;
        Ok(black_box(command.plaintext).len())
    })
}

fn frame() -> Vec<u8> {
    let command = Encrypt {
        token: black_box(&TOKEN),
        scheme: EncryptionScheme::Symmetric,
        context: &CONTEXT,
        plaintext: &PLAINTEXT,
    };
    let mut out = Vec::new();
    append_request(&mut out, 7, 0, Encrypt::NUMBER, |out| command.write(out));
    out
}

pub(super) fn encode_record(times: u64) -> Outcome<()> {
    let record = record()?;
    repeat(times, || {
        let bytes = black_box(&record).encode();
        bytes.map_err(|error| format!("{error:?}"))
    })
}

pub(super) fn append_record(times: u64) -> Outcome<()> {
    let payload = record()?.encode();
    let payload = payload.map_err(|error| format!("{error:?}"))?;
    let mut chain = Chain::new([5; 16]);
    let mut interner = Interner::new(&chain);
    let mut batch = Vec::new();
    repeat(times, || {
        batch.clear();
        let appended = interner.append(&mut chain, black_box(&payload), &mut batch);
        appended.map_err(|_| "no record".to_owned())
    })
}

/// Summarizes a segment of `times` records, which repeat one frame: copying it costs little.
pub(super) fn summarize_record(times: u64) -> Outcome<()> {
    let payload = record()?.encode().map_err(|error| format!("{error:?}"))?;
    let mut chain = Chain::new([5; 16]);
    let mut segment = chain.header(1, 0);
    let mut interner = Interner::new(&chain);
    let mut frame = Vec::new();
    // The first records fill the dictionary.
    for _ in 0..4 {
        segment.append(&mut frame);
        let appended = interner.append(&mut chain, &payload, &mut frame);
        appended.map_err(|_| "no record")?;
    }
    segment.extend(frame.repeat(usize::try_from(times).map_err(|_| "too many")?));
    black_box(Summary::of_segment(black_box(&segment)));
    Ok(())
}

/// What an Encrypt by a root leaves.
pub(crate) fn record() -> Outcome<Record> {
    let region: Region = "us-east-1".parse().map_err(|_| "no Region")?;
    let account: AccountId = "000000000000".parse().map_err(|_| "no account")?;
    let context = Value::texts([("tenant", "a"), ("purpose", "load")]);
    Ok(Record {
        event_id: "00010203-0405-4607-8809-0a0b0c0d0e0f".to_owned(),
        request_id: "10111213-1415-4617-9819-1a1b1c1d1e1f".to_owned(),
        time: UnixMillis(1_763_772_000_123),
        service: "kms".to_owned(),
        operation: "Encrypt".to_owned(),
        region,
        account,
        identity: Identity {
            kind: IdentityKind::Root,
            principal_id: "000000000000".to_owned(),
            arn: "arn:aws:iam::000000000000:root".to_owned(),
            access_key_id: "test".to_owned(),
            session: None,
        },
        source_address: "127.0.0.1".to_owned(),
        user_agent: "aws-cli/2.31.0 md/awscrt#0.27.6 ua/2.1 os/linux md/arch#x86_64".to_owned(),
        tls: None,
        resources: vec![Resource {
            arn: KEY.to_owned(),
            material_id: Some([7; 32]),
        }],
        parameters: Some(Value::Object(vec![
            ("keyId".to_owned(), Value::Text(KEY.to_owned())),
            ("encryptionContext".to_owned(), context),
        ])),
        response: None,
        additional: None,
        details: None,
        outcome: Ended::Success,
        read_only: true,
    })
}
