"""The leader evaluates alarms over the metrics of all nodes, and each notification arrives once."""

import pathlib
import ssl
import subprocess

import alarms
import nodes
from alarms import alarm, create_user, denial_alarm, history, refused, state, statistics, topic
from deployment import eventually

PAGER = topic(nodes.ACCOUNT)
DELIVERED = f"Successfully executed action {PAGER}"


def self_signed(certificate: pathlib.Path) -> ssl.SSLContext:
    key = certificate.with_suffix(".key")
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=webhook"
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run(
        [*request.split(), *extensions, "-keyout", key, "-out", certificate], check=True, capture_output=True
    )
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context


def test_denials_at_three_nodes_notify_once_across_a_change_of_leader(folder: pathlib.Path) -> None:
    token = folder / "token"
    token.write_text("s3cret\n")
    token.chmod(0o400)
    with alarms.webhook(self_signed(folder / "ca.pem")) as webhook:
        configuration = f'[[webhook]]\ntopic = "{PAGER}"\nurl = "{webhook.url}"\ntoken_file = "{token}"\n'
        configuration += f'ca = "{folder}/ca.pem"\n'
        with nodes.running(folder, configuration=configuration) as cluster:
            webhook.status = 503
            leader = cluster.leader()
            cloudwatch = cluster.followers()[0].connect("cloudwatch")
            cloudwatch.put_metric_alarm(**denial_alarm("denied", PAGER), OKActions=[PAGER])
            cloudwatch.put_metric_alarm(**alarm("last", TreatMissingData="ignore", AlarmActions=[PAGER]))
            eventually(lambda: state(cloudwatch, "denied") == "OK")
            # A follower forwards a compressed request, and every node reads the result.
            cloudwatch.put_metric_data(Namespace="Test", MetricData=[{"MetricName": "m", "Value": 1}] * 1000)
            assert [statistics(node.connect("cloudwatch"), "Test", "m")["Sum"] for node in cluster] == [1000] * 3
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
