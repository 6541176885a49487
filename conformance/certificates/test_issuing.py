"""Certificates follow their template and the RFCs, and bad requests issue nothing."""

import base64
import hashlib
import subprocess
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

import pytest
from authorities import CRL_HOST, Authority, Json, csr, days, events, key_usage, new_key, pem, refused, template
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from cryptography.x509.oid import ExtendedKeyUsageOID as Purpose
from dev_server import Client
from linting import lint_certificate, lint_crl

BLANK = "BlankEndEntityCertificate_APICSRPassthrough"
SUFFIXES = ["", "_CSRPassthrough", "_APIPassthrough", "_APICSRPassthrough"]
PURPOSES = {
    "EndEntityCertificate": [Purpose.SERVER_AUTH, Purpose.CLIENT_AUTH],
    "EndEntityServerAuthCertificate": [Purpose.SERVER_AUTH],
    "EndEntityClientAuthCertificate": [Purpose.CLIENT_AUTH],
    "CodeSigningCertificate": [Purpose.CODE_SIGNING],
    "OCSPSigningCertificate": [Purpose.OCSP_SIGNING],
}
USAGE = key_usage("digital_signature")
MARKER = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\x05\x00")


def extensions(certificate: x509.Certificate) -> list[x509.ExtensionType]:
    return [extension.value for extension in certificate.extensions]


def extension(oid: str, der: str) -> Json:
    """Returns a CustomExtension whose value is `der`, in hexadecimal."""
    return {"ObjectIdentifier": oid, "Value": base64.b64encode(bytes.fromhex(der)).decode()}


def test_every_end_entity_template(root: Authority) -> None:
    issuer, request = root.certificate(), csr(USAGE, MARKER)
    blank = ["BlankEndEntityCertificate", "BlankEndEntityCertificate_CriticalBasicConstraints"]
    for name in [*PURPOSES, *blank]:
        for suffix in SUFFIXES[name in blank :]:
            certificate = root.issue(request, name + suffix)
            lint_certificate(certificate, issuer)
            found = extensions(certificate)
            assert x509.BasicConstraints(False, None) in found
            assert (MARKER in found) == ("CSR" in suffix)
            assert name in blank or (x509.ExtendedKeyUsage(PURPOSES[name]) in found and USAGE in found)
    points = certificate.extensions.get_extension_for_class(x509.CRLDistributionPoints).value
    assert points[0].full_name == [x509.UniformResourceIdentifier(root.crl_url(f"http://{CRL_HOST}"))]


@pytest.mark.long
def test_every_authority_template(root: Authority) -> None:
    issuer, request = root.certificate(), csr(x509.BasicConstraints(True, 9), names=(), subject="CN=Below")
    for length in range(4):
        for prefix, suffixes in [("", SUFFIXES), ("Blank", SUFFIXES[1:])]:
            for suffix in suffixes:
                certificate = root.issue(request, f"{prefix}SubordinateCACertificate_PathLen{length}{suffix}")
                lint_certificate(certificate, issuer)
                assert x509.BasicConstraints(True, length) in extensions(certificate)
    for name in ["RootCACertificate", "RootCACertificate_APIPassthrough", "BlankRootCACertificate_APIPassthrough"]:
        certificate = root.issue(root.csr(), name, Validity={"Type": "YEARS", "Value": 40})
        lint_certificate(certificate, certificate)
    for length in range(4):
        certificate = root.issue(root.csr(), f"BlankRootCACertificate_PathLen{length}_APIPassthrough")
        lint_certificate(certificate, certificate)
        assert x509.BasicConstraints(True, length) in extensions(certificate)


@pytest.mark.long
@pytest.mark.parametrize(
    ("key", "family"),
    [
        ("EC_prime256v1", "ECDSA"),
        pytest.param("EC_secp384r1", "ECDSA", marks=pytest.mark.long),
        pytest.param("EC_secp521r1", "ECDSA", marks=pytest.mark.long),
        ("RSA_2048", "RSA"),
    ],
)
def test_every_signing_algorithm(pca: Client, crls: str, key: str, family: str) -> None:
    root = Authority.root(pca, key=key, signing=f"SHA384WITH{family}")
    issuer = root.certificate()
    assert x509.load_pem_x509_csr(root.csr()).is_signature_valid
    for bits in (256, 384, 512):
        for padding in ["", "_PSS"] if family == "RSA" else [""]:
            certificate = root.issue(SigningAlgorithm=f"SHA{bits}WITH{family}{padding}")
            certificate.verify_directly_issued_by(issuer)
            assert certificate.signature_hash_algorithm
            assert certificate.signature_hash_algorithm.name == f"sha{bits}"
    root.revoke(certificate)
    lint_crl(root.crl(crls), issuer)
    with refused("InvalidArgs", "does not suit"):
        root.issue(SigningAlgorithm="SHA256WITHRSA" if family == "ECDSA" else "SHA256WITHECDSA")


@pytest.mark.long
def test_only_rsa_keys_get_key_encipherment(root: Authority) -> None:
    leaf = root.issue(csr(key=rsa.generate_private_key(65537, 2048)))
    assert key_usage("digital_signature", "key_encipherment") in extensions(leaf)
    for key in (ed25519.Ed25519PrivateKey.generate(), ec.generate_private_key(ec.SECP521R1())):
        assert USAGE in extensions(root.issue(csr(key=key)))


def test_api_passthrough_takes_priority_over_the_csr(root: Authority) -> None:
    directory = {"CustomAttributes": [{"ObjectIdentifier": "0.9.2342.19200300.100.1.25", "Value": "example"}]}
    names = [
        {"DnsName": "api.example.com"},
        {"IpAddress": "2001:db8::1"},
        {"Rfc822Name": "a@example.com"},
        {"UniformResourceIdentifier": "https://example.com/a"},
        {"RegisteredId": "1.2.3.4"},
        {"DirectoryName": directory},
        {"OtherName": {"TypeId": "1.3.6.1.4.1.311.20.2.3", "Value": "a@example.com"}},
    ]
    qualifier = {"PolicyQualifierId": "CPS", "Qualifier": {"CpsUri": "https://example.com/cps"}}
    passed = {
        "SubjectAlternativeNames": names,
        "KeyUsage": {"KeyAgreement": True},
        "ExtendedKeyUsage": [{"ExtendedKeyUsageType": "CLIENT_AUTH"}, {"ExtendedKeyUsageObjectIdentifier": "1.2.3.6"}],
        "CertificatePolicies": [{"CertPolicyId": "1.2.3.5", "PolicyQualifiers": [qualifier]}],
        "CustomExtensions": [{"ObjectIdentifier": MARKER.oid.dotted_string, "Value": "BQA="}],
    }
    subject = {"Country": "DE", "Organization": "Bücher", "CommonName": "api"}
    leaf = root.issue(csr(USAGE), BLANK, ApiPassthrough={"Subject": subject, "Extensions": passed})
    lint_certificate(leaf, root.certificate())
    assert leaf.subject.rfc4514_string() == "CN=api,O=Bücher,C=DE"
    assert len(leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value) == len(names)
    assert {MARKER, key_usage("key_agreement")} < set(extensions(leaf))


def test_an_empty_subject_makes_the_names_critical(root: Authority) -> None:
    leaf = root.issue(csr(subject=""))
    lint_certificate(leaf, root.certificate())
    assert leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).critical


def test_csrs_are_accepted_as_tools_write_them(root: Authority) -> None:
    key = new_key()
    plain = csr(key=key)
    for variant in [
        plain.replace(b"\n", b"\r\n"),
        b"\xef\xbb\xbf" + plain,
        plain.replace(b"CERTIFICATE REQUEST", b"NEW CERTIFICATE REQUEST"),
        plain.decode().encode("utf-16"),
        b"Certificate Request:\n    Data: ...\n" + plain.strip(),
        csr(key=key, encoding=Encoding.DER),
    ]:
        assert root.issue(variant).public_key() == key.public_key()


def test_bad_csrs_are_refused(root: Authority, tmp_path: Path) -> None:
    good = csr(encoding=Encoding.DER)
    command = ["openssl", "req", "-new", "-newkey", "rsa:2048", "-sha1", "-noenc", "-keyout", "key", "-subj", "/CN=a"]
    with_sha1 = subprocess.run(command, cwd=tmp_path, capture_output=True, check=True).stdout
    constraints = x509.NameConstraints([x509.DNSName("example.com")], None)
    for request, text in [
        (good[:-1] + bytes([good[-1] ^ 1]), "signature is not valid"),
        (good.replace(b"web.", b"www."), "signature is not valid"),
        (good[:-1], "exactly one"),
        (base64.b64encode(good), "exactly one"),
        (csr() + csr(), "exactly one"),
        (root.path(), "exactly one"),
        (with_sha1, "SHA-256"),
        (csr(key=rsa.generate_private_key(65537, 1024)), "weak"),
        (csr(key=rsa.generate_private_key(3, 2048)), "weak"),
        (csr(key=ec.generate_private_key(ec.SECP224R1())), "weak"),
        (csr(x509.BasicConstraints(True, None)), "requests a CA"),
        (csr(key_usage("key_cert_sign")), "requests a CA"),
        (csr(constraints), "requests a CA"),
        (csr(names=("bank.com\0.example.com",)), "not a DNS name"),
        (csr(subject="CN=bank.com\\00.example.com"), "control character"),
        (csr(names=(), subject=""), "must have a subject"),
    ]:
        for kind in (None, BLANK):
            with refused("MalformedCSR", text):
                root.issue(request, kind)


def test_bad_parameters_are_refused(root: Authority) -> None:
    def passing(**passed: object) -> Json:
        return {"TemplateArn": template(BLANK), "ApiPassthrough": {"Extensions": passed}}

    def custom(oid: str, der: str) -> Json:
        return passing(CustomExtensions=[extension(oid, der)])

    authority = [{"ObjectIdentifier": "2.5.29.19", "Value": "MAMBAf8="}]
    large = [extension(f"1.2.3.{number}", "04820bb8" + "00" * 3000) for number in range(11)]
    cases: list[tuple[Json, str]] = [
        ({"Validity": days(2**62)}, "not a date"),
        ({"Validity": {"Type": "ABSOLUTE", "Value": 1}}, "future"),
        ({"ValidityNotBefore": days(1)}, "ABSOLUTE"),
        ({"TemplateArn": template("endentitycertificate")}, "not supported"),
        ({"TemplateArn": template("RootCACertificate")}, "own key"),
        ({"ApiPassthrough": {"Subject": {"CommonName": "a"}}}, "needs a template"),
        (passing(CustomExtensions=authority), "end-entity"),
        (passing(KeyUsage={"KeyCertSign": True}), "end-entity"),
        (passing(KeyUsage={}), "empty"),
        (passing(CustomExtensions=large), "would exceed"),
        (passing(CertificatePolicies=[{"CertPolicyId": "1.2.3.5"}] * 2), "malformed"),
        (custom("2.5.29.32", "0500"), "malformed"),
        (custom("1.3.6.1.5.5.7.1.1", "0500"), "malformed"),
        (custom("1.3.6.1.5.5.7.1.1", "300c300a06082b06010505073002"), "malformed"),
        (custom("2.5.29.32", "300a300806032a0304020101"), "malformed"),
        (custom("2.5.29.32", "3009300706032a03043000"), "malformed"),
        (custom("2.5.29.37", "300b06092b0601050507038009"), "malformed"),
        (custom("2.5.29.30", "3000"), "malformed"),
        (custom("2.5.29.54", "020100"), "end-entity"),
        (passing(CustomExtensions=[{"ObjectIdentifier": "2.5.29.14", "Value": "BAEA"}]), "already sets"),
        (passing(SubjectAlternativeNames=[{"DnsName": "a.b", "IpAddress": "::1"}]), "exactly one"),
        (passing(SubjectAlternativeNames=[{"DnsName": "bücher.example"}]), "Punycode"),
    ]
    for members, text in cases:
        with refused("InvalidArgs", text):
            root.issue(**members)


def test_validity(root: Authority, pca: Client) -> None:
    start, end = datetime.now(UTC).replace(microsecond=0), datetime(datetime.now(UTC).year + 2, 1, 2, 3, 4, 5, 0, UTC)
    assert abs(root.issue().not_valid_before_utc - start + timedelta(hours=1)) < timedelta(minutes=5)
    leaf = root.issue(
        Validity={"Type": "END_DATE", "Value": int(f"{end:%Y%m%d%H%M%S}")},
        ValidityNotBefore={"Type": "ABSOLUTE", "Value": int(start.timestamp())},
    )
    assert (leaf.not_valid_before_utc, leaf.not_valid_after_utc) == (start, end)
    short = Authority.root(pca, UsageMode="SHORT_LIVED_CERTIFICATE")
    short.issue(Validity=days(7))
    with refused("InvalidArgs", "7 days"):
        short.issue(Validity=days(8))


def test_nothing_is_valid_before_its_authority(root: Authority, pca: Client) -> None:
    def starting(offset: timedelta) -> Json:
        return {"Type": "ABSOLUTE", "Value": int((datetime.now(UTC) + offset).timestamp())}

    with refused("InvalidArgs", "must not precede"):
        root.issue(ValidityNotBefore=starting(timedelta(days=-1)))
    early = Authority.pending(pca, "Early")
    early.install(early.issue(early.csr(), "RootCACertificate", ValidityNotBefore=starting(timedelta(days=1))))
    with refused("InvalidState", "not valid before"):
        early.issue(Validity=days(2))
    with refused("MalformedCertificate", "Import it then"):
        root.install(root.issue(root.csr(), "RootCACertificate", ValidityNotBefore=starting(timedelta(days=1))))
    root.issue()


def test_an_end_entity_cannot_sign_crls(root: Authority) -> None:
    below = root.subordinate()
    for kind in (BLANK, "BlankEndEntityCertificate_CriticalBasicConstraints_APIPassthrough"):
        assert USAGE in extensions(below.issue(kind=kind))
        for name in ("Root", "Subordinate", "ROOT"):
            with refused("MalformedCSR", "subject of a CA"):
                below.issue(csr(names=(), subject=f"CN={name}"), kind)
            with refused("MalformedCSR", "subject of a CA"):
                below.issue(kind=kind, ApiPassthrough={"Subject": {"CommonName": name}})


def test_a_subordinate_cannot_take_the_name_of_its_issuer(root: Authority) -> None:
    for name in ("Root", " rOOt  "):
        with refused("MalformedCSR", "subject of a CA"):
            passed = {"Subject": {"CommonName": name}}
            root.issue(kind="SubordinateCACertificate_PathLen0_APIPassthrough", ApiPassthrough=passed)


def test_long_object_identifiers_are_passed_through(root: Authority) -> None:
    long = x509.ObjectIdentifier(f"2.25.{2**127 + 1}")
    requested = [x509.CertificatePolicies([x509.PolicyInformation(long, None)]), x509.ExtendedKeyUsage([long])]
    location = x509.UniformResourceIdentifier("http://example.com/ca")
    requested.append(x509.AuthorityInformationAccess([x509.AccessDescription(long, location)]))
    issued = extensions(root.issue(csr(*requested), BLANK))
    assert all(it in issued for it in requested)


def test_the_padding_of_a_key_usage_is_cleared(root: Authority) -> None:
    # digitalSignature, with keyCertSign and cRLSign in the unused bits.
    passed = {"Extensions": {"CustomExtensions": [extension("2.5.29.15", "03020786")]}}
    leaf = root.issue(kind=BLANK, ApiPassthrough=passed)
    assert bytes.fromhex("040403020780") in leaf.tbs_certificate_bytes


@pytest.mark.long
def test_the_audit_log_names_the_holder(root: Authority, connect: Callable[[str], Client]) -> None:
    names = [x509.DNSName("a.example"), x509.IPAddress(ip_address("192.0.2.1")), x509.RFC822Name("b@example.com")]
    leaf = root.issue(csr(x509.SubjectAlternativeName(names), names=()))
    root.issue(csr(names=tuple(f"{'a' * 60}.{number}.example" for number in range(330)), encoding=Encoding.DER))
    # The first is the root's own.
    _, first, second = (it["additionalEventData"] for it in events(connect("cloudtrail"), "IssueCertificate", 3))
    key = leaf.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    assert (
        first.items()
        >= {
            "subject": "CN=web.example.com",
            "subjectAlternativeNameCount": 3,
            "notAfter": f"{leaf.not_valid_after_utc:%Y-%m-%dT%H:%M:%SZ}",
            "publicKeySha256": hashlib.sha256(key).hexdigest(),
        }.items()
    )
    assert first["subjectAlternativeNames"] == ["DNS:a.example", "IP:192.0.2.1", "email:b@example.com"]
    assert 200 < len(second["subjectAlternativeNames"]) < second["subjectAlternativeNameCount"] == 330


def test_path_lengths_are_enforced(root: Authority) -> None:
    middle = root.subordinate("Middle", 1)
    last = middle.subordinate("Last", 0)
    for issuer, length in [(middle, 1), (last, 0)]:
        with refused("Validation", "Path length check failed for CA"):
            issuer.issue(kind=f"SubordinateCACertificate_PathLen{length}")
    with refused("InvalidArgs", "Only a root"):
        last.issue(last.csr(), "RootCACertificate")


def test_the_calls_of_the_cert_manager_issuer(root: Authority, pca: Client) -> None:
    """It describes the CA, issues with a token that it repeats, and polls for the certificate."""
    request = {
        "SigningAlgorithm": root.describe()["CertificateAuthorityConfiguration"]["SigningAlgorithm"],
        "TemplateArn": template(BLANK),
        "Csr": csr(key_usage("digital_signature", "key_agreement")),
        "Validity": {"Type": "ABSOLUTE", "Value": int(time.time()) + 90 * 86400},
        "IdempotencyToken": "0123456789abcdef0123456789abcdef",
    }
    arn = root.call("issue_certificate", **request)["CertificateArn"]
    assert root.call("issue_certificate", **request)["CertificateArn"] == arn
    assert root.call("issue_certificate", **request | {"Csr": csr()})["CertificateArn"] != arn
    pca.get_waiter("certificate_issued").wait(CertificateAuthorityArn=root.arn, CertificateArn=arn)
    found = root.call("get_certificate", CertificateArn=arn)
    assert found["CertificateChain"].encode() == root.path()
    leaf = x509.load_pem_x509_certificate(found["Certificate"].encode())
    assert key_usage("digital_signature", "key_agreement") in extensions(leaf)
    with refused("ResourceNotFound"):
        Authority.root(pca).call("get_certificate", CertificateArn=arn)


def test_the_calls_of_spire(root: Authority) -> None:
    """It checks the CA's status, and has an intermediate with a SPIFFE ID signed."""
    assert root.describe()["Status"] == "ACTIVE"
    identity = x509.SubjectAlternativeName([x509.UniformResourceIdentifier("spiffe://example.com")])
    arn = root.call(
        "issue_certificate",
        SigningAlgorithm=root.signing,
        Csr=csr(identity, names=(), subject="O=SPIFFE,C=US"),
        TemplateArn=template("SubordinateCACertificate_PathLen0"),
        Validity={"Type": "ABSOLUTE", "Value": int(time.time()) + 86400},
    )["CertificateArn"]
    found = root.call("get_certificate", CertificateArn=arn)
    certificate = x509.load_pem_x509_certificate(found["Certificate"].encode())
    # pkilint knows only a few URI schemes.
    certificate.verify_directly_issued_by(root.certificate())
    assert {identity, x509.BasicConstraints(True, 0)} < set(extensions(certificate))
    assert found["CertificateChain"].encode() == pem(root.certificate())
