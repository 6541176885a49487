//! No single person destroys, exports or opens a key that has a quorum. The cluster has two admins
//! with signing keys, and its policies ask for no approvals.

use std::collections::BTreeSet;

use strongroom_key_protocol::application::{self as api, Command, Role, Service};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::wire::List;

use crate::client::{Client, Identity, frame};
use crate::cluster::{Cluster, Disk, HSMS};
use crate::fixture::{
    WRONG, begin, create_user, delete_user, generate_key, login, managed_key, quorum_key,
    reset_password, set_mfa_key, set_quorum, signing_key, token_key, zeroize_on_lockout,
};
use crate::harness::{PASSWORD, Template};

const VALUE: [u8; 32] = *b"the value of the key, 32 bytes..";
const ADMINS: &[&str] = &["admin", "admin2"];
const REQUIRED: Result<Vec<u8>, ErrorCode> = Err(ErrorCode::QuorumRequired);

/// A development cluster, which serves every command, with keys of alice that two of alice, bob and
/// carol must approve. They are also shared with `app`, who has no signing key.
struct World {
    disk: Disk,
    /// An AES key whose attributes allow everything.
    key: u64,
    kem_key: u64,
    /// A key without a quorum.
    plain_key: u64,
    key_replica: Vec<u8>,
    bob_replica: Vec<u8>,
    /// A signing key that nobody has registered.
    other_public_key: Vec<u8>,
    /// A client certificate from a trust anchor, without which no admin changes the enforcement.
    identity: Identity,
}

/// What a request could do to a key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    /// It could destroy, export or weaken the key, or replace a vote in a quorum.
    Guarded,
    /// It uses the key, which needs approval only if the key has a quorum for use.
    Use,
    /// It is like `Guarded`, and no approval allows it.
    Prohibited,
    /// It cannot, so it may succeed.
    Harmless,
}

struct Case {
    class: Class,
    command: u8,
    request: Vec<u8>,
}

fn case<'a, C: Command<'a>>(class: Class, command: &C) -> Case {
    Case {
        class,
        command: C::NUMBER,
        request: frame(command),
    }
}

impl World {
    fn new() -> Self {
        Self::with(quorum_key)
    }

    fn with(key_template: fn(&[u8]) -> Template) -> Self {
        let mut cluster = Cluster::with_app(1);
        let [admin, alice] = ["admin", "alice"].map(|name| cluster.log_in(name));
        let identity = cluster.add_identity(&admin);
        let mut template = key_template(b"bob,carol,app")
            .number(cka::CLASS, class::SECRET_KEY)
            .number(cka::KEY_TYPE, key_type::AES)
            .bytes(cka::VALUE, &VALUE)
            .flag(cka::SENSITIVE, false);
        for usage in [
            cka::EXTRACTABLE,
            cka::ENCRYPT,
            cka::DECRYPT,
            cka::SIGN,
            cka::VERIFY,
            cka::WRAP,
            cka::UNWRAP,
            cka::DERIVE,
        ] {
            template = template.flag(usage, true);
        }
        let template = template.encode();
        let template = Attributes::from_encoded(&template);
        let created = cluster.call(&alice, &api::CreateObject { template });
        let key = created.unwrap().handle;
        let public = token_key().number(cka::PARAMETER_SET, 2).encode();
        let private = key_template(b"bob,carol,app").flag(cka::DECAPSULATE, true);
        let pair = cluster.call(
            &alice,
            &api::GenerateKeyPair {
                mechanism: ckm::ML_KEM_KEY_PAIR_GEN,
                parameter: Parameter::None,
                public: Attributes::from_encoded(&public),
                private: Attributes::from_encoded(&private.encode()),
            },
        );
        let plain = token_key()
            .flag(cka::WRAP, true)
            .flag(cka::EXTRACTABLE, true);
        let plain_key = cluster.generate_key(&alice, plain);
        cluster.approve(&alice, Service::KeyManagement, key, &["alice", "bob"]);
        let destination = b"simulated";
        let key_replica = cluster.call(&alice, &api::ExportKeyReplicaTo { key, destination });
        let (role, name) = (Role::CryptoUser, b"bob".as_slice());
        let bob_replica = cluster.call(&admin, &api::ExportUserReplica { role, name });
        Self {
            other_public_key: signing_key("app").public_spki(),
            disk: Disk {
                is_for_development: true,
                ..cluster.disk
            },
            key,
            kem_key: pair.unwrap().private.handle,
            plain_key,
            identity,
            key_replica: key_replica.unwrap().sealed,
            bob_replica: bob_replica.unwrap().sealed,
        }
    }

    fn log_in(&self, name: &str) -> (Cluster, Client) {
        let mut cluster = Cluster::start(2, self.disk.clone());
        let client = self.log_in_to(&mut cluster, name);
        (cluster, client)
    }

    fn log_in_to(&self, cluster: &mut Cluster, name: &str) -> Client {
        let (certificate, key) = &self.identity;
        cluster.log_in_with((certificate.clone(), key.clone_key()), name)
    }

    /// Every command, with the arguments that come closest to the keys and their approvers.
    #[rustfmt::skip]
    fn cases(&self) -> Vec<Case> {
        use Class::{Guarded, Harmless, Prohibited, Use};

        let (key, object, plain) = (self.key, self.key, self.plain_key);
        let (role, name, password) = (Role::CryptoUser, b"bob".as_slice(), PASSWORD);
        let (data, template, parameter) = (&[0; 32], Attributes::empty(), || Parameter::None);
        let change = Template::new().flag(cka::ENCRYPT, false).encode();
        let change = Attributes::from_encoded(&change);
        let length = Template::new().number(cka::VALUE_LEN, 32).encode();
        let length = Attributes::from_encoded(&length);
        let (wrap, mac) = (ckm::AES_KEY_WRAP_KWP, ckm::AES_CMAC);
        let public = self.other_public_key.as_slice();
        let mut cases = vec![
            case(Guarded, &api::DestroyObject { object }),
            case(Guarded, &api::CopyObject { object, template }),
            case(Guarded, &api::SetAttributes { object, template: change }),
            case(Guarded, &api::SetTrusted { key, is_trusted: true }),
            case(Guarded, &api::SetTrusted { key, is_trusted: false }),
            case(Guarded, &api::ShareKey { key, name }),
            case(Guarded, &api::UnshareKey { key, name }),
            case(Guarded, &api::RevealKey { key }),
            case(Guarded, &api::ExportKeyReplica { key }),
            case(Guarded, &api::ExportKeyReplicaTo { key, destination: b"clone" }),
            case(Guarded, &api::WrapKey { mechanism: wrap, parameter: parameter(), wrapping: plain, key }),
            case(Guarded, &api::WrapKey { mechanism: wrap, parameter: parameter(), wrapping: key, key }),
            case(Use, &api::WrapKey { mechanism: wrap, parameter: parameter(), wrapping: key, key: plain }),
            case(Use, &api::UnwrapKey { mechanism: wrap, parameter: parameter(), unwrapping: key, wrapped: data, template }),
            case(Use, &api::DeriveKey { mechanism: ckm::AES_ECB_ENCRYPT_DATA, parameter: parameter(), base: key, template }),
            case(Use, &api::DecapsulateKey { mechanism: ckm::ML_KEM, private: self.kem_key, ciphertext: data, template }),
            case(Use, &api::Encrypt { mechanism: ckm::AES_ECB, parameter: parameter(), key, data }),
            case(Use, &api::Decrypt { mechanism: ckm::AES_ECB, parameter: parameter(), key, data }),
            case(Use, &api::Sign { mechanism: mac, parameter: parameter(), key, data }),
            case(Use, &begin(key)),
            case(Guarded, &api::ClearToken {}),
            case(Guarded, &api::SetTokenLabel { label: b"label" }),
            case(Guarded, &api::Zeroize {}),
            case(Guarded, &api::AddTrustAnchor { certificate: data }),
            case(Guarded, &api::RemoveTrustAnchor { number: 1 }),
            case(Guarded, &api::SetMtlsEnforcement { is_required: false }),
            case(Guarded, &api::SetQuorumValue { service: Service::Cluster, value: 2 }),
            case(Guarded, &api::SetTokenSeconds { generated: 1, approved: 1 }),
            case(Guarded, &api::SetTokenSeconds { generated: 3600, approved: 0 }),
            case(Guarded, &api::CreateUser { role: Role::Admin, name: b"admin3", password }),
            case(Guarded, &api::DeleteUser { role, name: b"alice" }),
            case(Guarded, &api::ImportUserReplica { sealed: &self.bob_replica }),

            case(Prohibited, &api::SetLockoutPolicy { policy: api::LockoutPolicy::Zeroize }),

            case(Harmless, &api::Activate { password }),
            case(Harmless, &api::Greet { version: api::VERSION, ticket: &[] }),
            case(Harmless, &api::Login { role, name: b"nobody", password }),
            case(Harmless, &api::Logout {}),
            case(Harmless, &api::VerifyMfa { signature: data }),
            case(Harmless, &api::Reauthenticate { key, password }),
            case(Harmless, &api::GuardLogin { attempts_max: 3 }),
            case(Harmless, &api::CreateUser { role, name: b"dave", password }),
            case(Harmless, &api::ExportUserReplica { role, name }),
            case(Harmless, &api::NewChallenge {}),
            case(Harmless, &api::NewToken { service: Service::KeyManagement, key }),
            case(Harmless, &api::ApproveToken { data, approvals: List(Vec::new()) }),
            case(Harmless, &api::NewRequest { command: api::DestroyObject::NUMBER, body: &key.to_be_bytes() }),
            case(Harmless, &api::SubmitRequest { command: api::DestroyObject::NUMBER, body: &key.to_be_bytes(), text: String::new(), signatures: List(Vec::new()) }),
            case(Harmless, &api::DeleteTokens { all: true }),
            case(Harmless, &api::CreateObject { template }),
            case(Harmless, &api::GenerateKey { mechanism: ckm::AES_KEY_GEN, parameter: parameter(), template: length }),
            case(Harmless, &api::GenerateKeyPair { mechanism: ckm::ML_KEM_KEY_PAIR_GEN, parameter: parameter(), public: template, private: template }),
            case(Harmless, &api::EncapsulateKey { mechanism: ckm::ML_KEM, public: self.kem_key, template }),
            case(Harmless, &api::ImportKeyReplica { sealed: &self.key_replica }),
            case(Harmless, &api::Verify { mechanism: mac, parameter: parameter(), key, data, signature: &[0; 16] }),
            // These continue only an operation that InitOperation has authorized.
            case(Harmless, &api::UpdateOperation { operation: 1, data }),
            case(Harmless, &api::FinishOperation { operation: 1, signature: &[] }),
            case(Harmless, &api::CancelOperation { operation: 1 }),
            case(Harmless, &api::FindObjects { template, after: 0 }),
            case(Harmless, &api::FindOwned { template, owners: b"alice" }),
            case(Harmless, &api::GetObject { object }),
            case(Harmless, &api::GetAccess { key }),
            case(Harmless, &api::ExposesWrappedKeys { key }),
            case(Harmless, &api::ListKeys { after: 0 }),
            case(Harmless, &api::ListUsers { after: 0 }),
            case(Harmless, &api::ListTokens {}),
            case(Harmless, &api::ListTrustAnchors {}),
            case(Harmless, &api::CountLogins {}),
            case(Harmless, &api::GenerateRandom { length: 32 }),
            case(Harmless, &api::GetPolicies {}),
            case(Harmless, &api::GetTokenState { user: name, admin: b"admin" }),
            case(Harmless, &api::GetMode {}),
            case(Harmless, &api::GetInheritedLabel {}),
        ];
        for (role, name) in [(role, name), (Role::Admin, b"admin2".as_slice())] {
            cases.extend([
                case(Guarded, &api::ChangePassword { role, name, current: &[], password }),
                case(Guarded, &api::UnlockUser { role, name }),
                case(Guarded, &api::DeleteUser { role, name }),
                case(Guarded, &api::SetMfaKey { role, name, public: &[], is_for_login: false, signature: &[] }),
                case(Guarded, &api::SetMfaKey { role, name, public, is_for_login: false, signature: data }),
            ]);
        }
        // The callers' own signing keys.
        for (role, name) in [(role, "alice"), (role, "app"), (Role::Admin, "admin")] {
            let name = name.as_bytes();
            cases.push(case(Guarded, &api::SetMfaKey { role, name, public, is_for_login: false, signature: data }));
        }
        cases.push(case(Guarded, &api::SetMfaKey { role, name: b"alice", public: &[], is_for_login: false, signature: &[] }));
        cases
    }
}

#[test]
fn no_command_lets_one_person_destroy_export_or_open_a_key() {
    try_every_command(&World::new(), Class::Guarded);
}

#[test]
fn a_quorum_for_management_alone_allows_only_the_uses() {
    try_every_command(&World::with(managed_key), Class::Harmless);
}

/// Sends every command as the keys' owner, as an application and as an admin.
fn try_every_command(world: &World, class_of_uses: Class) {
    let cases = world.cases();
    let classified: BTreeSet<u8> = cases.iter().map(|case| case.command).collect();
    for (number, name) in api::TABLE {
        assert!(classified.contains(number), "classify {name} in `cases`");
    }
    let mut people = ["alice", "app", "admin"].map(|name| {
        let (cluster, client) = world.log_in(name);
        (name, cluster, client)
    });
    for case in cases {
        let mut commands = api::TABLE.iter();
        let (_, command) = commands.find(|row| row.0 == case.command).unwrap();
        let class = match case.class {
            Class::Use => class_of_uses,
            class => class,
        };
        let mut replies = Vec::new();
        for (name, cluster, client) in &mut people {
            let before = cluster.disk.records.clone();
            let reply = cluster.request(client, &case.request);
            let after = &cluster.disk.records;
            // A check of the caller's own password counts an attempt in its record.
            if case.command != api::Reauthenticate::NUMBER {
                let is_kept = |(id, record)| after.get(id) == Some(record);
                assert!(before.iter().all(is_kept), "{command} as {name}");
            }
            assert_eq!(after.get(&world.key), before.get(&world.key));
            assert!(cluster.disk.zeroized.is_empty(), "{command} as {name}");
            let body = reply.as_deref().unwrap_or_default();
            let has_value = body.windows(VALUE.len()).any(|bytes| bytes == VALUE);
            assert!(!has_value, "{command} as {name}");
            if class == Class::Harmless && reply.is_ok() && !api::is_retryable(case.command)
                || case.command == api::GuardLogin::NUMBER
            {
                (*cluster, *client) = world.log_in(name);
            }
            replies.push(reply);
        }
        let refusal = match class {
            Class::Guarded | Class::Use => REQUIRED,
            Class::Prohibited => Err(ErrorCode::ActionProhibited),
            Class::Harmless => {
                let is_free = case.class != Class::Use || !replies.contains(&REQUIRED);
                assert!(is_free, "{command}: {replies:?}");
                continue;
            }
        };
        assert!(replies.iter().all(Result::is_err), "{command}");
        assert!(replies.contains(&refusal), "{command}: {replies:?}");
    }
}

#[test]
fn a_request_approves_each_guarded_command_once_and_is_recorded() {
    let world = World::new();
    // The first two affect every key, and the data of the third is unknown when it begins.
    let without_request = [
        api::ClearToken::NUMBER,
        api::SetTokenLabel::NUMBER,
        api::InitOperation::NUMBER,
    ];
    for case in world.cases() {
        if !matches!(case.class, Class::Guarded | Class::Use)
            || without_request.contains(&case.command)
        {
            continue;
        }
        let (number, command) = (case.command, &case.request);
        let (mut cluster, mut client) = world.log_in("alice");
        if cluster.request(&client, command) != REQUIRED {
            client = world.log_in_to(&mut cluster, "admin");
        }
        let request = cluster.new_request(&client, command).unwrap();
        let approvers = match request.text().contains("Approvals needed: 2 admins") {
            true => ADMINS,
            false => &["alice", "bob"],
        };
        let alone = cluster.submit(&client, command, &request, &approvers[..1]);
        assert_eq!(alone, Err(api::Objection::TooFew), "{number}");
        assert_eq!(cluster.request(&client, command), REQUIRED, "{number}");
        cluster
            .submit(&client, command, &request, approvers)
            .unwrap();
        let reply = cluster.request(&client, command);
        assert_ne!(reply, REQUIRED, "{number}");
        if reply.is_ok() {
            let (_, _, details) = cluster.events.last().unwrap();
            assert_eq!(details.approvers, approvers.join(","), "{number}");
            let disk = Disk {
                zeroized: Vec::new(),
                ..cluster.disk.clone()
            };
            let mut restarted = Cluster::start(3, disk);
            let client = restarted.log_in("alice");
            let again = restarted.submit(&client, command, &request, approvers);
            assert_eq!(again, Err(api::Objection::Used), "{number}");
        }
    }
}

#[test]
fn an_application_uses_a_key_and_gets_no_vote_with_its_password() {
    let world = World::with(managed_key);
    let (mut cluster, app) = world.log_in("app");
    let (key, mechanism) = (world.key, ckm::AES_KEY_WRAP_KWP);
    let extractable = Template::new().flag(cka::EXTRACTABLE, true);
    let data_key = cluster.generate_key(&app, extractable);
    let wrap = |key_to_wrap| api::WrapKey {
        mechanism,
        parameter: Parameter::None,
        wrapping: key,
        key: key_to_wrap,
    };
    let wrapped = cluster.call(&app, &wrap(data_key)).unwrap();
    let aes = Template::new()
        .number(cka::CLASS, class::SECRET_KEY)
        .number(cka::KEY_TYPE, key_type::AES)
        .encode();
    let unwrap = api::UnwrapKey {
        mechanism,
        parameter: Parameter::None,
        unwrapping: key,
        wrapped: wrapped.data.expose(),
        template: Attributes::from_encoded(&aes),
    };
    cluster.call(&app, &unwrap).unwrap();
    let register = cluster.register_key(&app, "app");
    assert_eq!(cluster.request(&app, &register), REQUIRED);

    // Even with approval, the key is not wrapped for its own users to open.
    let alice = cluster.log_in("alice");
    let approve = |cluster: &mut Cluster| {
        cluster.approve(&alice, Service::KeyManagement, key, &["alice", "bob"]);
    };
    approve(&mut cluster);
    let under_itself = cluster.request(&alice, &frame(&wrap(key)));
    assert_eq!(under_itself, Err(ErrorCode::KeyNotWrappable));

    // The application does not replace an approver.
    for (name, reply) in [
        ("carol", Ok(Vec::new())),
        ("bob", Err(ErrorCode::TooFewApprovers)),
    ] {
        approve(&mut cluster);
        let name = name.as_bytes();
        assert_eq!(
            cluster.request(&alice, &frame(&api::UnshareKey { key, name })),
            reply
        );
    }
    let admin = cluster.log_in("admin");
    cluster.approve(&admin, Service::User, 0, ADMINS);
    for (reply, expected) in [
        (
            cluster.request(&admin, &delete_user("bob")),
            ErrorCode::TooFewApprovers,
        ),
        (
            cluster.request(&alice, &generate_key(managed_key(b"app"))),
            ErrorCode::TooFewApprovers,
        ),
    ] {
        assert_eq!(reply, Err(expected));
    }
}

#[test]
fn the_owner_of_a_managed_key_gets_no_key_stream_that_opens_wrapped_keys() {
    let mut cluster = Cluster::with_app(1);
    let alice = cluster.log_in("alice");
    for (template, expected) in [
        (token_key(), Ok(())),
        (managed_key(b"bob"), Err(ErrorCode::MechanismParamInvalid)),
    ] {
        let template = template
            .flag(cka::WRAP, true)
            .flag(cka::ENCRYPT, true)
            .flag(cka::DECRYPT, false)
            .flag(cka::UNWRAP, false);
        let encrypt = api::Encrypt {
            mechanism: ckm::AES_GCM,
            parameter: Parameter::Gcm {
                iv: &[0; 12],
                associated: &[],
                tag_bits: 128,
            },
            key: cluster.generate_key(&alice, template),
            data: &[0; 32],
        };
        assert_eq!(cluster.call(&alice, &encrypt).map(drop), expected);
    }
}

#[test]
fn the_users_of_a_key_approve_its_destruction() {
    let world = World::new();
    let (mut cluster, alice) = world.log_in("alice");
    let destroy = frame(&api::DestroyObject { object: world.key });
    let both = &["bob", "carol"];
    cluster.approve(&alice, Service::KeyUsage, world.key, both);
    cluster.approve(&alice, Service::KeyManagement, world.kem_key, both);
    assert_eq!(cluster.request(&alice, &destroy), REQUIRED);
    cluster.approve(&alice, Service::KeyManagement, world.key, &["alice"]);
    let alone = cluster.request(&alice, &destroy);
    assert_eq!(alone, Err(ErrorCode::QuorumNotMet));
    let by_admins = cluster.try_approve(&alice, Service::KeyManagement, world.key, ADMINS);
    assert_eq!(by_admins, Err(ErrorCode::ApprovalInvalid));
    cluster.approve(&alice, Service::KeyManagement, world.key, both);
    assert_eq!(cluster.request(&alice, &destroy), Ok(Vec::new()));
    assert!(!cluster.disk.records.contains_key(&world.key));
}

#[test]
fn the_admins_destroy_only_the_key_that_they_approved() {
    let world = World::new();
    let (mut cluster, admin) = world.log_in("admin");
    let (key, service) = (world.key, Service::KeyManagement);
    let destroy = |object| frame(&api::DestroyObject { object });
    cluster.approve(&admin, Service::User, 0, ADMINS);
    cluster.approve(&admin, service, key, &["admin"]);
    let alone = cluster.request(&admin, &destroy(key));
    assert_eq!(alone, Err(ErrorCode::QuorumNotMet));
    let with_user = cluster.try_approve(&admin, service, key, &["admin", "bob"]);
    assert_eq!(with_user, Err(ErrorCode::ApprovalInvalid));
    cluster.approve(&admin, service, key, ADMINS);
    for (request, error) in [
        (destroy(world.kem_key), ErrorCode::QuorumRequired),
        (destroy(world.plain_key), ErrorCode::ObjectHandleInvalid),
        (
            frame(&api::RevealKey { key }),
            ErrorCode::ObjectHandleInvalid,
        ),
        (
            frame(&api::ExportKeyReplica { key }),
            ErrorCode::ActionProhibited,
        ),
    ] {
        assert_eq!(cluster.request(&admin, &request), Err(error));
    }
    assert_eq!(cluster.request(&admin, &destroy(key)), Ok(Vec::new()));
    assert!(!cluster.disk.records.contains_key(&key));
}

#[test]
fn a_higher_user_quorum_also_binds_the_destruction_of_a_key() {
    let world = World::new();
    let (mut cluster, admin) = world.log_in("admin");
    let all = &["admin", "admin2", "admin3"];
    cluster.approve(&admin, Service::User, 0, ADMINS);
    cluster.request(&admin, &create_user("admin3")).unwrap();
    cluster.approve(&admin, Service::User, 0, ADMINS);
    let register = cluster.register_key(&admin, "admin3");
    cluster.request(&admin, &register).unwrap();
    // Two admins cannot make the third irremovable, nor can one.
    cluster.approve(&admin, Service::Quorum, 0, ADMINS);
    let raised = cluster.request(&admin, &set_quorum(Service::Cluster, 3));
    assert_eq!(raised, Err(ErrorCode::QuorumNotMet));
    for service in [Service::Quorum, Service::User] {
        cluster.approve(&admin, Service::Quorum, 0, all);
        cluster.request(&admin, &set_quorum(service, 3)).unwrap();
    }
    let destroy = frame(&api::DestroyObject { object: world.key });
    for (approvers, reply) in [
        (ADMINS, Err(ErrorCode::QuorumNotMet)),
        (all, Ok(Vec::new())),
    ] {
        cluster.approve(&admin, Service::KeyManagement, world.key, approvers);
        assert_eq!(cluster.request(&admin, &destroy), reply);
    }
}

#[test]
fn two_admins_stay_and_can_do_what_one_cannot() {
    let world = World::new();
    let (mut cluster, admin) = world.log_in("admin");
    for request in [
        delete_user("admin2"),
        set_mfa_key("admin2", &[], &[]),
        set_mfa_key("admin", &[], &[]),
    ] {
        cluster.approve(&admin, Service::User, 0, ADMINS);
        let refused = cluster.request(&admin, &request);
        assert_eq!(refused, Err(ErrorCode::TooFewApprovers));
    }
    let unused = api::DeleteTokens { all: false };
    cluster.call(&admin, &unused).unwrap();
    for request in [
        create_user("dave"),
        reset_password("dave"),
        delete_user("dave"),
    ] {
        assert_eq!(cluster.request(&admin, &request), Ok(Vec::new()));
    }
    for request in [
        reset_password("alice"),
        delete_user("carol"),
        create_user("admin3"),
        delete_user("admin3"),
    ] {
        assert_eq!(cluster.request(&admin, &request), REQUIRED);
        cluster.approve(&admin, Service::User, 0, ADMINS);
        assert_eq!(cluster.request(&admin, &request), Ok(Vec::new()));
    }
}

#[test]
fn every_hsm_and_a_restored_copy_demand_the_quorum() {
    let world = World::new();
    let destroy = frame(&api::DestroyObject { object: world.key });
    for is_clone in [false, true] {
        let disk = Disk {
            is_clone,
            ..world.disk.clone()
        };
        let mut cluster = Cluster::start(2, disk);
        let clients: Vec<_> = (0..HSMS)
            .map(|hsm| cluster.log_in_on(cluster.connect_to(hsm, &[]), "alice"))
            .collect();
        let (service, both) = (Service::KeyManagement, &["bob", "carol"]);
        cluster.approve(&clients[0], service, world.key, both);
        for elsewhere in &clients[1..] {
            assert_eq!(cluster.request(elsewhere, &destroy), REQUIRED);
        }
        assert_eq!(cluster.request(&clients[0], &destroy), Ok(Vec::new()));
        for elsewhere in &clients[1..] {
            let gone = cluster.request(elsewhere, &destroy);
            assert_eq!(gone, Err(ErrorCode::ObjectHandleInvalid));
        }
    }
}

#[test]
fn wrong_passwords_zeroize_nothing_while_a_key_has_a_quorum() {
    let mut cluster = Cluster::with_users(1);
    let [admin, alice] = ["admin", "alice"].map(|name| cluster.log_in(name));
    cluster.request(&admin, &zeroize_on_lockout()).unwrap();
    let object = cluster.generate_key(&alice, quorum_key(b"bob"));
    let lock_out = |cluster: &mut Cluster, name: &str| {
        let stranger = cluster.connect();
        for _ in 0..api::ATTEMPTS_MAX {
            let refused = cluster.request(&stranger, &login(name, WRONG));
            assert_eq!(refused, Err(ErrorCode::PinIncorrect));
        }
        cluster.disk.zeroized.len()
    };
    assert_eq!(lock_out(&mut cluster, "admin2"), 0);
    cluster.approve(&alice, Service::KeyManagement, object, &["alice", "bob"]);
    let destroy = api::DestroyObject { object };
    cluster.call(&alice, &destroy).unwrap();
    assert_eq!(lock_out(&mut cluster, "admin"), 1);
}

#[test]
fn a_key_with_a_quorum_is_created_only_once_two_admins_have_signing_keys() {
    let mut cluster = Cluster::with_users(1);
    let [admin, alice] = ["admin", "alice"].map(|name| cluster.log_in(name));
    cluster.request(&admin, &delete_user("admin2")).unwrap();
    for template in [managed_key(b"bob"), quorum_key(b"bob")] {
        let refused = cluster.request(&alice, &generate_key(template));
        assert_eq!(refused, Err(ErrorCode::TooFewAdmins));
    }
    cluster.request(&admin, &create_user("admin2")).unwrap();
    let refused = cluster.request(&alice, &generate_key(quorum_key(b"bob")));
    assert_eq!(refused, Err(ErrorCode::TooFewAdmins));
    let register = cluster.register_key(&admin, "admin2");
    cluster.request(&admin, &register).unwrap();
    cluster.generate_key(&alice, quorum_key(b"bob"));
}

#[test]
fn nobody_gives_an_application_a_second_key_with_the_same_label_or_id() {
    const IN_USE: Result<Vec<u8>, ErrorCode> = Err(ErrorCode::KeyNameInUse);
    for number in [cka::LABEL, cka::ID] {
        let mut cluster = Cluster::with_app(1);
        let [alice, carol] = ["alice", "carol"].map(|name| cluster.log_in(name));
        let named = |template: Template| template.bytes(number, b"records");
        let shared = || token_key().bytes(cka::SHARE_WITH, b"app");
        // The two keys of a pair have one name.
        let public = named(token_key()).number(cka::PARAMETER_SET, 2).encode();
        let private = named(managed_key(b"bob,app")).encode();
        let pair = api::GenerateKeyPair {
            mechanism: ckm::ML_KEM_KEY_PAIR_GEN,
            parameter: Parameter::None,
            public: Attributes::from_encoded(&public),
            private: Attributes::from_encoded(&private),
        };
        let guarded = cluster.call(&alice, &pair).unwrap().private.handle;
        let key = cluster.generate_key(&carol, named(token_key()));
        let object = cluster.generate_key(&carol, shared());
        let rename = named(Template::new()).encode();
        let template = Attributes::from_encoded(&rename);
        for request in [
            generate_key(named(shared())),
            generate_key(named(token_key().flag(cka::PRIVATE, false))),
            frame(&api::ShareKey { key, name: b"app" }),
            frame(&api::SetAttributes { object, template }),
        ] {
            assert_eq!(cluster.request(&carol, &request), IN_USE);
        }
        // The key's users are refused too, but may keep a session key and choose another name.
        let app = cluster.log_in("app");
        for user in [&alice, &app] {
            let second = generate_key(named(token_key()));
            assert_eq!(cluster.request(user, &second), IN_USE);
            cluster.generate_key(user, named(Template::new()));
        }
        cluster.generate_key(&alice, managed_key(b"bob,app").bytes(number, b"successor"));
        cluster.approve(&alice, Service::KeyManagement, guarded, &["alice", "bob"]);
        let share = frame(&api::ShareKey {
            key: guarded,
            name: b"carol",
        });
        assert_eq!(cluster.request(&alice, &share), IN_USE);
        cluster
            .call(&carol, &api::DestroyObject { object: key })
            .unwrap();
        assert_eq!(cluster.request(&alice, &share), Ok(Vec::new()));
    }
}

fn generate_pair(
    cluster: &mut Cluster,
    client: &Client,
    public: Template,
    private: &Template,
) -> Result<api::KeyPair, ErrorCode> {
    let (public, private) = (
        public.number(cka::PARAMETER_SET, 2).encode(),
        private.encode(),
    );
    let command = api::GenerateKeyPair {
        mechanism: ckm::ML_KEM_KEY_PAIR_GEN,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&public),
        private: Attributes::from_encoded(&private),
    };
    cluster.call(client, &command)
}

/// Returns the request that imports the public key of `pair`, which is from [`generate_pair`].
fn import_public_key(pair: &api::KeyPair, template: Template) -> Vec<u8> {
    let attributes = Attributes::from_encoded(&pair.public.attributes);
    let encoded = template
        .number(cka::CLASS, class::PUBLIC_KEY)
        .number(cka::KEY_TYPE, key_type::ML_KEM)
        .number(cka::PARAMETER_SET, 2)
        .bytes(cka::VALUE, attributes.get(cka::VALUE).unwrap())
        .encode();
    let template = Attributes::from_encoded(&encoded);
    frame(&api::CreateObject { template })
}

#[test]
fn only_its_own_public_key_has_the_name_of_a_private_key_with_a_quorum() {
    const IN_USE: Option<ErrorCode> = Some(ErrorCode::KeyNameInUse);
    for number in [cka::LABEL, cka::ID] {
        let mut cluster = Cluster::with_users(1);
        let [alice, carol] = ["alice", "carol"].map(|name| cluster.log_in(name));
        let named = || token_key().bytes(number, b"pair");
        let guarded = managed_key(b"bob").bytes(number, b"pair");

        // A public key that has the name first keeps it.
        let foreign = generate_pair(&mut cluster, &carol, named(), &token_key()).unwrap();
        let refused = generate_pair(&mut cluster, &alice, named(), &guarded);
        assert_eq!(refused.err(), IN_USE);
        let rename = |name: &[u8]| {
            let encoded = Template::new().bytes(number, name).encode();
            frame(&api::SetAttributes {
                object: foreign.public.handle,
                template: Attributes::from_encoded(&encoded),
            })
        };
        cluster.request(&carol, &rename(b"other")).unwrap();
        let own = generate_pair(&mut cluster, &alice, named(), &guarded).unwrap();
        assert_eq!(cluster.request(&carol, &rename(b"pair")).err(), IN_USE);

        // The owner can delete the public key and restore it, but nobody can replace it.
        let object = own.public.handle;
        cluster
            .call(&alice, &api::DestroyObject { object })
            .unwrap();
        let replace = import_public_key(&foreign, named());
        for user in [&alice, &carol] {
            assert_eq!(cluster.request(user, &replace).err(), IN_USE);
        }
        let restore = import_public_key(&own, named());
        cluster.request(&alice, &restore).unwrap();
    }
}

#[test]
fn no_public_key_has_the_name_of_a_secret_key_with_a_quorum() {
    for number in [cka::LABEL, cka::ID] {
        let mut cluster = Cluster::with_users(1);
        let [alice, carol] = ["alice", "carol"].map(|name| cluster.log_in(name));
        cluster.generate_key(&alice, managed_key(b"bob").bytes(number, b"kek"));
        let public = token_key().bytes(number, b"kek");
        let refused = generate_pair(&mut cluster, &carol, public, &token_key());
        assert_eq!(refused.err(), Some(ErrorCode::KeyNameInUse));
    }
}

#[test]
fn of_two_simultaneous_keys_only_one_gets_the_name_of_a_key_with_a_quorum() {
    let guarded = generate_key(managed_key(b"bob").bytes(cka::LABEL, b"records"));
    let plain = generate_key(token_key().bytes(cka::LABEL, b"records"));
    // On one HSM the two could share a transaction. On two, each is unaware of the other.
    for (hsm, order) in [(0, [0, 1]), (0, [1, 0]), (1, [0, 1]), (1, [1, 0])] {
        let mut cluster = Cluster::with_users(1);
        let alice = cluster.log_in_on(cluster.connect_to(0, &[]), "alice");
        let bob = cluster.log_in_on(cluster.connect_to(hsm, &[]), "bob");
        let requests = [(&alice, &guarded), (&bob, &plain)];
        for (client, request) in order.map(|index: usize| requests[index]) {
            client.send(request);
        }
        let errors = [&alice, &bob].map(|client| cluster.wait(client).unwrap().err());
        assert!(errors.contains(&None), "{errors:?}");
        assert!(
            errors.contains(&Some(ErrorCode::KeyNameInUse)),
            "{errors:?}"
        );
        assert_eq!(cluster.objects(&bob).len(), 1);
    }
}

#[test]
fn a_replica_does_not_take_the_name_of_a_key_with_a_quorum() {
    let mut cluster = Cluster::with_app(1);
    let mut clone = Cluster::start(2, cluster.disk.clone());
    let app = clone.log_in("app");
    let key = clone.generate_key(&app, token_key().bytes(cka::ID, b"records"));
    let replica = clone.call(&app, &api::ExportKeyReplica { key }).unwrap();
    let [alice, app] = ["alice", "app"].map(|name| cluster.log_in(name));
    cluster.generate_key(&alice, managed_key(b"bob,app").bytes(cka::ID, b"records"));
    let sealed = &replica.sealed;
    let imported = cluster.call(&app, &api::ImportKeyReplica { sealed });
    assert_eq!(imported.err(), Some(ErrorCode::KeyNameInUse));
}
