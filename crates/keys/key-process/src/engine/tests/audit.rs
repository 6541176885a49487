//! Tests of signatures over the audit log: what they cover, and that no checkpoint is signed for an
//! earlier position.

use strongroom_crypto::signature::{Hash, Input, RsaPadding, Scheme, verify};
use strongroom_key_protocol::checkpoint::Checkpoint;

use super::every_key::{generate, public};
use super::*;

const WRITER: [u8; 16] = [7; 16];
const LINK: [u8; 32] = [8; 32];

fn ask(
    engine: &KeyEngine,
    token: &[u8],
    writer: [u8; 16],
    sequence: u64,
) -> Result<SignedCheckpoint, Code> {
    let command = SignCheckpoint {
        token,
        writer,
        sequence,
        link: LINK,
    };
    call(engine, &command)
}

#[test]
fn a_checkpoint_is_signed_with_the_boot_and_the_clock_of_the_key_process() {
    let (engine, _) = open_engine();
    let token = generate(&engine, Spec::Ed25519, Usage::SignAudit);
    let reply = ask(&engine, &token, WRITER, 5).unwrap();
    assert_eq!(reply.time, 1_795_348_800_000);
    let signed = Checkpoint {
        writer: WRITER,
        boot: reply.boot,
        time: reply.time,
        sequence: 5,
        link: LINK,
    };
    let bytes = signed.signed_bytes();
    let input = Input::Message(&bytes);
    let public = public(&engine, &token);
    assert!(verify(Scheme::Ed25519, &public, input, &reply.signature).is_ok());
    let next = ask(&engine, &token, WRITER, 6).unwrap();
    assert_eq!(next.boot, reply.boot);
}

#[test]
fn the_checkpoints_of_a_log_only_advance_within_one_run() {
    let (engine, _) = open_engine();
    let token = generate(&engine, Spec::Ed25519, Usage::SignAudit);
    let other = generate(&engine, Spec::Ed25519, Usage::SignAudit);
    let refused = Some(Code::CheckpointRefused);
    for (token, writer, sequence, expected) in [
        (&token, WRITER, 5, None),
        (&token, WRITER, 5, refused),
        (&token, WRITER, 4, refused),
        (&token, WRITER, 0, refused),
        // Another log has its own position, and does not reset the position of the first log.
        (&token, [9; 16], 2, None),
        (&token, [9; 16], 2, refused),
        // The process tracks a log's position regardless of the key that signs.
        (&other, WRITER, 5, refused),
        (&other, WRITER, 6, None),
        (&token, WRITER, 6, refused),
        (&token, WRITER, u64::MAX, None),
        (&token, WRITER, u64::MAX, refused),
    ] {
        let answer = ask(&engine, token, writer, sequence).err();
        assert_eq!(answer, expected, "{writer:?} {sequence}");
    }
}

#[test]
fn a_refused_checkpoint_is_not_recorded() {
    let (engine, _) = open_engine();
    let token = generate(&engine, Spec::Ed25519, Usage::SignAudit);
    let other = generate(&engine, Spec::Ed25519, Usage::SignVerify);
    assert_eq!(
        ask(&engine, &other, [9; 16], 9).err(),
        Some(Code::UsageRefused)
    );
    assert_eq!(ask(&engine, &token, WRITER, 0).err(), None);
}

#[test]
fn further_logs_are_refused_instead_of_displacing_one() {
    let (engine, _) = open_engine();
    let token = generate(&engine, Spec::Ed25519, Usage::SignAudit);
    let signed = (0..20).filter(|id| ask(&engine, &token, [*id; 16], 5).is_ok());
    assert_eq!(signed.count(), crate::engine::checkpoints::LOGS_MAX);
    let refused = Some(Code::CheckpointRefused);
    assert_eq!(ask(&engine, &token, [0; 16], 5).err(), refused);
    assert_eq!(ask(&engine, &token, [0; 16], 6).err(), None);
}

#[test]
fn a_change_of_the_ring_does_not_let_checkpoints_go_back() {
    let (engine, _) = open_engine();
    let token = generate(&engine, Spec::Ed25519, Usage::SignAudit);
    ask(&engine, &token, WRITER, 5).unwrap();
    let version = call(&engine, &RotateDomain {}).unwrap().version;
    call(&engine, &Confirm { version }).unwrap();
    let token = call(&engine, &Rewrap { token: &token }).unwrap().token;
    let refused = Some(Code::CheckpointRefused);
    assert_eq!(ask(&engine, &token, WRITER, 5).err(), refused);
    assert_eq!(ask(&engine, &token, WRITER, 6).err(), None);
}

#[test]
fn each_run_has_a_random_boot_id() {
    let boot = |drawn_before| {
        let engine = KeyEngine::new(Setup {
            random: Arc::new(Counting(Mutex::new(drawn_before))),
            ..setup(Some(1))
        });
        initialize(&engine, SealKind::KeyFile, &[9; 32]);
        let token = generate(&engine, Spec::Ed25519, Usage::SignAudit);
        ask(&engine, &token, WRITER, 0).unwrap().boot
    };
    assert_ne!(boot(0), boot(100));
}

#[test]
fn a_digest_is_signed_as_cloudtrail_signs_it() {
    let (engine, _) = open_engine();
    let token = generate(&engine, Spec::Rsa2048, Usage::SignAudit);
    let token = token.as_slice();
    let sign = |message| call(&engine, &SignDigest { token, message });
    let signature = sign(b"digest").unwrap().signature;
    let scheme = Scheme::Rsa(RsaPadding::Pkcs1, Hash::Sha256);
    let valid = |message| verify(scheme, &public(&engine, token), message, &signature).is_ok();
    assert!(valid(Input::Message(b"digest")) && !valid(Input::Message(b"digests")));
    assert!(sign(&[b'm'; MESSAGE_LENGTH_MAX]).is_ok());
    let long = sign(&[b'm'; MESSAGE_LENGTH_MAX + 1]).err();
    assert_eq!(long, Some(Code::Malformed));
}

#[test]
fn a_key_that_signs_the_log_is_never_imported() {
    let (engine, _) = open_engine();
    for spec in [Spec::Ed25519, Spec::Rsa2048] {
        let command = ImportKey {
            wrapping: b"w",
            wrapped: b"m",
            attributes: Attributes {
                origin: Origin::Imported,
                ..attributes(spec, Usage::SignAudit)
            },
        };
        assert_eq!(call(&engine, &command).err(), Some(Code::UsageRefused));
    }
}
