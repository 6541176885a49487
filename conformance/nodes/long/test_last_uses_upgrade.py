"""An upgrade recovers the last uses that the programs of stored version 1 did not store."""

import pathlib
from collections.abc import Iterator

import pytest
from journal_site import Site
from last_uses import Application, wait_for_first_uses
from previous_release import PREVIOUS_FORMAT
from release_checks import finalize, switch


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with Site(folder) as site:
        yield site


@pytest.mark.parametrize("names", ["a", "abc"])
def test_an_upgrade_recovers_the_uses_under_the_release(site: Site, names: str) -> None:
    old = PREVIOUS_FORMAT.program()
    site.etcd.start()
    for name in names:
        node = site.add(name)
        if len(names) == 1:
            node.settings["cluster"] = {}
            node.configure()
        new, node.program = node.program, old
        site.admit(node)
    before, unused = (Application(node, name) for name in ("before", "unused"))
    before.use(node)
    # The root has so far made only changes, which are in the log of the leader.
    node.connect("kms").list_keys()
    for one in site:
        one.stop()
    for one in site:
        one.program = new
        one.spawn()
    site.wait_until_ready()
    wait_for_first_uses(node)
    finalize(node)
    switch(node, new)
    for one in site:
        assert all(before.last_uses(one)) and not any(unused.last_uses(one))
