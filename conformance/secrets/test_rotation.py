"""The rotation protocol between a production server and a function, including functions that misbehave."""

import contextlib
import re
import threading
from collections.abc import Iterator

import pytest
import secret_clients
from clients import refused, starts
from deployment import eventually
from rotation_runner import STEPS, Event, Response, Webhook, replacing_value, webhook
from secret_clients import allow, await_rotation, labels, token, value
from secret_server import SecretServer

RULES = {"AutomaticallyAfterDays": 30}


@pytest.fixture(scope="module")
def function() -> Iterator[Webhook]:
    with webhook() as function:
        yield function


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory, function: Webhook) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("s"))
    server.add_function("rotate", function.url)
    server.add_function("impatient", function.url, timeout_seconds=2)
    server.open()
    yield server
    server.stop()


@pytest.fixture
def arn(server: SecretServer, function: Webhook) -> str:
    arn = str(server.secrets.create_secret(Name=token(), SecretString="first")["ARN"])
    function.behaviours[arn] = replacing_value(server.secrets)
    return arn


def rotate(server: SecretServer, arn: str, name: str = "rotate", **more: object) -> str:
    request = {"SecretId": arn, "RotationLambdaARN": server.function_arn(name), "RotationRules": RULES, **more}
    return str(server.secrets.rotate_secret(**request).get("VersionId"))


@contextlib.contextmanager
def holding(function: Webhook, arn: str, step: str) -> Iterator[threading.Event]:
    """Delays `step` until the block ends. The event is set when the step is invoked."""
    reached, released, normal = threading.Event(), threading.Event(), function.behaviours[arn]

    def run(name: str, event: Event) -> Response | None:
        if event["Step"] == step:
            reached.set()
            released.wait()
        return normal(name, event)

    function.behaviours[arn] = run
    try:
        yield reached
    finally:
        released.set()


def test_the_four_steps(server: SecretServer, function: Webhook, arn: str) -> None:
    secrets, version = server.secrets, token()
    with holding(function, arn, "createSecret") as reached:
        assert rotate(server, arn, ClientRequestToken=version) == version
        reached.wait()
        assert labels(secrets, arn)["AWSPENDING"] == version
        assert len(secrets.list_secret_version_ids(SecretId=arn)["Versions"]) == 1
        refused(secrets.get_secret_value, "ResourceNotFoundException", SecretId=arn, VersionStage="AWSPENDING")
    await_rotation(secrets, arn, version)
    events = [event for event in function.events if event["SecretId"] == arn]
    assert [(event["Step"], event["ClientRequestToken"]) for event in events] == [(step, version) for step in STEPS]
    assert (value(secrets, arn), value(secrets, arn, VersionStage="AWSPREVIOUS")) == (version, "first")
    described = secrets.describe_secret(SecretId=arn)
    assert (described["RotationEnabled"], described["RotationLambdaARN"]) == (True, server.function_arn("rotate"))
    assert described["LastRotatedDate"] >= described["CreatedDate"]
    # The function and the rules are remembered.
    await_rotation(secrets, arn, secrets.rotate_secret(SecretId=arn)["VersionId"])
    names = [event["eventName"] for event in server.events() if arn in str(event)]
    assert [name for name in names if name.startswith("Rotation")] == ["RotationStarted", "RotationSucceeded"] * 2


def test_without_rotate_immediately_only_the_test_step_runs(server: SecretServer, function: Webhook, arn: str) -> None:
    before = labels(server.secrets, arn)
    with holding(function, arn, "testSecret") as reached:
        rotate(server, arn, RotateImmediately=False)
        reached.wait()
        assert value(server.secrets, arn, VersionStage="AWSPENDING") == "first"
    eventually(lambda: labels(server.secrets, arn) == before)
    assert function.steps(arn) == ["testSecret"]


def test_only_configured_functions_can_be_named(server: SecretServer, function: Webhook, arn: str) -> None:
    rotate_secret = server.secrets.rotate_secret
    message = "No Lambda rotation function ARN is associated with this secret."
    refused(rotate_secret, "InvalidRequestException", message, SecretId=arn)
    denial = starts(
        "Secrets Manager cannot invoke the specified Lambda function. "
        "Ensure that the function policy grants access to the principal secretsmanager.amazonaws.com."
    )
    request = {"SecretId": arn, "RotationRules": RULES}
    refused(rotate_secret, "AccessDeniedException", denial, **request, RotationLambdaARN=server.function_arn("other"))
    with pytest.raises(server.secrets.exceptions.ClientError, match=r"AccessDenied|InvalidParameter"):
        rotate_secret(**request, RotationLambdaARN=function.url)
    user = secret_clients.client(server.create_user(allow("secretsmanager:*")), endpoint=server.endpoint)
    refused(user.rotate_secret, "AccessDeniedException", **request, RotationLambdaARN=server.function_arn("rotate"))
    assert labels(server.secrets, arn).keys() == {"AWSCURRENT"}
    assert function.steps(arn) == []


@pytest.mark.parametrize(
    ("step", "response"),
    [
        pytest.param("createSecret", Response(function_error="Unhandled"), marks=pytest.mark.long),
        ("setSecret", Response(body=b'{"errorType": "ValueError", "errorMessage": "hunter2"}')),
        pytest.param("setSecret", Response(body=b"\xff<html>hunter2"), marks=pytest.mark.long),
        pytest.param("testSecret", Response(status=500), marks=pytest.mark.long),
        pytest.param("testSecret", Response(status=307), marks=pytest.mark.long),
        pytest.param("testSecret", Response(body=b"[" * 10_000_000), marks=pytest.mark.long),
        pytest.param("testSecret", None, marks=pytest.mark.long),
        # It reports success, but has not moved the label.
        pytest.param("finishSecret", Response(), marks=pytest.mark.long),
    ],
    ids=["error header", "error object", "garbage", "500", "redirect", "endless", "disconnect", "no effect"],
)
def test_a_failed_step_keeps_the_current_version_and_is_retried(
    server: SecretServer, function: Webhook, arn: str, step: str, response: Response | None
) -> None:
    normal, attempt = function.behaviours[arn], STEPS[: STEPS.index(step) + 1]

    def run(name: str, event: Event) -> Response | None:
        if len(function.steps(arn)) == len(attempt):
            return response
        if len(function.steps(arn)) == len(attempt) + 1:
            after_failure.append((value(server.secrets, arn), labels(server.secrets, arn)["AWSPENDING"]))
        return normal(name, event)

    after_failure: list[tuple[str, str]] = []
    function.behaviours[arn] = run
    version = rotate(server, arn)
    await_rotation(server.secrets, arn, version)
    assert after_failure == [("first", version)]
    assert function.steps(arn) == attempt + STEPS
    assert "hunter2" not in server.log() + str(server.events())


def test_a_function_that_hangs_times_out(server: SecretServer, function: Webhook, arn: str) -> None:
    with holding(function, arn, "setSecret"):
        version = rotate(server, arn, "impatient")
        eventually(lambda: function.steps(arn).count("setSecret") > 1)
        assert value(server.secrets, arn) == "first"
        assert "testSecret" not in function.steps(arn)
        message = "A previous rotation isn't complete. That rotation will be reattempted."
        refused(server.secrets.rotate_secret, "InvalidRequestException", message, SecretId=arn)
    await_rotation(server.secrets, arn, version)


def test_cancelling_keeps_the_current_version(server: SecretServer, function: Webhook, arn: str) -> None:
    with holding(function, arn, "setSecret") as reached:
        version = rotate(server, arn)
        reached.wait()
        assert server.secrets.cancel_rotate_secret(SecretId=arn)["VersionId"] == version
    assert server.secrets.describe_secret(SecretId=arn)["RotationEnabled"] is False
    # As AWS's guide describes, removing AWSPENDING allows a new rotation.
    server.secrets.update_secret_version_stage(SecretId=arn, VersionStage="AWSPENDING", RemoveFromVersionId=version)
    await_rotation(server.secrets, arn, rotate(server, arn))
    assert value(server.secrets, arn, VersionStage="AWSPREVIOUS") == "first"
    assert function.steps(arn) == STEPS[:2] + STEPS


@pytest.mark.parametrize("interruption", ["cancel", "delete"])
def test_an_interrupted_rotation_resumes_with_its_pending_version(
    server: SecretServer, function: Webhook, arn: str, interruption: str
) -> None:
    secrets = server.secrets
    with holding(function, arn, "setSecret") as reached:
        version = rotate(server, arn)
        reached.wait()
        if interruption == "cancel":
            secrets.cancel_rotate_secret(SecretId=arn)
        else:
            secrets.delete_secret(SecretId=arn)
            secrets.restore_secret(SecretId=arn)
    remedy = re.compile(".*Set RotateImmediately to true.*")
    refused(secrets.rotate_secret, "InvalidRequestException", remedy, SecretId=arn, RotateImmediately=False)
    assert secrets.describe_secret(SecretId=arn)["RotationEnabled"] is False
    assert secrets.rotate_secret(SecretId=arn)["VersionId"] == version
    await_rotation(secrets, arn, version)
    assert secrets.describe_secret(SecretId=arn)["RotationEnabled"] is True
    assert function.steps(arn) == STEPS[:2] + STEPS


@pytest.mark.long
def test_a_rotation_finishes_after_a_rollback(server: SecretServer, arn: str) -> None:
    secrets, first = server.secrets, labels(server.secrets, arn)["AWSCURRENT"]
    second = rotate(server, arn)
    await_rotation(secrets, arn, second)
    assert rotate(server, arn, ClientRequestToken=second) == second
    secrets.update_secret_version_stage(
        SecretId=arn, VersionStage="AWSCURRENT", RemoveFromVersionId=second, MoveToVersionId=first
    )
    # Success would say that this version is current.
    refused(secrets.rotate_secret, "InvalidRequestException", SecretId=arn, ClientRequestToken=second)
    await_rotation(secrets, arn, rotate(server, arn))
    assert labels(secrets, arn)["AWSPREVIOUS"] == first
