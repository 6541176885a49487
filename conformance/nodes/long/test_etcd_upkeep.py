"""What happens to etcd over the years: its certificates expire, its members are replaced, and it becomes slow."""

import datetime
import pathlib
from collections.abc import Callable
from functools import partial

from cluster import until
from deployment import eventually
from etcd import DAY, Etcd
from nodes import Node, Nodes
from slow_relay import SlowRelay


def check_works(node: Node) -> None:
    kms = node.connect("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    ciphertext = kms.encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"text"


def test_certificates_are_announced_and_renewed_without_a_restart(folder: pathlib.Path) -> None:
    etcd = Etcd(folder / "etcd", tls=True, flags=["--peer-cert-file=peer.pem", "--peer-key-file=peer.key"])
    etcd.peers = [peer.replace("http:", "https:") for peer in etcd.peers]
    authority, soon = etcd.authority, 29 * DAY
    assert authority
    authority.issue("peer", soon)
    with etcd, Nodes(folder, etcd) as nodes:
        nodes.grow("a")
        [node] = nodes
        node.reports("etcd_certificate_expiring", "the peer certificate of etcd")
        authority.issue("peer", 31 * DAY)
        node.ends("etcd_certificate_expiring")
        issuers: list[tuple[Callable[[datetime.timedelta], None], str]] = [
            (partial(authority.issue, "a"), "the client certificate"),
            (partial(authority.issue, "member"), f"the certificate of etcd at 127.0.0.1:{etcd.ports[0]}"),
            (authority.renew, "the CA certificate"),
        ]
        for issue, cause in issuers:
            issue(soon)
            node.reports("etcd_certificate_expiring", cause)
            issue(-DAY)
            node.reports("etcd_certificate_expired", cause)
            issue(31 * DAY)
            node.ends("etcd_certificate_expired")

        authority.issue("a", -DAY)
        etcd.kill()
        etcd.start()
        until(lambda: node.status()["node"]["problem"] or "", lambda problem: "a.pem expired at" in problem)
        authority.issue("a")
        eventually(lambda: node.is_ready() and not node.status()["node"]["problem"])
        check_works(node)


def test_nodes_follow_members_that_are_replaced_one_by_one(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd", 3, flags=["--strict-reconfig-check=false"]) as etcd, Nodes(folder, etcd) as nodes:
        node = nodes.add("a")
        node.settings["cluster.etcd"]["endpoints"] = ",".join(f"127.0.0.1:{port}" for port in etcd.ports)
        node.configure()
        nodes.admit(node)

        def advice() -> str:
            return str(node.reports("etcd_endpoint_outdated", "no longer leads to a member")["next_step"])

        def replace(member: int) -> None:
            etcd.kill(member)
            node.reports("etcd_member_unreachable", f":{etcd.ports[member]}")
            etcd.move(member)
            until(advice, lambda text: f":{etcd.ports[member]}" in text)

        for member in range(3):
            replace(member)
        node.ends("etcd_member_unreachable")
        node.wait_until_ready()
        check_works(node)

        # A restart with the old configuration, an invitation and a move all find the new members.
        node.kill()
        node.start()
        other = nodes.add("b")
        nodes.admit(other)
        check_works(other)
        other.stop()
        node.settings["cluster.etcd"]["endpoints"] = advice().split('"')[1]
        node.stop()
        node.command("move", "--to", etcd.location("moved"))
        node.configure()
        node.start()
        assert not [one for one in node.status()["conditions"] if one["name"].startswith("etcd_")]


def test_a_long_lease_tolerates_a_slow_etcd(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd") as etcd, SlowRelay(etcd.ports[0], 1.6) as relay, Nodes(folder, etcd) as nodes:
        node = nodes.add("a")
        node.settings["cluster"]["lease_seconds"] = 20
        node.settings["cluster.etcd"]["endpoints"] = f"127.0.0.1:{relay.port}"
        node.configure()
        nodes.admit(node)
        for _ in range(3):
            check_works(node)
        assert not [one for one in node.status()["conditions"] if one["name"].startswith("etcd_")]
