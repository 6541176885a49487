"""Kills a server during a change of its slots, and checks that the change happened completely or not at all."""

import contextlib
import itertools
import os
import re
import signal
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import until
from nodes import Node
from slots import SHARES, Server

# After each of these calls, a restart finds another state.
STEPS = "fsync,fdatasync,rename"
STEPS_MAX = 60
OPERATIONS = {"add": "AddSlot", "test": "TestSlot", "remove": "RemoveSlot"}

_numbers = itertools.count()


def require_root() -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can trace the server")


@contextlib.contextmanager
def killed_after(node: Node, count: int, file: str) -> Iterator[threading.Event]:
    """Kills the service after `count` steps and sets the event, or else kills it when the block ends.

    The first step is the first on a path that contains `file`, since the audit log syncs at other times too.
    strace counts calls for each thread, so it only stops the process after each step, and this function counts.
    """
    require_root()
    command = ["strace", "-f", "-y", "-s", "256", "-e", f"trace={STEPS}", "-e", f"inject={STEPS}:signal=STOP"]
    tracer = subprocess.Popen([*command, "-p", str(node.process.pid)], stderr=subprocess.PIPE, text=True)
    lines, reached = tracer.stderr, threading.Event()
    assert lines

    def watch() -> None:
        steps, is_stopping = 0, False
        for line in lines:
            if re.search(rf"({STEPS.replace(',', '|')})\(", line) and (steps or file in line):
                steps += 1
            elif "--- SIGSTOP" in line:
                is_stopping = True
            elif "--- stopped by SIGSTOP" in line and is_stopping:
                is_stopping = False
                if steps >= count:
                    reached.set()
                node.process.send_signal(signal.SIGKILL if reached.is_set() else signal.SIGCONT)

    with tracer, ThreadPoolExecutor(1) as pool:
        assert "attached" in lines.readline()
        watcher = pool.submit(watch)
        try:
            yield reached
        finally:
            node.process.kill()
            # Asked to end, strace may wait forever to detach from a dying process.
            tracer.kill()
            node.kill()
            watcher.result()


def interrupt(servers: list[Server], victim: Node, change: str, count: int, file: str = "hsm.seal") -> bool | None:
    """Runs `slot CHANGE` on the first server, kills `victim` during it, and restarts it.

    Returns whether the change is in effect, or None if it ended in fewer steps.
    """
    require_root()
    server, name = servers[0], f"slot-{next(_numbers)}"
    arguments = ["slot", change, name, "--config", "server.toml", "--secret-file"]
    if change == "add":
        # Shares would be lost with the response.
        passphrase = server.keep(name, f"the secret of {name}")
        arguments += [str(server.file("initial")), "--passphrase", "--new-secret-file", passphrase]
    else:
        server.add(name, *SHARES)
        arguments += [str(server.file(name if change == "test" else "initial"))]
    before = server.seal_path.read_bytes()

    with killed_after(victim, count, file) as reached:
        command = [server.node.program, *arguments]
        done = subprocess.run(command, cwd=server.node.folder, capture_output=True, text=True, check=False)
    victim.start()
    victim.nodes.wait_until_ready()
    until(lambda: len({one.seal_path.read_bytes() for one in servers}), lambda versions: versions == 1)

    is_changed = server.seal_path.read_bytes() != before
    assert is_changed or (reached.is_set() and done.returncode), done.stdout + done.stderr
    exists = is_changed if change == "add" else not (is_changed and change == "remove")
    for one in servers:
        slots = one.slots()
        assert list(slots) == ["initial", name][: 1 + exists]
        assert not exists or slots[name]["tested"] == (is_changed and change == "test")
    if is_changed:
        records = [event["serviceEventDetails"] for one in servers for event in one.events()]
        assert any((record.get("change"), record["slot"]) == (OPERATIONS[change], name) for record in records)
    if exists:
        server.test(name)
        server.remove(name)
    return is_changed if reached.is_set() else None


def interrupt_each_step(servers: list[Server], role: str, change: str) -> None:
    """Kills the only server, the leader or a follower after the first step, then after the second, and so on."""
    outcomes: list[bool | None] = []
    servers[0].encrypt()
    ciphertext = servers[0].ciphertext
    while None not in outcomes:
        assert len(outcomes) < STEPS_MAX
        victim = servers[0].node
        if role != "only":
            victim = victim.nodes.leader() if role == "leader" else victim.nodes.followers()[0]
        # If there is another node, the command runs there.
        ordered = sorted(servers, key=lambda one: one.node is victim)
        outcomes.append(interrupt(ordered, victim, change, len(outcomes) + 1))
    assert {False, True} <= set(outcomes), outcomes
    for one in servers:
        one.ciphertext = ciphertext
        one.check_data()
