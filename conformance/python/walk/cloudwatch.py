"""Test data for CloudWatch."""

from datetime import UTC, datetime, timedelta
from functools import cached_property

from .engine import Account, Case, Changes, Fails, Json, Service, Value, call

DAY = timedelta(days=1)
START = datetime.now(UTC).replace(minute=0, second=0, microsecond=0) - DAY


class Metrics(Account):
    service = "cloudwatch"

    @cached_property
    def key(self) -> Value:
        kms = self.connect("kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        kms.encrypt(KeyId=key, Plaintext=b"a")
        kms.encrypt(KeyId=key, Plaintext=b"a")
        return key

    @cached_property
    def alarm(self) -> str:
        self.client.put_metric_alarm(**ALARM, AlarmName="alarm", Tags=TAGS)
        self.client.put_metric_alarm(**ALARM, AlarmName="second", ActionsEnabled=False)
        return "alarm"

    @cached_property
    def alarm_arn(self) -> str:
        return f"arn:aws:cloudwatch:us-east-1:{self.id}:alarm:{self.alarm}"

    @cached_property
    def dashboard(self) -> str:
        self.client.put_dashboard(DashboardName="dashboard", DashboardBody=BODY)
        return "dashboard"


def alarms(account: Account, *_: Json) -> object:
    found = account.client.describe_alarms()["MetricAlarms"]
    return [(alarm, call(account.client, "ListTagsForResource", {"ResourceARN": alarm["AlarmArn"]})) for alarm in found]


def dashboards(account: Account, *_: Json) -> object:
    found = account.client.list_dashboards()["DashboardEntries"]
    return [(one, call(account.client, "ListTagsForResource", {"ResourceARN": one["DashboardArn"]})) for one in found]


def custom_metrics(account: Account, request: Json, _: Json) -> object:
    metrics = account.client.list_metrics(Namespace=request["Namespace"])["Metrics"]
    span = {"StartTime": START - DAY, "EndTime": START + 2 * DAY, "Period": 86400}
    statistics = ["SampleCount", "Sum", "Minimum", "Maximum"]
    return [
        (one, call(account.client, "GetMetricStatistics", one | span | {"Statistics": statistics})) for one in metrics
    ]


METRIC: Json = {
    "Namespace": "AWS/KMS",
    "MetricName": "SuccessfulRequest",
    "Dimensions": [{"Name": "KeyArn", "Value": "$key"}, {"Name": "Operation", "Value": "Encrypt"}],
}
QUERIES = [{"Id": name, "MetricStat": {"Metric": METRIC, "Period": 3600, "Stat": "Sum"}} for name in "ab"]
BODY = '{"widgets": []}'
TAGS = [{"Key": "key", "Value": "value"}]
DIMENSIONS = [{"Name": "name", "Value": "value"}]
CUSTOM: Json = {"Namespace": "Test", "MetricName": "metric", "Dimensions": DIMENSIONS}
RULE: Json = {"ComparisonOperator": "LessThanThreshold", "Threshold": 1, "EvaluationPeriods": 2}
# With "ignore" and without data, no evaluation changes the state.
ALARM: Json = CUSTOM | RULE | {"Statistic": "Sum", "Period": 60, "TreatMissingData": "ignore"}
DATUM: Json = {"MetricName": "metric", "Dimensions": DIMENSIONS, "Timestamp": START}
WITH_METRICS: Json = dict.fromkeys([*CUSTOM, "Statistic", "Period"]) | {
    "Metrics": [{"Id": "a", "MetricStat": {"Metric": CUSTOM, "Period": 60, "Stat": "Sum"}}]
}
WITH_VALUES: Json = {"MetricData": [DATUM | {"Values": [1]}]}
WITH_SET: Json = {"MetricData": [DATUM | {"StatisticValues": {"SampleCount": 3, "Sum": 6, "Minimum": 1, "Maximum": 3}}]}
ACTIONS = Fails(["arn:aws:sns:us-east-1:ACCOUNT:missing"])
METRICS_VARIANTS: Json = {
    "Id": "b",
    "Label": "second",
    "MetricStat.Metric.Namespace": "Other",
    "MetricStat.Metric.MetricName": "other",
    "MetricStat.Metric.Dimensions.Name": "other",
    "MetricStat.Metric.Dimensions.Value": "other",
    "MetricStat.Period": 120,
    "MetricStat.Stat": "p99",
    "MetricStat.Unit": "Bytes",
    "Period": 60,
}

SERVICE = Service(
    Metrics,
    values={
        **METRIC,
        "AlarmName": "$alarm",
        "AlarmNames": ["$alarm"],
        "DashboardBody": BODY,
        "DashboardName": "$dashboard",
        "DashboardNames": ["$dashboard"],
        "EndTime": START + 7 * DAY,
        "LabelOptions": {},
        "MetricDataQueries": QUERIES,
        "Period": 3600,
        "ResourceARN": "$alarm_arn",
        "StartTime": START,
        "StateReason": "test",
        "StateValue": "ALARM",
        "TagKeys": ["key"],
        "Tags": TAGS,
    },
    variants={
        "AccountId": "111122223333",
        "ActionPrefix": "arn:",
        "AlarmContributorId": "a",
        "AlarmName": "second",
        "AlarmNamePrefix": "s",
        "AlarmNames": ["second"],
        "AlarmTypes": ["CompositeAlarm"],
        "ChildrenOfAlarmName": Fails("alarm"),
        "DashboardBody": '{"widgets": [], "start": "-PT1H"}',
        "DashboardName": "other",
        "DashboardNamePrefix": "other",
        "DashboardNames": ["other"],
        "EndDate": START,
        "EndTime": START + DAY / 2,
        "ExtendedStatistic": "p99",
        "GetDashboard.DashboardName": Fails("missing"),
        "HistoryItemType": "Action",
        "Key": "other",
        "MaxRecords": 1,
        "ParentsOfAlarmName": Fails("alarm"),
        "ResourceARN": Fails("arn:aws:cloudwatch:us-east-1:ACCOUNT:alarm:missing"),
        "StartDate": START + 7 * DAY,
        "StateReason": "other",
        "StateReasonData": "{}",
        "StateValue": "OK",
        "Statistic": "Maximum",
        "TagKeys": ["other"],
        "Expression": Fails("b * 2"),
        "ExtendedStatistics": ["p99"],
        "Id": "c",
        "IncludeLinkedAccounts": True,
        "Label": "second",
        "MaxDatapoints": 1,
        "MetricName": "Missing",
        "Name": "Missing",
        "Namespace": "Missing",
        "NextToken": Fails("forged"),
        "OwningAccount": "111122223333",
        "Period": 7 * 86400,
        "ReturnData": False,
        "StartTime": START + 6 * DAY,
        "Stat": "Minimum",
        "Statistics": ["Maximum"],
        "Timezone": "+0130",
        "Unit": "Bytes",
        "Value": "missing",
    },
    observe=alarms,
    cases={
        "DeleteDashboards": Case(observe=dashboards),
        "DescribeAlarmHistory": Case("alarm"),
        "DescribeAlarms": Case("alarm"),
        "DescribeAlarmsForMetric": Case("alarm", **CUSTOM),
        "GetMetricStatistics": Case(Statistics=["Sum"], **METRIC),
        "ListDashboards": Case("dashboard"),
        "ListMetrics": Case("key", Namespace="AWS/KMS"),
        "PutDashboard": Case(observe=dashboards),
        "PutMetricAlarm": Case(
            AlarmName="new",
            **ALARM,
            vary={
                "ActionConfiguration": Fails({"AlarmTagsPropagation": {"Enabled": True}}),
                "ActionsEnabled": False,
                "AlarmActions": ACTIONS,
                "AlarmDescription": "other",
                "ComparisonOperator": "GreaterThanThreshold",
                "DatapointsToAlarm": 1,
                "EvaluateLowSampleCountPercentile": "evaluate",
                "EvaluationCriteria": Fails({"PromQLCriteria": {"Query": "up"}}),
                "EvaluationInterval": Fails(60),
                "EvaluationPeriods": 3,
                "EvaluationWindow": Fails({"WallClockWindow": {}}),
                "ExtendedStatistic": Fails("p99"),
                "InsufficientDataActions": ACTIONS,
                "Metrics.AccountId": Fails("111122223333", **WITH_METRICS),
                "Metrics.Expression": Fails("a", **WITH_METRICS),
                "Metrics.ReturnData": Fails(False, **WITH_METRICS),
                **{f"Metrics.{path}": Changes(value, **WITH_METRICS) for path, value in METRICS_VARIANTS.items()},
                "OKActions": ACTIONS,
                "Period": 120,
                "Threshold": 2,
                "ThresholdMetricId": Fails("band"),
                "TreatMissingData": "missing",
                "WarmUpConfiguration": Fails({"WarmUpPeriodDurationInMinutes": 5}),
            },
        ),
        "PutMetricData": Case(
            observe=custom_metrics,
            Namespace="Test",
            MetricData=[DATUM | {"Value": 1}],
            vary={
                "Counts": Changes([2], **WITH_VALUES),
                "EntityMetricData": Fails([{"MetricData": [DATUM | {"Value": 1}]}]),
                "MetricData.Value": 2,
                "StorageResolution": Fails(1),
                "StrictEntityValidation": True,
                "Timestamp": START - DAY,
                "Values": Changes([2], **WITH_VALUES),
                **{name: Changes(2, **WITH_SET) for name in ("SampleCount", "Sum", "Minimum", "Maximum")},
            },
        ),
    },
    # Both need samples of different ages. services/cloudwatch/tests.rs covers them with a fake clock.
    skipped=("RecentlyActive", "ScanBy"),
    harmless={
        "StrictEntityValidation": "It applies to entities, which are rejected.",
        "MetricDataQueries.Period": "It applies to expressions; MetricStat has its own period.",
        "Timezone": "It formats times in dynamic labels, and labels are returned as given.",
    },
)
