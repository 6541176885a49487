//! Reports live data under keys that are pending deletion. A client with a cached data key makes no
//! call that would fail, so nothing else reveals the loss in time.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::Instant;
use strongroom_base::id::AccountId;
use strongroom_core::dependents::{self, Dependents};
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::kms::Kms;
use strongroom_core::runner::{Next, Routine};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{KeyRecord, KeyState, Millis};
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::threads::aside::aside;
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};
use strongroom_store::{Cursor, Table};

pub(crate) const JOB: &str = "the check of keys that are pending deletion";

const PAUSE: Duration = Duration::from_millis(500);
/// A search reads every resource, so the pause after it is a multiple of its duration.
const PAUSE_FACTOR: u32 = 100;
/// The same after a deletion was scheduled or cancelled.
const PAUSE_FACTOR_AFTER_CHANGE: u32 = 10;
/// A longer search counts as this long, because the machine may have been suspended.
const DURATION_MAX: Duration = Duration::from_secs(10);
/// A deleted key takes its aliases along, so its last dependents are reported for this long.
const LOSS_NOTICE: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The most keys of one search.
const KEYS_AT_ONCE: usize = 10_000;

/// Maintains the condition `needed_key_pending_deletion`.
#[derive(Default)]
pub(crate) struct Watch {
    /// The end and the duration of the last search.
    last: Option<(Instant, Duration)>,
    /// A cancelled deletion leaves a key disabled, and a completed one leaves nothing, so neither ends
    /// the condition.
    reported: HashMap<KeyName, Needed>,
}

/// The live dependents of a reported key.
#[derive(Clone)]
struct Needed {
    /// The titles of their kinds, by owner.
    kinds: BTreeMap<AccountId, Vec<&'static str>>,
    /// When the key was first found to be deleted.
    lost: Option<Instant>,
}

/// The keys of all accounts that are pending deletion. The index of timers lacks a primary key that
/// waits for its replicas.
#[derive(Default)]
struct PendingKeys {
    names: HashSet<KeyName>,
    is_searched: bool,
}

impl Routine for Watch {
    async fn round(&mut self, kms: Arc<Kms>) -> Next {
        let mut check = pin!(self.check(&kms));
        // The next unsealing waits for the last reference, so a long search must not keep it.
        let result = poll_fn(|context| match Arc::strong_count(&kms) {
            1 => Poll::Ready(Ok(())),
            _ => check.as_mut().poll(context),
        })
        .await;
        kms.health.record_job(JOB, result.err());
        Next::After(PAUSE)
    }
}

impl Watch {
    async fn check(&mut self, kms: &Kms) -> Result<(), Failure> {
        let mut pending = kms.records.view::<PendingKeys>(&()).await?;
        let factor = if pending.is_searched {
            PAUSE_FACTOR
        } else {
            PAUSE_FACTOR_AFTER_CHANGE
        };
        let start = kms.env.clock.monotonic();
        if self
            .last
            .is_some_and(|(end, duration)| start.since(end) < duration * factor)
        {
            return Ok(());
        }
        pending.is_searched = true;
        let former = self
            .reported
            .keys()
            .filter(|name| !pending.names.contains(*name));
        let names = Vec::from_iter(pending.names.iter().chain(former).cloned());
        drop(pending);
        kms.health.post(
            "needed keys",
            search(kms, &names, &mut self.reported).await?,
        );
        let end = kms.env.clock.monotonic();
        self.last = Some((end, end.since(start).min(DURATION_MAX)));
        Ok(())
    }
}

impl View for PendingKeys {
    type Scope = ();
    type Id = KeyName;
    type Record = KeyRecord;

    fn locate(changed: Changed<'_>) -> Option<((), KeyName)> {
        match changed {
            Changed::Key(name) => Some(((), name.clone())),
            _ => None,
        }
    }

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<KeyRecord>, Failure> {
        Ok(records
            .list_readable(Table::Keys, &[], after, limit)?
            .without_versions())
    }

    fn read(records: &Repository, (): &(), name: &KeyName) -> Result<Option<KeyRecord>, Failure> {
        Ok(skip_damage(records.key_record(name))?.flatten())
    }

    fn insert(&mut self, key: KeyRecord) {
        if is_pending(&key) {
            self.names.insert(KeyName::of(&key));
            self.is_searched = false;
        }
    }

    fn remove(&mut self, name: &KeyName) {
        self.is_searched &= !self.names.remove(name);
    }
}

pub(crate) fn is_pending(key: &KeyRecord) -> bool {
    matches!(
        key.state,
        KeyState::PendingDeletion | KeyState::PendingReplicaDeletion
    )
}

/// Completes the sentence "The key will be deleted".
pub(crate) fn deletion_time(key: &KeyRecord) -> String {
    match key.deletion {
        Some(date) => format!("at {}", iso8601(date.into())),
        None => "after its replicas".to_owned(),
    }
}

async fn search(
    kms: &Kms,
    names: &[KeyName],
    reported: &mut HashMap<KeyName, Needed>,
) -> Result<Vec<Finding>, Failure> {
    let now = kms.env.clock.monotonic();
    let (mut findings, mut current) = (Vec::new(), HashMap::new());
    let mut report = |name: &KeyName, stored: Option<&KeyRecord>, needed: Needed| {
        if !needed.kinds.is_empty() && findings.len() < OCCURRENCES_MAX {
            findings.extend(describe(&name.arn(), stored, &needed));
            current.insert(name.clone(), needed);
        }
    };
    for names in names.chunks(KEYS_AT_ONCE) {
        let mut keys = Vec::new();
        for name in names {
            aside().await;
            // A damaged record has its own condition.
            match (skip_damage(kms.records.key(name))?, reported.get(name)) {
                (Some(Some(key)), _) if key.state() != KeyState::Enabled => keys.push(key),
                (Some(None), Some(last)) => {
                    let mut needed = last.clone();
                    if now.since(*needed.lost.get_or_insert(now)) < LOSS_NOTICE {
                        report(name, None, needed);
                    }
                }
                _ => {}
            }
        }
        let mut found = dependents::find(kms, None, &keys).await?;
        for key in &keys {
            let dependents = found.remove(&key.arn).unwrap_or_default();
            let mut needed = live(&dependents);
            if let Some(last) = reported.get(&key.name) {
                // A deletion removes the aliases first, perhaps during the search.
                let is_going = skip_damage(kms.records.key(&key.name))?
                    .flatten()
                    .is_none_or(|key| key.record.deletion == Some(Millis::DELETION_BEGUN));
                keep_unresolved(&mut needed, last, |account, title| {
                    is_going
                        || dependents
                            .gaps
                            .iter()
                            .any(|gap| gap.starts_with(title) && gap.contains(account.as_str()))
                });
            }
            report(&key.name, Some(&key.record), needed);
        }
    }
    *reported = current;
    Ok(findings)
}

/// Keeps the kinds of the `last` search that this one could not have found.
fn keep_unresolved(
    needed: &mut Needed,
    last: &Needed,
    is_unresolved: impl Fn(&AccountId, &str) -> bool,
) {
    for (account, titles) in &last.kinds {
        for &title in titles {
            if is_unresolved(account, title) {
                let kept = needed.kinds.entry(*account).or_default();
                if !kept.contains(&title) {
                    kept.push(title);
                    kept.sort_unstable();
                }
            }
        }
    }
}

fn live(dependents: &Dependents) -> Needed {
    let mut kinds: BTreeMap<AccountId, Vec<&str>> = BTreeMap::new();
    for group in &dependents.groups {
        for account in &group.live_accounts {
            kinds.entry(*account).or_default().push(group.kind.title);
        }
    }
    Needed { kinds, lost: None }
}

/// Each account learns only the kinds of its own resources.
fn describe(arn: &str, stored: Option<&KeyRecord>, needed: &Needed) -> Vec<Finding> {
    let (state, next_step) = match stored {
        Some(key) if is_pending(key) => (
            format!("will be deleted {}", deletion_time(key)),
            "the key's owner must run `aws kms cancel-key-deletion` and `aws kms enable-key`; or \
             delete these resources, if they are no longer needed",
        ),
        Some(_) => (
            "is still unusable after a cancelled deletion or a recovery".to_owned(),
            "the key's owner must import any missing material and run `aws kms enable-key`; or \
             delete these resources, if they are no longer needed",
        ),
        None => (
            "was deleted".to_owned(),
            "keep its clients running, and ask an operator for `strongroom backup recover`; \
             even without that, this condition ends after seven days or a restart",
        ),
    };
    let findings = needed.kinds.iter().map(|(account, kinds)| {
        let kinds = kinds.join(", ");
        let cause = format!("{arn} {state}, but account {account} needs it: {kinds}");
        Condition::NeededKeyPendingDeletion
            .found(cause, next_step)
            .in_account(account)
    });
    findings.collect()
}
