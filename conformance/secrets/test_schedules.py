"""Rotation schedules and other timed events, on a development server whose clock the tests advance."""

import datetime
import json
import pathlib
import re
import urllib.request
from collections.abc import Iterator

import dev_server
import pytest
import secret_clients
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from clients import refused
from deployment import eventually
from pages import free_ports
from rotation_runner import STEPS, Response, Webhook, replacing_value, webhook
from secret_clients import add_foreign_replica, await_rotation, labels, token, value

ACCOUNT = "111122223333"
FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:rotate"
# A Tuesday.
START = "2030-09-24T10:30:00Z"


class Server:
    def __init__(self, endpoint: str, function: Webhook, metrics: str) -> None:
        self.endpoint = endpoint
        self.metrics = metrics
        self.function = function
        self.secrets = secret_clients.client(ACCOUNT, endpoint=endpoint)

    def create_secret(self) -> str:
        arn = str(self.secrets.create_secret(Name=token(), SecretString="first")["ARN"])
        self.function.behaviours[arn] = replacing_value(self.secrets)
        return arn

    def rotate(self, arn: str, **rules: object) -> None:
        started = self.secrets.rotate_secret(SecretId=arn, RotationLambdaARN=FUNCTION, RotationRules=rules)
        await_rotation(self.secrets, arn, started["VersionId"])

    def date(self, arn: str, member: str) -> str:
        return f"{self.secrets.describe_secret(SecretId=arn)[member].astimezone(datetime.UTC):%Y-%m-%d %H:%M:%S}"

    def advance(self, duration: str) -> None:
        url, body = f"{self.endpoint}/_strongroom/clock", json.dumps({"advance": duration}).encode()
        request = AWSRequest("POST", url, data=body)
        SigV4Auth(Credentials("test", "test"), "kms", "us-east-1").add_auth(request)
        urllib.request.urlopen(urllib.request.Request(url, body, dict(request.headers))).close()

    def overdue_in_prometheus(self) -> list[str]:
        with urllib.request.urlopen(f"http://{self.metrics}/metrics") as response:
            return re.findall(r"^strongroom_secret_rotations_overdue (\S+)", response.read().decode(), re.MULTILINE)

    def overdue_in_cloudwatch(self, account: str) -> list[float]:
        self.advance("1m")
        now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
        points = dev_server.client(self.endpoint, "cloudwatch", account).get_metric_statistics(
            Namespace="Strongroom",
            MetricName="OverdueSecretRotations",
            StartTime=now - day,
            EndTime=now + day,
            Period=2 * 86400,
            Statistics=["Maximum"],
        )["Datapoints"]
        return [point["Maximum"] for point in points]

    def await_failure(self) -> None:
        """Skips the pauses between the attempts of a rotation."""

        def has_failed() -> bool:
            self.advance("20s")
            return self.overdue_in_prometheus() == ["1"]

        eventually(has_failed)


def run_server(folder: pathlib.Path) -> Iterator[Server]:
    metrics = f"127.0.0.1:{free_ports(1)[0]}"
    options = ["--now", START, "--metrics", metrics]
    with (
        webhook() as function,
        dev_server.running(folder, *options, "--rotation", f"{FUNCTION}={function.url}") as endpoint,
    ):
        yield Server(endpoint, function, metrics)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """A server whose clock stays near `START`."""
    yield from run_server(tmp_path_factory.mktemp("s"))


@pytest.fixture
def own_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    yield from run_server(tmp_path_factory.mktemp("s"))


@pytest.mark.parametrize(
    ("rules", "window_end"),
    [
        ({"AutomaticallyAfterDays": 30}, "2030-10-24 23:59:59"),
        ({"ScheduleExpression": "rate(10 days)"}, "2030-10-04 23:59:59"),
        ({"ScheduleExpression": "rate(1 day)", "Duration": "3h"}, "2030-09-25 02:59:59"),
        ({"ScheduleExpression": "cron(0 8 ? * SAT *)"}, "2030-09-28 23:59:59"),
        ({"ScheduleExpression": "cron(0 16 1,15 * ? *)", "Duration": "2h"}, "2030-10-01 17:59:59"),
        ({"ScheduleExpression": "cron(0 1 ? 1/3 SUN#1 *)"}, "2030-10-06 23:59:59"),
        ({"ScheduleExpression": "cron(0 17 L * ? *)"}, "2030-09-30 23:59:59"),
        ({"ScheduleExpression": "cron(0 2/8 * * ? *)"}, "2030-09-24 18:59:59"),
        # The other examples of AWS's user guide.
        ({"ScheduleExpression": "rate(4 hours)"}, "2030-09-24 12:59:59"),
        ({"ScheduleExpression": "cron(0 /8 * * ? *)"}, "2030-09-24 16:59:59"),
        ({"ScheduleExpression": "cron(0 8/8 * * ? *)"}, "2030-09-24 16:59:59"),
        ({"ScheduleExpression": "cron(0 2/10 * * ? *)"}, "2030-09-24 12:59:59"),
        ({"ScheduleExpression": "cron(0 4/12 * * ? *)"}, "2030-09-24 16:59:59"),
        ({"ScheduleExpression": "cron(0 10 * * ? *)"}, "2030-09-25 23:59:59"),
        ({"ScheduleExpression": "cron(0 8 1 * ? *)"}, "2030-10-01 23:59:59"),
        ({"ScheduleExpression": "cron(0 8 ? * MON-FRI *)"}, "2030-09-25 23:59:59"),
        ({"ScheduleExpression": "cron(0 0 ? * SUN#1 *)"}, "2030-10-06 23:59:59"),
        ({"ScheduleExpression": "cron(0 8 SUNL * ? *)"}, "2030-09-29 23:59:59"),
    ],
    ids=str,
)
@pytest.mark.long
def test_the_next_rotation_date_is_the_end_of_the_window(
    server: Server, rules: dict[str, object], window_end: str
) -> None:
    arn = server.create_secret()
    server.rotate(arn, **rules)
    assert server.date(arn, "NextRotationDate") == window_end
    assert server.secrets.describe_secret(SecretId=arn)["RotationRules"].items() >= rules.items()


@pytest.mark.parametrize(
    "rules",
    [
        {"AutomaticallyAfterDays": 0},
        {"AutomaticallyAfterDays": 1001},
        {"AutomaticallyAfterDays": 1, "ScheduleExpression": "rate(1 day)"},
        {"ScheduleExpression": "rate(3 hours)"},
        {"ScheduleExpression": "rate(0 days)"},
        {"ScheduleExpression": "rate(600 minutes)"},
        {"ScheduleExpression": "rate(99999999999999999999 days)"},
        {"ScheduleExpression": "weekly"},
        {"ScheduleExpression": "cron(0 8 * * ?)"},
        {"ScheduleExpression": "cron(30 8 * * ? *)"},
        {"ScheduleExpression": "cron(0 24 * * ? *)"},
        {"ScheduleExpression": "cron(0 * * * ? *)"},
        {"ScheduleExpression": "cron(0 0/0 * * ? *)"},
        {"ScheduleExpression": "cron(0 8 1 * MON *)"},
        {"ScheduleExpression": "cron(0 8 30 2 ? *)"},
        {"ScheduleExpression": "cron(0 22 * * ? *)", "Duration": "3h"},
        {"ScheduleExpression": "rate(4 hours)", "Duration": "5h"},
        {"ScheduleExpression": "rate(1 day)", "Duration": "0h"},
    ],
    ids=str,
)
@pytest.mark.long
def test_an_invalid_schedule_changes_nothing(server: Server, rules: dict[str, object]) -> None:
    arn = server.create_secret()
    before = labels(server.secrets, arn)
    with pytest.raises(server.secrets.exceptions.ClientError, match=r"\((InvalidParameter|Validation)Exception\)"):
        server.secrets.rotate_secret(SecretId=arn, RotationLambdaARN=FUNCTION, RotationRules=rules)
    assert "RotationEnabled" not in server.secrets.describe_secret(SecretId=arn)
    assert labels(server.secrets, arn) == before


@pytest.mark.long
def test_a_schedule_rotates_until_it_is_cancelled_or_the_secret_deleted(own_server: Server) -> None:
    secrets = own_server.secrets
    scheduled, cancelled, deleted = arns = [own_server.create_secret() for _ in range(3)]
    for arn in arns:
        own_server.rotate(arn, ScheduleExpression="rate(10 days)")
    secrets.cancel_rotate_secret(SecretId=cancelled)
    secrets.delete_secret(SecretId=deleted)
    first = value(secrets, scheduled)
    own_server.advance("9d")
    assert labels(secrets, scheduled).keys() == {"AWSCURRENT", "AWSPREVIOUS"}
    own_server.advance("1d")
    eventually(lambda: own_server.date(scheduled, "NextRotationDate") == "2030-10-14 23:59:59")
    eventually(lambda: value(secrets, scheduled, VersionStage="AWSPREVIOUS") == first)
    assert [own_server.function.steps(arn) for arn in arns] == [STEPS * 2, STEPS, STEPS]
    assert secrets.describe_secret(SecretId=cancelled)["RotationEnabled"] is False


@pytest.mark.long
@pytest.mark.parametrize("start", ["schedule", "call"])
def test_a_failed_rotation_stays_overdue_until_one_succeeds(own_server: Server, start: str) -> None:
    secrets, behaviours, arn = own_server.secrets, own_server.function.behaviours, own_server.create_secret()
    own_server.rotate(arn, AutomaticallyAfterDays=30)
    eventually(lambda: own_server.overdue_in_prometheus() == ["0"])
    working, behaviours[arn] = behaviours[arn], lambda _name, _event: Response(status=500)
    if start == "schedule":
        own_server.advance("31d")
    else:
        secrets.rotate_secret(SecretId=arn)
    own_server.await_failure()
    due = own_server.date(arn, "NextRotationDate")
    assert due.startswith("2030-10-24 23:59:59" if start == "schedule" else "2030-09-24")
    assert (own_server.overdue_in_cloudwatch(ACCOUNT), own_server.overdue_in_cloudwatch("444455556666")) == ([1], [])
    # Correcting a field of the secret is no rotation.
    secrets.put_secret_value(SecretId=arn, SecretString="corrected")
    assert own_server.date(arn, "NextRotationDate") == due
    behaviours[arn], pending = working, labels(secrets, arn)["AWSPENDING"]
    refused(secrets.rotate_secret, "InvalidRequestException", SecretId=arn)
    await_rotation(secrets, arn, pending)
    assert own_server.date(arn, "NextRotationDate") > own_server.date(arn, "LastRotatedDate")
    eventually(lambda: own_server.overdue_in_prometheus() == ["0"])


@pytest.mark.long
def test_a_rotation_without_a_schedule_is_overdue_until_it_is_cancelled(own_server: Server) -> None:
    secrets, arn = own_server.secrets, own_server.create_secret()
    own_server.function.behaviours[arn] = lambda _name, _event: Response(status=500)
    secrets.rotate_secret(SecretId=arn, RotationLambdaARN=FUNCTION)
    own_server.await_failure()
    assert own_server.date(arn, "NextRotationDate").startswith("2030-09-24")
    secrets.cancel_rotate_secret(SecretId=arn)
    assert "NextRotationDate" not in secrets.describe_secret(SecretId=arn)
    eventually(lambda: own_server.overdue_in_prometheus() == ["0"])


def test_a_restored_secret_does_not_rotate_by_itself(own_server: Server) -> None:
    secrets = own_server.secrets
    restored, scheduled = arns = [own_server.create_secret() for _ in range(2)]
    for arn in arns:
        own_server.rotate(arn, AutomaticallyAfterDays=1)
    secrets.delete_secret(SecretId=restored)
    assert secrets.describe_secret(SecretId=restored)["RotationEnabled"] is False
    secrets.restore_secret(SecretId=restored)
    own_server.advance("2d")
    eventually(lambda: own_server.function.steps(scheduled) == STEPS * 2)
    assert own_server.function.steps(restored) == STEPS
    assert "NextRotationDate" not in secrets.describe_secret(SecretId=restored)
    await_rotation(secrets, restored, secrets.rotate_secret(SecretId=restored)["VersionId"])
    assert own_server.date(restored, "NextRotationDate") == "2030-09-27 23:59:59"


def test_a_secret_disappears_after_its_recovery_window(own_server: Server) -> None:
    arn = own_server.create_secret()
    own_server.secrets.delete_secret(SecretId=arn, RecoveryWindowInDays=7)
    own_server.advance("6d")
    assert own_server.secrets.describe_secret(SecretId=arn)["DeletedDate"]
    own_server.advance("2d")
    refused(own_server.secrets.restore_secret, "ResourceNotFoundException", SecretId=arn)


@pytest.mark.long
def test_old_versions_without_labels_are_deleted(own_server: Server) -> None:
    secrets, arn = own_server.secrets, own_server.create_secret()
    oldest = labels(secrets, arn)["AWSCURRENT"]
    kept = secrets.put_secret_value(SecretId=arn, SecretString="kept", VersionStages=["kept"])["VersionId"]
    for number in range(105):
        secrets.put_secret_value(SecretId=arn, SecretString=str(number))
    assert value(secrets, arn, VersionId=oldest) == "first"
    own_server.advance("2d")
    secrets.put_secret_value(SecretId=arn, SecretString="last")
    refused(secrets.get_secret_value, "ResourceNotFoundException", SecretId=arn, VersionId=oldest)
    assert value(secrets, arn, VersionId=kept) == "kept"


@pytest.mark.parametrize("count", [2, pytest.param(101, marks=pytest.mark.long)])
def test_a_promoted_replica_of_another_account_keeps_its_versions(own_server: Server, count: int) -> None:
    """`count` versions are written before the promotion, and the rest of 103 after it."""
    secrets, kms = own_server.secrets, dev_server.client(own_server.endpoint, "kms", ACCOUNT)
    key, keep = kms.create_key()["KeyMetadata"]["Arn"], [{"Key": "strongroom:keep-versions", "Value": "true"}]
    first = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key, Tags=keep)
    guest = add_foreign_replica(ACCOUNT, first["ARN"], own_server.endpoint)
    for number in range(count):
        secrets.put_secret_value(SecretId="app", SecretString=str(number))
    own_server.advance("2d")
    guest.stop_replication_to_replica(SecretId="copy")
    for number in range(count, 103):
        guest.put_secret_value(SecretId="copy", SecretString=str(number))
    assert value(guest, "copy", VersionId=first["VersionId"]) == "first"


def test_a_replica_of_another_account_keeps_its_versions_without_its_primary(own_server: Server) -> None:
    secrets, kms = own_server.secrets, dev_server.client(own_server.endpoint, "kms", ACCOUNT)
    key, limit = kms.create_key()["KeyMetadata"]["Arn"], [{"Key": "strongroom:max-versions", "Value": "500"}]
    first = secrets.create_secret(Name="app", SecretString="first", KmsKeyId=key, Tags=limit)
    for content in ["second", "third"]:
        secrets.put_secret_value(SecretId="app", SecretString=content)
    guest = add_foreign_replica(ACCOUNT, first["ARN"], own_server.endpoint)
    replica = guest.describe_secret(SecretId="copy")["ARN"]
    secrets.disassociate_cross_account_replica(SecretId="app", CrossAccountReplicaARN=replica)
    secrets.delete_secret(SecretId="app", ForceDeleteWithoutRecovery=True)
    guest.tag_resource(SecretId="copy", Tags=[{"Key": str(number), "Value": ""} for number in range(50)])
    guest.stop_replication_to_replica(SecretId="copy")
    assert len(guest.describe_secret(SecretId="copy")["Tags"]) == 50
    own_server.advance("2d")
    for number in range(100):
        guest.put_secret_value(SecretId="copy", SecretString=str(number))
    assert value(guest, "copy", VersionId=first["VersionId"]) == "first"
