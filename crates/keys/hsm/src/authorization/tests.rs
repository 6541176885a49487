//! Every action, by every kind of caller, on keys that allow it and keys that do not.

use std::cell::RefCell;

use strongroom_key_protocol::attribute::{AttributeSet, class, key_type};

use super::*;

const OWNER: u32 = 7;

const SHARER: u32 = 8;

const ACTIONS: [Action; 17] = [
    Action::Read,
    Action::Reveal,
    Action::Encrypt,
    Action::Decrypt,
    Action::Sign,
    Action::Verify,
    Action::Wrap,
    Action::BeWrapped,
    Action::Unwrap,
    Action::Derive,
    Action::Encapsulate,
    Action::Decapsulate,
    Action::Copy,
    Action::Modify,
    Action::Share,
    Action::Replicate,
    Action::Destroy,
];

/// A caller that records the approvals demanded of it.
struct TestRequester {
    caller: Caller,
    demanded: RefCell<Vec<(Service, u8)>>,
    is_approved: bool,
}

impl TestRequester {
    fn new(caller: Caller) -> Self {
        Self {
            caller,
            demanded: RefCell::default(),
            is_approved: false,
        }
    }
}

impl Requester for TestRequester {
    fn use_reauthentication(&self, _: u64) -> Result<(), ErrorCode> {
        Err(ErrorCode::UserNotLoggedIn)
    }

    fn caller(&self) -> Caller {
        self.caller
    }

    fn use_approval(&self, service: Service, _: u64, needed: u8) -> Result<(), ErrorCode> {
        self.demanded.borrow_mut().push((service, needed));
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
        if let Some(needed) = rule.attribute {
            set.set_flag(needed, true);
        }
    }
    change(&mut set);
    Object::new(1, OWNER, &set, Vec::new()).unwrap()
}

fn user(id: u32, role: Role) -> Caller {
    Caller::User { id, role }
}

fn denied(caller: Caller, action: Action, object: &Object) -> Option<ErrorCode> {
    authorize(&TestRequester::new(caller), action, Some(object)).err()
}

#[test]
fn there_is_one_rule_for_each_action() {
    for action in ACTIONS {
        let rules = RULES.iter().filter(|rule| rule.action == action);
        assert_eq!(rules.count(), 1, "{action:?}");
    }
    assert_eq!(RULES.len(), ACTIONS.len());
}

#[test]
fn only_the_owner_can_access_a_private_object() {
    let object = key(class::SECRET_KEY, |_| {});
    let owner = user(OWNER, Role::CryptoUser);
    for rule in RULES {
        assert_eq!(
            denied(owner, rule.action, &object),
            None,
            "{:?}",
            rule.action
        );
        for other in [
            Caller::Anonymous,
            user(OWNER + 1, Role::CryptoUser),
            user(OWNER, Role::Admin),
        ] {
            let error = denied(other, rule.action, &object);
            assert_eq!(error, Some(rule.not_found), "{other:?} {:?}", rule.action);
        }
        let missing = authorize(&TestRequester::new(owner), rule.action, None).err();
        assert_eq!(missing, Some(rule.not_found), "{:?}", rule.action);
    }
}

#[test]
fn session_objects_can_be_destroyed_after_logout() {
    let mut object = key(class::PUBLIC_KEY, |set| {
        set.set_number(cka::MANAGE_QUORUM, 2);
    });
    for (handle, error) in [
        (1, Some(ErrorCode::UserNotLoggedIn)),
        (crate::objects::handle([1; 8], false), None),
    ] {
        object.handle = handle;
        assert_eq!(denied(Caller::Anonymous, Action::Destroy, &object), error);
    }
    let changed = denied(Caller::Anonymous, Action::Modify, &object);
    assert_eq!(changed, Some(ErrorCode::UserNotLoggedIn));
}

#[test]
fn each_action_requires_its_attribute() {
    let owner = user(OWNER, Role::CryptoUser);
    // Written independently of the table under test.
    for (action, needed, forbidden) in [
        (Action::Reveal, cka::EXTRACTABLE, AttributeSensitive),
        (Action::Encrypt, cka::ENCRYPT, KeyFunctionNotPermitted),
        (Action::Decrypt, cka::DECRYPT, KeyFunctionNotPermitted),
        (Action::Sign, cka::SIGN, KeyFunctionNotPermitted),
        (Action::Verify, cka::VERIFY, KeyFunctionNotPermitted),
        (Action::Wrap, cka::WRAP, KeyFunctionNotPermitted),
        (Action::BeWrapped, cka::EXTRACTABLE, KeyUnextractable),
        (Action::Unwrap, cka::UNWRAP, KeyFunctionNotPermitted),
        (Action::Derive, cka::DERIVE, KeyFunctionNotPermitted),
        (
            Action::Encapsulate,
            cka::ENCAPSULATE,
            KeyFunctionNotPermitted,
        ),
        (
            Action::Decapsulate,
            cka::DECAPSULATE,
            KeyFunctionNotPermitted,
        ),
        (Action::Copy, cka::COPYABLE, ActionProhibited),
        (Action::Modify, cka::MODIFIABLE, ActionProhibited),
        (Action::Destroy, cka::DESTROYABLE, ActionProhibited),
    ] {
        let object = key(class::SECRET_KEY, |set| set.set_flag(needed, false));
        assert_eq!(
            denied(owner, action, &object),
            Some(forbidden),
            "{action:?}"
        );
    }
    let sensitive = key(class::SECRET_KEY, |set| set.set_flag(cka::SENSITIVE, true));
    let error = denied(owner, Action::Reveal, &sensitive);
    assert_eq!(error, Some(ErrorCode::AttributeSensitive));
}

#[test]
fn public_keys_are_readable_by_all_and_modifiable_by_the_owner() {
    let object = key(class::PUBLIC_KEY, |_| {});
    let other = user(OWNER + 1, Role::CryptoUser);
    for action in ACTIONS {
        let is_open = matches!(action, Action::Read | Action::Wrap | Action::Encapsulate);
        assert_eq!(
            denied(other, action, &object).is_none(),
            is_open,
            "{action:?}"
        );
        let error = denied(Caller::Anonymous, action, &object);
        let expected = (!is_open).then_some(ErrorCode::UserNotLoggedIn);
        assert_eq!(error, expected, "{action:?}");
    }
}

#[test]
fn a_sharer_can_use_a_key_but_not_manage_it() {
    let object = key(class::SECRET_KEY, |set| {
        set.set(cka::SHARED_WITH, u64::from(SHARER).to_be_bytes());
    });
    let sharer = user(SHARER, Role::CryptoUser);
    for action in ACTIONS {
        let expected = match action {
            Action::Reveal => Some(AttributeSensitive),
            Action::BeWrapped => Some(KeyUnextractable),
            Action::Copy | Action::Modify | Action::Share | Action::Replicate | Action::Destroy => {
                Some(ActionProhibited)
            }
            _ => None,
        };
        assert_eq!(denied(sharer, action, &object), expected, "{action:?}");
        let admin = denied(user(SHARER, Role::Admin), action, &object);
        assert!(admin.is_some(), "{action:?}");
    }
}

#[test]
fn a_key_quorum_requires_approvals() {
    let object = key(class::PRIVATE_KEY, |set| {
        set.set_number(cka::USE_QUORUM, 2);
        set.set_number(cka::MANAGE_QUORUM, 3);
    });
    let owner = user(OWNER, Role::CryptoUser);
    for action in ACTIONS {
        // Written independently of the table under test.
        let expected = match action {
            Action::Read | Action::Verify | Action::Encapsulate => None,
            Action::Encrypt
            | Action::Decrypt
            | Action::Sign
            | Action::Derive
            | Action::Decapsulate => Some((Service::KeyUsage, 2)),
            _ => Some((Service::KeyManagement, 3)),
        };
        let mut requester = TestRequester::new(owner);
        let error = authorize(&requester, action, Some(&object)).err();
        assert_eq!(
            error,
            expected.map(|_| ErrorCode::QuorumRequired),
            "{action:?}"
        );
        let demanded = requester.demanded.borrow().first().copied();
        assert_eq!(demanded, expected, "{action:?}");
        requester.is_approved = true;
        assert!(
            authorize(&requester, action, Some(&object)).is_ok(),
            "{action:?}"
        );
    }
}

#[test]
fn key_actions_fail_on_certificates() {
    let object = key(class::CERTIFICATE, |_| {});
    let owner = user(OWNER, Role::CryptoUser);
    assert_eq!(denied(owner, Action::Modify, &object), None);
    let error = denied(owner, Action::Sign, &object);
    assert_eq!(error, Some(ErrorCode::KeyHandleInvalid));
}

#[test]
fn wrapping_enforces_trust_and_the_wrap_template() {
    let wrapping = |trusted, template: Option<AttributeSet>| {
        key(class::SECRET_KEY, |set| {
            set.set_flag(cka::TRUSTED, trusted);
            if let Some(template) = template {
                set.set(cka::WRAP_TEMPLATE, template.encode());
            }
        })
    };
    let needs_trusted = key(class::SECRET_KEY, |set| {
        set.set_flag(cka::WRAP_WITH_TRUSTED, true);
    });
    let mut aes_only = AttributeSet::default();
    aes_only.set_number(cka::KEY_TYPE, key_type::AES);
    let mut rsa_only = AttributeSet::default();
    rsa_only.set_number(cka::KEY_TYPE, key_type::RSA);
    let denied = Err(ErrorCode::KeyNotWrappable);
    assert_eq!(
        check_wrapping(&wrapping(false, None), &needs_trusted),
        denied
    );
    assert_eq!(
        check_wrapping(&wrapping(true, None), &needs_trusted),
        Ok(())
    );
    let by_template = |template| check_wrapping(&wrapping(true, Some(template)), &needs_trusted);
    assert_eq!(by_template(aes_only), Ok(()));
    assert_eq!(by_template(rsa_only), denied);
}

#[test]
fn allowed_mechanisms_are_enforced() {
    let object = key(class::SECRET_KEY, |set| {
        set.set(cka::ALLOWED_MECHANISMS, 0x1087_u64.to_be_bytes());
    });
    assert_eq!(check_mechanism(&object, 0x1087), Ok(()));
    let other = check_mechanism(&object, 0x1082);
    assert_eq!(other, Err(ErrorCode::MechanismInvalid));
}
