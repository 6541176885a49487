//! Looks up managed policies by ARN or by stored reference.
//!
//! As recorded from live AWS, these ARNs are case-insensitive, so authorization must use the ARN of
//! the policy that was found. Otherwise another spelling would bypass a condition on iam:PolicyARN.

use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_policy::CompiledPolicy;

use super::{AwsManagedPolicy, Caller, ManagedPolicy, policy_arn};
use crate::failure::{Cause, Failure, Unreadable};
use crate::storage::records::PolicyReference;
use crate::storage::repository::{EntityName, Repository};

/// A managed policy that a caller may use.
pub enum Managed {
    /// A customer managed policy of the caller's account.
    Customer(Arc<ManagedPolicy>),
    /// An AWS managed policy, which every account has.
    Aws(&'static AwsManagedPolicy),
}

impl Managed {
    /// Returns the reference that records store for this policy.
    pub fn reference(&self) -> PolicyReference {
        match self {
            Self::Customer(policy) => {
                PolicyReference::Customer(policy.record.entity.name().as_str().to_owned())
            }
            Self::Aws(policy) => PolicyReference::Aws(policy.name.to_owned()),
        }
    }

    /// Returns the name in its original case.
    pub fn name(&self) -> &str {
        match self {
            Self::Customer(policy) => &policy.record.entity.name,
            Self::Aws(policy) => policy.name,
        }
    }

    /// Returns the path, `/` or `/…/`.
    pub fn path(&self) -> &str {
        match self {
            Self::Customer(policy) => &policy.record.entity.path,
            Self::Aws(policy) => policy.path,
        }
    }

    /// Returns the ARN.
    pub fn arn(&self, partition: &str) -> String {
        match self {
            Self::Customer(policy) => policy_arn(partition, &policy.record.entity),
            Self::Aws(policy) => policy.arn(partition),
        }
    }

    /// Returns the compiled default version.
    pub(super) fn compiled(&self) -> Result<&Arc<CompiledPolicy>, Cause> {
        match self {
            Self::Customer(policy) => Ok(&policy.policy),
            Self::Aws(policy) => policy
                .compiled()
                .ok_or(Cause::Invariant("an AWS managed policy does not compile")),
        }
    }

    /// Returns the document of the default version.
    pub fn document(&self) -> Result<&str, Cause> {
        match self {
            Self::Customer(policy) => policy
                .record
                .document()
                .ok_or(Cause::Inconsistent("a policy has no default version")),
            Self::Aws(policy) => Ok(policy.document),
        }
    }
}

/// Looks up a policy of the caller's account, or an AWS managed policy, by ARN.
pub fn managed_with_arn(
    records: &Repository,
    caller: &Caller,
    arn: &str,
) -> Result<Option<Managed>, Failure> {
    if let Some(policy) = policy_with_arn(records, caller, arn)? {
        return Ok(Some(Managed::Customer(policy)));
    }
    let (_, name) = arn.rsplit_once('/').unwrap_or_default();
    let known = AwsManagedPolicy::named(name);
    let known = known.filter(|policy| arn.eq_ignore_ascii_case(&policy.arn(caller.partition())));
    Ok(known.map(Managed::Aws))
}

/// Looks up a managed policy of the caller's account by ARN.
pub fn policy_with_arn(
    records: &Repository,
    caller: &Caller,
    arn: &str,
) -> Result<Option<Arc<ManagedPolicy>>, Failure> {
    let (_, name) = arn.rsplit_once('/').unwrap_or_default();
    let found = records.managed_policy(&EntityName::new(caller.account, name))?;
    Ok(found.filter(|policy| {
        let known = policy_arn(caller.partition(), &policy.record.entity);
        arn.eq_ignore_ascii_case(&known)
    }))
}

/// Resolves a policy reference in `account`. Returns `None` if the policy was deleted.
pub(super) fn managed_in(
    records: &Repository,
    account: AccountId,
    reference: &PolicyReference,
) -> Result<Option<Managed>, Failure> {
    Ok(match reference {
        PolicyReference::Customer(name) => {
            let found = records.managed_policy(&EntityName::new(account, name))?;
            found.map(Managed::Customer)
        }
        PolicyReference::Aws(name) => {
            let found = AwsManagedPolicy::named(name).ok_or(Unreadable)?;
            Some(Managed::Aws(found))
        }
    })
}

/// Resolves a policy reference in the caller's account. An attached policy cannot be deleted, so a
/// missing one is an error.
pub fn account_policy(
    records: &Repository,
    caller: &Caller,
    reference: &PolicyReference,
) -> Result<Managed, Failure> {
    let found = managed_in(records, caller.account, reference)?;
    found.ok_or_else(|| Cause::Inconsistent("an attached policy is missing").into())
}

/// Returns the ARN of a referenced policy in the caller's account.
pub fn reference_arn(
    records: &Repository,
    caller: &Caller,
    reference: &PolicyReference,
) -> Result<String, Failure> {
    Ok(account_policy(records, caller, reference)?.arn(caller.partition()))
}
