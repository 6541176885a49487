"""The upgrade of a standby and its main server from the previous release."""

import pathlib
from collections.abc import Iterator

import pytest
from journal_site import Site, assert_decrypts, encrypt, new_key
from previous_release import PREVIOUS_RELEASE
from second_site import SETTINGS
from standbys import create_standby


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with Site(folder) as site:
        yield site


def test_a_standby_of_the_previous_release_serves_after_both_upgrades(site: Site) -> None:
    main, standby = site.single("a"), site.single("b")
    current = main.program
    main.program = standby.program = PREVIOUS_RELEASE.program()
    ciphertext = encrypt(site.begin(main), new_key(main))
    create_standby(standby).stop()
    standby.program, standby.settings["standby"] = current, SETTINGS
    standby.configure()
    standby.spawn()
    standby.wait_until_ready()
    assert_decrypts(standby, ciphertext)
    main.stop()
    main.program = current
    main.start()
    standby.wait_until_ready()
    assert_decrypts(standby, ciphertext)
