use std::ops::ControlFlow;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use strongroom_store::Cursor;

use super::{Listed, RECORDS_AT_ONCE, all, each, page};
use crate::failure::Failure;

const COUNT: usize = 10 * RECORDS_AT_ONCE + 1;

/// The numbers below [`COUNT`] as a store would list them.
fn read(after: Option<&Cursor>, limit: usize) -> Result<Listed<usize>, Failure> {
    assert!((1..=RECORDS_AT_ONCE).contains(&limit), "{limit}");
    let from = after.map_or(0, |after| {
        usize::from_be_bytes(after.as_bytes().try_into().unwrap())
    });
    let until = COUNT.min(from + limit);
    Ok(Listed {
        records: (from..until).collect(),
        next: (until < COUNT).then(|| Cursor::from_bytes(&until.to_be_bytes())),
    })
}

/// Polls `work` to completion, and returns its output and the number of times that it yielded.
fn pauses<T>(work: impl Future<Output = Result<T, Failure>>) -> (T, usize) {
    let mut work = pin!(work);
    let mut context = Context::from_waker(Waker::noop());
    for pauses in 0..=COUNT {
        if let Poll::Ready(output) = work.as_mut().poll(&mut context) {
            return (output.unwrap(), pauses);
        }
    }
    panic!("it has no end");
}

#[test]
fn others_go_first_before_every_part() {
    let (records, before) = pauses(all(read));
    assert_eq!(records, (0..COUNT).collect::<Vec<_>>());
    assert_eq!(before, 11);
}

#[test]
fn whoever_has_enough_reads_no_further() {
    let mut seen = 0;
    let take = |number| {
        seen = number;
        match number {
            100 => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    };
    let ((), before) = pauses(each(None, read, take));
    assert_eq!((seen, before), (100, 2));
}

#[test]
fn pages_go_on_where_the_last_one_ended() {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let (listed, before) = pauses(page(after, 100, read));
        assert_eq!(before, listed.records.len().div_ceil(RECORDS_AT_ONCE));
        found.extend(listed.records);
        after = listed.next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(found, (0..COUNT).collect::<Vec<_>>());
}
