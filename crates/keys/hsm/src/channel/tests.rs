//! The accounting of buffered input.

use strongroom_base::env::SystemClock;
use strongroom_key_protocol::mode::Mode;

use super::*;
use crate::cluster::ClusterKeys;

#[test]
fn an_incomplete_client_hello_counts_as_buffered() {
    let keys = ClusterKeys::derive(Mode::Unrestricted, [0; 16], &Secret::zeroed()).unwrap();
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let config = configure(&keys.identity, &Arc::default(), &clock).unwrap();
    let mut channel = Channel::new(&config).unwrap();
    // The header of a handshake record of 16 KiB.
    channel.receive(&[22, 3, 1, 0x40, 0]).unwrap();
    channel.receive(&[0; 3000]).unwrap();
    assert!(!channel.has_large_buffer());
    channel.receive(&[0; 3000]).unwrap();
    assert!(channel.has_large_buffer());
}
