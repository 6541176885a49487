//! The sources of a session: the credentials and identities from which it derives.

use std::borrow::Cow;

use strongroom_audit::cloudtrail::session_name;
use strongroom_aws::error::QueryException;
use strongroom_base::id::AccountId;

use super::{MarksRecord, NO_MARK, earlier, have_ended, is_possible};
use crate::failure::{Failure, refuse, refuse_with};
use crate::identity::oidc::WebIdentity;
use crate::identity::{Caller, Identity};
use crate::storage::records::{Entity, SessionOf, SessionRecord};
use crate::storage::repository::Repository;
use crate::storage::session_source::{SessionSource, SessionSources};

/// The right to start the session of a federated user.
pub const FEDERATION: &str = "federation";
/// The pseudo-right of a user or role to hold a session as itself. No policy grants it.
pub const OWN_SESSION: &str = "self";
/// The maximum number of sources of one session. Each is listed once, so roles that assume each
/// other in a cycle do not lengthen the list.
const SOURCES_MAX: usize = 128;

/// A credential or identity from which sessions derive.
#[derive(Clone, Copy)]
pub enum Source<'s> {
    /// A long-term access key, by its ID.
    AccessKey(&'s str),
    /// The root of an account.
    Root(AccountId),
    /// A user, by its unique ID.
    User(&'s str),
    /// A role, by its unique ID.
    Role(AccountId, &'s str),
    /// An identity provider, by its host and path.
    Provider(&'s str),
    /// A person who signs in to an account through any identity provider, by name.
    Person(AccountId, &'s str),
    /// A role session whose token names no sources, by its access key ID.
    EarlierSession(&'s str),
    /// The unknown access key behind a token that names no sources. It stands for any key of the
    /// user with this unique ID.
    UnnamedAccessKey(&'s str),
    /// The unknown identity provider that may have started the role chain of a token that names no
    /// sources. It stands for any provider.
    UnnamedProvider,
}

impl Source<'_> {
    pub(super) fn name(self) -> String {
        match self {
            Self::AccessKey(id) => format!("key/{id}"),
            Self::Root(account) => format!("root/{account}"),
            Self::User(id) => format!("user/{id}"),
            Self::Role(account, id) => format!("role/{account}/{id}"),
            Self::Provider(host) => format!("provider/{host}"),
            Self::Person(account, person) => {
                let name = session_name(person).to_ascii_lowercase();
                format!("{}{account}/{name}", earlier::SIGN_IN_PREFIX)
            }
            Self::EarlierSession(id) => format!("session/{id}"),
            Self::UnnamedAccessKey(user) => format!("any-key/{user}"),
            Self::UnnamedProvider => "any-provider".to_owned(),
        }
    }

    /// Returns whether the session of `caller` derives from this source.
    pub fn is_behind(self, caller: &Caller) -> bool {
        let (name, session) = (self.name(), caller.session.as_ref());
        session.is_some_and(|session| {
            let sources = of(&session.record);
            sources.list.iter().any(|own| own.name == name)
        })
    }

    pub(super) fn using(self, right: Option<&str>) -> SessionSource {
        SessionSource {
            name: self.name(),
            right: right.map(str::to_owned),
        }
    }
}

/// Returns the sources of a session that is about to start, or `None` if the stored version is too
/// old to end sessions by source. The session is started by `web_identity` if that is given, and
/// otherwise by `caller`. `role` is the role that is assumed.
///
/// INVARIANT: the call is authorized again after this function returns. A revocation first removes
/// the source's right, and then gives the source a new mark, which ends all sessions with lower
/// marks. If this function has read that new mark, the session would escape the end. But the right
/// is then already gone, so the second authorization refuses the call.
pub fn sources_for(
    records: &Repository,
    caller: &Caller,
    web_identity: Option<&WebIdentity>,
    session: &SessionOf,
    role: Option<&Entity>,
) -> Result<Option<SessionSources>, Failure> {
    if !is_possible(records)? {
        return Ok(None);
    }
    let right = match session {
        SessionOf::Role(id) => id.as_str(),
        SessionOf::FederatedByRoot(_) | SessionOf::FederatedByUser(_) => FEDERATION,
        SessionOf::Root(_) | SessionOf::User(_) => OWN_SESSION,
    };
    let mark = MarksRecord::read(records)?.latest;
    let (mut list, mut added) = (Vec::new(), Vec::new());
    if let Some(who) = web_identity {
        let person = role.zip(who.person());
        added.extend(person.map(|(role, name)| Source::Person(role.account, name).using(None)));
        added.push(Source::Provider(who.host()).using(None));
    } else {
        match &caller.session {
            Some(parent) => {
                // INVARIANT: no session may start from a parent session that has ended. It would
                // carry the mark of that end, and so stay valid. The caches may not show the end
                // yet, so the parent is checked against the store, after `mark` was read.
                let inherited = of(&parent.record);
                if have_ended(records, &inherited)? {
                    return Err(refuse(QueryException::AccessDenied));
                }
                list = inherited.into_owned().list;
            }
            None => added.push(Source::AccessKey(&caller.access_key_id).using(None)),
        }
        let starter = match &caller.identity {
            Identity::Root => Source::Root(caller.account),
            Identity::Role(..) => Source::Role(caller.account, caller.unique_id()),
            _ => Source::User(caller.unique_id()),
        };
        added.push(starter.using(Some(right)));
    }
    added.extend(role.map(|role| Source::Role(role.account, &role.id).using(Some(OWN_SESSION))));
    for source in added {
        if !list.contains(&source) {
            list.push(source);
        }
    }
    if list.len() > SOURCES_MAX {
        let message = "The chain of roles is too long. Assume this role by a shorter one.";
        return Err(refuse_with(QueryException::Validation, message));
    }
    Ok(Some(SessionSources { mark, list }))
}

/// Returns the sources that a token names, or else those that follow from its other fields.
pub(super) fn of(session: &SessionRecord) -> Cow<'_, SessionSources> {
    match &session.sources {
        Some(sources) => Cow::Borrowed(sources),
        None => Cow::Owned(SessionSources {
            mark: NO_MARK,
            list: earlier::sources_of(session),
        }),
    }
}
