"""The shipped runner for rotation functions, and a stand-in through which tests observe and disturb invocations."""

import contextlib
import http.client
import http.server
import json
import os
import pathlib
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from pages import ROOT, free_ports

PROGRAM = ROOT / "rotation/strongroom-rotation"
TOKEN = "the-token-of-the-test-runner"
STEPS = ["createSecret", "setSecret", "testSecret", "finishSecret"]
# What the guide grants to the runner's user.
ACTIONS = ["DescribeSecret", "GetSecretValue", "PutSecretValue", "UpdateSecretVersionStage", "GetRandomPassword"]
Event = dict[str, Any]


class Response(NamedTuple):
    status: int = 200
    body: bytes = b"null"
    function_error: str | None = None


class Runner:
    """Runs while it is entered, and keeps its port across restarts."""

    def __init__(self, folder: pathlib.Path, *options: str, python: str = sys.executable) -> None:
        self.folder = folder
        self.options = options
        self.python = python
        self.environment = {"SECRETS_MANAGER_ENDPOINT": os.environ["AWS_ENDPOINT_URL"]}
        [self.port] = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        (folder / "runner.token").write_text(f"{TOKEN}\n")

    def __enter__(self) -> "Runner":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def use(self, endpoint: str, user: dict[str, str]) -> None:
        self.environment |= {
            "SECRETS_MANAGER_ENDPOINT": endpoint,
            "AWS_ACCESS_KEY_ID": user["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"],
        }

    def start(self) -> None:
        options = ["--token-file", "runner.token", "--listen", f"127.0.0.1:{self.port}", *self.options]
        # The guide's rotation.env does not set it.
        inherited = {name: value for name, value in os.environ.items() if name != "AWS_ENDPOINT_URL"}
        with (self.folder / "runner.log").open("a") as log:
            self.process = subprocess.Popen(
                [self.python, PROGRAM, *options],
                cwd=self.folder,
                env=inherited | self.environment,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )
        assert self.process.stdout
        with self.process.stdout:
            assert self.process.stdout.readline() == f"listening on {self.url}\n", self.log()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def log(self) -> str:
        return (self.folder / "runner.log").read_text()

    def invoke(self, function: str, event: object, headers: dict[str, str] | None = None) -> Response:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port)) as connection:
            body = event if isinstance(event, bytes) else json.dumps(event)
            path = f"/2015-03-31/functions/{function}/invocations"
            connection.request("POST", path, body, {"Authorization": f"Bearer {TOKEN}", **(headers or {})})
            response = connection.getresponse()
            return Response(response.status, response.read(), response.getheader("X-Amz-Function-Error"))


# Takes the function's name and the event. None closes the connection without a response.
Behaviour = Callable[[str, Event], Response | None]


class Webhook(http.server.ThreadingHTTPServer):
    """Answers invocations with the behaviour registered for their secret, and records the events."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Invocation)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.behaviours: dict[str, Behaviour] = {}
        self.events: list[Event] = []

    def steps(self, arn: str) -> list[str]:
        return [event["Step"] for event in self.events if event["SecretId"] == arn]


class Invocation(http.server.BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.events.append(event)
        response = self.server.behaviours[event["SecretId"]](self.path.split("/")[3], event)
        if response is None:
            return
        with contextlib.suppress(ConnectionError):
            self.send_response_only(response.status)
            self.send_header("Content-Length", str(len(response.body)))
            if response.function_error:
                self.send_header("X-Amz-Function-Error", response.function_error)
            self.end_headers()
            self.wfile.write(response.body)


@contextlib.contextmanager
def webhook() -> Iterator[Webhook]:
    with Webhook() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def replacing_value(secrets: Any) -> Behaviour:  # noqa: ANN401 (a boto3 client)
    """The least that a rotation function must do. The new value is the ID of its version."""

    def run(_function: str, event: Event) -> Response:
        secret, version = event["SecretId"], event["ClientRequestToken"]
        if event["Step"] == "createSecret":
            secrets.put_secret_value(
                SecretId=secret,
                ClientRequestToken=version,
                SecretString=version,
                VersionStages=["AWSPENDING"],
                RotationToken=event["RotationToken"],
            )
        if event["Step"] == "finishSecret":
            current = secrets.get_secret_value(SecretId=secret)["VersionId"]
            if current != version:
                secrets.update_secret_version_stage(
                    SecretId=secret, VersionStage="AWSCURRENT", MoveToVersionId=version, RemoveFromVersionId=current
                )
        return Response()

    return run
