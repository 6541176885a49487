//! The errors of operations. The message for the client is kept separate from the cause that is
//! logged.

use std::fmt;
use std::io;

use strongroom_audit::RecordError;
use strongroom_aws::error::{Exception, KmsException, Refusal};
use strongroom_aws::text;
use strongroom_key_protocol::Code;
use strongroom_store::StoreError;

use crate::key_process::CallError;
use crate::metrics::CallResult;
use crate::restriction::Restriction;
use crate::threads::queue::Throttled;

/// The error of an operation.
#[derive(Debug)]
pub enum Failure {
    /// The request was refused, and the client receives the reason.
    Refused(Refusal),
    /// A record that the operation relied on changed concurrently. The operation is retried.
    Conflict,
    /// The operation reads too much for a shared worker thread. It is retried on the thread for
    /// long reads.
    Long,
    /// The key process refused a key token (a key in encrypted form), which may have been replaced
    /// concurrently. The operation is retried; a token that is still refused is damaged.
    Stale(CallError),
    /// An internal error. The client learns only the kind of cause.
    Internal(Cause),
}

/// Stored bytes are not a record of the expected kind, or they have a newer version than this
/// release can read. Every other fault has its own [`Cause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreadable;

/// The cause of an internal error. The texts of the variants go to the log, never to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The store could not be read or written.
    Store(StoreError),
    /// The key process did not answer, or its reply was unexpected.
    KeyProcess(CallError),
    /// A record was decrypted but could not be decoded.
    Unreadable,
    /// Stored records contradict each other, as in "a user's group is missing".
    Inconsistent(&'static str),
    /// A task panicked or was cancelled. The text names its work, as in "hashing a password".
    Task(&'static str),
    /// Something that the server built, as in "a CRL", cannot be encoded or read back.
    Encoding(&'static str),
    /// The code broke one of its own rules, as in "a rotation has no key".
    Invariant(&'static str),
    /// The key process or an HSM sent something impossible, as in "an empty signature".
    Reply(&'static str),
    /// The audit record could not be written.
    Audit,
    /// The audit record could not be encoded.
    Record(RecordError),
    /// The audit log could not be read.
    Log(io::ErrorKind),
    /// This file in the data folder could not be changed.
    File(&'static str, io::ErrorKind),
    /// Another node did not answer a read that needs all nodes.
    SilentNode,
    /// The operation conflicted with others too often.
    Contention,
    /// A queue refused the call.
    Backlog,
    /// The server's state forbids the call, so nothing was changed.
    Restricted(Restriction),
    /// The account has used its share of a nearly full etcd, so nothing was changed.
    SpaceShare,
    /// A standby knows the key's material only from an intent: a commit that the main site has
    /// announced in the journal, but that may still fail.
    UnconfirmedKey,
}

impl Failure {
    /// Returns whether nothing was changed because this node does not lead.
    pub fn is_not_leader(&self) -> bool {
        matches!(self, Self::Internal(Cause::Store(StoreError::NotLeader)))
    }

    /// Returns whether a [`Restriction`] refused the change, as when key material cannot be copied
    /// to the backup journal. Nothing was changed. A restriction is a state of the whole server,
    /// which `status` and the metrics report, so a single refusal needs no log line.
    pub fn is_restricted(&self) -> bool {
        matches!(self, Self::Internal(Cause::Restricted(_)))
    }

    /// Returns whether the change may have taken effect despite the failure.
    pub fn is_uncertain(&self) -> bool {
        matches!(self, Self::Internal(Cause::Store(StoreError::Uncertain)))
    }

    /// Returns whether a stored record is damaged, which says nothing about other records.
    pub fn is_damage(&self) -> bool {
        self.may_be_torn_read() || matches!(self, Self::Internal(Cause::Store(StoreError::Damaged)))
    }

    /// Returns whether a concurrent commit can cause this failure. Related records are read one at
    /// a time, so a commit between two reads looks like corruption.
    pub(crate) fn may_be_torn_read(&self) -> bool {
        matches!(
            self,
            Self::Internal(Cause::Unreadable | Cause::Inconsistent(_))
        )
    }

    /// Returns the exception and message for the client.
    pub fn refusal(&self) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal.clone(),
            Self::Conflict | Self::Long => Cause::Contention.refusal(),
            Self::Stale(error) => Cause::KeyProcess(*error).refusal(),
            Self::Internal(cause) => cause.refusal(),
        }
    }
}

/// Turns the failure of a read or commit that met a damaged record into `None`.
///
/// The repository has already noted that record for the health condition `record_damaged`. `None`
/// means that the result is unknown, never that the record is absent.
pub fn skip_damage<T>(result: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match result {
        Err(Failure::Internal(Cause::Unreadable | Cause::Store(StoreError::Damaged))) => Ok(None),
        result => result.map(Some),
    }
}

impl Cause {
    /// Returns whether the cause is load rather than a fault, so that the client is throttled.
    pub(crate) fn is_overload(self) -> bool {
        self.refusal().exception == Exception::from(KmsException::Throttling)
    }

    fn refusal(self) -> Refusal {
        let internal = |text: &str| Refusal::new(KmsException::KmsInternal, text);
        match self {
            Self::Store(StoreError::Full) => internal(text::DISK_FULL),
            Self::Store(StoreError::SharedFull) => internal(text::SHARED_STORE_FULL),
            Self::Store(StoreError::SharedUnmeasured) => internal(text::SHARED_STORE_UNMEASURED),
            Self::Store(StoreError::NotLeader) => internal(text::NO_LEADER),
            Self::Store(StoreError::Uncertain) => internal(text::UNCERTAIN),
            // KMS developer guide, request quotas: a key that is changed too fast is throttled, too.
            Self::Store(StoreError::Busy)
            | Self::Contention
            | Self::KeyProcess(CallError::Overloaded | CallError::Refused(Code::Busy)) => {
                Refusal::new(KmsException::Throttling, text::THROTTLED)
            }
            Self::Store(StoreError::Damaged) | Self::Unreadable | Self::Inconsistent(_) => {
                internal(text::STORE_DAMAGED)
            }
            Self::Backlog => Refusal::new(KmsException::Throttling, text::BACKLOG),
            Self::Task(_) => internal(text::TASK_FAILED),
            Self::Encoding(_) => internal(text::ENCODING_FAILED),
            Self::Invariant(_) => internal(text::DEFECT),
            Self::Reply(_) => internal(text::INVALID_REPLY),
            Self::KeyProcess(CallError::Ended(_) | CallError::Lost) => {
                internal(text::KEY_PROCESS_UNAVAILABLE)
            }
            Self::Store(StoreError::TooLarge | StoreError::Closed | StoreError::Unanchored)
            | Self::File(..)
            | Self::KeyProcess(CallError::Refused(_)) => internal(text::INTERNAL),
            Self::Audit | Self::Record(_) => internal(text::AUDIT_UNAVAILABLE),
            Self::Restricted(restriction) => internal(restriction.client_message()),
            Self::SpaceShare => internal(text::SPACE_SHARE_USED),
            Self::UnconfirmedKey => internal(text::UNCONFIRMED_KEY),
            Self::SilentNode => internal(text::SILENT_NODE),
            Self::Log(_) => internal(text::AUDIT_UNREADABLE),
        }
    }
}

/// For operators and the log. A refusal's message is omitted, because it may quote the request.
impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => write!(out, "refused with {}", refusal.exception.name()),
            Self::Conflict | Self::Long => Cause::Contention.fmt(out),
            Self::Stale(error) => error.fmt(out),
            Self::Internal(cause) => cause.fmt(out),
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Store(error) => error.fmt(out),
            Self::KeyProcess(error) => error.fmt(out),
            Self::Unreadable => {
                out.write_str("a record is damaged or was written by a newer version")
            }
            Self::Inconsistent(fault) => write!(out, "stored records are inconsistent: {fault}"),
            Self::Task(work) => write!(out, "a task ended unexpectedly while {work}"),
            Self::Encoding(value) => write!(out, "{value} cannot be encoded; report this bug"),
            Self::Invariant(fault) => write!(out, "{fault}; report this bug"),
            Self::Reply(reply) => write!(out, "the key process or an HSM sent {reply}"),
            Self::Audit => out.write_str("the audit log cannot be written; check its disk"),
            Self::Record(error) => write!(out, "the audit record cannot be encoded: {error}"),
            Self::Log(kind) => write!(out, "the audit log cannot be read: {kind}"),
            Self::File(name, kind) => {
                write!(out, "{name} in the data folder cannot be changed: {kind}")
            }
            Self::Restricted(Restriction::JournalRequired) => out.write_str(
                "key material cannot be copied to the backup journal; see `strongroom status`",
            ),
            Self::SpaceShare => out.write_str("the account has used its share of etcd"),
            Self::Restricted(Restriction::Superseded) => {
                out.write_str("a standby has replaced this server; send all calls there")
            }
            Self::Restricted(other) => write!(
                out,
                "the server is {}; see `strongroom status`",
                other.name()
            ),
            Self::Backlog => out.write_str("too many calls of the account are waiting; try again"),
            Self::UnconfirmedKey => out.write_str("the main site has not confirmed a key"),
            Self::SilentNode => out.write_str("another node did not answer"),
            Self::Contention => {
                out.write_str("the request conflicted with a concurrent change; try again")
            }
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Throttled> for Failure {
    fn from(Throttled: Throttled) -> Self {
        Self::Internal(Cause::Backlog)
    }
}

impl From<Restriction> for Failure {
    fn from(restriction: Restriction) -> Self {
        Cause::Restricted(restriction).into()
    }
}

impl From<Cause> for Failure {
    fn from(cause: Cause) -> Self {
        Self::Internal(cause)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Internal(Cause::Store(error))
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            // The key token was replaced since it was read: the key's state changed, or the domain
            // key that encrypted the token was retired.
            CallError::Refused(Code::TokenRefused | Code::KeyStateRefused) => Self::Stale(error),
            other => Self::Internal(Cause::KeyProcess(other)),
        }
    }
}

impl From<RecordError> for Failure {
    fn from(error: RecordError) -> Self {
        Self::Internal(Cause::Record(error))
    }
}

impl From<Unreadable> for Failure {
    fn from(Unreadable: Unreadable) -> Self {
        Self::Internal(Cause::Unreadable)
    }
}

/// Classifies the result of a call for the metrics.
impl<T> From<&Result<T, Failure>> for CallResult {
    fn from(result: &Result<T, Failure>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(Failure::Refused(refusal)) => Self::of_exception(refusal.exception),
            Err(failure) => Self::of_exception(failure.refusal().exception),
        }
    }
}

/// Logs the internal cause of a failure. Refusals are not logged: they are client errors, and their
/// messages may quote the request.
pub fn log_failure(failure: &Failure, request_id: &str, operation: &str) {
    let cause = match failure {
        Failure::Refused(_) => return,
        Failure::Conflict | Failure::Long => Cause::Contention,
        Failure::Stale(error) => Cause::KeyProcess(*error),
        Failure::Internal(cause) => *cause,
    };
    // Throttled calls are logged only for debugging: metrics and the audit log report them, and a
    // line for each would add to the load. A request without an operation is the exception, because
    // it has no audit record and the log is its only trace.
    if cause.is_overload() && !operation.is_empty() {
        tracing::debug!(request_id, operation, %cause, "request throttled");
    } else if failure.is_restricted() {
        tracing::debug!(request_id, operation, %cause, "request refused");
    } else {
        tracing::error!(request_id, operation, %cause, "request failed");
    }
}

/// Returns a failure that refuses the request with `exception` and no message.
pub fn refuse(exception: impl Into<Exception>) -> Failure {
    Refusal::bare(exception).into()
}

/// Returns a failure that refuses the request with `exception` and `message`.
pub fn refuse_with(exception: impl Into<Exception>, message: impl Into<String>) -> Failure {
    Refusal::new(exception, message).into()
}

#[cfg(test)]
mod tests;

pub mod pki;
