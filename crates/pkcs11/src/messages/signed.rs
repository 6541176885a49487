//! Message-based signing and verification (§5.14, §5.16). The key and mechanism are chosen once for
//! many messages. An error terminates only the current message.
//!
//! After `C_*Init`, every function returns `CKR_OPERATION_NOT_INITIALIZED` if no operation is
//! active.

use cryptoki_sys::{CKR_OPERATION_ACTIVE, CKR_OPERATION_NOT_INITIALIZED};

use crate::failure::{Outcome, Rv};
use crate::ffi::parameters::Mechanism;
use crate::operations::{Key, Next, Operation, go_on};
use crate::output::Output;
use crate::sessions::{Operations, Session};
use crate::signatures::{Signing, Task, key_for};
use crate::slots::Slot;

/// An active message-based signing or verification, with its current multi-part message.
pub(crate) struct Messages {
    task: Task,
    mechanism: Mechanism,
    key: Key,
    current: Option<Signing>,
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
    fn signed(&mut self, task: Task) -> &mut Option<Messages> {
        match task {
            Task::Sign => &mut self.signed_messages,
            Task::Verify => &mut self.verified_messages,
        }
    }
}

/// Implements C_MessageSignInit and C_MessageVerifyInit.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE`, or an error of [`key_for`].
pub(crate) fn begin(session: &Session, task: Task, mechanism: Mechanism, key: u64) -> Outcome<()> {
    if session.operations().signed(task).is_some() {
        return Err(Rv(CKR_OPERATION_ACTIVE));
    }
    let key = key_for(session, task, &mechanism, key)?;
    *session.operations().signed(task) = Some(Messages {
        task,
        mechanism,
        key,
        current: None,
    });
    Ok(())
}

/// Implements C_SignMessage.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, `CKR_DATA_LEN_RANGE` or
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign(session: &Session, data: &[u8], out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    let message = under_way(&mut operations, Task::Sign)?.message()?;
    go_on(&mut Some(message), &session.slot, |signing, slot| {
        signing.whole(slot, data, out)
    })
}

/// Implements C_VerifyMessage.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message, `CKR_SIGNATURE_LEN_RANGE` or
/// `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify(session: &Session, data: &[u8], signature: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let message = under_way(&mut operations, Task::Verify)?.message()?;
    go_on(&mut Some(message), &session.slot, |signing, slot| {
        signing.compare_whole(slot, data, signature)
    })
}

/// Implements C_SignMessageBegin and C_VerifyMessageBegin.
///
/// # Errors
/// `CKR_OPERATION_ACTIVE` during a multi-part message.
pub(crate) fn begin_one(session: &Session, task: Task) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, task)?;
    messages.current = Some(messages.message()?);
    Ok(())
}

/// Implements C_SignMessageNext and C_VerifyMessageNext for any part but the last.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` if the input is too long for a mechanism that cannot stream it.
pub(crate) fn next(session: &Session, task: Task, data: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, task)?;
    go_on(&mut messages.current, &session.slot, |signing, slot| {
        signing.part(slot, data)
    })
}

/// Implements C_SignMessageNext for the last part.
///
/// # Errors
/// `CKR_DATA_LEN_RANGE` or `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn sign_last(session: &Session, data: &[u8], out: &mut Output<'_>) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, Task::Sign)?;
    go_on(&mut messages.current, &session.slot, |signing, slot| {
        if !out.takes(signing.length()?)? {
            return Ok(Next::Stays);
        }
        signing.part(slot, data)?;
        signing.finish(slot, out)
    })
}

/// Implements C_VerifyMessageNext for the last part.
///
/// # Errors
/// `CKR_SIGNATURE_LEN_RANGE` or `CKR_SIGNATURE_INVALID`.
pub(crate) fn verify_last(session: &Session, data: &[u8], signature: &[u8]) -> Outcome<()> {
    let mut operations = session.operations();
    let messages = under_way(&mut operations, Task::Verify)?;
    go_on(&mut messages.current, &session.slot, |signing, slot| {
        signing.part(slot, data)?;
        signing.compare(slot, signature)
    })
}

/// Implements C_MessageSignFinal and C_MessageVerifyFinal.
pub(crate) fn end(session: &Session, task: Task) -> Outcome<()> {
    let ended = session.operations().signed(task).take();
    let ended = ended.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))?;
    ended.cancel(&session.slot);
    Ok(())
}

fn under_way(operations: &mut Operations, task: Task) -> Outcome<&mut Messages> {
    let messages = operations.signed(task).as_mut();
    messages.ok_or(Rv(CKR_OPERATION_NOT_INITIALIZED))
}

impl Messages {
    /// Creates the operation for one message.
    ///
    /// # Errors
    /// `CKR_OPERATION_ACTIVE` during a multi-part message.
    fn message(&self) -> Outcome<Signing> {
        if self.current.is_some() {
            return Err(Rv(CKR_OPERATION_ACTIVE));
        }
        let (mechanism, key) = (self.mechanism.clone(), self.key.clone());
        Ok(Signing::new(self.task, mechanism, key))
    }
}
