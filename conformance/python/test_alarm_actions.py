"""Alarms notify the webhooks of the configuration, also across failures and restarts."""

import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

import alarms
import dev_server
import pytest
from alarms import Account, Webhook, alarm, allow, denial_alarm, history, refused, state, topic
from deployment import eventually

ACCOUNT = "820000000001"
PAGER, OTHER = topic(ACCOUNT), topic(ACCOUNT, "other")
DELIVERED = f"Successfully executed action {PAGER}"


@contextlib.contextmanager
def serving(folder: pathlib.Path, webhook: Webhook) -> Iterator[Account]:
    options = ["--webhook", f"{PAGER}={webhook.url}/page?key=s3cret", "--webhook", f"{OTHER}={webhook.url}"]
    with dev_server.running(folder, *options) as endpoint:
        yield Account(endpoint, ACCOUNT)


@pytest.fixture
def webhook() -> Iterator[Webhook]:
    with alarms.webhook() as webhook:
        yield webhook


@pytest.fixture
def owner(tmp_path: pathlib.Path, webhook: Webhook) -> Iterator[Account]:
    with serving(tmp_path, webhook) as owner:
        yield owner


def put_manual_alarm(owner: Account, name: str = "manual") -> None:
    """Creates an alarm that only SetAlarmState changes."""
    actions = {"AlarmActions": [PAGER, PAGER], "OKActions": [PAGER]}
    owner.cloudwatch.put_metric_alarm(**alarm(name, TreatMissingData="ignore", **actions))


def set_states(owner: Account, *states: str) -> None:
    for value in states:
        owner.cloudwatch.set_alarm_state(AlarmName="manual", StateValue=value, StateReason="test")


def deny(owner: Account, count: int) -> None:
    kms = owner.user("kms")
    for _ in range(count):
        refused(kms.list_keys, "AccessDeniedException")


def test_denied_calls_raise_an_alarm_and_reach_the_webhook(owner: Account, webhook: Webhook) -> None:
    owner.cloudwatch.put_metric_alarm(**denial_alarm("denied", PAGER))
    deny(owner, 2)
    owner.advance()
    assert state(owner.cloudwatch, "denied") == "OK"
    deny(owner, 1)
    owner.advance()
    assert state(owner.cloudwatch, "denied") == "ALARM"
    eventually(lambda: history(owner.cloudwatch, "denied", "Action") == [DELIVERED])
    [post] = webhook.posts
    assert (post.path, post.headers["x-amz-sns-topic-arn"]) == ("/page?key=s3cret", PAGER)
    expected = {
        "AlarmArn": f"arn:aws:cloudwatch:us-east-1:{ACCOUNT}:alarm:denied",
        "AWSAccountId": ACCOUNT,
        "OldStateValue": "OK",
        "NewStateValue": "ALARM",
    }
    assert post.message == post.message | expected
    assert "[3.0 (" in post.message["NewStateReason"]
    assert (post.message["Trigger"]["MetricName"], post.message["Trigger"]["Statistic"]) == ("DeniedCalls", "SUM")


@pytest.mark.long
def test_samples_alarms_and_notifications_survive_restarts(tmp_path: pathlib.Path, webhook: Webhook) -> None:
    webhook.status = 503
    with serving(tmp_path, webhook) as owner:
        owner.cloudwatch.put_metric_alarm(**denial_alarm("denied", PAGER))
        deny(owner, 2)
    with serving(tmp_path, webhook) as owner:
        deny(owner, 1)
        owner.advance()
        eventually(lambda: len(webhook.posts) >= 2)
    webhook.status = 200
    with serving(tmp_path, webhook) as owner:
        eventually(lambda: DELIVERED in history(owner.cloudwatch, "denied", "Action"))
    with serving(tmp_path, webhook) as owner:
        owner.advance()
        # The queue is in order, so a repeated notification would arrive before this one.
        put_manual_alarm(owner)
        set_states(owner, "ALARM")
        eventually(lambda: webhook.states("manual"))
        failed = f"Failed to execute action {PAGER}. The webhook returned HTTP status 503. Delivery will be retried."
        assert history(owner.cloudwatch, "denied", "Action") == [failed, DELIVERED]
    assert webhook.states("denied") == ["ALARM"]
    assert len({post.headers["x-amz-sns-message-id"] for post in webhook.attempts("denied")}) == 1
    assert "s3cret" not in (tmp_path / "log").read_text()


def test_only_enabled_actions_of_a_new_state_run(owner: Account, webhook: Webhook) -> None:
    put_manual_alarm(owner)
    set_states(owner, "ALARM", "ALARM", "INSUFFICIENT_DATA")
    owner.cloudwatch.disable_alarm_actions(AlarmNames=["manual"])
    set_states(owner, "ALARM")
    owner.cloudwatch.enable_alarm_actions(AlarmNames=["manual"])
    set_states(owner, "OK")
    eventually(lambda: "OK" in webhook.states("manual"))
    assert webhook.states("manual") == ["ALARM", "OK"]


def test_a_redirect_is_a_failure_and_the_newest_notifications_wait_in_order(owner: Account, webhook: Webhook) -> None:
    webhook.status = 307
    put_manual_alarm(owner)
    set_states(owner, *["ALARM", "OK"] * 20)
    eventually(lambda: webhook.posts)
    webhook.status = 200
    eventually(lambda: history(owner.cloudwatch, "manual", "Action").count(DELIVERED) == 32)
    # A notification can be displaced while it is on its way, and then arrives first.
    states = webhook.states("manual")
    assert states[-32:] == ["ALARM", "OK"] * 16 and len(states) <= 33
    assert sum("discarded" in item for item in history(owner.cloudwatch, "manual", "Action")) == 8
    assert {post.path for post in webhook.posts} == {"/page?key=s3cret"}


@pytest.mark.long
def test_a_success_with_a_truncated_body_is_a_delivery(owner: Account, webhook: Webhook) -> None:
    webhook.content_length = 100
    put_manual_alarm(owner)
    set_states(owner, "ALARM", "OK")
    eventually(lambda: len(webhook.posts) >= 2)
    assert webhook.states("manual") == ["ALARM", "OK"]


@pytest.mark.long
def test_a_rejected_message_does_not_block_the_next(owner: Account, webhook: Webhook) -> None:
    webhook.status = 400
    put_manual_alarm(owner)
    set_states(owner, "ALARM", "OK")
    eventually(lambda: len(history(owner.cloudwatch, "manual", "Action")) == 2)
    assert all(item.endswith("was abandoned.") for item in history(owner.cloudwatch, "manual", "Action"))
    assert len(webhook.posts) == 2


def test_an_action_must_be_a_permitted_webhook_of_the_account_and_region(owner: Account, webhook: Webhook) -> None:
    text = "is not a configured webhook"
    for cloudwatch, action in [
        (owner.cloudwatch, webhook.url),
        (owner.cloudwatch, topic(ACCOUNT, "missing")),
        (owner.client("cloudwatch", "eu-west-1"), PAGER),
        (Account(owner.endpoint).cloudwatch, PAGER),
    ]:
        for member in ("AlarmActions", "OKActions", "InsufficientDataActions"):
            refused(cloudwatch.put_metric_alarm, "ValidationError", text, **alarm("a", **{member: [action]}))
    condition = {"ForAllValues:StringEquals": {"cloudwatch:AlarmActions": [PAGER]}}
    user = owner.user("cloudwatch", allow("PutMetricAlarm", Condition=condition))
    user.put_metric_alarm(**alarm("a", AlarmActions=[PAGER]))
    for action in (OTHER, topic(ACCOUNT, "missing")):
        refused(user.put_metric_alarm, "AccessDenied", **alarm("a", AlarmActions=[PAGER], OKActions=[action]))


@pytest.mark.parametrize(
    ("option", "text"),
    [
        ("pager=http://127.0.0.1:9/s3cret", "the topic must be"),
        (f"{PAGER}=http://hooks.invalid/s3cret", "must use https"),
        (f"{PAGER}=http://user:s3cret@127.0.0.1:9/", "must not contain credentials"),
        (f"{PAGER}=ftp://127.0.0.1:9/s3cret", "not a valid http or https URL"),
        (f"{PAGER}=/s3cret", "must have the form"),
    ],
)
def test_an_invalid_webhook_stops_the_start(tmp_path: pathlib.Path, option: str, text: str) -> None:
    command = [os.environ["STRONGROOM"], "dev", "--listen", "127.0.0.1:0", "--data", "data", "--webhook", option]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0 and text in done.stderr and "s3cret" not in done.stderr, done.stderr
