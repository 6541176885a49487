"""CloudTrail's targets and error codes, as SDKs other than boto3 and Terraform rely on them."""

from typing import Any

import clients
import pytest
from botocore.awsrequest import AWSRequest
from botocore.exceptions import ClientError

Client = Any


@pytest.fixture
def trails(account: str) -> Client:
    return clients.of_session(clients.session(account), "cloudtrail")


def code_of(trails: Client, operation: str, **arguments: object) -> str:
    with pytest.raises(ClientError) as caught:
        getattr(trails, operation)(**arguments)
    return str(caught.value.response["Error"]["Code"])


def set_target(trails: Client, prefix: str) -> None:
    def replace(request: AWSRequest, operation_name: str, **_: object) -> None:
        request.headers.replace_header("X-Amz-Target", f"{prefix}.{operation_name}")

    trails.meta.events.register("before-sign.cloudtrail", replace)


def test_the_target_needs_no_namespace(trails: Client) -> None:
    set_target(trails, "CloudTrail_20131101")
    assert "Trails" in trails.list_trails()
    assert code_of(trails, "get_trail", Name="missing") == "TrailNotFoundException"


def test_a_part_of_the_service_name_is_no_target(trails: Client) -> None:
    set_target(trails, "Trail_20131101")
    with pytest.raises(ClientError):
        trails.list_trails()


@pytest.mark.parametrize(
    "attribute",
    [
        {"AttributeKey": "eventname", "AttributeValue": "Encrypt"},
        {"AttributeKey": "EventName"},
        {"AttributeValue": "Encrypt"},
        {"AttributeKey": "EventName", "AttributeValue": ""},
        {"AttributeKey": "EventName", "AttributeValue": "a" * 2001},
        {"AttributeKey": "EventName", "AttributeValue": "_" * 1000 + "a"},
    ],
)
def test_invalid_lookup_attributes_have_their_own_error(trails: Client, attribute: dict[str, str]) -> None:
    assert code_of(trails, "lookup_events", LookupAttributes=[attribute]) == "InvalidLookupAttributesException"


def test_the_longest_lookup_value_is_accepted(trails: Client) -> None:
    attribute = {"AttributeKey": "EventName", "AttributeValue": "_" * 1000}
    assert trails.lookup_events(LookupAttributes=[attribute])["Events"] == []


@pytest.mark.parametrize("category", ["Insight", "management", ""])
def test_an_invalid_event_category_has_its_own_error(trails: Client, category: str) -> None:
    assert code_of(trails, "lookup_events", EventCategory=category) == "InvalidEventCategoryException"


def test_tag_operations_report_a_missing_resource(trails: Client, account: str) -> None:
    arn = f"arn:aws:cloudtrail:{clients.REGION}:{account}:trail/missing"
    for operation in ("add_tags", "remove_tags"):
        assert code_of(trails, operation, ResourceId=arn, TagsList=[{"Key": "a"}]) == "ResourceNotFoundException"
    assert code_of(trails, "list_tags", ResourceIdList=[arn]) == "ResourceNotFoundException"


@pytest.mark.parametrize(
    "selectors",
    [
        {"EventSelectors": [{"ReadWriteType": "read-only"}]},
        {"AdvancedEventSelectors": [{"FieldSelectors": []}]},
        {"AdvancedEventSelectors": [{"FieldSelectors": [{"Field": "eventCategory", "Equals": [""]}]}]},
    ],
)
def test_invalid_selectors_have_their_own_error(trails: Client, selectors: dict[str, object]) -> None:
    assert code_of(trails, "put_event_selectors", TrailName="any", **selectors) == "InvalidEventSelectorsException"


@pytest.mark.parametrize("tag", [{"Key": "a" * 129}, {"Key": "a", "Value": "a" * 257}, {"Value": "a"}])
def test_invalid_tags_have_their_own_error(trails: Client, tag: dict[str, str]) -> None:
    code = code_of(trails, "create_trail", Name="any", S3BucketName="any", TagsList=[tag])
    assert code == "InvalidTagParameterException"
