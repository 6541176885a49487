"""Seeded histories of rotations that fail at each step, and of the remedies in secret-rotation.md.

`STRONGROOM_ROTATION_SEEDS=1-20` runs more seeds. A seed fixes the faults and remedies, but not their timing.
"""

import concurrent.futures
import json
import os
import random
import re
import threading
from collections.abc import Callable, Iterator

import pytest
from databases import Database, Secret
from deployment import eventually
from pages import free_ports
from rotation_runner import STEPS, Event, Response
from rotation_site import ALTERNATING, METHODS, UNREACHABLE, Site, running
from secret_clients import await_rotation, labels, token, value

FIRST_SEED, LAST_SEED = map(int, os.environ.get("STRONGROOM_ROTATION_SEEDS", "0-0").split("-"))
# The step does not run; its response is lost; the secret gets a wrong field; the secret's database is replaced.
FAULTS = ["unreachable", "lost response", "wrong field", "replaced database"]
# After a remedy, a step may still fail because its rotation was abandoned or cancelled.
HARMLESS = re.compile("this rotation is abandoned|is not labelled AWSPENDING|rotation is not enabled")


class History:
    """One user and its secret. `fields` is what the secret must hold besides the credentials."""

    def __init__(self, site: Site, database: Database, method: str, seed: int) -> None:
        self.site, self.database, self.method, self.secrets = site, database, method, site.server.secrets
        self.name = f"{database.name} {method}, seed {seed}"
        self.random = random.Random(self.name)
        self.username = token()
        self.arn = site.enroll(database, self.username, ssl=False)
        self.fields = without_credentials(site.read(self.arn))
        site.change(self.arn, dbname=self.replace_database())
        [self.closed_port] = free_ports(1)
        # Keeps the server's own retries out of a remedy.
        self.turn = threading.Lock()
        self.fault: tuple[str, str] | None = None
        self.correction: Secret = {}
        self.errors: list[str] = []
        self.events: list[str] = []
        site.relay.behaviours[self.arn] = self.invoke

    def run(self) -> None:
        remedies: list[Callable[[], None]] = [
            self.only_retry,
            self.cancel,
            self.delete_and_restore,
            self.change_another_field,
            self.change_address,
            self.discard_pending,
            self.reset_password,
            self.recover_unlabelled_password,
        ]
        steps, faults = STEPS * 2, FAULTS * 2
        self.random.shuffle(remedies)
        self.random.shuffle(steps)
        self.random.shuffle(faults)
        move_back_after = self.random.randrange(len(steps))
        try:
            for number, (step, fault, remedy) in enumerate(zip(steps, faults, remedies, strict=True)):
                self.fail_and_recover(step, fault, remedy)
                if number == move_back_after:
                    self.move_back()
            self.events.append("a last rotation")
            before = self.site.read(self.arn)
            assert self.site.rotate(self.database, self.method, self.arn)["password"] != before["password"]
            self.check()
        except Exception as error:
            error.add_note("\n".join([self.name, *self.events, *self.errors]))
            raise

    def fail_and_recover(self, step: str, fault: str, remedy: Callable[[], None]) -> None:
        self.events.append(f"{fault} at {step}, then {remedy.__name__}")
        with self.turn:
            self.fault, self.errors = (step, fault), []
        self.site.begin(self.database, self.method, self.arn)
        eventually(lambda: self.errors or self.has_ended())
        with self.turn:
            assert self.fault is None, "the rotation did not reach the step"
            self.correct()
            remedy()
            self.errors = []
            try:
                self.site.begin(self.database, self.method, self.arn)
            except self.secrets.exceptions.InvalidRequestException as error:
                assert "That rotation will be reattempted" in str(error)
        eventually(lambda: self.has_ended() or not all(map(HARMLESS.search, self.errors)))
        assert all(map(HARMLESS.search, self.errors))
        self.check()

    def has_ended(self) -> bool:
        return "AWSPENDING" not in labels(self.secrets, self.arn)

    def check(self) -> None:
        current = self.site.read(self.arn)
        assert self.database.accepts(current), "AWSCURRENT does not log in"
        assert without_credentials(current) == self.fields

    def invoke(self, function: str, event: Event) -> Response:
        with self.turn:
            fault = None
            if self.fault and self.fault[0] == event["Step"]:
                (_, fault), self.fault = self.fault, None
            if fault == "wrong field":
                self.break_field()
            if fault == "replaced database":
                self.correction = {"dbname": self.replace_database()}
            response = UNREACHABLE if fault == "unreachable" else self.site.runner.invoke(function, event)
            if fault == "lost response":
                response = UNREACHABLE
            if response.function_error:
                self.errors.append(json.loads(response.body)["errorMessage"])
            return response

    def break_field(self) -> None:
        wrong: list[Secret] = [
            {"dbname": "absent"},
            {"host": "localhost", "ssl": True},
            {"port": self.closed_port},
            {"username": "absent"},
            {"engine": "oracle"},
            *([{"masterarn": "absent"}] if self.method == ALTERNATING else []),
        ]
        fields, current = self.random.choice(wrong), self.site.read(self.arn)
        self.events.append(f"  {fields}")
        self.correction = {name: current[name] for name in fields}
        self.site.change(self.arn, **fields)

    def replace_database(self) -> str:
        old, new = self.fields["dbname"], f"db{token()[:8]}"
        statements = [f"CREATE DATABASE {new}", *([f"DROP DATABASE {old}"] if old != "shop" else [])]
        if self.database.name == "mariadb":
            statements.append(f"GRANT SELECT ON `db%`.* TO {self.database.quote(self.username)}")
        elif old != "shop":
            statements[-1] += " WITH (FORCE)"
        self.database.administer(*statements)
        self.fields["dbname"] = new
        return new

    def correct(self) -> None:
        if self.correction:
            self.site.change(self.arn, **self.correction)
        self.correction = {}

    def change(self, **fields: object) -> None:
        self.fields |= without_credentials(fields)
        self.site.change(self.arn, **fields)

    def valid_credentials(self) -> Secret:
        """Searches the versions, newest first, as an operator would."""
        for version in self.secrets.list_secret_version_ids(SecretId=self.arn, IncludeDeprecated=True)["Versions"]:
            stored = json.loads(value(self.secrets, self.arn, VersionId=version["VersionId"]))
            credentials = {name: stored[name] for name in ["username", "password"]}
            if self.database.accepts(self.fields | credentials):
                return credentials
        raise AssertionError("no version has a valid password")

    def only_retry(self) -> None:
        pass

    def cancel(self) -> None:
        self.secrets.cancel_rotate_secret(SecretId=self.arn)

    def delete_and_restore(self) -> None:
        self.secrets.delete_secret(SecretId=self.arn)
        self.secrets.restore_secret(SecretId=self.arn)

    def change_another_field(self) -> None:
        self.change(note=token())

    def change_address(self) -> None:
        masterarn = self.site.store({**self.database.administrator(), "host": "localhost"})
        self.change(host="localhost", masterarn=masterarn, **self.valid_credentials())

    def discard_pending(self) -> None:
        pending = labels(self.secrets, self.arn).get("AWSPENDING")
        if pending and self.database.accepts(self.site.read(self.arn)):
            stage = {"VersionStage": "AWSPENDING", "RemoveFromVersionId": pending}
            self.secrets.update_secret_version_stage(SecretId=self.arn, **stage)

    def reset_password(self) -> None:
        user, password = self.database.quote(self.site.read(self.arn)["username"]), token()
        clause = "IDENTIFIED BY" if self.database.name == "mariadb" else "PASSWORD"
        self.database.administer(f"ALTER USER {user} {clause} '{password}'")
        self.change(password=password)

    def recover_unlabelled_password(self) -> None:
        self.secrets.update_secret(SecretId=self.arn, SecretString=json.dumps(self.site.read(self.arn)))
        self.change(**self.valid_credentials())

    def move_back(self) -> None:
        self.events.append("AWSCURRENT moves back")
        before = labels(self.secrets, self.arn)["AWSCURRENT"]
        self.site.rotate(self.database, self.method, self.arn)
        self.site.move_current(self.arn, before)
        await_rotation(self.secrets, self.arn, self.site.begin(self.database, self.method, self.arn))
        self.check()


def without_credentials(secret: Secret) -> Secret:
    return {name: field for name, field in secret.items() if name not in ("username", "password")}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, postgresql: Database, mariadb: Database) -> Iterator[Site]:
    with running(tmp_path_factory.mktemp("s"), postgresql, mariadb) as site:
        yield site


@pytest.mark.parametrize("seed", range(FIRST_SEED, LAST_SEED + 1))
@pytest.mark.long
def test_awscurrent_logs_in_after_every_failure_and_remedy(
    site: Site, postgresql: Database, mariadb: Database, seed: int
) -> None:
    histories = [History(site, database, method, seed) for database in [postgresql, mariadb] for method in METHODS]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(History.run, histories))
