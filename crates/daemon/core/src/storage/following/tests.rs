use std::sync::Mutex;

use strongroom_base::{Instant, UnixMillis};
use strongroom_store::{Commit, Engine, Entry, Expect, Memory, Write};

use super::*;
use crate::storage::overlay::Overlay;

const HOUR: i64 = 3_600_000;

/// The system clock and the monotonic one, in hours.
#[derive(Default)]
struct Clocks(Mutex<(i64, u64)>);

impl Clock for Clocks {
    fn now(&self) -> UnixMillis {
        UnixMillis(self.0.lock().unwrap().0 * HOUR)
    }

    fn monotonic(&self) -> Instant {
        Instant(hours(self.0.lock().unwrap().1))
    }
}

fn hours(count: u64) -> Duration {
    Duration::from_secs(count * 3600)
}

fn following() -> Arc<Following> {
    let options = ServingOptions {
        name: "b".into(),
        main_site: "a".into(),
        max_age: hours(16),
        follow: None,
    };
    Arc::new(Following::new(options, Arc::new(Clocks::default())))
}

#[test]
fn a_wrong_clock_raises_the_age_until_it_is_corrected() {
    // The file was made at hour 100. Each case has a name, the age that earlier processes have
    // measured, successive readings of the system and monotonic clocks, and the expected age.
    type Readings = &'static [(i64, u64)];
    let cases: [(&str, u64, Readings, u64); 8] = [
        ("both clocks run", 0, &[(100, 0), (103, 3)], 3),
        ("suspended", 0, &[(100, 0), (120, 0)], 20),
        ("ahead, then corrected", 0, &[(120, 0), (101, 1)], 1),
        ("the system clock stands", 0, &[(100, 0), (100, 5)], 10),
        ("restarted", 2, &[(110, 0)], 10),
        ("restarted with an earlier clock", 10, &[(101, 0)], 19),
        ("restarted without a clock", 1, &[(0, 0)], 102),
        ("which is then corrected", 1, &[(0, 0), (102, 0)], 2),
    ];
    for (name, reached, readings, expected) in cases {
        let clocks = Clocks(Mutex::new(readings[0]));
        let age = Age::new(UnixMillis(100 * HOUR), hours(0), hours(reached), &clocks);
        let mut last = Duration::ZERO;
        for reading in readings {
            *clocks.0.lock().unwrap() = *reading;
            last = age.read(&clocks);
        }
        assert_eq!(last, hours(expected), "{name}");
    }
}

#[test]
fn a_main_clock_that_is_ahead_hides_no_time_between_two_processes() {
    // By the standby's clock, the file was made at hour 90, and the standby has restarted at hour
    // 97.
    let clocks = Clocks(Mutex::new((97, 0)));
    let age = Age::new(UnixMillis(100 * HOUR), hours(10), hours(0), &clocks);
    assert_eq!(age.read(&clocks), hours(7));
}

#[tokio::test(start_paused = true)]
async fn calls_after_a_pause_wait_for_a_read_that_began_after_it() {
    let clocks = Arc::new(Clocks::default());
    let following = Arc::new(Following::new(
        following().options.clone(),
        Arc::clone(&clocks) as _,
    ));
    let earlier = following.begin_read();
    *clocks.0.lock().unwrap() = (1, 1);
    following.note_running();
    let shared = Arc::clone(&following);
    let call = tokio::spawn(async move { shared.wait_after_pause().await });
    following.end_read(earlier);
    tokio::time::sleep(READ_WAIT_MAX / 2).await;
    assert!(!call.is_finished());

    let start = tokio::time::Instant::now();
    following.end_read(following.begin_read());
    call.await.unwrap();
    following.wait_after_pause().await;
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_after_a_pause_stops_calls_but_a_silent_target_does_not() {
    for has_files in [false, true] {
        let clocks = Arc::new(Clocks::default());
        let following = Following::new(following().options.clone(), Arc::clone(&clocks) as _);
        *clocks.0.lock().unwrap() = (1, 1);
        let reading = async {
            following.wake.notified().await;
            let read = following.begin_read();
            drop(has_files.then(|| following.begin_change()));
            read
        };
        let ((), read) = tokio::join!(following.wait_after_pause(), reading);
        assert_eq!(following.has_backlog(), has_files);
        following.end_read(read);
        assert!(!following.has_backlog());
    }
}

#[tokio::test]
async fn pages_of_the_overlay_are_full_and_have_the_intents() {
    let put = |key: u8| Write {
        key: vec![1, key],
        expect: Expect::Absent,
        change: strongroom_store::Change::Put(vec![0]),
    };
    let store = Arc::new(Memory::default());
    let commit = Commit {
        reads: Vec::new(),
        writes: [2, 3, 4, 6, 8].map(put).into(),
    };
    store.commit(commit).await.unwrap();
    let entry = Some(Entry {
        version: 2,
        value: vec![9],
    });
    let following = following();
    following.set_intents(IntentRows::from([
        (vec![0, 5], entry.clone()),
        (vec![1, 1], entry.clone()),
        (vec![1, 3], None),
        (vec![1, 4], None),
        (vec![1, 6], entry.clone()),
        (vec![1, 9], entry.clone()),
        (vec![2, 0], entry.clone()),
    ]));
    let overlay = Overlay {
        store,
        layer: following,
    };
    assert_eq!(overlay.get(&[1, 3]), Ok(None));
    assert_eq!(overlay.get(&[1, 6]), Ok(entry));
    for limit in 1..7 {
        let (mut rows, mut after) = (Vec::new(), None);
        loop {
            let page = overlay.scan(&[1], after.as_deref(), limit).unwrap();
            assert!(!page.more || page.entries.len() == limit);
            after = page.entries.last().map(|(key, _)| key.clone());
            rows.extend(page.entries.iter().map(|(key, it)| (key[1], it.value[0])));
            if !page.more {
                break;
            }
        }
        assert_eq!(rows, [(1, 9), (2, 0), (6, 9), (8, 0), (9, 9)], "{limit}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_needs_a_read_that_began_after_it_and_waits_for_no_silent_target_twice() {
    let following = following();
    let (earlier, shared) = (following.begin_read(), Arc::clone(&following));
    let call = tokio::spawn(async move { shared.catch_up(0).await });
    following.wake.notified().await;
    following.end_read(earlier);
    tokio::time::sleep(READ_WAIT_MAX / 2).await;
    assert!(!call.is_finished());
    let read = following.begin_read();
    drop(following.begin_change());
    following.end_read(read);
    assert!(call.await.unwrap());

    let start = tokio::time::Instant::now();
    assert!(!following.catch_up(1).await && !following.catch_up(1).await);
    assert_eq!(start.elapsed(), READ_WAIT_MAX);
}
