"""Two accounts sign while the key process is paused, so that the queue's content is known."""

import contextlib
import copy
import http.client
import json
import os
import re
import signal
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import boto3
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from pages import free_ports

REGION = "us-east-1"
# More than the queue's slots on any machine.
CALLS = 140
# Parsed, they take about 5 MB.
MANY_VALUES = f'"Ignored":[{"[0]," * 30_000}0],'


class Signer:
    """An account with a key that signs in the pool of the key process."""

    def __init__(self, address: str, account: str, padding: str = "") -> None:
        self.address = address
        url = f"http://{address}/"
        kms = boto3.Session(account, "test", region_name=REGION).client("kms", endpoint_url=url)
        key = kms.create_key(KeySpec="ML_DSA_44", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
        self.body = json.dumps({"KeyId": key, "Message": "AA==", "SigningAlgorithm": "ML_DSA_SHAKE_256"})
        self.body = f"{{{padding}{self.body[1:]}"
        headers = {"X-Amz-Target": "TrentService.Sign", "Content-Type": "application/x-amz-json-1.1"}
        request = AWSRequest("POST", url, headers, self.body)
        SigV4Auth(Credentials(account, "test"), "kms", REGION).add_auth(request)
        self.headers = dict(request.headers.items())

    def send(self) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(self.address, timeout=60)
        connection.request("POST", "/", self.body, self.headers)
        return connection


def outcome(connection: http.client.HTTPConnection) -> str:
    with contextlib.closing(connection):
        return str(json.load(connection.getresponse()).get("__type", "signed"))


def metric(address: str, series: str) -> int:
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=60) as response:
        (value,) = re.findall(rf"^strongroom_{re.escape(series)} (\d+)", response.read().decode(), re.MULTILINE)
    return int(value)


def wait_for(address: str, series: str, least: int) -> None:
    deadline = time.monotonic() + 40
    while metric(address, series) < least:
        assert time.monotonic() < deadline, series
        time.sleep(0.5)


def anonymous_mib(process: int) -> int:
    (kib,) = re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{process}/status").read_text())
    return int(kib) >> 10


@contextlib.contextmanager
def paused_key_process(server: int) -> Iterator[None]:
    (child,) = subprocess.check_output(["pgrep", "-P", str(server), "-f", "hsm .* keys"]).split()
    os.kill(int(child), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(int(child), signal.SIGCONT)


@contextlib.contextmanager
def serving(folder: Path) -> Iterator[tuple[int, str, str]]:
    """Yields the process ID of a server, and the addresses of its API and its metrics."""
    api, metrics = (f"127.0.0.1:{port}" for port in free_ports(2))
    command = [os.environ["STRONGROOM"], "dev", "--json", "--no-console", "--data", str(folder / "data")]
    command += ["--listen", api, "--metrics", metrics]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as server, contextlib.ExitStack() as stack:
        stack.callback(server.terminate)
        assert server.stdout
        server.stdout.readline()
        yield server.pid, api, metrics


@pytest.mark.long
def test_large_waiting_calls_leave_room_for_another_account(tmp_path: Path) -> None:
    with serving(tmp_path) as (server, api, metrics):
        busy, quiet = (Signer(api, digit * 12, MANY_VALUES) for digit in "12")
        with paused_key_process(server):
            # Their parsed forms exceed the memory for the bodies of calls.
            calls = [busy.send() for _ in range(200)]
            wait_for(metrics, 'queue_refusals_total{queue="workers",reason="throttled"}', 1)
            patient = quiet.send()
            assert outcome(busy.send()) == "ThrottlingException"
            # Without the budget, they would take a gigabyte.
            assert anonymous_mib(server) < 512
        assert outcome(patient) == "signed"
        assert {outcome(call) for call in calls} == {"signed", "ThrottlingException"}
        assert outcome(busy.send()) == "signed"


@pytest.mark.long
def test_wrong_signatures_keep_no_parsed_body_and_throttle_nobody(tmp_path: Path) -> None:
    with serving(tmp_path) as (server, api, _):
        signer = Signer(api, "1" * 12, MANY_VALUES)
        iam = boto3.Session("1" * 12, "test", region_name=REGION).client("iam", endpoint_url=f"http://{api}/")
        iam.create_user(UserName="app")
        key_id = iam.create_access_key(UserName="app")["AccessKey"]["AccessKeyId"]
        forger = copy.copy(signer)
        authorization = signer.headers["Authorization"].replace("1" * 12, key_id)
        forger.headers = signer.headers | {"Authorization": authorization}
        with paused_key_process(server):
            calls = [forger.send() for _ in range(60)]
            patient = signer.send()
        assert outcome(patient) == "signed"
        assert {outcome(call) for call in calls} == {"InvalidSignatureException"}


@pytest.mark.long
def test_only_the_busy_account_is_throttled_and_a_departed_call_is_dropped(tmp_path: Path) -> None:
    waiting = 'queue_waiting{queue="private_keys"}'
    refusals = 'queue_refusals_total{queue="private_keys",reason="%s"}'
    with serving(tmp_path) as (server, api, metrics):
        busy, quiet, departing = (Signer(api, digit * 12) for digit in "123")
        with paused_key_process(server):
            calls = [busy.send() for _ in range(CALLS)]
            wait_for(metrics, waiting, 1)
            patient, departed = quiet.send(), departing.send()
            assert outcome(busy.send()) == "ThrottlingException"
            departed.close()
            wait_for(metrics, refusals % "abandoned", 1)
        assert outcome(patient) == "signed"
        outcomes = [outcome(call) for call in calls]
        assert set(outcomes) == {"signed", "ThrottlingException"}
        throttled = outcomes.count("ThrottlingException") + 1
        assert metric(metrics, refusals % "throttled") == throttled
        assert metric(metrics, waiting) == 0
        # A call is counted after its audit record is written.
        wait_for(metrics, 'requests_total{service="kms",operation="Sign",result="throttled"}', throttled + 1)
