"""A node whose TLS certificate has expired leaves its clients to the others."""

import datetime
import json
import pathlib

import pytest
from etcd import Authority
from journal_site import wait
from nodes import running


@pytest.mark.long
def test_it_is_not_ready_while_another_node_can_serve(folder: pathlib.Path) -> None:
    with running(folder, "ab") as nodes:
        valid, expired = nodes
        expired.stop()
        authority = Authority(expired.folder)
        authority.issue("server", datetime.timedelta(hours=-1))
        expired.settings["tls"] = {"certificate": "server.pem", "key": "server.key"}
        expired.configure()
        expired.spawn()
        wait(expired, lambda: expired.status().get("restrictions", {}).get("be_ready") == "certificate")
        assert "certificate" in json.loads(expired.monitor("/ready"))["reasons"]

        valid.stop()
        expired.wait_until_ready()
        valid.start()
        wait(expired, lambda: not expired.is_ready())
        authority.issue("server")
        expired.wait_until_ready()
