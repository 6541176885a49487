"""What the services do while etcd is down."""

import gzip
import json
import pathlib

import pytest
from cryptoki import CryptokiError
from deployment import eventually
from nodes import running
from zones import SigningKey, Zones

DELIVERY = '[delivery]\nfolder = "../trails"\ninterval_seconds = 1\n'


def test_hsm_sessions_continue_and_logins_wait_for_etcd(folder: pathlib.Path) -> None:
    with running(folder, "ab") as nodes:
        _, node = nodes
        zones = Zones(nodes)
        zones.begin_everywhere()
        machine = zones.remote(node)
        with machine.session("alice") as session:
            key = SigningKey(session)
            nodes.stop_etcd()
            node.reports("etcd_unavailable")
            key.sign(session)
            # An attempt that cannot be counted is not compared.
            with pytest.raises(CryptokiError, match="C_Login returned 0x30"), machine.session("alice"):
                pass
            key.sign(session)
            [cluster] = node.connect("cloudhsmv2").describe_clusters()["Clusters"]
            assert [hsm["State"] for hsm in cluster["Hsms"]] == ["ACTIVE", "ACTIVE"]
            nodes.etcd.start()
            node.ends("etcd_unavailable")
            key.sign(session)


@pytest.mark.long
def test_secrets_are_read_across_restarts_and_each_read_reaches_the_trail_once(folder: pathlib.Path) -> None:
    (folder / "trails/audit").mkdir(parents=True)

    def delivered() -> list[str]:
        files = folder.glob("trails/audit/AWSLogs/*/CloudTrail/**/*.json.gz")
        records = (record for file in files for record in json.loads(gzip.decompress(file.read_bytes()))["Records"])
        return sorted(record["requestID"] for record in records if record["eventName"] == "GetSecretValue")

    with running(folder, "ab", configuration=DELIVERY) as nodes:
        first, second = nodes
        trails = first.connect("cloudtrail")
        trails.create_trail(Name="all", S3BucketName="audit")
        trails.start_logging(Name="all")
        first.connect("secretsmanager").create_secret(Name="kept", SecretString="value")
        first.connect("ssm").put_parameter(Name="/a/kept", Value="value", Type="SecureString")
        sent = []

        def read_everywhere() -> None:
            for node in nodes:
                node.reports("etcd_unavailable")
                session = node.connect("sts").get_session_token()["Credentials"]
                secret = node.connect("secretsmanager", session).get_secret_value(SecretId="kept")
                assert secret["SecretString"] == "value"
                path = node.connect("ssm", session).get_parameters_by_path(Path="/a", WithDecryption=True)
                assert [parameter["Value"] for parameter in path["Parameters"]] == ["value"]
                sent.append(secret["ResponseMetadata"]["RequestId"])

        nodes.stop_etcd()
        read_everywhere()
        first.stop()
        second.stop()
        for node in nodes:
            node.spawn()
        nodes.wait_until_ready()
        read_everywhere()
        nodes.etcd.start()
        eventually(lambda: set(delivered()) == set(sent))
        assert delivered() == sorted(sent)
