use std::thread;

use strongroom_token_api::protocol::{Unwrap, Wrap};
use strongroom_token_api::refusal::Code;

use crate::harness::{Harness, KEY, SECRET, WITH_PIN_FILE, assert_refused};

#[test]
fn a_generated_key_is_confined_and_survives_a_restart() {
    let Some(mut token) = Harness::started() else {
        return;
    };
    let slots = thread::scope(|scope| {
        let wraps = [(); 4].map(|()| scope.spawn(|| token.wrap(KEY, None).unwrap()));
        wraps.map(|wrap| wrap.join().unwrap())
    });
    token.start(WITH_PIN_FILE);
    for slot in &slots {
        assert_eq!(
            slot.to_string(),
            format!("{KEY}, AES-GCM, PIN in strongroom-token")
        );
        token.unwrap(slot, None).unwrap();
    }
    let objects = token.pkcs11_tool("--list-objects");
    assert_eq!(objects.matches("Secret Key Object").count(), 1, "{objects}");
    assert!(objects.contains("never extractable"), "{objects}");
}

#[test]
fn rsa_is_used_if_the_key_or_the_token_requires_it() {
    let Some(token) = Harness::started() else {
        return;
    };
    token.pkcs11_tool("--keypairgen --key-type rsa:2048 --usage-decrypt --id 07");
    token.set_fault("no-gcm");
    for uri in ["pkcs11:id=%07", KEY] {
        let slot = token.wrap(uri, None).unwrap();
        assert!(slot.to_string().contains("RSA-OAEP"), "{slot}");
        token.unwrap(&slot, None).unwrap();
    }
    assert_refused(
        token.wrap("pkcs11:id=%08;type=secret-key", None),
        Code::NoAesGcm,
    );
}

#[test]
fn the_token_may_choose_the_iv_but_never_keeps_the_zero_iv() {
    let Some(mut token) = Harness::new() else {
        return;
    };
    for (faults, iv_bytes) in [
        (&[][..], Some(16)),
        (&["write-iv"], Some(16)),
        (&["short-iv"], Some(12)),
        (&["refuse-iv", "write-iv"], Some(12)),
        (&["refuse-iv"], None),
    ] {
        faults.iter().for_each(|fault| token.set_fault(fault));
        token.start(WITH_PIN_FILE);
        let (uri, pin, secret) = (KEY.as_bytes(), &[][..], &SECRET[..]);
        let sealed = token.call(&Wrap { uri, pin, secret });
        if iv_bytes.is_some() {
            let sealed = sealed.unwrap();
            assert_eq!(Some(sealed.ciphertext.iv.len()), iv_bytes, "{faults:?}");
            assert!(
                token
                    .call(&Unwrap { uri, pin, sealed })
                    .unwrap()
                    .matches(secret)
            );
        } else {
            assert_refused(sealed, Code::NoAesGcm);
        }
        faults.iter().for_each(|fault| token.remove(fault));
    }
}

#[test]
fn unsuitable_keys_and_uris_are_refused() {
    let Some(token) = Harness::started() else {
        return;
    };
    for options in [
        "--label extractable --sensitive --extractable",
        "--label readable",
        "--label twin --sensitive --id 01",
        "--label twin --sensitive --id 02",
    ] {
        token.pkcs11_tool(&format!("--keygen --key-type aes:32 {options}"));
    }
    token.pkcs11_tool("--keypairgen --key-type EC:prime256v1 --label curve");
    for (uri, code) in [
        ("pkcs11:object=extractable", Code::KeyExtractable),
        ("pkcs11:object=readable", Code::KeyExtractable),
        ("pkcs11:object=twin", Code::KeyAmbiguous),
        ("pkcs11:object=curve", Code::KeyUnsuitable),
        ("pkcs11:token=other;object=seal", Code::OtherToken),
    ] {
        assert_refused(token.wrap(uri, None), code);
    }
    token.wrap("pkcs11:object=twin;id=%02", None).unwrap();
}

#[test]
fn a_deleted_or_replaced_key_is_reported_and_costs_no_login() {
    let Some(token) = Harness::started() else {
        return;
    };
    let slot = token.wrap(KEY, None).unwrap();
    token.pkcs11_tool("--delete-object --type secrkey --label seal");
    assert_refused(token.unwrap(&slot, None), Code::KeyNotFound);
    token.wrap(KEY, None).unwrap();
    assert_refused(token.unwrap(&slot, None), Code::CiphertextInvalid);
    assert_eq!(token.logins(), 1);
}
