//! Evaluates one alarm against the metrics of all nodes, and commits its state if that changes.

use std::collections::BTreeSet;
use std::sync::Mutex;

use strongroom_audit::{Record, Resource, Value};
use strongroom_aws::cloudwatch::MetricStat;
use strongroom_base::UnixMillis;
use strongroom_core::audit::server_events;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::series::Minute;
use strongroom_store::StoreError;

use super::definition::Definition;
use super::journal::Journal;
use super::messages;
use crate::catalog::Home;
use crate::queries::read_metric;
use crate::records::{AlarmKey, AlarmRecord, AlarmState, StateRecord};
use crate::resources::RESOURCES_LOCK;
use crate::tables::CloudWatchQueries;
use crate::window::Window;

/// The wait after a minute has ended, for calls in flight and nodes whose clocks lag.
const SETTLING_MILLIS: i64 = 2000;

/// An evaluation of alarms.
#[derive(Clone, Copy)]
pub(crate) struct Round {
    /// The evaluation range ends where this minute begins.
    pub end: Minute,
    /// Whether alarms that span more than a day take part.
    pub includes_hourly: bool,
    /// When a node that is still missing was first missed.
    pub incomplete_since: Option<UnixMillis>,
    /// When evaluation resumed after the last outage.
    pub resumed: Option<UnixMillis>,
}

/// The alarms that were created or updated, and are evaluated without waiting for the next minute.
#[derive(Default)]
struct Requested(Mutex<BTreeSet<AlarmKey>>);

/// Returns the end of the latest evaluation range whose data is complete.
pub(crate) fn due_minute(core: &Core) -> Minute {
    Minute::of(UnixMillis(
        core.env.clock.now().0.saturating_sub(SETTLING_MILLIS),
    ))
}

/// Requests a prompt evaluation. If the request is lost, the next minute's evaluation replaces it.
pub(super) fn request(core: &Core, key: AlarmKey) {
    locked(&core.extensions.get::<Requested>().0).insert(key);
}

/// Returns and clears the requests.
pub(crate) fn take_requested(core: &Core) -> BTreeSet<AlarmKey> {
    let requested = core.extensions.get::<Requested>();
    std::mem::take(&mut *locked(&requested.0))
}

/// Evaluates `alarm`. Repeating a round changes nothing, unless new data has arrived.
pub(crate) async fn evaluate(
    core: &Core,
    alarm: &AlarmRecord,
    round: Round,
) -> Result<(), Failure> {
    let definition = Definition::compile(&alarm.input()?).map_err(|_| Unreadable)?;
    if definition.is_hourly() && !round.includes_hourly {
        return Ok(());
    }
    let window = definition.window(round.end.start());
    let state = decide(core, alarm, &definition, window, round).await?;
    match state.filter(|state| state.value != alarm.state.value) {
        Some(state) if !may_lack_breaching_data(alarm, window, round) => {
            commit(core, alarm, state, round.end).await
        }
        _ => Ok(()),
    }
}

/// Returns the state that the data calls for, or `None` if the alarm keeps its state.
async fn decide(
    core: &Core,
    alarm: &AlarmRecord,
    definition: &Definition,
    window: Window,
    round: Round,
) -> Result<Option<StateRecord>, Failure> {
    let home = (alarm.key.account, &alarm.key.region);
    let Some(values) = values(core, home, definition, window).await? else {
        return Ok(None);
    };
    let (rule, now) = (&definition.rule, core.env.clock.now());
    let verdict = rule.evaluate(&values).filter(|verdict| {
        let is_complete = verdict.datapoints.len() >= rule.evaluation_periods;
        is_complete || !spans_outage(alarm, window, round)
    });
    Ok(verdict.map(|verdict| messages::state(rule, &verdict, window, now)))
}

/// Returns the value of each period, or `None` if the latest has too few samples to judge.
async fn values(
    core: &Core,
    home: Home<'_>,
    definition: &Definition,
    window: Window,
) -> Result<Option<Vec<Option<f64>>>, Failure> {
    let queries = &definition.queries;
    let mut reading = queries.read(core, home, definition.watched, window).await?;
    let datapoints = reading.series.pop().map(|it| it.into_datapoints(window));
    let mut datapoints = datapoints.unwrap_or_default();
    if let Some((stat, percentile)) = &definition.guarded_percentile {
        let stat = MetricStat {
            stat: "SampleCount".into(),
            ..stat.clone()
        };
        let (counts, _) = read_metric(core, home, &stat, window).await?;
        let is_low = |count: &f64| percentile.is_undersampled(*count);
        if counts.values().next_back().is_some_and(is_low) {
            return Ok(None);
        }
        datapoints.retain(|time, _| !counts.get(time).is_some_and(is_low));
    }
    Ok(Some(window.dense(&datapoints)))
}

/// Returns whether the evaluation range lacks data because of a missing node. Clearing the alarm
/// would then report a false recovery, and a second alarm.
fn may_lack_breaching_data(alarm: &AlarmRecord, window: Window, round: Round) -> bool {
    alarm.state.value == AlarmState::Alarm
        && (round.incomplete_since).is_some_and(|since| window.start <= since)
}

/// Returns whether the alarm was raised before an outage that ended within the evaluation range.
/// Missing data points then prove no recovery.
fn spans_outage(alarm: &AlarmRecord, window: Window, round: Round) -> bool {
    let is_spanned = |resumed| window.start <= resumed && alarm.as_of <= Minute::of(resumed);
    alarm.state.value == AlarmState::Alarm && round.resumed.is_some_and(is_spanned)
}

async fn commit(
    core: &Core,
    evaluated: &AlarmRecord,
    state: StateRecord,
    end: Minute,
) -> Result<(), Failure> {
    let _lead = core.lead().ok_or(StoreError::NotLeader)?;
    let _guard = core
        .locks
        .write(RESOURCES_LOCK, &evaluated.key.account)
        .await;
    let Some(stored) = core.records.alarm(&evaluated.key)? else {
        return Ok(());
    };
    let current = &stored.record;
    // A change from the future means that the clock was set back, and must not block evaluation.
    let latest = Minute::of(core.env.clock.now()).0.saturating_add(1);
    let is_outdated = end < current.as_of && current.as_of.0 <= latest;
    if is_outdated || current.definition != evaluated.definition || current.state != evaluated.state
    {
        return Ok(());
    }
    let event = audit_event(core, current, &state);
    let journal = Journal::open(core, evaluated.key.account)?;
    let changes = journal.transition(stored, state, end)?.finish();
    let changes = changes.put_outbox(&event.event_id, &server_events::encoded(&event)?);
    core.records
        .commit_scheduled(evaluated.key.account, changes)
        .await
}

fn audit_event(core: &Core, alarm: &AlarmRecord, state: &StateRecord) -> Record {
    let AlarmKey {
        account,
        region,
        name,
    } = &alarm.key;
    let details = Value::texts([
        ("alarmName", name.as_str()),
        ("previousStateValue", alarm.state.value.name()),
        ("stateValue", state.value.name()),
        ("stateReason", state.reason.as_str()),
    ]);
    Record {
        details: Some(details),
        resources: vec![Resource::new(alarm.key.arn())],
        ..server_events::event(
            &core.env,
            "monitoring",
            "AlarmStateChange",
            account,
            region.clone(),
        )
    }
}
