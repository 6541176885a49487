"""A long-running Java program does not grow."""

import os
import pathlib
import re
import subprocess

import pytest
from hsm import Hsm

BOUNCY_CASTLE = [f"/usr/share/java/{name}.jar" for name in ("bcprov", "bcpkix", "bcutil")]


@pytest.mark.timeout(1800)
def test_a_million_operations_leak_nothing(hsm: Hsm, java: list[str], fixed_heap: list[str]) -> None:
    subprocess.run([*java, *fixed_heap, "Leaks", "1000000"], env=hsm.environment(), check=True)


def resident_kib(process: int) -> int:
    [size] = re.findall(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{process}/status").read_text())
    return int(size)


@pytest.mark.timeout(3600)
def test_100_000_cms_messages_need_no_more_memory_than_the_first(
    hsm: Hsm, java: list[str], fixed_heap: list[str], tmp_path: pathlib.Path
) -> None:
    *launcher, class_path = java
    class_path = os.pathsep.join([class_path, str(tmp_path), *BOUNCY_CASTLE])
    source = pathlib.Path(__file__).with_name("Cms.java")
    subprocess.run(["javac", "-Xlint:all,-path", "-Werror", "-cp", class_path, "-d", tmp_path, source], check=True)
    tasks = pathlib.Path(f"/proc/{hsm.process.pid}/task")
    children = [int(child) for file in tasks.glob("*/children") for child in file.read_text().split()]
    assert children
    command, pipe = [*launcher, class_path, *fixed_heap, "Cms"], subprocess.PIPE
    with subprocess.Popen(command, env=hsm.environment(), stdin=pipe, stdout=pipe, text=True) as program:

        def kib_after(messages: int) -> dict[str, int]:
            assert program.stdin and program.stdout
            print(messages, file=program.stdin, flush=True)
            heap = int(program.stdout.readline())
            return {"heap": heap, "JVM": resident_kib(program.pid), "HSM": sum(map(resident_kib, children))}

        # The first messages fill the caches.
        before, after = kib_after(20_000), kib_after(80_000)
    assert program.returncode == 0
    print(f"KiB after 20,000 messages: {before}; after 100,000: {after}")
    # That allows about 50 bytes for each message, a tenth of a key.
    assert all(after[part] - before[part] < 4096 for part in before)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("option", ["-XX:-DisableExplicitGC", "-XX:+DisableExplicitGC"])
def test_a_full_hsm_starts_a_garbage_collection(hsm: Hsm, java: list[str], option: str) -> None:
    # The young generation is so large that the JVM has no reason to collect.
    subprocess.run([*java, option, "-Xmn1g", "FullHsm"], env=hsm.environment(), check=True)
