"""The conditions of keys, secrets, certificate authorities, HSM clusters and deliveries."""

import contextlib
import datetime
import errno
import os
import pathlib
import socket
import subprocess
from collections.abc import Iterator

import alarms
import dev_server
import importing
import pytest
from authorities import Authority, days
from cluster import ZONES, Cluster
from deployment import eventually
from etcd import Authority as Issuer
from fake_proxy import FakeProxy, self_signed
from key_stores import HOST, Store, patient, proxy_settings
from moved_clock import MovedClock
from pages import free_ports
from watched import ACCOUNT, DevServer, assert_healthy

pytestmark = pytest.mark.long

DAY = 86400


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return tmp_path_factory.mktemp("u")


@pytest.fixture
def server(folder: pathlib.Path) -> Iterator[DevServer]:
    with DevServer(folder).running() as server:
        yield server


@pytest.fixture(scope="module")
def _clock(tmp_path_factory: pytest.TempPathFactory) -> MovedClock:
    return MovedClock(tmp_path_factory.mktemp("c"))


@pytest.fixture
def clock(_clock: MovedClock) -> MovedClock:
    _clock.set_ahead(0)
    return _clock


@contextlib.contextmanager
def small_disk(path: pathlib.Path) -> Iterator[None]:
    path.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m,mode=700", "tmpfs", path], check=False).returncode:
        pytest.skip("mounting a small disk needs root")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def fill(path: pathlib.Path) -> None:
    with path.open("wb", buffering=0) as filler, pytest.raises(OSError, match=rf"Errno {errno.ENOSPC}\b"):
        for _ in range(1024):
            filler.write(bytes(1 << 16))


def test_imported_material_is_reported_before_and_after_its_expiry(server: DevServer) -> None:
    kms, material = server.connect("kms"), os.urandom(32)
    key = importing.external_key(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=31)
    importing.fill(kms, key, material, "RSAES_OAEP_SHA_256", valid_to=end)
    assert_healthy(server)
    dev_server.advance(server.endpoint, 2)
    server.watch.wait_for("key_material_expiring", f"{key} expires at {end:%Y-%m-%d}")
    dev_server.advance(server.endpoint, 30)
    server.watch.wait_for("key_material_expired", key)
    server.watch.wait_for_absence("key_material_expiring")
    server.restart()
    assert "key_material_expired" in server.operate("status", "--json")
    kms.schedule_key_deletion(KeyId=key)
    assert_healthy(server)
    kms.cancel_key_deletion(KeyId=key)
    server.watch.wait_for("key_material_expired", key)
    importing.fill(kms, key, material, "RSAES_OAEP_SHA_256")
    server.watch.wait_for_absence("key_material_expired")
    kms.delete_imported_key_material(KeyId=key)
    server.restart()
    assert_healthy(server)


def test_the_material_of_a_key_that_is_pending_deletion_may_expire(server: DevServer) -> None:
    kms = server.connect("kms")
    key = importing.external_key(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=3)
    importing.fill(kms, key, os.urandom(32), "RSAES_OAEP_SHA_256", valid_to=end)
    server.watch.wait_for("key_material_expiring", key, "schedule the key's deletion")
    kms.schedule_key_deletion(KeyId=key)
    assert_healthy(server)
    kms.cancel_key_deletion(KeyId=key)
    server.watch.wait_for("key_material_expiring", key)


def test_events_that_wait_for_domain_time_are_overdue(folder: pathlib.Path, clock: MovedClock) -> None:
    server = DevServer(folder)
    server.program = clock.program
    with server.running():
        kms = server.connect("kms")
        rotated, deleted = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
        kms.enable_key_rotation(KeyId=rotated, RotationPeriodInDays=90)
        kms.schedule_key_deletion(KeyId=deleted)
        assert_healthy(server)
        clock.set_ahead(100 * DAY)
        server.watch.wait_for("clocks_disagree", "ahead")
        server.watch.wait_for("deletion_held", "jumped")
        server.watch.wait_for("key_rotation_overdue", rotated)
        server.watch.wait_for("key_deletion_overdue", deleted)
        server.operate("domain", "confirm-clock")
        for name in ("clocks_disagree", "deletion_held", "key_rotation_overdue", "key_deletion_overdue"):
            server.watch.wait_for_absence(name)


def test_a_certificate_authority_and_its_crl(server: DevServer) -> None:
    authority, kms = Authority.pending(server.connect("acm-pca"), "Root"), server.connect("kms")
    authority.install(authority.issue(authority.csr(), "RootCACertificate", Validity=days(29)))
    server.watch.wait_for("ca_expiring", authority.arn)
    # A CRL lives for only seven days.
    server.watch.wait_for_absence("crl_expiring")

    kms.disable_key(KeyId=authority.id)
    server.watch.wait_for("crl_expiring", authority.arn, authority.id)
    server.restart()
    server.watch.wait_for("crl_unavailable", authority.arn)
    kms.enable_key(KeyId=authority.id)
    server.watch.wait_for_absence("crl_unavailable")

    dev_server.advance(server.endpoint, 30)
    server.watch.wait_for("ca_expired", authority.arn)
    authority.call("delete_certificate_authority")
    server.watch.wait_for_absence("ca_expired")


def test_the_certificates_and_backups_of_an_hsm_cluster(folder: pathlib.Path, clock: MovedClock) -> None:
    server = DevServer(folder)
    server.program = clock.program
    with small_disk(server.data), server.running():
        cluster = Cluster(server)
        cluster.begin(ZONES[:1])
        Issuer(folder).renew(datetime.timedelta(days=3))
        cluster.command("cluster", "mtls", "register-trust-anchor", "--path", "ca.pem", **cluster.admin)
        # An HSM reports its trust anchors when it starts, and then once a minute.
        server.restart()
        server.watch.wait_for("hsm_certificate_expiring", f"a client CA of {cluster.id}")

        fill(server.data / "filler")
        server.watch.wait_for("disk_full", str(server.data))
        # The cluster's own certificate lasts for 3,652 days.
        clock.set_ahead(3640 * DAY)
        server.watch.wait_for("hsm_certificate_expiring", f"the certificate of {cluster.id}")
        server.watch.wait_for("hsm_certificate_expired", cluster.id)
        server.watch.wait_for("hsm_backup_overdue", cluster.id)

        (server.data / "filler").unlink()
        server.watch.wait_for_absence("disk_full")
        server.restart()
        server.watch.wait_for_absence("hsm_backup_overdue")


def test_a_key_store_that_is_disconnected_or_whose_proxy_is_gone(folder: pathlib.Path) -> None:
    [port], (certificate, key) = free_ports(1), self_signed(folder, "proxy", HOST)
    options = ["--xks-ca", str(certificate), "--xks-endpoint", f"https://{HOST}=127.0.0.1:{port}"]
    with DevServer(folder, *options).running() as server:
        with FakeProxy(certificate, key, port):
            store = Store(patient(server.connect("kms")), **proxy_settings())
            # A new store is disconnected, but has no keys.
            assert_healthy(server)
            store.connect()
            store.create_key()
        # Stores are checked after unsealing, and then once a minute.
        server.restart()
        server.watch.wait_for("key_store_failing", "fails its checks with XKS_PROXY_NOT_REACHABLE")
        assert store.state() == "CONNECTED"

        store.disconnect()
        server.watch.wait_for("key_store_disconnected", store.id)
        server.watch.wait_for_absence("key_store_failing")
        store.connect("XKS_PROXY_NOT_REACHABLE")
        server.watch.wait_for("key_store_failing", "failed with XKS_PROXY_NOT_REACHABLE")


def test_a_failed_rotation_of_a_secret(folder: pathlib.Path) -> None:
    function = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:rotate"
    with alarms.webhook() as runner, DevServer(folder, "--rotation", f"{function}={runner.url}").running() as server:
        runner.status = 500
        secrets = server.connect("secretsmanager")
        secrets.create_secret(Name="database", SecretString="first")
        secrets.rotate_secret(SecretId="database", RotationLambdaARN=function)

        def has_given_up() -> bool:
            dev_server.advance(server.endpoint, 1)
            return "strongroom_secret_rotations_overdue 1" in server.metrics()

        eventually(has_given_up)
        server.watch.wait_for("secret_rotation_overdue", f"database of account {ACCOUNT}")
        secrets.cancel_rotate_secret(SecretId="database")
        server.watch.wait_for_absence("secret_rotation_overdue")


def test_a_secret_that_is_nearly_full(server: DevServer) -> None:
    secrets, tag = server.connect("secretsmanager"), "strongroom:keep-versions"
    secrets.create_secret(Name="database", Tags=[{"Key": tag, "Value": "true"}])
    secrets.untag_resource(SecretId="database", TagKeys=[tag])
    for number in range(800):
        secrets.put_secret_value(SecretId="database", SecretString=str(number))
    server.restart()
    server.watch.wait_for("secret_nearly_full", "takes only 200 more")
    secrets.tag_resource(SecretId="database", Tags=[{"Key": tag, "Value": "newest"}])
    server.watch.wait_for_absence("secret_nearly_full")


def test_a_failed_replica_of_a_secret(server: DevServer) -> None:
    secrets, regions = server.connect("secretsmanager"), [{"Region": "eu-west-1"}]
    abroad = dev_server.client(server.endpoint, "secretsmanager", ACCOUNT, region="eu-west-1")
    abroad.create_secret(Name="database", SecretString="in the way")
    created = secrets.create_secret(Name="database", SecretString="first", AddReplicaRegions=regions)
    assert [replica["Status"] for replica in created["ReplicationStatus"]] == ["Failed"]
    server.restart()
    server.watch.wait_for("secret_replica_failed", f"database of account {ACCOUNT} in us-east-1")
    secrets.replicate_secret_to_regions(
        SecretId="database", AddReplicaRegions=regions, ForceOverwriteReplicaSecret=True
    )
    server.watch.wait_for_absence("secret_replica_failed")


def test_a_trail_without_a_destination(server: DevServer) -> None:
    trails = server.connect("cloudtrail")
    objects = [{"DataResources": [{"Type": "AWS::S3::Object", "Values": ["arn:aws:s3"]}]}]
    trails.create_trail(Name="objects", S3BucketName="logs")
    trails.put_event_selectors(TrailName="objects", EventSelectors=objects)
    trails.start_logging(Name="objects")
    trail = trails.create_trail(Name="all", S3BucketName="logs")["TrailARN"]
    trails.start_logging(Name=trail)
    server.watch.wait_for("trail_delivery_failing", f"no destination for {trail}")
    trails.stop_logging(Name=trail)
    server.watch.wait_for_absence("trail_delivery_failing")


def test_deliveries_that_keep_failing(folder: pathlib.Path) -> None:
    topic, syslog = alarms.topic(ACCOUNT), folder / "syslog.sock"
    (folder / "delivered").mkdir()
    (folder / "delivered/logs").write_text("not a folder")
    configuration = f'[delivery]\nfolder = "delivered"\ninterval_seconds = 1\nsyslog = {{ socket = "{syslog}" }}\n'
    (folder / "delivery.toml").write_text(configuration)
    with alarms.webhook() as receiver:
        receiver.status = 503
        options = ["--delivery-config", str(folder / "delivery.toml"), "--webhook", f"{topic}={receiver.url}"]
        with DevServer(folder, *options).running() as server:
            trails, cloudwatch = server.connect("cloudtrail"), server.connect("cloudwatch")
            trail = trails.create_trail(Name="all", S3BucketName="logs")["TrailARN"]
            trails.start_logging(Name=trail)
            cloudwatch.put_metric_alarm(**alarms.alarm("manual", AlarmActions=[topic]))
            cloudwatch.set_alarm_state(AlarmName="manual", StateValue="ALARM", StateReason="a test")
            server.watch.wait_for("webhook_delivery_failing", f"{topic} failed: The webhook returned HTTP status 503")
            server.watch.wait_for("trail_delivery_failing", trail)
            server.watch.wait_for("syslog_delivery_failing", "the receiver failed")

            receiver.status = 200
            (folder / "delivered/logs").unlink()
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as daemon:
                daemon.bind(str(syslog))
                daemon.setblocking(False)

                def has_recovered() -> bool:
                    with contextlib.suppress(BlockingIOError):
                        while daemon.recv(1 << 16):
                            pass
                    return 'condition="syslog_delivery_failing",severity="warning"} 0' in server.metrics()

                eventually(has_recovered)
            server.watch.wait_for_absence("webhook_delivery_failing")
            server.watch.wait_for_absence("trail_delivery_failing")
