//! What one person can do on the port of a protected cluster.

use strongroom_hsm::Origin;
use strongroom_key_protocol::application::{self as api, ATTEMPTS_MAX, KEY_STORE_USER, Service};
use strongroom_key_protocol::control::SetProtection;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::uses::announcement;

use crate::client::{Client, frame};
use crate::cluster::{Cluster, Disk, HSMS, control};
use crate::env::for_each_seed;
use crate::fixture::{
    WRONG, create_user, delete_user, forbid_encryption, generate_key, login, reset_password,
    set_mfa_key, token_key, zeroize_on_lockout,
};
use crate::harness::PASSWORD;

const LOCKOUT_SECONDS: u64 = 30 * 60;
const STORE: &str = "cks-0123456789abcdef0";

impl Cluster {
    /// Reports the protection to every HSM, and commits what they change as a result.
    fn report_protection(&mut self, is_protected: bool) {
        for hsm in 0..HSMS {
            control(self.hsm(hsm), &SetProtection { is_protected });
        }
        for hsm in 0..HSMS {
            // The reply follows the commit of its audit event, and so of every earlier change.
            let client = self.connect_to(hsm, &[]);
            self.request(&client, &login("nobody", WRONG)).unwrap_err();
        }
    }

    /// Logs `kmsuser` in on a connection that the service has opened for `source`.
    fn log_in_from(&mut self, source: &str) -> Client {
        let client = Client::open_from(self.hsm(0), None, Origin::Service);
        assert!(client.send_plain(&announcement(source)));
        self.log_in_on(client.greet(&[]), KEY_STORE_USER)
    }

    fn fail_logins(&mut self, name: &str, count: u8) {
        for _ in 0..count {
            let attempt = self.request(&self.connect(), &login(name, WRONG));
            assert_eq!(attempt, Err(ErrorCode::PinIncorrect));
        }
    }

    fn failed_logins(&mut self, name: &str) -> u8 {
        let state = self.token_state(&self.connect(), name);
        state.user_attempts + state.admin_attempts
    }
}

#[test]
fn nothing_zeroizes_an_hsm_while_its_cluster_is_protected() {
    let mut cluster = Cluster::with_users(1);
    let admin = cluster.log_in("admin");
    cluster.request(&admin, &zeroize_on_lockout()).unwrap();
    cluster.report_protection(true);
    cluster.fail_logins("admin2", ATTEMPTS_MAX);
    cluster.approve(&admin, Service::Cluster, 0, &["admin", "admin2"]);
    for command in [frame(&api::Zeroize {}), zeroize_on_lockout()] {
        let refused = cluster.request(&admin, &command);
        assert_eq!(refused, Err(ErrorCode::ActionProhibited));
    }
    assert!(cluster.disk.zeroized.is_empty());

    cluster.report_protection(false);
    cluster.fail_logins("admin", ATTEMPTS_MAX);
    assert_eq!(cluster.disk.zeroized.len(), 1);
}

#[test]
fn a_lockout_ends_after_half_an_hour_only_in_a_protected_cluster() {
    for_each_seed(|seed| {
        let mut cluster = Cluster::with_users(seed);
        cluster.fail_logins("admin", ATTEMPTS_MAX);
        // A custom key store does not use the last attempt.
        cluster.fail_logins("alice", ATTEMPTS_MAX - 1);
        cluster.fail_logins("bob", ATTEMPTS_MAX - 1);
        let pass = |cluster: &mut Cluster, seconds, is_protected| {
            cluster.report_protection(is_protected);
            cluster.clock.advance(seconds);
            cluster.report_protection(is_protected);
            ["admin", "alice", "bob"].map(|name| cluster.failed_logins(name))
        };
        assert_eq!(pass(&mut cluster, LOCKOUT_SECONDS, false), [5, 4, 4]);
        assert_eq!(pass(&mut cluster, LOCKOUT_SECONDS - 1, true), [5, 4, 4]);

        // An attempt prolongs a lockout only if its password is compared.
        cluster.fail_logins("bob", 1);
        let early = cluster.request(&cluster.connect(), &login("admin", PASSWORD));
        assert_eq!(early, Err(ErrorCode::PinLocked));
        assert_eq!(pass(&mut cluster, 1, true), [0, 0, 5]);
        let events = cluster.events.iter();
        assert_eq!(events.filter(|it| it.0 == "CN_UNLOCK_USER").count(), 2);
        cluster.log_in("admin");
        assert_eq!(pass(&mut cluster, LOCKOUT_SECONDS, true), [0, 0, 0]);
    });
}

#[test]
fn only_the_key_store_changes_or_destroys_its_keys_in_a_protected_cluster() {
    let mut cluster = Cluster::with_users(1);
    let [admin, alice] = ["admin", "alice"].map(|name| cluster.log_in(name));
    let creation = create_user(KEY_STORE_USER);
    cluster.request(&admin, &creation).unwrap();
    let [remote, store] = ["192.0.2.1", STORE].map(|source| cluster.log_in_from(source));
    let local = cluster.log_in(KEY_STORE_USER);
    let prohibited = Some(ErrorCode::ActionProhibited);
    for (is_protected, owner, client, error) in [
        (true, &store, &remote, prohibited),
        (true, &store, &local, prohibited),
        (true, &store, &store, None),
        (true, &alice, &alice, None),
        (false, &store, &local, None),
    ] {
        cluster.report_protection(is_protected);
        let object = cluster.generate_key(owner, token_key());
        let destroy = frame(&api::DestroyObject { object });
        for command in [forbid_encryption(object), destroy] {
            assert_eq!(cluster.request(client, &command).err(), error);
        }
    }
}

#[test]
fn no_quorum_shuts_the_key_store_out_of_a_protected_cluster() {
    // Only a development HSM has ClearToken.
    let disk = Disk {
        is_for_development: true,
        ..Cluster::with_users(1).disk
    };
    let mut cluster = Cluster::start(1, disk);
    let admin = cluster.log_in("admin");
    let creation = create_user(KEY_STORE_USER);
    cluster.request(&admin, &creation).unwrap();
    let identity = cluster.add_identity(&admin);
    let admin = cluster.log_in_with(identity, "admin");
    let person = cluster.log_in(KEY_STORE_USER);
    let store = cluster.log_in_from(STORE);
    let key = cluster.generate_key(&store, token_key());
    cluster.report_protection(true);
    for service in [Service::User, Service::Cluster] {
        cluster.approve(&admin, service, 0, &["admin", "admin2"]);
    }
    let own_change = frame(&api::ChangePassword {
        role: api::Role::CryptoUser,
        name: KEY_STORE_USER.as_bytes(),
        current: PASSWORD,
        password: b"another password",
    });
    let (name, is_trusted) = (b"alice".as_slice(), true);
    for (client, command) in [
        (&admin, reset_password(KEY_STORE_USER)),
        (&admin, set_mfa_key(KEY_STORE_USER, &[], &[])),
        (&admin, delete_user(KEY_STORE_USER)),
        (&admin, frame(&api::SetTrusted { key, is_trusted })),
        (
            &admin,
            frame(&api::SetMtlsEnforcement { is_required: true }),
        ),
        (&person, own_change.clone()),
        (&person, set_mfa_key(KEY_STORE_USER, &[], &[])),
        (&person, frame(&api::ShareKey { key, name })),
        (&person, frame(&api::UnshareKey { key, name })),
        (&person, generate_key(token_key())),
    ] {
        let refused = cluster.request(client, &command);
        assert_eq!(refused, Err(ErrorCode::ActionProhibited));
    }
    let cleared = cluster.request(&admin, &frame(&api::ClearToken {}));
    assert_eq!(cleared, Err(ErrorCode::FunctionNotSupported));
    cluster.request(&admin, &reset_password("alice")).unwrap();
    cluster.request(&store, &own_change).unwrap();

    cluster.report_protection(false);
    let repair = reset_password(KEY_STORE_USER);
    cluster.request(&admin, &repair).unwrap();
}

#[test]
fn a_protected_clone_tells_a_refused_replica_from_one_that_it_has() {
    let mut source = Cluster::with_users(1);
    let admin = source.log_in("admin");
    let creation = create_user(KEY_STORE_USER);
    source.request(&admin, &creation).unwrap();
    let store = source.log_in_from(STORE);
    let older = source.generate_key(&store, token_key());
    let mut clone = Cluster::start(2, source.disk.clone());
    let newer = source.generate_key(&store, token_key());
    clone.report_protection(true);
    let destination = clone.log_in("admin");
    for (key, expected) in [
        (older, ErrorCode::ActionProhibited),
        (newer, ErrorCode::KeyFunctionNotPermitted),
    ] {
        let replica = source.call(&admin, &api::ExportKeyReplica { key }).unwrap();
        let sealed = &replica.sealed;
        let imported = clone.call(&destination, &api::ImportKeyReplica { sealed });
        assert_eq!(imported.err(), Some(expected));
    }
}
