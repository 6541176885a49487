//! The choice of the connection that makes room.

use std::future::pending;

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

#[tokio::test]
async fn strangers_take_at_most_a_quarter_from_established_connections() {
    let by_descriptors = Connections::within(100, Arc::new(Semaphore::new(16)));
    for connections in [Connections::new(16), by_descriptors] {
        let serve = |slot: Slot| tokio::spawn(async move { slot.hold(pending::<()>()).await });
        for _ in 0..16 {
            let slot = connections.admit(address("1")).await.unwrap();
            slot.established().set();
            serve(slot);
        }
        assert!(
            connections
                .admit(address("::ffff:192.0.2.1"))
                .await
                .is_none()
        );
        for host in 2..100 {
            let slot = connections.admit([192, 0, 2, host].into()).await.unwrap();
            assert!(slot.has_evicted());
            serve(slot);
        }
        assert_eq!(connections.count(address("1")), 12);
    }
}
