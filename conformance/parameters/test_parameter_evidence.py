"""The audit log, the report and a key's dependents name parameters, and never their values."""

import contextlib
import gzip
import json
from collections.abc import Iterator

import console_server
import pytest
from access_api import AccessApi
from botocore.exceptions import ClientError
from clients import refused
from cluster import until
from console_server import Account, ConsoleServer, allow, deny
from deployment import eventually
from dev_server import Client
from key_report import auditor, render, report
from named_events import search
from parameter_clients import DENIED, Json, arn_of, below, client, history, put, resource, tag_list, value
from secret_server import SecretServer, encodings
from segment_files import read_plain

MARKER = "Zq8wXv3KpL0tRn5YbH7m"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConsoleServer]:
    with console_server.running(tmp_path_factory.mktemp("evidence")) as started:
        yield started


@pytest.fixture
def production(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecretServer]:
    server = SecretServer(tmp_path_factory.mktemp("p"))
    (server.folder / "trails/audit").mkdir(parents=True)
    server.configure('[delivery]\nfolder = "trails"\ninterval_seconds = 1\n')
    server.open()
    server.client_of("cloudtrail").create_trail(Name="all", S3BucketName="audit")
    server.client_of("cloudtrail").start_logging(Name="all")
    yield server
    server.stop()


def delivered(server: SecretServer) -> str:
    return "".join(gzip.decompress(file.read_bytes()).decode() for file in server.folder.glob("trails/**/*.json.gz"))


def test_no_parameter_value_is_stored_or_reported_in_plaintext(production: SecretServer) -> None:
    ssm, nobody = (
        client(caller, endpoint=production.endpoint) for caller in (production.root, production.create_user())
    )
    for settings in [{"Type": "String"}, {"Type": "StringList"}, {}, {"Tier": "Advanced"}]:
        put(ssm, "/a/b", MARKER, **settings)
        assert value(ssm, "/a/b") == below(ssm, "/a")["/a/b"] == history(ssm, "/a/b")[-1]["Value"] == MARKER
    production.secrets.create_secret(Name="db", SecretString=MARKER)
    batch = ssm.get_parameters(Names=["/a/b", "/aws/reference/secretsmanager/db"], WithDecryption=True)
    assert [found["Value"] for found in batch["Parameters"]] == [MARKER] * 2
    errors = []
    changes: list[Json] = [
        {"Value": MARKER * 500},
        {"Value": [MARKER]},
        {"Value": "{{" + MARKER + "}}"},
        {"AllowedPattern": "a"},
        {"KeyId": "absent"},
        {"Name": ""},
    ]
    for change in changes:
        for caller in (ssm, nobody):
            with pytest.raises(ClientError) as caught:
                caller.put_parameter(**{"Name": "new", "Type": "SecureString", "Value": MARKER} | change)
            errors.append(str(caught.value))

    reports = {"errors": str(errors), "audit": str(production.events()), "metrics": production.metrics()}
    reports["history"] = str(
        production.client_of("cloudtrail").get_paginator("lookup_events").paginate().build_full_result()
    )
    eventually(lambda: caught.value.response["ResponseMetadata"]["RequestId"] in delivered(production))
    reports["trail"] = delivered(production)
    assert all("PutParameter" in text for text in reports.values())
    production.operate("backup", "backup")
    production.stop()
    files = {path: read_plain(path) for path in production.folder.rglob("*") if path.is_file()}
    assert {"store.db", "server.log", "backup"} <= {path.name for path in files}
    for place, content in [*files.items(), *((name, text.encode()) for name, text in reports.items())]:
        assert not any(encoded in content for encoded in encodings(MARKER)), place


@pytest.mark.long
def test_a_search_for_a_parameter_finds_every_way_to_read_it(server: ConsoleServer) -> None:
    account = Account(server)
    ssm, api, arn = account.client("ssm"), AccessApi(server.endpoint, account.id), arn_of(account.id, "/a/b")
    put(ssm, "/a/bc", Type="String")
    calls = [
        ssm.put_parameter(Name="/a/b", Value=MARKER, Type="SecureString"),
        ssm.get_parameter(Name="/a/b:1", WithDecryption=True),
        ssm.get_parameter(Name=arn),
        ssm.get_parameters(Names=["/a/bc", "/a/b"]),
        ssm.get_parameters_by_path(Path="/", Recursive=True),
        ssm.get_parameter_history(Name="/a/b"),
        ssm.list_tags_for_resource(**resource("/a/b")),
        ssm.delete_parameters(Names=["/a/bc", "/a/b"]),
    ]
    refused(account.client("ssm", account.user("nobody")).get_parameters, DENIED, Names=["/a/bc", "/a/b"])
    for name in [arn, "/a/b"]:
        found = search(api, Resource=name, Outcome="success")
        own = {event["requestID"] for event in found if event["eventSource"] == "ssm.amazonaws.com"}
        assert own == {call["ResponseMetadata"]["RequestId"] for call in calls}, name
        lookup = [{"AttributeKey": "ResourceName", "AttributeValue": name}]
        events = account.client("cloudtrail").lookup_events(LookupAttributes=lookup)["Events"]
        assert own <= {json.loads(event["CloudTrailEvent"])["requestID"] for event in events}
        [denied] = search(api, Resource=name, Outcome="denied")
        assert denied["errorCode"] == "AccessDenied"

    [written] = search(api, Resource=arn, Operations=["PutParameter"])
    assert written["requestParameters"].items() >= {"name": "/a/b", "type": "SecureString"}.items()
    assert (written["responseElements"], written["readOnly"]) == ({"version": 1, "tier": "Standard"}, False)
    [read] = search(api, Operations=["GetParameters"], Outcome="success")
    assert (read["responseElements"], read["readOnly"]) == (None, True)
    for operation in ["Encrypt", "Decrypt"]:
        [event] = search(api, Operations=[operation])
        assert event["requestParameters"]["encryptionContext"] == {"PARAMETER_ARN": arn}
        assert event["userIdentity"]["invokedBy"] == "ssm.amazonaws.com"


def test_an_omitted_parameter_is_recorded_and_its_denial_explained(server: ConsoleServer) -> None:
    account = Account(server)
    put(account.client("ssm"), "/a/b", Tags=tag_list(level="high"))
    high = {"StringEquals": {"aws:ResourceTag/level": "high"}}
    user = account.user("app", allow("ssm:*"), deny("ssm:GetParameter", Sid="NotHigh", Condition=high))
    assert below(account.client("ssm", user), "/a") == {}
    api = AccessApi(server.endpoint, account.id)
    [event] = search(api, Operations=["GetParametersByPath"])
    assert event["additionalEventData"]["omittedByDeny"]
    arn = f"arn:aws:ssm:us-east-1:{account.id}:parameter/a/b"
    for name in ["/a/b", "/a/b:1", " /a/b:label", arn, f"{arn}:1"]:
        explained = api.explain(Principal=user["Arn"], Action="ssm:GetParameter", Resource=name)
        assert explained["Decision"] == "explicit-deny", name


def can_read(ssm: Client, name: str) -> bool:
    reads: list[tuple[Client, Json]] = [
        (ssm.get_parameter, {"Name": name}),
        (ssm.get_parameter_history, {"Name": name}),
        (ssm.get_parameters_by_path, {"Path": name.rsplit("/", 2)[0], "Recursive": True}),
    ]
    for operation, request in reads:
        with contextlib.suppress(ClientError):
            if MARKER in str(operation(**request, WithDecryption=True)):
                return True
    return False


@pytest.mark.long
def test_the_report_lists_exactly_those_who_can_read_a_parameter(server: ConsoleServer) -> None:
    account = Account(server)
    put(account.client("ssm"), "/default/db/password", MARKER)
    put(account.client("ssm"), "/own/db/password", MARKER, KeyId=account.key("app"))
    users = {
        "auditor": auditor(account),
        "viewer": account.user("viewer"),
        "historian": account.user("historian", allow("ssm:GetParameterHistory", "kms:Decrypt")),
        "ancestor": account.user("ancestor", allow("ssm:GetParametersByPath", Resource=arn_of("*", "/default"))),
        "barred": account.user("barred", allow("ssm:*"), deny("ssm:*", Resource=arn_of("*", "/*/password"))),
        "writer": account.user("writer", allow("ssm:PutParameter", "kms:*")),
    }
    account.iam.attach_user_policy(UserName="viewer", PolicyArn="arn:aws:iam::aws:policy/ReadOnlyAccess")
    found = report(account, users["auditor"], Limit=1)
    assert (found["omissions"], found["summary"]["parameters"]) == ([], 2)
    entries = {entry["name"]: entry for entry in found["parameters"]}
    for name, readers in {
        "/default/db/password": {"viewer", "historian", "ancestor"},
        "/own/db/password": {"historian"},
    }.items():
        assert {user for user, keys in users.items() if can_read(account.client("ssm", keys), name)} == readers
        shown = {
            row["principal"].split("/")[-1] for row in entries[name]["access"] if row["use"] and row["type"] != "root"
        }
        assert shown == readers
        assert ("read-only-reads-values" in str(entries[name]["findings"])) == ("viewer" in readers)

    limited = auditor(account, "limited", deny("ssm:DescribeParameters"))
    for form in ["json", "csv", "html"]:
        whole, partial = (render(account, caller, Format=form) for caller in (users["auditor"], limited))
        assert "/own/db/password" in whole and MARKER not in whole
        assert "/own/db/password" not in partial and "without ssm:DescribeParameters" in partial


def test_a_key_has_the_parameters_of_which_it_encrypts_any_version(server: ConsoleServer) -> None:
    account = Account(server)
    ssm, key, api = account.client("ssm"), account.key("app"), AccessApi(server.endpoint, account.id)
    for name in ["/current", "/earlier", "/deleted"]:
        put(ssm, name, KeyId="alias/app")
    put(ssm, "/earlier", KeyId="alias/aws/ssm")
    ssm.delete_parameter(Name="/deleted")
    account.kms.delete_alias(AliasName="alias/app")
    [group] = api.list_key_dependents(key)["Dependents"]
    assert {found["Name"] for found in group["Resources"]} == {"/current", "/earlier"}
    hidden = AccessApi(server.endpoint, account.user("keys", allow("kms:*"))).list_key_dependents(key)
    assert hidden["Dependents"] == [] and "ssm:DescribeParameters" in str(hidden["IncompleteReasons"])
    account.kms.schedule_key_deletion(KeyId=key)
    until(api.describe_health, lambda found: any(each["Name"] == "needed_key_pending_deletion" for each in found))
