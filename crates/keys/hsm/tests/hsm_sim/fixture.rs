//! The users that every round starts with, and the commands that several tests send.

use std::sync::LazyLock;

use rcgen::{CertificateParams, KeyPair};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa::{PrivateKey, Signature};
use strongroom_key_protocol::application::{self as api, Role, Service};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use strongroom_key_protocol::wire::{List, decode};

use crate::client::{Client, Identity, frame};
use crate::cluster::{Cluster, Disk, HSMS};
use crate::harness::{PASSWORD, Template, create_seal};

pub(crate) const USERS: [&str; 5] = ["admin", "admin2", "alice", "bob", "carol"];
pub(crate) const WRONG: &[u8] = b"wrong password";

/// The signing keys. Generating them is slow, so admins and crypto users have the same ones.
static SIGNING_KEYS: [LazyLock<PrivateKey>; 4] =
    [const { LazyLock::new(|| PrivateKey::generate(2048).unwrap()) }; 4];

/// Prepared once, because hashing passwords is the main cost of a round.
static DISK: LazyLock<Disk> = LazyLock::new(|| {
    let mut cluster = Cluster::unactivated(u64::MAX);
    let password = PASSWORD;
    cluster
        .call(&cluster.connect(), &api::Activate { password })
        .unwrap();
    let admin = cluster.log_in("admin");
    for name in &USERS[1..] {
        cluster.request(&admin, &create_user(name)).unwrap();
    }
    for name in USERS {
        let register = cluster.register_key(&admin, name);
        cluster.request(&admin, &register).unwrap();
    }
    cluster.disk
});

impl Cluster {
    pub(crate) fn unactivated(seed: u64) -> Self {
        let disk = Disk {
            domain: create_seal(),
            ..Disk::default()
        };
        Self::start(seed, disk)
    }

    pub(crate) fn with_users(seed: u64) -> Self {
        Self::start(seed, DISK.clone())
    }

    /// A cluster that also has the crypto user `app`, who has no signing key.
    pub(crate) fn with_app(seed: u64) -> Self {
        let mut cluster = Self::with_users(seed);
        let admin = cluster.log_in("admin");
        cluster.request(&admin, &create_user("app")).unwrap();
        cluster
    }

    /// Connects a new application to a random HSM.
    pub(crate) fn connect(&self) -> Client {
        self.connect_to(self.random.below(HSMS), &[])
    }

    pub(crate) fn connect_to(&self, hsm: usize, ticket: &[u8]) -> Client {
        Client::open(self.hsm(hsm), None).greet(ticket)
    }

    pub(crate) fn log_in(&mut self, name: &str) -> Client {
        self.log_in_on(self.connect(), name)
    }

    pub(crate) fn log_in_on(&mut self, mut client: Client, name: &str) -> Client {
        client.ticket = ticket(&self.request(&client, &login(name, PASSWORD)).unwrap());
        client
    }

    /// The state of the token for `client`, with the failed logins of `name`.
    pub(crate) fn token_state(&mut self, client: &Client, name: &str) -> api::TokenState {
        let (user, admin) = (name.as_bytes(), name.as_bytes());
        self.call(client, &api::GetTokenState { user, admin })
            .unwrap()
    }

    pub(crate) fn objects(&mut self, client: &Client) -> Vec<api::Object> {
        let template = Attributes::empty();
        let found = self
            .call(client, &api::FindObjects { template, after: 0 })
            .unwrap();
        assert!(!found.has_more);
        found.objects.0
    }

    pub(crate) fn generate_key(&mut self, client: &Client, template: Template) -> u64 {
        let body = self.request(client, &generate_key(template)).unwrap();
        decode::<api::Object>(&body).unwrap().handle
    }

    /// Returns the request that registers the signing key for `name`.
    pub(crate) fn register_key(&mut self, client: &Client, name: &str) -> Vec<u8> {
        let digest = self.call(client, &api::NewChallenge {}).unwrap().digest;
        let key = signing_key(name);
        set_mfa_key(name, &key.public_spki(), &sign(key, &digest))
    }

    /// Requires MFA for the later logins of `name`.
    pub(crate) fn enable_mfa(&mut self, client: &Client, name: &str) {
        let digest = self.call(client, &api::NewChallenge {}).unwrap().digest;
        let request = frame(&api::SetMfaKey {
            role: role(name),
            name: name.as_bytes(),
            public: &signing_key(name).public_spki(),
            is_for_login: true,
            signature: &sign(signing_key(name), &digest),
        });
        self.request(client, &request).unwrap();
    }

    pub(crate) fn approve(&mut self, client: &Client, service: Service, key: u64, by: &[&str]) {
        self.try_approve(client, service, key, by).unwrap();
    }

    pub(crate) fn try_approve(
        &mut self,
        client: &Client,
        service: Service,
        key: u64,
        by: &[&str],
    ) -> Result<(), ErrorCode> {
        let data = &self
            .call(client, &api::NewToken { service, key })
            .unwrap()
            .data;
        let signatures = by
            .iter()
            .map(|name| sign(signing_key(name), &sha256(&[data])));
        let signatures: Vec<_> = signatures.collect();
        let approvals = by
            .iter()
            .zip(&signatures)
            .map(|(name, signature)| api::Approval {
                role: role(name),
                name: name.as_bytes(),
                signature,
            });
        let approvals = List(approvals.collect());
        self.call(client, &api::ApproveToken { data, approvals })
    }

    /// Registers a new trust anchor, and logs `admin` in with a certificate from it.
    pub(crate) fn add_anchor(&mut self, admin: &Client) -> Client {
        let identity = self.add_identity(admin);
        self.log_in_with(identity, "admin")
    }

    /// Registers a new trust anchor, and returns a client certificate from it.
    pub(crate) fn add_identity(&mut self, admin: &Client) -> Identity {
        let key = KeyPair::generate().unwrap();
        let issued = CertificateParams::default().self_signed(&key).unwrap();
        let certificate = issued.der();
        self.call(admin, &api::AddTrustAnchor { certificate })
            .unwrap();
        (certificate.clone(), key.serialize_der().try_into().unwrap())
    }

    pub(crate) fn log_in_with(&mut self, identity: Identity, name: &str) -> Client {
        let client = Client::open(self.hsm(self.random.below(HSMS)), Some(identity));
        self.log_in_on(client.greet(&[]), name)
    }
}

pub(crate) fn signing_key(name: &str) -> &'static PrivateKey {
    match name {
        "bob" | "admin2" => &SIGNING_KEYS[1],
        "carol" | "admin3" => &SIGNING_KEYS[2],
        "app" => &SIGNING_KEYS[3],
        _ => &SIGNING_KEYS[0],
    }
}

pub(crate) fn sign(key: &PrivateKey, digest: &[u8; 32]) -> Vec<u8> {
    key.sign(Signature::Pkcs1(Some(Hash::Sha256)), digest)
        .unwrap()
}

pub(crate) fn role(name: &str) -> Role {
    match name.starts_with("admin") {
        true => Role::Admin,
        false => Role::CryptoUser,
    }
}

/// The ticket in the reply to Login or Logout.
pub(crate) fn ticket(body: &[u8]) -> Vec<u8> {
    decode::<api::LoginStatus>(body)
        .unwrap()
        .ticket
        .expose()
        .clone()
}

pub(crate) fn login(name: &str, password: &[u8]) -> Vec<u8> {
    frame(&api::Login {
        role: role(name),
        name: name.as_bytes(),
        password,
    })
}

pub(crate) fn create_user(name: &str) -> Vec<u8> {
    frame(&api::CreateUser {
        role: role(name),
        name: name.as_bytes(),
        password: PASSWORD,
    })
}

pub(crate) fn delete_user(name: &str) -> Vec<u8> {
    frame(&api::DeleteUser {
        role: role(name),
        name: name.as_bytes(),
    })
}

/// Sets the same password again, which unlocks the user and ends its logins.
pub(crate) fn reset_password(name: &str) -> Vec<u8> {
    frame(&api::ChangePassword {
        role: role(name),
        name: name.as_bytes(),
        current: &[],
        password: PASSWORD,
    })
}

pub(crate) fn set_mfa_key(name: &str, public: &[u8], signature: &[u8]) -> Vec<u8> {
    frame(&api::SetMfaKey {
        role: role(name),
        name: name.as_bytes(),
        public,
        is_for_login: false,
        signature,
    })
}

pub(crate) fn set_quorum(service: Service, value: u8) -> Vec<u8> {
    frame(&api::SetQuorumValue { service, value })
}

pub(crate) fn zeroize_on_lockout() -> Vec<u8> {
    let policy = api::LockoutPolicy::Zeroize;
    frame(&api::SetLockoutPolicy { policy })
}

pub(crate) fn token_key() -> Template {
    Template::new().flag(cka::TOKEN, true)
}

/// A token key that two of its users must approve.
pub(crate) fn quorum_key(sharers: &[u8]) -> Template {
    managed_key(sharers).number(cka::USE_QUORUM, 2)
}

/// A token key that any of its users can use, and two must manage.
pub(crate) fn managed_key(sharers: &[u8]) -> Template {
    token_key()
        .bytes(cka::SHARE_WITH, sharers)
        .number(cka::MANAGE_QUORUM, 2)
}

pub(crate) fn generate_key(template: Template) -> Vec<u8> {
    let template = template.number(cka::VALUE_LEN, 32).encode();
    frame(&api::GenerateKey {
        mechanism: ckm::AES_KEY_GEN,
        parameter: Parameter::None,
        template: Attributes::from_encoded(&template),
    })
}

pub(crate) fn forbid_encryption(object: u64) -> Vec<u8> {
    let template = Template::new().flag(cka::ENCRYPT, false).encode();
    let template = Attributes::from_encoded(&template);
    frame(&api::SetAttributes { object, template })
}

pub(crate) fn begin(key: u64) -> api::InitOperation<'static> {
    api::InitOperation {
        purpose: api::Purpose::Encrypt,
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key,
    }
}

pub(crate) fn update(operation: u32) -> Vec<u8> {
    let data = &[0; 16];
    frame(&api::UpdateOperation { operation, data })
}
