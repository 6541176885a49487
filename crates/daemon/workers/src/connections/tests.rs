//! The choice of the connection that makes room.

use std::future::ready;

use super::*;

/// Reads a number as an IPv4 host, and anything else as an address.
fn address(text: &str) -> IpAddr {
    text.parse::<u8>()
        .map_or_else(|_| text.parse().unwrap(), |host| [192, 0, 2, host].into())
}

#[test]
fn the_busiest_address_yields_to_one_with_fewer_connections() {
    for (open, newcomer, expected) in [
        ("1 1 1", "1", None),
        ("2 1 1", "3", Some(1)),
        ("2 1 1", "2", None),
        ("2 1 1 1", "2", Some(1)),
        ("3 1 2", "4", Some(0)),
        ("1 1 a::1 a::2 a::3", "a::4", Some(2)),
        ("1 1 a::1 a::2 a::3", "b::1", Some(2)),
        ("a::2 a::1 a::1 a::1", "a::2", Some(1)),
        ("", "1", None),
    ] {
        let mut ids: Vec<Id> = open.split_whitespace().map(address).zip(0..).collect();
        ids.sort_unstable();
        let victim = choose_victim(&ids, address(newcomer));
        assert_eq!(
            victim.map(|(_, arrival)| arrival),
            expected,
            "{open} + {newcomer}"
        );
    }
}

fn fill(connections: &Connections) -> Vec<Slot> {
    let slots: Vec<_> = std::iter::from_fn(|| connections.admit(address("1"))).collect();
    for slot in &slots {
        slot.handle().establish();
    }
    slots
}

/// Drops the connections that were cut off, and returns their number.
async fn close_cut_off(slots: &mut Vec<Slot>) -> usize {
    let before = slots.len();
    for slot in std::mem::take(slots) {
        if slot.hold(ready(())).await.is_some() {
            slots.push(slot);
        }
    }
    before - slots.len()
}

#[tokio::test]
async fn strangers_take_at_most_a_quarter_from_established_connections() {
    let by_descriptors = Connections::within(100, Arc::new(Semaphore::new(18)));
    for connections in [Connections::new(16), by_descriptors] {
        let mut slots = fill(&connections);
        assert_eq!(slots.len(), 16);
        assert!(connections.admit(address("::ffff:192.0.2.1")).is_none());
        for host in 2..100 {
            let slot = connections.admit([192, 0, 2, host].into()).unwrap();
            assert!(slot.has_evicted());
            slots.push(slot);
            close_cut_off(&mut slots).await;
        }
        assert_eq!(connections.count(address("1")), 12);
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_is_cut_off_only_if_it_is_overdue_or_locks_an_address_out() {
    let connections = Connections::new(32);
    let mut slots = fill(&connections);
    while let Some(slot) = connections.admit(address("2")) {
        slot.handle().establish();
        slots.push(slot);
    }
    assert_eq!(connections.count(address("2")), 8);
    assert_eq!(close_cut_off(&mut slots).await, 0);

    slots.push(connections.admit(address("3")).unwrap());
    assert_eq!(close_cut_off(&mut slots).await, 1);

    assert!(connections.admit(address("2")).is_none());
    tokio::time::advance(DRAIN_TIME).await;
    slots.push(connections.admit(address("2")).unwrap());
    assert_eq!(close_cut_off(&mut slots).await, 1);
}
