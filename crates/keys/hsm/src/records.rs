//! The committed records of a cluster. Each is stored sealed, under an id that encodes its kind.

mod names;
mod quorums;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use strongroom_base::Random;
use strongroom_crypto::Unauthentic;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_key_process::arena::Heap;
use strongroom_key_protocol::application::Role;
use strongroom_key_protocol::attribute::{self as cka, Attributes};

use crate::memory::has_room_for_objects;
use crate::objects::index::Index;
use crate::objects::{Object, is_key};
use crate::policies::Policies;
use crate::sealing::{IDENTITY_LENGTH, SealingKey};
use crate::trust_anchors::TrustAnchors;
use crate::used_requests::UsedRequests;
use crate::users::User;

/// The maximum number of token objects.
pub(crate) const OBJECTS_MAX: usize = 250_000;
/// The maximum number of users.
pub(crate) const USERS_MAX: usize = 1024;
/// The bit that marks the id of a user record. The id of an object record is its handle.
const USER: u64 = 1 << 56;
/// The id of the policies record.
const POLICIES: u64 = 1 << 57;
/// The id of the token label record.
const LABEL: u64 = 1 << 59;
/// The id of the trust anchors record.
const ANCHORS: u64 = 1 << 58;
/// The id of the record of used requests. Version 0.7.0 takes it for the handle of an object, so the
/// record has the form of a hidden one, which that version loads and keeps.
const USED_REQUESTS: u64 = 1 << 60;

/// The unit of storage.
#[derive(Clone)]
pub(crate) enum Record {
    Object(Arc<Object>),
    User(Arc<User>),
    Policies(Policies),
    TrustAnchors(Arc<TrustAnchors>),
    /// The token label of a development HSM.
    Label(Arc<str>),
    UsedRequests(Arc<UsedRequests>),
}

impl Record {
    /// Returns the id under which the record is stored.
    pub(crate) fn id(&self) -> u64 {
        match self {
            Self::Object(object) => object.handle,
            Self::User(user) => user_record(user.index),
            Self::Policies(_) => POLICIES,
            Self::TrustAnchors(_) => ANCHORS,
            Self::Label(_) => LABEL,
            Self::UsedRequests(_) => USED_REQUESTS,
        }
    }

    /// Encodes and seals the record for storage.
    pub(crate) fn seal(&self, key: &SealingKey, random: &dyn Random) -> Vec<u8> {
        let content = match self {
            Self::Object(object) => object.encode(),
            Self::User(user) => user.encode(),
            Self::Policies(policies) => policies.encode(),
            Self::TrustAnchors(anchors) => anchors.encode(),
            Self::Label(label) => label.as_bytes().to_vec(),
            Self::UsedRequests(used) => Object::hidden(USED_REQUESTS, used.encode()).encode(),
        };
        key.seal(random, &self.id().to_be_bytes(), &content)
    }

    /// Opens the record that was stored under `id`.
    ///
    /// # Errors
    /// [`Unauthentic`] if `value` is not a record that this cluster sealed for that id.
    pub(crate) fn open(key: &SealingKey, id: u64, value: &[u8]) -> Result<Self, Unauthentic> {
        let content = key.open(&id.to_be_bytes(), value)?;
        let content = content.expose();
        let record = if id == POLICIES {
            Self::Policies(Policies::decode(content).map_err(|_| Unauthentic)?)
        } else if id == ANCHORS {
            Self::TrustAnchors(Arc::new(
                TrustAnchors::decode(content).map_err(|_| Unauthentic)?,
            ))
        } else if id == LABEL {
            Self::Label(
                std::str::from_utf8(content)
                    .map_err(|_| Unauthentic)?
                    .into(),
            )
        } else if id == USED_REQUESTS {
            let object = Object::decode(id, content).map_err(|_| Unauthentic)?;
            let value = object.attributes().get(cka::VALUE).unwrap_or_default();
            let used = UsedRequests::decode(value).map_err(|_| Unauthentic)?;
            Self::UsedRequests(Arc::new(used))
        } else if id & USER == 0 {
            let object = Object::decode(id, content).map_err(|_| Unauthentic)?;
            Self::Object(Arc::new(object))
        } else {
            let user = User::decode(content).map_err(|_| Unauthentic)?;
            Self::User(Arc::new(user))
        };
        if record.id() == id {
            Ok(record)
        } else {
            Err(Unauthentic)
        }
    }
}

/// Returns the record id of the user with this index.
pub(crate) fn user_record(index: u32) -> u64 {
    USER | u64::from(index)
}

/// Identifies one version of a record: the format and random salt that start its sealed value.
pub(crate) type Identity = [u8; IDENTITY_LENGTH];

/// Returns the identity of a sealed value.
pub(crate) fn identity(value: &[u8]) -> Option<Identity> {
    value.first_chunk().copied()
}

/// A multiset hash of all records: the sum of a keyed hash of each, in four 64-bit lanes. Finding
/// another set with the same sum requires the key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Root([u64; 4]);

impl Root {
    /// Adds a record.
    pub(crate) fn with(self, key: &HmacSha256, id: u64, identity: &Identity) -> Self {
        self.changed(key, id, identity, u64::wrapping_add)
    }

    /// Removes a record.
    pub(crate) fn without(self, key: &HmacSha256, id: u64, identity: &Identity) -> Self {
        self.changed(key, id, identity, u64::wrapping_sub)
    }

    fn changed(
        mut self,
        key: &HmacSha256,
        id: u64,
        identity: &Identity,
        change: fn(u64, u64) -> u64,
    ) -> Self {
        let hash = key.sign(&[b"record", &id.to_be_bytes(), identity]);
        let (parts, _) = hash.as_chunks::<8>();
        for (lane, part) in self.0.iter_mut().zip(parts) {
            *lane = change(*lane, u64::from_be_bytes(*part));
        }
        self
    }

    pub(crate) fn bytes(self) -> [u8; 32] {
        let mut out = [0; 32];
        let (parts, _) = out.as_chunks_mut::<8>();
        for (part, lane) in parts.iter_mut().zip(self.0) {
            *part = lane.to_be_bytes();
        }
        out
    }
}

/// All committed records, indexed for lookup.
#[derive(Default)]
pub(crate) struct Records {
    objects: HashMap<u64, Arc<Object>>,
    index: Index,
    /// Indexes only the keys that have a quorum.
    quorum_index: Index,
    users: BTreeMap<u32, Arc<User>>,
    policies: Policies,
    anchors: Arc<TrustAnchors>,
    label: Option<Arc<str>>,
    used_requests: Arc<UsedRequests>,
    identities: HashMap<u64, Identity>,
    access_revision: u64,
    /// Whether the cluster is protected. The service reports this, and no record stores it.
    is_protected: bool,
    /// Objects go in this heap's ordinary memory, because they can be numerous and their key
    /// material is sealed.
    heap: Option<&'static Heap>,
}

impl Records {
    /// Creates an empty set that keeps objects in the ordinary memory of `heap`.
    pub(crate) fn new(heap: Option<&'static Heap>) -> Self {
        Self {
            heap,
            ..Self::default()
        }
    }

    pub(crate) fn object(&self, handle: u64) -> Option<&Arc<Object>> {
        self.objects.get(&handle)
    }

    /// Returns the objects above `after` that match `template`, ordered by handle.
    pub(crate) fn matching<'r>(
        &'r self,
        template: Attributes<'r>,
        after: u64,
    ) -> impl Iterator<Item = &'r Arc<Object>> {
        self.index
            .candidates(template, after)
            .filter_map(|handle| self.objects.get(&handle))
            .filter(move |object| object.matches(template))
    }

    pub(crate) fn object_count(&self) -> usize {
        self.objects.len()
    }

    /// Whether memory allows objects to be added or enlarged.
    pub(crate) fn has_room(&self) -> bool {
        has_room_for_objects(self.heap)
    }

    pub(crate) fn key_count(&self) -> usize {
        let objects = self.objects.values();
        objects.filter(|object| is_key(object.class())).count()
    }

    pub(crate) fn owns_objects(&self, user: u32) -> bool {
        self.objects.values().any(|object| object.owner == user)
    }

    pub(crate) fn user(&self, id: u32) -> Option<&Arc<User>> {
        self.users.get(&id)
    }

    /// Looks up a user by name. Names are unique within a role.
    pub(crate) fn user_named(&self, role: Role, name: &str) -> Option<&Arc<User>> {
        self.users
            .values()
            .find(|user| user.role == role && user.name == name)
    }

    /// Whether the cluster is activated. An admin cannot delete itself, so one always remains.
    pub(crate) fn has_admin(&self) -> bool {
        self.users.values().any(|user| user.role == Role::Admin)
    }

    pub(crate) fn policies(&self) -> Policies {
        self.policies
    }

    pub(crate) fn is_protected(&self) -> bool {
        self.is_protected
    }

    /// Begins or ends the protection. Commands of admins that await their commit then run again.
    pub(crate) fn set_protected(&mut self, is_protected: bool) {
        self.is_protected = is_protected;
        self.access_revision += 1;
    }

    /// Returns the token label, if an application has set one.
    pub(crate) fn label(&self) -> Option<&str> {
        self.label.as_deref()
    }

    pub(crate) fn anchors(&self) -> &Arc<TrustAnchors> {
        &self.anchors
    }

    pub(crate) fn used_requests(&self) -> &UsedRequests {
        &self.used_requests
    }

    /// Returns the users with an index above `after`, in order.
    pub(crate) fn users_after(&self, after: u32) -> Vec<&Arc<User>> {
        let users = self.users.values();
        let mut users: Vec<_> = users.filter(|user| user.index > after).collect();
        users.sort_by_key(|user| user.index);
        users
    }

    pub(crate) fn user_count(&self) -> usize {
        self.users.len()
    }

    /// Returns a random id and the next index for a new user.
    pub(crate) fn next_user(&self, random: &dyn Random) -> (u32, u32) {
        let random_id = || {
            let mut random_bytes = [0; 4];
            random.fill(&mut random_bytes);
            u32::from_be_bytes(random_bytes)
        };
        let mut id = random_id();
        while id == 0 || self.users.contains_key(&id) {
            id = random_id();
        }
        let last = self.users.values().map(|user| user.index).max();
        (id, last.map_or(1, |last| last.saturating_add(1)))
    }

    /// Returns the identity of the current version of a record.
    pub(crate) fn identity(&self, id: u64) -> Option<&Identity> {
        self.identities.get(&id)
    }

    /// A number that changes with every edit that [affects access](Self::affects_access).
    pub(crate) fn access_revision(&self) -> u64 {
        self.access_revision
    }

    /// Whether writing `record` under `id`, or deleting `id`, changes users, policies or trust
    /// anchors. Counting a login attempt does not.
    pub(crate) fn affects_access(&self, id: u64, record: Option<&Record>) -> bool {
        match record {
            Some(Record::User(new)) => self
                .user(new.id)
                .is_none_or(|old| !old.has_credentials_of(new)),
            _ => id & (USER | POLICIES | ANCHORS) != 0,
        }
    }

    /// Whether `id` is the record of a user whom an object needs, as its owner or for its quorum.
    pub(crate) fn is_needed_user(&self, id: u64) -> bool {
        let is_needed = |user| self.owns_objects(user) || self.completes_key_quorum(user);
        let mut users = self.users.values();
        id & USER != 0 && users.any(|user| user_record(user.index) == id && is_needed(user.id))
    }

    /// Returns `sharers` without duplicates and deleted users. Deleting a user does not rewrite
    /// keys.
    pub(crate) fn existing_sharers(&self, sharers: impl Iterator<Item = u32>) -> Vec<u32> {
        let mut seen = BTreeSet::new();
        sharers
            .filter(|user| self.user(*user).is_some() && seen.insert(*user))
            .collect()
    }

    /// Inserts or replaces a record.
    pub(crate) fn put(&mut self, record: Record, identity: Identity) {
        let id = record.id();
        self.access_revision += u64::from(self.affects_access(id, Some(&record)));
        self.unlink(id);
        in_ordinary(self.heap, || self.identities.insert(id, identity));
        match record {
            Record::Object(object) => in_ordinary(self.heap, || {
                // Cloning moves the object to ordinary memory. Confidential data must stay in the
                // arena.
                let stored = match object.has_confidential_attributes() {
                    true => object,
                    false => Arc::new(Object::clone(&object)),
                };
                self.index.insert(&stored);
                if stored.is_quorum_key() {
                    self.quorum_index.insert(&stored);
                }
                self.objects.insert(id, stored);
            }),
            Record::User(user) => {
                self.users.insert(user.id, user);
            }
            Record::Policies(policies) => self.policies = policies,
            Record::TrustAnchors(anchors) => self.anchors = anchors,
            Record::Label(label) => self.label = Some(label),
            Record::UsedRequests(used) => self.used_requests = used,
        }
    }

    pub(crate) fn remove(&mut self, id: u64) {
        self.access_revision += u64::from(self.affects_access(id, None));
        self.unlink(id);
    }

    fn unlink(&mut self, id: u64) {
        self.identities.remove(&id);
        if let Some(object) = self.objects.remove(&id) {
            self.index.remove(&object);
            self.quorum_index.remove(&object);
        }
        if id == POLICIES {
            self.policies = Policies::default();
        }
        if id == ANCHORS {
            self.anchors = Arc::default();
        }
        if id & USER != 0 {
            self.users.retain(|_, user| user_record(user.index) != id);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.identities.is_empty()
    }

    /// Computes the root of all records.
    pub(crate) fn root(&self, key: &HmacSha256) -> Root {
        self.identities
            .iter()
            .fold(Root::default(), |root, (id, identity)| {
                root.with(key, *id, identity)
            })
    }
}

/// Runs `work` with its allocations in ordinary memory. They must hold no secrets.
pub(crate) fn in_ordinary<T>(heap: Option<&'static Heap>, work: impl FnOnce() -> T) -> T {
    match heap {
        Some(heap) => heap.in_ordinary(work),
        None => work(),
    }
}

#[cfg(test)]
mod tests;
