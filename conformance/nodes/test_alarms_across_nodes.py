"""The leader evaluates alarms over the metrics of all nodes, and each notification arrives once."""

import pathlib

import alarms
import nodes
from alarms import alarm, create_user, denial_alarm, history, refused, state, topic
from deployment import eventually

PAGER = topic(nodes.ACCOUNT)
DELIVERED = f"Successfully executed action {PAGER}"


def test_denials_at_three_nodes_notify_once_across_a_change_of_leader(folder: pathlib.Path) -> None:
    token = folder / "token"
    token.write_text("s3cret\n")
    token.chmod(0o400)
    with alarms.webhook() as webhook:
        configuration = f'[[webhook]]\ntopic = "{PAGER}"\nurl = "{webhook.url}"\ntoken_file = "{token}"\n'
        with nodes.running(folder, configuration=configuration) as cluster:
            webhook.status = 503
            leader = cluster.leader()
            cloudwatch = cluster.followers()[0].connect("cloudwatch")
            cloudwatch.put_metric_alarm(**denial_alarm("denied", PAGER), OKActions=[PAGER])
            cloudwatch.put_metric_alarm(**alarm("last", TreatMissingData="ignore", AlarmActions=[PAGER]))
            eventually(lambda: state(cloudwatch, "denied") == "OK")
            # No node alone exceeds the threshold. A production server evaluates when the minute has ended.
            stranger = create_user(leader.connect("iam"))
            for node in cluster:
                refused(node.connect("kms", stranger).list_keys, "AccessDeniedException")
            eventually(lambda: state(cloudwatch, "denied") == "ALARM")

            leader.kill()
            webhook.status = 200
            cloudwatch = cluster.leader().connect("cloudwatch")
            eventually(lambda: history(cloudwatch, "denied", "Action").count(DELIVERED) == 2)
            # An update causes an evaluation. The third denial is missing with its node, and the alarm must hold.
            cloudwatch.put_metric_alarm(**denial_alarm("denied", PAGER), OKActions=[PAGER])
            cloudwatch.put_metric_alarm(**alarm("evaluated-next", TreatMissingData="notBreaching"))
            eventually(lambda: state(cloudwatch, "evaluated-next") == "OK")
            assert state(cloudwatch, "denied") == "ALARM"

            cloudwatch.set_alarm_state(AlarmName="last", StateValue="ALARM", StateReason="test")
            eventually(lambda: webhook.states("last"))
            assert webhook.states("denied") == ["OK", "ALARM"]
            assert {post.headers["authorization"] for post in webhook.posts} == {"Bearer s3cret"}
