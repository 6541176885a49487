//! Finds the principals whose own permissions may have shrunk by a change that does not name them.

use std::collections::BTreeSet;

use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::harm::reach::Unchecked;
use strongroom_core::harm::statements::may_allow_less;
use strongroom_core::identity::documents_of_group;
use strongroom_core::storage::records::{GroupRecord, RoleRecord, UserRecord};
use strongroom_core::storage::repository::EntityName;
use strongroom_policy::{Grammar, Policy};
use strongroom_store::Table;

use super::comparison::Comparison;
use super::touched::holds_any;

/// Stands for the guardrail of an account that has none.
const NO_GUARDRAIL: &str =
    r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#;

/// Returns the unique IDs of the principals whose guardrail, groups or managed policies may allow
/// less.
pub(super) async fn holders(comparison: &Comparison<'_>) -> Result<BTreeSet<String>, Unchecked> {
    if let Some([old, new]) = &comparison.touched.guardrails {
        let guardrail = |text: &Option<String>| parse(text.as_deref().unwrap_or(NO_GUARDRAIL));
        if may_allow_less(&[guardrail(old)?], &[guardrail(new)?]) {
            return comparison.member_ids().await;
        }
    }
    let (before, after) = (comparison.before.call, comparison.after.call);
    let (mut groups, mut policies) = (Vec::new(), Vec::new());
    for id in &comparison.touched.groups {
        if may_allow_less(&group_policies(before, id)?, &group_policies(after, id)?) {
            groups.push(id.clone());
        }
    }
    for name in &comparison.touched.policies {
        if may_allow_less(
            &managed_policy(before, name)?,
            &managed_policy(after, name)?,
        ) {
            policies.push(name.clone());
        }
    }
    let mut ids = BTreeSet::from_iter(comparison.touched.former_members.iter().cloned());
    if !policies.is_empty() {
        let group = |it: GroupRecord| holds_any(&it.policies, &policies).then_some(it.entity.id);
        let role = |it: RoleRecord| holds_any(&it.policies, &policies).then_some(it.entity.id);
        groups.extend(comparison.list(Table::Groups, group).await?);
        ids.extend(comparison.list(Table::Roles, role).await?);
    }
    if !groups.is_empty() || !policies.is_empty() {
        let user = |user: UserRecord| {
            let is_member = user.group_ids.iter().any(|id| groups.contains(id));
            (is_member || holds_any(&user.policies, &policies)).then_some(user.entity.id)
        };
        ids.extend(comparison.list(Table::Users, user).await?);
    }
    Ok(ids)
}

fn group_policies(call: &Call<'_>, id: &str) -> Result<Vec<Policy>, Failure> {
    let records = &call.core.records;
    let group = records.group_with_id(id)?.ok_or(Unreadable)?;
    let documents = documents_of_group(records, &call.caller, &group)?.identity;
    documents
        .iter()
        .map(|document| parse(&document.text))
        .collect()
}

fn managed_policy(call: &Call<'_>, name: &EntityName) -> Result<[Policy; 1], Failure> {
    let policy = call.core.records.managed_policy(name)?.ok_or(Unreadable)?;
    Ok([parse(policy.record.document().ok_or(Unreadable)?)?])
}

fn parse(document: &str) -> Result<Policy, Failure> {
    Ok(Policy::parse_stored(document, Grammar::Identity).map_err(|_| Unreadable)?)
}
