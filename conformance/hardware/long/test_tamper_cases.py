"""Tamper alarms: their speed, faults of sensors, disks and starts, linked copies, clusters and standbys."""

import os
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from deployment import eventually
from journal_site import Site, assert_decrypts, encrypt, new_key
from nodes import running
from seal_file import box
from sensors import INTRUSION, add_sensor, audited
from slot_tokens import LABEL, PIN, SoftToken
from slots import WRONG_SECRET, Server, blank_server
from small_disk import SmallDisk
from standbys import catch_up, create_standby, promote
from swtpm import Swtpm
from zones import Signer, SigningKey, Zones

RESPONSE_SECONDS_MAX = 2


def test_an_alarm_stops_all_calls_within_two_seconds(own_server: Server) -> None:
    server, node = own_server, own_server.node
    sensor = add_sensor(node)
    server.restart()
    kms, zones = node.connect("kms"), Zones(node.nodes)
    kms.decrypt(CiphertextBlob=server.ciphertext)
    zones.begin_everywhere()
    with zones.local(node).session("alice") as session:
        signer = Signer(session, SigningKey(session))
        signer.start()
        try:
            signer.expect_progress()
            start = time.monotonic()
            sensor.write_text("1")
            eventually(lambda: signer.failure)
            with pytest.raises(ClientError):
                kms.decrypt(CiphertextBlob=server.ciphertext)
            assert time.monotonic() - start < RESPONSE_SECONDS_MAX
        finally:
            signer.stop()


def test_the_server_refuses_a_device_during_a_hold(own_server: Server, tpm: Swtpm) -> None:
    server = own_server
    server.configure(tpm=tpm)
    server.add("tpm", "--tpm")
    server.node.command("seal")
    server.wait_until_sealed("an operator sealed it")
    secret = tpm.secret_in(server.seal_file().slots["tpm"].parameters)
    sealed = box(bytes.fromhex(server.ask("status")["exchange_key"]), b"strongroom unseal v1", secret)
    assert "only a passphrase or shares" in server.ask("unseal", sealed=sealed.hex())["reason"]
    server.wait_until_sealed("an operator sealed it")
    server.unseal("initial")
    assert server.restart() == "tpm"


def test_a_start_that_fails_still_responds_and_the_slot_can_be_replaced(own_server: Server, tpm: Swtpm) -> None:
    server, node = own_server, own_server.node
    server.configure(tpm=tpm)
    sensor = add_sensor(node, destroy_slots=True)
    assert "Restart the server" in server.add("guarded", "--tpm")
    assert sensor.name not in node.command("status")
    server.stop()
    seal = server.seal_path.read_bytes()
    server.seal_path.write_bytes(b"damaged")
    sensor.write_text("1")
    for _ in range(2):
        node.command("serve", status=1)
    assert not list(node.data.glob("slot-key-*"))
    sensor.write_text("0")
    server.seal_path.write_bytes(seal)
    server.restart_sealed(INTRUSION)
    eventually(lambda: audited(node, "TamperAlarm"))
    eventually(lambda: "unaudited" not in (node.data / "seal.hold").read_text())
    server.restart_sealed(INTRUSION)
    server.unseal("initial")
    [alarm] = audited(node, "TamperAlarm")
    assert alarm["slotKeys"] == "not all destroyed: cannot check the slots in hsm.seal: it is damaged"
    assert f"{alarm['sensor']} {INTRUSION} at {alarm['alarmTime']}" in audited(node, "EndSealHold")[0]["cause"]
    node.reports("auto_unseal_failing", "slot guarded was destroyed")

    assert "opens no backup" in server.remove("guarded")
    assert "A tamper alarm destroys it" in server.add("guarded", "--tpm")
    server.test("guarded")
    node.ends("auto_unseal_failing")
    assert f"{sensor.name}; an alarm seals and destroys slots" in node.command("status")
    server.add("spare", "--tpm")
    assert "opens no backup" in server.remove("spare")
    server.add("phrase", "--passphrase", secret="the right passphrase of this slot")
    server.keep("wrong", "not the passphrase of any slot")
    assert WRONG_SECRET in server.add("refused", "--tpm", by="wrong", status=1)
    assert "still opens earlier backups" in server.remove("phrase")
    assert len(list(node.data.glob("slot-key-*"))) == 1
    assert server.restart() == "guarded"


def test_erasing_keeps_and_reports_other_copies(own_server: Server, tpm: Swtpm) -> None:
    server, node = own_server, own_server.node
    server.configure(tpm=tpm)
    sensor = add_sensor(node, destroy_slots=True)
    server.add("guarded", "--tpm")
    server.restart()
    server.stop()
    [key_file] = node.data.glob("slot-key-*")
    copies = [node.folder / "unseal", node.folder / "unseal.credential", node.data / "unseal.encrypted"]
    for copy in copies:
        copy.write_text("a former secret")
        assert f"{copy.name}; move it off this machine" in node.command("config", "check")
    (node.data / "slot-key-link").symlink_to(copies[0])
    for file in (key_file, node.data / "seal.free"):
        copies.append(node.folder / file.name)
        copies[-1].hardlink_to(file)
    contents = [copy.read_bytes() for copy in copies]
    sensor.write_text("1")
    server.restart_sealed(INTRUSION)
    eventually(lambda: audited(node, "TamperAlarm"))
    [alarm] = audited(node, "TamperAlarm")
    assert "the linked copy remains" in alarm["slotKeys"]
    assert not list(node.data.glob("slot-key-*"))
    assert [copy.read_bytes() for copy in copies] == contents

    server.stop()
    obstacle = node.data / "hsm.seal.folder"
    obstacle.mkdir()
    assert "incomplete" in node.command("zeroize", "--yes", status=1)
    assert "partly erased" in node.command("serve", status=1)
    obstacle.rmdir()
    assert "unseal, which opens every backup" in node.command("zeroize", "--yes")


def test_a_hanging_sensor_blocks_neither_the_server_nor_another_sensor(own_server: Server) -> None:
    server, node = own_server, own_server.node
    os.mkfifo(node.folder / "hanging")
    sensor = add_sensor(node, "hanging")
    assert server.restart() == "initial"
    node.reports("tamper_sensor_unreadable", "does not answer")
    assert "does not answer" in node.command("config", "check")
    sensor.write_text("1")
    server.wait_until_sealed(node.reports("tamper_alarm")["cause"])
    # The remedy for a sensor that cannot be reset.
    node.settings["tamper"] = {}
    node.configure()
    server.restart_sealed(INTRUSION)
    server.unseal("initial")
    server.check_data()


def test_alarms_during_changes_lose_no_key(own_server: Server) -> None:
    server, node = own_server, own_server.node
    sensor = add_sensor(node)
    server.restart()
    kms = node.connect("kms")
    created: list[str] = []

    def create_until_refused() -> None:
        with pytest.raises(ClientError):
            while True:
                created.append(kms.create_key()["KeyMetadata"]["Arn"])

    for _ in range(10):
        created.clear()
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(create_until_refused) for _ in range(4)]
            eventually(lambda: created)
            sensor.write_text("1")
            for writer in writers:
                writer.result()
        sensor.write_text("0")
        server.unseal("initial")
        for key in created:
            kms.encrypt(KeyId=key, Plaintext=b"kept")
    assert len(audited(node, "TamperAlarm")) == 10
    node.ends("crash_loop")


def test_an_alarm_on_a_full_disk_is_held_and_audited(folder: pathlib.Path) -> None:
    with blank_server(folder) as server:
        node = server.node
        disk = node.nodes.enter_context(SmallDisk(node.folder / "disk", 160))
        node.program = disk.program
        node.settings[""]["data"] = "disk/data"
        sensor = add_sensor(node)
        node.nodes.admit(node)
        server.encrypt()
        with disk.kept_full():
            sensor.write_text("1")
            eventually(lambda: "tamper alarm" in node.log())
            eventually(lambda: audited(node, "TamperAlarm"))
            node.kill()
        disk.free()
        sensor.write_text("0")
        node.spawn()
        node.reports("tamper_alarm", sensor.name)
        server.unseal("initial")
        server.check_data()
        # The kill can repeat the record.
        assert len({alarm["alarmTime"] for alarm in audited(node, "TamperAlarm")}) == 1
        assert INTRUSION in audited(node, "EndSealHold")[0]["cause"]


def test_an_alarm_affects_only_its_node(folder: pathlib.Path, soft_token: SoftToken) -> None:
    soft_token.start(PIN)
    with running(folder) as nodes:
        sensors = {}
        for node in nodes:
            server = Server(node)
            server.configure(token=soft_token)
            sensors[node] = add_sensor(node, destroy_slots=True)
            server.add(node.name, "--pkcs11", f"pkcs11:token={LABEL};object=seal")
            assert server.restart() == node.name
        leader, (second, third) = Server(nodes.leader()), map(Server, nodes.followers())
        leader.encrypt()
        third.ciphertext = leader.ciphertext
        sensors[leader.node].write_text("1")
        leader.node.reports("tamper_alarm")
        assert "on another node" in leader.node.command("seal", "--all", status=1)
        new_key(nodes.leader())
        third.node.wait_until_ready()
        third.check_data()
        assert second.restart() == second.node.name
        second.node.ends("tamper_alarm")

        sensors[leader.node].write_text("0")
        leader.unseal("initial")
        leader.check_data()
        assert "destroyed the slot" in leader.test(leader.node.name, status=1)
        leader.remove(leader.node.name)

        second.node.command("seal", "--all")
        for server in (second, third):
            server.restart_sealed("an operator sealed it")
            assert "or run `strongroom unseal --config" in server.node.command("seal", "--all", status=1)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda server: server.unseal("initial"), (leader, second, third)))
        second.node.command("node", "remove", leader.node.name)
        leader.stop()
        leader.node.command("zeroize", "--yes")
        assert not list(leader.node.data.rglob("store.db*"))
        third.check_data()

        third.stop()
        assert f"unseal themselves: {third.node.name} (" in second.node.command("seal", "--all", status=1)


def test_a_standby_has_its_own_alarms(folder: pathlib.Path) -> None:
    with Site(folder) as site:
        main, standby = site.single("a"), site.single("b")
        main_sensor, standby_sensor = add_sensor(main), add_sensor(standby)
        site.begin(main)
        create_standby(standby)
        standby_sensor.write_text("1")
        standby.reports("tamper_alarm")
        ciphertext = encrypt(main, new_key(main))
        assert "sealed" in standby.command("promote", "--yes", status=1)
        standby_sensor.write_text("0")
        Server(standby).unseal("initial")
        catch_up(standby, main)

        main_sensor.write_text("1")
        main.reports("tamper_alarm")
        promote(standby)
        assert Server(standby).restart() == "initial"
        assert_decrypts(standby, ciphertext)
