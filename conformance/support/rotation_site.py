"""A production server, the shipped runner and two databases, set up for rotation."""

import contextlib
import dataclasses
import json
import pathlib
import string
from collections.abc import Iterator

from databases import Database, Secret
from deployment import eventually
from rotation_runner import ACTIONS, Event, Response, Runner, Webhook, webhook
from secret_clients import allow, await_rotation, labels, token, value
from secret_server import SecretServer

SINGLE, ALTERNATING = METHODS = ["single-user", "alternating-users"]
# After a crash, the server waits this long before it repeats a step.
TIMEOUT_SECONDS = 8
FIRST_PASSWORD = "the-first-password"
ORDERS = "SELECT id FROM orders"
UNREACHABLE = Response(body=b'{"errorMessage": "unreachable"}', function_error="Unhandled")


@dataclasses.dataclass
class Site:
    """A server whose invocations pass through `relay` to the runner."""

    server: SecretServer
    relay: Webhook
    runner: Runner

    def store(self, secret: Secret) -> str:
        arn = str(self.server.secrets.create_secret(Name=token(), SecretString=json.dumps(secret))["ARN"])
        self.relay.behaviours[arn] = self.runner.invoke
        return arn

    def enroll(self, database: Database, username: str | None = None, **fields: object) -> str:
        """Creates a database user and its secret."""
        secret = database.create_user(username or token(), FIRST_PASSWORD)
        return self.store({**secret, "masterarn": self.store(database.administrator()), **fields})

    def read(self, arn: str, stage: str = "AWSCURRENT") -> Secret:
        return dict(json.loads(value(self.server.secrets, arn, VersionStage=stage)))

    def change(self, arn: str, **fields: object) -> None:
        """Corrects the secret as the guide does."""
        self.server.secrets.put_secret_value(SecretId=arn, SecretString=json.dumps({**self.read(arn), **fields}))

    def move_current(self, arn: str, version: str) -> None:
        current = labels(self.server.secrets, arn)["AWSCURRENT"]
        self.server.secrets.update_secret_version_stage(
            SecretId=arn, VersionStage="AWSCURRENT", MoveToVersionId=version, RemoveFromVersionId=current
        )

    def begin(self, database: Database, method: str, arn: str) -> str:
        function = self.server.function_arn(f"{database.name}-{method}")
        rules = {"AutomaticallyAfterDays": 30}
        started = self.server.secrets.rotate_secret(SecretId=arn, RotationLambdaARN=function, RotationRules=rules)
        return str(started["VersionId"])

    def rotate(self, database: Database, method: str, arn: str) -> Secret:
        await_rotation(self.server.secrets, arn, self.begin(database, method, arn))
        return self.read(arn)

    def failure(self, database: Database, method: str, arn: str, unreachable_at: str | None = None) -> str:
        """Starts a rotation that must fail without moving AWSCURRENT, cancels it, and returns the message."""
        failures = []

        def run(name: str, event: Event) -> Response:
            response = UNREACHABLE if event["Step"] == unreachable_at else self.runner.invoke(name, event)
            if response.function_error:
                failures.append(json.loads(response.body)["errorMessage"])
            return response

        before = labels(self.server.secrets, arn)["AWSCURRENT"]
        self.relay.behaviours[arn] = run
        self.begin(database, method, arn)
        eventually(lambda: failures or labels(self.server.secrets, arn)["AWSCURRENT"] != before)
        self.server.secrets.cancel_rotate_secret(SecretId=arn)
        self.relay.behaviours[arn] = self.runner.invoke
        assert labels(self.server.secrets, arn)["AWSCURRENT"] == before
        return str(failures[0])


@contextlib.contextmanager
def running(folder: pathlib.Path, postgresql: Database, mariadb: Database) -> Iterator[Site]:
    server, runner = SecretServer(folder), Runner(folder)
    (folder / "ca.pem").write_text(postgresql.certificate.read_text() + mariadb.certificate.read_text())
    # Every new password consists of characters that have a meaning in SQL.
    excluded = set(string.printable) - set("'\"`\\%;-$aA1")
    runner.environment |= {"SSL_CERT_FILE": "ca.pem", "EXCLUDE_CHARACTERS": "".join(excluded)}
    with webhook() as relay:
        for database in [postgresql, mariadb]:
            for method in METHODS:
                server.add_function(f"{database.name}-{method}", relay.url, TIMEOUT_SECONDS)
        server.open()
        runner.use(server.endpoint, server.create_user(allow(*(f"secretsmanager:{action}" for action in ACTIONS))))
        with runner:
            yield Site(server, relay, runner)
        server.stop()
