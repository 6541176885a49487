"""Finalizing too early, and the real programs of earlier releases on data that it must not use."""

import json
import os
import pathlib
import shutil
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from cluster import until
from copies import contents
from joining import Joiners, decrypts, encrypt, prepared
from nodes import Node, Nodes
from previous_release import NEWEST_STORE_VERSION, PREVIOUS_FORMAT, PREVIOUS_RELEASE, Release
from release_checks import finalize, start_restored, switch, upgrade_state
from stored_services import add_node, site

NEW = os.environ["STRONGROOM"]
NEWER = "newer version of Strongroom"


@pytest.fixture
def release() -> Release:
    return PREVIOUS_RELEASE


@pytest.fixture(autouse=True)
def start_with_the_old_program(monkeypatch: pytest.MonkeyPatch, release: Release) -> None:
    monkeypatch.setenv("STRONGROOM", release.program())


def old_program() -> str:
    return os.environ["STRONGROOM"]


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Joiners]:
    with prepared(folder, "abc") as nodes:
        for node in nodes:
            node.settings["cluster"]["name"] = node.name
            node.configure()
        yield nodes


@pytest.fixture
def server(folder: pathlib.Path) -> Iterator[Node]:
    with site(folder) as nodes:
        nodes.admit(server := add_node(nodes, "a"))
        yield server


def test_finalizing_names_an_old_stopped_or_sealed_node(nodes: Joiners) -> None:
    a, b, c = nodes
    nodes.found(a, b, c)
    ciphertext = encrypt(a)

    def check_refusal(causes: dict[Node, str]) -> None:
        for node in {a, b, c} - causes.keys():
            printed = node.command("upgrade", "finalize", "--yes", status=1)
            assert "nothing was changed" in printed and f"node {node.name} " not in printed
            assert all(f"node {one.name} {cause}" in printed for one, cause in causes.items()), printed
            assert upgrade_state(node) == (PREVIOUS_RELEASE.store_version, "waiting")

    older, absent = "runs an older program: upgrade", "does not answer: start and unseal"
    switch(c, NEW)
    assert nodes.leader() is a
    check_refusal({a: older, b: older})
    switch(b, NEW)
    # A leader that restarts at once can win the next election itself.
    a.stop()
    successor = nodes.leader()
    switch(a, old_program())
    assert nodes.leader() is successor
    check_refusal({a: older})

    switch(a, NEW)
    assert "--yes" in a.command("upgrade", "finalize", status=1)
    a.stop()
    check_refusal({a: absent})
    a.start()
    a.command("seal")
    check_refusal({a: absent})
    assert "sealed" in a.command("upgrade", "finalize", "--yes", status=1)
    a.command("unseal", "--secret-file", "../secret")

    # Every node can still roll back.
    for program in (old_program(), NEW):
        for node in (a, b, c):
            switch(node, program)
            assert decrypts(node, ciphertext) and decrypts(node, encrypt(node))
            assert "FinalizeUpgrade" not in node.command("audit", "list")

    c.stop()
    check_refusal({c: absent})
    a.command("node", "remove", "c")
    finalize(a)
    assert "finalized" in b.command("upgrade", "finalize")


def test_the_old_program_refuses_a_finalized_cluster(nodes: Joiners) -> None:
    a, b, _ = nodes
    nodes.found(a, b)
    ciphertext = encrypt(a)
    switch(a, NEW)
    b.stop()
    earlier = shutil.copytree(b.data, b.folder / "earlier", ignore=shutil.ignore_patterns("*.sock"))
    switch(b, NEW)
    finalize(a)
    for node in (b, a):
        check_backup_is_refused(node)
        node.stop()
    before = stored_in_etcd(nodes)
    for node in (a, b):
        check_folder_is_refused(node, "move --to sqlite", "move --abandon-etcd --to sqlite")

    # Only etcd can tell this folder that the upgrade was finalized.
    latest = b.data.rename(b.folder / "latest")
    earlier.rename(b.data)
    check_etcd_is_refused(b, ciphertext)
    assert stored_in_etcd(nodes) == before
    switch(a, NEW)
    check_etcd_is_refused(b, ciphertext)

    shutil.rmtree(b.data)
    latest.rename(b.data)
    switch(b, NEW)
    assert decrypts(b, ciphertext) and decrypts(a, encrypt(b))


@pytest.mark.parametrize("way", ["earlier invitation", "invitation", "credential"])
def test_the_old_program_cannot_join_a_finalized_cluster(nodes: Joiners, way: str) -> None:
    a, b, _ = nodes
    nodes.found(a)
    ciphertext = encrypt(a)
    earlier = nodes.invite(a) if way == "earlier invitation" else None
    switch(a, NEW)
    finalize(a)
    if way != "credential":
        # `join` only writes the folder. The node first reads etcd when it is unsealed.
        assert b.launch("join", earlier or nodes.invite(a)).wait() == 0, b.log()
    check_etcd_is_refused(b, ciphertext)
    assert [node["name"] for node in a.status("--all")["nodes"] if node["state"] != "invited"] == ["a"]
    later = encrypt(a)
    switch(b, NEW)
    assert decrypts(b, ciphertext) and decrypts(b, later)


def test_the_old_program_refuses_a_finalized_server_but_restores_an_earlier_backup(server: Node) -> None:
    switch(server, NEW)
    ciphertext = encrypt(server)
    server.command("backup", "../earlier")
    finalize(server)
    check_backup_is_refused(server)
    # After a crash, only SQLite's log has the new version.
    for end in (server.kill, server.stop):
        end()
        check_folder_is_refused(server)
        switch(server, NEW)
        assert decrypts(server, ciphertext)

    copy = add_node(server.nodes, "copy")
    start_restored(copy, copy.command("restore", "../earlier"))
    assert decrypts(copy, ciphertext)


@pytest.mark.parametrize("store", ["sqlite", "etcd"])
def test_the_old_program_refuses_a_new_server(folder: pathlib.Path, store: str) -> None:
    with site(folder) as nodes:
        if store == "etcd":
            nodes.etcd.start()
        server = add_node(nodes, "a")
        server.program = NEW
        nodes.admit(server)
        assert upgrade_state(server) == (NEWEST_STORE_VERSION, "finalized")
        server.stop()
        check_folder_is_refused(server)


@pytest.mark.parametrize("release", [PREVIOUS_FORMAT], ids=str)
def test_the_old_program_refuses_a_server_that_the_new_one_restored(server: Node) -> None:
    """It would ignore the hold, and afterwards remove the original's backups."""
    ciphertext = encrypt(server)
    server.command("backup", "../backup")
    copy = add_node(server.nodes, "copy")
    copy.program = NEW
    printed = copy.command("restore", "../backup")
    check_folder_is_refused(copy)
    copy.program = NEW
    start_restored(copy, printed)
    copy.stop()
    check_folder_is_refused(copy)
    switch(copy, NEW)
    copy.command("resume", "--yes")
    assert upgrade_state(copy) == (4, "ready")
    copy.stop()
    check_folder_is_refused(copy)
    switch(copy, NEW)
    assert decrypts(copy, ciphertext) and decrypts(copy, encrypt(copy))


def check_folder_is_refused(node: Node, *more_commands: str) -> None:
    def files() -> dict[pathlib.Path, bytes]:
        # Every reader rebuilds SQLite's index of its log, and creates a blank log and mark if there are none.
        return {
            path: data for path, data in contents(node.data).items() if any(data) and not path.name.endswith("-shm")
        }

    node.program, before = old_program(), files()
    for command in ("serve", "backup refused --allow-stale", *more_commands):
        assert NEWER in node.command(*command.split(), status=1), command
        assert not {path for path, _ in files().items() ^ before.items()}, command
    assert not (node.folder / "refused").exists()


def check_backup_is_refused(node: Node) -> None:
    node.command("backup", "finalized")
    target = Node(node.nodes, f"{node.name}-copy")
    target.settings["cluster"] = {}
    target.configure()
    assert NEWER in target.command("restore", str(node.folder / "finalized"), status=1)
    assert not [*target.data.glob("*")]


def check_etcd_is_refused(node: Node, ciphertext: bytes) -> None:
    node.program, start = old_program(), len(node.log())
    node.spawn()
    until(lambda: node.log()[start:], lambda log: f"{NEWER} wrote the store in etcd; upgrade this node" in log)
    assert not node.is_ready()
    with pytest.raises(ClientError) as refusal:
        decrypts(node, ciphertext)
    assert refusal.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
    node.stop()


def stored_in_etcd(nodes: Nodes) -> object:
    """Each key with its value and revision."""
    return json.loads(nodes.etcd.control("get", "--prefix", "", "--write-out=json"))["kvs"]
