//! Keys that several users have, and what admins see of them.

use strongroom_hsm_api::application::{
    DestroyObject, FindObjects, GetAccess, ListKeys, Role, SetTrusted, ShareKey, UnshareKey,
    WrapKey,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{self as ckm, Parameter};
use strongroom_hsm_client::{ClientError, Hsm};

use crate::harness::{Bench, PASSWORD, Template, make_aes, refused, start};

fn sees(hsm: &Hsm) -> usize {
    let template = Attributes::empty();
    let found = hsm.call(&FindObjects { template, after: 0 });
    found.unwrap().objects.0.len()
}

#[test]
fn a_shared_key_is_used_until_its_owner_ends_that() {
    let bench = Bench::with_users();
    let (alice, bob) = (bench.application("alice"), bench.application("bob"));
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    assert_eq!(sees(&bob), 0);
    let share = |hsm: &Hsm, name| hsm.call(&ShareKey { key, name });
    assert_eq!(share(&alice, b"nobody"), refused(ErrorCode::ArgumentsBad));
    assert_eq!(share(&alice, b"alice"), refused(ErrorCode::ArgumentsBad));
    assert_eq!(share(&bob, b"bob"), refused(ErrorCode::KeyHandleInvalid));
    assert_eq!(share(&alice, b"bob"), Ok(()));
    assert_eq!(sees(&bob), 1);
    assert_eq!(
        bob.call(&DestroyObject { object: key }),
        refused(ErrorCode::ActionProhibited)
    );
    let access = bob.call(&GetAccess { key }).unwrap();
    assert_eq!(
        (access.owner, access.shared_with.0),
        ("alice".into(), vec!["bob".into()])
    );

    // It is stored.
    let again = start(bench.disk.lock().unwrap().clone()).unwrap();
    assert_eq!(sees(&again.application("bob")), 1);

    assert_eq!(alice.call(&UnshareKey { key, name: b"bob" }), Ok(()));
    assert_eq!(sees(&bob), 0);
}

#[test]
fn admins_trust_keys_that_they_cannot_use() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let lasting = || Template::new().flag(cka::TOKEN, true);
    let wrapping = make_aes(&alice, lasting()).handle;
    let careful = lasting()
        .flag(cka::EXTRACTABLE, true)
        .flag(cka::WRAP_WITH_TRUSTED, true);
    let careful = make_aes(&alice, careful).handle;
    let wrap = || -> Result<usize, ClientError> {
        let wrapped = alice.call(&WrapKey {
            mechanism: ckm::AES_KEY_WRAP_KWP,
            parameter: Parameter::None,
            wrapping,
            key: careful,
        });
        Ok(wrapped?.data.expose().len())
    };
    assert_eq!(wrap(), refused(ErrorCode::KeyNotWrappable));
    let trust = |hsm: &Hsm| {
        hsm.call(&SetTrusted {
            key: wrapping,
            is_trusted: true,
        })
    };
    assert_eq!(trust(&alice), refused(ErrorCode::UserTypeInvalid));
    let admin = bench.stranger();
    admin.log_in(Role::Admin, "admin", PASSWORD).unwrap();
    assert_eq!(sees(&admin), 0);
    let mut keys = admin.call(&ListKeys { after: 0 }).unwrap().keys.0;
    keys.retain(|key| key.handle == wrapping || key.handle == careful);
    assert_eq!(keys.len(), 2);
    assert_eq!(trust(&admin), Ok(()));
    assert_eq!(wrap(), Ok(40));
}

#[test]
fn a_quorum_that_nobody_could_reach_is_refused() {
    let bench = Bench::with_users();
    let alice = bench.application("alice");
    let make = |share_with: &[u8], manage, use_| {
        let template = Template::new()
            .flag(cka::TOKEN, true)
            .number(cka::VALUE_LEN, 32)
            .bytes(cka::SHARE_WITH, share_with)
            .number(cka::MANAGE_QUORUM, manage)
            .number(cka::USE_QUORUM, use_)
            .encode();
        let made = alice.call(&strongroom_hsm_api::application::GenerateKey {
            mechanism: ckm::AES_KEY_GEN,
            parameter: Parameter::None,
            template: Attributes::from_encoded(&template),
        });
        made.map(|key| key.handle)
    };
    let invalid = refused(ErrorCode::AttributeValueInvalid);
    assert_eq!(make(b"", 2, 2), invalid, "alice alone");
    assert_eq!(make(b"bob", 2, 0), invalid, "both or none");
    assert_eq!(make(b"bob", 3, 2), invalid, "two people");
    assert_eq!(make(b"bob,carol", 2, 2), invalid, "there is no carol");
    let key = make(b"bob", 2, 2).unwrap();
    // Else nobody could change it any more; but first somebody must approve.
    let unshare = alice.call(&UnshareKey { key, name: b"bob" });
    assert_eq!(unshare, refused(ErrorCode::QuorumRequired));
    assert!(make(b"", 0, 0).is_ok());
}
