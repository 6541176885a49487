"""Values never appear in files, logs, audit records, metrics or errors, and survive a crash and a restore."""

import contextlib
import json
import pathlib
import shutil
import urllib.error
import urllib.request
from collections.abc import Iterator

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from dev_server import Client
from rotation_runner import replacing_value, webhook
from secret_clients import allow, await_rotation, client, labels, token, value
from secret_server import SecretServer, Vault, encodings
from segment_files import read_plain

MARKER = "Zq8wXv3KpL0tRn5YbH7m"


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("s"))
    yield server
    server.stop()


def post(server: SecretServer, operation: str, body: str) -> str:
    """Returns the error for a body that no SDK would send."""
    headers = {"X-Amz-Target": f"secretsmanager.{operation}", "Content-Type": "application/x-amz-json-1.1"}
    request = AWSRequest("POST", f"{server.endpoint}/", headers, body.encode())
    SigV4Auth(Credentials(*server.root.values()), "secretsmanager", "us-east-1").add_auth(request)
    with pytest.raises(urllib.error.HTTPError) as caught:
        urllib.request.urlopen(urllib.request.Request(request.url, request.data, dict(request.headers)))
    return caught.value.read().decode()


def provoke_errors(server: SecretServer) -> list[str]:
    secrets, nobody = server.secrets, client(server.create_user(), endpoint=server.endpoint)
    errors = []
    cases: list[tuple[Client, dict[str, object]]] = [
        (nobody, {"SecretString": MARKER}),
        (secrets, {"SecretString": MARKER * 4000}),
        (secrets, {"SecretBinary": MARKER.encode() * 4000}),
        (secrets, {"SecretString": MARKER, "SecretBinary": MARKER.encode()}),
        (secrets, {"SecretString": MARKER, "ClientRequestToken": "short"}),
        (secrets, {"SecretString": MARKER * 2, "ClientRequestToken": labels(secrets, "kv/text")["AWSCURRENT"]}),
        (secrets, {"SecretString": "x", "RotationToken": MARKER}),
    ]
    for caller, request in cases:
        with pytest.raises(ClientError) as caught:
            caller.put_secret_value(SecretId="kv/text", **request)
        errors.append(str(caught.value.response))
    for member in [f'"SecretString": "{MARKER}', f'"SecretString": ["{MARKER}"]', f'"SecretBinary": "{MARKER}!"']:
        errors.append(post(server, "PutSecretValue", f'{{"SecretId": "kv/text", {member}}}'))
    # An unknown member, and a value that is not the JSON object that Vault's API needs.
    errors.append(post(server, "PutSecretValue", json.dumps({"SecretId": "kv/text", "secretstring": MARKER})))
    status, response = Vault(server, allow("secretsmanager:*")).request("kv/data/text")
    assert status == 400
    return [*errors, str(response)]


def test_no_value_is_stored_or_reported_in_plaintext(server: SecretServer) -> None:
    with webhook() as function:
        server.add_function("rotate", function.url)
        server.open()
        secrets = server.secrets
        secrets.create_secret(Name="kv/text", SecretString=MARKER, AddReplicaRegions=[{"Region": "eu-west-1"}])
        arn = secrets.create_secret(Name="binary", SecretBinary=MARKER.encode())["ARN"]
        secrets.update_secret(SecretId=arn, SecretString=MARKER)
        function.behaviours[arn] = replacing_value(secrets)
        rules = {"RotationLambdaARN": server.function_arn("rotate"), "RotationRules": {"AutomaticallyAfterDays": 1}}
        await_rotation(secrets, arn, secrets.rotate_secret(SecretId=arn, **rules)["VersionId"])
    password = secrets.get_random_password(ExcludePunctuation=True)["RandomPassword"]
    assert secrets.batch_get_secret_value(SecretIdList=["kv/text"])["SecretValues"][0]["SecretString"] == MARKER
    vault = Vault(server, allow("secretsmanager:*"))
    assert vault.status("kv/data/key", json.dumps({"data": {"key": MARKER}})) == 200
    assert vault.data("kv/data/key")["data"] == {"key": MARKER}

    reports = {"errors": str(provoke_errors(server)), "audit": str(server.events()), "metrics": server.metrics()}
    reports["history"] = str(server.client_of("cloudtrail").lookup_events())
    assert all("PutSecretValue" in reports[name] for name in ["audit", "metrics", "history"])
    server.operate("backup", "backup")
    files = {str(path): read_plain(path) for path in server.folder.rglob("*") if path.is_file()}
    assert {"store.db", "server.log"} <= {pathlib.Path(name).name for name in files}
    for place, content in (files | {name: text.encode() for name, text in reports.items()}).items():
        for secret in [MARKER, password, function.events[0]["RotationToken"], vault.token]:
            assert not any(encoded in content for encoded in encodings(secret)), (place, secret)


def test_audit_events(server: SecretServer) -> None:
    server.open()
    created = server.secrets.create_secret(Name="app", SecretString=MARKER)
    arn, context = created["ARN"], {"SecretARN": created["ARN"], "SecretVersionId": created["VersionId"]}
    server.secrets.batch_get_secret_value(SecretIdList=["app"])
    with contextlib.suppress(ClientError):
        client(server.create_user(), endpoint=server.endpoint).delete_secret(SecretId="app")
    events = {event["eventName"]: event for event in server.events()}
    for name in ["CreateSecret", "BatchGetSecretValue", "GetSecretValue", "DeleteSecret"]:
        assert events[name]["eventSource"] == "secretsmanager.amazonaws.com"
    assert events["CreateSecret"]["requestParameters"]["name"] == "app"
    assert events["CreateSecret"]["responseElements"] == {"arn": arn}
    assert events["GetSecretValue"]["responseElements"] is None
    assert events["DeleteSecret"]["errorCode"] == "AccessDenied"
    for name in ["GenerateDataKey", "Decrypt"]:
        assert events[name]["requestParameters"]["encryptionContext"] == context
        assert events[name]["userIdentity"]["invokedBy"] == "secretsmanager.amazonaws.com"


def test_secrets_survive_a_crash_and_a_restore(server: SecretServer) -> None:
    server.open()
    first, second = token(), token()
    server.secrets.create_secret(Name="app", SecretString=first)
    server.operate("backup", "backup")
    server.secrets.put_secret_value(SecretId="app", SecretString=second)
    server.kill()
    server.open()
    assert value(server.secrets, "app") == second
    server.stop()
    shutil.rmtree(server.data)
    backup_time = server.operate("restore", "backup").split()[-1]
    server.start()
    server.give(*server.shares, status=1)
    server.operate("anchor", "accept", "--backup", backup_time)
    assert value(server.secrets, "app") == first
