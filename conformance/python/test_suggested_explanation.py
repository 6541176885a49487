"""The command that is suggested after a denial explains the call that was made."""

import json
import os
import shlex
import subprocess
from collections.abc import Iterator

import console_server
import pytest
from botocore.exceptions import ClientError
from console_server import Account, ConsoleServer, Json, allow, deny, policy

ENCRYPT = "encrypt server.log --output sealed -k"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConsoleServer]:
    with console_server.running(tmp_path_factory.mktemp("e")) as started:
        yield started


def run(server: ConsoleServer, command: str, status: int = 0, **variables: str) -> str:
    words, environment = [server.program, *shlex.split(command)], os.environ | variables
    done = subprocess.run(words, cwd=server.folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def suggestion(server: ConsoleServer, caller: Json, command: str) -> str:
    """Runs a command that is denied, and returns the one that it suggests."""
    variables = {
        "AWS_ENDPOINT_URL": server.endpoint,
        "AWS_ACCESS_KEY_ID": caller["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": caller["SecretAccessKey"],
        "AWS_SESSION_TOKEN": caller.get("SessionToken", ""),
    }
    _, suggested = run(server, command, 1, **variables).split("an administrator can run: strongroom ")
    return f"{suggested} --data {server.data}"


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "key", "value"),
    [
        (f"{ENCRYPT} alias/files", "kms:RequestAlias", "alias/files"),
        (f"{ENCRYPT} alias/files", "kms:EncryptionAlgorithm", "SYMMETRIC_DEFAULT"),
        ("key create", "kms:KeySpec", "SYMMETRIC_DEFAULT"),
        ("ca list", "aws:UserAgent", "strongroom/"),
    ],
)
def test_it_shows_the_values_and_the_policy_of_the_call(
    server: ConsoleServer, command: str, key: str, value: str
) -> None:
    account = Account(server)
    account.key("files")
    user = account.user("bob", allow("*"), deny("*", Sid="Culprit", Condition={"StringLike": {key: f"{value}*"}}))
    suggested = suggestion(server, user, command)
    account.iam.put_user_policy(UserName="bob", PolicyName="inline", PolicyDocument=policy(allow("*")))
    text = run(server, suggested)
    assert text.startswith(f"NO: {user['Arn']} was denied") and 'statement 2 "Culprit"' in text
    assert f"the call had {key}={value}".lower() in text.lower()


def test_it_knows_the_session_policy(server: ConsoleServer) -> None:
    account = Account(server)
    sts, role = account.client("sts", account.user("bob", allow("*"))), account.role("admin", allow("*"))
    session = sts.assume_role(RoleArn=role, RoleSessionName="job", Policy=policy(allow("s3:*")))["Credentials"]
    answer = json.loads(run(server, f"{suggestion(server, session, 'key create')} --json"))
    assert (answer["allowed"], answer["action"], answer["missing"]) == (False, "kms:CreateKey", "session")


def test_it_explains_another_account_s_key_and_never_answers_yes(server: ConsoleServer) -> None:
    owner, guest = Account(server), Account(server)
    key = owner.describe(owner.key("files"))["Arn"]
    suggested = suggestion(server, guest.root, f"{ENCRYPT} {key}")
    assert f"key policy of {key}" in run(server, suggested)
    owner.kms.put_key_policy(KeyId=key, Policy=policy(allow("kms:*", Principal={"AWS": [owner.id, guest.id]})))
    text = run(server, suggested)
    assert text.startswith("NO: ") and "No policy decision is recorded" in text and "YES" not in text


@pytest.mark.long
def test_it_takes_the_request_id_of_any_client_and_refuses_other_input(server: ConsoleServer) -> None:
    account, explain = Account(server), f"explain --data {server.data} --request"
    user = account.user("bob")
    for service, operation in {"iam": "list_users", "s3": "list_buckets", "secretsmanager": "list_secrets"}.items():
        with pytest.raises(ClientError) as denied:
            getattr(account.client(service, user), operation)()
        text = run(server, f"{explain} {denied.value.response['ResponseMetadata']['RequestId']}")
        assert f"was denied {service}:List" in text and "because no identity-based policy" in text
    allowed = account.kms.list_keys()["ResponseMetadata"]["RequestId"]
    assert "was not denied: kms:ListKeys succeeded" in run(server, f"{explain} {allowed}", 1)
    assert "has no call unknown" in run(server, f"{explain} unknown", 1)
    assert "cannot be used with" in run(server, f"{explain} {allowed} --action kms:Sign", 2)
    assert "--request" in run(server, f"{explain} ''", 2)


@pytest.mark.long
def test_it_gives_the_next_step_if_the_call_names_no_key(server: ConsoleServer) -> None:
    owner, guest, explain = Account(server), Account(server), f"explain --data {server.data}"
    encrypted = owner.kms.encrypt(KeyId=owner.key("files"), Plaintext=b"text")
    with pytest.raises(ClientError) as denied:
        guest.kms.decrypt(CiphertextBlob=encrypted["CiphertextBlob"])
    text = run(server, f"{explain} --request {denied.value.response['ResponseMetadata']['RequestId']}")
    text = run(server, f"{explain} {text.splitlines()[-1].replace('ARN', encrypted['KeyId'])}")
    assert text.startswith("NO: ") and f"may not kms:Decrypt on {encrypted['KeyId']}" in text
