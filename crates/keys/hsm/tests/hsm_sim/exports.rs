//! Which wrapped keys have an audit event of their own, and which are only counted.

use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, Attributes, class, key_type};
use strongroom_key_protocol::control::TakeUses;
use strongroom_key_protocol::mechanism::{self as ckm, Hash, Parameter};
use strongroom_key_protocol::uses::{KeyUse, UseQueue};

use crate::client::Client;
use crate::cluster::{Cluster, control};
use crate::harness::Template;

const SESSION: bool = false;
const TOKEN: bool = true;

/// A crypto user with a wrapping key.
struct Owner {
    cluster: Cluster,
    client: Client,
    wrapping: u64,
}

fn usable(is_token: bool) -> Template {
    Template::new()
        .flag(cka::TOKEN, is_token)
        .flag(cka::EXTRACTABLE, true)
        .flag(cka::DERIVE, true)
}

fn aes(is_token: bool) -> Template {
    usable(is_token)
        .number(cka::CLASS, class::SECRET_KEY)
        .number(cka::KEY_TYPE, key_type::AES)
}

impl Owner {
    fn new() -> Self {
        let mut cluster = Cluster::with_users(1);
        let client = cluster.log_in_on(cluster.connect_to(0, &[]), "alice");
        let wrapping = cluster.generate_key(&client, usable(TOKEN));
        Self {
            cluster,
            client,
            wrapping,
        }
    }

    fn generate(&mut self, is_token: bool) -> u64 {
        self.cluster.generate_key(&self.client, usable(is_token))
    }

    fn import(&mut self, is_token: bool) -> u64 {
        let template = aes(is_token).bytes(cka::VALUE, &[7; 32]).encode();
        let template = Attributes::from_encoded(&template);
        let command = api::CreateObject { template };
        self.cluster.call(&self.client, &command).unwrap().handle
    }

    fn copy(&mut self, object: u64, is_token: bool) -> u64 {
        let template = Template::new().flag(cka::TOKEN, is_token).encode();
        let template = Attributes::from_encoded(&template);
        let command = api::CopyObject { object, template };
        self.cluster.call(&self.client, &command).unwrap().handle
    }

    /// Derives a key with HKDF. A `salt_key` of 0 means no salt.
    fn derive(&mut self, base: u64, salt_key: u64, is_token: bool) -> u64 {
        let template = aes(is_token).number(cka::VALUE_LEN, 32).encode();
        let command = api::DeriveKey {
            mechanism: ckm::HKDF_DERIVE,
            parameter: Parameter::Hkdf {
                extracts: true,
                expands: true,
                hash: Hash::Sha256,
                salt: &[],
                salt_key,
                info: &[],
            },
            base,
            template: Attributes::from_encoded(&template),
        };
        self.cluster.call(&self.client, &command).unwrap().handle
    }

    fn wrap(&mut self, key: u64) -> api::Data {
        let command = api::WrapKey {
            mechanism: ckm::AES_KEY_WRAP_KWP,
            parameter: Parameter::None,
            wrapping: self.wrapping,
            key,
        };
        self.cluster.call(&self.client, &command).unwrap()
    }

    fn unwrap_key(&mut self, wrapped: &api::Data) -> u64 {
        let template = aes(SESSION).encode();
        let command = api::UnwrapKey {
            mechanism: ckm::AES_KEY_WRAP_KWP,
            parameter: Parameter::None,
            unwrapping: self.wrapping,
            wrapped: wrapped.data.expose(),
            template: Attributes::from_encoded(&template),
        };
        self.cluster.call(&self.client, &command).unwrap().handle
    }

    /// Takes the totals, and returns the number of wraps and of exports in them.
    fn take_counts(&self) -> [u64; 2] {
        let limit = u8::MAX;
        let take = |queue| control(self.cluster.hsm(0), &TakeUses { queue, limit });
        let queues = [UseQueue::First, UseQueue::Allowed].map(take);
        [KeyUse::Wrap, KeyUse::Export].map(|kind| {
            let totals = queues.iter().flat_map(|uses| &uses.totals.0);
            let totals = totals.filter(|total| total.kind == kind);
            totals.map(|total| total.count).sum()
        })
    }

    /// Checks that wrapping each key is counted, and commits this many events.
    #[track_caller]
    fn check(&mut self, keys: &[u64], events: usize) {
        for (index, &key) in keys.iter().enumerate() {
            self.take_counts();
            let before = self.cluster.events.len();
            self.wrap(key);
            assert_eq!(self.cluster.events.len() - before, events, "key {index}");
            assert_eq!(self.take_counts(), [1, 1], "key {index}");
        }
    }

    /// Returns `root` and a chain of session keys that are copied and derived from it.
    fn family(&mut self, root: u64) -> [u64; 4] {
        let copy = self.copy(root, SESSION);
        let derived = self.derive(copy, 0, SESSION);
        [root, copy, derived, self.copy(derived, SESSION)]
    }
}

#[test]
fn only_a_token_key_and_its_descendants_have_events() {
    let mut owner = Owner::new();
    for (is_token, events) in [(SESSION, 0), (TOKEN, 1)] {
        for root in [owner.generate(is_token), owner.import(is_token)] {
            let family = owner.family(root);
            owner.check(&family, events);
        }
    }
}

#[test]
fn unwrapping_an_export_does_not_avoid_the_event() {
    let mut owner = Owner::new();
    let key = owner.generate(TOKEN);
    let wrapped = owner.wrap(key);
    let unwrapped = owner.unwrap_key(&wrapped);
    let family = owner.family(unwrapped);
    owner.check(&family, 1);
}

#[test]
fn a_key_with_a_token_key_as_its_salt_has_an_event() {
    let mut owner = Owner::new();
    let (base, salt) = (owner.generate(SESSION), owner.generate(TOKEN));
    let derived = owner.derive(base, salt, SESSION);
    owner.check(&[derived], 1);
}

#[test]
fn session_keys_have_events_once_a_token_key_is_made_from_them() {
    let mut owner = Owner::new();
    let ways: [fn(&mut Owner, u64) -> u64; 3] = [
        |owner, key| owner.copy(key, TOKEN),
        |owner, key| owner.derive(key, 0, TOKEN),
        |owner, key| {
            let base = owner.generate(SESSION);
            owner.derive(base, key, TOKEN)
        },
    ];
    let unrelated = owner.generate(SESSION);
    for store in ways {
        let root = owner.generate(SESSION);
        let family = owner.family(root);
        store(&mut owner, family[1]);
        owner.check(&family, 1);
        owner.check(&[unrelated], 0);
    }
}
