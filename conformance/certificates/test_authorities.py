"""The life cycle of a CA, and the protection of its key."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from acme_client import fetch
from authorities import Authority, Json, days, key_usage, new_key, pem, policy, refused, template
from botocore.awsrequest import AWSPreparedRequest
from botocore.config import Config
from botocore.session import get_session
from cluster import until
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from dev_server import Client, advance, client, running
from linting import lint_crl
from pages import free_ports

Connect = Callable[..., Client]
EVERYTHING = {"Action": "*", "Resource": "*"}
SIGNING = {"Message": b"anything", "SigningAlgorithm": "ECDSA_SHA_256"}


@pytest.mark.parametrize(("protocol", "media"), [("json", "x-amz-json-1.1"), ("smithy-rpc-v2-cbor", "cbor")])
def test_both_protocols(api: str, account: str, protocol: str, media: str) -> None:
    def check(request: AWSPreparedRequest, **_: object) -> None:
        assert request.headers["Content-Type"] == f"application/{media}".encode()

    session = get_session()
    session.get_component("data_loader").load_service_model("acm-pca", "service-2", None)["metadata"].update(
        protocol=protocol, protocols=[protocol]
    )
    keys = {"aws_access_key_id": account, "aws_secret_access_key": "test"}
    config = Config(retries={"total_max_attempts": 1})
    pca = session.create_client("acm-pca", "us-east-1", endpoint_url=api, config=config, **keys)
    pca.meta.events.register("before-send", check)
    root = Authority.root(pca)
    assert root.describe()["NotAfter"] == root.certificate().not_valid_after_utc
    assert int(root.describe()["Serial"], 16) == root.certificate().serial_number
    with refused("MalformedCSR", "exactly one"):
        root.issue(b"text")


def test_nobody_signs_with_the_key(root: Authority, connect: Connect, connect_user: Connect, account: str) -> None:
    kms, user = connect("kms"), connect_user("kms", {"Action": "*", "Resource": "*"})
    kms.create_alias(AliasName="alias/ca", TargetKeyId=root.id)

    def check(**more: object) -> None:
        for caller in (kms, user):
            for name in (root.id, "alias/ca"):
                with refused("AccessDenied", "key of a certificate authority"):
                    caller.sign(KeyId=name, **SIGNING, **more)

    check()
    kms.put_key_policy(KeyId=root.id, Policy=policy({"Principal": "*", "Action": "*", "Resource": "*"}))
    check()
    grantee = f"arn:aws:iam::{account}:user/user0"
    check(GrantTokens=[kms.create_grant(KeyId=root.id, GranteePrincipal=grantee, Operations=["Sign"])["GrantToken"]])
    key = kms.describe_key(KeyId=root.id)["KeyMetadata"]["Arn"]
    with refused("AccessDenied"):
        client(kms.meta.endpoint_url, "kms", "999999999999").sign(KeyId=key, **SIGNING)
    root.issue()
    assert kms.get_key_last_usage(KeyId=root.id)["KeyLastUsage"]["Operation"] == "Sign"
    root.call("update_certificate_authority", Status="DISABLED")
    root.call("delete_certificate_authority")
    check()


def test_disabling_the_key_stops_signing(root: Authority, connect: Connect, crls: str) -> None:
    kms, leaf = connect("kms"), root.issue()
    before = root.crl(crls)
    kms.disable_key(KeyId=root.id)
    with refused("InvalidState", "is Disabled"):
        root.issue()
    root.revoke(leaf)
    assert root.crl(crls) == before
    kms.enable_key(KeyId=root.id)
    root.issue()
    assert root.revoked(crls) == {leaf.serial_number}


def naming(key: str) -> list[Json]:
    return [{"Key": "strongroom:key", "Value": key}]


def test_an_existing_key_is_adopted(pca: Client, connect: Connect, connect_user: Connect) -> None:
    def create(**more: object) -> str:
        return str(kms.create_key(KeyUsage="SIGN_VERIFY", **{"KeySpec": "ECC_NIST_P256"} | more)["KeyMetadata"]["Arn"])

    kms = connect("kms")
    key = create()
    for action in ("kms:Sign", "kms:PutKeyPolicy", "kms:ScheduleKeyDeletion"):
        denial = {"Effect": "Deny", "Action": action, "Resource": "*"}
        with refused("AccessDenied", action):
            Authority.pending(connect_user("acm-pca", EVERYTHING, denial), "Root", Tags=naming(key))
    kms.sign(KeyId=key, **SIGNING)
    root = Authority.root(pca, Tags=naming(key))
    assert kms.get_public_key(KeyId=key)["PublicKey"][-64:] in root.certificate().tbs_certificate_bytes
    with refused("AccessDenied"):
        kms.sign(KeyId=key, **SIGNING)
    for other, text in [(key, "already"), (create(MultiRegion=True), "single"), (create(KeySpec="ECC_NIST_P384"), "")]:
        with refused("InvalidArgs", text):
            Authority.pending(pca, "Second", Tags=naming(other))
    for operation in ("tag_certificate_authority", "untag_certificate_authority"):
        with refused("InvalidTag", "reserved"):
            root.call(operation, Tags=naming(key))


def test_only_an_unused_authority_releases_its_key(tmp_path: Path) -> None:
    with running(tmp_path) as endpoint:
        pca, kms = (client(endpoint, service, "test") for service in ("acm-pca", "kms"))
        key = kms.create_key(KeyUsage="SIGN_VERIFY", KeySpec="ECC_NIST_P256")["KeyMetadata"]["Arn"]
        unused = Authority.pending(pca, "Root", Tags=naming(key))
        unused.call("delete_certificate_authority")
        kms.sign(KeyId=key, **SIGNING)
        with refused("InvalidState", "released"):
            unused.call("restore_certificate_authority")
        used = Authority.pending(pca, "Root", Tags=naming(key))
        used.issue(used.csr(), "RootCACertificate")
        used.call("delete_certificate_authority", PermanentDeletionTimeInDays=7)
        advance(endpoint, 8)

        def adopt() -> Authority | None:
            try:
                return Authority.pending(pca, "Root", Tags=naming(key))
            except pca.exceptions.InvalidArgsException:
                return None

        # The key has been that of a CA, so its successor does not release it either.
        successor = until(adopt, bool)
        assert successor
        successor.call("delete_certificate_authority")
        with refused("AccessDenied", "key of a certificate authority"):
            kms.sign(KeyId=key, **SIGNING)


def test_an_unrecorded_certificate_is_revoked(root: Authority, crls: str) -> None:
    def revoke(serial: str) -> None:
        root.call("revoke_certificate", CertificateSerial=f"unrecorded:{serial}", RevocationReason="SUPERSEDED")

    serials = {1, 0xABC, 2**128 - 1, 2**159 - 1, root.issue().serial_number}
    for serial in serials:
        revoke(f"{serial:X}")
    with refused("RequestAlreadyProcessed"):
        revoke("00:0a:bc")
    for bad in ("", "0", "xy", "-1", "ff" * 20):
        with refused("InvalidRequest", "hexadecimal"):
            revoke(bad)
    with refused("InvalidRequest", "root"):
        revoke(f"{root.certificate().serial_number:x}")
    assert root.revoked(crls) == serials
    lint_crl(root.crl(crls), root.certificate())


def test_policies_see_the_template_and_the_tags(root: Authority, connect_user: Connect, api: str) -> None:
    root.call("tag_certificate_authority", Tags=[{"Key": "team", "Value": "web"}])
    wanted = {"acm-pca:TemplateArn": template("EndEntityCertificate"), "aws:ResourceTag/team": "web"}
    issuing = {"Action": "acm-pca:IssueCertificate", "Resource": root.arn, "Condition": {"StringEquals": wanted}}
    with refused("AccessDenied", "acm-pca:GetCertificate"):
        Authority(connect_user("acm-pca", issuing), root.arn).issue()
    user = Authority(connect_user("acm-pca", issuing, {"Action": "acm-pca:Get*", "Resource": "*"}), root.arn)
    user.issue()
    with refused("AccessDenied"):
        user.issue(kind="SubordinateCACertificate_PathLen0")
    root.call("untag_certificate_authority", Tags=[{"Key": "team"}])
    with refused("AccessDenied"):
        user.issue()
    with refused("ResourceNotFound"):
        Authority(client(api, "acm-pca", "999999999999"), root.arn).issue()


def test_states(pca: Client, crls: str) -> None:
    root = Authority.pending(pca, "Root", IdempotencyToken="once")
    assert Authority.pending(pca, "Root", IdempotencyToken="once").arn == root.arn
    with refused("InvalidState", "PENDING_CERTIFICATE"):
        root.issue()
    root.install(root.issue(root.csr(), "RootCACertificate", Validity=days(9)))
    leaf = root.issue()
    with refused("InvalidState", "ACTIVE"):
        root.call("delete_certificate_authority")
    root.call("update_certificate_authority", Status="DISABLED")
    for request, kind in [(None, None), (root.csr(), "RootCACertificate")]:
        with refused("InvalidState", "DISABLED"):
            root.issue(request, kind)
    root.revoke(leaf)
    assert root.revoked(crls) == {leaf.serial_number}
    root.call("delete_certificate_authority")
    assert (root.describe()["Status"], fetch(root.crl_url(crls)).status) == ("DELETED", 404)
    root.call("restore_certificate_authority")
    root.call("update_certificate_authority", Status="ACTIVE")
    root.issue()


@pytest.mark.long
def test_an_expired_root_is_renewed(tmp_path: Path, account: str) -> None:
    with running(tmp_path) as api:
        root = Authority.pending(client(api, "acm-pca", account), "Root")
        root.install(root.issue(root.csr(), "RootCACertificate", Validity=days(1)))
        expired = root.certificate()
        advance(api, 2)
        assert root.describe()["Status"] == "EXPIRED"
        with refused("InvalidState", "EXPIRED"):
            root.issue()
        root.install(root.issue(root.csr(), "RootCACertificate", Validity=days(9)))
        root.issue().verify_directly_issued_by(expired)


def test_bad_imports_are_refused(root: Authority, pca: Client) -> None:
    child = Authority.pending(pca, "Child", CertificateAuthorityType="SUBORDINATE")
    kind, chain = "SubordinateCACertificate_PathLen0_APIPassthrough", root.path()
    good, last = root.issue(child.csr(), kind), root.subordinate()

    def forged(issuer: x509.Certificate, key: ec.EllipticCurvePrivateKey, is_authority: bool) -> x509.Certificate:
        now = datetime.now(UTC)
        builder = x509.CertificateBuilder(issuer.subject, good.subject, good.public_key(), 1, now, now + timedelta(1))
        return builder.add_extension(x509.BasicConstraints(is_authority, None), True).sign(key, hashes.SHA256())

    renamed = root.issue(child.csr(), kind, ApiPassthrough={"Subject": {"CommonName": "Other"}})
    for certificate, above, code, text in [
        (good, None, "InvalidRequest", "needs a CertificateChain"),
        (last.certificate(), chain, "CertificateMismatch", "another key"),
        (renamed, chain, "CertificateMismatch", "subject"),
        (good, Authority.root(pca).path(), "MalformedCertificate", "signature"),
        (good, chain + chain, "MalformedCertificate", "self-signed"),
        (good, b"text", "MalformedCertificate", "CertificateChain must be"),
        (forged(root.certificate(), new_key(), False), chain, "MalformedCertificate", "not a CA"),
        (forged(last.certificate(), new_key(), True), last.path(), "MalformedCertificate", "signature of CN=Child"),
    ]:
        with refused(code, text):
            child.install(certificate, above)
    assert child.describe()["Status"] == "PENDING_CERTIFICATE"
    child.install(good, chain.replace(b"\n", b"\r\n"))
    assert child.path() == pem(good) + chain


def test_unsupported_settings_are_refused(pca: Client, connect: Connect) -> None:
    def crl(**members: object) -> Json:
        return {"RevocationConfiguration": {"CrlConfiguration": {"Enabled": True} | members}}

    cases: list[tuple[Json, str]] = [
        ({"key": "ML_DSA_65", "signing": "ML_DSA_65"}, "ML_DSA_65"),
        ({"signing": "SHA256WITHRSA"}, "does not suit"),
        ({"KeyStorageSecurityStandard": "FIPS_140_2_LEVEL_3_OR_HIGHER"}, "not certified"),
        ({"RevocationConfiguration": {"OcspConfiguration": {"Enabled": True}}}, "OCSP"),
        (crl(), "CustomCname"),
        (crl(CustomCname="http://a.example"), "CustomCname"),
        (crl(CustomCname="a.example:port"), "CustomCname"),
        (crl(CustomCname="a.example", S3BucketName="bucket"), "S3"),
        (crl(CustomCname="a.example", CrlType="PARTITIONED"), "Partitioned"),
    ]
    for members, text in cases:
        with refused("InvalidArgs", text):
            Authority.pending(pca, "Root", **members)
    assert not pca.list_certificate_authorities()["CertificateAuthorities"]
    assert not connect("kms").list_keys()["Keys"]


def test_lists_have_pages(pca: Client) -> None:
    tags = [{"Key": key, "Value": "1"} for key in "abc"]
    created = [Authority.pending(pca, name, Tags=tags).arn for name in "abc"]
    one = {"PaginationConfig": {"PageSize": 1}}
    listed = pca.get_paginator("list_certificate_authorities").paginate(**one).build_full_result()
    assert sorted(it["Arn"] for it in listed["CertificateAuthorities"]) == sorted(created)
    pages = pca.get_paginator("list_tags").paginate(CertificateAuthorityArn=created[0], **one)
    assert [page["Tags"] for page in pages] == [[tag] for tag in tags]


@pytest.mark.long
def test_revocation_reasons_and_errors(root: Authority, crls: str) -> None:
    lint_crl(empty := root.crl(crls), root.certificate())
    reasons = root.client.meta.service_model.shape_for("RevocationReason").enum
    for reason in reasons:
        root.revoke(leaf := root.issue(), reason)
    crl = root.crl(crls)
    lint_crl(crl, root.certificate())
    assert len({tuple(it.value for it in entry.extensions) for entry in crl}) == len(reasons)
    first, second = (it.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number for it in (empty, crl))
    assert first < second and root.crl(crls) == crl
    with_colons = leaf.serial_number.to_bytes(16).hex(":")
    for serial, code in [(with_colons, "RequestAlreadyProcessed"), ("ab" * 16, "ResourceNotFound")]:
        with refused(code):
            root.call("revoke_certificate", CertificateSerial=serial, RevocationReason="SUPERSEDED")
    with refused("InvalidRequest", "root"):
        root.revoke(root.certificate())
    assert [fetch(f"{crls}/crl/a.crl").status, fetch(root.crl_url(crls), "POST").status] == [404, 405]


@pytest.mark.long
def test_expired_records_and_deleted_authorities_go_away(tmp_path: Path, pass_days: Callable[[str, int], None]) -> None:
    [port] = free_ports(1)
    crls = f"http://127.0.0.1:{port}"
    with running(tmp_path, "--crl", f"127.0.0.1:{port}") as endpoint:
        pca, kms = (client(endpoint, service, "test") for service in ("acm-pca", "kms"))
        root, deleted = Authority.root(pca), Authority.pending(pca, "Deleted")
        short, long = root.issue(Validity=days(1)), root.issue(Validity=days(99))
        root.revoke(short, "SUPERSEDED")
        deleted.call("delete_certificate_authority", PermanentDeletionTimeInDays=7)
        pass_days(endpoint, 9)
        root.revoke(long)
        assert root.revoked(crls) == {long.serial_number}
        with refused("ResourceNotFound"):
            deleted.call("restore_certificate_authority")
        until(lambda: kms.describe_key(KeyId=deleted.id)["KeyMetadata"], lambda it: it["KeyState"] == "PendingDeletion")
        pass_days(endpoint, 23)

        def is_stored(certificate: x509.Certificate) -> bool:
            try:
                root.call("get_certificate", CertificateArn=f"{root.arn}/certificate/{certificate.serial_number:x}")
            except pca.exceptions.ResourceNotFoundException:
                return False
            return True

        until(lambda: is_stored(short), lambda found: not found)
        assert is_stored(long)


def test_the_development_clock_drops_no_revocation(tmp_path: Path) -> None:
    [port] = free_ports(1)
    with running(tmp_path, "--crl", f"127.0.0.1:{port}") as endpoint:
        root = Authority.root(client(endpoint, "acm-pca", "test"))
        before, after = root.issue(Validity=days(1)), root.issue(Validity=days(1))
        root.revoke(before)
        advance(endpoint, 90)
        root.revoke(after)
        assert root.revoked(f"http://127.0.0.1:{port}") == {before.serial_number, after.serial_number}


@pytest.mark.long
def test_a_long_lived_crl_drops_an_entry_30_days_after_it_expires(
    tmp_path: Path, pass_days: Callable[[str, int], None]
) -> None:
    [port] = free_ports(1)
    crls, settings = f"http://127.0.0.1:{port}", {"Enabled": True, "CustomCname": "a.example", "ExpirationInDays": 365}
    with running(tmp_path, "--crl", f"127.0.0.1:{port}") as endpoint:
        root = Authority.root(
            client(endpoint, "acm-pca", "test"), RevocationConfiguration={"CrlConfiguration": settings}
        )
        short, long = root.issue(Validity=days(1)), root.issue(Validity=days(99))
        root.revoke(short, "SUPERSEDED")
        assert root.revoked(crls) == {short.serial_number}
        pass_days(endpoint, 32)
        root.revoke(long)
        assert root.revoked(crls) == {long.serial_number}


def test_csr_extensions_and_an_omitted_distribution_point(pca: Client, crls: str) -> None:
    access = {"AccessMethod": {"AccessMethodType": "CA_REPOSITORY"}, "AccessLocation": {"DnsName": "a.example"}}
    usage = {"KeyAgreement": True, "EncipherOnly": True, "DecipherOnly": True}
    configuration = {"KeyAlgorithm": "EC_prime256v1", "SigningAlgorithm": "SHA256WITHECDSA", "Subject": {"Title": "a"}}
    crl = {"Enabled": True, "CrlDistributionPointExtensionConfiguration": {"OmitExtension": True}}
    root = Authority.root(
        pca,
        CertificateAuthorityConfiguration=configuration
        | {"CsrExtensions": {"KeyUsage": usage, "SubjectInformationAccess": [access]}},
        RevocationConfiguration={"CrlConfiguration": crl},
    )
    location = x509.AccessDescription(x509.oid.SubjectInformationAccessOID.CA_REPOSITORY, x509.DNSName("a.example"))
    assert [it.value for it in x509.load_pem_x509_csr(root.csr()).extensions] == [
        x509.BasicConstraints(True, None),
        key_usage("key_agreement", "encipher_only", "decipher_only"),
        x509.SubjectInformationAccess([location]),
    ]
    assert x509.CRLDistributionPoints.oid not in {it.oid for it in root.issue().extensions}
    assert not root.revoked(crls)
