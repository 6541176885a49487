use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use strongroom_aws::s3::admission::Versioning;
use strongroom_base::{Clock, UnixMillis};

use super::*;

const DUE: Phase = Phase::Due(1);
const KEY: &str = "key";

#[derive(Default)]
struct SetClock(Mutex<Duration>);

impl Clock for SetClock {
    fn now(&self) -> UnixMillis {
        UnixMillis(0)
    }

    fn monotonic(&self) -> Instant {
        Instant(*self.0.lock().unwrap())
    }
}

/// A ledger, and the ID and store of the gateway that reports next.
struct Subject {
    ledger: Ledger,
    env: Env,
    clock: Arc<SetClock>,
    gateway: &'static str,
    store: &'static str,
}

fn question(phase: Phase) -> Question {
    let bucket = Bucket {
        name: "orders".to_owned(),
        id: "1".to_owned(),
        account: "111122223333".to_owned(),
        region: "us-east-1".to_owned(),
        partition: "aws".to_owned(),
        versioning: Versioning::Enabled,
        requires_binding: true,
    };
    let key_arn = KEY.to_owned();
    Question {
        bucket,
        key_arn,
        phase,
    }
}

fn counts(versions: u64, uploads: u64, unreadable: u64) -> ObjectCounts {
    let keys = [(KEY.to_owned(), KeyCount { versions, uploads })].into();
    ObjectCounts { keys, unreadable }
}

impl Subject {
    /// Returns a ledger to which a gateway has reported.
    fn new() -> Self {
        let clock = Arc::new(SetClock::default());
        let mut env = Env::system();
        env.clock = Arc::<SetClock>::clone(&clock);
        let mut subject = Self {
            ledger: Ledger::default(),
            env,
            clock,
            gateway: "first",
            store: "folder",
        };
        assert!(subject.poll().is_empty());
        subject
    }

    fn ask(&mut self, purpose: Purpose, phase: Phase) -> Answer {
        let questions = [question(phase)];
        let asked = self.ledger.ask(&self.env, purpose, &questions);
        self.ledger.answers(&self.env, purpose, &questions, asked)[0]
    }

    fn is_released(&mut self) -> bool {
        self.ask(Purpose::Destroy, DUE) == Answer::Unneeded
    }

    fn report(&mut self, finished: BTreeMap<String, Option<ObjectCounts>>) -> Vec<CountTask> {
        let report = ExchangeCounts {
            gateway: self.gateway.to_owned(),
            running: BTreeSet::new(),
            finished,
        };
        self.ledger
            .exchange(&self.env, self.store.to_owned(), report)
    }

    fn poll(&mut self) -> Vec<CountTask> {
        self.report(BTreeMap::new())
    }

    /// Returns the ID of the task that must be waiting.
    fn begin(&mut self) -> String {
        let mut tasks = self.poll();
        assert_eq!(tasks.len(), 1);
        tasks.remove(0).id
    }

    fn count(&mut self, counts: Option<ObjectCounts>) {
        let id = self.begin();
        self.report([(id, counts)].into());
    }

    fn count_zero(&mut self) {
        self.count(Some(counts(0, 0, 0)));
    }

    /// Lets time pass without a report.
    fn skip(&self, time: Duration) {
        *self.clock.0.lock().unwrap() += time;
    }

    /// Lets time pass, in which the gateway gets no task.
    fn idle(&mut self, time: Duration) {
        for _ in 0..time.as_secs() {
            self.skip(Duration::from_secs(1));
            assert!(self.poll().is_empty());
        }
    }
}

#[test]
fn only_a_complete_count_of_zero_releases_a_key() {
    for (result, is_released) in [
        (Some(counts(0, 0, 0)), true),
        (Some(counts(42, 0, 0)), false),
        (Some(counts(0, 1, 0)), false),
        (Some(counts(0, 0, 1)), false),
        (Some(ObjectCounts::default()), false),
        (None, false),
    ] {
        let mut subject = Subject::new();
        assert!(!subject.is_released());
        subject.count(result.clone());
        assert_eq!(subject.is_released(), is_released, "{result:?}");
        let watched = subject.ask(Purpose::Watch, DUE);
        assert_eq!(watched == Answer::Unneeded, is_released, "{result:?}");
    }
}

#[test]
fn a_count_that_began_before_the_deletion_date_releases_no_key() {
    for phase in [Phase::Unscheduled, Phase::Pending(Some(1)), Phase::Due(0)] {
        let mut subject = Subject::new();
        subject.ask(Purpose::Watch, phase);
        let id = subject.begin();
        assert!(!subject.is_released());
        let mut next = subject.report([(id, Some(counts(0, 0, 0)))].into());
        assert!(!subject.is_released(), "{phase:?}");
        subject.report([(next.remove(0).id, Some(counts(0, 0, 0)))].into());
        assert!(subject.is_released(), "{phase:?}");
    }
}

#[test]
fn a_count_expires_with_time_and_with_any_change_of_gateways() {
    let changes: [fn(&mut Subject); 3] = [
        |subject| subject.idle(FINAL_AGE_MAX),
        |subject| subject.skip(SILENCE_MAX),
        |subject| {
            subject.gateway = "second";
            subject.poll();
        },
    ];
    for change in changes {
        let mut subject = Subject::new();
        assert!(!subject.is_released());
        subject.count_zero();
        assert!(subject.is_released());
        change(&mut subject);
        assert!(!subject.is_released());
        subject.count_zero();
        assert!(subject.is_released());
    }
}

#[test]
fn a_lost_task_is_repeated_and_its_late_result_is_ignored() {
    let mut subject = Subject::new();
    assert!(!subject.is_released());
    let lost = subject.begin();
    subject.skip(SILENCE_MAX);
    assert_eq!(subject.ask(Purpose::Watch, DUE), Answer::NoGateway);
    let repeated = subject.report([(lost, Some(counts(0, 0, 0)))].into());
    assert_eq!(repeated.len(), 1);
    assert!(!subject.is_released());
    // This report shows that the gateway has not received that task.
    subject.count_zero();
    assert!(subject.is_released());
}

#[test]
fn nothing_is_counted_while_two_stores_report() {
    let mut subject = Subject::new();
    assert!(!subject.is_released());
    subject.count_zero();
    for store in ["other", "folder", "other"] {
        subject.store = store;
        assert!(subject.poll().is_empty());
        assert!(!subject.is_released());
        assert!(subject.poll().is_empty());
    }
}

#[test]
fn a_caller_gets_an_all_clear_for_a_usable_key_only_from_a_new_count() {
    let mut subject = Subject::new();
    let questions = [question(Phase::Unscheduled)];
    let asked = subject.ledger.ask(&subject.env, Purpose::Show, &questions);
    assert!(subject.ledger.is_counting(&questions, asked));
    subject.count_zero();
    assert!(!subject.ledger.is_counting(&questions, asked));
    let answers = subject
        .ledger
        .answers(&subject.env, Purpose::Show, &questions, asked);
    assert_eq!(answers, [Answer::Unneeded]);
    let again = subject.ask(Purpose::Show, Phase::Unscheduled);
    assert!(matches!(again, Answer::Counted(count) if count.is_zero()));
    assert_eq!(subject.poll().len(), 1);
}

#[test]
fn searches_in_the_background_repeat_a_count_only_after_a_pause() {
    let mut subject = Subject::new();
    assert!(!subject.is_released());
    subject.count(Some(counts(42, 0, 0)));
    assert!(!subject.is_released());
    subject.ask(Purpose::Watch, DUE);
    subject.idle(PAUSE_MIN);
    subject.ask(Purpose::Watch, DUE);
    assert_eq!(subject.poll().len(), 1);
}

#[test]
fn no_count_from_before_a_move_is_shown_after_it() {
    let mut subject = Subject::new();
    let show = |subject: &mut Subject| subject.ask(Purpose::Show, Phase::Unscheduled);
    show(&mut subject);
    subject.count(Some(counts(42, 0, 0)));
    assert!(matches!(show(&mut subject), Answer::Counted(_)));
    let running = subject.begin();

    let now = subject.env.clock.monotonic();
    subject.ledger.discard(now, "1", KEY.to_owned());
    let tasks = subject.report([(running, Some(counts(42, 0, 0)))].into());
    assert_eq!(tasks.len(), 1);
    assert_eq!(show(&mut subject), Answer::Counting);
}
