//! The question and the answer of `strongroom explain`, on the admin socket and in its JSON output.

use serde::{Deserialize, Serialize};

/// Whether a principal may do something, as things are now.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExplainQuestion {
    /// The ARN of a root, user, role or role's session; an account id, a unique id, or the name of a service. A role
    /// is asked about as a session of it without session policies.
    pub principal: String,
    /// The action, such as `kms:Encrypt`.
    pub action: String,
    /// A key (by ARN, id or alias), or another ARN; absent for actions on nothing in particular.
    pub resource: Option<String>,
    /// The Region called.
    pub region: String,
    /// Condition keys of the request and their values; a key with several values
    /// stands there several times. They come before what the records say.
    pub context: Vec<(String, String)>,
}

/// The answer to an [`ExplainQuestion`].
#[derive(Debug, Serialize, Deserialize)]
pub struct Explanation {
    /// Whether the principal may.
    pub allowed: bool,
    /// `allowed`, `explicit-deny` or `implicit-deny`.
    pub decision: String,
    /// The principal's ARN, as requests of it would carry it.
    pub principal: String,
    /// The action.
    pub action: String,
    /// The ARN of what it is on, `*` when it is on nothing in particular.
    pub resource: String,
    /// Why, in one sentence.
    pub reason: String,
    /// The type of policy that had to allow and did not.
    pub missing: Option<String>,
    /// The ID of the grant that allows it, if no policy does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grant: Option<String>,
    /// The IDs of grants for the principal and the action that need a different request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub related_grants: Vec<String>,
    /// The statements that made the decision.
    pub statements: Vec<MatchedStatement>,
    /// The message of the AccessDeniedException that the client gets.
    pub message: Option<String>,
    /// Every policy that had a say.
    pub policies: Vec<PolicyWeighed>,
    /// Condition keys that could change the decision, and that the question does not set.
    pub keys_without_value: Vec<String>,
    /// What else a reader should know.
    pub notes: Vec<String>,
}

/// A statement that made a decision.
#[derive(Debug, Serialize, Deserialize)]
pub struct MatchedStatement {
    /// `guardrail`, `resource`, `identity`, `boundary` or `session`.
    pub policy_type: String,
    /// Which policy.
    pub policy: String,
    /// Its number in the policy, from 1.
    pub number: usize,
    /// Its Sid, if it has one.
    pub sid: Option<String>,
    /// Its text in the document.
    pub text: String,
}

/// A policy that had a say.
#[derive(Debug, Serialize, Deserialize)]
pub struct PolicyWeighed {
    /// `guardrail`, `resource`, `identity`, `boundary` or `session`.
    pub policy_type: String,
    /// Which policy.
    pub policy: String,
}
