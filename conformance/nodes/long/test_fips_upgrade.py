"""`enforce_fips_mode` on a server of stored version 1."""

import pathlib

import pytest
from botocore.exceptions import ClientError
from fips_mode import check, restart
from previous_release import PREVIOUS_FORMAT
from slots import blank_server
from zones import Zones


def test_enforcement_waits_for_the_upgrade_to_be_finalized(folder: pathlib.Path) -> None:
    with blank_server(folder) as server:
        node = server.node
        current, node.program = node.program, PREVIOUS_FORMAT.program()
        node.nodes.admit(node)
        node.program = current
        server.restart()
        existing = Zones(node.nodes, Mode="FIPS")
        existing.begin_everywhere()
        check(server, existing, is_enforced=False)
        restart(server, enforce=True)
        with pytest.raises(ClientError, match="upgrade finalize"):
            Zones(node.nodes, Mode="FIPS")
        Zones(node.nodes, Mode="NON_FIPS")
        node.command("upgrade", "finalize", "--yes")
        Zones(node.nodes, Mode="FIPS")
        existing.wait("ACTIVE", 1)
        check(server, existing, is_enforced=False)
