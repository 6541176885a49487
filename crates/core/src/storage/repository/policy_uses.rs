//! How often accounts use the managed policies that every account has. Their users, groups and roles are read for it, and not again
//! before one of them changes.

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

/// How often an account uses a managed policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PolicyUse {
    /// To how many users, groups and roles it is attached.
    pub attachments: u32,
    /// How many users and roles it bounds.
    pub boundaries: u32,
}

impl PolicyUse {
    /// The use of one of the account's own.
    pub fn of_own(policy: &ManagedPolicyRecord) -> Self {
        Self {
            attachments: policy.attachments,
            boundaries: policy.boundaries,
        }
    }

    /// Whether it is used, in this way or in any.
    pub fn is_any(self, usage: Option<PolicyUsageType>) -> bool {
        match usage {
            Some(PolicyUsageType::PermissionsPolicy) => self.attachments > 0,
            Some(PolicyUsageType::PermissionsBoundary) => self.boundaries > 0,
            None => self.attachments > 0 || self.boundaries > 0,
        }
    }
}

/// The uses of AWS's managed policies by an account, by their names.
#[derive(Default)]
pub struct AwsPolicyUses(HashMap<String, PolicyUse>);

impl AwsPolicyUses {
    /// The use of the one with this name.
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
            // Its own record counts its uses.
            PolicyReference::Customer(_) => None,
        }
    }
}

/// An estimate of the memory of one [`AwsPolicyUses`].
const USES_BYTES: usize = 8 << 10;

impl Repository {
    /// How often `account` uses the managed policies of AWS.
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
