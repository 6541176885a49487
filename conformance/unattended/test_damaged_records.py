"""A damaged record is named and skipped, and nothing is granted or deleted because of it."""

import gzip
import json
import pathlib
import subprocess
from collections.abc import Iterator

import alarms
import boto3
import dev_server
import pytest
from acme_client import fetch
from audited_server import now
from authorities import Authority, policy
from botocore.exceptions import ClientError
from cluster import SUBNETS, ZONES, Cluster
from damaged_rows import SALT, damaged, flip, rows
from deployment import eventually
from managed import Managed, permit_renewal
from nodes import NO_RETRIES
from pages import free_ports
from watched import ACCOUNT, DevServer

DAMAGED = "record_damaged"
VICTIM = "444455556666"
# The tables that a job scans for all accounts soon after a start.
SCANNED = [
    "Timers",
    "SecretTimers",
    "Trails",
    "CertificateAuthorities",
    "Certificates",
    "Revocations",
    "ManagedCertificates",
    "Alarms",
    "AlarmHistory",
    "CustomMetrics",
    "HsmClusters",
    "AuditKeys",
]


class Server(DevServer):
    """A server that delivers trails and serves CRLs."""

    def __init__(self, folder: pathlib.Path) -> None:
        [port], settings = free_ports(1), folder / "delivery.toml"
        settings.write_text('[delivery]\nfolder = "trails"\ninterval_seconds = 1\n')
        (folder / "trails").mkdir()
        super().__init__(folder, "--delivery-config", str(settings), "--crl", f"127.0.0.1:{port}")
        self.crls = f"http://127.0.0.1:{port}"

    def refusal(self, *words: str) -> str:
        done = subprocess.run([self.program, *words, "--data", self.data], capture_output=True, text=True, check=False)
        assert done.returncode == 1, done.stdout + done.stderr
        return done.stdout + done.stderr

    def start_trail(self, account: str) -> None:
        trails = self.connect("cloudtrail", account)
        trails.create_trail(Name="all", S3BucketName=f"logs-{account}")
        trails.start_logging(Name="all")

    def call(self, account: str) -> str:
        """Causes an event, and returns its request ID."""
        return str(self.connect("kms", account).generate_random(NumberOfBytes=1)["ResponseMetadata"]["RequestId"])

    def wait_for_delivery(self, call: str) -> None:
        files = self.folder / "trails"
        eventually(lambda: any(call.encode() in gzip.decompress(it.read_bytes()) for it in files.rglob("*.json.gz")))

    def schedule_deletions(self, account: str) -> tuple[str, str]:
        """Returns a key and a secret that are deleted in a week."""
        kms, secrets = self.connect("kms", account), self.connect("secretsmanager", account)
        key = kms.create_key()["KeyMetadata"]["KeyId"]
        kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
        secret = secrets.create_secret(Name="database", SecretString="value")["ARN"]
        secrets.delete_secret(SecretId=secret, RecoveryWindowInDays=7)
        return key, secret

    def has_key(self, account: str, key: str) -> bool:
        return key in {found["KeyId"] for found in self.connect("kms", account).list_keys()["Keys"]}

    def has_secrets(self, account: str) -> bool:
        return bool(self.connect("secretsmanager", account).list_secrets(IncludePlannedDeletion=True)["SecretList"])


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    server = Server(tmp_path_factory.mktemp("d"))
    with server.running():
        yield server


def test_every_job_continues_for_other_accounts_after_a_start_with_damage(server: Server) -> None:
    lost_key, _ = server.schedule_deletions(VICTIM)
    server.start_trail(VICTIM)
    lost_authority = Authority.root(server.connect("acm-pca", VICTIM))
    lost_authority.revoke(lost_authority.issue())
    Managed.request(server.connect("acm", VICTIM), lost_authority)
    cloudwatch = server.connect("cloudwatch", VICTIM)
    cloudwatch.put_metric_alarm(**alarms.alarm("lost"))
    cloudwatch.put_metric_data(Namespace="Test", MetricData=[{"MetricName": "lost", "Value": 1}])
    built_in = rows(server.data, "HsmClusters")
    server.connect("cloudhsmv2", VICTIM).create_cluster(HsmType="hsm2m.medium", SubnetIds=SUBNETS)
    eventually(lambda: all(rows(server.data, table) - built_in for table in SCANNED))
    lost = {table: rows(server.data, table) - built_in for table in SCANNED}

    key, secret = server.schedule_deletions(ACCOUNT)
    server.start_trail(ACCOUNT)
    retired = Authority.pending(server.connect("acm-pca"), "Retired")
    retired.call("delete_certificate_authority", PermanentDeletionTimeInDays=7)
    server.stop()
    flip(server.data, [row for found in lost.values() for row in found], SALT)
    server.start()
    sequence = json.loads(server.operate("anchor", "show", "--json"))["store"]["sequence"]
    server.operate("anchor", "accept", "--store", str(sequence), "--reason", "a test")
    server.watch.wait_for(DAMAGED, f" Timers/{VICTIM}/us-east-1/{lost_key} ", "restore a backup")
    server.watch.wait_for(DAMAGED, f"SecretTimers/{VICTIM}/us-east-1/database ")

    # Deletions that the jobs now reach must get a new waiting period too.
    dev_server.advance(server.endpoint, 8)
    held = server.operate("resume", "--yes")
    assert all(name in held for name in (key, secret, retired.arn, lost_key)), held
    server.wait_for_delivery(server.call(ACCOUNT))
    assert server.has_key(ACCOUNT, key) and server.has_secrets(ACCOUNT)
    assert server.has_key(VICTIM, lost_key) and server.has_secrets(VICTIM)
    cluster = Cluster(server)
    cluster.add_hsm(ZONES[0])
    cluster.wait("UNINITIALIZED", 1)

    dev_server.advance(server.endpoint, 31)
    eventually(lambda: not server.has_key(ACCOUNT, key) and not server.has_secrets(ACCOUNT))
    eventually(lambda: not retired.client.list_certificate_authorities()["CertificateAuthorities"])
    eventually(lambda: not server.has_key(VICTIM, lost_key) and not server.has_secrets(VICTIM))
    del lost["Timers"], lost["SecretTimers"]
    server.watch.wait_for(DAMAGED, f"CertificateAuthorities/{VICTIM}/us-east-1/{lost_authority.id} ")
    for table, found in lost.items():
        server.watch.wait_for(DAMAGED, min(found).hex())
        assert found <= rows(server.data, table)
    server.watch.wait_for_absence("job_failing")
    server.operate("audit", "verify")

    server.stop()
    flip(server.data, rows(server.data, "Restores"))
    server.start()
    server.watch.wait_for(DAMAGED, "Restores", "strongroom resume")
    server.operate("domain", "confirm-clock")
    server.operate("resume", "--yes")
    server.watch.wait_for_absence("restore_hold")
    server.wait_for_delivery(server.call(ACCOUNT))


def test_timers_and_domain_time_are_rebuilt(server: Server) -> None:
    key, _ = server.schedule_deletions(ACCOUNT)
    server.stop()
    flip(server.data, [row for table in ("Timers", "SecretTimers", "Clock") for row in rows(server.data, table)])
    server.start()
    server.watch.wait_for(DAMAGED, "Clock", "confirm-clock")
    server.operate("domain", "confirm-clock")
    server.watch.wait_for_absence(DAMAGED)
    assert server.has_key(ACCOUNT, key) and server.has_secrets(ACCOUNT)
    dev_server.advance(server.endpoint, 8)
    eventually(lambda: not server.has_key(ACCOUNT, key) and not server.has_secrets(ACCOUNT))


def test_backups_of_a_record_that_nobody_reads_displace_no_sound_one(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder, backups = tmp_path_factory.mktemp("d"), tmp_path_factory.mktemp("b")
    with DevServer(folder, "--backup-folder", str(backups), "--backup-keep", "1").running() as server:

        def back_up() -> set[pathlib.Path]:
            dev_server.advance(server.endpoint, 2)
            return set(backups.glob("*.backup"))

        server.connect("kms").create_key()
        [sound] = back_up()
        with damaged(server.data, rows(server.data, "Keys")):
            first, second = back_up(), back_up()
            assert first & second == {sound} and len(second) == 2
            server.watch.wait_for(DAMAGED, "Keys")
        server.watch.wait_for_absence(DAMAGED)
        [repaired] = back_up()
        assert server.log().index(repaired.name) < server.log().rindex(sound.name)


@pytest.mark.long
def test_known_damage_is_reported_after_every_restart(tmp_path_factory: pytest.TempPathFactory) -> None:
    with DevServer(tmp_path_factory.mktemp("u")).running() as server:
        secrets = server.connect("secretsmanager")
        secrets.create_secret(Name="shop/db", SecretString="value")
        server.stop()
        values, segment = rows(server.data, "SecretValues"), max((server.data / "audit").glob("*.log"))
        intact = segment.read_bytes()
        flip(server.data, values)
        middle = len(intact) // 2
        segment.write_bytes(intact[:middle] + bytes([intact[middle] ^ 1]) + intact[middle + 1 :])
        server.start()
        with pytest.raises(ClientError):
            secrets.get_secret_value(SecretId="shop/db")
        saved = server.data / "damage.json"
        eventually(lambda: saved.exists() and json.loads(saved.read_text())["rows"])
        for _ in range(3):
            server.connect("kms").generate_random(NumberOfBytes=1)
            segment.touch()
            server.restart()
            assert {"audit_damaged", "record_damaged"} <= {it["name"] for it in server.status()["conditions"]}
        server.stop()
        flip(server.data, values)
        segment.write_bytes(intact)
        server.start()
        assert not {"audit_damaged", "record_damaged"} & {it["name"] for it in server.status()["conditions"]}


def test_a_root_key_that_is_not_listed_does_not_authenticate(server: Server) -> None:
    iam = server.connect("iam")
    key = iam.create_access_key()["AccessKey"]
    session = boto3.Session(key["AccessKeyId"], key["SecretAccessKey"], region_name="us-east-1")
    kms = session.client("kms", endpoint_url=server.endpoint, config=NO_RETRIES)
    kms.list_keys()
    with damaged(server.data, rows(server.data, "AccessKeys")):
        assert iam.list_access_keys()["AccessKeyMetadata"] == []
        with pytest.raises(ClientError, match="damaged"):
            kms.list_keys()


def test_crls_and_renewals_continue_and_no_crl_omits_a_revocation(server: Server) -> None:
    lost = Authority.pending(server.connect("acm-pca", VICTIM), "Lost")
    waiting = Managed.due_soon(server.connect("acm", VICTIM), lost)
    authority = Authority.root(server.connect("acm-pca"))
    revoked = authority.issue()
    authority.revoke(revoked)
    with damaged(server.data, rows(server.data, "Revocations")):
        # After a change of the CA, all its revocations are read again.
        authority.call("update_certificate_authority", Status="DISABLED")
        server.watch.wait_for("crl_unavailable", authority.arn, "damaged record")
        server.watch.wait_for(DAMAGED, f"Revocations/{authority.id}")
        assert fetch(authority.crl_url(server.crls)).status >= 500
        assert lost.revoked(server.crls) == set()
    assert authority.revoked(server.crls) == {revoked.serial_number}

    with damaged(server.data, rows(server.data, "CertificateAuthorities")):
        sound = Authority.pending(server.connect("acm-pca", "777788889999"), "Sound")
        managed = Managed.due_soon(server.connect("acm", "777788889999"), sound)
        permit_renewal(sound)
        managed.wait_for_renewal("SUCCESS")
    permit_renewal(lost)
    waiting.wait_for_renewal("SUCCESS")
    server.watch.wait_for_absence(DAMAGED)


@pytest.mark.long
def test_a_damaged_trail_loses_no_event_and_delays_no_other(server: Server) -> None:
    server.start_trail(VICTIM)
    server.wait_for_delivery(server.call(VICTIM))
    with damaged(server.data, rows(server.data, "Trails"), SALT):
        cause = server.watch.wait_for(DAMAGED, f"Trails/{VICTIM}/us-east-1/all ")["cause"]
        waiting = server.call(VICTIM)
        server.start_trail(ACCOUNT)
        eventually(lambda: cause in server.log())
        server.wait_for_delivery(server.call(ACCOUNT))
        assert "damaged" in server.refusal("audit", "prune", "--before", now())
        assert server.log().count(cause) == 1
    server.wait_for_delivery(waiting)
    server.watch.wait_for_absence(DAMAGED)


@pytest.mark.long
@pytest.mark.parametrize("table", ["Secrets", "SecretValues", "SecretTimers"])
def test_a_secret_is_deleted_once_its_records_are_repaired(server: Server, table: str) -> None:
    server.schedule_deletions(VICTIM)
    with damaged(server.data, rows(server.data, table), SALT):
        server.schedule_deletions(ACCOUNT)
        dev_server.advance(server.endpoint, 8)
        eventually(lambda: not server.has_secrets(ACCOUNT))
        server.watch.wait_for(DAMAGED, f" {table}/")
    eventually(lambda: not server.has_secrets(VICTIM))
    server.watch.wait_for_absence(DAMAGED)


def test_a_damaged_key_keeps_its_domain_key(server: Server) -> None:
    kms = server.connect("kms", VICTIM)
    blob = kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["KeyId"], Plaintext=b"data")["CiphertextBlob"]
    iam = server.connect("iam", VICTIM)
    iam.create_user(UserName="lost")
    iam.create_access_key(UserName="lost")
    lost = rows(server.data, "Keys") | rows(server.data, "AccessKeys")
    with damaged(server.data, lost):
        assert server.connect("iam").list_access_keys()["AccessKeyMetadata"] == []
        assert f"{len(lost)} left" in server.operate("domain", "rotate")
        assert "repair it first" in server.refusal("domain", "retire", "1")
    assert " 0 left" in server.operate("domain", "rotate")
    server.operate("domain", "retire", "1")
    assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == b"data"


def test_a_damaged_policy_or_guardrail_grants_nothing(server: Server) -> None:
    allow = {"Action": "*", "Resource": "*"}
    deny = {"Effect": "Deny", "Action": "kms:Encrypt", "Resource": "*"}
    root = {"Principal": {"AWS": ACCOUNT}}
    keys = {
        ("Policies", ACCOUNT): server.connect("kms").create_key(Policy=policy(allow | root, deny | root)),
        ("Accounts", VICTIM): server.connect("kms", VICTIM).create_key(),
    }
    (server.folder / "guardrail").write_text(policy(allow, deny))
    server.operate("account", "guardrail", "set", "--account", VICTIM, "guardrail")
    for (table, account), key in keys.items():
        with damaged(server.data, rows(server.data, table)):
            with pytest.raises(ClientError, match="stored data is damaged"):
                server.connect("kms", account).encrypt(KeyId=key["KeyMetadata"]["Arn"], Plaintext=b"data")
            server.watch.wait_for(DAMAGED, f"{table}/{account}")
