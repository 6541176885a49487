"""A development server with its web console."""

import contextlib
import itertools
import json
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

import dev_server
from access_api import AccessApi
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.httpsession import URLLib3Session
from cluster import Owner
from dev_server import Client

Json = dict[str, Any]
DEVELOPMENT_ACCOUNT = "000000000000"
TOPIC = f"arn:aws:sns:us-east-1:{DEVELOPMENT_ACCOUNT}:pager"

_accounts = itertools.count(400_000_000_001)


class ConsoleServer(Owner):
    def __init__(self, folder: pathlib.Path, *options: str) -> None:
        super().__init__(folder)
        self.options = options

    def start(self) -> None:
        command = [self.program, "dev", "--data", str(self.data), "--listen", "127.0.0.1:0", "--json", *self.options]
        with (self.folder / "server.log").open("ab") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout
        ready = json.loads(self.process.stdout.readline())
        self.endpoint, self.console = ready["endpoint"], ready["console"]
        self.client = dev_server.client(self.endpoint, "cloudhsmv2", DEVELOPMENT_ACCOUNT)

    def control(self, method: str, path: str, body: Json, status: int = 200) -> None:
        request = AWSRequest(method, f"{self.endpoint}/_strongroom/{path}", data=json.dumps(body))
        SigV4Auth(Credentials("test", "test"), "kms", "us-east-1").add_auth(request)
        response = URLLib3Session().send(request.prepare())
        assert response.status_code == status, response.text

    @contextlib.contextmanager
    def fault(self, **rule: object) -> Iterator[None]:
        self.control("PUT", "faults", {"fault": [rule]})
        try:
            yield
        finally:
            self.control("PUT", "faults", {})


class Account:
    """An account of the server; by default, a new one."""

    def __init__(self, server: ConsoleServer, account: str | None = None) -> None:
        self.server, self.id = server, account or str(next(_accounts))
        self.root = {"AccessKeyId": self.id, "SecretAccessKey": "test"}
        self.kms, self.iam = self.client("kms"), self.client("iam")
        self.access = AccessApi(server.endpoint, self.id)

    def client(self, service: str, caller: Json | None = None, region: str = "us-east-1") -> Client:
        return dev_server.client(self.server.endpoint, service, caller or self.root, region)

    def user(self, name: str, *statements: Json) -> Json:
        """Creates a user, and returns its access key and `Arn`."""
        arn = self.iam.create_user(UserName=name)["User"]["Arn"]
        if statements:
            self.iam.put_user_policy(UserName=name, PolicyName="inline", PolicyDocument=policy(*statements))
        return {"Arn": arn, **self.iam.create_access_key(UserName=name)["AccessKey"]}

    def role(self, name: str, *statements: Json, description: str = "") -> str:
        """Creates a role that trusts the account, and returns its ARN."""
        trust = policy({"Effect": "Allow", "Principal": {"AWS": self.id}, "Action": "sts:AssumeRole"})
        role = self.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust, Description=description)
        if statements:
            self.iam.put_role_policy(RoleName=name, PolicyName="inline", PolicyDocument=policy(*statements))
        return str(role["Role"]["Arn"])

    def key(self, alias: str, **settings: object) -> str:
        """Creates a key with an alias, and returns its ID."""
        key = str(self.kms.create_key(**settings)["KeyMetadata"]["KeyId"])
        self.kms.create_alias(AliasName=f"alias/{alias}", TargetKeyId=key)
        return key

    def describe(self, key: str) -> Json:
        return dict(self.kms.describe_key(KeyId=key)["KeyMetadata"])

    def key_count(self) -> int:
        return len(self.kms.list_keys()["Keys"])


def allow(*actions: str, **more: object) -> Json:
    return {"Effect": "Allow", "Action": list(actions), "Resource": "*", **more}


def deny(*actions: str, **more: object) -> Json:
    return allow(*actions, Effect="Deny", **more)


def policy(*statements: Json) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


@contextlib.contextmanager
def running(folder: pathlib.Path, *options: str) -> Iterator[ConsoleServer]:
    server = ConsoleServer(folder, *options)
    server.start()
    try:
        yield server
    finally:
        server.stop()
