"""The Java provider. Each class in `programs` makes its own checks, and ends with status 0 if they hold."""

import os
import pathlib
import signal
import subprocess
from collections.abc import Iterator

import pytest
from cluster import PASSWORD, ZONES, Cluster, Operator, Owner, until
from hsm import Hsm


@pytest.fixture
def empty_hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Hsm]:
    hsm = Hsm(tmp_path_factory.mktemp("e"))
    hsm.start()
    yield hsm
    hsm.stop()


@pytest.fixture
def owner(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Owner]:
    # `tmp_path` is too long for the paths of sockets.
    owner = Owner(tmp_path_factory.mktemp("o"))
    owner.start()
    yield owner
    owner.stop()


@pytest.fixture
def local(owner: Owner) -> Cluster:
    """A cluster of two HSMs, which restart by themselves."""
    cluster = Cluster(owner)
    cluster.begin(ZONES)
    return cluster


@pytest.fixture
def operator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    operator = Operator(tmp_path_factory.mktemp("o"))
    operator.start()
    yield operator
    operator.stop()


@pytest.fixture
def remote(operator: Operator) -> Cluster:
    """A cluster of a production server, which listens on TCP."""
    cluster = Cluster(operator)
    cluster.add_hsm(ZONES[0])
    until(cluster.shown, lambda shown: "unseal" in shown["Hsms"][0].get("StateMessage", ""))
    operator.unseal()
    cluster.initialize()
    cluster.activate()
    return cluster


def variables(cluster: Cluster) -> dict[str, str]:
    return {"STRONGROOM_PKCS11": cluster.configuration, "STRONGROOM_PKCS11_MODULE": cluster.owner.module}


@pytest.mark.parametrize(
    "program",
    [
        pytest.param("Algorithms", marks=pytest.mark.long),
        pytest.param("BadInput", marks=pytest.mark.long),
        pytest.param("Libraries", marks=pytest.mark.long),
        "Lifetimes",
        "Logs",
        pytest.param("NamedKeys", marks=pytest.mark.long),
        "Recovery",
        "Stores",
        "Tutorial",
    ],
)
def test_program(hsm: Hsm, java: list[str], program: str) -> None:
    assert hsm.run(*java, program) == ""


@pytest.mark.timeout(900)
@pytest.mark.long
def test_50_000_operations_leak_nothing(empty_hsm: Hsm, java: list[str], fixed_heap: list[str]) -> None:
    subprocess.run([*java, *fixed_heap, "Leaks", "50000"], env=empty_hsm.environment(), check=True)


@pytest.mark.parametrize(
    ("variable", "cause"),
    [("STRONGROOM_PKCS11_MODULE", "set STRONGROOM_PKCS11_MODULE to"), ("STRONGROOM_PKCS11", "missing-file")],
)
@pytest.mark.long
def test_a_missing_file_is_named(hsm: Hsm, java: list[str], tmp_path: pathlib.Path, variable: str, cause: str) -> None:
    printed = hsm.run("env", f"{variable}={tmp_path}/missing-file", *java, "Algorithms", status=1)
    assert "ProviderInitializationException" in printed.splitlines()[0]
    assert cause in printed.splitlines()[0]


def test_each_provider_has_its_own_cluster_and_login(
    hsm: Hsm, operator: Operator, remote: Cluster, java: list[str]
) -> None:
    bob = ["--username", "bob", "--role", "crypto-user", "--password", PASSWORD]
    remote.command("user", "create", *bob, **remote.admin)
    host, port = operator.address().split(":")
    hsm.run(*java, "Logins", remote.id, host, port, str(operator.folder / "customerCA.crt"), PASSWORD)


@pytest.mark.long
def test_threads_keep_working_while_hsms_are_killed(local: Cluster, java: list[str]) -> None:
    command = [*java, "Failover", f"alice:{PASSWORD}"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=os.environ | variables(local), stdin=pipe, stdout=pipe, text=True) as program:
        assert program.stdin and program.stdout
        # The program uses one of the two, so kill each in turn.
        for process in local.owner.hsm_processes():
            assert program.stdout.readline() == "working\n"
            os.kill(process, signal.SIGKILL)
            local.wait("ACTIVE", len(ZONES))
            print(file=program.stdin, flush=True)
        assert program.stdout.readline() == "working\n"
    assert program.returncode == 0
