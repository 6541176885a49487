"""Suites run in a network with only a loopback interface, and never without an endpoint. No test sends a packet."""

import ipaddress
import json
import os
import pathlib
import subprocess
import sys
import urllib.parse
from typing import Any

import pytest
from pages import ROOT

isolated = pytest.mark.skipif(
    "STRONGROOM_ISOLATED" not in os.environ,
    reason="NOT ISOLATED from the network: xtask did not start this suite, or could not create a namespace",
)


def ip(arguments: str) -> list[dict[str, Any]]:
    return list(json.loads(subprocess.check_output(["ip", "-json", *arguments.split()])))


@isolated
def test_no_interface_or_route_leads_out() -> None:
    # Some kernels add tunnel devices to every namespace, which are down.
    assert [link["ifname"] for link in ip("link show") if "UP" in link["flags"]] == ["lo"]
    routes = ip("route show table all")
    assert routes
    for route in routes:
        assert route["dev"] == "lo", route
        assert ipaddress.ip_network(route["dst"]).is_loopback, route


@isolated
def test_the_server_is_in_the_same_network() -> None:
    port = urllib.parse.urlsplit(os.environ["AWS_ENDPOINT_URL"]).port
    assert subprocess.check_output(["ss", "--no-header", "--tcp", "--listening", f"sport = :{port}"])


@isolated
def test_the_user_is_unchanged() -> None:
    """The parent is outside the namespace."""

    def identity(process: int) -> list[str]:
        status = pathlib.Path(f"/proc/{process}/status").read_text().splitlines()
        return [line for line in status if line.startswith(("Uid:", "Gid:", "CapEff:"))]

    assert identity(os.getpid()) == identity(os.getppid())


@pytest.mark.parametrize(
    "command",
    [
        [sys.executable, "-m", "pytest", "--collect-only", "cli/test_cli.py"],
        ["node", "javascript/support/endpoint.js"],
    ],
    ids=["python", "javascript"],
)
def test_fixtures_refuse_to_run_without_an_endpoint(command: list[str]) -> None:
    environment = {name: value for name, value in os.environ.items() if name != "AWS_ENDPOINT_URL"}
    done = subprocess.run(command, cwd=ROOT / "conformance", env=environment, capture_output=True, text=True)
    assert done.returncode != 0
    assert "AWS_ENDPOINT_URL is not set" in done.stderr
