"""Test data for CloudTrail."""

from datetime import UTC, datetime, timedelta
from functools import cached_property

from cluster import until
from dev_server import delay_if_throttled

from .engine import Account, Case, Fails, Json, Service, Value, reading
from .kms import key_policy

TAGS = [{"Key": key, "Value": "1"} for key in "ab"]
MISSING = "arn:aws:cloudtrail:us-east-1:ACCOUNT:trail/missing"
NOW, YEAR = datetime.now(UTC), timedelta(days=365)
OPERATORS = ("Equals", "StartsWith", "EndsWith", "NotEquals", "NotStartsWith", "NotEndsWith")


class Trails(Account):
    service = "cloudtrail"

    @cached_property
    def trail(self) -> Value:
        return self.client.create_trail(Name="first", S3BucketName="first", TagsList=TAGS)["TrailARN"]

    @cached_property
    def key(self) -> Value:
        policy = key_policy("kms:*", {"AWS": self.id, "Service": "cloudtrail.amazonaws.com"})
        return self.connect("kms").create_key(Policy=policy)["KeyMetadata"]["Arn"]

    def shadow(self) -> None:
        client = self.own_client("eu-west-1")
        client.create_trail(Name="shadow", S3BucketName="first", IsMultiRegionTrail=True)

    def digest_key(self) -> None:
        until(lambda: self.client.list_public_keys()["PublicKeyList"], bool)

    def events(self) -> None:
        for _ in range(2):
            self.client.list_trails()
        # LookupEvents is rate-limited, as on AWS.
        self.caller = self.own_client()
        self.caller.meta.events.register("needs-retry", delay_if_throttled)


def stored(account: Trails, _: Json, response: Json) -> object:
    """Returns the stored trail. The response is discarded, because it could merely echo the request."""
    response.clear()
    [trail] = account.client.describe_trails()["trailList"]
    return trail, account.client.list_tags(ResourceIdList=[trail["TrailARN"]])["ResourceTagList"]


SERVICE = Service(
    Trails,
    observe=stored,
    values={
        "AdvancedEventSelectors": [
            {
                "FieldSelectors": [
                    {"Field": "eventName", "Equals": ["a"]},
                    {"Field": "eventCategory", "Equals": ["Management"]},
                ]
            }
        ],
        "EventSelectors": [{"DataResources": [{"Type": "AWS::S3::Object", "Values": ["arn:aws:s3"]}]}],
        "Name": "$trail",
        "ResourceId": "$trail",
        "ResourceIdList": ["$trail"],
        "S3BucketName": "first",
        "TagsList": TAGS,
        "TrailName": "$trail",
    },
    variants={
        **{operator: ["b"] for operator in OPERATORS},
        "AdvancedEventSelectors.Name": "second",
        "AttributeKey": "Username",
        "AttributeValue": "Decrypt",
        "CloudWatchLogsLogGroupArn": Fails("arn:aws:logs:us-east-1:ACCOUNT:log-group:a:*"),
        "CloudWatchLogsRoleArn": Fails("arn:aws:iam::ACCOUNT:role/a"),
        "EnableLogFileValidation": True,
        "EndTime": NOW - YEAR,
        "EventCategory": "insight",
        "ExcludeManagementEventSources": ["kms.amazonaws.com"],
        "Field": "eventSource",
        "IncludeGlobalServiceEvents": False,
        "IncludeManagementEvents": False,
        "IsMultiRegionTrail": True,
        "IsOrganizationTrail": Fails(True),
        "Key": "c",
        "KmsKeyId": "$key",
        "MaxResults": 1,
        "Name": Fails("missing"),
        "NextToken": Fails("forged"),
        "ReadWriteType": "ReadOnly",
        "RecursiveLogging": False,
        "ResourceId": Fails(MISSING),
        "ResourceIdList": Fails([MISSING]),
        "S3BucketName": "second",
        "S3KeyPrefix": "second",
        "SnsTopicName": Fails("topic"),
        "StartTime": NOW + YEAR,
        "TrailName": Fails("missing"),
        "Type": Fails("AWS::Lambda::Function"),
        "Value": "2",
        "Values": ["arn:aws:s3:::second/"],
        "includeShadowTrails": False,
        "trailNameList": ["first"],
    },
    cases={
        "CreateTrail": Case(Name="first", vary={"Name": "second"}),
        "DescribeTrails": Case("trail shadow"),
        "ListPublicKeys": Case("digest_key", StartTime=NOW - 2 * YEAR, EndTime=NOW + 2 * YEAR),
        "LookupEvents": Case(
            "events", LookupAttributes=[{"AttributeKey": "EventName", "AttributeValue": "ListTrails"}]
        ),
        "PutEventSelectors": Case(
            observe=reading("GetEventSelectors", TrailName="$trail"),
            vary={"TrailName": Fails("missing", EventSelectors=[{}])},
        ),
    },
    harmless={
        "ListPublicKeys.NextToken": "AWS reserves it for future use.",
        "ListTrails.NextToken": "There is only one page.",
        "RemoveTags.TagsList.Value": "The key identifies a tag.",
    },
)
