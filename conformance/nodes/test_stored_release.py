"""Folders, backups, journals and etcd snapshots of earlier releases work before and after the upgrade is finalized.

The servers' clock starts where the writer's stopped, so nothing expires with the age of the data.
"""

import json
import pathlib
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from cluster import until
from nodes import Node, Nodes
from release_checks import (
    check_changes,
    check_content,
    check_journal,
    check_pruned_log,
    check_slots,
    check_trail,
    finalize,
    start_restored,
)
from release_site import Equipment
from slots import Server
from stored_access import (
    HOURS,
    OF_GROUP,
    OWN,
    check_revoking,
    check_sharing,
    check_sharing_waits,
    check_transit_changes,
    readable,
)
from stored_checks import Stored, check_audit_log, check_reads
from stored_services import Api, site

# The stored version that each commit wrote.
VERSIONS = {"56d01280": 1, "e282cf23": 2, "c308656c": 2, "7b65f540": 3}
# Every change opens all folders and journals, and the backups and snapshots of these commits.
QUICK_COMMITS = {"56d01280", "c308656c"}
COMMITS = [pytest.param(commit, marks=() if commit in QUICK_COMMITS else pytest.mark.long) for commit in VERSIONS]


class StoredRelease(Stored):
    def __init__(self, nodes: Nodes, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(nodes, name)
        self.clock.sign_requests(monkeypatch)
        self.store_version = VERSIONS[name.partition("-")[0]]
        self.equipment = Equipment(nodes, self.store_version)

    def add(self, name: str) -> Node:
        return self.equipment.attach(super().add(name))

    def check(self, api: Api, checkpoint: str = "audit_checkpoint") -> None:
        check_content(api, self.known)
        check_slots(api.node, self.known)
        check_trail(api.node)
        check_pruned_log(api.node, self.known, self.known[checkpoint])


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    with site(folder) as nodes:
        yield nodes


def put_policies_with_a_repeated_sid(api: Api) -> list[str]:
    """Returns the errors of a key and a secret. Version 0.3.0 cannot read such a policy."""
    kms, secrets = (api.client(service, "us-east-1", "root") for service in ("kms", "secretsmanager"))
    secret = secrets.list_secrets()["SecretList"][0]["ARN"]
    owner = {"AWS": secret.split(":")[4]}
    statement = {"Sid": "Same", "Effect": "Allow", "Principal": owner, "Action": "*", "Resource": "*"}
    document, errors = json.dumps({"Version": "2012-10-17", "Statement": [statement] * 2}), []
    for put, arguments in [
        (kms.create_key, {"Policy": document}),
        (secrets.put_resource_policy, {"SecretId": secret, "ResourcePolicy": document}),
    ]:
        try:
            put(**arguments)
        except ClientError as error:
            errors.append(str(error))
    return errors


@pytest.mark.parametrize("commit", VERSIONS)
def test_a_folder_works_before_and_after_finalizing(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str) -> None:
    stored = StoredRelease(nodes, f"{commit}-server", monkeypatch)
    api = stored.open()
    stored.check(api)
    if stored.store_version == 1:
        assert ["upgrade finalize" in error for error in put_policies_with_a_repeated_sid(api)] == [True, True]
    keys = pathlib.Path(__file__).parents[1] / "support/oidc-keys.json"
    add_provider = "provider", "add", "--issuer", "https://added.example.com", "--keys", str(keys)
    assert "upgrade finalize" in api.node.command(*add_provider, status=1)
    finalize(api.node)
    assert "Added the provider" in api.node.command(*add_provider)
    server = Server(api.node)
    server.configure(tpm=stored.equipment.tpm, token=stored.equipment.token)
    assert server.restart() in {"tpm", "token"}
    stored.check(api)
    check_changes(api, stored.known)
    assert put_policies_with_a_repeated_sid(api) == []
    check_journal(api.node)
    check_audit_log(api.node, stored.known)


@pytest.mark.parametrize("commit", [commit for commit, version in VERSIONS.items() if version > 2])
def test_stored_permissions_can_be_revoked_and_shared_and_still_end(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str
) -> None:
    stored = StoredRelease(nodes, f"{commit}-server", monkeypatch)
    api, transit = stored.open(), stored.known["transit"]
    check_sharing_waits(api)
    check_revoking(api)
    finalize(api.node)
    check_sharing(api)
    check_transit_changes(api, transit)
    stored.advance(HOURS * 3600)
    assert readable(api, "dave") == {OWN, OF_GROUP}


@pytest.mark.parametrize("commit", COMMITS)
def test_a_backup_works_before_and_after_finalizing(nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str) -> None:
    stored = StoredRelease(nodes, f"{commit}-server", monkeypatch)
    node = stored.add("a")
    node.run(node.program, "backup", "verify", "../backup", "--secret-file", "../secret-officers")
    start_restored(node, node.command("restore", "../backup"))
    node.command("resume", "--yes", "--keep", "store")
    api = stored.connect(node)
    stored.check(api, "backup_checkpoint")
    finalize(node)
    stored.check(api, "backup_checkpoint")


@pytest.mark.parametrize("commit", COMMITS)
def test_an_etcd_snapshot_works_before_and_after_finalizing(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str
) -> None:
    stored = StoredRelease(nodes, f"{commit}-etcd", monkeypatch)
    assert stored.known["revoked_credentials"]
    nodes.etcd.start()
    nodes.etcd.replace(nodes.etcd.folder / "snapshot.db")
    first = stored.open()
    stored.check(first)
    # This node's copy comes entirely from the snapshot.
    nodes.admit(joined := stored.add("b"))
    second = stored.connect(joined)
    check_reads(second, stored.known)
    if "transit" in stored.known:
        check_sharing_waits(second)
    finalize(joined)
    stored.check(first)
    check_changes(second, stored.known)
    if "transit" in stored.known:
        check_revoking(second)
        check_sharing(second)
    check_journal(nodes.leader())
    if request := stored.known.get("copied_request"):
        until(lambda: joined.command("audit", "list", "--json", "--all-nodes"), lambda events: request in events)
    joined.stop()
    check_audit_log(first.node, stored.known)


@pytest.mark.parametrize("kind", ["server", "etcd"])
@pytest.mark.parametrize("commit", [commit for commit, version in VERSIONS.items() if version > 1])
def test_a_journal_recovers_every_resource(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch, commit: str, kind: str
) -> None:
    stored = StoredRelease(nodes, f"{commit}-{kind}", monkeypatch)
    node = stored.add("a")
    node.command("recover", "--yes", "--secret-file", "../secret-officers")
    node.start()
    check_content(stored.connect(node), stored.known | {"revoked_credentials": []})
    check_slots(node, stored.known)
