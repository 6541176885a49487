"""Adding, testing and removing slots on one server."""

import hashlib
import pathlib
import shutil
import subprocess

import pytest
from audit_failures import expect_failure
from cluster import ZONES, Cluster, until
from seal_file import box, sized
from segment_files import read_plain
from slot_kills import interrupt_each_step
from slot_migration import Migration
from slot_releases import check_release
from slot_tokens import PIN, SoftToken
from slots import SHARES, WRONG_SECRET, Server, blank_server
from swtpm import Swtpm

MUST_REMAIN = "a tested passphrase or set of shares must remain"


@pytest.mark.long
def test_no_call_fails_while_the_server_moves_through_all_methods(
    own_server: Server, tpm: Swtpm, soft_token: SoftToken
) -> None:
    soft_token.start(PIN)
    Migration(own_server, tpm, soft_token).run("passphrase", "tpm", "pkcs11", "shares")


def test_a_removal_that_is_killed_at_any_step_happens_completely_or_not_at_all(server: Server) -> None:
    interrupt_each_step([server], "only", "remove")


@pytest.mark.parametrize(
    ("name", "source"),
    [pytest.param("80dc7dd-server", "backup", marks=pytest.mark.long), ("services/15d55315-server", "folder")],
)
def test_released_data_opens_unchanged_and_can_change_its_secret(folder: pathlib.Path, name: str, source: str) -> None:
    with blank_server(folder) as server:
        check_release(server, name, source)


@pytest.mark.long
def test_a_second_implementation_opens_every_slot(server: Server) -> None:
    server.add("shares", "--shares", "5", "--threshold", "3")
    server.add("passphrase", "--passphrase", secret="p\N{LATIN SMALL LETTER A WITH DIAERESIS}ssphrase of a test")
    seal, status = server.seal_file(), server.node.status()
    assert {name: slot.is_tested for name, slot in seal.slots.items()} == {
        "initial": True,
        "shares": False,
        "passphrase": False,
    }
    keys = [seal.key_of(name, server.parts(name)[-3:]) for name in seal.slots]
    contents, *others = map(seal.open, keys)
    assert contents and others == [contents] * 2
    assert contents.public_keys == [key.public_key().public_bytes_raw() for key in keys]
    assert (seal.version, contents.epoch) == (status["seal_version"], status["epoch"])
    assert not any(key in server.seal_path.read_bytes() for key in contents.public_keys)
    assert not seal.open(seal.key_of("shares", server.parts("shares")[:2]))


@pytest.mark.long
def test_an_old_seal_and_its_secret_open_no_later_domain_key(own_server: Server) -> None:
    server = own_server
    server.add("new", *SHARES)
    server.test("new")
    old = server.seal_file()
    old_key = old.key_of("initial", server.parts("initial"))
    known = old.open(old_key)
    assert known
    assert "replace it now" in server.remove("initial", by="new", allow_sealed_start=True)
    until(server.node.status, lambda status: status["store"]["surveyed"])
    server.node.command("domain", "rotate")
    server.node.command("domain", "retire", "1")

    new = server.seal_file()
    assert not new.open(old_key)
    assert not new.decrypt(known.seal_key)
    current = new.open(new.key_of("new", server.parts("new")))
    assert current and list(current.domain_keys) == [2]
    assert current.domain_keys[2] not in known.domain_keys.values()
    server.restart_sealed("its slot may have been removed")
    server.unseal("new")
    server.check_data()


def test_a_seal_from_before_a_removal_is_noticed(server: Server, folder: pathlib.Path) -> None:
    server.add("leaked", *SHARES)
    shutil.copy(server.seal_path, folder / "old")
    server.remove("leaked")
    server.stop()
    shutil.copy(server.seal_path, folder / "current")
    shutil.copy(folder / "old", server.seal_path)
    try:
        server.configure()
        server.restart_sealed()
        assert "hsm.seal is older than the anchor" in server.unseal("leaked", status=1)
        assert server.node.status()["anchor"]["fit"] == "seal-behind"
        assert not server.node.is_ready()
    finally:
        server.stop()
        shutil.copy(folder / "current", server.seal_path)


def test_a_new_hsm_refuses_a_removed_secret_until_the_configuration_is_edited(server: Server) -> None:
    server.add("old", *SHARES)
    server.configure(file="old")
    server.remove("old", allow_sealed_start=True)
    cluster = Cluster(server.node)
    hsm = cluster.add_hsm(ZONES[0])
    until(lambda: server.node.command("status"), lambda text: "[seal] does not unseal it" in text)
    server.configure(file="initial")
    cluster.wait("UNINITIALIZED", 1)
    server.node.client.delete_hsm(ClusterId=cluster.id, HsmId=hsm)
    until(cluster.shown, lambda shown: not shown["Hsms"])


def test_the_slot_of_auto_unseal_stays_until_another_source_works(server: Server, tpm: Swtpm) -> None:
    server.add("typed", "--passphrase", secret="the passphrase of auto-unseal")
    server.configure(file="typed")
    assert "--allow-sealed-start" in server.remove("typed", status=1)
    # A source that fails now may come back.
    server.configure(file="absent")
    assert "--allow-sealed-start" in server.remove("typed", status=1)
    server.configure(file="typed", tpm=tpm)
    server.add("tpm", "--tpm")
    server.remove("typed")
    assert "--allow-sealed-start" in server.remove("tpm", status=1)
    server.configure(file="initial", tpm=tpm)
    server.remove("tpm")
    assert server.restart() == "initial"


def test_the_last_tested_passphrase_or_shares_cannot_be_removed(server: Server, tpm: Swtpm) -> None:
    assert MUST_REMAIN in server.remove("initial", status=1)
    server.configure(tpm=tpm)
    server.add("tpm", "--tpm")
    server.test("tpm")
    server.add("untested", *SHARES)
    assert MUST_REMAIN in server.remove("initial", status=1)
    # The secret of another slot does not count as a test.
    shares = server.file("untested").read_text()
    server.keep("untested", server.file("initial").read_text())
    assert WRONG_SECRET in server.test("untested", status=1)
    assert not server.slots()["untested"]["tested"]
    server.keep("untested", shares)
    server.test("untested")
    assert server.slots()["untested"]["tested"]


def test_the_admin_socket_cannot_invent_redirect_or_replay_a_change(server: Server, tpm: Swtpm) -> None:
    def removal(name: str) -> bytes:
        return b"\3" + sized(name.encode())

    def prove(change: bytes, secrets: list[bytes]) -> bytes:
        challenge = bytes.fromhex(server.ask("new-challenge")["challenge"])
        key, nonce = challenge[:32], challenge[32:]
        purpose = b"strongroom proof v1" + nonce + hashlib.sha256(b"\1" + change).digest()
        return nonce + sized(box(key, purpose, bytes([len(secrets)]) + b"".join(map(sized, secrets)) + sized(b"")))

    def send(change: bytes, proof: bytes) -> str:
        answer = server.ask("change-slots", change=change.hex(), proof=proof.hex())
        return str(answer.get("reason", answer["answer"]))

    server.configure(tpm=tpm)
    server.add("tpm", "--tpm")
    server.add("target", *SHARES)
    change, shares = removal("target"), server.parts("initial")
    of_hardware = tpm.secret_in(server.seal_file().slots["tpm"].parameters)
    assert send(change, prove(change, [])) == WRONG_SECRET
    assert send(change, prove(change, [of_hardware])) == WRONG_SECRET
    assert "no longer valid" in send(change, prove(removal("tpm"), shares))
    proof = prove(change, shares)
    assert send(change, proof) == "slots-changed"
    server.add("target", *SHARES)
    assert "no longer valid" in send(change, proof)
    assert list(server.slots()) == ["initial", "tpm", "target"]


def test_changes_and_refusals_are_audited_without_secrets(server: Server) -> None:
    version = server.node.status()["seal_version"]
    server.add("audited", *SHARES)
    server.test("audited")
    server.remove("audited", by="audited")
    server.add("audited", *SHARES, by="audited", status=1)
    events = [event for event in server.events() if event["serviceEventDetails"]["slot"] == "audited"]
    found = []
    for event in events:
        details = event["serviceEventDetails"]
        found += [(event["eventName"], event.get("errorCode"), details.get("authorizedBy"), details.get("sealVersion"))]
    assert found == [
        ("AuthorizeSlotChange", None, "initial", str(version + 1)),
        ("AddSlot", None, "initial", str(version + 1)),
        ("OpenSlot", None, None, None),
        ("AuthorizeSlotChange", None, "audited", str(version + 2)),
        ("TestSlot", None, "audited", str(version + 2)),
        ("AuthorizeSlotChange", None, "audited", str(version + 3)),
        ("RemoveSlot", None, "audited", str(version + 3)),
        ("AuthorizeSlotChange", "SecretWrong", None, None),
    ]
    assert events[1]["serviceEventDetails"]["kind"] == "shares"
    expect_failure(server.node.data, "AuthorizeSlotChange", "SecretWrong")
    written = [server.node.folder / "server.log", *server.node.data.glob("audit/*.log")]
    for share in server.parts("initial") + server.parts("audited"):
        assert not any(form in read_plain(path) for path in written for form in (share, share.hex().encode()))


def test_invalid_requests_name_their_cause_and_change_nothing(server: Server) -> None:
    server.keep("one", server.file("initial").read_text().split()[0])
    server.keep("mistyped", server.file("initial").read_text()[:-10])
    before = server.seal_path.read_bytes()
    for printed, cause in [
        (server.add("initial", *SHARES, status=1), "a slot of this name exists"),
        (server.add("a/b", *SHARES, status=2), "letters, digits, dots, hyphens and underscores"),
        (server.add("new", status=2), "--passphrase"),
        (server.add("new", "--shares", "2", "--threshold", "3", status=1), "must not exceed --shares"),
        (server.add("new", *SHARES, "--ask-pin", status=2), "cannot be used with"),
        (server.add("new", *SHARES, secret="an unused passphrase", status=1), "needs --passphrase or --ask-pin"),
        (server.add("new", "--passphrase", secret="short", status=1), "at least 12 bytes"),
        (server.add("new", "--passphrase", secret="two lines\nof a passphrase", status=1), "must be one line"),
        (server.add("new", *SHARES, by="one", status=1), "too few shares"),
        (server.add("new", *SHARES, by="mistyped", status=1), "mistyped or truncated"),
        (server.remove("absent", status=1), "there is no such slot"),
        (server.test("absent", status=1), "there is no such slot"),
    ]:
        assert cause in printed
    command = [server.node.program, "slot", "add", "new", *SHARES, "--data", str(server.node.data)]
    command += ["--secret-file", str(server.file("initial"))]
    discarded = subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
    assert "the shares would be lost" in discarded.stderr
    assert server.seal_path.read_bytes() == before


@pytest.mark.long
def test_a_sealed_server_lists_its_slots_but_changes_none(server: Server) -> None:
    server.add("second", *SHARES)
    server.node.command("seal")
    until(server.node.status, lambda status: status["state"] == "sealed")
    assert server.slots()["second"]["details"] == "2 of 3 shares"
    assert "the server is sealed" in server.remove("second", status=1)
    # Shares of different slots do not add up.
    server.keep("mixed", "\n".join(server.file(name).read_text().split()[0] for name in ("initial", "second")))
    server.unseal("mixed")
    assert server.node.status()["state"] == "sealed"
    server.unseal("second")
    assert server.unsealed_by() == "second"
    assert "unsealed by  slot second" in server.node.command("status")
