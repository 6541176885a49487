//! The authenticated caller, and the attributes of it that policies can test. `policy` decides its
//! permissions.

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, Region};
use strongroom_policy::{self as policy, CallerKind, CompiledPolicy, Grammar, folded, folds_to};

use super::ended_sessions::{Validity, earlier};
use super::principals::{federated_user_arn, role_arn, root_arn, session_arn, user_arn};
use super::{Role, User, compile};
use crate::failure::{Failure, Unreadable, refuse};
use crate::identity::accounts::{LONG_TERM_PREFIX, TEMPORARY_PREFIX};
use crate::identity::oidc::WebIdentity;
use crate::storage::records::{AccessKeyRecord, SessionOf, SessionRecord, TagRecord};
use crate::storage::repository::Repository;

/// An authenticated principal.
#[derive(Clone)]
pub struct Caller {
    /// The account.
    pub account: AccountId,
    /// The ID of the access key that signed the request. Empty for an unsigned request, and for a
    /// service on its own socket.
    pub access_key_id: String,
    /// The principal's ARN, or for a service, its name.
    pub arn: String,
    /// The value of aws:userid: the account for a root, `AIDA…` for a user, `AROA…:name` for a role
    /// session, and `account:name` for a federated user.
    pub user_id: String,
    /// The kind of principal, with its user or role.
    pub identity: Identity,
    /// The session that temporary credentials belong to.
    pub session: Option<Arc<Session>>,
}

/// The kind of a caller, with its user or role.
#[derive(Clone)]
pub enum Identity {
    /// The root of the account.
    Root,
    /// A user.
    User(Arc<User>),
    /// A session of a role, with the role's ARN.
    Role(Arc<Role>, String),
    /// A federated user, with the user who started the session, or `None` for the root.
    FederatedUser(Option<Arc<User>>),
    /// A service.
    Service,
    /// The sender of an unsigned request with an OIDC token, with the token's subject once it is
    /// verified.
    Web(Option<Arc<WebIdentity>>),
    /// A session of a deleted role, with the role's former ARN. It may only call GetCallerIdentity.
    FormerRole(String),
    /// An unauthenticated caller, to which only resource policies apply.
    Anonymous,
}

/// A session with its inline policy compiled.
pub struct Session {
    /// The contents of its token.
    pub record: SessionRecord,
    /// Its inline policy.
    pub policy: Option<Arc<CompiledPolicy>>,
    validity: Validity,
}

impl Session {
    /// Creates a session from the contents of its token. Fails if its session policy is unreadable.
    pub fn new(record: SessionRecord) -> Result<Self, Unreadable> {
        let policy = record.policy.as_deref();
        let policy = policy.map(|document| compile(document, Grammar::Identity).map(Arc::new));
        Ok(Self {
            policy: policy.transpose()?,
            record,
            validity: Validity::default(),
        })
    }

    /// Returns whether the session was revoked, by ending one of the credentials or identities that
    /// it derives from (see `ended_sessions`).
    pub(super) fn is_revoked(&self, records: &Repository) -> Result<bool, Failure> {
        self.validity.has_ended(records, &self.record)
    }
}

fn gone() -> Failure {
    refuse(KmsException::AccessDenied)
}

impl Caller {
    /// Returns the root of `account`, in the partition of `region`.
    pub fn root(account: AccountId, access_key_id: String, region: &Region) -> Self {
        Self {
            account,
            access_key_id,
            arn: root_arn(region.partition(), &account),
            user_id: account.as_str().to_owned(),
            identity: Identity::Root,
            session: None,
        }
    }

    /// Returns `user` as a caller.
    pub fn user(user: Arc<User>, access_key_id: String, region: &Region) -> Self {
        let entity = &user.record.entity;
        Self {
            account: entity.account,
            access_key_id,
            arn: user_arn(region.partition(), entity),
            user_id: entity.id.clone(),
            identity: Identity::User(user),
            session: None,
        }
    }

    /// Returns a service that calls over its own socket and acts in `account`.
    pub fn service(principal: &str, account: AccountId) -> Self {
        Self {
            account,
            access_key_id: String::new(),
            arn: principal.to_owned(),
            user_id: principal.to_owned(),
            identity: Identity::Service,
            session: None,
        }
    }

    /// Returns the sender of an unsigned request with an OIDC token for `account`. `provider` is
    /// the host or ARN by which trust policies name the provider; an empty string matches none.
    pub fn web_identity(
        account: AccountId,
        provider: &str,
        identity: Option<Arc<WebIdentity>>,
    ) -> Self {
        Self {
            account,
            access_key_id: String::new(),
            arn: provider.to_owned(),
            user_id: String::new(),
            identity: Identity::Web(identity),
            session: None,
        }
    }

    /// Returns an anonymous caller of a resource that belongs to `owner`.
    pub fn anonymous(owner: AccountId) -> Self {
        Self {
            account: owner,
            access_key_id: String::new(),
            arn: String::new(),
            user_id: "anonymous".to_owned(),
            identity: Identity::Anonymous,
            session: None,
        }
    }

    /// Returns the owner of a long-term access key, or `None` if its user was deleted.
    pub(crate) fn of_access_key(
        records: &Repository,
        key: &AccessKeyRecord,
        region: &Region,
    ) -> Result<Option<Self>, Failure> {
        let Some(id) = &key.user else {
            return Ok(Some(Self::root(key.account, key.id.clone(), region)));
        };
        let user = records.user_with_id(id)?;
        Ok(user.map(|user| Self::user(user, key.id.clone(), region)))
    }

    /// Returns the caller of `session`, or `None` if the session was ended, or its user or role
    /// deleted.
    pub fn of_session(
        records: &Repository,
        session: Arc<Session>,
        region: &Region,
    ) -> Result<Option<Self>, Failure> {
        if session.is_revoked(records)? {
            return Ok(None);
        }
        let key_id = session.record.access_key_id.clone();
        let caller = match &session.record.of {
            SessionOf::Root(account) => Some(Self::root(*account, key_id, region)),
            SessionOf::User(id) => {
                let user = records.user_with_id(id)?;
                user.map(|user| Self::user(user, key_id, region))
            }
            SessionOf::Role(id) => {
                let role = records.role_with_id(id)?;
                role.map(|role| Self::role(role, &session.record, region))
            }
            SessionOf::FederatedByRoot(account) => {
                Some(Self::federated(*account, None, &session.record, region))
            }
            SessionOf::FederatedByUser(id) => {
                let user = records.user_with_id(id)?;
                user.map(|user| {
                    let account = user.record.entity.account;
                    Self::federated(account, Some(user), &session.record, region)
                })
            }
        };
        Ok(caller.map(|caller| Self {
            session: Some(session),
            ..caller
        }))
    }

    /// Returns the caller of a session whose role was deleted. Returns `None` for other kinds of
    /// session, and for tokens that do not record their role.
    ///
    /// At AWS, GetCallerIdentity still answers a session whose role was deleted. No service but STS
    /// may accept this caller.
    pub(crate) fn of_former_role(session: Arc<Session>, region: &Region) -> Option<Self> {
        let record = &session.record;
        let SessionOf::Role(id) = &record.of else {
            return None;
        };
        let (role, partition) = (record.role.as_ref()?, region.partition());
        Some(Self {
            account: role.account,
            access_key_id: record.access_key_id.clone(),
            arn: session_arn(partition, role, &record.name),
            user_id: format!("{id}:{}", record.name),
            identity: Identity::FormerRole(role_arn(partition, role)),
            session: Some(session),
        })
    }

    /// Reloads the caller from the current records, because a call may have waited since
    /// authentication.
    ///
    /// Errors: AccessDeniedException if its access key or session is no longer valid, or its user
    /// or role was deleted.
    pub fn now(&self, records: &Repository) -> Result<Cow<'_, Self>, Failure> {
        self.require_access_key(records)?;
        if let Some(session) = &self.session
            && session.is_revoked(records)?
        {
            return Err(gone());
        }
        let identity = match &self.identity {
            Identity::User(known) => self.user_now(records, known)?.map(Identity::User),
            Identity::FederatedUser(Some(known)) => {
                let now = self.user_now(records, known)?;
                now.map(|now| Identity::FederatedUser(Some(now)))
            }
            Identity::Role(known, arn) => {
                let now = records.role_with_id(&known.record.entity.id)?;
                let now = now.ok_or_else(gone)?;
                let is_known = Arc::ptr_eq(&now, known);
                (!is_known).then(|| Identity::Role(now, arn.clone()))
            }
            Identity::Root
            | Identity::FederatedUser(None)
            | Identity::Service
            | Identity::Web(_)
            | Identity::FormerRole(_)
            | Identity::Anonymous => None,
        };
        Ok(match identity {
            Some(identity) => Cow::Owned(self.with(identity)),
            None => Cow::Borrowed(self),
        })
    }

    /// Requires a long-term access key to be active. A session is checked with
    /// `Session::is_revoked` instead. An ID without the long-term prefix has no record to check,
    /// because it belongs to a development server's caller or to a service.
    fn require_access_key(&self, records: &Repository) -> Result<(), Failure> {
        if self.session.is_some() || !self.access_key_id.starts_with(LONG_TERM_PREFIX) {
            return Ok(());
        }
        let key = records.access_key(&self.access_key_id)?;
        match key.is_some_and(|key| !key.record.inactive) {
            true => Ok(()),
            false => Err(gone()),
        }
    }

    /// Returns the current record of the user `known`, or `None` if it is unchanged. Fails if the
    /// user was deleted.
    fn user_now(
        &self,
        records: &Repository,
        known: &Arc<User>,
    ) -> Result<Option<Arc<User>>, Failure> {
        let now = records.user_with_id(&known.record.entity.id)?;
        let now = now.ok_or_else(gone)?;
        Ok(Some(now).filter(|now| !Arc::ptr_eq(now, known)))
    }

    /// Returns this caller with an updated user or role. A renamed user gets a new ARN.
    fn with(&self, identity: Identity) -> Self {
        let arn = match &identity {
            Identity::User(user) => user_arn(self.partition(), &user.record.entity),
            _ => self.arn.clone(),
        };
        Self {
            arn,
            identity,
            ..self.clone()
        }
    }

    fn role(role: Arc<Role>, session: &SessionRecord, region: &Region) -> Self {
        let entity = &role.record.entity;
        let arn = role_arn(region.partition(), entity);
        Self {
            account: entity.account,
            access_key_id: session.access_key_id.clone(),
            arn: session_arn(region.partition(), entity, &session.name),
            user_id: format!("{}:{}", entity.id, session.name),
            identity: Identity::Role(role, arn),
            session: None,
        }
    }

    fn federated(
        account: AccountId,
        user: Option<Arc<User>>,
        session: &SessionRecord,
        region: &Region,
    ) -> Self {
        Self {
            account,
            access_key_id: session.access_key_id.clone(),
            arn: federated_user_arn(region.partition(), &account, &session.name),
            user_id: format!("{account}:{}", session.name),
            identity: Identity::FederatedUser(user),
            session: None,
        }
    }

    /// Returns the caller in the form that `policy` evaluates.
    pub fn principal(&self) -> policy::Caller<'_> {
        let kind = match &self.identity {
            Identity::Root => CallerKind::Root,
            Identity::User(_) => CallerKind::User { id: &self.user_id },
            Identity::Role(role, arn) => CallerKind::RoleSession {
                role_arn: arn,
                role_id: &role.record.entity.id,
                session_id: &self.user_id,
            },
            Identity::FederatedUser(_) => CallerKind::FederatedUser,
            Identity::Service => CallerKind::Service {
                principal: &self.arn,
            },
            Identity::Web(_) => CallerKind::WebIdentity {
                provider: &self.arn,
            },
            // An empty provider matches no principal, not even `*`.
            Identity::FormerRole(_) => CallerKind::WebIdentity { provider: "" },
            // A service without a name matches `*`, and no account's policies apply to it.
            Identity::Anonymous => CallerKind::Service { principal: "" },
        };
        policy::Caller {
            account: self.account,
            arn: &self.arn,
            kind,
        }
    }

    /// Returns the partition of the Region that was called.
    pub fn partition(&self) -> &str {
        let mut parts = self.arn.split(':');
        match (parts.next(), parts.next()) {
            (Some("arn"), Some(partition)) => partition,
            _ => "aws",
        }
    }

    /// Returns the unique ID of its user or role, without the name of a session. A root and a
    /// federated user have the ID of their account.
    pub fn unique_id(&self) -> &str {
        self.user_id.split(':').next().unwrap_or_default()
    }

    /// Returns aws:PrincipalArn. For a role session, that is the role's ARN.
    pub fn principal_arn(&self) -> &str {
        match &self.identity {
            Identity::Role(_, arn) | Identity::FormerRole(arn) => arn,
            Identity::Root
            | Identity::User(_)
            | Identity::FederatedUser(_)
            | Identity::Service
            | Identity::Web(_)
            | Identity::Anonymous => &self.arn,
        }
    }

    /// aws:PrincipalType.
    pub(crate) fn principal_type(&self) -> &'static str {
        match self.identity {
            Identity::Root => "Account",
            Identity::User(_) => "User",
            Identity::Role(..) | Identity::FormerRole(_) => "AssumedRole",
            Identity::FederatedUser(_) => "FederatedUser",
            Identity::Service => "Service",
            Identity::Web(_) => "FederatedUser",
            Identity::Anonymous => "Anonymous",
        }
    }

    /// Returns the value of aws:PrincipalTag for the lowercase `key`. Session tags take precedence
    /// over those of the user or role.
    pub fn tag(&self, key: &str) -> Option<&str> {
        let of_session = self.session.as_deref().map(|session| &session.record.tags);
        let own = match &self.identity {
            Identity::User(user) | Identity::FederatedUser(Some(user)) => Some(&user.record.tags),
            Identity::Role(role, _) => Some(&role.record.tags),
            Identity::Root
            | Identity::FederatedUser(None)
            | Identity::Service
            | Identity::Web(_)
            | Identity::FormerRole(_)
            | Identity::Anonymous => None,
        };
        let all = [of_session, own].into_iter().flatten().flatten();
        let named = |tag: &&TagRecord| folds_to(&tag.key, key);
        all.into_iter().find(named).map(|tag| tag.value.as_str())
    }

    /// Returns the session tags that chained sessions inherit.
    pub fn transitive_tags(&self) -> impl Iterator<Item = &TagRecord> {
        let record = self.session.as_deref().map(|session| &session.record);
        let inherited = |session: &'_ SessionRecord, tag: &TagRecord| {
            let mut keys = session.transitive.iter();
            keys.any(|key| folded(key) == folded(&tag.key))
        };
        record.into_iter().flat_map(move |session| {
            let tags = session.tags.iter();
            tags.filter(move |tag| inherited(session, tag))
        })
    }

    /// Returns whether this is a session from GetSessionToken or GetFederationToken without MFA.
    /// Such a session belongs to a user or the root, never to a role.
    pub fn is_user_session(&self) -> bool {
        let is_of_role = matches!(self.identity, Identity::Role(..) | Identity::FormerRole(_));
        self.session.is_some() && !is_of_role && self.second_factor().is_none()
    }

    /// Returns when MFA was verified, if the session began with it.
    ///
    /// IAM User Guide, "Secure API access with MFA": a code lets its user assume a role, but the
    /// role session has no MFA state.
    pub fn second_factor(&self) -> Option<UnixMillis> {
        if matches!(self.identity, Identity::Role(..) | Identity::FormerRole(_)) {
            return None;
        }
        let session = self.session.as_deref()?;
        session.record.second_factor.map(Into::into)
    }

    /// Returns the unique ID of the user who calls, or who started the caller's session.
    pub fn person_id(&self) -> Option<&str> {
        self.origin()
            .filter(|origin| !origin.starts_with(TEMPORARY_PREFIX))
            .filter(|origin| !origin.starts_with(earlier::SIGN_IN_PREFIX))
    }

    /// Returns the *origin* of the role sessions that this caller starts, which identifies the
    /// start of their chain. It is the ID of the caller's user, or of the person who signed in. If
    /// there is neither, or an older session token does not name the user, it is the access key ID
    /// of the first role session in the chain.
    pub fn origin(&self) -> Option<&str> {
        match &self.identity {
            Identity::User(user) | Identity::FederatedUser(Some(user)) => {
                Some(&user.record.entity.id)
            }
            _ => earlier::origin(&self.session.as_ref()?.record),
        }
    }

    /// Returns the source identity of the caller's session, which chained sessions inherit.
    pub fn source_identity(&self) -> Option<&str> {
        let session = self.session.as_deref()?;
        session.record.source_identity.as_deref()
    }
}
