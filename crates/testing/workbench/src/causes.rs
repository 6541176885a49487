//! Internal failures, for the tests of each protocol.

use std::io::ErrorKind;

use strongroom_core::failure::Cause;
use strongroom_core::key_process::CallError;
use strongroom_store::StoreError;

/// Internal causes, each with words that every protocol must pass on to its client.
pub const CAUSES: &[(Cause, &str)] = &[
    (Cause::Store(StoreError::Full), "disk is full"),
    (Cause::Store(StoreError::SharedFull), "store is full"),
    (Cause::SpaceShare, "full for this account"),
    (
        Cause::Store(StoreError::NotLeader),
        "cannot make changes now",
    ),
    (
        Cause::Store(StoreError::Uncertain),
        "may or may not have taken effect",
    ),
    (Cause::Audit, "audit record could not be written"),
    (
        Cause::Log(ErrorKind::NotFound),
        "audit log could not be read",
    ),
    (
        Cause::KeyProcess(CallError::Lost),
        "key process did not answer",
    ),
    (Cause::SilentNode, "Another node"),
    (Cause::Unreadable, "stored data is damaged"),
    (Cause::Inconsistent("PLACE"), "stored data is damaged"),
    (Cause::Task("PLACE"), "ended unexpectedly"),
    (Cause::Encoding("PLACE"), "could not encode"),
    (Cause::Invariant("PLACE"), "a defect in the server"),
    (Cause::Reply("PLACE"), "sent an invalid reply"),
];
