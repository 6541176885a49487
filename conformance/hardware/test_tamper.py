"""Seal holds, tamper sensors and `zeroize`. long/test_tamper_cases.py has clusters, standbys and faults."""

import pathlib
import shutil

import pytest
from audit_failures import expect_failure
from botocore.exceptions import ClientError
from deployment import eventually
from sensors import INTRUSION, add_sensor, audited
from slots import Server, blank_server
from swtpm import Swtpm
from zones import Signer, SigningKey, Zones


def test_an_alarm_stops_all_calls_until_a_person_unseals(own_server: Server) -> None:
    server, node = own_server, own_server.node
    sensor = add_sensor(node, "absent")
    server.restart()
    node.reports("tamper_sensor_unreadable", "absent cannot be read: it does not exist")
    server.check_data()
    zones = Zones(node.nodes)
    zones.begin_everywhere()
    with zones.local(node).session("alice") as session:
        key = SigningKey(session)
        signer = Signer(session, key)
        signer.start()
        try:
            signer.expect_progress()
            sensor.write_text("1\n")
            eventually(lambda: signer.failure)
        finally:
            signer.stop()
        with pytest.raises(ClientError):
            server.check_data()
    eventually(lambda: not node.hsm_processes())
    node.reports("tamper_alarm", sensor.name)
    assert "reports an intrusion" in server.unseal("initial", status=1)

    eventually(lambda: audited(node, "TamperAlarm"))
    # An alarm that the hold still lists would be audited again after the kill.
    eventually(lambda: "unaudited" not in (node.data / "seal.hold").read_text())
    sensor.write_text("0\n")
    node.kill()
    server.restart_sealed(INTRUSION)
    node.reports("tamper_alarm", sensor.name)
    assert not node.hsm_processes()
    server.unseal("initial")
    server.check_data()
    zones.wait("ACTIVE", 1)
    with zones.local(node).session("alice") as session:
        key.sign(session)
    node.ends("tamper_alarm")
    assert server.restart() == "initial"
    assert [event["slotKeys"] for event in audited(node, "TamperAlarm")] == ["kept"]
    assert [INTRUSION in event["cause"] for event in audited(node, "EndSealHold")] == [True]
    node.command("audit", "verify")


def test_a_hold_outlasts_restarts_and_too_few_shares(own_server: Server) -> None:
    server = own_server
    server.node.command("seal")
    server.restart_sealed("an operator sealed it")
    assert server.offer([b"wrong", server.parts("initial")[0]]) == {"secret-wrong", "share-accepted"}
    server.restart_sealed("an operator sealed it")
    server.unseal("initial")
    assert server.restart() == "initial"
    assert len(audited(server.node, "BeginSealHold")) == 1


def test_an_alarm_that_a_slot_survives_is_a_failure(own_server: Server, tpm: Swtpm) -> None:
    server, node = own_server, own_server.node
    server.configure(tpm=tpm)
    server.add("old", "--tpm")
    sensor = add_sensor(node, destroy_slots=True)
    assert server.restart() == "old"
    sensor.write_text("1\n")
    expect_failure(node.data, "TamperAlarm", "SlotsNotDestroyed")
    assert audited(node, "TamperAlarm")[0]["slotKeys"] == "not all destroyed: slot old survives"


def test_an_alarm_before_the_start_destroys_the_slot_in_every_copy_of_the_seal(own_server: Server, tpm: Swtpm) -> None:
    server, node = own_server, own_server.node
    server.configure(tpm=tpm)
    server.add("old", "--tpm")
    sensor = add_sensor(node, destroy_slots=True)
    assert server.restart() == "old"
    node.reports("slot_not_destroyable", "slot old")
    server.add("guarded", "--tpm")
    server.add("attended", "--tpm", "--ask-pin", secret="a PIN")
    server.test("guarded")
    server.remove("old")
    node.ends("slot_not_destroyable")
    assert server.restart() == "guarded"

    server.stop()
    [key_file] = node.data.glob("slot-key-*")
    seal = server.seal_path.read_bytes()
    with key_file.open("rb") as blocks:
        sensor.write_text("1\n")
        node.spawn()
        eventually(lambda: "tamper alarm" in node.log())
        server.wait_until_sealed(INTRUSION)
        assert blocks.read() == bytes(32) and not key_file.exists()
    assert server.seal_path.read_bytes() == seal
    assert "destroyed" in server.slots()["guarded"]["details"]
    sensor.write_text("0\n")
    assert "only a passphrase or shares" in server.unseal_with_device("attended", status=1)
    server.unseal("initial")
    node.reports("auto_unseal_failing", "slot guarded was destroyed")
    server.restart_sealed("destroyed the slot")
    assert "destroyed the slot" in server.unseal_with_device("guarded", status=1)
    server.unseal_with_device("attended")
    server.check_data()
    # What the TPM returns is not enough.
    sealed = server.seal_file()
    value = tpm.secret_in(sealed.slots["guarded"].parameters[len(b"SRSKEY\1") + 16 :])
    assert not sealed.open(sealed.key_of("guarded", [value]))


def test_zeroize_erases_a_stopped_server_after_a_confirmation(own_server: Server) -> None:
    server, node = own_server, own_server.node
    assert "stop the server first" in node.command("zeroize", "--yes", status=1)
    server.stop()
    assert "nothing was erased; pass --yes" in node.command("zeroize", status=1)
    shutil.copyfile(server.seal_path, node.data / "hsm.seal.new")
    (node.data / "journal-next").write_text("rows")
    copy, content = node.folder / "copy", server.seal_path.read_bytes()
    copy.write_bytes(content)
    link = node.data / "hsm.seal.backup"
    for create in (link.symlink_to, link.hardlink_to):
        create(copy)
        assert f"{link.name}; remove these links" in node.command("zeroize", "--yes", status=1)
        assert copy.read_bytes() == server.seal_path.read_bytes() == content
        link.unlink()
    with server.seal_path.open("rb") as seal, (node.data / "store.db").open("rb") as store:
        assert "the unseal secret in" in node.command("zeroize", "--yes")
        assert set(seal.read()) == set(store.read()) == {0}
    assert not [*node.data.glob("hsm.seal*"), *node.data.glob("store.db*"), *node.data.glob("journal-next")]
    assert server.file("initial").exists()
    node.command("zeroize", "--yes")
    node.command("audit", "verify")
    for command in ("serve", "init"):
        assert "was erased by `strongroom zeroize`" in node.command(command, status=1)


@pytest.mark.long
def test_the_configuration_check_reads_the_sensors(folder: pathlib.Path) -> None:
    with blank_server(folder) as server:
        node = server.node
        node.nodes.initialize(node)
        sensor = add_sensor(node)
        assert "[tamper]" not in node.command("config", "check")
        for content, warning in [("1", "reports an intrusion"), ("", "neither 0 nor 1"), ("41000", "neither 0 nor 1")]:
            sensor.write_text(content)
            assert warning in node.command("config", "check")
        add_sensor(node, destroy_slots=True)
        assert "which an alarm never destroys" in node.command("serve", status=1)
        node.settings["tamper"] = {"sensors": []}
        node.configure()
        assert "must list 1 to 16 files" in node.command("serve", status=1)
