//! Message-based encryption and decryption with AES-GCM (§5.9, §5.11). The key is chosen once, and
//! each message has its own IV and a detached tag. An error terminates only the current message. No
//! plaintext is returned before its tag has been verified.
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::{
    CKR_AEAD_DECRYPT_FAILED, CKR_ENCRYPTED_DATA_INVALID, CKR_MECHANISM_PARAM_INVALID,
    CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED,
};
use strongroom_base::Random as _;
use strongroom_base::env::SystemRandom;
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::mechanism::{GCM_IV_BYTES, uses};

use crate::crypt::{Crypt, Direction};
use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Next, Operation, go_on};
use crate::output::Output;
use crate::sessions::{Operations, Session};
use crate::slots::Slot;

/// The minimum length of the random part of an IV (SP 800-38D §8.2.2).
const RANDOM_BYTES_MIN: usize = 12;

/// An active message-based encryption or decryption, with its current multi-part message.
pub(crate) struct Messages {
    direction: Direction,
    mechanism: Mechanism,
    key: Key,
    current: Option<Crypt>,
}

/// A message's `CK_GCM_MESSAGE_PARAMS`. Encryption writes the tag and a generated IV to them.
pub(crate) struct Parameters<'p> {
    pub(crate) iv: &'p mut [u8],
    pub(crate) source: IvSource,
    pub(crate) tag: &'p mut [u8],
}

/// The source of a message's IV during encryption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IvSource {
    Caller,
    /// Generated, except for the first `fixed_bytes`.
    Random {
        fixed_bytes: usize,
    },
}

/// Whether a part ends its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Middle,
    Last,
}

impl Operation for Messages {
    fn key(&self) -> &Key {
        &self.key
    }

    fn cancel(self, slot: &Slot) {
        if let Some(current) = self.current {
            current.cancel(slot);
        }
    }
}

impl Operations {
    fn messages(&mut self, direction: Direction) -> &mut Option<Messages> {
        match direction {
            Direction::Encrypt => &mut self.encrypted_messages,
            Direction::Decrypt => &mut self.decrypted_messages,
        }
    }
}

/// Implements C_MessageEncryptInit and C_MessageDecryptInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, `CKR_MECHANISM_INVALID`, or an error of [`Key::for_use`].
pub(crate) fn begin(
    session: &Session,
    direction: Direction,
    mechanism: Mechanism,
    key: u64,
) -> Outcome<()> {
    let (used_for, permits) = match direction {
        Direction::Encrypt => (uses::MESSAGE_ENCRYPT, cka::ENCRYPT),
        Direction::Decrypt => (uses::MESSAGE_DECRYPT, cka::DECRYPT),
    };
    if session.operations().messages(direction).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    mechanism.require(used_for)?;
    let key = Key::for_use(&session.slot, key, permits, mechanism.row)?;
    *session.operations().messages(direction) = Some(Messages {
        direction,
        mechanism,
        key,
        current: None,
    });
    Ok(())
}

/// Implements C_EncryptMessage and C_DecryptMessage.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, `CKR_MECHANISM_PARAM_INVALID`,
/// `CKR_BUFFER_TOO_SMALL`, or `CKR_AEAD_DECRYPT_FAILED` for a wrong tag.
pub(crate) fn whole(
    session: &Session,
    direction: Direction,
    parameters: &mut Parameters<'_>,
    associated: &[u8],
    data: &[u8],
    out: &mut Output<'_>,
) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, direction)?;
    if messages.current.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    if !out.takes(data.len())? {
        return Ok(());
    }
    let mut crypt = messages.message(&session.slot, parameters, associated)?;
    match direction {
        Direction::Encrypt => {
            let sealed = crypt.at_once(&session.slot, data)?;
            let parts = sealed.expose().split_at_checked(data.len());
            let (data, tag) = parts.ok_or(Rv(CKR_MECHANISM_PARAM_INVALID))?;
            parameters.put_tag(tag)?;
            out.put(data)
        }
        Direction::Decrypt => {
            let sealed = [data, parameters.tag].concat();
            let opened = crypt.at_once(&session.slot, &sealed).map_err(undecrypted)?;
            out.put(opened.expose())
        }
    }
}

/// Implements C_EncryptMessageBegin and C_DecryptMessageBegin.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, or `CKR_MECHANISM_PARAM_INVALID`.
pub(crate) fn begin_one(
    session: &Session,
    direction: Direction,
    parameters: &mut Parameters<'_>,
    associated: &[u8],
) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, direction)?;
    if messages.current.is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    messages.current = Some(messages.message(&session.slot, parameters, associated)?);
    Ok(())
}

/// Implements C_EncryptMessageNext and C_DecryptMessageNext. Decryption returns all plaintext with
/// the last part.
///
/// # Errors
/// `CKR_MECHANISM_PARAM_INVALID`, `CKR_BUFFER_TOO_SMALL`, or `CKR_AEAD_DECRYPT_FAILED` for a wrong
/// tag.
pub(crate) fn next(
    session: &Session,
    direction: Direction,
    parameters: &mut Parameters<'_>,
    data: &[u8],
    part: Part,
    out: &mut Output<'_>,
) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, direction)?;
    go_on(&mut messages.current, &session.slot, |crypt, slot| {
        let shown = match (direction, part) {
            (Direction::Encrypt, _) => data.len(),
            (Direction::Decrypt, Part::Middle) => 0,
            (Direction::Decrypt, Part::Last) => crypt.kept() + data.len(),
        };
        if !out.takes(shown)? {
            return Ok(Next::Stays);
        }
        crypt.part(slot, data, out)?;
        match (direction, part) {
            (_, Part::Middle) => Ok(Next::Stays),
            (Direction::Encrypt, Part::Last) => {
                parameters.put_tag(crypt.last_part(slot)?.expose())?;
                Ok(Next::Ends)
            }
            (Direction::Decrypt, Part::Last) => {
                crypt.part(slot, parameters.tag, out)?;
                crypt.finish(slot, out).map_err(undecrypted)
            }
        }
    })
}

/// Implements C_MessageEncryptFinal and C_MessageDecryptFinal.
pub(crate) fn end(session: &Session, direction: Direction) -> Outcome<()> {
    let ended = session.operations().messages(direction).take();
    let ended = ended.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    ended.cancel(&session.slot);
    Ok(())
}

fn under_way(operations: &mut Operations, direction: Direction) -> Outcome<&mut Messages> {
    let messages = operations.messages(direction).as_mut();
    messages.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))
}

/// Translates a failed authentication to the return value of the message-based functions.
fn undecrypted(error: Rv) -> Rv {
    match error {
        Rv(CKR_ENCRYPTED_DATA_INVALID) => Rv(CKR_AEAD_DECRYPT_FAILED),
        other => other,
    }
}

impl Messages {
    /// Creates the operation for one message, generating its IV if requested.
    fn message(
        &self,
        slot: &Slot,
        parameters: &mut Parameters<'_>,
        associated: &[u8],
    ) -> Outcome<Crypt> {
        let encrypts = self.direction == Direction::Encrypt;
        let wants_usual_iv = parameters.source == IvSource::Random { fixed_bytes: 0 }
            && parameters.iv.len() == GCM_IV_BYTES;
        if encrypts && !wants_usual_iv {
            parameters.draw_iv()?;
        }
        let tag_bits = u8::try_from(parameters.tag.len() * 8);
        let tag_bits = tag_bits.map_err(|_| Rv(CKR_MECHANISM_PARAM_INVALID))?;
        let mechanism = self
            .mechanism
            .with_gcm(Some(parameters.iv), associated, tag_bits)?;
        let mut crypt = Crypt::new(self.direction, mechanism, self.key.clone());
        if encrypts && wants_usual_iv {
            parameters.iv.copy_from_slice(&crypt.generate_iv(slot)?);
        }
        Ok(crypt)
    }
}

impl Parameters<'_> {
    fn draw_iv(&mut self) -> Outcome<()> {
        let IvSource::Random { fixed_bytes } = self.source else {
            return Ok(());
        };
        let drawn = self.iv.get_mut(fixed_bytes..).unwrap_or_default();
        if drawn.len() < RANDOM_BYTES_MIN {
            return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
        }
        SystemRandom.fill(drawn);
        Ok(())
    }

    fn put_tag(&mut self, tag: &[u8]) -> Outcome<()> {
        if self.tag.len() != tag.len() {
            return Err(Rv(CKR_MECHANISM_PARAM_INVALID));
        }
        self.tag.copy_from_slice(tag);
        Ok(())
    }
}
