//! Commands that conflict, each under many schedules.

use strongroom_key_protocol::application::{self as api, Service};
use strongroom_key_protocol::attribute::Attributes;
use strongroom_key_protocol::error::ErrorCode;

use crate::client::{Client, frame};
use crate::cluster::{Cluster, Fault, HSMS};
use crate::env::for_each_seed;
use crate::fixture::{
    WRONG, create_user, delete_user, generate_key, login, quorum_key, reset_password, set_mfa_key,
    set_quorum, token_key, zeroize_on_lockout,
};
use crate::harness::PASSWORD;

fn successes(cluster: &mut Cluster, requests: &[(&Client, Vec<u8>)]) -> usize {
    cluster
        .race(requests)
        .into_iter()
        .flatten()
        .flatten()
        .count()
}

/// Checks that exactly one of two concurrent requests succeeds.
fn check_exclusive(requests: &[(&str, Vec<u8>); 2]) {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        let clients = requests.each_ref().map(|(user, _)| cluster.log_in(user));
        let requests = [0, 1].map(|index| (&clients[index], requests[index].1.clone()));
        assert_eq!(successes(&mut cluster, &requests), 1);
    });
}

#[test]
fn two_admins_cannot_delete_each_other() {
    check_exclusive(&[
        ("admin", delete_user("admin2")),
        ("admin2", delete_user("admin")),
    ]);
}

#[test]
fn two_admins_cannot_reset_each_other() {
    check_exclusive(&[
        ("admin", reset_password("admin2")),
        ("admin2", reset_password("admin")),
    ]);
}

#[test]
fn no_key_is_left_without_an_owner() {
    check_exclusive(&[
        ("admin", delete_user("alice")),
        ("alice", generate_key(token_key())),
    ]);
}

#[test]
fn no_key_is_created_while_its_approver_is_deleted() {
    check_exclusive(&[
        ("admin", delete_user("bob")),
        ("alice", generate_key(quorum_key(b"bob"))),
    ]);
}

#[test]
fn a_quorum_never_exceeds_its_approvers() {
    for removal in [delete_user("admin2"), set_mfa_key("admin2", &[], &[])] {
        check_exclusive(&[
            ("admin", set_quorum(Service::Quorum, 2)),
            ("admin", removal),
        ]);
    }
}

#[test]
fn a_name_stays_unique_while_another_user_is_deleted() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        let admins = [(); 3].map(|()| cluster.log_in("admin"));
        let frames = [
            create_user("dave"),
            delete_user("carol"),
            create_user("dave"),
        ];
        let requests: Vec<_> = admins.iter().zip(frames).collect();
        assert_eq!(successes(&mut cluster, &requests), 2);
    });
}

#[test]
fn a_cluster_is_activated_once() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::unactivated(seed);
        let clients = [cluster.connect(), cluster.connect()];
        let activate = frame(&api::Activate { password: PASSWORD });
        let requests = clients.each_ref().map(|client| (client, activate.clone()));
        assert_eq!(successes(&mut cluster, &requests), 1);
    });
}

#[test]
fn mtls_is_not_enforced_while_the_last_anchor_is_removed() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        let plain = cluster.log_in("admin2");
        let certified = cluster.add_anchor(&plain);
        let requests = [
            (&plain, frame(&api::RemoveTrustAnchor { number: 1 })),
            (
                &certified,
                frame(&api::SetMtlsEnforcement { is_required: true }),
            ),
        ];
        assert_eq!(successes(&mut cluster, &requests), 1);
    });
}

#[test]
fn many_concurrent_changes_of_users_all_succeed() {
    let mut cluster = Cluster::with_users(1);
    let ticket = cluster.log_in("admin").ticket.clone();
    let admins: Vec<_> = (0..40).map(|_| cluster.connect_to(0, &ticket)).collect();
    // Stores the audit event of the login by ticket.
    cluster.commit(0);
    for (index, admin) in admins.iter().enumerate() {
        admin.send(&create_user(&format!("user{index}")));
    }
    // The worst schedule: all that remain conflict with each commit.
    for admin in &admins {
        while cluster.hsm(0).run_queued_job() {}
        cluster.commit(0);
        assert_eq!(admin.receive(), Some(Ok(Vec::new())));
        assert!(cluster.hsm(0).take_changes().unwrap().is_none());
    }
}

#[test]
fn a_pending_change_fails_once_its_key_or_login_is_gone() {
    let mut cluster = Cluster::with_users(1);
    let alice = cluster.log_in_on(cluster.connect_to(0, &[]), "alice");
    let elsewhere = cluster.connect_to(1, &alice.ticket);
    let admin = cluster.log_in_on(cluster.connect_to(1, &[]), "admin");
    let (object, template) = (
        cluster.generate_key(&alice, token_key()),
        Attributes::empty(),
    );
    alice.send(&frame(&api::CopyObject { object, template }));
    elsewhere.send(&frame(&api::DestroyObject { object }));
    cluster.commit(1);
    assert_eq!(
        cluster.wait(&alice),
        Some(Err(ErrorCode::ObjectHandleInvalid))
    );

    alice.send(&generate_key(token_key()));
    admin.send(&delete_user("alice"));
    cluster.commit(1);
    assert_eq!(cluster.wait(&alice), Some(Err(ErrorCode::UserNotLoggedIn)));
}

fn cluster_that_zeroizes(seed: u64) -> Cluster {
    let mut cluster = Cluster::with_users(seed);
    let admin = cluster.log_in("admin");
    cluster.request(&admin, &zeroize_on_lockout()).unwrap();
    cluster
}

#[test]
fn concurrent_wrong_passwords_zeroize_exactly_one_hsm() {
    for_each_seed(|seed| {
        let mut cluster = cluster_that_zeroizes(seed);
        let clients: Vec<_> = (0..9)
            .map(|index| cluster.connect_to(index % HSMS, &[]))
            .collect();
        let guesses: Vec<_> = clients
            .iter()
            .map(|client| (client, login("admin", WRONG)))
            .collect();
        let replies = cluster.race(&guesses);
        let compared = replies
            .iter()
            .filter(|reply| **reply == Some(Err(ErrorCode::PinIncorrect)));
        assert_eq!((compared.count(), cluster.disk.zeroized.len()), (5, 1));
    });
}

#[test]
fn four_wrong_passwords_beside_a_right_one_zeroize_nothing() {
    for_each_seed(|seed| {
        let mut cluster = cluster_that_zeroizes(seed);
        let clients = [0, 1].map(|hsm| cluster.connect_to(hsm, &[]));
        for _ in 0..3 {
            cluster
                .request(&clients[0], &login("admin", WRONG))
                .unwrap_err();
        }
        for (hsm, password) in [WRONG, PASSWORD].into_iter().enumerate() {
            clients[hsm].send(&login("admin", password));
            cluster.commit(hsm);
        }
        assert_eq!(
            cluster.wait(&clients[0]),
            Some(Err(ErrorCode::PinIncorrect))
        );
        assert!(matches!(cluster.wait(&clients[1]), Some(Ok(_))));
        assert!(cluster.disk.zeroized.is_empty());
    });
}

#[test]
fn zeroization_is_durable_before_it_is_acknowledged() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        let admin = cluster.log_in_on(cluster.connect_to(0, &[]), "admin");
        let alice = cluster.log_in("alice");
        alice.send(&generate_key(token_key()));
        cluster.fault = cluster.random.pick(&[None, Some(Fault::DiskFull)]);
        assert_eq!(cluster.call(&admin, &api::Zeroize {}), Ok(()));
        assert_eq!(cluster.disk.zeroized, [0]);
    });
}
