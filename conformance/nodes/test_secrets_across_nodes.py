"""Secrets on three nodes: concurrent writers, and a rotation that outlives its leader."""

import pathlib
import threading

import nodes
import pytest
import secret_clients
from rotation_runner import STEPS, Event, Response, replacing_value, webhook
from secret_clients import await_rotation, value

FUNCTION = f"arn:aws:lambda:{nodes.REGION}:{nodes.ACCOUNT}:function:rotate"


@pytest.mark.long
def test_writers_on_all_nodes_leave_exactly_one_current_version(folder: pathlib.Path) -> None:
    with nodes.running(folder) as cluster:
        writers = [secret_clients.client(cluster.root, endpoint=node.endpoint) for node in cluster]
        writers[0].create_secret(Name="app", SecretString="first")
        secret_clients.check_concurrent_writes(writers, "app")


@pytest.mark.long
def test_a_rotation_survives_a_change_of_leader(folder: pathlib.Path) -> None:
    with webhook() as function:
        configuration = f'[[rotation]]\nfunction = "{FUNCTION}"\nurl = "{function.url}"\ntimeout_seconds = 5\n'
        with nodes.running(folder, configuration=configuration) as cluster:
            leader = cluster.leader()
            first, second = (
                secret_clients.client(cluster.root, endpoint=node.endpoint) for node in cluster.followers()
            )
            arn = first.create_secret(Name="app", SecretString="first")["ARN"]
            normal, killed = replacing_value(second), threading.Event()

            def run(name: str, event: Event) -> Response | None:
                if event["Step"] == "testSecret" and not killed.is_set():
                    leader.kill()
                    killed.set()
                return normal(name, event)

            function.behaviours[arn] = run
            rules = {"AutomaticallyAfterDays": 30}
            version = first.rotate_secret(SecretId=arn, RotationLambdaARN=FUNCTION, RotationRules=rules)["VersionId"]
            killed.wait()
            assert cluster.leader() is not leader
            await_rotation(first, arn, version)
            leader.start()
            for node in cluster:
                secrets = secret_clients.client(cluster.root, endpoint=node.endpoint)
                assert (value(secrets, arn), value(secrets, arn, VersionStage="AWSPREVIOUS")) == (version, "first")
            assert {event["ClientRequestToken"] for event in function.events} == {version}
            steps = function.steps(arn)
            assert (steps[:3], steps[-2:], steps.count("finishSecret")) == (STEPS[:3], STEPS[2:], 1)
