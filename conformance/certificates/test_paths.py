"""Nothing is issued or imported that would fail path validation under its own chain."""

import base64
from collections.abc import Callable
from ipaddress import ip_network
from pathlib import Path

import pytest
from authorities import ALL_NAMES, CRL_HOST, Authority, Endpoint, Json, csr, days, key_usage, new_key, obtain, refused
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.name import _ASN1Type
from dev_server import Client, client
from external_authority import AUTHORITY, External, openssl_error, subordinate

Connect = Callable[..., Client]
PASSING = "EndEntityCertificate_APICSRPassthrough"
UNKNOWN = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\x05\x00")
NO_CRL = {"CrlConfiguration": {"Enabled": False}}


def permitting(*hosts: str, excluded: tuple[str, ...] = ()) -> x509.NameConstraints:
    return x509.NameConstraints([x509.DNSName(it) for it in hosts], [x509.DNSName(it) for it in excluded] or None)


def chain(authority: Authority) -> list[x509.Certificate]:
    return x509.load_pem_x509_certificates(authority.path())


def test_no_template_escapes_the_name_constraints(pca: Client, tmp_path: Path) -> None:
    External.root(permitting("example.internal")).certify(issuer := subordinate(pca))
    bases = ["EndEntityCertificate", "CodeSigningCertificate", "SubordinateCACertificate_PathLen0"]
    suffixes = ["", "_CSRPassthrough", "_APIPassthrough", "_APICSRPassthrough"]
    inside = csr(names=("web.example.internal",))
    for kind in [base + suffix for base in bases for suffix in suffixes] + ["BlankEndEntityCertificate_CSRPassthrough"]:
        assert not openssl_error(tmp_path, [issuer.issue(inside, kind), *chain(issuer)])
        with refused("InvalidArgs", "CN=External do not permit DNS:www.example.com"):
            issuer.issue(csr(names=("web.example.internal", "www.example.com")), kind)
    encoded = base64.b64encode(x509.SubjectAlternativeName([x509.DNSName("www.example.com")]).public_bytes()).decode()
    for passed in [
        {"SubjectAlternativeNames": [{"DnsName": "www.example.com"}]},
        {"CustomExtensions": [{"ObjectIdentifier": "2.5.29.17", "Value": encoded}]},
    ]:
        with refused("InvalidArgs", "do not permit DNS:www.example.com"):
            issuer.issue(inside, PASSING, ApiPassthrough={"Extensions": passed})
    with refused("InvalidArgs", "the common name web.example.com"):
        issuer.issue(csr(names=()))


def test_names_on_which_verifiers_differ(pca: Client) -> None:
    mailbox = {"TypeId": "1.3.6.1.5.5.7.8.9"}
    excluded = [
        x509.DNSName("db.example.com"),
        x509.UniformResourceIdentifier("db.example.com"),
        x509.RFC822Name("db.example.com"),
        x509.IPAddress(ip_network("10.0.0.0/8")),
    ]
    External.root().certify(issuer := subordinate(pca), x509.NameConstraints(None, excluded))
    cases: list[tuple[Json, str]] = [
        ({"DnsName": "*.example.com"}, "exclude a host of"),
        ({"DnsName": "*.com"}, ""),
        ({"UniformResourceIdentifier": "https://me:secret@DB.example.com:1/"}, "exclude URI"),
        ({"UniformResourceIdentifier": "https://db.example.com?a"}, "exclude URI"),
        ({"UniformResourceIdentifier": "https://db.example.com@a.example/db.example.com"}, ""),
        ({"UniformResourceIdentifier": "https://d%62.example.com/"}, "cannot be applied"),
        ({"UniformResourceIdentifier": "https://192.0.2.1/"}, "cannot be applied"),
        ({"OtherName": mailbox | {"Value": "é@db.example.com"}}, "exclude otherName"),
        ({"OtherName": mailbox | {"Value": "é@example.com"}}, ""),
    ]
    for name, text in cases:
        passed = {"Extensions": {"SubjectAlternativeNames": [name]}}
        if text:
            with refused("InvalidArgs", text):
                issuer.issue(kind=PASSING, ApiPassthrough=passed)
        else:
            issuer.issue(kind=PASSING, ApiPassthrough=passed)


def test_the_work_of_a_validation_is_limited(pca: Client) -> None:
    hosts = tuple(f"{number}.test" for number in range(600))
    External.root(permitting(*hosts)).certify(issuer := subordinate(pca))
    issuer.issue(csr(names=hosts[:400]))
    with refused("InvalidArgs", "comparisons"):
        issuer.issue(csr(names=hosts))


def test_invalid_chains_are_not_imported(pca: Client) -> None:
    root, issuer, name = External.root(), subordinate(pca), x509.Name.from_rfc4514_string("CN=Middle")
    outside = x509.SubjectAlternativeName([x509.DNSName("example.com")])
    mapping = bytes.fromhex("300d300b0604551d200006032a0301")
    cases: list[tuple[External, list[x509.ExtensionType], str]] = [
        (External.root(permitting("example.internal")), [outside], "do not permit"),
        (External.root(permitting("example.internal")).below(name, outside), [], "do not permit"),
        (root, [UNKNOWN], "CN=Issuing has the unknown critical extension"),
        (External.root(UNKNOWN), [], "CN=External has the unknown critical extension"),
        (root, [x509.PolicyConstraints(0, None)], "requires a certificate policy"),
        (root, [x509.UnrecognizedExtension(x509.ObjectIdentifier("2.5.29.33"), mapping)], "anyPolicy"),
        (root, [x509.UnrecognizedExtension(x509.NameConstraints.oid, b"\x05\x00")], "malformed"),
        (root, [x509.AuthorityKeyIdentifier(b"other", None, None)], "names another certificate"),
        (root, [x509.AuthorityKeyIdentifier(None, [x509.DirectoryName(root.name)], 1)], "names another certificate"),
        (root.below(name, key_usage("crl_sign")), [], "keyCertSign"),
        (External.root(x509.BasicConstraints(True, 1)).below(name).below(root.name), [], "path length"),
        (External.root(days=(-9, -2)), [], "same time"),
        (External.root(days=(100, 101)), [], "same time"),
    ]
    for parent, extensions, text in cases:
        with refused("MalformedCertificate", text):
            parent.certify(issuer, *extensions)
    with refused("MalformedCertificate", "expired"):
        External.root(days=(-9, -2)).certify(issuer, days=(-9, 9))
    # A self-issued certificate, as after a change of the root's key, does not count towards the length.
    External.root(x509.BasicConstraints(True, 1)).below(root.name).certify(issuer)
    issuer.issue()


def test_only_the_caller_adds_an_unknown_critical_extension(root: Authority) -> None:
    builder = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string("CN=a")).add_extension(UNKNOWN, True)
    request = builder.sign(new_key(), hashes.SHA256()).public_bytes(Encoding.PEM)
    with refused("MalformedCSR", "unknown critical extension"):
        root.issue(request, PASSING)
    assert UNKNOWN not in [it.value for it in root.issue(request).extensions]
    custom = {"ObjectIdentifier": UNKNOWN.oid.dotted_string, "Value": "BQA=", "Critical": True}
    passed = {"Extensions": {"CustomExtensions": [custom]}}
    assert root.issue(request, PASSING, ApiPassthrough=passed).extensions.get_extension_for_oid(UNKNOWN.oid).critical
    for kind, own in [("SubordinateCACertificate_PathLen0", csr()), ("RootCACertificate", root.csr())]:
        with refused("InvalidArgs", "unknown critical extension"):
            root.issue(own, f"{kind}_APIPassthrough", ApiPassthrough=passed)


def test_acme_refuses_the_order(pca: Client, connect: Connect) -> None:
    root, issuer = External.root(), subordinate(pca)
    root.certify(issuer)
    endpoint = Endpoint(connect("acm"), connect("iam"), issuer)
    account = endpoint.account()
    order = account.order("www.example.com")
    root.certify(issuer, permitting("web.example.com", ".a.example.net", excluded=("db.web.example.com",)))
    request = csr(names=("www.example.com",), subject="", encoding=Encoding.DER)
    for response in [account.finalize(order, request), *map(account.order, ["www.example.com", "*.web.example.com"])]:
        assert response.problem == "rejectedIdentifier" and "name constraints" in response.json["detail"]
    obtain(account)
    for domain, scope in [("example.org", ALL_NAMES), ("db.web.example.com", ALL_NAMES), ("a.example.net", {})]:
        with refused("Validation", "name constraints"):
            endpoint.approve(domain, scope)
    for domain in ("example.net", "a.example.net"):
        endpoint.approve(domain, ALL_NAMES)
    assert account.order("b.a.example.net").status == 201
    policy = x509.CertificatePolicies([x509.PolicyInformation(x509.ObjectIdentifier("1.2.3.1"), None)])
    root.certify(issuer, policy, x509.PolicyConstraints(0, None))
    assert "requires a certificate policy" in account.order("web.example.com").json["detail"]
    issuer.issue(csr(policy), PASSING)
    issuer.call("update_certificate_authority", Status="DISABLED")
    assert account.order("web.example.com").status == 503


def test_key_cert_sign_is_enough_for_a_chain(pca: Client, crls: str, tmp_path: Path) -> None:
    kubeadm = key_usage("digital_signature", "key_encipherment", "key_cert_sign")
    for usage in (kubeadm, key_usage("key_cert_sign")):
        External.root(usage).certify(issuer := subordinate(pca))
        leaf = issuer.issue()
        assert not openssl_error(tmp_path, [leaf, *chain(issuer)])
        issuer.revoke(leaf)
        assert issuer.revoked(crls) == {leaf.serial_number}


def test_a_crl_needs_crl_sign(pca: Client, crls: str) -> None:
    root, usage = External.root(), key_usage("key_cert_sign")
    with refused("MalformedCertificate", "cRLSign"):
        root.certify(subordinate(pca), usage)
    root.certify(issuer := subordinate(pca, RevocationConfiguration=NO_CRL), usage)
    issuer.revoke(leaf := issuer.issue())
    enabled = {"CrlConfiguration": {"Enabled": True, "CustomCname": CRL_HOST}}
    with refused("InvalidState", "cRLSign"):
        issuer.call("update_certificate_authority", RevocationConfiguration=enabled)
    root.certify(issuer)
    issuer.call("update_certificate_authority", RevocationConfiguration=enabled)
    assert issuer.revoked(crls) == {leaf.serial_number}


@pytest.mark.parametrize("place", ["same account", "same account, no CRL", "other account"])
def test_a_revoked_authority_issues_nothing(pca: Client, connect: Connect, api: str, place: str) -> None:
    settings = {"RevocationConfiguration": NO_CRL} if "no CRL" in place else {}
    root = Authority.root(client(api, "acm-pca", "999999999998") if "other" in place else pca, **settings)
    middle, kind = subordinate(pca, "Middle"), "SubordinateCACertificate_PathLen1"
    middle.install(revoked := root.issue(middle.csr(), kind, Validity=days(400)), root.path())
    issuer = middle.subordinate()
    account, leaf = Endpoint(connect("acm"), connect("iam"), issuer).account(), issuer.issue()
    order = account.order("web.example.com")
    root.revoke(revoked, "PRIVILEGE_WITHDRAWN")
    for authority in (middle, issuer):
        with refused("InvalidState", "CN=Middle is revoked"):
            authority.issue()
    for response in (account.order("web.example.com"), account.finalize(order, csr(encoding=Encoding.DER))):
        assert "CN=Middle is revoked" in response.json["detail"]
    with refused("MalformedCertificate", "CN=Middle is revoked"):
        middle.install(revoked, root.path())
    issuer.revoke(leaf)
    middle.install(root.issue(middle.csr(), kind, Validity=days(400)), root.path())
    issuer.install(issuer.certificate(), middle.path())
    obtain(account)


def raw(oid: str, value: bytes) -> x509.UnrecognizedExtension:
    return x509.UnrecognizedExtension(x509.ObjectIdentifier(oid), value)


def test_a_chain_that_ends_in_a_rollover_certificate_is_refused(pca: Client) -> None:
    old, new = External.root(), External.root()
    new.path = [old.sign(new.name, new.key.public_key(), AUTHORITY)]
    with refused("MalformedCertificate", "names another certificate"):
        new.certify(subordinate(pca))


def test_a_malformed_extension_is_neither_imported_nor_copied(pca: Client, root: Authority) -> None:
    empty, issuer = b"\x30\x00", subordinate(pca)
    for oid in ("2.5.29.17", "2.5.29.31", "2.5.29.32", "2.5.29.36", "2.5.29.37"):
        with refused("MalformedCertificate", f"{oid} of CN=Issuing is malformed"):
            External.root().certify(issuer, raw(oid, b"\x30\x02\x05\x00"))
    for oid, text in [
        ("2.16.840.1.113730.1.1", "malformed"),
        ("1.3.6.1.5.5.7.1.7", "cannot be validated"),
        ("1.3.6.1.5.5.7.1.14", "cannot be validated"),
    ]:
        request = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string("CN=leaf"))
        signed = request.add_extension(raw(oid, empty), False).sign(new_key(), hashes.SHA256())
        with refused("MalformedCSR", text):
            root.issue(signed.public_bytes(Encoding.PEM), PASSING)


def test_a_crl_url_that_is_not_ascii_is_imported(pca: Client, tmp_path: Path) -> None:
    points = "http://pki.example/Müller CA.crl".encode()
    for tag in (0x86, 0xA0, 0xA0, 0x30, 0x30):
        points = bytes([tag, len(points)]) + points
    external, issuer = External.root(), subordinate(pca)
    external.certify(issuer, raw("2.5.29.31", points))
    assert not openssl_error(tmp_path, [issuer.issue(), *chain(issuer)])


def test_a_name_that_cannot_be_decoded_matters_only_to_constraints_of_its_form(pca: Client, tmp_path: Path) -> None:
    uuid = x509.OtherName(x509.ObjectIdentifier(f"2.25.{2**127}"), b"\x05\x00")
    External.root(permitting("example.internal")).certify(
        issuer := subordinate(pca), x509.SubjectAlternativeName([uuid])
    )
    assert not openssl_error(tmp_path, [issuer.issue(csr(names=("web.example.internal",))), *chain(issuer)])
    other = x509.OtherName(UNKNOWN.oid, b"\x05\x00")
    with refused("MalformedCertificate", "cannot be applied to an alternative name"):
        External.root(x509.NameConstraints(None, [other])).certify(
            subordinate(pca), x509.SubjectAlternativeName([uuid])
        )


def tagged(tag: int, content: bytes) -> bytes:
    return bytes([tag, len(content)]) + content


SMTP_UTF8_MAILBOX = bytes.fromhex("06082b06010505070809")
# Each name, which the X.509 library cannot decode, with a subtree of its form.
UNDECODABLE: dict[str, tuple[bytes, x509.GeneralName]] = {
    "mailbox with a BER length": (
        tagged(0xA0, SMTP_UTF8_MAILBOX + tagged(0xA0, b"\x0c\x81\x09" + "ü@bad.de".encode())),
        x509.RFC822Name("bad.de"),
    ),
    "email address": (tagged(0x81, "ü@bad.de".encode()), x509.RFC822Name("bad.de")),
    "DNS name": (tagged(0x82, "ü.bad.de".encode()), x509.DNSName("bad.de")),
    "URI": (tagged(0x86, "http://bad.de/Müller".encode()), x509.UniformResourceIdentifier("bad.de")),
    "registered ID": (tagged(0x88, bytes.fromhex("883701")), x509.RegisteredID(UNKNOWN.oid)),
}


@pytest.mark.parametrize("case", UNDECODABLE)
def test_every_form_of_undecodable_name_follows_the_same_rule(pca: Client, case: str) -> None:
    name, subtree = UNDECODABLE[case]
    names = raw("2.5.29.17", tagged(0x30, name))
    unrelated = x509.NameConstraints(None, [x509.OtherName(UNKNOWN.oid, b"\x05\x00")])
    External.root(unrelated).certify(issuer := subordinate(pca), names)
    issuer.issue()
    with refused("MalformedCertificate", "cannot be applied to an alternative name"):
        External.root(x509.NameConstraints(None, [subtree])).certify(subordinate(pca), names)


def test_a_root_with_ip_resources_issues(pca: Client, tmp_path: Path) -> None:
    every_ipv4_address = bytes.fromhex("300b300904020001" + "3003030100")
    External.root(raw("1.3.6.1.5.5.7.1.7", every_ipv4_address)).certify(issuer := subordinate(pca))
    assert not openssl_error(tmp_path, [issuer.issue(), *chain(issuer)])


def test_a_subject_s_email_address_must_be_an_ia5_string_under_constraints(pca: Client) -> None:
    External.root(permitting("example.internal")).certify(issuer := subordinate(pca))
    address = x509.NameAttribute(x509.NameOID.EMAIL_ADDRESS, "a@example.internal", _ASN1Type.UTF8String)
    request = x509.CertificateSigningRequestBuilder(x509.Name([address])).sign(new_key(), hashes.SHA256())
    with refused("InvalidArgs", "is not an IA5String"):
        issuer.issue(request.public_bytes(Encoding.PEM))
