"""Runs the guides "Unseal slots" and "Recovery" as printed, at a terminal, with simulated devices."""

import contextlib
import json
import os
import pathlib
import pty
import re
import shutil
import subprocess
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from nodes import ACCOUNT, credentials_in
from pages import ROOT, block, blocks
from slot_tokens import PIN, SoftToken
from slots import SHARES, Server, blank_server
from swtpm import Swtpm

PROMPT = re.compile(r"^(Passphrase|Share|Passphrase or share|New passphrase|Again|PIN|New PIN): \Z", re.MULTILINE)
FIRST, SECOND = "the first passphrase", "the second passphrase"
DROP_IN = ROOT / "packaging/strongroom-tpm.conf"


class Reader:
    """Follows one page, and types the given answers at the prompts."""

    def __init__(self, page: str, server: Server, replacements: dict[str, object]) -> None:
        self.page, self.server, self.folder = f"docs/operations/{page}.md", server, server.node.folder
        self.replacements = replacements
        self.unfollowed = {*blocks(self.page), *blocks(self.page, "toml")}
        (self.folder / "strongroom.toml").symlink_to("server.toml")
        (self.folder / "strongroom").symlink_to(server.node.program)

    def follow(self, text: str, *answers: str) -> str:
        """Runs the block that contains `text`, and returns its output."""
        printed, remaining = "", iter(answers)
        for line in self._step(text, "sh").replace("\\\n", "").splitlines():
            if line.startswith(("systemctl start", "systemctl restart")):
                self.server.restart_sealed()
            elif not line.startswith("systemctl"):
                printed += self.enter(line, remaining)
        assert next(remaining, None) is None, printed
        return printed

    def configure(self, text: str) -> None:
        with (self.folder / "strongroom.toml").open("a") as file:
            file.write(f"\n{self._step(text, 'toml')}")

    def enter(self, line: str, answers: Iterator[str]) -> str:
        keyboard, terminal = pty.openpty()
        command = ["bash", "-c", f"PATH={self.folder}:$PATH; {line}"]
        with subprocess.Popen(command, cwd=self.folder, stdin=terminal, stdout=terminal, stderr=terminal) as process:
            os.close(terminal)
            printed = ""
            # Reading fails once the command has closed the terminal.
            with open(keyboard, "r+b", buffering=0) as screen, contextlib.suppress(OSError):
                while chunk := screen.read(4096):
                    printed += chunk.decode().replace("\r", "")
                    if PROMPT.search(printed):
                        answer = next(answers, None)
                        assert answer, line + printed
                        screen.write(f"{answer}\n".encode())
        assert process.returncode == ("status 1" in line), line + printed
        return printed

    def _step(self, text: str, language: str) -> str:
        found = block(self.page, text, language)
        self.unfollowed.discard(found)
        for printed, local in self.replacements.items():
            found = found.replace(printed, str(local))
        assert not re.search(r'[ "]/(dev|etc|run|usr|var|backup)/', found.replace(str(self.folder.parent), "")), found
        return found


def test_unseal_slots(folder: pathlib.Path, tpm: Swtpm, soft_token: SoftToken) -> None:
    with blank_server(folder) as server:
        node = server.node
        node.nodes.root = credentials_in(node.command("init", "--passphrase-file", server.keep("initial", FIRST)))
        server.configure()
        server.restart_sealed()
        server.unseal("initial")
        server.encrypt()
        paths = {
            "/dev/tpmrm0": tpm.socket,
            "/run/strongroom-token/token.sock": soft_token.socket,
            "/usr/share/strongroom/strongroom-tpm.conf": DROP_IN,
            "/etc/systemd": "etc/systemd",
        }
        reader = Reader("slots", server, {**paths})
        assert re.search(r"initial +passphrase", reader.follow("slot list"))
        reader.follow("--passphrase", FIRST, SECOND, SECOND, SECOND, SECOND)
        shares = re.findall(r"srshare1-\w+", reader.follow("--shares", SECOND))
        reader.follow("slot test officers", *shares[:3], *shares[2:])
        assert list(server.slots()) == ["officers"]
        enough = " ".join(shares[:3])

        reader.follow("install", enough)
        reader.configure("[seal.tpm]")
        reader.follow("--pcrs", enough)
        soft_token.start(PIN)
        reader.configure("[seal.pkcs11]")
        reader.follow("--pkcs11", enough)
        assert server.restart() == "tpm"

        reader.follow("--ask-pin", enough, "a PIN", "a PIN", "a PIN")
        server.keep("officers", enough)
        server.remove("tpm", by="officers")
        assert server.restart() == "hsm"
        server.remove("hsm", by="officers")
        server.restart_sealed()
        reader.follow("unseal --slot", "a PIN")
        assert server.unsealed_by() == "attended"
        server.check_data()
        assert not reader.unfollowed


def test_recovery(own_server: Server, tpm: Swtpm) -> None:
    server, node = own_server, own_server.node
    reader = Reader("recovery", server, {"111122223333": ACCOUNT, "~/strongroom.backup": "backup"})
    # test_production_guide.py runs these on a machine with the package.
    reader.replacements["tar -xPf ~/settings.tar\ncd /etc/strongroom\nrunuser -u strongroom -- "] = ""
    reader.replacements["systemctl enable --now"] = "systemctl start"

    initial = server.file("initial").read_text().split()
    shares = re.findall(r"srshare1-\w+", reader.follow("--shares", *initial))
    reader.follow("slot test officers", *shares[:3], *shares[:3])
    enough = " ".join(shares[:3])
    server.keep("officers", enough)

    server.add("forgotten", "--passphrase", secret=FIRST, by="officers")
    reader.follow("--passphrase", enough, SECOND, SECOND, SECOND, enough)
    assert list(server.slots()) == ["officers", "replacement"]

    server.configure(tpm=tpm)
    server.add("tpm", "--tpm", by="officers")
    tpm.run("tpm2_clear")
    server.restart_sealed("this TPM has been cleared")
    reader.follow("--tpm", enough, enough, enough)
    server.test("tpm")
    server.check_data()

    lost = node.connect("kms")
    node.nodes.root = credentials_in(reader.follow("reset-root", enough))
    server.check_data()
    with pytest.raises(ClientError, match="UnrecognizedClientException"):
        lost.list_keys()

    key = lock_out_a_key(server)
    reader.replacements["$KEY_ARN"] = key
    reader.follow("recover-key", enough)
    node.connect("kms").disable_key(KeyId=key)

    server.stop()
    (node.data / "anchor").unlink()
    server.configure()
    server.restart_sealed()
    [sequence] = re.findall(r"--store \d+ ", reader.follow("anchor show", enough))
    reader.replacements["--store 1234 "] = sequence
    reader.follow("--store")
    server.check_data()

    node.command("backup", "backup")
    server.stop()
    shutil.rmtree(node.data)
    [made] = re.findall(r"--backup (\S+)", reader.follow("strongroom restore", enough))[:1]
    reader.replacements["2026-12-01T02:00:00Z"] = made
    reader.follow("--backup")
    server.check_data()
    server.add("another", *SHARES, by="officers")
    assert not reader.unfollowed


def lock_out_a_key(server: Server) -> str:
    """Creates a key whose policy names only a deleted user."""
    iam, kms = server.node.connect("iam"), server.node.connect("kms")
    user = iam.create_user(UserName="administrator")["User"]["Arn"]
    statement = {"Effect": "Allow", "Principal": {"AWS": user}, "Action": "kms:*", "Resource": "*"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    key = str(kms.create_key(Policy=policy, BypassPolicyLockoutSafetyCheck=True)["KeyMetadata"]["Arn"])
    iam.delete_user(UserName="administrator")
    with pytest.raises(ClientError, match="AccessDeniedException"):
        kms.disable_key(KeyId=key)
    return key


def test_a_mistyped_share_is_asked_for_again(server: Server) -> None:
    first, second = server.file("initial").read_text().split()
    mistyped = second[:-1] + ("1" if second.endswith("0") else "0")
    line = "strongroom slot test initial --config strongroom.toml"
    printed = Reader("slots", server, {}).enter(line, iter([first, mistyped, second]))
    assert "mistyped" in printed
    assert "Slot initial unseals the server." in printed


def test_systemd_accepts_the_drop_in(folder: pathlib.Path) -> None:
    if not shutil.which("systemd-analyze"):
        pytest.skip("systemd is not installed")
    unit = (ROOT / "packaging/strongroom.service").read_text()
    (folder / "strongroom.service").write_text(unit.replace("/usr/local/bin/strongroom", os.environ["STRONGROOM"]))
    (folder / "strongroom.service.d").mkdir()
    shutil.copy(DROP_IN, folder / "strongroom.service.d/tpm.conf")
    command = ["systemd-analyze", "verify", "--man=no", str(folder / "strongroom.service")]
    verified = subprocess.run(command, capture_output=True, text=True, check=True)
    assert "strongroom" not in verified.stdout + verified.stderr
