"""What operators do with the XKS proxy: configure it, rotate credentials, and end and restore access."""

import dataclasses
import datetime
import json
import os
import pathlib
import signal
import ssl
import subprocess
import threading
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import PASSWORD, ZONES, Cluster, until
from etcd import Authority
from hsm_uses import totals
from watched import Watch
from xks import Client, ProxyError, ProxyServer, key_store_table, listener_table, new_credential, replace

KMS = "cks.kms.eu-west-1.amazonaws.com"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProxyServer]:
    server = ProxyServer(tmp_path_factory.mktemp("x"), hsms=2)
    yield server
    server.stop()


def wait_for(client: Client, expected: str = "") -> None:
    """Waits until the health check succeeds, or until its error contains `expected`."""
    until(client.problem, lambda problem: expected in problem if expected else not problem)


def watch(server: ProxyServer) -> Watch:
    def metrics() -> str:
        with urllib.request.urlopen(f"http://127.0.0.1:{server.metrics_port}/metrics", timeout=30) as page:
            return str(page.read().decode())

    return Watch(lambda: json.loads(server.operate("status", "--json")), metrics)


def start(server: ProxyServer, name: str) -> Client:
    server.restart(server.key_store(name))
    client = server.connect(name)
    wait_for(client)
    return client


def log_in(server: ProxyServer, user: str, password: str) -> bool:
    environment = {"STRONGROOM_PKCS11": server.cluster.configuration, "CLOUDHSM_ROLE": "crypto-user"}
    environment["CLOUDHSM_PIN"] = f"{user}:{password}"
    done = subprocess.run(
        [server.program, "cloudhsm", "key", "list"], env=environment, capture_output=True, check=False
    )
    return done.returncode == 0


def failed_logins(server: ProxyServer, user: str) -> int:
    # A change reaches the log after its response, but in order.
    marker = os.urandom(8).hex()
    server.key_store(marker)
    events = until(server.events, lambda events: marker in str(events))
    logins = [event["serviceEventDetails"] for event in events if event["eventName"] == "CN_LOGIN"]
    return sum(login["response"] != "0" for login in logins if user in (login.get("user"), login.get("subject")))


def test_credentials_rotate_without_a_restart(server: ProxyServer) -> None:
    old, file = start(server, "rotating"), server.folder / "rotating.credentials"
    new = dataclasses.replace(old, credential=new_credential())
    assert new.problem().startswith("401")
    replace(file, f"{':'.join(old.credential)}\r\n# since today\r\n{':'.join(new.credential)}\r\n")
    wait_for(new)
    assert not old.problem()

    replace(file, new.credential[1])
    until(server.log, lambda log: "line 1" in log)
    assert not old.problem() and not new.problem() and new.credential[1] not in server.log()

    replace(file, ":".join(new.credential))
    server.process.send_signal(signal.SIGHUP)
    wait_for(old, "401")
    assert not new.problem()
    file.unlink()
    server.process.send_signal(signal.SIGHUP)
    wait_for(new, "401")
    replace(file, ":".join(new.credential))
    server.process.send_signal(signal.SIGHUP)
    wait_for(new)
    replace(file, "")
    server.process.send_signal(signal.SIGHUP)
    wait_for(new, "401")


def test_a_new_password_ends_access_under_load_and_is_tried_once(server: ProxyServer) -> None:
    client, changed = start(server, "busy"), threading.Event()
    key = server.new_key(user="busy")
    encrypted, running = client.encrypt(key), threading.Barrier(5)

    def decrypt_until_changed(own: Client) -> set[str]:
        """Returns the results of the requests that began after the change."""
        assert own.decrypt(key, encrypted) == b"data"
        running.wait(60)
        results: list[str] = []
        while len(results) < 25:
            is_after = changed.is_set()
            try:
                result = own.decrypt(key, encrypted).decode()
            except ProxyError as error:
                result = str(error).split(":")[0]
            results += [result] * is_after
        return set(results)

    with ThreadPoolExecutor(4) as pool:
        results = pool.map(decrypt_until_changed, [server.connect("busy") for _ in range(4)])
        try:
            running.wait(60)
            server.set_password("busy", "another password")
        finally:
            changed.set()
        assert list(results) == [{"400 InvalidStateException"}] * 4
    assert failed_logins(server, "busy") == 1
    assert server.log().count("cannot use its keys") == 1

    replace(server.folder / "busy.password", "another password")
    wait_for(client)
    assert client.decrypt(key, encrypted) == b"data"


def test_a_locked_user_stops_the_proxy_until_an_admin_unlocks_it(server: ProxyServer) -> None:
    client = start(server, "locked")
    key = server.new_key(user="locked")
    encrypted = client.encrypt(key)
    assert not any(log_in(server, "locked", "wrong password") for _ in range(5))
    with pytest.raises(ProxyError, match=r"400 InvalidStateException.*locked out"):
        client.decrypt(key, encrypted)
    watch(server).wait_for("key_store_failing", "/locked", "locked out")
    server.set_password("locked", PASSWORD)
    wait_for(client)
    watch(server).wait_for_absence("key_store_failing")
    assert client.decrypt(key, encrypted) == b"data"


def test_restarts_with_a_wrong_password_never_lock_the_user_out(server: ProxyServer) -> None:
    table = server.key_store("mistyped")
    replace(server.folder / "mistyped.password", "wrong password")
    for attempt in range(6):
        server.restart(table)
        wait_for(server.connect("mistyped"), "rejected the crypto user's password" if attempt < 4 else "attempt left")
    assert failed_logins(server, "mistyped") == 4
    assert log_in(server, "mistyped", PASSWORD)


def test_the_proxy_follows_seals_and_the_loss_of_an_hsm(server: ProxyServer) -> None:
    client = start(server, "steady")
    key = server.new_key(user="steady")
    encrypted = client.encrypt(key)
    server.cluster.wait("ACTIVE", 2)
    first, second = server.hsm_processes()
    os.kill(first, signal.SIGKILL)
    assert all(server.connect("steady").decrypt(key, encrypted) == b"data" for _ in range(4))
    os.kill(second, signal.SIGKILL)
    wait_for(client, "503 DependencyTimeoutException")
    server.operate("seal")
    assert client.problem().startswith("400 InvalidStateException: The server is sealed")
    assert client.ping() == 503
    server.unseal()
    wait_for(client)
    assert client.decrypt(key, encrypted) == b"data" and client.ping() == 200
    uses = until(lambda: [total for total in totals(server) if total.get("label") == key], bool)
    assert {(total["user"], total["source"]) for total in uses} == {("steady", "xks-proxy")}


@pytest.mark.long
def test_the_proxy_leaves_an_hsm_that_hangs(server: ProxyServer) -> None:
    clients = [start(server, "patient"), *(server.connect("patient") for _ in range(3))]
    server.cluster.wait("ACTIVE", 2)
    for process in server.hsm_processes():
        for client in clients:
            wait_for(client)
        os.kill(process, signal.SIGSTOP)
        try:
            for client in clients:
                assert any(not client.problem() for _ in range(8))
        finally:
            os.kill(process, signal.SIGCONT)


@pytest.mark.long
def test_a_touched_password_file_keeps_the_login(server: ProxyServer) -> None:
    client, file = start(server, "touched"), server.folder / "touched.credentials"
    assert not any(log_in(server, "touched", "wrong password") for _ in range(4))
    (server.folder / "touched.password").touch()
    # Once a later change is in force, the touched file has been read too.
    for _ in range(2):
        client.credential = new_credential()
        replace(file, ":".join(client.credential))
        wait_for(client)


@pytest.mark.long
def test_a_cluster_from_a_backup_decrypts(server: ProxyServer) -> None:
    client = start(server, "restored")
    key = server.new_key(user="restored")
    encrypted = client.encrypt(key)
    server.run(server.program, "cloudhsm", "backup", "--data", "data", STRONGROOM_PKCS11=server.cluster.configuration)
    backups = server.client.describe_backups(Filters={"clusterIds": [server.cluster.id]}, SortAscending=False)
    restored = Cluster(server, SourceBackupId=backups["Backups"][0]["BackupId"])
    until(restored.shown, lambda shown: shown["State"] == "ACTIVE")
    restored.add_hsm(ZONES[0])
    server.restart(key_store_table(server.folder, "restored", restored.id, server.credential))
    client = server.connect("restored")
    wait_for(client)
    assert client.health()["ekmFleetDetails"][0]["id"] == restored.id
    assert client.decrypt(key, encrypted) == b"data"


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["tls12", "tls13"])
def test_mutual_tls_checks_the_ca_and_the_name(server: ProxyServer, tmp_path: pathlib.Path, version: int) -> None:
    (tmp_path / "trusted").mkdir()
    trusted, other = Authority(tmp_path / "trusted"), Authority(tmp_path)
    clients = f'[xks_proxy.client_certificates]\nca = "{trusted.folder}/ca.pem"\ncommon_names = ["{KMS}", "expired"]\n'
    name = f"tls{version:d}"
    server.restart(clients + server.key_store(name))

    def connect(authority: Authority | None, common_name: str = KMS, days: int = 1) -> Client:
        client = server.connect(name)
        client.context.maximum_version = ssl.TLSVersion(version)
        if authority:
            authority.issue(common_name, datetime.timedelta(days))
            path = authority.folder / common_name
            client.context.load_cert_chain(f"{path}.pem", f"{path}.key")
        return client

    wait_for(connect(trusted))
    for client in [connect(trusted, f"{KMS}.example"), connect(None), connect(other), connect(trusted, "expired", -1)]:
        with pytest.raises((ssl.SSLError, ConnectionError)):
            client.health()
    until(server.log, lambda log: "is not in common_names" in log)
    assert dataclasses.replace(connect(trusted), credential=new_credential()).problem().startswith("401")


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("/one/kms/xks/v1", "/one", "uri_path must start with /, end with /kms/xks/v1"),
        ("/two/", "/one/", "number 2: an earlier key store has the same uri_path"),
        ('"development"', '"hsm"', "cluster must be the ID"),
        ('user = "one"', 'user = "one:secret"', "user must be the name of a crypto user"),
        ('user = "one"', 'user = "kmsuser"', "kmsuser is reserved"),
        ('user = "one"', 'user = "one"\nallowed_principals = []', "allowed_principals must list patterns"),
        ('user = "one"', 'user = "one"\npassword = "secret"', "unknown field"),
        ('["alice"]', "[]", "key_owners must list names"),
        ('["alice"]', '["*"]', "key_owners must list names"),
        ("one.password", "secret", "the file named by password_file of the XKS proxy"),
        ("one.password", "one.credentials", "it must have one line, with the crypto user's password"),
        ("one.credentials", "one.password", "a line must be ACCESS_KEY_ID:SECRET_ACCESS_KEY"),
        ("/proxy.key", "/secret", "the file named by [xks_proxy] key"),
        ("/proxy.key", "/ca.key", "the key does not match the certificate"),
        ('key"\n', 'key"\nclient_certificates = {ca = "ca.pem", common_names = []}\n', "common_names must list"),
        ('key"\n', 'key"\nclient_certificates = {ca = "ca.key", common_names = ["a"]}\n', "no PEM certificate"),
    ],
    ids=range(16),
)
def test_a_wrong_setting_stops_the_start(tmp_path: pathlib.Path, old: str, new: str, error: str) -> None:
    Authority(tmp_path).issue("proxy")
    credential = new_credential()
    tables = [key_store_table(tmp_path, name, "development", credential) for name in ("one", "two")]
    (tmp_path / "proxy.toml").write_text("".join([listener_table(0, tmp_path), *tables]).replace(old, new))
    command = [os.environ["STRONGROOM"], "dev", "--listen", "127.0.0.1:0", "--xks-proxy", "proxy.toml"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1 and error in done.stderr, done.stderr
    assert not any(secret in done.stderr for secret in ("secret", PASSWORD, credential[1]))
