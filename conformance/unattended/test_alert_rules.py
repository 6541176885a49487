"""The shipped alert rules, under promtool."""

import json
import pathlib
import subprocess

import health
from pages import ROOT
from watched import DevServer

RULES = ROOT / "packaging/prometheus-alerts.yml"
ALERTS = {"critical": "StrongroomCritical", "warning": "StrongroomWarning"}
DESCRIPTION = "Occurrences: 2. Run `strongroom status` there for the cause and the next step."


def promtool(*arguments: str | pathlib.Path) -> None:
    done = subprocess.run(["promtool", *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "FAILED" not in done.stderr, done.stdout + done.stderr


def check_alerts(folder: pathlib.Path, series: object, checks: object) -> None:
    test = {"interval": "1m", "input_series": series, "alert_rule_test": checks}
    (folder / "tests.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    promtool("test", "rules", folder / "tests.yml")


def test_the_rules_are_valid() -> None:
    promtool("check", "rules", RULES)


def test_every_condition_raises_an_alert_that_names_it_while_it_lasts(tmp_path: pathlib.Path) -> None:
    with DevServer(tmp_path).running() as server:
        conditions = health.gauges(server.metrics())
    assert {"sealed", "etcd_unavailable", "tls_certificate_expiring"} <= conditions.keys()
    series, alerts = [], {alert: list[object]() for alert in ALERTS.values()}
    for name, (severity, _) in conditions.items():
        labels = {"condition": name, "severity": severity, "instance": "a:4600"}
        selector = ",".join(f'{label}="{value}"' for label, value in labels.items())
        series.append({"series": f"strongroom_health_condition{{{selector}}}", "values": "0 2 2 2 2 0"})
        annotations = {"summary": f"{name} on a:4600", "description": DESCRIPTION}
        alerts[ALERTS[severity]].append({"exp_labels": labels, "exp_annotations": annotations})
    checks = [
        {"eval_time": time, "alertname": alert, "exp_alerts": expected if is_firing else []}
        for alert, expected in alerts.items()
        for time, is_firing in [("0m", False), ("1m", False), ("3m", True), ("5m", False)]
    ]
    check_alerts(tmp_path, series, checks)


def test_an_installation_without_a_gateway_raises_no_alert(tmp_path: pathlib.Path) -> None:
    condition = 'strongroom_health_condition{condition="gateway_down",severity="critical"}'
    series = [{"series": "strongroom_s3_gateway_up", "values": "0x6"}, {"series": condition, "values": "0x3 1x2"}]
    alert = {"exp_labels": {"condition": "gateway_down", "severity": "critical"}}
    checks = [
        {"eval_time": time, "alertname": "StrongroomGatewayDown", "exp_alerts": expected}
        for time, expected in [("3m", []), ("6m", [alert])]
    ]
    check_alerts(tmp_path, series, checks)


def test_the_queries_of_the_dashboard_are_valid(tmp_path: pathlib.Path) -> None:
    panels = json.loads((ROOT / "packaging/grafana-dashboard.json").read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel.get("targets", [])]
    assert any("strongroom_health_condition" in query for query in queries)
    queries = [query.replace("$__rate_interval", "1m").replace("$__range", "1h") for query in queries]
    rules = [{"record": f"query_{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "rules.yml")
