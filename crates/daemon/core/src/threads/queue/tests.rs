use std::future::pending;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::{BACKLOG_MAX, NARROW_TIME, Party, Queue, QueueTurn, Resource, Throttled, WAIT_MAX};
use crate::threads::scope::{self, Wait};
use crate::threads::unbroken::RunToCompletion;

/// A resource with one slot and no reserve.
const SERIAL: Resource = Resource::ReadParts;

fn account(number: usize) -> Party {
    Party::Account(format!("{number:012}").parse().unwrap())
}

fn revocations(number: usize) -> Party {
    Party::Revocations(format!("{number:012}").parse().unwrap())
}

fn poll<F: Future>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

/// Takes every turn that `party` gets without waiting.
fn take_all(queue: &Queue, party: Party) -> Vec<QueueTurn> {
    let turns = std::iter::repeat_with(|| queue.enter(party, None).0);
    turns.take_while(|turn| !turn.has_waited).collect()
}

/// Starts `callers` tasks that each take turns of `millis` milliseconds in a loop. Returns the
/// running total of the time that they have worked.
fn load(
    queue: &Queue,
    party: Party,
    callers: usize,
    millis: u64,
    cost: fn(Duration) -> Option<Duration>,
) -> Arc<Mutex<Duration>> {
    let (total, time) = (
        Arc::<Mutex<Duration>>::default(),
        Duration::from_millis(millis),
    );
    for _ in 0..callers {
        let (queue, total) = (queue.clone(), Arc::clone(&total));
        tokio::spawn(async move {
            loop {
                if let Ok(_turn) = queue.turn_of(party, cost(time)).await {
                    sleep(time).await;
                    *total.lock().unwrap() += time;
                }
            }
        });
    }
    total
}

#[tokio::test(start_paused = true)]
async fn accounts_get_equal_time_whatever_their_callers_costs_and_history() {
    let costs: [fn(Duration) -> Option<Duration>; 2] = [Some, |_| None];
    for cost in costs {
        let queue = Queue::new(SERIAL);
        let early = load(&queue, account(1), 64, 70, cost);
        sleep(Duration::from_secs(7)).await;
        let alone = std::mem::take(&mut *early.lock().unwrap());
        assert!(alone.as_millis() >= 6930, "{alone:?}");
        let late = load(&queue, account(2), 2, 10, cost);
        sleep(Duration::from_secs(14)).await;
        for total in [early, late] {
            let total = total.lock().unwrap().as_millis();
            assert!(total.abs_diff(7000) <= 210, "{total}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn overload_costs_no_throughput_and_a_quiet_account_one_operation() {
    let queue = Queue::new(SERIAL);
    let total = load(&queue, account(1), 400, 100, Some);
    let start = Instant::now();
    for _ in 0..100 {
        sleep(Duration::from_millis(330)).await;
        let asked = Instant::now();
        drop(queue.turn_of(account(2), None).await.unwrap());
        assert!(asked.elapsed().as_millis() <= 100);
    }
    assert!((start.elapsed() - *total.lock().unwrap()).as_millis() <= 100);
}

#[tokio::test(start_paused = true)]
async fn only_the_account_with_the_backlog_is_throttled() {
    let queue = Queue::new(SERIAL);
    let running = take_all(&queue, account(1));
    let mut quiet = pin!(queue.turn_of(account(2), None));
    assert!(poll(quiet.as_mut()).is_pending());
    let start = Instant::now();
    assert_eq!(queue.turn_of(account(1), None).await.err(), Some(Throttled));
    assert_eq!(start.elapsed(), WAIT_MAX);

    let _backlog: Vec<_> = (1..BACKLOG_MAX)
        .map(|_| queue.enter(account(1), None))
        .collect();
    assert_eq!(queue.turn_of(account(1), None).await.err(), Some(Throttled));
    assert_eq!(start.elapsed(), WAIT_MAX);

    sleep(10 * WAIT_MAX).await;
    assert!(poll(quiet.as_mut()).is_pending());
    drop(running);
    assert!(matches!(poll(quiet), Poll::Ready(Ok(_))));
}

#[tokio::test(start_paused = true)]
async fn an_urgent_party_passes_a_full_queue_with_one_call_at_a_time() {
    let queue = Queue::new(SERIAL);
    let parties = [
        account(1),
        revocations(1),
        revocations(2),
        Party::Server,
        account(2),
        Party::Anonymous,
    ];
    let turns = parties.map(|party| take_all(&queue, party));
    assert_eq!(turns.each_ref().map(Vec::len), [1, 1, 1, 1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_revocations_leaves_other_accounts_their_share() {
    let queue = Queue::new(SERIAL);
    for number in 1..4 {
        load(&queue, revocations(number), 16, 10, Some);
    }
    let total = load(&queue, account(9), 2, 10, Some);
    sleep(Duration::from_secs(4)).await;
    assert!(total.lock().unwrap().as_millis() >= 950);
}

#[tokio::test(start_paused = true)]
async fn queues_narrow_only_while_accounts_compete() {
    let (queue, limits) = (Queue::new(Resource::Workers), Resource::Workers.limits());
    let sibling = queue.sibling();
    let _busy = take_all(&queue, account(1));
    for (party, slots) in [
        (Party::Server, limits.wide),
        (revocations(1), limits.wide),
        (account(2), limits.narrow),
    ] {
        assert_eq!(take_all(&queue, party).len(), 1);
        assert_eq!(take_all(&sibling, account(1)).len(), slots);
    }
    sleep(NARROW_TIME).await;
    assert_eq!(take_all(&sibling, account(1)).len(), limits.wide);
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_wait_loses_no_turn() {
    let queue = Queue::new(SERIAL);
    let [running, granted, waiting] = [1, 1, 1].map(|number| queue.enter(account(number), None));
    drop((running, waiting, granted));
    assert_eq!(take_all(&queue, account(2)).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_call_of_a_departed_client_is_dropped_unless_it_revokes_or_has_committed() {
    for (party, has_committed, is_served) in [
        (account(1), false, false),
        (account(1), true, true),
        (revocations(1), false, true),
    ] {
        let queue = Queue::new(SERIAL);
        let running = take_all(&queue, party);
        let (sender, outcome) = oneshot::channel();
        let mut request = RunToCompletion::new(async move {
            let call = pin!(async {
                if has_committed {
                    scope::note_commit();
                }
                queue.wait(None).await.is_ok()
            });
            sender.send(scope::run(party, call).await).unwrap();
        });
        assert!(poll(Pin::new(&mut request)).is_pending());
        drop((request, running));
        assert_eq!(outcome.await, Ok(is_served), "{party:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_turn_survives_only_a_wait_for_its_own_resource() {
    let waits = [
        Some(Wait::KeyProcess),
        Some(Wait::AuditWrite),
        Some(Wait::Yield),
        None,
    ];
    for (resource, expected) in [
        (Resource::Workers, [1, 1, 0, 0]),
        (Resource::PrivateKeys, [1, 0, 0, 0]),
        (Resource::RsaGeneration, [1, 0, 0, 0]),
        (Resource::ReadParts, [0, 0, 1, 0]),
    ] {
        let held = waits.map(|wait| {
            let queue = Queue::new(resource);
            let call = pin!(async {
                queue.wait(None).await.unwrap();
                match wait {
                    Some(wait) => scope::waiting_for(wait, pending::<()>()).await,
                    None => pending().await,
                }
            });
            let mut call = pin!(scope::run(account(1), call));
            assert!(poll(call.as_mut()).is_pending());
            resource.limits().wide - take_all(&queue, account(1)).len()
        });
        assert_eq!(held, expected, "{resource:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn stalled_changes_and_reads_take_no_places_from_other_accounts() {
    for (resource, places) in [(Resource::Changes, 256), (Resource::LongReads, 32)] {
        let queue = Queue::new(resource);
        let stalled = take_all(&queue, account(1));
        let _waiting = queue.enter(account(1), None);
        assert_eq!(
            [stalled.len(), take_all(&queue, account(2)).len()],
            [places; 2]
        );
    }
}
