//! Waits until no HSM of a cluster can serve without a transaction: each has applied it, or has lost
//! its lease. This is separate from the nodes' own progress, so a slow HSM does not delay KMS.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::{Clock, Instant};
use strongroom_core::nodes::{Message, NodeId, Nodes};
use strongroom_core::unsealed::Core;
use strongroom_store::Table;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::queries::HsmQueries;

/// How long a node waits for its HSMs before it is asked again.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// The timeout of that request.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay before a node that did not confirm is asked again, and between checks of its lease.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// How far a local HSM has come.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    /// The last transaction that it has applied.
    pub(super) sequence: u64,
    /// The end of the latest lease that it has, or is about to get.
    pub(super) lease_end: Instant,
}

/// Asks a node whether its HSMs have reached a transaction.
#[derive(Clone, Copy, Encode, Decode)]
pub(super) struct AwaitTransaction {
    #[cbor(n(0), with = "minicbor::bytes")]
    pub(super) storage_id: [u8; 16],
    #[n(1)]
    pub(super) sequence: u64,
}

impl Message for AwaitTransaction {
    const KIND: &'static str = "hsm.await";
    type Reply = bool;
}

/// The progress of the local HSMs, with the storage id of each one's cluster.
#[derive(Default)]
struct LocalHsms(Mutex<Vec<([u8; 16], watch::Receiver<Progress>)>>);

/// Adds a local HSM without a lease. It is waited for until the sender is dropped.
pub(super) fn register(core: &Core, storage_id: [u8; 16]) -> watch::Sender<Progress> {
    let (sender, receiver) = watch::channel(Progress {
        sequence: 0,
        lease_end: Instant(Duration::ZERO),
    });
    let hsms = core.extensions.get::<LocalHsms>();
    let mut hsms = hsms.0.lock().unwrap_or_else(PoisonError::into_inner);
    hsms.retain(|(_, progress)| progress.has_changed().is_ok());
    hsms.push((storage_id, receiver));
    sender
}

/// Handles the requests of all nodes, including this one.
pub(super) fn serve(core: &Arc<Core>, nodes: &Nodes) {
    let core_handle = Arc::downgrade(core);
    nodes.handle(move |_, awaited: AwaitTransaction| {
        let waiting = wait_for_local_hsms(core_handle.clone(), awaited);
        async move { timeout(WAIT_MAX, waiting).await == Ok(Some(())) }
    });
}

/// Waits for the HSMs of all nodes. The transaction was stored before the time `stored`.
pub(super) async fn wait_for_all(
    (nodes, clock): (&Arc<Nodes>, &Arc<dyn Clock>),
    awaited: AwaitTransaction,
    stored: Instant,
) {
    let mut waiting = JoinSet::new();
    for node in nodes.lease_holders() {
        let (nodes, clock) = (Arc::clone(nodes), Arc::clone(clock));
        waiting.spawn(async move {
            // The node may be marked absent meanwhile, which moves the end of its lease.
            let expiring = async {
                while clock.monotonic() < nodes.lease_end_of(node, stored) {
                    sleep(RETRY_DELAY).await;
                }
            };
            tokio::select! {
                biased;
                () = expiring => {}
                () = ask_until_confirmed(&nodes, node, awaited) => {}
            }
        });
    }
    waiting.join_all().await;
}

async fn ask_until_confirmed(nodes: &Nodes, node: NodeId, awaited: AwaitTransaction) {
    while !matches!(nodes.ask(node, &awaited, ASK_TIMEOUT).await, Ok(true)) {
        sleep(RETRY_DELAY).await;
    }
}

/// Returns `None` if the records cannot be read.
async fn wait_for_local_hsms(core_handle: Weak<Core>, awaited: AwaitTransaction) -> Option<()> {
    // INVARIANT: an HSM catches up with the copy after it announces a lease, and before it gets it.
    // Once the copy has the transaction, only leases that are already announced can lack it.
    let mut changed = core_handle.upgrade()?.nodes()?.changes(Table::HsmHeads);
    while stored_sequence(&core_handle, &awaited.storage_id)? < awaited.sequence {
        changed.changed().await.ok()?;
    }
    let core = core_handle.upgrade()?;
    let (clock, hsms) = (
        Arc::clone(&core.env.clock),
        core.extensions.get::<LocalHsms>(),
    );
    drop(core);
    let hsms = (hsms.0.lock().unwrap_or_else(PoisonError::into_inner)).clone();
    for (_, mut progress) in hsms.into_iter().filter(|(id, _)| *id == awaited.storage_id) {
        let remaining = progress.borrow().lease_end.since(clock.monotonic());
        let applied = progress.wait_for(|progress| progress.sequence >= awaited.sequence);
        // The HSM has applied the transaction, has stopped, or has lost its lease.
        drop(timeout(remaining, applied).await);
    }
    Some(())
}

fn stored_sequence(core_handle: &Weak<Core>, storage_id: &[u8; 16]) -> Option<u64> {
    let head = core_handle.upgrade()?.records.hsm_head(storage_id).ok()?;
    Some(head.map_or(0, |head| head.record.sequence))
}
