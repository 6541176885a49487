"""The KMS v2 plugin, called by grpcio as the Kubernetes API server calls it."""

import base64
import contextlib
import hashlib
import os
import re
import stat
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import dev_server
import grpc
import pytest
from access_api import AccessApi
from clients import fresh_account
from deployment import eventually
from grpc import StatusCode
from kubernetes_plugin import GUIDE, Plugin, follow_guide, running
from pages import Shell, block, free_ports

SEED = bytes(range(32))
ARN = "arn:aws:kms:us-east-1:000000000000:key/1234abcd-12ab-34cd-56ef-1234567890ab"


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with dev_server.running(tmp_path_factory.mktemp("server")) as endpoint:
        yield endpoint


class Cluster:
    """A key, and the environment of a plugin that calls as the root of its account."""

    def __init__(self, endpoint: str, folder: Path) -> None:
        account = fresh_account()
        self.folder, self.kms = folder, dev_server.client(endpoint, "kms", account)
        self.key = self.create_key()
        self.variables = {"KEY": self.key, "CLUSTER": "blue", "AWS_ENDPOINT_URL": endpoint}
        self.variables |= {"AWS_ACCESS_KEY_ID": account, "AWS_SECRET_ACCESS_KEY": "test"}

    def create_key(self, **request: object) -> str:
        return str(self.kms.create_key(**request)["KeyMetadata"]["Arn"])

    def plugin(self, **variables: str) -> contextlib.AbstractContextManager[Plugin]:
        return running(self.folder, self.variables | variables)

    def rotate(self) -> None:
        self.kms.rotate_key_on_demand(KeyId=self.key)
        eventually(lambda: "OnDemandRotationStartDate" not in self.kms.get_key_rotation_status(KeyId=self.key))


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Shorter than `tmp_path`, because it holds sockets."""
    return tmp_path_factory.mktemp("k")


@pytest.fixture
def cluster(endpoint: str, folder: Path) -> Cluster:
    return Cluster(endpoint, folder)


def fails(call: Callable[[], object], code: StatusCode, text: str) -> None:
    with pytest.raises(grpc.RpcError) as caught:
        call()
    assert (caught.value.code(), text in (caught.value.details() or "")) == (code, True), caught.value


def test_the_guide_and_the_unit_work(endpoint: str, folder: Path) -> None:
    account = fresh_account()
    variables = follow_guide(folder, endpoint, account)
    with running(folder, variables | {"STRONGROOM_LOG": "trace"}) as plugin:
        status, stored = plugin.call("Status"), plugin.encrypt(SEED)
        assert (status.version, status.healthz, status.key_id) == ("v2", "ok", stored["key_id"])
        assert len(stored["ciphertext"]) <= 1024
        assert plugin.decrypt(stored) == SEED
        modes = [stat.S_IMODE((folder / path).stat().st_mode) for path in ("run", "run/kms.sock", "kubernetes.env")]
        assert modes == [0o700, 0o600, 0o600]
        plugin.process.terminate()
        assert plugin.process.wait() == 0
    kms = dev_server.client(endpoint, "kms", account)
    decrypted = kms.decrypt(CiphertextBlob=stored["ciphertext"], EncryptionContext={"cluster": "blue"})
    assert decrypted["Plaintext"] == SEED
    assert stored["key_id"] == hashlib.sha256(f"{variables['KEY']}\n{decrypted['KeyMaterialId']}".encode()).hexdigest()
    log = (folder / "plugin.log").read_text()
    assert "the KMS key is usable" in log and "decrypt-uid" in log
    assert base64.b64encode(SEED).decode() not in log and variables["AWS_SECRET_ACCESS_KEY"] not in log
    with running(folder, variables | {"CLUSTER": "green"}) as plugin:
        assert "AccessDeniedException" in plugin.call("Status").healthz
        fails(lambda: plugin.encrypt(SEED), StatusCode.PERMISSION_DENIED, "kms:Encrypt")


def test_a_disabled_key_has_no_key_id_until_it_is_enabled(cluster: Cluster) -> None:
    with cluster.plugin(OPTIONS="--probe-interval 1") as plugin:
        stored = plugin.encrypt(SEED)
        cluster.kms.disable_key(KeyId=cluster.key)
        fails(lambda: plugin.decrypt(stored), StatusCode.FAILED_PRECONDITION, "DisabledException")
        fails(lambda: plugin.encrypt(SEED), StatusCode.FAILED_PRECONDITION, "DisabledException")
        eventually(lambda: not plugin.key_id())
        assert f"{cluster.key} is disabled" in plugin.call("Status").healthz
        cluster.kms.enable_key(KeyId=cluster.key)
        eventually(lambda: plugin.key_id() == stored["key_id"])
        assert plugin.decrypt(stored) == SEED


def test_the_key_of_a_cluster_has_a_dependent(cluster: Cluster, endpoint: str) -> None:
    with cluster.plugin() as plugin:
        plugin.encrypt(SEED)
    [group] = AccessApi(endpoint, cluster.variables["AWS_ACCESS_KEY_ID"]).list_key_dependents(cluster.key)["Dependents"]
    assert [resource["Name"] for resource in group["Resources"]] == ["Kubernetes Secrets of root"]


def test_each_rotation_gives_a_new_key_id(cluster: Cluster) -> None:
    with cluster.plugin(OPTIONS="--probe-interval 1") as plugin:
        stored = [plugin.encrypt(SEED)]
        for _ in range(2):
            cluster.rotate()
            eventually(lambda: plugin.key_id() != stored[-1]["key_id"])
            stored.append(plugin.encrypt(SEED))
        assert len({it["key_id"] for it in stored}) == 3
        assert {plugin.decrypt(it) for it in stored} == {SEED}


def test_status_changes_before_encrypt_returns_a_new_key_id(cluster: Cluster) -> None:
    with cluster.plugin(OPTIONS="--probe-interval 3600") as plugin:
        before = plugin.key_id()
        cluster.rotate()
        assert plugin.key_id() == before
        fails(lambda: plugin.encrypt(SEED), StatusCode.ABORTED, "rotated")
        assert before != plugin.key_id() == plugin.encrypt(SEED)["key_id"]


def test_only_configured_keys_decrypt(cluster: Cluster) -> None:
    new, unrelated = cluster.create_key(), cluster.create_key()
    with cluster.plugin() as plugin:
        old = plugin.encrypt(SEED)
    with cluster.plugin(KEY=new) as plugin:
        fails(lambda: plugin.decrypt(old), StatusCode.INVALID_ARGUMENT, "--previous-key")
    in_capitals = cluster.key[:-36] + cluster.key[-36:].upper()
    with cluster.plugin(KEY=new, OPTIONS=f"--previous-key {in_capitals}") as plugin:
        assert plugin.decrypt(old) == plugin.decrypt(plugin.encrypt(SEED)) == SEED
        assert plugin.key_id() != old["key_id"]
        foreign = cluster.kms.encrypt(KeyId=unrelated, Plaintext=SEED, EncryptionContext={"cluster": "blue"})
        stored = old | {"ciphertext": foreign["CiphertextBlob"]}
        fails(lambda: plugin.decrypt(stored), StatusCode.INVALID_ARGUMENT, unrelated)


def test_an_unusable_previous_key_is_logged(cluster: Cluster) -> None:
    usable, disabled = cluster.create_key(), cluster.create_key()
    cluster.kms.disable_key(KeyId=disabled)
    log = cluster.folder / "plugin.log"
    with cluster.plugin(OPTIONS=f"--previous-key {usable} --previous-key {disabled}") as plugin:
        eventually(lambda: "DisabledException" in log.read_text())
        assert plugin.call("Status").healthz == "ok"
    [warning] = (line for line in log.read_text().splitlines() if "a previous key is not usable" in line)
    assert disabled in warning


def test_a_replica_reads_what_the_primary_wrote(cluster: Cluster) -> None:
    primary = cluster.create_key(MultiRegion=True)
    replica = cluster.kms.replicate_key(KeyId=primary, ReplicaRegion="eu-west-1")["ReplicaKeyMetadata"]["Arn"]
    with cluster.plugin(KEY=primary) as plugin:
        stored = plugin.encrypt(SEED)
    with cluster.plugin(KEY=replica, OPTIONS="--probe-interval 1") as plugin:
        eventually(plugin.key_id)
        assert plugin.decrypt(stored) == SEED


@pytest.mark.long
def test_kms_may_start_later_and_restart(folder: Path) -> None:
    [port] = free_ports(1)
    with dev_server.running(folder, port=port) as endpoint:
        cluster = Cluster(endpoint, folder)
    with cluster.plugin() as plugin:
        assert "Connection refused" in plugin.call("Status").healthz
        fails(lambda: plugin.encrypt(SEED), StatusCode.UNAVAILABLE, "Connection refused")
        with dev_server.running(folder, port=port):
            eventually(plugin.key_id)
            stored = plugin.encrypt(SEED)
        with dev_server.running(folder, port=port):
            # The pooled connection is dead.
            assert plugin.decrypt(stored) == SEED


@pytest.mark.long
@pytest.mark.parametrize("error", ["KMSInternalException", "ThrottlingException"])
def test_transient_errors_are_retried(folder: Path, error: str) -> None:
    (folder / "faults.toml").write_text(f'[[fault]]\noperations = ["Decrypt"]\nnext = 2\nerror = "{error}"\n')
    with (
        dev_server.running(folder, "--faults", folder / "faults.toml") as endpoint,
        Cluster(endpoint, folder).plugin() as plugin,
    ):
        assert plugin.call("Status").healthz == "ok"


def test_the_log_names_the_endpoint_and_missing_protections(cluster: Cluster, endpoint: str) -> None:
    log = cluster.folder / "plugin.log"
    with cluster.plugin() as plugin:
        is_locked = not re.search(r"VmLck:\s+0 kB", Path(f"/proc/{plugin.process.pid}/status").read_text())
    assert is_locked != ("cannot lock memory" in log.read_text())
    assert endpoint in log.read_text() and "unencrypted" not in log.read_text()
    # Linux connects this address to the same server, but it is not a loopback address.
    with cluster.plugin(AWS_ENDPOINT_URL=endpoint.replace("127.0.0.1", "0.0.0.0")):
        assert "unencrypted" in log.read_text()


def test_a_group_gets_the_socket_only_in_a_folder_that_it_can_enter(cluster: Cluster) -> None:
    (cluster.folder / "run").mkdir(0o700)
    with pytest.raises(AssertionError, match="the group cannot enter"), cluster.plugin(OPTIONS="--socket-group"):
        pass
    (cluster.folder / "run").chmod(0o2750)
    with cluster.plugin(OPTIONS="--socket-group") as plugin:
        assert (plugin.call("Status").healthz, (cluster.folder / "run/kms.sock").stat().st_mode & 0o777) == (
            "ok",
            0o660,
        )


@pytest.mark.long
def test_the_guide_writes_no_configuration_without_an_endpoint(endpoint: str, folder: Path) -> None:
    variables = {"AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_KMS": endpoint, "AWS_ENDPOINT_URL_IAM": endpoint}
    variables |= {"AWS_SECRET_ACCESS_KEY": "test", "AWS_DEFAULT_REGION": "us-east-1"}
    with pytest.raises(AssertionError, match="export the endpoint"):
        Shell(folder).run(block(GUIDE, "create-key"), **variables)
    assert not (folder / "kubernetes.env").exists()


@pytest.mark.long
def test_concurrent_calls_get_their_own_answers(cluster: Cluster) -> None:
    seeds = [number.to_bytes(32) for number in range(50)]
    with cluster.plugin() as plugin, ThreadPoolExecutor(64) as pool:
        stored = list(pool.map(plugin.encrypt, seeds))
        assert list(pool.map(plugin.decrypt, stored * 20)) == seeds * 20


def test_invalid_calls_fail_and_leave_the_plugin_healthy(cluster: Cluster) -> None:
    with cluster.plugin() as plugin:
        stored, invalid = plugin.encrypt(SEED), StatusCode.INVALID_ARGUMENT
        fails(lambda: plugin.encrypt(b""), invalid, "1 to 4096 bytes")
        fails(lambda: plugin.encrypt(bytes(4097)), invalid, "1 to 4096 bytes")
        fails(lambda: plugin.encrypt(bytes(70_000)), StatusCode.RESOURCE_EXHAUSTED, "longer than")
        fails(lambda: plugin.decrypt(stored | {"ciphertext": b""}), invalid, "1 to 6144 bytes")
        fails(lambda: plugin.decrypt(stored | {"ciphertext": stored["ciphertext"][:-1]}), invalid, "InvalidCiphertext")
        fails(lambda: plugin.decrypt(stored | {"key_id": cluster.key}), invalid, "another plugin")
        fails(lambda: plugin.decrypt(stored | {"annotations": [{"key": "a.test"}]}), invalid, "another plugin")
        raw = plugin.channel.unary_unary
        fails(lambda: raw("/v1beta1.KeyManagementService/Version")(b""), StatusCode.UNIMPLEMENTED, "apiVersion: v2")
        fails(lambda: raw("/v2.KeyManagementService/Encrypt")(b"\xff"), StatusCode.INTERNAL, "protobuf")
        assert (plugin.call("Status").healthz, plugin.decrypt(stored)) == ("ok", SEED)


def test_unusable_keys_and_credentials_are_reported(cluster: Cluster) -> None:
    signing_key = cluster.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    for variables, reason in [
        ({"KEY": signing_key}, "InvalidKeyUsageException"),
        ({"KEY": f"{cluster.key[:-12]}{'0' * 12}"}, "NotFoundException"),
        ({"AWS_SECRET_ACCESS_KEY": "wrong"}, "InvalidSignatureException"),
    ]:
        with cluster.plugin(**variables) as plugin:
            status = plugin.call("Status")
            assert (reason in status.healthz, status.key_id) == (True, ""), status


@pytest.mark.long
def test_invalid_options_are_rejected(cluster: Cluster) -> None:
    (cluster.folder / "open").mkdir()
    (cluster.folder / "open").chmod(0o755)
    usual = ["--key", ARN, "--socket", "new/kms.sock"]
    with cluster.plugin() as plugin:
        for options, text in [
            (["--key", "alias/secrets", "--socket", "new/kms.sock"], "expected a key ARN"),
            (["--key", ARN.replace("key/", "alias/"), "--socket", "new/kms.sock"], "expected a key ARN"),
            ([*usual, "--previous-key", ARN.replace("us-east-1", "eu-west-1")], "not in the Region"),
            ([*usual, "--region", "eu-west-1"], "the key is in us-east-1"),
            ([*usual, "--context", "a=1", "--context", "a=2"], "twice"),
            ([*usual, "--probe-interval", "0"], "--probe-interval"),
            (["--key", ARN, "--socket", "open/kms.sock"], "mode 0700"),
            (["--key", ARN, "--socket", "run/kms.sock"], "already listening"),
        ]:
            command = [os.environ["STRONGROOM"], "kubernetes", *options]
            done = subprocess.run(
                command, cwd=cluster.folder, env=cluster.variables, capture_output=True, text=True, check=False
            )
            assert done.returncode and text in done.stderr, done
        assert plugin.call("Status").healthz == "ok"
