//! The framing of messages in "gRPC over HTTP2", without compression.

/// The content type of requests and responses.
pub const MEDIA_TYPE: &str = "application/grpc";
/// The size of the prefix before each message: a flag for compression, and the message's length.
pub const PREFIX_BYTES: usize = 5;

/// Returns the prefix of a message of `length` bytes, or `None` if the length exceeds 32 bits.
pub fn prefix(length: usize) -> Option<[u8; PREFIX_BYTES]> {
    let [first, second, third, fourth] = u32::try_from(length).ok()?.to_be_bytes();
    Some([0, first, second, third, fourth])
}

/// Returns the length in a prefix, or `None` if the message is compressed.
pub fn message_length([compressed, length @ ..]: [u8; PREFIX_BYTES]) -> Option<usize> {
    (compressed == 0).then(|| usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX))
}
