"""KMIP gateways and clients of production servers."""

from kmip_gateway import Gateway, Identity, enroll, gateway
from kmip_service import SOCKET
from nodes import Node


def gateway_of(node: Node, listen: str = "127.0.0.1:0") -> Gateway:
    return node.nodes.enter_context(gateway(node.folder, node.data / SOCKET, listen))


def administrator(node: Node) -> dict[str, str]:
    """The environment in which commands call this node."""
    root = node.nodes.root
    env = {"AWS_ACCESS_KEY_ID": root["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": root["SecretAccessKey"]}
    return env | {"AWS_ENDPOINT_URL": node.endpoint}


def new_client(node: Node, server: Gateway, *options: str) -> Identity:
    return enroll(server, "db", node.nodes.folder, administrator(node), *options)


def unseal(node: Node) -> None:
    node.command("unseal", "--secret-file", "../secret")
    node.wait_until_ready()
