"""A change of access sends a message if and only if an outsider gains a permission, or a recent caller loses a call."""

import collections
import dataclasses
import random
import re
from collections.abc import Iterator, Sequence
from functools import partial

import harms
import mock_issuer
import pytest
from alarms import Json
from botocore.config import Config
from botocore.exceptions import ClientError
from console_server import allow, deny, policy
from deployment import eventually
from harms import VALUE, Call, Site, new_user
from nodes import ACCOUNT, Client, Credentials, client, credentials_in

OTHER = "444455556666"
OUTSIDER = f"account {OTHER}"
APP, FRONT, BACK = "user/app", "role/front", "role/back"
ENCRYPT, DECRYPT, READ = "kms:Encrypt", "kms:Decrypt", "secretsmanager:GetSecretValue"
ASSUME, ASSUME_WITH_TOKEN = "sts:AssumeRole", "sts:AssumeRoleWithWebIdentity"
# The permission to read the secret, whether or not the caller may use its key.
ADMITTED = "admitted"
SECRET = "the secret db"
KEYS = ["the key alias/a", "the key alias/b"]
MOVING = "alias/current"
REGION = "eu-west-1"
MARKER = "marker"
# A server summarizes more than ten similar messages in a minute, and one check receives up to three.
SIMILAR_MAX = 8

# A caller, an action and a resource, named as in messages.
Use = tuple[str, str, str]


def arn(name: str) -> str:
    return f"arn:aws:iam::{ACCOUNT}:{name}"


def succeeds(call: Call) -> bool:
    try:
        call()
    except ClientError as error:
        if "AccessDenied" not in error.response["Error"]["Code"]:
            raise
        return False
    return True


def is_admitted(secrets: Client, secret: str) -> bool:
    """Reads a version that does not exist, which needs no key."""
    with pytest.raises(ClientError, match=r"ResourceNotFound|AccessDenied") as raised:
        secrets.get_secret_value(SecretId=secret, VersionStage="missing")
    return "ResourceNotFound" in str(raised.value)


@dataclasses.dataclass
class Access:
    """The calls that have succeeded."""

    uses: set[Use]
    # Pairs of a caller and a role that it has assumed.
    roles: set[tuple[str, str]]

    def through_roles(self, caller: str) -> set[tuple[str, Use]]:
        """Returns the uses that are open to `caller` as a role, each with the role that it assumes first."""
        first = {(role, role) for one, role in self.roles if one == caller}
        second = {(start, role) for start, _ in first for one, role in self.roles if one == start}
        return {(start, use) for start, role in first | second for use in self.uses if use[0] == role}

    def calls(self) -> set[Use]:
        return self.uses | {(one, ASSUME_WITH_TOKEN if one == "pod" else ASSUME, role) for one, role in self.roles}

    def of_outsider(self) -> set[Use]:
        return {use for use in self.calls() if use[0] == OUTSIDER} | {use for _, use in self.through_roles(OUTSIDER)}

    def opened_since(self, before: "Access") -> set[str]:
        gained = self.of_outsider() - before.of_outsider()
        # What a role allows its pods is routine, unless it admits more of them.
        gained |= {use for role, use in self.through_roles("pod") if ("pod", role) not in before.roles}
        return {resource for _, _, resource in gained}


class World:
    """An account with two keys, a secret, a user in a group, and two roles. Another account and a pod call it too."""

    def __init__(self, site: Site, issuer: mock_issuer.Issuer) -> None:
        self.site, self.issuer, connect = site, issuer, site.server.connect
        self.iam, self.kms, self.secrets = (connect(name) for name in ("iam", "kms", "secretsmanager"))
        self.keys = {label: self.kms.create_key()["KeyMetadata"]["Arn"] for label in KEYS}
        for label, key in self.keys.items():
            self.kms.create_alias(AliasName=label.split()[-1], TargetKeyId=key)
        self.kms.create_alias(AliasName=MOVING, TargetKeyId=self.keys[KEYS[0]])
        self.ciphertexts = {
            key: self.kms.encrypt(KeyId=key, Plaintext=VALUE)["CiphertextBlob"] for key in self.keys.values()
        }
        self.secret = self.secrets.create_secret(Name="db", SecretString=VALUE, KmsKeyId=MOVING)["ARN"]

        theirs = connect("iam", credentials_in(site.server.command("account", "create", "--id", OTHER)))
        theirs.create_user(UserName="eve")
        anything = policy(allow("kms:*", READ), allow(ASSUME, Resource=arn("role/*")))
        theirs.put_user_policy(UserName="eve", PolicyName="anything", PolicyDocument=anything)
        callers = {APP: new_user(site, "app"), OUTSIDER: theirs.create_access_key(UserName="eve")["AccessKey"]}
        self.iam.create_group(GroupName="staff")
        self.iam.add_user_to_group(GroupName="staff", UserName="app")
        self.managed = self.iam.create_policy(PolicyName="work", PolicyDocument=policy(allow(READ)))["Policy"]["Arn"]
        self.iam.attach_group_policy(GroupName="staff", PolicyArn=self.managed)
        for role in (FRONT, BACK):
            self.iam.create_role(RoleName=role.removeprefix("role/"), AssumeRolePolicyDocument=self.trust())
            callers[role] = self.assume(connect("sts", callers[APP]), role)
        self.iam.attach_role_policy(RoleName="back", PolicyArn=self.managed)
        self.clients = {
            caller: [connect(name, credentials) for name in ("kms", "secretsmanager", "sts")]
            for caller, credentials in callers.items()
        }
        self.similar = collections.Counter[str]()
        self.access = self.probe()

    @staticmethod
    def assume(sts: Client, role: str) -> Credentials:
        return dict(sts.assume_role(RoleArn=arn(role), RoleSessionName="test")["Credentials"])

    def trust(self, *principals: str, pods: str = "shop:web") -> str:
        host = self.issuer.host
        by_pods = {
            "Effect": "Allow",
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Principal": {"Federated": arn(f"oidc-provider/{host}")},
            "Condition": {"StringLike": {f"{host}:sub": pods}},
        }
        by_name = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": [arn(APP), *principals]}}
        return policy(by_name, by_pods)

    def probe(self) -> Access:
        """Makes every call, which also makes each successful caller a recent one."""
        access, token = Access(set(), set()), self.issuer.token("first", {"sub": "shop:job"})
        for caller, (kms, secrets, sts) in self.clients.items():
            calls = {(caller, READ, SECRET): partial(secrets.get_secret_value, SecretId=self.secret)}
            for label, key in self.keys.items():
                calls[caller, ENCRYPT, label] = partial(kms.encrypt, KeyId=key, Plaintext=VALUE)
                calls[caller, DECRYPT, label] = partial(kms.decrypt, CiphertextBlob=self.ciphertexts[key])
            access.uses |= {use for use, call in calls.items() if succeeds(call)}
            if is_admitted(secrets, self.secret):
                access.uses.add((caller, ADMITTED, SECRET))
            for role in {APP: [FRONT, BACK], OUTSIDER: [FRONT, BACK], FRONT: [BACK]}.get(caller, []):
                if succeeds(partial(self.assume, sts, role)):
                    access.roles.add((caller, role))
        for role in (FRONT, BACK):
            if mock_issuer.assume(self.site.server.endpoint, arn(role), token) == "OK":
                access.roles.add(("pod", role))
        return access

    def check(self, change: Call, named: str = "") -> Json | None:
        """Compares the messages of a change, which may name a principal, with real calls. Returns the verdict."""
        before, target, key = self.access, self.key_named(MOVING), self.key_of_secret()
        change()
        has_moved = self.key_of_secret() != key
        if has_moved:
            # The next version uses the new key. Its own message confirms what the change has foretold.
            self.secrets.put_secret_value(SecretId="db", SecretString=VALUE)
            self.wait_for_verdicts()
        self.access = self.probe()
        opened = self.access.opened_since(before)
        lost = {use for use in before.calls() - self.access.calls() if use[0] != named and use[1] != ADMITTED}
        expected = bool(opened or lost or self.key_named(MOVING) != target)
        received = self.receive(len(self.site.events()) - self.site.seen if has_moved else expected)
        messages = [message for message in received if MARKER not in message["Subject"]]
        verdicts = [message for message in messages if "The change " in message["Subject"]]
        confirmations = [message for message in verdicts if "PutSecretValue" in message["Operations"]]
        for message in confirmations:
            text = message["Subject"]
            assert opened_in(text) <= opened and lost_in(text) <= lost and "could not" not in text, text
            verdicts.remove(message)
        text = "".join(message["Subject"] for message in verdicts)
        assert opened_in(text) == opened and "could not" not in text, text
        assert lost_in(text) < lost if "; and more" in text else lost_in(text) == lost, text
        return verdicts[0] if verdicts else None

    def key_named(self, name: str) -> str:
        return str(self.kms.describe_key(KeyId=name)["KeyMetadata"]["Arn"])

    def key_of_secret(self) -> str:
        return self.key_named(self.secrets.describe_secret(SecretId="db")["KmsKeyId"])

    def wait_for_verdicts(self) -> None:
        """Sends one message, which follows those of all earlier changes."""
        self.iam.create_role(RoleName=MARKER, AssumeRolePolicyDocument=self.trust(OTHER))
        self.iam.delete_role(RoleName=MARKER)
        eventually(lambda: any(MARKER in message["Subject"] for message in self.site.events()[self.site.seen :]))

    def receive(self, count: int) -> list[Json]:
        site = self.site
        eventually(lambda: len(site.events()) >= site.seen + count)
        messages = site.events()[site.seen :][:count]
        site.seen += count
        self.similar.update(message["Name"] for message in messages)
        if max(self.similar.values(), default=0) >= SIMILAR_MAX:
            site.server.stop()
            site.server.start()
            self.similar.clear()
        return messages

    def check_with_undo(self, change: Call, named: str = "") -> Json | None:
        """Also runs the undo of the change's message, and that of the undo's own message or else the change again."""
        before = self.access
        verdict = self.check(change, named)
        if verdict:
            after = self.access
            reverse = self.check(lambda: self.site.undo(verdict), named)
            assert self.access == before, verdict
            self.check((lambda: self.site.undo(reverse)) if reverse else change, named)
            assert self.access == after, reverse
        return verdict

    def generate(self, chance: random.Random) -> tuple[Call, str]:
        """Returns a change, and the principal that it names."""

        def some(choices: list[str]) -> list[str]:
            return chance.sample(choices, chance.randint(1, len(choices)))

        def statements(actions: list[str], **more: Sequence[object]) -> list[Json]:
            return [
                chance.choice([allow, allow, allow, deny])(
                    *some(actions), **{name: chance.choice(values) for name, values in more.items()}
                )
                for _ in range(chance.randint(1, 2))
            ]

        key, role = chance.choice(list(self.keys.values())), chance.choice([FRONT, BACK])
        name, iam = role.removeprefix("role/"), self.iam
        parties = [{"AWS": one} for one in (OTHER, arn(APP), arn(FRONT), arn(BACK))]
        work = policy(*statements([ENCRYPT, DECRYPT, READ, ASSUME], Resource=["*", key, [key, self.secret]]))
        inline = {"PolicyName": "work", "PolicyDocument": work}
        own = allow("kms:*", Principal={"AWS": ACCOUNT})
        of_key = policy(own, *statements([ENCRYPT, DECRYPT], Principal=parties))
        of_secret = policy(*statements([READ], Principal=parties))
        trusted = [one for one in (OTHER, arn(FRONT)) if one != arn(role) and chance.random() < 0.5]
        trust = self.trust(*trusted, pods=chance.choice(["shop:web", "shop:*"]))
        return chance.choice(
            [
                (partial(iam.put_role_policy, RoleName=name, **inline), role),
                (partial(iam.put_user_policy, UserName="app", **inline), APP),
                (partial(iam.put_group_policy, GroupName="staff", **inline), ""),
                (partial(self.save_version, work), ""),
                (partial(iam.update_assume_role_policy, RoleName=name, PolicyDocument=trust), ""),
                (partial(self.kms.put_key_policy, KeyId=key, Policy=of_key), ""),
                (partial(self.kms.update_alias, AliasName=MOVING, TargetKeyId=key), ""),
                (partial(self.secrets.put_resource_policy, SecretId="db", ResourcePolicy=of_secret), ""),
                (partial(self.secrets.update_secret, SecretId="db", KmsKeyId=chance.choice([key, MOVING])), ""),
            ]
        )

    def save_version(self, document: str) -> None:
        for version in self.iam.list_policy_versions(PolicyArn=self.managed)["Versions"]:
            if not version["IsDefaultVersion"]:
                self.iam.delete_policy_version(PolicyArn=self.managed, VersionId=version["VersionId"])
        self.iam.create_policy_version(PolicyArn=self.managed, PolicyDocument=document, SetAsDefault=True)


def opened_in(text: str) -> set[str]:
    sentences = re.findall(r"The change opens (.*?)\.(?: |$)", text)
    parts = (part for sentence in sentences for part in sentence.split(", and "))
    return {resource for part in parts for resource in part.partition(" to ")[0].split(", ")}


def lost_in(text: str) -> set[Use]:
    text = re.sub(r"shop:job of [^ ,]+", "pod", text)
    text = text.replace("will be unable to decrypt the next version of", f"can no longer call {READ} on")
    return {
        (caller, action, resource)
        for callers, actions, resource in re.findall(r"[:;] ([^:;]*) can no longer call (.*?) on ([^;.]*)", text)
        for caller in callers.split(", ")
        for action in actions.split(", ")
    }


@pytest.fixture
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with mock_issuer.running() as issuer, harms.stopped(tmp_path_factory.mktemp("h")) as site:
        site.server.nodes.more_configuration += issuer.table()
        site.server.configure()
        site.server.start()
        yield World(site, issuer)
        site.check_silence()


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 6))])
def test_the_messages_of_generated_changes_match_real_calls(world: World, seed: int) -> None:
    chance = random.Random(seed)
    verdicts = [world.check_with_undo(*world.generate(chance)) for _ in range(20)]
    text = "".join(verdict["Subject"] for verdict in verdicts if verdict)
    assert opened_in(text) and lost_in(text) and None in verdicts


@pytest.mark.long
def test_changes_that_work_through_another_document(world: World) -> None:
    site, iam, front = world.site, world.iam, {"RoleName": "front"}

    def subject(change: Call, named: str = "") -> str:
        verdict = world.check_with_undo(change, named)
        assert verdict
        return str(verdict["Subject"])

    def trust(*principals: str, pods: str = "shop:web") -> Call:
        return lambda: iam.update_assume_role_policy(**front, PolicyDocument=world.trust(*principals, pods=pods))

    assert f"opens {FRONT} to {OUTSIDER}." in subject(trust(OTHER))
    shared = subject(lambda: site.shell("strongroom allow front --secret db"), FRONT)
    assert f"opens {SECRET} to {OUTSIDER} through {FRONT}." in shared
    assert f"to more callers of {world.issuer.host} through {FRONT}." in subject(trust(OTHER, pods="shop:*"))

    only_root = allow("kms:*", Principal="*", Condition={"ArnEquals": {"aws:PrincipalArn": arn("root")}})
    closed = world.kms.create_key(Policy=policy(only_root))["KeyMetadata"]["Arn"]
    moved = subject(lambda: world.secrets.update_secret(SecretId="db", KmsKeyId=closed))
    assert f"{FRONT} will be unable to decrypt the next version of {SECRET}" in moved


@pytest.mark.long
def test_sharing_a_secret_is_reported_whatever_the_state_of_its_key(world: World) -> None:
    site, secrets, theirs = world.site, world.secrets, world.clients[OUTSIDER][1]
    former, closed = world.keys.values()
    opening = policy(allow("kms:*", Principal={"AWS": ACCOUNT}), allow(DECRYPT, Principal={"AWS": OTHER}))
    world.check(lambda: world.kms.put_key_policy(KeyId=former, Policy=opening))
    old = secrets.create_secret(Name="old", SecretString=VALUE, KmsKeyId=former)["ARN"]
    secrets.update_secret(SecretId=old, KmsKeyId=closed)
    secrets.put_secret_value(SecretId=old, SecretString="new")
    locked = secrets.create_secret(Name="locked", SecretString=VALUE, KmsKeyId=closed)["ARN"]
    sharing = policy(allow(READ, Principal={"AWS": OTHER}))
    for name, secret in {"old": old, "locked": locked}.items():
        share = partial(secrets.put_resource_policy, SecretId=secret, ResourcePolicy=sharing)
        site.causes("reachable", f"opens the secret {name} to {OUTSIDER}.", share)
    assert not succeeds(lambda: theirs.get_secret_value(SecretId=locked))
    assert theirs.get_secret_value(SecretId=old, VersionStage="AWSPREVIOUS")["SecretString"] == VALUE
    later = site.causes("reachable", OUTSIDER, lambda: world.kms.put_key_policy(KeyId=closed, Policy=opening))
    assert opened_in(later["Subject"]) == {KEYS[1], "the secret old", "the secret locked"}


@pytest.mark.long
def test_the_replicas_of_a_secret_are_judged_with_it(world: World) -> None:
    site, secrets = world.site, world.secrets
    replicate = partial(secrets.replicate_secret_to_regions, SecretId="db", AddReplicaRegions=[{"Region": REGION}])
    replica = world.secret.replace("us-east-1", REGION)

    def save(statement: Json) -> Call:
        return lambda: secrets.put_resource_policy(SecretId="db", ResourcePolicy=policy(statement))

    share = save(allow(READ, Principal={"AWS": OTHER}, Resource=replica))
    share()
    site.undo(site.causes("reachable", f"opens {SECRET} in {REGION} to {OUTSIDER}.", replicate))
    site.causes("destroyed", REGION, lambda: None)
    secrets.delete_resource_policy(SecretId="db")
    replicate()
    site.causes("reachable", f"opens {SECRET} in {REGION} to {OUTSIDER}.", share)
    reader = client(site.server.endpoint, "secretsmanager", new_user(site, "far", READ), Config(region_name=REGION))
    close = save(deny(READ, Principal="*", Resource=replica))
    site.causes(
        "unusable", f"user/far can no longer call {READ}", close, lambda: reader.get_secret_value(SecretId="db")
    )
    # The undo restores the share.
    site.causes("reachable", f"opens {SECRET} in {REGION} to {OUTSIDER}.", lambda: None)


@pytest.mark.parametrize("place", ["primary", "replica"])
def test_a_write_that_prunes_a_version_moves_a_secret_to_another_key(world: World, place: str) -> None:
    site, secrets = world.site, world.secrets
    config = Config(region_name=REGION if place == "replica" else secrets.meta.region_name)
    kms = client(site.server.endpoint, "kms", site.server.nodes.root, config)
    known, other = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    reader = client(site.server.endpoint, "secretsmanager", new_user(site, "shop"), config)
    rights = policy(allow(READ), allow(DECRYPT, Resource=known))
    world.iam.put_user_policy(UserName="shop", PolicyName="work", PolicyDocument=rights)
    kms.create_alias(AliasName="alias/web", TargetKeyId=known)
    key = {"KmsKeyId": "alias/web"}
    secrets.create_secret(
        Name="web",
        SecretString=VALUE,
        Tags=[{"Key": "strongroom:max-versions", "Value": "1"}],
        **({"AddReplicaRegions": [{"Region": REGION, **key}]} if place == "replica" else key),
    )
    secrets.put_secret_value(SecretId="web", SecretString=VALUE)
    reader.get_secret_value(SecretId="web")
    site.causes("unusable", "alias/web was deleted", lambda: kms.delete_alias(AliasName="alias/web"))
    kms.create_alias(AliasName="alias/web", TargetKeyId=other)

    def write() -> None:
        # The later writes can prune the first one's value before the verdict.
        for _ in range(3):
            secrets.put_secret_value(SecretId="web", SecretString=VALUE)

    message = site.causes("unusable", f"user/shop can no longer call {READ} on the secret web", write)
    assert "could not" not in message["Subject"]
    with pytest.raises(ClientError, match="AccessDenied"):
        reader.get_secret_value(SecretId="web")


def test_changes_that_take_access_without_a_new_policy(world: World) -> None:
    site, kms, secrets, iam = world.site, world.kms, world.secrets, world.iam
    former, current = world.keys.values()
    rights = policy(allow(READ, "ssm:GetParameter"), allow(DECRYPT, Resource=current))
    credentials = new_user(site, "shop")
    iam.create_group(GroupName="shops")
    iam.put_group_policy(GroupName="shops", PolicyName="work", PolicyDocument=rights)
    iam.add_user_to_group(GroupName="shops", UserName="shop")
    reader, parameters = (site.server.connect(name, credentials) for name in ("secretsmanager", "ssm"))
    read = partial(reader.get_secret_value, SecretId="web")
    loss = f"user/shop can no longer call {READ} on the secret web"

    kms.create_alias(AliasName="alias/web", TargetKeyId=current)
    first = secrets.create_secret(Name="web", SecretString=VALUE, KmsKeyId="alias/web")["VersionId"]
    read()
    site.causes("unusable", "alias/web was deleted", lambda: kms.delete_alias(AliasName="alias/web"))
    kms.create_alias(AliasName="alias/web", TargetKeyId=former)
    second = secrets.put_secret_value(SecretId="web", SecretString=VALUE)["VersionId"]
    assert "new key" in site.causes("unusable", loss, lambda: None)["NextStep"]
    move = partial(secrets.update_secret_version_stage, SecretId="web", VersionStage="AWSCURRENT")
    move(MoveToVersionId=first, RemoveFromVersionId=second)
    site.causes("unusable", loss, lambda: move(MoveToVersionId=second, RemoveFromVersionId=first), read)

    ssm = site.server.connect("ssm")
    for key in (former, current):
        ssm.put_parameter(Name="/pin", Value=VALUE, Type="SecureString", KeyId=key, Overwrite=True)
    label = partial(ssm.label_parameter_version, Name="/pin", Labels=["live"])
    label(ParameterVersion=2)
    site.causes(
        "unusable",
        "user/shop cannot decrypt the version to which a label of the parameter /pin has moved",
        lambda: label(ParameterVersion=1),
        lambda: parameters.get_parameter(Name="/pin:live", WithDecryption=True),
    )

    removal = site.causes("unusable", loss, lambda: site.shell("strongroom group remove shops --yes"))
    assert "Undo" not in removal


@pytest.mark.long
def test_a_replica_overwrites_a_secret(world: World) -> None:
    site = world.site
    far = client(site.server.endpoint, "secretsmanager", site.server.nodes.root, Config(region_name=REGION))
    replicas = {"AddReplicaRegions": [{"Region": REGION}], "ForceOverwriteReplicaSecret": True}
    for name, change in {
        "db": partial(world.secrets.replicate_secret_to_regions, SecretId="db", **replicas),
        "new": partial(world.secrets.create_secret, Name="new", SecretString=VALUE, **replicas),
    }.items():
        unrelated = far.create_secret(Name=name, SecretString=VALUE)["ARN"]
        site.causes("destroyed", f"replaced the secret {unrelated}", change)


@pytest.mark.long
def test_a_writer_loses_the_means_to_read(world: World) -> None:
    site, key = world.site, world.keys[KEYS[1]]
    writer = site.server.connect("kms", new_user(site, "backup", "kms:GenerateDataKey", DECRYPT))
    writer.generate_data_key(KeyId=key, KeySpec="AES_256")
    closed = policy(allow("kms:*", Principal={"AWS": ACCOUNT}), deny(DECRYPT, Principal={"AWS": arn("user/backup")}))
    message = site.causes("unusable", "user/backup", lambda: world.kms.put_key_policy(KeyId=key, Policy=closed))
    assert lost_in(message["Subject"]) == {("user/backup", DECRYPT, KEYS[1])}


@pytest.mark.long
def test_a_removed_boundary_frees_another_service(world: World) -> None:
    iam, front = world.iam, {"RoleName": "front"}
    iam.put_role_permissions_boundary(**front, PermissionsBoundary=world.managed)
    iam.put_role_policy(**front, PolicyName="work", PolicyDocument=policy(allow("s3:GetObject")))
    world.check(lambda: iam.update_assume_role_policy(**front, PolicyDocument=world.trust(OTHER)))
    opening = f"opens s3:GetObject to {OUTSIDER} through {FRONT}."
    world.site.undo(world.site.causes("reachable", opening, lambda: iam.delete_role_permissions_boundary(**front)))


def test_a_revoked_grant_takes_access(world: World) -> None:
    kms, key = world.kms, world.keys[KEYS[1]]
    grant = kms.create_grant(KeyId=key, GranteePrincipal=arn(APP), Operations=["Encrypt"])["GrantId"]
    world.access = world.probe()
    verdict = world.check(lambda: kms.revoke_grant(KeyId=key, GrantId=grant))
    assert verdict and lost_in(verdict["Subject"]) == {(APP, ENCRYPT, KEYS[1])}


def test_the_log_does_not_tell_the_callers_of_another_account_apart(world: World) -> None:
    def admit(*principals: str) -> Call:
        statements = allow("kms:*", Principal={"AWS": ACCOUNT}), allow(ENCRYPT, Principal={"AWS": list(principals)})
        return lambda: world.kms.put_key_policy(KeyId=world.keys[KEYS[0]], Policy=policy(*statements))

    world.check(admit(OTHER))
    world.site.causes("unusable", f": some callers of {OUTSIDER} can no", admit(f"arn:aws:iam::{OTHER}:user/eve"))


def test_a_reader_of_an_earlier_version_loses_its_key(world: World) -> None:
    site, (former, current) = world.site, world.keys.values()
    ssm, rights = site.server.connect("ssm"), ("ssm:GetParameter", DECRYPT)
    pinned, latest = (site.server.connect("ssm", new_user(site, name, *rights)) for name in ("pinned", "latest"))
    ssm.put_parameter(Name="/pin", Value=VALUE, Type="SecureString", KeyId=former)
    latest.get_parameter(Name="/pin", WithDecryption=True)
    ssm.put_parameter(Name="/pin", Value=VALUE, Type="SecureString", KeyId=current, Overwrite=True)
    denial = deny(DECRYPT, Principal={"AWS": [arn("user/pinned"), arn("user/latest")]})
    closed = policy(allow("kms:*", Principal={"AWS": ACCOUNT}), denial)
    message = site.causes(
        "unusable",
        "user/pinned can no longer call ssm:GetParameter on the parameter /pin.",
        lambda: world.kms.put_key_policy(KeyId=former, Policy=closed),
        lambda: pinned.get_parameter(Name="/pin:1", WithDecryption=True),
    )
    assert "user/latest" not in message["Subject"]


@pytest.mark.long
def test_any_action_is_an_opening(world: World) -> None:
    site, iam, outside = world.site, world.iam, {"AWS": OTHER}
    for action in ("RotateSecret", "TagResource", "DeleteResourcePolicy", "ReplicateSecretToRegions"):
        sharing = policy(allow(f"secretsmanager:{action}", Principal=outside))
        share = partial(world.secrets.put_resource_policy, SecretId="db", ResourcePolicy=sharing)
        site.causes("reachable", f"opens {SECRET} to {OUTSIDER}.", share)
    describing = policy(allow("kms:*", Principal={"AWS": ACCOUNT}), allow("kms:DescribeKey", Principal=outside))
    share = partial(world.kms.put_key_policy, KeyId=world.keys[KEYS[0]], Policy=describing)
    site.causes("reachable", f"opens {KEYS[0]} to {OUTSIDER}.", share)

    site.server.connect("ssm").put_parameter(Name="/token", Value=VALUE, Type="String")
    world.check(lambda: iam.update_assume_role_policy(RoleName="front", PolicyDocument=world.trust(OTHER)))
    labelling = policy(allow("ssm:LabelParameterVersion"))
    share = partial(iam.put_role_policy, RoleName="front", PolicyName="work", PolicyDocument=labelling)
    site.causes("reachable", f"parameter /token to {OUTSIDER} through {FRONT}.", share)


@pytest.mark.long
def test_tags_and_aliases_that_conditions_test(world: World) -> None:
    site, kms, key, ssm = world.site, world.kms, world.keys[KEYS[0]], world.site.server.connect("ssm")
    ssm.put_parameter(Name="/token", Value=VALUE, Type="String")
    tagged = {"StringEquals": {"aws:ResourceTag/shared": "a b=c"}}
    aliased = {"ForAnyValue:StringEquals": {"kms:ResourceAliases": "alias/shared"}}
    work = policy(allow(ENCRYPT, READ, "ssm:GetParameter", Condition=tagged), allow(DECRYPT, Condition=aliased))
    world.iam.put_role_policy(RoleName="front", PolicyName="work", PolicyDocument=work)
    world.check(lambda: world.iam.update_assume_role_policy(RoleName="front", PolicyDocument=world.trust(OTHER)))
    tags = [{"Key": "shared", "Value": "a b=c"}]
    assert world.check_with_undo(lambda: kms.tag_resource(KeyId=key, Tags=[{"TagKey": "shared", "TagValue": "a b=c"}]))
    assert world.check(lambda: world.secrets.tag_resource(SecretId="db", Tags=tags))
    # The role could not decrypt the secret until now.
    aliasing = partial(kms.create_alias, AliasName="alias/shared", TargetKeyId=key)
    assert opened_in(site.causes("reachable", OUTSIDER, aliasing)["Subject"]) == {KEYS[0], SECRET}
    world.access = world.probe()
    assert world.check_with_undo(lambda: world.secrets.untag_resource(SecretId="db", TagKeys=["shared"]))
    parameter = {"ResourceType": "Parameter", "ResourceId": "/token"}
    site.undo(site.causes("reachable", "parameter /token", lambda: ssm.add_tags_to_resource(**parameter, Tags=tags)))
    assert ssm.list_tags_for_resource(**parameter)["TagList"] == []


@pytest.mark.long
def test_a_recent_caller_can_no_longer_assume_a_role(world: World) -> None:
    site, iam = world.site, world.iam
    denial = {"PolicyName": "work", "PolicyDocument": policy(deny(ASSUME, Resource=arn(FRONT)))}
    verdict = world.check_with_undo(lambda: iam.put_group_policy(GroupName="staff", **denial))
    assert verdict and f"{APP} can no longer call {ASSUME} on {FRONT}." in verdict["Subject"]

    def trust(document: str) -> Call:
        return lambda: iam.update_assume_role_policy(RoleName="back", PolicyDocument=document)

    world.check(trust(world.trust(OTHER, arn(FRONT), pods="shop:*")))
    # The only pod that has called keeps the role.
    assert not world.check(trust(world.trust(OTHER, arn(FRONT), pods="shop:j*")))
    verdict = world.check(trust(world.trust(pods="shop:joe")))
    assert verdict and {caller for caller, _, _ in lost_in(verdict["Subject"])} == {OUTSIDER, FRONT, "pod"}

    erin = client(site.server.endpoint, "sts", new_user(site, "erin"), Config(region_name=REGION))
    trust(world.trust(arn("user/erin"), pods="shop:joe"))()
    world.assume(erin, BACK)
    message = site.causes("unusable", BACK, trust(world.trust(pods="shop:joe")))
    assert lost_in(message["Subject"]) == {("user/erin", ASSUME, BACK)}


@pytest.mark.long
def test_a_guardrail_is_reported_with_its_outcome(world: World) -> None:
    site, options = world.site, ["--account", ACCOUNT]

    def set_guardrail(*denials: Json) -> Call:
        (site.server.folder / "guardrail.json").write_text(policy(allow("*"), *denials))
        return lambda: site.server.command("account", "guardrail", "set", *options, "guardrail.json")

    for role in ("front", "back"):
        world.iam.put_role_policy(RoleName=role, PolicyName="work", PolicyDocument=policy(allow(ENCRYPT)))
    world.check(lambda: world.iam.update_assume_role_policy(RoleName="front", PolicyDocument=world.trust(OTHER)))
    denial = deny(ENCRYPT, ASSUME, Resource=[world.keys[KEYS[1]], arn(BACK)])
    first = site.causes("unusable", "has a new guardrail", set_guardrail(denial))
    encrypting = {(caller, ENCRYPT, KEYS[1]) for caller in (FRONT, BACK, "the root user")}
    assert lost_in(first["Subject"]) == encrypting | {(APP, ASSUME, BACK)}
    world.access = world.probe()
    removal = world.check(lambda: site.shell(first["Undo"] + " --config server.toml"))
    assert removal and opened_in(removal["Subject"]) == {KEYS[1]}
    harmless = site.causes("unusable", "has a new guardrail", set_guardrail(deny("kms:Sign")))
    assert "The change " not in harmless["Subject"]


@pytest.mark.long
def test_a_moved_alias_sends_one_message(world: World) -> None:
    decrypting = policy(allow(DECRYPT, Resource=world.keys[KEYS[0]]))
    world.check(lambda: world.iam.put_user_policy(UserName="app", PolicyName="work", PolicyDocument=decrypting), APP)
    moved = world.check(lambda: world.kms.update_alias(AliasName=MOVING, TargetKeyId=world.keys[KEYS[1]]))
    assert moved and "now names another key" in moved["Subject"] and (APP, READ, SECRET) in lost_in(moved["Subject"])


@pytest.mark.long
def test_everybody_is_a_possible_caller_if_the_log_is_incomplete(world: World) -> None:
    site, iam = world.site, world.iam
    new_user(site, "idle", ENCRYPT)
    iam.add_user_to_group(GroupName="staff", UserName="idle")
    iam.update_assume_role_policy(RoleName="back", PolicyDocument=world.trust(arn("user/idle")))
    site.server.stop()
    segments = list((site.server.data / "audit").glob("*.log"))
    site.server.start()
    site.server.stop()
    for segment in segments:
        segment.unlink()
    site.server.start()

    def possible(change: Call) -> set[Use]:
        message = site.causes("unusable", "the audit log is too long or incomplete", change)
        return {use for use in lost_in(message["Subject"]) if use[0] == "user/idle"}

    denial = policy(deny(ASSUME))
    assert possible(lambda: iam.put_group_policy(GroupName="staff", PolicyName="a", PolicyDocument=denial)) == {
        ("user/idle", ASSUME, BACK)
    }
    iam.delete_group_policy(GroupName="staff", PolicyName="a")
    assert possible(lambda: iam.update_assume_role_policy(RoleName="back", PolicyDocument=world.trust())) == {
        ("user/idle", ASSUME, BACK)
    }
    closed = policy(allow("kms:*", Principal={"AWS": ACCOUNT}), deny(ENCRYPT, Principal={"AWS": arn("user/idle")}))
    assert possible(lambda: world.kms.put_key_policy(KeyId=world.keys[KEYS[1]], Policy=closed)) == {
        ("user/idle", ENCRYPT, KEYS[1])
    }


def test_each_change_is_judged_in_its_own_state_across_a_crash(world: World) -> None:
    site, iam, front = world.site, world.iam, {"RoleName": "front"}
    iam.put_role_policy(**front, PolicyName="work", PolicyDocument=policy(allow(ENCRYPT, Resource=world.keys[KEYS[0]])))
    iam.update_assume_role_policy(**front, PolicyDocument=world.trust(OTHER))
    iam.update_assume_role_policy(**front, PolicyDocument=world.trust())
    iam.put_role_policy(**front, PolicyName="work", PolicyDocument=policy(allow(ENCRYPT)))
    site.server.kill()
    site.server.start()
    assert opened_in(site.causes("reachable", OUTSIDER, lambda: None)["Subject"]) == {FRONT, KEYS[0]}


@pytest.mark.long
def test_removing_a_person_with_a_boundary_is_routine(world: World) -> None:
    new_user(world.site, "dave", "kms:*")
    world.iam.put_user_permissions_boundary(UserName="dave", PermissionsBoundary=world.managed)
    world.site.shell("strongroom user remove dave --yes")


@pytest.mark.long
def test_a_change_beyond_the_limits_is_reported_as_unchecked(world: World) -> None:
    def save(name: str) -> Call:
        padded = policy(allow(ENCRYPT)).replace("{", "{" + " " * 80_000, 1)
        return lambda: world.iam.put_role_policy(RoleName="front", PolicyName=name, PolicyDocument=padded)

    save("a")()
    save("b")()
    world.site.causes("unusable", "to an outsider could not be checked, because its records are too large", save("c"))
