"""`strongroom provider` on three nodes."""

import json
from pathlib import Path

import mock_issuer
import nodes
from mock_issuer import METADATA, assume, create_role


def test_a_change_on_one_node_applies_on_all_when_it_returns(tmp_path: Path) -> None:
    with nodes.running(tmp_path) as cluster, mock_issuer.running() as issuer, mock_issuer.running() as fetched:
        first, second = cluster.followers()
        role = create_role(first.connect("iam"), nodes.ACCOUNT, issuer.host, fetched.host)

        def add(node: nodes.Node, names: str, *more: str, status: int = 0) -> None:
            issuer.keys = list(names)
            (tmp_path / "keys").write_text(json.dumps(issuer.document("/keys")))
            options = ["--issuer", f"https://{issuer.host}", "--audience", "app", "--keys", str(tmp_path / "keys")]
            node.command("provider", "add", *options, *more, status=status)

        def check(names: str) -> None:
            for node in cluster:
                assert [key for key in "abc" if assume(node.endpoint, role, issuer.token(key)) == "OK"] == list(names)
                assert assume(node.endpoint, role, fetched.token("first")) == "OK"

        options = ["--issuer", f"https://{fetched.host}", "--audience", "app"]
        first.command("provider", "add", *options, "--discovery-url", f"http://{fetched.host}{METADATA}")
        check("")
        add(first, "a")
        check("a")
        add(second, "c", status=1)
        add(second, "ab")
        check("ab")
        second.stop()
        add(first, "b", "--replace")
        second.start()
        check("b")
        second.command("provider", "remove", issuer.host, "--yes")
        check("")
