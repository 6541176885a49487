//! Builds the message for a denied caller, which never reveals more than the caller may see.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::text::{self, Where};
use strongroom_policy::{At, Denial, PolicyType};

use crate::identity::{Named, Policies, PolicyName};

/// Returns the AccessDeniedException for `action`. The message names the resource as `place` says,
/// so `place` must contain nothing that the caller may not learn.
pub(super) fn refusal(
    caller_arn: &str,
    action: &str,
    place: Where<'_>,
    denial: &Denial,
    policies: &Policies<Named>,
) -> Refusal {
    let text = match denial {
        Denial::Missing(policy_type) => {
            text::denied_without(caller_arn, action, place, policy_type.name())
        }
        Denial::Explicit(at) => {
            let name = name_of(at, policies).and_then(|name| displayed_name(name, action));
            text::denied_explicitly(caller_arn, action, place, at.policy_type.name(), name)
        }
        // A look-up failed, so it is unknown which policy would have allowed the request.
        Denial::Undetermined => {
            text::denied_without(caller_arn, action, place, PolicyType::Identity.name())
        }
    };
    Refusal::new(KmsException::AccessDenied, text)
}

/// Returns the name of the policy that contains the Deny at `at`. Since 2026, AWS's message names
/// that policy if it belongs to the caller's own account.
fn name_of<'p>(at: &At, policies: &'p Policies<Named>) -> Option<&'p PolicyName> {
    let named = match at.policy_type {
        PolicyType::Identity => policies.identity.get(at.policy),
        PolicyType::Boundary => policies.boundary.as_ref(),
        PolicyType::Session => policies.session.as_ref()?.get(at.policy),
        PolicyType::Guardrail | PolicyType::Resource => None,
    };
    Some(&named?.name)
}

/// Returns the policy name to show in the message. IAM does not name inline policies.
fn displayed_name<'p>(name: &'p PolicyName, action: &str) -> Option<&'p str> {
    match name {
        PolicyName::Inline(_) if action.starts_with("iam:") => None,
        PolicyName::Inline(name) | PolicyName::Managed(name) => Some(name),
        PolicyName::Session => None,
    }
}
