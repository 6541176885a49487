"""A revocation that succeeds takes effect, and what has expired or is deleted stops working."""

import subprocess
import time
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

from acme_client import Account, fetch
from authorities import Authority, Endpoint, csr, days, pem, refused
from cryptography.hazmat.primitives.serialization import Encoding
from dev_server import Client, advance, client, running
from external_authority import External, subordinate

Connect = Callable[..., Client]


def revoke(authority: Authority, serial: str) -> None:
    authority.call("revoke_certificate", CertificateSerial=serial, RevocationReason="KEY_COMPROMISE")


def test_the_wrong_authority_names_the_right_one(root: Authority, api: str, account: str, crls: str) -> None:
    issuer, remote = root.subordinate(), Authority.root(client(api, "acm-pca", account, "eu-west-1"))
    for wrong, right, certificate in [
        (root, issuer, issuer.issue()),
        (root, remote, remote.issue()),
        (issuer, root, issuer.certificate()),
    ]:
        for prefix in ("", "unrecorded:"):
            with refused("ResourceNotFound", f"Revoke it at {right.arn}."):
                revoke(wrong, f"{prefix}{certificate.serial_number:X}")
        assert certificate.serial_number not in wrong.revoked(crls)
        right.revoke(certificate)
        assert certificate.serial_number in right.revoked(crls)


def test_the_right_authority_is_named_only_to_a_caller_who_may_know_it(root: Authority, connect_user: Connect) -> None:
    issuer = root.subordinate()
    serial, revoking = f"unrecorded:{issuer.issue().serial_number:x}", "acm-pca:RevokeCertificate"
    for action, text in [
        ("acm-pca:ListTags", "Revoke it at its issuer, another CA of this account."),
        ("acm-pca:DescribeCertificateAuthority", issuer.arn),
        (revoking, issuer.arn),
    ]:
        user = connect_user(
            "acm-pca", {"Action": revoking, "Resource": root.arn}, {"Action": action, "Resource": issuer.arn}
        )
        with refused("ResourceNotFound", text):
            revoke(Authority(user, root.arn), serial)


def test_an_unrecorded_revocation_without_effect_is_refused(root: Authority, pca: Client, crls: str) -> None:
    own = External.root().certify(issuer := subordinate(pca))
    with refused("ResourceNotFound", "own chain"):
        revoke(issuer, f"unrecorded:{own.serial_number:x}")
    serial = root.issue().serial_number
    with refused("ResourceNotFound", f"Pass it in hexadecimal: {serial:x}"):
        revoke(root, f"unrecorded:{serial}")
    settings = root.describe()["RevocationConfiguration"]
    root.call("update_certificate_authority", RevocationConfiguration={"CrlConfiguration": {"Enabled": False}})
    with refused("InvalidState", "publishes no CRL"):
        revoke(root, "unrecorded:01")
    root.call("update_certificate_authority", RevocationConfiguration=settings)
    revoke(root, "unrecorded:01")
    assert root.revoked(crls) == {1}


def test_a_client_with_a_slow_clock_accepts_the_crl(root: Authority, crls: str, tmp_path: Path) -> None:
    good, bad = root.issue(), root.issue()
    root.revoke(bad)
    crl = root.crl(crls)
    assert crl.next_update_utc == crl.last_update_utc + timedelta(days=7, hours=1)
    for name, content in [("root", root.path()), ("good", pem(good)), ("bad", pem(bad)), ("crl", pem(crl))]:
        (tmp_path / name).write_bytes(content)
    for lag in (30, 50 * 60):
        command = f"openssl verify -attime {int(time.time()) - lag} -crl_check -CRLfile crl -CAfile root good bad"
        done = subprocess.run(command.split(), cwd=tmp_path, capture_output=True, text=True, check=False)
        assert "good: OK" in done.stdout and "certificate revoked" in done.stderr, done


def test_a_deletion_in_the_wrong_region_is_refused(root: Authority, connect: Connect, api: str, account: str) -> None:
    endpoint = Endpoint(connect("acm"), connect("iam"), root)
    elsewhere = client(api, "acm", account, "eu-west-1")
    for operation, members in [
        ("delete_acme_domain_validation", {"AcmeDomainValidationArn": endpoint.domain}),
        ("delete_acme_external_account_binding", {"AcmeExternalAccountBindingArn": endpoint.binding}),
        ("delete_acme_endpoint", {"AcmeEndpointArn": endpoint.arn}),
    ]:
        with refused("Validation", f"{account} in us-east-1"):
            getattr(elsewhere, operation)(**members)
        for _ in range(2):
            getattr(endpoint.acm, operation)(**members)
    assert fetch(endpoint.url).status == 404


def test_authorities_bindings_and_orders_expire_with_domain_time(tmp_path: Path) -> None:
    with running(tmp_path, "--acme", "127.0.0.1:0") as api:
        pca, acm, iam = (client(api, service, "test") for service in ("acm-pca", "acm", "iam"))
        root = Authority.pending(pca, "Root")
        root.install(short := root.issue(root.csr(), "RootCACertificate", Validity=days(9)))
        endpoint = Endpoint(acm, iam, root)

        def bind() -> tuple[str, str]:
            members = {"AcmeEndpointArn": endpoint.arn, "RoleArn": endpoint.role_arn, "Expiration": days(1)}
            created = acm.create_acme_external_account_binding(**members)["ExternalAccountBinding"]
            named = {"AcmeExternalAccountBindingArn": created["AcmeExternalAccountBindingArn"]}
            found = acm.get_acme_external_account_binding_credentials(**named)
            return found["KeyId"], found["MacKey"]

        account, credentials = endpoint.account(), bind()
        order = account.order("web.example.com")
        advance(api, 2)
        assert Account(endpoint.url).register(*credentials).problem == "unauthorized"
        assert Account(endpoint.url).register(*bind()).status == 201
        # The sweep may already have deleted the order.
        assert account.finalize(order, csr(encoding=Encoding.DER)).status in (403, 404)
        advance(api, 8)
        assert account.order("web.example.com").status == 503
        with refused("InvalidState", "EXPIRED"):
            root.issue()
        with refused("MalformedCertificate", "expired"):
            root.install(short)


def test_an_unrelated_authority_cannot_revoke_an_imported_certificate(root: Authority, pca: Client) -> None:
    external = External.root()
    external.serial = 0x1000
    for certificate in (external.certify(subordinate(pca)), external.path[0]):
        with refused("ResourceNotFound", "in the chain of another CA"):
            revoke(root, f"unrecorded:{certificate.serial_number:x}")
