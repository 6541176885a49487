//! The filters of a search, which the server and the command line share.

use minicbor::{Decode, Encode};

use super::assets::{folder_mark, may_change_folder_of};
use super::sessions::STARTING_OPERATIONS;
use super::{ACCESS_DENIED, EVENTS_OF_S3, Event, SessionQuery, hsm_use_of};
use crate::log::Summary;
use crate::name::{Name, session_name};
use crate::record::Outcome;
use crate::synonyms::{LINKING_OPERATIONS, Link, Synonyms};

/// The exceptions of denied calls.
const DENIALS: [&str; 4] = [
    ACCESS_DENIED,
    "AccessDeniedException",
    "CloudHsmAccessDeniedException",
    "PermissionDenied",
];

/// The beginnings of the operations with which the console fills its pages.
const PAGE_READS: [&str; 10] = [
    "Decode", "Describe", "Explain", "Get", "Head", "List", "Lookup", "Search", "Simulate",
    "Validate",
];
/// The endings of those among them that return secrets.
const SECRET_READS: [&str; 8] = [
    "Credentials",
    "GetParameter",
    "GetParameterHistory",
    "GetParameters",
    "GetParametersByPath",
    "ParametersForImport",
    "SecretValue",
    "Token",
];

/// Selects the events that satisfy all its members. The default selects every event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Filter {
    /// How the call ended.
    #[n(0)]
    pub outcome: Option<OutcomeFilter>,
    /// The name or ARN of a user, role or session, or the ID of an access key or account.
    #[n(1)]
    pub principal: Option<String>,
    /// The name, ID or ARN of a resource.
    #[n(2)]
    pub resource: Option<String>,
    /// The operation, or the kind of use in a total of an HSM, is one of these in any letter case,
    /// unless there are none.
    #[n(3)]
    pub operations: Vec<String>,
    /// Further names that match in place of `principal` and `resource`.
    #[cbor(n(4), default)]
    pub synonyms: Synonyms,
    /// A request ID or event ID.
    #[n(5)]
    pub request: Option<String>,
    /// Whether to omit the calls with which a browser filled a page, unless they were denied.
    #[cbor(n(6), default)]
    pub excludes_console_reads: bool,
    /// Whether it selects the events that reveal further synonyms or facts instead.
    #[cbor(n(7), default)]
    pub is_resolving: bool,
    /// What it selects of sessions while it resolves.
    #[n(8)]
    pub session_query: Option<SessionQuery>,
    /// Whether the search returns the last time of each [`Use`](super::Use) instead of events.
    #[cbor(n(9), default)]
    pub is_summary: bool,
    /// Whether a period also has the totals and gaps of HSMs that began by its end, and were logged
    /// later.
    #[cbor(n(10), default)]
    pub includes_late_events: bool,
    /// Whether a summary has the assumptions of roles in all Regions, instead of the uses in one.
    #[cbor(n(11), default)]
    pub lists_assumptions: bool,
}

/// A class of outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum OutcomeFilter {
    /// The call succeeded.
    #[n(0)]
    Success,
    /// Authorization denied it.
    #[n(1)]
    Denied,
    /// It failed for any reason, including a denial.
    #[n(2)]
    Failed,
}

/// Why a filter cannot match any event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidFilter {
    /// The principal or the resource is no exact name.
    #[error(
        "a principal or resource must be an exact name, ID or complete ARN, without wildcards or surrounding spaces"
    )]
    Name,
    /// An operation is no name of one.
    #[error("an operation must be a name such as Decrypt, without its service")]
    Operation,
}

impl Filter {
    /// Checks the syntax of its members.
    ///
    /// # Errors
    /// [`InvalidFilter`] for a member that would silently match nothing.
    pub fn check(&self) -> Result<(), InvalidFilter> {
        let is_name = |name: &String| {
            let is_partial_arn = name.starts_with("arn:") && Name::of_arn(name).is_none();
            // The names of wildcard certificates are exact.
            let is_pattern = name.replacen("*.", "", 1).contains('*');
            !name.is_empty() && name.trim() == name && !is_pattern && !is_partial_arn
        };
        if !self.principal.iter().chain(&self.resource).all(is_name) {
            return Err(InvalidFilter::Name);
        }
        let is_operation = |name: &String| {
            !name.is_empty()
                && name
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        match self.operations.iter().all(is_operation) {
            true => Ok(()),
            false => Err(InvalidFilter::Operation),
        }
    }

    /// Returns whether it has names, for which the log must be searched for synonyms and facts.
    pub fn needs_synonyms(&self) -> bool {
        self.principal.is_some() || self.resource.is_some()
    }

    /// Returns the resource's name, if its events may identify it otherwise. Even a UUID can be an
    /// alias, and Private CA knows a certificate of ACM only by its serial number.
    pub fn resource_label(&self) -> Option<&str> {
        self.resource
            .as_deref()
            .filter(|name| matches!(Name::of(name).kind, "" | "alias" | "certificate"))
    }

    /// Adds the spellings in which the log has an email address and an HSM key's reference or label.
    pub fn add_spellings(&mut self) {
        self.synonyms.add(Synonyms {
            principals: Vec::from_iter(self.session_spelling()),
            resources: self
                .handle_spelling()
                .into_iter()
                .chain(self.label_spelling())
                .collect(),
            ..Synonyms::default()
        });
    }

    pub(super) fn session_spelling(&self) -> Option<String> {
        let name = self.principal.as_deref()?;
        let person = name.rsplit(':').next()?;
        if name.starts_with("arn:") || person.contains('/') {
            return None;
        }
        let (host, session) = (name.strip_suffix(person)?, session_name(person));
        (session != person).then(|| format!("{host}{session}"))
    }

    /// Returns the synonyms and facts that `event` reveals and this filter lacks.
    pub fn synonyms_in(&self, event: &Event<'_>) -> Synonyms {
        if !self.needs_synonyms() {
            return Synonyms::default();
        }
        let link = Link::of(event.record).unwrap_or_default();
        let mut synonyms = Synonyms {
            facts: self.facts_in(event, &link.labels),
            has_unrecorded_uses: !self.synonyms.has_unrecorded_uses && self.names_bucket(event),
            ..self.session_in(event).unwrap_or_default()
        };
        if matches!(
            event.record.operation.as_str(),
            "AssumeRoleWithWebIdentity" | "UpdateUser"
        ) {
            synonyms.principals = link.reveals(self.principal.as_ref(), &self.synonyms.principals);
        }
        if event.record.service != "sts" {
            let label = event
                .record
                .hsm_detail("label")
                .and_then(|_| self.label_spelling());
            let wanted = label.as_ref().or(self.resource.as_ref());
            synonyms.resources = link.reveals(wanted, &self.synonyms.resources);
        }
        synonyms
    }

    /// Returns whether `event` shows that the resource is a bucket.
    fn names_bucket(&self, event: &Event<'_>) -> bool {
        self.resource.is_some()
            && event.has_resource(&|name| name.kind == "bucket" && self.is_resource(name))
    }

    /// Returns whether it selects `event`.
    pub fn matches(&self, event: &Event<'_>) -> bool {
        if self.is_resolving {
            return self.resolves(event);
        }
        let is_operation = |name: &String| {
            name.eq_ignore_ascii_case(&event.record.operation)
                || name.eq_ignore_ascii_case(event.name())
                || event.is_total_of(name)
        };
        let is_request = |id: &String| {
            id.eq_ignore_ascii_case(&event.record.request_id) || id.eq_ignore_ascii_case(&event.id)
        };
        self.outcome.is_none_or(|wanted| event.has_outcome(wanted))
            && (self.operations.is_empty() || self.operations.iter().any(is_operation))
            && self.request.as_ref().is_none_or(is_request)
            && !(self.excludes_console_reads && event.is_console_read())
            && (self.principal.is_none() || self.is_caller(event))
            && (self.resource.is_none()
                || event.has_resource(&|name| self.is_resource(name))
                || self.resources().any(|name| event.changes_folder_of(name)))
    }

    /// Returns false only if it selects no event of the summarized records.
    pub fn may_match(&self, summary: &Summary) -> bool {
        if self.is_resolving {
            return self.may_resolve(summary);
        }
        let has_outcome = |wanted| match wanted {
            OutcomeFilter::Success => summary.may_have_success(),
            OutcomeFilter::Failed => summary.may_have_failure(),
            OutcomeFilter::Denied => DENIALS.iter().any(|code| summary.may_name(code)),
        };
        let has_operation = |name: &String| {
            let is_renamed = |(operation, event): &(&str, &str)| {
                name.eq_ignore_ascii_case(event) && summary.may_name(operation)
            };
            summary.may_name(name)
                || EVENTS_OF_S3.iter().any(is_renamed)
                || hsm_use_of(name).is_some_and(|kind| summary.may_name(kind))
        };
        let has_name = |name: &String| summary.may_name(name);
        self.outcome.is_none_or(has_outcome)
            && (self.operations.is_empty() || self.operations.iter().any(has_operation))
            && (self.principal.is_none()
                || self
                    .principals()
                    .chain(&self.synonyms.sessions)
                    .any(has_name))
            && (self.resource.is_none()
                || self
                    .resources()
                    .any(|name| has_name(name) || may_change_folder_of(summary, name)))
    }

    /// Returns names of which every record that it selects has one, unless there are no such names.
    pub(crate) fn required_names(&self) -> Option<Vec<&str>> {
        let principals = self.principals().chain(&self.synonyms.sessions);
        let principals = principals.map(String::as_str);
        let resources = self.resources().map(String::as_str);
        if self.is_resolving {
            // The labels of a link can be derived from a record, instead of appearing in it.
            let operations = LINKING_OPERATIONS.into_iter().chain(STARTING_OPERATIONS);
            let is_by_name = !matches!(self.session_query, Some(SessionQuery::OlderThan(_)));
            return is_by_name.then(|| principals.chain(resources).chain(operations).collect());
        }
        if self.resource.is_some() {
            let folders = self.resources().filter_map(|name| folder_mark(name));
            Some(resources.chain(folders).collect())
        } else if self.principal.is_some() {
            Some(principals.collect())
        } else if self.outcome == Some(OutcomeFilter::Denied) {
            Some(DENIALS.to_vec())
        } else if self.operations.is_empty() {
            None
        } else {
            let renamed = EVENTS_OF_S3.iter().map(|(operation, _)| *operation);
            let mut names = Vec::from_iter(renamed);
            for name in &self.operations {
                names.push(name.as_str());
                names.extend(hsm_use_of(name));
            }
            Some(names)
        }
    }

    pub(super) fn principals(&self) -> impl Iterator<Item = &String> {
        self.principal.iter().chain(&self.synonyms.principals)
    }

    pub(super) fn resources(&self) -> impl Iterator<Item = &String> {
        self.resource.iter().chain(&self.synonyms.resources)
    }

    pub(super) fn is_principal(&self, name: Name<'_>) -> bool {
        self.principals().any(|wanted| name.matches(wanted))
    }

    pub(super) fn is_resource(&self, name: Name<'_>) -> bool {
        self.resources().any(|wanted| name.matches(wanted))
    }
}

/// Returns whether an error code means that the call was denied.
pub fn is_denial(code: &str) -> bool {
    DENIALS.contains(&code)
}

/// Returns whether a search for `wanted` means `name`.
pub fn is_form_of(wanted: &str, name: &str) -> bool {
    Name::of(name).matches(wanted)
}

impl Event<'_> {
    fn has_outcome(&self, wanted: OutcomeFilter) -> bool {
        match (&self.record.outcome, wanted) {
            (Outcome::Success, _) => wanted == OutcomeFilter::Success,
            (Outcome::Exception { code, .. }, OutcomeFilter::Denied) => is_denial(code),
            (Outcome::Exception { .. }, _) => wanted == OutcomeFilter::Failed,
        }
    }

    fn is_console_read(&self) -> bool {
        let operation = &self.record.operation;
        self.record.user_agent.starts_with("Mozilla/")
            && PAGE_READS.iter().any(|verb| operation.starts_with(verb))
            && !SECRET_READS.iter().any(|noun| operation.ends_with(noun))
            && !self.has_outcome(OutcomeFilter::Denied)
    }
}
