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
use strongroom_policy::{Grammar, Policy, Principal, public_trust};
use strongroom_store::Cursor;

/// The principals in the trust policy of a role, whatever their statement says.
pub struct Trust {
    /// The role.
    pub role: EntityName,
    /// Unique IDs of users and roles, and of sessions as `ID:NAME`.
    ids: Vec<String>,
    has_account: bool,
    has_anyone: bool,
    has_strangers: bool,
}

/// The index of one account.
#[derive(Clone, Default)]
pub struct Trusts(HashMap<EntityName, Arc<Trust>>);

/// Returns the trust of every role of `account`.
pub async fn all(account: Account<'_>) -> Result<Vec<Arc<Trust>>, Failure> {
    let written = account.uncommitted.iter().flat_map(|all| &all.roles);
    let mut all =
        Vec::from_iter(written.map(|role| Arc::new(Trust::of(account.records, &role.record))));
    let replaced = Vec::from_iter(all.iter().map(|trust| trust.role.clone()));
    let view = account.records.view::<Trusts>(&account.id).await?;
    let stored = view.0.values().filter(|one| !replaced.contains(&one.role));
    all.extend(stored.cloned());
    Ok(all)
}

impl Trust {
    fn of(records: &Repository, record: &RoleRecord) -> Self {
        let policy = Policy::parse_stored(&record.trust, Grammar::Trust);
        let mut trust = Self {
            role: record.entity.name(),
            ids: Vec::new(),
            has_account: false,
            // The search then reads the role, and reports the damage.
            has_anyone: policy.is_err(),
            has_strangers: policy.iter().any(|policy| public_trust(policy).is_some()),
        };
        let own = record.entity.account;
        for principal in policy.iter().flat_map(Policy::principals) {
            trust.has_strangers |= is_foreign(records, own, principal);
            match principal {
                Principal::Anyone => trust.has_anyone = true,
                Principal::UniqueId(id) => trust.ids.push(id.clone()),
                other => trust.has_account |= other.is_account(&own),
            }
        }
        trust
    }

    /// Returns false only if the user or role `id` cannot assume the role. `is_delegate` says
    /// whether its own policies could allow that.
    pub fn may_admit(&self, id: &str, is_delegate: bool) -> bool {
        self.has_anyone
            || self.has_account && is_delegate
            || self.ids.iter().any(|named| named.starts_with(id))
    }

    /// Returns false only if it admits neither another account, nor everybody, nor every user of a
    /// shared identity provider.
    pub fn may_admit_strangers(&self) -> bool {
        self.has_anyone || self.has_strangers
    }

    /// Returns the sessions of the role `id` that it names.
    pub(super) fn sessions(&self, id: &str) -> impl Iterator<Item = &str> {
        let named = self.ids.iter().map(String::as_str);
        named.filter(move |named| named.split_once(':').is_some_and(|(role, _)| role == id))
    }
}

/// Returns false only if `principal` belongs to no other account than `own`.
fn is_foreign(records: &Repository, own: AccountId, principal: &Principal) -> bool {
    match principal {
        Principal::Account { account, .. } | Principal::Identity { account, .. } => *account != own,
        Principal::UniqueId(id) => {
            let found = records.account_of_entity(id.split(':').next().unwrap_or_default());
            found.map_or(true, |found| found.is_some_and(|account| account != own))
        }
        _ => false,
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
            records: page
                .records
                .iter()
                .map(|role| Trust::of(records, role))
                .collect(),
            next: page.next,
        })
    }

    fn read(
        records: &Repository,
        _: &AccountId,
        name: &EntityName,
    ) -> Result<Option<Trust>, Failure> {
        Ok(records
            .role(name)?
            .map(|role| Trust::of(records, &role.record)))
    }

    fn insert(&mut self, trust: Trust) {
        self.0.insert(trust.role.clone(), Arc::new(trust));
    }

    fn remove(&mut self, name: &EntityName) {
        self.0.remove(name);
    }
}
