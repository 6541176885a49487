"""A token is not part of a machine's snapshot, so a key that is destroyed there is gone for good."""

import contextlib
import pathlib

import pytest
from journal_site import Site, assert_decrypts, encrypt, wait, wait_for_copy
from moved_clock import MovedClock
from nodes import ACCOUNT
from slot_tokens import PIN, SoftToken
from snapshots import key_state, remedy, revert, take_snapshot
from tokens import token_store, token_table

DAY = 86400


@pytest.mark.parametrize("is_target_down", [pytest.param(False, marks=pytest.mark.long), True])
def test_a_reverted_server_keeps_a_token_key_whose_deletion_was_cancelled(
    folder: pathlib.Path, soft_token: SoftToken, monkeypatch: pytest.MonkeyPatch, is_target_down: bool
) -> None:
    soft_token.start(PIN)
    clock = MovedClock(folder)
    clock.sign_requests(monkeypatch)
    with Site(folder) as site:
        site.more_configuration = token_table(ACCOUNT, soft_token.socket)
        main = site.single("a")
        main.program = clock.program
        store = token_store(site.begin(main).connect("kms"))
        kept, doomed = store.create_key(), store.create_key()
        ciphertext = encrypt(main, kept)
        for key in (kept, doomed):
            store.kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
        take_snapshot(main)
        store.kms.cancel_key_deletion(KeyId=kept)
        store.kms.enable_key(KeyId=kept)
        wait_for_copy(main)

        revert(main)
        clock.set_ahead(8 * DAY)
        with site.outage() if is_target_down else contextlib.nullcontext():
            main.start()
            main.command("domain", "confirm-clock")
            main.reports("journal_failing" if is_target_down else "restore_hold")
            assert key_state(main, kept) == ("PendingDeletion" if is_target_down else "Enabled")
            assert main.status()["restrictions"]["destroy"] == ("uncompared" if is_target_down else "restored")
        main.command(*remedy(main, "restore_hold"), "--yes")
        assert doomed in soft_token.tool("--list-objects")

        # The other key shows that this server does destroy keys once it may.
        clock.set_ahead(40 * DAY)
        main.command("domain", "confirm-clock")
        wait(main, lambda: "C_DestroyObject" in soft_token.calls.read_text(errors="replace"))
        assert_decrypts(main, ciphertext)
