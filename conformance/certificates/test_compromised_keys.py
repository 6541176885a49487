"""Revoking a key as compromised revokes all of its certificates, or none."""

from collections.abc import Callable

import pytest
from access_api import AccessApi
from authorities import CRL_HOST, Authority, csr, events, refused
from cryptography import x509
from dev_server import Client, client
from pages import Shell

SUBORDINATE = "SubordinateCACertificate_PathLen0"
AUTHORITY_COMPROMISE = "--reason certificate-authority-compromise"


def serial(certificate: x509.Certificate) -> str:
    return f"{certificate.serial_number:x}"


def test_a_compromise_revokes_all_certificates_with_the_key(root: Authority, crls: str, shell: Shell) -> None:
    below = root.subordinate()
    first = below.certificate()
    below.install(renewed := root.issue(below.csr(), SUBORDINATE), root.path())
    request = csr()
    leaves, unrelated = [root.issue(request) for _ in range(3)], root.issue()
    root.revoke(leaves[0])
    assert root.revoked(crls) == {leaves[0].serial_number}
    shell.run(f"strongroom ca revoke {serial(renewed)} {AUTHORITY_COMPROMISE}")
    assert root.revoked(crls) == {it.serial_number for it in (leaves[0], first, renewed)}
    assert "every other certificate" in shell.run(f"strongroom ca revoke {serial(leaves[1])} --reason key-compromise")
    assert root.revoked(crls) == {it.serial_number for it in (*leaves, first, renewed)}
    assert unrelated.serial_number not in root.revoked(crls)


def test_the_authorities_below_an_earlier_certificate_stop(root: Authority, connect: Callable[[str], Client]) -> None:
    middle = root.subordinate("Middle", path_length=1)
    first, lowest = middle.certificate(), middle.subordinate("Lowest")
    renewed = root.issue(middle.csr(), "SubordinateCACertificate_PathLen1")
    middle.install(renewed, root.path())
    lowest.issue()
    root.revoke(renewed)
    with refused("InvalidState", "revoked"):
        lowest.issue()
    [event] = events(connect("cloudtrail"), "RevokeCertificate", 1)
    listed = event["additionalEventData"]["serialNumbers"]
    assert [int(number, 16) for number in listed] == [renewed.serial_number, first.serial_number]


def test_a_cross_signed_key_is_revoked_everywhere_or_nowhere(
    root: Authority, api: str, account: str, crls: str, shell: Shell, connect_user: Callable[..., Client]
) -> None:
    no_crl = {"CrlConfiguration": {"Enabled": False}}
    other = Authority.root(client(api, "acm-pca", account, "eu-west-1"), RevocationConfiguration=no_crl)
    below = root.subordinate()
    own, crossed = below.certificate(), other.issue(below.csr(), SUBORDINATE)
    revoke = f"strongroom ca revoke {serial(own)} {AUTHORITY_COMPROMISE}"

    limited = connect_user("acm-pca", {"Action": "acm-pca:RevokeCertificate", "Resource": root.arn})
    with refused("InvalidRequest", "another CA of this account. You lack acm-pca:RevokeCertificate"):
        Authority(limited, root.arn).revoke(own)

    assert f"{other.arn}. That CA publishes no CRL" in shell.run(f"! {revoke}")
    with_crl = {"CrlConfiguration": {"Enabled": True, "CustomCname": CRL_HOST}}
    other.call("update_certificate_authority", RevocationConfiguration=with_crl)

    kms = client(api, "kms", account, "eu-west-1")
    kms.disable_key(KeyId=other.id)
    assert "until you enable its key" in shell.run(f"! {revoke}")
    kms.enable_key(KeyId=other.id)

    assert (root.revoked(crls), other.revoked(crls)) == (set(), set())
    shell.run(revoke)
    assert (root.revoked(crls), other.revoked(crls)) == ({own.serial_number}, {crossed.serial_number})


@pytest.mark.long
def test_the_history_of_each_issuer_has_the_revocation(
    root: Authority, api: str, account: str, connect: Callable[[str], Client]
) -> None:
    other, unrelated = Authority.root(root.client), Authority.root(root.client)
    below = root.subordinate()
    other.issue(below.csr(), SUBORDINATE)
    root.revoke(below.certificate())
    events(connect("cloudtrail"), "RevokeCertificate", 1)
    for issuer, count in [(root, 1), (unrelated, 0), (other, 1)]:
        page = AccessApi(api, account).search_events(Resource=issuer.arn, Operations=["RevokeCertificate"])
        assert len(page["Events"]) == count, issuer.arn


@pytest.mark.long
def test_the_most_certificates_fit_into_one_revocation(root: Authority, crls: str, shell: Shell) -> None:
    request = csr()
    named, extra, *others = (root.issue(request) for _ in range(102))
    revoke = f"strongroom ca revoke {serial(named)} --reason key-compromise"
    assert "More than 100" in shell.run(f"! {revoke}")
    shell.run(f"strongroom ca revoke {serial(extra)} --reason superseded", revoke)
    assert root.revoked(crls) == {certificate.serial_number for certificate in (named, extra, *others)}
