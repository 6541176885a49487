//! The framing of messages in "gRPC over HTTP2", without compression.

/// The content type of requests and responses.
pub const MEDIA_TYPE: &str = "application/grpc";
/// A flag for compression and a length precede each message.
pub const PREFIX_BYTES: usize = 5;

/// Returns the prefix of a message, or `None` if the message is too long for one.
pub fn prefix(length: usize) -> Option<[u8; PREFIX_BYTES]> {
    let [first, second, third, fourth] = u32::try_from(length).ok()?.to_be_bytes();
    Some([0, first, second, third, fourth])
}

/// Returns the length in a prefix, or `None` if the message is compressed.
pub fn message_length([compressed, length @ ..]: [u8; PREFIX_BYTES]) -> Option<usize> {
    (compressed == 0).then(|| usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX))
}
