"""Secrets Manager clients whose responses are checked against botocore's model, and what their tests share."""

import concurrent.futures
import json
import uuid
from typing import Any

import clients
import dev_server
import model
from deployment import eventually
from dev_server import Client

# The operations that have succeeded in this process.
succeeded: set[str] = set()
Credentials = str | dict[str, str]


def client(caller: Credentials, region: str = "us-east-1", endpoint: str = clients.ENDPOINT) -> Client:
    secrets = dev_server.client(endpoint, "secretsmanager", caller, region)
    secrets.meta.events.register("before-parse.secrets-manager.*", check_response)
    return secrets


def check_response(operation_model: Client, response_dict: dict[str, Any], **_: object) -> None:
    status, body = response_dict["status_code"], response_dict["body"]
    if status == 200:
        if operation_model.output_shape:
            check_shape(operation_model.output_shape, model.read_json(body))
        succeeded.add(operation_model.name)
    elif status != 503:
        error = json.loads(body)
        assert status == 400, error
        assert error.keys() <= {"__type", "message" if error["__type"] == "ValidationException" else "Message"}, error


def check_shape(shape: Client, found: Any) -> None:  # noqa: ANN401 (JSON)
    """botocore ignores unknown members and wrong types. Lengths are not checked: the model's own limits conflict."""
    match shape.type_name:
        case "structure":
            # Our addition to the description of a deleted secret, and of no other.
            if "DeletedDate" in found:
                check_shape(shape.members["DeletedDate"], found.pop("DeletionDate"))
            assert set(shape.required_members) <= found.keys() <= shape.members.keys(), shape.name
            for name, member in found.items():
                check_shape(shape.members[name], member)
        case "list":
            assert isinstance(found, list), shape.name
            for member in found:
                check_shape(shape.member, member)
        case "map":
            for member in found.values():
                check_shape(shape.value, member)
        case "string":
            assert isinstance(found, str), shape.name
            assert not shape.enum or found in shape.enum, shape.name
        case _:
            model.check_shape(shape, found, shape.name)


def token() -> str:
    return str(uuid.uuid4())


def labels(secrets: Client, secret_id: str) -> dict[str, str]:
    """The version of each staging label. Fails if two versions have the same label."""
    versions = secrets.describe_secret(SecretId=secret_id).get("VersionIdsToStages", {})
    pairs = [(stage, version) for version, stages in versions.items() for stage in stages]
    assert len(pairs) == len(dict(pairs)), versions
    return dict(pairs)


def value(secrets: Client, secret_id: str, **selection: str) -> str:
    return str(secrets.get_secret_value(SecretId=secret_id, **selection)["SecretString"])


def policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def allow(*actions: str, **more: object) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": list(actions), "Resource": "*", **more}


def create_user(iam: Client, *statements: dict[str, Any]) -> dict[str, str]:
    """Creates an IAM user, and returns its access key together with its `Arn`."""
    user = iam.create_user(UserName=token())["User"]
    if statements:
        iam.put_user_policy(UserName=user["UserName"], PolicyName="test", PolicyDocument=policy(*statements))
    return {**iam.create_access_key(UserName=user["UserName"])["AccessKey"], "Arn": user["Arn"]}


def await_rotation(secrets: Client, secret_id: str, version: str) -> None:
    def has_finished() -> bool:
        found = labels(secrets, secret_id)
        return found["AWSCURRENT"] == version and "AWSPENDING" not in found

    eventually(has_finished)


def check_concurrent_writes(writers: list[Client], secret_id: str) -> None:
    """Writes 64 versions through all clients at once. None may be lost, and one is current at all times."""

    def write(number: int) -> str:
        secrets = writers[number % len(writers)]
        operation = secrets.update_secret if number % 4 == 0 else secrets.put_secret_value
        version = operation(SecretId=secret_id, SecretString=str(number))["VersionId"]
        assert labels(secrets, secret_id).keys() == {"AWSCURRENT", "AWSPREVIOUS"}
        return str(version)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        versions = list(pool.map(write, range(64)))
    [current] = {labels(secrets, secret_id)["AWSCURRENT"] for secrets in writers}
    for secrets in writers:
        assert value(secrets, secret_id) == str(versions.index(current))
    assert [value(writers[0], secret_id, VersionId=version) for version in versions] == list(map(str, range(64)))


def add_foreign_replica(account: str, primary: str, endpoint: str = clients.ENDPOINT) -> Client:
    """Replicates `primary` to the secret `copy` of a new account, and returns that account's client."""
    other = clients.fresh_account()
    shared = policy(allow("kms:*", Principal={"AWS": [account, other]}))
    key = dev_server.client(endpoint, "kms", other).create_key(Policy=shared)["KeyMetadata"]["Arn"]
    guest = client(other, endpoint=endpoint)
    replica = guest.create_secret(Name="copy", CrossAccountPrimaryARN=primary, KmsKeyId=key)["ARN"]
    client(account, endpoint=endpoint).associate_cross_account_replica(
        SecretId=primary, CrossAccountReplicaARN=replica, ReplicaRestriction="NoRestriction"
    )
    return guest
