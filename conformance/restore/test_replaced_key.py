"""`key replace --compromised` in a generated world, under load and with kills, loses nothing and frees the key."""

import base64
import contextlib
import functools
import gzip
import io
import json
import os
import random
import subprocess
import threading
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import hvac
import kmip_service
import pytest
from aws_encryption_sdk.internal.formatting.deserialize import deserialize_header
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from botocore.httpsession import URLLib3Session
from buckets import encrypted_by, read
from cryptography.hazmat.primitives.hashes import SHA512
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from deployment import Deployment, eventually
from journal_site import Site, keys, new_key, wait
from moved_clock import MovedClock
from nodes import ACCOUNT, NO_RETRIES, REGION, Client, add_vault_user, client
from pages import free_ports
from parameter_clients import history, listed
from secret_clients import allow, policy

DAY = 86400
OTHER_REGION = "eu-west-1"
SERVICES = allow("secretsmanager:*", "ssm:*", "s3:*")
USES = ["Encrypt", "Decrypt", "GenerateDataKey"]
KEEP = [{"Key": "strongroom:keep-versions", "Value": "true"}]
# A parameter drops its older versions.
HISTORY_MAX = 100
# It leaves most of the processor to the replacement, and limits the versions to check.
CLIENT_PAUSE_SECONDS = 0.1
# In the order in which a replacement takes them. `World.has_begun` recognizes each.
STEPS = [
    "key",
    "policies",
    "rotation",
    "grants",
    "aliases",
    "defaults",
    "restriction",
    "objects",
    "secrets",
    "parameters",
    "kmip",
    "denial",
]


class Server:
    """A production server and its S3 gateway, which keep their addresses when they are killed."""

    def __init__(self, site: Site, clock: MovedClock) -> None:
        vault_port, self.s3_port = free_ports(2)
        files = {"access_key_id_file": "AccessKeyId", "secret_access_key_file": "SecretAccessKey"}
        site.tables["delivery"] = {"interval_seconds": 1}
        site.tables["delivery.s3"] = {"endpoint": f"http://127.0.0.1:{self.s3_port}", "region": REGION}
        site.tables["delivery.s3"] |= {setting: str(site.folder / name) for setting, name in files.items()}
        site.tables["vault"] = {"listen": f"127.0.0.1:{vault_port}"}
        site.more_configuration = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
        site.more_configuration += kmip_service.section(ACCOUNT)
        self.site, self.node, self.vault_url = site, site.single("a"), f"http://127.0.0.1:{vault_port}"
        self.node.program = clock.program
        site.initialize(self.node)
        for name in files.values():
            (site.folder / name).touch(0o600)
            (site.folder / name).write_text(site.root[name])
        self.node.start()
        wait(self.node, lambda: self.node.status()["backup"].get("last"))
        self.deployment = site.enter_context(Deployment(self.node.folder))
        self.root = User(self, site.root)
        # It is odd while the server or the gateway is down.
        self.epoch = 0
        self.start_gateway()

    def start_gateway(self) -> None:
        options = ["--service=data/s3.sock", f"--listen=127.0.0.1:{self.s3_port}", "--allow-loopback-sse"]
        self.gateway = self.deployment.start(self.node.program, "s3", "--folder=objects", *options)
        assert self.gateway.stdout and self.gateway.stdout.readline()

    def kill_and_restart(self, victim: str, command: subprocess.Popen[bytes]) -> None:
        """Also ends the `command`, which could otherwise carry on with the restarted process."""
        self.epoch += 1
        process = self.node.process if victim == "server" else self.gateway
        for one in (process, command):
            one.kill()
        process.wait()
        if victim == "server":
            self.node.start()
        else:
            self.start_gateway()
        eventually(lambda: not error_of(self.root.s3.list_buckets))
        self.epoch += 1

    def despite_kills(self, call: Callable[[], object]) -> None:
        """Repeats a call only if it has overlapped with an outage."""
        while True:
            epoch = self.epoch
            try:
                call()
                return
            except Exception:
                if epoch == self.epoch and epoch % 2 == 0:
                    raise
            eventually(lambda: self.epoch % 2 == 0)

    @property
    def environment(self) -> dict[str, str]:
        return os.environ | {
            "AWS_ENDPOINT_URL": self.node.endpoint,
            "AWS_ACCESS_KEY_ID": self.site.root["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": self.site.root["SecretAccessKey"],
        }

    def run(self, *words: str) -> str:
        command = [self.node.program, *words]
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def administer_kmip(self, operation: str, **members: str) -> dict[str, Any]:
        headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"Kmip.{operation}"}
        request = AWSRequest("POST", self.node.endpoint, headers, json.dumps(members))
        root = Credentials(self.site.root["AccessKeyId"], self.site.root["SecretAccessKey"])
        SigV4Auth(root, "kmip", REGION).add_auth(request)
        response = URLLib3Session().send(request.prepare())
        assert response.status_code == 200, response.text
        return dict(json.loads(response.content))


class User:
    """The clients of one principal. They never retry."""

    def __init__(self, server: Server, credentials: dict[str, str]) -> None:
        endpoint = server.node.endpoint
        self.kms, self.ssm = (client(endpoint, service, credentials) for service in ("kms", "ssm"))
        self.s3 = client(f"http://127.0.0.1:{server.s3_port}", "s3", credentials)
        self.secrets_in = {
            region: client(endpoint, "secretsmanager", credentials, NO_RETRIES.merge(Config(region_name=region)))
            for region in (REGION, OTHER_REGION)
        }
        self.secrets = self.secrets_in[REGION]


class World:
    """Everything that depends on one key, and each value that the server has acknowledged."""

    def __init__(self, server: Server, seed: int) -> None:
        self.server, self.root, self.random = server, server.root, random.Random(seed)
        self.iam, self.cloudtrail = server.node.connect("iam"), server.node.connect("cloudtrail")
        self.secrets: dict[str, dict[str, str]] = {}
        self.parameters: dict[str, dict[int, str]] = {}
        self.objects: dict[tuple[str, str, str], bytes] = {}
        self.kmip_objects: list[tuple[kmip_service.Client, str, dict[str, Any]]] = []
        self.add_key_and_users()
        self.add_trail()
        # With an odd seed, one secret has more versions than the server moves in one step.
        self.add_secrets(idle_versions=self.random.randint(20, 30) + seed % 2 * 120)
        self.add_parameters()
        self.add_buckets()
        self.add_kmip_objects()
        eventually(self.log_files)
        self.former_keys, self.new = keys(server.node), ""

    def add_key_and_users(self) -> None:
        kms, iam, pick = self.root.kms, self.iam, self.random
        users, arns = {}, {}
        for name in ("inline", "managed", "grantee", "listed", "allowed", "denied", "reader"):
            arns[name] = iam.create_user(UserName=name)["User"]["Arn"]
            users[name] = User(self.server, iam.create_access_key(UserName=name)["AccessKey"])
            if name != "reader":
                iam.put_user_policy(UserName=name, PolicyName="services", PolicyDocument=policy(SERVICES))
        self.denied, self.reader = users.pop("denied"), users.pop("reader")
        self.users = list(users.values())
        actions = [f"kms:{use}" for use in USES]
        document = policy(
            allow("kms:*", Principal={"AWS": ACCOUNT}),
            allow(*actions, Principal={"AWS": arns["listed"]}),
            allow("kms:GenerateDataKey*", Principal={"Service": "cloudtrail.amazonaws.com"}),
        )
        tags = [{"TagKey": f"tag-{number}", "TagValue": text(pick)} for number in range(pick.randint(1, 3))]
        self.old: str = kms.create_key(Policy=document, Tags=tags, Description=text(pick))["KeyMetadata"]["Arn"]
        kms.enable_key_rotation(KeyId=self.old, RotationPeriodInDays=pick.randint(90, 2560))
        self.aliases = [f"alias/app-{number}" for number in range(pick.randint(3, 6))]
        for alias in self.aliases:
            kms.create_alias(AliasName=alias, TargetKeyId=self.old)
        for use in USES:
            kms.create_grant(KeyId=self.old, GranteePrincipal=arns["grantee"], Operations=[use])
        uses = policy(allow(*actions, Resource=self.old))
        iam.put_user_policy(UserName="inline", PolicyName="key", PolicyDocument=uses)
        managed = iam.create_policy(PolicyName="key", PolicyDocument=uses)["Policy"]["Arn"]
        iam.attach_user_policy(UserName="managed", PolicyArn=managed)
        all_others = policy(allow("kms:*"), allow("kms:*", Effect="Deny", Resource=self.old))
        if pick.getrandbits(1):
            iam.put_user_policy(UserName="denied", PolicyName="others", PolicyDocument=all_others)
        else:
            managed = iam.create_policy(PolicyName="others", PolicyDocument=all_others)["Policy"]["Arn"]
            iam.attach_user_policy(UserName="denied", PolicyArn=managed)
        self.server.run("allow", "allowed", "--key", self.any_name())

    def add_trail(self) -> None:
        self.root.s3.create_bucket(Bucket="audit")
        self.trail = self.cloudtrail.create_trail(Name="audit", S3BucketName="audit", KmsKeyId=self.old)["TrailARN"]
        self.cloudtrail.start_logging(Name="audit")

    def log_files(self) -> list[str]:
        entries = self.root.s3.list_objects_v2(Bucket="audit").get("Contents", [])
        return [entry["Key"] for entry in entries if entry["Key"].endswith(".json.gz")]

    def add_secrets(self, idle_versions: int) -> None:
        pick, other = self.random, new_key(self.server.node)
        for name, key, versions in [
            ("app/idle", self.old, idle_versions),
            ("app/by-arn", self.old, pick.randint(1, 12)),
            ("app/by-alias", pick.choice(self.aliases), pick.randint(1, 12)),
            ("scheduled", self.any_name(), pick.randint(1, 6)),
            ("replicated", self.any_name(), pick.randint(1, 6)),
            ("arrived", other, pick.randint(1, 6)),
            ("departed", self.any_name(), pick.randint(3, 6)),
        ]:
            self.root.secrets.create_secret(Name=name, KmsKeyId=key, Tags=KEEP)
            for _ in range(versions):
                self.put_secret(pick, self.root.secrets, name)
        for name, key in [("arrived", self.old), ("departed", other)]:
            self.root.secrets.update_secret(SecretId=name, KmsKeyId=key)
            self.put_secret(pick, self.root.secrets, name)
        self.root.secrets.delete_secret(SecretId="scheduled", RecoveryWindowInDays=30)
        self.root.secrets.replicate_secret_to_regions(
            SecretId="replicated", AddReplicaRegions=[{"Region": OTHER_REGION}]
        )
        # Only the replica of this secret is under the key.
        abroad = self.root.secrets_in[OTHER_REGION]
        abroad.create_secret(Name="foreign", Tags=KEEP, AddReplicaRegions=[{"Region": REGION, "KmsKeyId": self.old}])
        for _ in range(pick.randint(1, 6)):
            self.put_secret(pick, abroad, "foreign")

        self.vault = hvac.Client(self.server.vault_url, add_vault_user(self.server.site, "vault")[1]).secrets.kv.v2
        self.root.secrets.create_secret(Name="secret/kv", KmsKeyId=self.any_name(), Tags=KEEP)
        self.vault_values = {}
        for _ in range(pick.randint(3, 6)):
            value = {"value": text(pick)}
            self.vault_values[self.vault.create_or_update_secret("kv", value)["data"]["version"]] = value
        self.hidden = pick.sample(list(self.vault_values), pick.randint(1, len(self.vault_values)))
        self.vault.delete_secret_versions("kv", self.hidden)

    def add_parameters(self) -> None:
        pick = self.random
        for name, key, tier in [
            ("/app/idle", self.old, "Advanced"),
            ("/app/standard", self.any_name(), "Standard"),
            ("/app/advanced", self.any_name(), "Advanced"),
        ]:
            for _ in range(pick.randint(11, 24)):
                self.put_parameter(pick, self.root.ssm, name, KeyId=key, Tier=tier)
        self.root.ssm.label_parameter_version(Name="/app/idle", ParameterVersion=pick.randint(1, 11), Labels=["kept"])
        self.server.run("allow", "reader", "--secret=app/*", "--parameter=/app/*")

    def add_buckets(self) -> None:
        pick, s3 = self.random, self.root.s3
        for bucket, key in [("by-arn", self.old), ("by-alias", pick.choice(self.aliases))]:
            s3.create_bucket(Bucket=bucket)
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
            encrypted_by(s3, bucket, key, with_bucket_key=bool(pick.getrandbits(1)))
            for _ in range(pick.randint(8, 16)):
                name = self.put_object(pick, s3, bucket)
            s3.delete_object(Bucket=bucket, Key=name)
        self.first_object = min(self.objects)

    def add_kmip_objects(self) -> None:
        socket, pick = self.server.node.data / kmip_service.SOCKET, self.random
        idle, *self.kmip_clients = (
            kmip_service.Client.enroll(self.iam, socket, name, key)
            for name, key in [("idle", self.old), ("by-arn", self.old), ("by-alias", pick.choice(self.aliases))]
        )
        for kmip in (idle, *self.kmip_clients):
            for _ in range(pick.randint(2, 6)):
                self.put_kmip_object(kmip)
        self.destroyed = self.kmip_objects.pop(0)
        assert "__type" not in idle.call("Destroy", UniqueIdentifier=self.destroyed[1])
        # This space has the key, but no object.
        self.empty_space = kmip_service.Client.enroll(self.iam, socket, "empty")
        self.server.administer_kmip("UpdateSpace", Space="empty", KeyId=self.old)

    def any_name(self) -> str:
        return self.random.choice([self.old, self.random.choice(self.aliases)])

    def put_secret(self, pick: random.Random, secrets: Client, name: str) -> None:
        value = text(pick)
        version = secrets.put_secret_value(SecretId=name, SecretString=value)["VersionId"]
        self.secrets.setdefault(name, {})[version] = value

    def put_parameter(self, pick: random.Random, ssm: Client, name: str, **settings: str) -> None:
        value = text(pick)
        version = ssm.put_parameter(Name=name, Value=value, Type="SecureString", Overwrite=True, **settings)["Version"]
        self.parameters.setdefault(name, {})[version] = value

    def put_object(self, pick: random.Random, s3: Client, bucket: str) -> str:
        name, body = f"object-{pick.randrange(5)}", pick.randbytes(pick.choice([0, 100, 100, 70_000]))
        self.objects[bucket, name, s3.put_object(Bucket=bucket, Key=name, Body=body)["VersionId"]] = body
        return name

    def put_kmip_object(self, kmip: kmip_service.Client) -> None:
        identifier = kmip.create(uuid.uuid4().hex)
        found = kmip.call("Get", UniqueIdentifier=identifier)
        assert "__type" not in found, found
        self.kmip_objects.append((kmip, identifier, found))

    def use_secrets(self, pick: random.Random) -> None:
        name = pick.choice(["app/by-arn", "app/by-alias", "replicated", "arrived", "foreign"])
        home = OTHER_REGION if name == "foreign" else REGION
        self.put_secret(pick, pick.choice(self.users).secrets_in[home], name)
        name = pick.choice(["app/idle", "app/by-arn", "app/by-alias"])
        version, value = pick.choice(list(self.secrets[name].items()))
        secrets = pick.choice([*self.users, self.reader]).secrets
        assert secrets.get_secret_value(SecretId=name, VersionId=version)["SecretString"] == value

    def use_parameters(self, pick: random.Random) -> None:
        self.put_parameter(pick, pick.choice(self.users).ssm, pick.choice(["/app/standard", "/app/advanced"]))
        name = pick.choice(list(self.parameters))
        version, value = pick.choice(list(self.parameters[name].items())[-HISTORY_MAX // 2 :])
        ssm = pick.choice([*self.users, self.reader]).ssm
        assert ssm.get_parameter(Name=f"{name}:{version}", WithDecryption=True)["Parameter"]["Value"] == value

    def use_objects(self, pick: random.Random) -> None:
        self.put_object(pick, pick.choice(self.users).s3, pick.choice(["by-arn", "by-alias"]))
        (bucket, name, version), body = pick.choice(list(self.objects.items()))
        assert read(pick.choice(self.users).s3, bucket, name, VersionId=version) == body

    def use_kmip(self, pick: random.Random) -> None:
        self.put_kmip_object(pick.choice(self.kmip_clients))
        kmip, identifier, found = pick.choice(self.kmip_objects)
        assert kmip.call("Get", UniqueIdentifier=identifier) == found

    def use_aliases(self, pick: random.Random) -> None:
        alias, value = pick.choice(self.aliases), pick.randbytes(16)
        blob = pick.choice(self.users).kms.encrypt(KeyId=alias, Plaintext=value)["CiphertextBlob"]
        assert pick.choice(self.users).kms.decrypt(CiphertextBlob=blob)["Plaintext"] == value
        assert error_of(self.denied.kms.encrypt, KeyId=alias, Plaintext=value) == "AccessDeniedException"

    @contextlib.contextmanager
    def in_use(self) -> Iterator[None]:
        """Runs a client of each service, and fails if one of their calls fails outside an outage."""
        done = threading.Event()

        def repeat(use: Callable[[random.Random], None], pick: random.Random) -> None:
            while not done.wait(CLIENT_PAUSE_SECONDS):
                self.server.despite_kills(lambda: use(pick))

        uses = [self.use_secrets, self.use_parameters, self.use_objects, self.use_kmip, self.use_aliases]
        with ThreadPoolExecutor(len(uses)) as pool:
            clients = [pool.submit(repeat, use, random.Random(self.random.random())) for use in uses]
            try:
                yield
            finally:
                done.set()
            for one in clients:
                one.result()

    def has_begun(self, step: str) -> bool:
        """Returns whether the replacement has made an early change of `step`. Each look is one call."""
        root, kms = self.root, self.root.kms
        if not self.new:
            created = {key["KeyArn"] for key in kms.list_keys()["Keys"]} - self.former_keys
            self.new = created.pop() if created else ""
            if not self.new:
                return False
        new = self.new
        bucket, name, version = self.first_object
        looks: dict[str, Callable[[], object]] = {
            "key": lambda: True,
            "policies": lambda: new in str(self.iam.get_user_policy(UserName="inline", PolicyName="key")),
            "rotation": lambda: kms.get_key_rotation_status(KeyId=new)["KeyRotationEnabled"],
            "grants": lambda: kms.list_grants(KeyId=new)["Grants"],
            "aliases": lambda: kms.list_aliases(KeyId=new)["Aliases"],
            "defaults": lambda: new in str(root.s3.get_bucket_encryption(Bucket="by-arn")),
            "restriction": lambda: "Deny" in kms.get_key_policy(KeyId=self.old)["Policy"],
            "secrets": lambda: root.secrets.describe_secret(SecretId="app/idle")["KmsKeyId"] == new,
            "parameters": lambda: new in str(root.ssm.describe_parameters()),
            "objects": lambda: root.s3.head_object(Bucket=bucket, Key=name, VersionId=version)["SSEKMSKeyId"] == new,
            "kmip": lambda: new in self.server.administer_kmip("DescribeSpace", Space="idle")["ObjectKeyArns"],
            "denial": lambda: any(
                statement["Effect"] == "Deny" and "Condition" not in statement
                for statement in json.loads(kms.get_key_policy(KeyId=self.old)["Policy"])["Statement"]
            ),
        }
        return bool(looks[step]())

    def replacement(self) -> list[str]:
        return ["key", "replace", self.any_name(), "--compromised", "--yes", "--json"]

    def interrupt(self, step: str, victim: str) -> None:
        """Runs the command, and kills `victim` as soon as `step` has begun, unless an earlier run got that far."""
        if self.has_begun(step):
            print(f"{step}: already begun")
            return
        server, log = self.server, self.server.site.folder / "command.log"
        line = [server.node.program, *self.replacement()]
        with (
            log.open("wb") as file,
            subprocess.Popen(line, env=server.environment, stdout=file, stderr=file) as command,
        ):
            try:
                # Without a pause, because a step lasts only milliseconds.
                while command.poll() is None and not self.has_begun(step):
                    pass
                assert not command.poll(), log.read_text()
                if victim != "command":
                    server.kill_and_restart(victim, command)
            finally:
                command.kill()
        print(f"{step}: killed the {victim}; begun: {[step for step in STEPS if self.has_begun(step)]}")

    def settings_of(self, key: str) -> dict[str, object]:
        kms = self.root.kms
        grants = kms.list_grants(KeyId=key)["Grants"]
        return {
            "description": kms.describe_key(KeyId=key)["KeyMetadata"]["Description"],
            "policy": json.loads(kms.get_key_policy(KeyId=key)["Policy"]),
            "tags": sorted(map(str, kms.list_resource_tags(KeyId=key)["Tags"])),
            "rotation": kms.get_key_rotation_status(KeyId=key).get("RotationPeriodInDays"),
            "aliases": sorted(alias["AliasName"] for alias in kms.list_aliases(KeyId=key)["Aliases"]),
            "grants": sorted((grant["GranteePrincipal"], grant["Operations"]) for grant in grants),
        }

    def idle_metadata(self) -> list[object]:
        """Returns the numbers, labels and dates of the versions that no client writes."""
        versions = self.root.secrets.list_secret_version_ids(
            SecretId="app/idle", IncludeDeprecated=True, MaxResults=100
        )
        return [
            {one["VersionId"]: (one["CreatedDate"], one.get("VersionStages")) for one in versions["Versions"]},
            [version | {"KeyId": None} for version in history(self.root.ssm, "/app/idle")],
            self.vault.read_secret_metadata("kv")["data"]["versions"],
        ]

    def advanced_messages(self) -> list[bytes]:
        """Returns the stored versions of the advanced parameters, which are messages of the Encryption SDK."""
        names = ["/app/idle", "/app/advanced"]
        versions = (one for name in names for one in listed(self.root.ssm, "get_parameter_history", Name=name))
        return [base64.b64decode(version["Value"]) for version in versions]

    def check_every_value(self) -> None:
        pick = self.random
        self.root.secrets.restore_secret(SecretId="scheduled")
        for name, versions in self.secrets.items():
            # The users have no access to the other key.
            readers = [self.root] if name in ("arrived", "departed") else self.users
            readers = [*readers, self.reader] if name.startswith("app/") else readers
            for region in (REGION, OTHER_REGION) if name in ("replicated", "foreign") else (REGION,):
                for version in self.versions_in(region, name):
                    secrets = pick.choice(readers).secrets_in[region]
                    value = secrets.get_secret_value(SecretId=name, VersionId=version)["SecretString"]
                    # A write that a kill has interrupted may have been stored.
                    assert value == versions.get(version, value), (region, name, version)
        self.vault.undelete_secret_versions("kv", self.hidden)
        for number, data in self.vault_values.items():
            assert self.vault.read_secret_version("kv", number, raise_on_deleted_version=True)["data"]["data"] == data
        for name, values in self.parameters.items():
            stored = {
                one["Version"]: one["Value"] for one in history(pick.choice([*self.users, self.reader]).ssm, name)
            }
            kept = {number: value for number, value in values.items() if number > max(stored) - HISTORY_MAX}
            assert kept.items() <= stored.items(), name
        for (bucket, name, version), body in self.objects.items():
            assert read(pick.choice(self.users).s3, bucket, name, VersionId=version) == body
        for name in self.log_files():
            assert json.loads(gzip.decompress(read(self.root.s3, "audit", name)))["Records"]
        self.server.run("kmip", "restore", "idle", self.destroyed[1])
        for kmip in (*self.kmip_clients, self.empty_space):
            self.put_kmip_object(kmip)
        for kmip, identifier, found in (*self.kmip_objects, self.destroyed):
            assert kmip.call("Get", UniqueIdentifier=identifier) == found

    def versions_in(self, region: str, name: str) -> list[str]:
        """Lists the versions of a secret, once the Region has every acknowledged one."""

        def look() -> list[str]:
            versions: list[str] = []
            page: dict[str, Any] = {}
            while True:
                start = {"NextToken": page["NextToken"]} if page else {}
                secrets = self.root.secrets_in[region]
                page = secrets.list_secret_version_ids(SecretId=name, IncludeDeprecated=True, MaxResults=100, **start)
                versions += [version["VersionId"] for version in page["Versions"]]
                if "NextToken" not in page:
                    return versions

        eventually(lambda: self.secrets[name].keys() <= set(look()))
        return look()


def text(pick: random.Random) -> str:
    return pick.randbytes(pick.randint(4, 60)).hex()


def error_of(call: Callable[..., object], **request: object) -> str | None:
    try:
        call(**request)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    return None


def data_key_of(kms: Client, message: bytes) -> bytes:
    header, _ = deserialize_header(io.BytesIO(message))
    [key] = header.encrypted_data_keys
    opened = kms.decrypt(CiphertextBlob=key.encrypted_data_key, EncryptionContext=header.encryption_context)
    return bytes(opened["Plaintext"])


def is_opened_by(message: bytes, data_keys: list[bytes]) -> bool:
    """Encryption SDK specification, "Key commitment": only one data key derives the value in the header."""
    header, _ = deserialize_header(io.BytesIO(message))
    derivation = functools.partial(HKDF, SHA512(), 32, header.message_id, b"COMMITKEY")
    return any(derivation().derive(key) == header.commitment_key for key in data_keys)


def secret_versions_with(server: Server, operation: str, key: str) -> set[str]:
    """Returns the versions of secrets for which the audit log shows this operation of `key`."""
    printed = server.node.run(server.node.program, "audit", "list", "--json", "--config=server.toml")
    return {
        version
        for event in map(json.loads, printed.splitlines())
        if event["eventName"] == operation and "errorCode" not in event and key in str(event.get("resources"))
        if (version := event["requestParameters"].get("encryptionContext", {}).get("SecretVersionId"))
    }


def random_kills(seed: int) -> dict[str, str]:
    pick = random.Random(seed)
    return {step: pick.choice(["server", "command", "gateway"]) for step in STEPS if pick.getrandbits(1)}


def long(name: str, seed: int, kills: dict[str, str]) -> object:
    return pytest.param(seed, kills, id=name, marks=[pytest.mark.long, pytest.mark.timeout(900)])


@pytest.mark.parametrize(
    ("seed", "kills"),
    [
        pytest.param(0, {"grants": "server", "restriction": "command", "secrets": "server"}, id="main"),
        long("no-kill", 1, {}),
        long("server-at-each-step", 2, dict.fromkeys(STEPS, "server")),
        long("command-at-each-step", 3, dict.fromkeys(STEPS, "command")),
        long("gateway", 4, dict.fromkeys(["defaults", "objects", "parameters"], "gateway")),
        *(long(f"seed-{seed}", seed, random_kills(seed)) for seed in range(5, 10)),
    ],
)
def test_an_interrupted_replacement_is_repeated_and_every_value_outlasts_the_former_key(
    site: Site, monkeypatch: pytest.MonkeyPatch, seed: int, kills: dict[str, str]
) -> None:
    clock = MovedClock(site.folder)
    clock.sign_requests(monkeypatch)
    server = Server(site, clock)
    world, node, kms = World(server, seed), server.node, server.root.kms
    old, settings, metadata = world.old, world.settings_of(world.old), world.idle_metadata()
    messages = world.advanced_messages()
    leaked = [data_key_of(kms, message) for message in messages]
    assert all(is_opened_by(message, leaked) for message in messages)

    with world.in_use():
        for step, victim in kills.items():
            world.interrupt(step, victim)
        new = json.loads(server.run(*world.replacement()))["SuccessorArn"]

    assert keys(node) - world.former_keys == {new}
    assert world.settings_of(new) == settings
    assert world.idle_metadata() == metadata
    assert world.cloudtrail.get_trail(Name="audit")["Trail"]["KmsKeyId"] == new
    assert server.administer_kmip("DescribeSpace", Space="empty")["KeyArn"] == new
    for user in (server.root, *world.users):
        assert error_of(user.kms.encrypt, KeyId=old, Plaintext=b"a") == "AccessDeniedException"
    assert not any(is_opened_by(message, leaked) for message in world.advanced_messages())
    # No client sees the data key of a secret, but the audit log shows that each version got a new one.
    moved = {version for name in ("app/idle", "app/by-arn", "scheduled") for version in world.secrets[name]}
    assert not moved - secret_versions_with(server, "GenerateDataKey", new)

    server.run("key", "dismiss", old, world.trail)
    server.run("key", "delete", old, "--days=7", "--yes")
    clock.set_ahead(8 * DAY)
    node.command("domain", "confirm-clock")
    wait(node, lambda: old not in keys(node))
    world.check_every_value()
    for use in (world.use_secrets, world.use_parameters, world.use_objects, world.use_aliases):
        use(world.random)
