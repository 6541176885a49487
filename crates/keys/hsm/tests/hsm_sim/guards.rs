//! Quorums and mTLS protect their own settings, and fail closed.

use rcgen::{CertificateParams, Issuer, KeyPair, date_time_ymd};
use strongroom_key_protocol::application::{self as api, Service};
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::error::ErrorCode;

use crate::client::{Client, frame};
use crate::cluster::{Cluster, Disk};
use crate::fixture::{
    begin, create_user, delete_user, generate_key, login, quorum_key, reset_password, set_quorum,
    token_key, zeroize_on_lockout,
};
use crate::harness::PASSWORD;

fn set_timeout(approved: u16) -> Vec<u8> {
    frame(&api::SetTokenSeconds {
        generated: 0,
        approved,
    })
}

#[test]
fn one_admin_cannot_weaken_or_bypass_a_quorum() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    cluster
        .request(&admin, &set_quorum(Service::Cluster, 2))
        .unwrap();
    for (service, request) in [
        (Service::User, cluster.register_key(&admin, "admin2")),
        (Service::User, reset_password("admin2")),
        (Service::User, create_user("admin3")),
        (Service::Quorum, zeroize_on_lockout()),
        (Service::Quorum, set_timeout(3600)),
        (Service::Quorum, set_quorum(Service::Cluster, 1)),
    ] {
        assert_eq!(
            cluster.request(&admin, &request),
            Err(ErrorCode::QuorumRequired)
        );
        cluster.approve(&admin, service, 0, &["admin"]);
        assert_eq!(
            cluster.request(&admin, &request),
            Err(ErrorCode::QuorumNotMet)
        );
        let listed = cluster.call(&admin, &api::ListTokens {}).unwrap();
        assert_eq!(listed.tokens.0[0].needed, 2);
        cluster.approve(&admin, service, 0, &["admin", "admin2"]);
        assert_eq!(cluster.request(&admin, &request), Ok(Vec::new()));
    }
}

#[test]
fn changes_that_weaken_no_quorum_need_only_their_own() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    for request in [
        set_quorum(Service::Cluster, 2),
        create_user("dave"),
        reset_password("alice"),
        set_timeout(60),
        set_quorum(Service::Quorum, 2),
    ] {
        assert_eq!(cluster.request(&admin, &request), Ok(Vec::new()));
    }
}

#[test]
fn an_approval_ends_with_the_approvers_access_to_the_key() {
    let mut cluster = Cluster::with_users(1);
    let alice = cluster.log_in("alice");
    let key = cluster.generate_key(&alice, quorum_key(b"bob,carol"));
    cluster.approve(&alice, Service::KeyUsage, key, &["alice", "bob"]);
    cluster.approve(&alice, Service::KeyManagement, key, &["alice", "carol"]);
    cluster
        .call(&alice, &api::UnshareKey { key, name: b"bob" })
        .unwrap();
    assert_eq!(
        cluster.call(&alice, &begin(key)).err(),
        Some(ErrorCode::QuorumNotMet)
    );
}

#[test]
fn a_key_keeps_enough_users_for_its_quorum() {
    let mut cluster = Cluster::with_users(1);
    let [admin, alice] = ["admin", "alice"].map(|name| cluster.log_in(name));
    let counted_twice = quorum_key(b"bob,bob").number(cka::USE_QUORUM, 3);
    let refused = cluster.request(&alice, &generate_key(counted_twice));
    assert_eq!(refused, Err(ErrorCode::AttributeValueInvalid));

    let key = cluster.generate_key(&alice, quorum_key(b"bob,carol"));
    cluster.approve(&admin, Service::User, 0, &["admin", "admin2"]);
    cluster.request(&admin, &delete_user("carol")).unwrap();
    cluster.approve(&admin, Service::User, 0, &["admin", "admin2"]);
    cluster.approve(&alice, Service::KeyManagement, key, &["alice", "bob"]);
    let unshare = frame(&api::UnshareKey { key, name: b"bob" });
    for (client, request) in [(&alice, unshare), (&admin, delete_user("bob"))] {
        assert_eq!(
            cluster.request(client, &request),
            Err(ErrorCode::TooFewApprovers)
        );
    }
}

#[test]
fn a_deleted_sharer_does_not_block_replication() {
    let [mut source, mut clone] = [1, 2].map(Cluster::with_users);
    let alice = source.log_in("alice");
    let key = source.generate_key(&alice, token_key().bytes(cka::SHARE_WITH, b"bob"));
    for cluster in [&mut source, &mut clone] {
        let admin = cluster.log_in("admin");
        cluster.request(&admin, &delete_user("bob")).unwrap();
    }
    let sealed = &source
        .call(&alice, &api::ExportKeyReplica { key })
        .unwrap()
        .sealed;
    let alice = clone.log_in("alice");
    assert_eq!(
        clone.call(&alice, &api::ImportKeyReplica { sealed }).err(),
        None
    );
}

#[test]
fn mtls_applies_to_connections_that_are_already_open() {
    let mut cluster = Cluster::with_users(1);
    let plain = cluster.log_in("admin");
    let (first, second) = (cluster.add_anchor(&plain), cluster.add_anchor(&plain));
    let served = |cluster: &mut Cluster| {
        [&plain, &first, &second].map(|client| {
            client.send(&frame(&api::ListTrustAnchors {}));
            cluster.wait(client).is_some()
        })
    };
    cluster
        .call(&second, &api::SetMtlsEnforcement { is_required: true })
        .unwrap();
    assert_eq!(served(&mut cluster), [false, true, true]);
    let own = cluster.call(&first, &api::RemoveTrustAnchor { number: 1 });
    assert_eq!(own, Err(ErrorCode::ActionProhibited));
    cluster
        .call(&second, &api::RemoveTrustAnchor { number: 1 })
        .unwrap();
    assert_eq!(served(&mut cluster), [false, false, true]);
}

/// A cluster with `admin` and `alice` that enforces mTLS without a trust anchor. Earlier versions
/// could store this; no command of this version can.
fn enforced_without_an_anchor() -> Disk {
    let mut disk = Disk::default();
    for line in include_str!("mtls-without-anchor.txt").lines() {
        let (name, value) = line.split_once(' ').unwrap();
        let bytes = || strongroom_base::hex::decode(value).unwrap();
        match name {
            "domain" => disk.domain = bytes(),
            "seal" => disk.seal = bytes(),
            "head" => disk.head = bytes(),
            "sequence" => disk.sequence = value.parse().unwrap(),
            record => disk.records.extend([(record.parse().unwrap(), bytes())]),
        }
    }
    disk
}

#[test]
fn mtls_without_an_anchor_admits_only_its_repair() {
    let mut cluster = Cluster::start(1, enforced_without_an_anchor());
    let (admin, alice) = (cluster.log_in("admin"), cluster.connect());
    let requests = [
        (&admin, create_user("dave")),
        (&alice, login("alice", PASSWORD)),
    ];
    for (client, request) in &requests {
        assert_eq!(
            cluster.request(client, request),
            Err(ErrorCode::ActionProhibited)
        );
    }
    let lift = api::SetMtlsEnforcement { is_required: false };
    cluster.call(&admin, &lift).unwrap();
    for (client, request) in &requests {
        assert!(cluster.request(client, request).is_ok());
    }

    let mut cluster = Cluster::start(2, enforced_without_an_anchor());
    let admin = cluster.log_in("admin");
    let certified = cluster.add_anchor(&admin);
    assert!(cluster.request(&certified, &create_user("dave")).is_ok());
}

#[test]
fn an_expired_anchor_admits_only_its_repair() {
    let ca_key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::default();
    let renewed = params.self_signed(&ca_key).unwrap();
    params.not_after = date_time_ymd(2027, 2, 1);
    let expiring = params.self_signed(&ca_key).unwrap();
    let key = KeyPair::generate().unwrap();
    let issued = CertificateParams::default()
        .signed_by(&key, &Issuer::new(params, ca_key))
        .unwrap();
    let foreign = CertificateParams::default().self_signed(&key).unwrap();
    let open = |cluster: &Cluster, certificate: Option<&rcgen::Certificate>| {
        let identity = certificate.map(|certificate| {
            (
                certificate.der().clone(),
                key.serialize_der().try_into().unwrap(),
            )
        });
        Client::open(cluster.hsm(0), identity)
    };
    let renew = frame(&api::AddTrustAnchor {
        certificate: renewed.der(),
    });
    let lift = frame(&api::SetMtlsEnforcement { is_required: false });

    for repair in [renew, lift] {
        let mut cluster = Cluster::with_users(1);
        let admin = cluster.log_in("admin");
        let certificate = expiring.der();
        cluster
            .call(&admin, &api::AddTrustAnchor { certificate })
            .unwrap();
        let admin = cluster.log_in_on(open(&cluster, Some(&issued)).greet(&[]), "admin");
        cluster
            .call(&admin, &api::SetMtlsEnforcement { is_required: true })
            .unwrap();
        cluster.clock.advance(365 * 86_400);

        for certificate in [None, Some(&foreign)] {
            let other = open(&cluster, certificate);
            other.send(&[]);
            assert_eq!(other.receive(), None);
            other.send(&frame(&api::ListTrustAnchors {}));
            assert!(other.is_closed.get());
        }
        let admin = cluster.log_in_on(open(&cluster, Some(&issued)).greet(&[]), "admin");
        assert_eq!(
            cluster.request(&admin, &create_user("dave")),
            Err(ErrorCode::ActionProhibited)
        );
        cluster.request(&admin, &repair).unwrap();
        assert_eq!(
            cluster.request(&admin, &create_user("dave")),
            Ok(Vec::new())
        );
    }
}

#[test]
fn any_admin_can_replace_one_of_two_expired_anchors() {
    let [ca_key, other_key, key] = [(); 3].map(|()| KeyPair::generate().unwrap());
    let mut params = CertificateParams::default();
    let renewed = params.self_signed(&ca_key).unwrap();
    params.not_after = date_time_ymd(2027, 2, 1);
    let expiring = [&ca_key, &other_key].map(|key| params.self_signed(key).unwrap());
    let issued = CertificateParams::default()
        .signed_by(&key, &Issuer::new(params, ca_key))
        .unwrap();
    let log_in = |cluster: &mut Cluster, name: &str| {
        let identity = (
            issued.der().clone(),
            key.serialize_der().try_into().unwrap(),
        );
        let client = Client::open(cluster.hsm(0), Some(identity)).greet(&[]);
        cluster.log_in_on(client, name)
    };

    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    cluster.request(&admin, &create_user("admin9")).unwrap();
    for anchor in &expiring {
        let certificate = anchor.der();
        cluster
            .call(&admin, &api::AddTrustAnchor { certificate })
            .unwrap();
    }
    let admin = log_in(&mut cluster, "admin");
    cluster
        .call(&admin, &api::SetMtlsEnforcement { is_required: true })
        .unwrap();
    cluster.clock.advance(365 * 86_400);

    let admin = log_in(&mut cluster, "admin9");
    let own = cluster.call(&admin, &api::RemoveTrustAnchor { number: 1 });
    assert_eq!(own, Err(ErrorCode::ActionProhibited));
    cluster
        .call(&admin, &api::RemoveTrustAnchor { number: 2 })
        .unwrap();
    let certificate = renewed.der();
    cluster
        .call(&admin, &api::AddTrustAnchor { certificate })
        .unwrap();
    assert_eq!(
        cluster.request(&admin, &create_user("dave")),
        Ok(Vec::new())
    );
}
