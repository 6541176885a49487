use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use strongroom_core::metrics::CommitResult;
use strongroom_core::metrics::Metrics;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::control::Command;
use strongroom_key_protocol::frame::{RequestFrame, append_reply};
use strongroom_key_protocol::wire::decode;
use strongroom_workbench::queues::{fill, waits};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::*;
use crate::hsm_hosting::lifecycle::tests::store_cluster;
use crate::workbench::Bench;

/// An HSM that accepts every command, and reports the number of each.
fn mock_hsm() -> (Client, UnboundedReceiver<u8>) {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let (client_end, hsm_end) = socketpair(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    let (client, serve) =
        Client::connect_without_timeout(client_end, Arc::new(Metrics::new(0))).unwrap();
    tokio::spawn(serve);
    let (report, commands) = unbounded_channel();
    std::thread::spawn(move || {
        let socket = std::os::unix::net::UnixDatagram::from(hsm_end);
        let mut message = [0; 1024];
        while let Ok(length @ 1..) = socket.recv(&mut message) {
            let request: RequestFrame<'_> = decode(message.get(..length).unwrap()).unwrap();
            let mut reply = Vec::new();
            append_reply(&mut reply, request.id, Code::Success, |_| {});
            if report.send(request.command).is_err() || socket.send(&reply).is_err() {
                return;
            }
        }
    });
    (client, commands)
}

fn first_changes() -> HsmChanges {
    HsmChanges {
        sequence: 1,
        previous: 0,
        records: List(Vec::new()),
        deleted: List(Vec::new()),
        events: List(Vec::new()),
        head: vec![1],
        is_zeroized: false,
        details: Default::default(),
    }
}

#[tokio::test]
async fn a_commit_reaches_the_other_hsms_even_if_its_own_is_deleted() {
    let bench = Bench::new().await;
    let replicator = Arc::new(Replicator::new(
        store_cluster(&bench, &["hsm-a", "hsm-b"]).await,
    ));
    let (core_handle, evicted) = (Arc::downgrade(&bench.core), Arc::default());
    let ((deleted, _commands), (other, mut commands)) = (mock_hsm(), mock_hsm());
    for (hsm, client) in [("hsm-a", &deleted), ("hsm-b", &other)] {
        replicator
            .join(&core_handle, hsm, client, &evicted)
            .await
            .unwrap();
    }
    // Polled once, then cancelled.
    tokio::select! {
        biased;
        _ = replicator.commit(&core_handle, "hsm-a", &deleted, first_changes()) => unreachable!(),
        () = std::future::ready(()) => {}
    }
    assert_eq!(commands.recv().await, Some(Serve::NUMBER));
    let next = timeout(Duration::from_secs(60), commands.recv()).await;
    assert_eq!(next, Ok(Some(Apply::NUMBER)));
}

#[tokio::test]
async fn a_commit_waits_for_the_turn_of_its_account() {
    let bench = Bench::new().await;
    let replicator = Replicator::new(store_cluster(&bench, &["hsm-a"]).await);
    let (core_handle, evicted) = (Arc::downgrade(&bench.core), Arc::default());
    let (hsm, _commands) = mock_hsm();
    replicator
        .join(&core_handle, "hsm-a", &hsm, &evicted)
        .await
        .unwrap();
    let commits = || bench.core.metrics.commits(CommitResult::Committed);
    let (before, turns) = (commits(), fill(&bench.core.records.commits));
    let mut committing =
        Box::pin(replicator.replicate(&core_handle, "hsm-a", &hsm, first_changes()));
    assert!(waits(committing.as_mut()));
    assert_eq!(commits(), before);
    drop(turns);
    committing.await.unwrap();
    assert_eq!(commits(), before + 1);
}

#[tokio::test]
async fn a_zeroized_hsm_cannot_join_again() {
    let bench = Bench::new().await;
    let replicator = Arc::new(Replicator::new(
        store_cluster(&bench, &["hsm-a", "hsm-b"]).await,
    ));
    let (core_handle, evicted) = (Arc::downgrade(&bench.core), Arc::default());
    let (hsm, _commands) = mock_hsm();
    replicator
        .join(&core_handle, "hsm-a", &hsm, &evicted)
        .await
        .unwrap();
    let changes = HsmChanges {
        is_zeroized: true,
        ..first_changes()
    };
    let outcome = replicator
        .commit(&core_handle, "hsm-a", &hsm, changes)
        .await;
    assert_eq!(outcome.unwrap(), CommitOutcome::Zeroized);
    let joined = replicator.join(&core_handle, "hsm-a", &hsm, &evicted).await;
    assert!(matches!(joined, Err(HsmError::Retired)));
}

#[test]
fn records_are_batched_to_fit_in_a_message() {
    for (lengths, expected) in [
        (vec![], vec![]),
        (vec![10; 64], vec![64]),
        (vec![RECORDS_LENGTH_MAX / 2; 3], vec![1, 1, 1]),
        (
            vec![RECORDS_LENGTH_MAX / 2 - RECORD_HEADER_BYTES; 3],
            vec![2, 1],
        ),
        (vec![10; 300], vec![255, 45]),
    ] {
        let records = lengths.iter().map(|length| Stored {
            version: 1,
            record: HsmRecord {
                number: 1,
                value: vec![0; *length],
            },
        });
        let records: Vec<_> = records.collect();
        let found: Vec<usize> = batches(&records).iter().map(|batch| batch.len()).collect();
        assert_eq!(found, expected);
    }
}
