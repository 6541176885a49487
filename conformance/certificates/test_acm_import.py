"""ImportCertificate accepts what is unambiguous, and otherwise names the cause."""

import datetime
from collections.abc import Callable
from dataclasses import dataclass

import pytest
from authorities import Authority, Json, new_key, pem, refused
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, NoEncryption, PrivateFormat
from dev_server import Client
from managed import Managed, private_pem

Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey
PKCS8, TRADITIONAL = PrivateFormat.PKCS8, PrivateFormat.TraditionalOpenSSL
EC_PARAMETERS = b"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"


@dataclass
class Holder:
    key: Key
    certificate: x509.Certificate

    @classmethod
    def of(
        cls, name: str, issuer: "Holder | None" = None, key: Key | None = None, days: tuple[int, int] = (-1, 90)
    ) -> "Holder":
        key, subject = key or new_key(), x509.Name.from_rfc4514_string(f"CN={name}")
        start, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=it) for it in days)
        issuer_name = issuer.certificate.subject if issuer else subject
        builder = x509.CertificateBuilder(issuer_name, subject, key.public_key(), 0x80FF, start, end)
        return cls(key, builder.sign(issuer.key if issuer else key, hashes.SHA256()))

    @property
    def pem(self) -> bytes:
        return pem(self.certificate)

    @property
    def request(self) -> Json:
        return {"Certificate": self.pem, "PrivateKey": private_pem(self.key)}


ROOT = Holder.of("Root")
ISSUER = Holder.of("Issuer", ROOT)
LEAF = Holder.of("web.example.com", ISSUER)
CHAIN = ISSUER.pem + ROOT.pem
REQUEST = LEAF.request | {"CertificateChain": CHAIN}


@pytest.fixture
def acm(connect: Callable[[str], Client]) -> Client:
    return connect("acm")


def imported(acm: Client, request: Json) -> Managed:
    return Managed(acm, acm.import_certificate(**request)["CertificateArn"])


@pytest.mark.long
def test_unambiguous_input_is_accepted(acm: Client) -> None:
    key = private_pem(LEAF.key)
    cases: list[Json] = [
        {},
        {"CertificateChain": ROOT.pem + ISSUER.pem},
        {"CertificateChain": LEAF.pem + CHAIN},
        {"Certificate": LEAF.pem + ISSUER.pem, "CertificateChain": ROOT.pem},
        {"Certificate": LEAF.certificate.public_bytes(Encoding.DER)},
        {name: b"\xef\xbb\xbf" + value.replace(b"\n", b"\r\n") for name, value in REQUEST.items()},
        {name: value.decode().encode("utf-16") for name, value in REQUEST.items()},
        {"PrivateKey": EC_PARAMETERS + private_pem(LEAF.key, TRADITIONAL)},
        {"PrivateKey": b"Bag Attributes\n" + LEAF.pem + key},
        *({"PrivateKey": LEAF.key.private_bytes(Encoding.DER, form, NoEncryption())} for form in (PKCS8, TRADITIONAL)),
    ]
    for members in cases:
        found = imported(acm, REQUEST | members).call("get_certificate")
        assert (found["Certificate"].encode(), found["CertificateChain"].encode()) == (LEAF.pem, CHAIN), members
    holder = Holder.of("rsa.example.com", key=rsa.generate_private_key(65537, 2048))
    managed = imported(acm, holder.request | {"PrivateKey": private_pem(holder.key, TRADITIONAL)})
    assert "CertificateChain" not in managed.call("get_certificate")


def test_bad_input_is_refused_with_its_cause(acm: Client) -> None:
    secret, old = BestAvailableEncryption(b"secret"), Holder.of("Issuer", ROOT, ISSUER.key, (-9, -1))
    encodings = [(Encoding.PEM, PKCS8), (Encoding.DER, PKCS8), (Encoding.PEM, TRADITIONAL)]
    cases: list[tuple[Json, str]] = [
        ({"PrivateKey": private_pem(new_key())}, "does not match the certificate of CN=web.example.com"),
        *(({"PrivateKey": LEAF.key.private_bytes(*it, secret)}, "is encrypted") for it in encodings),
        ({"PrivateKey": private_pem(LEAF.key) + private_pem(new_key())}, "exactly one"),
        ({"PrivateKey": private_pem(LEAF.key)[:-60]}, "exactly one"),
        ({"PrivateKey": LEAF.pem}, "exactly one"),
        *(({name: value.replace(b"\n", b" ")}, "line breaks are intact") for name, value in REQUEST.items()),
        ({"Certificate": b"web.pem"}, "fileb://"),
        ({"CertificateChain": private_pem(LEAF.key)}, "CertificateChain must contain certificates"),
        ({"CertificateChain": ROOT.pem}, "The issuer of CN=web.example.com is CN=Issuer"),
        ({"CertificateChain": CHAIN + Holder.of("Other").pem}, "CN=Other"),
        ({"CertificateChain": Holder.of("Issuer", ROOT).pem}, "was not signed"),
        ({"CertificateChain": old.pem}, "CN=Issuer expired"),
        (Holder.of("a", ISSUER, days=(-9, -1)).request, "CN=a expired"),
        (Holder.of("a", ISSUER, days=(1, 9)).request, "CN=a is not valid before"),
        (Holder.of("a", ISSUER, ec.generate_private_key(ec.SECP256K1())).request, "key is not supported"),
    ]
    for members, cause in cases:
        with refused("Validation", cause):
            imported(acm, REQUEST | members)
    assert acm.search_certificates()["Results"] == []


@pytest.mark.long
def test_a_reimport_keeps_the_arn_and_the_tags(acm: Client, root: Authority) -> None:
    tags, successor = [{"Key": "a", "Value": "1"}], Holder.of("new.example.com")
    managed = imported(acm, REQUEST | {"Tags": tags})
    found = managed.describe()
    assert (found["Type"], found["Serial"], found["Issuer"]) == ("IMPORTED", "80:ff", "Issuer")
    with refused("InvalidParameter", "re-import"):
        managed.call("import_certificate", **successor.request, Tags=tags)
    assert managed.call("import_certificate", **successor.request)["CertificateArn"] == managed.arn
    assert managed.certificate() == successor.certificate
    assert managed.describe()["CreatedAt"] == found["CreatedAt"]
    assert managed.call("list_tags_for_certificate")["Tags"] == tags
    with refused("Validation", "Only an imported"):
        Managed.request(acm, root).call("import_certificate", **REQUEST)
    with refused("Validation", "imported"):
        managed.export()
    with refused("Validation", "imported"):
        managed.call("renew_certificate")
    with refused("Validation", "imported"):
        managed.call("revoke_certificate", RevocationReason="UNSPECIFIED")
