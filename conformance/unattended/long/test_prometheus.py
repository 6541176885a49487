"""Prometheus loads the shipped rules, scrapes real servers, and fires."""

import datetime
import json
import pathlib
import urllib.request

import nodes
import pytest
from deployment import Deployment, eventually
from etcd import Authority
from pages import ROOT, free_ports
from slots import running_server
from watched import Watch

_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def start_prometheus(site: Deployment, targets: list[str]) -> str:
    configuration = {
        "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
        "rule_files": [str(ROOT / "packaging/prometheus-alerts.yml")],
        "scrape_configs": [{"job_name": "strongroom", "static_configs": [{"targets": targets}]}],
    }
    (site.folder / "prometheus.yml").write_text(json.dumps(configuration))
    address = f"127.0.0.1:{free_ports(1)[0]}"
    options = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"]
    site.start("prometheus", *options)
    return f"http://{address}"


def firing(prometheus: str) -> set[tuple[str, str, str]]:
    with _DIRECT.open(f"{prometheus}/api/v1/alerts", timeout=30) as response:
        alerts = json.load(response)["data"]["alerts"]
    labels = (alert["labels"] for alert in alerts if alert["state"] == "firing")
    return {(one["alertname"], one.get("condition", ""), one["instance"]) for one in labels}


@pytest.mark.timeout(600)
def test_a_sealed_server_a_lost_etcd_and_an_expiring_certificate(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder: pathlib.Path = tmp_path_factory.mktemp("p")
    with (
        running_server(folder) as server,
        nodes.running(tmp_path_factory.mktemp("n"), "ab") as cluster,
        Deployment(folder) as site,
    ):
        single, node = (f"127.0.0.1:{one.metrics_port}" for one in (server.node, cluster.all[0]))
        prometheus = start_prometheus(site, [single, node])
        Authority(folder).issue("api", datetime.timedelta(days=20))
        server.node.settings["tls"] = {"certificate": "../api.pem", "key": "../api.key"}
        server.node.configure()
        server.restart()
        server.node.command("seal")
        cluster.etcd.kill()
        Watch.of(cluster.all[0]).wait_for("etcd_unavailable")

        critical = {
            ("StrongroomSealed", "", single),
            ("StrongroomCritical", "sealed", single),
            ("StrongroomCritical", "etcd_unavailable", node),
        }
        warning = ("StrongroomWarning", "tls_certificate_expiring", single)
        eventually(lambda: critical <= firing(prometheus))
        eventually(lambda: warning in firing(prometheus))

        server.unseal("initial")
        cluster.etcd.start()
        eventually(lambda: not critical & firing(prometheus))
        assert warning in firing(prometheus)
