//! Shared keys, and the access that admins have to keys.

use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application::{
    DestroyObject, FindObjects, GetAccess, ListKeys, Role, SetTrusted, ShareKey, UnshareKey,
    WrapKey,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use crate::harness::{Harness, PASSWORD, Template, fails_with, generate_aes, start};
use crate::quorum::register_two_admins;

fn count_visible(hsm: &Hsm) -> usize {
    let template = Attributes::empty();
    let found = hsm.call(&FindObjects { template, after: 0 });
    found.unwrap().objects.0.len()
}

#[test]
fn a_shared_key_is_available_until_it_is_unshared() {
    let harness = Harness::with_users();
    let (alice, bob) = (harness.application("alice"), harness.application("bob"));
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    assert_eq!(count_visible(&bob), 0);
    let share = |hsm: &Hsm, name| hsm.call(&ShareKey { key, name });
    assert_eq!(
        share(&alice, b"nobody"),
        fails_with(ErrorCode::ArgumentsBad)
    );
    assert_eq!(share(&alice, b"alice"), fails_with(ErrorCode::ArgumentsBad));
    assert_eq!(share(&bob, b"bob"), fails_with(ErrorCode::KeyHandleInvalid));
    assert_eq!(share(&alice, b"bob"), Ok(()));
    assert_eq!(count_visible(&bob), 1);
    assert_eq!(
        bob.call(&DestroyObject { object: key }),
        fails_with(ErrorCode::ActionProhibited)
    );
    let access = bob.call(&GetAccess { key }).unwrap();
    assert_eq!(
        (access.owner, access.shared_with.0),
        ("alice".into(), vec!["bob".into()])
    );

    // The sharing survives a restart.
    let again = start(harness.disk.lock().unwrap().clone()).unwrap();
    assert_eq!(count_visible(&again.application("bob")), 1);

    assert_eq!(alice.call(&UnshareKey { key, name: b"bob" }), Ok(()));
    assert_eq!(count_visible(&bob), 0);
}

#[test]
fn admins_trust_keys_that_they_cannot_use() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let token_key = || Template::new().flag(cka::TOKEN, true);
    let wrapping = generate_aes(&alice, token_key()).handle;
    let needs_trusted = token_key()
        .flag(cka::EXTRACTABLE, true)
        .flag(cka::WRAP_WITH_TRUSTED, true);
    let needs_trusted = generate_aes(&alice, needs_trusted).handle;
    let wrap = || -> Result<usize, ClientError> {
        let wrapped = alice.call(&WrapKey {
            mechanism: ckm::AES_KEY_WRAP_KWP,
            parameter: Parameter::None,
            wrapping,
            key: needs_trusted,
        });
        Ok(wrapped?.data.expose().len())
    };
    assert_eq!(wrap(), fails_with(ErrorCode::KeyNotWrappable));
    let trust = |hsm: &Hsm| {
        hsm.call(&SetTrusted {
            key: wrapping,
            is_trusted: true,
        })
    };
    assert_eq!(trust(&alice), fails_with(ErrorCode::UserTypeInvalid));
    let admin = harness.client();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    assert_eq!(count_visible(&admin), 0);
    let mut keys = admin.call(&ListKeys { after: 0 }).unwrap().keys.0;
    keys.retain(|key| key.handle == wrapping || key.handle == needs_trusted);
    assert_eq!(keys.len(), 2);
    assert_eq!(trust(&admin), Ok(()));
    assert_eq!(wrap(), Ok(40));
}

#[test]
fn an_unreachable_quorum_is_rejected() {
    let harness = Harness::with_users();
    let alice = harness.application("alice");
    let generate = |share_with: &[u8], manage, use_| {
        let template = Template::new()
            .flag(cka::TOKEN, true)
            .number(cka::VALUE_LEN, 32)
            .bytes(cka::SHARE_WITH, share_with)
            .number(cka::MANAGE_QUORUM, manage)
            .number(cka::USE_QUORUM, use_)
            .encode();
        let generated = alice.call(&strongroom_key_protocol::application::GenerateKey {
            mechanism: ckm::AES_KEY_GEN,
            parameter: Parameter::None,
            template: Attributes::from_encoded(&template),
        });
        generated.map(|key| key.handle)
    };
    let invalid = fails_with(ErrorCode::AttributeValueInvalid);
    assert_eq!(generate(b"", 2, 2), invalid, "only one user");
    assert_eq!(generate(b"bob", 0, 2), invalid, "only for use");
    let without_signing_keys = fails_with(ErrorCode::TooFewApprovers);
    assert_eq!(generate(b"bob", 2, 0), without_signing_keys);
    assert_eq!(generate(b"bob", 3, 2), invalid, "only two users");
    assert_eq!(generate(b"bob,carol", 2, 2), invalid, "there is no carol");
    assert_eq!(generate(b"bob", 2, 2), fails_with(ErrorCode::TooFewAdmins));
    register_two_admins(&harness);
    let key = generate(b"bob", 2, 2).unwrap();
    // Unsharing would make the quorum unreachable, but the missing approval is reported first.
    let unshare = alice.call(&UnshareKey { key, name: b"bob" });
    assert_eq!(unshare, fails_with(ErrorCode::QuorumRequired));
    assert!(generate(b"", 0, 0).is_ok());
}
