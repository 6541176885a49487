//! Every act, tried by everybody, on keys that allow it and on such that do not.

use std::cell::RefCell;

use strongroom_hsm_api::attribute::{AttributeSet, class, key_type};

use super::*;

const OWNER: u32 = 7;

const SHARER: u32 = 8;

const ACTS: [Act; 17] = [
    Act::See,
    Act::Reveal,
    Act::Encrypt,
    Act::Decrypt,
    Act::Sign,
    Act::Verify,
    Act::Wrap,
    Act::BeWrapped,
    Act::Unwrap,
    Act::Derive,
    Act::Encapsulate,
    Act::Decapsulate,
    Act::Copy,
    Act::Change,
    Act::Share,
    Act::Replicate,
    Act::Destroy,
];

/// Somebody, and what was asked to be approved.
struct Somebody {
    caller: Caller,
    asked: RefCell<Vec<(Service, u8)>>,
    is_approved: bool,
}

impl Somebody {
    fn new(caller: Caller) -> Self {
        Self {
            caller,
            asked: RefCell::default(),
            is_approved: false,
        }
    }
}

impl Asker for Somebody {
    fn use_reauthentication(&self, _: u64) -> Result<(), ErrorCode> {
        Err(ErrorCode::UserNotLoggedIn)
    }

    fn caller(&self) -> Caller {
        self.caller
    }

    fn use_approval(&self, service: Service, _: u64, needed: u8) -> Result<(), ErrorCode> {
        self.asked.borrow_mut().push((service, needed));
        match self.is_approved {
            true => Ok(()),
            false => Err(ErrorCode::QuorumRequired),
        }
    }
}

fn key(class: u64, change: impl FnOnce(&mut AttributeSet)) -> Object {
    let mut set = AttributeSet::default();
    set.set_number(cka::CLASS, class);
    set.set_number(cka::KEY_TYPE, key_type::AES);
    set.set_flag(cka::PRIVATE, class != class::PUBLIC_KEY);
    for rule in RULES {
        if let Some(needed) = rule.needs {
            set.set_flag(needed, true);
        }
    }
    change(&mut set);
    Object::new(1, OWNER, &set, Vec::new()).unwrap()
}

fn user(id: u32, role: Role) -> Caller {
    Caller::User { id, role }
}

fn refused(caller: Caller, act: Act, object: &Object) -> Option<ErrorCode> {
    decide(&Somebody::new(caller), act, Some(object)).err()
}

#[test]
fn there_is_one_rule_for_each_act() {
    for act in ACTS {
        let rules = RULES.iter().filter(|rule| rule.act == act);
        assert_eq!(rules.count(), 1, "{act:?}");
    }
    assert_eq!(RULES.len(), ACTS.len());
}

#[test]
fn private_keys_are_their_owners_alone() {
    let object = key(class::SECRET_KEY, |_| {});
    let owner = user(OWNER, Role::CryptoUser);
    for rule in RULES {
        assert_eq!(refused(owner, rule.act, &object), None, "{:?}", rule.act);
        for stranger in [
            Caller::Nobody,
            user(OWNER + 1, Role::CryptoUser),
            user(OWNER, Role::Admin),
        ] {
            let answer = refused(stranger, rule.act, &object);
            assert_eq!(answer, Some(rule.unknown), "{stranger:?} {:?}", rule.act);
        }
        let nothing = decide(&Somebody::new(owner), rule.act, None).err();
        assert_eq!(nothing, Some(rule.unknown), "{:?}", rule.act);
    }
}

#[test]
fn an_application_ends_what_its_sessions_made_when_it_has_logged_out() {
    let mut object = key(class::PUBLIC_KEY, |_| {});
    for (handle, answer) in [
        (1, Some(ErrorCode::UserNotLoggedIn)),
        (crate::objects::handle([1; 8], false), None),
    ] {
        object.handle = handle;
        assert_eq!(refused(Caller::Nobody, Act::Destroy, &object), answer);
    }
    let changed = refused(Caller::Nobody, Act::Change, &object);
    assert_eq!(changed, Some(ErrorCode::UserNotLoggedIn));
}

#[test]
fn a_key_does_what_its_attributes_allow() {
    let owner = user(OWNER, Role::CryptoUser);
    // Not taken from the table, which may be wrong.
    for (act, needed, forbidden) in [
        (Act::Reveal, cka::EXTRACTABLE, AttributeSensitive),
        (Act::Encrypt, cka::ENCRYPT, KeyFunctionNotPermitted),
        (Act::Decrypt, cka::DECRYPT, KeyFunctionNotPermitted),
        (Act::Sign, cka::SIGN, KeyFunctionNotPermitted),
        (Act::Verify, cka::VERIFY, KeyFunctionNotPermitted),
        (Act::Wrap, cka::WRAP, KeyFunctionNotPermitted),
        (Act::BeWrapped, cka::EXTRACTABLE, KeyUnextractable),
        (Act::Unwrap, cka::UNWRAP, KeyFunctionNotPermitted),
        (Act::Derive, cka::DERIVE, KeyFunctionNotPermitted),
        (Act::Encapsulate, cka::ENCAPSULATE, KeyFunctionNotPermitted),
        (Act::Decapsulate, cka::DECAPSULATE, KeyFunctionNotPermitted),
        (Act::Copy, cka::COPYABLE, ActionProhibited),
        (Act::Change, cka::MODIFIABLE, ActionProhibited),
        (Act::Destroy, cka::DESTROYABLE, ActionProhibited),
    ] {
        let object = key(class::SECRET_KEY, |set| set.set_flag(needed, false));
        assert_eq!(refused(owner, act, &object), Some(forbidden), "{act:?}");
    }
    let sensitive = key(class::SECRET_KEY, |set| set.set_flag(cka::SENSITIVE, true));
    let answer = refused(owner, Act::Reveal, &sensitive);
    assert_eq!(answer, Some(ErrorCode::AttributeSensitive));
}

#[test]
fn public_keys_are_seen_by_all_and_change_for_their_owner() {
    let object = key(class::PUBLIC_KEY, |_| {});
    let other = user(OWNER + 1, Role::CryptoUser);
    for act in ACTS {
        let is_open = matches!(act, Act::See | Act::Wrap | Act::Encapsulate);
        assert_eq!(refused(other, act, &object).is_none(), is_open, "{act:?}");
        let answer = refused(Caller::Nobody, act, &object);
        let expected = (!is_open).then_some(ErrorCode::UserNotLoggedIn);
        assert_eq!(answer, expected, "{act:?}");
    }
}

#[test]
fn who_shares_a_key_uses_it_and_nothing_else() {
    let object = key(class::SECRET_KEY, |set| {
        set.set(cka::SHARED_WITH, u64::from(SHARER).to_be_bytes());
    });
    let sharer = user(SHARER, Role::CryptoUser);
    for act in ACTS {
        let expected = match act {
            Act::Reveal => Some(AttributeSensitive),
            Act::BeWrapped => Some(KeyUnextractable),
            Act::Copy | Act::Change | Act::Share | Act::Replicate | Act::Destroy => {
                Some(ActionProhibited)
            }
            _ => None,
        };
        assert_eq!(refused(sharer, act, &object), expected, "{act:?}");
        let admin = refused(user(SHARER, Role::Admin), act, &object);
        assert!(admin.is_some(), "{act:?}");
    }
}

#[test]
fn a_key_can_ask_for_approvals() {
    let object = key(class::PRIVATE_KEY, |set| {
        set.set_number(cka::USE_QUORUM, 2);
        set.set_number(cka::MANAGE_QUORUM, 3);
    });
    let owner = user(OWNER, Role::CryptoUser);
    for act in ACTS {
        // Not taken from the table, which may be wrong.
        let expected = match act {
            Act::See | Act::Verify | Act::Encapsulate | Act::Destroy => None,
            Act::Encrypt | Act::Decrypt | Act::Sign | Act::Derive | Act::Decapsulate => {
                Some((Service::KeyUsage, 2))
            }
            _ => Some((Service::KeyManagement, 3)),
        };
        let mut asker = Somebody::new(owner);
        let answer = decide(&asker, act, Some(&object)).err();
        assert_eq!(
            answer,
            expected.map(|_| ErrorCode::QuorumRequired),
            "{act:?}"
        );
        let asked = asker.asked.borrow().first().copied();
        assert_eq!(asked, expected, "{act:?}");
        asker.is_approved = true;
        assert!(decide(&asker, act, Some(&object)).is_ok(), "{act:?}");
    }
}

#[test]
fn certificates_are_no_keys() {
    let object = key(class::CERTIFICATE, |_| {});
    let owner = user(OWNER, Role::CryptoUser);
    assert_eq!(refused(owner, Act::Change, &object), None);
    let answer = refused(owner, Act::Sign, &object);
    assert_eq!(answer, Some(ErrorCode::KeyHandleInvalid));
}

#[test]
fn wrapping_keys_can_be_told_what_they_wrap() {
    let wrapping = |trusted, template: Option<AttributeSet>| {
        key(class::SECRET_KEY, |set| {
            set.set_flag(cka::TRUSTED, trusted);
            if let Some(template) = template {
                set.set(cka::WRAP_TEMPLATE, template.encode());
            }
        })
    };
    let careful = key(class::SECRET_KEY, |set| {
        set.set_flag(cka::WRAP_WITH_TRUSTED, true);
    });
    let mut aes_only = AttributeSet::default();
    aes_only.set_number(cka::KEY_TYPE, key_type::AES);
    let mut rsa_only = AttributeSet::default();
    rsa_only.set_number(cka::KEY_TYPE, key_type::RSA);
    let refused = Err(ErrorCode::KeyNotWrappable);
    assert_eq!(check_wrapping(&wrapping(false, None), &careful), refused);
    assert_eq!(check_wrapping(&wrapping(true, None), &careful), Ok(()));
    let by_template = |template| check_wrapping(&wrapping(true, Some(template)), &careful);
    assert_eq!(by_template(aes_only), Ok(()));
    assert_eq!(by_template(rsa_only), refused);
}

#[test]
fn a_key_can_name_its_mechanisms() {
    let object = key(class::SECRET_KEY, |set| {
        set.set(cka::ALLOWED_MECHANISMS, 0x1087_u64.to_be_bytes());
    });
    assert_eq!(check_mechanism(&object, 0x1087), Ok(()));
    let other = check_mechanism(&object, 0x1082);
    assert_eq!(other, Err(ErrorCode::MechanismInvalid));
}
