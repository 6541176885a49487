"""A production server whose slots a test changes. Each slot's passphrase, shares or PIN is in a file."""

import contextlib
import json
import pathlib
import re
import socket
from collections.abc import Iterator
from typing import Any

from deployment import eventually
from nodes import Node
from seal_file import SealFile, box
from slot_tokens import TokenService
from stored_services import site
from swtpm import Swtpm

Json = dict[str, Any]

SHARES = ("--shares", "3", "--threshold", "2")
WRONG_SECRET = "the secret is wrong, or its slot was removed"
MESSAGE = b"encrypted before the change"


class Server:
    """A single server or a node. Unless a test says otherwise, the slot `initial` authorizes each change."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.seal_path = node.data / "hsm.seal"
        self.ciphertext = b""

    def file(self, name: str) -> pathlib.Path:
        return self.node.nodes.folder / ("secret" if name == "initial" else f"secret-{name}")

    def keep(self, name: str, secret: str) -> str:
        """Writes a secret as `[seal] file` requires, and returns the path."""
        path = self.file(name)
        path.unlink(missing_ok=True)
        path.write_text(secret)
        path.chmod(0o400)
        return str(path)

    def parts(self, name: str) -> list[bytes]:
        """A passphrase or shares, as the key process receives them."""
        text = self.file(name).read_text()
        return [bytes.fromhex(digits) for digits in re.findall(r"srshare1-(\w+)", text)] or [text.encode()]

    def add(self, name: str, *options: str, secret: str | None = None, by: str = "initial", status: int = 0) -> str:
        """Adds a slot with `secret` as its passphrase or PIN, or keeps the shares that are printed."""
        for option, table in [("--tpm", "seal.tpm"), ("--pkcs11", "seal.pkcs11")]:
            assert option not in options or self.node.settings.get(table), "this would use the machine's own device"
        if secret is not None:
            options += ("--new-secret-file", self.keep(name, secret))
        printed = self.node.command("slot", "add", name, *options, "--secret-file", str(self.file(by)), status=status)
        if shares := re.findall(r"srshare1-\w+", printed):
            self.keep(name, "\n".join(shares))
        return printed

    def test(self, name: str, status: int = 0) -> str:
        return self.node.command("slot", "test", name, *self._secret_option(name), status=status)

    def remove(self, name: str, by: str = "initial", status: int = 0, *, allow_sealed_start: bool = False) -> str:
        options = ["--allow-sealed-start"] if allow_sealed_start else []
        return self.node.command("slot", "remove", name, *options, "--secret-file", str(self.file(by)), status=status)

    def slots(self) -> dict[str, Json]:
        return {row["name"]: row for row in json.loads(self.node.command("slot", "list", "--json"))}

    def seal_file(self) -> SealFile:
        return SealFile(self.seal_path.read_bytes())

    def configure(self, file: str | None = None, tpm: Swtpm | None = None, token: TokenService | None = None) -> None:
        """Replaces `[seal]`. `file` is the name of a slot."""
        self.node.settings |= {
            "seal": {"file": str(self.file(file))} if file else {},
            "seal.tpm": {"device": str(tpm.socket)} if tpm else {},
            "seal.pkcs11": {"socket": str(token.socket)} if token else {},
        }
        self.node.configure()

    def restart(self) -> str:
        """Restarts the server, and returns the slot with which it unseals itself."""
        self.stop()
        self.node.start()
        return self.unsealed_by()

    def restart_sealed(self, cause: str = "") -> None:
        """Restarts the server, and waits until `status` gives this cause for its being sealed."""
        self.stop()
        self.node.spawn()
        self.wait_until_sealed(cause)

    def wait_until_sealed(self, cause: str = "") -> None:
        def has_tried() -> bool:
            status = self.ask("status")
            return status["state"] != "restarting" and bool(status["sealed_because"] or status["store"] or not cause)

        eventually(lambda: self.node.process.poll() is not None or has_tried())
        status = self.node.status()
        assert status.get("state") == "sealed", self.node.log()[-3000:]
        assert cause in (status["sealed_because"] or "")

    def stop(self) -> None:
        if self.node.is_running:
            self.node.stop()

    def unseal(self, name: str, status: int = 0) -> str:
        return self.node.command("unseal", *self._secret_option(name), status=status)

    def unseal_with_device(self, name: str, status: int = 0) -> str:
        assert self.node.settings.get(f"seal.{self.slots()[name]['kind']}"), "this would use the machine's own device"
        return self.node.command("unseal", "--slot", name, *self._secret_option(name), status=status)

    def unsealed_by(self) -> str:
        status = self.node.status()
        assert status["state"] == "open", status
        return str(status["unsealed_by"])

    def restore(self, backup: pathlib.Path) -> list[str]:
        """Replaces the data folder, and returns the arguments that accept the backup."""
        self.stop()
        self.node.data.rename(self.node.folder / f"data-{len(list(self.node.folder.glob('data-*')))}")
        return ["anchor", "accept", "--backup", self.node.command("restore", str(backup)).split()[-1]]

    def encrypt(self) -> None:
        kms = self.node.connect("kms")
        self.ciphertext = kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["Arn"], Plaintext=MESSAGE)["CiphertextBlob"]

    def check_data(self) -> None:
        assert self.node.connect("kms").decrypt(CiphertextBlob=self.ciphertext)["Plaintext"] == MESSAGE

    def events(self) -> list[Json]:
        """The audit records about slots."""
        return [event for event in self.node.audit_events() if "Slot" in event["eventName"]]

    def ask(self, command: str, **members: object) -> Json:
        """Sends one request to the admin socket."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(self.node.data / "admin.sock"))
            connection.sendall(json.dumps({"command": command, **members}).encode() + b"\n")
            with connection.makefile() as lines:
                if line := lines.readline():
                    return dict(json.loads(line))
        raise ConnectionError("the server did not answer")

    def offer(self, parts: list[bytes], hsm: str | None = None) -> set[str]:
        """Offers secrets to the sealed server or to an HSM, and returns the outcomes.

        Unlike `strongroom unseal`, this can offer the secret of a hardware slot that no longer exists.
        """
        if hsm:
            [key] = [one["exchange_key"] for one in self.ask("list-hsms")["hsms"] if one["id"] == hsm]
        else:
            key = self.ask("status")["exchange_key"]
        boxes = [box(bytes.fromhex(key), b"strongroom unseal v1", part).hex() for part in parts]
        answers = [
            self.ask("unseal-hsm", id=hsm, sealed=one) if hsm else self.ask("unseal", sealed=one) for one in boxes
        ]
        return {answer["outcome"] for answer in answers}

    def memory(self) -> bytes:
        """The resident writable memory of the service process. Only root can read it."""
        process, size, pages = pathlib.Path(f"/proc/{self.node.process.pid}"), 4096, []
        with (
            (process / "pagemap").open("rb", buffering=0) as table,
            (process / "mem").open("rb", buffering=0) as memory,
        ):
            for line in (process / "maps").read_text().splitlines():
                span, permissions, *_ = line.split()
                start, end = (int(address, 16) // size for address in span.split("-"))
                if permissions.startswith("rw"):
                    table.seek(8 * start)
                    for page, entry in enumerate(memoryview(table.read(8 * (end - start))).cast("Q"), start):
                        # Bits 63 and 62: present, swapped.
                        if entry >> 62:
                            with contextlib.suppress(OSError):
                                memory.seek(page * size)
                                pages.append(memory.read(size))
        return b"".join(pages)

    def _secret_option(self, name: str) -> list[str]:
        return ["--secret-file", str(self.file(name))] if self.file(name).exists() else []


@contextlib.contextmanager
def blank_server(folder: pathlib.Path) -> Iterator[Server]:
    """A single server that has no data folder yet."""
    with site(folder) as nodes:
        node = nodes.add("a")
        node.settings["cluster"] = {}
        node.configure()
        yield Server(node)


@contextlib.contextmanager
def running_server(folder: pathlib.Path) -> Iterator[Server]:
    """A single server that has unsealed itself with the shares of `initial`, and has encrypted `MESSAGE`."""
    with blank_server(folder) as server:
        server.node.nodes.admit(server.node)
        server.encrypt()
        yield server
