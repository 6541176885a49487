//! An index of whom each role of an account trusts, so that few decisions find who can assume it.

use std::collections::HashMap;
use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_core::failure::Failure;
use strongroom_core::harm::reach::Account;
use strongroom_core::storage::records::RoleRecord;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::repository::{EntityName, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_policy::{Grammar, Policy, Principal};
use strongroom_store::Cursor;

/// The principals in the trust policy of a role, whatever their statement says.
pub(super) struct Trust {
    pub(super) role: EntityName,
    /// Unique IDs of users and roles, and of sessions as `ID:NAME`.
    ids: Vec<String>,
    has_account: bool,
    has_anyone: bool,
}

#[derive(Default)]
struct Trusts(HashMap<EntityName, Arc<Trust>>);

/// Returns the trust of every role of `account`.
pub(super) async fn all(account: Account<'_>) -> Result<Vec<Arc<Trust>>, Failure> {
    let written = account.uncommitted.iter().flat_map(|all| &all.roles);
    let mut all = Vec::from_iter(written.map(|role| Arc::new(Trust::of(&role.record))));
    let replaced = Vec::from_iter(all.iter().map(|trust| trust.role.clone()));
    let view = account.records.view::<Trusts>(&account.id).await?;
    let stored = view.0.values().filter(|one| !replaced.contains(&one.role));
    all.extend(stored.cloned());
    Ok(all)
}

impl Trust {
    fn of(record: &RoleRecord) -> Self {
        let policy = Policy::parse_stored(&record.trust, Grammar::Trust);
        let mut trust = Self {
            role: record.entity.name(),
            ids: Vec::new(),
            has_account: false,
            // The search then reads the role, and reports the damage.
            has_anyone: policy.is_err(),
        };
        for principal in policy.iter().flat_map(Policy::principals) {
            match principal {
                Principal::Anyone => trust.has_anyone = true,
                Principal::UniqueId(id) => trust.ids.push(id.clone()),
                other => trust.has_account |= other.is_account(&record.entity.account),
            }
        }
        trust
    }

    /// Returns false only if the user or role `id` cannot assume the role. `is_delegate` says
    /// whether its own policies could allow that.
    pub(super) fn may_admit(&self, id: &str, is_delegate: bool) -> bool {
        self.has_anyone
            || self.has_account && is_delegate
            || self.ids.iter().any(|named| named.starts_with(id))
    }

    /// Returns the sessions of the role `id` that it names.
    pub(super) fn sessions(&self, id: &str) -> impl Iterator<Item = &str> {
        let named = self.ids.iter().map(String::as_str);
        named.filter(move |named| named.split_once(':').is_some_and(|(role, _)| role == id))
    }
}

impl View for Trusts {
    type Scope = AccountId;
    type Id = EntityName;
    type Record = Trust;

    fn locate(changed: Changed<'_>) -> Option<(AccountId, EntityName)> {
        match changed {
            Changed::Role(name) => Some((name.account, name.clone())),
            _ => None,
        }
    }

    fn list(
        records: &Repository,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Trust>, Failure> {
        let page = records.list_entities::<RoleRecord>(account, after, limit)?;
        Ok(Listed {
            records: page.records.iter().map(Trust::of).collect(),
            next: page.next,
        })
    }

    fn read(
        records: &Repository,
        _: &AccountId,
        name: &EntityName,
    ) -> Result<Option<Trust>, Failure> {
        Ok(records.role(name)?.map(|role| Trust::of(&role.record)))
    }

    fn insert(&mut self, trust: Trust) {
        self.0.insert(trust.role.clone(), Arc::new(trust));
    }

    fn remove(&mut self, name: &EntityName) {
        self.0.remove(name);
    }
}
