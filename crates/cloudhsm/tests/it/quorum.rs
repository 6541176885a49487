//! People who sign: to log in, and to approve what others do.

use strongroom_crypto::digest::sha256;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{PrivateKey, Signature};
use strongroom_hsm_api::application::{
    Approval, ApproveToken, ChangePassword, CopyObject, CreateUser, DeleteTokens, DeleteUser,
    GetAccess, ListTokens, ListUsers, Login, NewChallenge, NewToken, Role, Service, SetMfaKey,
    SetQuorumValue, Sign, VerifyMfa,
};
use strongroom_hsm_api::attribute::{self as cka, Attributes};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::mechanism::{self as ckm, Parameter};
use strongroom_hsm_api::wire::List;
use strongroom_hsm_client::{ClientError, Hsm};

use crate::harness::{Bench, PASSWORD, Template, refused};

/// Somebody with a key for signatures.
struct Signer {
    role: Role,
    name: &'static str,
    key: PrivateKey,
}

impl Signer {
    /// Registers a new key for a user who is logged in there.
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

fn admin(bench: &Bench, name: &str) -> Hsm {
    let hsm = bench.stranger();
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

#[test]
fn two_of_three_admins_approve_each_change_of_users() {
    let bench = Bench::with_users();
    let first = admin(&bench, "admin");
    let set = |service, value| first.call(&SetQuorumValue { service, value });
    assert_eq!(set(Service::Quorum, 2), refused(ErrorCode::TooFewApprovers));
    let one = Signer::register(&first, Role::Admin, "admin", false);
    let mut others = Vec::new();
    for name in ["second", "third"] {
        create(&first, Role::Admin, name.as_bytes()).unwrap();
        others.push(Signer::register(
            &admin(&bench, name),
            Role::Admin,
            name,
            false,
        ));
    }
    // Fewer people must not be able to lower the number.
    assert_eq!(set(Service::User, 2), refused(ErrorCode::ActionProhibited));
    assert_eq!(set(Service::Quorum, 2), Ok(()));
    assert_eq!(set(Service::User, 2), refused(ErrorCode::QuorumRequired));
    approve(
        &first,
        &token(&first, Service::Quorum, 0),
        &[&one, &others[0]],
    )
    .unwrap();
    assert_eq!(set(Service::User, 2), Ok(()));

    let carol = || create(&first, Role::CryptoUser, b"carol");
    assert_eq!(carol(), refused(ErrorCode::QuorumRequired));
    let about_users = token(&first, Service::User, 0);
    approve(&first, &about_users, &[&others[1]]).unwrap();
    assert_eq!(carol(), refused(ErrorCode::QuorumNotMet));
    approve(&first, &about_users, &[&others[0]]).unwrap();
    // What is refused for another reason costs no approval.
    assert_eq!(
        create(&first, Role::CryptoUser, b"alice"),
        refused(ErrorCode::ActionProhibited)
    );
    assert_eq!(carol(), Ok(()));
    assert_eq!(
        create(&first, Role::CryptoUser, b"dave"),
        refused(ErrorCode::QuorumRequired)
    );
    let again = approve(&first, &about_users, &[&one, &others[0]]);
    assert_eq!(again, refused(ErrorCode::ApprovalInvalid), "used up");

    // Another admin's approvals are no use to this one.
    let second = admin(&bench, "second");
    let of_second = token(&second, Service::User, 0);
    assert_eq!(
        approve(&first, &of_second, &[&one, &others[0]]),
        refused(ErrorCode::ApprovalInvalid)
    );
    approve(&second, &of_second, &[&one, &others[0]]).unwrap();
    assert_eq!(
        create(&first, Role::CryptoUser, b"dave"),
        refused(ErrorCode::QuorumRequired)
    );
    let waiting = first.call(&ListTokens {}).unwrap().tokens.0;
    let shown = waiting.iter().map(|token| (&*token.user, token.approvals));
    assert_eq!(shown.collect::<Vec<_>>(), [("second", 2)]);
    first.call(&DeleteTokens { all: true }).unwrap();
    assert_eq!(
        create(&second, Role::CryptoUser, b"dave"),
        refused(ErrorCode::QuorumRequired)
    );

    // Enough must remain who can approve.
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
        refused(ErrorCode::TooFewApprovers)
    );
}

#[test]
fn only_those_who_may_approve_do() {
    let bench = Bench::with_users();
    let first = admin(&bench, "admin");
    let one = Signer::register(&first, Role::Admin, "admin", false);
    let alice = Signer::register(
        &bench.application("alice"),
        Role::CryptoUser,
        "alice",
        false,
    );
    let about_users = token(&first, Service::User, 0);
    assert_eq!(
        approve(&first, &about_users, &[&one, &alice]),
        refused(ErrorCode::ApprovalInvalid),
        "a crypto user has no say in this"
    );
    let forger = Signer {
        role: Role::Admin,
        name: "admin",
        key: PrivateKey::generate(2048).unwrap(),
    };
    assert_eq!(
        approve(&first, &about_users, &[&forger]),
        refused(ErrorCode::ApprovalInvalid)
    );
    let of_alice = bench.application("alice").call(&NewToken {
        service: Service::User,
        key: 0,
    });
    assert_eq!(of_alice.map(drop), refused(ErrorCode::UserTypeInvalid));
}

#[test]
fn a_key_of_two_people_signs_when_both_agree() {
    let bench = Bench::with_users();
    let (alice, bob) = (bench.application("alice"), bench.application("bob"));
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
    let key = alice.call(&strongroom_hsm_api::application::GenerateKey {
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
    assert_eq!(sign(&bob), refused(ErrorCode::QuorumRequired));
    let about_key = token(&bob, Service::KeyUsage, key);
    approve(&bob, &about_key, &[&signers[0], &signers[1]]).unwrap();
    assert_eq!(sign(&alice), refused(ErrorCode::QuorumRequired));
    assert_eq!(sign(&bob), Ok(32));
    assert_eq!(sign(&bob), refused(ErrorCode::QuorumRequired));

    // A copy is made when both agree, and asks for both again.
    let copy = || {
        let template = Attributes::empty();
        let object = key;
        alice.call(&CopyObject { object, template })
    };
    assert_eq!(copy().map(drop), refused(ErrorCode::QuorumRequired));
    let about_copy = token(&alice, Service::KeyManagement, key);
    approve(&alice, &about_copy, &[&signers[0], &signers[1]]).unwrap();
    let copied = copy().unwrap().handle;
    let access = alice.call(&GetAccess { key: copied }).unwrap();
    assert_eq!(access.shared_with.0, ["bob"]);
    assert_eq!((access.manage_quorum, access.use_quorum), (2, 2));
}

#[test]
fn who_must_sign_is_not_logged_in_by_the_password_alone() {
    let bench = Bench::with_users();
    let alice = Signer::register(&bench.application("alice"), Role::CryptoUser, "alice", true);
    let hsm = bench.stranger();
    let by_password = hsm.log_in(Role::CryptoUser, "alice", PASSWORD);
    assert_eq!(by_password, refused(ErrorCode::MfaRequired));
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
    let prove = |signature: &[u8]| {
        let proven = hsm.call(&VerifyMfa { signature });
        proven.map(|state| (state.role.0, state.name))
    };
    let digest: [u8; 32] = log_in();
    assert_eq!(
        prove(&alice.sign(&[0; 32])),
        refused(ErrorCode::SignatureInvalid)
    );
    let signed = alice.sign(&digest);
    assert_eq!(
        prove(&signed),
        refused(ErrorCode::OperationNotInitialized),
        "one try for each challenge"
    );
    let signed = alice.sign(&log_in());
    let expected = (vec![Role::CryptoUser], String::from("alice"));
    assert_eq!(prove(&signed), Ok(expected));
    let users = hsm.call(&ListUsers { after: 0 }).unwrap().users.0;
    let with_mfa = users.iter().filter(|user| user.has_mfa);
    assert_eq!(
        with_mfa.map(|user| &*user.name).collect::<Vec<_>>(),
        ["alice"]
    );

    // Another password changes nothing about that; an admin ends it.
    let first = admin(&bench, "admin");
    let (role, name) = (Role::CryptoUser, b"alice".as_slice());
    first
        .call(&ChangePassword {
            role,
            name,
            current: b"",
            password: PASSWORD,
        })
        .unwrap();
    let by_password = || bench.stranger().log_in(role, "alice", PASSWORD);
    assert_eq!(by_password(), refused(ErrorCode::MfaRequired));
    let without = SetMfaKey {
        role,
        name,
        public: &[],
        is_for_login: false,
        signature: &[],
    };
    assert_eq!(
        bench.application("bob").call(&without),
        refused(ErrorCode::UserTypeInvalid)
    );
    assert_eq!(first.call(&without), Ok(()));
    assert_eq!(by_password(), Ok(()));
}
