"""Metric alarms: their definitions, evaluation, history and permissions."""

import json
import time
from collections.abc import Iterator

import clients
import dev_server
import pytest
from alarms import HOUR, Account, Json, alarm, allow, describe, dimensions, history, refused, state
from deployment import eventually
from test_cloudwatch import Wire

STATES = {"O": "OK", "A": "ALARM", "I": "INSUFFICIENT_DATA"}
SINGLE_METRIC = dict.fromkeys(["Namespace", "MetricName", "Statistic", "Period"])


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with dev_server.running(tmp_path_factory.mktemp("alarms")) as endpoint:
        yield endpoint


@pytest.fixture
def owner(endpoint: str) -> Account:
    return Account(endpoint)


def publish(owner: Account, name: str, age: int, *values: float) -> None:
    """Publishes values in the middle of an hour; the latest has the age 1."""
    item = {"MetricName": name, "Values": values, "Timestamp": time.time() - (age - 0.5) * HOUR}
    owner.cloudwatch.put_metric_data(Namespace="Test", MetricData=[item])


def evaluated(owner: Account, name: str, previous: str = "INSUFFICIENT_DATA") -> str:
    owner.cloudwatch.set_alarm_state(AlarmName=name, StateValue=previous, StateReason="test")
    owner.advance()
    return state(owner.cloudwatch, name)


def query(name: str, **more: object) -> Json:
    stat = {"Metric": {"Namespace": "Test", "MetricName": name}, "Period": HOUR, "Stat": "Sum"}
    return {"Id": name, "MetricStat": stat, "ReturnData": False, **more}


def math(expression: str, *queries: Json) -> Json:
    return SINGLE_METRIC | {"Metrics": [*(queries or [query("m")]), {"Id": "e", "Expression": expression}]}


# CloudWatch User Guide, "How alarm state is evaluated when data is missing". X breaches, 0 does not, - is missing.
# The results are for missing, ignore, breaching and notBreaching; = keeps the state.
@pytest.mark.long
@pytest.mark.parametrize(
    ("needed", "datapoints", "results"),
    [
        pytest.param(3, "0-X-X", "OOOO", marks=pytest.mark.long),
        pytest.param(3, "0----", "OOOO", marks=pytest.mark.long),
        (3, "-----", "I=AO"),
        pytest.param(3, "0XX-X", "AAAA", marks=pytest.mark.long),
        (3, "--X--", "A=AO"),
        pytest.param(3, "----X", "I=AO", marks=pytest.mark.long),
        pytest.param(3, "0-----", "I=AO", marks=pytest.mark.long),
        pytest.param(2, "0-X-X", "AAAA", marks=pytest.mark.long),
        pytest.param(2, "00X0X", "AAAA", marks=pytest.mark.long),
        pytest.param(2, "XX00X", "OOOO", marks=pytest.mark.long),
        (2, "0-X--", "OOAO"),
        pytest.param(2, "----0", "OOAO", marks=pytest.mark.long),
        pytest.param(2, "---X-", "A=AO", marks=pytest.mark.long),
    ],
)
def test_m_out_of_three_with_missing_data(owner: Account, needed: int, datapoints: str, results: str) -> None:
    for age, mark in enumerate(reversed(datapoints), 1):
        if mark != "-":
            publish(owner, "m", age, 11 if mark == "X" else 10)
    for treatment, result in zip(["missing", "ignore", "breaching", "notBreaching"], results, strict=True):
        rule = {"EvaluationPeriods": 3, "DatapointsToAlarm": needed, "TreatMissingData": treatment}
        owner.cloudwatch.put_metric_alarm(**alarm("m", **rule))
        for previous in ("OK", "ALARM"):
            assert evaluated(owner, "m", previous) == STATES.get(result, previous), treatment
    owner.cloudwatch.delete_alarms(AlarmNames=["m"])


@pytest.mark.long
@pytest.mark.parametrize(
    ("operator", "results"),
    [("GreaterThan", "AOO"), ("GreaterThanOrEqualTo", "AAO"), ("LessThan", "OOA"), ("LessThanOrEqualTo", "OAA")],
)
def test_comparisons(owner: Account, operator: str, results: str) -> None:
    publish(owner, "m", 1, 4, 6)
    for threshold, result in zip([9.5, 10, 10.5], results, strict=True):
        owner.cloudwatch.put_metric_alarm(**alarm("m", ComparisonOperator=f"{operator}Threshold", Threshold=threshold))
        assert evaluated(owner, "m") == STATES[result]


def test_a_new_alarm_is_evaluated_without_waiting_for_the_next_minute() -> None:
    owner = Account(clients.ENDPOINT)
    publish(owner, "m", 1, 11)
    owner.cloudwatch.put_metric_alarm(**alarm("m"))
    eventually(lambda: state(owner.cloudwatch, "m") == "ALARM")
    found = describe(owner.cloudwatch, "m")
    assert (found["StateUpdatedTimestamp"] - found["AlarmConfigurationUpdatedTimestamp"]).total_seconds() < 15
    assert found["StateReason"].startswith("Threshold Crossed: 1 out of the last 1 datapoints [11.0 (")
    assert json.loads(found["StateReasonData"])["recentDatapoints"] == [11]


@pytest.mark.long
def test_a_percentile_can_ignore_too_few_samples(owner: Account) -> None:
    percentile = {"Statistic": None, "ExtendedStatistic": "p90"}
    publish(owner, "m", 1, *[1] * 80, *[50] * 19)
    owner.cloudwatch.put_metric_alarm(**alarm("m", **percentile))
    assert evaluated(owner, "m") == "ALARM"
    owner.cloudwatch.put_metric_alarm(**alarm("m", **percentile, EvaluateLowSampleCountPercentile="ignore"))
    assert evaluated(owner, "m", "OK") == "OK"
    publish(owner, "m", 1, 1)
    assert evaluated(owner, "m", "OK") == "ALARM"
    publish(owner, "m", 1, *[1] * 150)
    assert evaluated(owner, "m", "ALARM") == "OK"


def test_an_alarm_watches_an_expression(owner: Account) -> None:
    publish(owner, "calls", 1, 100)
    owner.cloudwatch.put_metric_alarm(**alarm("rate", **math("100 * errors / calls", query("errors"), query("calls"))))
    assert evaluated(owner, "rate") == "OK"
    publish(owner, "errors", 1, 11)
    assert evaluated(owner, "rate") == "ALARM"


def test_an_alarm_can_span_a_week(owner: Account) -> None:
    publish(owner, "m", 6 * 24 + 12, 11)
    owner.cloudwatch.put_metric_alarm(**alarm("m", Period=24 * HOUR, EvaluationPeriods=7, DatapointsToAlarm=1))
    assert evaluated(owner, "m") == "ALARM"


@pytest.mark.parametrize("protocol", ["json", "query", "smithy-rpc-v2-cbor"])
def test_each_protocol_serves_every_operation(protocol: str) -> None:
    owner = Account(clients.ENDPOINT)
    wire = Wire(owner.cloudwatch, protocol)

    def call(operation: str, status: int = 200, **request: object) -> Json:
        raw, response = wire.call(operation, request)
        assert raw["status_code"] == status, raw
        return dict(response)

    name, tags = "<ü & é>", [{"Key": "a", "Value": ""}]
    sent = alarm(name, Threshold=0.25, Dimensions=dimensions(a="b"), TreatMissingData="ignore", OKActions=[])
    call("PutMetricAlarm", **sent, Tags=tags)
    call("SetAlarmState", AlarmName=name, StateValue="ALARM", StateReason="a < b")
    call("DisableAlarmActions", AlarmNames=[name])
    [found] = call("DescribeAlarms")["MetricAlarms"]
    assert found == found | sent | {"StateValue": "ALARM", "StateReason": "a < b", "ActionsEnabled": False}
    call("EnableAlarmActions", AlarmNames=[name])
    metric = {"Namespace": "Test", "MetricName": name, "Dimensions": sent["Dimensions"]}
    assert call("DescribeAlarmsForMetric", **metric)["MetricAlarms"][0]["ActionsEnabled"]
    arn = {"ResourceARN": found["AlarmArn"]}
    call("TagResource", **arn, Tags=[{"Key": "b", "Value": "c"}])
    call("UntagResource", **arn, TagKeys=["b"])
    assert call("ListTagsForResource", **arn)["Tags"] == tags
    call("DeleteAlarms", AlarmNames=[name])
    assert len(call("DescribeAlarmHistory")["AlarmHistoryItems"]) == 5
    call("SetAlarmState", 404, AlarmName=name, StateValue="OK", StateReason="")

    now = int(time.time())
    call("PutMetricData", Namespace="Test", MetricData=[{"MetricName": "m", "Values": [0.5, 2], "Timestamp": now}])
    span = {"StartTime": now - 60, "EndTime": now + 60}
    response = call(
        "GetMetricStatistics", Namespace="Test", MetricName="m", Period=60, ExtendedStatistics=["p0"], **span
    )
    assert response["Datapoints"][0]["ExtendedStatistics"] == {"p0": 0.5}
    response = call("GetMetricData", MetricDataQueries=math("m * 2")["Metrics"], **span)
    assert response["MetricDataResults"][0]["Values"] == [5]

    body = '{"widgets": [], "a": "<&>"}'
    assert call("PutDashboard", DashboardName="d", DashboardBody=body)["DashboardValidationMessages"]
    assert call("GetDashboard", DashboardName="d")["DashboardBody"] == body
    assert call("ListDashboards")["DashboardEntries"][0]["Size"] == len(body)
    call("DeleteDashboards", DashboardNames=["d"])
    assert "does not exist" in call("GetDashboard", 404, DashboardName="d")["Error"]["Message"]
    assert "PutCompositeAlarm" in call("PutCompositeAlarm", 400, AlarmName="a", AlarmRule="TRUE")["Error"]["Message"]


@pytest.mark.long
def test_alarms_are_listed_by_name_and_filtered(owner: Account) -> None:
    cloudwatch = owner.cloudwatch
    for name in ("b2", "c", "a", "b1"):
        cloudwatch.put_metric_alarm(**alarm(name, MetricName="m", TreatMissingData="ignore"))
    cloudwatch.put_metric_alarm(**alarm("c", MetricName="m", Statistic="Maximum", TreatMissingData="ignore"))
    cloudwatch.set_alarm_state(AlarmName="b2", StateValue="ALARM", StateReason="test")

    def names(**request: object) -> list[str]:
        pages = cloudwatch.get_paginator("describe_alarms").paginate(MaxRecords=3, **request)
        return list(pages.search("MetricAlarms[].AlarmName"))

    assert names() == ["a", "b1", "b2", "c"]
    assert names(AlarmNamePrefix="b") == ["b1", "b2"]
    assert names(AlarmNames=["c", "missing", "a", "c"]) == ["a", "c"]
    assert names(StateValue="ALARM") == ["b2"]
    assert names(AlarmTypes=["CompositeAlarm"]) == names(ActionPrefix="arn") == []
    token = cloudwatch.describe_alarms(MaxRecords=1)["NextToken"]
    refused(cloudwatch.describe_alarms, "InvalidNextToken", MaxRecords=1, StateValue="OK", NextToken=token)
    found = cloudwatch.describe_alarms_for_metric(Namespace="Test", MetricName="m", Statistic="Sum")["MetricAlarms"]
    assert [one["AlarmName"] for one in found] == ["a", "b1", "b2"]
    for other in (Account(owner.endpoint).cloudwatch, owner.client("cloudwatch", "eu-west-1")):
        assert other.describe_alarms()["MetricAlarms"] == other.describe_alarm_history()["AlarmHistoryItems"] == []


@pytest.mark.long
def test_history_and_audit_events_outlive_the_alarm(owner: Account) -> None:
    cloudwatch = owner.cloudwatch
    publish(owner, "m", 1, 11)
    cloudwatch.put_metric_alarm(**alarm("m", Threshold=10.5))
    owner.advance()
    cloudwatch.put_metric_alarm(**alarm("m", AlarmDescription="An update keeps the state."))
    assert state(cloudwatch, "m") == "ALARM"
    cloudwatch.delete_alarms(AlarmNames=["m", "missing"])
    pages = cloudwatch.get_paginator("describe_alarm_history").paginate(MaxRecords=1)
    items = list(pages.search("AlarmHistoryItems"))
    summaries = [item["HistorySummary"] for item in items]
    changed = "Alarm updated from INSUFFICIENT_DATA to ALARM"
    assert summaries == ['Alarm "m" deleted', 'Alarm "m" updated', changed, 'Alarm "m" created']
    assert json.loads(items[2]["HistoryData"])["newState"]["stateValue"] == "ALARM"
    assert history(cloudwatch, "m", "StateUpdate") == [changed]

    owner.advance()
    events = [json.loads(event["CloudTrailEvent"]) for event in owner.client("cloudtrail").lookup_events()["Events"]]
    oldest = {event["eventName"]: event for event in events}
    assert oldest["PutMetricAlarm"]["requestParameters"]["threshold"] == "10.5"
    assert oldest["PutMetricData"]["requestParameters"] == {"namespace": "Test"}
    assert oldest["DeleteAlarms"]["eventSource"] == "monitoring.amazonaws.com"
    details = oldest["AlarmStateChange"]["serviceEventDetails"]
    assert (details["alarmName"], details["stateValue"]) == ("m", "ALARM")
    [resource] = oldest["AlarmStateChange"]["resources"]
    assert resource["type"] == "AWS::CloudWatch::Alarm" and resource["ARN"].endswith(":alarm:m")


def test_the_audit_event_of_a_large_dashboard_names_it(owner: Account) -> None:
    owner.cloudwatch.put_dashboard(DashboardName="d", DashboardBody='{"widgets": []}'.ljust(200_000))
    owner.advance()
    named = {"AttributeKey": "ResourceName", "AttributeValue": f"arn:aws:cloudwatch::{owner.id}:dashboard/d"}
    [event] = owner.client("cloudtrail").lookup_events(LookupAttributes=[named])["Events"]
    assert event["EventName"] == "PutDashboard"


def test_permissions_apply_to_each_alarm(owner: Account) -> None:
    owner.cloudwatch.put_metric_alarm(**alarm("other"))
    owner.cloudwatch.put_metric_alarm(**alarm("*", Tags=[{"Key": "team", "Value": "a"}]))
    user = owner.user(
        "cloudwatch",
        allow("*Alarm*", f"arn:aws:cloudwatch:us-east-1:{owner.id}:alarm:team-*"),
        allow("Describe*", Condition={"StringEquals": {"aws:ResourceTag/team": "a"}}),
    )
    user.put_metric_alarm(**alarm("team-a"))
    assert describe(user, "team-a") and describe(user, "*")
    refused(user.put_metric_alarm, "AccessDenied", "TagResource", **alarm("team-a", Tags=[{"Key": "a", "Value": "b"}]))
    for call in (user.describe_alarms, user.describe_alarm_history):
        refused(call, "AccessDenied", ":alarm:*")
    for name in ("other", "missing"):
        refused(user.put_metric_alarm, "AccessDenied", **alarm(name))
        refused(user.set_alarm_state, "AccessDenied", AlarmName=name, StateValue="OK", StateReason="")
        refused(user.describe_alarm_history, "AccessDenied", AlarmName=name)
        for call in (user.describe_alarms, user.delete_alarms, user.disable_alarm_actions, user.enable_alarm_actions):
            refused(call, "AccessDenied", AlarmNames=["team-a", name])
    refused(user.delete_alarms, "ValidationError", AlarmNames=[])
    assert describe(user, "team-a")["ActionsEnabled"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("change", "text"),
    [
        ({"AlarmName": "a\tb"}, "control characters"),
        ({"Threshold": None}, "Threshold is required"),
        ({"Threshold": float("nan")}, "finite number"),
        ({"Unit": "count"}, "enum value set"),
        ({"MetricName": None}, "MetricName or Metrics"),
        ({"ExtendedStatistic": "p99"}, "exactly one of Statistic"),
        ({"Statistic": None, "ExtendedStatistic": "p101"}, "p0 to p100"),
        ({"Period": 30}, "High-resolution"),
        ({"Period": 60, "EvaluationPeriods": 1441}, "one day"),
        ({"EvaluationPeriods": 2**31 - 1}, "seven days"),
        ({"DatapointsToAlarm": 2}, "less than or equal to EvaluationPeriods"),
        ({"TreatMissingData": "zero"}, "TreatMissingData"),
        ({"EvaluateLowSampleCountPercentile": "ignore"}, "percentile"),
        ({"Metrics": [query("m")]}, "cannot be combined"),
        (math("METRICS()"), "array"),
        (math("m +"), "incomplete"),
        (math("+".join("m" * 900)) | {"EvaluationPeriods": 168}, "at most 100000 values"),
        (math("m", query("m", Period=60)), "must equal that of its MetricStat"),
        (math("m", query("m", ReturnData=True)), "Exactly one element"),
        (math("m", query("m", AccountId="111122223333")), "another account"),
        (math("m0", *(query(f"m{number}") for number in range(11))), "at most 10"),
        (math("ANOMALY_DETECTION_BAND(m)"), "Anomaly detection"),
        ({"ThresholdMetricId": "band"}, "Anomaly detection"),
        ({"ComparisonOperator": "GreaterThanUpperThreshold"}, "Anomaly detection"),
        ({"EvaluationWindow": {"WallClockWindow": {}}}, "SlidingWindow"),
        ({"AlarmActions": ["http://127.0.0.1:9/"]}, "not a configured webhook"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_an_invalid_definition_leaves_the_alarm_unchanged(owner: Account, change: Json, text: str) -> None:
    owner.cloudwatch.put_metric_alarm(**alarm("m"))
    before = describe(owner.cloudwatch, "m")
    refused(owner.cloudwatch.put_metric_alarm, "ValidationError", text, **alarm("m", **change))
    assert describe(owner.cloudwatch, "m") == before


def test_other_types_of_alarm_are_refused_by_name(owner: Account) -> None:
    cloudwatch, code = owner.cloudwatch, "UnknownOperationException"
    refused(cloudwatch.put_composite_alarm, code, "Composite alarms are not supported", AlarmName="a", AlarmRule="TRUE")
    refused(cloudwatch.put_anomaly_detector, code, "Anomaly detection alarms are not supported")
    refused(cloudwatch.describe_alarms, "ValidationError", "Composite alarms", ParentsOfAlarmName="a")


@pytest.mark.long
def test_a_hundred_alarms_change_in_one_call(owner: Account) -> None:
    cloudwatch, names = owner.cloudwatch, [f"{number:0255}" for number in range(100)]
    for name in names:
        cloudwatch.put_metric_alarm(**alarm(name, AlarmDescription="d" * 1024))
    cloudwatch.disable_alarm_actions(AlarmNames=names)
    assert [one["ActionsEnabled"] for one in cloudwatch.describe_alarms()["MetricAlarms"]] == [False] * 100
    cloudwatch.delete_alarms(AlarmNames=names)
    assert cloudwatch.describe_alarms()["MetricAlarms"] == []
