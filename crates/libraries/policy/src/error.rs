//! Errors in policy documents, with messages that tell the author what to correct.

use std::fmt;

use crate::document::Effect;
use crate::json::{DEPTH_MAX, JsonError};

/// Why a policy is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PolicyError {
    /// The document exceeds the size limit of its grammar. KMS returns LimitExceededException.
    TooLarge {
        /// The limit, in bytes.
        limit: usize,
    },
    /// A character outside U+0009, U+000A, U+000D and U+0020 to U+00FF (KMS API, PolicyType).
    Character,
    /// The document is not valid JSON.
    Syntax {
        /// The byte offset of the error.
        offset: usize,
    },
    /// An object has two members of one name.
    Duplicate {
        /// The name.
        member: String,
    },
    /// The JSON is nested more deeply than any valid policy.
    TooDeep,
    /// A top-level element violates the grammar.
    Document(Problem),
    /// A statement breaks the grammar.
    Statement {
        /// The statement's number, counted from 1.
        number: usize,
        /// The violation.
        problem: Problem,
    },
    /// A statement names something that can never be a principal.
    Principal {
        /// The statement's number, counted from 1.
        number: usize,
        /// The principal type under which the value is listed: `AWS`, `Service`, …
        member: String,
        /// The value, as written.
        value: String,
    },
}

/// A violation of the policy grammar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// The element is not known here; element names are case-sensitive.
    Unknown(String),
    /// A required element is absent.
    Missing(&'static str),
    /// Both an element and its `Not` form are present.
    Both(&'static str, &'static str),
    /// The element has the wrong JSON type.
    Type(&'static str),
    /// The element is an empty list or text.
    Empty(&'static str),
    /// The value is not one of those the element may have.
    Value(&'static str, String),
    /// A new trust policy has NotPrincipal, in a statement of this effect.
    NotPrincipal(Effect),
    /// Two statements carry this Sid.
    RepeatedSid(String),
    /// The condition operator does not exist.
    Operator(String),
    /// ForAllValues is used on a single-valued key. The condition would also hold for requests that
    /// lack the key.
    OverlyPermissive,
}

impl From<JsonError> for PolicyError {
    fn from(error: JsonError) -> Self {
        match error {
            JsonError::Syntax { offset } => Self::Syntax { offset },
            JsonError::Duplicate { name } => Self::Duplicate { member: name },
            JsonError::TooDeep => Self::TooDeep,
        }
    }
}

impl fmt::Display for PolicyError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge { limit } => write!(out, "The policy is larger than {limit} bytes."),
            Self::Character => write!(out, "The policy contains a character that is not allowed."),
            Self::Syntax { offset } => {
                write!(out, "The policy is not valid JSON at byte {offset}.")
            }
            Self::Duplicate { member } => {
                write!(
                    out,
                    "The policy contains the member \"{member}\" twice in one object."
                )
            }
            Self::TooDeep => {
                write!(out, "The policy is nested deeper than {DEPTH_MAX} levels.")
            }
            Self::Document(problem) => write!(out, "The policy is malformed: {problem}."),
            // AWS has a complete message for OverlyPermissiveCondition, so it gets no prefix.
            Self::Statement {
                problem: problem @ Problem::OverlyPermissive,
                ..
            } => {
                write!(out, "{problem}")
            }
            Self::Statement { number, problem } => {
                write!(
                    out,
                    "Statement {number} of the policy is malformed: {problem}."
                )
            }
            // KMS API, PutKeyPolicy: the message does not name the invalid principal.
            Self::Principal { .. } => {
                write!(
                    out,
                    "Policy contains a statement with one or more invalid principals."
                )
            }
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown(element) => write!(out, "unknown element \"{element}\""),
            Self::Missing(element) => write!(out, "{element} is missing"),
            Self::Both(one, other) => write!(out, "{one} and {other} exclude each other"),
            Self::Type(element) => write!(out, "{element} has the wrong type"),
            Self::Empty(element) => write!(out, "{element} is empty"),
            Self::Value(element, value) => write!(out, "{element} cannot be \"{value}\""),
            Self::NotPrincipal(_) => write!(out, "trust policies cannot have NotPrincipal"),
            Self::RepeatedSid(sid) => write!(out, "Sid \"{sid}\" is not unique"),
            Self::Operator(name) => write!(out, "unknown condition operator \"{name}\""),
            Self::OverlyPermissive => write!(
                out,
                "OverlyPermissiveCondition: Using the ForAllValues set operator with a \
                 single-valued condition key matches requests without the specified encryption \
                 context or tag or with an unspecified encryption context or tag. To fix, remove \
                 ForAllValues."
            ),
        }
    }
}

impl std::error::Error for PolicyError {}
