"""Printed commands run as printed, in a shell whose variables select another server and Region."""

import re
from collections.abc import Iterator

import harms
import pytest
from access_api import AccessApi
from botocore.config import Config
from console_server import allow, policy
from deployment import eventually
from harms import VALUE, Site
from moved_clock import MovedClock
from nodes import ACCOUNT, NO_RETRIES, Client, client
from periods import start_period
from subscriptions import EVERYTHING, table, wait_for

pytestmark = pytest.mark.long

REGION = "eu-west-1"
DAY_SECONDS = 24 * 60 * 60
READ_ONLY = "arn:aws:iam::aws:policy/IAMReadOnlyAccess"


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with harms.stopped(tmp_path_factory.mktemp("p"), EVERYTHING) as site:
        yield site


def regional(site: Site, service: str) -> Client:
    return client(site.server.endpoint, service, site.server.nodes.root, NO_RETRIES.merge(Config(region_name=REGION)))


def first_command(text: str) -> str:
    return text.split("`")[1]


def test_the_commands_of_events_and_conditions(site: Site) -> None:
    server, webhook = site.server, site.webhook
    server.nodes.more_configuration += table(webhook, "team", 'conditions = true\nevents = ["default"]')
    server.settings["seal"] = {}
    server.settings[""]["url"] = f"http://localhost:{server.port}"
    server.configure()
    server.spawn()
    unseal = first_command(wait_for(webhook, Name="sealed", State="began")["NextStep"])
    assert "`strongroom unseal --config server.toml`" in server.attempt("status").stdout
    assert "`strongroom unseal --config server.toml`" in server.command("account", "create", status=1)
    site.paste(f"cd /; {unseal} --secret-file {server.nodes.folder}/secret")
    server.wait_until_ready()

    kms, secrets = regional(site, "kms"), regional(site, "secretsmanager")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    secrets.create_secret(Name="db", SecretString=VALUE, KmsKeyId=key)
    kms.schedule_key_deletion(KeyId=key)
    next_step = wait_for(webhook, "team", Name="needed_key_pending_deletion")["NextStep"]
    assert f"--endpoint-url http://localhost:{server.port}" in first_command(next_step)
    site.paste(first_command(next_step))
    assert secrets.get_secret_value(SecretId="db")["SecretString"] == VALUE

    secrets.replicate_secret_to_regions(SecretId="db", AddReplicaRegions=[{"Region": "us-east-1"}])
    secrets.remove_regions_from_replication(SecretId="db", RemoveReplicaRegions=["us-east-1"])
    site.paste(first_command(wait_for(webhook, "team", Operations=["RemoveRegionsFromReplication"])["NextStep"]))
    assert [replica["Region"] for replica in secrets.describe_secret(SecretId="db")["ReplicationStatus"]] == [
        "us-east-1"
    ]

    # An account learns no file of the server.
    assert "--config" not in wait_for(webhook, "team", Name="root_used")["Undo"]
    reset = wait_for(webhook, Name="root_used")["Undo"]
    assert "AWS_SECRET_ACCESS_KEY" in site.paste(f"cd /; {reset} --secret-file {server.nodes.folder}/secret")


def test_the_commands_of_the_status_and_of_the_console(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    server = site.server
    monkeypatch.setenv("STRONGROOM_URL", f"http://localhost:{server.port}")
    server.start()
    trails = regional(site, "cloudtrail")
    trail = trails.create_trail(Name="all", S3BucketName="logs")["TrailARN"]
    trails.start_logging(Name=trail)
    next_step = server.reports("trail_delivery_failing")["next_step"]
    conditions = AccessApi(server.endpoint, server.nodes.root).describe_health()
    [shown] = (one for one in conditions if one["Name"] == "trail_delivery_failing")
    assert f"--endpoint-url http://localhost:{server.port}" in first_command(shown["NextStep"])
    for text in (next_step, shown["NextStep"]):
        trails.start_logging(Name=trail)
        site.paste(first_command(text))
        assert not trails.get_trail_status(Name=trail)["IsLogging"]


def test_the_advice_of_commands(site: Site) -> None:
    site.server.start()
    site.shell(f"strongroom user add app; strongroom key create --alias idle --region {REGION}")
    site.shell(f"strongroom allow app --key idle --region {REGION}")
    since = start_period()
    root, config = site.server.nodes.root, site.server.folder / "aws.config"
    config.write_text(
        f"[profile staging]\nendpoint_url = {site.server.endpoint}\nregion = {REGION}\n"
        f"aws_access_key_id = {root['AccessKeyId']}\naws_secret_access_key = {root['SecretAccessKey']}\n"
    )
    site.variables = {"AWS_CONFIG_FILE": str(config)}
    scripts = [
        site.shell(f"AWS_REGION={REGION} strongroom access --unused {since}"),
        site.paste(f"strongroom --profile staging access --unused {since}"),
    ]
    for script in scripts:
        site.shell(f"strongroom allow app --key idle --region {REGION}")
        site.paste(script)
        assert "idle" not in site.shell(f"strongroom access app --region {REGION}")

    site.shell(f"strongroom key disable idle --region {REGION}")
    for options in ("--profile staging", f"--endpoint-url {site.server.endpoint} --region {REGION}"):
        encrypt = f"echo a | strongroom encrypt - --key idle {options} 2>&1 >/dev/null"
        [hint] = re.findall("enable it: (.*)", site.paste(f"! {encrypt}"))
        site.paste(f"{hint}; {encrypt}; strongroom key disable idle {options}")


def test_a_daily_summary_says_who_got_what_and_lists_its_changes(site: Site) -> None:
    server, clock = site.server, MovedClock(site.server.folder)
    server.program = clock.program
    server.start()
    iam, kms = server.connect("iam"), regional(site, "kms")
    site.shell(
        f"""export AWS_REGION={REGION}; strongroom user add dave; strongroom group add shop
        strongroom group join shop dave; strongroom key create --alias orders
        strongroom allow dave --key orders --decrypt-only; strongroom allow shop --secret 'shop/*' --write
        strongroom revoke dave --key orders; strongroom group leave shop dave"""
    )
    key, dave = kms.describe_key(KeyId="alias/orders")["KeyMetadata"]["Arn"], f"arn:aws:iam::{ACCOUNT}:user/dave"
    kms.revoke_grant(
        KeyId=key, GrantId=kms.create_grant(KeyId=key, GranteePrincipal=dave, Operations=["Decrypt"])["GrantId"]
    )
    trust = policy({"Effect": "Allow", "Principal": {"AWS": dave}, "Action": "sts:AssumeRole"})
    iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=trust)
    for kind, name in (("user", "dave"), ("group", "shop"), ("role", "deploy")):
        holder = {f"{kind.title()}Name": name}
        for action in ("attach", "detach"):
            getattr(iam, f"{action}_{kind}_policy")(**holder, PolicyArn=READ_ONLY)
        getattr(iam, f"put_{kind}_policy")(**holder, PolicyName="work", PolicyDocument=policy(allow("kms:Sign")))
        getattr(iam, f"delete_{kind}_policy")(**holder, PolicyName="work")
    clock.set_ahead(DAY_SECONDS + 60)
    summary = wait_for(site.webhook, Name="routine")
    clock.set_ahead(0)

    for change in (
        "dave joined the group shop",
        "dave got access to key orders (decrypt-only)",
        "shop got access to secret shop/* (write)",
        "dave lost access to key orders",
        f"{dave} got a grant for Decrypt (alias/orders)",
        "The role deploy got the policy IAMReadOnlyAccess",
        "The group shop lost the inline policy work",
        "CreateRole was called (deploy)",
    ):
        assert f"{change}, by arn:aws:iam::{ACCOUNT}:root" in summary["Changes"], summary["Changes"]
    assert len(summary["Operations"]) > 20

    def unlisted() -> list[str]:
        listed = site.paste(summary["Search"])
        return [operation for operation in summary["Operations"] if f":{operation} " not in listed]

    eventually(lambda: not unlisted())
