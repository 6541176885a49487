"""Every displayed name finds its events, in the console and on the command line, and the result can be exported."""

import csv
import io
import json
import pathlib
import re
from collections.abc import Iterator

import console_server
import kmip_service
import pytest
from access_api import AccessApi
from audited_server import now
from authorities import Authority, csr, new_key, pem
from botocore.exceptions import ClientError
from cluster import ZONES, Cluster, until
from console_page import Console, check_accessible_in_light_and_dark_and_narrow
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer, allow, deny, policy
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from key_stores import Store, add_kmsuser, cluster_settings
from managed import Managed
from named_events import EMAIL, LOCAL, SESSION, SUBJECT, TENANT, NamedEvents, search
from pages import ROOT
from playwright.sync_api import expect

OPTIONS = ["--oidc", str(ROOT / "conformance/support/oidc.toml")]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConsoleServer]:
    """Its log is short, which keeps the many searches quick."""
    with console_server.running(tmp_path_factory.mktemp("server"), *OPTIONS) as started:
        yield started


@pytest.fixture(scope="module")
def events(server: ConsoleServer) -> NamedEvents:
    events = NamedEvents(Account(server))
    events.use_everything()
    return events


def download(console: Console, button: str) -> str:
    with console.page.expect_download() as started:
        console.button(button).click()
    return started.value.path().read_text("utf-8-sig")


def table(text: str) -> list[dict[str, object]]:
    return [row | {"parameters": json.loads(row["parameters"] or "{}")} for row in csv.DictReader(io.StringIO(text))]


@pytest.mark.long
def test_every_name_finds_exactly_its_events(events: NamedEvents, server: ConsoleServer, account: Account) -> None:
    paged = search(AccessApi(server.endpoint, events.account.id), Resource="orders", Limit=3)
    assert sorted(event["requestID"] for event in paged) == sorted(events.expected["Resource", "orders"])
    for name in ("orders", f"arn:aws:kms:us-east-1:{events.account.id}:alias/backorders"):
        foreign = AccessApi(server.endpoint, account.id).search_events(Resource=name)
        assert foreign["Events"] == foreign["Synonyms"] == []
    events.check()


@pytest.mark.long
def test_the_console_finds_and_exports_a_key_and_a_person(
    console: Console, events: NamedEvents, server: ConsoleServer
) -> None:
    console.sign_in(events.account.root, "audit?resource=orders")
    rows = console.rows("Events")
    expect(rows).to_have_count(len(events.expected["Resource", "orders"]))
    expect(console.main).to_contain_text("Also searched for key/")
    assert [json.loads(line) for line in download(console, "Export JSON").splitlines()] == events.listed("--key=orders")
    command = [server.program, "audit", "list", "--format=csv", "--key=orders"]
    server.run(*command, "--output=orders.csv", AWS_ACCESS_KEY_ID=events.account.id)
    assert table(download(console, "Export CSV")) == table((server.folder / "orders.csv").read_text())

    console.field("Key or resource").fill("")
    console.field("Principal").fill(EMAIL)
    console.click("Search")
    principals = [
        f"assumed-role/staff/{SESSION}",
        f"assumed-role/staff/{SESSION}subject {SUBJECT}",
        f"{SESSION}subject {SUBJECT}",
    ]
    expect(rows.locator("[data-label=Principal]")).to_have_text(principals)

    console.open("audit?resource=orders&period=custom&start=1000000000")
    expect(console.main.locator(".notice.warning")).to_contain_text("too old, pruned")
    check_accessible_in_light_and_dark_and_narrow(console)
    *_, last_row = csv.reader(download(console, "Export CSV").splitlines())
    assert last_row[0].startswith("INCOMPLETE")
    server.run(*command, "--from=2001-01-01", "--output=old.csv", status=1, AWS_ACCESS_KEY_ID=events.account.id)
    assert not list(server.folder.glob("*old.csv*"))


def test_another_machine_shows_only_what_the_caller_may_read(server: ConsoleServer, account: Account) -> None:
    bob = account.user("bob")
    reader = account.user("reader", allow("cloudtrail:LookupEvents", "strongroom:ExplainAccess", "iam:Simulate*"))
    statements = [
        allow("kms:*", Principal={"AWS": account.id}),
        deny("kms:Encrypt", Sid="NotBob", Principal={"AWS": bob["Arn"]}),
    ]
    key = account.key("payroll", Policy=policy(*statements))
    with pytest.raises(ClientError) as denial:
        account.client("kms", bob).encrypt(KeyId=key, Plaintext=b"a")

    def run(caller: dict[str, str], *words: str, status: int = 0) -> str:
        keys = {"AWS_ACCESS_KEY_ID": caller["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": caller["SecretAccessKey"]}
        return server.run(server.program, *words, status=status, **keys)

    for words in (
        ["explain", "--request", denial.value.response["ResponseMetadata"]["RequestId"]],
        ["explain", "--principal", bob["Arn"], "--action=kms:Encrypt", "--resource=alias/payroll"],
    ):
        assert "NotBob" in run(account.root, *words)
        remote, local = (json.loads(run(account.root, *words, "--json", *more)) for more in ([], ["--data=data"]))
        assert remote == local
        printed = run(reader, *words)
        assert printed.startswith("NO") and "may not read" in printed and "NotBob" not in printed
        assert run(bob, *words, status=1) == ""
    assert f"kms:Encrypt us-east-1 {bob['Arn']}" in run(reader, "audit", "list", "--key=payroll")
    assert run(bob, "audit", "list", status=1) == ""
    assert run(reader, "audit", "list", "--data=data", "--endpoint-url", server.endpoint, status=1) == ""


@pytest.mark.long
def test_hsms_their_users_and_key_stores_are_found(server: ConsoleServer) -> None:
    events = NamedEvents(Account(server, DEVELOPMENT_ACCOUNT))
    cluster = Cluster(server)
    cluster.begin(ZONES)
    add_kmsuser(cluster)
    kms = events.client("kms")
    with events.named("Resource", "vault"):
        store = Store(kms, **cluster_settings(cluster, CustomKeyStoreName="vault"))
        store.connect()
        key = kms.create_key(Origin="AWS_CLOUDHSM", CustomKeyStoreId=store.id)["KeyMetadata"]["KeyId"]
        kms.encrypt(KeyId=key, Plaintext=b"a")
    events.check()
    for option, name, operations in [
        ("--resource", cluster.id, {"CreateCluster", "CreateHsm", "CN_CREATE_USER"}),
        ("--resource", cluster.shown()["Hsms"][0]["HsmId"], {"CreateHsm"}),
        ("--resource", "kmsuser", {"CN_CREATE_USER"}),
        ("--principal", "admin", {"CN_CREATE_USER"}),
    ]:
        assert operations <= {event["eventName"] for event in events.listed(option, name)}, name
    assert {event["eventName"] for event in events.listed("--operation=CN_CREATE_USER")} == {"CN_CREATE_USER"}


@pytest.mark.long
def test_a_name_with_too_many_keys_is_incomplete(server: ConsoleServer, account: Account) -> None:
    account.key("hourly")
    for _ in range(200):
        account.kms.update_alias(AliasName="alias/hourly", TargetKeyId=account.kms.create_key()["KeyMetadata"]["Arn"])
    api = AccessApi(server.endpoint, account.id)
    page = api.search_events(Resource="hourly")
    assert page["Incomplete"] and "Too many" in page["IncompleteReasons"][0]
    assert api.search_events(Resource="hourly", Marker=page["NextMarker"])["Events"]
    server.run(server.program, "audit", "list", "--key=hourly", "--data=data", "--output=hourly", status=1)


@pytest.mark.long
def test_a_name_that_is_not_logged_differs_from_one_without_matching_events(events: NamedEvents) -> None:
    for source in ([], [LOCAL]):
        assert "No call in this log has used this name" in events.export(*source, "--key=signing-label")[1]
        assert events.export(*source, "--key=db/main", "--outcome=denied") == (set(), "")


@pytest.mark.long
def test_a_principal_without_calls_differs_from_one_without_matching_events(events: NamedEvents) -> None:
    for source in ([], [LOCAL]):
        for name in ("anie", f"arn:aws:iam::{events.account.id}:user/anie"):
            assert "No call was made" in events.export(*source, "--principal", name)[1]
        for name in ("user/anie", "role/stafff"):
            assert "has used this name" in events.export(*source, f"--key=arn:aws:iam::{events.account.id}:{name}")[1]
        for name in ("ann", "annie", SUBJECT):
            assert events.export(*source, "--principal", name, "--operation=Sign") == (set(), "")


@pytest.mark.long
def test_a_foreign_caller_is_found_by_its_account(server: ConsoleServer, account: Account) -> None:
    events, bob = NamedEvents(Account(server)), account.user("bob", allow("kms:Encrypt"))
    owner = events.account
    key = owner.key("lent", Policy=policy(allow("kms:*", Principal={"AWS": [owner.id, bob["Arn"]]})))
    events.client("kms", bob).encrypt(KeyId=owner.describe(key)["Arn"], Plaintext=b"a")
    for name in (bob["Arn"], "bob", f"arn:aws:iam::{account.id}:root"):
        assert "that account's ID" in events.export("--principal", name)[1]
    for options in (["--principal", account.id], [LOCAL, "--principal", bob["Arn"]]):
        assert events.export(*options) == (set(events.requests), "")


@pytest.mark.long
def test_a_revocation_is_found_by_its_serial_and_its_certificate_only(account: Account) -> None:
    events, acm, key = NamedEvents(account), account.client("acm"), new_key()
    authority = Authority.root(events.client("acm-pca"))
    actions = ["IssueCertificate", "GetCertificate", "ListPermissions"]
    authority.call("create_permission", Principal="acm.amazonaws.com", Actions=actions)
    managed = Managed.request(acm, authority)
    managed.export()
    issued = [managed.certificate()]
    for _ in range(2):
        managed.call("renew_certificate")
        issued.append(until(managed.certificate, lambda renewed: renewed not in issued))
    issued.append(authority.issue(csr(names=("mail.example.com",), subject="CN=Mail", key=key)))
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    imported = acm.import_certificate(Certificate=pem(issued[3]), PrivateKey=private)["CertificateArn"]
    serials = [certificate.serial_number.to_bytes(16).hex(":") for certificate in issued]
    expected: dict[str, set[str]] = {serial: set() for serial in serials}
    for index, arn in [(1, managed.arn), (3, imported)]:
        authority.revoke(issued[index])
        expected |= {name: {events.requests[-1]} for name in (serials[index], arn, arn.split("/")[-1])}
    for source in ([], [LOCAL]):
        for name, requests in expected.items():
            assert events.export(*source, "--key", name, "--operation=RevokeCertificate") == (requests, ""), name


@pytest.mark.long
def test_a_period_includes_the_second_that_an_event_shows(server: ConsoleServer, account: Account) -> None:
    events = NamedEvents(account)
    events.client("kms").list_aliases()
    (event,) = events.listed("--operation=ListAliases")
    for source in ([], [LOCAL]):
        assert events.export(*source, "--from", event["eventTime"], "--to", event["eventTime"])[0] == {*events.requests}


@pytest.mark.long
def test_only_the_data_folder_knows_the_history_of_a_foreign_alias(server: ConsoleServer, account: Account) -> None:
    events = NamedEvents(Account(server))
    account.key("shared", Policy=policy(allow("kms:*", Principal={"AWS": [account.id, events.account.id]})))
    kms, alias = events.client("kms"), f"arn:aws:kms:us-east-1:{account.id}:alias/shared"
    kms.decrypt(CiphertextBlob=kms.encrypt(KeyId=alias, Plaintext=b"a")["CiphertextBlob"])
    for name in (alias, "shared"):
        found, gap = events.export("--key", name, "--operation=Decrypt")
        assert found == {events.requests[1]} and "another account" in gap
        assert events.export(LOCAL, "--key", name) == (set(events.requests), "")


def test_a_policy_cannot_control_the_terminal(server: ConsoleServer, account: Account) -> None:
    statement = allow("kms:*", Principal={"AWS": account.id}, Condition={"StringNotEquals": {"aws:UserAgent": "CSI2J"}})
    key = account.key("hostile", Policy=policy(statement).replace("CSI", "\x9b"))
    command = [server.program, "explain", LOCAL, "--principal", account.id, "--action=kms:Encrypt", "--resource", key]
    assert "\N{REPLACEMENT CHARACTER}2J" in server.run(*command)
    assert "\\u009b2J" in server.run(*command, "--json")


def prune(events: NamedEvents) -> str:
    """Removes the account's records, and returns the option for the period that remains."""
    server = events.account.server
    # A search waits for the records of recent changes.
    assert events.listed()

    def attempt() -> str:
        server.run(server.program, "audit", "prune", "--before", now(), LOCAL)
        return server.run(server.program, "audit", "list", "--json", LOCAL)

    until(attempt, lambda listed: events.account.id not in listed)
    start = now()
    assert "too old, pruned" in events.export()[1] and "too old, pruned" in events.export(LOCAL)[1]
    return f"--from={start}"


@pytest.mark.long
def test_after_pruning_every_name_finds_its_events_or_has_a_gap(tmp_path: pathlib.Path) -> None:
    with console_server.running(tmp_path, *OPTIONS) as server:
        events = NamedEvents(account := Account(server))
        events.use_everything()
        old = account.key("rotated")
        period = prune(events)
        events.repeat()
        with events.named("Resource", "rotated"):
            events.client("kms").describe_key(KeyId=old)
            account.kms.update_alias(AliasName="alias/rotated", TargetKeyId=account.key("next"))

        unused = {name for (_, name), calls in events.expected.items() if not calls}
        deleted = {name for _, name in events.expected if name == "orders" or name.endswith("alias/orders")}
        subjects = {name for _, name in events.expected if name.endswith(SUBJECT)}
        ids = {name for member, name in events.expected if member == "Resource" and re.match("A[A-Z]{2}A", name)}
        former = {"rotated", "nightly", "ann", "ANN"}
        assert events.names_with_gaps(period) == unused | deleted | ids | subjects | former
        local = events.names_with_gaps(period, LOCAL)
        assert {TENANT, "db-1", "Root"} <= local
        assert not local & {EMAIL, events.authority.id, account.describe("alias/disks/db-1")["KeyId"]}
        for options in ([], [LOCAL], [LOCAL, period, "--key", TENANT]):
            server.run(server.program, "audit", "list", *options, "--output=events", status=1)


@pytest.mark.long
def test_the_name_of_a_kmip_object_outlasts_pruning(tmp_path: pathlib.Path) -> None:
    owner = "111122223333"
    with console_server.running(tmp_path, f"--service={owner}.kmip.amazonaws.com={kmip_service.SOCKET}") as server:
        events = NamedEvents(account := Account(server, owner))
        client = kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, "db")
        key = client.create("tablespace")
        client.call("Activate", UniqueIdentifier=key)
        account.iam.put_user_policy(UserName="db", PolicyName="no", PolicyDocument=policy(deny("kmip:Get")))
        period = prune(events)
        for operation in ("Get", "Destroy"):
            client.call(operation, UniqueIdentifier=key)
        denied = events.listed(period, "--key=tablespace", "--outcome=denied")
        assert sorted(event["errorCode"] for event in denied) == ["AccessDenied", "PermissionDenied"]
        assert "no longer say" in events.export(period, LOCAL, "--key=tablespace")[1]
