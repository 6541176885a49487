//! State that must end with its login, key or permission, and state that must not.

use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use crate::client::{Client, frame};
use crate::cluster::{Cluster, Disk, Fault};
use crate::env::for_each_seed;
use crate::fixture::{
    WRONG, begin, forbid_encryption, login, reset_password, role, token_key, update,
};
use crate::harness::{PASSWORD, Template};

#[test]
fn an_operation_id_is_not_reused_after_a_logout_or_restart() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        let alice = cluster.log_in_on(cluster.connect_to(0, &[]), "alice");
        let begin = begin(cluster.generate_key(&alice, token_key()));
        let ended = Err(ErrorCode::OperationNotInitialized);
        let first = cluster.call(&alice, &begin).unwrap().operation;
        cluster.call(&alice, &api::Logout {}).unwrap();
        let alice = cluster.log_in_on(alice, "alice");
        let second = cluster.call(&alice, &begin).unwrap().operation;
        assert_eq!(cluster.request(&alice, &update(first)), ended);

        cluster.restart(0);
        let alice = cluster.connect_to(0, &alice.ticket);
        for stale in [first, second] {
            cluster.call(&alice, &begin).unwrap();
            assert_eq!(cluster.request(&alice, &update(stale)), ended);
        }
    });
}

#[test]
fn an_operation_ends_with_its_key_permission_or_login() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        let [admin, alice, bob] = ["admin", "alice", "bob"].map(|name| cluster.log_in(name));
        let keys = [(); 4]
            .map(|()| cluster.generate_key(&alice, token_key().bytes(cka::SHARE_WITH, b"bob")));
        let destroy = frame(&api::DestroyObject { object: keys[0] });
        let unshare = frame(&api::UnshareKey {
            key: keys[1],
            name: b"bob",
        });
        let cases = [
            (&alice, destroy, ErrorCode::KeyHandleInvalid),
            (&alice, unshare, ErrorCode::KeyHandleInvalid),
            (
                &alice,
                forbid_encryption(keys[2]),
                ErrorCode::KeyFunctionNotPermitted,
            ),
            (
                &admin,
                reset_password("bob"),
                ErrorCode::OperationNotInitialized,
            ),
        ];
        for (key, (revoker, revocation, error)) in keys.into_iter().zip(cases) {
            let [updated, operation] =
                [(); 2].map(|()| cluster.call(&bob, &begin(key)).unwrap().operation);
            cluster.request(&bob, &update(updated)).unwrap();
            cluster.request(revoker, &revocation).unwrap();
            for expected in [error, ErrorCode::OperationNotInitialized] {
                assert_eq!(cluster.request(&bob, &update(updated)), Err(expected));
            }
            let finish = api::FinishOperation {
                operation,
                signature: &[],
            };
            assert_eq!(cluster.call(&bob, &finish).err(), Some(error));
        }
    });
}

#[test]
fn a_password_reset_ends_the_login_and_its_session_objects() {
    let mut cluster = Cluster::with_users(1);
    let [admin, alice] = ["admin", "alice"].map(|name| cluster.log_in(name));
    cluster.generate_key(&alice, Template::new());
    cluster.request(&admin, &reset_password("alice")).unwrap();
    assert!(cluster.objects(&alice).is_empty());
    assert_eq!(cluster.token_state(&alice, "").name, "");
    assert!(cluster.call(&alice, &api::Logout {}).is_ok());
}

#[test]
fn a_key_pair_that_is_not_stored_leaves_no_session_half() {
    let mut cluster = Cluster::with_users(1);
    let alice = cluster.log_in("alice");
    let p256 = b"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
    let generate = frame(&api::GenerateKeyPair {
        mechanism: ckm::EC_KEY_PAIR_GEN,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&Template::new().bytes(cka::EC_PARAMS, p256).encode()),
        private: Attributes::from_encoded(&token_key().encode()),
    });
    cluster.fault = Some(Fault::DiskFull);
    assert_eq!(
        cluster.request(&alice, &generate),
        Err(ErrorCode::DeviceError)
    );
    assert!(cluster.objects(&alice).is_empty());
}

#[test]
fn an_old_ticket_restores_only_a_crypto_user_whose_password_would_suffice() {
    const WEEK_SECONDS: u64 = 7 * 24 * 3600;
    let mut cluster = Cluster::with_users(1);
    let [admin, alice, bob, carol] = ["admin", "alice", "bob", "carol"]
        .map(|name| cluster.log_in_on(cluster.connect_to(0, &[]), name));
    cluster.enable_mfa(&alice, "alice");
    let anonymous = cluster.connect();
    for _ in 0..api::ATTEMPTS_MAX {
        let attempt = cluster.request(&anonymous, &login("bob", WRONG));
        assert_eq!(attempt, Err(ErrorCode::PinIncorrect));
    }
    cluster.clock.advance(WEEK_SECONDS);
    // The first HSM still has the applications, and the second does not.
    let cases = [
        (&admin, ["admin", ""]),
        (&alice, ["alice", ""]),
        (&bob, ["bob", ""]),
        (&carol, ["carol", "carol"]),
    ];
    for (holder, names) in cases {
        for (hsm, name) in names.into_iter().enumerate() {
            let client = cluster.connect_to(hsm, &holder.ticket);
            assert_eq!(cluster.token_state(&client, "").name, name);
        }
    }
    cluster.request(&admin, &reset_password("carol")).unwrap();
    let client = cluster.connect_to(2, &carol.ticket);
    let state = cluster.token_state(&client, "carol");
    assert_eq!((state.name.as_str(), state.user_attempts), ("", 0));
}

fn set_password(cluster: &mut Cluster, admin: &Client, name: &str, password: &[u8]) {
    let change = api::ChangePassword {
        role: role(name),
        name: name.as_bytes(),
        current: PASSWORD,
        password,
    };
    cluster.call(admin, &change).unwrap();
}

/// Fails to log in, and returns the user's count of failures.
fn fail_login(cluster: &mut Cluster, name: &str, password: &[u8]) -> u8 {
    let client = cluster.connect();
    let attempt = cluster.request(&client, &login(name, password));
    assert_eq!(attempt, Err(ErrorCode::PinIncorrect));
    let state = cluster.token_state(&client, name);
    state.user_attempts + state.admin_attempts
}

#[test]
fn a_former_password_neither_counts_nor_resets_the_count() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    set_password(&mut cluster, &admin, "alice", b"second password");
    (0..3).for_each(|hsm| cluster.restart(hsm));
    assert_eq!(fail_login(&mut cluster, "alice", WRONG), 1);
    let clients = [0, 1, 2, 0, 1, 2].map(|hsm| cluster.connect_to(hsm, &[]));
    for client in &clients {
        client.send(&login("alice", PASSWORD));
    }
    for client in &clients {
        assert_eq!(
            cluster.wait(client).unwrap().err(),
            Some(ErrorCode::PinIncorrect)
        );
    }
    for failed in 1..api::ATTEMPTS_MAX {
        assert_eq!(fail_login(&mut cluster, "alice", PASSWORD), failed);
        assert_eq!(fail_login(&mut cluster, "alice", WRONG), failed + 1);
    }
    let attempt = cluster.request(&clients[0], &login("alice", PASSWORD));
    assert_eq!(attempt, Err(ErrorCode::PinLocked));
}

#[test]
fn a_password_that_is_set_again_works() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    set_password(&mut cluster, &admin, "alice", b"second password");
    set_password(&mut cluster, &admin, "alice", PASSWORD);
    assert_eq!(fail_login(&mut cluster, "alice", b"second password"), 0);
    let alice = cluster.log_in("alice");
    assert_eq!(cluster.token_state(&alice, "").name, "alice");
}

#[test]
fn a_former_password_does_not_count_if_its_attempt_is_interrupted() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    set_password(&mut cluster, &admin, "alice", b"second password");
    for (fault, reply) in [
        (Fault::CrashAfterCommit, None),
        (Fault::DiskFull, Some(Err(ErrorCode::DeviceError))),
    ] {
        let client = cluster.connect();
        cluster.fault = Some(fault);
        client.send(&login("alice", PASSWORD));
        assert_eq!(cluster.wait(&client), reply);
    }
    assert_eq!(fail_login(&mut cluster, "alice", WRONG), 1);
}

#[test]
fn a_former_password_counts_for_admins() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    set_password(&mut cluster, &admin, "admin", b"second password");
    assert_eq!(fail_login(&mut cluster, "admin", PASSWORD), 1);
}

#[test]
fn a_ticket_from_a_clone_bypasses_neither_mfa_nor_a_lockout() {
    let mut cluster = Cluster::with_users(1);
    let backup = Disk {
        is_clone: true,
        ..cluster.disk.clone()
    };
    let mut restored = Cluster::start(2, backup);
    let alice = cluster.log_in_on(cluster.connect_to(0, &[]), "alice");
    cluster.enable_mfa(&alice, "alice");
    let anonymous = cluster.connect();
    for _ in 0..api::ATTEMPTS_MAX {
        let attempt = cluster.request(&anonymous, &login("bob", WRONG));
        assert_eq!(attempt, Err(ErrorCode::PinIncorrect));
    }
    for (name, expected) in [("alice", ""), ("bob", ""), ("carol", "carol")] {
        let there = restored.log_in(name);
        let here = cluster.connect_to(0, &there.ticket);
        assert_eq!(cluster.token_state(&here, "").name, expected, "{name}");
    }
    // The cluster's own ticket restores the login on another HSM.
    let elsewhere = cluster.connect_to(1, &alice.ticket);
    assert_eq!(cluster.token_state(&elsewhere, "").name, "alice");
}

#[test]
fn context_specific_logins_count_wrong_passwords() {
    let mut cluster = Cluster::with_users(1);
    let alice = cluster.log_in("alice");
    let key = cluster.generate_key(&alice, Template::new());
    let mut attempt = |password| {
        let outcome = cluster.call(&alice, &api::Reauthenticate { key, password });
        (outcome, cluster.token_state(&alice, "alice").user_attempts)
    };
    assert_eq!(attempt(WRONG), (Err(ErrorCode::PinIncorrect), 1));
    assert_eq!(attempt(PASSWORD), (Ok(()), 0));
    for failed in 1..=5 {
        assert_eq!(attempt(WRONG), (Err(ErrorCode::PinIncorrect), failed));
    }
    assert_eq!(attempt(PASSWORD), (Err(ErrorCode::PinLocked), 5));
}

#[test]
fn a_correct_password_is_counted_once_when_another_hsm_commits_first() {
    let mut cluster = Cluster::with_users(1);
    let [right, wrong] = [0, 1].map(|hsm| cluster.connect_to(hsm, &[]));
    for _ in 0..api::ATTEMPTS_MAX - 2 {
        let attempt = cluster.request(&wrong, &login("alice", WRONG));
        assert_eq!(attempt, Err(ErrorCode::PinIncorrect));
    }
    right.send(&login("alice", PASSWORD));
    cluster.commit(0);
    while cluster.hsm(0).run_queued_job() {}
    // The last attempt is counted before the correct one has reset the counter.
    wrong.send(&login("alice", WRONG));
    cluster.commit(1);
    assert_eq!(cluster.wait(&right).unwrap().err(), None);
}
