//! Judges a change of identities by its outcome: who can administer the account before and after the
//! commit. It reads the records that the commit writes, and never asks which operation wrote them.

use std::sync::Arc;

use strongroom_core::catalog::Task;
use strongroom_core::harm::reach::{Account, Principal, Unchecked};
use strongroom_core::harm::{Description, NAMES_SHOWN_MAX, Subject, enumerate, exposure};
use strongroom_core::identity::{Named, PolicyName, Role, Uncommitted};
use strongroom_core::storage::entities::ManagedPolicy;

use super::administrators::{ACTIONS, Change, READ_COST, Search, relevant};
use super::undo;

/// The comparison of an account before and after one commit.
struct Comparison<'c> {
    before: Account<'c>,
    after: Account<'c>,
    search: Search<'c>,
    /// The labels of those who have a new way to administer.
    promoted: Vec<String>,
    /// Describes a policy that newly administers, whether or not its holders can use it.
    holding: Option<String>,
    /// An administering role whose trust policy is wider.
    trusting: Option<String>,
    /// Whether users and roles that the commit does not write can have gained anything.
    affects_others: bool,
}

/// Describes a commit after which somebody has a new way to administer the account.
pub(super) fn promotion<'s>(subject: &'s Subject<'s>) -> Task<'s, Option<Description>> {
    Box::pin(async move {
        let (before, changes) = (Account::of(subject)?, subject.changes?);
        let compared = match Uncommitted::of(changes) {
            Ok(written) => compare(subject, before, &written).await,
            Err(failure) => Err(failure.into()),
        };
        let sentence = compared.unwrap_or_else(|unchecked| {
            Some(format!(
                "Whether a change makes an administrator {}.",
                unchecked.report()
            ))
        })?;
        Some(Description::new(sentence, undo::of_change(subject)))
    })
}

async fn compare(
    subject: &Subject<'_>,
    before: Account<'_>,
    written: &Uncommitted,
) -> Result<Option<String>, Unchecked> {
    let (records, after) = (
        before.records,
        Account {
            uncommitted: Some(written),
            ..before
        },
    );
    let mut comparison = Comparison {
        before,
        after,
        search: Search::new(after),
        promoted: Vec::new(),
        holding: None,
        trusting: None,
        affects_others: false,
    };
    for user in &written.users {
        let former = records.user_with_id(&user.record.entity.id)?;
        let former = former.map(|former| before.user(&former)).transpose()?;
        let new = after.user(user)?;
        comparison.add(new.label(), former.as_ref(), &new).await?;
    }
    for role in &written.roles {
        comparison.add_role(subject, role).await?;
    }
    for group in &written.groups {
        let Some(former) = records.group_with_id(&group.record.entity.id)? else {
            continue;
        };
        let (former, new) = (before.group(&former)?, after.group(group)?);
        let label = format!("group {}", group.record.entity.name);
        let matters = comparison.add(label, Some(&former), &new).await?;
        comparison.affects_others |= matters && group.record.users > 0;
    }
    for policy in &written.policies {
        comparison.add_policy(policy).await?;
    }
    if comparison.affects_others {
        comparison.add_others().await?;
    }
    Ok(comparison.sentence())
}

impl Comparison<'_> {
    /// Returns whether the change matters to the search.
    async fn add(
        &mut self,
        label: String,
        before: Option<&Principal>,
        after: &Principal,
    ) -> Result<bool, Unchecked> {
        let change = Change { before, after };
        let matters = change.matters();
        if matters && self.search.promotes(change).await? {
            self.promoted.push(label);
        } else if matters && self.gives_policy(change).await? {
            self.holding = Some(format!(
                "The {label} now has a policy that administers the account."
            ));
        }
        Ok(matters)
    }

    /// A policy that administers counts even behind a boundary or a Deny, and for an administrator:
    /// it outlasts whatever else they have.
    async fn gives_policy(
        &mut self,
        Change { before, after }: Change<'_>,
    ) -> Result<bool, Unchecked> {
        let (mut old, mut given) = (before.map(relevant).unwrap_or_default(), Vec::new());
        for new in relevant(after) {
            let is_kept = |old: &&Named| {
                old.name == new.name && old.policy.is_same_for(&new.policy, &ACTIONS)
            };
            match old.iter().position(is_kept) {
                Some(index) => drop(old.swap_remove(index)),
                None => given.push(new),
            }
        }
        for new in given {
            let replaced = old.iter().find(|old| old.name == new.name);
            let before = replaced.map(|old| after.holding(vec![Named::clone(old)]));
            let after = after.holding(vec![new.clone()]);
            let change = Change {
                before: before.as_ref(),
                after: &after,
            };
            if self.search.promotes_directly(change).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn add_role(&mut self, subject: &Subject<'_>, role: &Role) -> Result<(), Unchecked> {
        let (record, new) = (&role.record, self.after.role(role)?);
        let former = self.before.records.role_with_id(&record.entity.id)?;
        let old = former
            .as_ref()
            .map(|former| self.before.role(former))
            .transpose()?;
        self.add(new.label(), old.as_ref(), &new).await?;
        let Some(former) = former else {
            return Ok(());
        };
        // Not all who could assume it are known, so its trust policy is compared by statements.
        let is_retagged = former.record.tags != record.tags;
        let is_wider = match former.record.trust == record.trust {
            true => is_retagged && record.trust.to_ascii_lowercase().contains(":resourcetag/"),
            false => exposure::is_wider(subject, &former.record.trust),
        };
        if !is_wider && !is_retagged {
            return Ok(());
        }
        if self.search.is_administrator(&new).await?
            || self.gives_policy(Change::creating(&new)).await?
        {
            self.trusting = is_wider.then(|| record.entity.name.clone());
            self.affects_others |= is_retagged;
        }
        Ok(())
    }

    async fn add_policy(&mut self, policy: &ManagedPolicy) -> Result<(), Unchecked> {
        let record = &policy.record;
        let Some(former) = self.before.records.managed_policy(&record.entity.name())? else {
            return Ok(());
        };
        let [before, after] = [&former.policy, &policy.policy].map(|compiled| {
            self.after.any_user().holding(vec![Named {
                policy: Arc::clone(compiled),
                name: PolicyName::Session,
            }])
        });
        let change = Change {
            before: Some(&before),
            after: &after,
        };
        self.affects_others |=
            change.matters() && (record.attachments > 0 || record.boundaries > 0);
        if change.matters() && record.attachments > 0 && self.gives_policy(change).await? {
            self.holding = Some(format!(
                "The policy {} now administers the account.",
                record.entity.name
            ));
        }
        Ok(())
    }

    /// Compares every user and role that the commit does not write.
    async fn add_others(&mut self) -> Result<(), Unchecked> {
        let has_role = self
            .after
            .uncommitted
            .is_some_and(|all| !all.roles.is_empty());
        for (kind, name) in self.before.members().await? {
            self.search.budget.spend(2 * READ_COST).await?;
            let (before, after) = (
                self.before.member(kind, &name)?,
                self.after.member(kind, &name)?,
            );
            let Some(after) = after.filter(|after| !self.promoted.contains(&after.label())) else {
                continue;
            };
            let change = Change {
                before: before.as_ref(),
                after: &after,
            };
            if (has_role || change.matters()) && self.search.promotes(change).await? {
                self.promoted.push(after.label());
            }
            if self.promoted.len() > NAMES_SHOWN_MAX {
                break;
            }
        }
        Ok(())
    }

    fn sentence(&self) -> Option<String> {
        let trust = self.trusting.iter().map(|name| {
            format!("The role {name}, which administers the account, may now trust more callers.")
        });
        let promotion = self.promoted.first().map(|_| {
            format!(
                "The {} can now administer the account.",
                enumerate(&self.promoted)
            )
        });
        let sentences = Vec::from_iter(trust.chain(self.holding.clone()).chain(promotion));
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }
}
