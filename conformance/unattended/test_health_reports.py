"""The same conditions appear in `status`, the metrics, the log and DescribeHealth."""

import datetime
import pathlib
import re
from collections.abc import Iterator

import alarms
import health
import nodes
import pytest
from access_api import AccessApi
from authorities import Authority, days
from clients import refused
from deployment import eventually
from etcd import Authority as Issuer
from slots import SHARES, Server, blank_server
from watched import ACCOUNT, DevServer, Watch, assert_healthy

# As in the packaged configuration.
GATEWAY = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return tmp_path_factory.mktemp("u")


@pytest.fixture
def server(folder: pathlib.Path) -> Iterator[Server]:
    with blank_server(folder) as server:
        server.node.nodes.more_configuration = GATEWAY
        server.node.configure()
        server.node.nodes.admit(server.node)
        yield server


def seals_logged(log: str, level: str) -> int:
    """Counts only an operator's, because a slow start is logged as `sealed` too."""
    return len(re.findall(rf'^\S+ +{level} .* condition="sealed" cause=".*an operator sealed it', log, re.MULTILINE))


def test_a_new_server_is_healthy_and_check_fails_on_any_condition(server: Server) -> None:
    node, watch = server.node, Watch.of(server.node)
    assert_healthy(node)

    server.add("second", *SHARES)
    watch.wait_for("slot_untested", next_step="slot test second")
    assert "WARNING      slot_untested: " in node.command("status")
    assert re.search("needs attention: .*slot_untested", node.command("status", "--check", "--json", status=1))
    server.test("second")
    watch.wait_for_absence("slot_untested")
    assert_healthy(node)

    node.stop()
    assert "cannot reach a server" in node.command("status", "--check", status=1)


@pytest.mark.long
def test_the_log_reports_a_condition_once_although_nobody_asks(server: Server) -> None:
    node = server.node
    node.command("seal")
    eventually(lambda: seals_logged(node.log(), "ERROR"))
    assert Watch.of(node).wait_for("sealed", "an operator sealed it")["severity"] == "critical"
    server.unseal("initial")
    eventually(lambda: seals_logged(node.log(), "INFO"))
    assert seals_logged(node.log(), "ERROR") == 1


def test_an_account_sees_only_its_own_resources_and_no_paths(folder: pathlib.Path) -> None:
    (folder / "delivery.toml").write_text(f'[delivery.syslog]\nsocket = "{folder}/absent.sock"\n')
    with DevServer(folder, "--delivery-config", str(folder / "delivery.toml")).running() as server:
        authority = Authority.pending(server.connect("acm-pca"), "Root")
        authority.install(authority.issue(authority.csr(), "RootCACertificate", Validity=days(20)))
        server.watch.wait_for("ca_expiring")
        cause = server.watch.wait_for("syslog_delivery_failing")["cause"]

        own = {one["Name"]: one for one in AccessApi(server.endpoint, ACCOUNT).describe_health()}
        assert authority.arn in own["ca_expiring"]["Cause"]
        other = AccessApi(server.endpoint, "444455556666").describe_health()
        assert own["syslog_delivery_failing"] in other and "ca_expiring" not in str(other)
        assert "Cause" not in own["syslog_delivery_failing"] and cause not in str(own)
        user = alarms.create_user(server.connect("iam"))
        refused(AccessApi(server.endpoint, user).describe_health, "AccessDeniedException")


@pytest.mark.long
def test_many_occurrences_are_counted_but_not_all_listed(folder: pathlib.Path) -> None:
    with DevServer(folder).running() as server:
        client = server.connect("acm-pca")
        for number in range(23):
            authority = Authority.pending(client, f"Root {number}")
            authority.install(authority.issue(authority.csr(), "RootCACertificate", Validity=days(20)))
        server.watch.wait_for("ca_expiring", "at least 3 more")
        assert health.gauges(server.metrics())["ca_expiring"] == ("warning", 23)
        assert [one["name"] for one in server.status()["conditions"]].count("ca_expiring") == 21


@pytest.mark.long
def test_check_with_all_covers_every_node_and_refusals_name_the_lease(folder: pathlib.Path) -> None:
    with nodes.running(folder, "ab") as cluster:
        first, second = cluster.all
        eventually(lambda: "node_" not in str(first.status("--all")["conditions"]))
        assert_healthy(first, "--all")

        second.stop()
        Issuer(folder).issue("b", datetime.timedelta(days=3))
        second.settings["tls"] = {"certificate": "../b.pem", "key": "../b.key"}
        second.configure()
        assert "node_unreachable on node b: " in first.command("status", "--all", "--check", status=1)
        second.start()
        eventually(lambda: "tls_certificate_expiring" in str(first.status("--all")))
        assert "tls_certificate_expiring on node b: " in first.command("status", "--all", "--check", status=1)
        assert "tls_certificate_expiring" not in first.command("status")

        cluster.etcd.kill()
        second.kill()
        eventually(lambda: not first.is_ready())
        refused(first.connect("kms").list_keys, "ServiceUnavailableException")
        rejected = dict(re.findall(r'rejected_requests_total\{reason="(\w+)"\} (\d+)', first.monitor("/metrics")))
        assert (rejected["no_lease"], rejected["sealed"]) == ("1", "0")
