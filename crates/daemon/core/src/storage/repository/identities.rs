//! Stores users, groups, roles and managed policies, and caches them with their compiled policies.
//! The index of unique ids is updated in the same commit.

use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::counts::Change;
use super::policy_uses::AwsPolicyUses;
use super::{Changes, Invalidation, Listed, Repository, cached};
use crate::failure::{Cause, Failure, Unreadable};
use crate::metrics::{CacheName, Metrics};
use crate::storage::cache::Cache;
use crate::storage::entities::{Group, Guardrail, ManagedPolicy, Role, User};
use crate::storage::records::{
    AccessKeyRecord, AccountRecord, Entity, EntityKind, EntityReference, GroupRecord,
    InstanceProfileRecord, ManagedPolicyRecord, Record, RoleRecord, SessionRecord, Stored,
    Strictness, UserRecord, text,
};

/// The size of each of the caches for users, roles and managed policies.
const CACHED_ENTITIES_MIB: usize = 32;
/// The size of each of the other caches.
const CACHED_OTHERS_MIB: usize = 8;
/// The maximum number of attempts to look up an entity by unique id while it is being renamed.
const RENAMES_MAX: usize = 4;
/// The purpose label that the encryption of session tokens is bound to.
const SESSION_PURPOSE: &[u8] = b"session token";

/// The account and name of an entity. Its kind follows from the table in which it is looked up.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub struct EntityName {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The name in lower case: names are unique without regard to case.
    #[n(1)]
    name: String,
}

impl EntityName {
    /// Creates the name of an entity in `account`. The case of `name` is ignored.
    pub fn new(account: AccountId, name: &str) -> Self {
        let name = name.to_ascii_lowercase();
        Self { account, name }
    }

    /// The name in lower case.
    pub fn as_str(&self) -> &str {
        &self.name
    }

    fn in_table(&self, table: Table) -> Name {
        let account = self.account.as_str().as_bytes();
        Name::new(table, &[account, self.name.as_bytes()])
    }
}

impl Entity {
    /// Returns the account and name of the entity.
    pub fn name(&self) -> EntityName {
        EntityName::new(self.account, &self.name)
    }
}

/// The caches of entities.
pub(super) struct Entities {
    users: Cache<EntityName, User>,
    groups: Cache<EntityName, Group>,
    roles: Cache<EntityName, Role>,
    policies: Cache<EntityName, ManagedPolicy>,
    ids: Cache<String, EntityReference>,
    guardrails: Cache<AccountId, Guardrail>,
    strictness: Cache<AccountId, Strictness>,
    pub(super) policy_uses: Cache<AccountId, AwsPolicyUses>,
}

impl Entities {
    pub(super) fn new(metrics: &Arc<Metrics>) -> Self {
        Self {
            users: Cache::new(CacheName::Users, CACHED_ENTITIES_MIB, metrics),
            groups: Cache::new(CacheName::Groups, CACHED_OTHERS_MIB, metrics),
            roles: Cache::new(CacheName::Roles, CACHED_ENTITIES_MIB, metrics),
            policies: Cache::new(CacheName::ManagedPolicies, CACHED_ENTITIES_MIB, metrics),
            ids: Cache::new(CacheName::EntityIds, CACHED_OTHERS_MIB, metrics),
            guardrails: Cache::new(CacheName::Guardrails, CACHED_OTHERS_MIB, metrics),
            strictness: Cache::new(CacheName::Strictness, CACHED_OTHERS_MIB, metrics),
            policy_uses: Cache::new(CacheName::PolicyUses, CACHED_OTHERS_MIB, metrics),
        }
    }

    pub(super) fn clear(&self) {
        let Self {
            users,
            groups,
            roles,
            policies,
            ids,
            guardrails,
            strictness,
            policy_uses,
        } = self;
        users.clear();
        groups.clear();
        roles.clear();
        policies.clear();
        ids.clear();
        guardrails.clear();
        strictness.clear();
        policy_uses.clear();
    }

    pub(super) fn forget(&self, touched: &InvalidatedEntity) {
        if let InvalidatedEntity::Entity(
            EntityKind::User | EntityKind::Group | EntityKind::Role,
            name,
        ) = touched
        {
            self.policy_uses.invalidate(&name.account);
        }
        match touched {
            InvalidatedEntity::Entity(EntityKind::User, name) => self.users.invalidate(name),
            InvalidatedEntity::Entity(EntityKind::Group, name) => self.groups.invalidate(name),
            InvalidatedEntity::Entity(EntityKind::Role, name) => self.roles.invalidate(name),
            InvalidatedEntity::Entity(EntityKind::ManagedPolicy, name) => {
                self.policies.invalidate(name)
            }
            // Instance profiles are read only by calls that manage them, so they are not cached.
            InvalidatedEntity::Entity(EntityKind::InstanceProfile, _) => {}
            InvalidatedEntity::Id(id) => self.ids.invalidate(id),
            InvalidatedEntity::Account(id) => {
                self.guardrails.invalidate(id);
                self.strictness.invalidate(id);
            }
        }
    }
}

/// A cached identity record that a commit replaces.
#[derive(Encode, Decode)]
pub(super) enum InvalidatedEntity {
    #[n(0)]
    Entity(#[n(0)] EntityKind, #[n(1)] EntityName),
    #[n(1)]
    Id(#[n(0)] String),
    #[n(2)]
    Account(#[cbor(n(0), with = "text")] AccountId),
}

/// A record that contains an [`Entity`].
pub trait EntityRecord: Record {
    /// The kind of entity, which selects its table.
    const KIND: EntityKind;

    /// Returns its name, path and unique id.
    fn entity(&self) -> &Entity;
}

macro_rules! entity_records {
    ($($record:ident $kind:ident),* $(,)?) => {$(
        impl EntityRecord for $record {
            const KIND: EntityKind = EntityKind::$kind;

            fn entity(&self) -> &Entity {
                &self.entity
            }
        }
    )*};
}

entity_records!(
    UserRecord User,
    GroupRecord Group,
    RoleRecord Role,
    ManagedPolicyRecord ManagedPolicy,
    InstanceProfileRecord InstanceProfile,
);

/// Returns the table for entities of this kind.
pub(super) fn table(kind: EntityKind) -> Table {
    match kind {
        EntityKind::User => Table::Users,
        EntityKind::Group => Table::Groups,
        EntityKind::Role => Table::Roles,
        EntityKind::ManagedPolicy => Table::ManagedPolicies,
        EntityKind::InstanceProfile => Table::InstanceProfiles,
    }
}

impl Repository {
    /// Returns the user, if it exists.
    pub fn user(&self, name: &EntityName) -> Result<Option<Arc<User>>, Failure> {
        cached(&self.entities.users, name, || self.load(name, User::load))
    }

    /// Returns the group, if it exists.
    pub fn group(&self, name: &EntityName) -> Result<Option<Arc<Group>>, Failure> {
        cached(&self.entities.groups, name, || self.load(name, Group::load))
    }

    /// Returns the role, if it exists.
    pub fn role(&self, name: &EntityName) -> Result<Option<Arc<Role>>, Failure> {
        cached(&self.entities.roles, name, || self.load(name, Role::load))
    }

    /// Returns the customer managed policy, if it exists.
    pub fn managed_policy(&self, name: &EntityName) -> Result<Option<Arc<ManagedPolicy>>, Failure> {
        cached(&self.entities.policies, name, || {
            self.load(name, ManagedPolicy::load)
        })
    }

    /// Returns the instance profile, if it exists.
    pub fn instance_profile(
        &self,
        name: &EntityName,
    ) -> Result<Option<Stored<InstanceProfileRecord>>, Failure> {
        self.read(&name.in_table(Table::InstanceProfiles))
    }

    /// Returns a reference to the entity with this unique id, if there is one.
    pub(crate) fn entity_with_id(&self, id: &str) -> Result<Option<Arc<EntityReference>>, Failure> {
        cached(&self.entities.ids, id, || {
            let found = self.read::<EntityReference>(&id_store_name(id))?;
            Ok(found.map(|stored| stored.record))
        })
    }

    /// Returns the account of the entity with this unique id, if there is one.
    pub fn account_of_entity(&self, id: &str) -> Result<Option<AccountId>, Failure> {
        Ok(self.entity_with_id(id)?.map(|found| found.account))
    }

    /// Returns the user with this unique id, if it exists.
    pub fn user_with_id(&self, id: &str) -> Result<Option<Arc<User>>, Failure> {
        self.with_id(id, EntityKind::User, |name| {
            let user = self.user(name)?;
            Ok(user.filter(|user| user.record.entity.id == id))
        })
    }

    /// Returns the group with this unique id, if it exists.
    pub fn group_with_id(&self, id: &str) -> Result<Option<Arc<Group>>, Failure> {
        self.with_id(id, EntityKind::Group, |name| {
            let group = self.group(name)?;
            Ok(group.filter(|group| group.record.entity.id == id))
        })
    }

    /// Returns the role with this unique id, if it exists.
    pub fn role_with_id(&self, id: &str) -> Result<Option<Arc<Role>>, Failure> {
        self.with_id(id, EntityKind::Role, |name| {
            let role = self.role(name)?;
            Ok(role.filter(|role| role.record.entity.id == id))
        })
    }

    /// Resolves a unique id to a name, and calls `find` with it. Retries if the entity is renamed
    /// between the two look-ups.
    fn with_id<T>(
        &self,
        id: &str,
        kind: EntityKind,
        find: impl Fn(&EntityName) -> Result<Option<Arc<T>>, Failure>,
    ) -> Result<Option<Arc<T>>, Failure> {
        for _ in 0..RENAMES_MAX {
            let Some(name) = self.name_with_id(id, kind)? else {
                return Ok(None);
            };
            let found = find(&name)?;
            if found.is_some() || self.name_with_id(id, kind)?.as_ref() == Some(&name) {
                return Ok(found);
            }
        }
        Ok(None)
    }

    fn name_with_id(&self, id: &str, kind: EntityKind) -> Result<Option<EntityName>, Failure> {
        let reference = self.entity_with_id(id)?;
        let reference = reference.filter(|reference| reference.kind == kind);
        Ok(reference.map(|found| EntityName::new(found.account, &found.name)))
    }

    /// Returns the guardrail of an account.
    pub(crate) fn guardrail(&self, account: &AccountId) -> Result<Arc<Guardrail>, Failure> {
        let found = cached(&self.entities.guardrails, account, || {
            let record = self.account(account)?;
            let document = record.and_then(|stored| stored.record.guardrail);
            Guardrail::load(document.as_deref()).map(Some)
        })?;
        // The look-up always yields an entry, even if the account has no guardrail.
        found.ok_or_else(|| Cause::Invariant("the cache of guardrails has no entry").into())
    }

    /// Returns whether the record of an account asks for strict audit logging.
    pub fn strictness(&self, account: &AccountId) -> Result<Strictness, Failure> {
        let found = cached(&self.entities.strictness, account, || {
            let record = self.account(account)?;
            let strict = record.and_then(|stored| stored.record.strict_audit);
            Ok(Some(match strict {
                Some(true) => Strictness::Strict,
                Some(false) | None => Strictness::Usual,
            }))
        })?;
        // The look-up always yields an entry.
        Ok(found.map_or(Strictness::Strict, |found| *found))
    }

    /// Reads how often the root credentials of an account have been reset, bypassing the caches.
    pub fn root_resets(&self, account: &AccountId) -> Result<Option<u32>, Failure> {
        let stored = self.account(account)?;
        Ok(stored.and_then(|stored| stored.record.root_resets))
    }

    /// Reads an access key, bypassing the cache.
    pub fn access_key_record(&self, id: &str) -> Result<Option<Stored<AccessKeyRecord>>, Failure> {
        self.read(&super::access_key_store_name(id))
    }

    /// Lists the entities of one kind in an account, in arbitrary order.
    pub fn list_entities<R: EntityRecord>(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<R>, Failure> {
        self.list(table(R::KIND), &[account.as_str().as_bytes()], after, limit)
    }

    /// Returns a page of the entities of one kind in all accounts.
    pub fn list_all_entities<R: EntityRecord>(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<R>, Failure> {
        self.list(table(R::KIND), &[], after, limit)
    }

    /// Returns the position of an entity in its account's list of that kind.
    pub fn place_of_entity<R: EntityRecord>(&self, record: &R) -> Result<Cursor, Failure> {
        self.place_of_name(R::KIND, &record.entity().name())
    }

    /// Returns the position of a name in its account's list of one kind, whether or not the entity
    /// exists.
    pub fn place_of_name(&self, kind: EntityKind, name: &EntityName) -> Result<Cursor, Failure> {
        let key = self.store.store_key(&name.in_table(table(kind)))?;
        Ok(Cursor::from_bytes(&key))
    }

    /// Whether `cursor` belongs to the list of an account's records of one kind.
    pub fn is_cursor_of_entities(
        &self,
        kind: EntityKind,
        account: &AccountId,
        cursor: &Cursor,
    ) -> bool {
        self.is_cursor_under(table(kind), &[account.as_str().as_bytes()], cursor)
    }

    /// Encrypts a session into a token that only this store can decrypt.
    pub fn seal_session(&self, session: &SessionRecord) -> Vec<u8> {
        self.store.seal_value(SESSION_PURPOSE, &session.to_bytes())
    }

    /// Decrypts a session token, or returns `None` if it is not a valid one.
    pub fn open_session(&self, token: &[u8]) -> Option<SessionRecord> {
        let bytes = self.store.open_value(SESSION_PURPOSE, token)?;
        SessionRecord::from_bytes(&bytes).ok()
    }

    fn load<R: EntityRecord, T>(
        &self,
        name: &EntityName,
        load: impl FnOnce(Stored<R>) -> Result<T, Failure>,
    ) -> Result<Option<T>, Failure> {
        let found = self.read::<R>(&name.in_table(table(R::KIND)))?;
        found.map(load).transpose()
    }
}

impl Changes {
    /// Adds an entity and its unique id.
    pub fn create_entity<R: EntityRecord>(self, record: &R) -> Self {
        self.put_entity(Expect::Absent, record)
            .put_reference(Expect::Absent, R::KIND, record.entity())
            .recounting(record, Change::Created)
    }

    /// Replaces the record of an entity, which must have the same name and be at `version`.
    pub fn replace_entity<R: EntityRecord>(self, version: u64, record: &R) -> Self {
        self.put_entity(Expect::At(version), record)
    }

    /// Writes an entity's record under its new name, in place of `old`.
    pub fn rename_entity<R: EntityRecord>(
        self,
        old: &Stored<R>,
        reference_version: u64,
        record: &R,
    ) -> Self {
        let old_name = old.record.entity().name();
        let changes = self
            .delete(old_name.in_table(table(R::KIND)), old.version)
            .touching(Invalidation::Entity(InvalidatedEntity::Entity(
                R::KIND,
                old_name,
            )));
        let expect = Expect::At(reference_version);
        changes
            .put_entity(Expect::Absent, record)
            .put_reference(expect, R::KIND, record.entity())
    }

    /// Removes an entity and its unique id.
    pub fn delete_entity<R: EntityRecord>(
        self,
        record: &R,
        version: u64,
        reference_version: u64,
    ) -> Self {
        let (name, id) = (record.entity().name(), record.entity().id.clone());
        self.delete(name.in_table(table(R::KIND)), version)
            .touching(Invalidation::Entity(InvalidatedEntity::Entity(
                R::KIND,
                name,
            )))
            .delete(id_store_name(&id), reference_version)
            .touching(Invalidation::Entity(InvalidatedEntity::Id(id)))
            .recounting(record, Change::Deleted)
    }

    /// Writes an account's record.
    pub fn put_account(self, expect: Expect, account: &AccountRecord) -> Self {
        self.put(super::account_store_name(&account.id), expect, account)
            .touching(Invalidation::Entity(InvalidatedEntity::Account(account.id)))
    }

    /// Returns the entities of one kind that these changes write. They are not committed yet, so
    /// their `version` is 0.
    pub(crate) fn written_entities<R: EntityRecord>(&self) -> Result<Vec<Stored<R>>, Unreadable> {
        let written = self.transaction.written(table(R::KIND));
        written
            .map(|bytes| R::from_bytes(bytes).map(|record| Stored { version: 0, record }))
            .collect()
    }

    fn recounting<R: EntityRecord>(mut self, record: &R, change: Change) -> Self {
        let counted = (record.entity().account, table(R::KIND));
        self.recounted.push((counted, change));
        self
    }

    fn put_entity<R: EntityRecord>(self, expect: Expect, record: &R) -> Self {
        let name = record.entity().name();
        self.put(name.in_table(table(R::KIND)), expect, record)
            .touching(Invalidation::Entity(InvalidatedEntity::Entity(
                R::KIND,
                name,
            )))
    }

    fn put_reference(self, expect: Expect, kind: EntityKind, entity: &Entity) -> Self {
        let reference = EntityReference {
            account: entity.account,
            kind,
            name: entity.name().name,
        };
        self.put(id_store_name(&entity.id), expect, &reference)
            .touching(Invalidation::Entity(InvalidatedEntity::Id(
                entity.id.clone(),
            )))
    }
}

fn id_store_name(id: &str) -> Name {
    Name::new(Table::Entities, &[id.as_bytes()])
}

impl Repository {
    /// Returns the name and version of a row that exists exactly as long as the access key or role
    /// `id` exists. A commit can rely on that row to make sure that the credential has not been
    /// deleted.
    pub(crate) fn credential_row(&self, id: &str) -> Result<Option<(Name, u64)>, Failure> {
        for name in [super::access_key_store_name(id), id_store_name(id)] {
            if let Expect::At(version) = self.store.expect_current(&name)? {
                return Ok(Some((name, version)));
            }
        }
        Ok(None)
    }

    /// Returns the version of a unique id's index entry, which a rename or deletion must expect.
    pub fn reference_version(&self, id: &str) -> Result<u64, Failure> {
        let found = self.read::<EntityReference>(&id_store_name(id))?;
        let found = found.ok_or(Cause::Inconsistent("an entity's ID is not in the index"))?;
        Ok(found.version)
    }
}
