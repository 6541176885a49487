//! The input of an authorization decision: the caller, the action, the resource and the policies
//! that apply.

use strongroom_base::id::AccountId;

use crate::compiled::CompiledPolicy;
use crate::context::Context;

/// The principal that makes a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller<'c> {
    /// The caller's account. It is meaningless for services and web identities.
    pub account: AccountId,
    /// The caller's ARN, as `aws sts get-caller-identity` shows it. It is meaningless for services
    /// and web identities.
    pub arn: &'c str,
    /// The type of principal.
    pub kind: CallerKind<'c>,
}

/// The type of a principal, with the identifiers besides its ARN by which policies can name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallerKind<'c> {
    /// The account's root user.
    Root,
    /// An IAM user, including its sessions from GetSessionToken.
    User {
        /// The unique id, `AIDA…`.
        id: &'c str,
    },
    /// A session of a role.
    RoleSession {
        /// The ARN of the role, with its path.
        role_arn: &'c str,
        /// The unique id of the role, `AROA…`.
        role_id: &'c str,
        /// The unique id of the session, `AROA…:name`.
        session_id: &'c str,
    },
    /// A session of GetFederationToken.
    FederatedUser,
    /// An AWS service.
    Service {
        /// Its name, `s3.amazonaws.com`.
        principal: &'c str,
    },
    /// A user of an identity provider, as trust policies see it. Only a principal that names the
    /// provider matches it; `*` does not.
    WebIdentity {
        /// The provider's host name or ARN.
        provider: &'c str,
    },
}

impl CallerKind<'_> {
    /// Returns whether the caller belongs to no account, so that only resource policies and grants
    /// apply to it.
    pub(crate) fn is_outside_accounts(&self) -> bool {
        matches!(self, Self::Service { .. } | Self::WebIdentity { .. })
    }
}

/// The resource of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resource<'r> {
    /// The ARN; `None` for actions that have no resource.
    pub arn: Option<&'r str>,
    /// The account that owns the resource or, without a resource, the account that the action
    /// affects.
    pub owner: AccountId,
}

/// The resource's policy, and how it combines with the caller's identity policies.
#[derive(Clone, Copy, Debug)]
pub enum ResourcePolicy<'p> {
    /// There is no resource policy, as for IAM and for actions on the account.
    None,
    /// All access requires this policy's permission, as with key policies and trust policies.
    Sole(&'p CompiledPolicy),
    /// The policy allows access in addition to identity policies, as in other services and in
    /// simulations.
    Beside(&'p CompiledPolicy),
}

impl<'p> ResourcePolicy<'p> {
    /// Returns the policy, if there is one.
    pub fn policy(self) -> Option<&'p CompiledPolicy> {
        match self {
            Self::None => None,
            Self::Sole(policy) | Self::Beside(policy) => Some(policy),
        }
    }
}

/// How directly a resource policy or a grant names the caller. Later variants are more direct.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Word {
    /// The caller's account.
    Account,
    /// The role of the caller's session.
    Role,
    /// The caller itself, or everyone.
    Direct,
}

/// A grant whose operations and constraints fit the request and whose grantee is the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantMatch {
    /// How directly the grantee principal names the caller.
    pub speaks: Word,
    /// The account of the principal that issued the grant.
    pub issuer: AccountId,
}

/// A request with all the policies, grants and condition keys that affect its authorization.
#[derive(Clone, Copy)]
pub struct Case<'c> {
    /// The action, `kms:Encrypt`.
    pub action: &'c str,
    /// The resource that the action affects.
    pub resource: Resource<'c>,
    /// The principal that makes the request.
    pub caller: &'c Caller<'c>,
    /// The condition keys.
    pub context: &'c dyn Context,
    /// The account's guardrails, each of which must allow.
    pub guardrails: &'c [&'c CompiledPolicy],
    /// The policy of the resource.
    pub resource_policy: ResourcePolicy<'c>,
    /// The caller's identity policies.
    pub identity: &'c [&'c CompiledPolicy],
    /// The caller's permissions boundary.
    pub boundary: Option<&'c CompiledPolicy>,
    /// The session policies. `None` means that the session is unrestricted, and an empty list
    /// allows nothing.
    pub session: Option<&'c [&'c CompiledPolicy]>,
    /// The matching grants, in the order in which they are tried.
    pub grants: &'c [GrantMatch],
}

impl<'c> Case<'c> {
    /// Returns the permissions boundary, unless the caller belongs to no account.
    pub(crate) fn own_boundary(&self) -> Option<&'c CompiledPolicy> {
        let is_outside = self.caller.kind.is_outside_accounts();
        self.boundary.filter(|_| !is_outside)
    }
}
