// CloudWatch.

import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import { check, json, recent, refused } from "../support/check.js";

const HOUR = 3_600_000;
const metric = { Namespace: "Shop", MetricName: "Orders", Dimensions: [{ Name: "Site", Value: "a" }] };

export async function metrics(server, account) {
  const cloudwatch = server.connect(CloudWatch, account);
  const { Namespace, ...named } = metric;
  const MetricData = [{ ...named, Values: [1.5, 4], Counts: [2, 1], Unit: "Count", Timestamp: new Date() }];
  await cloudwatch.putMetricData({ Namespace, MetricData });
  await check(cloudwatch.listMetrics({ Namespace }), { Metrics: [metric] });
  const range = { StartTime: new Date(Date.now() - HOUR), EndTime: new Date(Date.now() + HOUR) };
  await check(cloudwatch.getMetricStatistics({ ...metric, ...range, Period: 60, Statistics: ["Sum", "Minimum"] }), {
    Datapoints: [{ Sum: 7, Minimum: 1.5, Unit: "Count", Timestamp: recent }],
  });
  const MetricDataQueries = [{ Id: "sum", MetricStat: { Metric: metric, Period: 60, Stat: "Sum" } }];
  await check(cloudwatch.getMetricData({ MetricDataQueries, ...range }), {
    MetricDataResults: [{ Id: "sum", Values: [7], Timestamps: [recent], StatusCode: "Complete" }],
  });
}

export async function alarms(server, account) {
  const cloudwatch = server.connect(CloudWatch, account);
  const [AlarmName, AlarmNames] = ["orders", ["orders"]];
  const rule = { Statistic: "Sum", Period: 60, EvaluationPeriods: 1, ComparisonOperator: "GreaterThanThreshold" };
  const alarm = { AlarmName, ...metric, ...rule, Threshold: 0.5 };
  await cloudwatch.putMetricAlarm(alarm);
  await cloudwatch.disableAlarmActions({ AlarmNames });
  const { MetricAlarms } = await check(cloudwatch.describeAlarms({ AlarmNames }), {
    MetricAlarms: [{ ...alarm, ActionsEnabled: false, AlarmConfigurationUpdatedTimestamp: recent }],
  });
  await cloudwatch.enableAlarmActions({ AlarmNames });
  await check(cloudwatch.describeAlarmsForMetric(metric), { MetricAlarms: [{ AlarmName, ActionsEnabled: true }] });
  await cloudwatch.setAlarmState({ AlarmName, StateValue: "ALARM", StateReason: "a test" });
  const first = { AlarmName, HistoryItemType: "StateUpdate", ScanBy: "TimestampAscending", MaxRecords: 1 };
  await check(cloudwatch.describeAlarmHistory(first), {
    AlarmHistoryItems: [{ AlarmName, HistorySummary: /to ALARM$/, Timestamp: recent }],
  });
  const [ResourceARN, Tags] = [MetricAlarms[0].AlarmArn, ["a", "b"].map((Key) => ({ Key, Value: "1" }))];
  await cloudwatch.tagResource({ ResourceARN, Tags });
  await cloudwatch.untagResource({ ResourceARN, TagKeys: ["a"] });
  await check(cloudwatch.listTagsForResource({ ResourceARN }), { Tags: [Tags[1]] });
  await cloudwatch.deleteAlarms({ AlarmNames });
  await check(cloudwatch.describeAlarms({}), { MetricAlarms: [] });
}

export async function dashboards(server, account) {
  const cloudwatch = server.connect(CloudWatch, account);
  const DashboardName = "shop";
  const DashboardBody = JSON.stringify({ widgets: [{ type: "text", properties: { markdown: "größe" } }] });
  await check(cloudwatch.putDashboard({ DashboardName, DashboardBody }), { DashboardValidationMessages: [] });
  await check(cloudwatch.getDashboard({ DashboardName }), { DashboardName, DashboardBody: json(DashboardBody) });
  await check(cloudwatch.listDashboards({}), {
    DashboardEntries: [{ DashboardName, LastModified: recent, Size: Number.isInteger }],
  });
  await cloudwatch.deleteDashboards({ DashboardNames: [DashboardName] });
  await refused(cloudwatch.getDashboard({ DashboardName }), "ResourceNotFound", 404);
}
