//! The operations that change alarms.

use std::borrow::Cow;
use std::collections::BTreeSet;

use strongroom_aws::cloudwatch::{
    ActionsEnabled, AlarmName, AlarmNames, DeleteAlarmsInput, DisableAlarmActionsInput,
    EnableAlarmActionsInput, PutMetricAlarmInput, SetAlarmStateInput, text,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::shape::{self, NoOutput};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{Record, Stored};
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::aside::aside;
use strongroom_store::Expect;

use super::definition::{self, Definition};
use super::evaluation;
use super::journal::{ConfigurationChange, Journal};
use crate::queries::validation_error;
use crate::records::{AlarmRecord, AlarmState, StateRecord};
use crate::resources::{self, alarm_key, alarm_target};
use crate::tables::CloudWatchQueries;
use crate::tables::{self, Quota};
use crate::tags;

pub(crate) const ALARMS_MAX: usize = 5000;
/// CloudWatch API, PutMetricAlarm.
const DEFINITION_BYTES_MAX: usize = 120 * 1024;
/// The most bytes of alarms that one call rewrites, so that they fit a commit of a shared store.
const BATCH_BYTES_MAX: usize = 640 * 1024;

const QUOTA: Quota = Quota {
    resources: "alarms",
    max: ALARMS_MAX,
};

/// CloudWatch API, PutMetricAlarm.
pub(crate) struct PutMetricAlarm;

impl Operation for PutMetricAlarm {
    type Input = PutMetricAlarmInput;
    type Output = NoOutput;

    fn targets(input: &PutMetricAlarmInput) -> Vec<Target<'_>> {
        let target = || alarm_target(input.alarm_name.as_str());
        match tags::listed(input.tags.as_ref()) {
            [] => vec![target()],
            _ => vec![target(), target()],
        }
    }

    fn condition_keys<'i>(input: &'i PutMetricAlarmInput, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(tags::listed(input.tags.as_ref()), keys);
        let actions: Vec<Cow<'i, str>> = definition::actions(input).map(Cow::from).collect();
        if !actions.is_empty() {
            keys.many("cloudwatch:alarmactions", actions);
        }
    }

    fn check(input: &PutMetricAlarmInput) -> Result<(), Refusal> {
        if input.alarm_name.as_str().contains(char::is_control) {
            return Err(validation_error(
                "AlarmName must not contain control characters.",
            ));
        }
        tags::check(tags::listed(input.tags.as_ref()))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        aside().await;
        let definition = validate(request.call(), request.input())?;
        let (_guard, request) = resources::lock(request).await?;
        let (call, input) = (request.call(), request.input());
        let key = alarm_key(call, input.alarm_name.as_str());
        call.note_resource(key.arn());
        request.commit(put(call, input, definition)?).await?;
        evaluation::request(call.core, key);
        Ok(NoOutput)
    }
}

/// CloudWatch API, SetAlarmState. The state lasts until the next evaluation.
pub(crate) struct SetAlarmState;

impl Operation for SetAlarmState {
    type Input = SetAlarmStateInput;
    type Output = NoOutput;

    fn targets(input: &SetAlarmStateInput) -> Vec<Target<'_>> {
        vec![alarm_target(input.alarm_name.as_str())]
    }

    fn check(input: &SetAlarmStateInput) -> Result<(), Refusal> {
        let data = input.state_reason_data.as_ref().map(|it| it.as_str());
        let data = data.filter(|data| !data.is_empty());
        match data.map(serde_json::from_str::<serde_json::Value>) {
            Some(Err(_)) => Err(Refusal::new(
                QueryException::InvalidFormat,
                "StateReasonData must be JSON.",
            )),
            _ => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_guard, request) = resources::lock(request).await?;
        let (call, input) = (request.call(), request.input());
        let (core, name) = (call.core, input.alarm_name.as_str());
        let Some(mut stored) = core.records.alarm(&alarm_key(call, name))? else {
            let text = format!("The alarm {name} does not exist.");
            return Err(refuse_with(QueryException::ResourceNotFound, text));
        };
        call.note_resource(stored.record.key.arn());
        let mut state = StateRecord {
            value: AlarmState::of(input.state_value),
            reason: input.state_reason.as_str().to_owned(),
            reason_data: input.state_reason_data.clone().map(|it| it.into_string()),
            since: core.env.clock.now().into(),
        };
        let journal = Journal::open(core, call.caller.account)?;
        let journal = if state.value == stored.record.state.value {
            state.since = stored.record.state.since;
            stored.record.state = state;
            journal.put(Expect::At(stored.version), &stored.record)
        } else {
            journal.transition(stored, state, evaluation::due_minute(core))?
        };
        request.commit(journal.finish()).await?;
        Ok(NoOutput)
    }
}

/// CloudWatch API, DeleteAlarms. A name without an alarm is not an error.
pub(crate) struct DeleteAlarms;

impl Operation for DeleteAlarms {
    type Input = DeleteAlarmsInput;
    type Output = NoOutput;

    fn targets(input: &DeleteAlarmsInput) -> Vec<Target<'_>> {
        targets(&input.alarm_names)
    }

    fn check(input: &DeleteAlarmsInput) -> Result<(), Refusal> {
        require_names(&input.alarm_names)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        aside().await;
        let (_guard, request) = resources::lock(request).await?;
        let (call, core) = (request.call(), request.core());
        let (mut journal, mut difference) = (Journal::open(core, call.caller.account)?, 0);
        for stored in existing(call, &request.input().alarm_names)? {
            journal = journal.delete(&stored)?;
            difference -= 1;
        }
        let changes = journal.finish();
        let changes = QUOTA.add(&core.records, changes, call.caller.account, difference)?;
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// CloudWatch API, EnableAlarmActions.
pub(crate) struct EnableAlarmActions;

impl Operation for EnableAlarmActions {
    type Input = EnableAlarmActionsInput;
    type Output = NoOutput;

    fn targets(input: &EnableAlarmActionsInput) -> Vec<Target<'_>> {
        targets(&input.alarm_names)
    }

    fn check(input: &EnableAlarmActionsInput) -> Result<(), Refusal> {
        require_names(&input.alarm_names)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        aside().await;
        let (_guard, request) = resources::lock(request).await?;
        let names = &request.input().alarm_names;
        let changes = set_actions(request.call(), names, ActionsEnabled(true))?;
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// CloudWatch API, DisableAlarmActions. Notifications that are already queued are still sent.
pub(crate) struct DisableAlarmActions;

impl Operation for DisableAlarmActions {
    type Input = DisableAlarmActionsInput;
    type Output = NoOutput;

    fn targets(input: &DisableAlarmActionsInput) -> Vec<Target<'_>> {
        targets(&input.alarm_names)
    }

    fn check(input: &DisableAlarmActionsInput) -> Result<(), Refusal> {
        require_names(&input.alarm_names)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        aside().await;
        let (_guard, request) = resources::lock(request).await?;
        let names = &request.input().alarm_names;
        let changes = set_actions(request.call(), names, ActionsEnabled(false))?;
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// Returns the stored form of a valid definition. This runs after authorization, because its
/// errors reveal which webhooks exist.
fn validate(call: &Call<'_>, input: &PutMetricAlarmInput) -> Result<Vec<u8>, Refusal> {
    let stored = shape::encode(&PutMetricAlarmInput {
        tags: None,
        actions_enabled: None,
        ..input.clone()
    });
    if stored.len() > DEFINITION_BYTES_MAX {
        let text = format!("An alarm's definition must not exceed {DEFINITION_BYTES_MAX} bytes.");
        return Err(validation_error(text));
    }
    let (account, region) = (call.caller.account, &call.region);
    let definition = Definition::compile(input)?;
    definition.check_work()?;
    let queries = &definition.queries;
    if !(0..queries.all.len()).all(|index| queries.is_own(index, account)) {
        return Err(validation_error(
            "An alarm cannot watch the metrics of another account.",
        ));
    }
    let webhooks = &call.core.settings.webhooks;
    match definition::actions(input).find(|topic| !webhooks.serves(topic, account, region)) {
        None => Ok(stored),
        Some(action) => Err(validation_error(format!(
            "The action {action} is not a configured webhook. Use an ARN of the form \
             arn:{}:sns:{}:{account}:NAME that the server's operator has added in a [[webhook]] table.",
            region.partition(),
            region.as_str(),
        ))),
    }
}

fn put(
    call: &Call<'_>,
    input: &PutMetricAlarmInput,
    definition: Vec<u8>,
) -> Result<Changes, Failure> {
    let (core, key) = (call.core, alarm_key(call, input.alarm_name.as_str()));
    let old = core.records.alarm(&key)?;
    let now = core.env.clock.now().into();
    let new = AlarmRecord {
        key,
        definition,
        actions_enabled: input.actions_enabled.is_none_or(|enabled| enabled.0),
        tags: Vec::new(),
        configured: now,
        state: StateRecord {
            value: AlarmState::InsufficientData,
            reason: "Unchecked: Initial alarm creation".to_owned(),
            reason_data: None,
            since: now,
        },
        as_of: evaluation::due_minute(core),
    };
    let expect = tables::expect(old.as_ref());
    let (mut alarm, change, difference) = match old {
        None => (new, ConfigurationChange::Create, 1),
        Some(Stored { record, .. }) => {
            let AlarmRecord { tags, state, .. } = record;
            (
                AlarmRecord { tags, state, ..new },
                ConfigurationChange::Update,
                0,
            )
        }
    };
    tags::merge(&mut alarm.tags, tags::listed(input.tags.as_ref()))?;
    let journal = Journal::open(core, call.caller.account)?.put(expect, &alarm);
    let changes = journal.log_configuration(&alarm, change)?.finish();
    QUOTA.add(&core.records, changes, call.caller.account, difference)
}

fn set_actions(
    call: &Call<'_>,
    names: &AlarmNames,
    ActionsEnabled(enabled): ActionsEnabled,
) -> Result<Changes, Failure> {
    let mut alarms = existing(call, names)?;
    alarms.retain(|alarm| alarm.record.actions_enabled != enabled);
    let bytes: usize = alarms.iter().map(|it| it.record.to_bytes().len()).sum();
    if bytes > BATCH_BYTES_MAX {
        return Err(validation_error(
            "These alarms are too large for one call. Name fewer at a time.",
        )
        .into());
    }
    let mut journal = Journal::open(call.core, call.caller.account)?;
    for Stored {
        version,
        mut record,
    } in alarms
    {
        record.actions_enabled = enabled;
        record.configured = call.core.env.clock.now().into();
        journal = journal.put(Expect::At(version), &record);
        journal = journal.log_configuration(&record, ConfigurationChange::Update)?;
    }
    Ok(journal.finish())
}

fn targets(AlarmNames(names): &AlarmNames) -> Vec<Target<'_>> {
    names
        .iter()
        .map(|name| alarm_target(name.as_str()))
        .collect()
}

/// Refuses an empty list, which has no target to authorize.
fn require_names(AlarmNames(names): &AlarmNames) -> Result<(), Refusal> {
    match names.is_empty() {
        true => Err(validation_error(text::required("AlarmNames"))),
        false => Ok(()),
    }
}

/// Returns each named alarm that exists, once.
fn existing(call: &Call<'_>, names: &AlarmNames) -> Result<Vec<Stored<AlarmRecord>>, Failure> {
    let names: BTreeSet<&AlarmName> = names.0.iter().collect();
    let keys = names.iter().map(|name| alarm_key(call, name.as_str()));
    keys.filter_map(|key| call.core.records.alarm(&key).transpose())
        .collect()
}
