"""The four steps of a database password rotation. Each step can safely run again after an interruption.

A version cannot be changed, so createSecret writes none until it has logged in with the fields that it copies.
"""

import abc
import contextlib
import dataclasses
import datetime
import json
import os
from collections.abc import Callable, Iterator
from typing import Any

import botocore.exceptions
import botocore.session

from .errors import RotationError
from .login import Engine, Login, checked_username, parse, text

CLONE_SUFFIX = "_clone"
# Characters that would need escaping in connection URLs and string literals.
EXCLUDED_CHARACTERS = ":/@\"'\\%?#"
PASSWORD_LENGTH = 32
SESSION = botocore.session.Session()


class LoginError(RotationError):
    """The database is unreachable, or rejects the credentials."""


@dataclasses.dataclass(frozen=True)
class Database:
    """The operations that differ between engines."""

    engine: Engine
    check_login: Callable[[Login], None]
    # Also accepts a login that can do nothing but change its expired password.
    check_own_password: Callable[[Login], None]
    # Arguments: a valid login, and its new password.
    set_own_password: Callable[[Login, str], None]
    # Arguments: the administrator, the original user's name, the clone's name, and the new login of either.
    set_alternate: Callable[[Login, str, str, Login], None]


@dataclasses.dataclass(frozen=True)
class Version:
    id: str
    created: datetime.datetime
    login: Login


class Rotation(abc.ABC):
    """The rotation of one secret to one version."""

    def __init__(self, database: Database, event: dict[str, Any]) -> None:
        self.database = database
        self.event = event
        self.arn = text(event, "SecretId")
        self.version = text(event, "ClientRequestToken")
        self.client = client_for(self.arn)

    @abc.abstractmethod
    def usernames(self, current: Login) -> tuple[str, ...]:
        """The users whose passwords the secret holds in turn."""

    @abc.abstractmethod
    def next_username(self, current: Login) -> str: ...

    @abc.abstractmethod
    def check_credentials(self, login: Login) -> None: ...

    def check_access(self, current: Login) -> None:
        """Fails if a login that `apply` needs does not work."""
        self.find_valid_login(current, None)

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
        try:
            self.read_pending()
        except self.client.exceptions.ResourceNotFoundException:
            current = self.read("AWSCURRENT").login
            username = self.next_username(current)
            self.check_access(current)
            self.put(current.with_credentials(username, self.generate()), "AWSPENDING", ClientRequestToken=self.version)

    def set_secret(self) -> None:
        current, pending = self.read("AWSCURRENT"), self.read_pending()
        self.abandon_if_outdated(current, pending)
        self.apply(current.login, pending.login)

    def test_secret(self) -> None:
        self.database.check_login(self.read_pending().login)

    def finish_secret(self) -> None:
        current = self.read("AWSCURRENT")
        self.abandon_if_outdated(current, self.read_pending())
        self.client.update_secret_version_stage(
            SecretId=self.arn, VersionStage="AWSCURRENT", MoveToVersionId=self.version, RemoveFromVersionId=current.id
        )

    def abandon_if_outdated(self, current: Version, pending: Version) -> None:
        """Ends a rotation that would redirect the change or undo a correction, but keeps the valid password."""
        login = current.login
        if not pending.login.has_server_of(login) or pending.login.username != self.next_username(login):
            cause = "AWSPENDING does not name the server and user that the rotation of AWSCURRENT requires"
        elif self.has_later_changes(current, pending):
            cause = "AWSCURRENT has changed since AWSPENDING was created"
        else:
            return
        valid = self.find_valid_login(login, pending.login)
        if valid != login:
            self.put(valid, "AWSCURRENT")
        self.client.update_secret_version_stage(
            SecretId=self.arn, VersionStage="AWSPENDING", RemoveFromVersionId=self.version
        )
        raise RotationError(f"{cause}, so this rotation is abandoned; AWSCURRENT still works; call rotate-secret again")

    def has_later_changes(self, current: Version, pending: Version) -> bool:
        """Other differences are intended: they come from a pending version that was written by hand."""
        if pending.login.with_credentials(current.login.username, current.login.password) == current.login:
            # The pending password may have been in use, and an administrator may have replaced it since.
            return current.created > pending.created and current.login.password != pending.login.password
        if current.created >= pending.created:
            return True
        previous = self.read_previous()
        was_moved_back = previous is not None and previous.created > current.created
        return was_moved_back

    def find_valid_login(self, current: Login, pending: Login | None) -> Login:
        """Returns `current` with the first stored credentials that the database accepts."""
        errors = []
        for login in self.candidates(current, pending):
            try:
                self.check_credentials(login)
            except LoginError as error:
                errors.append(error)
            else:
                return login
        raise errors[0]

    def candidates(self, current: Login, pending: Login | None) -> Iterator[Login]:
        yield current
        # An interrupted attempt may have changed the password, or AWSCURRENT may have been moved back.
        previous, tried = self.read_previous(), [current]
        for other in [pending, previous.login if previous else None]:
            # Whoever can only write the secret must not receive its passwords at a server of their choice.
            if other is None or not other.has_server_of(current) or other.username not in self.usernames(current):
                continue
            login = current.with_credentials(other.username, other.password)
            if login not in tried:
                tried.append(login)
                yield login

    def read(self, stage: str, **selection: str) -> Version:
        value = self.client.get_secret_value(SecretId=self.arn, VersionStage=stage, **selection)
        return Version(value["VersionId"], value["CreatedDate"], parse(self.database.engine, value.get("SecretString")))

    def read_pending(self) -> Version:
        return self.read("AWSPENDING", VersionId=self.version)

    def read_previous(self) -> Version | None:
        """Returns None if the version is missing, invalid or unreadable, for example under a disabled key."""
        try:
            return self.read("AWSPREVIOUS")
        except (self.client.exceptions.ClientError, RotationError):
            return None

    def generate(self) -> str:
        length = os.environ.get("PASSWORD_LENGTH", str(PASSWORD_LENGTH))
        if not length.isdecimal() or int(length) == 0:
            raise RotationError("PASSWORD_LENGTH must be a positive number")
        excluded = os.environ.get("EXCLUDE_CHARACTERS", EXCLUDED_CHARACTERS)
        response = self.client.get_random_password(PasswordLength=int(length), ExcludeCharacters=excluded)
        return str(response["RandomPassword"])

    def put(self, login: Login, stage: str, **selection: str) -> None:
        # The boto3 of Debian 12 predates RotationToken.
        members = self.client.meta.service_model.operation_model("PutSecretValue").input_shape.members
        token = self.event.get("RotationToken") if "RotationToken" in members else None
        self.client.put_secret_value(
            SecretId=self.arn,
            SecretString=json.dumps(login.document),
            VersionStages=[stage],
            **selection,
            **({"RotationToken": token} if token else {}),
        )


class SingleUser(Rotation):
    """The user changes its own password."""

    def usernames(self, current: Login) -> tuple[str]:
        return (current.username,)

    def next_username(self, current: Login) -> str:
        return current.username

    def check_credentials(self, login: Login) -> None:
        self.database.check_own_password(login)

    def apply(self, current: Login, pending: Login) -> None:
        valid = self.find_valid_login(current, pending)
        if valid.password != pending.password:
            # Connects with the fields of `pending`, so that the password changes only if they work.
            self.database.set_own_password(pending.with_credentials(valid.username, valid.password), pending.password)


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

    def check_credentials(self, login: Login) -> None:
        self.database.check_login(login)

    def check_access(self, current: Login) -> None:
        super().check_access(current)
        self.database.check_login(self.read_administrator(current))

    def apply(self, current: Login, pending: Login) -> None:
        # Only a secret that already has access to a user can use the administrator's privileges on it.
        self.find_valid_login(current, pending)
        self.database.set_alternate(self.read_administrator(current), *self.usernames(current), pending)

    def read_administrator(self, current: Login) -> Login:
        value = self.client.get_secret_value(SecretId=text(current.document, "masterarn"))
        administrator = parse(self.database.engine, value.get("SecretString"))
        if not administrator.has_server_of(current):
            raise RotationError('the secret in "masterarn" must have the same host and port')
        if administrator.username in self.usernames(current):
            raise RotationError('the secret in "masterarn" must belong to another user')
        return administrator


def client_for(arn: str) -> Any:  # noqa: ANN401 (boto3 generates its client classes)
    """A client for the secret's Region, so that one runner serves all Regions."""
    parts = arn.split(":")
    region = parts[3] if len(parts) > 3 else None
    return SESSION.create_client("secretsmanager", region, endpoint_url=os.environ["SECRETS_MANAGER_ENDPOINT"])


def load_models() -> None:
    """Parses botocore's models before any fork, which would otherwise be most of the cost of a step."""
    # Placeholders keep the session from caching the credentials. An invocation reports any error.
    with contextlib.suppress(botocore.exceptions.BotoCoreError, ValueError):
        SESSION.create_client("secretsmanager", "us-east-1", aws_access_key_id="-", aws_secret_access_key="-")
