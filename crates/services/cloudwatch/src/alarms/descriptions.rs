//! DescribeAlarms and DescribeAlarmsForMetric. Both sort by name.

use std::ops::ControlFlow;

use strongroom_aws::cloudwatch::{
    ActionsEnabled, AlarmName, AlarmType, AlarmTypes, CompositeAlarms,
    DescribeAlarmsForMetricInput, DescribeAlarmsForMetricOutput, DescribeAlarmsInput,
    DescribeAlarmsOutput, MaxRecords, MetricAlarm, MetricAlarms, PutMetricAlarmInput, Timestamp,
    text,
};
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::shape;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable, refuse_with};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_store::{Cursor, Table};

use super::definition;
use crate::catalog::{custom_name, require_unique};
use crate::page_tokens::SortedPage;
use crate::queries::validation_error;
use crate::records::AlarmRecord;
use crate::resources::{alarm_key, alarm_target, all_alarms_target};
use crate::tables::CloudWatchQueries;

/// The page size if the request sets none.
const PAGE_SIZE: usize = 100;

/// CloudWatch API, DescribeAlarms.
pub(crate) struct DescribeAlarms;

impl Operation for DescribeAlarms {
    type Input = DescribeAlarmsInput;
    type Output = DescribeAlarmsOutput;

    fn targets(input: &DescribeAlarmsInput) -> Vec<Target<'_>> {
        match names(input) {
            [] => vec![all_alarms_target()],
            names => names
                .iter()
                .map(|name| alarm_target(name.as_str()))
                .collect(),
        }
    }

    fn check(input: &DescribeAlarmsInput) -> Result<(), Refusal> {
        if input.children_of_alarm_name.is_some() || input.parents_of_alarm_name.is_some() {
            return Err(validation_error(text::NO_COMPOSITE_ALARMS));
        }
        match input.alarm_name_prefix.is_some() && !names(input).is_empty() {
            true => Err(validation_error(
                "AlarmNames and AlarmNamePrefix cannot be combined.",
            )),
            false => Ok(()),
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeAlarmsOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let asked = shape::encode(&DescribeAlarmsInput {
            next_token: None,
            ..input.clone()
        });
        let limit = page_size(input.max_records);
        let page = SortedPage::new(call, asked, input.next_token.as_ref(), limit);
        let mut page = page.ok_or_else(invalid_token)?;
        let offer = |alarm: AlarmRecord| {
            if is_selected(input, &alarm)? {
                page.offer(alarm.key.name.clone(), alarm);
            }
            Ok(())
        };
        visit(call, names(input), offer).await?;
        let (alarms, next_token) = page.finish();
        let alarms = alarms.into_iter().map(describe).collect::<Result<_, _>>()?;
        Ok(DescribeAlarmsOutput {
            composite_alarms: Some(CompositeAlarms::default()),
            metric_alarms: Some(MetricAlarms(alarms)),
            log_alarms: None,
            next_token,
        })
    }
}

/// CloudWatch API, DescribeAlarmsForMetric. As in AWS, it omits alarms that use `Metrics`.
pub(crate) struct DescribeAlarmsForMetric;

impl Operation for DescribeAlarmsForMetric {
    type Input = DescribeAlarmsForMetricInput;
    type Output = DescribeAlarmsForMetricOutput;

    fn targets(_: &DescribeAlarmsForMetricInput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    fn check(input: &DescribeAlarmsForMetricInput) -> Result<(), Refusal> {
        require_unique(input.dimensions.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeAlarmsForMetricOutput, Failure> {
        let (input, mut alarms) = (request.input(), Vec::new());
        let collect = |alarm: AlarmRecord| {
            if watches(&alarm.input()?, input) {
                alarms.push(describe(alarm)?);
            }
            Ok(())
        };
        visit(request.call(), &[], collect).await?;
        alarms.sort_by(|one, other| one.alarm_name.cmp(&other.alarm_name));
        Ok(DescribeAlarmsForMetricOutput {
            metric_alarms: Some(MetricAlarms(alarms)),
        })
    }
}

pub(super) fn page_size(wanted: Option<MaxRecords>) -> usize {
    let wanted = wanted.and_then(|MaxRecords(count)| usize::try_from(count).ok());
    wanted.unwrap_or(PAGE_SIZE)
}

pub(super) fn invalid_token() -> Failure {
    refuse_with(QueryException::InvalidNextToken, text::INVALID_NEXT_TOKEN)
}

/// Returns whether an `AlarmTypes` filter admits metric alarms, the only type that exists.
pub(super) fn includes_metric_alarms(types: Option<&AlarmTypes>) -> bool {
    types.is_none_or(|AlarmTypes(all)| all.is_empty() || all.contains(&AlarmType::MetricAlarm))
}

fn names(input: &DescribeAlarmsInput) -> &[AlarmName] {
    input.alarm_names.as_ref().map_or(&[], |names| &names.0)
}

/// Passes the named alarms to `take`, or all of the caller's alarms if `names` is empty.
async fn visit(
    call: &Call<'_>,
    names: &[AlarmName],
    mut take: impl FnMut(AlarmRecord) -> Result<(), Unreadable>,
) -> Result<(), Failure> {
    let records = &call.core.records;
    if !names.is_empty() {
        aside().await;
        for name in names {
            if let Some(stored) = records.alarm(&alarm_key(call, name.as_str()))? {
                take(stored.record)?;
            }
        }
        return Ok(());
    }
    let scope = [call.caller.account.as_str(), call.region.as_str()].map(str::as_bytes);
    let read = |after: Option<&Cursor>, limit| records.list(Table::Alarms, &scope, after, limit);
    let mut result = Ok(());
    let each = |alarm: AlarmRecord| {
        result = take(alarm);
        result.map_or(ControlFlow::Break(()), ControlFlow::Continue)
    };
    scan::each(None, read, each).await?;
    Ok(result?)
}

fn is_selected(filter: &DescribeAlarmsInput, alarm: &AlarmRecord) -> Result<bool, Unreadable> {
    let prefix = filter.alarm_name_prefix.as_ref();
    let is_selected = includes_metric_alarms(filter.alarm_types.as_ref())
        && prefix.is_none_or(|prefix| alarm.key.name.starts_with(prefix.as_str()))
        && (filter.state_value).is_none_or(|state| state == alarm.state.value.wire());
    let Some(prefix) = filter.action_prefix.as_ref().filter(|_| is_selected) else {
        return Ok(is_selected);
    };
    let input = alarm.input()?;
    let has_action = definition::actions(&input).any(|it| it.starts_with(prefix.as_str()));
    Ok(has_action)
}

fn watches(alarm: &PutMetricAlarmInput, filter: &DescribeAlarmsForMetricInput) -> bool {
    fn fits<T: PartialEq>(wanted: &Option<T>, actual: &Option<T>) -> bool {
        wanted.is_none() || wanted == actual
    }
    let (Some(namespace), Some(name)) = (&alarm.namespace, &alarm.metric_name) else {
        return false;
    };
    let watched = custom_name(namespace.as_str(), name.as_str(), alarm.dimensions.as_ref());
    let (namespace, name) = (filter.namespace.as_str(), filter.metric_name.as_str());
    watched == custom_name(namespace, name, filter.dimensions.as_ref())
        && fits(&filter.statistic, &alarm.statistic)
        && fits(&filter.extended_statistic, &alarm.extended_statistic)
        && fits(&filter.period, &alarm.period)
        && fits(&filter.unit, &alarm.unit)
}

fn describe(alarm: AlarmRecord) -> Result<MetricAlarm, Unreadable> {
    let input = alarm.input()?;
    let since = Some(Timestamp(alarm.state.since.into()));
    Ok(MetricAlarm {
        alarm_name: Some(input.alarm_name),
        alarm_arn: Some(alarm.key.arn().into()),
        alarm_description: input.alarm_description,
        alarm_configuration_updated_timestamp: Some(Timestamp(alarm.configured.into())),
        actions_enabled: Some(ActionsEnabled(alarm.actions_enabled)),
        ok_actions: Some(input.ok_actions.unwrap_or_default()),
        alarm_actions: Some(input.alarm_actions.unwrap_or_default()),
        insufficient_data_actions: Some(input.insufficient_data_actions.unwrap_or_default()),
        state_value: Some(alarm.state.value.wire()),
        state_reason: Some(alarm.state.reason.into()),
        state_reason_data: alarm.state.reason_data.map(Into::into),
        state_updated_timestamp: since,
        state_transitioned_timestamp: since,
        metric_name: input.metric_name,
        namespace: input.namespace,
        statistic: input.statistic,
        extended_statistic: input.extended_statistic,
        dimensions: Some(input.dimensions.unwrap_or_default()),
        period: input.period,
        unit: input.unit,
        evaluation_periods: input.evaluation_periods,
        datapoints_to_alarm: input.datapoints_to_alarm,
        threshold: input.threshold,
        comparison_operator: input.comparison_operator,
        treat_missing_data: input.treat_missing_data,
        evaluate_low_sample_count_percentile: input.evaluate_low_sample_count_percentile,
        metrics: input.metrics,
        evaluation_window: input.evaluation_window,
        action_configuration: input.action_configuration,
        ..MetricAlarm::default()
    })
}
