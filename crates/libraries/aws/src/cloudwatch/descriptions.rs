//! The operations that describe alarms and their history.

use super::{
    ActionConfiguration, ActionsEnabled, AlarmDescription, AlarmName, AlarmNames,
    AmazonResourceName, ComparisonOperator, DatapointsToAlarm, Dimensions,
    EvaluateLowSampleCountPercentile, EvaluationCriteria, EvaluationInterval, EvaluationPeriods,
    EvaluationWindow, ExtendedStatistic, MetricDataQueries, MetricId, MetricName, Namespace,
    NextToken, Period, ResourceList, ScanBy, StandardUnit, StateReason, StateReasonData,
    StateValue, Statistic, TagList, Threshold, Timestamp, TreatMissingData, WarmUpConfiguration,
};
use crate::{enumeration, integer, list, map, structure, text};

text!(ActionLogLineRoleArn);
text!(ActionPrefix, 1..=1024);
text!(ActionsSuppressedReason, 0..=1024);
text!(AggregationExpression, 1..=2048);
text!(AlarmArn, 1..=1600);
text!(AlarmNamePrefix, 1..=255);
text!(AlarmRule, 1..=10240);
text!(AttributeName, 1..=255);
text!(AttributeValue, 1..=1024);
text!(ContributorId, 1..=16);
text!(HistoryData, 1..=4095);
text!(HistorySummary, 1..=255);
text!(QueryString, 0..=10000);
text!(ScheduleExpression, 1..=256);
integer!(ActionLogLineCount);
integer!(EndTimeOffset, 0..=2592000);
integer!(MaxRecords, 1..=100);
integer!(QueryResultsToAlarm, 1..);
integer!(QueryResultsToEvaluate, 1..);
integer!(StartTimeOffset, 1..=2592000);
integer!(SuppressorPeriod);

list!(AlarmHistoryItems of AlarmHistoryItem);
list!(AlarmTypes of AlarmType);
list!(CompositeAlarms of CompositeAlarm);
list!(LogAlarms of LogAlarm);
list!(LogGroupIdentifiers of AmazonResourceName, 1..=50);
list!(MetricAlarms of MetricAlarm);
map!(ContributorAttributes, AttributeName => AttributeValue);

enumeration!(AlarmType {
    CompositeAlarm = "CompositeAlarm",
    MetricAlarm = "MetricAlarm",
    LogAlarm = "LogAlarm",
});

enumeration!(ActionsSuppressedBy {
    WaitPeriod = "WaitPeriod",
    ExtensionPeriod = "ExtensionPeriod",
    Alarm = "Alarm",
});

enumeration!(EvaluationState {
    PartialData = "PARTIAL_DATA",
    EvaluationFailure = "EVALUATION_FAILURE",
    EvaluationError = "EVALUATION_ERROR",
});

enumeration!(HistoryItemType {
    ConfigurationUpdate = "ConfigurationUpdate",
    StateUpdate = "StateUpdate",
    Action = "Action",
    AlarmContributorStateUpdate = "AlarmContributorStateUpdate",
    AlarmContributorAction = "AlarmContributorAction",
});

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAlarmsInput {
        alarm_names: AlarmNames = "AlarmNames";
        alarm_name_prefix: AlarmNamePrefix = "AlarmNamePrefix";
        alarm_types: AlarmTypes = "AlarmTypes";
        children_of_alarm_name: AlarmName = "ChildrenOfAlarmName";
        parents_of_alarm_name: AlarmName = "ParentsOfAlarmName";
        state_value: StateValue = "StateValue";
        action_prefix: ActionPrefix = "ActionPrefix";
        max_records: MaxRecords = "MaxRecords";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAlarmsOutput {
        composite_alarms: CompositeAlarms = "CompositeAlarms";
        metric_alarms: MetricAlarms = "MetricAlarms";
        log_alarms: LogAlarms = "LogAlarms";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CompositeAlarm {
        actions_enabled: ActionsEnabled = "ActionsEnabled";
        alarm_actions: ResourceList = "AlarmActions";
        alarm_arn: AlarmArn = "AlarmArn";
        alarm_configuration_updated_timestamp: Timestamp = "AlarmConfigurationUpdatedTimestamp";
        alarm_description: AlarmDescription = "AlarmDescription";
        alarm_name: AlarmName = "AlarmName";
        alarm_rule: AlarmRule = "AlarmRule";
        insufficient_data_actions: ResourceList = "InsufficientDataActions";
        ok_actions: ResourceList = "OKActions";
        state_reason: StateReason = "StateReason";
        state_reason_data: StateReasonData = "StateReasonData";
        state_updated_timestamp: Timestamp = "StateUpdatedTimestamp";
        state_value: StateValue = "StateValue";
        state_transitioned_timestamp: Timestamp = "StateTransitionedTimestamp";
        actions_suppressed_by: ActionsSuppressedBy = "ActionsSuppressedBy";
        actions_suppressed_reason: ActionsSuppressedReason = "ActionsSuppressedReason";
        actions_suppressor: AlarmArn = "ActionsSuppressor";
        actions_suppressor_wait_period: SuppressorPeriod = "ActionsSuppressorWaitPeriod";
        actions_suppressor_extension_period: SuppressorPeriod = "ActionsSuppressorExtensionPeriod";
        action_configuration: ActionConfiguration = "ActionConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    MetricAlarm {
        alarm_name: AlarmName = "AlarmName";
        alarm_arn: AlarmArn = "AlarmArn";
        alarm_description: AlarmDescription = "AlarmDescription";
        alarm_configuration_updated_timestamp: Timestamp = "AlarmConfigurationUpdatedTimestamp";
        actions_enabled: ActionsEnabled = "ActionsEnabled";
        ok_actions: ResourceList = "OKActions";
        alarm_actions: ResourceList = "AlarmActions";
        insufficient_data_actions: ResourceList = "InsufficientDataActions";
        state_value: StateValue = "StateValue";
        state_reason: StateReason = "StateReason";
        state_reason_data: StateReasonData = "StateReasonData";
        state_updated_timestamp: Timestamp = "StateUpdatedTimestamp";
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
        threshold_metric_id: MetricId = "ThresholdMetricId";
        evaluation_state: EvaluationState = "EvaluationState";
        state_transitioned_timestamp: Timestamp = "StateTransitionedTimestamp";
        evaluation_window: EvaluationWindow = "EvaluationWindow";
        warm_up_configuration: WarmUpConfiguration = "WarmUpConfiguration";
        evaluation_criteria: EvaluationCriteria = "EvaluationCriteria";
        evaluation_interval: EvaluationInterval = "EvaluationInterval";
        action_configuration: ActionConfiguration = "ActionConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    LogAlarm {
        alarm_name: AlarmName = "AlarmName";
        alarm_arn: AlarmArn = "AlarmArn";
        alarm_description: AlarmDescription = "AlarmDescription";
        alarm_configuration_updated_timestamp: Timestamp = "AlarmConfigurationUpdatedTimestamp";
        actions_enabled: ActionsEnabled = "ActionsEnabled";
        ok_actions: ResourceList = "OKActions";
        alarm_actions: ResourceList = "AlarmActions";
        insufficient_data_actions: ResourceList = "InsufficientDataActions";
        state_value: StateValue = "StateValue";
        state_reason: StateReason = "StateReason";
        state_reason_data: StateReasonData = "StateReasonData";
        state_updated_timestamp: Timestamp = "StateUpdatedTimestamp";
        scheduled_query_configuration: ScheduledQueryConfiguration = "ScheduledQueryConfiguration";
        query_results_to_evaluate: QueryResultsToEvaluate = "QueryResultsToEvaluate";
        query_results_to_alarm: QueryResultsToAlarm = "QueryResultsToAlarm";
        threshold: Threshold = "Threshold";
        comparison_operator: ComparisonOperator = "ComparisonOperator";
        treat_missing_data: TreatMissingData = "TreatMissingData";
        state_transitioned_timestamp: Timestamp = "StateTransitionedTimestamp";
        evaluation_state: EvaluationState = "EvaluationState";
        action_log_line_count: ActionLogLineCount = "ActionLogLineCount";
        action_log_line_role_arn: ActionLogLineRoleArn = "ActionLogLineRoleArn";
        warm_up_configuration: WarmUpConfiguration = "WarmUpConfiguration";
        action_configuration: ActionConfiguration = "ActionConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ScheduledQueryConfiguration {
        query_string: QueryString = "QueryString", required;
        log_group_identifiers: LogGroupIdentifiers = "LogGroupIdentifiers";
        query_arn: AmazonResourceName = "QueryARN";
        scheduled_query_role_arn: AmazonResourceName = "ScheduledQueryRoleARN", required;
        schedule_configuration: ScheduleConfiguration = "ScheduleConfiguration", required;
        aggregation_expression: AggregationExpression = "AggregationExpression", required;
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ScheduleConfiguration {
        schedule_expression: ScheduleExpression = "ScheduleExpression", required;
        start_time_offset: StartTimeOffset = "StartTimeOffset", required;
        end_time_offset: EndTimeOffset = "EndTimeOffset";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeAlarmsForMetricInput {
        metric_name: MetricName = "MetricName", required;
        namespace: Namespace = "Namespace", required;
        statistic: Statistic = "Statistic";
        extended_statistic: ExtendedStatistic = "ExtendedStatistic";
        dimensions: Dimensions = "Dimensions";
        period: Period = "Period";
        unit: StandardUnit = "Unit";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAlarmsForMetricOutput {
        metric_alarms: MetricAlarms = "MetricAlarms";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAlarmHistoryInput {
        alarm_name: AlarmName = "AlarmName";
        alarm_contributor_id: ContributorId = "AlarmContributorId";
        alarm_types: AlarmTypes = "AlarmTypes";
        history_item_type: HistoryItemType = "HistoryItemType";
        start_date: Timestamp = "StartDate";
        end_date: Timestamp = "EndDate";
        max_records: MaxRecords = "MaxRecords";
        next_token: NextToken = "NextToken";
        scan_by: ScanBy = "ScanBy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAlarmHistoryOutput {
        alarm_history_items: AlarmHistoryItems = "AlarmHistoryItems";
        next_token: NextToken = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AlarmHistoryItem {
        alarm_name: AlarmName = "AlarmName";
        alarm_contributor_id: ContributorId = "AlarmContributorId";
        alarm_type: AlarmType = "AlarmType";
        timestamp: Timestamp = "Timestamp";
        history_item_type: HistoryItemType = "HistoryItemType";
        history_summary: HistorySummary = "HistorySummary";
        history_data: HistoryData = "HistoryData";
        alarm_contributor_attributes: ContributorAttributes = "AlarmContributorAttributes";
    }
}
