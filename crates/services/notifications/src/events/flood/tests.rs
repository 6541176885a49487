use super::*;
use crate::records::tests::event;

/// Merges and sends until nothing is due. Returns the name and count of each message.
fn drain(
    windows: &mut Windows,
    now: Instant,
    waiting: &mut Vec<EventRecord>,
) -> Vec<(String, u64)> {
    let mut sent = Vec::new();
    loop {
        let before = waiting.clone();
        let plan = windows.plan((now, UnixMillis(0).plus(now.0)), before.iter());
        if plan.merges.is_empty() && plan.next.is_none() {
            return sent;
        }
        for merge in plan.merges {
            let mut summary = merge[0].clone();
            merge[1..].iter().for_each(|other| summary.absorb(other));
            waiting.retain(|event| !merge.contains(&event));
            waiting.push(summary);
        }
        if let Some(next) = plan.next {
            windows.count_sent(now, next);
            waiting.retain(|event| event != next);
            sent.push((next.name.clone(), next.count));
        }
    }
}

#[test]
fn a_flood_becomes_one_summary_in_each_window_and_delays_no_other_kind() {
    let (mut windows, at) = (Windows::default(), |windows: u32| Instant(WINDOW * windows));
    let mut waiting = Vec::from_iter((0..500).map(|number| event("flood", number)));
    waiting.push(event("other", 500));
    let sent = drain(&mut windows, at(0), &mut waiting);
    assert_eq!(
        (sent.len(), &sent[1]),
        (SINGLES_MAX + 1, &("other".to_owned(), 1))
    );
    assert_eq!(
        drain(&mut windows, at(1), &mut waiting),
        [("flood".to_owned(), 490)]
    );

    waiting.extend((600..603).map(|number| event("flood", number)));
    assert_eq!(drain(&mut windows, at(1), &mut waiting), []);
    assert_eq!(
        drain(&mut windows, at(2), &mut waiting),
        [("flood".to_owned(), 3)]
    );

    waiting.push(event("flood", 700));
    assert_eq!(
        drain(&mut windows, at(3), &mut waiting),
        [("flood".to_owned(), 1)]
    );
}

#[test]
fn accounts_and_watched_resources_have_their_own_windows() {
    let mut waiting = Vec::from_iter((0..50).map(|number| event("read", number)));
    waiting.push(EventRecord {
        account: Some("b".into()),
        ..event("read", 50)
    });
    waiting.push(EventRecord {
        watched: Some("w".into()),
        ..event("read", 51)
    });
    let sent = drain(
        &mut Windows::default(),
        Instant(Duration::ZERO),
        &mut waiting,
    );
    assert_eq!(sent.len(), SINGLES_MAX + 2);
    assert_eq!(
        Vec::from_iter(waiting.iter().map(|event| event.count)),
        [40]
    );
}

#[test]
fn routine_changes_become_one_summary_a_day_and_delay_no_event() {
    let mut waiting = Vec::from_iter((0..30).map(|number| EventRecord {
        account: Some((number % 2).to_string()),
        service: Some((number % 3).to_string()),
        ..event("routine", number)
    }));
    waiting.push(event("destroyed", 30));
    let (mut windows, almost) = (Windows::default(), ROUTINE_WINDOW - Duration::from_secs(1));
    assert_eq!(
        drain(&mut windows, Instant(almost), &mut waiting),
        [("destroyed".to_owned(), 1)]
    );
    assert_eq!((waiting.len(), waiting[0].account.as_deref()), (1, None));
    assert_eq!(
        drain(&mut windows, Instant(ROUTINE_WINDOW), &mut waiting),
        [("routine".to_owned(), 30)]
    );
}

#[test]
fn a_summary_from_a_clock_that_was_far_ahead_is_not_held_back() {
    let mut waiting = vec![event("routine", 365 * 24 * 60 * 60 * 1000)];
    let sent = drain(
        &mut Windows::default(),
        Instant(Duration::ZERO),
        &mut waiting,
    );
    assert_eq!(sent.len(), 1);
}
