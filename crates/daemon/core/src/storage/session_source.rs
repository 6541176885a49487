//! The part of a session token that lists the credentials and principals that the session derives
//! from.

use minicbor::{Decode, Encode};

use super::records::Millis;

/// The sources of a session, through its whole chain of roles.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionSources {
    /// The mark of the latest revocation of any source's sessions when this one began, or zero.
    /// Marks increase with time, so a revocation with a greater mark applies to this session.
    #[n(0)]
    pub mark: Millis,
    /// The sources, in the order of the chain.
    #[n(1)]
    pub list: Vec<SessionSource>,
}

impl SessionSources {
    /// The sources of a session that has no token, and therefore cannot be revoked.
    pub const NONE: Self = Self {
        mark: Millis(0),
        list: Vec::new(),
    };
}

/// An access key, principal or identity provider in the chain that led to a session.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionSource {
    /// Identifies it among the sources of all accounts.
    #[n(0)]
    pub name: String,
    /// The right that it used to start the next session, such as the ID of the role that it assumed.
    #[n(1)]
    pub right: Option<String>,
}
