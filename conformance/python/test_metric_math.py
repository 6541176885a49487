"""Expressions in GetMetricData. The expected values follow the rules and tables of the CloudWatch User Guide."""

import time

import clients
import pytest
from alarms import HOUR, Account, Json, refused

START = int(time.time()) // HOUR * HOUR - 2 * HOUR
Values = list[float | None]
DATA: dict[str, Values] = {
    "m1": [30, 20, 0, 0, None],
    "m2": [20, None, 20, None, None],
    "cond": [1, 1, 0, 0, None],
    "yes": [30, None, 0, 0, 30],
    "no": [0, 0, 20, None, 20],
}


@pytest.fixture(scope="module")
def owner() -> Account:
    owner = Account(clients.ENDPOINT)
    data = [
        {"MetricName": name, "Value": value, "Timestamp": START + 60 * minute}
        for name, values in DATA.items()
        for minute, value in enumerate(values)
        if value is not None
    ]
    owner.cloudwatch.put_metric_data(Namespace="Test", MetricData=data)
    return owner


def metric(name: str, period: int = 60) -> Json:
    stat = {"Metric": {"Namespace": "Test", "MetricName": name}, "Period": period, "Stat": "Sum"}
    return {"Id": name, "MetricStat": stat, "ReturnData": False}


def request(expression: str, *others: Json, **more: object) -> Json:
    queries = [{"Id": "e", "Expression": expression, **more}, *(others or map(metric, DATA))]
    return {"MetricDataQueries": queries, "StartTime": START, "EndTime": START + 300}


def values(result: Json) -> Values:
    found = {time.timestamp(): value for time, value in zip(result["Timestamps"], result["Values"], strict=True)}
    return [found.get(START + 60 * minute) for minute in range(5)]


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("m1 + m2", [50, 20, 20, 0, None]),
        ("m2 - m1", [-10, -20, 20, 0, None]),
        ("100 * m2 / m1", [pytest.approx(66.667, 1e-4), 0, None, None, None]),
        ("1 - m2 ^ 2", [-399, None, -399, None, None]),
        ("m1 < m2", [0, 0, 1, 0, None]),
        ("m1 >= 30", [1, 0, 0, 0, None]),
        ("m1 > 15 AND m2 > 15", [1, 0, 0, 0, None]),
        ("m1 == 20 || m2 != 20", [0, 1, 0, 0, None]),
        ("IF(cond, yes, no)", [30, 0, 20, None, None]),
        ("IF(cond, 5, no)", [5, 5, 20, None, None]),
        ("IF(cond, yes, 5)", [30, 0, 5, 5, None]),
        ("IF(m1 > 0, m1)", [30, 20, None, None, None]),
        ("IF(0, m1, m2)", DATA["m2"]),
        ("FILL(m2, 7)", [20, 7, 20, 7, 7]),
        ("FILL(m2, m1)", [20, 20, 20, 0, None]),
        ("FILL(yes, REPEAT)", [30, 30, 0, 0, 30]),
        ("FILL(yes, LINEAR)", [30, 15, 0, 0, 30]),
        ("SUM(METRICS('m'))", [50, 20, 20, 0, None]),
        ("AVG([m1, m2])", [25, 10, 10, 0, None]),
        ("MIN([m1, m2])", [20, 20, 0, 0, None]),
        ("MAX([m1, [m2]] / 10)", [3, 2, 2, 0, None]),
        ("STDDEV([m1, m2])", [5, 0, 10, 0, None]),
        ("DATAPOINT_COUNT([m1, m2])", [2, 1, 2, 1, None]),
        ("m1 - AVG(m1)", [17.5, 7.5, -12.5, -12.5, None]),
        ("TIME_SERIES(MAX(m1) + METRIC_COUNT(METRICS()))", [35] * 5),
        ("m1 / PERIOD(m1) * 6", [3, 2, 0, 0, None]),
        ("DIFF(yes)", [None, None, -30, 0, 30]),
        ("DIFF_TIME(yes)", [None, None, 120, 60, 60]),
        ("RATE(yes)", [None, None, -0.25, 0, 0.5]),
        ("RUNNING_SUM(yes)", [30, None, 30, 30, 60]),
        ("ABS(-m2) + CEIL(m2 / 3) + FLOOR(m2 / 3)", [33, None, 33, None, None]),
        ("LOG10(m1 * 5) > 2 OR LOG(m1) < 0", [1, 0, None, None, None]),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_expression(owner: Account, expression: str, expected: Values) -> None:
    [result] = owner.cloudwatch.get_metric_data(**request(expression))["MetricDataResults"]
    assert (result["Id"], result["Label"], result["StatusCode"], values(result)) == ("e", "e", "Complete", expected)


def test_an_expression_can_use_later_ones(owner: Account) -> None:
    double = {"Id": "double", "Expression": "2 * m2", "ReturnData": False}
    [result] = owner.cloudwatch.get_metric_data(**request("double + 1", double, metric("m2")))["MetricDataResults"]
    assert values(result) == [41, None, 41, None, None]


def test_metrics_are_read_at_the_period_of_the_expression(owner: Account) -> None:
    for asked in (request("m1 + m2", metric("m1", 120), metric("m2")), request("m1 + m2", Period=120)):
        [result] = owner.cloudwatch.get_metric_data(**asked)["MetricDataResults"]
        assert values(result) == [70, None, 20, None, None]


@pytest.mark.parametrize("size", [1, 2, 3, 4, 100])
def test_an_array_is_returned_across_pages(owner: Account, size: int) -> None:
    asked = request("METRICS('m') + 1", Label="Plus")
    pages = owner.cloudwatch.get_paginator("get_metric_data").paginate(**asked, MaxDatapoints=size)
    found = [(result["Label"], value) for result in pages.search("MetricDataResults") for value in result["Values"]]
    assert found == [*(("Plus m1", value) for value in (1, 1, 21, 31)), ("Plus m2", 21), ("Plus m2", 21)]


def test_a_metric_of_another_account_is_forbidden(owner: Account) -> None:
    asked = request("FILL(m1, 0)", metric("m1") | {"AccountId": "111122223333"})
    [result] = owner.cloudwatch.get_metric_data(**asked)["MetricDataResults"]
    assert (result["StatusCode"], result["Values"]) == ("Forbidden", [])


@pytest.mark.long
@pytest.mark.parametrize(
    ("expression", "text"),
    [
        ("m1 +", "It is incomplete"),
        ("m1 m2", "Unexpected 'm2'"),
        ("m1 % 2", "Unexpected character '%'"),
        ("m1 * 1e999", "not a number"),
        ("other", "No query has the ID 'other'"),
        ("e + 1", "circular"),
        ("MAX(m1)", "must be a time series"),
        ("FILL(m1)", "wrong number or type"),
        ("METRICS() + METRICS()", "two arrays"),
        ("[m1, 1]", "only time series"),
        ("SEARCH('a', 'Sum', 60)", "SEARCH is not supported"),
        ("ANOMALY_DETECTION_BAND(m1)", "ANOMALY_DETECTION_BAND is not supported"),
        ('SELECT SUM(m) FROM "Test"', "Metrics Insights"),
        pytest.param("-" * 2000 + "m1", "nested", id="deep"),
    ],
)
def test_an_invalid_expression_is_refused(owner: Account, expression: str, text: str) -> None:
    refused(owner.cloudwatch.get_metric_data, "ValidationError", text, **request(expression))


def test_the_work_and_the_result_of_an_expression_are_limited(owner: Account) -> None:
    hundred = {"Id": "a", "Expression": f"[{','.join(['m1'] * 100)}]", "ReturnData": False}
    thousand = f"[{','.join('a' * 10)}]"
    for asked, text in [
        (request("TIME_SERIES(1)") | {"StartTime": START - 100_800 * 60}, "more than 100800 periods"),
        (request("a + 1", hundred, metric("m1")) | {"StartTime": START - 30_000 * 60}, "more than 2000000 values"),
        (request(f"[{thousand}, m1]", hundred, metric("m1")), "more than 1000 time series"),
        (request(f"SUM([{','.join(['METRICS()'] * 202)}])", *(metric(f"m{n}") for n in range(499))), "100000 times"),
        (request("m1", Label="a" * 1025), "Label must not exceed"),
    ]:
        refused(owner.cloudwatch.get_metric_data, "ValidationError", text, **asked)
    largest = request(thousand, hundred, metric("m1"), Label="a" * 1024)
    assert len(owner.cloudwatch.get_metric_data(**largest)["MetricDataResults"]) == 1000
