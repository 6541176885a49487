//! Several HSMs of one cluster: what one of them answered, all have.

use std::time::Duration;

use strongroom_hsm_api::Code;
use strongroom_hsm_api::application::{
    ATTEMPTS_MAX, CreateUser, FindObjects, LockoutPolicy, Role, SetLockoutPolicy, Zeroize,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::control::{Apply, GetUsage};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::List;
use strongroom_hsm_client::{ClientError, Hsm};

use crate::harness::{Bench, PASSWORD, Template, make_aes, refusal};

/// Keys that two programs make at one time, each.
const KEYS: usize = 40;
/// How often each of several programs logs in.
const LOGINS: usize = 20;

fn count(hsm: &Hsm) -> usize {
    let template = Attributes::empty();
    let found = hsm.call(&FindObjects { template, after: 0 });
    found.unwrap().objects.0.len()
}

#[test]
fn keys_are_everywhere_before_their_maker_knows_them() {
    let first = Bench::with_users();
    let second = first.another();
    let (here, there) = (first.application("alice"), second.application("alice"));
    for number in 1..=3 {
        make_aes(&here, Template::new().flag(cka::TOKEN, true));
        assert_eq!(count(&there), 2 * number - 1);
        make_aes(&there, Template::new().flag(cka::TOKEN, true));
        assert_eq!(count(&here), 2 * number);
    }
}

#[test]
fn changes_at_one_time_are_all_made_once() {
    let first = Bench::with_users();
    let second = first.another();
    let makers = [first.application("alice"), second.application("alice")].map(|maker| {
        std::thread::spawn(move || {
            for _ in 0..KEYS {
                make_aes(&maker, Template::new().flag(cka::TOKEN, true));
            }
            maker
        })
    });
    let counts = makers.map(|maker| maker.join().unwrap());
    for maker in &counts {
        assert_eq!(count(maker), 2 * KEYS);
    }
    // Whoever starts now finds the same.
    assert_eq!(count(&second.another().application("alice")), 2 * KEYS);
}

#[test]
fn a_name_is_given_once_whoever_gives_it() {
    let first = Bench::with_users();
    let second = first.another();
    let admins = [&first, &second].map(|bench| {
        let admin = bench.stranger();
        admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
        admin
    });
    let made = std::thread::scope(|scope| {
        let makers = admins.each_ref().map(|admin| {
            scope.spawn(move || {
                admin.call(&CreateUser {
                    role: Role::CryptoUser,
                    name: b"carol",
                    password: PASSWORD,
                })
            })
        });
        makers.map(|maker| maker.join().unwrap())
    });
    let made = made.iter().filter(|made| made.is_ok()).count();
    assert_eq!(made, 1);
}

#[test]
fn wrong_passwords_are_counted_together() {
    let first = Bench::with_users();
    let second = first.another();
    for bench in [&first, &second, &first, &second, &first] {
        let wrong = bench.stranger();
        let tried = wrong.log_in(Role::CryptoUser, "alice", b"wrong password");
        assert_eq!(refusal(tried), ErrorCode::PinIncorrect);
    }
    for bench in [&first, &second] {
        let right = bench.stranger().log_in(Role::CryptoUser, "alice", PASSWORD);
        assert_eq!(refusal(right), ErrorCode::PinLocked);
    }
}

fn log_in_everywhere(benches: &[&Bench], logins: usize) {
    benches[0].disk.lock().unwrap().latency = Duration::from_millis(30);
    std::thread::scope(|scope| {
        for bench in benches {
            scope.spawn(move || {
                for _ in 0..logins {
                    let right = bench.stranger().log_in(Role::CryptoUser, "alice", PASSWORD);
                    assert!(right.is_ok(), "{right:?}");
                }
            });
        }
    });
}

#[test]
fn right_passwords_at_several_hsms_at_one_time_lock_nobody() {
    let first = Bench::with_users();
    let second = first.another();
    log_in_everywhere(&[&first, &second, &first, &second], LOGINS);
}

#[test]
fn nor_do_they_at_more_hsms_than_a_user_has_attempts() {
    let first = Bench::with_users();
    let others: Vec<Bench> = (0..ATTEMPTS_MAX + 2).map(|_| first.another()).collect();
    let all: Vec<&Bench> = std::iter::once(&first).chain(&others).collect();
    log_in_everywhere(&all, 3);
}

#[test]
fn one_hsm_wipes_itself_for_wrong_passwords_of_an_admin_and_the_others_go_on() {
    let first = Bench::with_users();
    let second = first.another();
    make_aes(
        &first.application("alice"),
        Template::new().flag(cka::TOKEN, true),
    );
    let admin = first.stranger();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let policy = LockoutPolicy::Zeroize;
    admin.call(&SetLockoutPolicy { policy }).unwrap();
    for _ in 0..ATTEMPTS_MAX {
        let wrong = first
            .stranger()
            .log_in(Role::Admin, "admin", b"wrong password");
        assert_eq!(refusal(wrong), ErrorCode::PinIncorrect);
    }
    assert_eq!(admin.greet().err(), Some(ClientError::Unreachable));
    let alice = second.application("alice");
    assert_eq!(count(&alice), 1);
    let locked = second.stranger().log_in(Role::Admin, "admin", PASSWORD);
    assert_eq!(refusal(locked), ErrorCode::PinLocked);
    let events = second.disk.lock().unwrap().events.clone();
    assert!(events.contains(&("CN_ZEROIZE".into(), 0)));
    // Crypto users never have that power.
    for _ in 0..ATTEMPTS_MAX {
        let wrong = second
            .stranger()
            .log_in(Role::CryptoUser, "bob", b"wrong password");
        assert_eq!(refusal(wrong), ErrorCode::PinIncorrect);
    }
    assert_eq!(count(&alice), 1);
}

#[test]
fn an_admin_ends_an_hsm_for_good() {
    let bench = Bench::with_users();
    let (alice, admin) = (bench.application("alice"), bench.stranger());
    assert_eq!(refusal(alice.call(&Zeroize {})), ErrorCode::UserTypeInvalid);
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    assert_eq!(admin.call(&Zeroize {}), Ok(()));
    assert_eq!(alice.greet().err(), Some(ClientError::Unreachable));
}

#[test]
fn changes_that_do_not_follow_are_refused() {
    let bench = Bench::with_users();
    let before = bench.ask(&GetUsage {}).unwrap();
    let head = bench.disk.lock().unwrap().head.clone();
    for sequence in [0, 1, 1000] {
        let apply = Apply {
            sequence,
            records: List(Vec::new()),
            deleted: List(Vec::new()),
            head: &head,
        };
        assert_eq!(bench.ask(&apply), Err(Code::AnchorRefused.number()));
    }
    assert_eq!(bench.ask(&GetUsage {}).unwrap().users, before.users);
}
