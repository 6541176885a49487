"""A store that lacks changes of its journal catches up, stays closed, or waits for an operator's choice."""

import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from journal_site import Site, accept, assert_decrypts, destroy, encrypt, journal, keys, new_key, wait, wait_for_copy
from node_cli import Cli
from snapshots import add_unjournaled_key, key_state, remedies, remedy, revert, take_snapshot
from standbys import catch_up, create_standby

LOST, UNDONE = "Keys and secrets that are lost", "Revocations that may be undone"


def listed(printed: str, title: str) -> set[str]:
    """Returns the keys in all lists with this title."""
    return set(re.findall(r"arn:\S+:key/[-\w]+", "".join(re.findall(rf"{title}:\n((?:    .*\n)+)", printed))))


@pytest.mark.long
def test_everything_decrypts_after_a_revert_and_a_move_under_load(site: Site) -> None:
    main = site.begin(site.single("a"))
    cli = Cli(main)
    revoked, ciphertext = cli.encrypt_under_new_key()
    take_snapshot(main)
    made = [(revoked, ciphertext), cli.encrypt_under_new_key()]
    cli.kms("disable-key", "--key-id", revoked)
    wait_for_copy(main)

    revert(main)
    main.start()
    cli.assert_disabled(ciphertext)
    main.command(*remedy(main, "restore_hold"), "--yes")
    main.command(*remedies(main.reports("audit_gap")["next_step"])[-1])
    main.ends("audit_gap")
    made.append(cli.encrypt_under_new_key())

    second, is_restored = site.single("b"), threading.Event()

    def load() -> None:
        while not is_restored.wait(0.2):
            made.append(cli.encrypt_under_new_key())
        made.append(cli.encrypt_under_new_key())

    with ThreadPoolExecutor() as pool:
        loading = pool.submit(load)
        try:
            accept(second, second.command("restore", "--until", "end", "--journal", journal(main)["name"]))
        finally:
            is_restored.set()
        loading.result()
    main.stop()
    assert made[-1][0] not in keys(second)
    assert "catches up" in second.command("resume", "--yes")

    cli = Cli(second)
    cli.assert_disabled(ciphertext)
    cli.kms("enable-key", "--key-id", revoked)
    made.append(cli.encrypt_under_new_key())
    for key, blob in made:
        assert cli.decrypt(blob) == key
    wait(second, lambda: not second.status()["restrictions"])


@pytest.mark.parametrize("side", [pytest.param("store", marks=pytest.mark.long), "journal"])
def test_a_fork_decrypts_and_refuses_keys_until_an_operator_chooses(site: Site, side: str) -> None:
    main = site.begin(site.single("a"))
    common = new_key(main)
    ciphertext = encrypt(main, common)
    take_snapshot(main)
    only_in = {"journal": new_key(main)}
    ciphertexts = {"journal": encrypt(main, only_in["journal"])}
    wait_for_copy(main)
    revert(main)
    only_in["store"] = add_unjournaled_key(main)
    main.start()
    ciphertexts["store"] = encrypt(main, only_in["store"])

    assert listed(main.command(*remedy(main, "store_forked")), LOST) == set(only_in.values())
    refusal = main.command("resume", "--yes", status=1)
    assert listed(refusal, LOST) == set(only_in.values())
    assert "store_forked" in main.command("status", "--check", status=1)
    assert_decrypts(main, ciphertext, ciphertexts["store"])
    with pytest.raises(ClientError, match="backup journal"):
        new_key(main)

    [choice] = (command for command in remedies(refusal) if side in command)
    assert listed(main.command(*choice, "--yes"), LOST) == set(only_in.values()) - {only_in[side]}
    later = new_key(main)
    main.stop()
    main.start()
    wait(main, lambda: not main.status()["restrictions"])
    assert keys(main) == {common, only_in[side], later}
    assert_decrypts(main, ciphertext, ciphertexts[side])


def test_a_restore_of_the_past_names_what_it_loses(site: Site) -> None:
    main = site.begin(site.single("a"))
    revoked = new_key(main)
    main.command("backup", "../backup")
    until, lost = site.files()[-1].stem, new_key(main)
    main.connect("kms").disable_key(KeyId=revoked)
    wait_for_copy(main)
    destroy(main)

    printed = main.command("restore", "../backup")
    assert "later keys and revocations are omitted" in printed
    accept(main, printed)
    refusal = main.command("resume", "--yes", status=1)
    main.kill()

    past = site.restored("b", until)
    for printed in (refusal, past.command("resume", "--dry-run"), past.command("resume", "--yes")):
        assert (listed(printed, LOST), listed(printed, UNDONE)) == ({lost}, {revoked})
    assert keys(past) == {revoked} and key_state(past, revoked) == "Enabled"
    wait(past, lambda: not past.status()["restrictions"])


@pytest.mark.parametrize("is_repaired", [pytest.param(True, marks=pytest.mark.long), False])
def test_a_damaged_journal_keeps_a_reverted_server_closed(site: Site, is_repaired: bool) -> None:
    main = site.begin(site.single("a"))
    first = new_key(main)
    ciphertext = encrypt(main, first)
    take_snapshot(main)
    second, file = new_key(main), site.files()[-1]
    third = new_key(main)
    revert(main)
    content = file.read_bytes()
    file.write_bytes(content[:-1])

    main.spawn()
    retry, discard = remedies(main.command(*remedy(main, "store_behind"), "--yes", status=1))[-2:]
    assert not main.is_ready()
    with pytest.raises(ClientError, match="journal"):
        assert_decrypts(main, ciphertext)

    if is_repaired:
        file.write_bytes(content)
    main.command(*(retry if is_repaired else discard), "--yes")
    assert keys(main) == ({first, second, third} if is_repaired else {first})
    assert_decrypts(main, ciphertext, encrypt(main, new_key(main)))
    wait(main, lambda: not main.status()["restrictions"])


@pytest.mark.long
def test_a_healthy_standby_is_not_reported_as_sealed(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    catch_up(standby, main)
    assert "\nstrongroom_sealed 0\n" in standby.monitor("/metrics")
    assert json.loads(standby.monitor("/ready")) == {"ready": False, "reasons": ["standby"]}
    standby.command("seal")
    assert "\nstrongroom_sealed 1\n" in standby.monitor("/metrics")


def test_a_catch_up_does_not_pass_over_a_damaged_last_file(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    take_snapshot(main)
    new_key(main)
    main.connect("kms").disable_key(KeyId=key)
    wait_for_copy(main)
    revert(main)
    last = site.files()[-1]
    genuine = last.read_bytes()
    last.write_bytes(genuine[:-40])

    main.start()
    assert f"{last.name} is unusable" in main.command("resume", "--yes", status=1)
    away = site.target.rename(site.folder / "away")
    assert "the journal is missing" in main.command("resume", "--yes", status=1)
    away.rename(site.target)
    last.write_bytes(genuine)
    main.command("resume", "--yes")
    assert key_state(main, key) == "Disabled"
