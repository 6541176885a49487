"""Calls the server's KMIP socket as a gateway does, for tests that need objects but no TTLV."""

import base64
import contextlib
import dataclasses
import datetime
import http.client
import json
import pathlib
import socket
from typing import Any

import nodes
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

# A development server uses the same name.
SOCKET = "kmip-service.sock"
# Attribute values are CBOR.
AES_256 = {"Cryptographic Algorithm": "82008182058103", "Cryptographic Length": "820081820281190100"}
NAME = "82018182821a0042005582078178{length:02x}{text}821a0042005482058101"


def section(account: str) -> str:
    """The configuration that creates `SOCKET` in the data folder."""
    return f'[[service]]\nprincipal = "{account}.kmip.amazonaws.com"\nsocket = "{SOCKET}"\n'


def post(path: pathlib.Path, target: str, authorization: str, members: object) -> dict[str, Any]:
    """Returns the result or the error of one call."""
    headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": target, "Authorization": authorization}
    with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(str(path))
        connection.sock.settimeout(60)
        connection.request("POST", "/", json.dumps(members), headers)
        return dict(json.load(connection.getresponse()))


@dataclasses.dataclass
class Client:
    path: pathlib.Path
    authorization: str

    @classmethod
    def enroll(cls, iam: nodes.Client, path: pathlib.Path, name: str, key: str = "alias/aws/kmip") -> "Client":
        """Creates a user who has a certificate and all permissions."""
        private, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
        now, year = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=365)
        builder = x509.CertificateBuilder(subject, subject, private.public_key(), 1, now - year, now + year)
        certificate = builder.sign(private, hashes.SHA256())
        iam.create_user(UserName=name, Tags=[{"Key": "kmip:key", "Value": key}])
        iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
        body = certificate.public_bytes(serialization.Encoding.PEM).decode()
        iam.upload_signing_certificate(UserName=name, CertificateBody=body)
        return cls(path, f"Strongroom-Kmip {certificate.fingerprint(hashes.SHA256()).hex()} us-east-1 192.0.2.7")

    def call(self, operation: str, **members: object) -> dict[str, Any]:
        return post(self.path, f"Kmip.{operation}", self.authorization, members)

    def create(self, name: str) -> str:
        """Creates an AES key, and returns its identifier."""
        values = AES_256 | {"Name": NAME.format(length=len(name.encode()), text=name.encode().hex())}
        attributes = [{"Name": key, "Value": base64.b64encode(bytes.fromhex(values[key])).decode()} for key in values]
        created = self.call("Create", ObjectType=2, Attributes=attributes)
        assert "UniqueIdentifier" in created, created
        return str(created["UniqueIdentifier"])
