//! Logins, lockout and user management.

use std::sync::atomic::Ordering;

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application::{
    ATTEMPTS_MAX, Activate, ChangePassword, CreateUser, DeleteUser, FindObjects, GetObject,
    ListUsers, Role, UnlockUser,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;

use crate::harness::{
    Disk, Harness, PASSWORD, Template, error_code, fails_with, generate_aes, start,
};

fn log_in(hsm: &Hsm, name: &str, password: &[u8]) -> Result<(), ClientError> {
    hsm.log_in(Role::CryptoUser, name, password)
}

#[test]
fn activation_needs_no_login_and_succeeds_once() {
    let harness = start(Disk::default()).unwrap();
    let hsm = harness.client();
    assert!(!hsm.greet().unwrap().is_activated);
    let activate = |password| hsm.call(&Activate { password });
    assert_eq!(activate(b"short"), fails_with(ErrorCode::PinLengthRange));
    assert_eq!(activate(PASSWORD), Ok(()));
    assert!(hsm.greet().unwrap().is_activated);
    assert_eq!(
        activate(PASSWORD),
        fails_with(ErrorCode::UserAlreadyLoggedIn)
    );
}

#[test]
fn five_wrong_passwords_lock_a_user_until_an_admin_sets_another() {
    let harness = Harness::with_users();
    let hsm = harness.client();
    for guess in b'a'..=b'e' {
        assert_eq!(
            log_in(&hsm, "alice", &[guess]),
            fails_with(ErrorCode::PinIncorrect)
        );
    }
    assert_eq!(
        log_in(&hsm, "alice", PASSWORD),
        fails_with(ErrorCode::PinLocked)
    );
    assert_eq!(
        log_in(&hsm, "bob", PASSWORD),
        Ok(()),
        "only alice is locked"
    );
    // The counter is stored, so the lockout survives a restart.
    let disk = harness.disk.lock().unwrap().clone();
    let again = start(disk).unwrap();
    let outcome = log_in(&again.client(), "alice", PASSWORD);
    assert_eq!(outcome, fails_with(ErrorCode::PinLocked));

    let admin = harness.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let change = ChangePassword {
        role: Role::CryptoUser,
        name: b"alice",
        current: b"",
        password: b"another one",
    };
    assert_eq!(admin.call(&change), Ok(()));
    assert_eq!(log_in(&harness.client(), "alice", b"another one"), Ok(()));
    let events = harness.disk.lock().unwrap().events.clone();
    let wrong = (String::from("CN_LOGIN"), ErrorCode::PinIncorrect.number());
    assert_eq!(events.iter().filter(|event| **event == wrong).count(), 5);
}

#[test]
fn only_an_admin_unlocks_a_user_whose_tickets_stay_valid() {
    let harness = Harness::with_users();
    let (healthy, hsm, admin) = (
        harness.application("alice"),
        harness.client(),
        harness.client(),
    );
    for guess in b'a'..=b'e' {
        log_in(&hsm, "alice", &[guess]).unwrap_err();
    }
    let unlock = UnlockUser {
        role: Role::CryptoUser,
        name: b"alice",
    };
    assert_eq!(hsm.call(&unlock), fails_with(ErrorCode::UserNotLoggedIn));
    assert_eq!(
        healthy.call(&unlock),
        fails_with(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(
        log_in(&hsm, "alice", PASSWORD),
        fails_with(ErrorCode::PinLocked)
    );
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    admin.call(&unlock).unwrap();
    assert_eq!(log_in(&hsm, "alice", PASSWORD), Ok(()));
    assert_eq!(healthy.greet().unwrap().state.name, "alice");
}

#[test]
fn a_process_stops_repeating_a_rejected_password_until_the_count_is_reset() {
    let harness = Harness::with_users();
    let attempt = |password: &[u8]| log_in(&harness.client(), "alice", password);
    let retry_in_vain = || {
        for _ in 0..=ATTEMPTS_MAX {
            assert_eq!(attempt(b"another one"), fails_with(ErrorCode::PinIncorrect));
        }
    };
    retry_in_vain();
    assert_eq!(attempt(PASSWORD), Ok(()));
    retry_in_vain();
    let admin = harness.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let change = ChangePassword {
        role: Role::CryptoUser,
        name: b"alice",
        current: b"",
        password: b"another one",
    };
    admin.call(&change).unwrap();
    assert_eq!(attempt(b"another one"), Ok(()));
}

#[test]
fn a_correct_password_resets_the_attempt_counter() {
    let harness = Harness::with_users();
    for round in b'a'..=b'c' {
        let hsm = harness.client();
        for guess in b'a'..=b'd' {
            assert_eq!(
                log_in(&hsm, "alice", &[round, guess]),
                fails_with(ErrorCode::PinIncorrect)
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
fn concurrent_logins_do_not_lock_their_user() {
    let harness = Harness::with_users();
    std::thread::scope(|scope| {
        for _ in 0..12 {
            scope.spawn(|| assert_eq!(log_in(&harness.client(), "alice", PASSWORD), Ok(())));
        }
    });
}

#[test]
fn concurrently_created_users_all_exist() {
    let harness = Harness::with_users();
    let names: Vec<_> = (0..16).map(|number| format!("user{number:02}")).collect();
    std::thread::scope(|scope| {
        for name in &names {
            scope.spawn(|| {
                let admin = harness.client();
                admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
                let created = admin.call(&CreateUser {
                    role: Role::CryptoUser,
                    name: name.as_bytes(),
                    password: PASSWORD,
                });
                assert_eq!(created, Ok(()));
            });
        }
    });
    let users = harness.client().call(&ListUsers { after: 0 });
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
    let harness = Harness::with_users();
    harness.is_writable.store(false, Ordering::Relaxed);
    for password in [PASSWORD, b"wrong"] {
        let outcome = log_in(&harness.client(), "alice", password);
        assert_eq!(outcome, fails_with(ErrorCode::DeviceError));
    }
    harness.is_writable.store(true, Ordering::Relaxed);
    assert_eq!(log_in(&harness.client(), "alice", PASSWORD), Ok(()));
}

#[test]
fn a_password_change_ends_existing_logins() {
    let harness = Harness::with_users();
    let (one, two) = (harness.application("alice"), harness.application("alice"));
    generate_aes(&one, Template::new().flag(cka::TOKEN, true));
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
        fails_with(ErrorCode::PinIncorrect)
    );
    assert_eq!(one.call(&change(PASSWORD)), Ok(()));
    assert_eq!((count(&one), count(&two)), (0, 0));
}

#[test]
fn wrong_current_passwords_cause_a_lockout() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let guess = |current| {
        alice.call(&ChangePassword {
            role: Role::CryptoUser,
            name: b"alice",
            current,
            password: b"another one",
        })
    };
    for _ in 0..ATTEMPTS_MAX {
        assert_eq!(guess(b"wrong"), fails_with(ErrorCode::PinIncorrect));
    }
    assert_eq!(guess(PASSWORD), fails_with(ErrorCode::PinLocked));
}

#[test]
fn a_new_user_inherits_nothing_from_a_deleted_one() {
    let harness = Harness::with_users();
    let admin = harness.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    let bob = harness.application("bob");
    let for_bob = Template::new()
        .flag(cka::TOKEN, true)
        .bytes(cka::SHARE_WITH, b"bob");
    let shared = generate_aes(&harness.application("alice"), for_bob).handle;
    assert!(bob.call(&GetObject { object: shared }).is_ok());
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
    let carol = harness.application("carol");
    let inherited = carol.call(&GetObject { object: shared });
    assert_eq!(error_code(inherited), ErrorCode::ObjectHandleInvalid);
    let key = generate_aes(&carol, Template::new().flag(cka::TOKEN, true)).handle;
    let seen = bob.call(&GetObject { object: key });
    assert_eq!(error_code(seen), ErrorCode::ObjectHandleInvalid);
}

#[test]
fn only_admins_manage_users() {
    let harness = Harness::with_users();
    let (alice, admin) = (harness.application("alice"), harness.client());
    let create = |name| CreateUser {
        role: Role::CryptoUser,
        name,
        password: PASSWORD,
    };
    assert_eq!(
        alice.call(&create(b"carol")),
        fails_with(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(
        admin.call(&create(b"carol")),
        fails_with(ErrorCode::UserNotLoggedIn)
    );
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    assert_eq!(admin.call(&create(b"carol")), Ok(()));
    assert_eq!(
        admin.call(&create(b"CAROL")),
        fails_with(ErrorCode::ActionProhibited)
    );
    assert_eq!(
        admin.call(&create(b"no name")),
        fails_with(ErrorCode::ArgumentsBad)
    );
    let users = harness
        .client()
        .call(&ListUsers { after: 0 })
        .unwrap()
        .users;
    let names: Vec<_> = users.0.iter().map(|user| user.name.as_str()).collect();
    assert_eq!(names, ["admin", "alice", "bob", "carol"]);

    generate_aes(&alice, Template::new().flag(cka::TOKEN, true));
    let delete = |name| DeleteUser {
        role: Role::CryptoUser,
        name,
    };
    let owner_of_a_key = admin.call(&delete(b"alice"));
    assert_eq!(owner_of_a_key, fails_with(ErrorCode::ActionProhibited));
    assert_eq!(admin.call(&delete(b"carol")), Ok(()));
    assert_eq!(
        admin.call(&delete(b"carol")),
        fails_with(ErrorCode::ArgumentsBad)
    );
}

#[test]
fn no_password_is_sent_to_an_unauthenticated_hsm() {
    let harness = Harness::with_users();
    let hsm = harness.client_pinning([1; 32]);
    assert_eq!(
        log_in(&hsm, "alice", PASSWORD),
        Err(ClientError::Unreachable)
    );
    let events = harness.disk.lock().unwrap().events.len();
    assert_eq!(
        events, 4,
        "three users were created, and the admin logged in"
    );
    assert_eq!(
        error_code(log_in(&harness.client(), "nobody", PASSWORD)),
        ErrorCode::PinIncorrect
    );
}
