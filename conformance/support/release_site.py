"""Servers with a token, a TPM, a disk listener, a trail destination and, in a cluster, a join port.

From stored version 2 on, they also have a journal and a KMIP socket, and from version 3 on a Vault port.
"""

import pathlib
import shutil
import uuid

from cluster import until
from joining import new_credential
from kmip_service import SOCKET
from nodes import ACCOUNT, Node, Nodes
from pages import free_ports
from slot_tokens import PIN, SoftToken
from swtpm import Swtpm

TOKEN_CLUSTER = "cluster-vendortoken"
TPM_STATE = "tpm2-00.permall"


class Equipment:
    """The devices that the nodes share. They start with the state in the folder `devices`, if it exists."""

    def __init__(self, nodes: Nodes, store_version: int) -> None:
        self.store_version = store_version
        self.saved, self.trails = nodes.folder / "devices", nodes.folder / "trails"
        self.token = nodes.enter_context(SoftToken(nodes.folder / "token"))
        self.tpm = nodes.enter_context(Swtpm(nodes.folder / "tpm"))
        if self.saved.exists():
            shutil.rmtree(self.token.storage)
            shutil.copytree(self.saved / "tokens", self.token.storage)
            self.tpm.stop()
            shutil.copy(self.saved / TPM_STATE, self.tpm.folder)
            self.tpm.start()
        self.token.start(PIN)
        (self.trails / "audit").mkdir(parents=True)
        write_private(nodes.folder / "credential", new_credential())

    def attach(self, node: Node) -> Node:
        disks, join, vault = (f"127.0.0.1:{port}" for port in free_ports(3))
        node.settings |= {
            "seal.tpm": {"device": str(self.tpm.socket)},
            "seal.pkcs11": {"socket": str(self.token.socket)},
            "[token]": {"cluster_id": TOKEN_CLUSTER, "account": ACCOUNT, "socket": str(self.token.socket)},
            "disks": {"listen": disks, "url": f"http://{disks}"},
            "delivery": {"folder": str(self.trails), "interval_seconds": 1},
        }
        if self.store_version > 1:
            node.settings["backup"] = {"folder": "../target", "journal": "required"}
            node.settings["[service]"] = {"principal": f"{ACCOUNT}.kmip.amazonaws.com", "socket": SOCKET}
        if self.store_version > 2:
            node.settings["vault"] = {"listen": vault}
        if node.settings["cluster"]:
            node.settings["cluster.join"] = {"listen": join, "nodes": [join], "credential_file": "../credential"}
        node.configure()
        return node

    def save(self) -> None:
        shutil.copytree(self.token.storage, self.saved / "tokens")
        shutil.copy(self.tpm.folder / TPM_STATE, self.saved)


def write_private(path: pathlib.Path, text: str) -> None:
    new = path.with_suffix(".new")
    new.touch(0o600)
    new.write_text(text)
    new.replace(path)


def disk_command(node: Node, *words: str) -> str:
    root = node.nodes.root
    keys = {"AWS_ACCESS_KEY_ID": root["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": root["SecretAccessKey"]}
    return node.run(node.program, "disk", *words, status=0, **keys)


def revoke_credential(node: Node) -> str:
    """Revokes and replaces the join credential, and returns the revoked one."""
    path = node.nodes.folder / "credential"
    revoked = path.read_text()
    node.command("node", "revoke-credential")
    write_private(path, new_credential())
    return revoked


def applicant(inviter: Node) -> Node:
    """A node without data that asks `inviter` for an invitation when it starts. The cluster does not list it."""
    node = Node(inviter.nodes, uuid.uuid4().hex[:6])
    inviter.nodes.callback(node.kill)
    node.program = inviter.program
    node.settings["cluster.join"] = inviter.settings["cluster.join"] | {"listen": f"127.0.0.1:{free_ports(1)[0]}"}
    node.configure()
    return node


def check_revoked(inviter: Node, credential: str) -> None:
    """The credential admits no node, even if an operator puts it back on both sides."""
    path, node = inviter.nodes.folder / "credential", applicant(inviter)
    current = path.read_text()
    write_private(path, credential)
    node.spawn()
    until(node.log, lambda log: "the join credential was revoked" in log or (node.data / "hsm.seal").exists())
    node.kill()
    assert not (node.data / "hsm.seal").exists(), node.log()
    write_private(path, current)
