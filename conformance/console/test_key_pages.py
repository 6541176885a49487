"""Finding keys and changing them. boto3 checks each result."""

import datetime
import json
import os
import subprocess
from pathlib import Path

import pytest
from aws_cli import AWS
from clients import refused
from console_example import Example
from console_page import Console
from console_server import Account, allow, deny, policy
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from playwright.sync_api import expect

KEYS = "Customer managed keys"


@pytest.mark.long
def test_search_and_pages(console: Console, account: Account) -> None:
    keys = [account.key(f"app-{number:02}") for number in range(22)]
    account.kms.tag_resource(KeyId=keys[7], Tags=[{"TagKey": "team", "TagValue": "a=b"}])
    console.sign_in(account.root)
    expect(console.rows(KEYS)).to_have_count(20)
    expect(console.main).to_contain_text("20 of 22")
    console.click("Next page")
    expect(console.rows(KEYS)).to_contain_text(["app-20", "app-21"])
    for text, found in [("PP-2", [20, 21]), ("app-01", [1]), (keys[5], [5]), (keys[6][:13], [6]), ("absent", [])]:
        console.field("Search keys").fill(text)
        console.page.keyboard.press("Enter")
        console.settle()
        shown = console.rows(KEYS).locator("td:nth-child(2)").all_inner_texts()
        assert sorted(shown) == sorted(keys[number] for number in found)
    expect(console.main).to_contain_text("No matches")
    console.field("Search by").select_option("tag")
    console.field("Search keys").fill("team=a=b")
    expect(console.rows(KEYS)).to_contain_text(["app-07"])
    assert console.page.url.endswith("#/us-east-1/keys?search=team%3Da%3Db&by=tag")


@pytest.mark.long
def test_go_to_needs_no_permission_to_list(console: Console, account: Account) -> None:
    key = account.key("orders")
    elsewhere = account.client("kms", region="eu-west-1").create_key()["KeyMetadata"]
    console.sign_in(account.user("alice", allow("kms:DescribeKey")))
    for text, title in [("orders", key), (elsewhere["Arn"], elsewhere["KeyId"])]:
        console.field("Go to").fill(text)
        console.page.keyboard.press("Enter")
        expect(console.heading).to_have_text(title)
    console.click("Region: eu-west-1")
    console.page.get_by_role("link", name="us-west-2").click()
    expect(console.heading).to_have_text("Home")
    assert console.page.url.endswith("#/us-west-2/home")


@pytest.mark.long
def test_the_command_shown_makes_the_same_change(console: Console, account: Account) -> None:
    key = account.key("orders")
    console.sign_in(account.root, f"keys/{key}")
    console.click("Key actions", "Edit description")
    console.dialog.get_by_text("AWS CLI command").click()
    environment = os.environ | {
        "AWS_ENDPOINT_URL": account.server.endpoint,
        "AWS_ACCESS_KEY_ID": account.id,
        "AWS_SECRET_ACCESS_KEY": "test",
        "PATH": f"{AWS.parent}:{os.environ['PATH']}",
    }
    for text in ['it\'s $(echo) `echo` "x"; \\', "file://absent", "--help"]:
        console.field("Description").fill(text)
        command = console.dialog.get_by_role("group", name="AWS CLI command").inner_text()
        assert f"--endpoint-url {account.server.console}" in command
        subprocess.run(["sh", "-c", command], env=environment, check=True)
        assert account.describe(key)["Description"] == text
    # To the open dialog, the commands are another person's changes.
    console.field("Description").fill("stale")
    console.click("Save")
    assert account.describe(key)["Description"] == "--help"
    expect(console.alert).to_contain_text("Someone else has changed this key")


@pytest.mark.long
def test_disable_shows_the_last_use_and_enable_undoes_it(console: Console, account: Account) -> None:
    key = account.key("orders")
    account.kms.encrypt(KeyId=key, Plaintext=b"x")
    console.sign_in(account.root, f"keys/{key}")
    console.click("Key actions", "Disable")
    expect(console.value("Last use")).to_contain_text("(Encrypt)")
    expect(console.rows("Recent callers")).to_contain_text(["root"])
    assert console.accessibility_findings() == []
    console.click("Disable key")
    assert account.describe(key)["KeyState"] == "Disabled"
    console.click("Enable", "Enable key")
    assert account.describe(key)["KeyState"] == "Enabled"


@pytest.mark.long
def test_an_aws_managed_key_has_no_changes(console: Console, example: Example) -> None:
    console.sign_in(example.root, "managed-keys")
    console.link("aws/secretsmanager").click()
    expect(console.heading).to_have_text("aws/secretsmanager")
    for tab in console.page.get_by_role("tab").all():
        tab.click()
        console.settle()
        assert console.main.get_by_text("Key actions").or_(console.main.locator(".button.primary")).count() == 0
        assert not {"Edit key policy", "Create grant", "Revoke", "Rotate now", "Create alias", "Delete"} & set(
            console.main.locator("a, button").all_inner_texts()
        )


def test_aliases_tags_and_grants(console: Console, account: Account) -> None:
    key, user = account.key("orders", Tags=[{"TagKey": "old", "TagValue": "1"}]), account.user("bob")
    console.sign_in(account.root, f"keys/{key}?tab=aliases")
    console.click("Create alias")
    console.field("Alias").fill("sales")
    console.click("Create alias", "Delete alias/orders", "Delete alias")
    assert [alias["AliasName"] for alias in account.kms.list_aliases(KeyId=key)["Aliases"]] == ["alias/sales"]

    console.open(f"keys/{key}?tab=tags")
    console.click("Edit tags")
    console.field("Tag key").fill("new")
    console.click("Save")
    assert account.kms.list_resource_tags(KeyId=key)["Tags"] == [{"TagKey": "new", "TagValue": "1"}]

    console.open(f"keys/{key}?tab=grants")
    console.click("Create grant", "Require encryption context")
    for label, text in [("Grantee principal", user["Arn"]), ("Grant name", "job"), ("Context key", "app")]:
        console.field(label).fill(text)
    console.field("Context value").fill("shop")
    console.field("Encrypt").check()
    assert console.accessibility_findings() == []
    console.click("Create grant")
    encrypt, request = account.client("kms", user).encrypt, {"KeyId": key, "Plaintext": b"x"}
    encrypt(**request, EncryptionContext={"app": "shop"})
    refused(encrypt, "AccessDeniedException", **request)
    console.click("Revoke job", "Revoke grant")
    refused(encrypt, "AccessDeniedException", **request, EncryptionContext={"app": "shop"})


@pytest.mark.long
def test_rotation(console: Console, account: Account) -> None:
    key = account.key("orders")
    console.sign_in(account.root, f"keys/{key}?tab=rotation")
    console.click("Edit rotation")
    console.field("Rotate this key automatically").check()
    console.field("Rotation period (in days)").fill("89")
    console.click("Save")
    expect(console.dialog).to_contain_text("Enter a whole number from 90 to 2560.")
    console.field("Rotation period (in days)").fill("90")
    console.click("Save")
    assert account.kms.get_key_rotation_status(KeyId=key)["RotationPeriodInDays"] == 90
    console.click("Rotate now")
    console.button("Rotate key material").dblclick()
    console.settle()
    expect(console.value("Remaining rotations")).to_have_text("24 of 25")

    console.click("Rotate now")
    with account.server.fault(operations=["RotateKeyOnDemand"], account=account.id, next=1, cut="after"):
        console.click("Rotate key material")
    expect(console.alert).to_contain_text("The outcome is unknown")
    console.page.keyboard.press("Escape")
    expect(console.value("Remaining rotations")).to_have_text("23 of 25")
    assert len(account.kms.list_key_rotations(KeyId=key)["Rotations"]) == 2


def test_the_policy_form_shows_the_difference_before_it_saves(console: Console, account: Account) -> None:
    key, user = account.key("orders"), account.user("bob")
    console.sign_in(account.root, f"keys/{key}/policy")
    console.field("bob").last.check()
    console.click("Review changes")
    expect(console.dialog.locator("ins", has_text=user["Arn"]).first).to_be_visible()
    assert console.accessibility_findings() == []
    console.click("Save changes")
    account.client("kms", user).encrypt(KeyId=key, Plaintext=b"x")
    console.link("Edit key policy").click()
    console.button(f"Remove {user['Arn']}").click()
    console.click("Review changes", "Save changes")
    refused(account.client("kms", user).encrypt, "AccessDeniedException", KeyId=key, Plaintext=b"x")


def test_the_policy_editor_keeps_an_invalid_policy_and_reports_a_concurrent_change(
    console: Console, account: Account
) -> None:
    def named(sid: str, effect: str = "Allow") -> str:
        return policy(allow("kms:*", Sid=sid, Principal={"AWS": account.id}, Effect=effect))

    key = account.key("orders", Policy=named("First"))
    console.sign_in(account.root, f"keys/{key}/policy")
    console.click("Switch to default view")
    expect(console.main).to_contain_text("cannot express this policy")
    console.field("Key policy").fill(named("Mine", "Permit"))
    console.click("Review changes", "Save changes")
    expect(console.alert).to_contain_text("The policy is not valid")
    console.click("Cancel")
    expect(console.field("Key policy")).to_have_value(named("Mine", "Permit"))

    console.field("Key policy").fill(named("Mine"))
    account.kms.put_key_policy(KeyId=key, Policy=named("Theirs"))
    console.click("Review changes")
    expect(console.dialog).to_contain_text("Someone else has changed this policy")
    expect(console.dialog.locator("del", has_text="Theirs")).to_be_visible()
    console.click("Save changes")
    assert json.loads(account.kms.get_key_policy(KeyId=key)["Policy"])["Statement"][0]["Sid"] == "Mine"


@pytest.mark.parametrize("spec", ["SYMMETRIC_DEFAULT", pytest.param("ECC_NIST_P256", marks=pytest.mark.long)])
def test_import_with_the_commands_on_the_page(console: Console, account: Account, tmp_path: Path, spec: str) -> None:
    usage = "ENCRYPT_DECRYPT" if spec == "SYMMETRIC_DEFAULT" else "SIGN_VERIFY"
    key = account.key("imported", Origin="EXTERNAL", KeySpec=spec, KeyUsage=usage)
    private = ec.generate_private_key(ec.SECP256R1())
    encoding = (serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "PlaintextKeyMaterial.der").write_bytes(private.private_bytes(*encoding))
    (tmp_path / "PlaintextKeyMaterial.bin").write_bytes(os.urandom(32))
    console.sign_in(account.root, f"keys/{key}/import")
    console.field("Wrapping key spec").select_option("RSA_2048")
    console.click("Generate wrapping key")
    with console.page.expect_download() as download:
        console.button("Download wrapping public key").click()
    download.value.save_as(tmp_path / download.value.suggested_filename)
    commands = console.page.get_by_label("OpenSSL commands", exact=True).text_content() or ""
    subprocess.run(["sh", "-ec", commands], cwd=tmp_path, check=True)

    long_key = rsa.generate_private_key(65537, 2048)
    for plaintext in (
        os.urandom(32),
        long_key.private_bytes(*encoding),
        long_key.private_bytes(serialization.Encoding.PEM, *encoding[1:]),
    ):
        (tmp_path / "mistake").write_bytes(plaintext)
        console.field("Wrapped key material").set_input_files(tmp_path / "mistake")
        console.click("Upload key material")
        expect(console.alert).to_contain_text("not wrapped key material")
    console.field("Wrapped key material").set_input_files(tmp_path / "EncryptedKeyMaterial.bin")
    expiry = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=9)).replace(second=0, microsecond=0)
    console.field("Expiration date").fill(expiry.strftime("%Y-%m-%dT%H:%M"))
    console.click("Upload key material")
    assert (account.describe(key)["KeyState"], account.describe(key)["ValidTo"]) == ("Enabled", expiry)

    console.main.get_by_role("button", name="Delete key material").click()
    console.field("I have a copy of this key material").check()
    console.click("Delete key material")
    assert account.describe(key)["KeyState"] == "PendingImport"


def test_deletion_shows_recent_use_by_any_name_first(console: Console, account: Account) -> None:
    key = account.key("orders")
    for name, reference in [("by-alias", "alias/orders"), ("by-id", key)]:
        account.client("kms", account.user(name, allow("kms:Encrypt"))).encrypt(KeyId=reference, Plaintext=b"x")
    console.sign_in(account.root, f"keys/{key}/delete")
    expect(console.main).to_contain_text("This key is in use")
    expect(console.value("Last use")).to_contain_text("(Encrypt)")
    callers = console.rows("Recent callers").locator("td:first-child").all_inner_texts()
    assert sorted(callers) == ["user/by-alias", "user/by-id"]
    expect(console.main.locator(".button.primary, .button.danger")).to_have_text(
        ["Disable instead", "Schedule deletion"]
    )

    console.field("Confirm the alias or key ID").fill("order")
    console.click("Schedule deletion")
    expect(console.main).to_contain_text("Type orders to confirm.")
    assert account.describe(key)["KeyState"] == "Enabled"
    console.field("Confirm the alias or key ID").fill("orders")
    console.field("Waiting period (in days)").fill("7")
    console.click("Schedule deletion")
    expect(console.main).to_contain_text("will be deleted in 7 days")
    console.open("keys")
    expect(console.rows(KEYS)).to_contain_text(f"on {account.describe(key)['DeletionDate']:%b %-d, %Y}")
    console.open(f"keys/{key}")
    console.click("Cancel key deletion", "Cancel deletion")
    assert account.describe(key)["KeyState"] == "Disabled"
    expect(console.button("Enable")).to_be_visible()


@pytest.mark.long
def test_use_that_cannot_be_read_is_unknown(console: Console, account: Account) -> None:
    key = account.key("orders")
    console.sign_in(account.user("alice", allow("kms:DescribeKey", "kms:ScheduleKeyDeletion")), f"keys/{key}/delete")
    expect(console.main).to_contain_text("The last use is unknown without kms:GetKeyLastUsage")
    expect(console.main).to_contain_text("The callers are unknown without cloudtrail:LookupEvents")
    assert all(value.startswith("Unknown") for value in console.main.locator("dd").all_inner_texts())
    assert console.main.locator("dd").count() == 3
    expect(console.main).to_contain_text("Some resources could not be checked")


@pytest.mark.long
def test_deletion_names_the_resources_that_depend_on_the_key(console: Console, example: Example) -> None:
    console.sign_in(example.root, f"keys/{example.orders}/delete")
    expect(console.value("Secrets")).to_have_text("orders/database (would lose its only value)")
    expect(console.value("Buckets")).to_have_text("invoices")
    console.open(f"keys/{example.authority}/delete")
    expect(console.value("Certificate authorities")).to_contain_text("Root")
    expect(console.main).to_contain_text("A certificate authority signs without calling KMS")
    expect(console.value("Last use")).to_have_text("Unknown")


@pytest.mark.long
def test_every_state_of_a_key_shows_its_dependents_and_each_service(console: Console, account: Account) -> None:
    key, s3, bucket = account.key("orders"), account.client("s3"), f"orders-{account.id}"
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="a", Body=b"a", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    account.client("secretsmanager").create_secret(Name="database", SecretString="a", KmsKeyId=key)

    def check() -> None:
        expect(console.value("Secrets")).to_have_text("database (would lose its only value)")
        for service in ("s3", "secretsmanager"):
            expect(console.rows("Recent callers").filter(has_text=f"through {service}.").first).to_be_visible()

    console.sign_in(account.root, f"keys/{key}")
    console.click("Key actions")
    # This reads the dialog before any response can arrive.
    shown = console.button("Disable").evaluate(
        "(button) => { button.click(); return document.querySelector('dialog').textContent; }"
    )
    assert "assume that the key is needed" in shown
    check()
    console.click("Disable key")
    check()
    account.kms.schedule_key_deletion(KeyId=key)
    for view in (f"keys/{key}/delete", f"keys/{key}"):
        console.open(view)
        check()


@pytest.mark.long
def test_deletion_tells_which_secrets_would_lose_a_version_and_which_were_not_checked(
    console: Console, account: Account
) -> None:
    old, new = account.key("old"), account.key("new")
    secrets = account.client("secretsmanager")
    for name, count in [("deprecated", 2), ("moved", 1), ("hidden", 0)]:
        secrets.create_secret(Name=name, SecretString="first", KmsKeyId=old)
        for number in range(count):
            secrets.put_secret_value(SecretId=name, SecretString=str(number))
        secrets.update_secret(SecretId=name, KmsKeyId=new)
    account.client("secretsmanager", region="eu-west-1").create_secret(
        Name="replica", SecretString="first", AddReplicaRegions=[{"Region": "us-east-1", "KmsKeyId": old}]
    )
    hide = deny("secretsmanager:ListSecretVersionIds", Resource="arn:aws:secretsmanager:*:*:secret:hidden-*")
    console.sign_in(account.user("alice", allow("kms:*", "secretsmanager:*"), hide), f"keys/{old}/delete")
    found = console.value("Secrets")
    expect(console.main).to_contain_text("Secrets can be missing without secretsmanager:ListSecretVersionIds")
    expect(found).to_contain_text("deprecated (would lose a version without labels)")
    expect(found).to_contain_text("replica (would lose its only value)")
    expect(found).to_contain_text("moved (another key also decrypts it)")
    account.kms.schedule_key_deletion(KeyId=old)
    console.open(f"keys/{new}/delete")
    expect(console.value("Secrets")).to_contain_text("moved (would lose its current value)")


@pytest.mark.long
def test_deletion_checks_every_secret(console: Console, account: Account) -> None:
    old, secrets = account.key("old"), account.client("secretsmanager")
    for number in range(200):
        secrets.create_secret(Name=f"a{number}")
    secrets.create_secret(Name="last", SecretString="first", KmsKeyId=old)
    secrets.update_secret(SecretId="last", KmsKeyId="")
    console.sign_in(account.root, f"keys/{old}/delete")
    expect(console.value("Secrets")).to_have_text("last (another key also decrypts it)")
    expect(console.main).not_to_contain_text("Some resources could not be checked")


@pytest.mark.long
def test_deletion_finds_older_secret_versions_and_callers_that_fail(console: Console, account: Account) -> None:
    old, new = account.key("old"), account.key("new")
    secrets = account.client("secretsmanager")
    secrets.create_secret(Name="database", SecretString="first", KmsKeyId="alias/old")
    secrets.put_secret_value(SecretId="database", SecretString="second", VersionStages=["KEEP"])
    secrets.update_secret(SecretId="database", KmsKeyId=new)
    account.kms.update_alias(AliasName="alias/old", TargetKeyId=new)
    ciphertext = account.kms.encrypt(KeyId=old, Plaintext=b"x")["CiphertextBlob"]
    mover, late = (account.client("kms", account.user(name, allow("kms:*"))) for name in ("mover", "late"))
    mover.re_encrypt(CiphertextBlob=ciphertext, DestinationKeyId=new)
    account.kms.disable_key(KeyId=old)
    refused(late.encrypt, "DisabledException", KeyId=old, Plaintext=b"x")
    console.sign_in(account.root, f"keys/{old}/delete")
    expect(console.value("Secrets")).to_have_text("database (would lose a version)")
    expect(console.main).to_contain_text("Calls to this key are failing")
    expect(console.rows("Recent callers").filter(has_text="user/late")).to_contain_text("Encrypt (failed)")
    expect(console.rows("Recent callers").filter(has_text="user/mover")).to_contain_text("ReEncrypt")
