"""Conditions of etcd that take a minute or several nodes to provoke."""

import pathlib

from etcd import Etcd
from nodes import Nodes, running
from pages import free_ports

# Answers as etcd 3.6.9 does under `auth enable`, for a user without the role `root`.
DENYING_PROXY = """
listen etcd
    mode http
    timeout connect 5s
    timeout client 5m
    timeout server 5m
    bind 127.0.0.1:{port} proto h2
    acl compacts path /etcdserverpb.KV/Compact
    http-request return status 200 content-type application/grpc string - hdr grpc-status 7 if compacts
    server member 127.0.0.1:{member} proto h2
"""


def test_a_denied_compaction_is_announced(folder: pathlib.Path) -> None:
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        [port] = free_ports(1)
        nodes.start_haproxy(DENYING_PROXY.format(port=port, member=etcd.ports[0]), port)
        node = nodes.add("a")
        node.settings["cluster.etcd"] |= {"endpoints": f"127.0.0.1:{port}", "quota_bytes": 20_000_000}
        node.configure()
        nodes.admit(node)
        # A nearly full etcd is compacted after one minute instead of six.
        for number in range(17):
            etcd.control("put", f"/filler/{number}", stdin=b"x" * 1_000_000)
        node.reports("etcd_compaction_failing", "`root`", "--auto-compaction-retention")


def test_a_lone_survivor_names_the_remedy_for_each_stage(folder: pathlib.Path) -> None:
    with running(folder, "ab") as nodes:
        lost, [survivor] = nodes.leader(), nodes.followers()
        nodes.stop_etcd()
        lost.kill()
        survivor.reports("etcd_unavailable")
        survivor.reports("node_not_serving", "without etcd all nodes must answer")
        nodes.etcd.start()
        survivor.reports("node_not_serving", "only other nodes can confirm", "node resume")
        survivor.command("node", "resume")
        assert survivor.connect("kms").create_key()["KeyMetadata"]["Enabled"]
