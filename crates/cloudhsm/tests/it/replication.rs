//! Keys and users that go to another cluster of the same backup.

use strongroom_hsm_api::application::{
    ChangePassword, CreateUser, ExportKeyReplica, ExportUserReplica, GetAccess, ImportKeyReplica,
    ImportUserReplica, Role, ShareKey,
};
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_client::{ClientError, Hsm};

use crate::harness::{Bench, PASSWORD, Template, make_aes, refused, start};

fn admin(bench: &Bench) -> Hsm {
    let admin = bench.stranger();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    admin
}

fn give(hsm: &Hsm, key: u64) -> Vec<u8> {
    hsm.call(&ExportKeyReplica { key }).unwrap().sealed
}

fn take(hsm: &Hsm, sealed: &[u8]) -> Result<u64, ClientError> {
    hsm.call(&ImportKeyReplica { sealed }).map(|key| key.handle)
}

#[test]
fn a_key_is_its_owners_in_the_other_cluster_too() {
    let bench = Bench::with_users();
    let clone = start(bench.disk.lock().unwrap().clone()).unwrap();
    let (alice, bob) = (bench.application("alice"), bench.application("bob"));
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    alice.call(&ShareKey { key, name: b"bob" }).unwrap();
    assert_eq!(
        bob.call(&ExportKeyReplica { key }).map(drop),
        refused(ErrorCode::ActionProhibited)
    );
    let sealed = give(&alice, key);
    let (there, stranger) = (clone.application("alice"), clone.application("bob"));
    assert_eq!(
        take(&stranger, &sealed),
        refused(ErrorCode::KeyHandleInvalid)
    );
    assert_eq!(take(&there, &sealed), Ok(key));
    assert_eq!(take(&there, &sealed), refused(ErrorCode::ActionProhibited));
    assert_eq!(
        there.call(&GetAccess { key }).unwrap().shared_with.0,
        ["bob"]
    );

    // Neither changed bytes nor what is for another cluster.
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let mut changed = give(&alice, key);
    changed[40] ^= 1;
    assert_eq!(take(&there, &changed), refused(ErrorCode::DataInvalid));
    let other = Bench::with_users().application("alice");
    assert_eq!(
        take(&other, &give(&alice, key)),
        refused(ErrorCode::DataInvalid)
    );
    // Admins move keys that they cannot use.
    assert_eq!(take(&admin(&clone), &give(&admin(&bench), key)), Ok(key));
    let events = bench.disk.lock().unwrap().events.clone();
    assert!(events.contains(&("CN_EXTRACT_MASKED_OBJECT_USER".into(), 0)));
}

#[test]
fn a_user_of_the_same_name_is_somebody_else() {
    let bench = Bench::with_users();
    let clone = start(bench.disk.lock().unwrap().clone()).unwrap();
    let (here, there) = (admin(&bench), admin(&clone));
    let create = |admin: &Hsm, name| {
        let (role, password) = (Role::CryptoUser, PASSWORD);
        admin
            .call(&CreateUser {
                role,
                name,
                password,
            })
            .unwrap();
    };
    create(&here, b"carol");
    create(&here, b"dora");
    create(&there, b"dora");
    let key = |user| {
        make_aes(
            &bench.application(user),
            Template::new().flag(cka::TOKEN, true),
        )
    };
    let (of_carol, of_dora) = (key("carol").handle, key("dora").handle);
    for key in [of_carol, of_dora] {
        assert_eq!(
            take(&there, &give(&here, key)),
            refused(ErrorCode::ArgumentsBad)
        );
    }
    let user = |name| {
        let role = Role::CryptoUser;
        let sealed = here.call(&ExportUserReplica { role, name }).unwrap().sealed;
        there
            .call(&ImportUserReplica { sealed: &sealed })
            .map(|user| user.name)
    };
    assert_eq!(user(b"carol"), Ok("carol".to_owned()));
    assert_eq!(user(b"dora"), refused(ErrorCode::ActionProhibited));
    assert_eq!(take(&there, &give(&here, of_carol)), Ok(of_carol));
    // With the password that she has.
    clone.application("carol");
}

#[test]
fn a_login_counts_in_another_cluster_only_with_the_same_password() {
    let bench = Bench::with_users();
    let clone = start(bench.disk.lock().unwrap().clone()).unwrap();
    for (bench, password) in [(&bench, b"password of one"), (&clone, b"password of two")] {
        let changed = admin(bench).call(&ChangePassword {
            role: Role::CryptoUser,
            name: b"alice",
            current: b"",
            password,
        });
        changed.unwrap();
    }
    let alice = bench.stranger_at(vec![
        strongroom_hsm_client::Endpoint::Socket(bench.socket()),
        strongroom_hsm_client::Endpoint::Socket(clone.socket()),
    ]);
    alice
        .log_in(Role::CryptoUser, "alice", b"password of one")
        .or_else(|_| alice.log_in(Role::CryptoUser, "alice", b"password of two"))
        .unwrap();
    // She is logged in at one of them, and nobody at the other, which has the ticket, too.
    let logged_in = alice.greet_all();
    let names = logged_in
        .iter()
        .map(|(_, greeting)| greeting.state.name.as_str());
    let mut names: Vec<_> = names.collect();
    names.sort_unstable();
    assert_eq!(names, ["", "alice"]);
}
