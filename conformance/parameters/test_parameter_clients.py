"""The AWS CLI and Powertools for AWS Lambda, unchanged."""

import boto3
import pytest
from aws_cli import Credentials, aws, fails
from aws_lambda_powertools.utilities.parameters import GetParameterError, SSMProvider
from parameter_clients import tag_list


@pytest.mark.long
def test_the_aws_cli_calls_every_operation(account: str) -> None:
    root, tagged = Credentials(account, "test"), "--resource-type Parameter --resource-id /a/b"
    for command, query, expected in [
        ("put-parameter --name /a/b --type SecureString --value first", "Version", 1),
        ("put-parameter --name /a/c --type StringList --value x,y --tier Advanced", "Tier", "Advanced"),
        ("label-parameter-version --name /a/b --labels live", "ParameterVersion", 1),
        ("get-parameter --name /a/b:live --with-decryption", "Parameter.Value", "first"),
        ("get-parameters --names /a/c /a/d", "[Parameters[].Value,InvalidParameters]", [["x,y"], ["/a/d"]]),
        ("get-parameters-by-path --path /a --with-decryption --page-size 1", "Parameters[].Value", ["first", "x,y"]),
        ("get-parameter-history --name /a/b", "Parameters[].Labels", [["live"]]),
        ("unlabel-parameter-version --name /a/b --parameter-version 1 --labels live", "RemovedLabels", ["live"]),
        (f"add-tags-to-resource {tagged} --tags Key=a,Value=1 Key=b,Value=2", "@", None),
        (f"remove-tags-from-resource {tagged} --tag-keys a", "@", None),
        (f"list-tags-for-resource {tagged}", "TagList", tag_list(b="2")),
        ("describe-parameters --parameter-filters Key=tag:b,Values=2", "Parameters[].Name", ["/a/b"]),
        ("delete-parameter --name /a/b", "@", None),
        ("delete-parameters --names /a/b /a/c", "DeletedParameters", ["/a/c"]),
    ]:
        assert aws("ssm", *command.split(), "--query", query, by=root) == expected, command
    fails("ParameterNotFound", "ssm", "get-parameter", "--name", "/a/c", by=root)


def test_powertools(account: str, key: str) -> None:
    provider = SSMProvider(boto3_session=boto3.Session(account, "test"))
    values = {f"level/{number}": str(number) for number in range(12)}
    for name, text in values.items():
        provider.set(f"/app/{name}", text, parameter_type="SecureString", kms_key_id=key)
    assert provider.get_multiple("/app", recursive=True, decrypt=True) == values
    by_name = provider.get_parameters_by_name({f"/app/{name}": {} for name in values}, decrypt=True)
    assert by_name == {f"/app/{name}": text for name, text in values.items()}

    provider.set("/flags", "{}")
    assert provider.set("/flags", '{"new": {"on": true}}', overwrite=True)["Version"] == 2
    assert provider.get("/flags", transform="json") == {"new": {"on": True}}
    absent: object = provider.get_parameters_by_name({"/absent": {}}, raise_on_error=False)
    assert absent == {"_errors": ["/absent"]}
    with pytest.raises(GetParameterError, match="ParameterNotFound"):
        provider.get("/absent")
