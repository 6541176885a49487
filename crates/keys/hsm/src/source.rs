//! The source of a connection in the record of use. The kernel or the service names it, so a client
//! cannot choose it.

use strongroom_key_protocol::uses::{ANNOUNCEMENT, LOCAL_USER_PREFIX, SOURCE_BYTES_MAX};

/// The process that opened a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The HSM's own service, which relays a remote client or is a client itself.
    Service,
    /// Another process of this machine, with its Unix user id.
    LocalUser(u32),
    /// The transport cannot tell.
    Unknown,
}

/// A short text without an allocation, padded with zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ShortText<const BYTES: usize>([u8; BYTES]);

/// An IP address, a Unix user, or a part of the service.
pub(crate) type Source = ShortText<SOURCE_BYTES_MAX>;

impl<const BYTES: usize> ShortText<BYTES> {
    pub(crate) const EMPTY: Self = Self([0; BYTES]);

    /// Keeps the first `BYTES` bytes of `text`.
    pub(crate) fn new(text: &[u8]) -> Self {
        Self(std::array::from_fn(|index| {
            text.get(index).copied().unwrap_or(0)
        }))
    }

    pub(crate) fn text(&self) -> String {
        let text = String::from_utf8_lossy(&self.0);
        text.trim_end_matches('\0').to_owned()
    }
}

impl Source {
    /// Returns the source of a connection, and whether its first message served only to announce it.
    pub(crate) fn of(origin: Origin, first_message: &[u8]) -> (Self, bool) {
        match (origin, first_message) {
            (Origin::Service, [ANNOUNCEMENT, source @ ..]) => (Self::new(source), true),
            (Origin::LocalUser(id), _) => {
                let source = format!("{LOCAL_USER_PREFIX}{id}");
                (Self::new(source.as_bytes()), false)
            }
            (Origin::Service | Origin::Unknown, _) => (Self::EMPTY, false),
        }
    }
}
