//! The part of a session token that lists the credentials and principals that the session derives
//! from.

use minicbor::{Decode, Encode};

use super::records::Millis;

/// The sources of a session, through its whole chain of roles.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionSources {
    /// The highest revocation *mark* when this session began, or zero. Each revocation of a
    /// source's sessions gets a mark: a number above all earlier marks. A revocation with a greater
    /// mark than this one was made after the session began. It applies to the session if it names
    /// one of the session's sources.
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
    /// Identifies the source among the sources of all accounts.
    #[n(0)]
    pub name: String,
    /// The right that the source used to start the next session in the chain, such as the ID of the
    /// role that it assumed. A revocation can spare the sessions of selected rights.
    #[n(1)]
    pub right: Option<String>,
}
