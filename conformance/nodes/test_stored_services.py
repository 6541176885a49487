"""Keys, secrets, CAs, alarms, key stores and page tokens of earlier versions still work, in a folder and in etcd.

The servers' clock starts where the writer's stopped, so metrics and certificates never expire with the age of the data.
"""

import pathlib
from collections.abc import Callable, Iterator

import pytest
from authorities import Authority
from stored_checks import Stored, check_audit_log, check_calls, check_changes, check_reads, current_crl
from stored_services import (
    site,
    wait_for_key_store,
)

YEAR = 365 * 86400


@pytest.fixture
def unpack(folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], Stored]]:
    with site(folder) as nodes:

        def unpack(name: str) -> Stored:
            stored = Stored(nodes, name)
            stored.clock.sign_requests(monkeypatch)
            return stored

        yield unpack


@pytest.mark.long
@pytest.mark.parametrize("name", ["15d55315-server"])
def test_a_folder_keeps_its_content_and_page_tokens(name: str, unpack: Callable[[str], Stored]) -> None:
    stored = unpack(name)
    api = stored.open()
    check_reads(api, stored.known)
    # The second start reads what the first one left.
    api.node.stop()
    api.node.start()
    wait_for_key_store(api)
    check_reads(api, stored.known)
    check_changes(api, stored)
    check_audit_log(api.node, stored.known)


@pytest.mark.parametrize("name", ["15d55315-etcd"])
@pytest.mark.long
def test_an_etcd_snapshot_serves_its_node_and_a_new_one(name: str, unpack: Callable[[str], Stored]) -> None:
    stored = unpack(name)
    nodes = stored.nodes
    nodes.etcd.start()
    nodes.etcd.replace(nodes.etcd.folder / "snapshot.db")
    first = stored.open()
    check_reads(first, stored.known)
    # This node's copy comes entirely from the snapshot.
    nodes.admit(joined := stored.add("b"))
    second = stored.connect(joined)
    check_reads(second, stored.known)
    check_changes(second, stored)
    joined.stop()
    check_audit_log(first.node, stored.known)


@pytest.mark.long
@pytest.mark.parametrize("name", ["15d55315-server"])
def test_keys_secrets_and_authorities_work_after_a_stop_of_five_years(
    name: str, unpack: Callable[[str], Stored]
) -> None:
    stored = unpack(name)
    stored.advance(5 * YEAR)
    api = stored.open()
    api.node.command("domain", "confirm-clock")
    lasting = ("decrypt", "sign", "generate_mac", "get_secret_value", "get_dashboard")
    check_calls(api, [call for call in stored.known["calls"] if call["operation"] in lasting])
    issuer = Authority(api.client("acm-pca"), stored.known["authority"]["arn"])
    issuer.issue().verify_directly_issued_by(issuer.certificate())
    expiry = current_crl(issuer, api.node).next_update_utc
    assert expiry and expiry > stored.clock.now()
    check_audit_log(api.node, stored.known)
