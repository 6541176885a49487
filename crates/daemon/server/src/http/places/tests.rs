use std::sync::Arc;

use strongroom_core::metrics::Metrics;
use tokio::sync::Semaphore;

use super::{ConnectionSlots, OWN_DESCRIPTORS, places_within};

#[test]
fn descriptors_are_kept_for_the_server_itself() {
    for (limit, wanted, places) in [
        (None, 4096, 4096),
        (Some(8192), 4096, 4096),
        (Some(1024), 4096, 1024 - OWN_DESCRIPTORS),
        (Some(1024), 100, 100),
        (Some(256), 4096, 64),
        (Some(u64::MAX), 4096, 4096),
    ] {
        assert_eq!(places_within(limit, wanted), places, "{limit:?} {wanted}");
    }
}

#[test]
fn whoever_finds_no_place_is_refused_and_counted() {
    let address = [192, 0, 2, 1].into();
    let (all, metrics) = (Arc::new(Semaphore::new(3)), Arc::new(Metrics::default()));
    let few = ConnectionSlots::new(2, &all, &metrics);
    let others = ConnectionSlots::new(2, &all, &metrics);
    let mut taken = vec![few.take(address).unwrap(), few.take(address).unwrap()];
    assert!(few.take(address).is_none());
    taken.push(others.take(address).unwrap());
    // `others` has one slot left, but the process has no file descriptor for it.
    assert!(others.take(address).is_none());
    assert_eq!(metrics.refused_connections(), 2);
    taken.clear();
    assert!(few.take(address).is_some() && others.take(address).is_some());
}
