"""Secrets Manager, its rotation and the Vault listener on three nodes."""

import json
import queue
import threading
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from subprocess import check_output
from typing import Any

import pytest
from cluster import until
from etcd import Etcd
from nodes import ACCOUNT, REGION, Node, Nodes
from pages import free_ports

FUNCTION = f"arn:aws:lambda:{REGION}:{ACCOUNT}:function:manual"
ALLOW = json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}})

# The events of the rotation function, each with the signal that lets its invocation return.
_invocations: queue.Queue[tuple[dict[str, str], threading.Event]] = queue.Queue()


class Function(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        done = threading.Event()
        _invocations.put((json.loads(self.rfile.read(int(self.headers["Content-Length"]))), done))
        if done.wait(30):
            self.send_response(200)
            self.end_headers()


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder, runner = tmp_path_factory.mktemp("n"), ThreadingHTTPServer(("127.0.0.1", 0), Function)
    threading.Thread(target=runner.serve_forever, daemon=True).start()
    table = f'[[rotation]]\nfunction = "{FUNCTION}"\nurl = "http://127.0.0.1:{runner.server_port}"\ntimeout_seconds = 5'
    with runner, Etcd(folder / "etcd") as etcd, Nodes(folder, etcd, configuration=table) as nodes:
        for name, port in zip("abc", free_ports(3), strict=True):
            node = nodes.add(name)
            node.settings["vault"] = {"listen": f"127.0.0.1:{port}"}
            node.configure()
            nodes.admit(node)
        yield nodes
        runner.shutdown()


def vault(node: Node, token: str, path: str, data: object = None) -> dict[str, Any]:
    body = None if data is None else json.dumps({"data": data}).encode()
    url = f"http://{node.settings['vault']['listen']}/v1/{path}"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, body, {"X-Vault-Token": token}), timeout=30) as response:
        return dict(json.load(response)["data"])


def test_concurrent_writers_leave_one_current_version_at_every_node(nodes: Nodes) -> None:
    clients = [node.connect("secretsmanager") for node in nodes]
    clients[0].create_secret(Name="raced")
    with ThreadPoolExecutor(9) as pool:
        list(pool.map(lambda n: clients[n % 3].put_secret_value(SecretId="raced", SecretString=str(n)), range(30)))
    first, *others = (client.describe_secret(SecretId="raced")["VersionIdsToStages"] for client in clients)
    assert others == [first, first]
    assert sorted(first.values()) == [["AWSCURRENT"], ["AWSPREVIOUS"]]
    assert len(clients[1].list_secret_version_ids(SecretId="raced", IncludeDeprecated=True)["Versions"]) == 30


def test_values_and_lists_are_current_at_every_node_when_a_change_returns(nodes: Nodes) -> None:
    nodes.all[0].connect("secretsmanager").create_secret(Name="listed")
    for writer in nodes:
        client = writer.connect("secretsmanager")
        client.update_secret(SecretId="listed", SecretString=writer.name)
        client.tag_resource(SecretId="listed", Tags=[{"Key": "node", "Value": writer.name}])
        for reader in nodes:
            client = reader.connect("secretsmanager")
            assert client.get_secret_value(SecretId="listed")["SecretString"] == writer.name
            assert client.list_secrets(Filters=[{"Key": "tag-value", "Values": [writer.name]}])["SecretList"]
            assert reader.connect("resourcegroupstaggingapi").get_tag_values(Key="node")["TagValues"] == [writer.name]


def test_a_read_at_a_follower_sets_the_access_date_everywhere(nodes: Nodes) -> None:
    reader, other = (node.connect("secretsmanager") for node in nodes.followers())
    reader.create_secret(Name="read", SecretString="value")
    reader.get_secret_value(SecretId="read")
    until(lambda: other.describe_secret(SecretId="read"), lambda secret: "LastAccessedDate" in secret)


def test_every_vault_listener_writes_reads_and_honours_a_revocation(nodes: Nodes) -> None:
    iam = nodes.all[0].connect("iam")
    iam.create_user(UserName="database")
    iam.put_user_policy(UserName="database", PolicyName="all", PolicyDocument=ALLOW)
    key = iam.create_access_key(UserName="database")["AccessKey"]
    variables = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    token = check_output([nodes.all[0].program, "vault-token", "--region", REGION], env=variables, text=True).strip()
    for version, writer in enumerate(nodes, 1):
        assert vault(writer, token, "db/data/key", {"node": writer.name})["version"] == version
        assert [vault(reader, token, "db/data/key")["data"] for reader in nodes] == [{"node": writer.name}] * 3
    iam.delete_access_key(UserName="database", AccessKeyId=key["AccessKeyId"])
    for node in nodes:
        with pytest.raises(OSError, match="403"):
            vault(node, token, "db/data/key")


def test_a_new_leader_finishes_a_rotation(nodes: Nodes) -> None:
    leader, client = nodes.leader(), nodes.followers()[0].connect("secretsmanager")
    old = client.create_secret(Name="rotated", SecretString="old")["VersionId"]
    new = client.rotate_secret(SecretId="rotated", RotationLambdaARN=FUNCTION)["VersionId"]
    for step in ("createSecret", "setSecret", "setSecret", "testSecret", "finishSecret"):
        event, done = _invocations.get(timeout=60)
        assert (event["Step"], event["ClientRequestToken"]) == (step, new)
        if step == "createSecret":
            client.put_secret_value(
                SecretId="rotated", ClientRequestToken=new, SecretString="new", VersionStages=["AWSPENDING"]
            )
        elif step == "setSecret" and leader.is_running:
            leader.kill()
            continue
        elif step == "finishSecret":
            client.update_secret_version_stage(
                SecretId="rotated", VersionStage="AWSCURRENT", MoveToVersionId=new, RemoveFromVersionId=old
            )
        done.set()
    until(lambda: client.describe_secret(SecretId="rotated"), lambda secret: "LastRotatedDate" in secret)
    assert client.get_secret_value(SecretId="rotated")["SecretString"] == "new"
    assert _invocations.empty()
