"""`strongroom provider` and `[[oidc]]` on several nodes."""

import json
from pathlib import Path

import mock_issuer
import nodes
from botocore.exceptions import ClientError
from deployment import eventually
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
        fetched.keys = ["second"]
        first.command("provider", "remove", fetched.host, "--yes")
        first.command("provider", "add", *options, "--discovery-url", f"http://{fetched.host}{METADATA}")
        for node in cluster:
            assert assume(node.endpoint, role, fetched.token("first")) != "OK"
            assert assume(node.endpoint, role, fetched.token("second")) == "OK"


def test_the_last_node_that_drops_a_table_ends_the_remaining_sessions(tmp_path: Path) -> None:
    with mock_issuer.running() as issuer, nodes.running(tmp_path, "ab", configuration=issuer.table()) as cluster:
        leader, [follower] = cluster.leader(), cluster.followers()
        role = create_role(leader.connect("iam"), nodes.ACCOUNT, issuer.host)
        request = {"RoleArn": role, "RoleSessionName": "job", "WebIdentityToken": issuer.token("first")}

        def is_valid(node: nodes.Node, session: nodes.Credentials) -> bool:
            try:
                return bool(node.connect("sts", session).get_caller_identity())
            except ClientError as error:
                return bool(error.response["Error"]["Code"] != "InvalidClientTokenId")

        def end_by_restart(node: nodes.Node) -> None:
            session = leader.connect("sts").assume_role_with_web_identity(**request)["Credentials"]
            assert all(is_valid(each, session) for each in cluster)
            node.stop()
            node.configure()
            node.start()
            eventually(lambda: not any(is_valid(each, session) for each in cluster))

        cluster.more_configuration = ""
        end_by_restart(follower)
        end_by_restart(leader)
