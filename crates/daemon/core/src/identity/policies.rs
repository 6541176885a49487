//! Collects the current policies that allow or limit a caller.
//!
//! One reader returns both the compiled policies for evaluation and the documents for explanations,
//! so that both have the same order.

use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_policy::CompiledPolicy;

use super::managed::{Managed, managed_in};
use super::{Caller, Group, Guardrail, Identity, Role, Session, Uncommitted, User};
use crate::failure::{Cause, Failure};
use crate::storage::records::{PoliciesRecord, PolicyReference};
use crate::storage::repository::Repository;

/// The name of a policy, for reporting which one decided a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PolicyName {
    /// A policy that is part of a user, group or role, by its bare name.
    Inline(String),
    /// A managed policy, by its ARN.
    Managed(String),
    /// The policy given with a session.
    Session,
}

/// The identity to which a policy is attached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holder {
    /// A user, by name.
    User(String),
    /// A group, by name.
    Group(String),
    /// A role, by name.
    Role(String),
    /// The caller's session.
    Session,
    /// The root of the account.
    Root,
}

/// A borrowed policy, from which a [`Named`] or a [`Document`] is built.
pub(crate) struct Found<'f> {
    compiled: &'f Arc<CompiledPolicy>,
    document: &'f str,
    name: PolicyName,
    holder: &'f Holder,
}

/// A compiled policy and its name.
#[derive(Clone)]
pub struct Named {
    /// The policy.
    pub policy: Arc<CompiledPolicy>,
    /// Its name.
    pub name: PolicyName,
}

impl From<Found<'_>> for Named {
    fn from(found: Found<'_>) -> Self {
        Self {
            policy: Arc::clone(found.compiled),
            name: found.name,
        }
    }
}

/// A policy document for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// Its name.
    pub name: PolicyName,
    /// The identity through which the policy applies to the caller.
    pub holder: Holder,
    /// The document as it was given.
    pub text: String,
}

impl From<Found<'_>> for Document {
    fn from(found: Found<'_>) -> Self {
        Self {
            name: found.name,
            holder: found.holder.clone(),
            text: found.document.to_owned(),
        }
    }
}

/// The policies of a caller, user, group or role.
#[derive(Clone)]
pub struct Policies<P> {
    /// Inline policies, then attached ones, then those of each group likewise.
    pub identity: Vec<P>,
    /// The permissions boundary.
    pub boundary: Option<P>,
    /// Session policies, if the session is limited by any.
    pub session: Option<Vec<P>>,
}

impl<P> Default for Policies<P> {
    fn default() -> Self {
        Self {
            identity: Vec::new(),
            boundary: None,
            session: None,
        }
    }
}

/// All policies that apply to a caller's request, except the resource policy.
pub struct CallerPolicies {
    /// The account's guardrail.
    pub guardrail: Option<Arc<Guardrail>>,
    /// The caller's own policies.
    pub own: Policies<Named>,
}

/// Returns the policies of `caller`, which must be up to date ([`Caller::now`]).
pub fn policies_of(records: &Repository, caller: &Caller) -> Result<CallerPolicies, Failure> {
    let guardrail = match caller.identity {
        Identity::Service | Identity::Web(_) | Identity::FormerRole(_) | Identity::Anonymous => {
            None
        }
        _ => Some(records.guardrail(&caller.account)?),
    };
    let own = Reader::of(records, caller).caller(caller)?;
    Ok(CallerPolicies { guardrail, own })
}

/// Returns the policies that `caller` will have once the entities `written` in its account are
/// committed. They must never authorize a request.
pub fn policies_after(
    records: &Repository,
    caller: &Caller,
    written: &Uncommitted,
) -> Result<Policies<Named>, Failure> {
    let reader = Reader {
        uncommitted: Some(written),
        ..Reader::of(records, caller)
    };
    match &caller.identity {
        Identity::User(user) => reader.user(written.user_after(user)),
        Identity::Role(role, _) => reader.role(written.role_after(role)),
        _ => reader.caller(caller),
    }
}

/// Returns the documents of `caller`'s policies, in the order of [`policies_of`].
pub fn documents_of(records: &Repository, caller: &Caller) -> Result<Policies<Document>, Failure> {
    Reader::of(records, caller).caller(caller)
}

/// Returns the policy documents of a user in `caller`'s account.
pub fn documents_of_user(
    records: &Repository,
    caller: &Caller,
    user: &User,
) -> Result<Policies<Document>, Failure> {
    Reader::of(records, caller).user(user)
}

/// Returns the policy documents of a group in `caller`'s account.
pub fn documents_of_group(
    records: &Repository,
    caller: &Caller,
    group: &Group,
) -> Result<Policies<Document>, Failure> {
    let mut policies = Policies::default();
    Reader::of(records, caller).group(group, &mut policies.identity)?;
    Ok(policies)
}

/// Returns the policy documents of a role in `caller`'s account.
pub fn documents_of_role(
    records: &Repository,
    caller: &Caller,
    role: &Role,
) -> Result<Policies<Document>, Failure> {
    Reader::of(records, caller).role(role)
}

/// Finds the policies of the identities of one account.
pub(crate) struct Reader<'r> {
    pub records: &'r Repository,
    pub account: AccountId,
    pub partition: &'r str,
    /// Entities that stand in for the stored ones, to analyze a change before its commit. It is
    /// always `None` when a request is authorized.
    pub uncommitted: Option<&'r Uncommitted>,
}

impl<'r> Reader<'r> {
    fn of(records: &'r Repository, caller: &'r Caller) -> Self {
        Self {
            records,
            account: caller.account,
            partition: caller.partition(),
            uncommitted: None,
        }
    }

    fn caller<P: for<'f> From<Found<'f>>>(&self, caller: &Caller) -> Result<Policies<P>, Failure> {
        let policies = match &caller.identity {
            Identity::User(user) | Identity::FederatedUser(Some(user)) => self.user(user)?,
            Identity::Role(role, _) => self.role(role)?,
            // STS API, GetFederationToken: a root's federated user is limited only by its session
            // policies.
            Identity::FederatedUser(None) => {
                let everything = PolicyReference::Aws("AdministratorAccess".to_owned());
                Policies {
                    identity: vec![self.managed(&everything, &Holder::Root)?],
                    ..Policies::default()
                }
            }
            Identity::Root
            | Identity::Service
            | Identity::Web(_)
            | Identity::FormerRole(_)
            | Identity::Anonymous => Policies::default(),
        };
        Ok(Policies {
            session: self.session(caller.session.as_deref())?,
            ..policies
        })
    }

    pub(crate) fn user<P: for<'f> From<Found<'f>>>(
        &self,
        user: &User,
    ) -> Result<Policies<P>, Failure> {
        let holder = Holder::User(user.record.entity.name.clone());
        let mut policies = self.held(&user.inline, &user.record.policies, &holder)?;
        for group in &user.record.group_ids {
            // A group with members cannot be deleted, so a missing group means damage, or that the
            // user has left it since the look-up. Either way a Deny could be missed, so this fails.
            let group = match self.uncommitted.and_then(|all| all.group(group)) {
                Some(group) => group,
                None => self
                    .records
                    .group_with_id(group)?
                    .ok_or(Cause::Inconsistent("a user's group is missing"))?,
            };
            self.group(&group, &mut policies.identity)?;
        }
        Ok(policies)
    }

    pub(crate) fn group<P: for<'f> From<Found<'f>>>(
        &self,
        group: &Group,
        out: &mut Vec<P>,
    ) -> Result<(), Failure> {
        let holder = Holder::Group(group.record.entity.name.clone());
        self.identity(&group.inline, &group.record.policies, &holder, out)
    }

    pub(crate) fn role<P: for<'f> From<Found<'f>>>(
        &self,
        role: &Role,
    ) -> Result<Policies<P>, Failure> {
        let holder = Holder::Role(role.record.entity.name.clone());
        self.held(&role.inline, &role.record.policies, &holder)
    }

    fn held<P: for<'f> From<Found<'f>>>(
        &self,
        inline: &[Arc<CompiledPolicy>],
        record: &PoliciesRecord,
        holder: &Holder,
    ) -> Result<Policies<P>, Failure> {
        let mut policies = Policies::default();
        self.identity(inline, record, holder, &mut policies.identity)?;
        let boundary = record.boundary.as_ref();
        let boundary = boundary.map(|one| self.managed(one, holder));
        policies.boundary = boundary.transpose()?;
        Ok(policies)
    }

    fn identity<P: for<'f> From<Found<'f>>>(
        &self,
        inline: &[Arc<CompiledPolicy>],
        record: &PoliciesRecord,
        holder: &Holder,
        out: &mut Vec<P>,
    ) -> Result<(), Failure> {
        out.extend(inline.iter().zip(&record.inline).map(|(compiled, inline)| {
            P::from(Found {
                compiled,
                document: &inline.document,
                name: PolicyName::Inline(inline.name.clone()),
                holder,
            })
        }));
        for attached in &record.attached {
            out.push(self.managed(attached, holder)?);
        }
        Ok(())
    }

    fn session<P: for<'f> From<Found<'f>>>(
        &self,
        session: Option<&Session>,
    ) -> Result<Option<Vec<P>>, Failure> {
        let Some(session) = session.filter(|session| session.record.is_limited) else {
            return Ok(None);
        };
        let inline = session.policy.iter().zip(&session.record.policy);
        let inline = inline.map(|(compiled, document)| {
            P::from(Found {
                compiled,
                document,
                name: PolicyName::Session,
                holder: &Holder::Session,
            })
        });
        let mut policies: Vec<P> = inline.collect();
        for managed in &session.record.policies {
            let Some(found) = self.find(managed, &Holder::Session)? else {
                // The deleted policy may have had a Deny, so the session is allowed nothing.
                return Ok(Some(Vec::new()));
            };
            policies.push(found);
        }
        Ok(Some(policies))
    }

    /// Returns an attached policy. It cannot have been deleted, so a missing one is an error.
    fn managed<P: for<'f> From<Found<'f>>>(
        &self,
        reference: &PolicyReference,
        holder: &Holder,
    ) -> Result<P, Failure> {
        let found = self.find(reference, holder)?;
        found.ok_or_else(|| Cause::Inconsistent("an attached policy is missing").into())
    }

    fn find<P: for<'f> From<Found<'f>>>(
        &self,
        reference: &PolicyReference,
        holder: &Holder,
    ) -> Result<Option<P>, Failure> {
        let found = match self.uncommitted.and_then(|all| all.policy(reference)) {
            Some(policy) => Some(Managed::Customer(policy)),
            None => managed_in(self.records, self.account, reference)?,
        };
        let Some(managed) = found else {
            return Ok(None);
        };
        Ok(Some(P::from(Found {
            compiled: managed.compiled()?,
            document: managed.document()?,
            name: PolicyName::Managed(managed.arn(self.partition)),
            holder,
        })))
    }
}
