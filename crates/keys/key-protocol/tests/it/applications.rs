//! The encoding of the application protocol.

use proptest::prelude::*;
use strongroom_key_protocol::application::{self as api, Command, is_retryable};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::control;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Hash, KdfInput, Oaep, Parameter};
use strongroom_key_protocol::wire::{List, Malformed, decode, encode};

#[test]
fn command_numbers_are_unique_and_mechanisms_are_sorted() {
    for table in [api::TABLE, control::TABLE] {
        let mut numbers: Vec<u8> = table.iter().map(|(number, _)| *number).collect();
        numbers.dedup();
        assert_eq!(numbers.len(), table.len());
    }
    assert!(ckm::TABLE.is_sorted_by(|one, next| one.number < next.number));
    assert_eq!(ckm::find(ckm::AES_GCM).map(|row| row.name), Some("AES_GCM"));
    assert_eq!(ckm::find(0x9999), None);
}

#[test]
fn mutating_commands_are_not_retryable() {
    assert!(is_retryable(api::Sign::NUMBER));
    for number in [
        api::Login::NUMBER,
        api::GenerateKey::NUMBER,
        api::UpdateOperation::NUMBER,
    ] {
        assert!(!is_retryable(number));
    }
}

#[test]
fn error_codes_match_pkcs11() {
    // PKCS#11 3.1, pkcs11t.h.
    for (code, number) in [
        (ErrorCode::PinIncorrect, 0xa0),
        (ErrorCode::KeyHandleInvalid, 0x60),
        (ErrorCode::UserNotLoggedIn, 0x101),
        (ErrorCode::MechanismParamInvalid, 0x71),
    ] {
        assert_eq!(code.number(), number);
    }
}

#[test]
fn attributes_must_be_ordered_and_well_typed() {
    let mut set = AttributeSet::default();
    set.set_flag(cka::TOKEN, true);
    set.set_number(cka::CLASS, 4);
    set.set(cka::LABEL, b"a".as_slice());
    let bytes = set.encode();
    let golden = "00000000000800000000000000040000000100010100000003000161";
    assert_eq!(strongroom_base::hex::encode(&bytes), golden);
    let read = Attributes::read(&bytes).unwrap();
    assert_eq!(read.number(cka::CLASS), Some(4));
    assert_eq!(read.flag(cka::TOKEN), Some(true));
    assert_eq!(read.get(cka::LABEL), Some(b"a".as_slice()));
    assert_eq!(read.get(cka::ID), None);

    let one = |number: u32, value: &[u8]| {
        let mut set = AttributeSet::default();
        set.set(number, value);
        set.encode()
    };
    let twice = [one(cka::ID, b"1"), one(cka::ID, b"2")].concat();
    let deep = one(cka::WRAP_TEMPLATE, &one(cka::WRAP_TEMPLATE, &[]));
    for wrong in [
        twice,
        deep,
        one(cka::TOKEN, &[2]),
        one(cka::CLASS, &[1]),
        one(cka::START_DATE, b"2026"),
        one(cka::ALLOWED_MECHANISMS, &[0; 9]),
        bytes[..bytes.len() - 1].to_vec(),
    ] {
        assert_eq!(Attributes::read(&wrong), Err(Malformed), "{wrong:?}");
    }
    assert!(Attributes::read(&one(cka::WRAP_TEMPLATE, &one(cka::TOKEN, &[1]))).is_ok());
}

#[test]
fn kem_templates_default_to_empty() {
    for (class, number) in [
        (cka::class::PUBLIC_KEY, 0x4000_062a),
        (cka::class::PRIVATE_KEY, 0x4000_062b),
    ] {
        let mut key = AttributeSet::default();
        key.set_number(cka::CLASS, class);
        let default = Attributes::from_encoded(&key.encode()).default_of(1, number);
        assert_eq!(default, Some(Vec::new()));
    }
}

#[test]
fn parameters_round_trip() {
    let oaep = Oaep {
        hash: Hash::Sha256,
        mask: Hash::Sha1,
        label: b"label",
    };
    for parameter in [
        Parameter::None,
        Parameter::Iv(&[1; 16]),
        Parameter::Counter {
            bits: 32,
            block: [2; 16],
        },
        Parameter::Gcm {
            iv: &[3; 12],
            associated: b"header",
            tag_bits: 128,
        },
        Parameter::Pss {
            hash: Hash::Sha384,
            mask: Hash::Sha512,
            salt: 48,
        },
        Parameter::Oaep(oaep),
        Parameter::RsaAes {
            key_bits: 256,
            oaep,
        },
        Parameter::Agreement {
            kdf: None,
            shared: b"",
            public: b"point",
        },
        Parameter::Signature {
            is_prehashed: true,
            context: b"context",
        },
        Parameter::Hkdf {
            extracts: true,
            expands: false,
            hash: Hash::Sha3_256,
            salt: b"salt",
            salt_key: 7,
            info: b"info",
        },
        Parameter::CounterKdf {
            hash: Some(Hash::Sha256),
            input: List(vec![
                KdfInput::Counter {
                    bits: 32,
                    is_little_endian: false,
                },
                KdfInput::Bytes(b"label"),
                KdfInput::Length {
                    bits: 32,
                    is_little_endian: true,
                },
            ]),
        },
    ] {
        let bytes = encode(&parameter);
        assert_eq!(decode::<Parameter<'_>>(&bytes), Ok(parameter));
    }
}

proptest! {
    #[test]
    fn no_input_makes_anything_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        if let Ok(attributes) = Attributes::read(&bytes) {
            prop_assert_eq!(AttributeSet::from_attributes(attributes).encode(), bytes.clone());
        }
        let unchecked = Attributes::from_encoded(&bytes);
        let _ = (unchecked.iter().count(), unchecked.number(cka::CLASS), unchecked.flag(cka::TOKEN));
        let _ = decode::<Parameter<'_>>(&bytes);
        let _ = decode::<api::GenerateKeyPair<'_>>(&bytes);
        let _ = decode::<api::Greet<'_>>(&bytes);
        let _ = decode::<control::LoadRecords<'_>>(&bytes);
    }
}
