//! The bytes that the key process signs for a checkpoint of the audit log. Their meaning never
//! changes, because logs are verified years later.

/// The prefix of the signed bytes, so that no other message signed by the Ed25519 key can pass for
/// a checkpoint.
const LABEL: &[u8; 30] = b"strongroom audit checkpoint v1";
/// The length of the signed bytes.
const SIGNED_LENGTH: usize = LABEL.len() + 16 + 16 + 8 + 8 + 32;

/// The state of an audit log at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The ID of the log's writer.
    pub writer: [u8; 16],
    /// The random ID of the signing key process, chosen when it started.
    pub boot: [u8; 16],
    /// The time of signing by the key process's clock, in milliseconds since the Unix epoch.
    pub time: u64,
    /// The number of records that the writer has written.
    pub sequence: u64,
    /// The link of the hash chain after those records.
    pub link: [u8; 32],
}

impl Checkpoint {
    /// Returns the bytes to sign: label ‖ writer ‖ boot ‖ time ‖ sequence ‖ link. Integers are
    /// big-endian.
    pub fn signed_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(SIGNED_LENGTH);
        bytes.extend_from_slice(LABEL);
        bytes.extend_from_slice(&self.writer);
        bytes.extend_from_slice(&self.boot);
        bytes.extend_from_slice(&self.time.to_be_bytes());
        bytes.extend_from_slice(&self.sequence.to_be_bytes());
        bytes.extend_from_slice(&self.link);
        bytes
    }
}
