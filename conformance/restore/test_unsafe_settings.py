"""Settings that endanger the keys are health conditions, until the operator accepts each by name."""

import re

import health
import pytest
from access_api import AccessApi
from journal_site import Site, wait
from new_server import other_disk
from nodes import ACCEPTED_CONDITIONS, Node
from watched import assert_healthy


def restart_accepting(node: Node, *names: str) -> None:
    node.stop()
    node.settings["health"] = {"accept": names}
    node.configure()
    node.start()


@pytest.mark.long
@pytest.mark.parametrize("name", ACCEPTED_CONDITIONS)
def test_every_report_has_the_condition_until_it_is_accepted(site: Site, store_port: int, name: str) -> None:
    if name == "no_journal":
        site.use_bucket(store_port)
    node = site.single("a", journal="off" if name == "no_journal" else "required")
    if name == "no_backups":
        del node.settings["backup"]
    node.settings["health"] = {"accept": [other for other in ACCEPTED_CONDITIONS if other != name]}
    node.configure()
    site.admit(node)
    node.reports(name, next_step=f'add "{name}" to [health] accept')
    assert re.search(f"needs attention: .*{name}", node.command("status", "--check", status=1))
    assert name in str(AccessApi(node.endpoint, site.root).describe_health())

    restart_accepting(node, name)
    wait(node, lambda: f"accepted     {name}: " in node.command("status"))
    assert [found["name"] for found in node.status()["accepted_conditions"]] == [name]
    assert health.gauges(node.monitor("/metrics"))[name] == ("warning", 0)
    assert name not in str(AccessApi(node.endpoint, site.root).describe_health())
    assert_healthy(node)


@pytest.mark.long
def test_a_journal_on_another_disk_needs_no_acceptance(site: Site) -> None:
    with other_disk() as disk:
        node = site.single("a", folder=str(disk))
        del node.settings["health"]
        node.configure()
        site.begin(node)
        wait(node, lambda: node.status()["backup"]["checked"])
        assert_healthy(node)
        node.stop()


def test_a_folder_without_a_journal_and_unknown_names_are_refused(site: Site) -> None:
    node = site.single("a", journal="off")
    site.initialize(node)
    for names, cause in (
        (["backup_shares_disk"], 'remove the setting, or add "no_journal"'),
        (["no_journal", "journal_failing"], "expected a condition that can be accepted: no_backups, no_journal"),
    ):
        node.settings["health"] = {"accept": names}
        node.configure()
        assert cause in node.command("serve", status=1)
        assert cause in node.command("config", "check", status=1)
