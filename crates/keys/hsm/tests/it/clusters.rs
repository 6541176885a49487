//! Several HSMs in one cluster: a change that one has acknowledged is visible on all.

use std::time::Duration;

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::application::{
    ATTEMPTS_MAX, CreateUser, FindObjects, LockoutPolicy, Role, SetLockoutPolicy, Zeroize,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::control::{Apply, GetUsage};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::List;

use crate::harness::{Harness, PASSWORD, Template, error_code, generate_aes};

/// The number of keys that each of two concurrent clients generates.
const KEYS: usize = 40;
/// The number of logins by each concurrent client.
const LOGINS: usize = 20;

fn count(hsm: &Hsm) -> usize {
    let template = Attributes::empty();
    let found = hsm.call(&FindObjects { template, after: 0 });
    found.unwrap().objects.0.len()
}

#[test]
fn keys_reach_every_hsm_before_the_reply() {
    let first = Harness::with_users();
    let second = first.another();
    let (here, there) = (first.application("alice"), second.application("alice"));
    for number in 1..=3 {
        generate_aes(&here, Template::new().flag(cka::TOKEN, true));
        assert_eq!(count(&there), 2 * number - 1);
        generate_aes(&there, Template::new().flag(cka::TOKEN, true));
        assert_eq!(count(&here), 2 * number);
    }
}

#[test]
fn concurrent_changes_are_each_applied_once() {
    let first = Harness::with_users();
    let second = first.another();
    let clients = [first.application("alice"), second.application("alice")].map(|client| {
        std::thread::spawn(move || {
            for _ in 0..KEYS {
                generate_aes(&client, Template::new().flag(cka::TOKEN, true));
            }
            client
        })
    });
    let counts = clients.map(|client| client.join().unwrap());
    for client in &counts {
        assert_eq!(count(client), 2 * KEYS);
    }
    // An HSM that starts later has the same keys.
    assert_eq!(count(&second.another().application("alice")), 2 * KEYS);
}

#[test]
fn a_user_name_is_unique_across_hsms() {
    let first = Harness::with_users();
    let second = first.another();
    let admins = [&first, &second].map(|harness| {
        let admin = harness.client();
        admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
        admin
    });
    let created = std::thread::scope(|scope| {
        let clients = admins.each_ref().map(|admin| {
            scope.spawn(move || {
                admin.call(&CreateUser {
                    role: Role::CryptoUser,
                    name: b"carol",
                    password: PASSWORD,
                })
            })
        });
        clients.map(|client| client.join().unwrap())
    });
    let created = created.iter().filter(|created| created.is_ok()).count();
    assert_eq!(created, 1);
}

#[test]
fn wrong_passwords_are_counted_across_hsms() {
    let first = Harness::with_users();
    let second = first.another();
    for (guess, harness) in (b'a'..).zip([&first, &second, &first, &second, &first]) {
        let wrong = harness.client();
        let tried = wrong.log_in(Role::CryptoUser, "alice", &[guess]);
        assert_eq!(error_code(tried), ErrorCode::PinIncorrect);
    }
    for harness in [&first, &second] {
        let right = harness.client().log_in(Role::CryptoUser, "alice", PASSWORD);
        assert_eq!(error_code(right), ErrorCode::PinLocked);
    }
}

fn log_in_everywhere(harnesses: &[&Harness], logins: usize) {
    harnesses[0].disk.lock().unwrap().latency = Duration::from_millis(30);
    std::thread::scope(|scope| {
        for harness in harnesses {
            scope.spawn(move || {
                for _ in 0..logins {
                    let right = harness.client().log_in(Role::CryptoUser, "alice", PASSWORD);
                    assert!(right.is_ok(), "{right:?}");
                }
            });
        }
    });
}

#[test]
fn concurrent_correct_logins_cause_no_lockout() {
    let first = Harness::with_users();
    let second = first.another();
    log_in_everywhere(&[&first, &second, &first, &second], LOGINS);
}

#[test]
fn correct_logins_succeed_on_more_hsms_than_a_user_has_attempts() {
    let first = Harness::with_users();
    let others: Vec<Harness> = (0..ATTEMPTS_MAX + 2).map(|_| first.another()).collect();
    let all: Vec<&Harness> = std::iter::once(&first).chain(&others).collect();
    log_in_everywhere(&all, 3);
}

#[test]
fn an_admin_lockout_zeroizes_only_one_hsm() {
    let first = Harness::with_users();
    let second = first.another();
    generate_aes(
        &first.application("alice"),
        Template::new().flag(cka::TOKEN, true),
    );
    let admin = first.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let policy = LockoutPolicy::Zeroize;
    admin.call(&SetLockoutPolicy { policy }).unwrap();
    for guess in b'a'..b'a' + ATTEMPTS_MAX {
        let wrong = first.client().log_in(Role::Admin, "admin", &[guess]);
        assert_eq!(error_code(wrong), ErrorCode::PinIncorrect);
    }
    assert_eq!(admin.greet().err(), Some(ClientError::Unreachable));
    let alice = second.application("alice");
    assert_eq!(count(&alice), 1);
    let locked = second.client().log_in(Role::Admin, "admin", PASSWORD);
    assert_eq!(error_code(locked), ErrorCode::PinLocked);
    let events = second.disk.lock().unwrap().events.clone();
    assert!(events.contains(&("CN_ZEROIZE".into(), 0)));
    // Locking out a crypto user never zeroizes an HSM.
    for guess in b'a'..b'a' + ATTEMPTS_MAX {
        let wrong = second.client().log_in(Role::CryptoUser, "bob", &[guess]);
        assert_eq!(error_code(wrong), ErrorCode::PinIncorrect);
    }
    assert_eq!(count(&alice), 1);
}

#[test]
fn an_admin_can_zeroize_an_hsm() {
    let harness = Harness::with_users();
    let (alice, admin) = (harness.application("alice"), harness.client());
    assert_eq!(
        error_code(alice.call(&Zeroize {})),
        ErrorCode::UserTypeInvalid
    );
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    assert_eq!(admin.call(&Zeroize {}), Ok(()));
    assert_eq!(alice.greet().err(), Some(ClientError::Unreachable));
}

#[test]
fn out_of_sequence_transactions_are_rejected() {
    let harness = Harness::with_users();
    let before = harness.send_control(&GetUsage {}).unwrap();
    let head = harness.disk.lock().unwrap().head.clone();
    for sequence in [0, 1, 1000] {
        let apply = Apply {
            sequence,
            records: List(Vec::new()),
            deleted: List(Vec::new()),
            head: &head,
        };
        assert_eq!(
            harness.send_control(&apply),
            Err(Code::AnchorRefused.number())
        );
    }
    assert_eq!(
        harness.send_control(&GetUsage {}).unwrap().users,
        before.users
    );
}
