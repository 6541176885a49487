"""An auditor's exports after a wrong clock, and onto a full disk."""

import pathlib
import subprocess

import console_server
import pytest
from console_server import Account, allow
from key_report import environment, report
from moved_clock import MovedClock
from small_disk import SmallDisk

pytestmark = pytest.mark.long


def test_a_last_use_in_the_future_is_undetermined(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = MovedClock(tmp_path)
    monkeypatch.setenv("STRONGROOM", clock.program)
    clock.sign_requests(monkeypatch)
    with console_server.running(tmp_path) as server:
        account = Account(server)
        key, user = account.key("orders"), account.user("ann", allow("kms:Encrypt"))
        clock.set_ahead(400 * 86_400)
        account.client("kms", user).encrypt(KeyId=key, Plaintext=b"a")
        assert "undetermined" not in report(account, account.root)["summary"]["findings"]
        clock.set_ahead(0)
        assert report(account, account.root)["summary"]["findings"]["undetermined"] == 2


def test_a_full_destination_is_named(tmp_path: pathlib.Path) -> None:
    with console_server.running(tmp_path) as server, SmallDisk(tmp_path / "disk", 1) as disk:
        account = Account(server)
        account.key("orders")
        disk.fill()
        for words in (["key", "list"], ["audit", "list"], ["report"]):
            command = [disk.program, *words, "--output=disk/export"]
            variables = environment(account, account.root)
            done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
            assert done.returncode == 1 and "disk/export: No space left" in done.stderr
