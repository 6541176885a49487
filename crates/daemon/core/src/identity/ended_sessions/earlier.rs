//! Ends the sessions whose tokens were issued before stored version 5. Those tokens name no
//! sources. They name only an [origin](crate::identity::Caller::origin) or, for a root, how often
//! the root's credentials had been reset.
//!
//! Nothing here is written once the store has version 5.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::session_name;
use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, Table};

use super::{FEDERATION, OWN_SESSION, Source};
use crate::failure::Failure;
use crate::identity::accounts::TEMPORARY_PREFIX;
use crate::storage::records::{SessionOf, SessionRecord};
use crate::storage::repository::{Changes, Repository};
use crate::storage::session_source::SessionSource;

const CACHE_GROUP: &str = "ended sessions";
/// The prefix of the origin of a person who signs in through an identity provider.
pub(in crate::identity) const SIGN_IN_PREFIX: &str = "sso/";
const ORIGINS_PER_COMMIT: usize = 128;

/// Marks an origin whose sessions have ended. It does not record when that happened, and so is
/// never deleted.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EndedSessionsRecord {}

/// Ends the role sessions of `origins`. If an origin is a user, this takes effect only once the
/// user is deleted, so that the user can still assume roles if its removal is abandoned.
pub async fn end(records: &Repository, origins: &BTreeSet<String>) -> Result<(), Failure> {
    let mut unmarked = Vec::new();
    for origin in origins {
        if !is_marked(records, origin)? {
            unmarked.push(origin);
        }
    }
    for chunk in unmarked.chunks(ORIGINS_PER_COMMIT) {
        let mut changes = Changes::default().using_reserve();
        for origin in chunk {
            changes = changes
                .put(store_name(origin), Expect::Absent, &EndedSessionsRecord {})
                .indexing(CACHE_GROUP, origin.as_bytes());
        }
        records.commit(changes).await?;
    }
    Ok(())
}

/// Returns the origin of the sessions that `person` starts through an identity provider from now
/// on. An ended origin stays ended, so the origin contains the number of times that the person was
/// removed. A person who returns thus gets a new origin and can sign in, without any comparison of
/// times.
pub fn origin_of_person(
    records: &Repository,
    account: AccountId,
    person: &str,
) -> Result<String, Failure> {
    let name = session_name(person).to_ascii_lowercase();
    let mut removals = 0_u64;
    loop {
        let origin = format!("{SIGN_IN_PREFIX}{account}/{name}/{removals}");
        if !is_marked(records, &origin)? {
            return Ok(origin);
        }
        removals += 1;
    }
}

/// Returns whether [`end`] has ended the sessions of `origin`.
pub fn has_origin_ended(records: &Repository, origin: &str) -> Result<bool, Failure> {
    Ok(is_marked(records, origin)? && records.user_with_id(origin)?.is_none())
}

/// Returns the origin of `session`: the user or person who started its chain of roles, or else the
/// access key ID of the chain's first session. See [`crate::identity::Caller::origin`].
pub(in crate::identity) fn origin(session: &SessionRecord) -> Option<&str> {
    let is_assumed = matches!(session.of, SessionOf::Role(_))
        && session.provider.is_none()
        && session.access_key_id.starts_with(TEMPORARY_PREFIX);
    let own = is_assumed.then_some(session.access_key_id.as_str());
    session.started_by.as_deref().or(own)
}

/// Returns whether `session` was ended by the means of stored versions before 5: through its
/// origin, or by a reset of its root.
pub(super) fn has_ended(records: &Repository, session: &SessionRecord) -> Result<bool, Failure> {
    if let Some(origin) = origin(session) {
        return has_origin_ended(records, origin);
    }
    let (SessionOf::Root(account) | SessionOf::FederatedByRoot(account)) = &session.of else {
        return Ok(false);
    };
    Ok(session.root_resets != records.root_resets(account)?)
}

/// Returns every source that `session` may have. The token does not name the intermediate roles of
/// a chain, so its origin is treated as having assumed the session's role directly.
pub(super) fn sources_of(session: &SessionRecord) -> Vec<SessionSource> {
    let of_user = |id: &str, right: &str| {
        vec![
            Source::UnnamedAccessKey(id).using(None),
            Source::User(id).using(Some(right)),
        ]
    };
    let role = match &session.of {
        SessionOf::Root(account) | SessionOf::FederatedByRoot(account) => {
            return vec![Source::Root(*account).using(None)];
        }
        SessionOf::User(id) => return of_user(id, OWN_SESSION),
        SessionOf::FederatedByUser(id) => return of_user(id, FEDERATION),
        SessionOf::Role(id) => id,
    };
    let mut sources = match session.started_by.as_deref() {
        Some(origin) if origin.starts_with(SIGN_IN_PREFIX) => {
            let (person, _removals) = origin.rsplit_once('/').unwrap_or_default();
            let person = SessionSource {
                name: person.to_owned(),
                right: None,
            };
            let is_chained = session.provider.is_none();
            let provider = is_chained.then(|| Source::UnnamedProvider.using(None));
            provider.into_iter().chain([person]).collect()
        }
        Some(id) if id.starts_with(TEMPORARY_PREFIX) => {
            vec![Source::EarlierSession(id).using(None)]
        }
        Some(user) => of_user(user, role),
        None => Vec::new(),
    };
    let provider = session.provider.as_deref();
    let host = provider.and_then(|arn| arn.split_once(":oidc-provider/"));
    sources.extend(host.map(|(_, host)| Source::Provider(host).using(None)));
    let account = session.role.as_ref().map(|entity| entity.account);
    sources.extend(account.map(|account| Source::Role(account, role).using(Some(OWN_SESSION))));
    sources.push(Source::EarlierSession(&session.access_key_id).using(None));
    sources
}

fn is_marked(records: &Repository, origin: &str) -> Result<bool, Failure> {
    // Every call of a session without sources checks this, so the absence of a record is cached
    // too.
    let cached = records.member(CACHE_GROUP, origin.as_bytes(), || {
        let found = records.read::<EndedSessionsRecord>(&store_name(origin))?;
        Ok(Some(found.is_some()))
    })?;
    Ok(cached.is_some_and(|is_marked| *is_marked))
}

fn store_name(origin: &str) -> Name {
    Name::new(Table::EndedSessions, &[origin.as_bytes()])
}
