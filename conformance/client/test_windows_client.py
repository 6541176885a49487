"""The client for Windows, under Wine, against a server on Linux. The shell is Bash."""

import os
import pty
import random
import re
import select
import shutil
import subprocess
import termios
import tty
from collections.abc import Iterator
from pathlib import Path

import identity_provider
import pytest
from deployment import eventually
from pages import Shell, blocks, development
from wine import Wine
from workload import SUBJECT, Pod

CONTROL_SEQUENCE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
# Wine stores an ACL as a mode. An entry for the user also sets the bits of the group, and one for Everyone these.
EVERYONE = 0o007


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


def converse(shell: Shell, command: str, prompt: str, keys: str) -> tuple[int, str]:
    """Types `keys` in a console after `prompt`, and returns the exit status and the text on the screen."""
    keyboard, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (50, 200))
    shown = bytearray()

    def read_until(text: str) -> str:
        # Wine's console hides and shows the cursor around each write, even of one letter.
        while text not in (screen := CONTROL_SEQUENCE.sub("", shown.decode(errors="replace"))):
            assert select.select([keyboard], [], [], 60)[0], screen
            shown.extend(os.read(keyboard, 4096))
        return screen

    words = ["setsid", "--ctty", "--wait", "strongroom", *command.split()]
    process = subprocess.Popen(
        words, cwd=shell.folder, env=shell.environment, stdin=terminal, stdout=terminal, stderr=terminal
    )
    try:
        read_until(prompt)
        if keys.endswith("\r"):
            # Wine takes over the terminal only at the first read. Until then, Linux would turn Enter into a line feed.
            eventually(lambda: not termios.tcgetattr(terminal)[tty.LFLAG] & termios.ICANON)
        os.write(keyboard, keys.encode())
        status = process.wait(60)
        os.write(terminal, b"<end>")
        return status, read_until("<end>")
    finally:
        process.kill()
        os.close(terminal)
        os.close(keyboard)


def test_getting_started(shell: Shell) -> None:
    start, *steps = (
        re.sub("key delete files|user remove dave", r"\g<0> --yes", text) for text in blocks("docs/start.md")
    )
    printed = shell.run(development(start).replace("strongroom dev", "$STRONGROOM dev --tls"), *steps)
    assert printed.count("\na secret\n") == 2
    assert "Verified OK" in printed
    assert printed.count("correct horse") == 3
    assert "GetPublicKey" in printed
    [ca] = re.findall(r"\$env:AWS_CA_BUNDLE = '(C:.*)'", shell.run("strongroom env dave.env"))
    assert "BEGIN CERTIFICATE" in shell.run(f"wine cmd /c type '{ca}'")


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
    shell.run("echo a > note; strongroom key create --alias files; strongroom encrypt note --key files")
    assert "already exists" in shell.run("! strongroom decrypt note.encrypted")
    shell.run("strongroom decrypt note.encrypted --force; strongroom user add dave")
    public = [
        name for name in ("note", "dave.env", "note.encrypted") if (shell.folder / name).stat().st_mode & EVERYONE
    ]
    assert public == ["note.encrypted"]


def test_a_login_that_others_can_read_is_refused(shell: Shell) -> None:
    login = shell.folder / "strongroom/login.json"
    login.parent.mkdir()
    login.touch()
    whoami = 'unset "${!AWS_@}"; ! wine cmd /c "set LOCALAPPDATA=Z:$PWD&& strongroom whoami"'
    for mode, expected in [(0o600, "is damaged"), (0o600 | EVERYONE, "is accessible to other users")]:
        login.chmod(mode)
        assert expected in shell.run(whoami)


def test_run_passes_on_the_exit_status_and_ctrl_c(shell: Shell, wine: Wine) -> None:
    shell.run("printf value | strongroom secret put api-key")
    (wine.system / "task.cmd").write_text("@echo %API_KEY%\n@exit 7\n", newline="\r\n")
    run = "run --secret api-key --"
    assert shell.run(f"strongroom {run} task || echo $?").split() == ["value", "7"]
    assert shell.run(f"strongroom {run} absent || echo $?").split()[-1] == "127"
    assert converse(shell, f"{run} printenv", "waiting", "\x03")[0] == 42


def test_the_program_ends_when_run_is_killed(shell: Shell) -> None:
    shell.run("printf value | strongroom secret put api-key")
    words = ["strongroom", "run", "--secret", "api-key", "--", "cmd", "/c", "printenv"]
    with subprocess.Popen(words, env=shell.environment, stdout=subprocess.PIPE) as process:
        assert process.stdout and b"waiting" in process.stdout.readline()
        shell.run("wine taskkill /f /im strongroom.exe")
        assert process.communicate(timeout=60)[0] == b""


def test_a_typed_secret_is_hidden(shell: Shell) -> None:
    status, screen = converse(shell, "secret put typed", "Value", "hunter2ä\r")
    assert status == 0 and "hunter2" not in screen
    assert shell.run("strongroom secret get typed") == "hunter2ä"
    status, screen = converse(shell, "secret put typed", "Value", "two\rlines\r")
    assert status == 1 and "takes one short line" in screen
    assert "hunter2ä" in converse(shell, "secret get typed", "hunter2", "")[1]


def test_a_secret_is_edited_in_a_private_folder(shell: Shell, wine: Wine) -> None:
    (wine.system / "editor.cmd").write_text("@echo editing\n@set /p done=\n@copy /y new %1\n", newline="\r\n")
    shell.run("printf old | strongroom secret put edited; printf new > new")
    words, pipe = ["strongroom", "secret", "edit", "edited"], subprocess.PIPE
    environment = shell.environment | {"VISUAL": "editor"}
    with subprocess.Popen(words, cwd=shell.folder, env=environment, stdin=pipe, stdout=pipe) as process:
        assert process.stdout and b"editing" in process.stdout.readline()
        [folder] = wine.drive.glob("users/*/AppData/Local/strongroom/strongroom-edit-*")
        assert not folder.stat().st_mode & EVERYONE
        process.communicate(b"done\r\n", timeout=60)
    assert process.returncode == 0 and not folder.exists()
    assert shell.run("strongroom secret get edited") == "new"


def test_a_token_that_powershell_saved_is_accepted(pod: Pod) -> None:
    pod.token.write_text(identity_provider.token(SUBJECT) + "\r\n", encoding="utf-16")
    assert "assumed-role/orders/" in pod.run("strongroom whoami")
