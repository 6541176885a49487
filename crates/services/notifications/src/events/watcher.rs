//! Selects the audit records that webhooks subscribe to. The event of a change is committed with it.
//! Any other waits in memory for the next flush.

use std::collections::{BTreeMap, BTreeSet};
use std::future;
use std::sync::{Mutex, PoisonError, RwLock};
use std::time::Duration;

use strongroom_audit::record::Head;
use strongroom_audit::{IdentityKind, Record, Resource, Value, cloudtrail};
use strongroom_base::id::uuid;
use strongroom_base::{Env, Instant, UnixMillis};
use strongroom_core::access::tables::affect_access;
use strongroom_core::audit::log::Arrival;
use strongroom_core::catalog::Task;
use strongroom_core::failure::Failure;
use strongroom_core::harm::pending::PendingChange;
use strongroom_core::harm::{ANY_OPERATION, Declaration, Search, Subject, Urgency};
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::{AuditWatcher, Core, Flush, Verdict};
use strongroom_store::Expect;

use super::flood::{SINGLES_MAX, WINDOW};
use super::kinds::{ROOT_USE, ROOT_USED, describe_call};
use super::wording::{event_record, is_of_server};
use crate::names::with_aliases;
use crate::records::{EventRecord, Group};
use crate::subscription::{Rule, Scope, Subscription};

/// The pause between two reports of the same use of a root user.
const ROOT_PAUSE: Duration = Duration::from_secs(60 * 60);
/// The most events that wait for a flush. Beyond it, each group keeps only its summary.
const READY_MAX: usize = 4096;
const EVENTS_PER_COMMIT: usize = 64;

/// The event subscriptions of a server.
pub struct Watcher {
    env: Env,
    /// The name of a server that is no node.
    host: String,
    subscriptions: Vec<Subscription>,
    /// The operations that any rule selects. No other record is decoded.
    operations: BTreeSet<&'static str>,
    watches_root: bool,
    /// The last report for each account, separately for its reads and its changes.
    root_uses: RwLock<BTreeMap<(u64, bool), UnixMillis>>,
    collected: Mutex<Collected>,
}

#[derive(Default)]
struct Collected {
    ready: Vec<EventRecord>,
    windows: BTreeMap<Group, Window>,
}

/// A way in which a rule can select a record: by a declaration, or else by its operation.
type Candidate<'r> = (&'r Rule, Option<&'r Declaration>);

/// The recent events of one group.
struct Window {
    start: Instant,
    singles: usize,
    summary: Option<EventRecord>,
}

impl Watcher {
    /// Returns `None` if no subscription has events.
    pub fn new(env: &Env, subscriptions: &[Subscription], host: String) -> Option<Self> {
        let rules = || {
            subscriptions
                .iter()
                .flat_map(|subscription| &subscription.events)
        };
        rules().next()?;
        Some(Self {
            env: env.clone(),
            host,
            operations: rules().flat_map(Rule::operations).collect(),
            watches_root: rules().any(|rule| rule.name() == ROOT_USED),
            subscriptions: subscriptions.to_vec(),
            root_uses: RwLock::default(),
            collected: Mutex::default(),
        })
    }

    /// Returns at most one event for each webhook, by the first of its rules that selects the record.
    fn select(
        &self,
        subject: &Subject<'_>,
        candidates: for<'r> fn(&'r Rule, &Record) -> Vec<Candidate<'r>>,
    ) -> Vec<EventRecord> {
        let record = subject.record;
        let mut events = cloudtrail::events(record);
        if let Some(verdict) = subject.verdict {
            events.retain(|event| event.recipient == verdict.owner);
        }
        let select = |subscription: &Subscription| {
            let event = match subscription.scope {
                Scope::Server => events.first()?,
                Scope::Account(_) if is_of_server(record) => return None,
                Scope::Account(account) => {
                    events.iter().find(|event| event.recipient == account)?
                }
            };
            // The use of a root user concerns only its own account.
            let is_visible =
                |rule: &Rule| rule.name() != ROOT_USED || event.recipient == record.account;
            let is_automated = subscription
                .automation
                .iter()
                .any(|one| one.has_made(record));
            let is_routine = |(_, declaration): &Candidate<'_>| {
                declaration.is_some_and(|declaration| declaration.urgency == Urgency::Routine)
            };
            let mut found = Vec::from_iter(
                subscription
                    .events
                    .iter()
                    .flat_map(|rule| candidates(rule, record)),
            );
            found.retain(|candidate| {
                let (rule, _) = candidate;
                !(is_automated && is_routine(candidate))
                    && is_visible(rule)
                    && rule.matches(record, event)
            });
            // The narrowest rule comes first, so that no flood of a wider one can hide it.
            found.sort_by_key(|candidate| {
                let (rule, _) = candidate;
                (
                    is_routine(candidate),
                    rule.filter.resource.is_none(),
                    rule.is_folder,
                )
            });
            found.into_iter().find_map(|(rule, declaration)| {
                let description = match declaration {
                    Some(declaration) => declaration.describe(subject),
                    None => describe_call(subject, &rule.declarations),
                };
                Some(event_record(
                    &subscription.topic,
                    (rule, declaration),
                    (record, event),
                    description?,
                ))
            })
        };
        self.subscriptions.iter().filter_map(select).collect()
    }

    /// Adds the aliases and the server, which the audit record lacks.
    fn complete(&self, core: &Core, event: &EventRecord) -> EventRecord {
        let mut subscriptions = self.subscriptions.iter();
        // As for conditions, an account learns no host of the server.
        let is_for_operators = subscriptions.any(|subscription| {
            subscription.topic == event.topic && subscription.scope == Scope::Server
        });
        let server = core
            .nodes()
            .map_or(self.host.as_str(), |nodes| nodes.name());
        EventRecord {
            names: event
                .names
                .as_deref()
                .map(|names| with_aliases(core, names)),
            server: is_for_operators.then(|| server.to_owned()),
            ..event.clone()
        }
    }

    /// Adds to `changes` the events of a record that is about to be committed with them, and the
    /// change itself if it `affects_access`.
    async fn add_change(
        &self,
        core: &Core,
        mut record: Record,
        parameters: Option<&Value>,
        affects_access: bool,
        changes: Changes,
    ) -> Changes {
        if record.parameters.is_none() {
            record.parameters = parameters.cloned();
        }
        let subject = Subject {
            record: &record,
            core: Some(core),
            changes: Some(&changes),
            found: None,
            verdict: None,
        };
        let found = match self.search_for(&record) {
            Some(search) => search(&subject).await,
            None => None,
        };
        let found = found.as_ref();
        let events = self.select(&Subject { found, ..subject }, of_call);
        let pending = match affects_access && self.awaits_verdict(&subject) {
            true => PendingChange::of(&subject),
            false => None,
        };
        let changes = match pending {
            Some(pending) => pending.store(changes),
            None => changes,
        };
        self.add_events(core, &events, changes)
    }

    fn add_events(&self, core: &Core, events: &[EventRecord], changes: Changes) -> Changes {
        events.iter().fold(changes, |changes, event| {
            changes.put(
                event.store_name(),
                Expect::Absent,
                &self.complete(core, event),
            )
        })
    }

    /// Returns whether a webhook could receive the verdict on the change of `subject`.
    fn awaits_verdict(&self, subject: &Subject<'_>) -> bool {
        let scopes = [Scope::Server, Scope::Account(subject.owner())];
        let subscriptions = self.subscriptions.iter();
        subscriptions
            .filter(|subscription| scopes.contains(&subscription.scope))
            .flat_map(|subscription| &subscription.events)
            .any(|rule| !of_verdict(rule, subject.record).is_empty())
    }

    fn search_for(&self, record: &Record) -> Option<Search> {
        let rules = self.subscriptions.iter().flat_map(|one| &one.events);
        rules
            .flat_map(|rule| &rule.declarations)
            .filter(|one| one.operation == record.operation && one.service == record.service)
            .find_map(|one| one.declaration.search)
    }

    /// Returns the events of a record that commits nothing.
    fn of_record(
        &self,
        bytes: &[u8],
        candidates: for<'r> fn(&'r Rule, &Record) -> Vec<Candidate<'r>>,
    ) -> Vec<EventRecord> {
        let Some(record) = decode(bytes) else {
            return Vec::new();
        };
        let subject = Subject {
            record: &record,
            core: None,
            changes: None,
            found: None,
            verdict: None,
        };
        self.select(&subject, candidates)
    }

    /// Returns whether this call of a root user is reported. Most calls only read the lock.
    fn is_root_due(&self, head: &Head<'_>) -> bool {
        let key = (head.account, head.read_only);
        let is_due = |uses: &BTreeMap<_, UnixMillis>| {
            uses.get(&key)
                .is_none_or(|last| head.time.since(*last).max(last.since(head.time)) >= ROOT_PAUSE)
        };
        if !is_due(
            &self
                .root_uses
                .read()
                .unwrap_or_else(PoisonError::into_inner),
        ) {
            return false;
        }
        let mut uses = self
            .root_uses
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        let is_due = is_due(&uses);
        if is_due {
            uses.insert(key, head.time);
        }
        is_due
    }

    async fn store(&self, core: &Core, scope: Flush) -> Result<(), Failure> {
        locked(&self.collected).close_windows(self.env.clock.monotonic(), scope);
        loop {
            let page = Vec::from_iter(
                locked(&self.collected)
                    .ready
                    .iter()
                    .take(EVENTS_PER_COMMIT)
                    .cloned(),
            );
            if page.is_empty() {
                return Ok(());
            }
            let (mut changes, mut seen) = (Changes::default(), BTreeSet::new());
            for event in page
                .iter()
                .filter(|event| seen.insert((&event.topic, &event.id)))
            {
                // A commit whose outcome was uncertain may have stored it.
                let (expect, _) = core
                    .records
                    .read_replaceable::<EventRecord>(&event.store_name())?;
                changes = changes.put(event.store_name(), expect, &self.complete(core, event));
            }
            core.records.commit_from_any_node(changes).await?;
            locked(&self.collected)
                .ready
                .retain(|event| !page.contains(event));
        }
    }
}

impl AuditWatcher for Watcher {
    fn stage<'w>(
        &'w self,
        core: &'w Core,
        record: &'w [u8],
        parameters: Option<&'w Value>,
        changes: Changes,
    ) -> Task<'w, Changes> {
        let affects_access =
            self.operations.contains(ANY_OPERATION) && affect_access(core, &changes);
        let head = Record::head_in(record)
            .filter(|head| affects_access || self.operations.contains(head.operation));
        let Some(record) = head.and_then(|_| decode(record)) else {
            return Box::pin(future::ready(changes));
        };
        Box::pin(self.add_change(core, record, parameters, affects_access, changes))
    }

    fn conclude(
        &self,
        core: &Core,
        mut record: Record,
        verdict: &Verdict,
        changes: Changes,
    ) -> Changes {
        // A rule for a resource then also selects the changes of identities that affect it.
        for arn in &verdict.resources {
            if record.resources.iter().all(|known| known.arn != *arn) {
                record.resources.push(Resource::new(arn));
            }
        }
        let subject = Subject {
            record: &record,
            core: None,
            changes: None,
            found: None,
            verdict: Some(verdict),
        };
        let mut events = self.select(&subject, of_verdict);
        // The same record can also be an event of another kind.
        for event in &mut events {
            event.id = uuid(&*self.env.random);
        }
        self.add_events(core, &events, changes)
    }

    fn observe(&self, record: &[u8], arrival: Arrival) {
        let Some(head) = Record::head_in(record) else {
            return;
        };
        let is_staged = arrival == Arrival::Committed && head.caller != IdentityKind::Internal;
        let mut events = match !is_staged && self.operations.contains(head.operation) {
            true => self.of_record(record, of_call),
            false => Vec::new(),
        };
        if self.watches_root && head.caller == IdentityKind::Root && self.is_root_due(&head) {
            for mut event in self.of_record(record, of_root) {
                // The same record can also be an event of another kind.
                event.id = uuid(&*self.env.random);
                events.push(event);
            }
        }
        for event in events {
            locked(&self.collected).add(self.env.clock.monotonic(), event);
        }
    }

    fn flush<'w>(&'w self, core: &'w Core, scope: Flush) -> Task<'w, Result<(), Failure>> {
        Box::pin(self.store(core, scope))
    }
}

impl Collected {
    fn add(&mut self, now: Instant, event: EventRecord) {
        let window = self.windows.entry(event.group()).or_insert(Window {
            start: now,
            singles: 0,
            summary: None,
        });
        if window.singles < SINGLES_MAX && self.ready.len() < READY_MAX {
            window.singles += 1;
            self.ready.push(event);
        } else if let Some(summary) = &mut window.summary {
            summary.absorb(&event);
        } else {
            window.summary = Some(event);
        }
    }

    /// Makes the summaries of past windows ready.
    fn close_windows(&mut self, now: Instant, scope: Flush) {
        let has_room = self.ready.len() < READY_MAX;
        let is_over = |_: &Group, window: &mut Window| {
            scope == Flush::All || has_room && now.since(window.start) >= WINDOW
        };
        let closed = self.windows.extract_if(.., is_over);
        self.ready
            .extend(closed.filter_map(|(_, window)| window.summary));
    }
}

fn decode(bytes: &[u8]) -> Option<Record> {
    let decoded = Record::decode(bytes).inspect_err(|error| {
        tracing::error!(%error, "an audit record cannot be read, and notifies no webhook");
    });
    decoded.ok()
}

fn of_operation<'r>(rule: &'r Rule, record: &Record) -> Vec<Candidate<'r>> {
    if rule.is_operation {
        return Vec::from_iter((rule.name() == record.operation).then_some((rule, None)));
    }
    rule.declarations
        .iter()
        .filter(|declared| {
            declared.operation == ANY_OPERATION
                || declared.operation == record.operation && declared.service == record.service
        })
        .map(|declared| (rule, Some(declared.declaration)))
        .collect()
}

fn of_call<'r>(rule: &'r Rule, record: &Record) -> Vec<Candidate<'r>> {
    let mut candidates = of_operation(rule, record);
    candidates.retain(|candidate| !is_judged(candidate));
    candidates
}

fn of_verdict<'r>(rule: &'r Rule, record: &Record) -> Vec<Candidate<'r>> {
    let mut candidates = of_operation(rule, record);
    candidates.retain(is_judged);
    candidates
}

fn is_judged((_, declaration): &Candidate<'_>) -> bool {
    declaration.is_some_and(|declaration| declaration.is_judged)
}

fn of_root<'r>(rule: &'r Rule, _: &Record) -> Vec<Candidate<'r>> {
    Vec::from_iter((rule.name() == ROOT_USED).then_some((rule, Some(&ROOT_USE))))
}

#[cfg(test)]
mod tests;
