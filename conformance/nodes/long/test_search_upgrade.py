"""Names find the events that earlier releases logged, and a search says if version 0.3.0 took part in it."""

import os
import pathlib

import console_server
import nodes
import pytest
from access_api import AccessApi
from named_events import LOCAL, NamedEvents, search
from pages import ROOT
from previous_release import PREVIOUS_FORMAT, RELEASES, Release
from release_checks import switch

NEW = os.environ["STRONGROOM"]


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_every_name_finds_the_events_of_the_previous_release(
    folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch, release: Release
) -> None:
    monkeypatch.setenv("STRONGROOM", release.program())
    with console_server.running(folder, "--oidc", str(ROOT / "conformance/support/oidc.toml")) as server:
        events = NamedEvents(console_server.Account(server))
        events.use_everything()
        server.stop()
        server.program = NEW
        server.start()
        assert not events.names_with_gaps()
        if release is PREVIOUS_FORMAT:
            # That release did not log the names of an imported certificate, which only the server knows.
            events.expected["Resource", "mail.example.com"] -= events.unnamed
        assert not events.names_with_gaps(LOCAL)


def test_a_search_by_name_is_incomplete_until_all_nodes_are_upgraded(
    folder: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("STRONGROOM", PREVIOUS_FORMAT.program())
    with nodes.running(folder, "ab") as cluster:
        a, b = cluster
        kms = b.connect("kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        kms.create_alias(AliasName="alias/orders", TargetKeyId=key)
        kms.encrypt(KeyId=key, Plaintext=b"a")
        switch(a, NEW)
        new, old = (AccessApi(node.endpoint, cluster.root, nodes.REGION) for node in cluster)
        assert "earlier version" in new.search_events(Principal="root")["IncompleteReasons"][0]
        assert "earlier version" in new.search_events(Resource="orders")["IncompleteReasons"][0]
        for api in (new, old):
            assert len(search(api, Operations=["Encrypt"])) == 1
        switch(b, NEW)
        assert len(search(new, Resource="orders", Operations=["Encrypt"])) == 1
