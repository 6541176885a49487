//! Uses the real policy evaluator to find out what a principal could be allowed to do, under
//! policies that need not be stored yet. Its results never authorize a request.

use std::borrow::Cow;
use std::ops::ControlFlow;

use strongroom_base::id::AccountId;
use strongroom_policy::{
    Caller, CallerKind, Case, Context, GrantMatch, Resource, ResourcePolicy, Undetermined, Values,
    allows_more, folds_to, is_possibly_allowed,
};
use strongroom_store::Cursor;

use super::Subject;
use crate::failure::Failure;
use crate::identity::{
    Group, Named, Policies, Reader, Role, Uncommitted, User, iam_arn, role_arn, session_arn,
    user_arn,
};
use crate::storage::records::{Entity, EntityKind, RoleRecord, TagRecord, UserRecord};
use crate::storage::repository::{EntityName, EntityRecord, Repository};
use crate::storage::scan;
use crate::threads::aside::aside;

/// A placeholder for the name of any user or session. No real one can have this name.
pub const ANYBODY: &str = "#anybody";
/// The cost of one policy decision in a [`Budget`], whose unit is a cheap step such as the
/// comparison of two names.
const DECISION_COST: usize = 64;
/// The most policy decisions that are made to analyze one change.
pub const DECISIONS_MAX: usize = 1_000_000;
/// The number of decisions after which the search yields to other calls.
const DECISIONS_AT_ONCE: usize = 512;

/// An account as it is stored, or as a commit will leave it.
#[derive(Clone, Copy)]
pub struct Account<'a> {
    pub records: &'a Repository,
    pub id: AccountId,
    pub partition: &'a str,
    pub uncommitted: Option<&'a Uncommitted>,
}

/// A caller with the policies that it has, or would have.
#[derive(Clone)]
pub struct Principal {
    pub kind: Kind,
    /// The name of a user, group or role of the account, or else an ARN or a description.
    pub name: String,
    /// The unique ID of a user or role, or else the account's ID.
    pub id: String,
    pub arn: String,
    /// Its tags. `None` if they are unknown, or if the caller can choose them.
    pub tags: Option<Vec<TagRecord>>,
    pub policies: Policies<Named>,
    account: AccountId,
    /// The ARN and the unique ID of the session, for a role. For a principal that is not stored,
    /// they are placeholders.
    session: (String, String),
}

/// The type of a [`Principal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    User,
    Role,
    /// A placeholder for any user, such as an unspecified member of a group or holder of a policy.
    AnyUser,
}

/// A request, apart from its caller.
#[derive(Clone, Copy)]
pub struct Request<'r> {
    pub action: &'r str,
    pub arn: &'r str,
    pub owner: AccountId,
    /// The tags of the resource, if they are known.
    pub tags: Option<&'r [TagRecord]>,
    pub policy: ResourcePolicy<'r>,
    pub grants: &'r [GrantMatch],
}

/// The work that the search for one change has done.
pub struct Budget {
    decisions_max: usize,
    spent: usize,
    paused_at: usize,
}

/// Why a change could not be analyzed. Such a change is always reported.
#[derive(Debug)]
pub enum Unchecked {
    Failed(Failure),
    /// It would exceed its [`Budget`], or list too many records.
    TooLarge,
}

/// The condition keys of a request.
struct Keys<'k>(&'k Principal, &'k Request<'k>);

impl<'a> Account<'a> {
    /// Returns the caller's account as it is before the change, or `None` if the call commits no
    /// change.
    pub fn of(subject: &Subject<'a>) -> Option<Self> {
        Some(Self {
            records: &subject.core?.records,
            id: subject.record.account,
            partition: subject.record.region.partition(),
            uncommitted: None,
        })
    }

    /// Returns the names of its stored users and roles.
    pub async fn members(&self) -> Result<Vec<(EntityKind, EntityName)>, Failure> {
        let mut names = self.names::<UserRecord>().await?;
        names.extend(self.names::<RoleRecord>().await?);
        Ok(names)
    }

    /// Returns a stored user or role.
    pub fn member(
        &self,
        kind: EntityKind,
        name: &EntityName,
    ) -> Result<Option<Principal>, Failure> {
        let found = match kind {
            EntityKind::User => self.records.user(name)?.map(|user| self.user(&user)),
            _ => self.records.role(name)?.map(|role| self.role(&role)),
        };
        found.transpose()
    }

    pub fn user(&self, user: &User) -> Result<Principal, Failure> {
        let entity = &user.record.entity;
        Ok(Principal {
            tags: Some(user.record.tags.clone()),
            policies: self.reader().user(user)?,
            ..Principal::of(Kind::User, entity, user_arn(self.partition, entity))
        })
    }

    /// Returns a principal that stands for any session of `role`.
    pub fn role(&self, role: &Role) -> Result<Principal, Failure> {
        let entity = &role.record.entity;
        let session = session_arn(self.partition, entity, ANYBODY);
        Ok(Principal {
            tags: (!role.trust.could_allow("sts:TagSession")).then(|| role.record.tags.clone()),
            policies: self.reader().role(role)?,
            session: (session, format!("{}:{ANYBODY}", entity.id)),
            ..Principal::of(Kind::Role, entity, role_arn(self.partition, entity))
        })
    }

    /// Returns a member of `group` who has no other policies.
    pub fn group(&self, group: &Group) -> Result<Principal, Failure> {
        let mut identity = Vec::new();
        self.reader().group(group, &mut identity)?;
        Ok(self.any_user().holding(identity))
    }

    /// Returns a user without policies.
    pub fn any_user(&self) -> Principal {
        let arn = iam_arn(self.partition, &self.id, &format!("user/{ANYBODY}"));
        Principal::unstored(Kind::AnyUser, self.id, arn)
    }

    async fn names<R: EntityRecord + Send>(
        &self,
    ) -> Result<Vec<(EntityKind, EntityName)>, Failure> {
        let mut names = Vec::new();
        let read =
            |after: Option<&Cursor>, limit| self.records.list_entities::<R>(&self.id, after, limit);
        let take = |record: R| {
            names.push((R::KIND, record.entity().name()));
            ControlFlow::Continue(())
        };
        scan::each(None, read, take).await?;
        Ok(names)
    }

    fn reader(&self) -> Reader<'_> {
        Reader {
            records: self.records,
            account: self.id,
            partition: self.partition,
            uncommitted: self.uncommitted,
        }
    }
}

impl Principal {
    /// Returns whether `request` is allowed for some values of the unknown condition keys.
    pub fn could(&self, request: &Request<'_>) -> bool {
        self.with_case(request, is_possibly_allowed)
    }

    /// Returns whether one of its own policies allows `action` on any resource.
    pub fn could_allow(&self, action: &str) -> bool {
        let mut identity = self.policies.identity.iter();
        identity.any(|named| named.policy.could_allow(action))
    }

    /// Returns whether a change allows more: whether, for some values of the unknown condition
    /// keys, `request` was denied before and is allowed now. `former` is the principal and the
    /// request before the change. If it is `None`, nothing counts as allowed before.
    pub fn gains(&self, request: &Request<'_>, former: Option<(&Self, &Request<'_>)>) -> bool {
        match former {
            Some((principal, earlier)) => principal.with_case(earlier, |before| {
                self.with_case(request, |after| allows_more(before, after))
            }),
            None => self.could(request),
        }
    }

    /// Returns the same principal with only these policies, and no boundary.
    #[must_use]
    pub fn holding(&self, identity: Vec<Named>) -> Self {
        Self {
            policies: Policies {
                identity,
                ..Policies::default()
            },
            ..self.clone()
        }
    }

    /// Returns this role as its session with the unique ID `id`, which has the form `AROA…:NAME`.
    #[must_use]
    pub fn in_session(&self, id: &str) -> Self {
        let mut session = self.clone();
        id.clone_into(&mut session.session.1);
        session
    }

    /// Returns its name for use in a message, such as `user alice`.
    pub fn label(&self) -> String {
        match self.kind {
            Kind::User => format!("user {}", self.name),
            Kind::Role => format!("role {}", self.name),
            Kind::AnyUser => self.name.clone(),
        }
    }

    fn of(kind: Kind, entity: &Entity, arn: String) -> Self {
        Self {
            kind,
            name: entity.name.clone(),
            id: entity.id.clone(),
            arn,
            tags: None,
            policies: Policies::default(),
            account: entity.account,
            session: Default::default(),
        }
    }

    fn unstored(kind: Kind, account: AccountId, arn: String) -> Self {
        Self {
            kind,
            name: arn.clone(),
            id: account.to_string(),
            session: (arn.clone(), ANYBODY.to_owned()),
            arn,
            tags: None,
            policies: Policies::default(),
            account,
        }
    }

    fn with_case(&self, request: &Request<'_>, ask: impl FnOnce(&Case<'_>) -> bool) -> bool {
        let (arn, kind) = match self.kind {
            Kind::User | Kind::AnyUser => (&self.arn, CallerKind::User { id: &self.id }),
            Kind::Role => (
                &self.session.0,
                CallerKind::RoleSession {
                    role_arn: &self.arn,
                    role_id: &self.id,
                    session_id: &self.session.1,
                },
            ),
        };
        let identity = Vec::from_iter(self.policies.identity.iter().map(|named| &*named.policy));
        ask(&Case {
            action: request.action,
            resource: Resource {
                arn: Some(request.arn),
                owner: request.owner,
            },
            caller: &Caller {
                account: self.account,
                arn,
                kind,
            },
            context: &Keys(self, request),
            // Guardrails are ignored. Only an operator can change one, and that change is reported
            // as an event of its own.
            guardrails: &[],
            resource_policy: request.policy,
            identity: &identity,
            boundary: self.policies.boundary.as_ref().map(|named| &*named.policy),
            session: None,
            grants: request.grants,
        })
    }
}

impl Principal {
    /// Returns the values of the condition key `key` if it describes the principal, and otherwise
    /// `None`.
    ///
    /// The result is `Undetermined` if the values are unknown, or the caller can choose them.
    fn fixed(&self, key: &str) -> Option<Result<Values<'_>, Undetermined>> {
        if let Some(name) = key.strip_prefix("aws:principaltag/") {
            let tags = self.tags.as_ref().ok_or(Undetermined);
            let tag = tags.map(|tags| tags.iter().find(|tag| folds_to(&tag.key, name)));
            return Some(tag.map(|tag| tag.map_or(Values::Absent, |tag| one(&tag.value))));
        }
        let is_stored = self.id != self.account.as_str();
        let value = match (key, self.kind) {
            ("aws:username", Kind::User | Kind::AnyUser) => self.arn.rsplit('/').next(),
            ("aws:username", _) => return Some(Ok(Values::Absent)),
            ("aws:principalisawsservice", _) => Some("false"),
            ("aws:principaltype", Kind::User) => Some("User"),
            ("aws:principaltype", Kind::Role) => Some("AssumedRole"),
            ("aws:principalarn", Kind::User | Kind::Role) => Some(self.arn.as_str()),
            ("aws:userid", Kind::User) if is_stored => Some(self.id.as_str()),
            ("aws:principalaccount" | "kms:calleraccount", _) => Some(self.account.as_str()),
            ("aws:principalarn" | "aws:principaltype" | "aws:userid", _) => None,
            _ => return None,
        };
        Some(value.map(one).ok_or(Undetermined))
    }
}

impl Context for Principal {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        self.fixed(key).unwrap_or(Err(Undetermined))
    }
}

impl Context for Keys<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let Self(principal, request) = self;
        if let Some((_, name)) = key.split_once(":resourcetag/") {
            let tags = request.tags.ok_or(Undetermined)?.iter();
            let values = tags.map(|tag| (tag.key.as_str(), one(&tag.value)));
            return Ok(Values::named(values, name));
        }
        match key {
            "aws:resourceaccount" => Ok(one(request.owner.as_str())),
            key => principal.values(key),
        }
    }
}

impl Budget {
    pub fn new(decisions_max: usize) -> Self {
        Self {
            decisions_max,
            spent: 0,
            paused_at: 0,
        }
    }

    /// Charges for `decisions` and one cheap step, and periodically yields to other calls.
    pub async fn spend(&mut self, decisions: usize) -> Result<(), Unchecked> {
        self.spent += 1 + decisions * DECISION_COST;
        if self.spent > self.decisions_max * DECISION_COST {
            return Err(Unchecked::TooLarge);
        }
        if self.spent - self.paused_at > DECISIONS_AT_ONCE * DECISION_COST {
            self.paused_at = self.spent;
            Box::pin(aside()).await;
        }
        Ok(())
    }
}

impl Unchecked {
    /// Logs the cause, and returns it as the end of a sentence.
    pub fn report(&self) -> &'static str {
        match self {
            Self::Failed(failure) => {
                tracing::warn!(%failure, "cannot judge a change of permissions");
                "could not be checked, because a record cannot be read"
            }
            Self::TooLarge => "could not be checked, because the account is too large",
        }
    }
}

impl From<Failure> for Unchecked {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

fn one(value: &str) -> Values<'_> {
    Values::One(Cow::Borrowed(value))
}
