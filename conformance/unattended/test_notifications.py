"""Webhooks hear of conditions and security events on a single production server."""

import email.utils
import itertools
import json
import os
import pathlib
import re
import shlex
import socket
import time
from collections.abc import Callable, Iterator

import alarms
import importing
import pytest
from alarms import Json, Webhook, topic
from aws_cli import AWS
from botocore.exceptions import ClientError
from cluster import ZONES, Cluster
from console_server import allow, policy
from deployment import Deployment, client, eventually
from etcd import Etcd
from key_stores import Store, add_kmsuser, cluster_settings
from nodes import ACCOUNT, Node, Nodes, credentials_in
from pages import block
from subscriptions import EVERYTHING, accepted, table, wait_for

OTHER = "444455556666"
ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"


@pytest.fixture
def webhook() -> Iterator[Webhook]:
    with alarms.webhook() as started:
        yield started


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory, webhook: Webhook) -> Iterator[Node]:
    """A server that is initialized but not started."""
    folder = tmp_path_factory.mktemp("n")
    with Nodes(folder, Etcd(folder / "etcd"), configuration=table(webhook, "operators")) as nodes:
        node = nodes.add("a")
        node.settings["cluster"], node.settings["cluster.etcd"] = {}, {}
        node.configure()
        nodes.initialize(node)
        yield node


def configure(server: Node, *tables: str) -> None:
    server.nodes.more_configuration = "".join(tables)
    server.configure()


def administrator(server: Node, name: str) -> Json:
    iam = server.connect("iam")
    iam.create_user(UserName=name)
    iam.attach_user_policy(UserName=name, PolicyArn=ADMINISTRATOR)
    return dict(iam.create_access_key(UserName=name)["AccessKey"])


def undo(server: Node, message: Json, caller: Json | None = None, status: int = 0, **more: str) -> str:
    keys = caller or server.nodes.root
    variables = {"AWS_ACCESS_KEY_ID": keys["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": keys["SecretAccessKey"]}
    programs = {"aws": str(AWS), "strongroom": server.program}
    script = "".join(f'{name}() {{ {shlex.quote(path)} "$@"; }}; ' for name, path in programs.items()) + message["Undo"]
    return str(server.run("sh", "-c", script, status=status, AWS_ENDPOINT_URL=server.endpoint, **variables, **more))


def test_a_deletion_names_its_person_and_outlasts_an_outage_and_a_crash(server: Node, webhook: Webhook) -> None:
    server.start()
    alice, iam = administrator(server, "alice"), server.connect("iam")
    trust = policy({"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:AssumeRole"})
    role = iam.create_role(RoleName="keys", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(RoleName="keys", PolicyName="keys", PolicyDocument=policy(allow("kms:*")))
    session = server.connect("sts", alice).assume_role(RoleArn=role, RoleSessionName="s-1")["Credentials"]
    kms = server.connect("kms", session)
    key = kms.create_key()["KeyMetadata"]["Arn"]
    kms.create_alias(AliasName="alias/orders", TargetKeyId=key)

    webhook.status = 503
    kms.schedule_key_deletion(KeyId=key)
    server.kill()
    server.start()
    server.reports("webhook_delivery_failing", "HTTP status 503")
    webhook.status = 200
    message = wait_for(webhook, Name="key_deletion_scheduled")
    assert message["People"] == [f"arn:aws:iam::{ACCOUNT}:user/alice as arn:aws:sts::{ACCOUNT}:assumed-role/keys/s-1"]
    assert (message["Resources"], message["Account"], "alias/orders" in message["Subject"]) == ([key], ACCOUNT, True)
    undo(server, message)
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Enabled"
    server.ends("webhook_delivery_failing")
    assert len(accepted(webhook, Name="key_deletion_scheduled")) == 1


@pytest.mark.long
@pytest.mark.parametrize("repairs", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_broken_backup_folder_and_a_sealed_restart_begin_and_end(
    server: Node, webhook: Webhook, repairs: bool
) -> None:
    heartbeat = f'[heartbeat]\nurl = "{webhook.url}/alive"\ninterval_seconds = 1\n'
    configure(server, table(webhook, "operators"), table(webhook, "team", "conditions = true"), heartbeat)
    server.settings["backup"] = {"folder": "backups"}
    server.configure()
    server.start()
    eventually(lambda: server.status().get("backup", {}).get("last") and accepted(webhook, "alive"))
    backups, away = server.folder / "backups", server.folder / "away"
    backups.rename(away)
    # A start would create a missing folder again.
    backups.touch()
    with pytest.raises(ClientError, match="backup journal"):
        server.connect("kms").create_key()
    began = wait_for(webhook, Name="journal_failing", State="began", Severity="critical")
    assert began["Causes"] and began["NextStep"] and began["Server"]
    # An account learns no file or host of the server.
    shared = wait_for(webhook, "team", Name="journal_failing")
    assert (shared["Causes"], "Server" in shared) == ([], False)

    server.stop()
    heartbeats, server.settings["seal"] = len(accepted(webhook, "alive")), {}
    server.configure()
    server.spawn()
    assert "strongroom unseal" in wait_for(webhook, Name="sealed", State="began")["NextStep"]
    assert len(accepted(webhook, "alive")) == heartbeats
    server.command("unseal", "--secret-file", "../secret")
    wait_for(webhook, Name="sealed", State="ended")
    server.reports("journal_failing")
    assert accepted(webhook, Name="journal_failing", State="ended") == []
    eventually(lambda: len(accepted(webhook, "alive")) > heartbeats + 2)
    if repairs:
        backups.unlink()
        away.rename(backups)
        wait_for(webhook, Name="journal_failing", State="ended")


@pytest.mark.long
def test_each_default_event_arrives_and_harmless_changes_do_not(server: Node, webhook: Webhook) -> None:
    server.settings["delivery"] = {"folder": "trails"}
    (server.folder / "trails").mkdir()
    configure(server, table(webhook, "operators"), table(webhook, "other", 'events = ["default"]', OTHER))
    server.start()
    stranger = credentials_in(server.command("account", "create", "--id", OTHER))
    alice = administrator(server, "alice")
    kms, iam, trails, secrets = (server.connect(name, alice) for name in ("kms", "iam", "cloudtrail", "secretsmanager"))
    own = allow("kms:*", Principal={"AWS": ACCOUNT})
    key = kms.create_key(Policy=policy(own))["KeyMetadata"]["Arn"]
    kms.create_grant(KeyId=key, GranteePrincipal=f"arn:aws:iam::{ACCOUNT}:user/alice", Operations=["Decrypt"])
    iam.create_user(UserName="bob")
    iam.put_user_policy(UserName="bob", PolicyName="keys", PolicyDocument=policy(allow("kms:*")))

    shared_key = kms.create_key(Policy=policy(own, allow("kms:Decrypt", Principal={"AWS": OTHER})))["KeyMetadata"][
        "Arn"
    ]
    kms.create_grant(KeyId=key, GranteePrincipal=f"arn:aws:iam::{OTHER}:root", Operations=["Decrypt"])
    kms.put_key_policy(KeyId=key, Policy=policy(own, allow("kms:Encrypt", Principal="*")))
    secrets.create_secret(Name="shared", SecretString="the value", KmsKeyId=shared_key)
    sharing = policy(allow("secretsmanager:GetSecretValue", Principal={"AWS": OTHER}))
    secrets.put_resource_policy(SecretId="shared", ResourcePolicy=sharing)
    kms.enable_key_rotation(KeyId=key)
    kms.disable_key_rotation(KeyId=key)
    kms.disable_key(KeyId=key)
    iam.create_group(GroupName="admins")
    iam.put_group_policy(GroupName="admins", PolicyName="all", PolicyDocument=policy(allow("*")))
    iam.add_user_to_group(GroupName="admins", UserName="bob")
    later = iam.create_policy(PolicyName="later", PolicyDocument=policy(allow("s3:*")))["Policy"]
    iam.attach_user_policy(UserName="bob", PolicyArn=later["Arn"])
    iam.create_policy_version(PolicyArn=later["Arn"], PolicyDocument=policy(allow("iam:*")), SetAsDefault=True)
    trails.create_trail(Name="main", S3BucketName="logs")
    trails.start_logging(Name="main")
    trails.stop_logging(Name="main")
    trails.put_event_selectors(TrailName="main", EventSelectors=[{"ReadWriteType": "ReadOnly"}])
    trails.update_trail(Name="main", S3BucketName="elsewhere")
    server.command("slot", "add", "spare", "--shares", "2", "--threshold", "2", "--secret-file", "../secret")
    theirs = server.connect("kms", stranger)
    theirs.disable_key(KeyId=theirs.create_key()["KeyMetadata"]["Arn"])

    expected = [
        ("root_used", ACCOUNT),
        ("administrator_added", "user alice"),
        ("resource_opened", "CreateGrant"),
        ("resource_opened", "everybody."),
        ("resource_opened", "secret:shared"),
        ("key_disabled", key),
        ("administrator_added", "group admins"),
        ("administrator_added", "user bob"),
        ("administrator_added", "policy later"),
        ("trail_stopped", "main"),
        ("slot_changed", "spare"),
        ("root_used", OTHER),
        ("key_disabled", f":{OTHER}:key/"),
        ("key_rotation_disabled", key),
        ("trail_changed", "event selectors of the trail main"),
        ("trail_changed", "settings of the trail main"),
        ("reachable", "alice, who administers the account, has a new access key"),
        ("resource_opened", "CreateKey"),
    ]
    found = [wait_for(webhook, containing=text, Name=name) for name, text in expected]
    assert [message for message in accepted(webhook, Type="Event") if message not in found] == []
    assert "the value" not in json.dumps(found)
    server.connect("iam", stranger).create_user(UserName="alice")
    server.connect("iam", stranger).attach_user_policy(UserName="alice", PolicyArn=ADMINISTRATOR)
    undo(server, found[1], stranger, status=1)
    assert server.connect("iam", stranger).list_attached_user_policies(UserName="alice")["AttachedPolicies"]
    for index in (2, 4, 5, 7, 8, 9):
        undo(server, found[index])
    assert "ResourcePolicy" not in secrets.get_resource_policy(SecretId="shared")
    assert len(kms.list_grants(KeyId=key)["Grants"]) == 1
    assert iam.get_policy(PolicyArn=later["Arn"])["Policy"]["DefaultVersionId"] == "v1"
    assert trails.get_trail_status(Name="main")["IsLogging"]
    trails.delete_trail(Name=trails.get_trail(Name="main")["Trail"]["TrailARN"])
    deleted = wait_for(webhook, containing="was deleted", Name="trail_stopped")
    assert "Undo" not in deleted
    undo(server, {"Undo": deleted["NextStep"].split("`")[1].replace("BUCKET", "logs")})
    assert trails.get_trail_status(Name="main")["IsLogging"]

    wait_for(webhook, "other", Name="key_disabled")
    assert {message["Account"] for message in accepted(webhook, "other")} == {OTHER}
    assert ACCOUNT not in json.dumps(accepted(webhook, "other"))


@pytest.mark.long
def test_the_loss_of_a_key_store_an_hsm_or_a_ca_is_a_default_event(server: Node, webhook: Webhook) -> None:
    server.start()
    kms, hsms, pca = (server.connect(name) for name in ("kms", "cloudhsmv2", "acm-pca"))
    cluster = Cluster(server)
    cluster.begin(ZONES)
    add_kmsuser(cluster)
    store = Store(kms, **cluster_settings(cluster))
    store.connect()
    store.disconnect()
    kms.update_custom_key_store(CustomKeyStoreId=store.id, NewCustomKeyStoreName="renamed")
    wait_for(webhook, containing=f"{store.id} were changed", Name="key_store_changed")
    undo(server, wait_for(webhook, containing="was disconnected", Name="key_store_changed"))

    hsms.delete_hsm(ClusterId=cluster.id, HsmId=hsms.describe_clusters()["Clusters"][0]["Hsms"][0]["HsmId"])
    ready = {"states": ["READY"]}
    eventually(lambda: hsms.describe_backups(Filters=ready)["Backups"])
    backup = hsms.describe_backups(Filters=ready)["Backups"][0]["BackupId"]
    hsms.delete_backup(BackupId=backup)
    undo(server, wait_for(webhook, containing=backup, Name="hsm_deleted"))
    empty = Cluster(server).id
    eventually(lambda: hsms.describe_clusters(Filters={"states": ["UNINITIALIZED"]})["Clusters"])
    hsms.delete_cluster(ClusterId=empty)
    wait_for(webhook, containing=f"cluster {empty} was deleted", Name="hsm_deleted")

    settings = {"KeyAlgorithm": "EC_prime256v1", "SigningAlgorithm": "SHA256WITHECDSA", "Subject": {"CommonName": "A"}}
    ca = pca.create_certificate_authority(CertificateAuthorityConfiguration=settings, CertificateAuthorityType="ROOT")
    pca.delete_certificate_authority(CertificateAuthorityArn=ca["CertificateAuthorityArn"])
    undo(server, wait_for(webhook, containing=ca["CertificateAuthorityArn"], Name="ca_deleted"))


@pytest.mark.long
def test_an_undo_removes_no_more_than_the_change(server: Node, webhook: Webhook) -> None:
    server.start()
    kms, iam = server.connect("kms"), server.connect("iam")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    kms.disable_key(KeyId=key)
    kms.schedule_key_deletion(KeyId=key)
    iam.create_user(UserName="bob")
    former = policy(allow("kms:*") | {"Resource": key})
    for document in (former, policy(allow("iam:*"))):
        iam.put_user_policy(UserName="bob", PolicyName="work", PolicyDocument=document)
    assert "enable-key" not in wait_for(webhook, Name="key_deletion_scheduled")["Undo"]
    promotion = wait_for(webhook, Name="administrator_added")
    assert "get-caller-identity" in promotion["Undo"]
    undo(server, promotion)
    assert iam.get_user_policy(UserName="bob", PolicyName="work")["PolicyDocument"] == json.loads(former)

    other = kms.create_key()["KeyMetadata"]["Arn"]
    for _ in range(2):
        kms.disable_key(KeyId=other)
    eventually(lambda: len(accepted(webhook, containing=other, Name="key_disabled")) == 2)
    assert sum("Undo" in message for message in accepted(webhook, containing=other, Name="key_disabled")) == 1


@pytest.mark.long
def test_deleted_material_an_hsm_lockout_and_a_restore_arrive(server: Node, webhook: Webhook) -> None:
    server.start()
    kms = server.connect("kms")
    key = importing.external_key(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
    importing.fill(kms, key, os.urandom(32), "RSAES_OAEP_SHA_256")
    kms.delete_imported_key_material(KeyId=key)
    cluster = Cluster(server)
    cluster.begin(("us-east-1a",))
    for _ in range(6):
        cluster.refusal("key", "list", CLOUDHSM_ROLE="crypto-user", CLOUDHSM_PIN="alice:a wrong password")
    wait_for(webhook, containing=key, Name="key_material_deleted")
    assert wait_for(webhook, Name="hsm_lockout")["People"] == ["HSM user alice"]

    server.command("backup", "create", "copy.backup")
    server.stop()
    server.data.rename(server.folder / "old")
    printed = server.command("restore", "copy.backup")
    server.spawn()
    eventually(server.awaits_acceptance)
    server.command("anchor", "accept", "--backup", printed.split()[-1])
    wait_for(webhook, Name="restore_hold", State="began")
    server.command("resume", "--yes")
    wait_for(webhook, Name="restored")
    assert len({message["Id"] for message in accepted(webhook, Name="hsm_lockout")}) == 1


@pytest.mark.long
def test_a_flood_becomes_a_summary_and_hides_no_watched_read(server: Node, webhook: Webhook) -> None:
    events = 'events = ["GetSecretValue", "key_disabled", { name = "value_read", resource = "prod/root-password" }]'
    configure(server, table(webhook, "operators", events))
    server.start()
    secrets, kms = server.connect("secretsmanager"), server.connect("kms")
    for name in ("other", "prod/root-password"):
        arn = secrets.create_secret(Name=name, SecretString="the value")["ARN"]
    for _ in range(50):
        secrets.get_secret_value(SecretId="other")
    secrets.batch_get_secret_value(SecretIdList=[arn])
    assert "the value" not in json.dumps(wait_for(webhook, containing="prod/root-password", Name="value_read"))
    eventually(lambda: len(accepted(webhook, Name="GetSecretValue")) == 10)
    kms.disable_key(KeyId=kms.create_key()["KeyMetadata"]["Arn"])
    wait_for(webhook, Name="key_disabled")
    # A restart ends the minute that the summary waits for.
    server.stop()
    server.start()
    eventually(lambda: sum(message["Count"] for message in accepted(webhook, Name="GetSecretValue")) >= 50)
    *singles, summary = accepted(webhook, Name="GetSecretValue")
    assert (len(singles), summary["Count"]) == (10, 40)
    root = server.nodes.root
    keys = {"AWS_ACCESS_KEY_ID": root["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": root["SecretAccessKey"]}
    listed = server.run(server.program, *shlex.split(summary["Search"])[1:], status=0, **keys)
    assert listed.count("secretsmanager:GetSecretValue") >= 40


def watches(*pairs: tuple[str, str]) -> str:
    return "events = [" + ", ".join(f'{{ name = "{name}", resource = "{text}" }}' for name, text in pairs) + "]"


@pytest.mark.long
def test_a_watch_on_a_folder_sees_the_secrets_and_parameters_below_it(server: Node, webhook: Webhook) -> None:
    by_arn = f"arn:aws:ssm:us-east-1:{ACCOUNT}:parameter/prod/*"
    folders = watches(("value_read", "billing/"), ("value_read", "prod/*"), ("DeleteParameter", by_arn))
    configure(server, table(webhook, "operators", folders))
    server.start()
    secrets, ssm = server.connect("secretsmanager"), server.connect("ssm")
    for name in ("billing-old/db", "team/prod/db", "billing/db", "prod/eu/db"):
        secrets.get_secret_value(SecretId=secrets.create_secret(Name=name, SecretString="the value")["ARN"])
        ssm.put_parameter(Name=f"/{name}", Value="the value", Type="SecureString")
        ssm.get_parameter(Name=f"/{name}", WithDecryption=True)
    ssm.get_parameters_by_path(Path="/", Recursive=True)
    for name in ("billing/db", "prod/eu/db"):
        wait_for(webhook, Names=[name], Operations=["GetSecretValue"])
        wait_for(webhook, Names=[f"/{name}"], Operations=["GetParameter"])
    wait_for(webhook, containing="/billing/db", Operations=["GetParametersByPath"])
    for name in ("/billing/db", "/prod/eu/db"):
        ssm.delete_parameter(Name=name)
    wait_for(webhook, Name="DeleteParameter", Names=["/prod/eu/db"])
    assert len(accepted(webhook)) == 6 and "the value" not in json.dumps(accepted(webhook))


def test_unusual_watches_that_can_match_are_accepted(server: Node, webhook: Webhook) -> None:
    key = f"arn:aws:kms:us-east-1:{ACCOUNT}:key/1234ABCD-12AB-34CD-56EF-1234567890AB"
    unusual = watches(
        ("value_read", "secret:a+b@c"),
        ("value_read", "/prod/db:3"),
        ("CreateSecret", key),
        ("key_disabled", key),
        ("DeleteAlarms", "disk full/"),
        ("DeleteOpenIDConnectProvider", f"arn:aws:iam::{ACCOUNT}:oidc-provider/tenant.example.com/"),
        ("RequestCertificate", "*.example.com"),
    )
    configure(server, table(webhook, "operators", unusual))
    server.command("config", "check")


@pytest.mark.long
@pytest.mark.parametrize(
    ("status", "retry_after", "pauses"),
    [
        (429, lambda: "6", [6]),
        pytest.param(503, lambda: email.utils.formatdate(time.time() + 7, usegmt=True), [5], marks=pytest.mark.long),
        pytest.param(410, None, [5, 10], marks=pytest.mark.long),
    ],
    ids=["seconds", "date", "gone"],
)
def test_events_conditions_and_alarms_pause_for_a_receiver_that_refuses(
    server: Node, webhook: Webhook, status: int, retry_after: Callable[[], str] | None, pauses: list[int]
) -> None:
    """The failure of the other two webhooks is the condition."""
    kinds = {"events": 'events = ["key_disabled"]', "conditions": "conditions = true", "alarms": ""}
    configure(server, *(table(webhook, name, settings) for name, settings in kinds.items()))
    webhook.status, webhook.retry_after = status, retry_after
    server.start()
    kms, cloudwatch = server.connect("kms"), server.connect("cloudwatch")
    kms.disable_key(KeyId=kms.create_key()["KeyMetadata"]["Arn"])
    cloudwatch.put_metric_alarm(**alarms.alarm("a", TreatMissingData="ignore", AlarmActions=[topic(ACCOUNT, "alarms")]))
    cloudwatch.set_alarm_state(AlarmName="a", StateValue="ALARM", StateReason="test")

    def times(name: str) -> list[float]:
        return [post.received for post in list(webhook.posts) if post.path == f"/{name}"]

    eventually(lambda: all(len(times(name)) >= len(pauses) for name in kinds))
    webhook.status = 200
    for name in kinds:
        wait_for(webhook, name)
        for (earlier, later), pause in zip(itertools.pairwise(times(name)), pauses, strict=False):
            assert later - earlier > pause - 0.1, name


@pytest.mark.long
def test_a_receiver_that_hangs_loses_no_event(server: Node, webhook: Webhook) -> None:
    events = 'events = ["destroyed", "Encrypt"]'
    # The kernel completes its connections, and nothing reads them.
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        port = hanging.getsockname()[1]
        configure(server, table(webhook, "operators", events).replace(webhook.url, f"http://127.0.0.1:{port}"))
        server.start()
        kms, ssm = server.connect("kms"), server.connect("ssm")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        for number in range(9):
            ssm.put_parameter(Name=f"/p{number}", Value="a", Type="String")
            ssm.delete_parameter(Name=f"/p{number}")
            kms.encrypt(KeyId=key, Plaintext=b"a")
        server.stop()
    configure(server, table(webhook, "operators", events))
    server.start()
    eventually(lambda: [len(accepted(webhook, Name=name)) for name in ("destroyed", "Encrypt")] == [9, 9])


@pytest.mark.long
def test_an_abandoned_event_stays_a_condition_across_a_success_and_a_restart(server: Node, webhook: Webhook) -> None:
    configure(server, table(webhook, "operators", 'events = ["key_disabled", "key_deletion_scheduled"]'))
    server.start()
    kms = server.connect("kms")
    keys = [kms.create_key()["KeyMetadata"]["Arn"] for _ in range(3)]
    webhook.status = 400
    kms.disable_key(KeyId=keys[0])
    kms.schedule_key_deletion(KeyId=keys[1])
    server.reports(
        "webhook_delivery_failing", "was abandoned", "--operation ScheduleKeyDeletion --operation DisableKey"
    )
    webhook.status = 200
    kms.disable_key(KeyId=keys[2])
    wait_for(webhook, containing=keys[2])
    server.stop()
    server.start()
    condition = server.reports("webhook_delivery_failing", "HTTP status 400")
    listed = undo(server, {"Undo": json.dumps(condition).split("`")[1]})
    assert "DisableKey" in listed and "ScheduleKeyDeletion" in listed
    assert len({post.message["Id"] for post in webhook.posts}) == len(keys)


@pytest.mark.long
def test_a_single_refusal_is_no_condition(server: Node, webhook: Webhook) -> None:
    kinds = {"events": 'events = ["key_disabled"]', "alarms": ""}
    with alarms.webhook() as watcher:
        configure(
            server, table(watcher, "operators", "conditions = true"), *(table(webhook, *kind) for kind in kinds.items())
        )
        webhook.status = 404
        server.start()
        kms, cloudwatch = server.connect("kms"), server.connect("cloudwatch")
        kms.disable_key(KeyId=kms.create_key()["KeyMetadata"]["Arn"])
        actions = [topic(ACCOUNT, "alarms")]
        cloudwatch.put_metric_alarm(**alarms.alarm("a", TreatMissingData="ignore", AlarmActions=actions))
        cloudwatch.set_alarm_state(AlarmName="a", StateValue="ALARM", StateReason="test")
        eventually(lambda: len(webhook.posts) == len(kinds))
        webhook.status = 200
        for name in kinds:
            wait_for(webhook, name)
        assert accepted(watcher, Name="webhook_delivery_failing") == []


@pytest.mark.long
def test_messages_name_aliases_and_their_server(server: Node, webhook: Webhook) -> None:
    events = 'events = ["key_deletion_scheduled", "Encrypt"]'
    configure(server, table(webhook, "operators", f'scope = "server"\n{events}'), table(webhook, "team", events))
    server.start()
    kms = server.connect("kms")
    keys = [kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(25)]
    kms.create_alias(AliasName="alias/production", TargetKeyId=keys[-1])
    kms.encrypt(KeyId=keys[-1], Plaintext=b"a")
    assert wait_for(webhook, Name="Encrypt", Names=["alias/production"])["Server"] == os.uname().nodename
    assert "Server" not in wait_for(webhook, "team", Name="Encrypt")
    for key in keys:
        kms.schedule_key_deletion(KeyId=key)

    def deletions() -> list[Json]:
        return list({one["Id"]: one for one in accepted(webhook, Name="key_deletion_scheduled")}.values())

    # A restart ends the minute that the summary waits for. Once a later event arrives, no deletion is in flight.
    eventually(lambda: len(deletions()) >= 10)
    later = kms.create_key()["KeyMetadata"]["KeyId"]
    kms.encrypt(KeyId=later, Plaintext=b"a")
    wait_for(webhook, Names=[later])
    server.stop()
    server.start()
    eventually(lambda: sum(message["Count"] for message in deletions()) == len(keys))
    assert {name for message in deletions() for name in message["Names"]} == {*keys[:-1], "alias/production"}
    assert all(message["Server"] for message in deletions())


def test_a_message_names_no_alias_of_another_account(server: Node, webhook: Webhook) -> None:
    configure(server, table(webhook, "operators", 'events = ["DeleteParameters"]'))
    server.start()
    theirs = server.connect("kms", credentials_in(server.command("account", "create", "--id", OTHER)))
    key = theirs.create_key()["KeyMetadata"]["Arn"]
    theirs.create_alias(AliasName="alias/merger", TargetKeyId=key)
    server.connect("ssm").delete_parameters(Names=[f"arn:aws:x:us-east-1:{ACCOUNT}:{key}"])
    assert "merger" not in json.dumps(wait_for(webhook, Name="DeleteParameters"))


@pytest.mark.long
def test_a_former_policy_that_names_a_deleted_user_is_no_undo(server: Node, webhook: Webhook) -> None:
    server.start()
    server.command("account", "create", "--id", OTHER)
    kms, iam = server.connect("kms"), server.connect("iam")

    def document(principal: str) -> str:
        return policy(allow("kms:*", Principal={"AWS": [ACCOUNT, principal]}))

    key = kms.create_key(Policy=document(iam.create_user(UserName="bob")["User"]["Arn"]))["KeyMetadata"]["Arn"]
    iam.delete_user(UserName="bob")
    kms.put_key_policy(KeyId=key, Policy=document(OTHER))
    assert not wait_for(webhook, Name="resource_opened", Operations=["PutKeyPolicy"]).get("Undo")


@pytest.fixture
def deployment(tmp_path: pathlib.Path) -> Iterator[Deployment]:
    with Deployment(tmp_path) as started:
        yield started


@pytest.mark.long
def test_the_undo_of_a_policy_restores_the_former_one(server: Node, webhook: Webhook, deployment: Deployment) -> None:
    configure(server, table(webhook, "operators"), '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n')
    server.start()
    server.command("account", "create", "--id", OTHER)
    store = deployment.store_options(deployment.dev("store"), ("test", "test"))
    _, gateway = deployment.gateway(*store, *deployment.tls_options(), data=str(server.data))
    root, ca = server.nodes.root, deployment.folder / "s3.pem"
    s3 = client(gateway, (root["AccessKeyId"], root["SecretAccessKey"]), ca)
    kms, iam, secrets = (server.connect(name) for name in ("kms", "iam", "secretsmanager"))
    bob = iam.create_user(UserName="bob")["User"]["Arn"]
    key = kms.create_key()["KeyMetadata"]["Arn"]
    secrets.create_secret(Name="shared", SecretString="the value", KmsKeyId=key)
    s3.create_bucket(Bucket="files")
    awkward = {"StringNotEquals": {"aws:UserAgent": "it's `a` <b> $HOME"}}

    def document(action: str, principal: str, **more: object) -> str:
        statement = {"Effect": "Allow", "Action": action, "Principal": {"AWS": [ACCOUNT, principal]}, **more}
        return policy(statement | {"Condition": awkward})

    def restores(put: Callable[[str], object], get: Callable[[], object], action: str, **more: object) -> None:
        put(document(action, bob, **more))
        before, count = get(), len(accepted(webhook, Name="resource_opened"))
        put(document(action, OTHER, **more))
        eventually(lambda: len(accepted(webhook, Name="resource_opened")) > count)
        assert get() != before
        message = accepted(webhook, Name="resource_opened")[count]
        undo(server, message, AWS_ENDPOINT_URL_S3=gateway, AWS_CA_BUNDLE=str(ca))
        assert get() == before

    iam.create_role(RoleName="app", AssumeRolePolicyDocument=document("sts:AssumeRole", bob))
    restores(
        lambda text: kms.put_key_policy(KeyId=key, Policy=text),
        lambda: json.loads(kms.get_key_policy(KeyId=key)["Policy"]),
        "kms:*",
        Resource="*",
    )
    restores(
        lambda text: iam.update_assume_role_policy(RoleName="app", PolicyDocument=text),
        lambda: iam.get_role(RoleName="app")["Role"]["AssumeRolePolicyDocument"],
        "sts:AssumeRole",
    )
    kms.create_grant(KeyId=key, GranteePrincipal=f"arn:aws:iam::{OTHER}:root", Operations=["Decrypt"])
    wait_for(webhook, Name="resource_opened", Operations=["CreateGrant"])
    restores(
        lambda text: secrets.put_resource_policy(SecretId="shared", ResourcePolicy=text),
        lambda: json.loads(secrets.get_resource_policy(SecretId="shared")["ResourcePolicy"]),
        "secretsmanager:GetSecretValue",
        Resource="*",
    )
    restores(
        lambda text: s3.put_bucket_policy(Bucket="files", Policy=text),
        lambda: json.loads(s3.get_bucket_policy(Bucket="files")["Policy"]),
        "s3:GetObject",
        Resource="arn:aws:s3:::files/*",
    )

    iam.create_role(RoleName="open", AssumeRolePolicyDocument=document("sts:AssumeRole", OTHER))
    undo(server, wait_for(webhook, Name="resource_opened", Operations=["CreateRole"]))
    assert OTHER not in json.dumps(iam.get_role(RoleName="open")["Role"]["AssumeRolePolicyDocument"])
    opened = kms.create_key(Policy=document("kms:*", OTHER, Resource="*"))["KeyMetadata"]["Arn"]
    undo(server, wait_for(webhook, Name="resource_opened", Operations=["CreateKey"]))
    assert kms.describe_key(KeyId=opened)["KeyMetadata"]["KeyState"] == "Disabled"


def test_names_stay_text_in_slack_messages(server: Node, webhook: Webhook) -> None:
    """Slack, "Formatting message text": `&`, `<` and `>` are control characters. Slack itself is not run."""
    configure(server, table(webhook, "chat", 'format = "slack"\nevents = ["DeleteAlarms", "PutMetricAlarm"]'))
    server.start()
    server.connect("cloudwatch").put_metric_alarm(**alarms.alarm("metric", AlarmName="<!channel> & \u202eco"))
    message = wait_for(webhook, "chat", "PutMetricAlarm")
    assert (set(message), message["mrkdwn"]) == ({"text", "mrkdwn"}, False)
    assert "Resource: &lt;!channel&gt; &amp; \\u202eco" in message["text"] or "alarm:&lt;!channel" in message["text"]
    assert not re.search("[<>\u202e]|&(?!amp;|lt;|gt;)", message["text"])


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ('events = ["ScheduleKeyDeletoin"]', "did you mean ScheduleKeyDeletion?"),
        ('events = ["kms:DisableKey"]', "did you mean DisableKey?"),
        ('events = ["GetObject"]', "select data events in a trail"),
        ('events = ["everything"]', "one of default, administrator_added"),
        ('events = [{ name = "Decrypt", resource = "orders" }]', "by its ID or ARN"),
        ('events = [{ name = "value_read", resource = "prod*" }]', "or a folder such as"),
        ('events = [{ name = "value_read", resource = "prod/*.key" }]', "can never match"),
        ('events = [{ name = "DeleteSecret", resource = "prod db" }]', "can never match"),
        ('events = [{ name = "value_read", resource = "arn:aws:s3:::prod" }]', "can never match"),
        ('events = [{ name = "DeleteAlarms", resource = "prod/*" }]', "can never match"),
        ('events = [{ name = "DeleteUser", resource = "team/" }]', "can never match"),
        ('events = [{ name = "Decrypt", resource = "arn:aws:kms:us-east-1:111122223333:key/a" }]', "by its ID or ARN"),
        ('events = [{ name = "root_used", resource = "a" }]', "takes no resource"),
        ('events = [{ name = "value_read", resources = "a" }]', "`name` and `resource`"),
        ('url_file = "url"', "either url or url_file"),
    ],
)
def test_an_invalid_subscription_stops_the_start(tmp_path: pathlib.Path, settings: str, error: str) -> None:
    with Nodes(tmp_path, Etcd(tmp_path / "etcd")) as nodes:
        node = nodes.add("a")
        node.settings["cluster"] = {}
        configure(node, f'[[webhook]]\ntopic = "{topic(ACCOUNT)}"\nurl = "http://127.0.0.1:1/"\n{settings}\n')
        assert error in node.command("serve", status=1)


def test_the_guides_configuration_sends_a_test_message(server: Node, webhook: Webhook) -> None:
    (server.folder / "webhook.url").write_text(f"{webhook.url}/secret-path\n")
    configure(
        server, block("docs/operations/notifications.md", "[[webhook]]", "toml"), table(webhook, "raw", EVERYTHING)
    )
    assert server.command("webhook", "test").count("accepted the test message") == 2
    assert "Test" in wait_for(webhook, "secret-path")["text"] and wait_for(webhook, "raw", Type="Test")
    webhook.status = 404
    printed = server.command("webhook", "test", "operators", status=1)
    assert "HTTP status 404" in printed and "1 of 1" in printed and "secret-path" not in printed
