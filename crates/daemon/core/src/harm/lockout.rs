//! Finds the bucket policies that can make a working call fail.
//!
//! A request can only lose its permission through a new Deny or a lost Allow. The audit log lacks
//! most calls on objects, so this module compares statements. It can report a loss that affects no
//! caller, but never misses one.

use std::collections::BTreeSet;

use strongroom_base::id::AccountId;
use strongroom_policy::{Effect, Listed, Principal};

use super::statements::{Part, unmatched};
use super::{Subject, enumerate, exposure};

/// Describes the access that the call's new policy, or its deletion, removes compared with the
/// stored `former` policy of the resource `label`.
pub fn sentence(
    subject: &Subject<'_>,
    label: &str,
    owner: AccountId,
    former: Option<&str>,
) -> Option<String> {
    let former = former.and_then(|text| exposure::shown(subject, text));
    let new = exposure::new_policy(subject);
    let denied = unmatched(Effect::Deny, new.as_ref(), former.as_ref(), owner);
    let lost = unmatched(Effect::Allow, former.as_ref(), new.as_ref(), owner);
    let changes = [
        ("has a new Deny", denied),
        ("has lost or narrowed an Allow", lost),
    ];
    let changes = changes.iter().filter(|(_, parts)| !parts.is_empty());
    // The event also goes to the caller's account. Another account must not see the owner's policy,
    // so the details are given only if the caller's account is the owner.
    let changes =
        Vec::from_iter(
            changes.map(|(change, parts)| match subject.record.account == owner {
                true => format!("{change} of {}", describe(parts)),
                false => (*change).to_owned(),
            }),
        );
    changes.first()?;
    let changes = changes.join(", and ");
    Some(format!(
        "The policy of {label} {changes}. Calls that worked can fail."
    ))
}

fn describe(parts: &[Part<'_>]) -> String {
    let (mut actions, mut principals) = (BTreeSet::new(), BTreeSet::new());
    for (statement, named) in parts {
        match &statement.actions {
            Some(Listed::These(listed)) => actions.extend(listed.iter().map(String::as_str)),
            _ => actions.extend(["all but some actions"]),
        }
        principals.extend(named.iter().map(|principal| name(principal)));
    }
    let is_conditional = parts.iter().all(|(one, _)| !one.conditions.is_empty());
    let condition = if is_conditional {
        " under a condition"
    } else {
        ""
    };
    format!(
        "{} for {}{condition}",
        enumerate(actions),
        enumerate(principals)
    )
}

fn name(principal: &Principal) -> String {
    match principal {
        Principal::Anyone => "everybody".to_owned(),
        Principal::Account { account, .. } => format!("account {account}"),
        Principal::Identity { arn, .. } => arn.to_string(),
        Principal::UniqueId(name)
        | Principal::CanonicalUser(name)
        | Principal::Service(name)
        | Principal::Federated(name) => name.clone(),
    }
}
