"""The four steps of a database password rotation. Each step can safely run again after an interruption."""

import abc
import dataclasses
import json
import os
from collections.abc import Callable
from typing import Any

import boto3

from .errors import RotationError
from .login import Engine, Login, checked_username, parse, text

CLONE_SUFFIX = "_clone"
# Characters that would need escaping in connection URLs and string literals.
EXCLUDED_CHARACTERS = ":/@\"'\\%?#"
PASSWORD_LENGTH = 32


class LoginError(RotationError):
    """The database is unreachable, or rejects the credentials."""


@dataclasses.dataclass(frozen=True)
class Database:
    """The operations that differ between engines."""

    engine: Engine
    check_login: Callable[[Login], None]
    # Arguments: a valid login, and its new password.
    set_own_password: Callable[[Login, str], None]
    # Arguments: the administrator, the original user's name, the clone's name, and the new login of either.
    set_alternate: Callable[[Login, str, str, Login], None]


class Rotation(abc.ABC):
    """The rotation of one secret to one version."""

    def __init__(self, database: Database, event: dict[str, Any]) -> None:
        self.database = database
        self.event = event
        self.arn = text(event, "SecretId")
        self.version = text(event, "ClientRequestToken")
        self.client = client_for(self.arn)

    @abc.abstractmethod
    def next_username(self, current: Login) -> str: ...

    @abc.abstractmethod
    def apply(self, current: Login, pending: Login) -> None:
        """Makes the database accept `pending`."""

    def run_step(self) -> None:
        steps = {
            "createSecret": self.create_secret,
            "setSecret": self.set_secret,
            "testSecret": self.test_secret,
            "finishSecret": self.finish_secret,
        }
        step = steps.get(text(self.event, "Step"))
        if step is None:
            raise RotationError(f"Step must be one of {', '.join(steps)}")
        secret = self.client.describe_secret(SecretId=self.arn)
        if not secret.get("RotationEnabled"):
            raise RotationError("rotation is not enabled for the secret")
        stages = secret.get("VersionIdsToStages", {}).get(self.version, [])
        if "AWSCURRENT" in stages:
            return
        if "AWSPENDING" not in stages:
            raise RotationError("the version is not labelled AWSPENDING")
        step()

    def create_secret(self) -> None:
        current = self.read("AWSCURRENT")
        try:
            self.read_pending()
        except self.client.exceptions.ResourceNotFoundException:
            self.put_pending({**current.document, "username": self.next_username(current), "password": self.generate()})

    def set_secret(self) -> None:
        current, pending = self.read("AWSCURRENT"), self.read_pending()
        # Whoever can write a pending version must not be able to redirect the change.
        if not pending.has_server_of(current) or pending.username != self.next_username(current):
            raise RotationError("AWSPENDING names another server or user than the rotation of AWSCURRENT requires")
        self.apply(current, pending)

    def test_secret(self) -> None:
        self.database.check_login(self.read_pending())

    def finish_secret(self) -> None:
        versions = self.client.describe_secret(SecretId=self.arn)["VersionIdsToStages"]
        [current] = [version for version, stages in versions.items() if "AWSCURRENT" in stages]
        self.client.update_secret_version_stage(
            SecretId=self.arn, VersionStage="AWSCURRENT", MoveToVersionId=self.version, RemoveFromVersionId=current
        )

    def read(self, stage: str, **selection: str) -> Login:
        value = self.client.get_secret_value(SecretId=self.arn, VersionStage=stage, **selection)
        return parse(self.database.engine, value.get("SecretString"))

    def read_pending(self) -> Login:
        return self.read("AWSPENDING", VersionId=self.version)

    def generate(self) -> str:
        length = os.environ.get("PASSWORD_LENGTH", str(PASSWORD_LENGTH))
        if not length.isdecimal() or int(length) == 0:
            raise RotationError("PASSWORD_LENGTH must be a positive number")
        excluded = os.environ.get("EXCLUDE_CHARACTERS", EXCLUDED_CHARACTERS)
        response = self.client.get_random_password(PasswordLength=int(length), ExcludeCharacters=excluded)
        return str(response["RandomPassword"])

    def put_pending(self, document: dict[str, Any]) -> None:
        # The boto3 of Debian 12 predates RotationToken.
        members = self.client.meta.service_model.operation_model("PutSecretValue").input_shape.members
        token = self.event.get("RotationToken") if "RotationToken" in members else None
        self.client.put_secret_value(
            SecretId=self.arn,
            ClientRequestToken=self.version,
            SecretString=json.dumps(document),
            VersionStages=["AWSPENDING"],
            **({"RotationToken": token} if token else {}),
        )


class SingleUser(Rotation):
    """The user changes its own password."""

    def next_username(self, current: Login) -> str:
        return current.username

    def apply(self, current: Login, pending: Login) -> None:
        try:
            self.database.set_own_password(current, pending.password)
        except LoginError as error:
            try:
                # An interrupted attempt may already have changed the password.
                self.database.check_login(pending)
            except LoginError:
                raise error from None


class AlternatingUsers(Rotation):
    """An administrator changes the password of whichever of two users is not in use."""

    def next_username(self, current: Login) -> str:
        original, clone = self.usernames(current)
        return clone if current.username == original else original

    def usernames(self, current: Login) -> tuple[str, str]:
        original = current.username.removesuffix(CLONE_SUFFIX)
        if not original or original.endswith(CLONE_SUFFIX):
            raise RotationError(f"the original user's name cannot be empty or end with {CLONE_SUFFIX}")
        return original, checked_username(self.database.engine, original + CLONE_SUFFIX)

    def apply(self, current: Login, pending: Login) -> None:
        # Only a secret that already has access to a user can use the administrator's privileges on it.
        self.database.check_login(current)
        original, clone = self.usernames(current)
        administrator = self.read_administrator(current)
        if administrator.username in (original, clone):
            raise RotationError('the secret in "masterarn" must be that of another user')
        self.database.set_alternate(administrator, original, clone, pending)

    def read_administrator(self, current: Login) -> Login:
        value = self.client.get_secret_value(SecretId=text(current.document, "masterarn"))
        administrator = parse(self.database.engine, value.get("SecretString"))
        if not administrator.has_server_of(current):
            raise RotationError('the secret in "masterarn" must have the same host and port')
        return administrator


def client_for(arn: str) -> Any:  # noqa: ANN401 (boto3 generates its client classes)
    """A client for the secret's Region, so that one runner serves all Regions."""
    parts = arn.split(":")
    region = parts[3] if len(parts) > 3 else None
    return boto3.client("secretsmanager", region, endpoint_url=os.environ["SECRETS_MANAGER_ENDPOINT"])
