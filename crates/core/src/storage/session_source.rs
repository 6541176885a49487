//! The part of a session token that names what the session derives from.

use minicbor::{Decode, Encode};

use super::records::Millis;

/// An access key, principal or identity provider on the way to a session.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionSource {
    /// Identifies it among the sources of all accounts.
    #[n(0)]
    pub name: String,
    /// The right that it used to start the next session, such as the ID of the role that it assumed.
    #[n(1)]
    pub right: Option<String>,
    /// The mark that it had when the session began, or zero.
    #[n(2)]
    pub mark: Millis,
}
