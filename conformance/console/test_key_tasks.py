"""Public keys, replicas, moving an alias, searching by description, and deleted principals."""

import json
from pathlib import Path

import pytest
from console_example import MARKUP
from console_page import Console, tab_to
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, Json, allow, deny, policy
from cryptography.hazmat.primitives import serialization
from playwright.sync_api import expect

SIGNING: Json = {"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}


def delete_user(account: Account, user: Json) -> None:
    account.iam.delete_access_key(UserName=user["UserName"], AccessKeyId=user["AccessKeyId"])
    account.iam.delete_user(UserName=user["UserName"])


@pytest.mark.long
def test_download_a_public_key_and_move_its_alias_with_the_keyboard(console: Console, account: Account) -> None:
    old, new = account.key("release", **SIGNING), account.key("next", **SIGNING)
    account.key("symmetric")
    console.sign_in(account.root, f"keys/{old}?tab=public-key")
    with console.page.expect_download() as download:
        tab_to(console, console.button("Download public key"), "Enter")
    public = serialization.load_pem_public_key(Path(download.value.path()).read_bytes())
    der = public.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    assert der == account.kms.get_public_key(KeyId=old)["PublicKey"]

    console.open(f"keys/{old}?tab=rotation")
    tab_to(console, console.link("Move an alias"), "Enter")
    expect(console.button("Move alias/release")).to_be_visible()
    tab_to(console, console.button("Move alias/release"), "Enter")
    expect(console.rows("Suggestions")).to_have_count(1)
    check_accessible(console)
    tab_to(console, console.button("Select next"), "Enter")
    account.kms.update_alias(AliasName="alias/release", TargetKeyId=new)
    tab_to(console, console.button("Move alias"), "Enter")
    expect(console.alert).to_contain_text("Someone else has moved or deleted this alias")
    account.kms.update_alias(AliasName="alias/release", TargetKeyId=old)
    tab_to(console, console.button("Move alias"), "Enter")
    assert account.describe("alias/release")["KeyId"] == new
    expect(console.rows("Aliases")).to_contain_text(["next", "release"])

    account.kms.update_alias(AliasName="alias/release", TargetKeyId=old)
    console.click("Delete alias/release", "Delete alias")
    assert account.describe("alias/release")["KeyId"] == old
    expect(console.alert).to_contain_text("Someone else has moved or deleted this alias")


def test_a_replica_starts_with_the_primary_s_policy_and_tags(console: Console, account: Account) -> None:
    tags = [{"TagKey": "team", "TagValue": "shop"}]
    custom = policy(
        allow("kms:*", Sid="Custom", Principal={"AWS": f"arn:aws:iam::{account.id}:root"}),
        deny("kms:Decrypt", Principal="*", Resource=f"arn:aws:kms:us-east-1:{account.id}:key/*"),
    )
    description = f"{MARKUP}\nsecond line"
    key = account.key("backups", MultiRegion=True, Tags=tags, Policy=custom, Description=description)
    console.sign_in(account.root, f"keys/{key}")
    console.click("Key actions")
    console.link("Replicate key").click()
    expect(console.main).to_contain_text("The primary's policy names us-east-1")
    console.field("Replica Region").fill("us-east-1")
    console.click("Create replica")
    expect(console.alert).to_be_visible()
    console.field("Replica Region").fill("eu-west-1")
    tab_to(console, console.button("Create replica"), "Enter")
    expect(console.value("Regionality")).to_contain_text("Multi-Region replica")
    kms = account.client("kms", region="eu-west-1")
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["Description"] == description
    assert kms.list_resource_tags(KeyId=key)["Tags"] == tags
    assert json.loads(kms.get_key_policy(KeyId=key)["Policy"])["Statement"][0]["Sid"] == "Custom"


@pytest.mark.long
def test_with_too_few_permissions_the_missing_one_is_named(console: Console, account: Account) -> None:
    key = account.key("backups", MultiRegion=True)
    console.sign_in(account.user("alice", allow("kms:Describe*", "kms:Get*", "kms:List*")), f"keys/{key}?tab=aliases")
    expect(console.rows("Aliases")).to_have_count(1)
    expect(console.button("Move alias/backups")).to_have_count(0)
    console.open(f"keys/{key}/replicate")
    console.field("Replica Region").fill("eu-west-1")
    console.click("Create replica")
    expect(console.alert.filter(has_text="kms:ReplicateKey")).to_be_visible()
    expect(console.field("Replica Region")).to_have_value("eu-west-1")


@pytest.mark.long
def test_search_by_description_reads_beyond_the_first_page(console: Console, account: Account) -> None:
    for number in range(23):
        account.key(f"app-{number:02}", Description="Customer invoices" if number in (1, 22) else "Other")
    console.sign_in(account.root)
    console.field("Search by").select_option("description")
    console.field("Search keys").fill("INVOICE")
    expect(console.rows("Customer managed keys")).to_have_count(2)
    expect(console.rows("Customer managed keys")).to_contain_text(["app-01", "app-22"])


def test_removing_deleted_principals_changes_nobody_s_access(console: Console, account: Account) -> None:
    gone, stays = account.user("gone"), account.user("stays")["Arn"]
    root = allow("kms:*", Principal={"AWS": f"arn:aws:iam::{account.id}:root"})
    condition = {"StringNotEquals": {"kms:EncryptionContext:tenant": 12345678901234567891}}
    statements = [
        allow("kms:Encrypt", Principal={"AWS": [gone["Arn"], stays]}, Condition=condition),
        allow("kms:Decrypt", Principal={"AWS": gone["Arn"]}),
        allow("kms:Sign", NotPrincipal={"AWS": gone["Arn"]}),
        deny("kms:DisableKey", NotPrincipal={"AWS": gone["Arn"]}),
    ]
    key = account.key("orders", Policy=policy(root, *statements))
    delete_user(account, gone)
    console.sign_in(account.root, f"keys/{key}/policy")
    expect(console.main.locator(".notice")).to_contain_text("AIDA")
    check_accessible(console)
    console.click("Review changes")
    expect(console.alert).to_contain_text("The policy names deleted users or roles")
    tab_to(console, console.button("Remove deleted principals"), "Enter")
    expect(console.field("Key policy")).to_be_focused()
    console.click("Review changes", "Save changes")
    _, encrypt, disable = json.loads(account.kms.get_key_policy(KeyId=key)["Policy"])["Statement"]
    assert encrypt["Principal"]["AWS"] in (stays, [stays])
    assert encrypt["Condition"] == condition
    assert (disable["Effect"], disable["Principal"]) == ("Deny", "*")


@pytest.mark.long
def test_the_policy_form_marks_a_deleted_key_user(console: Console, account: Account) -> None:
    key, user = account.key("orders"), account.user("bob")
    console.sign_in(account.root, f"keys/{key}/policy")
    console.field("bob").last.check()
    console.click("Review changes", "Save changes")
    delete_user(account, user)
    console.open(f"keys/{key}")
    expect(console.main).to_contain_text("This policy names deleted users or roles")
    console.link("Edit key policy").click()
    expect(console.main.get_by_role("list", name="Selected key users")).to_contain_text("Deleted")
    check_accessible(console)
    console.click("Remove deleted principals", "Review changes", "Save changes")
    assert "AIDA" not in account.kms.get_key_policy(KeyId=key)["Policy"]
