"""Unattended joining and initialization never begin a second history, and survive a kill at any step."""

import itertools
import pathlib
import shutil

import pytest
from cluster import until
from etcd import Etcd
from joining import PASSPHRASE, Joiner, Joiners, decrypts, encrypt, new_credential, new_kms_key, prepared

pytestmark = pytest.mark.timeout(900)


def assert_unused(etcd: Etcd) -> None:
    assert etcd.control("get", "--prefix", "/", "--keys-only") == ""


def test_a_wiped_first_node_beside_an_empty_etcd_begins_no_second_history(folder: pathlib.Path) -> None:
    with prepared(folder, "abc") as nodes:
        a, b, c = nodes
        nodes.found(a, b, c)
        ciphertext = encrypt(a)
        a.wipe()
        b.kill()
        c.kill()
        nodes.etcd.replace(None)

        run = a.init()
        a.logs("a new cluster needs all nodes")
        b.spawn()
        assert run.wait() == 0 and "stays empty" in a.log()
        a.spawn()
        a.logs("refused: this node is not serving")
        assert not a.has_data()
        assert_unused(nodes.etcd)

        b.stop()
        b.command("move", "--abandon-etcd", "--to", nodes.etcd.location("recovered"))
        b.start()
        a.wait_until_ready()
        assert decrypts(a, ciphertext)


def test_wiped_nodes_beside_a_used_etcd_begin_no_second_history(folder: pathlib.Path) -> None:
    with prepared(folder, "a") as nodes:
        [a] = nodes
        nodes.found(a)
        a.wipe()
        revision = nodes.etcd.revision()
        assert a.init().wait() == 0
        a.spawn()
        a.logs("no node in [cluster.join] has data")
        assert not a.has_data() and nodes.etcd.revision() == revision


def test_empty_namesakes_do_not_initialize(folder: pathlib.Path) -> None:
    with prepared(folder, "ab") as nodes:
        a, b = nodes
        nodes.set_secret(PASSPHRASE)
        b.variables["STRONGROOM_NODE_NAME"] = "a"
        for node in nodes:
            node.init()
        for node in nodes:
            node.logs("another node is called a")
        assert not a.has_data() and not b.has_data()
        assert_unused(nodes.etcd)


def test_a_wiped_leader_replaces_itself(folder: pathlib.Path) -> None:
    with prepared(folder, "abc") as nodes:
        nodes.found(*nodes)
        leader = nodes.leader()
        assert isinstance(leader, Joiner)
        ciphertext = encrypt(leader)
        leader.wipe()
        assert leader.init().wait() == 0
        leader.start()
        assert decrypts(leader, ciphertext) and leader.members().keys() == set("abc")


def join_sealed(node: Joiner, name: str) -> None:
    """Starts `node` under `name` without an auto-unseal source, and waits until it has its invitation."""
    node.variables["STRONGROOM_NODE_NAME"] = name
    node.settings["seal"] = {}
    node.configure()
    node.spawn()
    until(node.status, lambda status: status.get("state") == "sealed")


def test_without_the_unseal_secret_the_credential_replaces_no_node(folder: pathlib.Path) -> None:
    with prepared(folder, "abc") as nodes:
        a, b, sealed = nodes
        nodes.found(a, b)
        before = a.members()
        b.stop()
        join_sealed(sealed, name="b")
        assert a.members().keys() == {"a", "b", "joining:b"} and a.members()["b"] == before["b"]

        # Revoking the credential withdraws its invitation.
        a.command("node", "revoke-credential")
        assert a.members() == before
        sealed.command("unseal", "--secret-file", "../secret", status=1)
        b.start()
        assert a.members() == before and not sealed.is_ready()


def test_a_node_that_returns_is_not_replaced_at_its_next_stop(folder: pathlib.Path) -> None:
    with prepared(folder, "abc") as nodes:
        a, b, late = nodes
        nodes.found(a, b)
        before = a.members()
        b.stop()
        join_sealed(late, name="b")
        b.start()
        b.stop()
        assert "withdrawn" in late.command("unseal", "--secret-file", "../secret", status=1)
        assert a.members() == before


def test_a_revocation_outlasts_a_move_to_another_prefix(folder: pathlib.Path) -> None:
    with prepared(folder, "ab") as nodes:
        a, b = nodes
        nodes.found(a)
        a.command("node", "revoke-credential")
        a.stop()
        a.command("move", "--to", nodes.etcd.location("other"))
        a.start()
        b.spawn()
        b.logs("the join credential was revoked")
        credential = new_credential()
        for node in nodes:
            node.set_credential(credential)
        b.wait_until_ready()


@pytest.mark.parametrize("call", ["fsync", "rename"])
@pytest.mark.parametrize("kind", ["node", "single server with its anchor elsewhere"])
def test_a_killed_initialization_can_be_repeated(folder: pathlib.Path, kind: str, call: str) -> None:
    key = new_kms_key()
    with Etcd(folder / "etcd") as etcd:
        for count in itertools.count(1):
            with Joiners(folder / "run", etcd, "a", prefix=f"run-{count}") as nodes:
                [node] = nodes
                if kind != "node":
                    node.settings |= {"cluster": {}, "cluster.join": {}, "anchor": {"file": "anchor"}}
                node.unseal_with_kms(key)
                nodes.set_secret(PASSPHRASE)
                killer = ["strace", "-f", "-o", "trace", "-e", call, "-e", f"inject={call}:signal=KILL:when={count}"]
                if node.init(killer).wait() == 0:
                    break
                assert "killed by SIGKILL" in (node.folder / "trace").read_text(), node.log()
                assert node.init().wait() == 0, f"after {call} {count}: {node.log()}"
                node.spawn()
                node.wait_until_ready()
                nodes.create_account(node)
                assert decrypts(node, encrypt(node))
            shutil.rmtree(folder / "run")
    assert count > 3
