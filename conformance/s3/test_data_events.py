"""Event selectors decide which calls on objects a trail delivers."""

import socket
from collections import Counter
from collections.abc import Iterator

import clients
import pytest
import trails
import urllib3
from buckets import fresh_account, policy, refused
from cluster import until
from dev_server import client
from trails import Event, Trail

DATA: list[Event] = [
    {"Field": "eventCategory", "Equals": ["Data"]},
    {"Field": "resources.type", "Equals": ["AWS::S3::Object"]},
]
MANAGEMENT = {"Field": "eventCategory", "Equals": ["Management"]}


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with trails.server(tmp_path_factory.mktemp("events")) as endpoint:
        yield endpoint


def basic(*prefixes: str, **more: object) -> Event:
    return {"EventSelectors": [{"DataResources": [{"Type": "AWS::S3::Object", "Values": list(prefixes)}], **more}]}


def advanced(*fields: object) -> Event:
    return {"AdvancedEventSelectors": [{"Name": "test", "FieldSelectors": list(fields)}]}


def data_events(trail: Trail) -> list[Event]:
    # Removing the data selectors must not suppress events that have already occurred.
    trail.select(EventSelectors=[{}])
    return [event for event in trail.events() if event["eventCategory"] == "Data"]


def summary(trail: Trail) -> list[str]:
    return sorted(f"{event['eventName']} {event['requestParameters'].get('key')}" for event in data_events(trail))


@pytest.mark.long
def test_each_trail_gets_the_calls_that_it_selects(endpoint: str) -> None:
    account = fresh_account()
    s3, arn = client(endpoint, "s3", account), f"arn:aws:s3:::{account}"
    s3.create_bucket(Bucket=account)
    default, writes, reads, deletes = (Trail(endpoint, account) for _ in range(4))
    s3.put_object(Bucket=account, Key="in/early")
    writes.select(**basic(f"{arn}/in/", ReadWriteType="WriteOnly"))
    by_arn = {"Field": "resources.ARN", "StartsWith": [f"{arn}/in/"], "Equals": [f"{arn}/b"], "NotEndsWith": [".tmp"]}
    selectors = advanced(*DATA, by_arn, {"Field": "readOnly", "Equals": ["true"]})
    reads.select(**selectors)
    stored = reads.client.get_event_selectors(TrailName=reads.name)
    assert (stored.get("EventSelectors"), stored["AdvancedEventSelectors"]) == (None, *selectors.values())
    deletes.select(
        **advanced(
            *DATA,
            {"Field": "eventName", "Equals": ["DeleteObject"]},
            {"Field": "userIdentity.arn", "EndsWith": [":root"]},
        )
    )
    for key in ("in/a", "in/a.tmp", "b", "c"):
        s3.put_object(Bucket=account, Key=key)
        s3.get_object(Bucket=account, Key=key)
    s3.list_objects_v2(Bucket=account, Prefix="in/")
    s3.delete_objects(Bucket=account, Delete={"Objects": [{"Key": "in/a"}, {"Key": "c"}]})
    assert summary(writes) == ["DeleteObject in/a", "PutObject in/a", "PutObject in/a.tmp"]
    assert summary(reads) == ["GetObject b", "GetObject in/a", "ListObjects None"]
    assert summary(deletes) == ["DeleteObject c", "DeleteObject in/a"]
    assert summary(default) == []
    history = default.client.lookup_events(
        LookupAttributes=[{"AttributeKey": "EventSource", "AttributeValue": "s3.amazonaws.com"}]
    )
    assert [event["EventName"] for event in history["Events"]] == ["CreateBucket"]


@pytest.mark.long
def test_writes_record_their_version_and_encryption(endpoint: str) -> None:
    bucket = account = fresh_account()
    s3, trail = client(endpoint, "s3", account), Trail(endpoint, account)
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    trail.select(**basic(f"arn:aws:s3:::{bucket}/"))
    version = s3.put_object(Bucket=bucket, Key="k")["VersionId"]
    marker = s3.delete_object(Bucket=bucket, Key="k")["VersionId"]
    assert {event["eventName"]: event["responseElements"] for event in data_events(trail)} == {
        "PutObject": {"x-amz-server-side-encryption": "AES256", "x-amz-version-id": version},
        "DeleteObject": {"x-amz-delete-marker": "true", "x-amz-version-id": marker},
    }


def test_denied_calls_reach_the_owner_and_the_caller_but_no_other_account(endpoint: str) -> None:
    owner, caller, _ = accounts = [fresh_account() for _ in range(3)]
    client(endpoint, "s3", owner).create_bucket(Bucket=owner)
    all_trails = [Trail(endpoint, account) for account in accounts]
    for trail in all_trails:
        trail.select(**basic(f"arn:aws:s3:::{owner}/"))
    refused(client(endpoint, "s3", caller).get_object, 403, "AccessDenied", Bucket=owner, Key="a")
    unsigned = urllib3.request("GET", f"{endpoint}/{owner}/a")
    of_owner, [of_caller], of_other = map(data_events, all_trails)
    foreign, anonymous = sorted(of_owner, key=lambda event: event["userIdentity"]["accountId"])
    assert foreign["userIdentity"] == {"type": "AWSAccount", "principalId": caller, "accountId": caller}
    assert (foreign["errorCode"], foreign["managementEvent"]) == ("AccessDenied", False)
    assert foreign["resources"] == [
        {"type": "AWS::S3::Object", "ARN": f"arn:aws:s3:::{owner}/a"},
        {"accountId": owner, "type": "AWS::S3::Bucket", "ARN": f"arn:aws:s3:::{owner}"},
    ]
    assert anonymous["userIdentity"]["accountId"] == "anonymous"
    assert anonymous["requestID"] == unsigned.headers["x-amz-request-id"]
    assert of_caller["sharedEventID"] == foreign["sharedEventID"]
    assert "accountId" not in of_caller["resources"][1]
    assert of_other == []


@pytest.mark.long
def test_events_have_the_outcome_of_each_object(endpoint: str) -> None:
    bucket = account = fresh_account()
    s3, trail = client(endpoint, "s3", account), Trail(endpoint, account)
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="kept")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": f"arn:aws:s3:::{bucket}/kept"}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny))
    trail.select(**basic("arn:aws:s3"))
    refused(s3.get_object, 404, "NoSuchKey", Bucket=bucket, Key="missing")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/kept")
    deleted = [str(number) for number in range(999)]
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in ("kept", *deleted)]})
    found = [
        (one["eventName"], one["requestParameters"].get("key"), one.get("errorCode")) for one in data_events(trail)
    ]
    assert Counter(found) == Counter(
        [
            ("GetObject", "missing", "NoSuchKey"),
            ("GetObject", "kept", None),
            ("CopyObject", "copy", None),
            ("DeleteObjects", None, None),
            ("DeleteObject", "kept", "AccessDenied"),
            *(("DeleteObject", key, None) for key in deleted),
        ]
    )


@pytest.mark.long
def test_an_interrupted_upload_has_an_event(endpoint: str) -> None:
    account = fresh_account()
    s3, trail = client(endpoint, "s3", account), Trail(endpoint, account)
    s3.create_bucket(Bucket=account)
    trail.select(**basic("arn:aws:s3", IncludeManagementEvents=False))
    url = urllib3.util.parse_url(s3.generate_presigned_url("put_object", {"Bucket": account, "Key": "a"}))
    with socket.create_connection(("127.0.0.1", url.port or 0)) as connection:
        head = f"PUT {url.request_uri} HTTP/1.1\r\nHost: {url.netloc}\r\nContent-Length: {32 << 20}\r\n\r\n"
        # More than the socket buffers hold, so the upload has been admitted when this returns.
        connection.sendall(head.encode() + bytes(16 << 20))
    [event] = until(lambda: [one for one in trail.delivered() if one["eventName"] == "PutObject"], bool)
    assert event["errorCode"] in ("IncompleteBody", "OutcomeUnknown")


@pytest.mark.long
def test_advanced_selectors_filter_management_events(endpoint: str) -> None:
    account = fresh_account()
    trail = Trail(endpoint, account)
    trail.select(**advanced(MANAGEMENT, {"Field": "eventSource", "NotEquals": ["kms.amazonaws.com"]}))
    client(endpoint, "kms", account).list_keys()
    client(endpoint, "iam", account).list_users()
    assert {event["eventSource"] for event in trail.events()} == {"cloudtrail.amazonaws.com", "iam.amazonaws.com"}


@pytest.mark.long
def test_selectors_that_cannot_work_are_rejected(endpoint: str) -> None:
    trail = Trail(endpoint, fresh_account())
    prefixes = [f"arn:aws:s3:::bucket/{number:0200}" for number in range(499)]
    trail.select(**basic(*prefixes[:250]))
    trail.select(**advanced(*DATA, {"Field": "resources.ARN", "StartsWith": prefixes[:498]}))
    for selectors in [
        basic("bucket"),
        basic("arn:aws:s3:::bucket"),
        basic("arn:aws:s3:::bucket/*"),
        basic(*prefixes[:251]),
        basic("arn:aws:s3:::bucket/" + "a" * 300_000),
        advanced(DATA[0]),
        advanced(DATA[1]),
        advanced(MANAGEMENT, DATA[1]),
        advanced(DATA[0], {"Field": "resources.type", "Equals": ["AWS::S3::Objects"]}),
        advanced(*DATA, {"Field": "eventname", "Equals": ["PutObject"]}),
        advanced(*DATA, {"Field": "eventName"}),
        advanced(*DATA, {"Field": "eventName", "Equals": ["Put*"]}),
        advanced(*DATA, {"Field": "readOnly", "Equals": ["yes"]}),
        advanced(*DATA, {"Field": "resources.ARN", "StartsWith": prefixes}),
    ]:
        clients.refused(trail.select, "InvalidEventSelectorsException", **selectors)
