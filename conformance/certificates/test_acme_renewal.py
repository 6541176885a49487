"""Lifetimes, renewal information (RFC 9773), and moving an endpoint to another CA."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import pytest
from acme_client import Account, Response, encode, fetch
from authorities import Authority, Endpoint, csr, obtain, refused
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from dev_server import Client
from external_authority import External, subordinate
from linting import lint_certificate

Connect = Callable[..., Client]
WEB = "web.example.com"
BACKDATING = timedelta(hours=1)


@pytest.fixture
def endpoint(connect: Connect, root: Authority) -> Endpoint:
    return Endpoint(connect("acm"), connect("iam"), root)


def configure(endpoint: Endpoint, **settings: str) -> None:
    tags = [{"Key": f"strongroom:{key}", "Value": value} for key, value in settings.items()]
    endpoint.acm.tag_resource(ResourceArn=endpoint.arn, Tags=tags)


def lifetime(certificate: x509.Certificate) -> timedelta:
    return certificate.not_valid_after_utc - certificate.not_valid_before_utc - BACKDATING


def identifier(certificate: x509.Certificate) -> str:
    key = certificate.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value.key_identifier
    return f"{encode(key or b'')}.{encode(certificate.serial_number.to_bytes(16))}"


def window(account: Account, certificate: x509.Certificate) -> tuple[datetime, datetime]:
    response = fetch(f"{account.directory['renewalInfo']}/{identifier(certificate)}")
    assert (response.status, response.headers["Retry-After"]) == (200, "60"), response.body
    start, end = (datetime.fromisoformat(response.json["suggestedWindow"][it]) for it in ("start", "end"))
    assert start < end < certificate.not_valid_after_utc
    return start, end


def is_due(account: Account, certificate: x509.Certificate) -> bool:
    return window(account, certificate)[1] < datetime.now(UTC)


@pytest.mark.long
def test_the_lifetime_sets_the_window(endpoint: Endpoint) -> None:
    account = endpoint.account()
    for setting, hours, hours_left in [("", 90 * 24, 30 * 24), ("12h", 12, 6), ("30d", 30 * 24, 10 * 24)]:
        if setting:
            configure(endpoint, lifetime=setting)
        leaf = obtain(account)[0]
        assert lifetime(leaf) == timedelta(hours=hours)
        assert leaf.not_valid_after_utc - window(account, leaf)[0] == timedelta(hours=hours_left)
    for setting in ["", "90", "0h", "825d", "-1d", "1.5d", "d", "99999999999999999999d"]:
        with refused("Validation", "from 1h to 824d"):
            configure(endpoint, lifetime=setting)
    assert lifetime(obtain(account)[0]) == timedelta(days=30)


def test_only_a_revoked_certificate_is_due(endpoint: Endpoint, root: Authority) -> None:
    account = endpoint.account()
    first, second = obtain(account)[0], obtain(account)[0]
    root.revoke(first)
    assert [is_due(account, it) for it in (first, second)] == [True, False]
    key, serial = identifier(second).split(".")
    for name, status in [
        (identifier(root.issue()), 404),
        (f"{encode(bytes(20))}.{serial}", 404),
        (f"{key}.AQ", 404),
        (f"{key}.{serial}==", 400),
        (f".{serial}", 400),
        (key, 400),
    ]:
        response = fetch(f"{account.directory['renewalInfo']}/{name}")
        assert (response.problem, response.status) == ("malformed", status), name


@pytest.mark.long
def test_an_order_names_the_certificate_that_it_replaces(endpoint: Endpoint) -> None:
    def order(account: Account, name: str, replaces: object) -> Response:
        payload = {"identifiers": [{"type": "dns", "value": name}], "replaces": replaces}
        return account.post(account.directory["newOrder"], payload)

    owner = endpoint.account()
    replaced = identifier(obtain(owner)[0])
    for name in (replaced, "AQ.AQ"):
        created = order(owner, WEB, name)
        assert created.json["replaces"] == owner.post(created.headers["Location"]).json["replaces"] == name
    assert "replaces" not in owner.order(WEB).json
    assert order(endpoint.account(), WEB, replaced).problem == "unauthorized"
    for name, replaces in [("www.example.com", replaced), (WEB, "AQ"), (WEB, 1), (WEB, "AQ." + "A" * 400)]:
        assert order(owner, name, replaces).problem == "malformed"


def test_an_endpoint_moves_to_another_ca(connect: Connect, root: Authority, crls: str) -> None:
    old, new = root.subordinate("Old"), root.subordinate("New")
    endpoint = Endpoint(connect("acm"), connect("iam"), old)
    account, request = endpoint.account(), csr(encoding=Encoding.DER)
    url = account.finalize(account.order(WEB), request).json["certificate"]
    earlier, kept, unfinished = account.post(url).body, obtain(account)[0], account.order(WEB)
    configure(endpoint, authority=new.arn)
    done = account.finalize(unfinished, request)
    leaf, issuer = x509.load_pem_x509_certificates(account.post(done.json["certificate"]).body)
    assert issuer == new.certificate() == obtain(endpoint.account())[1]
    lint_certificate(leaf, issuer)
    assert account.post(url).body == earlier and not is_due(account, kept)
    old.call("update_certificate_authority", Status="DISABLED")
    assert [is_due(account, it) for it in (kept, leaf)] == [True, False]
    revocation = {"certificate": encode(kept.public_bytes(Encoding.DER))}
    assert account.post(account.directory["revokeCert"], revocation).status == 200
    assert (old.revoked(crls), new.revoked(crls)) == ({kept.serial_number}, set())
    old.call("update_certificate_authority", Status="ACTIVE")
    configure(endpoint, authority=old.arn)
    assert obtain(account)[1] == old.certificate() and not is_due(account, leaf)
    root.revoke(new.certificate())
    assert is_due(account, leaf)
    with refused("Validation", "is revoked"):
        configure(endpoint, authority=new.arn)


def test_an_endpoint_leaves_a_deleted_ca(endpoint: Endpoint, root: Authority, pca: Client) -> None:
    account, new = endpoint.account(), Authority.root(pca)
    root.call("update_certificate_authority", Status="DISABLED")
    root.call("delete_certificate_authority")
    configure(endpoint, authority=new.arn)
    assert obtain(account)[1] == new.certificate()


@pytest.mark.long
def test_a_move_that_would_break_renewal_is_refused(endpoint: Endpoint, root: Authority, pca: Client) -> None:
    constrained, short_lived = subordinate(pca), Authority.root(pca, UsageMode="SHORT_LIVED_CERTIFICATE")
    External.root().certify(constrained, x509.NameConstraints([x509.DNSName("example.org")], None))
    with refused("Validation", "7 days instead of 90"):
        configure(endpoint, authority=short_lived.arn)
    configure(endpoint, lifetime="8d")
    for arn, text in [
        (constrained.arn, endpoint.domain),
        (short_lived.arn, "at most 7d"),
        (Authority.pending(pca, "Pending").arn, "PENDING_CERTIFICATE"),
        (root.arn.replace("800", "900", 1), "There is no CA"),
        ("", "not the ARN"),
    ]:
        with refused("Validation", text):
            configure(endpoint, authority=arn)
    account = endpoint.account()
    assert obtain(account)[1] == root.certificate()
    configure(endpoint, authority=short_lived.arn, lifetime="7d")
    assert lifetime(obtain(account)[0]) == timedelta(days=7)
