"""An account whose administrator gives keys to callers, and a caller's copy of the PKCS#11 library."""

import ctypes
import json
import os
import pathlib
import shutil
import struct
import tempfile
from typing import Any
from unittest import mock

import dev_server
import hsm
from cryptoki import Application, Session, Template, buffer
from new_server import exports
from pages import Shell
from pkcs11 import Attribute, ObjectClass

# The machine's own pkcs11.toml, if it has one, must not decide a test.
ONLY_KMS = {"STRONGROOM_PKCS11": "/dev/null", "STRONGROOM_KMS_KEYS": "*"}


class Account:
    """A new account with the user `ci`, who has no permissions yet."""

    def __init__(self, folder: pathlib.Path, endpoint: str = os.environ["AWS_ENDPOINT_URL"]) -> None:
        self.folder, self.shell = folder, Shell(folder)
        self.shell.environment |= {"AWS_ENDPOINT_URL": endpoint}
        self.id = self.shell.environment["AWS_ACCESS_KEY_ID"]
        self.kms, self.iam = (dev_server.client(endpoint, service, self.id) for service in ("kms", "iam"))
        self.log = folder / "library.log"
        self.root = {
            "AWS_ENDPOINT_URL": endpoint,
            "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": self.id,
            "AWS_SECRET_ACCESS_KEY": "test",
        }
        self.ci = self.add_user("ci")

    def command(self, words: str) -> str:
        """Runs a command as the administrator."""
        return self.shell.run(f"strongroom {words}")

    def add_user(self, name: str) -> dict[str, str]:
        self.command(f"user add {name}")
        settings = exports((self.folder / f"{name}.env").read_text())
        return {variable: settings[variable] for variable in self.root}

    def key(self, alias: str, spec: str = "ECC_NIST_P256", usage: str = "SIGN_VERIFY") -> str:
        """Creates a key, and returns its ID."""
        key_id = str(self.kms.create_key(KeySpec=spec, KeyUsage=usage)["KeyMetadata"]["KeyId"])
        self.kms.create_alias(AliasName=f"alias/{alias}", TargetKeyId=key_id)
        return key_id

    def events(self, options: str) -> list[dict[str, Any]]:
        lines = self.command(f"audit list --json {options} 2> /dev/null").splitlines()
        return [json.loads(line) for line in lines]

    def signers(self, key: str) -> list[str]:
        """Returns the caller of each signature, as the last part of its ARN."""
        events = self.events(f"--key {key} --operation Sign --outcome success")
        return [event["userIdentity"]["arn"].split(":")[-1] for event in events]


class Program(Application):
    """A copy of the library. The library reads the environment when it needs it, so each call gets `variables`."""

    def __init__(self, account: Account, variables: dict[str, str]) -> None:
        own = {"HOME": str(account.folder), "STRONGROOM_PKCS11_LOG": str(account.log)}
        self.variables = ONLY_KMS | own | variables
        with tempfile.NamedTemporaryFile(dir=account.folder) as copy:
            shutil.copyfile(hsm.module(), copy.name)
            self.library = ctypes.CDLL(copy.name)
        self.start()

    def start(self) -> None:
        self.call("Initialize", 0)
        self.session = Session(self)

    def call(self, name: str, *arguments: object) -> None:
        with mock.patch.dict(os.environ, self.variables, clear=True):
            super().call(name, *arguments)

    def find(self, template: Template) -> list[int]:
        self.session.call("FindObjectsInit", template)
        handles = buffer(8 * 1000)
        count = self.session.new("FindObjects", handles, 1000)
        self.session.call("FindObjectsFinal")
        return list(struct.unpack_from(f"{count}L", handles))

    def labels(self, template: Template | None = None) -> list[str]:
        found = self.find({Attribute.CLASS: ObjectClass.PRIVATE_KEY, **(template or {})})
        return [self.session.get(handle, Attribute.LABEL).decode() for handle in found]

    def key(self, label: str, kind: int = ObjectClass.PRIVATE_KEY) -> int:
        [handle] = self.find({Attribute.CLASS: kind, Attribute.LABEL: label.encode()})
        return handle
