//! The filters of a search, which the server and the command line share.

use std::fmt;

use minicbor::{Decode, Encode};

use super::body::resource_type;
use super::{ACCESS_DENIED, EVENTS_OF_S3, Event, account_of, last_part};
use crate::log::{Summary, without_secret_suffix};
use crate::record::Outcome;

/// The exceptions of denied calls.
const DENIALS: [&str; 2] = [ACCESS_DENIED, "AccessDeniedException"];

/// Selects the events that satisfy all its members. The default selects every event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Filter {
    /// How the call ended.
    #[n(0)]
    pub outcome: Option<OutcomeFilter>,
    /// The name or ARN of a user, role or session, or the ID of an access key or account.
    #[n(1)]
    pub principal: Option<String>,
    /// The name, ID or ARN of a resource. An alias selects the calls that named it.
    #[n(2)]
    pub resource: Option<String>,
    /// The operation is one of these, in any letter case, unless there are none.
    #[n(3)]
    pub operations: Vec<String>,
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidFilter {
    /// The principal or the resource is no exact name.
    Name,
    /// An operation is no name of one.
    Operation,
}

impl Filter {
    /// Checks the syntax of its members.
    ///
    /// # Errors
    /// [`InvalidFilter`] for a member that would silently match nothing.
    pub fn check(&self) -> Result<(), InvalidFilter> {
        let is_name = |name: &String| {
            let is_partial_arn = name.starts_with("arn:") && resource_part(name).is_none();
            !name.is_empty() && name.trim() == name && !name.contains('*') && !is_partial_arn
        };
        if !self.principal.iter().chain(&self.resource).all(is_name) {
            return Err(InvalidFilter::Name);
        }
        let is_operation = |name: &String| {
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
        };
        match self.operations.iter().all(is_operation) {
            true => Ok(()),
            false => Err(InvalidFilter::Operation),
        }
    }

    /// Returns whether it selects `event`.
    pub fn matches(&self, event: &Event<'_>) -> bool {
        let is_operation = |name: &String| {
            name.eq_ignore_ascii_case(&event.record.operation)
                || name.eq_ignore_ascii_case(event.name())
        };
        let (principal, resource) = (self.principal.as_deref(), self.resource.as_deref());
        self.outcome.is_none_or(|wanted| event.has_outcome(wanted))
            && (self.operations.is_empty() || self.operations.iter().any(is_operation))
            && principal.is_none_or(|wanted| event.has_principal(wanted))
            && resource.is_none_or(|wanted| event.has_resource(wanted))
    }

    /// Returns false only if it selects no event of the summarized records.
    pub fn may_match(&self, summary: &Summary) -> bool {
        let has_outcome = |wanted| match wanted {
            OutcomeFilter::Success => summary.may_have_success(),
            OutcomeFilter::Failed => summary.may_have_failure(),
            OutcomeFilter::Denied => DENIALS.iter().any(|code| summary.may_name(code)),
        };
        let has_operation = |name: &String| {
            let is_renamed = |(operation, event): &(&str, &str)| {
                name.eq_ignore_ascii_case(event) && summary.may_name(operation)
            };
            summary.may_name(name) || EVENTS_OF_S3.iter().any(is_renamed)
        };
        let mut names = self.principal.iter().chain(&self.resource);
        self.outcome.is_none_or(has_outcome)
            && (self.operations.is_empty() || self.operations.iter().any(has_operation))
            && names.all(|name| summary.may_name(name))
    }
}

impl Event<'_> {
    fn has_outcome(&self, wanted: OutcomeFilter) -> bool {
        match (&self.record.outcome, wanted) {
            (Outcome::Success, _) => wanted == OutcomeFilter::Success,
            (Outcome::Exception { code, .. }, OutcomeFilter::Denied) => {
                DENIALS.contains(&code.as_str())
            }
            (Outcome::Exception { .. }, _) => wanted == OutcomeFilter::Failed,
        }
    }

    /// The owner of a resource can search only for the caller's account.
    fn has_principal(&self, wanted: &str) -> bool {
        let is_caller = self.identity().is_some_and(|identity| {
            let role = identity.session.as_ref().and_then(|it| it.role.as_deref());
            let names = [
                Some(identity.arn.as_str()),
                Some(identity.principal_id.as_str()),
                self.access_key_id(),
                self.username(),
                role,
                role.and_then(last_part),
            ];
            names.contains(&Some(wanted))
        });
        is_caller || self.record.account.as_str() == wanted
    }

    fn has_resource(&self, wanted: &str) -> bool {
        let mut resolved = self.resources();
        if resolved.any(|(_, resource)| is_name_of(wanted, &resource.arn)) {
            return true;
        }
        // A name that is no ARN refers to the caller's account and the Region of the call.
        let region = wanted.split(':').nth(3).unwrap_or_default();
        let is_local = (region.is_empty() || region == self.record.region.as_str())
            && account_of(wanted).is_none_or(|account| account == self.record.account);
        let is_wanted = |(kind, typed): (&str, &str)| {
            let is_of_kind = || resource_type(wanted).is_none_or(|it| it == kind);
            is_name_of(wanted, typed) || is_local && is_name_of(typed, wanted) && is_of_kind()
        };
        self.requested_names().any(is_wanted) && self.told_parameters().is_some()
    }
}

/// Returns whether `name` is `arn` or one of its short forms.
fn is_name_of(name: &str, arn: &str) -> bool {
    if name == arn {
        return true;
    }
    if let Some(partial) = without_secret_suffix(arn) {
        let secret = resource_part(partial).and_then(|part| part.strip_prefix("secret:"));
        return name == partial || secret == Some(name);
    }
    let prefix = resource_part(arn).and_then(|part| part.strip_suffix(name));
    prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with(['/', ':']))
}

/// Returns what follows the account in an ARN.
fn resource_part(arn: &str) -> Option<&str> {
    arn.strip_prefix("arn:")?.splitn(5, ':').nth(4)
}

impl fmt::Display for InvalidFilter {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Name => {
                "a principal or resource must be an exact name, ID or complete ARN, without wildcards or surrounding spaces"
            }
            Self::Operation => "an operation must be a name such as Decrypt, without its service",
        })
    }
}

impl std::error::Error for InvalidFilter {}
