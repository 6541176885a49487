//! Replicas of one shared store keep one sequence of commits, whatever their connections or the
//! shared store do.

pub(crate) mod cluster;

use std::collections::BTreeMap;

use strongroom_crypto::digest::sha256;
use strongroom_store::replica::Fault;
use strongroom_store::replica::transfer::{self, Closing, TransferError};
use strongroom_store::{
    Memory, MemoryShared, SharedRow, SharedStore, SharedTransaction, SharedWrite, StoreError, Table,
};

use crate::scratch::{open, scratch};
use cluster::{HISTORY, LEASE, Mishap, Node, anchored, cluster};

async fn rows(shared: &MemoryShared) -> Vec<SharedRow> {
    shared.read(&[], &[255], 0, usize::MAX).await.unwrap().rows
}

/// Writes to the shared store as its administrator could.
async fn tamper(shared: &MemoryShared, writes: Vec<SharedWrite>) {
    let transaction = SharedTransaction {
        guard: b"absent".to_vec(),
        guard_revision: 0,
        writes,
    };
    shared.commit(&transaction).await.unwrap().unwrap();
}

fn is_record(row: &SharedRow) -> bool {
    row.key.starts_with(&[b'r', b'/', Table::Keys.number()])
}

#[tokio::test(start_paused = true)]
async fn a_former_leader_cannot_commit() {
    let (_, [a, b]) = cluster().await;
    assert_eq!(b.set("k", Some(b"b")).await, Err(StoreError::NotLeader));
    b.lead().await;
    // The task of `a` has not run since `b` took over, so `a` still believes that it leads.
    assert!(a.replica.progress().is_leading);
    assert_eq!(a.set("k", Some(b"a")).await, Err(StoreError::NotLeader));
    b.set("other", Some(b"b")).await.unwrap();
    a.catch_up().await.unwrap();
    assert_eq!((a.get("k"), a.rows()), (None, b.rows()));
}

#[tokio::test(start_paused = true)]
async fn a_lost_request_or_reply_commits_exactly_once() {
    let (_, [a, b]) = cluster().await;
    for mishap in [Mishap::RequestLost, Mishap::ReplyLost, Mishap::Delayed] {
        let before = a.replica.index();
        a.connection.mishaps.lock().unwrap().push(mishap);
        a.set("k", Some(b"v")).await.unwrap();
        a.connection.deliver_delayed().await;
        b.catch_up().await.unwrap();
        assert_eq!(b.replica.index(), before + 1, "{mishap:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_without_a_known_outcome_ends_the_term() {
    for arrives_first in [true, false] {
        let (_, [a]) = cluster().await;
        *a.connection.mishaps.lock().unwrap() = vec![Mishap::Delayed; 1000];
        let sent = tokio::time::Instant::now();
        assert_eq!(a.set("k", Some(b"v")).await, Err(StoreError::Uncertain));
        // The leader resends for eight seconds, doubled because the lease is twice the default. The
        // time is exact because the clock is paused.
        assert_eq!(sent.elapsed().as_secs(), 16);
        a.connection.mishaps.lock().unwrap().clear();
        assert_eq!(a.set("next", Some(b"v")).await, Err(StoreError::NotLeader));
        if arrives_first {
            a.connection.deliver_delayed().await;
        }
        a.lead().await;
        a.connection.deliver_delayed().await;
        a.catch_up().await.unwrap();
        assert_eq!(a.get("k").is_some(), arrives_first);
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_store_changes_nothing() {
    let (_, [a]) = cluster().await;
    a.connection.mishaps.lock().unwrap().push(Mishap::Full);
    assert_eq!(a.set("k", Some(b"v")).await, Err(StoreError::SharedFull));
    a.lead().await;
    assert_eq!(a.get("k"), None);
}

#[tokio::test]
async fn a_copy_that_missed_compacted_commits_is_reloaded() {
    let (shared, [a]) = cluster().await;
    let folder = scratch();
    let mut b = Node::start(&shared, 2, anchored(open(folder.path())).await);
    for name in ["changed", "deleted", "kept"] {
        a.set(name, Some(b"old")).await.unwrap();
    }
    b.catch_up().await.unwrap();
    b.stop();
    a.set("changed", Some(b"new")).await.unwrap();
    a.set("deleted", None).await.unwrap();
    for number in 0..30 {
        a.set(&number.to_string(), Some(b"new")).await.unwrap();
    }
    shared.compact(shared.revision()).await.unwrap();
    b.restart(&shared);
    b.catch_up().await.unwrap();
    assert_eq!(b.rows(), a.rows());
    b.lead().await;
    b.set("changed", None).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn records_that_the_shared_store_alters_never_reach_a_copy() {
    type Alteration = fn(SharedRow, SharedRow) -> SharedWrite;
    let alterations: [Alteration; 4] = [
        |old, _| (old.key, Some(old.value)),
        |_, new| (new.key, None),
        |_, new| ([&new.key[..], b"x"].concat(), Some(new.value)),
        |_, new| (new.key, Some([&new.value[..], b"x"].concat())),
    ];
    for alter in alterations {
        let (shared, [a, b]) = cluster().await;
        a.set("k", Some(b"allowed")).await.unwrap();
        let old = rows(&shared).await.into_iter().find(is_record).unwrap();
        a.set("k", Some(b"revoked")).await.unwrap();
        let new = rows(&shared).await.into_iter().find(is_record).unwrap();
        tamper(&shared, vec![alter(old, new)]).await;
        a.set("later", None).await.unwrap();
        b.catch_up().await.unwrap();
        assert_eq!(b.rows(), a.rows());
        let joining = Node::start(&shared, 3, anchored(Memory::new()).await);
        assert_eq!(joining.catch_up().await, Err(Fault::Altered));
        assert_eq!(joining.rows(), []);
        assert!(a.replica.is_altered() && b.replica.is_altered());
        a.replica.repair().await.unwrap();
        let joining = Node::start(&shared, 4, anchored(Memory::new()).await);
        joining.catch_up().await.unwrap();
        assert_eq!(joining.rows(), a.rows());
        assert!(!a.replica.is_altered() && !b.replica.is_altered());
    }
}

#[tokio::test(start_paused = true)]
async fn a_genuine_head_without_its_writes_is_not_applied() {
    let (shared, [a, mut b]) = cluster().await;
    a.set("k", Some(b"allowed")).await.unwrap();
    b.catch_up().await.unwrap();
    b.stop();
    let (before, held) = (shared.revision(), b.rows());
    a.set("k", None).await.unwrap();
    a.stop();
    let head = shared.confirm(&[b"head"]).await.unwrap().rows.remove(0);
    shared.restore(before);
    tamper(&shared, vec![(head.key, Some(head.value))]).await;
    b.restart(&shared);
    assert_eq!(b.catch_up().await, Err(Fault::Altered));
    assert_eq!(b.rows(), held);
}

#[tokio::test(start_paused = true)]
async fn a_restored_store_is_refused_even_after_it_has_overtaken_the_copy() {
    let (shared, [mut a, mut b]) = cluster().await;
    b.stop();
    let snapshot = shared.revision();
    a.set("acknowledged", Some(b"v")).await.unwrap();
    shared.restore(snapshot);
    let rolled_back = Fault::RolledBack { shared: 1, copy: 2 };
    assert_eq!(a.catch_up().await, Err(rolled_back));
    a.stop();
    b.restart(&shared);
    b.lead().await;
    for name in ["one", "two", "three"] {
        a.restart(&shared);
        assert_eq!(a.catch_up().await, Err(Fault::Diverged));
        a.stop();
        b.set(name, Some(b"v")).await.unwrap();
    }
    assert!(a.get("acknowledged").is_some() && a.get("one").is_none());
}

#[tokio::test(start_paused = true)]
async fn only_one_current_copy_can_close_the_shared_store_for_a_transfer() {
    let (shared, [a, b, c]) = cluster().await;
    c.stop();
    a.set("k", Some(b"v")).await.unwrap();
    b.catch_up().await.unwrap();
    let close = async |node: &Node, id| {
        transfer::close(
            &*node.copy,
            &shared,
            (&HISTORY, id),
            Closing::IfCurrent,
            LEASE,
        )
        .await
    };
    assert_eq!(close(&c, 3).await, Err(TransferError::Behind));
    let abandoned = transfer::close(
        &*c.copy,
        &shared,
        (&HISTORY, 3),
        Closing::UnlessBehind,
        LEASE,
    );
    assert_eq!(abandoned.await, Err(TransferError::Behind));
    let (closed, pulsed) = tokio::join!(close(&b, 2), a.replica.pulse());
    assert_eq!((closed, pulsed), (Err(TransferError::Running), Ok(())));
    assert_eq!((close(&b, 2).await, close(&b, 2).await), (Ok(()), Ok(())));
    assert_eq!(close(&a, 1).await, Err(TransferError::Moved));
    let forced = transfer::close(&*a.copy, &shared, (&HISTORY, 1), Closing::Regardless, LEASE);
    assert_eq!(forced.await, Err(TransferError::Moved));
    assert_eq!(a.set("k", None).await, Err(StoreError::NotLeader));
    assert_eq!(a.catch_up().await, Err(Fault::Moved));
    let again = transfer::upload(&*b.copy, &shared, &[9; 16]).await;
    assert_eq!(again, Err(TransferError::InUse));
}

#[tokio::test(start_paused = true)]
async fn random_histories_lose_no_acknowledged_commit_and_apply_no_refused_one() {
    const MISHAPS: [Mishap; 4] = [
        Mishap::RequestLost,
        Mishap::ReplyLost,
        Mishap::Delayed,
        Mishap::Full,
    ];
    let mut outcomes = BTreeMap::<bool, usize>::new();
    for seed in 0..20 {
        let mut state = [seed; 32];
        let mut draw = |bound: usize| {
            state = sha256(&[&state]);
            usize::from(state[0]) % bound
        };
        let (shared, mut nodes) = cluster::<3>().await;
        let mut results = Vec::new();
        for step in 0..150 {
            let node = &mut nodes[draw(3)];
            match draw(12) {
                0 => node.restart(&shared),
                1 => shared.compact(shared.revision()).await.unwrap(),
                2 => node.connection.deliver_delayed().await,
                3 => *node.connection.mishaps.lock().unwrap() = vec![MISHAPS[draw(4)]; draw(100)],
                4 => node.catch_up().await.unwrap(),
                5 | 6 => drop((node.replica.confirm().await, node.replica.take_over().await)),
                _ => results.push((step, node.set(&step.to_string(), Some(b"v")).await)),
            }
        }
        for node in &nodes {
            node.catch_up().await.unwrap();
            assert_eq!(node.rows(), nodes[0].rows(), "seed {seed}");
        }
        for (step, result) in results
            .iter()
            .filter(|it| it.1 != Err(StoreError::Uncertain))
        {
            let is_stored = nodes[0].get(&step.to_string()).is_some();
            assert_eq!(
                is_stored,
                result.is_ok(),
                "seed {seed}, step {step}: {result:?}"
            );
            *outcomes.entry(is_stored).or_default() += 1;
        }
    }
    assert!(
        outcomes[&true] > 50 && outcomes[&false] > 50,
        "{outcomes:?}"
    );
}
