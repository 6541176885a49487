use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::error::{KmsException, QueryException};
use strongroom_key_protocol::Code;
use strongroom_store::StoreError;

use super::durations::{Durations, Histogram};
use super::{CacheName, CallResult, Metrics, Rejection, SHARDS};
use crate::failure::{Cause, Failure, refuse};
use crate::key_process::CallError;

#[test]
fn every_failure_has_a_result() {
    let internal = |cause| Failure::Internal(cause);
    let cases = [
        (refuse(KmsException::AccessDenied), CallResult::Denied),
        (refuse(KmsException::Throttling), CallResult::Throttled),
        (refuse(QueryException::AccessDenied), CallResult::Denied),
        (refuse(QueryException::Throttling), CallResult::Throttled),
        (refuse(KmsException::NotFound), CallResult::ClientError),
        (refuse(KmsException::LimitExceeded), CallResult::ClientError),
        (refuse(KmsException::KmsInternal), CallResult::ServerError),
        (
            refuse(QueryException::NoSuchEntity),
            CallResult::ClientError,
        ),
        (Failure::Conflict, CallResult::Throttled),
        (
            Failure::Stale(CallError::Refused(Code::TokenRefused)),
            CallResult::ServerError,
        ),
        (internal(Cause::Audit), CallResult::ServerError),
        (internal(Cause::Contention), CallResult::Throttled),
        (
            internal(Cause::Store(StoreError::Full)),
            CallResult::ServerError,
        ),
        (
            internal(Cause::Store(StoreError::Busy)),
            CallResult::Throttled,
        ),
        (
            internal(Cause::KeyProcess(CallError::Lost)),
            CallResult::ServerError,
        ),
    ];
    for (failure, expected) in cases {
        let told = format!("{failure:?}");
        assert_eq!(CallResult::from(&Err::<(), _>(failure)), expected, "{told}");
    }
    assert_eq!(CallResult::from(&Ok::<_, Failure>(())), CallResult::Success);
}

#[test]
fn a_duration_is_counted_in_the_first_bucket_that_holds_it() {
    // Each case is a duration in nanoseconds, and the upper bound of its bucket in seconds.
    let cases = [
        (0, 5e-5),
        (50_000, 5e-5),
        (50_001, 1e-4),
        (1_000_000, 1e-3),
        (9_999_999_999, 10.0),
        (10_000_000_000, 10.0),
        (10_000_000_001, f64::INFINITY),
        (u64::MAX, f64::INFINITY),
    ];
    for (nanos, bound) in cases {
        let durations = Durations::default();
        durations.note(Duration::from_nanos(nanos));
        let spread = Histogram::default().with(&durations);
        let counted = spread.buckets().into_iter().filter(|(_, count)| *count > 0);
        assert_eq!(counted.collect::<Vec<_>>(), [(bound, 1)], "{nanos}");
        assert_eq!(spread.count(), 1);
    }
    let bounds = Histogram::default().buckets().map(|(bound, _)| bound);
    assert!(bounds.is_sorted());
}

#[test]
fn nothing_is_lost_between_threads() {
    const EACH: u32 = 1_000;
    let metrics = Arc::new(Metrics::new(3));
    let threads = (0..2 * SHARDS).map(|_| {
        let metrics = Arc::clone(&metrics);
        std::thread::spawn(move || {
            for _ in 0..EACH {
                metrics.note_call(2, CallResult::Success, Duration::from_millis(1));
                metrics.note_hit(CacheName::Users);
                metrics.note_rejection(Rejection::Sealed);
            }
        })
    });
    for thread in threads.collect::<Vec<_>>() {
        thread.join().unwrap();
    }
    let expected = 2 * SHARDS as u64 * u64::from(EACH);
    let calls = metrics.calls(2, CallResult::Success);
    let (hits, rejected) = (
        metrics.hits(CacheName::Users),
        metrics.rejections(Rejection::Sealed),
    );
    assert_eq!([calls, hits, rejected], [expected; 3]);
    assert_eq!(metrics.call_durations(2).count(), expected);
    assert_eq!(metrics.calls(1, CallResult::Success), 0);
}
