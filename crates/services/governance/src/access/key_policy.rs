//! The principals that a key policy can tell apart. It treats all others alike, so one
//! representative stands for each class of them.

use std::collections::BTreeSet;

use strongroom_base::id::AccountId;
use strongroom_core::identity::root_arn;
use strongroom_policy::{CompiledPolicy, Effect, Listed, Policy, Principal, folded, folds_to};

const ACCOUNT_KEYS: [&str; 2] = ["aws:principalaccount", "kms:calleraccount"];
const ARN_KEYS: [&str; 1] = ["aws:principalarn"];

pub(crate) struct KeyPolicy {
    pub compiled: CompiledPolicy,
    pub classes: Classes,
}

/// The classes of principals of one or more resource policies.
#[derive(Clone)]
pub(crate) struct Classes {
    /// The ARNs and service principals that it names. The ARN of a root stands for its account.
    pub names: BTreeSet<String>,
    pub names_anyone: bool,
    /// Whether its conditions treat all accounts alike that are not in `names`.
    pub has_literal_accounts: bool,
    /// The accounts in its conditions on aws:PrincipalArn, if all are literal.
    arn_accounts: Option<Vec<AccountId>>,
}

impl KeyPolicy {
    /// Analyses the policy of a key or secret, whose principals are shown by their ARNs.
    pub(crate) fn of(policy: &Policy, partition: &str) -> Self {
        let mut names: BTreeSet<String> = policy
            .principals()
            .filter_map(|principal| match principal {
                Principal::Account { account, .. } => Some(root_arn(partition, account)),
                Principal::Identity { arn, .. } => Some(arn.to_string()),
                Principal::Service(name) => Some(name.clone()),
                // A unique ID remains only of a deleted principal.
                Principal::Anyone
                | Principal::UniqueId(_)
                | Principal::Federated(_)
                | Principal::CanonicalUser(_) => None,
            })
            .collect();
        let accounts: Option<Vec<AccountId>> =
            compared_values(policy, &ACCOUNT_KEYS).and_then(|values| {
                let others = values
                    .iter()
                    .filter(|value| !folds_to(value, "${aws:resourceaccount}"));
                others.map(|value| value.parse().ok()).collect()
            });
        let arn_accounts: Option<Vec<AccountId>> =
            compared_values(policy, &ARN_KEYS).and_then(|patterns| {
                patterns
                    .iter()
                    .map(|pattern| literal_account(pattern))
                    .collect()
            });
        for account in accounts.iter().chain(&arn_accounts).flatten() {
            names.insert(root_arn(partition, account));
        }
        let names_anyone = policy
            .principals()
            .any(|principal| *principal == Principal::Anyone);
        Self {
            compiled: CompiledPolicy::new(policy),
            classes: Classes {
                names,
                names_anyone,
                has_literal_accounts: accounts.is_some(),
                arn_accounts,
            },
        }
    }
}

impl Default for Classes {
    fn default() -> Self {
        Self {
            names: BTreeSet::new(),
            names_anyone: false,
            has_literal_accounts: true,
            arn_accounts: Some(Vec::new()),
        }
    }
}

impl Classes {
    /// Also tells apart the principals that `other` does.
    pub(crate) fn refine(&mut self, other: &Self) {
        self.names.extend(other.names.iter().cloned());
        self.names_anyone |= other.names_anyone;
        self.has_literal_accounts &= other.has_literal_accounts;
        self.arn_accounts = self
            .arn_accounts
            .take()
            .zip(other.arn_accounts.clone())
            .map(|(own, others)| [own, others].concat());
    }

    /// Returns whether no condition on aws:PrincipalArn can match a principal of `account`.
    pub(crate) fn ignores_arns_of(&self, account: &AccountId) -> bool {
        self.arn_accounts
            .as_ref()
            .is_some_and(|accounts| !accounts.contains(account))
    }
}

/// Returns the principals that the Allow statements of `policy` name.
pub(crate) fn admitted(policy: &Policy) -> impl Iterator<Item = &Principal> {
    let statements = policy.statements().iter();
    let allows = statements.filter(|statement| statement.effect == Effect::Allow);
    allows
        .flat_map(|statement| &statement.principals)
        .flat_map(Listed::values)
}

/// Returns the account of an ARN pattern that has no wildcard or variable before its resource.
pub(crate) fn literal_account(pattern: &str) -> Option<AccountId> {
    let literal = pattern.split(['*', '?', '$']).next()?;
    literal.split(':').nth(4)?.parse().ok()
}

/// Returns the strings that conditions compare `keys` with, unless the policy uses them otherwise.
fn compared_values(policy: &Policy, keys: &[&str]) -> Option<Vec<String>> {
    let is_variable_in =
        |text: &String| text.contains('$') && keys.iter().any(|key| folded(text).contains(key));
    let mut values = Vec::new();
    for statement in policy.statements() {
        let resources = statement.resources.iter().flat_map(Listed::values);
        let operands = statement
            .conditions
            .iter()
            .flat_map(|condition| &condition.values);
        if resources.chain(operands).any(is_variable_in) {
            return None;
        }
        for condition in &statement.conditions {
            if keys.iter().any(|key| folds_to(&condition.key, key)) {
                // Exactly the string and ARN operators accept variables.
                if !condition.operator.comparison.has_variables() {
                    return None;
                }
                values.extend(condition.values.iter().cloned());
            }
        }
    }
    Some(values)
}
