//! The identities that a commit is about to write, so that its outcome can be judged beforehand.

use std::sync::Arc;

use super::{Group, ManagedPolicy, Role, User};
use crate::failure::Failure;
use crate::storage::records::{GroupRecord, PoliciesRecord, PolicyReference, Stored};
use crate::storage::repository::{Changes, EntityRecord};

/// Entities of one account that stand in for the stored ones. The default replaces none.
#[derive(Default)]
pub struct Uncommitted {
    pub users: Vec<Arc<User>>,
    pub groups: Vec<Arc<Group>>,
    pub roles: Vec<Arc<Role>>,
    pub policies: Vec<Arc<ManagedPolicy>>,
}

impl Uncommitted {
    /// Returns the entities that `changes` create or replace.
    pub fn of(changes: &Changes) -> Result<Self, Failure> {
        Ok(Self {
            users: load_all(changes, User::load)?,
            groups: load_all(changes, Group::load)?,
            roles: load_all(changes, Role::load)?,
            policies: load_all(changes, ManagedPolicy::load)?,
        })
    }

    /// Returns `group` without its policies, which is the effect of its deletion on its members.
    pub fn emptying(group: &GroupRecord) -> Self {
        let emptied = Group {
            version: 0,
            record: GroupRecord {
                policies: PoliciesRecord::default(),
                ..group.clone()
            },
            inline: Vec::new(),
        };
        Self {
            groups: vec![Arc::new(emptied)],
            ..Self::default()
        }
    }

    /// Returns the user that replaces `stored`, or else `stored` itself.
    pub fn user_after<'u>(&'u self, stored: &'u Arc<User>) -> &'u Arc<User> {
        let (id, mut users) = (&stored.record.entity.id, self.users.iter());
        let written = users.find(|user| user.record.entity.id == *id);
        written.unwrap_or(stored)
    }

    /// Returns the role that replaces `stored`, or else `stored` itself.
    pub fn role_after<'r>(&'r self, stored: &'r Arc<Role>) -> &'r Arc<Role> {
        let (id, mut roles) = (&stored.record.entity.id, self.roles.iter());
        let written = roles.find(|role| role.record.entity.id == *id);
        written.unwrap_or(stored)
    }

    pub(super) fn group(&self, id: &str) -> Option<Arc<Group>> {
        let mut groups = self.groups.iter();
        groups.find(|group| group.record.entity.id == id).cloned()
    }

    pub(super) fn policy(&self, reference: &PolicyReference) -> Option<Arc<ManagedPolicy>> {
        let PolicyReference::Customer(name) = reference else {
            return None;
        };
        let mut policies = self.policies.iter();
        policies
            .find(|policy| policy.record.entity.name.eq_ignore_ascii_case(name))
            .cloned()
    }
}

fn load_all<R: EntityRecord, T>(
    changes: &Changes,
    load: fn(Stored<R>) -> Result<T, Failure>,
) -> Result<Vec<Arc<T>>, Failure> {
    let written = changes.written_entities()?.into_iter();
    written.map(|stored| load(stored).map(Arc::new)).collect()
}
