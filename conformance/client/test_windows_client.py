"""The client for Windows, under Wine, against a server on Linux. The shell is Bash."""

import os
import pty
import random
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import identity_provider
import pytest
from pages import Shell, blocks, development
from wine import Wine
from workload import SUBJECT, Pod


@pytest.fixture(scope="module")
def wine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Wine]:
    wine = Wine(tmp_path_factory.mktemp("wine"))
    try:
        wine.start()
        wine.compile("printenv.exe", "../client/child.c")
        for program in (wine.folder / "printenv.exe", os.environ["STRONGROOM_WINDOWS_CLIENT"]):
            shutil.copy(program, wine.system)
        yield wine
    finally:
        wine.stop()


@pytest.fixture
def pod(wine: Wine, tmp_path: Path) -> Pod:
    pod = Pod(tmp_path)
    pod.shell.environment = wine.environment | pod.shell.environment | {"LC_ALL": "C.UTF-8"}
    program = tmp_path / "programs/strongroom"
    program.unlink()
    program.write_text('#!/bin/sh\nexec wine strongroom.exe "$@"\n')
    program.chmod(0o755)
    return pod


@pytest.fixture
def shell(pod: Pod) -> Shell:
    """A shell in which `strongroom` is the program for Windows, and `$STRONGROOM` that for Linux."""
    return pod.shell


def converse(shell: Shell, command: str, prompt: bytes, keys: bytes) -> tuple[int, bytes]:
    """Types `keys` in a console after `prompt`, and returns the exit status and the screen."""
    keyboard, terminal = pty.openpty()
    words = ["setsid", "--ctty", "--wait", "strongroom", *command.split()]
    with subprocess.Popen(
        words, cwd=shell.folder, env=shell.environment, stdin=terminal, stdout=terminal, stderr=terminal
    ) as process:
        shown = b""
        while prompt not in shown:
            shown += os.read(keyboard, 4096)
        os.write(keyboard, keys)
    os.write(terminal, b"end")
    while not shown.endswith(b"end"):
        shown += os.read(keyboard, 4096)
    os.close(terminal)
    os.close(keyboard)
    return process.returncode, shown


def test_getting_started(shell: Shell) -> None:
    start, *steps = (
        re.sub("key delete files|user remove dave", r"\g<0> --yes", text) for text in blocks("docs/start.md")
    )
    printed = shell.run(development(start).replace("strongroom dev", "$STRONGROOM dev --tls"), *steps)
    assert printed.count("\na secret\n") == 2
    assert "Verified OK" in printed
    assert printed.count("correct horse") == 3
    assert "GetPublicKey" in printed


@pytest.mark.parametrize(("writer", "reader"), [("strongroom", "$STRONGROOM"), ("$STRONGROOM", "strongroom")])
def test_files_and_pipes_keep_every_byte(shell: Shell, writer: str, reader: str) -> None:
    content = b"\xef\xbb\xbf\r\n\n\x1a\0" + random.Random(1).randbytes(3 << 20)
    (shell.folder / "größe 1").write_bytes(content)
    shell.run(
        "strongroom key create --alias files",
        f"{writer} encrypt 'größe 1' --key files; {reader} decrypt 'größe 1.encrypted' --output file",
        f"cat file | {writer} encrypt - --key files | {reader} decrypt - | cat > pipe",
    )
    assert (shell.folder / "file").read_bytes() == (shell.folder / "pipe").read_bytes() == content


def test_a_plaintext_is_private_and_replaces_nothing_unasked(shell: Shell) -> None:
    shell.run("umask 0; echo a > note; strongroom key create --alias files; strongroom encrypt note --key files")
    assert "already exists" in shell.run("! strongroom decrypt note.encrypted")
    shell.run("umask 0; strongroom decrypt note.encrypted --force")
    # Wine stores an ACL as a mode.
    assert [(shell.folder / name).stat().st_mode & 0o077 for name in ("note", "note.encrypted")] == [0, 0o066]


def test_run_passes_on_the_exit_status_and_ctrl_c(shell: Shell, wine: Wine) -> None:
    shell.run("printf value | strongroom secret put api-key")
    (wine.system / "task.cmd").write_text("@echo %API_KEY%\n@exit 7\n", newline="\r\n")
    run = "run --secret api-key --"
    assert shell.run(f"strongroom {run} task || echo $?").split() == ["value", "7"]
    assert shell.run(f"strongroom {run} absent || echo $?").split()[-1] == "127"
    assert converse(shell, f"{run} printenv", b"waiting", b"\x03")[0] == 42


def test_the_program_ends_when_run_is_killed(shell: Shell) -> None:
    shell.run("printf value | strongroom secret put api-key")
    words = ["strongroom", "run", "--secret", "api-key", "--", "cmd", "/c", "printenv"]
    with subprocess.Popen(words, env=shell.environment, stdout=subprocess.PIPE) as process:
        assert process.stdout and b"waiting" in process.stdout.readline()
        shell.run("wine taskkill /f /im strongroom.exe")
        assert process.communicate(timeout=60)[0] == b""


def test_a_typed_secret_is_hidden(shell: Shell) -> None:
    status, screen = converse(shell, "secret put typed", b"Value", "hunter2ä\r".encode())
    assert status == 0 and b"hunter2" not in screen
    assert shell.run("strongroom secret get typed") == "hunter2ä"
    assert "hunter2ä".encode() in converse(shell, "secret get typed", b"hunter2", b"")[1]


def test_a_token_that_powershell_saved_is_accepted(pod: Pod) -> None:
    pod.token.write_text(identity_provider.token(SUBJECT) + "\r\n", encoding="utf-16")
    assert "assumed-role/orders/" in pod.run("strongroom whoami")
