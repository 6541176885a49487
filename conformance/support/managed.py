"""Certificates of Certificate Manager for tests."""

import time
from dataclasses import dataclass

from authorities import Authority, Json, days
from botocore.exceptions import ClientError
from cluster import until
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key
from dev_server import Client

PASSPHRASE = b"correct horse"
PRINCIPAL = "acm.amazonaws.com"
ACTIONS = ["IssueCertificate", "GetCertificate", "ListPermissions"]


def permit_renewal(authority: Authority) -> None:
    authority.call("create_permission", Principal=PRINCIPAL, Actions=ACTIONS)


def private_pem(key: PrivateKeyTypes, form: PrivateFormat = PrivateFormat.PKCS8) -> bytes:
    return key.private_bytes(Encoding.PEM, form, NoEncryption())


@dataclass
class Managed:
    client: Client
    arn: str

    @classmethod
    def request(cls, client: Client, authority: Authority, name: str = "web.example.com", **more: object) -> "Managed":
        members = {"DomainName": name, "CertificateAuthorityArn": authority.arn, "KeyAlgorithm": "EC_prime256v1"}
        return cls(client, client.request_certificate(**members | more)["CertificateArn"])

    @classmethod
    def due_soon(cls, client: Client, authority: Authority, seconds: int = 4) -> "Managed":
        """An exported certificate that expires within seconds, from a root that then lasts for ten years."""

        def install(validity: Json) -> None:
            authority.install(authority.issue(authority.csr(), "RootCACertificate", Validity=validity))

        end = int(time.time()) + seconds
        try:
            install({"Type": "ABSOLUTE", "Value": end})
            managed = cls.request(client, authority)
        except ClientError:
            if time.time() < end:
                raise
            # The machine is too slow for so short a lifetime.
            assert seconds < 30
            return cls.due_soon(client, authority, seconds * 2)
        install(days(3650))
        managed.export()
        return managed

    def call(self, operation: str, **members: object) -> Json:
        return dict(getattr(self.client, operation)(CertificateArn=self.arn, **members))

    def describe(self) -> Json:
        return dict(self.call("describe_certificate")["Certificate"])

    def certificate(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.call("get_certificate")["Certificate"].encode())

    def export(self) -> Json:
        return self.call("export_certificate", Passphrase=PASSPHRASE)

    def key(self) -> PrivateKeyTypes:
        return load_pem_private_key(self.export()["PrivateKey"].encode(), PASSPHRASE)

    def wait_for_renewal(self, status: str, reason: str | None = None) -> None:
        def outcome() -> tuple[str | None, str | None]:
            summary = self.describe().get("RenewalSummary", {})
            return summary.get("RenewalStatus"), summary.get("RenewalStatusReason")

        until(outcome, lambda found: found == (status, reason))
