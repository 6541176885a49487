"""Shares that an operator pastes into a terminal."""

import os
import pathlib
import pty
import re
import subprocess


def read_until(terminal: int, expected: bytes) -> bytes:
    output = b""
    while expected not in output:
        output += os.read(terminal, 4096)
    return output


def test_wrapped_shares_are_read_completely_and_not_echoed(tmp_path: pathlib.Path) -> None:
    config = tmp_path / "strongroom.toml"
    config.write_text('data = "data"\nlisten = "localhost:0"\n')

    def command(words: str) -> list[str]:
        return [os.environ["STRONGROOM"], *words.split(), "--config", str(config)]

    printed = subprocess.check_output(command("init --shares 2 --threshold 2"))
    first, second = re.findall(rb"srshare1-\w+", printed)
    terminal, device = pty.openpty()
    server = subprocess.Popen(command("serve"))
    try:
        unseal = subprocess.Popen(command("unseal"), stdin=device, stdout=device, stderr=device)
        os.close(device)
        shown = read_until(terminal, b"Share: ")
        os.write(terminal, first[:80] + b"\r")
        shown += read_until(terminal, b"Rest of the share")
        os.write(terminal, b"\r\n".join([first[80:], second[:80], second[80:], b""]))
        shown += read_until(terminal, b"The server is open.")
        assert unseal.wait() == 0
        assert first[80:] not in shown and second[80:] not in shown
    finally:
        os.close(terminal)
        server.terminate()
        server.wait()
