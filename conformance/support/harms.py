"""A production server whose webhook receives the three kinds of harm, and checks of its messages."""

import contextlib
import dataclasses
import json
import pathlib
import shlex
from collections.abc import Callable, Iterator

import alarms
import kmip_service
import pytest
from alarms import Json, Webhook
from aws_cli import AWS
from botocore.exceptions import ClientError
from console_server import allow, policy
from deployment import eventually
from etcd import Etcd
from harm_routes import ROUTES
from hvac.exceptions import VaultError
from nodes import ACCOUNT, Node, Nodes
from pages import free_ports
from subscriptions import accepted, table

HARMS = 'events = ["destroyed", "unusable", "reachable"]'
VALUE = "the secret value"

Call = Callable[[], object]


@dataclasses.dataclass
class Site:
    server: Node
    webhook: Webhook
    vault: str
    # More variables for the undo commands.
    variables: dict[str, str] = dataclasses.field(default_factory=dict)
    seen: int = 0
    undone: list[Json] = dataclasses.field(default_factory=list)

    def events(self) -> list[Json]:
        """Omits the repetitions that a restart can cause."""
        return list({message["Id"]: message for message in accepted(self.webhook, Type="Event")}.values())

    def causes(self, harm: str, text: str, change: Call, breaks: Call | None = None) -> Json:
        """Checks that `change` sends the next message. If it `breaks` a call, the undo must repair that."""
        if breaks:
            breaks()
        change()
        eventually(lambda: len(self.events()) > self.seen)
        message = self.events()[self.seen]
        self.seen += 1
        assert (message["Harm"], text in json.dumps(message)) == (harm, True), message
        assert VALUE not in json.dumps(message)
        if breaks:
            with pytest.raises((ClientError, VaultError, AssertionError)):
                breaks()
            self.undo(message)
            breaks()
        return message

    def undo(self, message: Json) -> None:
        self.paste(message["Undo"])
        self.undone.append(message)

    def check_routes(self, service: str) -> None:
        """Checks that each route of `ROUTES` has sent a message, and that its undo, if it has any, has run."""
        for harm, (operations, _) in ROUTES[service].items():
            for operation in operations:
                messages = accepted(self.webhook, Harm=harm, Operations=[operation])
                assert messages, (harm, operation)
                undoable = [message for message in messages if "Undo" in message]
                assert not undoable or any(message in self.undone for message in undoable), undoable

    def shell(self, script: str) -> str:
        """Runs commands as the root user."""
        root = self.server.nodes.root
        keys = {"AWS_ACCESS_KEY_ID": root["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": root["SecretAccessKey"]}
        programs = {"aws": str(AWS), "strongroom": self.server.program}
        functions = "".join(f'{name}() {{ {shlex.quote(path)} "$@"; }}; ' for name, path in programs.items())
        return str(self.server.run("sh", "-ec", functions + script, status=0, **keys | self.variables))

    def paste(self, script: str) -> str:
        """Runs printed commands in a shell that selects another server and Region. None of them may go there."""
        elsewhere = f"AWS_ENDPOINT_URL={self.webhook.url}/elsewhere AWS_REGION=sa-east-1 AWS_DEFAULT_REGION=sa-east-1"
        printed = self.shell(f"export {elsewhere}; {script}")
        assert not any(post.path.startswith("/elsewhere") for post in self.webhook.posts), script
        return printed

    def check_silence(self) -> None:
        """Checks that no message has come, or waits, beyond those that `causes` has seen."""
        kms = self.server.connect("kms")
        # Changes of access are judged in order, so the message of this one follows all others.
        key = kms.create_key(Policy=policy(allow("kms:*", Principal="*")))["KeyMetadata"]["Arn"]
        self.causes("reachable", key, lambda: None)
        self.causes("destroyed", key, lambda: kms.schedule_key_deletion(KeyId=key))
        assert self.events()[self.seen :] == []


def new_user(site: Site, name: str, *actions: str) -> Json:
    """Returns the access key of a user who is no administrator."""
    iam = site.server.connect("iam")
    iam.create_user(UserName=name)
    if actions:
        iam.put_user_policy(UserName=name, PolicyName="work", PolicyDocument=policy(*map(allow, actions)))
    return dict(iam.create_access_key(UserName=name)["AccessKey"])


@contextlib.contextmanager
def stopped(folder: pathlib.Path, settings: str = HARMS) -> Iterator[Site]:
    """Yields an initialized server with sockets for KMIP and S3, and a Vault port."""
    [port] = free_ports(1)
    with alarms.webhook() as webhook, Nodes(folder, Etcd(folder / "etcd")) as nodes:
        s3 = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
        nodes.more_configuration = kmip_service.section(ACCOUNT) + s3 + table(webhook, "operators", settings)
        node = nodes.add("a")
        node.settings |= {"cluster": {}, "cluster.etcd": {}, "vault": {"listen": f"127.0.0.1:{port}"}}
        node.configure()
        nodes.initialize(node)
        yield Site(node, webhook, f"http://127.0.0.1:{port}")
