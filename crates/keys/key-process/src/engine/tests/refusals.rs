//! Runs every command that uses a key with every kind of key, in every state. A key with the wrong
//! spec, usage or state must be refused.

use strongroom_key_protocol::scheme::{SignatureInput, SignatureScheme};

use super::every_key::{USAGES, generate};
use super::*;

type Use = (
    &'static str,
    Usage,
    Spec,
    fn(&KeyEngine, &[u8]) -> Option<Code>,
);

/// Every command that uses a key, with a spec that it fits.
const USES: &[Use] = &[
    (
        "Encrypt",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| call(engine, &encrypt_by(token, EncryptionScheme::Symmetric)).err(),
    ),
    (
        "Encrypt, OAEP",
        Usage::EncryptDecrypt,
        Spec::Rsa2048,
        |engine, token| call(engine, &encrypt_by(token, EncryptionScheme::OaepSha256)).err(),
    ),
    (
        "Encrypt, SM2",
        Usage::EncryptDecrypt,
        Spec::Sm2,
        |engine, token| call(engine, &encrypt_by(token, EncryptionScheme::Sm2)).err(),
    ),
    (
        "Decrypt",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| call(engine, &decrypt_by(token, EncryptionScheme::Symmetric)).err(),
    ),
    (
        "Decrypt, OAEP",
        Usage::EncryptDecrypt,
        Spec::Rsa2048,
        |engine, token| call(engine, &decrypt_by(token, EncryptionScheme::OaepSha1)).err(),
    ),
    (
        "ReEncrypt from",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| {
            let good = new_key(engine).token;
            call(engine, &re_encrypt(token, &good)).err()
        },
    ),
    (
        "ReEncrypt to",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| {
            let good = new_key(engine).token;
            call(engine, &re_encrypt(&good, token)).err()
        },
    ),
    (
        "GenerateDataKey",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| {
            let command = GenerateDataKey {
                token,
                context: b"",
                length: 32,
                recipient: b"",
            };
            call(engine, &command).err()
        },
    ),
    (
        "GenerateDataKeyWithoutPlaintext",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| {
            let command = GenerateDataKeyWithoutPlaintext {
                token,
                context: b"",
                length: 32,
            };
            call(engine, &command).err()
        },
    ),
    (
        "GenerateDataKeyPair",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| {
            let command = GenerateDataKeyPair {
                token,
                context: b"",
                spec: Spec::EccP256,
                recipient: b"",
            };
            call(engine, &command).err()
        },
    ),
    (
        "GenerateDataKeyPairWithoutPlaintext",
        Usage::EncryptDecrypt,
        Spec::Symmetric,
        |engine, token| {
            let command = GenerateDataKeyPairWithoutPlaintext {
                token,
                context: b"",
                spec: Spec::EccP256,
            };
            call(engine, &command).err()
        },
    ),
    (
        "Sign, RSA",
        Usage::SignVerify,
        Spec::Rsa2048,
        |engine, token| call(engine, &sign(token, SignatureScheme::RsaPssSha256)).err(),
    ),
    (
        "Sign, P-384",
        Usage::SignVerify,
        Spec::EccP384,
        |engine, token| call(engine, &sign(token, SignatureScheme::EcdsaSha384)).err(),
    ),
    (
        "Sign, P-521",
        Usage::SignVerify,
        Spec::EccP521,
        |engine, token| call(engine, &sign(token, SignatureScheme::EcdsaSha512)).err(),
    ),
    (
        "Sign, Ed25519",
        Usage::SignVerify,
        Spec::Ed25519,
        |engine, token| call(engine, &sign(token, SignatureScheme::Ed25519)).err(),
    ),
    (
        "Sign, SM2",
        Usage::SignVerify,
        Spec::Sm2,
        |engine, token| call(engine, &sign(token, SignatureScheme::Sm2)).err(),
    ),
    (
        "Verify",
        Usage::SignVerify,
        Spec::Ed25519,
        |engine, token| {
            let command = Verify {
                token,
                scheme: SignatureScheme::Ed25519,
                input: SignatureInput::Message,
                message: b"m",
                signature: b"s",
            };
            call(engine, &command).err()
        },
    ),
    (
        "GenerateMac",
        Usage::GenerateVerifyMac,
        Spec::Hmac256,
        |engine, token| {
            call(
                engine,
                &GenerateMac {
                    token,
                    message: b"m",
                },
            )
            .err()
        },
    ),
    (
        "VerifyMac",
        Usage::GenerateVerifyMac,
        Spec::Hmac256,
        |engine, token| {
            let command = VerifyMac {
                token,
                message: b"m",
                mac: b"c",
            };
            call(engine, &command).err()
        },
    ),
    (
        "DeriveSharedSecret",
        Usage::KeyAgreement,
        Spec::EccP256,
        |engine, token| {
            let command = DeriveSharedSecret {
                token,
                public: b"p",
                recipient: b"",
            };
            call(engine, &command).err()
        },
    ),
    (
        "Encapsulate",
        Usage::EncapsulateDecapsulate,
        Spec::MlKem512,
        |engine, token| call(engine, &Encapsulate { token }).err(),
    ),
    (
        "Decapsulate",
        Usage::EncapsulateDecapsulate,
        Spec::MlKem512,
        |engine, token| {
            let command = Decapsulate {
                token,
                ciphertext: b"c",
            };
            call(engine, &command).err()
        },
    ),
    (
        "SignCheckpoint",
        Usage::SignAudit,
        Spec::Ed25519,
        |engine, token| {
            let command = SignCheckpoint {
                token,
                writer: [1; 16],
                sequence: 1,
                link: [2; 32],
            };
            call(engine, &command).err()
        },
    ),
    (
        "SignDigest",
        Usage::SignAudit,
        Spec::Rsa2048,
        |engine, token| {
            let message = b"m";
            call(engine, &SignDigest { token, message }).err()
        },
    ),
    (
        "DeriveSigningKey",
        Usage::DeriveSigningKey,
        Spec::SigningSecret,
        |engine, token| {
            let command = DeriveSigningKey {
                token,
                prefix: b"AWS4",
                first: b"20261122",
                second: b"us-east-1",
                third: b"kms",
                fourth: b"aws4_request",
            };
            call(engine, &command).err()
        },
    ),
    (
        "VerifyLink",
        Usage::DeriveSigningKey,
        Spec::SigningSecret,
        |engine, token| {
            let command = VerifyLink {
                token,
                message: b"m",
                signature: b"s",
            };
            call(engine, &command).err()
        },
    ),
    (
        "VerifyCode",
        Usage::VerifyCode,
        Spec::CodeSeed,
        |engine, token| {
            let command = VerifyCode {
                token,
                code: b"c",
                ahead: 0,
                last: 0,
            };
            call(engine, &command).err()
        },
    ),
    (
        "SynchronizeCodes",
        Usage::VerifyCode,
        Spec::CodeSeed,
        |engine, token| {
            let command = SynchronizeCodes {
                token,
                first: b"c",
                second: b"c",
                last: 0,
            };
            call(engine, &command).err()
        },
    ),
];

fn encrypt_by(token: &[u8], scheme: EncryptionScheme) -> Encrypt<'_> {
    Encrypt {
        token,
        scheme,
        context: b"",
        plaintext: b"x",
    }
}

fn decrypt_by(token: &[u8], scheme: EncryptionScheme) -> Decrypt<'_> {
    Decrypt {
        token,
        scheme,
        context: b"",
        ciphertext: b"x",
        recipient: b"",
    }
}

fn re_encrypt<'a>(source: &'a [u8], destination: &'a [u8]) -> ReEncrypt<'a> {
    ReEncrypt {
        source,
        source_scheme: EncryptionScheme::Symmetric,
        source_context: b"",
        ciphertext: b"x",
        destination,
        destination_scheme: EncryptionScheme::Symmetric,
        destination_context: b"",
    }
}

fn sign(token: &[u8], scheme: SignatureScheme) -> Sign<'_> {
    Sign {
        token,
        scheme,
        input: SignatureInput::Message,
        message: b"m",
    }
}

/// A key of every spec and usage that is quickly made.
fn keys(engine: &KeyEngine) -> Vec<(Spec, Usage, Vec<u8>)> {
    let mut keys: Vec<_> = USAGES
        .iter()
        .flat_map(|(usage, specs)| specs.iter().map(move |spec| (*spec, *usage)))
        .filter(|(spec, _)| !matches!(spec, Spec::Rsa3072 | Spec::Rsa4096))
        .map(|(spec, usage)| (spec, usage, generate(engine, spec, usage)))
        .collect();
    let of_secret = attributes(Spec::SigningSecret, Usage::DeriveSigningKey);
    let generate = GenerateSecret {
        attributes: of_secret,
    };
    let secret = call(engine, &generate).unwrap().token;
    keys.push((Spec::SigningSecret, Usage::DeriveSigningKey, secret));
    let attributes = attributes(Spec::CodeSeed, Usage::VerifyCode);
    let seed = call(engine, &GenerateCodeSeed { attributes })
        .unwrap()
        .token;
    keys.push((Spec::CodeSeed, Usage::VerifyCode, seed));
    let wrapping = super::import::new_wrapping_key(engine, Spec::Sm2, WrappingScheme::Sm2).token;
    keys.push((Spec::Sm2, Usage::Unwrap, wrapping));
    keys
}

/// Returns whether every command treats the two specs alike.
fn alike(one: Spec, other: Spec) -> bool {
    let class = |spec| match spec {
        Spec::Hmac224 | Spec::Hmac256 | Spec::Hmac384 | Spec::Hmac512 => Spec::Hmac256,
        Spec::MlKem512 | Spec::MlKem768 | Spec::MlKem1024 => Spec::MlKem512,
        other => other,
    };
    class(one) == class(other)
}

#[test]
fn every_command_refuses_keys_of_another_usage_or_spec() {
    let (engine, _) = open_engine();
    let keys = keys(&engine);
    for (name, usage, spec, run) in USES {
        for (key_spec, key_usage, token) in &keys {
            let agreement = *usage == Usage::KeyAgreement && key_usage == usage;
            let fits = agreement || (usage == key_usage && alike(*spec, *key_spec));
            let answer = run(&engine, token);
            let refused = answer == Some(Code::UsageRefused);
            assert_eq!(
                refused, !fits,
                "{name} {key_spec:?} {key_usage:?} {answer:?}"
            );
        }
    }
}

#[test]
fn every_command_refuses_keys_that_are_not_enabled() {
    let (engine, _) = open_engine();
    let keys = keys(&engine);
    for state in [State::Disabled, State::PendingDeletion] {
        for (name, usage, spec, run) in USES {
            let (_, _, token) = keys
                .iter()
                .find(|(key_spec, key_usage, _)| key_spec == spec && key_usage == usage)
                .unwrap();
            let token = call(&engine, &SetState { token, state }).unwrap().token;
            assert_eq!(run(&engine, &token), Some(Code::KeyStateRefused), "{name}");
        }
    }
}

#[test]
fn every_command_refuses_an_invalid_key_token() {
    let (engine, _) = open_engine();
    for (name, _, _, run) in USES {
        assert_eq!(
            run(&engine, b"no token"),
            Some(Code::TokenRefused),
            "{name}"
        );
    }
}

#[test]
fn generated_keys_say_that_they_were_generated() {
    let (engine, _) = open_engine();
    let imported = |spec, usage| Attributes {
        origin: Origin::Imported,
        ..attributes(spec, usage)
    };
    let key = GenerateKey {
        attributes: imported(Spec::Symmetric, Usage::EncryptDecrypt),
    };
    assert_eq!(call(&engine, &key).err(), Some(Code::Malformed));
    let secret = GenerateSecret {
        attributes: imported(Spec::SigningSecret, Usage::DeriveSigningKey),
    };
    assert_eq!(call(&engine, &secret).err(), Some(Code::Malformed));
    let other = GenerateSecret {
        attributes: attributes(Spec::Symmetric, Usage::EncryptDecrypt),
    };
    assert_eq!(call(&engine, &other).err(), Some(Code::UsageRefused));
}
