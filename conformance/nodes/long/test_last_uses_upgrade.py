"""An upgrade recovers the last uses that version 0.3.0 did not store."""

import pathlib
from collections.abc import Iterator

import pytest
from journal_site import Site
from last_uses import CREDENTIAL_USAGE, Application, wait_for_first_uses, wait_for_rows
from previous_release import PREVIOUS_FORMAT
from release_checks import finalize, switch


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with Site(folder) as site:
        yield site


@pytest.mark.parametrize("names", ["a", "abc"])
def test_an_upgrade_recovers_the_uses_under_the_release_also_after_a_rollback(site: Site, names: str) -> None:
    old = PREVIOUS_FORMAT.program()
    site.etcd.start()
    for name in names:
        node = site.add(name)
        if len(names) == 1:
            node.settings["cluster"] = {}
            node.configure()
        new, node.program = node.program, old
        site.admit(node)
    before, during, unused = (Application(node, name) for name in ("before", "during", "unused"))
    before.use(node)
    # The root has so far made only changes, which are in the log of the leader.
    node.connect("kms").list_keys()
    switch(node, new)
    # In a cluster, an old leader stores them, and old nodes ask for them.
    wait_for_first_uses(node)
    assert all(before.last_uses(node)) and before.last_uses(site.all[0])[0]
    switch(node, old)
    during.use(node)
    for one in site:
        switch(one, new)
    wait_for_rows(node, CREDENTIAL_USAGE, 5)
    finalize(node)
    switch(node, new)
    for one in site:
        assert all(before.last_uses(one) + during.last_uses(one)) and not any(unused.last_uses(one))
