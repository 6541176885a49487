"""The runner by itself: Lambda's Invoke request, isolation of functions, and its command line."""

import concurrent.futures
import http.client
import json
import os
import pathlib
import select
import socket
import subprocess
import sys
from collections.abc import Iterator

import pytest
from deployment import eventually
from rotation_runner import PROGRAM, TOKEN, Response, Runner

FUNCTIONS = """
import logging, os, pathlib, time
import boto3
import sibling

def lambda_handler(event, context):
    assert 0 < context.get_remaining_time_in_millis() <= 900_000
    return [event, context.function_name, sibling.VALUE]

def fail(event, context):
    raise ValueError(event["password"])

def crash(event, context):
    os._exit(1)

def hang(event, context):
    pathlib.Path(event + ".new").write_text(str(os.getpid()))
    os.rename(event + ".new", event)
    time.sleep(600)

def garbage(event, context):
    return object()

def verbose(event, context):
    logging.getLogger().setLevel(logging.DEBUG)
    boto3.client("kms").generate_random(NumberOfBytes=8)
"""


@pytest.fixture(scope="module")
def runner(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Runner]:
    folder = tmp_path_factory.mktemp("runner")
    (folder / "code").mkdir()
    (folder / "code/functions.py").write_text(FUNCTIONS)
    (folder / "code/sibling.py").write_text("VALUE = 7")
    names = ["fail", "crash", "hang", "garbage", "verbose", "missing"]
    options = [f"--function={name}=code/functions.py:{name}" for name in names]
    with Runner(folder, "--function=echo=code/functions.py", *options) as runner:
        yield runner


def error_type(response: Response) -> str:
    assert (response.status, response.function_error) == (200, "Unhandled")
    return str(json.loads(response.body)["errorType"])


def await_exit(pid_file: pathlib.Path) -> None:
    eventually(lambda: not pathlib.Path("/proc", pid_file.read_text()).exists())


@pytest.mark.parametrize("name", ["echo", "arn%3Aaws%3Alambda%3Aus-east-1%3A111122223333%3Afunction%3Aecho"])
def test_a_handler_gets_the_event_and_a_context(runner: Runner, name: str) -> None:
    assert runner.invoke(name, {"a": 1}) == Response(200, b'[{"a": 1}, "echo", 7]')


@pytest.mark.parametrize(
    ("name", "kind"),
    [("fail", "ValueError"), ("crash", "Runtime.ExitError"), ("garbage", "TypeError"), ("missing", "ImportError")],
)
def test_a_failure_is_reported_without_the_functions_data(runner: Runner, name: str, kind: str) -> None:
    response = runner.invoke(name, {"password": "hunter2"})
    assert error_type(response) == kind
    assert kind in runner.log()
    assert "hunter2" not in runner.log() + response.body.decode()


def test_debug_logging_does_not_log_responses(runner: Runner) -> None:
    assert runner.invoke("verbose", {}) == Response()
    assert "Plaintext" not in runner.log()


def test_a_function_that_hangs_is_killed_and_delays_no_other(runner: Runner, tmp_path: pathlib.Path) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        hanging = pool.submit(runner.invoke, "hang", str(tmp_path / "pid"), {"X-Strongroom-Timeout-Seconds": "3"})
        eventually((tmp_path / "pid").exists)
        assert runner.invoke("echo", None).function_error is None
        assert error_type(hanging.result()) == "Sandbox.Timedout"
    await_exit(tmp_path / "pid")


def test_a_function_is_killed_when_its_caller_disconnects(runner: Runner, tmp_path: pathlib.Path) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", runner.port)
    event = json.dumps(str(tmp_path / "pid"))
    connection.request("POST", "/2015-03-31/functions/hang/invocations", event, {"Authorization": f"Bearer {TOKEN}"})
    eventually((tmp_path / "pid").exists)
    connection.close()
    await_exit(tmp_path / "pid")


def test_a_client_that_never_finishes_its_request_is_disconnected(runner: Runner) -> None:
    with socket.create_connection(("127.0.0.1", runner.port)) as connection:

        def is_closed() -> bool:
            try:
                connection.sendall(b"P")
            except ConnectionError:
                return True
            return bool(select.select([connection], [], [], 0)[0])

        eventually(is_closed)


@pytest.mark.parametrize(
    ("name", "body", "headers", "status"),
    [
        ("echo", b"{}", {"Authorization": ""}, 403),
        ("echo", b"{}", {"Authorization": f"Bearer {TOKEN}x"}, 403),
        ("absent", b"{}", {"Authorization": "Bearer \xe9"}, 403),
        ("absent", b"{}", {}, 404),
        ("echo", b"{", {}, 400),
        ("echo", b"[" * 60_000, {}, 400),
        ("echo", b"", {"Content-Length": "65537"}, 400),
        ("echo", b"", {"Content-Length": "-1"}, 400),
        ("echo", b"{}", {"X-Amz-Invocation-Type": "Event"}, 400),
        ("echo", b"{}", {"X-Strongroom-Timeout-Seconds": "901"}, 400),
    ],
    ids=lambda value: str(value)[:40],
)
def test_invalid_requests(runner: Runner, name: str, body: bytes, headers: dict[str, str], status: int) -> None:
    assert runner.invoke(name, body, headers).status == status


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--token-file=absent", "cannot read absent"),
        ("--token-file=/dev/null", "must hold one line"),
        ("--listen=0.0.0.0:0", "use a loopback address"),
        ("--listen=9001", "expected an IP address and a port"),
        ("--listen=127.0.0.1:65536", "the port must be"),
        ("--function=absent=absent.py", "is not a readable file"),
        ("--function=mariadb-single-user=code/functions.py", "there is already a function"),
        ("--listen=127.0.0.1:0", "set SECRETS_MANAGER_ENDPOINT"),
    ],
)
def test_invalid_options(runner: Runner, options: str, message: str) -> None:
    command = [sys.executable, str(PROGRAM), "--token-file=runner.token", options]
    environment = os.environ | {"SECRETS_MANAGER_ENDPOINT": ""}
    done = subprocess.run(command, cwd=runner.folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert message in done.stderr
