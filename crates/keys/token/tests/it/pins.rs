use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::thread;

use rustix::process::{Uid, getuid};
use rustix::thread::set_thread_uid;
use strongroom_token_api::client::Error;
use strongroom_token_api::protocol::{Check, GenerateRandom, Unwrap, Wrap};
use strongroom_token_api::refusal::Code;

use crate::harness::{Harness, KEY, PIN, SECRET, WITH_PIN_FILE, assert_refused};

#[test]
fn a_rejected_pin_is_tried_once_until_its_file_changes() {
    let Some(mut token) = Harness::new() else {
        return;
    };
    token.set_fault("no-count");
    for _ in 0..3 {
        token.write_pin("wrong");
        token.start(WITH_PIN_FILE);
        thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| assert_refused(token.wrap(KEY, None), Code::PinFileRejected));
            }
        });
    }
    assert_eq!(token.logins(), 1);

    token.remove("state/last-login");
    assert_refused(token.wrap(KEY, None), Code::PinFileRejected);
    assert_eq!(token.logins(), 2);

    token.write_pin(PIN);
    token.wrap(KEY, None).unwrap();
    assert_eq!(token.logins(), 3);
    assert!(!token.path("state/last-login").exists());
}

#[test]
fn an_interrupted_login_is_repeated_at_once_only_if_the_token_counted_no_failure() {
    for (pin, logins) in [(PIN, 2), ("wrong", 1)] {
        let Some(mut token) = Harness::new() else {
            return;
        };
        token.write_pin(pin);
        token.set_fault("crash-in-login");
        token.start(WITH_PIN_FILE);
        token.wait_for_exit();
        token.remove("crash-in-login");
        token.start(WITH_PIN_FILE);
        match pin {
            PIN => token.call(&Check {}).unwrap(),
            _ => assert_refused(token.call(&Check {}), Code::TokenFailed),
        }
        assert_eq!(token.logins(), logins);
    }
}

#[test]
fn the_final_try_is_never_used() {
    let Some(mut token) = Harness::new() else {
        return;
    };
    token.set_fault("final-try");
    for (arguments, pin) in [(&[][..], Some(PIN)), (WITH_PIN_FILE, None)] {
        token.start(arguments);
        assert_refused(token.wrap(KEY, pin), Code::PinFinalTry);
    }
    assert_eq!(token.logins(), 0);
    token.remove("final-try");
    token.wrap(KEY, None).unwrap();
}

#[test]
fn no_pin_is_submitted_from_a_bad_file_or_to_an_uncertain_token() {
    let Some(mut token) = Harness::new() else {
        return;
    };
    token.write_pin("");
    token.start(WITH_PIN_FILE);
    assert_refused(token.call(&Check {}), Code::PinFileUnusable);
    token.add_token("test");
    token.write_pin(PIN);
    assert_refused(token.call(&Check {}), Code::TokenAmbiguous);
    fs::set_permissions(token.path("pin"), Permissions::from_mode(0o644)).unwrap();
    assert_refused(token.call(&Check {}), Code::PinFileUnusable);
    assert_eq!(token.logins(), 0);
}

#[test]
fn a_slot_that_asks_for_the_pin_always_needs_a_person() {
    let Some(mut token) = Harness::new() else {
        return;
    };
    token.start(&[]);
    let slot = token.wrap(KEY, Some(PIN)).unwrap();
    assert!(slot.needs_pin());
    token.unwrap(&slot, Some(PIN)).unwrap();
    assert_refused(token.unwrap(&slot, Some("wrong")), Code::PinIncorrect);
    assert_eq!(token.logins(), 3);
    assert!(matches!(token.unwrap(&slot, None), Err(Error::PinRequired)));
    assert!(matches!(
        token.unwrap(&slot, Some("")),
        Err(Error::PinLength)
    ));

    token.pkcs11_tool("--keygen --key-type aes:32 --label public --sensitive");
    assert_refused(
        token.wrap("pkcs11:object=public", Some(PIN)),
        Code::KeyUnsuitable,
    );

    let (uri, pin, secret) = (KEY.as_bytes(), PIN.as_bytes(), &SECRET[..]);
    let sealed = token.call(&Wrap { uri, pin, secret }).unwrap();
    let unattended = Unwrap {
        uri,
        pin: &[],
        sealed,
    };
    assert_refused(token.call(&unattended), Code::NoPinFile);
    assert_refused(token.call(&GenerateRandom { length: 1 }), Code::NoPinFile);

    token.start(WITH_PIN_FILE);
    assert_refused(token.call(&unattended), Code::CiphertextInvalid);
    assert_refused(token.unwrap(&slot, Some(PIN)), Code::HasPinFile);
    assert_refused(token.wrap(KEY, Some(PIN)), Code::HasPinFile);
}

#[test]
fn only_the_configured_user_and_root_are_admitted() {
    let Some(mut token) = Harness::new() else {
        return;
    };
    token.start(&["--pin-file", "pin", "--allow-user", "60001"]);
    if !getuid().is_root() {
        return assert_refused(token.call(&Check {}), Code::NotAdmitted);
    }
    let check_as = |user| {
        let check = || {
            set_thread_uid(Uid::from_raw(user)).unwrap();
            token.call(&Check {})
        };
        thread::scope(|scope| scope.spawn(check).join().unwrap())
    };
    check_as(0).unwrap();
    check_as(60001).unwrap();
    assert_refused(check_as(60002), Code::NotAdmitted);
}
