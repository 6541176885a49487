//! The reasons for which a search can miss events.

use std::time::Duration;

use strongroom_audit::cloudtrail::{Fact, Filter};
use strongroom_aws::s3::operation::{Executor, ROUTES};
use strongroom_base::UnixMillis;

/// How long a session can outlast the record of its sign-in.
pub const SESSION_MAX: Duration = Duration::from_secs(12 * 60 * 60);

/// Parts of the names of the operations that use an object or a key, in lower case.
const UNRECORDED: [&str; 6] = ["crypt", "datakey", "object", "sign", "upload", "verify"];

/// Where a search looked for the holders of its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// In the events of one account, and in the store.
    Account,
    /// In the events of all accounts, without the store.
    Folder,
}

/// Why a search is incomplete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    /// Some records cannot be read.
    MissingRecords,
    /// Only the backup target has some records, and it cannot be read.
    Evicted,
    /// A standby has answered calls in the period, and has not copied its log since.
    ServingStandby,
    /// The synonyms exceed their limit.
    TooManySynonyms,
    /// The search began without all synonyms.
    UnresolvedName,
    /// Nothing is known of the resource's name.
    UnknownName,
    /// No call has the principal's name.
    UnknownPrincipal,
    /// The links of an alias are in another account's history.
    ForeignAlias,
    /// Links of the resource's name may have been pruned.
    PrunedName,
    /// The sign-ins that link a subject to its sessions may have been pruned.
    PrunedSignIn,
    /// The principal's sessions exceed their limit.
    TooManySessions,
    /// The principal assumed a role of another account.
    ForeignSession,
    /// Nothing was found, but some uses of the resource leave no record.
    UnrecordedUse,
}

impl Gap {
    /// Judges the names of a search that begins at `start`, for the API and the command line alike.
    ///
    /// A name has a gap unless facts account for its holders. A kind of name that neither the log
    /// nor the store resolves is therefore reported without being listed here.
    pub fn of_names(
        filter: &Filter,
        scope: Scope,
        pruned_before: Option<UnixMillis>,
        start: UnixMillis,
    ) -> Option<Self> {
        let has = |fact| filter.synonyms.facts.contains(&fact);
        if filter.synonyms.is_truncated {
            return Some(Self::TooManySynonyms);
        }
        if filter.resource_label().is_some() {
            let has_holder = has(Fact::Identifier) || has(Fact::Current) || has(Fact::Created);
            let has_all_holders = has_holder && (scope == Scope::Account || has(Fact::Unique));
            if scope == Scope::Account && has(Fact::Foreign) {
                return Some(Self::ForeignAlias);
            }
            if pruned_before.is_some() && !has_all_holders
                || has(Fact::Moved) && !has(Fact::Created)
            {
                return Some(Self::PrunedName);
            }
        }
        if filter.resource.is_some() && !has(Fact::Logged) && !has(Fact::Current) {
            return Some(Self::UnknownName);
        }
        if filter.principal.is_some() && !has(Fact::Principal) {
            return Some(Self::UnknownPrincipal);
        }
        let may_be_subject = filter.principal.is_some() && !has(Fact::Caller);
        (may_be_subject && pruned_before.is_some_and(|time| start < time.plus(SESSION_MAX)))
            .then_some(Self::PrunedSignIn)
    }

    /// Judges a search that has found no event. Only one for a use can have missed it.
    pub fn of_empty_result(filter: &Filter) -> Option<Self> {
        let is_use = |operation: &String| {
            let operation = operation.to_ascii_lowercase();
            UNRECORDED.iter().any(|part| operation.contains(part))
        };
        let seeks_use = filter.operations.is_empty() || filter.operations.iter().any(is_use);
        let seeks_object_call = ROUTES.iter().any(|route| {
            let is_route = |name: &String| name.eq_ignore_ascii_case(route.operation.name());
            route.executor == Executor::Gateway && filter.operations.iter().any(is_route)
        });
        (seeks_object_call || filter.synonyms.has_unrecorded_uses && seeks_use)
            .then_some(Self::UnrecordedUse)
    }

    /// Returns the cause and the remedy.
    pub fn message(self) -> &'static str {
        match self {
            Self::MissingRecords => {
                "A node is absent, or the audit log is damaged or has a gap. An operator can check with `strongroom status` and `strongroom audit verify`."
            }
            Self::Evicted => {
                "Only the backup target has the older records, and the server cannot read them now. An operator can check with `strongroom status`."
            }
            Self::ServingStandby => {
                "A standby at another site may have answered calls in this period, and its log has not arrived. An operator can check with 'strongroom status' there, or search there with 'strongroom audit list'."
            }
            Self::TooManySessions => {
                "This principal has started too many sessions to follow them all. Search a shorter period, search for the role, or ask an operator to search on the server."
            }
            Self::ForeignSession => {
                "This principal assumed a role of another account, whose history has the calls of that session. Search there for the principal's unique ID, or ask an operator to search on the server."
            }
            Self::UnrecordedUse => {
                "Some uses are not recorded. A call on an object appears only as its call of KMS, unless a trail selects data events, which are in the trail's files."
            }
            Self::TooManySynonyms => {
                "Too many resources or sessions have had this name. Search for one ARN at a time."
            }
            Self::UnresolvedName => {
                "The history of this name could not be followed to its end. Search for one ARN at a time."
            }
            Self::UnknownName => {
                "No call in this log has used this name. Check its spelling and Region, or search for the resource's current ARN. If this is that ARN, the log has no call on the resource."
            }
            Self::UnknownPrincipal => {
                "No call was made under this name in this log. Check its spelling and Region. For a renamed user, search for the current name; for another account's user or role, search for that account's ID. Otherwise, it has made no call that this log records."
            }
            Self::ForeignAlias => {
                "This alias belongs to another account, so your history does not say which keys have had it. Search for the ARN of each key."
            }
            Self::PrunedName => {
                "The log may no longer say which resources have had this name. Search for the ARN of each key or other resource."
            }
            Self::PrunedSignIn => {
                "The log may no longer say which sessions belong to this name. Search for the role or the session's name, or start 12 hours after the history begins."
            }
        }
    }
}
