"""The limits of an ACME endpoint: other endpoints of its CA, and the CAs to which it can move."""

from collections.abc import Callable
from datetime import UTC, datetime
from ipaddress import ip_network

import pytest
from acme_client import Account, Response, encode, fetch
from authorities import Authority, Endpoint, new_key, obtain, policy, refused
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from dev_server import Client
from external_authority import External, subordinate

Connect = Callable[..., Client]
WEB = "web.example.com"


@pytest.fixture
def endpoint(connect: Connect, root: Authority) -> Endpoint:
    return Endpoint(connect("acm"), connect("iam"), root)


def move(acm: Client, endpoint: Endpoint, arn: str) -> None:
    acm.tag_resource(ResourceArn=endpoint.arn, Tags=[{"Key": "strongroom:authority", "Value": arn}])


def revoke(account: Account, certificate: x509.Certificate) -> Response:
    payload = {"certificate": encode(certificate.public_bytes(Encoding.DER))}
    return account.post(account.directory["revokeCert"], payload)


def identifier(certificate: x509.Certificate) -> str:
    key = certificate.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value.key_identifier
    return f"{encode(key or b'')}.{encode(certificate.serial_number.to_bytes(16))}"


def test_only_the_key_revokes_through_another_endpoint(endpoint: Endpoint, connect: Connect, root: Authority) -> None:
    leaf = obtain(endpoint.account(), key := new_key())[0]
    other = Endpoint(endpoint.acm, connect("iam"), root)
    neighbour = other.account()
    assert neighbour.order(WEB).status == 201
    assert revoke(neighbour, leaf).problem == "unauthorized"
    assert revoke(Account(other.url, key), leaf).status == 200


def test_an_authorization_ends_with_the_permission_for_its_name(endpoint: Endpoint, connect: Connect) -> None:
    owner, other = endpoint.account(), endpoint.account()
    leaf = obtain(owner)[0]
    assert other.order(WEB).status == 201
    denial = policy({"Effect": "Deny", "Action": "acm:RequestCertificate", "Resource": "*"})
    connect("iam").put_role_policy(RoleName=endpoint.role, PolicyName="stop", PolicyDocument=denial)
    assert revoke(other, leaf).problem == "unauthorized"
    assert revoke(owner, leaf).status == 200


@pytest.mark.long
def test_a_client_renews_after_it_has_registered_again(endpoint: Endpoint, connect: Connect, root: Authority) -> None:
    old, new = endpoint.account(), endpoint.account()
    elsewhere = Endpoint(endpoint.acm, connect("iam"), root).account()
    payload = {"identifiers": [{"type": "dns", "value": WEB}], "replaces": identifier(obtain(old)[0])}
    assert elsewhere.post(elsewhere.directory["newOrder"], payload).status == 201
    assert "revoke-acme-account" in new.post(new.directory["newOrder"], payload).json["detail"]
    endpoint.acm.revoke_acme_account(AcmeEndpointArn=endpoint.arn, AccountUrl=old.url)
    assert new.post(new.directory["newOrder"], payload).status == 201


def test_a_move_needs_the_right_to_issue_from_the_new_ca(
    endpoint: Endpoint, root: Authority, connect_user: Connect
) -> None:
    new = root.subordinate()
    for actions, issuer in [("acm:*", root), ("acm:TagResource", new), ("acm:UpdateAcmeEndpoint", new)]:
        issuing = {"Action": "acm-pca:IssueCertificate", "Resource": issuer.arn}
        with refused("AccessDenied"):
            move(connect_user("acm", {"Action": actions, "Resource": "*"}, issuing), endpoint, new.arn)
    assert obtain(endpoint.account())[1] == root.certificate()
    tagging = {"Action": ["acm:TagResource", "acm:UpdateAcmeEndpoint"], "Resource": endpoint.arn}
    move(connect_user("acm", tagging, issuing), endpoint, new.arn)
    assert obtain(endpoint.account())[1] == new.certificate()


def test_a_disabled_key_stops_a_ca_for_moves_and_renewal(endpoint: Endpoint, connect: Connect, root: Authority) -> None:
    account, new = endpoint.account(), root.subordinate()
    url = f"{account.directory['renewalInfo']}/{identifier(obtain(account)[0])}"
    move(endpoint.acm, endpoint, new.arn)
    connect("kms").disable_key(KeyId=root.id)
    assert datetime.fromisoformat(fetch(url).json["suggestedWindow"]["end"]) < datetime.now(UTC)
    with refused("Validation", "until the key is enabled"):
        move(endpoint.acm, endpoint, root.arn)


@pytest.mark.parametrize(
    ("permitted", "excluded", "is_allowed"),
    [
        pytest.param([], ["0.0.0.0/0", "::/0"], False, marks=pytest.mark.long),
        ([], ["10.1.0.0/17", "10.1.128.0/17"], False),
        pytest.param(["10.2.0.0/16", "fd00::/8"], [], False, marks=pytest.mark.long),
        pytest.param(["10.1.2.0/24"], ["10.1.0.0/20"], False, marks=pytest.mark.long),
        ([], ["10.1.0.0/17"], True),
        pytest.param(["10.1.255.255/32"], [], True, marks=pytest.mark.long),
        pytest.param(["10.0.0.0/8"], ["::/0"], True, marks=pytest.mark.long),
    ],
)
def test_a_range_needs_an_address_that_the_ca_allows(
    endpoint: Endpoint, pca: Client, permitted: list[str], excluded: list[str], is_allowed: bool
) -> None:
    new = subordinate(pca)
    subtrees = ([x509.IPAddress(ip_network(it)) for it in ranges] or None for ranges in (permitted, excluded))
    External.root().certify(new, x509.NameConstraints(*subtrees))
    validation = endpoint.approve("10.1.0.0/16", {})
    if is_allowed:
        move(endpoint.acm, endpoint, new.arn)
        return
    with refused("Validation", validation):
        move(endpoint.acm, endpoint, new.arn)
    endpoint.acm.delete_acme_domain_validation(AcmeDomainValidationArn=validation)
    move(endpoint.acm, endpoint, new.arn)
    with refused("Validation", "IP:10.1.0.0/16"):
        endpoint.approve("10.1.0.0/16", {})
