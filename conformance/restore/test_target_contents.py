"""The server reads its target back, and the commands show what that can restore."""

import json
import re
import shutil

import pytest
from journal_site import Site, destroy, keys, new_key, wait, wait_for_copy
from recovering import lost, recover


@pytest.mark.long
@pytest.mark.parametrize("is_readable", [True, pytest.param(False, marks=pytest.mark.long)])
def test_a_bad_file_is_reported_and_bridged(site: Site, is_readable: bool) -> None:
    main = site.begin(site.single("a"))
    created = {new_key(main) for _ in range(4)}
    main.stop()
    assert "intact" in main.command("backup", "verify", str(shutil.copytree(site.target, site.folder / "copy")))
    damaged, last = site.files()[-3], int(site.files()[-1].stem)
    damaged.write_bytes(b"")
    if not is_readable:
        damaged.unlink()
        damaged.symlink_to(".")
    assert damaged.name in main.command("backup", "verify", status=1)

    main.start()
    main.reports("backup_damaged", damaged.name, "delete it" if is_readable else "read that file")
    assert "journal_failing" not in main.command("status")
    assert re.search(r"\nstrongroom_backup_restorable_timestamp_seconds [1-9]", main.monitor("/metrics"))
    [history] = json.loads(main.command("backup", "list", "--json"))["histories"]
    before, after = history["restorable"]
    assert before["last_file"] == int(damaged.stem) - 1 and after["first_file"] > last
    assert main.status()["backup"]["restorable_until"] >= after["from"]
    assert keys(site.restored("b")) == created

    damaged.unlink()
    main.stop()
    main.start()
    wait(main, lambda: main.status()["backup"]["checked"])
    shown = main.command("status")
    assert re.search(r"restorable up to \S+, checked at \S+", shown) and "backup_damaged" not in shown
    assert "only here  every key" in shown


def test_a_damaged_backup_is_reported_without_a_journal(site: Site) -> None:
    main = site.begin(site.single("a", journal="off"))
    main.stop()
    [backup] = site.target.glob("*.backup")
    content = backup.read_bytes()
    backup.write_bytes(content[:-1])
    main.start()
    main.reports("backup_damaged", "is truncated")
    assert "restorable nothing" in main.command("status")
    backup.write_bytes(content)
    main.ends("backup_damaged")


@pytest.mark.long
def test_list_and_status_create_no_backup_but_paths_do(site: Site) -> None:
    main = site.begin(site.single("a"))
    for word in ("list", "status"):
        assert main.status()["backup"]["last"]["name"] in main.command("backup", word)
        assert not (main.folder / word).exists()
    for words in (["./list"], ["create", "status"], ["nightly"]):
        main.command("backup", *words)
        assert "intact" in main.command("backup", "verify", words[-1])
    destroy(main)
    assert "restorable 2" in main.command("backup", "list")


@pytest.mark.long
def test_deleted_keys_and_secrets_are_listed_with_a_backup_that_has_them(site: Site) -> None:
    node = site.begin(site.single("a", journal="off", interval="1s", keep=2))
    kept, secrets = new_key(node), node.connect("secretsmanager")
    secrets.create_secret(Name="kept", SecretString="x", KmsKeyId=kept)
    with lost(node):
        key = new_key(node)
        node.connect("kms").create_alias(AliasName="alias/orders", TargetKeyId=key)
        secret = secrets.create_secret(Name="db", SecretString="x", KmsKeyId=kept)["ARN"]
        made = node.log().count("backup created")
        wait(node, lambda: node.log().count("backup created") >= made + 2)
    node.connect("secretsmanager").create_secret(Name="db", SecretString="reused", KmsKeyId=kept)

    listing = ("backup", "recover", "--list", "--secret-file", "../secret")
    found, _ = json.JSONDecoder().raw_decode(node.command(*listing, "--json"))
    assert [(it["arn"], it["name"]) for it in found] == [(key, "alias/orders"), (secret, "db")]
    recover(node, key, "--from", found[0]["backup"])
    printed = node.command(*listing, "--from", "saved")
    assert secret in printed and key not in printed


@pytest.mark.long
def test_a_secret_that_no_backup_has_is_listed_with_its_journal_file(site: Site) -> None:
    node = site.begin(site.single("a"))
    secrets = node.connect("secretsmanager")
    arn = secrets.create_secret(Name="brief", SecretString="first")["ARN"]
    secrets.put_secret_value(SecretId=arn, SecretString="last")
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    wait_for_copy(node)
    [_, line] = node.command("backup", "recover", "--list", "--secret-file", "../secret").splitlines()
    recover(node, line.split()[0], *line.split()[-4:])
    secrets.restore_secret(SecretId=arn)
    assert secrets.get_secret_value(SecretId=arn)["SecretString"] == "last"


@pytest.mark.long
@pytest.mark.parametrize("site", ["folder", pytest.param("bucket", marks=pytest.mark.long)], indirect=True)
def test_a_scheduled_backup_is_verified_by_its_name(site: Site) -> None:
    node = site.begin(site.single("a"))
    printed = node.command("backup", "verify", node.status()["backup"]["last"]["name"], "--secret-file", "../secret")
    assert "opens the backup" in printed and "intact" in printed


def test_a_deleted_backup_is_replaced(site: Site) -> None:
    node = site.begin(site.single("a"))
    [backup] = site.target.glob("*.backup")
    backup.unlink()
    wait(node, lambda: (site.target / node.status()["backup"]["last"]["name"]).exists())
