//! MFA and quorum approvals.

use strongroom_crypto::digest::sha256;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{PrivateKey, Signature};
use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_protocol::application::{
    Approval, ApproveToken, ChangePassword, CopyObject, CreateUser, DeleteTokens, DeleteUser,
    GetAccess, ListTokens, ListUsers, Login, NewChallenge, NewToken, Role, Service, SetMfaKey,
    SetQuorumValue, Sign, UnlockUser, VerifyMfa,
};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::wire::List;

use crate::harness::{Harness, PASSWORD, Template, fails_with};

/// A user with a registered signing key.
struct Signer {
    role: Role,
    name: &'static str,
    key: PrivateKey,
}

impl Signer {
    /// Registers a new key for the user who is logged in on `hsm`.
    fn register(hsm: &Hsm, role: Role, name: &'static str, is_for_login: bool) -> Self {
        let key = PrivateKey::generate(2048).unwrap();
        let signer = Self { role, name, key };
        let digest = match is_for_login {
            true => hsm.call(&NewChallenge {}).unwrap().digest,
            false => {
                let (service, key) = (Service::Registration, 0);
                sha256(&[&hsm.call(&NewToken { service, key }).unwrap().data])
            }
        };
        let registered = hsm.call(&SetMfaKey {
            role,
            name: name.as_bytes(),
            public: &signer.key.public_spki(),
            is_for_login,
            signature: &signer.sign(&digest),
        });
        assert_eq!(registered, Ok(()));
        signer
    }

    fn sign(&self, digest: &[u8; 32]) -> Vec<u8> {
        let padding = Signature::Pkcs1(Some(Hash::Sha256));
        self.key.sign(padding, digest).unwrap()
    }
}

fn approve(hsm: &Hsm, data: &[u8], by: &[&Signer]) -> Result<(), ClientError> {
    let digest = sha256(&[data]);
    let signatures: Vec<_> = by.iter().map(|signer| signer.sign(&digest)).collect();
    let approvals = by
        .iter()
        .zip(&signatures)
        .map(|(signer, signature)| Approval {
            role: signer.role,
            name: signer.name.as_bytes(),
            signature,
        });
    let approvals = List(approvals.collect());
    hsm.call(&ApproveToken { data, approvals })
}

fn token(hsm: &Hsm, service: Service, key: u64) -> Vec<u8> {
    hsm.call(&NewToken { service, key }).unwrap().data
}

fn admin(harness: &Harness, name: &str) -> Hsm {
    let hsm = harness.client();
    hsm.log_in(Role::Admin, name, PASSWORD).unwrap();
    hsm
}

fn create(hsm: &Hsm, role: Role, name: &[u8]) -> Result<(), ClientError> {
    hsm.call(&CreateUser {
        role,
        name,
        password: PASSWORD,
    })
}

/// Adds the admin `second`, and registers keys for both admins, as a key with a quorum requires.
pub(crate) fn register_two_admins(harness: &Harness) {
    create(&admin(harness, "admin"), Role::Admin, b"second").unwrap();
    for name in ["admin", "second"] {
        Signer::register(&admin(harness, name), Role::Admin, name, false);
    }
}

#[test]
fn two_of_three_admins_approve_each_change_of_users() {
    let harness = Harness::with_users();
    let first = admin(&harness, "admin");
    let set = |service, value| first.call(&SetQuorumValue { service, value });
    assert_eq!(
        set(Service::Quorum, 2),
        fails_with(ErrorCode::TooFewApprovers)
    );
    let one = Signer::register(&first, Role::Admin, "admin", false);
    let mut others = Vec::new();
    for name in ["second", "third"] {
        create(&first, Role::Admin, name.as_bytes()).unwrap();
        others.push(Signer::register(
            &admin(&harness, name),
            Role::Admin,
            name,
            false,
        ));
    }
    // Fewer admins than a quorum must not be able to lower it.
    assert_eq!(
        set(Service::User, 2),
        fails_with(ErrorCode::ActionProhibited)
    );
    assert_eq!(set(Service::Quorum, 2), Ok(()));
    assert_eq!(set(Service::User, 2), fails_with(ErrorCode::QuorumRequired));
    approve(
        &first,
        &token(&first, Service::Quorum, 0),
        &[&one, &others[0]],
    )
    .unwrap();
    assert_eq!(set(Service::User, 2), Ok(()));

    let carol = || create(&first, Role::CryptoUser, b"carol");
    assert_eq!(carol(), fails_with(ErrorCode::QuorumRequired));
    let user_token = token(&first, Service::User, 0);
    approve(&first, &user_token, &[&others[1]]).unwrap();
    assert_eq!(carol(), fails_with(ErrorCode::QuorumNotMet));
    approve(&first, &user_token, &[&others[0]]).unwrap();
    // A command that fails for another reason consumes no approval.
    assert_eq!(
        create(&first, Role::CryptoUser, b"alice"),
        fails_with(ErrorCode::ActionProhibited)
    );
    assert_eq!(carol(), Ok(()));
    assert_eq!(
        create(&first, Role::CryptoUser, b"dave"),
        fails_with(ErrorCode::QuorumRequired)
    );
    let again = approve(&first, &user_token, &[&one, &others[0]]);
    assert_eq!(
        again,
        fails_with(ErrorCode::ApprovalInvalid),
        "already consumed"
    );

    // An application cannot use another's approvals.
    let second = admin(&harness, "second");
    let second_token = token(&second, Service::User, 0);
    assert_eq!(
        approve(&first, &second_token, &[&one, &others[0]]),
        fails_with(ErrorCode::ApprovalInvalid)
    );
    approve(&second, &second_token, &[&one, &others[0]]).unwrap();
    assert_eq!(
        create(&first, Role::CryptoUser, b"dave"),
        fails_with(ErrorCode::QuorumRequired)
    );
    let waiting = first.call(&ListTokens {}).unwrap().tokens.0;
    let listed = waiting.iter().map(|token| (&*token.user, token.approvals));
    assert_eq!(listed.collect::<Vec<_>>(), [("second", 2)]);
    first.call(&DeleteTokens { all: true }).unwrap();
    assert_eq!(
        create(&second, Role::CryptoUser, b"dave"),
        fails_with(ErrorCode::QuorumRequired)
    );

    // Enough approvers must remain.
    approve(
        &first,
        &token(&first, Service::User, 0),
        &[&one, &others[0]],
    )
    .unwrap();
    let (role, name) = (Role::Admin, b"third".as_slice());
    assert_eq!(first.call(&DeleteUser { role, name }), Ok(()));
    approve(
        &first,
        &token(&first, Service::User, 0),
        &[&one, &others[0]],
    )
    .unwrap();
    let (role, name) = (Role::Admin, b"second".as_slice());
    assert_eq!(
        first.call(&DeleteUser { role, name }),
        fails_with(ErrorCode::TooFewApprovers)
    );
}

#[test]
fn only_eligible_users_can_approve() {
    let harness = Harness::with_users();
    let first = admin(&harness, "admin");
    let one = Signer::register(&first, Role::Admin, "admin", false);
    let alice = Signer::register(
        &harness.application("alice"),
        Role::CryptoUser,
        "alice",
        false,
    );
    let user_token = token(&first, Service::User, 0);
    assert_eq!(
        approve(&first, &user_token, &[&one, &alice]),
        fails_with(ErrorCode::ApprovalInvalid),
        "a crypto user may not approve this"
    );
    let forger = Signer {
        role: Role::Admin,
        name: "admin",
        key: PrivateKey::generate(2048).unwrap(),
    };
    assert_eq!(
        approve(&first, &user_token, &[&forger]),
        fails_with(ErrorCode::ApprovalInvalid)
    );
    let alice_token = harness.application("alice").call(&NewToken {
        service: Service::User,
        key: 0,
    });
    assert_eq!(
        alice_token.map(drop),
        fails_with(ErrorCode::UserTypeInvalid)
    );
}

#[test]
fn a_quorum_key_signs_only_with_both_approvals() {
    let harness = Harness::with_users();
    register_two_admins(&harness);
    let (alice, bob) = (harness.application("alice"), harness.application("bob"));
    let signers = [
        Signer::register(&alice, Role::CryptoUser, "alice", false),
        Signer::register(&bob, Role::CryptoUser, "bob", false),
    ];
    let template = Template::new()
        .flag(cka::TOKEN, true)
        .flag(cka::SIGN, true)
        .number(cka::VALUE_LEN, 32)
        .bytes(cka::SHARE_WITH, b"bob")
        .number(cka::MANAGE_QUORUM, 2)
        .number(cka::USE_QUORUM, 2)
        .encode();
    let key = alice.call(&strongroom_key_protocol::application::GenerateKey {
        mechanism: ckm::GENERIC_SECRET_KEY_GEN,
        parameter: Parameter::None,
        template: Attributes::from_encoded(&template),
    });
    let key = key.unwrap().handle;
    let sign = |hsm: &Hsm| {
        let signed = hsm.call(&Sign {
            mechanism: ckm::SHA256_HMAC,
            parameter: Parameter::None,
            key,
            data: b"a contract",
        });
        signed.map(|signed| signed.data.expose().len())
    };
    assert_eq!(sign(&bob), fails_with(ErrorCode::QuorumRequired));
    let usage_token = token(&bob, Service::KeyUsage, key);
    approve(&bob, &usage_token, &[&signers[0], &signers[1]]).unwrap();
    assert_eq!(sign(&alice), fails_with(ErrorCode::QuorumRequired));
    assert_eq!(sign(&bob), Ok(32));
    assert_eq!(sign(&bob), fails_with(ErrorCode::QuorumRequired));

    // Copying needs the management quorum, and the copy inherits both quorums.
    let copy = || {
        let template = Attributes::empty();
        let object = key;
        alice.call(&CopyObject { object, template })
    };
    assert_eq!(copy().map(drop), fails_with(ErrorCode::QuorumRequired));
    let management_token = token(&alice, Service::KeyManagement, key);
    approve(&alice, &management_token, &[&signers[0], &signers[1]]).unwrap();
    let copied = copy().unwrap().handle;
    let access = alice.call(&GetAccess { key: copied }).unwrap();
    assert_eq!(access.shared_with.0, ["bob"]);
    assert_eq!((access.manage_quorum, access.use_quorum), (2, 2));
}

#[test]
fn mfa_login_requires_a_signature() {
    let harness = Harness::with_users();
    let alice = Signer::register(
        &harness.application("alice"),
        Role::CryptoUser,
        "alice",
        true,
    );
    let hsm = harness.client();
    let by_password = hsm.log_in(Role::CryptoUser, "alice", PASSWORD);
    assert_eq!(by_password, fails_with(ErrorCode::MfaRequired));
    let log_in = || {
        let logged_in = hsm.call(&Login {
            role: Role::CryptoUser,
            name: b"alice",
            password: PASSWORD,
        });
        let logged_in = logged_in.unwrap();
        assert!(logged_in.role.0.is_empty() && logged_in.name.is_empty());
        logged_in.challenge.try_into().unwrap()
    };
    let verify_mfa = |signature: &[u8]| {
        let verified = hsm.call(&VerifyMfa { signature });
        verified.map(|state| (state.role.0, state.name))
    };
    let digest: [u8; 32] = log_in();
    assert_eq!(
        verify_mfa(&alice.sign(&[0; 32])),
        fails_with(ErrorCode::SignatureInvalid)
    );
    let signed = alice.sign(&digest);
    assert_eq!(
        verify_mfa(&signed),
        fails_with(ErrorCode::OperationNotInitialized),
        "each challenge allows one attempt"
    );
    let signed = alice.sign(&log_in());
    let expected = (vec![Role::CryptoUser], String::from("alice"));
    assert_eq!(verify_mfa(&signed), Ok(expected));
    let users = hsm.call(&ListUsers { after: 0 }).unwrap().users.0;
    let with_mfa = users.iter().filter(|user| user.has_mfa);
    assert_eq!(
        with_mfa.map(|user| &*user.name).collect::<Vec<_>>(),
        ["alice"]
    );

    // A password reset keeps MFA. An admin can remove it.
    let first = admin(&harness, "admin");
    let (role, name) = (Role::CryptoUser, b"alice".as_slice());
    first
        .call(&ChangePassword {
            role,
            name,
            current: b"",
            password: PASSWORD,
        })
        .unwrap();
    let by_password = || harness.client().log_in(role, "alice", PASSWORD);
    assert_eq!(by_password(), fails_with(ErrorCode::MfaRequired));
    let without = SetMfaKey {
        role,
        name,
        public: &[],
        is_for_login: false,
        signature: &[],
    };
    assert_eq!(
        harness.application("bob").call(&without),
        fails_with(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(first.call(&without), Ok(()));
    assert_eq!(by_password(), Ok(()));
}

#[test]
fn each_unlock_needs_the_quorum_of_a_password_change() {
    let harness = Harness::with_users();
    let first = admin(&harness, "admin");
    create(&first, Role::Admin, b"second").unwrap();
    let [one, two] = ["admin", "second"]
        .map(|name| Signer::register(&admin(&harness, name), Role::Admin, name, false));
    let approve_for = |service| approve(&first, &token(&first, service, 0), &[&one, &two]).unwrap();
    let require = |service| first.call(&SetQuorumValue { service, value: 2 }).unwrap();
    require(Service::Quorum);
    approve_for(Service::Quorum);
    require(Service::User);
    let unlock = UnlockUser {
        role: Role::CryptoUser,
        name: b"alice",
    };
    for _ in 0..2 {
        assert_eq!(first.call(&unlock), fails_with(ErrorCode::QuorumRequired));
        approve_for(Service::User);
        assert_eq!(first.call(&unlock), Ok(()));
    }
}
