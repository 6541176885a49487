"""The last uses of access keys, roles, keys and secrets outlast stops, crashes, nodes and restores."""

import pathlib
from collections.abc import Iterator

import dev_server
import pytest
from botocore.exceptions import ClientError
from cluster import until
from journal_site import Site, destroy, new_key
from last_uses import Application, wait_for_first_uses
from nodes import REGION


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with Site(folder) as site:
        yield site


@pytest.mark.long
def test_a_single_server_keeps_them_across_a_crash_a_stop_and_a_restore(site: Site) -> None:
    node = site.begin(site.single("a"))
    live, unused = Application(node, "live"), Application(node, "unused")
    live.use(node)
    wait_for_first_uses(node)
    node.kill()
    node.start()
    # The date of a secret is stored by another job.
    assert all(live.last_uses(node)[:3])

    live.use(node)
    expected = live.last_uses(node)
    node.stop()
    node.start()
    assert all(expected) and live.last_uses(node) == expected

    new_key(node)
    destroy(node)
    restored = site.restored("b")
    assert live.last_uses(restored) == expected and not any(unused.last_uses(restored))


@pytest.mark.long
def test_a_cluster_keeps_the_uses_and_explains_the_denials_of_a_lost_node(site: Site) -> None:
    site.etcd.start()
    site.grow("abc")
    leader, (lost, other) = site.leader(), site.followers()
    live = Application(leader, "live")
    live.use(lost)
    with pytest.raises(ClientError) as denied:
        dev_server.client(lost.endpoint, "kms", live.access_key, REGION).list_keys()
    request = denied.value.response["ResponseMetadata"]["RequestId"]
    assert "was denied kms:ListKeys" in other.command("explain", "--request", request)
    wait_for_first_uses(leader)
    until(lambda: live.last_uses(leader), all)
    destroy(lost)
    new_key(leader)
    assert all(live.last_uses(other))
    assert "was denied kms:ListKeys" in other.command("explain", "--request", request)
