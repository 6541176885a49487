//! Random histories of several users on several HSMs, with crashes and disk faults. After each step
//! all HSMs must agree, and some serial order in the model must explain the replies and the state.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_key_protocol::application::{self as api, Role};
use strongroom_key_protocol::attribute::{self as cka, Attributes};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::decode;

use crate::client::{Client, Reply, frame};
use crate::cluster::{Cluster, Fault, HSMS};
use crate::env::{for_each_seed, setting};
use crate::fixture::{self, USERS, WRONG, role};
use crate::harness::{PASSWORD, Template};
use crate::model::{Action, Call, Key, Label, Model, Name, Outcome, State};

/// The user that each client logs in as.
const CLIENTS: [Name; 6] = ["admin", "admin2", "alice", "alice", "bob", "carol"];
/// Few keys make conflicts likely.
const KEYS_MAX: usize = 4;
const OPERATIONS_MAX: usize = 16;

struct History {
    cluster: Cluster,
    model: Model,
    clients: Vec<Client>,
    /// A client without a login on each HSM.
    observers: Vec<Client>,
    handles: BTreeMap<Label, u64>,
    /// The id of every operation that has begun, by client and label.
    operations: BTreeMap<(usize, Label), u32>,
    last_label: Label,
    calls: Vec<Call>,
}

impl History {
    fn new(seed: u64) -> Self {
        let cluster = Cluster::with_users(seed);
        let mut model = Model::default();
        model.state.users = USERS.map(|name| (name, 0)).into();
        Self {
            clients: CLIENTS.iter().map(|_| cluster.connect()).collect(),
            observers: (0..HSMS).map(|hsm| cluster.connect_to(hsm, &[])).collect(),
            cluster,
            model,
            handles: BTreeMap::new(),
            operations: BTreeMap::new(),
            last_label: 0,
            calls: Vec::new(),
        }
    }

    /// A login takes two commits and is not atomic, so it runs alone here; `races` covers the rest.
    fn step(&mut self) {
        let client = self.cluster.random.below(CLIENTS.len());
        let is_logged_in = self.model.state.logins.contains_key(&client);
        match self.cluster.random.below(16) {
            0 => {
                self.cluster.restart(self.cluster.random.below(HSMS));
                self.run(&[]);
            }
            1 if is_logged_in => self.run(&[(client, Action::LogOut)]),
            1 => (0..=self.cluster.random.below(6))
                .for_each(|_| self.run(&[(client, Action::GuessPassword(CLIENTS[client]))])),
            _ if !is_logged_in => self.run(&[(client, Action::LogIn(CLIENTS[client]))]),
            _ => self.run_concurrent_calls(),
        }
    }

    fn run_concurrent_calls(&mut self) {
        let random = &self.cluster.random;
        let faults = [
            Fault::DiskFull,
            Fault::CrashBeforeCommit,
            Fault::CrashAfterCommit,
        ];
        self.cluster.fault = faults.get(random.below(16)).copied();
        let clients: BTreeSet<_> = (0..5).map(|_| random.below(CLIENTS.len())).collect();
        let actions = clients
            .into_iter()
            .map(|client| (client, self.choose(client)));
        let actions: Vec<_> = actions.collect();
        self.run(&actions);
    }

    fn choose(&mut self, client: usize) -> Action {
        self.last_label += 1;
        let (random, new, caller) = (&self.cluster.random, self.last_label, CLIENTS[client]);
        let others: Vec<_> = USERS.into_iter().filter(|name| *name != caller).collect();
        let other = random.pick(&others);
        // One call in ten is for the other role.
        if (role(caller) == Role::Admin) != (random.below(10) == 0) {
            return match random.below(8) {
                0 | 1 => Action::DeleteUser(other),
                2 => Action::ResetPassword(other),
                _ => Action::CreateUser(other),
            };
        }
        let keys: Vec<_> = self.model.state.keys.keys().copied().collect();
        if keys.is_empty() {
            return Action::Generate(new);
        }
        let (key, peer) = (random.pick(&keys), random.pick(&USERS[2..]));
        let mut actions = vec![
            Action::Destroy(key),
            Action::Share(key, peer),
            Action::Unshare(key, peer),
            Action::ForbidEncryption(key),
        ];
        if keys.len() < KEYS_MAX {
            actions.extend([Action::Generate(new), Action::Copy { key, new }]);
        }
        if self.model.operations.len() < OPERATIONS_MAX {
            actions.extend([Action::Begin { key, new }; 3]);
        }
        let recent = self
            .operations
            .range((client, 0)..(client + 1, 0))
            .rev()
            .take(3);
        actions.extend(recent.map(|((_, label), _)| Action::Update(*label)));
        random.pick(&actions)
    }

    fn run(&mut self, actions: &[(usize, Action)]) {
        let mut requests = Vec::new();
        for &(client, action) in actions {
            requests.push((&self.clients[client], self.encode(client, action)));
        }
        let replies = self.cluster.race(&requests);
        self.cluster.fault = None;
        let calls = actions.iter().zip(replies);
        let calls: Vec<_> = calls
            .map(|(&(client, action), reply)| self.record(client, action, reply))
            .collect();
        let reconnected = self.reconnect();
        let observed = self.observe(0);
        for hsm in 1..HSMS {
            assert_eq!(self.observe(hsm), observed, "HSM {hsm} after {calls:?}");
        }
        let Some(model) = self.model.explain(&calls, &observed) else {
            panic!(
                "no serial order of {calls:?}\nleads from {:?}\nto {observed:?}",
                self.model
            );
        };
        self.model = model;
        self.model
            .operations
            .retain(|(client, _), _| !reconnected.contains(client));
        self.calls.extend(calls);
    }

    fn encode(&self, client: usize, action: Action) -> Vec<u8> {
        let labelled =
            |label: Label| Template::new().bytes(cka::LABEL, label.to_string().as_bytes());
        let handle = |key| self.handles[&key];
        match action {
            Action::LogIn(name) => fixture::login(name, PASSWORD),
            Action::GuessPassword(name) => fixture::login(name, WRONG),
            Action::LogOut => frame(&api::Logout {}),
            Action::CreateUser(name) => fixture::create_user(name),
            Action::DeleteUser(name) => fixture::delete_user(name),
            Action::ResetPassword(name) => fixture::reset_password(name),
            Action::Generate(new) => fixture::generate_key(
                labelled(new)
                    .flag(cka::TOKEN, true)
                    .flag(cka::PRIVATE, false),
            ),
            Action::Copy { key, new } => frame(&api::CopyObject {
                object: handle(key),
                template: Attributes::from_encoded(&labelled(new).encode()),
            }),
            Action::Destroy(key) => frame(&api::DestroyObject {
                object: handle(key),
            }),
            Action::Share(key, name) => frame(&api::ShareKey {
                key: handle(key),
                name: name.as_bytes(),
            }),
            Action::Unshare(key, name) => frame(&api::UnshareKey {
                key: handle(key),
                name: name.as_bytes(),
            }),
            Action::ForbidEncryption(key) => fixture::forbid_encryption(handle(key)),
            Action::Begin { key, .. } => frame(&fixture::begin(handle(key))),
            Action::Update(label) => fixture::update(self.operations[&(client, label)]),
        }
    }

    fn record(&mut self, client: usize, action: Action, reply: Option<Reply>) -> Call {
        match (action, &reply) {
            (Action::LogIn(_) | Action::LogOut, Some(Ok(body))) => {
                self.clients[client].ticket = fixture::ticket(body);
            }
            (Action::Begin { new, .. }, Some(Ok(body))) => {
                let begun: api::OperationStarted = decode(body).unwrap();
                self.operations.insert((client, new), begun.operation);
            }
            _ => {}
        }
        let outcome = match reply {
            Some(Ok(_)) => Outcome::Done,
            Some(Err(ErrorCode::DeviceError)) => Outcome::NotStored,
            Some(Err(_)) => Outcome::Refused,
            None => Outcome::Unknown,
        };
        Call {
            client,
            action,
            outcome,
        }
    }

    /// Moves the clients of crashed HSMs to any HSM, and returns them.
    fn reconnect(&mut self) -> Vec<usize> {
        let cluster = &self.cluster;
        for (hsm, observer) in self.observers.iter_mut().enumerate() {
            if !cluster.is_connected(observer) {
                *observer = cluster.connect_to(hsm, &[]);
            }
        }
        let mut moved = Vec::new();
        for (index, client) in self.clients.iter_mut().enumerate() {
            if !cluster.is_connected(client) {
                *client = cluster.connect_to(cluster.random.below(HSMS), &client.ticket);
                moved.push(index);
            }
        }
        moved
    }

    fn observe(&mut self, hsm: usize) -> State {
        let (cluster, observer) = (&mut self.cluster, &self.observers[hsm]);
        let known = |name: &String| USERS.into_iter().find(|user| user == name);
        let mut state = State::default();
        let listed = cluster.call(observer, &api::ListUsers { after: 0 });
        for user in listed.unwrap().users.0 {
            let token = cluster.token_state(observer, &user.name);
            let failed = token.user_attempts + token.admin_attempts;
            assert_eq!(state.users.insert(known(&user.name).unwrap(), failed), None);
        }
        for object in cluster.objects(observer) {
            let attributes = Attributes::from_encoded(&object.attributes);
            let label = String::from_utf8_lossy(attributes.get(cka::LABEL).unwrap());
            let label = label.parse().unwrap();
            let access = cluster
                .call(observer, &api::GetAccess { key: object.handle })
                .unwrap();
            let key = Key {
                owner: known(&access.owner).unwrap_or("a deleted user"),
                sharers: access.shared_with.0.iter().filter_map(known).collect(),
                may_encrypt: attributes.flag(cka::ENCRYPT).unwrap(),
            };
            assert_eq!(state.keys.insert(label, key), None);
            self.handles.insert(label, object.handle);
        }
        for (index, client) in self.clients.iter().enumerate() {
            let user = known(&cluster.token_state(client, "").name);
            state.logins.extend(user.map(|user| (index, user)));
        }
        state
    }
}

#[test]
fn histories_are_serializable() {
    let mut outcomes = BTreeMap::<String, usize>::new();
    for_each_seed(|seed| {
        let mut history = History::new(seed);
        (0..setting("STEPS", 80)).for_each(|_| history.step());
        for call in history.calls {
            *outcomes.entry(format!("{:?}", call.outcome)).or_default() += 1;
        }
    });
    println!("calls by outcome: {outcomes:?}");
}

#[test]
fn a_seed_repeats_its_history() {
    let run = || {
        let mut history = History::new(1);
        (0..40).for_each(|_| history.step());
        format!("{:?} {:?}", history.calls, history.handles)
    };
    assert_eq!(run(), run());
}

#[test]
#[should_panic(expected = "no serial order")]
fn a_disk_that_loses_an_acknowledged_key_is_noticed() {
    let mut history = History::new(1);
    history.run(&[(2, Action::LogIn("alice"))]);
    let before = history.cluster.disk.clone();
    history.run(&[(2, Action::Generate(1))]);
    history.cluster.disk = before;
    (0..HSMS).for_each(|hsm| history.cluster.restart(hsm));
    history.run(&[]);
}
