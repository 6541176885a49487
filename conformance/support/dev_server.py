"""A development server for tests that need options or a clock of their own."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import botocore.session
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.httpsession import URLLib3Session

Client = Any
_SESSION = botocore.session.get_session()


def delay_if_throttled(response: tuple[object, dict[str, Any]] | None, attempts: int, **_: object) -> float | None:
    """Handles botocore's `needs-retry`: waits up to two minutes for a rate limit."""
    is_throttled = response and response[1].get("Error", {}).get("Code") == "ThrottlingException"
    return 0.2 if is_throttled and attempts < 600 else None


# LookupEvents allows two calls per second, as on AWS, and tests poll faster.
_SESSION.register("needs-retry.cloudtrail.LookupEvents", delay_if_throttled)


@contextlib.contextmanager
def running(folder: Path, *options: str | Path, port: int = 0) -> Iterator[str]:
    """Runs a server with its data and log in `folder`, and yields its endpoint."""
    command = [os.environ["STRONGROOM"], "dev", "--listen", f"127.0.0.1:{port}", "--json"]
    with (
        (folder / "log").open("a") as log,
        subprocess.Popen([*command, "--data", folder / "data", *options], stdout=subprocess.PIPE, stderr=log) as server,
    ):
        try:
            assert server.stdout
            yield json.loads(server.stdout.readline())["endpoint"]
        finally:
            server.terminate()


def client(endpoint: str, service: str, caller: str | dict[str, str], region: str = "us-east-1") -> Client:
    """Returns a client that retries only a throttled LookupEvents.

    `caller` is an account ID, or credentials from IAM or STS.
    """
    credentials = {"AccessKeyId": caller, "SecretAccessKey": "test"} if isinstance(caller, str) else caller
    return _SESSION.create_client(
        service,
        region,
        endpoint_url=endpoint,
        aws_access_key_id=credentials["AccessKeyId"],
        aws_secret_access_key=credentials["SecretAccessKey"],
        aws_session_token=credentials.get("SessionToken"),
        config=Config(parameter_validation=False, inject_host_prefix=False, retries={"total_max_attempts": 1}),
    )


def advance(endpoint: str, days: int) -> None:
    """Moves the clock of deletion, expiry and rotation forward."""
    request = AWSRequest("POST", f"{endpoint}/_strongroom/clock", data=json.dumps({"advance": f"{days}d"}))
    SigV4Auth(Credentials("test", "test"), "kms", "us-east-1").add_auth(request)
    assert URLLib3Session().send(request.prepare()).status_code == 200
