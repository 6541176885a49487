//! Why a message is not sealed or opened, in words for the person whose file it is.

use std::fmt;
use std::io;

use crate::{FRAME_BYTES_MAX, HEADER_BYTES_MAX, RESERVED_PREFIX};

/// Why there is no message.
#[derive(Debug)]
pub enum SealError {
    /// The plaintext cannot be read.
    Read(io::Error),
    /// The message cannot be written.
    Write(io::Error),
    /// A key of the context is the format's own.
    Reserved(String),
    /// The context is longer than the format can say.
    ContextTooLong,
    /// There is no encrypted data key, or more of them than a header may have.
    DataKeys,
    /// The plaintext has more frames than the format can count.
    TooLong,
    /// The signature failed.
    NotSigned,
}

impl fmt::Display for SealError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(error) => write!(out, "the plaintext cannot be read: {error}"),
            Self::Write(error) => write!(out, "the message cannot be written: {error}"),
            Self::Reserved(key) => write!(
                out,
                "the encryption context must not contain {key}: the prefix {RESERVED_PREFIX} is reserved"
            ),
            Self::ContextTooLong => {
                out.write_str("the encryption context is too long: the limit is 65,535 bytes")
            }
            Self::DataKeys => out.write_str("the header has no encrypted data key, or too many"),
            Self::TooLong => out.write_str("the plaintext is too long for one message"),
            Self::NotSigned => out.write_str("the message could not be signed"),
        }
    }
}

impl std::error::Error for SealError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Read(error) | Self::Write(error) => Some(error),
            _ => None,
        }
    }
}

/// Why a message is not opened. What was written before is authentic as far as it goes, but not the whole.
#[derive(Debug)]
pub enum OpenError {
    /// The message cannot be read.
    Read(io::Error),
    /// The plaintext cannot be written.
    Write(io::Error),
    /// It does not begin as a message does.
    NoMessage,
    /// It is the text of a message in base64.
    Base64,
    /// It is of a suite, named by its id, that does not commit to its key.
    WithoutCommitment(u16),
    /// This part of the header contradicts itself.
    Malformed(&'static str),
    /// The header is longer than [`HEADER_BYTES_MAX`].
    HeaderTooLong,
    /// Frames of so many bytes would be longer than [`FRAME_BYTES_MAX`].
    FrameTooLong(u64),
    /// The message ends before its end.
    Cut,
    /// The data key is not that of the message.
    OtherDataKey,
    /// The header was changed.
    HeaderChanged,
    /// The frame of this number was changed, or stands where another should.
    FrameChanged(u32),
    /// The signature is missing or not that of the message.
    Signature,
    /// Something follows the message.
    Trailing,
}

impl fmt::Display for OpenError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(error) => write!(out, "the message cannot be read: {error}"),
            Self::Write(error) => write!(out, "the plaintext cannot be written: {error}"),
            Self::NoMessage => out.write_str(
                "the input is not an encrypted message in the AWS Encryption SDK format",
            ),
            Self::Base64 => out.write_str("the message is in base64: decode it first"),
            Self::WithoutCommitment(suite) => write!(
                out,
                "the message uses the legacy algorithm suite 0x{suite:04x}, which is not \
                 supported: without key commitment, it could decrypt to different plaintexts for \
                 different recipients"
            ),
            Self::Malformed(part) => write!(out, "the {part} in the header is malformed"),
            Self::HeaderTooLong => {
                write!(out, "the header is longer than {HEADER_BYTES_MAX} bytes")
            }
            Self::FrameTooLong(bytes) => write!(
                out,
                "the message has frames of {bytes} bytes, which exceeds the limit of {FRAME_BYTES_MAX}"
            ),
            Self::Cut => out.write_str("the message is truncated"),
            Self::OtherDataKey => {
                out.write_str("the data key does not match the message's key commitment")
            }
            Self::HeaderChanged => out.write_str("the message header was modified"),
            Self::FrameChanged(number) => write!(
                out,
                "frame {number} of the message was modified or is out of order"
            ),
            Self::Signature => {
                out.write_str("the message was modified: its signature is missing or not valid")
            }
            Self::Trailing => out.write_str("unexpected data follows the end of the message"),
        }
    }
}

impl std::error::Error for OpenError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Read(error) | Self::Write(error) => Some(error),
            _ => None,
        }
    }
}
