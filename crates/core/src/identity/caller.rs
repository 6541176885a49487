//! Who calls, and what policies may ask of them. Never what they may: that is decided in `policy`.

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
    /// The access key that signed; "" of a service on its own socket.
    pub access_key_id: String,
    /// The principal's ARN; of a service its name.
    pub arn: String,
    /// aws:userid: the account of a root, `AIDA…` of a user, `AROA…:name` of a role's session,
    /// `account:name` of a federated user.
    pub user_id: String,
    /// What it is.
    pub identity: Identity,
    /// The session that temporary credentials belong to.
    pub session: Option<Arc<Session>>,
}

/// What a caller is.
#[derive(Clone)]
pub enum Identity {
    /// The root of the account.
    Root,
    /// A user.
    User(Arc<User>),
    /// A session of a role, with the role's ARN.
    Role(Arc<Role>, String),
    /// A federated user of a user, or of the root.
    FederatedUser(Option<Arc<User>>),
    /// A service.
    Service,
    /// Whoever sends an unsigned request: whom a token vouches for, once it is verified.
    Web(Option<Arc<WebIdentity>>),
    /// A session of a role that is gone, with the ARN that the role had. It may ask who it is, and nothing else.
    FormerRole(String),
    /// Whoever signs nothing. Only policies of resources speak of them.
    Anonymous,
}

/// A session with its inline policy compiled.
pub struct Session {
    /// What its token says.
    pub record: SessionRecord,
    /// Its inline policy.
    pub policy: Option<Arc<CompiledPolicy>>,
    validity: Validity,
}

impl Session {
    /// The session that a token says. Errors: a session policy that cannot be read.
    pub fn new(record: SessionRecord) -> Result<Self, Unreadable> {
        let policy = record.policy.as_deref();
        let policy = policy.map(|document| compile(document, Grammar::Identity).map(Arc::new));
        Ok(Self {
            policy: policy.transpose()?,
            record,
            validity: Validity::default(),
        })
    }

    /// Returns whether one of its sources has ended since it began.
    pub(super) fn is_revoked(&self, records: &Repository) -> Result<bool, Failure> {
        self.validity.has_ended(records, &self.record)
    }
}

fn gone() -> Failure {
    refuse(KmsException::AccessDenied)
}

impl Caller {
    /// The root of `account`; the partition is that of the Region called.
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

    /// The user.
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

    /// A service on its own socket, acting in `account`.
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

    /// Whoever sends an unsigned request about `account`. `provider` is the name under which trust policies may
    /// know who vouches: host or ARN; "" names nobody.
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

    /// Whoever signs nothing, before something that `owner` has.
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

    /// Whose long-term access key it is; `None` when its user is gone.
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

    /// Whose session it is; `None` when the user or role is gone, or the session was ended.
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

    /// Whose session it was, when that was a role that is gone; `None` of all others, and of sessions that do not tell. STS API,
    /// GetCallerIdentity, answers them, and no other service may take them for anybody.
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

    /// The caller as the records have it now: a call may have waited since its signature was verified. Errors:
    /// AccessDeniedException when its access key does not count any more, or its user or role is gone.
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

    /// Sessions are checked by their sources; ids of another form are of development and of services.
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

    /// What `known` is now, if it changed.
    fn user_now(
        &self,
        records: &Repository,
        known: &Arc<User>,
    ) -> Result<Option<Arc<User>>, Failure> {
        let now = records.user_with_id(&known.record.entity.id)?;
        let now = now.ok_or_else(gone)?;
        Ok(Some(now).filter(|now| !Arc::ptr_eq(now, known)))
    }

    /// The same caller with what its user or role is now; a user may have another name.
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

    /// The caller as policies speak of it.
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
            // No policy names nobody, not even by `*`.
            Identity::FormerRole(_) => CallerKind::WebIdentity { provider: "" },
            // As a service without a name: `*` names it, and no account's policies speak of it.
            Identity::Anonymous => CallerKind::Service { principal: "" },
        };
        policy::Caller {
            account: self.account,
            arn: &self.arn,
            kind,
        }
    }

    /// The partition of the Region called.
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

    /// aws:PrincipalArn: of a session of a role, the role's.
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

    /// The tag whose key is `key`, in lower case, for aws:PrincipalTag: those of the session come before those of the user
    /// or role.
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

    /// The tags of the caller's session that sessions it begins inherit.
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

    /// Whether it is a session that GetSessionToken or GetFederationToken began, of a user or the root and not of a role, and that
    /// has no second factor.
    pub fn is_user_session(&self) -> bool {
        let is_of_role = matches!(self.identity, Identity::Role(..) | Identity::FormerRole(_));
        self.session.is_some() && !is_of_role && self.second_factor().is_none()
    }

    /// When the second factor of the caller's session was verified, if it began with one. IAM User Guide, "Secure API access with MFA":
    /// a code lets its user into a role, and says nothing of the role's session.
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

    /// Returns the ID that the role sessions which it starts have as their origin: that of its user or
    /// of the person who signed in, or else the access key ID of the first assumed role in its chain. Tokens of 0.5.0 name no user.
    pub fn origin(&self) -> Option<&str> {
        match &self.identity {
            Identity::User(user) | Identity::FederatedUser(Some(user)) => {
                Some(&user.record.entity.id)
            }
            _ => earlier::origin(&self.session.as_ref()?.record),
        }
    }

    /// The source identity of the caller's session, which sessions it begins inherit.
    pub fn source_identity(&self) -> Option<&str> {
        let session = self.session.as_deref()?;
        session.record.source_identity.as_deref()
    }
}
