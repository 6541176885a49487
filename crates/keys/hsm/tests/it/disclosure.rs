//! The HSM itself enforces the guards of docs/design/key-protection.md, whatever a client checks.

use strongroom_key_protocol::application::{
    CreateObject, DestroyObject, Encrypt, ExportKeyReplica, ExposesWrappedKeys, GenerateKey,
    GenerateKeyPair, ImportKeyReplica, InitOperation, Purpose, Reauthenticate, Role, SetAttributes,
    SetTrusted, Sign, UpdateOperation, WrapKey,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use crate::harness::{Harness, PASSWORD, Template, error_code, generate_aes};

fn shared() -> Template {
    Template::new()
        .flag(cka::TOKEN, true)
        .flag(cka::UNWRAP, false)
        .bytes(cka::SHARE_WITH, b"bob")
}

#[test]
fn no_mechanism_gives_the_key_stream_to_a_user_who_cannot_decrypt() {
    let harness = Harness::with_users();
    let (alice, bob) = (harness.application("alice"), harness.application("bob"));
    let key = generate_aes(&alice, shared().flag(cka::DECRYPT, false)).handle;
    let payload = generate_aes(&bob, Template::new()).handle;
    let generated = Parameter::GcmPrefixed {
        associated: &[],
        tag_bits: 128,
    };
    let parameters = [
        Parameter::None,
        Parameter::Iv(&[1; 16]),
        Parameter::Counter {
            bits: 32,
            block: [1; 16],
        },
        Parameter::Gcm {
            iv: &[1; 12],
            associated: &[],
            tag_bits: 128,
        },
        generated.clone(),
    ];
    let mut accepted = Vec::new();
    for row in ckm::TABLE
        .iter()
        .filter(|row| !row.name.contains("AES_KEY_WRAP"))
    {
        for parameter in &parameters {
            let mechanism = row.number;
            let wraps = bob.call(&WrapKey {
                mechanism,
                parameter: parameter.clone(),
                wrapping: key,
                key: payload,
            });
            let encrypts = bob.call(&Encrypt {
                mechanism,
                parameter: parameter.clone(),
                key,
                data: &[0; 32],
            });
            let begins = bob.call(&InitOperation {
                purpose: Purpose::Encrypt,
                mechanism,
                parameter: parameter.clone(),
                key,
            });
            if wraps.is_ok() || encrypts.is_ok() || begins.is_ok() {
                accepted.push((row.name, parameter));
            }
        }
    }
    assert_eq!(
        accepted,
        [("AES_GCM", &generated), ("CLOUDHSM_AES_GCM", &generated)]
    );
}

#[test]
fn an_active_operation_loses_the_block_cipher_with_the_right_to_decrypt() {
    let harness = Harness::with_users();
    let (alice, bob) = (harness.application("alice"), harness.application("bob"));
    let key = generate_aes(&alice, shared()).handle;
    let begun = bob.call(&InitOperation {
        purpose: Purpose::Encrypt,
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key,
    });
    let next = UpdateOperation {
        operation: begun.unwrap().operation,
        data: &[0; 16],
    };
    assert!(bob.call(&next).is_ok());
    let template = Template::new().flag(cka::DECRYPT, false).encode();
    alice
        .call(&SetAttributes {
            object: key,
            template: Attributes::from_encoded(&template),
        })
        .unwrap();
    assert_eq!(error_code(bob.call(&next)), ErrorCode::MechanismInvalid);
}

#[test]
fn a_key_is_used_only_with_mechanisms_of_its_type() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let template = Template::new().number(cka::VALUE_LEN, 32).encode();
    let secret = GenerateKey {
        mechanism: ckm::GENERIC_SECRET_KEY_GEN,
        parameter: Parameter::None,
        template: Attributes::from_encoded(&template),
    };
    let key = alice.call(&secret).unwrap().handle;
    let signed = alice.call(&Sign {
        mechanism: ckm::AES_CMAC,
        parameter: Parameter::None,
        key,
        data: b"data",
    });
    assert_eq!(error_code(signed), ErrorCode::KeyTypeInconsistent);
}

#[test]
fn always_authenticate_needs_the_password_for_each_signature() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let public = Template::new()
        .bytes(cka::EC_PARAMS, b"\x13\x0cedwards25519")
        .encode();
    let private = Template::new()
        .flag(cka::ALWAYS_AUTHENTICATE, true)
        .encode();
    let pair = alice.call(&GenerateKeyPair {
        mechanism: ckm::EC_EDWARDS_KEY_PAIR_GEN,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&public),
        private: Attributes::from_encoded(&private),
    });
    let key = pair.unwrap().private.handle;
    let sign = Sign {
        mechanism: ckm::EDDSA,
        parameter: Parameter::None,
        key,
        data: b"data",
    };
    assert_eq!(error_code(alice.call(&sign)), ErrorCode::UserNotLoggedIn);
    alice
        .call(&Reauthenticate {
            key,
            password: PASSWORD,
        })
        .unwrap();
    assert!(alice.call(&sign).is_ok());
    assert_eq!(error_code(alice.call(&sign)), ErrorCode::UserNotLoggedIn);
}

#[test]
fn a_replica_does_not_restore_trust_that_an_admin_withdrew() {
    let harness = Harness::with_users();
    let (alice, admin) = (harness.application("alice"), harness.client());
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let key = generate_aes(&alice, shared()).handle;
    let trust = |is_trusted| admin.call(&SetTrusted { key, is_trusted }).unwrap();
    trust(true);
    let sealed = &alice.call(&ExportKeyReplica { key }).unwrap().sealed;
    trust(false);
    alice.call(&DestroyObject { object: key }).unwrap();
    let replica = alice.call(&ImportKeyReplica { sealed }).unwrap().attributes;
    assert_eq!(
        Attributes::from_encoded(&replica).flag(cka::TRUSTED),
        Some(false)
    );
}

#[test]
fn a_key_whose_value_may_be_known_exposes_wrapped_keys() {
    let harness = Harness::with_users();
    let (alice, admin) = (harness.application("alice"), harness.client());
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let wrap_only = || shared().flag(cka::DECRYPT, false);
    let generated = generate_aes(&alice, wrap_only()).handle;

    let template = wrap_only()
        .number(cka::CLASS, cka::class::SECRET_KEY)
        .number(cka::KEY_TYPE, cka::key_type::AES)
        .bytes(cka::VALUE, &[7; 32])
        .encode();
    let template = Attributes::from_encoded(&template);
    let imported = alice.call(&CreateObject { template }).unwrap().handle;

    let object = generate_aes(&alice, wrap_only().flag(cka::EXTRACTABLE, true)).handle;
    let template = Template::new().flag(cka::EXTRACTABLE, false).encode();
    let template = Attributes::from_encoded(&template);
    alice.call(&SetAttributes { object, template }).unwrap();

    let exposes = |key| admin.call(&ExposesWrappedKeys { key }).unwrap();
    assert_eq!(
        [generated, imported, object].map(exposes),
        [false, true, true]
    );
}
