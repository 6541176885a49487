"""The JSON document of a database secret, with the fields that AWS defines for Amazon RDS."""

import dataclasses
import ipaddress
import json
import os
import re
import ssl
from typing import Any

from .errors import RotationError

CONNECT_SECONDS_MAX = 10
# Excludes socket paths and host lists, which drivers also accept as a host.
HOST = re.compile(r"[A-Za-z0-9_.:-]{1,253}")


@dataclasses.dataclass(frozen=True)
class Engine:
    names: tuple[str, ...]
    default_port: int
    username_bytes_max: int


@dataclasses.dataclass(frozen=True)
class Login:
    host: str
    port: int
    username: str
    password: str = dataclasses.field(repr=False)
    dbname: str | None
    uses_tls: bool
    # All fields, including those that rotation only carries over.
    document: dict[str, Any] = dataclasses.field(repr=False)

    def has_server_of(self, other: "Login") -> bool:
        return (self.host, self.port) == (other.host, other.port)

    def with_credentials(self, username: str, password: str) -> "Login":
        document = {**self.document, "username": username, "password": password}
        return dataclasses.replace(self, username=username, password=password, document=document)


def parse(engine: Engine, secret: str | None) -> Login:
    try:
        document = json.loads(secret or "")
    except (ValueError, RecursionError):
        document = None
    if not isinstance(document, dict):
        raise RotationError("the SecretString must be a JSON object with host, username and password")
    if document.get("engine", engine.names[0]) not in engine.names:
        raise RotationError(f'"engine" must be {" or ".join(engine.names)} for this function')
    host = text(document, "host")
    if not HOST.fullmatch(host):
        raise RotationError('"host" must be one host name or IP address')
    # Whoever can write the secret must not choose where the runner connects.
    if not is_loopback(host) and host.lower() not in listed_hosts():
        raise RotationError('"host" is not in DATABASE_HOSTS; add it there, in the environment of the runner')
    return Login(
        host=host,
        port=port(document.get("port", engine.default_port)),
        username=checked_username(engine, text(document, "username")),
        password=text(document, "password"),
        dbname=text(document, "dbname") if "dbname" in document else None,
        uses_tls=uses_tls(document.get("ssl", not is_loopback(host))),
        document=document,
    )


def listed_hosts() -> list[str]:
    """The hosts besides loopback that the operator allows."""
    return os.environ.get("DATABASE_HOSTS", "").lower().replace(",", " ").split()


def checked_username(engine: Engine, username: str) -> str:
    # PostgreSQL would truncate a longer name, possibly to that of another user.
    if len(username.encode()) > engine.username_bytes_max:
        raise RotationError(f"a user name, with any suffix, can have at most {engine.username_bytes_max} bytes")
    return username


def trusted_certificates() -> str:
    """The path of the system's CA bundle, or of the file that SSL_CERT_FILE names."""
    path = ssl.get_default_verify_paths().cafile
    if path is None:
        raise RotationError("no CA certificates found: install ca-certificates, or set SSL_CERT_FILE to a PEM file")
    return path


def text(fields: dict[str, Any], name: str) -> str:
    value = fields.get(name)
    if not isinstance(value, str) or not re.fullmatch("[^\0\ud800-\udfff]+", value):
        raise RotationError(f'"{name}" must be a non-empty string without NUL characters')
    return value


def port(value: object) -> int:
    if not re.fullmatch("[0-9]{1,5}", str(value)) or not 0 < int(str(value)) <= 65535:
        raise RotationError('"port" must be a number from 1 to 65535')
    return int(str(value))


def uses_tls(value: object) -> bool:
    if str(value).lower() not in ("true", "false"):
        raise RotationError('"ssl" must be true or false')
    return str(value).lower() == "true"


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
