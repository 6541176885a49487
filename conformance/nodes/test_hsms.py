"""The HSMs of one CloudHSM cluster on three nodes, through PKCS#11 and the CloudHSM CLI."""

import collections
import contextlib
import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import nodes as cluster_nodes
import pytest
from botocore.exceptions import ClientError
from cluster import PASSWORD, until
from cryptoki import CryptokiError, Rv, Session, Template, fails
from hsm_uses import events, gaps, totals
from nodes import Nodes, partition
from pkcs11 import Attribute
from zones import ADMIN, USER, Machine, Signer, SigningKey, Zones

ALL_ACTIVE = {"a": "ACTIVE", "b": "ACTIVE", "c": "ACTIVE"}
INCORRECT, LOCKED = (f"C_Login returned {rv:#x}" for rv in (Rv.PIN_INCORRECT, Rv.PIN_LOCKED))
DEVICE_ERROR = "returned 0x30"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    with cluster_nodes.running(tmp_path_factory.mktemp("hsms"), relays=True) as nodes:
        yield nodes


@pytest.fixture(scope="module")
def created(nodes: Nodes) -> Zones:
    zones = Zones(nodes)
    zones.begin_everywhere()
    return zones


@pytest.fixture
def zones(created: Zones) -> Zones:
    wait_for_all(created)
    return created


def wait_for_all(zones: Zones) -> None:
    zones.nodes.wait_until_ready()
    until(lambda: zones.states(zones.nodes.all[0]), lambda states: states == ALL_ACTIVE)


def new_key(session: Session, value: bytes = bytes(32)) -> int:
    return session.import_key(value, {Attribute.TOKEN: True, Attribute.LABEL: value.hex().encode()})


def guess_everywhere(zones: Zones, user: str, role: int) -> collections.Counter[str]:
    """Sends ten wrong passwords to each node, all at once, and counts the errors."""

    def guess(session: Session) -> str:
        with pytest.raises(CryptokiError) as caught:
            session.call("Login", role, f"{user}:wrong {sessions.index(session)}".encode())
        return str(caught.value)

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(30) as pool:
        machines = [zones.remote(node) for node in zones.nodes]
        sessions = [stack.enter_context(machine.session()) for machine in machines * 10]
        return collections.Counter(pool.map(guess, sessions))


def test_each_hsm_runs_in_its_zone(nodes: Nodes, zones: Zones) -> None:
    ids = {hsm["AvailabilityZone"][-1]: hsm["HsmId"] for hsm in zones.shown()["Hsms"]}
    for node in nodes:
        assert [socket.stem for socket in (node.data / "hsm" / zones.id).glob("*.sock")] == [ids[node.name]]
        assert len(node.hsm_processes()) == 1
        assert zones.states(node) == ALL_ACTIVE
    with pytest.raises(ClientError, match="No node runs in Availability Zone us-east-1d"):
        zones.add_hsm("us-east-1d")


def test_pkcs11_tool_signs_with_a_key_from_another_node(nodes: Nodes, zones: Zones) -> None:
    first, second, third = (zones.remote(node) for node in nodes)
    pin = f"alice:{PASSWORD}"
    first.tool("--keypairgen", "--key-type", "EC:prime256v1", "--id", "77", "--usage-sign", pin=pin)
    (second.folder / "data.bin").write_bytes(bytes(32))
    files = ["--id", "77", "--mechanism", "ECDSA", "--input-file", str(second.folder / "data.bin")]
    second.tool("--sign", *files, "--output-file", "signature", pin=pin)
    verified = third.tool("--verify", *files, "--signature-file", str(second.folder / "signature"), pin=pin)
    assert "Signature is valid" in verified


@pytest.mark.long
def test_a_follower_logs_the_uses_of_its_hsm_before_it_stops(nodes: Nodes, zones: Zones) -> None:
    follower = nodes.followers()[0]
    with zones.local(follower).session("alice") as session:
        key = SigningKey(session)
        for _ in range(20):
            key.sign(session)
    [hsm] = (socket.stem for socket in (follower.data / "hsm" / zones.id).glob("*.sock"))
    follower.stop()
    follower.start()
    wait_for_all(zones)
    own = [total for total in totals(follower) if total["hsmId"] == hsm and total["source"].startswith("unix:")]
    assert sum(int(total["count"]) for total in own if total["use"] == "sign") == 20
    assert gaps(follower) == []


@pytest.mark.long
def test_concurrent_changes_reach_every_hsm_before_they_return(nodes: Nodes, zones: Zones) -> None:
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(3) as pool:
        machines = [zones.local(node) for node in nodes]
        writers = [stack.enter_context(machine.session("alice")) for machine in machines]
        readers = [stack.enter_context(machine.session("alice")) for machine in machines]

        def write(number: int) -> None:
            for turn in range(15):
                value = bytes([number, turn]) * 16
                key = new_key(writers[number], value)
                assert readers[number - 1].get(key, Attribute.LABEL) == value.hex().encode()
                writers[number].call("DestroyObject", key)
                with fails(Rv.OBJECT_HANDLE_INVALID):
                    readers[number - 1].get(key, Attribute.LABEL)

        list(pool.map(write, range(3)))


@pytest.mark.long
def test_five_of_thirty_wrong_passwords_are_compared(nodes: Nodes, zones: Zones) -> None:
    zones.remote().add_user("guessed")
    assert guess_everywhere(zones, "guessed", USER) == {INCORRECT: 5, LOCKED: 25}
    for node in nodes:
        with zones.local(node).session() as session, fails(Rv.PIN_LOCKED):
            session.call("Login", USER, f"guessed:{PASSWORD}".encode())


def add_approver(machine: Machine, name: str, role: str) -> None:
    """Creates a user, and registers a signing key in the machine's folder."""
    machine.manage(f"user create --username {name} --role {role} --password password")
    login = ["env", f"CLOUDHSM_ROLE={role}", f"CLOUDHSM_PIN={name}:password"]
    machine.run(*login, str(machine.cli), "user", "register-key", "--key", f"{name}.key", "--no-passphrase")


@pytest.fixture(scope="module")
def two_admins(created: Zones) -> None:
    """Registers the signing keys without which the cluster creates no key with a quorum."""
    wait_for_all(created)
    for name in ("admin2", "admin3"):
        add_approver(created.remote(created.nodes.leader()), name, "admin")


@pytest.mark.usefixtures("two_admins")
def test_an_approved_token_works_once(nodes: Nodes, zones: Zones) -> None:
    first, second, third = (zones.remote(node) for node in nodes)
    for name in ("owner", "approver"):
        first.manage(f"user create --username {name} --role crypto-user --password password")
        first.register(name, "crypto-user", "password")
    make = "key generate-asymmetric-pair ec --curve prime256v1 --public-label quorum --private-label quorum"
    make += " --private-attributes sign=true --share-crypto-users approver"
    third.answer(
        f"{make} --manage-private-key-quorum-value 2 --use-private-key-quorum-value 2", "crypto-user owner:password"
    )
    key = "attr.label=quorum attr.class=private-key"
    sign = f"crypto sign ecdsa --key-filter {key} --hash-function sha256 --data YWJj --approval use.token\n"
    with first.typing() as here, second.typing() as there:
        for shell in (here, there):
            shell.send("login --username owner --role crypto-user --password password\n")
            shell.send(f"quorum token-sign generate --service key-usage --token use.token --filter {key}\n")
        first.approve("use.token", "owner", "approver", role="crypto-user")
        shutil.copy(first.folder / "use.token", second.folder)
        there.refused(sign)
        assert here.send(sign)["data"]["signature"]
        here.refused(sign)
        there.refused(sign)


@pytest.mark.long
@pytest.mark.usefixtures("two_admins")
def test_a_request_works_once_on_any_node_and_its_approvers_are_logged(nodes: Nodes, zones: Zones) -> None:
    follower, leader = zones.remote(nodes.followers()[0]), zones.remote(nodes.leader())
    people, requester = ("asker", "signer"), "crypto-user asker:password"
    for name in people:
        add_approver(leader, name, "crypto-user")
    make = "key generate-symmetric aes --label requested --key-length-bytes 32 --share-crypto-users signer"
    leader.answer(f"{make} --manage-key-quorum-value 2", requester)
    request = leader.folder / "change.request"
    change = "key set-attribute --filter attr.label=requested --name encrypt --value true"
    leader.answer(f"{change} --request {request}", requester)
    for name in people:
        leader.run(str(leader.program), "approve", str(request), "--key", f"{name}.key", "--yes")
    follower.answer(f"{change} --approval {request}", requester)
    assert "already used" in leader.answer(f"{change} --approval {request}", requester, status=1)

    def approvers() -> list[str]:
        changes = [event for node in nodes for event in events(node, "CN_MODIFY_OBJECT")]
        return [",".join(event.get("approvers", [])) for event in changes if event.get("label") == "requested"]

    assert set(until(approvers, bool)) == {"asker,signer"}


def test_an_hsm_whose_service_is_paused_refuses_a_deleted_user(nodes: Nodes, zones: Zones) -> None:
    for paused in (nodes.followers()[0], nodes.leader()):
        wait_for_all(zones)
        other = next(node for node in nodes if node is not paused)
        admin, processes = zones.local(other), [node.hsm_processes() for node in nodes]
        admin.add_user("leaver")
        with zones.local(paused).session("leaver") as session, admin.typing() as shell:
            shell.send(f"login --username admin --role admin --password '{PASSWORD}'\n")
            session.import_key(bytes(32), {Attribute.PRIVATE: True})
            with paused.paused():
                session.import_key(bytes(32), {Attribute.PRIVATE: True})
                shell.send("user delete --username leaver --role crypto-user\n")
                with pytest.raises(CryptokiError, match=DEVICE_ERROR):
                    session.import_key(bytes(32), {Attribute.PRIVATE: True})
            wait_for_all(zones)
            with fails(Rv.USER_NOT_LOGGED_IN):
                session.import_key(bytes(32), {Attribute.PRIVATE: True})
        assert [node.hsm_processes() for node in nodes] == processes


@pytest.mark.long
def test_an_hsm_that_was_cut_off_catches_up_without_a_restart(nodes: Nodes, zones: Zones) -> None:
    away, other = nodes.followers()
    processes = away.hsm_processes()
    with zones.local(other).session("alice") as writer, zones.local(away).session("alice") as reader:
        destroyed = new_key(writer)
        with partition(away.etcd_relays + away.link_relays):
            writer.call("DestroyObject", destroyed)
            # More transactions than the journal holds.
            keys = [new_key(writer) for _ in range(70)]
            with pytest.raises(CryptokiError, match=DEVICE_ERROR):
                reader.get(destroyed, Attribute.LABEL)
            assert zones.states(other)[away.name] == "DEGRADED"
        wait_for_all(zones)
        assert {reader.get(key, Attribute.LABEL) for key in keys} == {bytes(32).hex().encode()}
        with fails(Rv.OBJECT_HANDLE_INVALID):
            reader.get(destroyed, Attribute.LABEL)
    assert away.hsm_processes() == processes


@pytest.mark.long
def test_a_program_keeps_signing_when_any_node_dies(nodes: Nodes, zones: Zones) -> None:
    with zones.remote().session("alice") as session:
        signer = Signer(session, SigningKey(session))
        signer.start()
        try:
            # The program stays with one HSM, so it is on at least one of the nodes that die.
            for dying in nodes:
                survivors = {node: node.hsm_processes() for node in nodes if node is not dying}
                dying.kill()
                signer.expect_progress()
                with zones.remote().session("alice") as newcomer:
                    SigningKey(newcomer).sign(newcomer)
                assert {node: node.hsm_processes() for node in survivors} == survivors
                dying.start()
                wait_for_all(zones)
            signer.expect_progress()
        finally:
            signer.stop()


@pytest.mark.long
def test_a_backup_restores_a_cluster_in_other_zones(nodes: Nodes, zones: Zones) -> None:
    with zones.remote().session("alice") as session:
        key = SigningKey(session)
    for node in nodes:
        node.run(node.program, "cloudhsm", "backup", "--data", "data", "--cluster-id", zones.id)
    client = nodes.all[0].client
    backup = client.describe_backups(Filters={"clusterIds": [zones.id]}, SortAscending=False)["Backups"][0]
    clone = Zones(nodes, SourceBackupId=backup["BackupId"])
    clone.keep_authority()
    hsm = clone.add_hsm("us-east-1c")
    clone.wait("ACTIVE", 1)
    with clone.local(nodes.all[2]).session("alice") as session:
        key.sign(session)
    client.delete_hsm(ClusterId=clone.id, HsmId=hsm)
    clone.wait("ACTIVE", 0)
    clone.delete()
    until((nodes.all[2].data / "hsm" / clone.id).exists, lambda exists: not exists)
    assert len(nodes.all[2].hsm_processes()) == 1


@pytest.mark.long
def test_backups_of_an_unchanged_cluster_share_their_content(nodes: Nodes, zones: Zones) -> None:
    node, size = nodes.all[0], 100_000
    with zones.remote().session("alice") as session:
        for _ in range(10):
            data: Template = {Attribute.CLASS: 0, Attribute.TOKEN: True, Attribute.VALUE: bytes(size // 10)}
            session.new("CreateObject", data)

    def back_up() -> int:
        """Returns the size of everything in etcd afterwards."""
        node.run(node.program, "cloudhsm", "backup", "--data", "data", "--cluster-id", zones.id)
        return len(nodes.etcd.control("get", "", "--from-key", "--write-out", "json")) * 3 // 4

    first, second = back_up(), back_up()
    assert second - first < size // 2
    zones.remote().add_user("changed")
    assert back_up() - second > size


@pytest.mark.long
def test_wrong_passwords_of_an_admin_wipe_one_hsm(nodes: Nodes) -> None:
    zones = Zones(nodes)
    zones.begin_everywhere()
    zones.remote().manage("cluster lockout-policy --set zeroize")
    errors = guess_everywhere(zones, "admin", ADMIN)
    # The other guesses find the admin locked, or lose their connection with the wiped HSM.
    assert errors[INCORRECT] == 5 and errors[LOCKED] >= 15
    assert sorted(zones.states(nodes.all[0]).values()) == ["ACTIVE", "ACTIVE", "DEGRADED"]
    with zones.remote().session("alice") as session:
        SigningKey(session).sign(session)


def test_the_hsm_of_a_removed_node_starts_on_its_replacement(nodes: Nodes, zones: Zones) -> None:
    """This changes the nodes, so it comes last."""
    first, _, lost = nodes
    with zones.local(lost).session("alice") as session:
        key = SigningKey(session)
    lost.kill()
    first.command("node", "remove", lost.name)
    assert zones.states(first) == ALL_ACTIVE | {"c": "DEGRADED"}
    replacement = nodes.add("d")
    replacement.settings["cluster"]["zone"] = "c"
    replacement.configure()
    nodes.join(replacement)
    replacement.start()
    until(lambda: zones.states(first), lambda states: states == ALL_ACTIVE)
    with zones.local(replacement).session("alice") as session:
        key.sign(session)
