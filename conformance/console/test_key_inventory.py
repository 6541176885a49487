"""The key inventory in the console and on the command line, and the dependents of a key."""

import csv
import json
import os
import pathlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

import console_server
import kmip_service
import pytest
from access_api import AccessApi
from clients import refused
from console_example import MARKUP
from console_page import Console, opened
from console_server import DEVELOPMENT_ACCOUNT, Account, Json, allow, deny, policy
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from playwright.sync_api import Browser, expect

pytestmark = pytest.mark.long

KEYS = "Customer managed keys"
FORMULA = f'=HYPERLINK("x"),\r\n{MARKUP}'


def run(account: Account, caller: Json, command: str, status: int = 0) -> subprocess.CompletedProcess[str]:
    environment = os.environ | {
        "AWS_ENDPOINT_URL": account.server.endpoint,
        "AWS_REGION": "us-east-1",
        "AWS_ACCESS_KEY_ID": caller["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": caller["SecretAccessKey"],
        "AWS_SESSION_TOKEN": caller.get("SessionToken", ""),
    }
    words = [account.server.program, *command.split()]
    result = subprocess.run(words, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == status, result.stderr
    return result


def test_an_auditor_counts_sorts_filters_and_exports(
    console: Console, account: Account, tmp_path: pathlib.Path
) -> None:
    with ThreadPoolExecutor(4) as pool:
        keys = list(pool.map(account.key, (f"app-{number:02}" for number in range(44))))
    account.kms.update_key_description(KeyId=keys[3], Description=FORMULA)
    account.kms.tag_resource(KeyId=keys[3], Tags=[{"TagKey": "@team", "TagValue": "+1"}])
    for key in keys[3:5]:
        account.kms.enable_key_rotation(KeyId=key)
    account.kms.disable_key(KeyId=keys[4])
    account.kms.encrypt(KeyId=keys[30], Plaintext=b"x")
    auditor = account.user("auditor")
    account.iam.attach_user_policy(UserName="auditor", PolicyArn="arn:aws:iam::aws:policy/SecurityAudit")
    statements = allow("kms:*", Principal={"AWS": account.id}), deny("kms:*", Principal={"AWS": auditor["Arn"]})
    closed = account.key("closed", Description="merger", Policy=policy(*statements))

    console.sign_in(auditor)
    rows = console.rows(KEYS)
    expect(console.main).to_contain_text("1\N{EN DASH}20 of 45")
    events = AccessApi(account.server.endpoint, account.id).search_events(Principal=auditor["Arn"])["Events"]
    names = [event["EventName"] for event in events if not event["EventSource"].startswith(("sts", "iam"))]
    # One call asks about the page, and one about the links of all its rows.
    assert sorted(names) == ["DescribeOwnAccess", "DescribeOwnAccess", "SearchKeys"]
    console.click("Next page", "Next page")
    expect(rows).to_contain_text(["app-40", "app-41", "app-42", "app-43", "kms:DescribeKey is denied"])
    with console.page.expect_download() as download:
        console.button("Export CSV").click()
    exported = tmp_path / "keys.csv"
    run(account, auditor, f"key list --csv --output {exported}")
    assert download.value.path().read_bytes() == exported.read_bytes()
    with exported.open(newline="") as file:
        found = {row["KeyId"]: row for row in csv.DictReader(file)}
    assert list(found) == sorted([*keys, closed])
    assert (found[keys[3]]["Description"], found[keys[3]]["Tags"]) == (f"'{FORMULA}", "'@team=+1")
    assert (found[closed]["Description"], found[closed]["LastUsedDate"]) == ("(denied)", "(denied)")

    console.field("Order").select_option("tag")
    console.field("Tag key to sort by").fill("@team")
    expect(rows.first).to_contain_text("app-03")
    console.field("Order").select_option(label="Most recently used first")
    expect(rows.first).to_contain_text("app-30")
    console.field("Rotation").select_option("on")
    expect(rows).to_have_count(2)
    console.field("Status").select_option("Disabled")
    expect(rows).to_have_count(1)
    expect(rows).to_contain_text(["app-04"])
    expect(console.main).to_contain_text("1 key could not be checked")
    with console.page.expect_download() as download:
        console.button("Export CSV").click()
    assert "INCOMPLETE: 1 more may match" in download.value.path().read_text().splitlines()[-1]
    for option in ("--csv", "--wide", "--count", "--json"):
        run(account, auditor, f"key list --filter state=Disabled {option} --force --output {exported}")
        assert "1 more may match" in exported.read_text(), option
    assert list(json.loads(exported.read_text())[1]) == ["incomplete"]
    console.open("keys?state=Lost")
    expect(console.alert).to_contain_text("Invalid value 'Lost' for the filter 'state'")


def test_the_command_names_bad_input_and_keeps_no_partial_file(account: Account, tmp_path: pathlib.Path) -> None:
    # These descriptions exceed the size of one response.
    with ThreadPoolExecutor(4) as pool:
        keys = list(
            pool.map(lambda number: account.key(f"k{number:02}", Description="\N{EURO SIGN}" * 8000), range(12))
        )
    session = account.client("sts", account.user("bob", allow("kms:*"))).get_session_token()["Credentials"]
    for options, expected in [
        ("", keys),
        ("--sort description", sorted(keys)),
        ("--descending --limit 2", keys[:-3:-1]),
    ]:
        assert [
            key["KeyId"] for key in json.loads(run(account, session, f"key list --json {options}").stdout)
        ] == expected
    assert run(account, session, "key list --count --filter alias=K1 --filter state=enabled,disabled").stdout == "2\n"
    for options, message in [
        ("--filter colour=red", "Unknown filter 'colour'"),
        ("--filter unused-for=long", "a number of days"),
        ("--sort size", "Cannot sort by 'size'"),
    ]:
        assert message in run(account, session, f"key list --csv --output {tmp_path}/keys {options}", 1).stderr
    assert list(tmp_path.iterdir()) == []
    api = AccessApi(account.server.endpoint, account.id)
    refused(api.search_keys, "InvalidMarkerException", SortBy="id", Marker=api.search_keys()["NextMarker"])


def test_deletion_warns_of_disks_and_adopting_authorities(console: Console, account: Account) -> None:
    run(account, account.root, "disk add web-1 --allow 192.0.2.0/24")
    key = account.describe("alias/disks/web-1")["KeyId"]
    console.sign_in(account.root, "disks")
    expect(console.rows("Disks")).to_contain_text(["192.0.2.0/24"])
    warning = console.main.locator(".notice", has_text="Other resources depend on this key")
    console.open(f"keys/{key}/delete")
    expect(warning).to_contain_text("These disks no longer unlock")
    account.kms.delete_alias(AliasName="alias/disks/web-1")
    console.open(f"keys/{key}/delete")
    expect(console.value("Disks")).to_have_text("web-1")
    console.open("keys/alias%2Fdisk-signing/delete")
    expect(warning).to_contain_text("No disk can be bound")

    key = account.key("ca", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    console.open(f"keys/{key}/delete")
    expect(warning).to_have_count(0)
    account.client("acm-pca").create_certificate_authority(
        CertificateAuthorityConfiguration={
            "KeyAlgorithm": "EC_prime256v1",
            "SigningAlgorithm": "SHA256WITHECDSA",
            "Subject": {"CommonName": "Adopted"},
        },
        CertificateAuthorityType="ROOT",
        Tags=[{"Key": "strongroom:key", "Value": account.describe(key)["Arn"]}],
    )
    console.open(f"keys/{key}/delete")
    expect(console.value("Certificate authorities")).to_contain_text("Adopted")
    expect(warning).to_contain_text("can no longer issue")


def test_deletion_warns_of_kmip_objects(browser: Browser, tmp_path: pathlib.Path) -> None:
    socket = f"--service={DEVELOPMENT_ACCOUNT}.kmip.amazonaws.com={kmip_service.SOCKET}"
    with (
        console_server.running(tmp_path, socket) as server,
        opened(browser, server.console) as console,
    ):
        account = Account(server, DEVELOPMENT_ACCOUNT)
        key, other = account.key("database"), account.key("other")
        kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, "db", "alias/database").create(
            "master"
        )
        console.sign_in(account.root, f"keys/{key}/delete")
        expect(console.value("KMIP objects")).to_have_text("db/master")
        expect(console.main).to_contain_text("KMIP objects (1). Clients can no longer get")
        console.open(f"keys/{other}/delete")
        expect(console.value("Resources")).to_have_text("None found")
        account.kms.schedule_key_deletion(KeyId=key)
        console.open(f"keys/{key}")
        expect(console.main).to_contain_text("KMIP objects (1)")

        [uploaded] = account.iam.list_signing_certificates(UserName="db")["Certificates"]
        certificate = x509.load_pem_x509_certificate(uploaded["CertificateBody"].encode())
        console.open("users/db?tab=credentials")
        row = console.rows("KMIP certificates")
        expect(row).to_contain_text(certificate.fingerprint(hashes.SHA256()).hex())
        expect(row).to_contain_text(f"{certificate.not_valid_after_utc:%b %-d, %Y}")
        console.page.screenshot(path=tmp_path / "certificate.png", full_page=True)
        console.click("Delete user")
        expect(console.dialog).to_contain_text("This user is a KMIP client")
        expect(console.dialog).to_contain_text("The space has 1 object")
        console.page.screenshot(path=tmp_path / "deletion.png")

        kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, "empty")
        console.open("kmip-spaces")
        expect(console.rows("KMIP spaces").locator("strong")).to_have_text(["db", "empty"])
        console.go_to("empty")
        expect(console.rows("Matches")).to_have_text(["User empty", "KMIP space empty"])
