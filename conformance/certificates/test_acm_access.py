"""Who obtains the keys of Certificate Manager, and what a revocation ends."""

import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from authorities import Authority, Json, csr, events, new_key, pem, policy, refused
from cluster import until
from dev_server import Client, client, running
from managed import PRINCIPAL, Managed, permit_renewal, private_pem

Connect = Callable[..., Client]
TAGS = [{"Key": "a", "Value": "1"}]


@pytest.fixture
def acm(connect: Connect) -> Client:
    return connect("acm")


def bundle(authority: Authority, name: str) -> Json:
    """The members of ImportCertificate, for a certificate with only a common name."""
    key = new_key()
    certificate = authority.issue(csr(names=(), subject=f"CN={name}", key=key))
    return {"Certificate": pem(certificate), "PrivateKey": private_pem(key)}


def test_a_revocation_includes_the_predecessors(acm: Client, root: Authority, crls: str, connect: Connect) -> None:
    managed = Managed.request(acm, root)
    permit_renewal(root)
    managed.export()
    series = [managed.certificate()]
    for _ in range(3):
        managed.call("renew_certificate")
        series.append(managed.certificate())
    root.revoke(series[1])
    root.revoke(series[3])
    managed.call("revoke_certificate", RevocationReason="KEY_COMPROMISE")
    assert root.revoked(crls) == {it.serial_number for it in series}
    recorded = events(connect("cloudtrail"), "RevokeCertificate", 3)
    [data] = (it["additionalEventData"] for it in recorded if it["eventSource"] == PRINCIPAL)
    assert data["serialNumbers"] == [f"{it.serial_number:x}" for it in (series[2], series[0])]


def test_renewals_hide_no_predecessor_from_a_revocation(acm: Client, root: Authority, crls: str) -> None:
    managed = Managed.request(acm, root)
    permit_renewal(root)
    managed.export()
    for _ in range(100):
        replaced = managed.certificate()
        managed.call("renew_certificate")
    with refused("Validation", "100 predecessors"):
        managed.call("renew_certificate")
    root.revoke(replaced)
    managed.call("renew_certificate")
    managed.call("revoke_certificate", RevocationReason="KEY_COMPROMISE")
    assert len(root.revoked(crls)) == 102


def test_a_requester_cannot_bypass_its_names_at_the_ca(root: Authority, connect_user: Connect) -> None:
    condition = {
        "ForAllValues:StringLike": {"acm:DomainNames": "*.team.example"},
        "Null": {"acm:DomainNames": "false"},
    }
    statement = {"Action": ["acm:*", "acm-pca:IssueCertificate"], "Resource": "*", "Condition": condition}
    user = connect_user("acm", statement)
    Managed.request(user, root, "a.team.example").export()
    with refused("AccessDenied", "acm:RequestCertificate"):
        Managed.request(user, root)
    with refused("AccessDenied", "acm-pca:IssueCertificate"):
        Authority(connect_user("acm-pca", statement), root.arn).issue()


def test_a_forgotten_revocation_revives_no_certificate(
    tmp_path: Path, account: str, pass_days: Callable[[str, int], None]
) -> None:
    with running(tmp_path) as api:
        acm, pca = client(api, "acm", account), client(api, "acm-pca", account)
        deleted, short = Authority.root(pca), Authority.root(pca, UsageMode="SHORT_LIVED_CERTIFICATE")
        orphan, expired = Managed.request(acm, deleted), Managed.request(acm, short)
        for managed in (orphan, expired):
            managed.call("revoke_certificate", RevocationReason="SUPERSEDED")
        deleted.call("update_certificate_authority", Status="DISABLED")
        deleted.call("delete_certificate_authority", PermanentDeletionTimeInDays=7)
        for _ in range(2):
            pass_days(api, 40)

        def statuses() -> list[str]:
            pass_days(api, 1)
            return [it.describe()["Status"] for it in (orphan, expired)]

        assert until(statuses, lambda found: "REVOKED" not in found) == ["INACTIVE", "EXPIRED"]
        for managed, cause in [(orphan, "CA is deleted"), (expired, "expired more than 30 days ago")]:
            with refused("Validation", cause):
                managed.export()


def test_conditions_apply_to_every_operation(acm: Client, root: Authority, connect_user: Connect) -> None:
    members = bundle(root, "Pay.example.com")
    requested = Managed.request(acm, root, "pay.example.com").arn
    imported = acm.import_certificate(**members)["CertificateArn"]

    def denied_if(condition: Json) -> Client:
        denial = {"Effect": "Deny", "Action": "acm:*", "Resource": "*", "Condition": condition}
        return connect_user("acm", {"Action": "acm:*", "Resource": "*"}, denial)

    by_name = denied_if({"ForAnyValue:StringEquals": {"acm:DomainNames": "pay.example.com"}})
    by_origin = denied_if({"StringEquals": {"acm:CertificateKeyPairOrigin": "CUSTOMER_PROVIDED"}})
    calls: list[tuple[str, Json]] = [
        ("add_tags_to_certificate", {"Tags": TAGS}),
        ("import_certificate", members),
        ("renew_certificate", {}),
        ("delete_certificate", {}),
    ]
    for user, arn in [(by_name, requested), (by_name, imported), (by_origin, imported)]:
        for operation, more in calls:
            with refused("AccessDenied", "explicit deny"):
                Managed(user, arn).call(operation, **more)
    with refused("AccessDenied", "explicit deny"):
        by_origin.import_certificate(**members)
    Managed(by_origin, requested).call("add_tags_to_certificate", Tags=TAGS)


def test_a_denial_names_the_domains(acm: Client, root: Authority, connect: Connect, connect_user: Connect) -> None:
    user = connect_user("acm", {"Action": "acm:GetCertificate", "Resource": "*"})
    with pytest.raises(user.exceptions.ClientError) as failure:
        Managed(user, Managed.request(acm, root).arn).export()
    encoded = failure.value.response["ResponseMetadata"]["HTTPHeaders"]["x-strongroom-encoded-authorization-message"]
    decoded = json.loads(connect("sts").decode_authorization_message(EncodedMessage=encoded)["DecodedMessage"])
    conditions = {it["key"]: it["values"]["items"] for it in decoded["context"]["conditions"]["items"]}
    assert conditions["acm:DomainNames"] == [{"value": "web.example.com"}]


def test_only_the_own_ca_is_used(acm: Client, root: Authority, api: str, account: str, connect_user: Connect) -> None:
    for stranger in (client(api, "acm", "799999999998"), client(api, "acm", account, "eu-west-1")):
        with refused("ResourceNotFound"):
            Managed.request(stranger, root)
    denial = {"Effect": "Deny", "Action": "acm-pca:*", "Resource": root.arn}
    user = connect_user("acm", {"Action": "*", "Resource": "*"}, denial)
    with refused("AccessDenied", "acm-pca:IssueCertificate"):
        Managed.request(user, root)
    for alias in (root.arn.replace("arn:aws:", "arn:aws-cn:"), f"{root.arn}/a"):
        with refused("InvalidArn"):
            Managed.request(user, root, CertificateAuthorityArn=alias)
    managed = Managed.request(acm, root)
    managed.export()
    permit_renewal(root)
    root.call("delete_permission", Principal=PRINCIPAL)
    with refused("AccessDenied", "create-permission"):
        managed.call("renew_certificate")


@pytest.mark.long
def test_a_host_needs_no_permission_of_kms(acm: Client, root: Authority, connect: Connect, api: str) -> None:
    iam, managed = connect("iam"), Managed.request(acm, root)
    document = policy({"Action": "acm:ExportCertificate", "Resource": managed.arn})
    boundary = iam.create_policy(PolicyName="host", PolicyDocument=document)["Policy"]["Arn"]
    iam.create_user(UserName="host", PermissionsBoundary=boundary)
    iam.attach_user_policy(UserName="host", PolicyArn=boundary)
    host = client(api, "acm", iam.create_access_key(UserName="host")["AccessKey"])
    assert Managed(host, managed.arn).key().public_key() == managed.certificate().public_key()


@pytest.mark.long
def test_concurrent_changes_all_take_effect(acm: Client, root: Authority, crls: str) -> None:
    managed = Managed.request(acm, root)
    permit_renewal(root)
    managed.export()
    with ThreadPoolExecutor(40) as pool:
        tags = [[{"Key": str(number)}] for number in range(40)]
        list(pool.map(lambda it: managed.call("add_tags_to_certificate", Tags=it), tags))
        list(pool.map(lambda _: managed.call("renew_certificate"), range(20)))
    assert len(managed.call("list_tags_for_certificate")["Tags"]) == len(tags)
    managed.call("revoke_certificate", RevocationReason="KEY_COMPROMISE")
    assert len(root.revoked(crls)) == 21


def test_the_certificate_may_follow_its_chain(acm: Client, root: Authority) -> None:
    issuer = root.subordinate()
    members = bundle(issuer, "web.example.com")
    leaf, chain = members["Certificate"], issuer.path()
    for order in ({"Certificate": chain + leaf}, {"Certificate": chain, "CertificateChain": leaf}):
        found = Managed(acm, acm.import_certificate(**members | order)["CertificateArn"]).call("get_certificate")
        assert (found["Certificate"].encode(), found["CertificateChain"].encode()) == (leaf, chain)
