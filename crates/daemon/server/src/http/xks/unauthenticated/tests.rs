//! Eviction and timeouts, on a paused clock.

use std::time::Duration;

use super::*;

const MINUTE: Duration = Duration::from_secs(60);

fn address(last: u8) -> IpAddr {
    [192, 0, 2, last].into()
}

#[test]
fn the_busiest_address_loses_its_oldest_connection() {
    let victim = |hosts: &[u8]| choose_victim((0..).zip(hosts.iter().copied().map(address)));
    assert_eq!(victim(&[]), None);
    assert_eq!(victim(&[2, 1, 3]), Some(0));
    assert_eq!(victim(&[1, 2, 3, 2]), Some(1));
}

#[tokio::test(start_paused = true)]
async fn authenticated_requests_keep_a_connection_open() {
    let admission = Arc::new(Unauthenticated::default()).admit(address(1));
    assert!(
        timeout(2 * MINUTE, admission.rejected(MINUTE))
            .await
            .is_ok()
    );
    admission.note_authenticated_request();
    assert!(
        timeout(2 * MINUTE, admission.rejected(MINUTE))
            .await
            .is_err()
    );
    let mut idle = std::pin::pin!(admission.idle(MINUTE));
    for _ in 0..5 {
        assert!(timeout(MINUTE * 3 / 4, idle.as_mut()).await.is_err());
        admission.note_authenticated_request();
    }
    assert!(timeout(2 * MINUTE, idle).await.is_ok());
}
