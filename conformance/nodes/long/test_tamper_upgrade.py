"""`destroy_slots` and `seal` on a server that can still be rolled back to version 0.3.0."""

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
        assert "upgrade finalize" in server.add("guarded", "--tpm", status=1)
        server.restart_sealed()
        server.unseal("initial")
        assert "upgrade finalize" in server.add("guarded", "--tpm", status=1)
        node.command("upgrade", "finalize", "--yes")
        assert "absent-device" in server.add("guarded", "--tpm", status=1)
        assert not list(node.data.glob("slot-key-*"))


def test_a_hold_that_the_running_server_does_not_know_is_explained(folder: pathlib.Path) -> None:
    with blank_server(folder) as server:
        node = server.node
        current, node.program = node.program, PREVIOUS_FORMAT.program()
        node.nodes.admit(node)
        node.program = current
        for flags in ([], ["--all"]):
            assert "not sealed: the running server is too old" in node.command("seal", *flags, status=1)
        assert node.status()["state"] == "open"
        server.restart()
        node.command("seal")
        server.wait_until_sealed("an operator sealed it")
