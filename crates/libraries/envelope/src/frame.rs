//! What authenticates a piece of the body besides its content: message, kind, number, length (data-format/message-body-aad).

use strongroom_crypto::aead::NONCE_BYTES;

/// What stands before the number of the last frame, where others have theirs.
pub(crate) const FINAL: [u8; 4] = [0xff; 4];

/// A piece of the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Regular,
    Final,
    /// All of it.
    Whole,
}

/// The Message Body AAD of a piece.
pub(crate) fn aad(message_id: &[u8; 32], kind: Kind, number: u32, length: usize) -> Vec<u8> {
    let kind: &[u8] = match kind {
        Kind::Regular => b"AWSKMSEncryptionClient Frame",
        Kind::Final => b"AWSKMSEncryptionClient Final Frame",
        Kind::Whole => b"AWSKMSEncryptionClient Single Block",
    };
    // No length here is near 2^64.
    let length = u64::try_from(length).unwrap_or(u64::MAX);
    [
        message_id.as_slice(),
        kind,
        &number.to_be_bytes(),
        &length.to_be_bytes(),
    ]
    .concat()
}

/// The IV of a frame that is written: its number. That of the header is zero (client-apis/encrypt).
pub(crate) fn nonce(number: u32) -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    let (_, end) = nonce.split_at_mut(NONCE_BYTES - 4);
    end.copy_from_slice(&number.to_be_bytes());
    nonce
}
