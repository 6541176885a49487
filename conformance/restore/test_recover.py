"""`backup recover` brings back a deleted key or secret. The special cases are in long/test_recover_cases.py."""

import json
import os
import re

import pytest
from audit_failures import expect_failure
from authorities import events
from clients import refused
from journal_site import Site, assert_decrypts, encrypt, keys, new_key, wait, wait_for_digest_key
from moved_clock import MovedClock
from nodes import ACCOUNT
from recovering import REASON, back_up, create_key, lost, recover, state

DAY = 86400
ROOT = f"arn:aws:iam::{ACCOUNT}:root"
OWNER = {"Sid": "saved", "Effect": "Allow", "Principal": {"AWS": ROOT}, "Action": "kms:*", "Resource": "*"}


def test_a_deleted_key_returns_after_its_domain_key_and_slot_are_gone(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, clock = site.single("a"), MovedClock(site.folder)
    node.program = clock.program
    clock.sign_requests(monkeypatch)
    kms = site.begin(node).connect("kms")
    tags = [{"TagKey": "team", "TagValue": "shop"}]
    key, other = create_key(kms, Policy=json.dumps({"Statement": [OWNER]}), Tags=tags), new_key(node)
    first = encrypt(node, key)
    kms.rotate_key_on_demand(KeyId=key)
    second = encrypt(node, key)
    for alias in ("alias/orders", "alias/moved"):
        kms.create_alias(AliasName=alias, TargetKeyId=key)
    kms.create_grant(KeyId=key, GranteePrincipal=ROOT, Operations=["Decrypt"])
    kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    wait_for_digest_key(node)
    back_up(node)
    kms.update_alias(AliasName="alias/moved", TargetKeyId=other)
    clock.set_ahead(8 * DAY)
    node.command("domain", "confirm-clock")
    wait(node, lambda: key not in keys(node))

    added = node.command("slot", "add", "new", "--shares", "2", "--threshold", "2", "--secret-file", "../secret")
    (site.folder / "new").write_text("\n".join(re.findall(r"srshare1-\w+", added)))
    node.command("slot", "test", "new", "--secret-file", "../new")
    node.command("slot", "remove", "initial", "--allow-sealed-start", "--secret-file", "../new")
    node.command("domain", "rotate")
    node.command("domain", "retire", "1")
    assert "its slot was removed" in recover(node, key, status=1)
    (site.folder / "secret").rename(site.folder / "old")
    site.set_secret((site.folder / "new").read_text())
    assert "--backup-secret-file" in recover(node, key, status=1)
    assert keys(node) == {other}

    assert key in recover(node, "alias/orders", "--from", "saved", "--backup-secret-file", "../old")
    refused(kms.decrypt, "DisabledException", CiphertextBlob=first)
    kms.enable_key(KeyId=key)
    assert_decrypts(node, first, second, encrypt(node, "alias/orders"))
    assert "DeletionDate" not in kms.describe_key(KeyId=key)["KeyMetadata"]
    assert kms.describe_key(KeyId="alias/moved")["KeyMetadata"]["Arn"] == other
    assert json.loads(kms.get_key_policy(KeyId=key)["Policy"])["Statement"] == [OWNER]
    assert kms.list_resource_tags(KeyId=key)["Tags"] == tags
    assert kms.list_grants(KeyId=key)["Grants"] == []
    denied, done = events(node.connect("cloudtrail"), "RecoverFromBackup", 2)
    assert denied["errorCode"] == "AccessDenied"
    assert done["serviceEventDetails"] == {"reason": REASON, "authorizedBy": "new"}
    assert [resource["ARN"] for resource in done["resources"]] == [key]

    kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    clock.set_ahead(16 * DAY)
    node.command("domain", "confirm-clock")
    wait(node, lambda: key not in keys(node))


def test_a_secret_returns_from_the_journal_once_its_name_is_free(site: Site) -> None:
    node = site.begin(site.single("a"))
    secrets = node.connect("secretsmanager")
    arn = secrets.create_secret(Name="database")["ARN"]
    values = [os.urandom(16) for _ in range(10)]
    versions = [secrets.put_secret_value(SecretId=arn, SecretBinary=value)["VersionId"] for value in values]
    # This file has the last value only as an intent.
    point = ("--until", str(int(site.files()[-1].stem)))
    labels = secrets.describe_secret(SecretId=arn)["VersionIdsToStages"]
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    successor = secrets.create_secret(Name="database")["ARN"]
    assert successor in recover(node, arn, *point, status=1)
    secrets.delete_secret(SecretId=successor, ForceDeleteWithoutRecovery=True)

    assert "Recover that key" not in recover(node, "database", *point)
    refused(secrets.get_secret_value, "InvalidRequestException", SecretId=arn)
    secrets.restore_secret(SecretId=arn)
    assert secrets.describe_secret(SecretId=arn)["VersionIdsToStages"] == labels
    assert [secrets.get_secret_value(SecretId=arn, VersionId=one)["SecretBinary"] for one in versions] == values


def test_lost_material_and_versions_are_added_and_never_become_current(site: Site) -> None:
    node = site.begin(site.single("a", journal="off"))
    kms, secrets, key = node.connect("kms"), node.connect("secretsmanager"), new_key(node)
    arn = secrets.create_secret(Name="database", SecretString="first", KmsKeyId=key)["ARN"]
    with lost(node):
        kms.rotate_key_on_demand(KeyId=key)
        ciphertext = encrypt(node, key)
        version = secrets.put_secret_value(SecretId=arn, SecretString="lost")["VersionId"]
    refused(kms.decrypt, "AccessDeniedException", CiphertextBlob=ciphertext)
    secrets.put_secret_value(SecretId=arn, SecretString="current")
    before = kms.describe_key(KeyId=key)["KeyMetadata"]

    assert key in recover(node, arn)
    recover(node, key)
    assert state(kms, key) == "Enabled" and kms.describe_key(KeyId=key)["KeyMetadata"] == before
    assert_decrypts(node, ciphertext)
    assert secrets.get_secret_value(SecretId=arn)["SecretString"] == "current"
    assert secrets.get_secret_value(SecretId=arn, VersionId=version)["SecretString"] == "lost"
    for name in (key, arn):
        assert "nothing to recover" in recover(node, name, status=1)
    outcomes = [event.get("errorCode") for event in events(node.connect("cloudtrail"), "RecoverFromBackup", 4)]
    assert outcomes.count("RecoveryRefused") == 2
    expect_failure(node.data, "RecoverFromBackup", "RecoveryRefused")
