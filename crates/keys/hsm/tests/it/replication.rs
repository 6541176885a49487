//! Replication of keys and users between cloned clusters.

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application::{
    ChangePassword, CreateUser, ExportKeyReplica, ExportUserReplica, GetAccess, ImportKeyReplica,
    ImportUserReplica, Role, ShareKey,
};
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::error::ErrorCode;

use crate::harness::{Harness, PASSWORD, Template, fails_with, generate_aes, start};

fn admin(harness: &Harness) -> Hsm {
    let admin = harness.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    admin
}

fn export(hsm: &Hsm, key: u64) -> Vec<u8> {
    hsm.call(&ExportKeyReplica { key }).unwrap().sealed
}

fn import(hsm: &Hsm, sealed: &[u8]) -> Result<u64, ClientError> {
    hsm.call(&ImportKeyReplica { sealed }).map(|key| key.handle)
}

#[test]
fn a_replica_keeps_its_owner_and_sharers() {
    let harness = Harness::with_users();
    let clone = start(harness.disk.lock().unwrap().clone()).unwrap();
    let (alice, bob) = (harness.application("alice"), harness.application("bob"));
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    alice.call(&ShareKey { key, name: b"bob" }).unwrap();
    assert_eq!(
        bob.call(&ExportKeyReplica { key }).map(drop),
        fails_with(ErrorCode::ActionProhibited)
    );
    let sealed = export(&alice, key);
    let (there, other_user) = (clone.application("alice"), clone.application("bob"));
    assert_eq!(
        import(&other_user, &sealed),
        fails_with(ErrorCode::KeyHandleInvalid)
    );
    assert_eq!(import(&there, &sealed), Ok(key));
    assert_eq!(
        import(&there, &sealed),
        fails_with(ErrorCode::ActionProhibited)
    );
    assert_eq!(
        there.call(&GetAccess { key }).unwrap().shared_with.0,
        ["bob"]
    );

    // An altered replica is rejected, and so is one from an unrelated cluster.
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let mut changed = export(&alice, key);
    changed[40] ^= 1;
    assert_eq!(import(&there, &changed), fails_with(ErrorCode::DataInvalid));
    let other = Harness::with_users().application("alice");
    assert_eq!(
        import(&other, &export(&alice, key)),
        fails_with(ErrorCode::DataInvalid)
    );
    // Admins can replicate keys that they cannot use.
    assert_eq!(
        import(&admin(&clone), &export(&admin(&harness), key)),
        Ok(key)
    );
    let events = harness.disk.lock().unwrap().events.clone();
    assert!(events.contains(&("CN_EXTRACT_MASKED_OBJECT_USER".into(), 0)));
}

#[test]
fn users_are_matched_by_id_not_by_name() {
    let harness = Harness::with_users();
    let clone = start(harness.disk.lock().unwrap().clone()).unwrap();
    let (here, there) = (admin(&harness), admin(&clone));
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
        generate_aes(
            &harness.application(user),
            Template::new().flag(cka::TOKEN, true),
        )
    };
    let (carol_key, dora_key) = (key("carol").handle, key("dora").handle);
    for key in [carol_key, dora_key] {
        assert_eq!(
            import(&there, &export(&here, key)),
            fails_with(ErrorCode::ArgumentsBad)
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
    assert_eq!(user(b"dora"), fails_with(ErrorCode::ActionProhibited));
    assert_eq!(import(&there, &export(&here, carol_key)), Ok(carol_key));
    // The replicated user keeps her password.
    clone.application("carol");
}

#[test]
fn a_ticket_restores_a_login_in_a_clone_only_with_the_same_password() {
    let harness = Harness::with_users();
    let clone = start(harness.disk.lock().unwrap().clone()).unwrap();
    for (harness, password) in [(&harness, b"password of one"), (&clone, b"password of two")] {
        let changed = admin(harness).call(&ChangePassword {
            role: Role::CryptoUser,
            name: b"alice",
            current: b"",
            password,
        });
        changed.unwrap();
    }
    let alice = harness.client_at(vec![
        strongroom_hsm_client::Endpoint::Socket(harness.socket()),
        strongroom_hsm_client::Endpoint::Socket(clone.socket()),
    ]);
    alice
        .log_in(Role::CryptoUser, "alice", b"password of one")
        .or_else(|_| alice.log_in(Role::CryptoUser, "alice", b"password of two"))
        .unwrap();
    // Both clusters receive the ticket, but it restores the login in only one.
    let logged_in = alice.greet_all();
    let names = logged_in
        .iter()
        .map(|(_, greeting)| greeting.state.name.as_str());
    let mut names: Vec<_> = names.collect();
    names.sort_unstable();
    assert_eq!(names, ["", "alice"]);
    let refused = (
        "CN_TICKET_LOGIN".to_owned(),
        ErrorCode::UserNotLoggedIn.number(),
    );
    let has_refusal = |harness: &Harness| {
        // This login is committed after the ticket's event.
        admin(harness);
        harness.disk.lock().unwrap().events.contains(&refused)
    };
    assert_ne!(has_refusal(&harness), has_refusal(&clone));
}

#[test]
fn a_login_by_ticket_is_audited_once() {
    let harness = Harness::with_users();
    let clone = start(harness.disk.lock().unwrap().clone()).unwrap();
    let sockets = [harness.socket(), clone.socket()];
    let alice = harness.client_at(sockets.map(strongroom_hsm_client::Endpoint::Socket).into());
    alice.log_in(Role::CryptoUser, "alice", PASSWORD).unwrap();
    for _ in 0..2 {
        assert_eq!(alice.greet_all().len(), 2);
    }
    let events = [&harness, &clone].map(|harness| {
        admin(harness);
        harness.disk.lock().unwrap().events.clone()
    });
    let mut logins = events.concat();
    logins.retain(|(operation, _)| operation == "CN_TICKET_LOGIN");
    assert_eq!(logins, [("CN_TICKET_LOGIN".to_owned(), 0)]);
}
