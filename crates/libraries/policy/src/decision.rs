//! The result of an authorization decision, and the statements that caused it.

use std::fmt;

use crate::case::Word;
use crate::context::Undetermined;

/// A decision with its reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    /// Whether the request is allowed.
    pub outcome: Outcome,
    /// The statements and the grant that allowed the request. Empty for a denial.
    pub matched: Matched,
}

impl Decision {
    /// Returns whether the request is allowed.
    pub fn is_allowed(&self) -> bool {
        self.outcome == Outcome::Allowed
    }
}

/// Whether a request is allowed or denied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request is allowed.
    Allowed,
    /// The request is denied for this reason.
    Denied(Denial),
}

/// The reason for a denial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denial {
    /// This Deny statement matches.
    Explicit(At),
    /// No policy of this type allows the request.
    Missing(PolicyType),
    /// The value of a condition key could not be determined.
    Undetermined,
}

/// The reason, as a clause for an explanation.
impl fmt::Display for Denial {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Explicit(At { policy_type, .. }) => {
                let article = match policy_type {
                    PolicyType::Identity => "an",
                    _ => "a",
                };
                write!(
                    out,
                    "a statement of {article} {policy_type} denies it, and a Deny outweighs every Allow"
                )
            }
            Self::Missing(policy_type) => write!(out, "no {policy_type} allows it"),
            Self::Undetermined => out.write_str(
                "the value of a condition key could not be determined, which denies the request",
            ),
        }
    }
}

impl From<Undetermined> for Denial {
    fn from(_: Undetermined) -> Self {
        Self::Undetermined
    }
}

/// The types of policy, in the order in which they are searched for a Deny.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PolicyType {
    /// A limit that an operator imposes on all principals of an account, like a service control
    /// policy in AWS.
    Guardrail,
    /// The policy of the resource: a key policy, a trust policy.
    Resource,
    /// The caller's identity policies: inline, attached and inherited from groups.
    Identity,
    /// The caller's permissions boundary.
    Boundary,
    /// The policies of the caller's session.
    Session,
}

impl PolicyType {
    /// Every type, in the order of evaluation.
    pub const ALL: [Self; 5] = [
        Self::Guardrail,
        Self::Resource,
        Self::Identity,
        Self::Boundary,
        Self::Session,
    ];

    /// Returns the identifier that explanations use.
    pub fn id(self) -> &'static str {
        match self {
            Self::Guardrail => "guardrail",
            Self::Resource => "resource",
            Self::Identity => "identity",
            Self::Boundary => "boundary",
            Self::Session => "session",
        }
    }

    /// The name in AWS's access denied messages (IAM User Guide, "Troubleshoot access denied error messages").
    pub fn name(self) -> &'static str {
        match self {
            Self::Guardrail => "service control policy",
            Self::Resource => "resource-based policy",
            Self::Identity => "identity-based policy",
            Self::Boundary => "permissions boundary",
            Self::Session => "session policy",
        }
    }
}

impl fmt::Display for PolicyType {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}

/// The location of a statement among the policies of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct At {
    /// The type of its policy.
    pub policy_type: PolicyType,
    /// The zero-based index of the policy among those of its type.
    pub policy: usize,
    /// The zero-based index of the statement in that policy.
    pub statement: usize,
}

/// The statements and the grant that allowed a request. Only those that were needed are set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Matched {
    /// The Allow of the last guardrail.
    pub guardrail: Option<At>,
    /// The Allow of the resource policy that names the caller.
    pub resource: Option<At>,
    /// The Allow of the identity policies. `None` for a root user, or if none was needed.
    pub identity: Option<At>,
    /// The Allow of the boundary, where there is one and it was needed.
    pub boundary: Option<At>,
    /// The Allow of the session policies, where there are some and they were needed.
    pub session: Option<At>,
    /// How directly the resource policy names the caller, if that affected the decision.
    pub word: Option<Word>,
    /// The zero-based index of the grant that allowed the request.
    pub grant: Option<usize>,
}
