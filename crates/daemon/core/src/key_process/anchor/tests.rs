//! Advancing the anchor while the key process is overloaded or gone.

use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use strongroom_base::Env;
use strongroom_store::{Anchor, Root};

use super::*;

/// An overloaded key process gives `Busy`, which asks the caller to retry, instead of an error that
/// reports a failure.
#[tokio::test]
async fn a_key_process_that_has_too_much_to_do_is_busy() {
    let folder = tempfile::tempdir().unwrap();
    let env = Env::system();
    // Nothing reads the other end of the socket, so all calls keep waiting.
    let pair = socketpair(
        AddressFamily::UNIX,
        SocketType::SEQPACKET,
        SocketFlags::CLOEXEC,
        None,
    );
    let (ours, _theirs) = pair.unwrap();
    let (client, _serve) = Client::connect(ours, Arc::default()).unwrap();
    let key_process = KeyProcess::default();
    key_process.connect(client.clone());
    let link = Link {
        key_process,
        clock: env.clock,
        file: AnchorFile::open(&folder.path().join(ANCHOR_FILE)).unwrap(),
    };
    let waiting: Vec<_> = (0..4096).map(|_| client.call(&GetStoreKeys {})).collect();
    assert_eq!(link.advance(0, &Root::default()), Err(StoreError::Busy));
    drop((waiting, client));
    link.key_process.disconnect();
    assert_eq!(
        link.advance(0, &Root::default()),
        Err(StoreError::Unanchored)
    );
}
