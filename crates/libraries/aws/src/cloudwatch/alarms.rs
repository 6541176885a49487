//! The operations that change alarms.

use super::{
    Dimensions, ExtendedStatistic, MetricDataQueries, MetricId, MetricName, Namespace, Period,
    StandardUnit, Statistic, TagList,
};
use crate::{boolean, double, enumeration, integer, list, structure, text};

text!(AlarmDescription, 0..=1024);
text!(AlarmName, 1..=255);
text!(AlarmTagsPropagationTagKey, 1..=128);
text!(EvaluateLowSampleCountPercentile, 1..=255);
text!(Query, 1..=10000);
text!(ResourceName, 1..=1024);
text!(StateReason, 0..=1023);
text!(StateReasonData, 0..=4000);
text!(Timezone, 1..=50);
text!(TreatMissingData, 1..=255);
boolean!(ActionsEnabled);
boolean!(AlarmTagsPropagationEnabled);
boolean!(OnlyStartEvaluatingAfterWarmUpPeriodEnds);
double!(Threshold);
integer!(DatapointsToAlarm, 1..);
integer!(EvaluationInterval, 10..=3600);
integer!(EvaluationPeriods, 1..);
integer!(PendingPeriod, 0..=86400);
integer!(RecoveryPeriod, 0..=86400);
integer!(WarmUpPeriodDurationInMinutes, 1..=2880);

list!(AlarmNames of AlarmName, 0..=100);
list!(AlarmTagsPropagationTagKeys of AlarmTagsPropagationTagKey, 1..=50);
list!(ResourceList of ResourceName, 0..=5);

enumeration!(ComparisonOperator {
    GreaterThanOrEqualToThreshold = "GreaterThanOrEqualToThreshold",
    GreaterThanThreshold = "GreaterThanThreshold",
    LessThanThreshold = "LessThanThreshold",
    LessThanOrEqualToThreshold = "LessThanOrEqualToThreshold",
    LessThanLowerOrGreaterThanUpperThreshold = "LessThanLowerOrGreaterThanUpperThreshold",
    LessThanLowerThreshold = "LessThanLowerThreshold",
    GreaterThanUpperThreshold = "GreaterThanUpperThreshold",
});

enumeration!(StateValue {
    Ok = "OK",
    Alarm = "ALARM",
    InsufficientData = "INSUFFICIENT_DATA",
});

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutMetricAlarmInput {
        alarm_name: AlarmName = "AlarmName", required;
        alarm_description: AlarmDescription = "AlarmDescription";
        actions_enabled: ActionsEnabled = "ActionsEnabled";
        ok_actions: ResourceList = "OKActions";
        alarm_actions: ResourceList = "AlarmActions";
        insufficient_data_actions: ResourceList = "InsufficientDataActions";
        metric_name: MetricName = "MetricName";
        namespace: Namespace = "Namespace";
        statistic: Statistic = "Statistic";
        extended_statistic: ExtendedStatistic = "ExtendedStatistic";
        dimensions: Dimensions = "Dimensions";
        period: Period = "Period";
        unit: StandardUnit = "Unit";
        evaluation_periods: EvaluationPeriods = "EvaluationPeriods";
        datapoints_to_alarm: DatapointsToAlarm = "DatapointsToAlarm";
        threshold: Threshold = "Threshold";
        comparison_operator: ComparisonOperator = "ComparisonOperator";
        treat_missing_data: TreatMissingData = "TreatMissingData";
        evaluate_low_sample_count_percentile: EvaluateLowSampleCountPercentile = "EvaluateLowSampleCountPercentile";
        metrics: MetricDataQueries = "Metrics";
        tags: TagList = "Tags";
        threshold_metric_id: MetricId = "ThresholdMetricId";
        evaluation_window: EvaluationWindow = "EvaluationWindow";
        warm_up_configuration: WarmUpConfiguration = "WarmUpConfiguration";
        evaluation_criteria: EvaluationCriteria = "EvaluationCriteria";
        evaluation_interval: EvaluationInterval = "EvaluationInterval";
        action_configuration: ActionConfiguration = "ActionConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    EvaluationWindow {
        wall_clock_window: WallClockWindow = "WallClockWindow";
        sliding_window: SlidingWindow = "SlidingWindow";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    WallClockWindow {
        timezone: Timezone = "Timezone";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SlidingWindow {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    WarmUpConfiguration {
        warm_up_period_duration_in_minutes: WarmUpPeriodDurationInMinutes = "WarmUpPeriodDurationInMinutes", required;
        only_start_evaluating_after_warm_up_period_ends: OnlyStartEvaluatingAfterWarmUpPeriodEnds = "OnlyStartEvaluatingAfterWarmUpPeriodEnds";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    EvaluationCriteria {
        promql_criteria: AlarmPromQLCriteria = "PromQLCriteria";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AlarmPromQLCriteria {
        query: Query = "Query", required;
        pending_period: PendingPeriod = "PendingPeriod";
        recovery_period: RecoveryPeriod = "RecoveryPeriod";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ActionConfiguration {
        alarm_tags_propagation: AlarmTagsPropagation = "AlarmTagsPropagation";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AlarmTagsPropagation {
        enabled: AlarmTagsPropagationEnabled = "Enabled", required;
        included_tag_keys: AlarmTagsPropagationTagKeys = "IncludedTagKeys";
        excluded_tag_keys: AlarmTagsPropagationTagKeys = "ExcludedTagKeys";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteAlarmsInput {
        alarm_names: AlarmNames = "AlarmNames", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SetAlarmStateInput {
        alarm_name: AlarmName = "AlarmName", required;
        state_value: StateValue = "StateValue", required;
        state_reason: StateReason = "StateReason", required;
        state_reason_data: StateReasonData = "StateReasonData";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    EnableAlarmActionsInput {
        alarm_names: AlarmNames = "AlarmNames", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DisableAlarmActionsInput {
        alarm_names: AlarmNames = "AlarmNames", required;
    }
}
