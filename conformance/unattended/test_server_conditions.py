"""The conditions of a server's files, processes, store and unseal sources."""

import contextlib
import ctypes
import datetime
import functools
import json
import mmap
import os
import pathlib
import platform
import re
import resource
import signal
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing

import deployment
import pytest
from deployment import Deployment, eventually
from etcd import Authority
from pages import free_ports
from slot_tokens import KNOWN_KEY, PIN, SoftToken
from slots import SHARES, Server, running_server
from swtpm import Swtpm
from watched import DevServer, Watch, assert_healthy

DAY = datetime.timedelta(days=1)
EXPIRING, EXPIRED = "tls_certificate_expiring", "tls_certificate_expired"
MEMFD_SECRET = 447


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return tmp_path_factory.mktemp("u")


@pytest.fixture
def server(folder: pathlib.Path) -> Iterator[Server]:
    with running_server(folder) as server:
        yield server


def reload(server: Server) -> None:
    server.node.process.send_signal(signal.SIGHUP)


@pytest.mark.long
def test_the_certificate_in_use_is_announced_30_days_ahead(server: Server, folder: pathlib.Path) -> None:
    node, watch, authority = server.node, Watch.of(server.node), Authority(folder)
    authority.issue("api", 29 * DAY)
    node.settings["tls"] = {"certificate": "../api.pem", "key": "../api.key"}
    node.configure()
    server.restart()
    watch.wait_for(EXPIRING, "api.pem expires at ")

    (folder / "api.pem").write_text("no certificate")
    reload(server)
    watch.wait_for("file_not_renewed", "api.pem")
    watch.wait_for(EXPIRING)

    authority.issue("api", -DAY)
    reload(server)
    watch.wait_for(EXPIRED, "api.pem expired at ")

    authority.issue("api", 31 * DAY)
    reload(server)
    for name in (EXPIRED, EXPIRING, "file_not_renewed"):
        watch.wait_for_absence(name)

    authority.issue("api", 3 * DAY)
    node.settings["tls"]["expiry_notice_hours"] = 48
    node.configure()
    server.restart()
    assert_healthy(node)
    node.stop()
    node.settings["tls"]["expiry_notice_hours"] = 0
    node.configure()
    assert "expiry_notice_hours must be at least 1" in node.command("serve", status=1)


@pytest.mark.long
def test_the_certificates_of_other_listeners_and_peers_are_announced(server: Server, folder: pathlib.Path) -> None:
    node, watch, authority = server.node, Watch.of(server.node), Authority(folder)
    names = ("proxy", "clients", "peers", "identity")
    for name in (*names, "gateway"):
        authority.issue(name, 3 * DAY)
    for name, text in [("credentials", f"{'A' * 20}:{'a' * 43}"), ("password", "correct horse")]:
        (folder / name).touch(0o600)
        (folder / name).write_text(text)
    node.nodes.more_configuration = f"""
        [[service]]
        principal = "s3.amazonaws.com"
        socket = "s3.sock"
        [[xks_endpoint]]
        uri = "https://xks.example.com"
        address = "127.0.0.1:{free_ports(1)[0]}"
        ca = "../peers.pem"
        certificate = "../identity.pem"
        key = "../identity.key"
        [xks_proxy]
        listen = "127.0.0.1:0"
        certificate = "../proxy.pem"
        key = "../proxy.key"
        client_certificates = {{ ca = "../clients.pem", common_names = ["client"] }}
        [[xks_proxy.key_store]]
        cluster = "cluster-234567abcde"
        user = "xks"
        credentials_file = "../credentials"
        password_file = "../password"
    """
    node.configure()
    server.restart()
    for name in names:
        watch.wait_for(EXPIRING, f"{name}.pem")

    with Deployment(folder) as site:
        options = ["--folder", "objects", "--certificate", "gateway.pem", "--key", "gateway.key"]
        site.gateway(*options, data="a/data")
        watch.wait_for(EXPIRING, "in the S3 gateway, a certificate in gateway.pem")
        watch.wait_for_absence("gateway_down")
    watch.wait_for("gateway_down", next_step="strongroom s3")


@pytest.mark.long
def test_an_unseal_file_that_would_fail_is_reported_while_the_server_is_open(server: Server) -> None:
    watch, shares = Watch.of(server.node), server.file("initial").read_text()
    server.file("initial").unlink()
    reload(server)
    watch.wait_for("auto_unseal_failing", "[seal] file")

    server.keep("initial", shares)
    server.add("other", *SHARES)
    server.remove("other")
    server.keep("initial", server.file("other").read_text())
    reload(server)
    watch.wait_for("auto_unseal_failing", "does not unseal this domain")

    server.keep("initial", shares)
    reload(server)
    watch.wait_for_absence("auto_unseal_failing")
    server.check_data()


@pytest.mark.long
def test_a_changed_unseal_file_is_checked_and_tried_without_a_signal(server: Server) -> None:
    node, watch, shares = server.node, Watch.of(server.node), server.file("initial").read_text()

    def update_like_kubernetes(name: str, secret: str) -> None:
        server.file("link").symlink_to(server.keep(name, secret))
        server.file("link").replace(server.file("initial"))

    server.add("other", *SHARES)
    server.remove("other")
    removed = server.file("other").read_text()
    # The periodic check, a minute after the start, can explain only one of these changes.
    for _ in range(2):
        update_like_kubernetes("right", shares)
        watch.wait_for_absence("auto_unseal_failing")
        update_like_kubernetes("wrong", removed)
        watch.wait_for("auto_unseal_failing", "does not unseal this domain")

    node.stop()
    node.spawn()
    eventually(lambda: "the server stays sealed" in node.log())
    update_like_kubernetes("corrected", shares)
    node.wait_until_ready()
    server.check_data()


def test_each_device_is_checked_although_another_source_works(server: Server, folder: pathlib.Path) -> None:
    watch = Watch.of(server.node)
    with Swtpm(folder / "tpm") as tpm, SoftToken(folder / "token") as token:
        token.start(PIN)
        server.configure(file="initial", tpm=tpm, token=token)
        server.add("attended", "--tpm", "--ask-pin", secret="a PIN")
        server.add("tpm", "--tpm", "--pcrs", "7")
        server.add("token", "--pkcs11", KNOWN_KEY)
        tpm.extend(7)
        token.start("a wrong PIN")
        reload(server)
        watch.wait_for("auto_unseal_failing", "slot tpm: the TPM's PCRs have changed")
        watch.wait_for("auto_unseal_failing", "slot token: ")

        server.remove("tpm")
        reload(server)
        eventually(lambda: "slot tpm" not in str(server.node.status()["conditions"]))
        assert (tpm.failed_logins(), token.failed_logins()) == (0, 1)
        token.start(PIN)
        reload(server)
        watch.wait_for_absence("auto_unseal_failing")


@pytest.mark.long
def test_processes_that_keep_failing(folder: pathlib.Path) -> None:
    with DevServer(folder).running() as server:

        def has_restarted(failures: int) -> bool:
            process = server.status()["key_process"]
            return bool(process["failures"] == failures and process["state"] == "running")

        for failures in (1, 2, 3):
            os.kill(server.key_process(), signal.SIGKILL)
            eventually(functools.partial(has_restarted, failures))
        server.watch.wait_for("crash_loop", "the key process")

        (server.data / "s3").write_text("not a folder")
        s3 = deployment.client(server.endpoint)
        with pytest.raises(s3.exceptions.ClientError):
            s3.list_buckets()
        server.watch.wait_for("gateway_down", "failing")


@pytest.mark.long
def test_an_audit_log_that_cannot_be_written(folder: pathlib.Path) -> None:
    server, wrapper = DevServer(folder), folder / "without-sigxfsz"
    wrapper.write_text(f'#!/bin/sh\ntrap "" XFSZ\nexec {server.program} "$@"')
    wrapper.chmod(0o700)
    server.program = str(wrapper)
    with server.running():
        kms, limits = server.connect("kms"), resource.getrlimit(resource.RLIMIT_FSIZE)
        # A failed write to the store ends the server, so the limit must lie beyond what the store uses.
        key, limit = kms.create_key()["KeyMetadata"]["KeyId"], 2 << 20
        while max(path.stat().st_size for path in (server.data / "audit").glob("*.log")) <= limit:
            kms.encrypt(KeyId=key, Plaintext=b"a", EncryptionContext={"padding": os.urandom(3000).hex()})
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (limit, limits[1]))
        with pytest.raises(kms.exceptions.KMSInternalException, match="audit record"):
            kms.generate_random(NumberOfBytes=1)
        server.watch.wait_for("audit_stalled", "the last write")
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, limits)
        kms.generate_random(NumberOfBytes=1)
        server.watch.wait_for_absence("audit_stalled")


@pytest.mark.long
def test_a_damaged_segment_and_public_keys_that_cannot_be_written(folder: pathlib.Path) -> None:
    with DevServer(folder).running() as server:
        kms, audit = server.connect("kms"), server.data / "audit"
        for _ in range(20):
            kms.generate_random(NumberOfBytes=1)
        server.stop()
        segment = max(path for path in audit.iterdir() if path.name[0].isdigit())
        intact = segment.read_bytes()
        damaged = bytearray(intact)
        damaged[len(damaged) // 2] ^= 0xFF
        segment.write_bytes(damaged)
        (audit / "keys").rename(folder / "keys")
        (audit / "keys").write_text("not a folder")
        server.start()
        server.watch.wait_for("job_failing", "the public keys in audit/keys")
        server.watch.wait_for("audit_damaged", segment.name)
        segment.write_bytes(intact)
        server.watch.wait_for_absence("audit_damaged")


@pytest.mark.long
def test_an_object_folder_that_fills(folder: pathlib.Path) -> None:
    disk = folder / "disk"
    disk.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=74m,mode=700", "tmpfs", disk], check=False).returncode:
        pytest.skip("mounting a small disk needs root")
    with Deployment(folder) as site, DevServer(folder, "--service", "s3.amazonaws.com=s3.sock").running() as server:
        site.callback(subprocess.check_call, ["umount", "--lazy", str(disk)])
        site.gateway("--folder", disk / "objects", data=str(server.data))
        # The gateway keeps 64 MiB in reserve.
        room = os.statvfs(disk).f_bavail * os.statvfs(disk).f_frsize - (64 << 20)
        (disk / "filler").write_bytes(bytes(room - (1 << 20)))
        server.watch.wait_for("disk_filling", "object store has little space left")
        (disk / "filler").write_bytes(bytes(room + (1 << 20)))
        server.watch.wait_for("object_store_failing", "is full")
        (disk / "filler").unlink()
        server.watch.wait_for_absence("object_store_failing")


@pytest.mark.long
def test_a_remote_object_store_that_is_away(folder: pathlib.Path) -> None:
    (folder / "store").mkdir()
    store = DevServer(folder / "store")
    with Deployment(folder) as site, DevServer(folder, "--service", "s3.amazonaws.com=s3.sock").running() as server:
        _, endpoint = site.gateway(*site.store_options(store.endpoint, ("test", "test")), data=str(server.data))
        s3 = deployment.client(endpoint)
        with pytest.raises(s3.exceptions.ClientError, match="ServiceUnavailable"):
            s3.create_bucket(Bucket="photos")
        server.watch.wait_for("object_store_failing", "cannot be used")
        with store.running():
            server.watch.wait_for_absence("object_store_failing")


def test_a_store_that_lost_a_record(folder: pathlib.Path) -> None:
    with DevServer(folder).running() as server:
        server.connect("kms").create_key()
        server.stop()
        with closing(sqlite3.connect(server.data / "store.db")) as store, store:
            # The built-in HSM cluster, in table 53.
            store.execute("DELETE FROM kv WHERE key = (SELECT max(key) FROM kv WHERE key < x'36')")
        server.start()
        server.watch.wait_for("anchor_mismatch", "rolled back, removed or added")
        server.watch.wait_for("sealed", "anchor")

        sequence = json.loads(server.operate("anchor", "show", "--json"))["store"]["sequence"]
        server.operate("anchor", "accept", "--store", str(sequence), "--reason", "a test")
        server.watch.wait_for_absence("anchor_mismatch")
        server.watch.wait_for("store_damaged")
        server.watch.wait_for("deletion_held", "cannot be read")
        server.watch.wait_for("job_failing", "keeps failing: the stored data is damaged")
        server.watch.wait_for("hsm_down", "failing")


@contextlib.contextmanager
def all_secret_memory_of(user: int) -> Iterator[None]:
    libc, size = ctypes.CDLL(None), 8 << 20
    os.setresuid(user, -1, -1)
    try:
        descriptor = libc.syscall(MEMFD_SECRET, 0)
        os.ftruncate(descriptor, size)
        with mmap.mmap(descriptor, size) as memory, open("/dev/zero", "rb", buffering=0) as zeros:
            os.close(descriptor)
            # The read ends at the first page that the kernel refuses.
            zeros.readinto(memory)
            os.setresuid(0, -1, -1)
            yield
    finally:
        os.setresuid(0, -1, -1)


@pytest.mark.long
def test_secret_memory_that_another_process_takes(folder: pathlib.Path) -> None:
    if os.geteuid() != 0 or [int(part) for part in re.findall(r"\d+", platform.release())[:2]] < [7, 3]:
        pytest.skip("this needs root, and a kernel that limits the secret memory of each user")
    server, user, wrapper = DevServer(folder), 60_000 + os.getpid() % 5_000, folder / "as-user"
    limits = "--bounding-set=-ipc_lock,-sys_resource --securebits=+no_setuid_fixup"
    wrapper.write_text(
        f'#!/bin/sh\nexec prlimit --memlock=8388608 setpriv --ruid={user} {limits} {server.program} "$@"'
    )
    wrapper.chmod(0o700)
    server.program = str(wrapper)
    with server.running():
        if not dict(server.status()["protections"])["root-keys-secret"]:
            pytest.skip("this kernel has no secret memory")
        server.watch.wait_for_absence("secret_memory_exhausted")
        kms = server.connect("kms")

        def has_overflowed() -> bool:
            key = kms.create_key(KeySpec="ML_DSA_87", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["Arn"]
            kms.sign(KeyId=key, Message=b"a message", SigningAlgorithm="ML_DSA_SHAKE_256")
            return not dict(server.status()["protections"])["secret-memory"]

        with all_secret_memory_of(user):
            eventually(has_overflowed)
        server.watch.wait_for("secret_memory_exhausted")
        server.restart()
        server.watch.wait_for_absence("secret_memory_exhausted")
