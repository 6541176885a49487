//! Follows a principal into the sessions that it starts, and into those that they start. A session
//! is identified by its access key ID, because anyone can choose another person's session name.

use std::cell::RefCell;

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;

use super::{Event, Filter, events};
use crate::log::Summary;
use crate::name::{Name, hashes};
use crate::record::{IdentityKind, Outcome, Record};
use crate::synonyms::Synonyms;

/// The operations with which a signed caller starts a session.
pub(crate) const STARTING_OPERATIONS: [&str; 3] =
    ["AssumeRole", "GetFederationToken", "GetSessionToken"];

/// The events that a resolving filter selects to follow sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SessionQuery {
    /// The starts of the principal's further sessions, besides the events that reveal synonyms.
    #[n(0)]
    StartsAndSynonyms,
    /// Only those starts.
    #[n(1)]
    Starts,
    /// The calls with which any role session started another.
    #[n(2)]
    Chained,
    /// The calls of unattributed sessions that began before this time, in Unix milliseconds.
    #[n(3)]
    OlderThan(#[n(0)] i64),
}

/// Returns the access key ID of the session that a signed call started.
pub fn started_session(record: &Record) -> Option<&str> {
    if record.service != "sts"
        || record.outcome != Outcome::Success
        || !STARTING_OPERATIONS.contains(&record.operation.as_str())
    {
        return None;
    }
    response_text(record, "credentials", "accessKeyId")
}

/// Hashes the names of the caller, if the call started a session.
pub(crate) fn starter_hashes(record: &Record) -> Vec<u32> {
    let found = RefCell::new(Vec::new());
    if started_session(record).is_some()
        && let Some(event) = events(record).first()
    {
        event.has_principal(&|name| {
            found.borrow_mut().extend(hashes(name.id));
            false
        });
    }
    found.into_inner()
}

impl Filter {
    /// Returns when the caller's session began, if only the record of that start can tell whether
    /// the session is the principal's.
    pub fn unattributed_since(&self, event: &Event<'_>) -> Option<UnixMillis> {
        let session = event.identity()?.session.as_ref()?;
        let is_assumed = session.role.is_some() && session.provider.is_none();
        (is_assumed && self.principal.is_some() && !self.is_caller(event))
            .then_some(session.created)
    }

    /// Returns whether the principal made the call, itself or in one of its sessions.
    pub(super) fn is_caller(&self, event: &Event<'_>) -> bool {
        event
            .access_key_id()
            .is_some_and(|id| self.synonyms.sessions.contains(id))
            || event.has_principal(&|name| self.is_principal(name))
    }

    /// Returns the session that the principal started in `event`, unless its calls match already.
    pub(super) fn session_in(&self, event: &Event<'_>) -> Option<Synonyms> {
        let record = event.record;
        let id = self.session_query.and(started_session(record))?;
        if self.synonyms.sessions.contains(id) || !self.is_caller(event) {
            return None;
        }
        let role_session = response_text(record, "assumedRoleUser", "arn").map(Name::of);
        let caller = role_session.unwrap_or_else(|| Name::of(&record.identity.arn));
        let is_foreign = caller.account != event.recipient.as_str();
        // The removal of a user needs each session, even one that is named after the user's ID.
        let is_user_id = self.principals().any(|name| name.starts_with("AIDA"));
        let is_matched = !is_user_id
            && (self.is_principal(caller) || self.is_principal(Name::plain(caller.account)));
        (is_foreign || !is_matched).then(|| Synonyms {
            sessions: [id.to_owned()].into(),
            has_foreign_session: is_foreign,
            ..Synonyms::default()
        })
    }

    /// Returns whether this resolving filter selects `event`.
    pub(super) fn resolves(&self, event: &Event<'_>) -> bool {
        match self.session_query {
            None | Some(SessionQuery::StartsAndSynonyms) => {
                self.synonyms_in(event) != Synonyms::default()
            }
            Some(SessionQuery::Starts) => self.session_in(event).is_some(),
            Some(SessionQuery::Chained) => {
                event.record.identity.kind == IdentityKind::AssumedRole
                    && started_session(event.record).is_some()
            }
            Some(SessionQuery::OlderThan(time)) => self
                .unattributed_since(event)
                .is_some_and(|start| start.0 < time),
        }
    }

    /// Returns false only if this resolving filter selects no event of the summarized records.
    pub(super) fn may_resolve(&self, summary: &Summary) -> bool {
        let has_link = || {
            self.principals()
                .chain(self.resources())
                .any(|name| summary.may_link(name))
        };
        let has_start = || {
            self.principals()
                .chain(&self.synonyms.sessions)
                .any(|name| summary.may_start_session(name))
        };
        match self.session_query {
            None => has_link(),
            Some(SessionQuery::StartsAndSynonyms) => has_link() || has_start(),
            Some(SessionQuery::Starts) => has_start(),
            Some(SessionQuery::Chained) => summary.may_name("AssumeRole"),
            Some(SessionQuery::OlderThan(_)) => true,
        }
    }
}

fn response_text<'r>(record: &'r Record, object: &str, member: &str) -> Option<&'r str> {
    record
        .response
        .as_ref()?
        .get(object)?
        .get(member)?
        .as_text()
}
