//! Decides which buckets are counted, and what a count proves.
//!
//! INVARIANT: a key is destroyed only after a recent, complete count of zero that began after its
//! deletion date. The key has then been unusable for at least seven days, which no write outlasts, so
//! no gateway can add an object that the count has missed.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{Bucket, CountTask, ExchangeCounts, KeyCount, ObjectCounts};
use strongroom_base::{Env, Instant, hex};

/// A gateway that has been silent for this long counts as stopped.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// The oldest count on which a key is destroyed. Attempts to destroy it are at most ten minutes apart.
const FINAL_AGE_MAX: Duration = Duration::from_secs(15 * 60);
/// A count reads the whole bucket, so the pause before its repetition is a multiple of its duration.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MIN: Duration = Duration::from_secs(60);
/// How long a count is kept after the last question about it.
const RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
/// The most tasks that one gateway runs at a time.
const TASKS_MAX: usize = 4;
/// The most keys of one task.
const KEYS_MAX: usize = 500;

/// Why a search wants a count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Purpose {
    /// For a caller, who may have just moved the data.
    Show,
    /// For a condition.
    Watch,
    /// To decide whether the key is destroyed now.
    Destroy,
}

/// How far a key's deletion has come. A deletion that is scheduled again has another date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    Unscheduled,
    /// A primary key that waits for its replicas has no date.
    Pending(Option<i64>),
    Due(i64),
}

/// Asks what a bucket has under a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Question {
    pub(crate) bucket: Bucket,
    pub(crate) key_arn: String,
    pub(crate) phase: Phase,
}

/// A finished count of one bucket under one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Count {
    pub(crate) found: KeyCount,
    pub(crate) unreadable: u64,
    /// When the count began, in milliseconds since the epoch.
    pub(crate) time: i64,
}

/// The answer to a [`Question`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The bucket has nothing under the key.
    Unneeded,
    /// The last count. If it is zero, objects may have been written since.
    Counted(Count),
    Counting,
    Failed,
    NoGateway,
    NoLeader,
}

/// The counts, and the gateways that make them.
#[derive(Default)]
pub(super) struct Ledger {
    entries: BTreeMap<EntryName, Entry>,
    /// The running tasks, by ID.
    tasks: BTreeMap<String, Task>,
    /// The time of each gateway's last report, by its ID.
    gateways: BTreeMap<String, Instant>,
    /// The store of the last report, and when it replaced another.
    store: Option<(String, Option<Instant>)>,
    /// The number of the last task.
    last_task: u64,
    /// The number of the last task before a gateway started or stopped, as it does for a restore.
    last_outdated: u64,
}

/// The ID of a bucket, and the ARN of a key.
type EntryName = (String, String);

struct Entry {
    /// The last question, and its time.
    question: Question,
    asked: Instant,
    /// Since when it has waited for a task.
    wanted: Option<Instant>,
    last: Option<Outcome>,
}

struct Task {
    gateway: String,
    bucket_id: String,
    /// The phase that each key had reached before the task began, by its ARN.
    phases: BTreeMap<String, Phase>,
    number: u64,
    started: Instant,
    time: i64,
}

/// The result of a task for one key.
#[derive(Clone, Copy)]
struct Outcome {
    /// `None` if the task failed.
    count: Option<Count>,
    phase: Phase,
    number: u64,
    started: Instant,
    ended: Instant,
}

impl Count {
    pub(crate) fn is_zero(&self) -> bool {
        self.found == KeyCount::default() && self.unreadable == 0
    }
}

impl Question {
    fn name(&self) -> EntryName {
        (self.bucket.id.clone(), self.key_arn.clone())
    }
}

impl Outcome {
    fn is_zero(&self) -> bool {
        self.count.is_some_and(|count| count.is_zero())
    }

    fn pause(&self) -> Duration {
        let duration = self.ended.since(self.started);
        duration.saturating_mul(PAUSE_FACTOR).max(PAUSE_MIN)
    }
}

impl Ledger {
    /// Requests the counts that `purpose` needs. Returns the number of the last task before them.
    pub(super) fn ask(&mut self, env: &Env, purpose: Purpose, questions: &[Question]) -> u64 {
        let now = env.clock.monotonic();
        self.expire(now);
        for question in questions {
            let is_wanted = purpose == Purpose::Show
                || (self.is_stale(question, purpose, now) && !self.is_running(question));
            let entry = self
                .entries
                .entry(question.name())
                .or_insert_with(|| Entry {
                    question: question.clone(),
                    asked: now,
                    wanted: None,
                    last: None,
                });
            entry.question.clone_from(question);
            entry.asked = now;
            entry.wanted = entry.wanted.or(is_wanted.then_some(now));
        }
        self.last_task
    }

    /// Returns whether a gateway has yet to finish a task after the number `asked` for a question.
    pub(super) fn is_counting(&self, questions: &[Question], asked: u64) -> bool {
        let is_open = |question: &Question| self.last(question).is_none_or(|it| it.number <= asked);
        !self.gateways.is_empty() && questions.iter().any(is_open)
    }

    /// Answers the questions for which [`Ledger::ask`] has returned `asked`.
    pub(super) fn answers(
        &self,
        env: &Env,
        purpose: Purpose,
        questions: &[Question],
        asked: u64,
    ) -> Vec<Answer> {
        let now = env.clock.monotonic();
        let answer = |question: &Question| self.answer(question, purpose, asked, now);
        questions.iter().map(answer).collect()
    }

    /// Takes the report of a gateway that uses `store`, and returns its new tasks.
    pub(super) fn exchange(
        &mut self,
        env: &Env,
        store: String,
        mut report: ExchangeCounts,
    ) -> Vec<CountTask> {
        let now = env.clock.monotonic();
        self.expire(now);
        if self.gateways.insert(report.gateway.clone(), now).is_none() {
            self.last_outdated = self.last_task;
        }
        if !self.is_only_store(store, now) {
            return Vec::new();
        }
        let has_ended = |id: &String, task: &mut Task| {
            task.gateway == report.gateway && !report.running.contains(id)
        };
        let ended: Vec<_> = self.tasks.extract_if(.., has_ended).collect();
        for (id, task) in ended {
            match report.finished.remove(&id) {
                Some(counts) => self.finish(task, counts.as_ref(), now),
                None => self.repeat(task, now),
            }
        }
        (report.running.len()..TASKS_MAX)
            .map_while(|_| self.begin(env, &report.gateway))
            .collect()
    }

    /// Returns whether a gateway reports, and none with another store.
    pub(super) fn has_gateway(&self, now: Instant) -> bool {
        let is_recent = |time: &Instant| now.since(*time) < SILENCE_MAX;
        let replaced = self.store.as_ref().and_then(|(_, time)| time.as_ref());
        self.gateways.values().any(is_recent) && !replaced.is_some_and(is_recent)
    }

    /// Returns whether `gateway` was running at the last exchange.
    pub(super) fn knows(&self, gateway: &str) -> bool {
        self.gateways.contains_key(gateway)
    }

    /// Discards the last count of a bucket under a key, and repeats one that is running.
    pub(super) fn discard(&mut self, now: Instant, bucket_id: &str, key_arn: String) {
        let mut tasks = self.tasks.values_mut();
        let running = tasks.find(|task| task.bucket_id == bucket_id);
        let was_running = running.is_some_and(|task| task.phases.remove(&key_arn).is_some());
        if let Some(entry) = self.entries.get_mut(&(bucket_id.to_owned(), key_arn)) {
            entry.last = None;
            entry.wanted = entry.wanted.or(was_running.then_some(now));
        }
    }

    fn last(&self, question: &Question) -> Option<Outcome> {
        self.entries.get(&question.name())?.last
    }

    fn answer(&self, question: &Question, purpose: Purpose, asked: u64, now: Instant) -> Answer {
        let is_due = matches!(question.phase, Phase::Due(_));
        let last = match (self.last(question), self.gateways.is_empty()) {
            (Some(last), false) => last,
            (Some(last), true) if !is_due => last,
            (_, true) => return Answer::NoGateway,
            (None, false) => return Answer::Counting,
        };
        let is_current = match purpose {
            Purpose::Destroy => self.is_final(&last, question, now),
            // No write begins under a key that is pending deletion.
            Purpose::Show | Purpose::Watch => {
                last.number > asked
                    || (last.phase == question.phase && last.phase != Phase::Unscheduled)
            }
        };
        match last.count {
            None => Answer::Failed,
            Some(count) if count.is_zero() && is_current => Answer::Unneeded,
            Some(_) if purpose == Purpose::Destroy => Answer::Counting,
            Some(count) => Answer::Counted(count),
        }
    }

    /// Returns whether the key may be destroyed if `last` is zero.
    fn is_final(&self, last: &Outcome, question: &Question, now: Instant) -> bool {
        matches!(last.phase, Phase::Due(_))
            && last.phase == question.phase
            && last.number > self.last_outdated
            && now.since(last.ended) < FINAL_AGE_MAX
    }

    fn is_stale(&self, question: &Question, purpose: Purpose, now: Instant) -> bool {
        let Some(last) = self.last(question) else {
            return true;
        };
        let lacks_proof = purpose == Purpose::Destroy && !self.is_final(&last, question, now);
        last.phase != question.phase
            || now.since(last.ended) >= last.pause()
            || (lacks_proof && last.is_zero())
    }

    fn is_running(&self, question: &Question) -> bool {
        self.tasks.values().any(|task| {
            task.bucket_id == question.bucket.id
                && task.phases.get(&question.key_arn) == Some(&question.phase)
        })
    }

    /// Forgets the gateways that have stopped, and the counts that nobody asks for.
    fn expire(&mut self, now: Instant) {
        self.entries.retain(|_, it| now.since(it.asked) < RETENTION);
        let before = self.gateways.len();
        self.gateways
            .retain(|_, seen| now.since(*seen) < SILENCE_MAX);
        if self.gateways.len() == before {
            return;
        }
        self.last_outdated = self.last_task;
        let gateways = &self.gateways;
        let is_lost = |_: &String, task: &mut Task| !gateways.contains_key(&task.gateway);
        let lost: Vec<_> = self.tasks.extract_if(.., is_lost).collect();
        for (_, task) in lost {
            self.repeat(task, now);
        }
    }

    /// Discards all counts if `store` is new. A single server accepts any store, so nothing is counted
    /// while the gateways of two stores report in turn.
    fn is_only_store(&mut self, store: String, now: Instant) -> bool {
        let replaced = match self.store.take() {
            None => None,
            Some((known, replaced)) if known == store => replaced,
            Some(_) => {
                self.entries.clear();
                self.tasks.clear();
                Some(now)
            }
        };
        self.store = Some((store, replaced));
        replaced.is_none_or(|time| now.since(time) >= SILENCE_MAX)
    }

    /// Begins a task for the bucket that has waited longest, and that has none.
    fn begin(&mut self, env: &Env, gateway: &str) -> Option<CountTask> {
        let waiting = self.entries.values().filter(|entry| {
            let mut tasks = self.tasks.values();
            entry.wanted.is_some() && tasks.all(|task| task.bucket_id != entry.question.bucket.id)
        });
        let bucket = waiting.min_by_key(|it| it.wanted)?.question.bucket.clone();
        let mut phases = BTreeMap::new();
        for entry in self.entries.values_mut() {
            let is_chosen = entry.question.bucket.id == bucket.id && phases.len() < KEYS_MAX;
            if is_chosen && entry.wanted.take().is_some() {
                phases.insert(entry.question.key_arn.clone(), entry.question.phase);
            }
        }
        let (id, key_arns) = (
            hex::encode(&env.id::<16>()),
            phases.keys().cloned().collect(),
        );
        self.last_task += 1;
        let task = Task {
            gateway: gateway.to_owned(),
            bucket_id: bucket.id.clone(),
            phases,
            number: self.last_task,
            started: env.clock.monotonic(),
            time: env.clock.now().0,
        };
        self.tasks.insert(id.clone(), task);
        Some(CountTask {
            id,
            bucket,
            key_arns,
        })
    }

    fn finish(&mut self, task: Task, counts: Option<&ObjectCounts>, now: Instant) {
        for (key_arn, phase) in task.phases {
            let count = counts.and_then(|counts| {
                Some(Count {
                    found: *counts.keys.get(&key_arn)?,
                    unreadable: counts.unreadable,
                    time: task.time,
                })
            });
            if let Some(entry) = self.entries.get_mut(&(task.bucket_id.clone(), key_arn)) {
                entry.last = Some(Outcome {
                    count,
                    phase,
                    number: task.number,
                    started: task.started,
                    ended: now,
                });
            }
        }
    }

    /// Has the keys of a task that was lost counted again.
    fn repeat(&mut self, task: Task, now: Instant) {
        for key_arn in task.phases.into_keys() {
            if let Some(entry) = self.entries.get_mut(&(task.bucket_id.clone(), key_arn)) {
                entry.wanted = entry.wanted.or(Some(now));
            }
        }
    }
}

#[cfg(test)]
mod tests;
