//! The header of a message (data-format/message-header, version 2.0): what it says, and its exact bytes, which are
//! authenticated later.

use std::io::{ErrorKind, Read};

use crate::context::{self, Context, append};
use crate::error::{OpenError, SealError};
use crate::suite::Suite;
use crate::{FRAME_BYTES_MAX, HEADER_BYTES_MAX};

const VERSION: u8 = 2;
/// The version whose suites do not commit to their key.
const OLD_VERSION: u8 = 1;
/// How version 1 and 2 begin in base64 (client-apis/decrypt, "Encrypted Message Format").
const BASE64_BEGINNINGS: [[u8; 2]; 2] = [*b"AY", *b"Ag"];

const NOT_FRAMED: u8 = 1;
const FRAMED: u8 = 2;

/// The data key of a message as one of the keys that can decrypt it has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncryptedDataKey {
    /// Who can decrypt it: `aws-kms`.
    pub provider_id: String,
    /// Which of its keys: of `aws-kms` the key ARN.
    pub provider_info: Vec<u8>,
    /// The data key, encrypted: of `aws-kms` a CiphertextBlob.
    pub ciphertext: Vec<u8>,
}

/// How the content is cut into pieces that are encrypted one by one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// In frames of so many bytes; the last may be shorter.
    Framed(u32),
    /// Not at all: only old versions of the SDK write it.
    Whole,
}

/// What a header says.
pub(crate) struct Header {
    pub(crate) suite: Suite,
    pub(crate) message_id: [u8; 32],
    pub(crate) context: Context,
    pub(crate) data_keys: Vec<EncryptedDataKey>,
    pub(crate) content: Content,
    /// The Algorithm Suite Data: only the right data key leads to it.
    pub(crate) commitment: [u8; 32],
}

impl Header {
    /// The Header Body, without what authenticates it.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, SealError> {
        let mut out = vec![VERSION];
        out.extend(self.suite.id().to_be_bytes());
        out.extend(self.message_id);
        out.extend(context::encode(&self.context).ok_or(SealError::ContextTooLong)?);
        self.encode_data_keys(&mut out).ok_or(SealError::DataKeys)?;
        let (content, frame_bytes) = match self.content {
            Content::Framed(bytes) => (FRAMED, bytes),
            Content::Whole => (NOT_FRAMED, 0),
        };
        out.push(content);
        out.extend(frame_bytes.to_be_bytes());
        out.extend(self.commitment);
        if out.len() > HEADER_BYTES_MAX {
            return Err(SealError::DataKeys);
        }
        Ok(out)
    }

    fn encode_data_keys(&self, out: &mut Vec<u8>) -> Option<()> {
        let count = u16::try_from(self.data_keys.len()).ok()?;
        out.extend(count.to_be_bytes());
        for key in &self.data_keys {
            append(out, key.provider_id.as_bytes())?;
            append(out, &key.provider_info)?;
            append(out, &key.ciphertext)?;
        }
        (count > 0).then_some(())
    }

    /// Reads a Header Body, and returns its bytes too. Nothing of it is authenticated yet.
    pub(crate) fn read(input: &mut impl Read) -> Result<(Self, Vec<u8>), OpenError> {
        let mut bytes = Bytes {
            input,
            taken: Vec::new(),
        };
        let suite = bytes.take_suite()?;
        let message_id = bytes.take_array()?;
        let context = bytes.take_counted()?;
        let context = context::decode(&context).ok_or(OpenError::Malformed("context"))?;
        let data_keys = bytes.take_data_keys()?;
        let content = bytes.take_content()?;
        let commitment = bytes.take_array()?;
        let header = Self {
            suite,
            message_id,
            context,
            data_keys,
            content,
            commitment,
        };
        Ok((header, bytes.taken))
    }
}

/// The input, and what was taken from it so far.
struct Bytes<'a, R> {
    input: &'a mut R,
    taken: Vec<u8>,
}

impl<R: Read> Bytes<'_, R> {
    fn take(&mut self, length: usize) -> Result<&[u8], OpenError> {
        let start = self.taken.len();
        if start + length > HEADER_BYTES_MAX {
            return Err(OpenError::HeaderTooLong);
        }
        self.taken.resize(start + length, 0);
        let new = self.taken.get_mut(start..).unwrap_or_default();
        read_all(self.input, new)?;
        Ok(new)
    }

    fn take_array<const N: usize>(&mut self) -> Result<[u8; N], OpenError> {
        let taken = self.take(N)?;
        taken.try_into().map_err(|_| OpenError::Cut)
    }

    fn take_number(&mut self) -> Result<u16, OpenError> {
        Ok(u16::from_be_bytes(self.take_array()?))
    }

    /// What follows its length.
    fn take_counted(&mut self) -> Result<Vec<u8>, OpenError> {
        let length = self.take_number()?;
        Ok(self.take(usize::from(length))?.to_vec())
    }

    fn take_suite(&mut self) -> Result<Suite, OpenError> {
        let beginning: [u8; 2] = self.take_array()?;
        if BASE64_BEGINNINGS.contains(&beginning) {
            return Err(OpenError::Base64);
        }
        let [version, high] = beginning;
        // Of the old version, the second byte is its type.
        if version == OLD_VERSION && high == 0x80 {
            return Err(OpenError::WithoutCommitment(self.take_number()?));
        }
        let [low] = self.take_array()?;
        let suite = Suite::of_id(u16::from_be_bytes([high, low]));
        match suite {
            Some(suite) if version == VERSION => Ok(suite),
            _ => Err(OpenError::NoMessage),
        }
    }

    fn take_data_keys(&mut self) -> Result<Vec<EncryptedDataKey>, OpenError> {
        let count = self.take_number()?;
        if count == 0 {
            return Err(OpenError::Malformed("list of data keys"));
        }
        (0..count).map(|_| self.take_data_key()).collect()
    }

    fn take_data_key(&mut self) -> Result<EncryptedDataKey, OpenError> {
        let provider_id = String::from_utf8(self.take_counted()?);
        Ok(EncryptedDataKey {
            provider_id: provider_id.map_err(|_| OpenError::Malformed("list of data keys"))?,
            provider_info: self.take_counted()?,
            ciphertext: self.take_counted()?,
        })
    }

    fn take_content(&mut self) -> Result<Content, OpenError> {
        let [content] = self.take_array()?;
        let frame_bytes = u32::from_be_bytes(self.take_array()?);
        match (content, frame_bytes) {
            (NOT_FRAMED, 0) => Ok(Content::Whole),
            (FRAMED, 1..) if usize::try_from(frame_bytes).is_ok_and(|it| it <= FRAME_BYTES_MAX) => {
                Ok(Content::Framed(frame_bytes))
            }
            (FRAMED, 1..) => Err(OpenError::FrameTooLong(frame_bytes.into())),
            _ => Err(OpenError::Malformed("content type")),
        }
    }
}

/// Fills `out`, or tells that the message was cut.
pub(crate) fn read_all(input: &mut impl Read, out: &mut [u8]) -> Result<(), OpenError> {
    input.read_exact(out).map_err(|error| match error.kind() {
        ErrorKind::UnexpectedEof => OpenError::Cut,
        _ => OpenError::Read(error),
    })
}
