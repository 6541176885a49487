"""A cluster sends each condition and event from one node, also across a change of leader."""

import pathlib

import alarms
import nodes
import pytest
import troubles
from console_server import allow, policy
from subscriptions import accepted, table, wait_for

NEEDED = "needed_key_pending_deletion"


@pytest.mark.long
def test_messages_arrive_once_after_an_outage_and_the_loss_of_the_leader(folder: pathlib.Path) -> None:
    with alarms.webhook() as webhook:
        settings = 'scope = "server"\nconditions = true\nevents = ["default", "value_read"]'
        with nodes.running(folder, configuration=table(webhook, "operators", settings)) as cluster:
            leader, follower = cluster.leader(), cluster.followers()[0]
            kms, secrets = follower.connect("kms"), follower.connect("secretsmanager")
            needed, other = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
            secrets.create_secret(Name="database", SecretString="a", KmsKeyId=needed)
            secrets.get_secret_value(SecretId="database")
            wait_for(webhook, Name="value_read")
            # Every node sees this condition.
            kms.schedule_key_deletion(KeyId=needed)
            wait_for(webhook, Name=NEEDED, State="began")
            wait_for(webhook, containing=needed, Name="key_deletion_scheduled")
            for node in cluster:
                node.reports(NEEDED)
            [first] = accepted(webhook, Name=NEEDED)

            webhook.status = 503
            kms.schedule_key_deletion(KeyId=other)
            opened = kms.create_key(Policy=policy(allow("kms:*", Principal="*")))["KeyMetadata"]["Arn"]
            leader.kill()
            webhook.status = 200
            wait_for(webhook, containing=opened, Name="resource_opened")
            wait_for(webhook, containing=other, Name="key_deletion_scheduled")
            lost = wait_for(webhook, containing=f"node {leader.name}", Name="node_unreachable", State="began")
            assert lost["Server"] != leader.name

            kms = cluster.leader().connect("kms")
            kms.cancel_key_deletion(KeyId=needed)
            kms.enable_key(KeyId=needed)
            wait_for(webhook, Name=NEEDED, State="ended")
            leader.start()
            wait_for(webhook, Name="node_unreachable", State="ended")
            later = accepted(webhook, Name=NEEDED)[1:]
            allowed = [["ended"]]
            if first["Server"] == leader.name:
                # The others may not have learned of its delivery, and it cannot know of theirs.
                allowed.append(["began", "ended"])
                own = [message for message in later if message["Server"] == leader.name]
                assert [message["State"] for message in own if message["Id"] != first["Id"]] in ([], ["ended"])
                later = [message for message in later if message not in own]
            assert [message["State"] for message in later] in allowed
            assert len(accepted(webhook, containing=f"node {leader.name}", Name="node_unreachable", State="began")) == 1
            assert len(accepted(webhook, containing=other, Name="key_deletion_scheduled")) == 1
            assert len(accepted(webhook, Name="value_read")) == len(accepted(webhook, Name="resource_opened")) == 1


@pytest.mark.long
def test_a_broken_backup_folder_and_a_sealed_restart_outlast_the_leader(folder: pathlib.Path) -> None:
    with troubles.running(folder) as site:
        broken, former = site.across_election(site.break_backup_folder)
        assert wait_for(site.webhook, Name=broken.name, State="began")["Server"] != former.name
        site.restart_sealed(former)
        assert wait_for(site.webhook, Name="sealed", State="began")["Server"] == former.name
        former.command("unseal", "--secret-file", "../secret")
        wait_for(site.webhook, Name="sealed", State="ended")
        assert [message["State"] for message in accepted(site.webhook, Name=broken.name)] == ["began"]
        (folder / "backups").unlink()
        (folder / "away").rename(folder / "backups")
        wait_for(site.webhook, Name=broken.name, State="ended")
