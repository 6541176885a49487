"""S3 Control: the tags of buckets, and the names of all other operations."""

import re
import urllib.parse
from typing import Any

import boto3
import botocore.session
import clients
import people
import pytest
from botocore import xform_name
from botocore.awsrequest import AWSPreparedRequest
from botocore.config import Config
from buckets import ENDPOINT, Client, fresh_account, policy, read, refused
from test_bad_input import raw
from test_every_input import sample

MODEL = botocore.session.get_session().get_service_model("s3control")
SERVED = {"ListTagsForResource", "TagResource", "UntagResource"}
# It belongs to S3 on Outposts, and names no account.
OF_OTHER_SERVICES = {"CreateBucket"}
# Clients sign these for the service s3express.
OF_DIRECTORY_BUCKETS = {
    "DeleteAccessPointScope",
    "GetAccessPointScope",
    "ListAccessPointsForDirectoryBuckets",
    "PutAccessPointScope",
}


def control_client(session: boto3.Session) -> Client:
    """Sends the host name `ACCOUNT.s3.test`, but connects to the endpoint."""
    endpoint = urllib.parse.urlsplit(ENDPOINT)

    def connect_to_endpoint(request: AWSPreparedRequest, **_: object) -> None:
        url = urllib.parse.urlsplit(request.url)
        request.headers["Host"] = url.netloc
        request.url = url._replace(netloc=endpoint.netloc).geturl()

    config = Config(parameter_validation=False, retries={"total_max_attempts": 1})
    control = session.client("s3control", endpoint_url=f"{endpoint.scheme}://s3.test:{endpoint.port}", config=config)
    control.meta.events.register("before-send", connect_to_endpoint)
    return control


@pytest.fixture(scope="module")
def control(account: str) -> Client:
    return control_client(clients.session(account))


@pytest.fixture
def resource(account: str, bucket: str) -> dict[str, str]:
    return {"AccountId": account, "ResourceArn": f"arn:aws:s3:::{bucket}"}


def tags(values: dict[str, str]) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in values.items()]


def test_tags_are_added_replaced_and_removed(
    s3: Client, control: Client, bucket: str, resource: dict[str, str]
) -> None:
    assert control.list_tags_for_resource(**resource)["Tags"] == []
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags({"kept": "1", "team": "old", "Team": ""})})
    added = control.tag_resource(**resource, Tags=tags({"team": "shop", "a b+c/d": "Zoë"}))
    assert added["ResponseMetadata"]["HTTPStatusCode"] == 204
    expected = tags({"kept": "1", "team": "shop", "Team": "", "a b+c/d": "Zoë"})
    assert control.list_tags_for_resource(**resource)["Tags"] == expected
    control.untag_resource(**resource, TagKeys=["team", "a b+c/d", "absent"])
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags({"kept": "1", "Team": ""})


def test_tags_can_have_any_space_and_removals_can_repeat_a_key(control: Client, resource: dict[str, str]) -> None:
    spaced = tags({"a\u00a0b": "c\u3000d"})
    control.tag_resource(**resource, Tags=spaced)
    assert control.list_tags_for_resource(**resource)["Tags"] == spaced
    control.untag_resource(**resource, TagKeys=["a\u00a0b"] * 2)
    assert control.list_tags_for_resource(**resource)["Tags"] == []


@pytest.mark.parametrize("query", ["TagKeys=a", "tagKey=a", "tagKeys="])
def test_a_malformed_removal_is_refused(account: str, bucket: str, query: str) -> None:
    target = f"/v20180820/tags/arn%3Aaws%3As3%3A%3A%3A{bucket}?{query}"
    assert raw(account, "DELETE", target, x_amz_account_id=account)[0] == 400


def test_create_bucket_succeeds_only_with_its_tags(s3: Client, control: Client, account: str, bucket: str) -> None:
    name, given = f"{bucket}-new", tags({"team": "shop"})
    for _ in range(2):
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": given})
    assert control.list_tags_for_resource(AccountId=account, ResourceArn=f"arn:aws:s3:::{name}")["Tags"] == given
    refused(s3.create_bucket, 409, "BucketAlreadyOwnedByYou", Bucket=bucket, CreateBucketConfiguration={"Tags": given})


@pytest.mark.long
@pytest.mark.parametrize(
    ("change", "status", "code"),
    [
        ({"Tags": tags({"aws:a": "1"})}, 400, "InvalidTag"),
        ({"Tags": tags({"": "1"})}, 400, "InvalidTag"),
        ({"Tags": tags({"a" * 129: "1"})}, 400, "InvalidTag"),
        ({"Tags": tags({"a": "1" * 257})}, 400, "InvalidTag"),
        ({"Tags": tags({"a": "<"})}, 400, "InvalidTag"),
        ({"Tags": tags({"a": "1"}) * 2}, 400, "InvalidTag"),
        ({"Tags": tags({str(number): "" for number in range(50)})}, 400, "TooManyTags"),
        ({"AccountId": "999999999999"}, 403, "AccessDenied"),
        ({"ResourceArn": "arn:aws:s3:::no-such-bucket"}, 404, "NoSuchResource"),
        ({"ResourceArn": "arn:aws:s3:::BUCKET/key"}, 400, "InvalidRequest"),
        ({"ResourceArn": "arn:aws-cn:s3:::BUCKET"}, 400, "InvalidRequest"),
        ({"ResourceArn": "arn:aws:s3:us-east-1:111122223333:accesspoint/BUCKET"}, 400, "InvalidRequest"),
    ],
)
def test_an_invalid_request_changes_no_tag(
    control: Client, bucket: str, resource: dict[str, str], change: dict[str, Any], status: int, code: str
) -> None:
    control.tag_resource(**resource, Tags=tags({"kept": "1"}))
    arguments: dict[str, Any] = {**resource, "Tags": tags({"a": "1"}), **change}
    arguments["ResourceArn"] = arguments["ResourceArn"].replace("BUCKET", bucket)
    refused(control.tag_resource, status, code, **arguments)
    if "Tags" not in change:
        del arguments["Tags"]
        refused(control.list_tags_for_resource, status, code, **arguments)
        refused(control.untag_resource, status, code, **arguments, TagKeys=["kept"])
    assert control.list_tags_for_resource(**resource)["Tags"] == tags({"kept": "1"})


def test_each_operation_needs_its_own_permission(account: str, resource: dict[str, str]) -> None:
    """Terraform falls back to S3's operations on exactly these words."""
    theirs = control_client(people.User(account, people.allowing("s3:*BucketTagging")).session)
    inputs = {"TagResource": {"Tags": tags({"a": "1"})}}
    for operation in SERVED:
        more = inputs.get(operation, {})
        text = f".* is not authorized to perform: s3:{operation} on .*"
        refused(getattr(theirs, xform_name(operation)), 403, "AccessDenied", text, **resource, **more)
    foreign = control_client(clients.session(fresh_account()))
    refused(foreign.list_tags_for_resource, 403, "AccessDenied", "Access Denied", **resource)


def test_policies_see_the_tags_and_abac_does_not_stop_changes(
    s3: Client, control: Client, account: str, bucket: str, resource: dict[str, str]
) -> None:
    s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Enabled"})
    control.tag_resource(**resource, Tags=tags({"team": "shop"}))
    condition = {
        "StringEquals": {"aws:ResourceTag/team": "shop"},
        "StringEqualsIfExists": {"aws:RequestTag/stage": "test"},
        "ForAllValues:StringEquals": {"aws:TagKeys": "stage"},
    }
    user = people.User(account)
    allowed = {"Effect": "Allow", "Action": "s3:*agResource", "Resource": "*", "Condition": condition}
    user.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy(allowed))
    theirs = control_client(user.session)
    theirs.tag_resource(**resource, Tags=tags({"stage": "test"}))
    for denied in ({"stage": "live"}, {"team": "other"}):
        refused(theirs.tag_resource, 403, "AccessDenied", **resource, Tags=tags(denied))
    refused(theirs.untag_resource, 403, "AccessDenied", **resource, TagKeys=["stage", "team"])
    theirs.untag_resource(**resource, TagKeys=["stage"])
    control.untag_resource(**resource, TagKeys=["team"])
    refused(theirs.tag_resource, 403, "AccessDenied", **resource, Tags=tags({"stage": "test"}))


@pytest.mark.parametrize("path", ["tags/arn%3Aaws%3As3%3A%3A%3Ano-such-bucket", "jobs"])
def test_errors_have_the_wrapper_that_the_go_sdk_expects(account: str, path: str) -> None:
    _, body = raw(account, "GET", f"/v20180820/{path}", x_amz_account_id=account)
    assert re.search("<ErrorResponse><Error><Code>.*</Error><RequestId>", body), body


def test_a_bucket_can_have_the_name_of_the_api_version(s3: Client) -> None:
    target = {"Bucket": "v20180820", "Key": "tags/arn:aws:s3:::orders"}
    s3.create_bucket(Bucket="v20180820")
    s3.put_object(**target, Body=b"an object")
    assert read(s3, *target.values()) == b"an object"
    s3.delete_object(**target)
    s3.delete_bucket(Bucket="v20180820")


@pytest.mark.long
def test_other_operations_are_refused_by_name(control: Client, account: str) -> None:
    for operation in set(MODEL.operation_names) - SERVED - OF_OTHER_SERVICES:
        arguments = sample(MODEL.operation_model(operation).input_shape) | {"AccountId": account}
        call = getattr(control, xform_name(operation))
        if operation in OF_DIRECTORY_BUCKETS:
            refused(call, 400, "UnsupportedService", ".* does not provide the service 's3express'.*", **arguments)
        else:
            refused(call, 405, "MethodNotAllowed", rf".* does not support the operation {operation}\.", **arguments)
