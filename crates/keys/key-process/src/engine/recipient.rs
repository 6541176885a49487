//! The recipient of a plaintext: the caller, or the holder of a public key that the caller
//! supplies. A plaintext for such a holder never leaves the key process unencrypted.

use strongroom_base::Secret;
use strongroom_crypto::cms;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::RECIPIENT_LENGTH_MAX;

/// Who gets the plaintext of a reply.
#[derive(Clone, Copy)]
pub(super) enum Recipient<'a> {
    Caller,
    /// The holder of this RSA key, a DER SubjectPublicKeyInfo.
    Holder(&'a [u8]),
}

impl<'a> Recipient<'a> {
    /// Validates the `recipient` of a command. Call it before the command's work, which can be
    /// slow.
    pub(super) fn read(recipient: &'a [u8]) -> Result<Self, Code> {
        if recipient.is_empty() {
            return Ok(Self::Caller);
        }
        if recipient.len() > RECIPIENT_LENGTH_MAX {
            return Err(Code::Malformed);
        }
        cms::check_recipient(recipient).map_err(|_| Code::PublicKeyRefused)?;
        Ok(Self::Holder(recipient))
    }

    /// Returns `plaintext` for the reply: unchanged for the caller, or as a CMS envelope for a key
    /// holder.
    pub(super) fn address(self, plaintext: Secret<Vec<u8>>) -> Result<Secret<Vec<u8>>, Code> {
        match self {
            Self::Caller => Ok(plaintext),
            Self::Holder(key) => cms::enveloped_for(key, plaintext.expose())
                .map(Secret::from)
                .map_err(|_| Code::PublicKeyRefused),
        }
    }
}
