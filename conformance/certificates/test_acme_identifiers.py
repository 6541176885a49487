"""IP addresses (RFC 8738), single labels and international names in ACME orders."""

from collections.abc import Callable
from ipaddress import ip_address, ip_network

import pytest
from acme_client import Account, Response
from authorities import ALL_NAMES, Authority, Endpoint, csr, refused
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from dev_server import Client
from external_authority import External, subordinate
from linting import lint_certificate

Connect = Callable[..., Client]


@pytest.fixture
def endpoint(connect: Connect, root: Authority) -> Endpoint:
    return Endpoint(connect("acm"), connect("iam"), root)


def order(account: Account, *addresses: str) -> Response:
    identifiers = [{"type": "ip", "value": it} for it in addresses]
    return account.post(account.directory["newOrder"], {"identifiers": identifiers})


def request(*addresses: str, subject: str = "") -> bytes:
    names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(it)) for it in addresses])
    return csr(names, names=(), subject=subject, encoding=Encoding.DER)


def test_only_approved_addresses_are_ordered(endpoint: Endpoint) -> None:
    account = endpoint.account()
    for name in ("192.0.2.1", "10.1.0.0/20", "FD00:0::/64"):
        endpoint.approve(name, {})
    for address in ("192.0.2.1", "10.1.0.0", "10.1.15.255", "fd00::1"):
        assert order(account, address).status == 201, address
    outside = ["192.0.2.2", "10.1.16.0", "10.0.255.255", "fd00:0:0:1::"]
    for address in [*outside, "::ffff:192.0.2.1", "192.0.2.01", "192.0.2.1/32", "fd00::1%eth0", "example.com"]:
        assert order(account, address).problem == "rejectedIdentifier", address
    for name in ("192.0.2.1", "*.192.0.2.1", "a.192.0.2.1"):
        assert account.order(name).problem == "rejectedIdentifier", name
    for name in ("10.1.0.1/16", "10.0.0.0/33", "10.1", "::ffff:10.0.0.1", "*.example.org", "Example.org", "a..b"):
        with refused("Validation", "DomainName"):
            endpoint.approve(name, {})
    with refused("Validation", "only ExactDomain"):
        endpoint.approve("192.0.2.9", ALL_NAMES)
    with refused("Conflict"):
        endpoint.approve("192.0.2.1/32", {})


def test_a_certificate_has_the_addresses_of_its_order(connect: Connect, pca: Client) -> None:
    issuer = subordinate(pca)
    permitted = [x509.DNSName("example.com"), *(x509.IPAddress(ip_network(it)) for it in ("10.1.0.0/16", "fd00::/8"))]
    External.root().certify(issuer, x509.NameConstraints(permitted, None))
    endpoint, addresses = Endpoint(connect("acm"), connect("iam"), issuer), ("10.1.2.3", "fd00::1")
    for name in ("10.0.0.0/8", "fd00::1"):
        endpoint.approve(name, {})
    with refused("Validation", "name constraints"):
        endpoint.approve("192.0.2.1", {})
    account = endpoint.account()
    assert "name constraints" in order(account, "10.2.0.1").json["detail"]
    created = order(account, "10.1.2.3", "FD00:0::1")
    authorized = [account.post(url).json["identifier"] for url in created.json["authorizations"]]
    assert authorized == created.json["identifiers"] == [{"type": "ip", "value": it} for it in addresses]
    as_text = csr(names=("10.1.2.3",), subject="CN=fd00::1", encoding=Encoding.DER)
    for bad in (as_text, request("10.1.2.3"), request(*addresses, "10.1.2.4")):
        assert account.finalize(created, bad).problem == "badCSR"
    done = account.finalize(created, request(*addresses, subject="CN=10.1.2.3"))
    leaf = x509.load_pem_x509_certificate(account.post(done.json["certificate"]).body)
    names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert list(names) == [x509.IPAddress(ip_address(it)) for it in addresses]
    lint_certificate(leaf, issuer.certificate())


def test_single_labels_need_their_own_approval(endpoint: Endpoint, root: Authority) -> None:
    account = endpoint.account()
    endpoint.approve("nas", {})
    endpoint.approve("lan", ALL_NAMES)
    for name, status in [("nas", 201), ("a.lan", 201), ("a.nas", 400), ("web", 400), ("com", 400)]:
        assert account.order(name).status == status, name
    done = account.finalize(account.order("nas"), csr(names=("nas",), subject="CN=nas", encoding=Encoding.DER))
    leaf = x509.load_pem_x509_certificate(account.post(done.json["certificate"]).body)
    assert list(leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value) == [x509.DNSName("nas")]
    lint_certificate(leaf, root.certificate(), "nas")


@pytest.mark.long
def test_international_labels_must_be_punycode(endpoint: Endpoint) -> None:
    account = endpoint.account()
    for word in ("bücher", "пример", "例え", "παράδειγμα", "مثال", "a-ä-ö-ü-é", "대한민국만세"):
        assert account.order(f"{word.encode('idna').decode()}.example.com").status == 201, word
    uppercase = ("xn--" + word.encode("punycode").decode() for word in ("bÜcher", "примерЖ", "例え\u3000"))
    for label in ("xn--a", "xn--0", "xn--a_b", "xn--99999999a", *uppercase):
        assert account.order(f"{label}.example.com").problem == "rejectedIdentifier", label
