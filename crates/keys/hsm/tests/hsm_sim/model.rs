//! A sequential model of a cluster. It has one copy of the state and shares no code with the HSM.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_key_protocol::application::{ATTEMPTS_MAX, Role};

use crate::fixture::role;

pub(crate) type Name = &'static str;
/// Names a key or an operation for the whole history.
pub(crate) type Label = usize;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    LogIn(Name),
    GuessPassword(Name),
    LogOut,
    CreateUser(Name),
    DeleteUser(Name),
    ResetPassword(Name),
    Generate(Label),
    Copy { key: Label, new: Label },
    Destroy(Label),
    Share(Label, Name),
    Unshare(Label, Name),
    ForbidEncryption(Label),
    Begin { key: Label, new: Label },
    Update(Label),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    Refused,
    /// The disk failed, so the action must have had no effect.
    NotStored,
    /// The HSM crashed, so the action may have had its effect.
    Unknown,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) client: usize,
    pub(crate) action: Action,
    pub(crate) outcome: Outcome,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Key {
    pub(crate) owner: Name,
    pub(crate) sharers: BTreeSet<Name>,
    pub(crate) may_encrypt: bool,
}

/// The state that clients can read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    /// The failed logins of each user.
    pub(crate) users: BTreeMap<Name, u8>,
    pub(crate) keys: BTreeMap<Label, Key>,
    /// The user of each client that is logged in.
    pub(crate) logins: BTreeMap<usize, Name>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    pub(crate) state: State,
    /// The key of each active operation, by client and label.
    pub(crate) operations: BTreeMap<(usize, Label), Label>,
}

impl Model {
    /// Searches for a serial order of `calls` that gives their outcomes and ends in `observed`.
    pub(crate) fn explain(&self, calls: &[Call], observed: &State) -> Option<Self> {
        if calls.is_empty() {
            return (self.state == *observed).then(|| self.clone());
        }
        (0..calls.len()).find_map(|first| {
            let (mut rest, mut next) = (calls.to_vec(), self.clone());
            let call = rest.remove(first);
            let succeeds = next.apply(call.client, call.action).is_some();
            next.operations
                .retain(|(client, _), _| next.state.logins.contains_key(client));
            let candidates = match (call.outcome, succeeds) {
                (Outcome::Done, true) | (Outcome::Refused, false) => vec![&next],
                (Outcome::Done, false) | (Outcome::Refused, true) => vec![],
                (Outcome::NotStored, _) => vec![self],
                (Outcome::Unknown, _) => vec![&next, self],
            };
            candidates
                .iter()
                .find_map(|model| model.explain(&rest, observed))
        })
    }

    /// Applies an action. Returns `None` if it is refused.
    fn apply(&mut self, client: usize, action: Action) -> Option<()> {
        let state = &mut self.state;
        match (state.logins.get(&client).copied(), action) {
            (_, Action::LogOut) => {
                state.logins.remove(&client);
                Some(())
            }
            (None, Action::LogIn(name)) => {
                *state.unlocked(name)? = 0;
                state.logins.insert(client, name);
                Some(())
            }
            (None, Action::GuessPassword(name)) => {
                *state.unlocked(name)? += 1;
                None
            }
            (None, _) => None,
            (Some(caller), _) if role(caller) == Role::Admin => state.manage_users(caller, action),
            (Some(caller), Action::Begin { key, new }) => {
                state.check_use(caller, key)?;
                self.operations.insert((client, new), key);
                Some(())
            }
            (Some(caller), Action::Update(operation)) => {
                let key = self.operations.remove(&(client, operation))?;
                self.state.check_use(caller, key)?;
                self.operations.insert((client, operation), key);
                Some(())
            }
            (Some(caller), _) => state.manage_keys(caller, action),
        }
    }
}

impl State {
    fn unlocked(&mut self, name: Name) -> Option<&mut u8> {
        self.users
            .get_mut(name)
            .filter(|failed| **failed < ATTEMPTS_MAX)
    }

    fn check_use(&self, caller: Name, key: Label) -> Option<()> {
        let key = self.keys.get(&key).filter(|key| key.may_encrypt)?;
        (key.owner == caller || key.sharers.contains(caller)).then_some(())
    }

    fn manage_users(&mut self, caller: Name, action: Action) -> Option<()> {
        let owns_keys = |name| self.keys.values().any(|key| key.owner == name);
        match action {
            Action::CreateUser(name) if !self.users.contains_key(name) => {
                self.users.insert(name, 0);
            }
            Action::DeleteUser(name) if name != caller && !owns_keys(name) => {
                self.users.remove(name)?;
                self.logins.retain(|_, user| *user != name);
                for key in self.keys.values_mut() {
                    key.sharers.remove(name);
                }
            }
            Action::ResetPassword(name) => {
                *self.users.get_mut(name)? = 0;
                self.logins.retain(|_, user| *user != name);
            }
            _ => return None,
        }
        Some(())
    }

    fn manage_keys(&mut self, caller: Name, action: Action) -> Option<()> {
        let is_peer = |name| {
            name != caller && role(name) == Role::CryptoUser && self.users.contains_key(name)
        };
        match action {
            Action::Generate(new) => {
                let key = Key {
                    owner: caller,
                    sharers: BTreeSet::new(),
                    may_encrypt: true,
                };
                self.keys.insert(new, key);
            }
            Action::Copy { key, new } => {
                let copy = self.owned(caller, key)?.clone();
                self.keys.insert(new, copy);
            }
            Action::Destroy(key) => {
                self.owned(caller, key)?;
                self.keys.remove(&key);
            }
            Action::Share(key, name) if is_peer(name) => {
                self.owned(caller, key)?.sharers.insert(name);
            }
            Action::Unshare(key, name) if is_peer(name) => {
                self.owned(caller, key)?.sharers.remove(name);
            }
            Action::ForbidEncryption(key) => self.owned(caller, key)?.may_encrypt = false,
            _ => return None,
        }
        Some(())
    }

    fn owned(&mut self, caller: Name, key: Label) -> Option<&mut Key> {
        self.keys.get_mut(&key).filter(|key| key.owner == caller)
    }
}
