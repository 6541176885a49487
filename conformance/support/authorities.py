"""Certificate authorities, keys and CSRs for tests."""

import contextlib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from acme_client import Account, Key, fetch
from botocore.exceptions import ClientError
from cluster import until
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.serialization import Encoding
from dev_server import Client

Json = dict[str, Any]
CRL_HOST = "pki.example.com:4605"
ALL_NAMES = {"ExactDomain": "ENABLED", "Subdomains": "ENABLED", "Wildcards": "ENABLED"}


def template(name: str) -> str:
    return f"arn:aws:acm-pca:::template/{name}/V1"


def days(count: int) -> Json:
    return {"Type": "DAYS", "Value": count}


def policy(*statements: Json) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | it for it in statements]})


def new_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP256R1())


def csr(
    *extensions: x509.ExtensionType,
    names: tuple[str, ...] = ("web.example.com",),
    subject: str = "CN=web.example.com",
    key: Key | None = None,
    encoding: Encoding = Encoding.PEM,
) -> bytes:
    name = x509.Name.from_rfc4514_string(subject) if subject else x509.Name([])
    builder = x509.CertificateSigningRequestBuilder().subject_name(name)
    alternative = [x509.SubjectAlternativeName([x509.DNSName(it) for it in names])] if names else []
    for extension in [*alternative, *extensions]:
        builder = builder.add_extension(extension, isinstance(extension, x509.KeyUsage))
    digest = None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA256()
    return builder.sign(key or new_key(), digest).public_bytes(encoding)


def key_usage(*names: str) -> x509.KeyUsage:
    others = "content_commitment key_encipherment data_encipherment key_agreement encipher_only decipher_only"
    every = ["digital_signature", "key_cert_sign", "crl_sign", *others.split()]
    return x509.KeyUsage(**{name: name in names for name in every})


def pem(item: x509.Certificate | x509.CertificateRevocationList) -> bytes:
    return item.public_bytes(Encoding.PEM)


@contextlib.contextmanager
def refused(code: str, text: str = "") -> Iterator[None]:
    with pytest.raises(ClientError) as failure:
        yield
    error = failure.value.response["Error"]
    assert error["Code"] == f"{code}Exception" and text in error["Message"], error


def history(trail: Client, name: str) -> list[Json]:
    """Returns all CloudTrail events with this name, oldest first. Waits while LookupEvents is throttled."""
    request: Json = {"LookupAttributes": [{"AttributeKey": "EventName", "AttributeValue": name}]}

    def next_page() -> Json:
        try:
            return dict(trail.lookup_events(**request))
        except trail.exceptions.from_code("ThrottlingException"):
            return {}

    found: list[Json] = []
    while True:
        page = until(next_page, bool)
        found += (json.loads(event["CloudTrailEvent"]) for event in page["Events"])
        if "NextToken" not in page:
            return found[::-1]
        request["NextToken"] = page["NextToken"]


def events(trail: Client, name: str, count: int) -> list[Json]:
    """Waits for `count` CloudTrail events with this name, and returns them oldest first."""
    return until(lambda: history(trail, name), lambda found: len(found) == count)


@dataclass
class Authority:
    client: Client
    arn: str
    signing: str = "SHA256WITHECDSA"

    @classmethod
    def pending(
        cls, client: Client, name: str, key: str = "EC_prime256v1", signing: str = "SHA256WITHECDSA", **more: object
    ) -> "Authority":
        configuration = {"KeyAlgorithm": key, "SigningAlgorithm": signing, "Subject": {"CommonName": name}}
        request = {
            "CertificateAuthorityConfiguration": configuration,
            "CertificateAuthorityType": "ROOT",
            "RevocationConfiguration": {"CrlConfiguration": {"Enabled": True, "CustomCname": CRL_HOST}},
        }
        return cls(client, client.create_certificate_authority(**request | more)["CertificateAuthorityArn"], signing)

    @classmethod
    def root(cls, client: Client, **more: Any) -> "Authority":  # noqa: ANN401 (members of the API)
        root = cls.pending(client, "Root", **more)
        root.install(root.issue(root.csr(), "RootCACertificate", Validity=days(3650)))
        return root

    def subordinate(self, name: str = "Subordinate", path_length: int = 0) -> "Authority":
        child = Authority.pending(self.client, name, CertificateAuthorityType="SUBORDINATE")
        kind = f"SubordinateCACertificate_PathLen{path_length}"
        child.install(self.issue(child.csr(), kind, Validity=days(300 + 10 * path_length)), self.path())
        return child

    @property
    def id(self) -> str:
        return self.arn.rsplit("/", 1)[1]

    def call(self, operation: str, **members: object) -> Json:
        return dict(getattr(self.client, operation)(CertificateAuthorityArn=self.arn, **members))

    def describe(self) -> Json:
        return dict(self.call("describe_certificate_authority")["CertificateAuthority"])

    def csr(self) -> bytes:
        return str(self.call("get_certificate_authority_csr")["Csr"]).encode()

    def path(self) -> bytes:
        """The CA's certificate and its chain, in PEM."""
        found = self.call("get_certificate_authority_certificate")
        return str(found["Certificate"] + found.get("CertificateChain", "")).encode()

    def certificate(self) -> x509.Certificate:
        return x509.load_pem_x509_certificates(self.path())[0]

    def install(self, certificate: x509.Certificate, chain: bytes | None = None) -> None:
        more = {"CertificateChain": chain} if chain else {}
        self.call("import_certificate_authority_certificate", Certificate=pem(certificate), **more)

    def issue(self, request: bytes | None = None, kind: str | None = None, **more: object) -> x509.Certificate:
        members = {"Csr": request or csr(), "SigningAlgorithm": self.signing, "Validity": days(5)}
        members |= {"TemplateArn": template(kind)} if kind else {}
        issued = self.call("issue_certificate", ReturnValues="CERTIFICATE", **members | more)
        return x509.load_pem_x509_certificate(issued["Certificate"].encode())

    def revoke(self, certificate: x509.Certificate, reason: str = "KEY_COMPROMISE") -> None:
        self.call("revoke_certificate", CertificateSerial=f"{certificate.serial_number:X}", RevocationReason=reason)

    def crl_url(self, listener: str) -> str:
        return f"{listener}/crl/{self.id}.crl"

    def crl(self, listener: str) -> x509.CertificateRevocationList:
        response = fetch(self.crl_url(listener))
        assert (response.status, response.headers["Content-Type"]) == (200, "application/pkix-crl"), response.body
        return x509.load_der_x509_crl(response.body)

    def revoked(self, listener: str) -> set[int]:
        return {entry.serial_number for entry in self.crl(listener)}


class Endpoint:
    """An ACME endpoint for all of example.com, with a role that may request any name, and a binding."""

    def __init__(self, acm: Client, iam: Client, authority: Authority) -> None:
        self.acm = acm
        self.arn = acm.create_acme_endpoint(**self.request(authority.arn))["AcmeEndpointArn"]
        self.url = acm.describe_acme_endpoint(AcmeEndpointArn=self.arn)["AcmeEndpoint"]["EndpointUrl"]
        self.domain = self.approve("example.com", ALL_NAMES)
        self.role = f"acme-{self.arn[-36:]}"
        trust = policy({"Principal": {"Service": "acm-acme.amazonaws.com"}, "Action": "sts:AssumeRole"})
        self.role_arn = iam.create_role(RoleName=self.role, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        allowed = policy({"Action": ["acm:RequestCertificate", "acm:RevokeCertificate"], "Resource": "*"})
        iam.put_role_policy(RoleName=self.role, PolicyName="names", PolicyDocument=allowed)
        created = acm.create_acme_external_account_binding(AcmeEndpointArn=self.arn, RoleArn=self.role_arn)
        self.binding = created["ExternalAccountBinding"]["AcmeExternalAccountBindingArn"]
        found = acm.get_acme_external_account_binding_credentials(AcmeExternalAccountBindingArn=self.binding)
        self.credentials: tuple[str, str] = (found["KeyId"], found["MacKey"])

    @staticmethod
    def request(authority: str) -> Json:
        return {
            "AuthorizationBehavior": "PRE_APPROVED",
            "CertificateAuthority": {"PublicCertificateAuthority": {}},
            "Tags": [{"Key": "strongroom:authority", "Value": authority}],
        }

    def approve(self, domain: str, scope: dict[str, str]) -> str:
        options = {"DnsPrevalidation": {"DomainScope": scope}}
        request = {"AcmeEndpointArn": self.arn, "DomainName": domain, "PrevalidationOptions": options}
        return str(self.acm.create_acme_domain_validation(**request)["AcmeDomainValidationArn"])

    def account(self, key: Key | None = None) -> Account:
        account = Account(self.url, key)
        response = account.register(*self.credentials)
        assert response.status == 201, response.body
        return account


def obtain(account: Account, key: Key | None = None) -> list[x509.Certificate]:
    """Orders a certificate for web.example.com, and returns it with its chain."""
    order = account.finalize(account.order("web.example.com"), csr(key=key, encoding=Encoding.DER))
    assert order.json["status"] == "valid", order.body
    return x509.load_pem_x509_certificates(account.post(order.json["certificate"]).body)
