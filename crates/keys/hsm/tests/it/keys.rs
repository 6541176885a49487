//! Generation and use of every key type.

use strongroom_crypto::signature::Curve;
use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application::{
    DecapsulateKey, Decrypt, DeriveKey, EncapsulateKey, Encrypt, FinishOperation, GenerateKeyPair,
    InitOperation, KeyPair, Purpose, RevealKey, Sign, UnwrapKey, UpdateOperation, Verify, WrapKey,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Hash, Oaep, Parameter};

use crate::harness::{Harness, Template, error_code, fails_with, generate_aes};

fn generate_pair(hsm: &Hsm, mechanism: u32, public: Template) -> KeyPair {
    let private = Template::new().flag(cka::EXTRACTABLE, true);
    hsm.call(&GenerateKeyPair {
        mechanism,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&public.encode()),
        private: Attributes::from_encoded(&private.encode()),
    })
    .unwrap()
}

fn sign(hsm: &Hsm, mechanism: u32, parameter: Parameter<'_>, key: u64, data: &[u8]) -> Vec<u8> {
    let command = Sign {
        mechanism,
        parameter,
        key,
        data,
    };
    hsm.call(&command).unwrap().data.expose().clone()
}

fn ec_pair(hsm: &Hsm, curve: Curve) -> KeyPair {
    let template = Template::new().bytes(cka::EC_PARAMS, curve.parameters());
    generate_pair(hsm, ckm::EC_KEY_PAIR_GEN, template)
}

#[test]
fn pairs_of_every_type_sign() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    for curve in Curve::ALL {
        let pair = ec_pair(&alice, curve);
        let signature = sign(
            &alice,
            ckm::ECDSA,
            Parameter::None,
            pair.private.handle,
            &[1; 32],
        );
        assert_eq!(signature.len(), 2 * curve.bytes());
        let public = Attributes::from_encoded(&pair.public.attributes);
        let point = public.get(cka::EC_POINT).unwrap();
        let point = strongroom_crypto::der::read_one(4, point).unwrap();
        let verified = strongroom_crypto::ec::verify_fixed(curve, point, &[1; 32], &signature);
        assert_eq!(verified, Ok(()));
    }
    let edwards = Template::new().bytes(cka::EC_PARAMS, b"\x13\x0cedwards25519");
    let pair = generate_pair(&alice, ckm::EC_EDWARDS_KEY_PAIR_GEN, edwards);
    let signature = sign(
        &alice,
        ckm::EDDSA,
        Parameter::None,
        pair.private.handle,
        b"hello",
    );
    assert_eq!(signature.len(), 64);
    for (set, length) in [(1, 2420), (2, 3309), (3, 4627)] {
        let template = Template::new().number(cka::PARAMETER_SET, set);
        let pair = generate_pair(&alice, ckm::ML_DSA_KEY_PAIR_GEN, template);
        let signature = sign(
            &alice,
            ckm::ML_DSA,
            Parameter::None,
            pair.private.handle,
            b"hello",
        );
        assert_eq!(signature.len(), length);
    }
    let rsa = Template::new().number(cka::MODULUS_BITS, 2048);
    let pair = generate_pair(&alice, ckm::RSA_PKCS_KEY_PAIR_GEN, rsa);
    let pss = Parameter::Pss {
        hash: Hash::Sha256,
        mask: Hash::Sha256,
        salt: 32,
    };
    for (mechanism, parameter, input) in [
        (ckm::RSA_PKCS, Parameter::None, 20),
        (ckm::SHA256_RSA_PKCS, Parameter::None, 32),
        (ckm::RSA_PKCS_PSS, pss, 32),
        (ckm::RSA_X_509, Parameter::None, 100),
    ] {
        let input = vec![1; input];
        let signature = sign(&alice, mechanism, parameter, pair.private.handle, &input);
        assert_eq!(signature.len(), 256);
    }
}

#[test]
fn mechanisms_reject_unsuitable_keys() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(&alice, Template::new()).handle;
    let pair = ec_pair(&alice, Curve::P256).private.handle;
    let sign = |mechanism, key, length| {
        let (parameter, data) = (Parameter::None, vec![1; length]);
        let command = Sign {
            mechanism,
            parameter,
            key,
            data: &data,
        };
        error_code(alice.call(&command))
    };
    assert_eq!(sign(ckm::ECDSA, key, 32), ErrorCode::KeyTypeInconsistent);
    assert_eq!(
        sign(ckm::AES_CMAC, pair, 32),
        ErrorCode::KeyTypeInconsistent
    );
    assert_eq!(sign(ckm::AES_ECB, key, 32), ErrorCode::MechanismInvalid);
    assert_eq!(sign(0x9999, key, 32), ErrorCode::MechanismInvalid);
    assert_eq!(
        sign(ckm::ECDSA_SHA256, pair, 20),
        ErrorCode::DataLengthRange
    );
    let limited = generate_aes(&alice, Template::new().flag(cka::ENCRYPT, false)).handle;
    let encrypt = Encrypt {
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key: limited,
        data: &[0; 16],
    };
    let outcome = error_code(alice.call(&encrypt));
    assert_eq!(outcome, ErrorCode::KeyFunctionNotPermitted);
}

#[test]
fn aes_round_trips_in_single_and_multi_part_operations() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let gcm = || Parameter::Gcm {
        iv: &[1; 12],
        associated: b"header",
        tag_bits: 128,
    };
    let counter = || Parameter::Counter {
        bits: 128,
        block: [3; 16],
    };
    let data = vec![7; 4096];
    for (mechanism, parameter, tag) in [
        (ckm::AES_GCM, gcm(), 16),
        (ckm::AES_CBC, Parameter::Iv(&[2; 16]), 0),
        (ckm::AES_CTR, counter(), 0),
        (ckm::AES_ECB, Parameter::None, 0),
    ] {
        let encrypted = alice.call(&Encrypt {
            mechanism,
            parameter: parameter.clone(),
            key,
            data: &data,
        });
        let encrypted = encrypted.unwrap().data;
        let decrypt = |data: &[u8]| {
            alice.call(&Decrypt {
                mechanism,
                parameter: parameter.clone(),
                key,
                data,
            })
        };
        let decrypted = decrypt(encrypted.expose()).unwrap().data;
        assert_eq!(decrypted.expose(), &data);

        let operation = alice
            .call(&InitOperation {
                purpose: Purpose::Encrypt,
                mechanism,
                parameter: parameter.clone(),
                key,
            })
            .unwrap()
            .operation;
        let mut parts = Vec::new();
        for data in data.chunks(1024) {
            let part = alice.call(&UpdateOperation { operation, data }).unwrap();
            parts.extend(part.data.expose());
        }
        let signature = &[];
        let last = alice.call(&FinishOperation {
            operation,
            signature,
        });
        parts.extend(last.unwrap().data.expose());
        assert_eq!(&parts, encrypted.expose());
        if tag > 0 {
            parts[0] ^= 1;
            assert_eq!(error_code(decrypt(&parts)), ErrorCode::EncryptedDataInvalid);
        }
    }
}

#[test]
fn a_counter_never_wraps_around() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let (mechanism, purpose) = (ckm::AES_CTR, Purpose::Encrypt);
    // A 4-bit counter that starts at 14 allows two blocks.
    let mut block = [0; 16];
    block[15] = 14;
    let parameter = || Parameter::Counter { bits: 4, block };
    let encrypt = |data: &[u8]| {
        alice.call(&Encrypt {
            mechanism,
            parameter: parameter(),
            key,
            data,
        })
    };
    assert!(encrypt(&[0; 32]).is_ok());
    assert_eq!(error_code(encrypt(&[0; 33])), ErrorCode::DataLengthRange);
    let begin = InitOperation {
        purpose,
        mechanism,
        parameter: parameter(),
        key,
    };
    let operation = alice.call(&begin).unwrap().operation;
    let update = |data: &[u8]| alice.call(&UpdateOperation { operation, data });
    assert!(update(&[0; 16]).is_ok());
    assert!(update(&[0; 16]).is_ok());
    assert_eq!(error_code(update(&[0; 1])), ErrorCode::DataLengthRange);
}

#[test]
fn macs_verify_in_single_and_multi_part_operations() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let key = generate_aes(&alice, Template::new()).handle;
    let (mechanism, data) = (ckm::AES_CMAC, b"hello");
    let mac = sign(&alice, mechanism, Parameter::None, key, data);
    let verify = |signature: &[u8]| {
        alice.call(&Verify {
            mechanism,
            parameter: Parameter::None,
            key,
            data,
            signature,
        })
    };
    assert_eq!(verify(&mac), Ok(()));
    assert_eq!(verify(&[0; 16]), fails_with(ErrorCode::SignatureInvalid));
    let begin = InitOperation {
        purpose: Purpose::Verify,
        mechanism,
        parameter: Parameter::None,
        key,
    };
    let operation = alice.call(&begin).unwrap().operation;
    for data in [b"he".as_slice(), b"llo"] {
        alice.call(&UpdateOperation { operation, data }).unwrap();
    }
    let finish = FinishOperation {
        operation,
        signature: &mac,
    };
    assert!(alice.call(&finish).is_ok());
    let again = error_code(alice.call(&finish));
    assert_eq!(again, ErrorCode::OperationNotInitialized);
}

/// Unwraps a key of the given class and type, and returns its handle.
fn unwrap(
    hsm: &Hsm,
    (mechanism, parameter): (u32, Parameter<'_>),
    unwrapping: u64,
    wrapped: &[u8],
    object_type: (u64, u64),
) -> Result<u64, ClientError> {
    let template = Template::new()
        .number(cka::CLASS, object_type.0)
        .number(cka::KEY_TYPE, object_type.1)
        .flag(cka::SENSITIVE, false);
    let unwrapped = hsm.call(&UnwrapKey {
        mechanism,
        parameter,
        unwrapping,
        wrapped,
        template: Attributes::from_encoded(&template.encode()),
    });
    unwrapped.map(|object| object.handle)
}

#[test]
fn wrapping_round_trips_and_needs_an_extractable_key() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let kek = generate_aes(&alice, Template::new()).handle;
    let rsa = Template::new().number(cka::MODULUS_BITS, 2048);
    let rsa = generate_pair(&alice, ckm::RSA_PKCS_KEY_PAIR_GEN, rsa);
    let rsa = (rsa.public.handle, rsa.private.handle);
    let secret = generate_aes(&alice, Template::new()).handle;
    let private = ec_pair(&alice, Curve::P256).private.handle;
    let oaep = Oaep {
        hash: Hash::Sha256,
        mask: Hash::Sha256,
        label: b"",
    };
    let both = Parameter::RsaAes {
        key_bits: 256,
        oaep,
    };
    let aes = (class::SECRET_KEY, key_type::AES);
    let ec = (class::PRIVATE_KEY, key_type::EC);
    for (mechanism, parameter, keys, key, object_type) in [
        (ckm::AES_KEY_WRAP, Parameter::None, (kek, kek), secret, aes),
        (
            ckm::AES_KEY_WRAP_KWP,
            Parameter::None,
            (kek, kek),
            private,
            ec,
        ),
        (
            ckm::AES_KEY_WRAP_PKCS7,
            Parameter::None,
            (kek, kek),
            private,
            ec,
        ),
        (
            ckm::AES_CBC_PAD,
            Parameter::Iv(&[1; 16]),
            (kek, kek),
            private,
            ec,
        ),
        (ckm::RSA_PKCS, Parameter::None, rsa, secret, aes),
        (ckm::RSA_PKCS_OAEP, Parameter::Oaep(oaep), rsa, secret, aes),
        (ckm::RSA_AES_KEY_WRAP, both.clone(), rsa, private, ec),
    ] {
        let (wrapping, unwrapping) = keys;
        let wrap = WrapKey {
            mechanism,
            parameter: parameter.clone(),
            wrapping,
            key,
        };
        let wrapped = alice.call(&wrap).unwrap().data;
        let method = (mechanism, parameter.clone());
        let unwrapped = unwrap(&alice, method, unwrapping, wrapped.expose(), object_type).unwrap();
        let method = if object_type == aes {
            ckm::AES_CMAC
        } else {
            ckm::ECDSA
        };
        let again = sign(&alice, method, Parameter::None, unwrapped, &[1; 32]);
        if object_type == aes {
            let before = sign(&alice, method, Parameter::None, key, &[1; 32]);
            assert_eq!(again, before);
        }
        let mut other = wrapped.expose().clone();
        *other.last_mut().unwrap() ^= 1;
        let method = (mechanism, parameter);
        let outcome = unwrap(&alice, method, unwrapping, &other, object_type);
        assert_eq!(error_code(outcome), ErrorCode::WrappedKeyInvalid);
    }
    let unextractable = generate_aes(&alice, Template::new().flag(cka::EXTRACTABLE, false)).handle;
    let wrap = WrapKey {
        mechanism: ckm::AES_KEY_WRAP,
        parameter: Parameter::None,
        wrapping: kek,
        key: unextractable,
    };
    assert_eq!(error_code(alice.call(&wrap)), ErrorCode::KeyUnextractable);
}

#[test]
fn ecdh_and_ml_kem_agree_on_keys() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let reveal = |key| {
        let revealed = alice.call(&RevealKey { key }).unwrap().attributes;
        let value = Attributes::from_encoded(revealed.expose()).get(cka::VALUE);
        value.unwrap().to_vec()
    };
    let (one, two) = (ec_pair(&alice, Curve::P384), ec_pair(&alice, Curve::P384));
    let derive = |base: &KeyPair, peer: &KeyPair, kdf, length| {
        let peer = Attributes::from_encoded(&peer.public.attributes);
        let template = Template::new().number(cka::VALUE_LEN, length).encode();
        let derived = alice.call(&DeriveKey {
            mechanism: ckm::ECDH1_DERIVE,
            parameter: Parameter::Agreement {
                kdf,
                shared: b"",
                public: peer.get(cka::EC_POINT).unwrap(),
            },
            base: base.private.handle,
            template: Attributes::from_encoded(&template),
        });
        reveal(derived.unwrap().handle)
    };
    let whole = derive(&one, &two, None, 48);
    assert_eq!(derive(&two, &one, None, 48), whole);
    assert_eq!(derive(&one, &two, None, 32), whole[16..]);
    let hashed = derive(&one, &two, Some(Hash::Sha256), 32);
    assert_eq!(derive(&two, &one, Some(Hash::Sha256), 32), hashed);

    for set in 1..=3 {
        let template = Template::new().number(cka::PARAMETER_SET, set);
        let pair = generate_pair(&alice, ckm::ML_KEM_KEY_PAIR_GEN, template);
        let template = Attributes::empty();
        let encapsulated = alice.call(&EncapsulateKey {
            mechanism: ckm::ML_KEM,
            public: pair.public.handle,
            template,
        });
        let encapsulated = encapsulated.unwrap();
        let restored = alice.call(&DecapsulateKey {
            mechanism: ckm::ML_KEM,
            private: pair.private.handle,
            ciphertext: &encapsulated.ciphertext,
            template,
        });
        assert_eq!(
            reveal(restored.unwrap().handle),
            reveal(encapsulated.key.handle)
        );
    }
}

#[test]
fn zeros_that_softhsm_appends_before_wrapping_are_removed() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let kek = generate_aes(&alice, Template::new()).handle;
    let template = Template::new()
        .number(cka::CLASS, class::SECRET_KEY)
        .number(cka::KEY_TYPE, key_type::GENERIC_SECRET)
        .number(cka::VALUE_LEN, 100)
        .encode();
    for mechanism in [ckm::AES_KEY_WRAP, ckm::AES_KEY_WRAP_PAD] {
        let unwrap_with = |padding: [u8; 4]| {
            let data = &[[7; 100].as_slice(), &padding].concat();
            let wrapped = alice.call(&Encrypt {
                mechanism,
                parameter: Parameter::None,
                key: kek,
                data,
            });
            alice.call(&UnwrapKey {
                mechanism,
                parameter: Parameter::None,
                unwrapping: kek,
                wrapped: wrapped.unwrap().data.expose(),
                template: Attributes::from_encoded(&template),
            })
        };
        let key = unwrap_with([0; 4]).unwrap().handle;
        let revealed = alice.call(&RevealKey { key }).unwrap().attributes;
        let value = Attributes::from_encoded(revealed.expose()).get(cka::VALUE);
        assert_eq!(value, Some([7; 100].as_slice()));
        assert_eq!(
            error_code(unwrap_with([0, 0, 0, 1])),
            ErrorCode::TemplateInconsistent
        );
    }
}
