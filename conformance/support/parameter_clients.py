"""Parameter Store clients whose responses are checked against botocore's model, and what their tests share."""

from typing import Any

import clients
import dev_server
import model
from dev_server import Client
from secret_clients import Credentials, check_shape

Json = dict[str, Any]
DENIED, INVALID = "AccessDeniedException", "ValidationException"


def client(caller: Credentials, region: str = "us-east-1", endpoint: str = clients.ENDPOINT) -> Client:
    ssm = dev_server.client(endpoint, "ssm", caller, region)
    ssm.meta.events.register("before-parse.ssm.*", check_response)
    return ssm


def check_response(operation_model: Client, response_dict: Json, **_: object) -> None:
    if response_dict["status_code"] == 200:
        body = model.read_json(response_dict["body"])
        if operation_model.name == "GetParametersByPath":
            # Our only addition to the model.
            assert body.pop("OmittedByDeny", True) is True
        check_shape(operation_model.output_shape, body)
    else:
        assert response_dict["status_code"] == 400, response_dict["body"]


def put(ssm: Client, name: str, text: str = "first", **settings: object) -> int:
    """Writes a SecureString, unless `settings` differ, and returns its version."""
    request = {"Type": "SecureString", "Overwrite": "Tags" not in settings, **settings}
    return int(ssm.put_parameter(Name=name, Value=text, **request)["Version"])


def value(ssm: Client, name: str) -> str:
    return str(ssm.get_parameter(Name=name, WithDecryption=True)["Parameter"]["Value"])


def listed(ssm: Client, operation: str, **request: object) -> list[Json]:
    return [found for page in ssm.get_paginator(operation).paginate(**request) for found in page["Parameters"]]


def history(ssm: Client, name: str) -> list[Json]:
    return listed(ssm, "get_parameter_history", Name=name, WithDecryption=True)


def below(ssm: Client, path: str, **request: object) -> dict[str, str]:
    found = listed(ssm, "get_parameters_by_path", Path=path, WithDecryption=True, **request)
    values = {parameter["Name"]: parameter["Value"] for parameter in found}
    assert len(values) == len(found)
    return values


def described(ssm: Client, *filters: Json) -> dict[str, Json]:
    return {found["Name"]: found for found in listed(ssm, "describe_parameters", ParameterFilters=filters)}


def where(key: str, option: str = "", *values: str) -> Json:
    return {name: member for name, member in {"Key": key, "Option": option, "Values": values}.items() if member}


def arn_of(account: str, path: str) -> str:
    return f"arn:aws:ssm:us-east-1:{account}:parameter{path}"


def resource(name: str) -> Json:
    return {"ResourceType": "Parameter", "ResourceId": name}


def tag_list(**tags: str) -> list[Json]:
    return [{"Key": key, "Value": text} for key, text in tags.items()]


def tags_of(ssm: Client, name: str) -> dict[str, str]:
    return {tag["Key"]: tag["Value"] for tag in ssm.list_tags_for_resource(**resource(name))["TagList"]}
