//! Tests of spare RSA key pairs: they are generated only after RSA was requested, they answer a
//! request without delay, and each is handed out once.

use strongroom_crypto::signature::RsaKeySize;
use strongroom_key_protocol::scheme::{SignatureInput, SignatureScheme};

use super::*;
use crate::engine::InLane;
use crate::keys::rsa_pool::{RsaPairs, RsaPool};

fn in_lane<'a, C: Command<'a>>(engine: &KeyEngine, command: &C) -> (InLane, Vec<u8>) {
    let body = encode(command);
    let request = RequestFrame {
        id: 7,
        session: 0,
        command: C::NUMBER,
        body: &body,
    };
    let mut out = Vec::new();
    let done = engine.handle_in_lane(&request, &mut out);
    (done, out)
}

fn fill(engine: &KeyEngine) -> usize {
    let mut made = 0;
    while engine.wants_spare() {
        engine.make_spare();
        made += 1;
    }
    made
}

fn rsa_2048(usage: Usage) -> GenerateKey<'static> {
    GenerateKey {
        attributes: attributes(Spec::Rsa2048, usage),
    }
}

#[test]
fn spares_are_made_once_rsa_was_asked_for_and_answer_at_once() {
    let (engine, _) = open_engine();
    assert!(!engine.wants_spare(), "nobody asked");
    let command = rsa_2048(Usage::SignVerify);
    let (done, out) = in_lane(&engine, &command);
    assert_eq!((done, out.len()), (InLane::TakesLong, 0));
    assert_eq!(fill(&engine), 4, "of the size that was asked for only");

    let tokens = [(); 4].map(|()| {
        let (done, out) = in_lane(&engine, &command);
        assert_eq!(done, InLane::DoneWithSpare);
        let reply: ReplyFrame<'_> = decode(&out).unwrap();
        decode::<NewKey>(reply.body).unwrap()
    });
    for (at, one) in tokens.iter().enumerate() {
        for other in &tokens[..at] {
            assert_ne!(one.material_id, other.material_id);
        }
    }
    assert_eq!(in_lane(&engine, &command).0, InLane::TakesLong);
    assert!(engine.wants_spare());
}

#[test]
fn a_refused_command_leaves_its_spare() {
    let (engine, _) = open_engine();
    let _takes_long = in_lane(&engine, &rsa_2048(Usage::SignVerify));
    fill(&engine);
    let (done, out) = in_lane(&engine, &rsa_2048(Usage::KeyAgreement));
    assert_eq!(done, InLane::DoneWithSpare);
    let reply: ReplyFrame<'_> = decode(&out).unwrap();
    assert_eq!(reply.status, Code::UsageRefused.number());
    assert!(!engine.wants_spare());
}

#[test]
fn generating_an_audit_key_does_not_start_the_pool_of_spares() {
    let (engine, _) = open_engine();
    let command = rsa_2048(Usage::SignAudit);
    assert_eq!(in_lane(&engine, &command).0, InLane::TakesLong);
    assert!(call(&engine, &command).is_ok() && !engine.wants_spare());
}

#[test]
fn only_rsa_and_argon2_take_long() {
    let engine = engine();
    for spec in Spec::ALL {
        let expected = match spec {
            Spec::Rsa2048 | Spec::Rsa3072 | Spec::Rsa4096 => InLane::TakesLong,
            _ => InLane::Done,
        };
        let attributes = attributes(*spec, Usage::SignVerify);
        let wrapping = Attributes {
            usage: Usage::Unwrap,
            wrapping: Some(super::import::wrapping(WrappingScheme::OaepSha1)),
            ..attributes.clone()
        };
        let pair = GenerateDataKeyPair {
            token: b"",
            context: b"",
            spec: *spec,
            recipient: b"",
        };
        let sealed = GenerateDataKeyPairWithoutPlaintext {
            token: b"",
            context: b"",
            spec: *spec,
        };
        let found = [
            in_lane(&engine, &GenerateKey { attributes }).0,
            in_lane(
                &engine,
                &GenerateWrappingKey {
                    attributes: wrapping,
                },
            )
            .0,
            in_lane(&engine, &pair).0,
            in_lane(&engine, &sealed).0,
        ];
        assert_eq!(found, [expected; 4], "{spec:?}");
    }
    let unseal = Unseal { secret: b"x" };
    assert_eq!(in_lane(&engine, &unseal).0, InLane::TakesLong);
}

#[test]
fn only_private_keys_of_rsa_and_signatures_of_ml_dsa_take_milliseconds() {
    let engine = engine();
    let pace = |is_slow| match is_slow {
        true => InLane::TakesMilliseconds,
        false => InLane::Done,
    };
    for scheme in SignatureScheme::ALL {
        let name = format!("{scheme:?}");
        let sign = Sign {
            token: b"",
            scheme: *scheme,
            input: SignatureInput::Message,
            message: b"",
        };
        let verify = Verify {
            token: b"",
            scheme: *scheme,
            input: SignatureInput::Message,
            message: b"",
            signature: b"",
        };
        let is_slow = name.starts_with("Rsa") || name.starts_with("MlDsa");
        assert_eq!(in_lane(&engine, &sign).0, pace(is_slow), "{name}");
        assert_eq!(in_lane(&engine, &verify).0, InLane::Done, "{name}");
    }
    for scheme in EncryptionScheme::ALL {
        let name = format!("{scheme:?}");
        let decrypt = Decrypt {
            token: b"",
            scheme: *scheme,
            context: b"",
            ciphertext: b"",
            recipient: b"",
        };
        let encrypt = Encrypt {
            token: b"",
            scheme: *scheme,
            context: b"",
            plaintext: b"",
        };
        let is_slow = name.starts_with("Oaep");
        assert_eq!(in_lane(&engine, &decrypt).0, pace(is_slow), "{name}");
        assert_eq!(in_lane(&engine, &encrypt).0, InLane::Done, "{name}");
    }
}

#[test]
fn an_import_takes_as_long_as_its_wrapping_key_and_its_material() {
    let engine = engine();
    for (of, scheme, spec, expected) in [
        (
            Spec::Rsa3072,
            WrappingScheme::OaepSha256,
            Spec::Symmetric,
            InLane::TakesMilliseconds,
        ),
        (
            Spec::Sm2,
            WrappingScheme::Sm2,
            Spec::Symmetric,
            InLane::Done,
        ),
        (
            Spec::Rsa4096,
            WrappingScheme::AesSha256,
            Spec::Rsa2048,
            InLane::TakesLong,
        ),
    ] {
        let bound = Attributes {
            wrapping: Some(super::import::wrapping(scheme)),
            ..attributes(of, Usage::Unwrap)
        };
        let import = ImportKey {
            wrapping: &TokenHeader::write(1, &[7; 24], &bound),
            wrapped: b"",
            attributes: attributes(spec, Usage::EncryptDecrypt),
        };
        assert_eq!(
            in_lane(&engine, &import).0,
            expected,
            "{spec:?} under {of:?}"
        );
    }
}

#[test]
fn a_pair_of_another_size_is_not_handed_out() {
    let pool = RsaPool::default();
    assert!(RsaPairs::reserve(&pool, RsaKeySize::Rsa2048).is_none());
    pool.make_spare();
    let pairs = RsaPairs::reserve(&pool, RsaKeySize::Rsa2048).unwrap();
    assert_eq!(pairs.pair(RsaKeySize::Rsa3072).size(), RsaKeySize::Rsa3072);
}
