"""A reimport must keep what the users of a certificate rely on."""

import datetime
from collections.abc import Callable

import pytest
from authorities import Json, pem, refused
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID
from dev_server import Client
from managed import Managed, private_pem

SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH
SIGN, ENCIPHER, AGREE = 0, 2, 4


def usages(*bits: int) -> x509.KeyUsage:
    return x509.KeyUsage(*(bit in bits for bit in range(9)))


def purposes(*identifiers: x509.ObjectIdentifier) -> x509.ExtendedKeyUsage:
    return x509.ExtendedKeyUsage(identifiers)


def request(
    *extensions: x509.ExtensionType,
    key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey | None = None,
    subject: str = "CN=a.example",
) -> Json:
    key, name = key or ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(subject)
    start, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days) for days in (-1, 90))
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), start, end)
    for extension in extensions:
        builder = builder.add_extension(extension, critical=False)
    return {"Certificate": pem(builder.sign(key, hashes.SHA256())), "PrivateKey": private_pem(key)}


@pytest.mark.long
def test_a_reimport_keeps_the_key_type_the_usages_and_a_name(connect: Callable[[str], Client]) -> None:
    acm, rsa_key = connect("acm"), rsa.generate_private_key(65537, 2048)
    custom, other_custom = (purposes(x509.ObjectIdentifier(f"1.3.6.1.4.1.32473.{number}")) for number in (1, 2))
    cases = [
        (request(), request(key=rsa_key), "key type or size"),
        (request(), request(key=ec.generate_private_key(ec.SECP384R1())), "key type or size"),
        (request(), request(subject="O=a"), "no domain name"),
        (request(), request(x509.SubjectAlternativeName([x509.DNSName("b.example")]), subject="O=a"), None),
        (request(subject="O=a"), request(subject="O=b"), None),
        (request(), request(usages(SIGN), purposes(SERVER)), None),
        (request(usages(SIGN)), request(usages(SIGN, AGREE)), None),
        (request(usages(SIGN, AGREE)), request(usages(SIGN)), "more Key Usages"),
        (request(usages(SIGN)), request(), "more Key Usages"),
        (request(usages(SIGN, ENCIPHER)), request(usages(SIGN)), None),
        (request(usages(SIGN, ENCIPHER), key=rsa_key), request(usages(SIGN), key=rsa_key), "more Key Usages"),
        (request(purposes(SERVER)), request(purposes(CLIENT, SERVER)), None),
        (request(purposes(SERVER, CLIENT)), request(purposes(SERVER)), None),
        (request(purposes(SERVER, CLIENT)), request(purposes(CLIENT)), "Extended Key Usages"),
        (request(purposes(SERVER)), request(), "Extended Key Usages"),
        (request(custom), request(other_custom), "Extended Key Usages"),
    ]
    for current, new, cause in cases:
        managed = Managed(acm, acm.import_certificate(**current)["CertificateArn"])
        if cause:
            with refused("Validation", cause):
                managed.call("import_certificate", **new)
        else:
            managed.call("import_certificate", **new)
        assert pem(managed.certificate()) == (current if cause else new)["Certificate"]
