"""The errors and states on which Terraform and the SDKs' waiters retry or succeed."""

from collections.abc import Callable

import pytest
from authorities import Authority, Endpoint, csr, days, refused
from dev_server import Client

CANNOT_ISSUE = "The certificate authority is not in a valid state for issuing certificates"
CANNOT_UPDATE = "The certificate authority must be in the ACTIVE or DISABLED state to be updated"
ONCE = {"WaiterConfig": {"MaxAttempts": 1}}


def test_a_ca_without_its_certificate(pca: Client) -> None:
    pending = Authority.pending(pca, "Pending")
    with refused("InvalidState", f"{CANNOT_ISSUE}. The CA {pending.arn} is PENDING_CERTIFICATE"):
        pending.issue()
    with refused("InvalidState", CANNOT_UPDATE):
        pending.call("update_certificate_authority", Status="DISABLED")
    with refused("InvalidState", "is not in the correct state to have a certificate signing request"):
        pending.path()


def test_an_active_ca(root: Authority) -> None:
    with refused("InvalidRequest", "Self-signed certificate can not be revoked"):
        root.revoke(root.certificate())
    with refused("InvalidState", "The certificate authority is not in a valid state for deletion"):
        root.call("delete_certificate_authority")
    with refused("Validation", "The certificate validity specified exceeds the certificate authority validity"):
        root.issue(Validity=days(3651))


def test_a_subordinate_whose_certificate_terraform_is_replacing(root: Authority) -> None:
    subordinate = root.subordinate()
    root.revoke(subordinate.certificate())
    with refused("InvalidState", CANNOT_ISSUE):
        subordinate.issue()


def test_a_disabled_and_a_deleted_ca(root: Authority) -> None:
    request, issued = root.csr(), root.issue()
    root.call("update_certificate_authority", Status="DISABLED")
    with refused("InvalidState", CANNOT_ISSUE):
        root.issue()
    with refused("InvalidState", CANNOT_ISSUE):
        root.issue(request, "RootCACertificate")
    root.call("delete_certificate_authority")
    with refused("InvalidState", CANNOT_ISSUE):
        root.issue()
    with refused("InvalidState", "The certificate authority is in the DELETED state"):
        root.call("list_tags")
    with refused("InvalidState", "is not in the correct state to have issued certificates"):
        root.call("get_certificate", CertificateArn=f"{root.arn}/certificate/{issued.serial_number:x}")


def test_the_waiters_of_private_ca(pca: Client, root: Authority) -> None:
    authority = {"CertificateAuthorityArn": root.arn}
    pca.get_waiter("certificate_authority_csr_created").wait(**authority, **ONCE)
    issued = root.call("issue_certificate", Csr=csr(), SigningAlgorithm=root.signing, Validity=days(1))
    pca.get_waiter("certificate_issued").wait(**authority, CertificateArn=issued["CertificateArn"], **ONCE)


@pytest.mark.long
@pytest.mark.parametrize(("kind", "ready"), [("endpoint", "active"), ("domain_validation", "validated")])
def test_the_waiters_of_acm(connect: Callable[[str], Client], root: Authority, kind: str, ready: str) -> None:
    acm = connect("acm")
    endpoint = Endpoint(acm, connect("iam"), root)
    arn = {"AcmeEndpointArn": endpoint.arn} if kind == "endpoint" else {"AcmeDomainValidationArn": endpoint.domain}
    acm.get_waiter(f"acme_{kind}_{ready}").wait(**arn, **ONCE)
    getattr(acm, f"delete_acme_{kind}")(**arn)
    acm.get_waiter(f"acme_{kind}_deleted").wait(**arn, **ONCE)
