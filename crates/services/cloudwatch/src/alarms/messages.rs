//! The texts and JSON documents that describe a state change, in the formats of AWS.

use jiff::Timestamp;
use serde_json::{Value, json};
use strongroom_aws::cloudwatch::{Dimension, PutMetricAlarmInput};
use strongroom_aws::shape::{self, Shape};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_metric_math::alarm::{Datapoint, MissingData, Rule, State, Verdict};

use crate::records::{AlarmRecord, AlarmState, StateRecord};
use crate::window::Window;

/// The most data points that a reason lists.
const DATAPOINTS_SHOWN_MAX: usize = 10;

/// Returns the state that `verdict` calls for, with its reason.
pub(super) fn state(
    rule: &Rule,
    verdict: &Verdict,
    window: Window,
    now: UnixMillis,
) -> StateRecord {
    let time_of = |point: &Datapoint| window.time_of(window.length().saturating_sub(point.age));
    let shown = verdict.datapoints.iter().take(DATAPOINTS_SHOWN_MAX);
    let shown: Vec<(UnixMillis, f64)> = shown.map(|point| (time_of(point), point.value)).collect();
    let evaluated = shown.iter();
    let evaluated =
        evaluated.map(|(time, value)| json!({"timestamp": date(*time), "value": value}));
    let data = json!({
        "version": "1.0",
        "queryDate": date(now),
        "period": window.period,
        "recentDatapoints": shown.iter().rev().map(|(_, value)| *value).collect::<Vec<_>>(),
        "threshold": rule.threshold,
        "evaluatedDatapoints": evaluated.collect::<Vec<_>>(),
    });
    StateRecord {
        value: match verdict.state {
            State::Ok => AlarmState::Ok,
            State::Alarm => AlarmState::Alarm,
            State::InsufficientData => AlarmState::InsufficientData,
        },
        reason: reason(rule, verdict, &shown),
        reason_data: Some(data.to_string()),
        since: now.into(),
    }
}

/// Returns a state as it appears in the history.
pub(super) fn history_state(state: &StateRecord) -> Value {
    let data = state.reason_data.as_deref();
    json!({
        "stateValue": state.value.name(),
        "stateReason": state.reason,
        "stateReasonData": data.and_then(|data| serde_json::from_str::<Value>(data).ok()),
    })
}

/// Returns the message that AWS would publish to an SNS topic when `alarm` has left `old`.
pub(super) fn notification(
    alarm: &AlarmRecord,
    input: &PutMetricAlarmInput,
    old: AlarmState,
) -> String {
    let actions = |state: AlarmState| state.actions(input).collect::<Vec<_>>();
    let message = json!({
        "AlarmName": alarm.key.name,
        "AlarmDescription": input.alarm_description.as_ref().map(|it| it.as_str()),
        "AWSAccountId": alarm.key.account.as_str(),
        "AlarmConfigurationUpdatedTimestamp": date(alarm.configured.into()),
        "NewStateValue": alarm.state.value.name(),
        "NewStateReason": alarm.state.reason,
        "StateChangeTime": date(alarm.state.since.into()),
        "Region": alarm.key.region.as_str(),
        "AlarmArn": alarm.key.arn(),
        "OldStateValue": old.name(),
        "OKActions": actions(AlarmState::Ok),
        "AlarmActions": actions(AlarmState::Alarm),
        "InsufficientDataActions": actions(AlarmState::InsufficientData),
        "Trigger": trigger(input),
    });
    message.to_string()
}

/// Converts a value of the API to JSON.
pub(super) fn to_json(value: &impl Shape) -> Value {
    serde_json::from_slice(&shape::encode(value)).unwrap_or_default()
}

fn trigger(input: &PutMetricAlarmInput) -> Value {
    let Value::Object(mut trigger) = to_json(input) else {
        return Value::Null;
    };
    trigger.retain(|name, _| !name.starts_with("Alarm") && !name.ends_with("Actions"));
    if input.metric_name.is_none() {
        return Value::Object(trigger);
    }
    let pair = |it: &Dimension| json!({"name": it.name.as_str(), "value": it.value.as_str()});
    let dimensions = input.dimensions.iter().flat_map(|all| &all.0);
    trigger.insert("Dimensions".into(), dimensions.map(pair).collect());
    let kind = match input.statistic {
        Some(statistic) => {
            let name = statistic.as_str().replace("Count", "_Count").to_uppercase();
            trigger.insert("Statistic".into(), name.into());
            "Statistic"
        }
        None => "ExtendedStatistic",
    };
    trigger.insert("StatisticType".into(), kind.into());
    Value::Object(trigger)
}

fn reason(rule: &Rule, verdict: &Verdict, shown: &[(UnixMillis, f64)]) -> String {
    let (periods, existing) = (rule.evaluation_periods, verdict.datapoints.len());
    let missing = periods.saturating_sub(existing);
    if verdict.state == State::InsufficientData {
        return format!(
            "Insufficient Data: {missing} of the last {periods} datapoints are missing."
        );
    }
    let values = shown.iter();
    let values = values.map(|(time, value)| format!("{value:?} ({})", iso8601(*time)));
    let mut values = values.collect::<Vec<_>>().join(", ");
    if existing > shown.len() {
        values += ", ...";
    }
    let treatment = match rule.missing_data {
        _ if missing == 0 => String::new(),
        MissingData::Breaching => format!(" {missing} missing counted as breaching."),
        MissingData::NotBreaching => format!(" {missing} missing counted as not breaching."),
        MissingData::Missing | MissingData::Ignore => format!(" {missing} missing."),
    };
    format!(
        "Threshold Crossed: {} out of the last {periods} datapoints [{values}] {} {} the threshold \
         ({:?}) (minimum {} for ALARM).{treatment}",
        verdict.breaching,
        if verdict.breaching == 1 {
            "was"
        } else {
            "were"
        },
        rule.comparison.phrase(),
        rule.threshold,
        rule.datapoints_to_alarm,
    )
}

fn date(time: UnixMillis) -> String {
    let time = Timestamp::from_millisecond(time.0).unwrap_or_default();
    time.strftime("%Y-%m-%dT%H:%M:%S%.3f+0000").to_string()
}
