//! A principal, or a class of principals, as the evaluator sees it.

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::identity::{self, AwsManagedPolicy, CallerPolicies, Identity, policies_of};
use strongroom_core::storage::records::TagRecord;
use strongroom_policy::{
    Caller, CallerKind, Case, CompiledPolicy, Context, Resource, ResourcePolicy, Undetermined,
    Values, folds_to,
};

use super::level::Level;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Root,
    User,
    /// The sessions of a role that no policy or grant names.
    Role,
    Session,
    FederatedUser,
    /// The principals of an account that are not evaluated one by one.
    Account,
    Service,
    /// The users of an identity provider, as a trust policy sees them.
    Provider,
    /// The principals of the accounts that no policy or grant names.
    Everyone,
}

#[derive(Clone)]
pub(crate) struct Subject {
    pub kind: Kind,
    /// The ARN or service principal. A class has a `*` in it.
    pub name: String,
    pub account: AccountId,
    /// Whether conditions treat every principal of the subject as they treat `account`.
    pub has_known_account: bool,
    /// The value of aws:PrincipalArn, or one that conditions cannot tell from it.
    pub principal_arn: Option<String>,
    /// The unique ID of a root, user or role.
    pub id: Option<String>,
    /// The principal tags, unless a session can change them.
    pub tags: Option<Vec<TagRecord>>,
    /// Policies that the caller may not read are absent, and assumed to allow everything.
    pub policies: Option<Arc<CallerPolicies>>,
}

impl Kind {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Root => "root",
            Self::User => "user",
            Self::Role => "role",
            Self::Session => "role session",
            Self::FederatedUser => "federated user",
            Self::Account => "account",
            Self::Service => "service",
            Self::Provider => "identity provider",
            Self::Everyone => "everyone",
        }
    }
}

impl Subject {
    /// Returns a subject of which only the name and the account are known.
    pub(crate) fn new(kind: Kind, name: String, account: AccountId) -> Self {
        Self {
            kind,
            principal_arn: (!name.ends_with('*')).then(|| name.clone()),
            name,
            account,
            has_known_account: !matches!(kind, Kind::Service | Kind::Provider),
            id: None,
            tags: None,
            policies: None,
        }
    }

    /// Returns a subject with the policies of `caller`, including those of its session.
    pub(crate) fn of(call: &Call<'_>, caller: &identity::Caller) -> Result<Self, Failure> {
        let (kind, tags) = match &caller.identity {
            Identity::Root => (Kind::Root, Some(Vec::new())),
            Identity::User(user) => (Kind::User, Some(user.record.tags.clone())),
            Identity::Role(..) if caller.session.is_some() => (Kind::Session, None),
            Identity::Role(..) => (Kind::Role, None),
            _ => (Kind::FederatedUser, None),
        };
        let arn = caller.principal_arn();
        let name = if kind == Kind::Session {
            &caller.arn
        } else {
            arn
        };
        Ok(Self {
            principal_arn: Some(arn.to_owned()),
            id: (kind != Kind::FederatedUser).then(|| caller.unique_id().to_owned()),
            tags,
            policies: Some(Arc::new(policies_of(&call.core.records, caller)?)),
            ..Self::new(kind, name.to_owned(), caller.account)
        })
    }

    /// As [`Self::of`], but a session of a role stands for all that no policy or grant names.
    pub(crate) fn of_holder(call: &Call<'_>, caller: &identity::Caller) -> Result<Self, Failure> {
        let mut holder = caller.clone();
        holder.session = None;
        Self::of(call, &holder)
    }

    /// Returns the ARN of the role, for a role or one of its sessions.
    pub(crate) fn role_arn(&self) -> Option<&str> {
        self.principal_arn
            .as_deref()
            .filter(|_| matches!(self.kind, Kind::Role | Kind::Session))
    }

    /// Returns the level that policies allow which the caller cannot read.
    pub(crate) fn unread_policies(&self) -> Level {
        match self.policies.is_none() && self.kind != Kind::Service {
            true => Level::depending_on("their own IAM policies"),
            false => Level::Always,
        }
    }

    /// Returns whether an identity-based policy passes `test`, or may do so.
    pub(crate) fn has_policy(&self, test: impl Fn(&CompiledPolicy) -> bool) -> bool {
        self.id.as_deref() == Some(self.account.as_str())
            || self.policies.as_ref().is_none_or(|policies| {
                policies
                    .own
                    .identity
                    .iter()
                    .any(|named| test(&named.policy))
            })
    }

    /// Returns whether its own policies could allow `action` on some resource.
    pub(crate) fn could_have(&self, action: &str) -> bool {
        let mut boundary = self
            .policies
            .iter()
            .flat_map(|policies| &policies.own.boundary);
        self.has_policy(|policy| policy.could_allow(action))
            && boundary.all(|named| named.policy.could_allow(action))
    }

    /// Returns whether its own policies deny `action` on every resource.
    pub(crate) fn is_barred_from(&self, action: &str) -> bool {
        let Some(policies) = &self.policies else {
            return false;
        };
        let guardrail = policies
            .guardrail
            .as_ref()
            .and_then(|guardrail| guardrail.0.as_ref());
        let own = policies.own.identity.iter().chain(&policies.own.boundary);
        own.map(|named| &*named.policy)
            .chain(guardrail)
            .any(|policy| policy.always_denies(action))
    }

    /// Calls `evaluate` with a case that lacks only its action and grants.
    pub(crate) fn with_case<T>(
        &self,
        (arn, owner): (&str, AccountId),
        resource_policy: ResourcePolicy<'_>,
        evaluate: impl FnOnce(Case<'_>) -> T,
    ) -> Result<T, Failure> {
        let policies = self.policies.as_deref();
        // A federated user of the root has the permissions of the root.
        let identity = match policies.filter(|_| self.id.as_deref() != Some(self.account.as_str()))
        {
            Some(policies) => {
                Vec::from_iter(policies.own.identity.iter().map(|named| &*named.policy))
            }
            None => vec![allow_everything()?],
        };
        let guardrail = policies.and_then(|policies| policies.guardrail.as_ref()?.0.as_ref());
        let boundary = policies.and_then(|policies| policies.own.boundary.as_ref());
        let session = policies.and_then(|policies| policies.own.session.as_ref());
        let session = session.map(|all| Vec::from_iter(all.iter().map(|named| &*named.policy)));
        let arn = Some(arn);
        Ok(evaluate(Case {
            action: "",
            resource: Resource { arn, owner },
            caller: &self.caller(),
            context: self,
            guardrails: guardrail.as_slice(),
            resource_policy,
            identity: &identity,
            boundary: boundary.map(|named| &*named.policy),
            session: session.as_deref(),
            grants: &[],
        }))
    }

    fn caller(&self) -> Caller<'_> {
        let id = self.id.as_deref().unwrap_or_default();
        let kind = match self.kind {
            // A key policy allows an unnamed principal no more than the root of its account.
            Kind::Root | Kind::Account | Kind::Everyone => CallerKind::Root,
            Kind::User => CallerKind::User { id },
            Kind::Role | Kind::Session => CallerKind::RoleSession {
                role_arn: self.role_arn().unwrap_or_default(),
                role_id: id,
                session_id: "",
            },
            Kind::FederatedUser => CallerKind::FederatedUser,
            Kind::Service => CallerKind::Service {
                principal: &self.name,
            },
            Kind::Provider => CallerKind::WebIdentity {
                provider: &self.name,
            },
        };
        Caller {
            account: self.account,
            arn: &self.name,
            kind,
        }
    }
}

/// Knows only the condition keys that are the same in every request of the subject.
impl Context for Subject {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        if let Some(name) = key.strip_prefix("aws:principaltag/") {
            let mut tags = self.tags.as_ref().ok_or(Undetermined)?.iter();
            let tag = tags.find(|tag| folds_to(&tag.key, name));
            return Ok(tag.map_or(Values::Absent, |tag| Values::One(Cow::Borrowed(&tag.value))));
        }
        let value = match (key, self.kind) {
            ("aws:principalaccount" | "kms:calleraccount", _) => {
                self.has_known_account.then_some(self.account.as_str())
            }
            ("aws:principalarn", _) => self.principal_arn.as_deref(),
            ("aws:principalisawsservice", Kind::Service) => Some("true"),
            ("aws:principalisawsservice", _) => Some("false"),
            ("aws:principaltype", Kind::Root) => Some("Account"),
            ("aws:principaltype", Kind::User) => Some("User"),
            ("aws:principaltype", Kind::Role | Kind::Session) => Some("AssumedRole"),
            ("aws:principaltype", Kind::FederatedUser) => Some("FederatedUser"),
            ("aws:userid", Kind::Root | Kind::User) => self.id.as_deref(),
            ("aws:username", Kind::User) => self.name.rsplit('/').next(),
            ("aws:username", Kind::Account | Kind::Everyone) => None,
            ("aws:username", _) | ("kms:viaservice", Kind::Service) => return Ok(Values::Absent),
            _ => None,
        };
        value
            .map(|value| Values::One(value.into()))
            .ok_or(Undetermined)
    }
}

/// Returns a name such as `root` or `user/dave` for the ARN of a root, user or role.
pub(crate) fn label_of(arn: &str) -> String {
    let path = arn.splitn(6, ':').last().unwrap_or(arn);
    match path.split_once('/').zip(path.rsplit_once('/')) {
        Some(((kind, _), (_, name))) => format!("{kind}/{name}"),
        None => path.to_owned(),
    }
}

fn allow_everything() -> Result<&'static CompiledPolicy, Cause> {
    let policy =
        AwsManagedPolicy::named("AdministratorAccess").and_then(AwsManagedPolicy::compiled);
    Ok(policy.ok_or(Cause::Invariant("AdministratorAccess does not compile"))?)
}
