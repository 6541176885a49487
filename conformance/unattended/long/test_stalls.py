"""The conditions that appear only after something has hung for a while."""

import contextlib
import os
import signal
from collections.abc import Iterator

import pytest
from deployment import Deployment, eventually
from watched import DevServer


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevServer]:
    with DevServer(tmp_path_factory.mktemp("u")).running() as server:
        yield server


@contextlib.contextmanager
def suspended(process: int) -> Iterator[None]:
    os.kill(process, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(process, signal.SIGCONT)


def test_a_hanging_key_process_leaves_audit_records_unsigned(server: DevServer) -> None:
    kms = server.connect("kms")
    # The service now has the caller's signing key.
    kms.list_keys()
    with suspended(server.key_process()):
        eventually(lambda: 'condition="key_process_down"' in server.log())
        kms.list_keys()
        server.watch.wait_for("key_process_down", "unresponsive")
        server.watch.wait_for("audit_unsigned")
    server.watch.wait_for_absence("key_process_down")
    server.watch.wait_for_absence("audit_unsigned")


def test_a_disk_that_does_not_sync(server: DevServer) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can trace the server")
    kms, segment = server.connect("kms"), max((server.data / "audit").glob("*.log"))
    with Deployment(server.folder) as site:
        delay = ["--trace=fsync,fdatasync", "--inject=fsync,fdatasync:delay_enter=100s", f"--trace-path={segment}"]
        site.start("strace", "--follow-forks", f"--attach={server.process.pid}", *delay)
        eventually(lambda: "attached" in (site.folder / "log").read_text())
        kms.list_keys()
        server.watch.wait_for("audit_stalled")
    server.watch.wait_for_absence("audit_stalled")


def test_check_fails_if_the_server_hangs(server: DevServer) -> None:
    with suspended(server.process.pid), Deployment(server.folder) as site:
        assert "did not answer in time" in site.run("status", "--check", "--data", server.data, status=1)
