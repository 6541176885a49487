use strongroom_aws::kms::MessageType::{Digest, ExternalMu, PreHash, Raw};
use strongroom_aws::kms::SigningAlgorithmSpec as Algorithm;
use strongroom_core::storage::records::KeySpec;
use strongroom_key_protocol::scheme::SignatureInput;

use super::message_form;

#[test]
fn each_algorithm_accepts_only_its_message_types_and_lengths() {
    let any = Some((SignatureInput::Message, None));
    let digest = |length| Some((SignatureInput::Digest, Some(length)));
    for (algorithm, raw, hashed, mu) in [
        (Algorithm::RsassaPkcs1V15Sha256, any, digest(32), None),
        (Algorithm::RsassaPkcs1V15Sha384, any, digest(48), None),
        (Algorithm::RsassaPkcs1V15Sha512, any, digest(64), None),
        (Algorithm::RsassaPssSha256, any, digest(32), None),
        (Algorithm::RsassaPssSha384, any, digest(48), None),
        (Algorithm::RsassaPssSha512, any, digest(64), None),
        (Algorithm::EcdsaSha256, any, digest(32), None),
        (Algorithm::EcdsaSha384, any, digest(48), None),
        (Algorithm::EcdsaSha512, any, digest(64), None),
        (Algorithm::Sm2Dsa, any, digest(32), None),
        (Algorithm::Ed25519Sha512, any, None, None),
        (
            Algorithm::Ed25519PhSha512,
            any,
            Some((SignatureInput::Message, Some(64))),
            None,
        ),
        (
            Algorithm::MlDsaShake256,
            any,
            None,
            Some((SignatureInput::ExternalMu, Some(64))),
        ),
    ] {
        let pre_hash = digest(64).filter(|_| algorithm == Algorithm::Ed25519PhSha512);
        for (message_type, expected) in [
            (Raw, raw),
            (Digest, hashed),
            (ExternalMu, mu),
            (PreHash, pre_hash),
        ] {
            let found = message_form(algorithm, message_type).map(|form| (form.input, form.length));
            assert_eq!(found, expected, "{algorithm:?} {message_type:?}");
        }
    }
}

#[test]
fn every_algorithm_of_every_spec_takes_some_message() {
    for spec in KeySpec::ALL {
        for algorithm in spec.signing_algorithms() {
            let accepted =
                [Raw, Digest, ExternalMu].map(|one| message_form(*algorithm, one).is_some());
            assert!(accepted.contains(&true), "{spec:?} {algorithm:?}");
        }
    }
}
