//! Who may log in, and what wrong passwords cost.

use std::sync::atomic::Ordering;

use strongroom_hsm_api::application::{
    ATTEMPTS_MAX, Activate, ChangePassword, CreateUser, DeleteUser, FindObjects, GetObject,
    ListUsers, Role,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_client::{ClientError, Hsm};

use crate::harness::{Bench, Disk, PASSWORD, Template, make_aes, refusal, refused, start};

fn log_in(hsm: &Hsm, name: &str, password: &[u8]) -> Result<(), ClientError> {
    hsm.log_in(Role::CryptoUser, name, password)
}

#[test]
fn anyone_activates_a_cluster_but_once() {
    let bench = start(Disk::default()).unwrap();
    let hsm = bench.stranger();
    assert!(!hsm.greet().unwrap().is_activated);
    let activate = |password| hsm.call(&Activate { password });
    assert_eq!(activate(b"short"), refused(ErrorCode::PinLengthRange));
    assert_eq!(activate(PASSWORD), Ok(()));
    assert!(hsm.greet().unwrap().is_activated);
    assert_eq!(activate(PASSWORD), refused(ErrorCode::UserAlreadyLoggedIn));
}

#[test]
fn five_wrong_passwords_lock_a_user_until_an_admin_sets_another() {
    let bench = Bench::with_users();
    let hsm = bench.stranger();
    for _ in 0..5 {
        assert_eq!(
            log_in(&hsm, "alice", b"wrong"),
            refused(ErrorCode::PinIncorrect)
        );
    }
    assert_eq!(
        log_in(&hsm, "alice", PASSWORD),
        refused(ErrorCode::PinLocked)
    );
    assert_eq!(
        log_in(&hsm, "bob", PASSWORD),
        Ok(()),
        "only alice is locked"
    );
    // The counter is stored: another HSM with the same records knows.
    let disk = bench.disk.lock().unwrap().clone();
    let again = start(disk).unwrap();
    let answer = log_in(&again.stranger(), "alice", PASSWORD);
    assert_eq!(answer, refused(ErrorCode::PinLocked));

    let admin = bench.stranger();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let change = ChangePassword {
        role: Role::CryptoUser,
        name: b"alice",
        current: b"",
        password: b"another one",
    };
    assert_eq!(admin.call(&change), Ok(()));
    assert_eq!(log_in(&bench.stranger(), "alice", b"another one"), Ok(()));
    let events = bench.disk.lock().unwrap().events.clone();
    let wrong = (String::from("CN_LOGIN"), ErrorCode::PinIncorrect.number());
    assert_eq!(events.iter().filter(|event| **event == wrong).count(), 5);
}

#[test]
fn a_right_password_forgives_wrong_ones() {
    let bench = Bench::with_users();
    for _ in 0..3 {
        let hsm = bench.stranger();
        for _ in 0..4 {
            assert_eq!(
                log_in(&hsm, "alice", b"wrong"),
                refused(ErrorCode::PinIncorrect)
            );
        }
        assert_eq!(
            log_in(&hsm, "Alice", PASSWORD),
            Ok(()),
            "case does not matter"
        );
    }
}

#[test]
fn many_programs_log_in_at_once_without_locking_their_user() {
    let bench = Bench::with_users();
    std::thread::scope(|scope| {
        for _ in 0..12 {
            scope.spawn(|| assert_eq!(log_in(&bench.stranger(), "alice", PASSWORD), Ok(())));
        }
    });
}

#[test]
fn users_who_are_made_at_once_are_all_there() {
    let bench = Bench::with_users();
    let names: Vec<_> = (0..16).map(|number| format!("user{number:02}")).collect();
    std::thread::scope(|scope| {
        for name in &names {
            scope.spawn(|| {
                let admin = bench.stranger();
                admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
                let made = admin.call(&CreateUser {
                    role: Role::CryptoUser,
                    name: name.as_bytes(),
                    password: PASSWORD,
                });
                assert_eq!(made, Ok(()));
            });
        }
    });
    let users = bench.stranger().call(&ListUsers { after: 0 });
    let mut found: Vec<_> = users
        .unwrap()
        .users
        .0
        .into_iter()
        .map(|user| user.name)
        .collect();
    found.retain(|name| name.starts_with("user"));
    found.sort();
    assert_eq!(found, names);
}

#[test]
fn no_password_is_compared_while_attempts_cannot_be_stored() {
    let bench = Bench::with_users();
    bench.is_writable.store(false, Ordering::Relaxed);
    for password in [PASSWORD, b"wrong"] {
        let answer = log_in(&bench.stranger(), "alice", password);
        assert_eq!(answer, refused(ErrorCode::DeviceError));
    }
    bench.is_writable.store(true, Ordering::Relaxed);
    assert_eq!(log_in(&bench.stranger(), "alice", PASSWORD), Ok(()));
}

#[test]
fn a_new_password_ends_what_the_old_one_opened() {
    let bench = Bench::with_users();
    let (one, two) = (bench.application("alice"), bench.application("alice"));
    make_aes(&one, Template::new().flag(cka::TOKEN, true));
    let count = |hsm: &Hsm| {
        let template = Attributes::empty();
        let found = hsm.call(&FindObjects { template, after: 0 });
        found.unwrap().objects.0.len()
    };
    assert_eq!((count(&one), count(&two)), (1, 1));
    let change = |current| ChangePassword {
        role: Role::CryptoUser,
        name: b"alice",
        current,
        password: b"another one",
    };
    assert_eq!(
        one.call(&change(b"wrong")),
        refused(ErrorCode::PinIncorrect)
    );
    assert_eq!(one.call(&change(PASSWORD)), Ok(()));
    assert_eq!((count(&one), count(&two)), (0, 0));
}

#[test]
fn who_guesses_the_present_password_is_locked_out() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let guess = |current| {
        alice.call(&ChangePassword {
            role: Role::CryptoUser,
            name: b"alice",
            current,
            password: b"another one",
        })
    };
    for _ in 0..ATTEMPTS_MAX {
        assert_eq!(guess(b"wrong"), refused(ErrorCode::PinIncorrect));
    }
    assert_eq!(guess(PASSWORD), refused(ErrorCode::PinLocked));
}

#[test]
fn a_new_user_inherits_nothing_from_a_deleted_one() {
    let bench = Bench::with_users();
    let admin = bench.stranger();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let bob = bench.application("bob");
    let role = Role::CryptoUser;
    admin.call(&DeleteUser { role, name: b"bob" }).unwrap();
    let (name, password) = (b"carol".as_slice(), PASSWORD);
    admin
        .call(&CreateUser {
            role,
            name,
            password,
        })
        .unwrap();
    let carol = bench.application("carol");
    let key = make_aes(&carol, Template::new().flag(cka::TOKEN, true)).handle;
    let seen = bob.call(&GetObject { object: key });
    assert_eq!(refusal(seen), ErrorCode::ObjectHandleInvalid);
}

#[test]
fn admins_make_users_and_use_no_keys() {
    let bench = Bench::with_users();
    let (alice, admin) = (bench.application("alice"), bench.stranger());
    let create = |name| CreateUser {
        role: Role::CryptoUser,
        name,
        password: PASSWORD,
    };
    assert_eq!(
        alice.call(&create(b"carol")),
        refused(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(
        admin.call(&create(b"carol")),
        refused(ErrorCode::UserNotLoggedIn)
    );
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    assert_eq!(admin.call(&create(b"carol")), Ok(()));
    assert_eq!(
        admin.call(&create(b"CAROL")),
        refused(ErrorCode::ActionProhibited)
    );
    assert_eq!(
        admin.call(&create(b"no name")),
        refused(ErrorCode::ArgumentsBad)
    );
    let users = bench
        .stranger()
        .call(&ListUsers { after: 0 })
        .unwrap()
        .users;
    let names: Vec<_> = users.0.iter().map(|user| user.name.as_str()).collect();
    assert_eq!(names, ["admin", "alice", "bob", "carol"]);

    make_aes(&alice, Template::new().flag(cka::TOKEN, true));
    let delete = |name| DeleteUser {
        role: Role::CryptoUser,
        name,
    };
    let owner_of_a_key = admin.call(&delete(b"alice"));
    assert_eq!(owner_of_a_key, refused(ErrorCode::ActionProhibited));
    assert_eq!(admin.call(&delete(b"carol")), Ok(()));
    assert_eq!(
        admin.call(&delete(b"carol")),
        refused(ErrorCode::ArgumentsBad)
    );
}

#[test]
fn no_password_goes_to_another_hsm() {
    let bench = Bench::with_users();
    let hsm = bench.stranger_who_expects([1; 32]);
    assert_eq!(
        log_in(&hsm, "alice", PASSWORD),
        Err(ClientError::Unreachable)
    );
    let events = bench.disk.lock().unwrap().events.len();
    assert_eq!(events, 4, "three users were made, and the admin logged in");
    assert_eq!(
        refusal(log_in(&bench.stranger(), "nobody", PASSWORD)),
        ErrorCode::PinIncorrect
    );
}
