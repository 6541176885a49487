//! Reports live data under keys that are pending deletion. A client with a cached data key makes no
//! call that would fail, so nothing else reveals it. The data of the key's own account also holds
//! the key past its date, which the core's timers decide.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::Instant;
use strongroom_base::command::Command;
use strongroom_core::dependents::{self, Dependents};
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::restriction::Activity;
use strongroom_core::runner::{self, Next, Routine};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{KeyRecord, KeyState, Millis, Stored};
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};
use strongroom_store::{Cursor, Expect, Table};

use crate::records::NeededKeyRecord;

pub(crate) const JOB: &str = "the check of keys that are pending deletion";

const PAUSE: Duration = Duration::from_millis(500);
/// A search reads every resource, so the pause after it is a multiple of its duration.
const PAUSE_FACTOR: u32 = 100;
/// The same after a deletion was scheduled or cancelled.
const PAUSE_FACTOR_AFTER_CHANGE: u32 = 10;
/// A longer search counts as this long, because the machine may have been suspended.
const DURATION_MAX: Duration = Duration::from_secs(10);
/// How long the last dependents of a deleted key are reported.
const LOSS_NOTICE: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The most keys of one search.
const KEYS_AT_ONCE: usize = 10_000;

/// Maintains the condition `needed_key_pending_deletion`.
#[derive(Default)]
pub(crate) struct Watch {
    /// The end and the duration of the last search.
    last: Option<(Instant, Duration)>,
}

type Reported = BTreeMap<KeyName, Stored<NeededKeyRecord>>;

/// The keys of all accounts that are pending deletion. The index of timers lacks a primary key that
/// waits for its replicas.
#[derive(Default)]
struct PendingKeys {
    names: HashSet<KeyName>,
    is_searched: bool,
}

impl Routine for Watch {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        if let Some(result) = runner::unless_closed(&core, self.check(&core)).await {
            core.record_job(JOB, result.as_ref().err());
        }
        Next::After(PAUSE)
    }
}

impl Watch {
    async fn check(&mut self, core: &Core) -> Result<(), Failure> {
        let mut pending = core.records.view::<PendingKeys>(&()).await?;
        let factor = if pending.is_searched {
            PAUSE_FACTOR
        } else {
            PAUSE_FACTOR_AFTER_CHANGE
        };
        let start = core.env.clock.monotonic();
        if self
            .last
            .is_some_and(|(end, duration)| start.since(end) < duration * factor)
        {
            return Ok(());
        }
        pending.is_searched = true;
        let stored = core
            .records
            .all_readable::<NeededKeyRecord>(Table::NeededKeys)?;
        let reported: Reported = stored
            .records
            .into_iter()
            .map(|stored| (stored.record.key.clone(), stored))
            .collect();
        // The reported keys come first, so that all nodes keep the same ones at the limit.
        let new = pending
            .names
            .iter()
            .filter(|name| !reported.contains_key(name));
        let names = Vec::from_iter(reported.keys().chain(new).cloned());
        drop(pending);
        let (findings, current) = search(core, &names, &reported).await?;
        let end = core.env.clock.monotonic();
        self.last = Some((end, end.since(start).min(DURATION_MAX)));
        core.health.post("needed keys", findings);
        // Any node may store them, because the leader can have an earlier version.
        if core.is_current() && core.may(Activity::Change) {
            store(core, reported, current).await?;
        }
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

/// Completes the sentence "The key is due for deletion".
pub(crate) fn deletion_time(key: &KeyRecord) -> String {
    match key.deletion {
        Some(date) => format!("at {}", iso8601(date.into())),
        None => "after its replicas".to_owned(),
    }
}

async fn search(
    core: &Core,
    names: &[KeyName],
    reported: &Reported,
) -> Result<(Vec<Finding>, Vec<NeededKeyRecord>), Failure> {
    let (mut findings, mut current) = (Vec::new(), Vec::new());
    for names in names.chunks(KEYS_AT_ONCE) {
        let mut keys = Vec::new();
        for name in names {
            aside().await;
            keys.extend(skip_damage(core.records.key(name))?.flatten());
        }
        let mut found = dependents::find(core, None, &keys).await?;
        for name in names {
            aside().await;
            // Read again, because its deletion may have begun during the search. A damaged record
            // has its own condition.
            let Some(key) = skip_damage(core.records.key(name))? else {
                continue;
            };
            let last = reported.get(name).map(|stored| stored.record.clone());
            let dependents = found.remove(&name.arn());
            let needed = match &key {
                None => last.and_then(|last| lost(core, deleted(core, last))),
                Some(key) if key.state() == KeyState::Enabled => None,
                Some(key) if key.record.deletion == Some(Millis::DELETION_BEGUN) => last
                    .or_else(|| Some(live(&key.record, dependents.as_ref()?)))
                    .map(|last| deleted(core, last)),
                Some(key) => dependents
                    .as_ref()
                    .map(|dependents| live(&key.record, dependents))
                    .or(last),
            };
            if let (Some(key), Some(dependents)) = (&key, &dependents)
                && findings.len() < OCCURRENCES_MAX
            {
                findings.extend(undetermined(core, &key.record, dependents));
            }
            if let Some(needed) = needed.filter(|needed| !needed.kinds.is_empty())
                && findings.len() < OCCURRENCES_MAX
            {
                findings.extend(describe(core, key.as_ref().map(|key| &key.record), &needed));
                current.push(needed);
            }
        }
    }
    Ok((findings, current))
}

/// Replaces the `reported` keys by the `current` ones.
async fn store(
    core: &Core,
    mut reported: Reported,
    current: Vec<NeededKeyRecord>,
) -> Result<(), Failure> {
    let records = &core.records;
    for needed in current {
        let name = NeededKeyRecord::name(&needed.key);
        let expect = match reported.remove(&needed.key) {
            Some(stored) if stored.record == needed => continue,
            Some(stored) => Expect::At(stored.version),
            None => records.read_replaceable::<NeededKeyRecord>(&name)?.0,
        };
        records
            .commit_from_any_node(Changes::default().put(name, expect, &needed))
            .await?;
    }
    for (key, stored) in reported {
        let removal = Changes::default().delete(NeededKeyRecord::name(&key), stored.version);
        records.commit_from_any_node(removal).await?;
    }
    Ok(())
}

/// Removes the owner from the last report on a key that has since been deleted. Except on a
/// development server, that happens only after its data is gone or its loss is confirmed.
fn deleted(core: &Core, mut last: NeededKeyRecord) -> NeededKeyRecord {
    if last.lost.is_none() && core.hooks().is_none() {
        last.kinds.remove(last.key.account.as_str());
    }
    last
}

/// Returns the record of a deleted key, until its notice ends.
fn lost(core: &Core, mut last: NeededKeyRecord) -> Option<NeededKeyRecord> {
    let now = core.domain_time();
    let time = *last.lost.get_or_insert(now.into());
    (now.since(time.into()) < LOSS_NOTICE).then_some(last)
}

fn live(key: &KeyRecord, dependents: &Dependents) -> NeededKeyRecord {
    let mut kinds: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for group in &dependents.groups {
        for account in &group.live_accounts {
            kinds
                .entry(account.to_string())
                .or_default()
                .push(group.kind.title.to_owned());
        }
    }
    if key.loss_confirmed.is_some() {
        kinds.remove(key.account.as_str());
    }
    NeededKeyRecord {
        key: KeyName::of(key),
        kinds,
        lost: None,
    }
}

/// Reports a key that is held past its date only because its dependents cannot be determined.
fn undetermined(core: &Core, key: &KeyRecord, dependents: &Dependents) -> Option<Finding> {
    let gap = dependents.gaps.first()?;
    let is_held = dependents::can_postpone_deletion(core, key)
        && key.deletion.is_some_and(|date| core.is_window_over(date))
        && !dependents.is_live_in(key.account);
    is_held.then(|| {
        let arn = KeyName::of(key).arn();
        let cause =
            format!("{arn} is kept past its deletion date, because it may be needed: {gap}");
        let delete = key_command("delete", &arn).flag("confirm-loss");
        let next_step = format!("remove the cause; or delete the key anyway with `{delete}`");
        Condition::NeededKeyPendingDeletion
            .found(cause, next_step)
            .in_account(key.account)
    })
}

fn key_command(action: &str, arn: &str) -> Command {
    Command::strongroom(&format!("key {action}")).argument(arn)
}

/// Each account learns only the kinds of its own resources, and the owner that others need its key.
fn describe(core: &Core, stored: Option<&KeyRecord>, needed: &NeededKeyRecord) -> Vec<Finding> {
    let arn = needed.key.arn();
    let command = |action: &str| key_command(action, &arn);
    let (enable, dismiss) = (command("enable"), command("dismiss"));
    let keep = command("cancel-deletion").and_then(&enable);
    let move_data = format!(
        "give a bucket, trail or client another key, re-encrypt or delete its data, and for a trail \
         or client run `{dismiss} ARN`"
    );
    let (state, next_step) = match stored {
        Some(key) if is_pending(key) => (
            format!("will be deleted {}", deletion_time(key)),
            format!("the key's owner must run `{keep}`; or delete these resources; or {move_data}"),
        ),
        Some(_) => (
            "is still unusable after a cancelled deletion or a recovery".to_owned(),
            format!(
                "the key's owner must import any missing material and run `{enable}`; or delete \
                 these resources; or {move_data}"
            ),
        ),
        None => (
            "was deleted".to_owned(),
            format!(
                "keep its clients running, and ask an operator for `strongroom backup recover \
                 {arn} --from BACKUP --reason REASON`; or accept the loss with `{dismiss}`, or by \
                 waiting seven days"
            ),
        ),
    };
    let if_held = format!(
        "the key is kept past its deletion date while these need it; run `{keep}`; or delete the \
         resources that `{}` lists; or {move_data}; or destroy the data with `{}`",
        command("dependents"),
        command("delete").flag("confirm-loss")
    );
    let owner = needed.key.account;
    let is_held =
        stored.is_some_and(|key| is_pending(key) && dependents::can_postpone_deletion(core, key));
    let findings = needed.kinds.iter().map(|(account, kinds)| {
        let kinds = kinds.join(", ");
        let (state, next_step) = match is_held && account == owner.as_str() {
            true => ("is pending deletion and unusable", &if_held),
            false => (state.as_str(), &next_step),
        };
        let cause = format!("{arn} {state}, but account {account} needs it: {kinds}");
        Condition::NeededKeyPendingDeletion
            .found(cause, next_step)
            .in_account(account)
    });
    // The owner can still save the key, but cannot dismiss the loss of another account.
    let is_foreign = needed.kinds.keys().any(|account| account != owner.as_str());
    let for_owner = (is_foreign && stored.is_some()).then(|| {
        let cause = format!("{arn} {state}, but another account needs it");
        Condition::NeededKeyPendingDeletion
            .found(cause, &next_step)
            .in_account(owner)
    });
    findings.chain(for_owner).collect()
}

#[cfg(test)]
mod tests;
