"""With random policies and grants, the key report lists every caller whose real call succeeds, and
every call succeeds that it lists without a condition."""

import collections
import dataclasses
import itertools
import random
import subprocess
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from console_server import Account, ConsoleServer, Json, allow, deny, policy, running
from dev_server import Client
from key_report import auditor, report

PATTERNS = ["kms:Encrypt", "kms:En*", "kms:*crypt", "kms:Generate*", "kms:EnableKey"]
SECRET_PATTERNS = ["secretsmanager:GetSecretValue", "secretsmanager:GetS*", "kms:Decrypt", "kms:*crypt"]
PARAMETER_PATTERNS = ["ssm:GetParameter", "ssm:GetParametersByPath", "ssm:Get*", "kms:Decrypt"]
CALLS: list[tuple[str, str, Json]] = [
    ("Encrypt", "encrypt", {"Plaintext": b"a"}),
    ("Encrypt", "encrypt", {"Plaintext": b"a", "EncryptionContext": {"app": "x"}}),
    ("GenerateDataKey", "generate_data_key", {"NumberOfBytes": 1, "EncryptionContext": {"app": "y"}}),
    ("EnableKey", "enable_key", {}),
]


@dataclasses.dataclass
class Caller:
    kms: Client
    secrets: Client
    # The rows that can stand for it, the most specific first.
    names: list[str]


class World:
    """An account with keys, and callers of every kind in it and in two others."""

    patterns = PATTERNS
    granted = ("Encrypt", "GenerateDataKey")

    def __init__(self, server: ConsoleServer, seed: int) -> None:
        self.rng = random.Random(seed)
        self.owner, self.partner, self.stranger = (Account(server) for _ in range(3))
        self.keys = [self._create_key(number) for number in range(6)]
        self.resources = self._create_resources()
        self.callers: list[Caller] = []
        self.principals: list[str] = []
        self._populate(self.owner, "ab")
        self._populate(self.partner, "a")
        self.callers.append(
            Caller(
                self.stranger.kms, self.stranger.client("secretsmanager"), [f"arn:aws:iam::{self.stranger.id}:*", "*"]
            )
        )
        for key in self.keys:
            self._restrict(key)
        if self.rng.random() < 0.3:
            (server.folder / "guardrail").write_text(policy(allow("*"), *self._statements()))
            command = [server.program, "account", "guardrail", "set", "--account", self.owner.id, "guardrail"]
            subprocess.run([*command, "--data", server.data], cwd=server.folder, check=True, capture_output=True)

    def _create_key(self, number: int) -> str:
        key = self.owner.key(f"key{number}", Tags=[{"TagKey": "team", "TagValue": self.rng.choice("xy")}])
        return str(self.owner.describe(key)["Arn"])

    def _create_resources(self) -> list[str]:
        return self.keys

    def _populate(self, account: Account, names: str) -> None:
        root, iam = f"arn:aws:iam::{account.id}:root", account.iam
        self._add(account, account.root, root)
        self._federate(account, account.root, root)
        iam.create_group(GroupName="staff")
        iam.put_group_policy(GroupName="staff", PolicyName="p", PolicyDocument=policy(*self._statements()))
        for name in names:
            user = account.user(name, allow("sts:*"), *self._statements())
            iam.tag_user(UserName=name, Tags=self._tags())
            if self.rng.random() < 0.5:
                iam.add_user_to_group(GroupName="staff", UserName=name)
            trust = policy({"Effect": "Allow", "Principal": {"AWS": user["Arn"]}, "Action": "sts:*"})
            role = iam.create_role(RoleName=name, Path="/p/", AssumeRolePolicyDocument=trust, Tags=self._tags())["Role"]
            iam.put_role_policy(RoleName=name, PolicyName="p", PolicyDocument=policy(*self._statements()))
            if self.rng.random() < 0.4:
                limit = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("sts:*"), *self._statements()))
                iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary=limit["Policy"]["Arn"])
                iam.put_role_permissions_boundary(RoleName=name, PermissionsBoundary=limit["Policy"]["Arn"])
            self._add(account, user, user["Arn"])
            self._federate(account, user, user["Arn"])
            sts = account.client("sts", user)
            named = sts.assume_role(RoleArn=role["Arn"], RoleSessionName="named")
            self._add(account, named["Credentials"], named["AssumedRoleUser"]["Arn"], role["Arn"])
            tagged = sts.assume_role(RoleArn=role["Arn"], RoleSessionName="tagged", Tags=self._tags())
            self._add(account, tagged["Credentials"], role["Arn"])

    def _federate(self, account: Account, issuer: Json, arn: str) -> None:
        sts, name = account.client("sts", issuer), f"guest{len(self.callers)}"
        token = sts.get_federation_token(Name=name, Policy=policy(allow("*")), Tags=self._tags())
        guest = token["FederatedUser"]["Arn"]
        self._add(account, token["Credentials"], guest, arn, guest.replace(name, "*"))

    def _add(self, account: Account, credentials: Json, arn: str, *wider: str) -> None:
        classes = [f"arn:aws:iam::{account.id}:*", *([] if account is self.owner else ["*"])]
        self.callers.append(
            Caller(
                account.client("kms", credentials),
                account.client("secretsmanager", credentials),
                [arn, *wider, *classes],
            )
        )
        self.principals.append(arn)

    def _restrict(self, key: str) -> None:
        rng, kms = self.rng, self.owner.kms
        for grantee in rng.sample(self.principals, 2):
            constraints = rng.choice([{}, {"Constraints": {"EncryptionContextSubset": {"app": "x"}}}])
            operation = rng.choice(self.granted)
            kms.create_grant(KeyId=key, GranteePrincipal=grantee, Operations=[operation], **constraints)
        delegated = rng.choice([["kms:*"], ["kms:Describe*", "kms:Get*", "kms:List*"]])
        statements = [allow(*delegated, Principal={"AWS": self.owner.id}), *self._resource_statements()]
        kms.put_key_policy(KeyId=key, Policy=policy(*statements), BypassPolicyLockoutSafetyCheck=True)

    def _resource_statements(self) -> list[Json]:
        rng, statements = self.rng, []
        for statement in [*self._statements(), *self._statements()]:
            if statement["Effect"] == "Deny" and rng.random() < 0.3:
                statement["NotPrincipal"] = {"AWS": rng.sample(self.principals, len(self.principals) - 3)}
            else:
                statement["Principal"] = {"AWS": "*" if rng.random() < 0.3 else rng.sample(self.principals, 2)}
            statements.append(statement)
        return statements

    def _statements(self) -> list[Json]:
        rng, statements = self.rng, []
        for _ in range(rng.randint(1, 3)):
            statement = rng.choice([allow, allow, allow, deny])(*rng.sample(self.patterns, 2))
            statement["Resource"] = rng.choice(["*", "*", rng.sample(self.resources, 3)])
            if rng.random() < 0.6:
                statement["Condition"] = dict(self._condition() for _ in range(rng.randint(1, 2)))
            statements.append(statement)
        return statements

    def _condition(self) -> tuple[str, Json]:
        account = self.rng.choice([self.owner, self.partner, self.stranger]).id
        like = self.rng.choice(["StringLike", "StringLike", "StringNotLike", "StringLikeIfExists"])
        operator, key, value = self.rng.choice(
            [
                (like, "kms:EncryptionContext:app", "x"),
                (like, "kms:EncryptionContext:app", "${aws:PrincipalTag/team}"),
                (like, "aws:PrincipalTag/team", "${aws:ResourceTag/team}"),
                (like, "aws:ResourceTag/team", "x"),
                (like, "aws:PrincipalType", self.rng.choice(["Account", "User", "AssumedRole", "FederatedUser"])),
                (like, "aws:username", "a"),
                (like, "aws:userid", "*:tagged"),
                (like, "kms:CallerAccount", account),
                (like, "aws:PrincipalAccount", f"*{account[-3:]}"),
                (like, "aws:PrincipalAccount", "${aws:ResourceAccount}"),
                (like, "aws:PrincipalArn", f"arn:aws:iam::{account}:ro*"),
                (like, "aws:PrincipalArn", "arn:aws:*user/*"),
                (like, "kms:ViaService", "s3.*"),
                ("NumericGreaterThan", "kms:CallerAccount", account),
                ("ForAnyValue:StringEquals", "kms:ResourceAliases", "alias/key1"),
                ("IpAddress", "aws:SourceIp", "127.0.0.0/8"),
                ("Null", "aws:TokenIssueTime", "true"),
            ]
        )
        return operator, {key: value}

    def _tags(self) -> list[Json]:
        return [{"Key": "team", "Value": self.rng.choice("xy")}]


class SecretWorld(World):
    """Also has a secret under each key, one under the AWS managed key, and one under two keys."""

    patterns = SECRET_PATTERNS
    granted = ("Encrypt", "Decrypt")

    def __init__(self, server: ConsoleServer, seed: int) -> None:
        super().__init__(server, seed)
        for secret in self.rng.sample(self.secrets, 6):
            own = {"Action": "secretsmanager:GetSecretValue", "Resource": "*"}
            document = policy(*(statement | own for statement in self._resource_statements()))
            self.callers[0].secrets.put_resource_policy(SecretId=secret, ResourcePolicy=document)

    def _create_resources(self) -> list[str]:
        client = self.owner.client("secretsmanager")
        self.secrets = [
            str(client.create_secret(Name=f"s{number}", SecretString="a", KmsKeyId=key, Tags=self._tags())["ARN"])
            for number, key in enumerate([*self.keys, "alias/aws/secretsmanager", self.keys[0]])
        ]
        client.update_secret(SecretId=self.secrets[-1], KmsKeyId=self.keys[1])
        return self.keys + self.secrets

    def _condition(self) -> tuple[str, Json]:
        if self.rng.random() < 0.5:
            return super()._condition()
        conditions = {
            "kms:ViaService": "secretsmanager.*",
            "kms:EncryptionContext:SecretARN": self.rng.choice(self.secrets),
            "aws:CalledViaLast": "secretsmanager.amazonaws.com",
            "secretsmanager:SecretId": self.rng.choice(self.secrets),
            "secretsmanager:ResourceTag/team": "x",
        }
        return self.rng.choice(["StringLike", "StringNotLike"]), dict([self.rng.choice(list(conditions.items()))])


class ParameterWorld(World):
    """Has a parameter under each key, and three under the AWS managed key."""

    patterns = PARAMETER_PATTERNS
    granted = ("Encrypt", "Decrypt")

    def __init__(self, server: ConsoleServer, seed: int) -> None:
        self.readers: list[tuple[Client, list[str]]] = []
        super().__init__(server, seed)

    def _add(self, account: Account, credentials: Json, arn: str, *wider: str) -> None:
        super()._add(account, credentials, arn, *wider)
        if account is self.owner:
            self.readers.append((account.client("ssm", credentials), self.callers[-1].names))

    def _create_resources(self) -> list[str]:
        client = self.owner.client("ssm")
        for number, key in enumerate([*self.keys, *["alias/aws/ssm"] * 3]):
            client.put_parameter(Name=f"/a/{number}", Value="a", Type="SecureString", KeyId=key, Tags=self._tags())
        paths = ["/", "/a", "/a/", "/a/*", "/a/0", "/a/7"]
        return self.keys[:2] + [f"arn:aws:ssm:*:*:parameter{path}" for path in paths]

    def _condition(self) -> tuple[str, Json]:
        conditions = {
            "kms:ViaService": "ssm.*",
            "kms:EncryptionContext:PARAMETER_ARN": "*/a/0",
            "ssm:Recursive": "true",
            "ssm:resourceTag/team": "x",
        }
        return self.rng.choice(["StringLike", "StringNotLike"]), dict([self.rng.choice(list(conditions.items()))])


def succeeds(client: Client, method: str, request: Json) -> bool:
    try:
        getattr(client, method)(**request)
    except ClientError as error:
        assert error.response["Error"]["Code"] == "AccessDeniedException"
        return False
    return True


def check_world(server: ConsoleServer, seed: int) -> collections.Counter[str]:
    """Counts the types of the rows that explain successful calls, and how denied calls are listed."""
    world, seen = World(server, seed), collections.Counter[str]()
    restricted = deny("iam:ListRoles", "kms:ListResourceTags", "kms:ListAliases")
    for_all, for_some = (
        {key["arn"]: key["access"] for key in report(world.owner, reader)["keys"]}
        for reader in (auditor(world.owner), auditor(world.owner, "restricted", restricted))
    )
    for key, caller, (action, method, request) in itertools.product(world.keys, world.callers, CALLS):
        is_allowed = succeeds(caller.kms, method, {"KeyId": key, **request})
        for access in (for_some[key], for_all[key]):
            rows = [it for it in access if it["principal"] in caller.names and action in it["use"] + it["administer"]]
            is_promised = any(row["principal"] == caller.names[0] and action not in row["conditional"] for row in rows)
            assert rows if is_allowed else not is_promised, (seed, caller.names, action, is_allowed, access)
        seen.update([row["type"] for row in rows] if is_allowed else ["denied, listed" if rows else "denied, unlisted"])
        seen["calls"] += 1
    return seen


def check_worlds(folder: Path, seeds: range) -> collections.Counter[str]:
    with running(folder) as server:
        seen = sum((check_world(server, seed) for seed in seeds), collections.Counter[str]())
    print(dict(seen))
    # A report that listed everybody would omit nobody either.
    assert seen["denied, unlisted"] > seen["denied, listed"]
    return seen


@pytest.mark.long
def test_the_report_agrees_with_real_calls(tmp_path: Path) -> None:
    check_worlds(tmp_path, range(1))


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_report_agrees_with_real_calls_in_many_accounts(tmp_path: Path) -> None:
    seen = check_worlds(tmp_path, range(1, 41))
    assert {"root", "user", "role", "role session", "federated user", "account", "everyone"} <= set(seen)


def check_secrets(server: ConsoleServer, seed: int) -> collections.Counter[str]:
    world, seen = SecretWorld(server, seed), collections.Counter[str]()
    restricted = deny("iam:ListRoles", "kms:ListGrants")
    partial, whole = (
        report(world.owner, reader) for reader in (auditor(world.owner, "restricted", restricted), auditor(world.owner))
    )
    users = {
        key["arn"]: {row["principal"] for row in key["access"] if "Decrypt" in row["use"]} for key in whole["keys"]
    }
    for entries, caller in itertools.product(zip(partial["secrets"], whole["secrets"], strict=True), world.callers):
        is_allowed = succeeds(caller.secrets, "get_secret_value", {"SecretId": entries[0]["arn"]})
        for secret in entries:
            rows = [row for row in secret["access"] if row["principal"] in caller.names]
            is_promised = any(row["principal"] == caller.names[0] and not row["conditional"] for row in rows)
            assert rows if is_allowed else not is_promised, (seed, caller.names, is_allowed, secret)
        assert not is_allowed or any(users[key] & set(caller.names) for key in secret["keys"]), (seed, caller.names)
        seen["promised" if is_promised else "open" if rows else "unlisted"] += 1
    return seen


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seeds", [range(2), range(2, 22)], ids=["few", "many"])
def test_the_readers_of_secrets_agree_with_real_calls(tmp_path: Path, seeds: range) -> None:
    with running(tmp_path) as server:
        seen = sum((check_secrets(server, seed) for seed in seeds), collections.Counter[str]())
    print(dict(seen))
    assert seen["promised"] > 0 and seen["unlisted"] > seen["open"]


def names_by_path(client: Client, key: str) -> set[str]:
    """Returns the parameters under `key` that any path yields decrypted."""
    names: set[str] = set()
    for path, is_recursive in [("/", True), *itertools.product(["/a", "/a/"], [False, True])]:
        filters = [{"Key": "KeyId", "Values": [key]}]
        request = {"Path": path, "Recursive": is_recursive, "ParameterFilters": filters, "WithDecryption": True}
        if succeeds(client, "get_parameters_by_path", request):
            names.update(found["Name"] for found in client.get_parameters_by_path(**request)["Parameters"])
    return names


def check_parameters(server: ConsoleServer, seed: int) -> collections.Counter[str]:
    world, seen = ParameterWorld(server, seed), collections.Counter[str]()
    entries = report(world.owner, auditor(world.owner))["parameters"]
    for client, names in world.readers:
        by_path = {name for key in [*world.keys, "alias/aws/ssm"] for name in names_by_path(client, key)}
        for entry in entries:
            by_name = succeeds(client, "get_parameter", {"Name": entry["name"], "WithDecryption": True})
            for action, is_allowed in [("GetParameter", by_name), ("GetParametersByPath", entry["name"] in by_path)]:
                rows = [row for row in entry["access"] if row["principal"] in names and action in row["use"]]
                is_promised = any(row["principal"] == names[0] and action not in row["conditional"] for row in rows)
                assert rows if is_allowed else not is_promised, (seed, names, action, is_allowed, entry)
                seen["promised" if is_promised else "allowed" if is_allowed else "open" if rows else "unlisted"] += 1
    return seen


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seeds", [range(2), pytest.param(range(2, 22), marks=pytest.mark.long)], ids=["few", "many"])
def test_the_readers_of_parameters_agree_with_real_calls(tmp_path: Path, seeds: range) -> None:
    with running(tmp_path) as server:
        seen = sum((check_parameters(server, seed) for seed in seeds), collections.Counter[str]())
    print(dict(seen))
    assert seen["promised"] > 0 and seen["unlisted"] > seen["open"]
