"""Slots that a TPM holds, with swtpm."""

import os
import pathlib
import re

import pytest
from slots import Server
from swtpm import Swtpm

OTHER_TPM = "slot tpm: the slot was sealed to another TPM, or this TPM has been cleared; unseal with another slot"


@pytest.fixture
def server(server: Server, tpm: Swtpm) -> Server:
    """The TPM is the only source in `[seal]`."""
    server.configure(tpm=tpm)
    return server


def test_restarts_need_no_operator_and_leave_nothing_in_the_tpm(server: Server, tpm: Swtpm) -> None:
    server.add("tpm", "--tpm")
    assert server.restart() == "tpm"
    # Without --pcrs, the boot state does not matter.
    tpm.extend(7)
    assert server.restart() == "tpm"
    assert tpm.handles() == []


def test_neither_the_bus_nor_the_service_sees_the_secret(server: Server, tpm: Swtpm) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can read the memory of the server")
    server.add("tpm", "--tpm")
    memory = server.memory()
    assert server.restart() == "tpm"
    server.test("tpm")
    memory, traffic, seal = memory + server.memory(), tpm.traffic(), server.seal_file()

    secret = tpm.secret_in(seal.slots["tpm"].parameters)
    assert seal.open(seal.key_of("tpm", [secret]))
    assert secret not in traffic
    assert secret not in memory and secret.hex().encode() not in memory
    # Both searches do find what is there.
    assert secret in tpm.traffic()
    assert bytes(tpm.socket) in memory


def test_an_extended_pcr_keeps_the_server_sealed_until_the_next_boot(server: Server, tpm: Swtpm) -> None:
    server.add("tpm", "--tpm", "--pcrs", "7")
    tpm.extend(8)
    server.test("tpm")
    tpm.extend(7)
    server.restart_sealed("slot tpm: the TPM's PCRs have changed since the slot was sealed")
    server.unseal("initial")
    assert server.unsealed_by() == "initial"
    tpm.stop()
    tpm.start()
    server.test("tpm")


@pytest.mark.long
def test_hollow_protection_causes_warnings_until_their_remedies_are_applied(server: Server, tpm: Swtpm) -> None:
    tpm.extend(4)
    (tpm.folder / "separator").write_bytes(bytes(4))
    tpm.run("tpm2_pcrevent 3 separator")
    tpm.extend(16)
    tpm.run("tpm2_dictionarylockout --setup-parameters --max-tries 3 --recovery-time 0 --lockout-recovery-time 0")
    assert "warning" not in server.add("unattended", "--tpm", "--pcrs", "4")
    printed = server.add("hollow", "--tpm", "--pcrs", "3,4,7,16,17", "--ask-pin", secret="1234")
    causes = [
        "into PCR 3",
        "into PCR 7",
        "reset PCR 16",
        "into PCR 17",
        "does not count wrong PINs",
        "no lockout password",
    ]
    for warning, cause in zip(re.findall("warning: .*", printed), causes, strict=True):
        assert cause in warning
    (tpm.folder / "PASSWORD_FILE").write_text("the lockout password")
    for remedy in re.findall("`(tpm2_.*?)`", printed):
        tpm.run(remedy)
    with pytest.raises(OSError, match="authorization"):
        tpm.run("tpm2_dictionarylockout --clear-lockout")
    tpm.extend(7)
    assert "warning" not in server.add("sound", "--tpm", "--pcrs", "4,7", "--ask-pin", secret="1234")


@pytest.mark.long
def test_an_absent_tpm_is_named_and_tried_again(server: Server, tpm: Swtpm) -> None:
    server.add("tpm", "--tpm")
    tpm.stop()
    absent = f'the TPM device "{tpm.socket}" does not exist'
    assert absent in server.add("second", "--tpm", status=1)
    server.restart_sealed(absent)
    tpm.start()
    server.node.wait_until_ready()
    assert server.unsealed_by() == "tpm"


@pytest.mark.long
def test_after_a_cleared_tpm_the_next_source_unseals(server: Server, tpm: Swtpm) -> None:
    server.add("tpm", "--tpm")
    tpm.run("tpm2_clear")
    assert OTHER_TPM in server.test("tpm", status=1)
    server.restart_sealed(OTHER_TPM)
    server.configure(file="initial", tpm=tpm)
    server.node.wait_until_ready()
    assert server.unsealed_by() == "initial"


def test_shares_open_a_backup_on_a_machine_with_another_tpm(server: Server, folder: pathlib.Path) -> None:
    server.add("tpm", "--tpm")
    server.node.command("backup", str(folder / "backup"))
    accept = server.restore(folder / "backup")
    with Swtpm(folder / "other") as other:
        server.configure(tpm=other)
        server.restart_sealed(OTHER_TPM)
        server.unseal("initial", status=1)
        server.node.command(*accept)
        server.check_data()
        server.add("replacement", "--tpm")
        assert server.restart() == "replacement"


def test_a_pin_slot_needs_a_person_and_a_wrong_pin_counts_once(server: Server, tpm: Swtpm) -> None:
    server.add("tpm", "--tpm", "--ask-pin", secret="the right PIN")
    server.restart_sealed("run `strongroom unseal")
    assert tpm.failed_logins() == 0
    server.keep("tpm", "a wrong PIN")
    assert "the TPM rejected the PIN" in server.unseal_with_device("tpm", status=1)
    assert tpm.failed_logins() == 1
    server.keep("tpm", "the right PIN")
    server.unseal_with_device("tpm")
    assert server.unsealed_by() == "tpm"
    assert (tpm.failed_logins(), tpm.handles()) == (1, [])
    assert b"the right PIN" not in tpm.traffic()


@pytest.mark.long
def test_invalid_requests_name_their_cause_and_add_no_slot(server: Server, tpm: Swtpm) -> None:
    assert "numbers from 0 to 23" in server.add("tpm", "--tpm", "--pcrs", "24", status=2)
    for pin, cause in [("", "the file is empty"), ("a PIN ", "without white space around it")]:
        assert cause in server.add("tpm", "--tpm", "--ask-pin", secret=pin, status=1)
    tpm.stop()
    tpm.socket.write_text("not a TPM")
    assert "neither a character device nor a Unix socket" in server.add("tpm", "--tpm", status=1)
    assert tpm.socket.read_text() == "not a TPM"
    assert list(server.slots()) == ["initial"]
