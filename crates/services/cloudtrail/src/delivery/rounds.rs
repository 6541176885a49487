//! The delivery loop, which gives each trail a turn on its own schedule. A trail whose bucket fails
//! backs off, and does not block the other trails.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_base::command::Command;
use strongroom_base::id::Region;
use strongroom_core::failure::Failure;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding};
use strongroom_store::Table;
use tokio::sync::Mutex;

use super::progress::{self, DeliveryContext, Next};
use super::sink::Sink;
use super::steps::REGIONS_MAX;
use super::{Delivery, Pause, encryption};
use crate::name::TrailName;
use crate::queries::{DeliveryQueries, TrailQueries};
use crate::records::TrailDeliveryRecord;

/// The interval between checks for trails that are due.
const TICK: Duration = Duration::from_secs(1);
/// The maximum number of steps for one Region before others have their turn.
const PUTS_MAX: usize = 64;
const PAGE: usize = 500;

/// Delivers the files of all trails until `core` is closed.
pub(super) async fn run(core: Weak<Core>, delivery: Arc<Delivery>, log: PathBuf) {
    let Some(sink) = delivery.sink.as_deref() else {
        return;
    };
    let mut rounds = Rounds::default();
    while core.strong_count() > 0 {
        let mut result = rounds.round(&core, &delivery, sink, &log).await;
        if let Some(core) = core.upgrade() {
            result = result.and(identify_damage(&core).await);
            core.record_job("the trails", result.as_ref().err());
            core.health.post("trails", rounds.findings(&core));
        }
        if let Err(failure) = result {
            tracing::warn!(%failure, "cannot check the trails for pending deliveries; retrying");
        }
        tokio::time::sleep(TICK).await;
    }
}

/// Held for a trail's turn. A node that is being removed also delivers outside the rounds, and two
/// tasks must not write the same file.
#[derive(Default)]
struct Delivering(Mutex<()>);

/// The delivery schedule of all trails.
#[derive(Default)]
pub(super) struct Rounds {
    turns: HashMap<TrailName, Turn>,
}

#[derive(Default)]
struct Turn {
    /// The version of the trail at its last turn. A trail that has changed since is due at once.
    version: u64,
    due: Option<Instant>,
    pause: Pause,
    /// Whether it stopped at a part of the log that cannot be read.
    is_blocked: bool,
}

/// The outcome of a trail's turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Delivered {
    /// All available events were delivered.
    All,
    /// Delivery must wait, and should be retried soon.
    NotYet,
    /// Delivery stopped where the log is damaged or cannot be read.
    Unreadable,
    /// The turn reached its limit, and more may remain.
    Partly,
    /// The sink failed.
    Failed,
}

impl Rounds {
    /// Delivers the trails that are due.
    ///
    /// # Errors
    /// If the trails cannot be listed.
    pub(super) async fn round(
        &mut self,
        core: &Weak<Core>,
        delivery: &Delivery,
        sink: &dyn Sink,
        log: &Path,
    ) -> Result<(), Failure> {
        let digest_interval = delivery.digest_interval;
        let context = DeliveryContext {
            log,
            copy: None,
            digest_interval,
            sink_access_key: sink.access_key_id(),
        };
        for (name, version) in self.due_trails(core)? {
            let delivered = deliver(core, &context, sink, &name).await;
            let Some(now) = core.upgrade().map(|core| core.env.clock.monotonic()) else {
                return Ok(());
            };
            self.note(name, version, delivered, delivery.interval, now);
        }
        Ok(())
    }

    /// Reports the trails whose delivery keeps failing.
    fn findings(&self, core: &Core) -> Vec<Finding> {
        let turns = self.turns.iter();
        let failing = turns.filter(|(_, turn)| turn.is_blocked || turn.pause.is_prolonged());
        failing.map(|(name, _)| finding(core, name)).collect()
    }

    fn due_trails(&mut self, core: &Weak<Core>) -> Result<Vec<(TrailName, u64)>, Failure> {
        // Progress cannot be recorded without etcd, so delivery waits for it.
        let has_store = |core: &Core| core.nodes().is_none_or(|nodes| !nodes.is_without_store());
        let Some(core) = core
            .upgrade()
            .filter(|core| core.is_current() && has_store(core))
        else {
            return Ok(Vec::new());
        };
        let now = core.env.clock.monotonic();
        let trails = readable_trails(&core)?;
        self.turns.retain(|name, _| trails.contains_key(name));
        let is_due = |name: &TrailName, version: u64| {
            self.turns
                .get(name)
                .is_none_or(|turn| turn.version != version || turn.due.is_none_or(|due| due <= now))
        };
        let all = trails.into_iter();
        Ok(all
            .filter(|(name, version)| is_due(name, *version))
            .collect())
    }

    fn note(
        &mut self,
        name: TrailName,
        version: u64,
        delivered: Result<Delivered, Failure>,
        interval: Duration,
        now: Instant,
    ) {
        let turn = self.turns.entry(name).or_default();
        turn.version = version;
        turn.is_blocked = matches!(delivered, Ok(Delivered::Unreadable));
        let wait = match delivered {
            Ok(Delivered::All | Delivered::Unreadable) => {
                turn.pause.reset();
                interval
            }
            // After a conflict, the next tick reads the changed trail.
            Ok(Delivered::NotYet | Delivered::Partly) | Err(Failure::Conflict) => TICK,
            Ok(Delivered::Failed) => turn.pause.after_failure(),
            Err(failure) => {
                tracing::warn!(
                    %failure,
                    "a trail could not be delivered; retrying"
                );
                turn.pause.after_failure()
            }
        };
        turn.due = Some(Instant(now.0.saturating_add(wait)));
    }
}

fn finding(core: &Core, name: &TrailName) -> Finding {
    let deliveries = core.records.list_trail_deliveries(name, None, REGIONS_MAX);
    let mut deliveries = deliveries.into_iter().flat_map(|listed| listed.records);
    let error = deliveries.find_map(|stored| stored.record.error.or(stored.record.digest_error));
    let error = error.as_deref().unwrap_or("an internal error");
    let show = Command::aws("cloudtrail get-trail", &name.home).option("name", name.arn());
    let finding = Condition::TrailDeliveryFailing.found(
        format!("the delivery of {} fails with {error}", name.arn()),
        format!(
            "repair the trail's bucket or key, which `{show}` shows, or the server's [delivery], \
             whose folder needs its disk and, under systemd, ReadWritePaths=; no event is skipped"
        ),
    );
    finding.in_account(name.account)
}

/// As [`trails`], but skips damaged records. Do not use it to conclude that nothing awaits
/// delivery.
pub(super) fn readable_trails(core: &Core) -> Result<HashMap<TrailName, u64>, Failure> {
    let found = core
        .records
        .all_readable(Table::Trails)?
        .records
        .into_iter();
    Ok(found
        .map(|stored| (TrailName::of(&stored.record), stored.version))
        .collect())
}

/// Finds the names of damaged trails in the records of their deliveries.
async fn identify_damage(core: &Core) -> Result<(), Failure> {
    core.records
        .identify_damage(
            Some(Table::Trails),
            Table::TrailDeliveries,
            |found: &TrailDeliveryRecord| {
                [found.account.as_str(), found.home.as_str(), &found.trail]
            },
        )
        .await
}

pub(super) fn trails(core: &Core) -> Result<HashMap<TrailName, u64>, Failure> {
    let (mut trails, mut after) = (HashMap::new(), None);
    loop {
        let page = core.records.list_all_trails(after.as_ref(), PAGE)?;
        let found = page.records.iter();
        trails.extend(found.map(|stored| (TrailName::of(&stored.record), stored.version)));
        after = page.next;
        if after.is_none() {
            return Ok(trails);
        }
    }
}

/// Delivers the available events of a trail, one Region after another.
pub(super) async fn deliver(
    core: &Weak<Core>,
    context: &DeliveryContext<'_>,
    sink: &dyn Sink,
    name: &TrailName,
) -> Result<Delivered, Failure> {
    let Some(delivering) = core
        .upgrade()
        .map(|core| core.extensions.get::<Delivering>())
    else {
        return Ok(Delivered::All);
    };
    let _turn = delivering.0.lock().await;
    let mut delivered = deliver_region(core, context, sink, name, &name.home).await?;
    // List the Regions only now, because delivering the home Region may have added some.
    for region in other_regions(core, name)? {
        if delivered == Delivered::Failed {
            break;
        }
        let one = deliver_region(core, context, sink, name, &region).await?;
        delivered = delivered.max(one);
    }
    Ok(delivered)
}

fn other_regions(core: &Weak<Core>, name: &TrailName) -> Result<Vec<Region>, Failure> {
    let Some(core) = core.upgrade() else {
        return Ok(Vec::new());
    };
    let trail = core.records.trail(name)?;
    if !trail.is_some_and(|trail| trail.record.is_multi_region) {
        return Ok(Vec::new());
    }
    let listed = core
        .records
        .list_trail_deliveries(name, None, REGIONS_MAX)?;
    let regions = listed
        .records
        .into_iter()
        .map(|stored| stored.record.region);
    Ok(regions.filter(|region| *region != name.home).collect())
}

async fn deliver_region(
    core: &Weak<Core>,
    context: &DeliveryContext<'_>,
    sink: &dyn Sink,
    name: &TrailName,
    region: &Region,
) -> Result<Delivered, Failure> {
    for _ in 0..PUTS_MAX {
        let next = match core.upgrade() {
            Some(core) => progress::next(&core, context, name, region).await?,
            None => return Ok(Delivered::All),
        };
        let put = match next {
            Next::Nothing => return Ok(Delivered::All),
            Next::Soon => return Ok(Delivered::NotYet),
            Next::Unreadable => return Ok(Delivered::Unreadable),
            Next::Again => continue,
            Next::Put(put) => put,
        };
        let object = match core.upgrade() {
            Some(core) => encryption::apply(&core, &put.trail, sink, put.object.clone()).await,
            None => return Ok(Delivered::All),
        };
        let outcome = match object {
            Ok(object) => sink.put(&object).await,
            Err(error) => Err(error),
        };
        let (failed, ends_turn) = (outcome.clone().err(), put.ends_turn);
        if let Some(core) = core.upgrade() {
            progress::finish(&core, *put, outcome).await?;
        }
        if let Some(error) = failed {
            tracing::warn!(trail = name.arn(), %region, %error, "audit log delivery failed; retrying");
            return Ok(Delivered::Failed);
        }
        if ends_turn {
            return Ok(Delivered::All);
        }
    }
    Ok(Delivered::Partly)
}
