"""`strongroom run --file`."""

import os
import pty
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from workstation import Workstation

BINARY = bytes(range(256))
# Prints its process ID, and then the name of each signal.
LISTENER = """import os, signal
numbers = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH}
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
print(os.getpid(), flush=True)
while True: print(signal.sigwait(numbers).name, flush=True)"""
LISTEN = f"run --file KEY=key -- {shlex.join([sys.executable, '-c', LISTENER])}"


@pytest.fixture
def me(tmp_path: Path) -> Workstation:
    me = Workstation(tmp_path)
    (tmp_path / "runtime").mkdir()
    me.environment["XDG_RUNTIME_DIR"] = str(tmp_path / "runtime")
    me.run("secret put key", BINARY)
    me.run("secret put db", b'{"user": "shop", "ca": "one\\ntwo"}')
    return me


def left(me: Workstation) -> list[Path]:
    return list((me.folder / "runtime").iterdir())


def test_files_are_private_exact_and_gone_afterwards(me: Workstation) -> None:
    script = 'stat -c %a "$KEY" "${KEY%/*}"; echo "$user"; cat "$lock" "$KEY"; exit 7'
    status, printed, _ = me.attempt(f"run --file KEY=key --file lock=db#ca -s db#user -- sh -c '{script}'")
    assert (status, printed, left(me)) == (7, b"600\n700\nshop\none\ntwo" + BINARY, [])
    assert me.run("run --file KEY=key -- printenv KEY", XDG_RUNTIME_DIR="").startswith(b"/dev/shm/")
    assert (me.attempt("run --file KEY=key -- ./absent")[0], left(me)) == (127, [])
    for options, cause in [
        ("--file key", "name the variable"),
        ("--file A=key --file B=absent", "no such secret"),
        ("--file A=key --file A=db", "set twice"),
        ("--file user=key -s db", "set twice"),
        ("--file user=key --override db", "omit one"),
    ]:
        assert cause in me.refused(f"run {options} -- echo started")
        assert left(me) == []


def test_the_program_gets_each_signal_and_its_end_is_that_of_the_command(me: Workstation) -> None:
    # A shell starts a background job with SIGINT and SIGQUIT ignored, and `run` keeps them so.
    words = ["env", "--default-signal", me.program, *shlex.split(LISTEN)]
    with subprocess.Popen(words, env=me.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as command:
        try:
            assert command.stdout and command.stdout.readline()
            me.run("run --file KEY=key -- true")
            assert len(left(me)) == 1
            for name in ["SIGHUP", "SIGINT", "SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGWINCH"]:
                command.send_signal(signal.Signals[name])
                assert command.stdout.readline().decode().strip() == name
            command.terminate()
            assert (command.wait(), left(me)) == (-signal.SIGTERM, [])
        finally:
            command.kill()


def test_ctrl_c_reaches_the_program_once(me: Workstation) -> None:
    keyboard, terminal = pty.openpty()
    words = ["setsid", "--ctty", me.program, *shlex.split(LISTEN)]
    with subprocess.Popen(words, env=me.environment, stdin=terminal, stdout=subprocess.PIPE) as command:
        try:
            assert command.stdout and command.stdout.readline()
            # While it is stopped, a second signal cannot merge with the first.
            command.send_signal(signal.SIGSTOP)
            os.write(keyboard, b"\x03")
            assert command.stdout.readline() == b"SIGINT\n"
            command.send_signal(signal.SIGCONT)
            for _ in range(2):
                command.send_signal(signal.SIGUSR2)
                assert command.stdout.readline() == b"SIGUSR2\n"
        finally:
            command.kill()
            os.close(keyboard)
            os.close(terminal)


def test_a_kill_ends_the_program_and_the_next_run_removes_the_files(me: Workstation) -> None:
    with me.start(LISTEN) as command:
        assert command.stdout and command.stdout.readline()
        command.kill()
        # The program has the other end of the pipe.
        assert command.stdout.read() == b""
    assert len(left(me)) == 1
    assert "interrupted run" in me.notes("run --file KEY=key -- true")
    assert left(me) == []
