//! Classifies SQLite errors. An unknown error must never be treated as harmless.

use std::io::Write;

use rusqlite::ffi::{
    self, SQLITE_IOERR_CORRUPTFS, SQLITE_IOERR_DATA, SQLITE_IOERR_READ, SQLITE_IOERR_SHORT_READ,
};
use rusqlite::{Error, ErrorCode};

use crate::engine::StoreError;

/// The reaction to a failed write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// Roll back the transaction and return this error.
    Answer(StoreError),
    /// End the process.
    End,
}

/// Classifies an error in an open transaction, before `COMMIT`.
pub(super) fn of_transaction(error: &Error) -> Failure {
    let Some(failure) = error.sqlite_error() else {
        // A column has the wrong type or the `meta` row is missing, so the file was altered.
        return Failure::Answer(StoreError::Damaged);
    };
    match failure.code {
        ErrorCode::DiskFull => Failure::Answer(StoreError::Full),
        ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked => Failure::Answer(StoreError::Busy),
        // `Unknown` is SQLITE_ERROR: the statement does not fit the schema. Constraint and
        // read-only errors occur if the file's header or schema changed while it was open.
        ErrorCode::DatabaseCorrupt
        | ErrorCode::NotADatabase
        | ErrorCode::Unknown
        | ErrorCode::ConstraintViolation
        | ErrorCode::TypeMismatch
        | ErrorCode::TooBig
        | ErrorCode::ReadOnly => Failure::Answer(StoreError::Damaged),
        ErrorCode::SystemIoFailure if is_failed_read(failure) => {
            Failure::Answer(StoreError::Damaged)
        }
        _ => Failure::End,
    }
}

/// Classifies an error of `COMMIT`. A full disk leaves the transaction open. After any other error,
/// the outcome is unknown.
pub(super) fn of_commit(error: &Error) -> Failure {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => Failure::Answer(StoreError::Full),
        _ => Failure::End,
    }
}

/// Classifies an error of a checkpoint. An error that only interrupts it leaves the log intact.
pub(super) fn of_checkpoint(error: &Error) -> Failure {
    of_transaction(error)
}

/// Classifies an error of a read.
pub(super) fn of_read(error: &Error) -> StoreError {
    match error.sqlite_error_code() {
        Some(
            ErrorCode::DatabaseBusy
            | ErrorCode::DatabaseLocked
            | ErrorCode::OutOfMemory
            | ErrorCode::CannotOpen,
        ) => StoreError::Busy,
        _ => StoreError::Damaged,
    }
}

/// Ends the process, saying why on standard error.
pub(super) fn end_process(reason: &str) -> ! {
    // A standard error that is closed must not keep the process alive.
    let _ = writeln!(std::io::stderr(), "strongroom: fatal: {reason}");
    std::process::abort()
}

fn is_failed_read(failure: &ffi::Error) -> bool {
    [
        SQLITE_IOERR_READ,
        SQLITE_IOERR_SHORT_READ,
        SQLITE_IOERR_DATA,
        SQLITE_IOERR_CORRUPTFS,
    ]
    .contains(&failure.extended_code.get())
}
