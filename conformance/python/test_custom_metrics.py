"""PutMetricData, and percentiles."""

import math
import pathlib
import random
import time

import clients
import dev_server
import pytest
from alarms import HOUR, Account, Json, allow, dimensions, refused, statistics


@pytest.fixture
def owner() -> Account:
    return Account(clients.ENDPOINT)


def put(owner: Account, *data: Json) -> None:
    owner.cloudwatch.put_metric_data(Namespace="Test", MetricData=[{"MetricName": "m"} | item for item in data])


def percentiles(owner: Account, *names: str) -> Json:
    return dict(statistics(owner.cloudwatch, "Test", "m", ExtendedStatistics=names)["ExtendedStatistics"])


def test_the_three_forms_of_data_add_up(owner: Account) -> None:
    put(owner, {"Value": 1}, {"Values": [2, 3, 99], "Counts": [2, 1, 0]}, {"Values": [4]})
    put(owner, {"StatisticValues": {"SampleCount": 3, "Sum": 12, "Minimum": -1, "Maximum": 9}})
    found = statistics(owner.cloudwatch, "Test", "m")
    del found["Timestamp"]
    assert found == {"SampleCount": 8, "Sum": 24, "Average": 3, "Minimum": -1, "Maximum": 9, "Unit": "None"}


def test_a_metric_is_identified_by_its_account_region_and_dimensions(owner: Account) -> None:
    put(
        owner,
        {"Value": 1, "Dimensions": dimensions(a="1", b="2")},
        {"Value": 2, "Dimensions": dimensions(b="2", a="1")},
    )
    put(owner, {"Value": 4, "Dimensions": dimensions(a="1")})
    both = dimensions(a="1", b="2")
    assert statistics(owner.cloudwatch, "Test", "m", Dimensions=both)["Sum"] == 3
    assert not statistics(owner.cloudwatch, "Test", "m")
    listed = owner.cloudwatch.list_metrics(Namespace="Test", Dimensions=[{"Name": "b"}])["Metrics"]
    assert listed == [{"Namespace": "Test", "MetricName": "m", "Dimensions": both}]
    for other in (Account(owner.endpoint).cloudwatch, owner.client("cloudwatch", "eu-west-1")):
        assert not statistics(other, "Test", "m", Dimensions=both)


def test_a_metric_has_one_unit(owner: Account) -> None:
    put(owner, {"Value": 1, "Unit": "Bytes"})
    refused(lambda: put(owner, {"Value": 1}), "InvalidParameterValue", "has the unit Bytes, not None")
    assert statistics(owner.cloudwatch, "Test", "m")["Unit"] == "Bytes"
    assert statistics(owner.cloudwatch, "Test", "m", Unit="Bytes")["Sum"] == 1
    assert not statistics(owner.cloudwatch, "Test", "m", Unit="Seconds")


@pytest.mark.long
@pytest.mark.parametrize(("spread", "error"), [(1, 1 / 32), (20, 1 / 2)])
def test_percentiles_are_close_to_the_exact_ones(owner: Account, spread: int, error: float) -> None:
    generator, now = random.Random(spread), time.time()
    values = [generator.lognormvariate(0, spread) for _ in range(3000)]
    for part in range(0, len(values), 150):
        put(owner, {"Values": values[part : part + 150], "Timestamp": now - part * 5})
    values.sort()
    found = percentiles(owner, "p0", "p1", "p50", "p90", "p99", "p99.9", "p100")
    assert (found.pop("p0"), found.pop("p100")) == (values[0], values[-1])
    for name, value in found.items():
        exact = values[math.ceil(round(float(name[1:]) * 30, 6)) - 1]
        assert value == pytest.approx(exact, rel=error), name


@pytest.mark.long
@pytest.mark.parametrize(
    ("item", "expected"),
    [
        ({"Values": [0, 0, 0, 0]}, {"p50": 0}),
        ({"Value": -1}, {}),
        ({"StatisticValues": {"SampleCount": 2, "Sum": 3, "Minimum": 1, "Maximum": 2}}, {}),
        ({"StatisticValues": {"SampleCount": 9, "Sum": 45, "Minimum": 5, "Maximum": 5}}, {"p50": 5}),
    ],
)
def test_percentiles_need_every_value_and_none_negative(owner: Account, item: Json, expected: Json) -> None:
    put(owner, {"Value": 5}, item)
    assert percentiles(owner, "p50") == expected


@pytest.mark.long
def test_a_full_request_arrives_compressed(owner: Account) -> None:
    encodings = []
    events = owner.cloudwatch.meta.events
    events.register("before-send", lambda request, **_: encodings.append(request.headers.get("Content-Encoding")))
    put(owner, *({"Value": number, "Dimensions": dimensions(n=str(number))} for number in range(1000)))
    assert encodings == [b"gzip"]
    pages = owner.cloudwatch.get_paginator("list_metrics").paginate(Namespace="Test")
    assert len(list(pages.search("Metrics"))) == 1000
    refused(lambda: put(owner, *[{"Value": 1}] * 1001), "InvalidParameterValue", "greater than 1000")
    # This expands beyond the limit of a body.
    refused(lambda: put(owner, {"Value": 1, "MetricName": "m" * (2 << 20)}), "SerializationException")


def test_a_compressed_body_is_expanded_only_for_a_known_caller(owner: Account) -> None:
    stranger = dev_server.client(owner.endpoint, "cloudwatch", {"AccessKeyId": "unknown", "SecretAccessKey": "wrong"})
    data = [{"MetricName": "m" * (2 << 20)}]
    refused(stranger.put_metric_data, "InvalidClientTokenId", Namespace="Test", MetricData=data)


@pytest.mark.long
def test_percentiles_of_many_periods_are_complete(owner: Account) -> None:
    now = int(time.time()) // 60 * 60
    minutes = [1, 1439, 1440, 1441, 2880, 2881, 14_000]
    put(owner, *({"Values": [0, minute], "Timestamp": now - 60 * minute} for minute in minutes))
    stat = {"Metric": {"Namespace": "Test", "MetricName": "m"}, "Period": 60, "Stat": "p100"}
    for start in (now - 14_400 * 60, 0):
        asked = {"MetricDataQueries": [{"Id": "a", "MetricStat": stat}], "StartTime": start, "EndTime": now + 10**9}
        assert owner.cloudwatch.get_metric_data(**asked)["MetricDataResults"][0]["Values"] == minutes


def test_two_weeks_can_be_filled_in_at_once(owner: Account) -> None:
    now = int(time.time())
    put(owner, *({"Value": 1, "Timestamp": now - hour * HOUR} for hour in range(335)))
    whole = {"StartTime": now - 340 * HOUR, "EndTime": now + HOUR, "Period": 400 * HOUR}
    assert statistics(owner.cloudwatch, "Test", "m", **whole)["Sum"] == 335


@pytest.mark.long
def test_an_account_has_ten_thousand_custom_metrics(owner: Account) -> None:
    for part in range(10):
        put(owner, *({"Value": 1, "MetricName": f"m{part}-{number}"} for number in range(1000)))
    elsewhere = owner.client("cloudwatch", "eu-west-1").put_metric_data
    refused(elsewhere, "LimitExceeded", "10000", Namespace="Test", MetricData=[{"MetricName": "m", "Value": 1}])
    put(owner, {"Value": 1, "MetricName": "m0-0"})


@pytest.mark.long
@pytest.mark.parametrize(
    ("item", "code", "text"),
    [
        ({}, "InvalidParameterCombination", "exactly one of"),
        ({"Value": 1, "Values": [1]}, "InvalidParameterCombination", "2.Values are mutually exclusive"),
        ({"Value": 1, "Counts": [1]}, "InvalidParameterCombination", "Counts requires Values"),
        ({"Values": []}, "InvalidParameterValue", "at least one value"),
        ({"Values": [1] * 151}, "InvalidParameterValue", "at most 150"),
        ({"Values": [1], "Counts": [1, 1]}, "InvalidParameterValue", "as many Counts"),
        ({"Values": [1], "Counts": [0.5]}, "InvalidParameterValue", "whole numbers"),
        ({"Value": 1e200}, "InvalidParameterValue", "2^360"),
        ({"Values": [1, math.inf]}, "InvalidParameterValue", "MetricData.member.2.Values.member.2 is invalid"),
        ({"Values": [1], "Counts": [math.nan]}, "InvalidParameterValue", "Counts.member.1 is invalid"),
        ({"Value": 1, "Unit": "count"}, "InvalidParameterValue", "2.Unit must be a value in the set [ Seconds, "),
        ({"Value": 1, "MetricName": "m" * 256}, "InvalidParameterValue", "greater than 255"),
        ({"Value": 1, "Dimensions": dimensions(a="1") * 31}, "InvalidParameterValue", "greater than 30"),
        ({"Value": 1, "Dimensions": dimensions(a="é")}, "InvalidParameterValue", "1.Value must contain only ASCII"),
        ({"Value": 1, "Dimensions": dimensions(**{":a": "1"})}, "InvalidParameterValue", "begin with a colon"),
        ({"Value": 1, "Timestamp": 1}, "InvalidParameterValue", "past two weeks"),
        ({"Value": 1, "Timestamp": time.time() + 9 * HOUR}, "InvalidParameterValue", "two hours in the future"),
        ({"Value": 1, "StorageResolution": 1}, "InvalidParameterValue", "High-resolution"),
        ({"Value": 1, "MetricName": "a\nb"}, "InvalidParameterValue", "control characters"),
        ({"Value": 1, "Dimensions": dimensions(a="1") * 2}, "InvalidParameterValue", "more than once"),
        (
            {"Value": 1, "Dimensions": dimensions(**dict.fromkeys("abcdefghijklmnop", "v" * 1024))},
            "InvalidParameterValue",
            "16384",
        ),
        ({"Value": 1, "Unit": "Bytes"}, "InvalidParameterValue", "has the unit None"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_one_invalid_item_rejects_the_request(owner: Account, item: Json, code: str, text: str) -> None:
    refused(lambda: put(owner, {"Value": 1}, item), code, text)
    assert not statistics(owner.cloudwatch, "Test", "m")


def test_namespaces_are_protected(owner: Account) -> None:
    data = [{"MetricName": "DeniedCalls", "Value": -100}]
    for namespace in ("Strongroom", "AWS/KMS", "aws/kms", "Aws/"):
        refused(
            owner.cloudwatch.put_metric_data, "InvalidParameterValue", "reserved", Namespace=namespace, MetricData=data
        )
    user = owner.user(
        "cloudwatch", allow("PutMetricData", Condition={"StringEquals": {"cloudwatch:namespace": "Mine"}})
    )
    user.put_metric_data(Namespace="Mine", MetricData=data)
    refused(user.put_metric_data, "AccessDenied", Namespace="Other", MetricData=data)


@pytest.mark.long
def test_data_survives_a_restart(tmp_path: pathlib.Path) -> None:
    with dev_server.running(tmp_path) as endpoint:
        owner = Account(endpoint)
        put(owner, {"Values": list(range(1, 101))})
    with dev_server.running(tmp_path) as endpoint:
        assert percentiles(Account(endpoint, owner.id), "p90")["p90"] == pytest.approx(90, rel=1 / 32)
