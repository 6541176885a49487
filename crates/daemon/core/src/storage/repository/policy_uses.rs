//! Counts an account's uses of AWS managed policies. The counts come from a scan of its users,
//! groups and roles, and are cached until one of those changes.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use strongroom_aws::iam::PolicyUsageType;
use strongroom_base::id::AccountId;
use strongroom_store::Cursor;

use super::{EntityRecord, Repository};
use crate::failure::Failure;
use crate::storage::records::{
    GroupRecord, ManagedPolicyRecord, PoliciesRecord, PolicyReference, RoleRecord, UserRecord,
};
use crate::storage::scan;

/// The number of uses of a managed policy in an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PolicyUse {
    /// The number of users, groups and roles that it is attached to.
    pub attachments: u32,
    /// The number of users and roles that have it as their permissions boundary.
    pub boundaries: u32,
}

impl PolicyUse {
    /// Returns the uses of a customer managed policy.
    pub fn of_own(policy: &ManagedPolicyRecord) -> Self {
        Self {
            attachments: policy.attachments,
            boundaries: policy.boundaries,
        }
    }

    /// Returns whether the policy has this type of usage, or any usage if `usage` is `None`.
    pub fn is_any(self, usage: Option<PolicyUsageType>) -> bool {
        match usage {
            Some(PolicyUsageType::PermissionsPolicy) => self.attachments > 0,
            Some(PolicyUsageType::PermissionsBoundary) => self.boundaries > 0,
            None => self.attachments > 0 || self.boundaries > 0,
        }
    }
}

/// An account's uses of AWS managed policies, by policy name.
#[derive(Default)]
pub struct AwsPolicyUses(HashMap<String, PolicyUse>);

impl AwsPolicyUses {
    /// Returns the uses of the policy with this name.
    pub fn of(&self, name: &str) -> PolicyUse {
        self.0.get(name).copied().unwrap_or_default()
    }

    fn add(&mut self, policies: &PoliciesRecord) {
        for policy in &policies.attached {
            if let Some(known) = self.entry(policy) {
                known.attachments = known.attachments.saturating_add(1);
            }
        }
        if let Some(known) = policies.boundary.as_ref().and_then(|one| self.entry(one)) {
            known.boundaries = known.boundaries.saturating_add(1);
        }
    }

    fn entry(&mut self, policy: &PolicyReference) -> Option<&mut PolicyUse> {
        match policy {
            PolicyReference::Aws(name) => Some(self.0.entry(name.clone()).or_default()),
            // The uses of a customer managed policy are counted in its own record.
            PolicyReference::Customer(_) => None,
        }
    }
}

/// An estimate of the memory of one [`AwsPolicyUses`].
const USES_BYTES: usize = 8 << 10;

impl Repository {
    /// Returns the uses of AWS managed policies in `account`.
    pub async fn aws_policy_uses(
        &self,
        account: &AccountId,
    ) -> Result<Arc<AwsPolicyUses>, Failure> {
        let known = &self.entities.policy_uses;
        let fill = match known.get(account) {
            Ok(found) => return Ok(found),
            Err(fill) => fill,
        };
        let mut uses = AwsPolicyUses::default();
        self.add_uses(account, &mut uses, |user: &UserRecord| &user.policies)
            .await?;
        self.add_uses(account, &mut uses, |group: &GroupRecord| &group.policies)
            .await?;
        self.add_uses(account, &mut uses, |role: &RoleRecord| &role.policies)
            .await?;
        let uses = Arc::new(uses);
        known.fill(&fill, *account, &uses, USES_BYTES);
        Ok(uses)
    }

    async fn add_uses<R: EntityRecord>(
        &self,
        account: &AccountId,
        uses: &mut AwsPolicyUses,
        policies: fn(&R) -> &PoliciesRecord,
    ) -> Result<(), Failure> {
        let read = |after: Option<&Cursor>, limit| self.list_entities::<R>(account, after, limit);
        let take = |record: R| {
            uses.add(policies(&record));
            ControlFlow::Continue(())
        };
        scan::each(None, read, take).await
    }
}
