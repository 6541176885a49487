//! The position at which a lookup continues, and its encoding in NextToken. A token is bound to its
//! query. It is not secret and grants nothing: a forged one returns only the caller's own events.

use minicbor::{Decode, Encode};

use strongroom_core::page_tokens;
use strongroom_core::storage::records::Millis;

/// Distinguishes a single server's token from a cluster's, which has format 2.
const FORMAT: u8 = 3;

/// A position in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Place {
    /// The number of the segment.
    #[n(0)]
    pub segment: u64,
    /// Bytes from its start.
    #[n(1)]
    pub offset: u64,
}

impl Place {
    /// Returns the first position after this one.
    pub(super) fn successor(self) -> Self {
        let offset = self.offset.saturating_add(1);
        Self { offset, ..self }
    }
}

/// The sort key of an event. Lookups return events in descending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Rank {
    #[n(0)]
    pub time: Millis,
    #[n(1)]
    pub place: Place,
}

/// The events that a lookup has not yet returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Cursor {
    /// They precede this position.
    #[n(0)]
    pub before: Place,
    /// The exceptions, where the log is not in the order of time.
    #[n(1)]
    pub returned: Option<Returned>,
}

/// The events that a lookup has returned although they precede its cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Returned {
    /// None of them precedes this position.
    #[n(0)]
    pub from: Place,
    /// From there on, they are exactly the events of this rank or higher.
    #[n(1)]
    pub down_to: Rank,
}

impl Cursor {
    /// Returns the cursor of all events that precede `before`.
    pub(crate) fn at(before: Place) -> Self {
        let returned = None;
        Self { before, returned }
    }

    /// Returns the token for the query that `asked` describes.
    pub fn token(self, asked: &[u8]) -> Option<String> {
        encode_token(FORMAT, asked, &self)
    }

    /// Decodes a token, unless it is malformed or belongs to another query than `asked`.
    pub fn of_token(token: &str, asked: &[u8]) -> Option<Self> {
        decode_token(FORMAT, asked, token)
    }
}

/// Returns the token that carries `value` for the query that `asked` describes.
pub(crate) fn encode_token(format: u8, asked: &[u8], value: &impl Encode<()>) -> Option<String> {
    let payload = minicbor::to_vec(value).ok()?;
    Some(page_tokens::issue_bytes(&scope(format, asked), &payload))
}

/// Reverses [`encode_token`]. Returns `None` for another format or query.
pub(crate) fn decode_token<T>(format: u8, asked: &[u8], token: &str) -> Option<T>
where
    T: for<'b> Decode<'b, ()>,
{
    let payload = page_tokens::position_bytes(&scope(format, asked), token)?;
    minicbor::decode(&payload).ok()
}

/// Returns everything that a token is tied to.
fn scope(format: u8, asked: &[u8]) -> Vec<u8> {
    [&[format][..], asked].concat()
}
