"""A node that others reach, but that cannot reach them, stops serving, and the others go on."""

import os
import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from cluster import until
from etcd import Etcd
from nodes import Node, Nodes, partition
from relay import Relay

# The relays through which each node reaches the others.
Outgoing = dict[Node, list[Relay]]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("n")
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        yield nodes


@pytest.fixture(scope="module")
def outgoing(nodes: Nodes) -> Outgoing:
    if b"INTERP" not in subprocess.check_output(["readelf", "--program-headers", os.environ["STRONGROOM"]]):
        pytest.skip("a static program ignores LD_PRELOAD; `cargo xtask prove long/nodes` runs this test")
    library, source = nodes.folder / "redirect.so", pathlib.Path(__file__).with_name("redirect.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    outgoing: Outgoing = {nodes.add(name): [] for name in "abc"}
    for node, relays in outgoing.items():
        relays += [nodes.enter_context(Relay(other.link_port)) for other in nodes if other is not node]
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("LD_PRELOAD", str(library))
            patch.setenv("REDIRECTS", " ".join(f"{relay.target}:{relay.port}" for relay in relays))
            nodes.admit(node)
    return outgoing


@pytest.mark.parametrize("role", ["follower", "leader"])
@pytest.mark.long
def test_only_the_node_without_outgoing_links_stops(nodes: Nodes, outgoing: Outgoing, role: str) -> None:
    nodes.wait_until_ready()
    faulty = nodes.leader() if role == "leader" else nodes.followers()[0]
    with partition(outgoing[faulty]):
        until(lambda: [node for node in nodes if not node.is_ready()], lambda stopped: stopped == [faulty])
        for node in set(nodes) - {faulty}:
            assert node.connect("kms").create_key()["KeyMetadata"]["Enabled"]
        assert not faulty.is_ready()
    nodes.wait_until_ready()
    assert faulty.connect("kms").create_key()["KeyMetadata"]["Enabled"]


@pytest.mark.long
def test_a_change_that_cannot_be_forwarded_closes_its_connection(nodes: Nodes, outgoing: Outgoing) -> None:
    """The client's retry then reaches another node, even through a load balancer that passes TCP through."""
    nodes.wait_until_ready()
    faulty = nodes.followers()[0]
    kms = faulty.connect("kms")
    with partition(outgoing[faulty]), pytest.raises(ClientError, match="Internal") as caught:
        kms.create_key()
    assert caught.value.response["ResponseMetadata"]["HTTPHeaders"]["connection"] == "close"
