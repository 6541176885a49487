"""The console lists the request of a refused change with its signatures."""

import pathlib
from functools import partial

import pytest
from approvers import Approvers, awaited
from console_page import Console, check_accessible_in_light_and_dark_and_narrow
from console_server import Account, ConsoleServer
from playwright.sync_api import expect


@pytest.mark.long
def test_a_pending_request_is_listed_until_it_is_used(
    console: Console, account: Account, server: ConsoleServer, tmp_path: pathlib.Path
) -> None:
    approvers, key = Approvers(tmp_path, account.root), account.key("payments")
    approvers.enrol_for_development(server.data, account.id)
    approvers.run(server.endpoint, "key", "protect", key)
    delete = partial(account.client("kms").schedule_key_deletion, KeyId=key)
    request = awaited(delete)
    approvers.sign(server.endpoint, request, "carol")

    console.sign_in(account.root, "approvals")
    for text in ("Schedule the deletion", key, "1 of 2", "carol", f"strongroom approve {request}"):
        expect(console.rows("Approvals")).to_contain_text(text)
    check_accessible_in_light_and_dark_and_narrow(console)
    approvers.sign(server.endpoint, request, "alice")
    delete()
    console.open("keys")
    console.open("approvals")
    expect(console.main.get_by_text("No pending requests")).to_be_visible()
