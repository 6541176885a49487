"""Managed renewal needs no operator, and announces what stops it."""

import base64
import json
import pathlib
from collections.abc import Iterator

import pytest
from audit_failures import expect_failure
from authorities import Authority, csr, days, events, new_key, pem
from cryptography.hazmat.primitives.asymmetric import ec
from managed import PASSPHRASE, Managed, permit_renewal, private_pem
from moved_clock import MovedClock
from segment_files import read_plain
from watched import DevServer

DAY = 86400
FAILED = "certificate_renewal_failed"


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevServer]:
    with DevServer(tmp_path_factory.mktemp("u")).running() as server:
        yield server


@pytest.mark.long
def test_renewal_is_announced_until_it_succeeds(server: DevServer) -> None:
    authority, kms = Authority.pending(server.connect("acm-pca"), "Root"), server.connect("kms")
    managed = Managed.due_soon(server.connect("acm"), authority)
    first = managed.certificate()
    assert managed.arn in server.watch.wait_for(FAILED, "create-permission")["cause"]
    managed.wait_for_renewal("FAILED", "PCA_ACCESS_DENIED")
    kms.disable_key(KeyId=authority.id)
    permit_renewal(authority)
    server.restart()
    server.watch.wait_for(FAILED, "is Disabled")
    managed.wait_for_renewal("FAILED", "PCA_INVALID_STATE")
    assert managed.certificate() == first
    kms.enable_key(KeyId=authority.id)
    server.watch.wait_for_absence(FAILED)
    managed.wait_for_renewal("SUCCESS")
    assert first.public_key() != managed.certificate().public_key() == managed.key().public_key()
    recorded = events(server.connect("cloudtrail"), "RenewCertificate", 3)
    assert {it.get("errorCode") for it in recorded} == {"AccessDenied", "InvalidStateException", None}
    expect_failure(server.data, "RenewCertificate", "InvalidStateException")


@pytest.mark.long
def test_renewal_begins_60_days_ahead_and_needs_a_ca_that_lasts(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    server, clock = DevServer(tmp_path_factory.mktemp("u")), MovedClock(tmp_path_factory.mktemp("c"))
    server.program = clock.program
    clock.set_ahead(0)
    clock.sign_requests(monkeypatch)
    with server.running():
        acm, pca = server.connect("acm"), server.connect("acm-pca")
        root, expiring, later = Authority.root(pca), Authority.pending(pca, "Old"), Authority.pending(pca, "Later")
        for authority, count in [(expiring, 380), (later, 392)]:
            authority.install(authority.issue(authority.csr(), "RootCACertificate", Validity=days(count)))
        stuck, due, unexported = (Managed.request(acm, it) for it in (expiring, later, later))
        early = Managed.request(acm, root)
        later.install(later.issue(later.csr(), "RootCACertificate", Validity=days(3650)))
        for managed, authority in [(stuck, expiring), (due, later), (early, root)]:
            permit_renewal(authority)
            managed.export()
        clock.set_ahead(334 * DAY)
        server.watch.wait_for("clocks_disagree", "ahead")
        server.operate("domain", "confirm-clock")
        server.watch.wait_for(FAILED, "expires no later than the certificate")
        stuck.wait_for_renewal("FAILED", "PCA_INVALID_DURATION")
        due.wait_for_renewal("SUCCESS")
        assert "RenewalSummary" not in early.describe() | unexported.describe()
        # A restore from before the first export leaves the same state.
        assert unexported.arn in server.watch.wait_for(FAILED, "no export is recorded")["cause"]
        unexported.export()
        unexported.wait_for_renewal("SUCCESS")
        stuck.call("delete_certificate")
        server.watch.wait_for_absence(FAILED)


def test_an_imported_certificate_is_announced_and_no_key_is_on_disk(server: DevServer) -> None:
    acm, root, key = server.connect("acm"), Authority.root(server.connect("acm-pca")), new_key()

    def members(count: int) -> dict[str, bytes]:
        return {"Certificate": pem(root.issue(csr(key=key), Validity=days(count))), "PrivateKey": private_pem(key)}

    managed = Managed(acm, acm.import_certificate(**members(29))["CertificateArn"])
    server.watch.wait_for("imported_certificate_expiring", managed.arn)
    managed.call("import_certificate", **members(31))
    server.watch.wait_for_absence("imported_certificate_expiring")

    generated = Managed.request(acm, root).key()
    assert isinstance(generated, ec.EllipticCurvePrivateKey)
    counts = {"ImportCertificate": 2, "RequestCertificate": 1, "ExportCertificate": 1}
    recorded = json.dumps([events(server.connect("cloudtrail"), *it) for it in counts.items()]).encode()
    server.stop()
    secrets = [PASSPHRASE, base64.b64encode(PASSPHRASE)[:16], base64.b64encode(private_pem(key))[60:120]]
    for it in (key, generated):
        secrets += [it.private_numbers().private_value.to_bytes(32), private_pem(it).splitlines()[2]]
    assert [secret for secret in secrets if secret in recorded] == []
    files = [path for path in pathlib.Path(server.folder).rglob("*") if path.is_file()]
    assert {"store.db", "server.log"} <= {path.name for path in files}
    assert [path for path in files if any(secret in read_plain(path) for secret in secrets)] == []
