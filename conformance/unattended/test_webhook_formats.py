"""Each webhook receives a notification in its configured format."""

import json
import re

import alarms
import pytest
from alarms import alarm, topic
from deployment import eventually
from etcd import Etcd
from nodes import ACCOUNT, Nodes

FORMATS = ["raw", "sns", "slack"]
NAME = "<!channel> & " + "x" * 100


def test_formats(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("w")
    with alarms.webhook() as webhook, Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        nodes.more_configuration = "".join(
            f'[[webhook]]\ntopic = "{topic(ACCOUNT, name)}"\nurl = "{webhook.url}/{name}"\nformat = "{name}"\n'
            for name in FORMATS
        )
        node = nodes.add("a")
        nodes.admit(node)
        cloudwatch, actions = node.connect("cloudwatch"), [topic(ACCOUNT, name) for name in FORMATS]
        cloudwatch.put_metric_alarm(**alarm("metric", AlarmName=NAME, TreatMissingData="ignore", AlarmActions=actions))
        cloudwatch.set_alarm_state(AlarmName=NAME, StateValue="ALARM", StateReason='a "b" <c|d>')
        eventually(lambda: len(webhook.posts) == len(FORMATS))
    raw, sns, slack = ({post.path: post for post in webhook.posts}[f"/{name}"] for name in FORMATS)

    assert raw.message["AlarmName"] == NAME
    assert json.loads(sns.message.pop("Message")) == raw.message
    assert re.fullmatch(r"[\d-]{10}T[\d:]{8}\.\d{3}Z", sns.message.pop("Timestamp"))
    assert sns.message == {
        "Type": "Notification",
        "MessageId": sns.headers["x-amz-sns-message-id"],
        "TopicArn": topic(ACCOUNT, "sns"),
        "Subject": f'ALARM: "{NAME}'[:99],
    }
    assert sns.headers["content-type"] == "text/plain; charset=UTF-8"
    assert ["x-amz-sns-rawdelivery" in post.headers for post in (raw, sns)] == [True, False]
    title = f'ALARM: "&lt;!channel&gt; &amp; {"x" * 100}" in us-east-1, account {ACCOUNT}'
    assert slack.message == {"text": f'{title}\na "b" &lt;c|d&gt;', "mrkdwn": False}
