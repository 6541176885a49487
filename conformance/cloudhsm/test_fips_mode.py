"""`enforce_fips_mode` restricts the FIPS clusters that are created under it, and no others."""

from collections.abc import Iterator

import pytest
from cluster import until
from fips_mode import check, restart
from slots import Server, running_server
from zones import Zones


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with running_server(tmp_path_factory.mktemp("f")) as server:
        yield server


def test_only_new_clusters_are_restricted(server: Server) -> None:
    existing = Zones(server.node.nodes, Mode="FIPS")
    restart(server, enforce=True)
    new = Zones(server.node.nodes, Mode="FIPS")
    for cluster in (existing, new):
        cluster.begin_everywhere()
        check(server, cluster, is_enforced=cluster is new)
    generate = "key generate-asymmetric-pair ec --curve ed25519 --public-label a --private-label b"
    assert "FIPS mode" in new.local(server.node).answer(generate, status=1)


@pytest.mark.parametrize(("mode", "enforce"), [("FIPS", True), ("FIPS", False), ("NON_FIPS", True)])
@pytest.mark.long
def test_a_backup_keeps_its_restrictions_under_the_other_setting(server: Server, mode: str, enforce: bool) -> None:
    restart(server, enforce=enforce)
    original = Zones(server.node.nodes, Mode=mode)
    original.begin_everywhere()
    backup = server.ask("back-up-hsms", cluster=original.id)["id"]
    restart(server, enforce=not enforce)
    clone = Zones(server.node.nodes, SourceBackupId=backup)
    until(clone.shown, lambda shown: shown["State"] != "CREATE_IN_PROGRESS")
    clone.add_hsm("us-east-1a")
    clone.keep_authority()
    for cluster in (original, clone):
        cluster.wait("ACTIVE", 1)
        check(server, cluster, is_enforced=enforce and mode == "FIPS")
