//! Decides whether a principal can take any permission in its account: by giving it to itself, by
//! making a credential for another user, or by a chain of roles whose last can do either.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_core::failure::Failure;
use strongroom_core::harm::Subject;
use strongroom_core::harm::reach::Probe;
use strongroom_core::identity::{
    Caller, Document, Policies, Role, documents_of_group, documents_of_role, documents_of_user,
    iam_arn, role_arn, user_arn,
};
use strongroom_core::storage::records::RoleRecord;
use strongroom_core::storage::repository::{EntityName, Repository};
use strongroom_policy::{
    self as policy, CallerKind, CompiledPolicy, Grammar, Listed, Policy, ResourcePolicy,
};

/// The actions with which a principal can extend its own permissions.
const ESCALATIONS: [&str; 10] = [
    "iam:AddUserToGroup",
    "iam:AttachGroupPolicy",
    "iam:AttachRolePolicy",
    "iam:AttachUserPolicy",
    "iam:CreatePolicyVersion",
    "iam:PutGroupPolicy",
    "iam:PutRolePolicy",
    "iam:PutUserPolicy",
    "iam:SetDefaultPolicyVersion",
    "iam:UpdateAssumeRolePolicy",
];
/// The actions with which it can become another user.
const TAKEOVERS: [&str; 3] = [
    "iam:CreateAccessKey",
    "iam:CreateLoginProfile",
    "iam:UpdateLoginProfile",
];
/// The most roles that one change examines. It is IAM's default quota.
const ROLES_MAX: usize = 1000;
/// The most of those from which a chain is followed further.
const HOPS_MAX: usize = 64;
/// Stands for the members of a group and the holders of a policy. No real user has this name.
const ANYBODY: &str = "#holder";

/// A user or role, or the members of a group, with policies that the caller may edit.
#[derive(Clone)]
pub(super) struct Principal {
    /// The root user of its account, for whom documents are read.
    pub(super) root: Caller,
    arn: String,
    id: String,
    is_role: bool,
    pub(super) identity: Vec<Document>,
    pub(super) boundary: Option<Document>,
}

/// The compiled policies of a principal.
struct Rights<'p> {
    principal: &'p Principal,
    identity: Vec<CompiledPolicy>,
    boundary: Option<CompiledPolicy>,
    /// The patterns of IAM resources in them. Each also serves as a name that it matches.
    resources: BTreeSet<String>,
}

impl Principal {
    /// Returns a user of the call's account without any policy.
    pub(super) fn anybody(subject: &Subject<'_>) -> Self {
        let record = subject.record;
        Self::user_of(Caller::root(record.account, String::new(), &record.region))
    }

    /// Looks up a `user`, `group` or `role` of the call's account.
    pub(super) fn find(
        subject: &Subject<'_>,
        records: &Repository,
        kind: &str,
        name: &str,
    ) -> Result<Option<Self>, Failure> {
        let anybody = Self::anybody(subject);
        let (root, name) = (&anybody.root, EntityName::new(subject.record.account, name));
        let found = match kind {
            "user" => records.user(&name)?.map(|user| {
                let entity = &user.record.entity;
                let named = Self {
                    arn: user_arn(root.partition(), entity),
                    id: entity.id.clone(),
                    ..anybody.clone()
                };
                Ok(named.with(documents_of_user(records, root, &user)?))
            }),
            "group" => records.group(&name)?.map(|group| {
                Ok(anybody
                    .clone()
                    .with(documents_of_group(records, root, &group)?))
            }),
            _ => records
                .role(&name)?
                .map(|role| anybody.as_role(records, &role)),
        };
        found.transpose()
    }

    /// Returns the same principal with only these policies, and no boundary.
    pub(super) fn holding(&self, identity: Vec<Document>) -> Self {
        self.clone().with(Policies {
            identity,
            ..Policies::default()
        })
    }

    /// Conditions count as met, because the principal may be able to meet them.
    pub(super) fn administers(&self, records: &Repository) -> Result<bool, Failure> {
        if self.administers_directly() {
            return Ok(true);
        }
        let mut unreached = Vec::new();
        for record in records
            .list_entities::<RoleRecord>(&self.account(), None, ROLES_MAX)?
            .records
        {
            let arn = role_arn(self.root.partition(), &record.entity);
            unreached.extend(
                records
                    .role_with_id(&record.entity.id)?
                    .map(|role| (arn, role)),
            );
        }
        let mut reached = VecDeque::from([self.clone()]);
        for _ in 0..HOPS_MAX {
            let Some(principal) = reached.pop_front().filter(|_| !unreached.is_empty()) else {
                break;
            };
            let Some(rights) = principal.rights() else {
                return Ok(true);
            };
            let is_assumable = |(arn, role): &mut (String, Arc<Role>)| {
                rights.could("sts:AssumeRole", arn, ResourcePolicy::Sole(&role.trust))
            };
            for (_, role) in unreached.extract_if(.., is_assumable) {
                let next = self.as_role(records, &role)?;
                if next.administers_directly() {
                    return Ok(true);
                }
                reached.push_back(next);
            }
        }
        Ok(false)
    }

    /// As [`Self::administers`], once its boundary and any policy that denies are removed.
    pub(super) fn could_administer(&self, records: &Repository) -> Result<bool, Failure> {
        let mut each = self
            .identity
            .iter()
            .map(|document| self.holding(vec![document.clone()]));
        Ok(each.any(|holder| holder.administers_directly())
            || self.holding(self.identity.clone()).administers(records)?)
    }

    /// As [`Self::administers`], without roles. A document that cannot be read counts: it was too
    /// large for its audit record.
    pub(super) fn administers_directly(&self) -> bool {
        self.rights().is_none_or(|rights| rights.administer())
    }

    fn user_of(root: Caller) -> Self {
        Self {
            arn: iam_arn(root.partition(), &root.account, &format!("user/{ANYBODY}")),
            id: ANYBODY.to_owned(),
            is_role: false,
            identity: Vec::new(),
            boundary: None,
            root,
        }
    }

    fn as_role(&self, records: &Repository, role: &Role) -> Result<Self, Failure> {
        let named = Self {
            arn: role_arn(self.root.partition(), &role.record.entity),
            id: role.record.entity.id.clone(),
            is_role: true,
            ..Self::user_of(self.root.clone())
        };
        Ok(named.with(documents_of_role(records, &self.root, role)?))
    }

    fn with(self, policies: Policies<Document>) -> Self {
        Self {
            identity: policies.identity,
            boundary: policies.boundary,
            ..self
        }
    }

    fn account(&self) -> AccountId {
        self.root.account
    }

    fn rights(&self) -> Option<Rights<'_>> {
        let mut resources = BTreeSet::new();
        let mut compile = |document: &Document| {
            let policy = Policy::parse_kept(&document.text, Grammar::Identity).ok()?;
            for statement in policy.statements() {
                if let Some(Listed::These(patterns)) = &statement.resources {
                    let of_iam = patterns
                        .iter()
                        .filter(|arn| arn.split(':').nth(2) == Some("iam"));
                    resources.extend(of_iam.cloned());
                }
            }
            Some(CompiledPolicy::new(&policy))
        };
        let identity = self
            .identity
            .iter()
            .map(&mut compile)
            .collect::<Option<_>>()?;
        let boundary = match &self.boundary {
            Some(document) => Some(compile(document)?),
            None => None,
        };
        let any = ["user/*", "group/*", "role/*", "policy/*"];
        resources.extend(any.map(|name| iam_arn(self.root.partition(), &self.account(), name)));
        resources.insert(self.arn.clone());
        Some(Rights {
            principal: self,
            identity,
            boundary,
            resources,
        })
    }
}

impl Rights<'_> {
    fn administer(&self) -> bool {
        self.resources.iter().any(|arn| {
            let could = |action: &str| self.could(action, arn, ResourcePolicy::None);
            // People manage their own access keys.
            let is_other_user =
                arn.contains(":user/") && !arn.contains("${") && *arn != self.principal.arn;
            ESCALATIONS.into_iter().any(could) || is_other_user && TAKEOVERS.into_iter().any(could)
        })
    }

    fn could(&self, action: &str, arn: &str, resource_policy: ResourcePolicy<'_>) -> bool {
        let principal = self.principal;
        let kind = match principal.is_role {
            true => CallerKind::RoleSession {
                role_arn: &principal.arn,
                role_id: &principal.id,
                session_id: &principal.id,
            },
            false => CallerKind::User { id: &principal.id },
        };
        let probe = Probe {
            caller: policy::Caller {
                account: principal.account(),
                arn: &principal.arn,
                kind,
            },
            identity: &Vec::from_iter(&self.identity),
            boundary: self.boundary.as_ref(),
        };
        probe.could(action, arn, resource_policy)
    }
}

#[cfg(test)]
mod tests;
