"""An account with random routes of access to resources of every service, and the real calls that use them."""

import base64
import collections
import dataclasses
import functools
import json
import random
import re
from collections.abc import Callable
from pathlib import PurePosixPath
from typing import Any

import hvac
import identity_provider
import importing
from authorities import Authority
from botocore.exceptions import ClientError
from console_server import Account, ConsoleServer, Json, allow, deny, policy
from dev_server import Client
from vault_port import send
from workstation import Workstation

HOME, AWAY = "us-east-1", "eu-west-1"
USERS, ROLES, GROUP = ("user/ann", "user/bob", "user/cat"), ("role/near", "role/far"), "group/staff"
MEMBERS = USERS + ROLES
# A user of another account, whose own policy allows everything.
GUEST = "guest"
BY_PATH, WRITE = "ssm:GetParametersByPath", "secretsmanager:PutSecretValue"
CONTEXT = {"app": "shop"}
TEXT = b"a"
INPUT = base64.b64encode(TEXT).decode()


class Caller:
    def __init__(self, world: "World", arn: str, credentials: Json) -> None:
        self.world, self.arn, self.credentials = world, arn, credentials
        self.client = functools.cache(lambda service, region: world.account.client(service, credentials, region))

    @functools.cached_property
    def vault(self) -> Client:
        if ":role/" in self.arn:
            client = hvac.Client(self.world.vault_url, "")
            client.auth.jwt.jwt_login(self.arn, identity_provider.token("pod"))
            return client
        key, secret = self.credentials["AccessKeyId"], self.credentials["SecretAccessKey"]
        token = self.world.me.run("vault-token", AWS_ACCESS_KEY_ID=key, AWS_SECRET_ACCESS_KEY=secret)
        return hvac.Client(self.world.vault_url, token.decode().strip())


@dataclasses.dataclass(frozen=True)
class Use:
    """A real call that needs `action` on a resource. `call` returns whether it was allowed."""

    service: str
    action: str
    call: Callable[[Caller], bool]
    # On the Vault port, an earlier transit version needs the permission on the named key instead.
    is_governed_elsewhere: bool = False


@dataclasses.dataclass
class Resource:
    kind: str
    # The name that the commands take.
    name: str
    arn: str
    uses: list[Use]
    # The levels of `allow` that apply.
    levels: tuple[str, ...]
    replicas: list["Resource"] = dataclasses.field(default_factory=list)
    # The former keys of its alias, and its other transit versions.
    relatives: list["Resource"] = dataclasses.field(default_factory=list)

    @property
    def region(self) -> str:
        return self.arn.split(":")[3]

    @property
    def option(self) -> str:
        return f"--{self.kind} {self.name} --region {self.region}"

    @property
    def actions(self) -> set[str]:
        return {use.action for use in self.uses}


def aws(service: str, action: str, region: str, method: str, **request: object) -> Use:
    def call(caller: Caller) -> bool:
        try:
            response = getattr(caller.client(service, region), method)(**request)
        except ClientError as error:
            assert re.search("AccessDenied|Replication failed: Access", str(error)), (caller.arn, error)
            return False
        if "Body" in response:
            response["Body"].read()
        return True

    return Use(service, action, call)


def vault(action: str, line: str, body: Json | None = None) -> Use:
    def call(caller: Caller) -> bool:
        status, found = send(caller.vault, line, body)
        assert status in (200, 403), (caller.arn, line, found)
        return bool(status == 200)

    return Use("vault", action, call)


def by_path(name: str) -> Use:
    """Reads a parameter through any path above it."""

    def is_below(caller: Caller, path: str) -> bool:
        try:
            found = caller.client("ssm", HOME).get_parameters_by_path(Path=path, Recursive=True)["Parameters"]
        except ClientError as error:
            assert "AccessDenied" in error.response["Error"]["Code"], (caller.arn, error)
            return False
        return any(parameter["Name"] == name for parameter in found)

    paths = [str(path) for path in PurePosixPath(name).parents]
    return Use("ssm", BY_PATH, lambda caller: any(is_below(caller, path) for path in paths))


class World:
    def __init__(self, server: ConsoleServer, vault_url: str, seed: int) -> None:
        self.rng, self.vault_url = random.Random(seed), vault_url
        self.me = Workstation(server.folder, server.endpoint)
        self.account, self.partner = Account(server, self.me.account), Account(server)
        self.client = functools.cache(lambda service, region: self.account.client(service, region=region))
        self.provider = self.arn(f"oidc-provider/{identity_provider.HOST}")
        self.resources: list[Resource] = []
        # What was set up, for the message of a failure.
        self.routes: list[str] = []
        self.statements: dict[str, list[Json]] = collections.defaultdict(list)
        self._create_principals()
        self._create_keys()
        self._create_values()
        for resource in self.resources:
            for route in self.rng.choices(self._routes(resource), k=3):
                self.routes.append(f"{route.__name__} on {resource.option}: {route(resource)}")
        self._save_policies()

    def succeeding(self, name: str, resource: Resource) -> list[Use]:
        # Another account has no names for these resources.
        uses = (use for use in resource.uses if name != GUEST or use.service in ("kms", "secretsmanager"))
        return [use for use in uses if use.call(self.callers[name])]

    def assumable(self, name: str) -> set[str]:
        """Returns the roles that `name` really can assume, directly or through each other."""
        reached: set[str] = set()
        pending = [name]
        while pending:
            caller = self.callers[pending.pop()]
            for role in sorted(set(ROLES) - reached - {name}):
                request = {"RoleArn": self.arn(role), "RoleSessionName": "probe"}
                if aws("sts", "sts:AssumeRole", HOME, "assume_role", **request).call(caller):
                    reached.add(role)
                    pending.append(role)
        return reached

    def arn(self, name: str) -> str:
        account, path = (self.partner, "user/guest") if name == GUEST else (self.account, name)
        return f"arn:aws:iam::{account.id}:{path}"

    def _create_principals(self) -> None:
        rng, iam = self.rng, self.account.iam
        iam.create_group(GroupName="staff")
        self.callers = {GUEST: Caller(self, self.arn(GUEST), self.partner.user("guest", allow("*")))}
        for user in USERS:
            self.callers[user] = Caller(self, self.arn(user), self.account.user(user.split("/")[1]))
        for user in rng.sample(USERS, 2):
            iam.add_user_to_group(GroupName="staff", UserName=user.split("/")[1])
            self.routes.append(f"{user} is in {GROUP}")
        subject = {"StringEquals": {f"{identity_provider.HOST}:sub": "pod"}}
        login = {"Effect": "Allow", "Principal": {"Federated": self.provider}, "Action": "sts:*", "Condition": subject}
        # The far role is at the end of a chain, unless it is open to those whom their policies allow.
        trusted = [self.arn(rng.choice(USERS)), rng.choice([self.arn("role/near"), self.account.id])]
        self.statements[rng.choice(["role/near", "role/near", GROUP])].append(allow("sts:AssumeRole"))
        for role, principal in zip(ROLES, trusted, strict=True):
            trust = policy(login, {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:AssumeRole"})
            iam.create_role(RoleName=role.split("/")[1], AssumeRolePolicyDocument=trust)
            session = self.client("sts", HOME).assume_role_with_web_identity(
                RoleArn=self.arn(role), RoleSessionName="pod", WebIdentityToken=identity_provider.token("pod")
            )
            self.callers[role] = Caller(self, self.arn(role), session["Credentials"])
            self.routes.append(f"{role} trusts {principal}")

    def _add_key(self, name: str, arn: str, levels: tuple[str, ...], *uses: Use) -> Resource:
        administer = aws("kms", "kms:EnableKey", arn.split(":")[3], "enable_key", KeyId=arn)
        self.resources.append(Resource("key", name, arn, [*uses, administer], (*levels, "administer")))
        return self.resources[-1]

    def _new_key(self, alias: str, **settings: object) -> str:
        return str(self.account.describe(self.account.key(alias, **settings))["Arn"])

    def _add_aes_key(self, name: str, arn: str) -> Resource:
        region, request = arn.split(":")[3], {"KeyId": arn, "EncryptionContext": CONTEXT}
        ciphertext = self.client("kms", region).encrypt(Plaintext=TEXT, **request)["CiphertextBlob"]
        if region == AWAY:
            self.client("kms", region).create_alias(AliasName=f"alias/{name}", TargetKeyId=arn)
        key = self._add_key(
            name,
            arn,
            ("use", "use", "encrypt-only", "decrypt-only"),
            aws("kms", "kms:Encrypt", region, "encrypt", Plaintext=TEXT, **request),
            aws("kms", "kms:Decrypt", region, "decrypt", CiphertextBlob=ciphertext, **request),
            aws("kms", "kms:GenerateDataKey", region, "generate_data_key", NumberOfBytes=1, **request),
        )
        if region == HOME:
            key.uses.append(vault("kms:Encrypt", f"POST transit/encrypt/{name}", {"plaintext": INPUT}))
            key.uses.append(vault("kms:GenerateMac", f"POST transit/hmac/{name}", {"input": INPUT}))
        return key

    def _create_keys(self) -> None:
        kms = self.account.kms
        former = self._add_aes_key("orders-2025", self._new_key("orders-2025"))
        kms.create_alias(AliasName="alias/orders", TargetKeyId=former.arn)
        self.me.run(f"allow {self.rng.choice(MEMBERS)} --key orders")
        current = kms.create_key()["KeyMetadata"]["Arn"]
        kms.update_alias(AliasName="alias/orders", TargetKeyId=current)
        self._add_aes_key("orders", current).relatives.append(former)

        shared = self._add_aes_key("shared", self._new_key("shared", MultiRegion=True))
        replica = kms.replicate_key(KeyId=shared.arn, ReplicaRegion=AWAY)["ReplicaKeyMetadata"]["Arn"]
        shared.replicas.append(self._add_aes_key("shared", replica))
        shared.replicas[0].replicas.append(shared)

        self._create_bucket(self._add_aes_key("files", self._new_key("files")))
        self._create_transit_versions()

        signing = {"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}
        for name in ("signing", "authority"):
            arn = self._new_key(name, **signing)
            request = {"KeyId": arn, "Message": TEXT, "SigningAlgorithm": "ECDSA_SHA_256"}
            signature = kms.sign(**request)["Signature"]
            self._add_key(
                name,
                arn,
                ("use", "sign", "verify") if name == "signing" else ("use", "verify"),
                aws("kms", "kms:Sign", HOME, "sign", **request),
                aws("kms", "kms:Verify", HOME, "verify", Signature=signature, **request),
                vault("kms:Sign", f"POST transit/sign/{name}", {"input": INPUT}),
            )
        Authority.root(self.client("acm-pca", HOME), Tags=[{"Key": "strongroom:key", "Value": arn}])

    def _create_bucket(self, key: Resource) -> None:
        s3, bucket = self.client("s3", HOME), f"files-{self.account.id}"
        s3.create_bucket(Bucket=bucket)
        default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key.arn}
        rule = {"ApplyServerSideEncryptionByDefault": default, "BucketKeyEnabled": True}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
        s3.put_object(Bucket=bucket, Key="old", Body=TEXT)
        key.uses.append(aws("s3", "kms:GenerateDataKey", HOME, "put_object", Bucket=bucket, Key="new", Body=TEXT))
        key.uses.append(aws("s3", "kms:Decrypt", HOME, "get_object", Bucket=bucket, Key="old"))
        for member in MEMBERS:
            self.statements[member].append(allow("s3:*"))

    def _create_transit_versions(self) -> None:
        """Creates the keys that `key import-transit` makes of an HMAC key with two versions."""
        versions = []
        for number, name in [(1, "stamps/-v1"), (2, "stamps")]:
            tags = [{"TagKey": "strongroom:transit-version", "TagValue": str(number)}]
            kind = {"Origin": "EXTERNAL", "KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"}
            arn = self.account.kms.create_key(Tags=tags, **kind)["KeyMetadata"]["Arn"]
            importing.fill(self.account.kms, arn, self.rng.randbytes(32), importing.usual_wrapping("HMAC_256"))
            self.account.kms.create_alias(AliasName=f"alias/{name}", TargetKeyId=arn)
            request = {"KeyId": arn, "Message": TEXT, "MacAlgorithm": "HMAC_SHA_256"}
            direct = aws("kms", "kms:GenerateMac", HOME, "generate_mac", **request)
            by_name = vault("kms:GenerateMac", "POST transit/hmac/stamps", {"input": INPUT, "key_version": number})
            by_name = dataclasses.replace(by_name, is_governed_elsewhere=number == 1)
            versions.append(self._add_key(name, arn, ("use", "sign"), direct, by_name))
        versions[0].relatives.append(versions[1])
        versions[1].relatives.append(versions[0])

    def _create_values(self) -> None:
        key = self._add_aes_key("values", self._new_key("values")).arn
        secrets, value = self.client("secretsmanager", HOME), json.dumps({"password": "a"})
        for name, settings in [("shop/managed", {}), ("shop/db", {"KmsKeyId": key})]:
            arn = secrets.create_secret(Name=name, SecretString=value, **settings)["ARN"]
            secret = self._add_secret(name, arn)
            secret.uses.append(vault("secretsmanager:GetSecretValue", f"GET {name.replace('/', '/data/')}"))
            write = aws("secretsmanager", WRITE, HOME, "put_secret_value", SecretId=arn, SecretString=value)
            secret.uses += [] if settings else [write]
        far_key = self._add_aes_key("values", self.client("kms", AWAY).create_key()["KeyMetadata"]["Arn"]).arn
        secrets.replicate_secret_to_regions(SecretId=arn, AddReplicaRegions=[{"Region": AWAY, "KmsKeyId": far_key}])
        secret.replicas.append(self._add_secret(name, arn.replace(HOME, AWAY)))
        secret.replicas[0].replicas.append(secret)
        # It also needs permissions in the replica's Region, so it is no use of one resource.
        self.replicated_write = (self.rng.choice(MEMBERS), secret, write)
        for region in (HOME, AWAY):
            self.me.run(f"allow {self.replicated_write[0]} --secret {name} --write --region {region}")
        for name, settings in [("/shop/managed", {}), ("/shop/token", {"KeyId": key})]:
            self.client("ssm", HOME).put_parameter(Name=name, Value="a", Type="SecureString", **settings)
            read = aws("ssm", "ssm:GetParameter", HOME, "get_parameter", Name=name, WithDecryption=True)
            arn = f"arn:aws:ssm:{HOME}:{self.account.id}:parameter{name}"
            self.resources.append(Resource("parameter", name, arn, [read], ("read", "write")))
        name, arn = "/site/db/host", f"arn:aws:ssm:{HOME}:{self.account.id}:parameter/site/db/host"
        self.client("ssm", HOME).put_parameter(Name=name, Value="a", Type="String")
        read = aws("ssm", "ssm:GetParameter", HOME, "get_parameter", Name=name)
        self.resources.append(Resource("parameter", name, arn, [read, by_path(name)], ("read", "write")))
        above = arn.removesuffix(self.rng.choice(["/host", "/db/host"]))
        self.statements[self.rng.choice(MEMBERS)].append(allow(BY_PATH, Resource=above))

    def _add_secret(self, name: str, arn: str) -> Resource:
        action, region = "secretsmanager:GetSecretValue", arn.split(":")[3]
        read = aws("secretsmanager", action, region, "get_secret_value", SecretId=arn)
        self.resources.append(Resource("secret", name, arn, [read], ("read", "write")))
        return self.resources[-1]

    def _routes(self, resource: Resource) -> list[Callable[[Resource], object]]:
        common: list[Callable[[Resource], object]] = [self._allow, self._allow, self._identity_policy, self._deny]
        return {
            "key": [*common, self._resource_policy, self._grant],
            "secret": [*common, self._allow_prefix, self._resource_policy],
            "parameter": [*common, self._allow_prefix],
        }[resource.kind]

    def _allow(self, resource: Resource) -> str:
        command = f"allow {self.rng.choice([*MEMBERS, GROUP])} {resource.option} --{self.rng.choice(resource.levels)}"
        self.me.run(command)
        return command

    def _allow_prefix(self, resource: Resource) -> str:
        return self._allow(dataclasses.replace(resource, name=f"{resource.name.rsplit('/', 1)[0]}/*"))

    def _some_actions(self, resource: Resource) -> list[str]:
        actions = sorted(resource.actions)
        return self.rng.sample(actions, self.rng.randint(1, min(2, len(actions))))

    def _identity_policy(self, resource: Resource) -> tuple[str, Json]:
        holder = self.rng.choice([*MEMBERS, GROUP])
        statement = allow(*self._some_actions(resource), Resource=resource.arn)
        if resource.kind == "key" and self.rng.random() < 0.3:
            statement["Action"] = ["kms:*"]
        elif resource.name == "files":
            statement["Action"] = ["kms:GenerateDataKey", "kms:Decrypt"]
            statement["Condition"] = {"StringEquals": {"kms:ViaService": f"s3.{HOME}.amazonaws.com"}}
        elif "kms:Decrypt" in resource.actions and self.rng.random() < 0.5:
            statement["Action"] = ["kms:Encrypt", "kms:Decrypt"]
            statement["Condition"] = {"StringEquals": {"kms:EncryptionContext:app": CONTEXT["app"]}}
        self.statements[holder].append(statement)
        return holder, statement

    def _deny(self, resource: Resource) -> tuple[str, Json]:
        holder = self.rng.choice([*MEMBERS, GROUP])
        action = self.rng.choice([f"{resource.arn.split(':')[2]}:*", *(resource.actions & {"kms:Decrypt"})])
        self.statements[holder].append(deny(action, Resource=resource.arn))
        return holder, self.statements[holder][-1]

    def _resource_policy(self, resource: Resource) -> Json:
        principal = {"AWS": self.arn(self.rng.choice([*MEMBERS, GUEST]))}
        self.statements[resource.arn].append(allow(*self._some_actions(resource), Principal=principal))
        return self.statements[resource.arn][-1]

    def _grant(self, resource: Resource) -> Json:
        is_aes = "kms:Decrypt" in resource.actions
        # A grant takes only the operations of the key in the KMS API, and a CA's key signs for nobody.
        excluded = {"kms:EnableKey", *(["kms:GenerateMac"] if is_aes else [])}
        excluded |= {"kms:Sign"} if resource.name == "authority" else set()
        grant: Json = {
            "GranteePrincipal": self.arn(self.rng.choice([*MEMBERS, GUEST])),
            "Operations": [self.rng.choice(sorted(resource.actions - excluded)).removeprefix("kms:")],
        }
        if is_aes and self.rng.random() < 0.5:
            grant["Constraints"] = {"EncryptionContextSubset": CONTEXT}
        self.client("kms", resource.region).create_grant(KeyId=resource.arn, **grant)
        return grant

    def _save_policies(self) -> None:
        """Comes last, because `allow` fails if a Deny or a boundary blocks it."""
        iam = self.account.iam
        for resource in self.resources:
            if not (statements := self.statements[resource.arn]):
                continue
            if resource.kind == "key":
                document = policy(allow("kms:*", Principal={"AWS": self.account.id}), *statements)
                self.client("kms", resource.region).put_key_policy(KeyId=resource.arn, Policy=document)
            # A replica has the policy of its primary.
            elif resource.region == HOME:
                secrets = self.client("secretsmanager", HOME)
                secrets.put_resource_policy(SecretId=resource.arn, ResourcePolicy=policy(*statements))
        for holder in (*MEMBERS, GROUP):
            kind, name = holder.split("/")
            request: dict[str, Any] = {f"{kind.title()}Name": name, "PolicyName": "written"}
            if self.statements[holder]:
                getattr(iam, f"put_{kind}_policy")(PolicyDocument=policy(*self.statements[holder]), **request)
        bounded, services = self.rng.choice(MEMBERS), self.rng.sample(["kms:*", "secretsmanager:*", "ssm:*"], 2)
        boundary = iam.create_policy(PolicyName="boundary", PolicyDocument=policy(allow("s3:*", "sts:*", *services)))
        kind, name = bounded.split("/")
        request = {f"{kind.title()}Name": name, "PermissionsBoundary": boundary["Policy"]["Arn"]}
        getattr(iam, f"put_{kind}_permissions_boundary")(**request)
        self.routes.append(f"the boundary of {bounded} allows {services}")
