"""A node that returns to a snapshot begins a new audit log, and no reader loses a call."""

import hashlib
import pathlib
import shutil

import pytest
from audit_history import History, accept_gap, cluster, search, segments, syslog, verify, wait_for_copy, wait_for_gap
from cluster import until
from journal_site import wait_for_digest_key
from nodes import Node
from trails import delivered


def revert(node: Node, snapshot: Node) -> None:
    shutil.rmtree(node.data)
    shutil.copytree(snapshot.data, node.data)
    node.spawn()


def wait_for_due_deliveries(node: Node, history: History) -> None:
    """A delivery without new events is invisible, so this observes later rounds through temporary trails.

    A round takes all due trails, in any order. The first trail shows that such a round has begun, the second that
    it has ended, and the third that a delivery which conflicted with another node's has been repeated.
    """
    trails, kms = node.connect("cloudtrail"), node.connect("kms")

    def wait_for_round(name: str) -> None:
        trails.create_trail(Name=name, S3BucketName="audit", S3KeyPrefix=f"{name}/audit")
        trails.start_logging(Name=name)
        request = kms.encrypt(KeyId=history.key, Plaintext=b"x")["ResponseMetadata"]["RequestId"]
        # A change of the trail makes it due again.
        trails.start_logging(Name=name)
        until(lambda: delivered(history.folder / "audit" / name), lambda found: request in found)
        trails.delete_trail(Name=name)

    for name in ("first", "second", "third"):
        wait_for_round(name)


@pytest.mark.long
def test_a_reverted_node_keeps_its_earlier_and_later_calls(folder: pathlib.Path) -> None:
    stream = f'syslog = {{ socket = "{folder / "syslog"}" }}\n'
    with syslog(folder / "syslog") as messages, cluster(folder, "ab", stream) as nodes:
        holder, node = nodes
        history = History(holder)
        history.encrypt(node)
        snapshot = nodes.clone(node, "snapshot")
        node.stop()
        node.start()
        history.encrypt(node, 30)
        history.check_trail(holder)
        old = wait_for_copy(node, holder)
        node.stop()
        kept = segments(old)
        files = {path: path.read_bytes() for path in history.folder.rglob("*.gz")}

        revert(node, snapshot)
        node.wait_until_ready()
        history.encrypt(node)
        history.check_trail(holder)
        until(lambda: "".join(messages), lambda sent: all(request in sent for request in history.requests[-5:]))
        assert wait_for_copy(node, holder) != old
        history.check(node)
        assert "replaced one that lacked records" in verify(node)

        # Only the copy has these calls. Without a sign-off, later ones may be missing.
        history.encrypt(node)
        wait_for_copy(node, holder)
        node.kill()
        revert(node, snapshot)
        node.wait_until_ready()
        history.encrypt(node)
        accept_gap(node)
        history.check(holder)
        assert segments(old) == kept
        assert {path: path.read_bytes() for path in files} == files


@pytest.mark.long
def test_a_revert_is_found_when_the_only_witness_returns(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        witness, node = nodes
        history = History(witness)
        history.encrypt(node)
        history.check_trail(node)
        # An earlier delivery may have taken those calls, and then another is still due.
        # It must precede the snapshot, so that only the copy reveals the revert.
        wait_for_due_deliveries(node, history)
        snapshot = nodes.clone(node, "snapshot")
        history.encrypt(node)
        old = wait_for_copy(node, witness)
        node.kill()
        witness.kill()

        revert(node, snapshot)
        until(node.status, lambda status: "node resume" in str(status))
        node.command("node", "resume")
        node.wait_until_ready()
        history.encrypt(node)
        node.connect("cloudtrail").start_logging(Name="all")
        until(lambda: delivered(history.folder), lambda found: history.requests[-1] in found)
        newcomer = nodes.add("c")
        nodes.admit(newcomer)
        assert wait_for_copy(node, newcomer).name == old.name
        witness.start()
        until(lambda: segments(newcomer.data / "audit/copies" / old.name) == segments(old), bool)
        accept_gap(node)
        assert history.counts(search(newcomer)[0]) == {1}
        until(lambda: delivered(history.folder), lambda found: set(history.requests) <= set(found))


@pytest.mark.long
def test_calls_that_only_the_trail_has_are_a_gap(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        history = History(holder)
        holder.stop()
        node.stop()
        node.start()
        history.encrypt(node)
        history.check_trail(node)
        snapshot = nodes.clone(node, "snapshot")
        history.encrypt(node)
        history.check_trail(node)
        node.kill()

        holder.spawn()
        revert(node, snapshot)
        nodes.wait_until_ready()
        history.encrypt(node)
        accept_gap(node, "lacks the newest records")
        history.check_trail(holder)


@pytest.mark.long
def test_a_replacement_does_not_hide_an_edited_record(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        history = History(holder)
        node.connect("kms").encrypt(KeyId=history.key, Plaintext=b"x", EncryptionContext={"who": "ORIGINAL"})
        history.encrypt(node)
        history.check_trail(holder)
        node.stop()
        wait_for_copy(node, holder)
        [segment] = node.data.glob("audit/*.log")
        rest, link = segment.read_bytes().replace(b"ORIGINAL", b"MODIFIED"), bytes(32)
        with segment.open("wb") as file:
            while rest:
                end = 4 + int.from_bytes(rest[:4])
                link = hashlib.sha256(b"strongroom audit link v1" + link + rest[:end]).digest()
                file.write(rest[:end] + link[:8])
                rest = rest[end + 8 :]

        node.start()
        wait_for_gap(holder, "may have been edited")
        until(lambda: verify(node), lambda printed: "/diverged: " in printed and "unseal the server" not in printed)
        node.stop()
        shutil.rmtree(node.data / "audit/copies")
        printed = verify(node)
        assert "may have been edited" in printed
        assert printed.endswith("the replaced log is absent\n")


@pytest.mark.long
def test_a_revert_that_only_the_list_of_logs_shows_is_a_gap(folder: pathlib.Path) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        key = node.connect("kms").create_key()["KeyMetadata"]["KeyId"]
        wait_for_digest_key(holder)
        node.stop()
        snapshot = nodes.clone(node, "snapshot")
        holder.stop()
        node.spawn()
        until(node.status, lambda status: node.is_ready() or "node resume" in str(status))
        if not node.is_ready():
            node.command("node", "resume")
        node.wait_until_ready()
        node.connect("kms").encrypt(KeyId=key, Plaintext=b"x")
        node.stop()

        holder.spawn()
        revert(node, snapshot)
        nodes.wait_until_ready()
        node.reports("audit_gap", "lacks the newest records", "accept-gaps")
        assert search(node)[1]
