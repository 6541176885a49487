"""Causes the troubles that a cluster must report to a webhook, and interrupts their delivery."""

import contextlib
import pathlib
import time
from collections.abc import Callable, Iterator

import alarms
import health
import nodes
import pytest
from botocore.exceptions import ClientError
from deployment import eventually
from nodes import Node
from subscriptions import accepted, table

BACKUPS = '[backup]\nfolder = "../backups"\n'
BROKEN_FOLDER = "journal_failing"


class Trouble:
    """It has just become known, and calls for a message with this name."""

    def __init__(self, name: str) -> None:
        self.name, self.known = name, time.monotonic()


class Site:
    """Three nodes with a shared backup folder, and the receiver of their messages."""

    def __init__(self, cluster: nodes.Nodes, webhook: alarms.Webhook) -> None:
        self.cluster, self.webhook = cluster, webhook

    def schedule_deletion(self, node: Node) -> Trouble:
        kms = node.connect("kms")
        kms.schedule_key_deletion(KeyId=kms.create_key()["KeyMetadata"]["Arn"])
        return Trouble("key_deletion_scheduled")

    def break_backup_folder(self, leader: Node) -> Trouble:
        backups = self.cluster.folder / "backups"
        backups.rename(backups.with_name("away"))
        # A server would create a missing folder again.
        backups.touch()
        # The refused key makes the server notice at once.
        with pytest.raises(ClientError, match="backup journal"):
            leader.connect("kms").create_key()
        eventually(lambda: health.gauges(leader.monitor("/metrics"))[BROKEN_FOLDER][1])
        return Trouble(BROKEN_FOLDER)

    def restart_sealed(self, node: Node) -> Trouble:
        node.kill()
        node.settings["seal"] = {}
        node.configure()
        node.spawn()
        return Trouble("sealed")

    def wait_for(self, trouble: Trouble) -> None:
        def has_arrived() -> bool:
            return any(message.get("State") != "ended" for message in accepted(self.webhook, Name=trouble.name))

        eventually(has_arrived)

    def across_election(self, cause: Callable[[Node], Trouble]) -> tuple[Trouble, Node]:
        """Kills the leader as soon as it knows of the trouble, before it has delivered anything. Also returns it."""
        leader, self.webhook.status = self.cluster.leader(), 503
        trouble = cause(leader)
        leader.kill()
        self.webhook.status = 200
        return trouble, leader


@contextlib.contextmanager
def running(folder: pathlib.Path) -> Iterator[Site]:
    with (
        alarms.webhook() as webhook,
        nodes.running(folder, configuration=BACKUPS + table(webhook, "operators")) as cluster,
    ):
        leader = cluster.leader()
        eventually(lambda: leader.status().get("backup", {}).get("last"))
        yield Site(cluster, webhook)
