"""A new history needs no choice after a kill, and its retention covers the history that it continues."""

import subprocess
import threading
import uuid

import pytest
from faulty_proxy import FaultyProxy
from journal_site import SECONDS_MAX, Site, destroy, keys, move, new_key, recovery, wait, wait_for_copy
from nodes import Node
from standbys import create_standby
from system_files import replace_system_file


def kill_at_upload(proxy: FaultyProxy, node: Node, *parts: str) -> threading.Event:
    """Kills `node` in place of its first upload whose path has all `parts`."""
    is_killed = threading.Event()

    def choose(line: str) -> str | None:
        if is_killed.is_set() or not line.startswith("PUT") or not all(part in line for part in parts):
            return None
        node.process.kill()
        is_killed.set()
        return "closed"

    proxy.choose = choose
    return is_killed


@pytest.mark.parametrize(
    "upload",
    [("-r", "/000000000001.journal"), pytest.param(("/live-",), marks=pytest.mark.long)],
    ids=["first file", "record"],
)
@pytest.mark.parametrize(
    "start", [pytest.param("move", marks=pytest.mark.long), pytest.param("resume", marks=pytest.mark.long), "promote"]
)
def test_a_kill_at_the_start_of_a_history_needs_no_choice(
    site: Site, proxy: FaultyProxy, start: str, upload: tuple[str, ...]
) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    if start == "move":
        is_killed = kill_at_upload(proxy, successor := move(site, main), *upload)
        successor.spawn()
    else:
        main.stop()
        successor = site.restored("b") if start == "resume" else create_standby(site.single("b"))
        is_killed = kill_at_upload(proxy, successor, *upload)
        command = [successor.program, start, "--yes", "--config", "server.toml"]
        subprocess.run(command, cwd=successor.folder, capture_output=True, check=False)
    assert is_killed.wait(SECONDS_MAX)
    destroy(successor)

    is_doubtful = start == "promote" and "/live-" not in upload
    doubts = recovery(main, "--drill", status=int(is_doubtful))["doubts"]
    if is_doubtful:
        assert "a standby was promoted" in str(doubts)
    else:
        assert not doubts
    assert keys(site.restored("c")) == {key}


@pytest.mark.long
def test_keep_counts_the_backups_from_before_each_move(site: Site) -> None:
    main = site.begin(site.single("a", keep=2))
    secrets = main.connect("secretsmanager")
    secrets.create_secret(Name="leaked", SecretString="kept")
    secrets.delete_secret(SecretId="leaked", ForceDeleteWithoutRecovery=True)
    key, first_journal = new_key(main), site.files()[-1].parent
    assert "leaked" in main.command("backup", "recover", "--list", "--secret-file", "../secret")
    machine_id = replace_system_file(main, "/etc/machine-id", "")

    backups = set(site.target.glob("*.backup"))
    kept = list(backups)
    for _ in range(3):
        main.stop()
        machine_id.write_text(uuid.uuid4().hex)
        main.start()
        wait(main, lambda: set(site.target.glob("*.backup")) - backups)
        [newest] = set(site.target.glob("*.backup")) - backups
        backups.add(newest)
        assert all(backup.exists() for backup in kept)
        main.command("resume", "--yes")
        kept[:] = [kept[-1], newest]
        wait(main, lambda: set(site.target.glob("*.backup")) == set(kept))
        wait_for_copy(main)
    wait(main, lambda: not list(first_journal.glob("*.journal")))
    assert "leaked" not in main.command("backup", "recover", "--list", "--secret-file", "../secret")
    main.command("backup", "verify")
    destroy(main)
    assert key in keys(site.restored("b"))
