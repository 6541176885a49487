"""A server starts, unseals, decrypts and prunes on a disk that another program keeps full."""

import json
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from audited_server import now
from etcd import Etcd
from nodes import Node, Nodes
from small_disk import SmallDisk

STARTS = 20


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Node, SmallDisk]]:
    """A single production server on a small disk, whose journal is on another."""
    folder: pathlib.Path = tmp_path_factory.mktemp("f")
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        node = nodes.add("a")
        disk = nodes.enter_context(SmallDisk(node.folder / "disk", 64))
        nodes.callback(node.kill)
        node.program = disk.program
        node.settings["cluster"], node.settings["cluster.etcd"] = {}, {}
        node.settings[""]["data"], node.settings["hsm"]["sockets"] = "disk/data", "disk/data/hsm"
        node.settings["backup"] = {"folder": "backups"}
        node.configure()
        nodes.initialize(node)
        yield node, disk


def events(node: Node) -> list[dict[str, str]]:
    lines = node.command("audit", "list", "--json").splitlines()
    return [json.loads(line) for line in lines if line.startswith("{")]


@pytest.mark.long
def test_twenty_starts_and_a_pruning_need_no_free_block(site: tuple[Node, SmallDisk]) -> None:
    node, disk = site
    node.start()
    kms = node.connect("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    ciphertext = kms.encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"]

    def restart_and_decrypt(is_killed: bool) -> str:
        node.kill() if is_killed else node.stop()
        node.start()
        reply = node.connect("kms").decrypt(CiphertextBlob=ciphertext)
        assert reply["Plaintext"] == b"text"
        return str(reply["ResponseMetadata"]["RequestId"])

    with disk.kept_full(pause=0):
        calls = {restart_and_decrypt(start % 2 == 1) for start in range(STARTS)}
        logged = events(node)
        assert calls <= {event.get("requestID") for event in logged}
        assert [event["eventName"] for event in logged].count("UnsealDomain") == STARTS + 1
        assert node.command("audit", "verify").endswith("intact\n")

        node.command("audit", "prune", "--before", now())
        call = restart_and_decrypt(is_killed=True)
        assert (calls | {call}) & {event.get("requestID") for event in events(node)} == {call}
        assert "by audit prune" in node.command("audit", "verify")

        # If the other program got the freed space, the open segment stays. Either way, the reserve lasts.
        for _ in range(3):
            command = [node.program, "audit", "prune", "--before", now(), "--config", "server.toml"]
            done = subprocess.run(command, cwd=node.folder, capture_output=True, text=True, check=False)
            assert done.returncode == 0 or "free 4 MiB" in done.stderr, done.stderr
            restart_and_decrypt(is_killed=False)

    disk.free()
    node.ends("disk_full")
    node.connect("kms").create_key()
    node.command("audit", "prune", "--before", now())
    assert node.command("audit", "verify").endswith("intact\n")
