"""What clients of STS and IAM rely on besides single operations: presigned URLs, Regions, claims of identity providers,
providers that accounts create, and messages that say why a call was denied."""

import json
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any

import boto3
import clients
import dev_server
import identity_provider
import people
import pytest
from botocore import UNSIGNED
from botocore.client import BaseClient
from botocore.config import Config
from botocore.exceptions import ClientError
from clients import refused

DENIAL = "x-strongroom-encoded-authorization-message"
ALLOW_ALL = {"Effect": "Allow", "Action": "*", "Resource": "*"}
HOST = identity_provider.HOST
Assume = Callable[..., dict[str, Any]]


def document(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def fetched(url: str, method: str = "GET", headers: dict[str, str] | None = None) -> tuple[int, str]:
    """Status and body of the answer to a request without a body."""
    request = urllib.request.Request(url, method=method, headers=headers or {})
    try:
        with urllib.request.urlopen(request) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


@pytest.fixture(scope="module")
def dave(iam: BaseClient) -> dict[str, str]:
    """The access key of a user who may do everything but create keys."""
    iam.create_user(UserName="dave")
    deny = {"Sid": "NoKeys", "Effect": "Deny", "Action": "kms:CreateKey", "Resource": "*"}
    iam.put_user_policy(UserName="dave", PolicyName="most", PolicyDocument=document(ALLOW_ALL, deny))
    return dict(iam.create_access_key(UserName="dave")["AccessKey"])


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_presigned_urls_are_good_for_whoever_has_them(dave: dict[str, str], account: str, method: str) -> None:
    sts, iam = clients.of_key(dave, "sts"), clients.of_key(dave, "iam")
    url = sts.generate_presigned_url("get_caller_identity", HttpMethod=method)
    status, body = fetched(url, method)
    assert (status, f"<Arn>arn:aws:iam::{account}:user/dave</Arn>" in body) == (200, True)
    status, body = fetched(url, "GET" if method == "POST" else "POST")
    assert (status, "<Code>SignatureDoesNotMatch</Code>" in body) == (403, True)
    status, _ = fetched(url.replace("GetCallerIdentity", "GetSessionToken"), method)
    assert status == 403
    parameters = {"UserName": "dave"}
    status, body = fetched(iam.generate_presigned_url("get_user", parameters, HttpMethod=method), method)
    assert (status, "<UserName>dave</UserName>" in body) == (200, True)
    made = sts.get_session_token()["Credentials"]
    session = boto3.Session(made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"], clients.REGION)
    url = clients.of_session(session, "sts").generate_presigned_url("get_caller_identity", HttpMethod=method)
    assert "X-Amz-Security-Token=" in url
    assert fetched(url, method)[0] == 200


@pytest.mark.parametrize(
    ("region", "home"),
    [("eu-west-1", "us-east-1"), ("us-gov-west-1", "us-gov-west-1"), ("cn-north-1", "cn-north-1")],
)
def test_iam_is_called_in_the_region_of_its_partition(iam: BaseClient, region: str, home: str) -> None:
    name = f"reader-{region}"
    iam.create_user(UserName=name)
    condition = {"StringEquals": {"aws:RequestedRegion": home}}
    allow = document({"Effect": "Allow", "Action": "iam:ListUsers", "Resource": "*", "Condition": condition})
    iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=allow)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    session = boto3.Session(key["AccessKeyId"], key["SecretAccessKey"], region_name=region)
    client = session.client("iam", endpoint_url=clients.ENDPOINT)
    assert name in [user["UserName"] for user in client.list_users()["Users"]]


@pytest.fixture(scope="module")
def web_role(iam: BaseClient, account: str) -> str:
    """The ARN of a role for whomever the identity provider vouches for."""
    provider = {"Federated": f"arn:aws:iam::{account}:oidc-provider/{HOST}"}
    trust = document({"Effect": "Allow", "Principal": provider, "Action": "sts:AssumeRoleWithWebIdentity"})
    role = iam.create_role(RoleName="Web", AssumeRolePolicyDocument=trust, MaxSessionDuration=7200)["Role"]
    return str(role["Arn"])


@pytest.fixture(scope="module")
def assume(web_role: str) -> Assume:
    """Assumes that role with a token."""
    config = Config(signature_version=UNSIGNED, parameter_validation=False)
    sts = boto3.client("sts", region_name=clients.REGION, endpoint_url=clients.ENDPOINT, config=config)

    def with_token(token: str, **arguments: int | str) -> dict[str, Any]:
        made = sts.assume_role_with_web_identity(RoleArn=web_role, WebIdentityToken=token, **arguments)
        return dict(made)

    return with_token


def claiming(**claims: object) -> str:
    """A token with claims of AWS."""
    return str(identity_provider.token(**{f"https://aws.amazon.com/{name}": value for name, value in claims.items()}))


def test_claims_of_the_provider_bind_the_session(assume: Assume, web_role: str) -> None:
    made = assume(claiming(role_session_name="given", session_duration=900, roles=[web_role]), DurationSeconds=7200)
    assert made["AssumedRoleUser"]["Arn"].endswith(":assumed-role/Web/given")
    assert 880 < made["Credentials"]["Expiration"].timestamp() - time.time() < 910
    named = {"RoleSessionName": "web"}
    refused(lambda: assume(claiming(roles=[f"{web_role}s"]), **named), "InvalidIdentityToken")
    refused(lambda: assume(claiming(role_session_name="given"), **named), "ValidationError")
    refused(lambda: assume(claiming()), "ValidationError")


def test_accounts_create_providers(iam: BaseClient, account: str, assume: Assume) -> None:
    def audience(name: str) -> Callable[[], Any]:
        return lambda: assume(identity_provider.token(aud=name), RoleSessionName="web")

    wrong = "Incorrect token audience"
    audience(identity_provider.AUDIENCE)()
    refused(audience("app"), "InvalidIdentityToken", wrong)
    made = iam.create_open_id_connect_provider(
        Url=identity_provider.ISSUER, ClientIDList=["app"], Tags=[{"Key": "team", "Value": "red"}]
    )
    created = f"arn:aws:iam::{account}:oidc-provider/{HOST}"
    assert made["OpenIDConnectProviderArn"] == created
    listed = {"Arn": created, "IsTrustedIdentityPropagationEnabled": False}
    assert iam.list_open_id_connect_providers()["OpenIDConnectProviderList"] == [listed]
    arn = {"OpenIDConnectProviderArn": created}
    shown = iam.get_open_id_connect_provider(**arn)
    assert (shown["Url"], shown["ClientIDList"], shown["Tags"]) == (HOST, ["app"], [{"Key": "team", "Value": "red"}])
    audience("app")()
    refused(audience(identity_provider.AUDIENCE), "InvalidIdentityToken", wrong)
    iam.add_client_id_to_open_id_connect_provider(ClientID=identity_provider.AUDIENCE, **arn)
    iam.remove_client_id_from_open_id_connect_provider(ClientID="app", **arn)
    iam.update_open_id_connect_provider_thumbprint(ThumbprintList=["0" * 40], **arn)
    iam.tag_open_id_connect_provider(Tags=[{"Key": "stage", "Value": "test"}], **arn)
    iam.untag_open_id_connect_provider(TagKeys=["team"], **arn)
    assert iam.list_open_id_connect_provider_tags(**arn)["Tags"] == [{"Key": "stage", "Value": "test"}]
    audience(identity_provider.AUDIENCE)()
    refused(audience("app"), "InvalidIdentityToken", wrong)
    iam.delete_open_id_connect_provider(**arn)
    refused(audience(identity_provider.AUDIENCE), "InvalidIdentityToken")
    refused(lambda: iam.get_open_id_connect_provider(**arn), "NoSuchEntity")


@pytest.mark.long
def test_a_denial_tells_administrators_why(dave: dict[str, str], account: str) -> None:
    def message(call: Callable[[], Any]) -> str:
        with pytest.raises(ClientError) as caught:
            call()
        return str(caught.value.response["ResponseMetadata"]["HTTPHeaders"][DENIAL])

    encoded = message(clients.of_key(dave, "kms").create_key)
    decoded = clients.sts(account).decode_authorization_message(EncodedMessage=encoded)["DecodedMessage"]
    told = json.loads(decoded)
    assert (told["allowed"], told["explicitDeny"]) == (False, True)
    [statement] = told["matchedStatements"]["items"]
    assert (statement["statementId"], statement["effect"]) == ("NoKeys", "DENY")
    context = told["context"]
    assert context["principal"]["arn"] == f"arn:aws:iam::{account}:user/dave"
    assert (context["action"], context["resource"]) == ("kms:CreateKey", "*")
    agents = [one["values"]["items"] for one in context["conditions"]["items"] if one["key"] == "aws:SourceIp"]
    assert agents == [[{"value": "127.0.0.1"}]]
    stranger = clients.sts(clients.fresh_account())
    refused(
        lambda: stranger.decode_authorization_message(EncodedMessage=encoded), "InvalidAuthorizationMessageException"
    )


def test_a_session_of_a_user_assumes_a_role_for_at_most_an_hour(account: str) -> None:
    user, (name, arn, _) = people.User(account), people.role(account)
    clients.iam(account).update_role(RoleName=name, MaxSessionDuration=7200)
    direct = clients.of_session(user.session, "sts")
    direct.assume_role(RoleArn=arn, RoleSessionName="direct", DurationSeconds=7200)
    chained = dev_server.client(clients.ENDPOINT, "sts", direct.get_session_token()["Credentials"])
    chained.assume_role(RoleArn=arn, RoleSessionName="chained", DurationSeconds=3600)
    text = "The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining."
    clients.refused(
        chained.assume_role, "ValidationError", text, RoleArn=arn, RoleSessionName="chained", DurationSeconds=3601
    )
