use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::{Clock, Instant, Random, Secret, UnixMillis};
use strongroom_crypto::exchange::{self, Recipient};
use strongroom_crypto::kdf::Argon2Block;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::*;
use strongroom_key_protocol::frame::{ReplyFrame, RequestFrame};
use strongroom_key_protocol::key::{Attributes, Origin, Spec, State, TokenHeader, Usage};
use strongroom_key_protocol::scheme::{EncryptionScheme, WrappingScheme};
use strongroom_key_protocol::status::{Phase, SealKind};
use strongroom_key_protocol::wire::{List, decode, encode};

use super::{KeyEngine, Setup, WorkingMemory};

mod anchor;
mod audit;
mod every_key;
mod import;
mod one_time_codes;
mod pool;
mod recipients;
mod refusals;
mod slots;

/// Deterministic randomness from a counter: every run draws the same values, and no value repeats.
struct Counting(Mutex<u64>);

impl Random for Counting {
    fn fill(&self, out: &mut [u8]) {
        let mut count = self.0.lock().unwrap();
        for chunk in out.chunks_mut(8) {
            *count += 1;
            let bytes = count.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes();
            chunk.copy_from_slice(&bytes[..chunk.len()]);
        }
    }
}

/// A clock that always shows noon on 22 November 2026.
struct Frozen;

impl Clock for Frozen {
    fn now(&self) -> UnixMillis {
        UnixMillis(1_795_348_800_000)
    }

    fn monotonic(&self) -> Instant {
        Instant(Duration::ZERO)
    }
}

struct Heap;

impl WorkingMemory for Heap {
    fn lend(&mut self, kib: u32, work: &mut dyn FnMut(&mut [Argon2Block])) -> bool {
        let mut blocks = vec![Argon2Block::default(); kib as usize];
        work(&mut blocks);
        true
    }

    fn give_back(&mut self) {}
}

fn setup(self_tests_passed: Option<u32>) -> Setup {
    Setup {
        random: Arc::new(Counting(Mutex::new(0))),
        clock: Arc::new(Frozen),
        working_memory: Box::new(Heap),
        key_cache_bytes: 1 << 18,
        protections: Box::new(Vec::new),
        self_tests_passed,
    }
}

fn engine_with(self_tests_passed: Option<u32>) -> KeyEngine {
    KeyEngine::new(setup(self_tests_passed))
}

fn engine() -> KeyEngine {
    engine_with(Some(1))
}

fn call<'a, C: Command<'a>>(engine: &KeyEngine, command: &C) -> Result<C::Reply, Code> {
    call_as(engine, 0, command)
}

fn call_as<'a, C: Command<'a>>(
    engine: &KeyEngine,
    session: u32,
    command: &C,
) -> Result<C::Reply, Code> {
    let body = encode(command);
    let mut out = Vec::new();
    engine.handle(
        &RequestFrame {
            id: 7,
            session,
            command: C::NUMBER,
            body: &body,
        },
        &mut out,
    );
    let reply: ReplyFrame<'_> = decode(&out).unwrap();
    assert_eq!(reply.id, 7);
    match decode::<Code>(&reply.status.to_be_bytes()).unwrap() {
        Code::Success => Ok(decode(reply.body).unwrap()),
        code => Err(code),
    }
}

fn boxed(engine: &KeyEngine, secret: &[u8]) -> Vec<u8> {
    let status = call(engine, &GetStatus {}).unwrap();
    exchange::seal_to(&status.exchange_key, PURPOSE_UNSEAL, secret).unwrap()
}

fn initialize(
    engine: &KeyEngine,
    kind: SealKind,
    secret: &[u8],
) -> (Vec<u8>, Vec<Secret<Vec<u8>>>) {
    let recipient = Recipient::generate();
    let secret = if secret.is_empty() {
        Vec::new()
    } else {
        boxed(engine, secret)
    };
    let (threshold, shares) = if kind == SealKind::Shares {
        (2, 3)
    } else {
        (0, 0)
    };
    let change = call(
        engine,
        &Initialize {
            kind,
            threshold,
            shares,
            secret: &secret,
            recipient: recipient.public(),
        },
    )
    .unwrap();
    let List(boxes) = call(
        engine,
        &Confirm {
            version: change.version,
        },
    )
    .unwrap()
    .shares;
    (
        change.seal,
        boxes
            .iter()
            .map(|sealed| recipient.open(PURPOSE_SHARE, sealed).ok().unwrap())
            .collect(),
    )
}

fn open_engine() -> (KeyEngine, Vec<u8>) {
    let engine = engine();
    let (seal, _) = initialize(&engine, SealKind::KeyFile, &[9; 32]);
    (engine, seal)
}

fn unseal(engine: &KeyEngine, secret: &[u8]) -> UnsealProgress {
    call(
        engine,
        &Unseal {
            secret: &boxed(engine, secret),
        },
    )
    .unwrap()
}

fn reopened(seal: &[u8]) -> KeyEngine {
    let engine = unsealed(seal);
    compare(&engine);
    engine
}

/// Returns an engine that has unsealed `seal`, but has not compared a store with its anchor yet.
fn unsealed(seal: &[u8]) -> KeyEngine {
    let engine = engine();
    call(&engine, &LoadSeal { seal }).unwrap();
    assert_eq!(unseal(&engine, &[9; 32]).outcome, UnsealOutcome::Opened);
    engine
}

/// Describes an empty store that has no anchor statement, in the store or in the anchor file.
fn nothing() -> Found<'static> {
    Found {
        root: [0; 32],
        store: b"",
        first: b"",
        second: b"",
    }
}

/// Makes the engine accept an empty store as matching its anchor, for tests that need usable keys
/// but no store.
fn compare(engine: &KeyEngine) {
    let accepted = AcceptAnchor {
        found: nothing(),
        sequence: 0,
    };
    let statement = call(engine, &accepted).unwrap().statement;
    let found = Found {
        store: &statement,
        first: &statement,
        ..nothing()
    };
    assert_eq!(call(engine, &CheckAnchor { found }).unwrap().fit, Fit::Fits);
}

fn attributes(spec: Spec, usage: Usage) -> Attributes<'static> {
    Attributes {
        identity: b"000000000000/key-1",
        placement: b"us-east-1",
        owner: 0,
        spec,
        usage,
        origin: Origin::Generated,
        state: State::Enabled,
        version: 1,
        wrapping: None,
    }
}

fn new_key(engine: &KeyEngine) -> NewKey {
    call(
        engine,
        &GenerateKey {
            attributes: attributes(Spec::Symmetric, Usage::EncryptDecrypt),
        },
    )
    .unwrap()
}

fn encrypt(engine: &KeyEngine, token: &[u8], context: &[u8], plaintext: &[u8]) -> Vec<u8> {
    call(
        engine,
        &Encrypt {
            token,
            scheme: EncryptionScheme::Symmetric,
            context,
            plaintext,
        },
    )
    .unwrap()
    .ciphertext
}

fn decrypt(
    engine: &KeyEngine,
    token: &[u8],
    context: &[u8],
    ciphertext: &[u8],
) -> Result<Vec<u8>, Code> {
    call(
        engine,
        &Decrypt {
            token,
            scheme: EncryptionScheme::Symmetric,
            recipient: b"",
            context,
            ciphertext,
        },
    )
    .map(|reply| reply.plaintext.expose().clone())
}

#[test]
fn nothing_but_status_works_without_a_domain() {
    let engine = engine();
    assert!(matches!(
        call(&engine, &GetStatus {}).unwrap().phase,
        Phase::Empty
    ));
    assert_eq!(
        call(
            &engine,
            &GenerateRandom {
                length: 8,
                recipient: b""
            }
        )
        .err(),
        Some(Code::Sealed)
    );
    assert_eq!(call(&engine, &RotateDomain {}).err(), Some(Code::Sealed));
    assert_eq!(call(&engine, &GetStoreKeys {}).err(), Some(Code::Sealed));
    assert_eq!(
        call(&engine, &Confirm { version: 1 }).err(),
        Some(Code::NothingPending)
    );
}

#[test]
fn a_failed_self_test_stops_everything_but_status() {
    let engine = engine_with(None);
    assert!(matches!(
        call(&engine, &GetStatus {}).unwrap().phase,
        Phase::Failed
    ));
    assert_eq!(
        call(&engine, &LoadSeal { seal: b"x" }).err(),
        Some(Code::Failed)
    );
}

#[test]
fn other_sessions_are_refused() {
    let (engine, _) = open_engine();
    assert_eq!(
        call_as(
            &engine,
            1,
            &GenerateRandom {
                length: 8,
                recipient: b""
            }
        )
        .err(),
        Some(Code::UnknownSession)
    );
    let mut foreign = attributes(Spec::Symmetric, Usage::EncryptDecrypt);
    foreign.owner = 5;
    assert_eq!(
        call(
            &engine,
            &GenerateKey {
                attributes: foreign
            }
        )
        .err(),
        Some(Code::NotOwner)
    );
}

#[test]
fn a_domain_takes_effect_only_when_confirmed() {
    let engine = engine();
    let secret = boxed(&engine, &[9; 32]);
    let change = call(
        &engine,
        &Initialize {
            kind: SealKind::KeyFile,
            threshold: 0,
            shares: 0,
            secret: &secret,
            recipient: [0; 32],
        },
    )
    .unwrap();
    assert_eq!(
        call(
            &engine,
            &GenerateRandom {
                length: 8,
                recipient: b""
            }
        )
        .err(),
        Some(Code::Sealed)
    );
    assert_eq!(
        call(
            &engine,
            &Confirm {
                version: change.version + 1
            }
        )
        .err(),
        Some(Code::NothingPending)
    );
    call(
        &engine,
        &Confirm {
            version: change.version,
        },
    )
    .unwrap();
    assert!(
        call(
            &engine,
            &GenerateRandom {
                length: 8,
                recipient: b""
            }
        )
        .is_ok()
    );
}

#[test]
fn keys_outlive_the_process() {
    let (engine, seal) = open_engine();
    let key = new_key(&engine);
    let ciphertext = encrypt(&engine, &key.token, b"context", b"hello");
    let store_keys = call(&engine, &GetStoreKeys {}).unwrap();
    let later = reopened(&seal);
    assert_eq!(
        decrypt(&later, &key.token, b"context", &ciphertext).unwrap(),
        b"hello"
    );
    assert!(
        call(&later, &GetStoreKeys {})
            .unwrap()
            .seal
            .matches(store_keys.seal.expose())
    );
}

#[test]
fn wrong_secrets_leave_the_domain_sealed() {
    let (_, seal) = open_engine();
    let engine = engine();
    call(&engine, &LoadSeal { seal: &seal }).unwrap();
    assert_eq!(
        unseal(&engine, &[8; 32]).outcome,
        UnsealOutcome::SecretWrong
    );
    assert!(matches!(
        call(&engine, &GetStatus {}).unwrap().phase,
        Phase::Sealed
    ));
    assert_eq!(
        call(
            &engine,
            &Unseal {
                secret: b"not a box"
            }
        )
        .err(),
        Some(Code::Malformed)
    );
}

#[test]
fn a_passphrase_seals_and_unseals() {
    let first = engine();
    let (seal, _) = initialize(&first, SealKind::Passphrase, b"correct horse battery");
    let engine = engine();
    call(&engine, &LoadSeal { seal: &seal }).unwrap();
    assert_eq!(
        unseal(&engine, b"correct horse batterx").outcome,
        UnsealOutcome::SecretWrong
    );
    assert_eq!(
        unseal(&engine, b"correct horse battery").outcome,
        UnsealOutcome::Opened
    );
}

#[test]
fn shares_unseal_and_a_bad_one_is_named() {
    let first = engine();
    let (seal, shares) = initialize(&first, SealKind::Shares, b"");
    let engine = engine();
    call(&engine, &LoadSeal { seal: &seal }).unwrap();
    let steps = |secret: &[u8]| {
        let progress = unseal(&engine, secret);
        (progress.outcome, progress.share, progress.given)
    };
    let mut wrong = crate::share::UnsealShare::from_bytes(shares[1].expose())
        .ok()
        .unwrap();
    wrong.value.expose_mut()[0] ^= 1;
    assert_eq!(steps(b"garbage"), (UnsealOutcome::SecretWrong, 0, 0));
    assert_eq!(
        steps(shares[2].expose()),
        (UnsealOutcome::ShareAccepted, 3, 1)
    );
    assert_eq!(steps(shares[2].expose()), (UnsealOutcome::ShareKnown, 3, 1));
    assert_eq!(
        steps(wrong.to_bytes().expose()),
        (UnsealOutcome::ShareWrong, 2, 1)
    );
    assert_eq!(steps(shares[0].expose()).0, UnsealOutcome::Opened);
}

#[test]
fn a_seal_with_any_flipped_byte_does_not_open() {
    let (_, seal) = open_engine();
    for at in 0..seal.len() {
        let mut flipped = seal.clone();
        flipped[at] ^= 1;
        let engine = engine();
        let opened = call(&engine, &LoadSeal { seal: &flipped }).is_ok()
            && unseal(&engine, &[9; 32]).outcome == UnsealOutcome::Opened;
        assert!(!opened, "byte {at}");
    }
}

#[test]
fn every_flipped_byte_of_a_token_is_refused_even_when_the_key_is_cached() {
    let (engine, _) = open_engine();
    let key = new_key(&engine);
    encrypt(&engine, &key.token, b"", b"warm");
    for at in 0..key.token.len() {
        let mut flipped = key.token.clone();
        flipped[at] ^= 1;
        let answer = call(
            &engine,
            &Encrypt {
                token: &flipped,
                scheme: EncryptionScheme::Symmetric,
                context: b"",
                plaintext: b"x",
            },
        );
        assert_eq!(answer.err(), Some(Code::TokenRefused), "byte {at}");
    }
}

#[test]
fn every_altered_ciphertext_or_context_gets_the_same_error() {
    let (engine, _) = open_engine();
    let key = new_key(&engine);
    let ciphertext = encrypt(&engine, &key.token, b"context", b"hello");
    assert_eq!(ciphertext.len(), 5 + 114);
    assert_eq!(
        decrypt(&engine, &key.token, b"context", &ciphertext).unwrap(),
        b"hello"
    );
    for at in 0..ciphertext.len() {
        let mut flipped = ciphertext.clone();
        flipped[at] ^= 1;
        // Byte 2 is the `Maker`, whose values 2 and 3 differ in this bit. That header stays well
        // formed, so authentication must reject it.
        assert_eq!(
            decrypt(&engine, &key.token, b"context", &flipped).err(),
            Some(Code::CiphertextRefused),
            "byte {at}"
        );
        assert_eq!(
            decrypt(&engine, &key.token, b"context", &ciphertext[..at]).err(),
            Some(Code::CiphertextRefused),
            "cut {at}"
        );
    }
    assert_eq!(
        decrypt(&engine, &key.token, b"other", &ciphertext).err(),
        Some(Code::CiphertextRefused)
    );
    assert_eq!(
        decrypt(&engine, &new_key(&engine).token, b"context", &ciphertext).err(),
        Some(Code::CiphertextRefused)
    );
}

#[test]
fn the_state_in_a_key_token_decides_whether_the_key_can_be_used() {
    let (engine, _) = open_engine();
    let key = new_key(&engine);
    let disabled = call(
        &engine,
        &SetState {
            token: &key.token,
            state: State::Disabled,
        },
    )
    .unwrap()
    .token;
    let refused = call(
        &engine,
        &Encrypt {
            token: &disabled,
            scheme: EncryptionScheme::Symmetric,
            context: b"",
            plaintext: b"x",
        },
    );
    assert_eq!(refused.err(), Some(Code::KeyStateRefused));
    let enabled = call(
        &engine,
        &SetState {
            token: &disabled,
            state: State::Enabled,
        },
    )
    .unwrap()
    .token;
    let ciphertext = encrypt(&engine, &enabled, b"", b"x");
    assert_eq!(decrypt(&engine, &enabled, b"", &ciphertext).unwrap(), b"x");
    let pending = call(
        &engine,
        &SetState {
            token: &enabled,
            state: State::PendingDeletion,
        },
    )
    .unwrap()
    .token;
    assert_eq!(
        decrypt(&engine, &pending, b"", &ciphertext).err(),
        Some(Code::KeyStateRefused)
    );
}

#[test]
fn data_keys_decrypt_and_one_form_shows_no_plaintext() {
    let (engine, _) = open_engine();
    let token = new_key(&engine).token;
    let both = call(
        &engine,
        &GenerateDataKey {
            token: &token,
            recipient: b"",
            context: b"c",
            length: 32,
        },
    )
    .unwrap();
    assert_eq!(
        &decrypt(&engine, &token, b"c", &both.ciphertext).unwrap(),
        both.plaintext.expose()
    );
    assert_eq!(both.ciphertext[..5], [1, 2, 3, 0, 0x78]);
    let only = call(
        &engine,
        &GenerateDataKeyWithoutPlaintext {
            token: &token,
            context: b"c",
            length: 16,
        },
    )
    .unwrap();
    assert_eq!(
        decrypt(&engine, &token, b"c", &only.ciphertext)
            .unwrap()
            .len(),
        16
    );
    for length in [0, 1025] {
        assert_eq!(
            call(
                &engine,
                &GenerateDataKey {
                    token: &token,
                    recipient: b"",
                    context: b"",
                    length
                }
            )
            .err(),
            Some(Code::Malformed)
        );
    }
}

#[test]
fn re_encryption_moves_between_keys() {
    let (engine, _) = open_engine();
    let (one, two) = (new_key(&engine).token, new_key(&engine).token);
    let ciphertext = encrypt(&engine, &one, b"a", b"hello");
    let moved = call(
        &engine,
        &ReEncrypt {
            source: &one,
            source_scheme: EncryptionScheme::Symmetric,
            source_context: b"a",
            ciphertext: &ciphertext,
            destination: &two,
            destination_scheme: EncryptionScheme::Symmetric,
            destination_context: b"b",
        },
    );
    let moved = moved.unwrap().ciphertext;
    assert_eq!(decrypt(&engine, &two, b"b", &moved).unwrap(), b"hello");
    assert_eq!(
        decrypt(&engine, &one, b"a", &moved).err(),
        Some(Code::CiphertextRefused)
    );
}

#[test]
fn rotation_keeps_old_tokens_until_their_epoch_is_retired() {
    let (engine, _) = open_engine();
    let old = new_key(&engine).token;
    let ciphertext = encrypt(&engine, &old, b"", b"x");
    let change = call(&engine, &RotateDomain {}).unwrap();
    assert_eq!(
        call(&engine, &RotateDomain {}).err(),
        Some(Code::ChangePending)
    );
    call(
        &engine,
        &Confirm {
            version: change.version,
        },
    )
    .unwrap();
    let rewrapped = call(&engine, &Rewrap { token: &old }).unwrap().token;
    assert_eq!(decrypt(&engine, &old, b"", &ciphertext).unwrap(), b"x");
    assert_eq!(
        call(&engine, &RetireEpoch { epoch: 2 }).err(),
        Some(Code::EpochRefused),
        "current"
    );
    let change = call(&engine, &RetireEpoch { epoch: 1 }).unwrap();
    assert_eq!(
        decrypt(&engine, &old, b"", &ciphertext).unwrap(),
        b"x",
        "not before it is confirmed"
    );
    call(
        &engine,
        &Confirm {
            version: change.version,
        },
    )
    .unwrap();
    assert_eq!(
        decrypt(&engine, &old, b"", &ciphertext).err(),
        Some(Code::TokenRefused)
    );
    assert_eq!(
        decrypt(&engine, &rewrapped, b"", &ciphertext).unwrap(),
        b"x"
    );
    assert_eq!(
        decrypt(&reopened(&change.seal), &rewrapped, b"", &ciphertext).unwrap(),
        b"x"
    );
}

#[test]
fn only_a_later_genuine_seal_is_adopted() {
    let (leader, first) = open_engine();
    let follower = reopened(&first);
    let adopt = |seal: &[u8]| call(&follower, &AdoptSeal { seal });
    let epoch = || call(&follower, &GetStatus {}).unwrap().epoch;
    let second = call(&leader, &RotateDomain {}).unwrap().seal;
    let mut altered = second.clone();
    *altered.last_mut().unwrap() ^= 1;
    assert_eq!((adopt(&altered), epoch()), (Err(Code::SealUnreadable), 1));
    for _ in 0..2 {
        assert_eq!((adopt(&second), epoch()), (Ok(()), 2));
    }
    assert_eq!((adopt(&first), epoch()), (Err(Code::SealUnreadable), 2));
    assert_eq!(
        call(&engine(), &AdoptSeal { seal: &second }),
        Err(Code::Sealed)
    );
}

#[test]
fn an_abandoned_change_has_no_effect() {
    let (engine, _) = open_engine();
    let change = call(&engine, &RotateDomain {}).unwrap();
    call(
        &engine,
        &Abandon {
            version: change.version,
        },
    )
    .unwrap();
    assert_eq!(call(&engine, &GetStatus {}).unwrap().epoch, 1);
    assert_eq!(
        call(
            &engine,
            &Confirm {
                version: change.version
            }
        )
        .err(),
        Some(Code::NothingPending)
    );
}

#[test]
fn signing_keys_are_derived_as_in_signature_version_4() {
    let (engine, _) = open_engine();
    let made = call(
        &engine,
        &GenerateSecret {
            attributes: attributes(Spec::SigningSecret, Usage::DeriveSigningKey),
        },
    )
    .unwrap();
    assert_eq!(made.secret.expose().len(), SECRET_TEXT_LENGTH);
    let derive = DeriveSigningKey {
        token: &made.token,
        prefix: b"AWS4",
        first: b"20261122",
        second: b"us-east-1",
        third: b"kms",
        fourth: b"aws4_request",
    };
    let derived = call(&engine, &derive).unwrap();
    let mut expected = [b"AWS4", made.secret.expose().as_slice()].concat();
    for label in ["20261122", "us-east-1", "kms", "aws4_request"] {
        expected = strongroom_crypto::hmac::HmacSha256::new(&expected)
            .sign(&[label.as_bytes()])
            .to_vec();
    }
    assert!(derived.key.matches(&expected));
    let other_day = DeriveSigningKey {
        first: b"20271122",
        ..derive
    };
    assert_eq!(call(&engine, &other_day).err(), Some(Code::UsageRefused));
}

#[test]
fn links_are_verified_and_never_signed() {
    let (engine, _) = open_engine();
    let made = GenerateSecret {
        attributes: attributes(Spec::SigningSecret, Usage::DeriveSigningKey),
    };
    let made = call(&engine, &made).unwrap();
    let tag = strongroom_crypto::hmac::sha1(made.secret.expose(), b"GET");
    let verify = |message: &[u8], signature: &[u8]| {
        let token = &made.token;
        let command = VerifyLink {
            token,
            message,
            signature,
        };
        call(&engine, &command).err()
    };
    assert_eq!(verify(b"GET", &tag), None);
    assert_eq!(verify(b"PUT", &tag), Some(Code::SignatureRefused));
    assert_eq!(verify(b"GET", &tag[..19]), Some(Code::SignatureRefused));
    assert_eq!(verify(&[0; 4097], &tag), Some(Code::InputRefused));
}

#[test]
fn material_ids_depend_on_identity_and_not_on_placement() {
    let (engine, _) = open_engine();
    let material = [1; 32];
    let id = |identity| super::material::material_id(Spec::Symmetric, &material, identity);
    assert_ne!(id(b"a"), id(b"b"));
    assert_ne!(new_key(&engine).material_id, new_key(&engine).material_id);
}

#[test]
fn hostile_bodies_never_panic() {
    let (engine, _) = open_engine();
    let body = encode(&Encrypt {
        token: &new_key(&engine).token,
        scheme: EncryptionScheme::Symmetric,
        context: b"c",
        plaintext: b"p",
    });
    for (number, _) in TABLE {
        for length in 0..body.len() {
            let mut out = Vec::new();
            engine.handle(
                &RequestFrame {
                    id: 1,
                    session: 0,
                    command: *number,
                    body: &body[..length],
                },
                &mut out,
            );
            assert!(decode::<ReplyFrame<'_>>(&out).is_ok());
        }
    }
}
