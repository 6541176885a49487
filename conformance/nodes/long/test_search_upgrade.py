"""Names find the events that earlier releases logged."""

import os
import pathlib

import console_server
import pytest
from named_events import LOCAL, NamedEvents
from pages import ROOT
from previous_release import PREVIOUS_FORMAT, PREVIOUS_RELEASE, Release

NEW = os.environ["STRONGROOM"]


@pytest.mark.parametrize("release", [PREVIOUS_RELEASE, PREVIOUS_FORMAT], ids=str)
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
