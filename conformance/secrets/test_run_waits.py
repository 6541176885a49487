"""`strongroom run --wait`, while a production server restarts."""

import contextlib
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import identity_provider
import pytest
from secret_server import SecretServer
from workstation import Workstation

KEYS = Path(__file__).parents[1] / "support/oidc-keys.json"
# Longer than a test may take.
PATIENT = "--wait 1h"


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("w"))
    server.configure(
        f'[[oidc]]\nissuer = "{identity_provider.ISSUER}"\nkeys = "{KEYS}"\n'
        f'audiences = ["{identity_provider.AUDIENCE}"]\n'
    )
    server.open()
    yield server
    server.stop()


@pytest.fixture
def me(tmp_path: Path, server: SecretServer) -> Workstation:
    me = Workstation(tmp_path, server.endpoint)
    me.environment["AWS_ACCESS_KEY_ID"] = server.root["AccessKeyId"]
    me.environment["AWS_SECRET_ACCESS_KEY"] = server.root["SecretAccessKey"]
    me.run("secret put shop/A", b"secret")
    me.run("parameter put /shop/A", b"parameter")
    return me


def create_role(me: Workstation) -> dict[str, str]:
    """Returns the variables of a pod that may read the secret. The name of its role resembles an error code."""
    role = me.run("role add InternalJob --kubernetes shop/job").decode().strip()
    me.run("allow InternalJob --secret shop/A")
    token = me.write("token", identity_provider.token("system:serviceaccount:shop:job"))
    no_key = dict.fromkeys(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"], "")
    return no_key | {"AWS_ROLE_ARN": role, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token)}


@pytest.mark.long
def test_run_waits_for_a_stopped_and_then_sealed_server(me: Workstation, server: SecretServer) -> None:
    jobs = [("-s shop/A", {}), ("-s shop/A", create_role(me)), ("--parameter-path /shop", {})]
    server.stop()
    with contextlib.ExitStack() as stack:
        waiting = []
        for source, variables in jobs:
            # The dropped connection shows that a job has begun before the server is back.
            with socket.create_server(("127.0.0.1", urlsplit(me.endpoint).port)) as listener:
                job = stack.enter_context(me.start(f"run {source} {PATIENT} -- printenv A", **variables))
                stack.callback(job.kill)
                waiting.append(job)
                listener.accept()[0].close()
        assert "cannot reach" in me.refused("run -s shop/A --wait 1 -- echo started")
        server.start()
        for source, variables in jobs:
            start = time.monotonic()
            assert "sealed" in me.refused(f"run {source} --wait 1 -- echo started", **variables)
            assert time.monotonic() - start >= 1, (source, variables)
        server.unseal()
        results = [job.communicate() for job in waiting]
    assert [output for output, _ in results] == [b"secret\n", b"secret\n", b"parameter\n"], results


@pytest.mark.long
def test_a_server_that_does_not_answer_does_not_prolong_the_wait(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        me, start = Workstation(tmp_path, f"http://127.0.0.1:{silent.getsockname()[1]}"), time.monotonic()
        assert "timed out" in me.refused("run -s a --wait 1 -- echo started")
        # Without --wait, one call has a minute.
        assert time.monotonic() - start < 50


@pytest.mark.long
def test_run_does_not_wait_after_a_refusal(me: Workstation) -> None:
    pod = create_role(me)
    stranger = me.write("stranger", identity_provider.token("system:serviceaccount:shop:other"))
    for name, variables, cause in [
        ("absent", {}, "no such secret"),
        ("shop/A", {"AWS_SECRET_ACCESS_KEY": "wrong"}, "ignature"),
        ("other", pod, "AccessDenied"),
        ("shop/A", pod | {"AWS_WEB_IDENTITY_TOKEN_FILE": str(stranger)}, "cannot assume"),
    ]:
        with me.start(f"run -s {name} {PATIENT} -- echo started", **variables) as job:
            try:
                output, notes = job.communicate(timeout=60)
            finally:
                job.kill()
        assert (job.returncode, output, cause in notes.decode()) == (125, b"", True), notes
    for duration in ["0", "-1", "soon"]:
        assert "--wait" in me.refused(f"run -s shop/A --wait={duration} -- echo started")
