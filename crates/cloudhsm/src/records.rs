//! The records of a cluster as they stand: what was stored and confirmed, and nothing else. A record is stored sealed, under a
//! name that says what it is.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use strongroom_base::Random;
use strongroom_crypto::Unauthentic;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_hsm::arena::Heap;
use strongroom_hsm_api::application::{Role, Service};
use strongroom_hsm_api::attribute::Attributes;
use strongroom_hsm_api::error::ErrorCode;

use crate::objects::index::Index;
use crate::objects::{Object, is_key};
use crate::policies::Policies;
use crate::sealing::{IDENTITY_LENGTH, SealingKey};
use crate::trust_anchors::Anchors;
use crate::users::User;

/// The most objects that last.
pub(crate) const OBJECTS_MAX: usize = 250_000;
/// The most users.
pub(crate) const USERS_MAX: usize = 1024;
/// The names of users have this bit; those of objects are their handles.
const USER: u64 = 1 << 56;
/// The name of the policies.
const POLICIES: u64 = 1 << 57;
/// The name of the name of the token.
const LABEL: u64 = 1 << 59;
/// The name of the trust anchors.
const ANCHORS: u64 = 1 << 58;

/// A record.
#[derive(Clone)]
pub(crate) enum Record {
    Object(Arc<Object>),
    User(Arc<User>),
    Policies(Policies),
    Anchors(Arc<Anchors>),
    /// What the token of an HSM for development is called.
    Label(Arc<str>),
}

impl Record {
    /// Its name in the store.
    pub(crate) fn id(&self) -> u64 {
        match self {
            Self::Object(object) => object.handle,
            Self::User(user) => user_record(user.place),
            Self::Policies(_) => POLICIES,
            Self::Anchors(_) => ANCHORS,
            Self::Label(_) => LABEL,
        }
    }

    /// What is stored of it.
    pub(crate) fn seal(&self, key: &SealingKey, random: &dyn Random) -> Vec<u8> {
        let content = match self {
            Self::Object(object) => object.encode(),
            Self::User(user) => user.encode(),
            Self::Policies(policies) => policies.encode(),
            Self::Anchors(anchors) => anchors.encode(),
            Self::Label(label) => label.as_bytes().to_vec(),
        };
        key.seal(random, &self.id().to_be_bytes(), &content)
    }

    /// The record that was stored as `value` under this name.
    ///
    /// # Errors
    /// [`Unauthentic`] when none was.
    pub(crate) fn open(key: &SealingKey, id: u64, value: &[u8]) -> Result<Self, Unauthentic> {
        let content = key.open(&id.to_be_bytes(), value)?;
        let content = content.expose();
        let record = if id == POLICIES {
            Self::Policies(Policies::decode(content).map_err(|_| Unauthentic)?)
        } else if id == ANCHORS {
            Self::Anchors(Arc::new(Anchors::decode(content).map_err(|_| Unauthentic)?))
        } else if id == LABEL {
            Self::Label(
                std::str::from_utf8(content)
                    .map_err(|_| Unauthentic)?
                    .into(),
            )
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

/// The name of the record of the user in this place.
pub(crate) fn user_record(place: u32) -> u64 {
    USER | u64::from(place)
}

/// What stands for one content of one record: its name, and what its box begins with.
pub(crate) type Identity = [u8; IDENTITY_LENGTH];

/// The identity of a stored value.
pub(crate) fn identity(value: &[u8]) -> Option<Identity> {
    value.first_chunk().copied()
}

/// What all records are together: the sum of a keyed hash of each, in four lanes. Nobody without the key finds others with
/// the same sum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Root([u64; 4]);

impl Root {
    /// With a record of this name and identity.
    pub(crate) fn with(self, key: &HmacSha256, id: u64, identity: &Identity) -> Self {
        self.changed(key, id, identity, u64::wrapping_add)
    }

    /// Without it.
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

    /// Its bytes.
    pub(crate) fn bytes(self) -> [u8; 32] {
        let mut out = [0; 32];
        let (parts, _) = out.as_chunks_mut::<8>();
        for (part, lane) in parts.iter_mut().zip(self.0) {
            *part = lane.to_be_bytes();
        }
        out
    }
}

/// All records.
#[derive(Default)]
pub(crate) struct Records {
    objects: HashMap<u64, Arc<Object>>,
    index: Index,
    users: BTreeMap<u32, Arc<User>>,
    policies: Policies,
    anchors: Arc<Anchors>,
    label: Option<Arc<str>>,
    identities: HashMap<u64, Identity>,
    access_revision: u64,
    /// Has ordinary memory for objects: they may be many, and their key material is sealed.
    heap: Option<&'static Heap>,
}

impl Records {
    /// None yet; objects will lie in the ordinary memory of `heap`.
    pub(crate) fn on(heap: Option<&'static Heap>) -> Self {
        Self {
            heap,
            ..Self::default()
        }
    }

    /// The object of a handle.
    pub(crate) fn object(&self, handle: u64) -> Option<&Arc<Object>> {
        self.objects.get(&handle)
    }

    /// Objects above `after` that match, by handle.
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

    /// How many objects there are.
    pub(crate) fn object_count(&self) -> usize {
        self.objects.len()
    }

    /// How many of them are keys.
    pub(crate) fn key_count(&self) -> usize {
        let objects = self.objects.values();
        objects.filter(|object| is_key(object.class())).count()
    }

    /// Whether this user owns anything.
    pub(crate) fn owns_objects(&self, user: u32) -> bool {
        self.objects.values().any(|object| object.owner == user)
    }

    /// The user of a number.
    pub(crate) fn user(&self, id: u32) -> Option<&Arc<User>> {
        self.users.get(&id)
    }

    /// The user of a name, which there may be once for each role.
    pub(crate) fn user_named(&self, role: Role, name: &str) -> Option<&Arc<User>> {
        self.users
            .values()
            .find(|user| user.role == role && user.name == name)
    }

    /// Whether the cluster is activated: an admin cannot delete itself, so there is one from then on.
    pub(crate) fn has_admin(&self) -> bool {
        self.users.values().any(|user| user.role == Role::Admin)
    }

    /// What is demanded of admins.
    pub(crate) fn policies(&self) -> Policies {
        self.policies
    }

    /// What the token is called, if an application said so.
    pub(crate) fn label(&self) -> Option<&str> {
        self.label.as_deref()
    }

    /// Who may connect.
    pub(crate) fn anchors(&self) -> &Arc<Anchors> {
        &self.anchors
    }

    /// How many admins can approve things.
    pub(crate) fn approvers(&self) -> usize {
        self.approvers_but(0)
    }

    fn approvers_but(&self, except: u32) -> usize {
        let users = self.users.values();
        let admins = users.filter(|user| user.role == Role::Admin && user.id != except);
        admins.filter(|user| user.factor.is_some()).count()
    }

    /// Whether enough admins can approve things without the key or the user that is about to go.
    ///
    /// # Errors
    /// [`ErrorCode::TooFewApprovers`] when not.
    pub(crate) fn check_approvers_without(&self, user: &User) -> Result<(), ErrorCode> {
        let is_approver = user.role == Role::Admin && user.factor.is_some();
        let remaining = self.approvers_but(user.id);
        if is_approver && remaining < self.policies.most_needed().into() {
            return Err(ErrorCode::TooFewApprovers);
        }
        Ok(())
    }

    /// Users by place, from the one after `after`.
    pub(crate) fn users_after(&self, after: u32) -> Vec<&Arc<User>> {
        let users = self.users.values();
        let mut users: Vec<_> = users.filter(|user| user.place > after).collect();
        users.sort_by_key(|user| user.place);
        users
    }

    /// How many users there are.
    pub(crate) fn user_count(&self) -> usize {
        self.users.len()
    }

    /// A number and a place for a new user.
    pub(crate) fn next_user(&self, random: &dyn Random) -> (u32, u32) {
        let draw = || {
            let mut drawn = [0; 4];
            random.fill(&mut drawn);
            u32::from_be_bytes(drawn)
        };
        let mut id = draw();
        while id == 0 || self.users.contains_key(&id) {
            id = draw();
        }
        let last = self.users.values().map(|user| user.place).max();
        (id, last.map_or(1, |last| last.saturating_add(1)))
    }

    /// What stands for the present content of a record.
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
        id & USER != 0 && users.any(|user| user_record(user.place) == id && is_needed(user.id))
    }

    /// Whether a key that is shared with `user` can reach its quorum only with that user.
    pub(crate) fn completes_key_quorum(&self, user: u32) -> bool {
        let mut shared = self.objects.values().filter(|key| key.is_shared_with(user));
        shared.any(|key| {
            let users = 1 + self.existing_sharers(key.sharers()).len();
            let quorums =
                [Service::KeyManagement, Service::KeyUsage].map(|service| key.quorum(service));
            quorums.map(usize::from).contains(&users)
        })
    }

    /// `sharers` without duplicates and deleted users. Deleting a user does not rewrite keys.
    pub(crate) fn existing_sharers(&self, sharers: impl Iterator<Item = u32>) -> Vec<u32> {
        let mut seen = BTreeSet::new();
        sharers
            .filter(|user| self.user(*user).is_some() && seen.insert(*user))
            .collect()
    }

    /// Puts a record in its place.
    pub(crate) fn put(&mut self, record: Record, identity: Identity) {
        let id = record.id();
        self.access_revision += u64::from(self.affects_access(id, Some(&record)));
        self.vacate(id);
        in_ordinary(self.heap, || self.identities.insert(id, identity));
        match record {
            Record::Object(object) => in_ordinary(self.heap, || {
                // Nobody may find what a user keeps in a private data object.
                let kept = match object.has_open_secret() {
                    true => object,
                    false => Arc::new(Object::clone(&object)),
                };
                self.index.insert(&kept);
                self.objects.insert(id, kept);
            }),
            Record::User(user) => {
                self.users.insert(user.id, user);
            }
            Record::Policies(policies) => self.policies = policies,
            Record::Anchors(anchors) => self.anchors = anchors,
            Record::Label(label) => self.label = Some(label),
        }
    }

    /// Ends a record.
    pub(crate) fn remove(&mut self, id: u64) {
        self.access_revision += u64::from(self.affects_access(id, None));
        self.vacate(id);
    }

    fn vacate(&mut self, id: u64) {
        self.identities.remove(&id);
        if let Some(object) = self.objects.remove(&id) {
            self.index.remove(&object);
        }
        if id == POLICIES {
            self.policies = Policies::default();
        }
        if id == ANCHORS {
            self.anchors = Arc::default();
        }
        if id & USER != 0 {
            self.users.retain(|_, user| user_record(user.place) != id);
        }
    }

    /// Whether there is none.
    pub(crate) fn is_empty(&self) -> bool {
        self.identities.is_empty()
    }

    /// The root of all records.
    pub(crate) fn root(&self, key: &HmacSha256) -> Root {
        self.identities
            .iter()
            .fold(Root::default(), |root, (id, identity)| {
                root.with(key, *id, identity)
            })
    }
}

/// Does `work`, whose allocations are no secrets.
fn in_ordinary<T>(heap: Option<&'static Heap>, work: impl FnOnce() -> T) -> T {
    match heap {
        Some(heap) => heap.in_ordinary(work),
        None => work(),
    }
}

#[cfg(test)]
mod tests;
