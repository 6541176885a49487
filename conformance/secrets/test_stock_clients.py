"""The AWS CLI and AWS's caching client, unchanged."""

import base64
import json
import pathlib

import pytest
from aws_cli import Credentials, aws, fails
from aws_secretsmanager_caching import InjectKeywordedSecretString, SecretCache, SecretCacheConfig
from dev_server import Client


@pytest.mark.long
def test_the_aws_cli(account: str, tmp_path: pathlib.Path) -> None:
    root = Credentials(account, "test")
    (tmp_path / "value").write_bytes(bytes(range(256)))
    for command in [
        "create-secret --name app --secret-string first --tags Key=team,Value=a",
        "put-secret-value --secret-id app --secret-binary fileb://value",
    ]:
        aws("secretsmanager", *command.split(), by=root, cwd=tmp_path)
    get = ["secretsmanager", "get-secret-value", "--secret-id", "app"]
    assert base64.b64decode(aws(*get, by=root)["SecretBinary"]) == bytes(range(256))
    assert aws(*get, "--version-stage", "AWSPREVIOUS", by=root)["SecretString"] == "first"
    [listed] = aws("secretsmanager", "list-secrets", "--filters", "Key=tag-key,Values=team", by=root)["SecretList"]
    [tagged] = aws("resourcegroupstaggingapi", "get-resources", by=root)["ResourceTagMappingList"]
    assert tagged["ResourceARN"] == listed["ARN"]
    aws("secretsmanager", "delete-secret", "--secret-id", "app", by=root)
    fails("InvalidRequestException", *get, by=root)


def test_the_caching_client(secrets: Client, arn: str) -> None:
    cache = SecretCache(client=secrets)
    refreshing = SecretCache(SecretCacheConfig(secret_refresh_interval=0), secrets)
    assert cache.get_secret_string("app") == refreshing.get_secret_string(arn) == "first"
    secrets.put_secret_value(SecretId=arn, SecretString=json.dumps({"password": "second"}))
    assert cache.get_secret_string("app") == "first"
    assert refreshing.get_secret_string(arn, "AWSPREVIOUS") == "first"

    @InjectKeywordedSecretString(secret_id=arn, cache=refreshing, password="password")
    def injected(password: str = "") -> str:
        return password

    assert injected() == "second"
    secrets.create_secret(Name="binary", SecretBinary=b"\0\xff")
    assert cache.get_secret_binary("binary") == b"\0\xff"
