"""What a server accepts on hold after it has recovered by itself survives, and a copy never harms its original."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from journal_site import (
    Site,
    assert_decrypts,
    copy_of,
    destroy,
    encrypt,
    keys,
    new_key,
    recovery,
    wait,
    wait_for_copy,
    wait_for_digest_key,
)
from nodes import Node
from second_site import error_of, serving
from snapshots import key_state, remedies
from standbys import create_standby, promote
from system_files import mount_for

UNATTENDED = ("init", "--unattended", "--secret-file", "../secret")


def recover_unattended(node: Node) -> None:
    """Loses the disk of `node`, and starts it as the Helm chart does."""
    destroy(node)
    node.command(*UNATTENDED)
    node.start()
    node.reports("restore_hold")


def recovered_elsewhere(site: Site, name: str) -> Node:
    """Starts another server with the same target, as the Helm chart does."""
    node = site.single(name)
    node.command(*UNATTENDED)
    node.start()
    node.reports("restore_hold")
    return node


def idle_server(site: Site) -> tuple[Node, str]:
    """Returns a new server that has nothing left to copy, and its key."""
    main = site.begin(site.single("a"))
    key = new_key(main)
    wait_for_digest_key(main)
    wait_for_copy(main)
    return main, key


def conditions(node: Node) -> set[str]:
    return {condition["name"] for condition in node.status()["conditions"]}


@pytest.mark.long
@pytest.mark.parametrize("site", ["folder", pytest.param("bucket", marks=pytest.mark.long)], indirect=True)
def test_a_server_that_recovers_by_itself_twice_loses_nothing(site: Site) -> None:
    main = site.begin(site.single("a"))
    doomed, iam = new_key(main), main.connect("iam")
    main.connect("kms").schedule_key_deletion(KeyId=doomed)
    iam.create_user(UserName="leaver")
    user = iam.create_access_key(UserName="leaver")["AccessKey"]
    ciphertexts = [encrypt(main, new_key(main))]

    recover_unattended(main)
    assert not list(site.target.glob("held-*"))
    ciphertexts.append(encrypt(main, new_key(main)))
    main.connect("kms").cancel_key_deletion(KeyId=doomed)
    main.connect("iam").delete_access_key(UserName="leaver", AccessKeyId=user["AccessKeyId"])
    assert "journal_failing" not in conditions(main)
    wait_for_copy(main)
    assert "required, lag" in main.command("status")
    assert "on hold    held-" in main.command("backup", "list")
    main.command("backup", "verify")

    recover_unattended(main)
    assert key_state(main, doomed) == "Disabled"
    assert "InvalidClientTokenId" in error_of(main.connect("sts", user).get_caller_identity)
    ciphertexts.append(encrypt(main, new_key(main)))
    main.command("resume", "--yes")
    ciphertexts.append(encrypt(main, new_key(main)))
    assert "history_forked" not in conditions(main)

    recover_unattended(main)
    assert_decrypts(main, *ciphertexts)


def test_a_copy_beside_its_original_revokes_but_takes_no_key_even_after_both_restart(site: Site) -> None:
    main, key = idle_server(site)
    copy = recovered_elsewhere(site, "copy")
    assert "backup journal" in error_of(lambda: new_key(copy))
    copy.reports("journal_failing", "this hold has no journal")
    main.stop()
    copy.stop()
    copy.start()
    answer = copy.connect("kms").disable_key(KeyId=key)
    assert answer["ResponseMetadata"]["HTTPHeaders"]["x-strongroom-uncopied"] == "true"
    assert key_state(copy, key) == "Disabled"
    main.start()
    assert key_state(main, key) == "Enabled" and not list(site.target.glob("held-*"))


@pytest.mark.long
def test_a_recovery_with_the_machine_id_and_path_of_a_running_server_on_hold_is_a_copy(site: Site) -> None:
    main, key = idle_server(site)
    recover_unattended(main)
    new_key(main)
    copy = site.single("b")
    copy.settings[""]["data"] = str(main.data)
    copy.configure()
    mount_for(copy, copy.folder, str(main.folder))
    assert "this server is a copy" in str(recovery(copy)["doubts"])
    new_key(main)
    assert key_state(main, key) == "Enabled"


def test_a_copy_that_an_operator_has_restored_leaves_nothing_in_the_target_of_a_stopped_original(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    copy = site.restored("copy")
    assert "backup journal" in error_of(lambda: new_key(copy))
    answer = copy.connect("kms").disable_key(KeyId=key)
    assert answer["ResponseMetadata"]["HTTPHeaders"]["x-strongroom-uncopied"] == "true"
    assert not list(site.target.glob("held-*"))
    assert key_state(site.restored("third"), key) == "Enabled"
    main.start()
    assert key_state(main, key) == "Enabled" and "history_forked" not in conditions(main)


@pytest.mark.parametrize("side", ["journal", pytest.param("store", marks=pytest.mark.long)])
def test_an_original_that_returns_after_a_recovery_elsewhere_serves_nothing_until_you_choose(
    site: Site, side: str
) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    recovered = recovered_elsewhere(site, "recovered")
    recovered.connect("kms").disable_key(KeyId=key)
    later = new_key(recovered)

    main.spawn()
    main.reports("store_behind")
    assert "is running" in main.command("resume", "--keep", side, "--yes", status=1)
    destroy(recovered)
    assert "ServiceUnavailable" in error_of(lambda: encrypt(main, key))
    main.command("resume", "--keep", side, "--yes")
    wait(main, main.is_ready)
    expected = {key, new_key(main)} | ({later} if side == "journal" else set())
    assert key_state(main, key) == ("Disabled" if side == "journal" else "Enabled")
    assert keys(site.restored("third")) == expected
    assert "history_forked" not in conditions(main)


@pytest.mark.long
def test_verify_finds_a_damaged_file_of_a_hold(site: Site) -> None:
    main = site.begin(site.single("a"))
    recover_unattended(main)
    new_key(main)
    main.stop()
    first = min(site.target.glob("held-*/*.journal"))
    first.write_bytes(first.read_bytes()[:-1])
    assert "files are missing or unusable" in main.command("backup", "verify", status=1)


def test_no_standby_or_earlier_restore_passes_over_the_changes_of_a_hold(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext = encrypt(main, key := new_key(main))
    second_site, standby = serving(site), create_standby(site.single("b"))
    destroy(main)
    earlier, held = site.restored("earlier"), recovered_elsewhere(site, "held")
    held.connect("kms").disable_key(KeyId=key)
    destroy(held)

    second_site.reports("standby_stale", "a restored server on hold")
    assert "may lack changes" in error_of(lambda: assert_decrypts(second_site, ciphertext))
    assert "strongroom recover" in standby.command("promote", "--yes", status=1)
    assert "--keep" in earlier.command("resume", "--yes", status=1)
    destroy(earlier)

    recovered = site.single("recovered")
    result = recovery(recovered)
    assert not result["may_lack_keys"]
    recovered.start()
    assert key_state(recovered, key) == "Disabled"
    second_site.stop()
    second_site.settings["standby"]["follow"] = result["comparison"]["stopped_standbys"].split('"')[1]
    second_site.configure()
    second_site.start()
    wait(second_site, lambda: "DisabledException" in error_of(lambda: assert_decrypts(second_site, ciphertext)))


def test_a_restored_server_is_no_longer_ready_once_its_serving_standby_is_promoted(site: Site) -> None:
    main = site.begin(site.single("a"))
    second_site = serving(site)
    destroy(main)
    restored = site.restored("restored")
    assert restored.is_ready()
    promote(second_site)
    wait(restored, lambda: not restored.is_ready())
    assert json.loads(restored.monitor("/ready"))["reasons"] == ["may_be_superseded"]


def test_a_server_that_has_recovered_by_itself_serves_nothing_once_its_standby_is_promoted(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext, second_site = encrypt(main, new_key(main)), serving(site)
    recover_unattended(main)
    assert main.is_ready()
    promote(second_site)
    main.reports("superseded")
    assert "ServiceUnavailable" in error_of(lambda: assert_decrypts(main, ciphertext))
    wait(main, lambda: "SupersedeServer" in main.command("audit", "list"))
    assert second_site.is_ready()
    main.stop()
    with site.outage():
        main.spawn()
        main.reports("superseded")
        assert "ServiceUnavailable" in error_of(lambda: assert_decrypts(main, ciphertext))


def test_a_recovered_server_that_starts_without_its_target_finds_a_promotion_when_that_returns(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    recover_unattended(main)
    main.stop()
    promote(standby)
    with site.outage():
        main.start()
        main.reports("journal_failing")
    main.reports("superseded")


@pytest.mark.parametrize("successor", ["original", pytest.param("recovered", marks=pytest.mark.long)])
def test_a_recovered_server_serves_nothing_once_another_goes_on(site: Site, successor: str) -> None:
    other = site.begin(site.single("a"))
    key = new_key(other)
    other.kill()
    first = recovered_elsewhere(site, "first")
    if successor == "original":
        other.start()
    else:
        other = recovered_elsewhere(site, "second")
    other.connect("kms").disable_key(KeyId=key)
    first.reports("store_behind")
    assert "ServiceUnavailable" in error_of(lambda: encrypt(first, key))
    new_key(other)


def test_a_server_that_is_busy_on_hold_is_resumed_without_a_choice(site: Site) -> None:
    main = site.begin(site.single("a"))
    recover_unattended(main)
    created, done = {new_key(main)}, threading.Event()
    clients = [main.connect("kms") for _ in range(3)]

    def create_keys(client: int) -> None:
        while not done.is_set():
            created.add(clients[client].create_key()["KeyMetadata"]["Arn"])

    with ThreadPoolExecutor() as pool:
        calls = [pool.submit(create_keys, client) for client in range(len(clients))]
        try:
            for _ in range(10):
                assert "this store lacks" not in main.command("resume", "--dry-run")
            main.command("resume", "--yes")
        finally:
            done.set()
    for call in calls:
        call.result()
    pages = site.restored("b").connect("kms").get_paginator("list_keys").paginate()
    assert {key["KeyArn"] for page in pages for key in page["Keys"]} == created


@pytest.mark.long
@pytest.mark.parametrize("is_resumed", [False, True])
def test_an_original_that_was_paused_during_a_recovery_serves_nothing(site: Site, is_resumed: bool) -> None:
    main, key = idle_server(site)
    with main.paused():
        recovered = recovered_elsewhere(site, "recovered")
        if is_resumed:
            recovered.command("resume", "--yes")
        recovered.connect("kms").disable_key(KeyId=key)
        later = new_key(recovered)
    main.reports("store_behind")
    assert "ServiceUnavailable" in error_of(lambda: encrypt(main, key))
    assert keys(site.restored("third")) == {key, later}


def test_a_journal_that_went_on_without_the_changes_of_a_hold_fails_the_checks(site: Site) -> None:
    main = site.begin(site.single("a"))
    main.stop()
    recovered = recovered_elsewhere(site, "recovered")
    ciphertext = encrypt(recovered, lost := new_key(recovered))
    destroy(recovered)
    # As if the original had been paused in the middle of a file, or ran version 0.7.0.
    [held] = site.target.glob("held-*")
    aside = held.rename(site.folder / held.name)
    main.start()
    new_key(main)
    aside.rename(held)
    assert held.name in main.command("backup", "verify", status=1)
    assert held.name in main.command("recover", "--drill", "--secret-file", "../secret", status=1)

    [remedy] = remedies(main.reports("history_forked", "a restored server accepted")["next_step"])
    remedy[remedy.index("KEY")] = lost
    main.command(*remedy, "--secret-file", "../secret")
    main.connect("kms").enable_key(KeyId=lost)
    assert_decrypts(main, ciphertext)
    held.rename(aside)
    main.command("backup", "verify")


def test_a_clone_that_has_found_its_original_never_takes_its_place(site: Site) -> None:
    main, key = idle_server(site)
    with main.paused():
        clone = copy_of(site, main)
    # As in the clone of a whole disk, nothing in the folder shows that it is a copy.
    (clone.data / "identity").unlink()
    (clone.data / "journal-last").touch()
    clone.start()
    clone.reports("restore_hold")
    main.stop()
    clone.stop()
    clone.start()
    clone.connect("kms").disable_key(KeyId=key)
    assert not list(site.target.glob("held-*"))
    main.start()
    assert key_state(main, key) == "Enabled"


def test_a_former_main_site_that_recovers_by_itself_serves_nothing_once_it_lacks_a_revocation(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, second_site = new_key(main), serving(site)
    destroy(main)
    promote(second_site)
    main.command(*UNATTENDED)
    main.spawn()
    main.reports("restore_hold")
    second_site.connect("kms").disable_key(KeyId=key)
    main.reports("store_behind")
    assert "ServiceUnavailable" in error_of(lambda: encrypt(main, key))
    assert second_site.is_ready()
