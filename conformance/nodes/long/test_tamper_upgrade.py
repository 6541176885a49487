"""`destroy_slots` on a server of stored version 1."""

import pathlib

from previous_release import PREVIOUS_FORMAT
from sensors import add_sensor
from slots import blank_server


def test_a_destroyable_slot_waits_for_the_upgrade_to_be_finalized(folder: pathlib.Path) -> None:
    with blank_server(folder) as server:
        node = server.node
        current, node.program = node.program, PREVIOUS_FORMAT.program()
        node.nodes.admit(node)
        node.program = current
        node.settings |= {"seal": {}, "seal.tpm": {"device": str(folder / "absent-device")}}
        add_sensor(node, destroy_slots=True)
        server.restart_sealed()
        server.unseal("initial")
        assert "upgrade finalize" in server.add("guarded", "--tpm", status=1)
        node.command("upgrade", "finalize", "--yes")
        assert "absent-device" in server.add("guarded", "--tpm", status=1)
        assert not list(node.data.glob("slot-key-*"))
