"""CloudWatch dashboards, and the tags of dashboards and alarms."""

import itertools
import json

import clients
import pytest
from alarms import Account, Json, alarm, allow, refused

ALARM = "arn:aws:cloudwatch:us-east-1:111122223333:alarm:a: b"
ROWS = [
    ["Strongroom", "Latency", "Service", "kms", "Operation", "Encrypt", {"stat": "p99", "id": "m1"}],
    ["...", "Decrypt"],
    [".", "DeniedCalls"],
    [{"expression": "m1 * 2", "label": "<b>double</b>"}],
]
WIDGETS: list[Json] = [
    {"type": "metric", "x": 0, "y": 0, "width": 12, "properties": {"metrics": ROWS, "region": "us-east-1"}},
    {"type": "metric", "properties": {"annotations": {"alarms": [ALARM]}}},
    {"type": "text", "properties": {"markdown": "# Schlüssel <script>"}},
    {"type": "alarm", "properties": {"alarms": [ALARM]}},
]
BODY = json.dumps({"start": "-PT6H", "widgets": WIDGETS}, indent=3, ensure_ascii=False)


@pytest.fixture
def owner() -> Account:
    return Account(clients.ENDPOINT)


def names(owner: Account, **request: str) -> list[str]:
    pages = owner.cloudwatch.get_paginator("list_dashboards").paginate(**request)
    return list(pages.search("DashboardEntries[].DashboardName"))


def graph(**properties: object) -> Json:
    return {"widgets": [{"type": "metric", "properties": {"metrics": ROWS, "region": "us-east-1", **properties}}]}


def test_dashboards_are_global_and_stored_verbatim(owner: Account) -> None:
    for name in ("keys", "b", "a"):
        assert (
            owner.cloudwatch.put_dashboard(DashboardName=name, DashboardBody=BODY)["DashboardValidationMessages"] == []
        )
    found = owner.client("cloudwatch", "eu-west-1").get_dashboard(DashboardName="keys")
    assert (found["DashboardBody"], found["DashboardArn"]) == (BODY, f"arn:aws:cloudwatch::{owner.id}:dashboard/keys")
    [entry] = owner.cloudwatch.list_dashboards(DashboardNamePrefix="k")["DashboardEntries"]
    assert entry["Size"] == len(BODY.encode())
    assert names(owner) == ["a", "b", "keys"]
    assert names(Account(owner.endpoint)) == []
    # Another partition would give the same dashboard a second ARN.
    refused(owner.client("cloudwatch", "cn-north-1").get_dashboard, "ResourceNotFound", DashboardName="keys")
    owner.cloudwatch.delete_dashboards(DashboardNames=["a", "a", "missing", "keys"])
    assert names(owner) == ["b"]
    refused(owner.cloudwatch.get_dashboard, "ResourceNotFound", DashboardName="keys")


@pytest.mark.long
@pytest.mark.parametrize(
    ("body", "text"),
    [
        ("{", "Should be JSON"),
        ("[" * 10_000, "Should be JSON"),
        (" " * 256_001, "longer than"),
        ([], "Should be an object"),
        ({}, "/widgets: Should be an array"),
        ({"widgets": [WIDGETS[2]] * 501}, "0 to 500 items"),
        ({"widgets": [], "end": "PT0H"}, "/start"),
        ({"widgets": [{"type": "text"}]}, "/widgets/0/properties: Should be an object"),
        ({"widgets": [{"type": "text", "properties": {}}]}, "/widgets/0/properties/markdown"),
        ({"widgets": [{"type": 1, "properties": {}}]}, "/widgets/0/type"),
        ({"widgets": [{"type": "alarm", "properties": {"alarms": ["a"]}}]}, "ARN of an alarm"),
        ({"widgets": [WIDGETS[0] | {"width": 25}]}, "/widgets/0/width"),
        ({"widgets": [WIDGETS[1] | {"x": 1}]}, "both x and y"),
        (graph(region=None), "/widgets/0/properties/region"),
        (graph(metrics=None), "either metrics or"),
        (graph(period=90), "/widgets/0/properties/period"),
        (graph(view="3d"), "/widgets/0/properties/view"),
        (graph(metrics=[["a", "b", "c"]]), "/widgets/0/properties/metrics/0: "),
        (graph(metrics=[["a", 1]]), "/widgets/0/properties/metrics/0/1"),
        (graph(metrics=[[".", "b"]]), "previous metric"),
    ],
    ids=itertools.count(),
)
def test_an_invalid_body_leaves_the_dashboard_unchanged(owner: Account, body: object, text: str) -> None:
    put = owner.cloudwatch.put_dashboard
    put(DashboardName="d", DashboardBody=BODY)
    sent = body if isinstance(body, str) else json.dumps(body)
    refused(put, "InvalidParameterInput", text, DashboardName="d", DashboardBody=sent)
    assert owner.cloudwatch.get_dashboard(DashboardName="d")["DashboardBody"] == BODY


def test_parts_without_effect_cause_warnings(owner: Account) -> None:
    body: Json = graph(stat="tm99", yAxis={}, view="pie", annotations={"horizontal": [{"value": 1}]}) | {"a/b": 1}
    body["widgets"].append({"type": "log", "properties": {}})
    response = owner.cloudwatch.put_dashboard(DashboardName="d", DashboardBody=json.dumps(body).ljust(256_000))
    paths = [message["DataPath"] for message in response["DashboardValidationMessages"]]
    assert paths == [
        "/a~1b",
        *(f"/widgets/0/properties/{name}" for name in ("yAxis", "view", "stat")),
        "/widgets/1/type",
    ]


@pytest.mark.parametrize("widget", [{"type": "map", "properties": {"zoom": 3}}, {"type": "chart"}])
def test_a_widget_of_an_unknown_type_is_stored_with_a_warning(owner: Account, widget: Json) -> None:
    body = json.dumps({"widgets": [widget]})
    [message] = owner.cloudwatch.put_dashboard(DashboardName="d", DashboardBody=body)["DashboardValidationMessages"]
    assert message["DataPath"] == "/widgets/0/type"
    assert owner.cloudwatch.get_dashboard(DashboardName="d")["DashboardBody"] == body


def test_names_are_validated(owner: Account) -> None:
    for name in ("", "a b", "*", "a" * 256):
        refused(owner.cloudwatch.put_dashboard, "InvalidParameterValue", DashboardName=name, DashboardBody=BODY)
    for count in (0, 101):
        refused(owner.cloudwatch.delete_dashboards, "InvalidParameterValue", DashboardNames=["a"] * count)


def test_permissions_apply_to_each_dashboard(owner: Account) -> None:
    owner.cloudwatch.put_dashboard(DashboardName="other", DashboardBody=BODY)
    user = owner.user("cloudwatch", allow("*Dashboard*", f"arn:aws:cloudwatch::{owner.id}:dashboard/team-*"))
    user.put_dashboard(DashboardName="team-a", DashboardBody=BODY)
    tags = [{"Key": "a", "Value": "b"}]
    refused(user.put_dashboard, "AccessDenied", "TagResource", DashboardName="team-a", DashboardBody=BODY, Tags=tags)
    for name in ("other", "missing"):
        refused(user.get_dashboard, "AccessDenied", DashboardName=name)
        refused(user.delete_dashboards, "AccessDenied", DashboardNames=["team-a", name])
    assert names(owner) == ["other", "team-a"]


@pytest.mark.parametrize("kind", ["alarm", "dashboard"])
def test_tags(owner: Account, kind: str) -> None:
    cloudwatch = owner.cloudwatch
    resource = f"us-east-1:{owner.id}:alarm:r" if kind == "alarm" else f":{owner.id}:dashboard/r"
    arn = {"ResourceARN": f"arn:aws:cloudwatch:{resource}"}

    def listed(**pairs: str) -> list[Json]:
        return [{"Key": key, "Value": value} for key, value in pairs.items()]

    def put(**more: object) -> None:
        if kind == "alarm":
            cloudwatch.put_metric_alarm(**alarm("r", **more))
        else:
            cloudwatch.put_dashboard(DashboardName="r", DashboardBody=BODY, **more)

    refused(cloudwatch.tag_resource, "ResourceNotFoundException", **arn, Tags=listed(a="1"))
    put(Tags=listed(team="red", a="1"))
    put()
    put(Tags=listed(b="2"))
    user = owner.user(
        "cloudwatch",
        allow("ListTagsForResource", Condition={"StringEquals": {"aws:ResourceTag/team": "red"}}),
        allow("TagResource", Condition={"StringEquals": {"aws:RequestTag/b": ""}}),
        allow("UntagResource", Condition={"ForAllValues:StringEquals": {"aws:TagKeys": ["a"]}}),
    )
    user.tag_resource(**arn, Tags=listed(b=""))
    user.untag_resource(**arn, TagKeys=["a"])
    refused(user.tag_resource, "AccessDenied", **arn, Tags=listed(b="3"))
    refused(user.untag_resource, "AccessDenied", **arn, TagKeys=["a", "team"])
    for tags in (listed(a="1") * 2, listed(**{"AWS:a": "1"}), listed(**{f"k{number}": "" for number in range(49)})):
        refused(cloudwatch.tag_resource, "InvalidParameterValue", **arn, Tags=tags)
    assert user.list_tags_for_resource(**arn)["Tags"] == listed(b="", team="red")
    cloudwatch.tag_resource(**arn, Tags=listed(team="blue"))
    refused(user.list_tags_for_resource, "AccessDenied", **arn)
    refused(Account(owner.endpoint).cloudwatch.list_tags_for_resource, "InvalidParameterValue", **arn)


def test_a_name_prefix_has_only_the_documented_characters(owner: Account) -> None:
    assert owner.cloudwatch.list_dashboards(DashboardNamePrefix="a._-".ljust(255, "0"))["DashboardEntries"] == []
    for prefix in ("a*", "a" * 256):
        refused(owner.cloudwatch.list_dashboards, "InvalidParameterValue", DashboardNamePrefix=prefix)
