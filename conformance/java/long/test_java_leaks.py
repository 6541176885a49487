"""A long-running Java program does not grow."""

import subprocess

import pytest
from hsm import Hsm


@pytest.mark.timeout(1800)
def test_a_million_operations_leak_nothing(hsm: Hsm, java: list[str]) -> None:
    # With a heap of constant size, any growth is native.
    heap = ["-Xms64m", "-Xmx64m", "-XX:+AlwaysPreTouch", "-XX:+UseSerialGC"]
    subprocess.run([*java, *heap, "Leaks"], env=hsm.environment(), check=True)
