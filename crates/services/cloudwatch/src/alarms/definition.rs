//! Validates a PutMetricAlarm request, and compiles it for evaluation.

use strongroom_aws::cloudwatch::{
    ComparisonOperator, Metric, MetricDataQuery, MetricStat, Period, PutMetricAlarmInput,
    ResourceList, StateValue, text,
};
use strongroom_aws::error::Refusal;
use strongroom_aws::shape;
use strongroom_base::UnixMillis;
use strongroom_core::failure::Unreadable;
use strongroom_metric_math::Statistic;
use strongroom_metric_math::alarm::{Comparison, MissingData, Rule};

use crate::queries::{Queries, returns_data, validation_error};
use crate::records::{AlarmRecord, AlarmState};
use crate::window::Window;

/// CloudWatch API, MetricDataQuery: an alarm has up to 10 metrics and 10 expressions.
const QUERIES_PER_KIND_MAX: usize = 10;
/// The most values that one evaluation reads and computes: ten metrics and 50 operations on a
/// day of minutes.
pub(crate) const WORK_MAX: usize = 100_000;
const HOUR_SECONDS: i64 = 3600;
const DAY_SECONDS: i64 = 24 * HOUR_SECONDS;

/// A valid alarm definition.
pub(super) struct Definition {
    pub queries: Queries,
    /// The index of the query that is compared with the threshold.
    pub watched: usize,
    pub period: Period,
    pub rule: Rule,
    /// The watched percentile, if periods with too few samples must not change the state.
    pub guarded_percentile: Option<(MetricStat, Statistic)>,
}

impl Definition {
    /// Errors: ValidationError.
    pub(super) fn compile(input: &PutMetricAlarmInput) -> Result<Self, Refusal> {
        refuse_unsupported(input)?;
        let rule = rule(input)?;
        let queries = Queries::compile("Metrics", queries(input)?)?;
        let watched = watched(&queries)?;
        let stat = (queries.all.get(watched)).and_then(|query| query.metric_stat.as_ref());
        let definition = Self {
            period: queries.period(watched)?,
            guarded_percentile: guarded_percentile(input, stat)?,
            queries,
            watched,
            rule,
        };
        definition.check_periods()?;
        Ok(definition)
    }

    /// Returns whether the evaluation periods span more than a day. Such an alarm is evaluated
    /// once an hour (CloudWatch User Guide, "Evaluating an alarm").
    pub(super) fn is_hourly(&self) -> bool {
        self.seconds(self.rule.evaluation_periods) > DAY_SECONDS
    }

    /// Returns the length of `count` periods.
    fn seconds(&self, count: usize) -> i64 {
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        count.saturating_mul(self.period.0.into())
    }

    /// Returns the evaluation range that ends at `end`.
    pub(super) fn window(&self, end: UnixMillis) -> Window {
        let length = self.seconds(self.rule.range()).saturating_mul(1000);
        Window {
            start: UnixMillis(end.0.saturating_sub(length)),
            end,
            period: self.period.0.into(),
        }
    }

    /// Refuses an alarm that is too expensive to evaluate each minute. This evaluates it once.
    pub(super) fn check_work(&self) -> Result<(), Refusal> {
        match self
            .queries
            .work(self.watched, self.window(UnixMillis(0)))?
        {
            ..=WORK_MAX => Ok(()),
            _ => Err(validation_error(format!(
                "An alarm can read and compute at most {WORK_MAX} values. Use fewer EvaluationPeriods or a shorter expression."
            ))),
        }
    }

    fn check_periods(&self) -> Result<(), Refusal> {
        require_whole_minutes(self.period)?;
        match (self.seconds(1), self.seconds(self.rule.evaluation_periods)) {
            (_, ..=DAY_SECONDS) => Ok(()),
            (HOUR_SECONDS.., total) if total <= 7 * DAY_SECONDS => Ok(()),
            _ => Err(validation_error(
                "Period multiplied by EvaluationPeriods must not exceed one day, or seven days if Period is at least an hour.",
            )),
        }
    }
}

impl AlarmRecord {
    /// Returns the request that defined the alarm.
    pub(super) fn input(&self) -> Result<PutMetricAlarmInput, Unreadable> {
        shape::decode(&self.definition).map_err(|_| Unreadable)
    }
}

impl AlarmState {
    pub(super) const ALL: [Self; 3] = [Self::Alarm, Self::Ok, Self::InsufficientData];

    pub(super) fn of(value: StateValue) -> Self {
        match value {
            StateValue::Ok => Self::Ok,
            StateValue::Alarm => Self::Alarm,
            StateValue::InsufficientData => Self::InsufficientData,
        }
    }

    pub(super) fn wire(self) -> StateValue {
        match self {
            Self::Ok => StateValue::Ok,
            Self::Alarm => StateValue::Alarm,
            Self::InsufficientData => StateValue::InsufficientData,
        }
    }

    pub(super) fn name(self) -> &'static str {
        self.wire().as_str()
    }

    /// Returns the actions that `input` has for entering this state.
    pub(super) fn actions(self, input: &PutMetricAlarmInput) -> impl Iterator<Item = &str> {
        let list = match self {
            Self::Ok => &input.ok_actions,
            Self::Alarm => &input.alarm_actions,
            Self::InsufficientData => &input.insufficient_data_actions,
        };
        let actions = list.iter().flat_map(|ResourceList(actions)| actions);
        actions.map(|action| action.as_str())
    }
}

/// Returns the actions for all states.
pub(super) fn actions(input: &PutMetricAlarmInput) -> impl Iterator<Item = &str> {
    AlarmState::ALL
        .into_iter()
        .flat_map(move |state| state.actions(input))
}

fn refuse_unsupported(input: &PutMetricAlarmInput) -> Result<(), Refusal> {
    let queries = input.metrics.iter().flat_map(|queries| &queries.0);
    let mut expressions = queries.filter_map(|query| query.expression.as_ref());
    let has_band = expressions.any(|it| it.as_str().contains("ANOMALY_DETECTION_BAND"));
    let window = input.evaluation_window.as_ref();
    let actions = input.action_configuration.as_ref();
    let propagation = actions.and_then(|it| it.alarm_tags_propagation.as_ref());
    let unsupported = [
        (
            has_band || input.threshold_metric_id.is_some(),
            text::NO_ANOMALY_DETECTION,
        ),
        (
            input.evaluation_criteria.is_some() || input.evaluation_interval.is_some(),
            "PromQL alarms (EvaluationCriteria, EvaluationInterval) are not supported. Use MetricName or Metrics.",
        ),
        (
            window.is_some_and(|it| it.wall_clock_window.is_some() || it.sliding_window.is_none()),
            "EvaluationWindow supports only SlidingWindow.",
        ),
        (
            input.warm_up_configuration.is_some(),
            "WarmUpConfiguration is not supported. Omit it.",
        ),
        (
            propagation.is_some_and(|it| it.enabled.0),
            "AlarmTagsPropagation is not supported. Omit it.",
        ),
    ];
    match unsupported.into_iter().find(|(is_used, _)| *is_used) {
        Some((_, text)) => Err(validation_error(text)),
        None => Ok(()),
    }
}

fn rule(input: &PutMetricAlarmInput) -> Result<Rule, Refusal> {
    use ComparisonOperator as Operator;
    let comparison = match required(input.comparison_operator, "ComparisonOperator")? {
        Operator::GreaterThanThreshold => Comparison::Greater,
        Operator::GreaterThanOrEqualToThreshold => Comparison::GreaterOrEqual,
        Operator::LessThanThreshold => Comparison::Less,
        Operator::LessThanOrEqualToThreshold => Comparison::LessOrEqual,
        Operator::LessThanLowerOrGreaterThanUpperThreshold
        | Operator::LessThanLowerThreshold
        | Operator::GreaterThanUpperThreshold => {
            return Err(validation_error(text::NO_ANOMALY_DETECTION));
        }
    };
    let periods = required(input.evaluation_periods, "EvaluationPeriods")?.0;
    let datapoints = input.datapoints_to_alarm.map_or(periods, |count| count.0);
    if datapoints > periods {
        return Err(validation_error(
            "DatapointsToAlarm must be less than or equal to EvaluationPeriods.",
        ));
    }
    let missing_data = input.treat_missing_data.as_ref();
    let missing_data = MissingData::named(missing_data.map_or("missing", |it| it.as_str()));
    Ok(Rule {
        comparison,
        threshold: required(input.threshold, "Threshold")?.0,
        datapoints_to_alarm: usize::try_from(datapoints).unwrap_or(1),
        evaluation_periods: usize::try_from(periods).unwrap_or(1),
        missing_data: missing_data.ok_or_else(|| {
            validation_error("TreatMissingData must be missing, ignore, breaching or notBreaching.")
        })?,
    })
}

/// Returns `Metrics`, or the single query that the other parameters describe.
fn queries(input: &PutMetricAlarmInput) -> Result<Vec<MetricDataQuery>, Refusal> {
    let Some(queries) = input.metrics.as_ref().filter(|it| !it.0.is_empty()) else {
        return Ok(vec![MetricDataQuery {
            id: "m1".into(),
            metric_stat: Some(single_metric(input)?),
            expression: None,
            label: None,
            return_data: None,
            period: None,
            account_id: None,
        }]);
    };
    let has_single_metric = input.namespace.is_some()
        || input.metric_name.is_some()
        || input.dimensions.iter().any(|it| !it.0.is_empty())
        || input.period.is_some()
        || input.unit.is_some()
        || input.statistic.is_some()
        || input.extended_statistic.is_some();
    if has_single_metric {
        return Err(validation_error(
            "Metrics cannot be combined with Namespace, MetricName, Dimensions, Period, Unit, Statistic or ExtendedStatistic.",
        ));
    }
    let metrics = queries
        .0
        .iter()
        .filter(|it| it.metric_stat.is_some())
        .count();
    if metrics.max(queries.0.len() - metrics) > QUERIES_PER_KIND_MAX {
        return Err(validation_error(format!(
            "Metrics can have at most {QUERIES_PER_KIND_MAX} metrics and {QUERIES_PER_KIND_MAX} expressions."
        )));
    }
    let has_two_periods = |query: &MetricDataQuery| {
        let both = query.metric_stat.as_ref().zip(query.period);
        both.is_some_and(|(stat, period)| stat.period != period)
    };
    if queries.0.iter().any(has_two_periods) {
        return Err(validation_error(
            "The Period of a query must equal that of its MetricStat, or be omitted.",
        ));
    }
    Ok(queries.0.clone())
}

fn single_metric(input: &PutMetricAlarmInput) -> Result<MetricStat, Refusal> {
    let metric = Metric {
        metric_name: Some(required(
            input.metric_name.clone(),
            "MetricName or Metrics",
        )?),
        namespace: Some(required(input.namespace.clone(), "Namespace")?),
        dimensions: input.dimensions.clone(),
    };
    let stat = match (input.statistic, &input.extended_statistic) {
        (Some(statistic), None) => statistic.as_str(),
        (None, Some(name)) if Statistic::percentile(name.as_str()).is_some() => name.as_str(),
        (None, Some(name)) => {
            return Err(validation_error(text::not_a_percentile(
                "ExtendedStatistic",
                name.as_str(),
            )));
        }
        _ => {
            return Err(validation_error(
                "Specify exactly one of Statistic and ExtendedStatistic.",
            ));
        }
    };
    let period = required(input.period, "Period")?;
    require_whole_minutes(period)?;
    Ok(MetricStat {
        metric,
        period,
        stat: stat.into(),
        unit: input.unit,
    })
}

fn watched(queries: &Queries) -> Result<usize, Refusal> {
    let mut returned = (queries.all.iter().enumerate()).filter(|(_, query)| returns_data(query));
    match (returned.next(), returned.next()) {
        (Some((index, _)), None) if !queries.is_array(index) => Ok(index),
        (Some(_), None) => Err(validation_error(
            "An alarm cannot watch an array of time series. Reduce it with SUM, AVG, MIN or MAX.",
        )),
        _ => Err(validation_error(
            "Exactly one element of the metrics list should return data. Set ReturnData to false in the others.",
        )),
    }
}

fn guarded_percentile(
    input: &PutMetricAlarmInput,
    watched: Option<&MetricStat>,
) -> Result<Option<(MetricStat, Statistic)>, Refusal> {
    let setting = input.evaluate_low_sample_count_percentile.as_ref();
    let percentile = watched.and_then(|stat| Statistic::percentile(stat.stat.as_str()));
    match (
        setting.map(|it| it.as_str()),
        watched.cloned().zip(percentile),
    ) {
        (None | Some("evaluate"), _) => Ok(None),
        (Some("ignore"), Some(guarded)) => Ok(Some(guarded)),
        _ => Err(validation_error(
            "EvaluateLowSampleCountPercentile must be evaluate, or ignore if the alarm watches a percentile directly.",
        )),
    }
}

fn require_whole_minutes(Period(seconds): Period) -> Result<(), Refusal> {
    match seconds % 60 {
        0 => Ok(()),
        _ => Err(validation_error(
            "Period must be a multiple of 60. High-resolution alarms are not supported.",
        )),
    }
}

fn required<T>(value: Option<T>, parameter: &str) -> Result<T, Refusal> {
    value.ok_or_else(|| validation_error(text::required(parameter)))
}
