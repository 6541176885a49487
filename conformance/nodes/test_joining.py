"""Nodes share one configuration, and join, unseal and initialize without an operator."""

import os
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from cluster import until
from joining import PASSPHRASE, Joiner, Joiners, decrypts, encrypt, new_credential, new_kms_key, prepared


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Joiners]:
    with prepared(folder, "abc") as nodes:
        yield nodes


def refusal(node: Joiner) -> str:
    """Returns why `serve` fails."""
    assert node.launch("serve").wait() == 1, node.log()
    assert not node.has_data()
    return node.log().splitlines()[-1]


def test_a_new_node_joins_and_a_wiped_one_replaces_itself(nodes: Joiners) -> None:
    a, b, _ = nodes
    nodes.initialize(a)
    b.spawn()
    b.logs("nothing listens there")
    a.start()
    ciphertext = encrypt(a)
    b.wait_until_ready()
    assert decrypts(b, ciphertext)
    status = b.status()["node"]
    assert (status["name"], status["zone"], status["address"]) == ("b", "zone-b", f"localhost:{b.link_port}")

    before = a.members()
    b.wipe()
    b.variables["STRONGROOM_NODE_ADDRESS"] = f"127.0.0.1:{b.link_port}"
    b.start()
    assert decrypts(b, ciphertext) and decrypts(a, encrypt(b))
    after = a.members()
    assert after.keys() == {"a", "b"} and after["b"] != before["b"]
    audit = until(lambda: a.command("audit", "list", "--json"), lambda log: log.count("InviteNode") == 2)
    assert nodes.credential not in audit + a.log() + b.log()


@pytest.mark.long
def test_bad_settings_are_refused_before_any_node_is_asked(nodes: Joiners) -> None:
    a, b, c = nodes
    a.set_credential("x" * 31)
    assert "openssl rand -hex 32" in refusal(a)
    a.set_credential(nodes.credential, 0o644)
    assert "chmod o-r" in refusal(a)
    (a.folder / "credential").unlink()
    assert "credential_file" in refusal(a)

    for setting, value, variable in [("name", "x", "NAME"), ("zone", "x", "ZONE"), ("advertise", "x:1", "ADDRESS")]:
        b.settings["cluster"][setting] = value
        b.configure()
        assert f"but STRONGROOM_NODE_{variable} is" in refusal(b)
        del b.settings["cluster"][setting]

    good = c.variables
    for variable, value in [("NAME", ""), ("NAME", "two words"), ("ZONE", "a/b"), ("ADDRESS", "0.0.0.0")]:
        c.variables = good | {f"STRONGROOM_NODE_{variable}": value}
        assert f"STRONGROOM_NODE_{variable}" in refusal(c)


def test_only_a_current_credential_admits_and_a_new_one_needs_no_restart(nodes: Joiners) -> None:
    a, b, _ = nodes
    nodes.found(a)
    b.set_credential(new_credential())
    b.spawn()
    b.logs("it has another join credential")

    a.command("node", "revoke-credential")
    until(lambda: a.command("audit", "list"), lambda log: "RevokeJoinCredential" in log)
    b.set_credential(nodes.credential)
    b.logs("the join credential was revoked")
    assert not b.has_data() and a.members().keys() == {"a"}

    credential = new_credential()
    for node in (a, b):
        node.set_credential(credential)
    b.wait_until_ready()
    assert decrypts(b, encrypt(a))


def test_a_node_does_not_replace_its_running_namesake(nodes: Joiners) -> None:
    a, b, _ = nodes
    nodes.found(a)
    before = a.members()
    b.variables["STRONGROOM_NODE_NAME"] = "a"
    b.spawn()
    b.logs("another node is called a")
    assert not b.has_data() and a.members() == before
    b.stop()
    b.variables["STRONGROOM_NODE_NAME"] = "b"
    b.start()


@pytest.mark.long
def test_empty_namesakes_wait_until_one_is_gone(nodes: Joiners) -> None:
    a, b, c = nodes
    nodes.initialize(a)
    c.variables["STRONGROOM_NODE_NAME"] = "b"
    for node in (b, c):
        node.spawn()
    for node in (b, c):
        node.logs("are all called b")
    a.start()
    assert a.members().keys() == {"a"}
    c.stop()
    b.wait_until_ready()


@pytest.mark.long
def test_both_kinds_of_invitation_bring_the_secret_for_another_kms(nodes: Joiners) -> None:
    a, b, c = nodes
    key = new_kms_key()
    for node in nodes:
        node.unseal_with_kms(key)
    nodes.initialize(a)
    a.command("encrypt-secret", "--secret-file", "../secret")
    a.start()
    ciphertext = encrypt(a)
    b.start()
    c.settings["cluster.join"] = {}
    c.configure()
    c.command("join", nodes.invite(b))
    c.start()
    assert decrypts(b, ciphertext) and decrypts(c, ciphertext)


def test_of_three_nodes_that_initialize_together_only_the_first_does(nodes: Joiners) -> None:
    a, *others = nodes
    nodes.set_secret(PASSPHRASE)
    runs = {node: node.init() for node in nodes}

    def start_those_that_have_finished() -> bool:
        for node in [node for node, run in runs.items() if run.poll() is not None]:
            assert runs.pop(node).returncode == 0, node.log()
            node.spawn()
        return not runs

    until(start_those_that_have_finished, bool)
    nodes.wait_until_ready()
    assert "was initialized" in a.log() and all("stays empty" in node.log() for node in others)
    assert [node.status()["upgrade"]["state"] for node in nodes] == ["finalized"] * 3
    nodes.create_account(others[0])
    ciphertext = encrypt(others[1])
    assert all(decrypts(node, ciphertext) for node in nodes)
    assert not any(word in node.log() for node in nodes for word in (PASSPHRASE, "AWS_SECRET_ACCESS_KEY"))

    a.stop()
    seal = (a.folder / "data/hsm.seal").read_bytes()
    assert a.init().wait() == 0 and "is already initialized" in a.log()
    assert (a.folder / "data/hsm.seal").read_bytes() == seal


@pytest.mark.long
def test_unseal_succeeds_whenever_auto_unseal_is_faster(nodes: Joiners) -> None:
    a, *_ = nodes
    nodes.initialize(a)
    secret, typed = nodes.folder / "secret", nodes.folder / "typed"
    shares = secret.read_text()
    secret.unlink()
    os.mkfifo(typed)
    a.spawn()
    command = [a.program, "unseal", "--config", "server.toml", "--secret-file", str(typed)]
    with subprocess.Popen(command, cwd=a.folder, stdout=subprocess.PIPE, text=True) as unseal:
        # The command opens the file once it has found the server sealed.
        with typed.open("w") as keyboard:
            nodes.set_secret(shares)
            a.wait_until_ready()
            keyboard.write(shares)
        assert unseal.communicate()[0] == "The server is already open.\n" and unseal.returncode == 0

    for _ in range(3):
        a.stop()
        a.spawn()
        a.command("unseal", "--secret-file", str(secret))
        nodes.invite(a)
