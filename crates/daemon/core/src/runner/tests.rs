use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::{Next, Routine, Worker, repeat, run, supervise};

const SECOND: Duration = Duration::from_secs(1);
const RETRY: Next = Next::Retry {
    min: SECOND,
    max: Duration::from_secs(5),
};
const AFTER_TEN: Next = Next::After(Duration::from_secs(10));

/// Returns its steps and then stops. It reports the second in which each round starts.
#[derive(Clone)]
struct Script {
    steps: std::slice::Iter<'static, Next>,
    round_time: Duration,
    wake: Arc<Notify>,
    origin: Instant,
    starts: Sender<u64>,
}

fn script(steps: &'static [Next]) -> (Script, Receiver<u64>) {
    let (starts, receiver) = channel();
    let script = Script {
        steps: steps.iter(),
        round_time: Duration::ZERO,
        wake: Arc::default(),
        origin: Instant::now(),
        starts,
    };
    (script, receiver)
}

fn seconds(starts: &Receiver<u64>) -> Vec<u64> {
    starts.try_iter().collect()
}

impl Worker for Script {
    async fn round(&mut self) -> Next {
        self.starts.send(self.origin.elapsed().as_secs()).unwrap();
        sleep(self.round_time).await;
        self.steps.next().copied().unwrap_or(Next::Stop)
    }

    async fn woken(&mut self) {
        self.wake.notified().await;
    }
}

impl Routine<()> for Script {
    const FIRST_PAUSE: Duration = SECOND;

    async fn round(&mut self, _records: Arc<()>) -> Next {
        Worker::round(self).await
    }
}

#[tokio::test(start_paused = true)]
async fn the_pause_doubles_up_to_its_limit() {
    let (worker, starts) = script(&[RETRY; 5]);
    run(worker).await;
    assert_eq!(seconds(&starts), [0, 1, 3, 7, 12, 17]);
}

#[tokio::test(start_paused = true)]
async fn a_success_resets_the_pause() {
    let (worker, starts) = script(&[RETRY, RETRY, AFTER_TEN, RETRY]);
    run(worker).await;
    assert_eq!(seconds(&starts), [0, 1, 3, 13, 14]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_failure_lengthens_the_pause_up_to_ten_seconds() {
    for (length, next) in [(7, 14), (30, 40)] {
        let (mut worker, starts) = script(&[RETRY]);
        worker.round_time = SECOND * length;
        run(worker).await;
        assert_eq!(seconds(&starts), [0, next]);
    }
}

#[tokio::test(start_paused = true)]
async fn waking_ends_one_pause() {
    let (worker, starts) = script(&[AFTER_TEN; 2]);
    let wake = Arc::clone(&worker.wake);
    tokio::join!(run(worker), async {
        sleep(SECOND * 3).await;
        wake.notify_one();
    });
    assert_eq!(seconds(&starts), [0, 3, 13]);
}

#[tokio::test(start_paused = true)]
async fn no_round_follows_a_stop() {
    let (worker, starts) = script(&[Next::Stop, AFTER_TEN]);
    run(worker).await;
    assert_eq!(seconds(&starts), [0]);
}

#[tokio::test(start_paused = true)]
async fn the_records_can_close_during_a_pause() {
    let (routine, starts) = script(&[AFTER_TEN; 5]);
    let records = Arc::new(());
    let task = tokio::spawn(repeat(Arc::downgrade(&records), routine));
    sleep(SECOND * 15).await;
    assert!(Arc::into_inner(records).is_some());
    timeout(SECOND * 7, task).await.unwrap().unwrap();
    assert_eq!(seconds(&starts), [1, 11]);
}

#[tokio::test(start_paused = true)]
async fn a_hold_delays_a_task_and_a_later_one_restarts_it() {
    let (worker, starts) = script(&[AFTER_TEN; 2]);
    let is_held = || matches!(worker.origin.elapsed().as_secs(), 0..3 | 15..40);
    let may_start = || std::future::ready(Some(!is_held()));
    let task = supervise(may_start, is_held, || run(worker.clone()));
    timeout(SECOND * 61, task).await.unwrap();
    assert_eq!(seconds(&starts), [3, 13, 40, 50, 60]);
}

#[tokio::test(start_paused = true)]
async fn a_held_task_ends_when_the_records_close() {
    let (worker, starts) = script(&[]);
    let may_start = || std::future::ready((worker.origin.elapsed() < SECOND).then_some(false));
    let task = supervise(may_start, || true, || run(worker.clone()));
    timeout(SECOND * 2, task).await.unwrap();
    assert!(seconds(&starts).is_empty());
}
