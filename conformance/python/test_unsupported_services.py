"""A client of a service that Strongroom lacks displays an error that names the service."""

import urllib.error
import urllib.request

import clients
import pytest
from botocore.exceptions import ClientError


@pytest.mark.long
@pytest.mark.parametrize(
    ("service", "operation", "parameters"),
    [
        pytest.param("dynamodb", "list_tables", {}, id="json-1.0"),
        pytest.param("ecs", "list_clusters", {}, id="json-1.1"),
        pytest.param("sqs", "list_queues", {}, id="query-compatible"),
        pytest.param("sns", "list_topics", {}, id="query"),
        pytest.param("ec2", "describe_instances", {}, id="ec2"),
        pytest.param("lambda", "list_functions", {}, id="rest-json"),
        pytest.param("route53", "list_hosted_zones", {}, id="rest-xml"),
        pytest.param("arc-region-switch", "list_plans_in_region", {}, id="cbor"),
        pytest.param("lambda", "invoke", {"FunctionName": "f", "Payload": bytes(6 << 20)}, id="large"),
    ],
)
def test_the_error_names_the_service(service: str, operation: str, parameters: dict[str, object]) -> None:
    client = clients.session().client(service, endpoint_url=clients.ENDPOINT)
    with pytest.raises(ClientError, match=f"does not provide the service '{service}'") as raised:
        getattr(client, operation)(**parameters)
    assert raised.value.response["Error"]["Code"] == "UnsupportedService"
    assert raised.value.response["ResponseMetadata"]["RetryAttempts"] == 0


def test_an_operation_that_is_never_signed_names_the_service() -> None:
    client = clients.session().client("cognito-idp", endpoint_url=clients.ENDPOINT)
    with pytest.raises(ClientError, match="does not provide the service 'AWSCognitoIdentityProviderService'"):
        client.initiate_auth(AuthFlow="USER_PASSWORD_AUTH", ClientId="client")


def test_a_presigned_url_names_the_service() -> None:
    client = clients.session().client("polly", endpoint_url=clients.ENDPOINT)
    with pytest.raises(urllib.error.HTTPError) as raised:
        urllib.request.urlopen(client.generate_presigned_url("describe_voices"))
    assert raised.value.code == 400
    assert b"does not provide the service 'polly'" in raised.value.read()
