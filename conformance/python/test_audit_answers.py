"""A search of the audit log finds failures, and the person behind a session."""

import datetime
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import kmip_service
import pages
import pytest
from access_api import AccessApi
from alarms import refused
from audit_failures import expect_failure, outcomes
from cluster import Cluster, until
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer, Json, allow, policy, running
from key_report import environment
from moved_clock import MovedClock
from named_events import search


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConsoleServer]:
    socket = f"--service={DEVELOPMENT_ACCOUNT}.kmip.amazonaws.com={kmip_service.SOCKET}"
    with running(tmp_path_factory.mktemp("audit"), socket) as started:
        yield started


def assume(account: Account, caller: Json, role: str) -> Json:
    """All sessions have the same name, and begin in another Region than their calls."""
    sts = account.client("sts", caller, "eu-west-1")
    return dict(sts.assume_role(RoleArn=role, RoleSessionName="botocore-session-1")["Credentials"])


def list_keys(account: Account, caller: Json) -> str:
    return str(account.client("kms", caller).list_keys()["ResponseMetadata"]["RequestId"])


def listed(account: Account, *options: str) -> list[tuple[set[str], str]]:
    """Returns the request IDs and the notes of a search through the API, and of one in the data folder."""
    server, results = account.server, []
    # A search through the API first moves recent changes to the log.
    for source in (f"--endpoint-url={server.endpoint}", f"--data={server.data}"):
        command = [server.program, "audit", "list", "--json", source, *options]
        done = subprocess.run(command, env=environment(account, account.root), capture_output=True, text=True)
        events = map(json.loads, done.stdout.splitlines())
        results.append(({event["requestID"] for event in events if "requestID" in event}, done.stderr))
    return results


@pytest.mark.long
def test_failed_calls_and_hsm_logins_are_failures(server: ConsoleServer) -> None:
    account = Account(server, DEVELOPMENT_ACCOUNT)
    refused(account.kms.describe_key, "NotFoundException", KeyId="alias/absent")
    expect_failure(server.data, "DescribeKey", "NotFoundException")
    kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, "db").call("Get", UniqueIdentifier="1")
    expect_failure(server.data, "Get", "ItemNotFound")

    cluster = Cluster(server)
    cluster.begin(("us-east-1a",))
    for _ in range(6):
        cluster.refusal("key", "list", CLOUDHSM_ROLE="crypto-user", CLOUDHSM_PIN="alice:a wrong password")
    expect_failure(server.data, "CN_LOGIN", "PinLocked")
    events = search(AccessApi(server.endpoint, account.id), Outcome="failed", Principal="alice")
    assert [event["errorCode"] for event in events[-6:]] == ["PinLocked", *["PinIncorrect"] * 5]
    assert outcomes(server.data, "success", "CN_LOGIN")


def test_a_refused_development_control_is_a_failure(server: ConsoleServer) -> None:
    server.control("PUT", "faults", {"fault": "all"}, status=400)
    expect_failure(server.data, "PutFaults", "ValidationException")


@pytest.mark.long
def test_failed_rotations_and_object_calls_are_failures(tmp_path: Path) -> None:
    function, [port] = f"arn:aws:lambda:us-east-1:{DEVELOPMENT_ACCOUNT}:function:rotate", pages.free_ports(1)
    with running(tmp_path, f"--rotation={function}=http://127.0.0.1:{port}/") as server:
        account = Account(server, DEVELOPMENT_ACCOUNT)
        secrets, s3, trails = map(account.client, ("secretsmanager", "s3", "cloudtrail"))
        secrets.create_secret(Name="db", SecretString="a")
        rules = {"AutomaticallyAfterDays": 1}
        secrets.rotate_secret(SecretId="db", RotationLambdaARN=function, RotationRules=rules, RotateImmediately=False)
        expect_failure(server.data, "TestRotationFailed", "TestRotationFailed")

        s3.create_bucket(Bucket="files")
        trails.create_trail(Name="main", S3BucketName="logs")
        objects = {"DataResources": [{"Type": "AWS::S3::Object", "Values": ["arn:aws:s3:::files/"]}]}
        trails.put_event_selectors(TrailName="main", EventSelectors=[objects])
        trails.start_logging(Name="main")
        refused(s3.get_object, "NoSuchKey", Bucket="files", Key="absent")
        expect_failure(server.data, "GetObject", "NoSuchKey")


@pytest.mark.long
def test_a_person_is_followed_through_chained_roles_and_nobody_else_is(server: ConsoleServer) -> None:
    account, expected = Account(server), dict[str, set[str]]()
    account.client("secretsmanager").create_secret(Name="payroll", SecretString="a")
    roles = [account.role(name, allow("*")) for name in ("first", "second", "third")]
    for name in ("carol", "dave"):
        user, reads = account.user(name, allow("sts:*")), set[str]()
        caller = account.client("sts", user).get_session_token()["Credentials"]
        for role in roles:
            caller = assume(account, caller, role)
            read = account.client("secretsmanager", caller).get_secret_value(SecretId="payroll")
            reads.add(read["ResponseMetadata"]["RequestId"])
        expected |= dict.fromkeys([name, user["Arn"], user["AccessKeyId"]], reads)
    account.iam.update_user(UserName="carol", NewUserName="caroline")
    expected["caroline"] = expected["carol"]
    for name, reads in expected.items():
        for found, notes in listed(account, f"--principal={name}", "--key=payroll", "--operation=GetSecretValue"):
            assert (found, "missing" in notes) == (reads, False), (name, notes)
    paged = search(AccessApi(server.endpoint, account.id), Principal="dave", Operations=["GetSecretValue"], Limit=1)
    assert {event["requestID"] for event in paged} == expected["dave"]


def test_a_session_in_another_account_is_reported_but_not_shown(server: ConsoleServer) -> None:
    home, other = Account(server), Account(server)
    role = other.role("guest", allow("kms:ListKeys"))
    trust = policy({"Effect": "Allow", "Principal": {"AWS": home.id}, "Action": "sts:AssumeRole"})
    other.iam.update_assume_role_policy(RoleName="guest", PolicyDocument=trust)
    call = list_keys(other, assume(home, home.user("erin", allow("sts:*")), role))
    (remote, notes), (local, _) = listed(home, "--principal=erin", "--operation=ListKeys")
    assert (remote, "a role of another account" in notes, local) == (set(), True, {call})
    unique_id = home.iam.get_user(UserName="erin")["User"]["UserId"]
    assert listed(other, f"--principal={unique_id}", "--operation=ListKeys")[0][0] == {call}
    assert listed(other, "--principal=erin", "--operation=ListKeys")[0][0] == set()


@pytest.mark.long
def test_a_chain_that_began_long_before_the_period_is_followed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    clock, step_seconds, links = MovedClock(tmp_path), 55 * 60, 16
    clock.set_ahead(-links * step_seconds)
    clock.sign_requests(monkeypatch)
    monkeypatch.setenv("STRONGROOM", clock.program)
    with running(tmp_path) as server:
        account = Account(server)
        role, caller = account.role("juggled", allow("*")), account.user("frank", allow("sts:*"))
        for left in reversed(range(links)):
            caller = assume(account, caller, role)
            clock.set_ahead(-left * step_seconds)
        start, call = clock.now(), list_keys(account, caller)
        for found, notes in listed(account, "--principal=frank", f"--from={start.isoformat()}"):
            assert (found, "missing" in notes) == ({call}, False), notes


@pytest.mark.long
def test_a_session_whose_start_was_pruned_makes_a_search_incomplete(tmp_path: Path) -> None:
    with running(tmp_path) as server:
        account = Account(server)
        user = account.user("grace", allow("*"))
        session = assume(account, user, account.role("reader", allow("*")))
        until(lambda: outcomes(server.data, "success", "AssumeRole"), bool)
        server.stop()
        server.start()
        now = datetime.datetime.now(datetime.UTC).isoformat()
        server.run(server.program, "audit", "prune", f"--data={server.data}", f"--before={now}")
        for caller in (user, session):
            list_keys(account, caller)
            for _, notes in listed(account, "--principal=grace"):
                assert ("which sessions belong" in notes) == (caller is session), notes


@pytest.mark.long
def test_too_many_sessions_are_reported_and_the_server_follows_them_all(server: ConsoleServer) -> None:
    account = Account(server)
    role, user = account.role("busy", allow("*")), account.user("robot", allow("sts:*"))
    call, sts = list_keys(account, assume(account, user, role)), account.client("sts", user)
    for number in range(1000):
        sts.assume_role(RoleArn=role, RoleSessionName=f"job{number}")
    (_, notes), (local, _) = listed(account, "--principal=robot")
    assert "too many sessions" in notes and call in local


@pytest.mark.long
def test_a_date_as_the_end_names_the_day_that_it_leaves_out(server: ConsoleServer) -> None:
    account = Account(server)
    call = list_keys(account, account.root)
    [event] = search(AccessApi(server.endpoint, account.id), RequestId=call)
    day = event["eventTime"][:10]
    for option, value, has_note in [("to", day, True), ("through", day, False), ("to", event["eventTime"], False)]:
        for found, notes in listed(account, f"--{option}={value}"):
            assert (call in found, f"use --through {day}" in notes) == (not has_note, has_note)
