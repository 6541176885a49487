"""Every node serves current secrets, lists and access dates, also on its Vault listener."""

import json
import urllib.request
from collections.abc import Iterator
from typing import Any

import hvac
import pytest
from cluster import until
from etcd import Etcd
from nodes import Node, Nodes, add_vault_user
from pages import free_ports


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("n")
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        for name, port in zip("abc", free_ports(3), strict=True):
            node = nodes.add(name)
            node.settings["vault"] = {"listen": f"127.0.0.1:{port}"}
            node.configure()
            nodes.admit(node)
        yield nodes


def vault(node: Node, token: str, path: str, data: object = None) -> dict[str, Any]:
    body = None if data is None else json.dumps({"data": data}).encode()
    url = f"http://{node.settings['vault']['listen']}/v1/{path}"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, body, {"X-Vault-Token": token}), timeout=30) as response:
        return dict(json.load(response)["data"])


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


def test_a_transit_key_and_a_login_of_one_node_work_on_the_others(nodes: Nodes) -> None:
    _, token = add_vault_user(nodes, "shop")
    first, second = nodes.followers()
    order = [first, second, *(node for node in nodes if node not in (first, second))]
    clients = [hvac.Client(f"http://{node.settings['vault']['listen']}", "") for node in order]
    session = clients[0].auth.approle.login("shop", token)["auth"]["client_token"]
    for client in clients:
        client.token = session
    engines = [client.secrets.transit for client in clients]
    # This creates the key, which a follower leaves to the leader.
    old = engines[0].encrypt_data("k", "AAAA")["data"]["ciphertext"]
    assert [engine.decrypt_data("k", old)["data"]["plaintext"] for engine in engines] == ["AAAA"] * 3
    engines[1].rotate_key("k")
    assert [engine.encrypt_data("k", "AAAA")["data"]["key_version"] for engine in engines] == [2] * 3
    engines[1].update_key_configuration("k", min_decryption_version=2)
    for engine in engines:
        with pytest.raises(hvac.exceptions.InvalidRequest, match="too old"):
            engine.decrypt_data("k", old)


def test_each_node_rotates_a_signing_key_whose_versions_outlast_the_domain_key(nodes: Nodes) -> None:
    _, token = add_vault_user(nodes, "signer")
    engines = [hvac.Client(f"http://{node.settings['vault']['listen']}", token).secrets.transit for node in nodes]
    engines[0].create_key("s", key_type="ed25519")
    signatures = []
    for engine in engines:
        engine.rotate_key("s")
        signatures.append(engine.sign_data("s", "AAAA")["data"]["signature"])
    assert [signature.split(":")[1] for signature in signatures] == ["v2", "v3", "v4"]
    nodes.all[0].command("domain", "rotate")
    for engine in engines:
        assert all(engine.verify_signed_data("s", "AAAA", signature=it)["data"]["valid"] for it in signatures)


def test_every_vault_listener_writes_reads_and_honours_a_revocation(nodes: Nodes) -> None:
    iam, (key_id, token) = nodes.all[0].connect("iam"), add_vault_user(nodes, "database")
    for version, writer in enumerate(nodes, 1):
        assert vault(writer, token, "db/data/key", {"node": writer.name})["version"] == version
        assert [vault(reader, token, "db/data/key")["data"] for reader in nodes] == [{"node": writer.name}] * 3
    used = iam.get_access_key_last_used(AccessKeyId=key_id)["AccessKeyLastUsed"]
    assert used["ServiceName"] == "secretsmanager"
    iam.delete_access_key(UserName="database", AccessKeyId=key_id)
    for node in nodes:
        with pytest.raises(OSError, match="403"):
            vault(node, token, "db/data/key")
