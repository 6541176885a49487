use strongroom_key_protocol::Code;
use strongroom_store::StoreError;

use super::{Cause, Failure};
use crate::key_process::CallError;

#[test]
fn the_place_of_a_fault_is_logged_and_not_sent() {
    for cause in [
        Cause::Inconsistent,
        Cause::Task,
        Cause::Encoding,
        Cause::Invariant,
        Cause::Reply,
    ] {
        let failure = Failure::from(cause("PLACE"));
        assert!(failure.to_string().contains("PLACE"), "{failure}");
        assert!(!failure.refusal().message.unwrap().contains("PLACE"));
    }
}

#[test]
fn what_passes_is_throttled_and_what_does_not_is_internal() {
    let (throttled, internal) = ("ThrottlingException", "KMSInternalException");
    for (failure, exception) in [
        (Failure::Conflict, throttled),
        (Failure::Internal(Cause::Contention), throttled),
        (StoreError::Busy.into(), throttled),
        (CallError::Overloaded.into(), throttled),
        (CallError::Refused(Code::Busy).into(), throttled),
        (CallError::Refused(Code::TokenRefused).into(), internal),
        (CallError::Refused(Code::KeyStateRefused).into(), internal),
        (StoreError::Full.into(), internal),
        (StoreError::Damaged.into(), internal),
        (StoreError::Closed.into(), internal),
        (StoreError::SharedFull.into(), internal),
        (StoreError::Uncertain.into(), internal),
        (StoreError::Unanchored.into(), internal),
        (Failure::Internal(Cause::Unreadable), internal),
        (Failure::Internal(Cause::Audit), internal),
    ] {
        let told = failure.refusal().exception.name();
        assert_eq!(told, exception, "{failure:?}");
    }
}

#[test]
fn only_throttled_causes_count_as_overload() {
    assert!(Cause::KeyProcess(CallError::Overloaded).is_overload());
    assert!(Cause::Store(StoreError::Busy).is_overload());
    assert!(!Cause::Store(StoreError::Full).is_overload());
    assert!(!Cause::Audit.is_overload());
}
