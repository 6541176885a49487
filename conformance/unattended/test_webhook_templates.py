"""Body templates. The ready ones are compared with the documentation of their services.

Of those, only ntfy and Alertmanager run, in test_receivers.py.
"""

import datetime
import json
import re
from collections.abc import Iterator
from typing import Any

import alarms
import pytest
from alarms import Post, Webhook, alarm, topic
from console_server import allow, policy
from deployment import eventually
from etcd import Etcd
from nodes import ACCOUNT, Node, Nodes
from pages import block
from subscriptions import table

READY = ["slack", "mattermost", "teams", "discord", "ntfy", "pagerduty", "alertmanager"]
NAME = 'a "b" \\ <!channel> @here ``` {{token}}'
REASON = 'one\n"}, two ' + "é" * 400
ROUTING_KEY = "k" * 32


@pytest.fixture
def webhook() -> Iterator[Webhook]:
    with alarms.webhook() as started:
        yield started


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A server that is initialized but not started."""
    folder = tmp_path_factory.mktemp("t")
    with Nodes(folder, Etcd(folder / "etcd")) as nodes:
        node = nodes.add("a")
        node.settings["cluster"], node.settings["cluster.etcd"] = {}, {}
        node.configure()
        nodes.initialize(node)
        (node.folder / "token").write_text(ROUTING_KEY)
        yield node


def configure(server: Node, *tables: str) -> None:
    server.nodes.more_configuration = "".join(tables)
    server.configure()


def ready(webhook: Webhook, name: str, settings: str = "") -> str:
    return table(webhook, name, f'template = "{name}"\ntoken_file = "token"\n{settings}')


def posts(webhook: Webhook, name: str, containing: str = "") -> list[Post]:
    return [post for post in list(webhook.posts) if post.path == f"/{name}" and containing in post.body]


def code_block(markdown: str) -> str:
    fenced = re.fullmatch("```\n(.*)\n```", markdown, re.DOTALL)
    assert fenced and "``" not in fenced[1] and "<!" not in fenced[1]
    return fenced[1].replace("\u200b", "")


def shown(name: str, post: Post) -> str:
    """Checks a request against the documentation of its service, and returns the text that people see."""
    assert (ROUTING_KEY in post.body, "authorization" in post.headers) == (name == "pagerduty", name != "pagerduty")
    if name == "ntfy":
        # "Publishing": the body is the message, and a longer one becomes an attachment.
        assert post.headers["content-type"].startswith("text/plain") and len(post.body.encode()) <= 4096
        return post.body
    assert post.headers["content-type"] == "application/json"
    body: Any = json.loads(post.body)
    match name, body:
        case "slack", {"text": str(text), "mrkdwn": False}:
            assert not re.search("[<>]", text)
            return text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
        case "mattermost", {"text": str(text)}:
            return code_block(text)
        case "discord", {"content": str(text), "allowed_mentions": {"parse": []}}:
            assert len(text) <= 2000
            return code_block(text)
        case "teams", {"type": "message", "attachments": [{"contentType": kind, "content": card}]}:
            assert (kind, card["type"]) == ("application/vnd.microsoft.card.adaptive", "AdaptiveCard")
            [run] = card["body"][0]["inlines"]
            assert run["type"] == "TextRun"
            return str(run["text"])
        case "pagerduty", {"event_action": "trigger" | "resolve", "dedup_key": str(key), "payload": payload}:
            assert body["routing_key"] == ROUTING_KEY and 0 < len(key) <= 255 and 0 < len(payload["summary"]) <= 1024
            assert payload["source"] and payload["severity"] in {"critical", "error", "warning", "info"}
            return str(payload["custom_details"]["text"])
        case "alertmanager", [{"labels": labels, "annotations": annotations} as alert]:
            assert all(labels[name] for name in ("alertname", "severity", "key"))
            assert lifetime(alert) >= datetime.timedelta()
            return str(annotations["description"])
    raise AssertionError(post)


def lifetime(alert: dict[str, str]) -> datetime.timedelta:
    return datetime.datetime.fromisoformat(alert["endsAt"]) - datetime.datetime.fromisoformat(alert["startsAt"])


def check_resolution(webhook: Webhook, containing: str) -> None:
    """The last message must end the alert that the first began."""

    def alerts() -> list[Any]:
        return [json.loads(post.body)[0] for post in posts(webhook, "alertmanager", containing)]

    # Alertmanager also receives repetitions.
    eventually(lambda: len(posts(webhook, "pagerduty", containing)) >= 2 and alerts() and not lifetime(alerts()[-1]))
    began, ended = (post.message for post in posts(webhook, "pagerduty", containing))
    assert (began["event_action"], ended["event_action"]) == ("trigger", "resolve")
    assert began["dedup_key"] == ended["dedup_key"]
    began, *_, ended = alerts()
    assert began["labels"]["site"] and began["labels"]["key"].startswith(began["labels"]["site"])
    assert began["labels"] == ended["labels"] and lifetime(began) > datetime.timedelta(days=1) > lifetime(ended)


def test_names_stay_text_in_every_ready_template(server: Node, webhook: Webhook) -> None:
    configure(server, *(ready(webhook, name, 'events = ["PutMetricAlarm", "CreateSecret"]') for name in READY))
    server.command("webhook", "test")
    server.start()
    server.connect("secretsmanager").create_secret(Name="prod/db", SecretString="the value")
    cloudwatch = server.connect("cloudwatch")
    # An alarm has at most five actions.
    for metric, names in (("first", READY[:4]), ("second", READY[4:])):
        actions, title = [topic(ACCOUNT, name) for name in names], f"{NAME} {metric}"
        more = {"AlarmActions": actions, "OKActions": actions, "AlarmDescription": "d" * 1024}
        cloudwatch.put_metric_alarm(**alarm(metric, AlarmName=title, TreatMissingData="ignore", **more))
        for state in ("ALARM", "OK"):
            cloudwatch.set_alarm_state(AlarmName=title, StateValue=state, StateReason=REASON + "x" * 200)
    eventually(lambda: all(len(posts(webhook, name)) >= 6 for name in READY))
    for name in READY:
        texts = [shown(name, post) for post in posts(webhook, name)]
        for expected in ("Test: ", "Names: prod/db", f"Names: alarm:{NAME}", f'ALARM: "{NAME}', REASON[:20]):
            assert any(expected in text for text in texts), (name, expected, texts)
        assert not any("the value" in text for text in texts)
    check_resolution(webhook, "d" * 100)


@pytest.mark.long
def test_the_end_of_a_condition_resolves_its_alert(server: Node, webhook: Webhook) -> None:
    server.settings["seal"] = {}
    configure(server, *(ready(webhook, name, "conditions = true") for name in READY))
    server.spawn()
    eventually(lambda: all(posts(webhook, name, " sealed") for name in READY))
    server.command("unseal", "--secret-file", "../secret")
    check_resolution(webhook, " sealed")
    assert all("sealed" in shown(name, posts(webhook, name, " sealed")[0]) for name in READY)
    assert all("`strongroom status`" in posts(webhook, name, " sealed")[0].body for name in READY)


@pytest.mark.long
def test_a_message_is_not_cut_inside_its_command(server: Node, webhook: Webhook) -> None:
    configure(server, ready(webhook, "discord", 'events = ["resource_opened"]'))
    server.start()
    kms, own = server.connect("kms"), allow("kms:*", Principal={"AWS": ACCOUNT})
    key = kms.create_key(Policy=policy(own | {"Sid": "a" * 2000}))["KeyMetadata"]["Arn"]
    kms.put_key_policy(KeyId=key, Policy=policy(own, allow("kms:Decrypt", Principal="*")))
    eventually(lambda: posts(webhook, "discord"))
    text = shown("discord", posts(webhook, "discord")[0])
    assert text.endswith(f"Resource: {key}\n...") and "To undo" not in text


def test_the_guides_template_is_filled(server: Node, webhook: Webhook) -> None:
    configure(server, table(webhook, "own", block("docs/operations/notifications.md", "template = '", "toml")))
    server.command("webhook", "test")
    [post] = webhook.posts
    assert post.message["title"].startswith("Test: ") and post.message["level"] == "info"


@pytest.mark.long
def test_a_bad_template_is_refused(server: Node, webhook: Webhook) -> None:
    for settings, error in [
        ('template = "discrod"', "one of slack, mattermost"),
        ("""template = '{"s3cret": {{text}}}'""", "invalid JSON at line 1"),
        ("template = 's3cret {{txet}}'", "invalid placeholder"),
        ("template = 's3cret {{text'", "invalid placeholder"),
        ("""template = '{"{{name}}": "s3cret"}'""", "invalid placeholder"),
        ("template = '{{text|html}}'", "unknown filter"),
        ('template = "pagerduty"', "set token_file"),
        ('template = "ntfy"\nformat = "raw"', "either format or template"),
    ]:
        configure(server, table(webhook, "bad", settings))
        printed = server.command("config", "check", status=1)
        assert error in printed and "s3cret" not in printed, settings


@pytest.mark.long
def test_a_rejected_test_message_names_the_remedy(server: Node, webhook: Webhook) -> None:
    alerts = f'[[webhook]]\ntopic = "{topic(ACCOUNT, "alerts")}"\nurl = "{webhook.url}/api/v2/alerts"\nformat = "raw"\n'
    configure(server, alerts, table(webhook, "unknown", ""))
    webhook.status = 400
    assert 'Set template = "alertmanager" in place of `format`' in server.command("webhook", "test", "alerts", status=1)
    assert ", ".join(READY) in server.command("webhook", "test", "unknown", status=1)
