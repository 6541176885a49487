"""The certificates of Certificate Manager: requests, exports, renewal, revocation, lists and permissions."""

import base64
import datetime
import json
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from authorities import Authority, Json, csr, days, events, refused, template
from cryptography import x509
from dev_server import Client, advance, client, running
from linting import lint_certificate, lint_crl
from managed import ACTIONS, PASSPHRASE, PRINCIPAL, Managed, permit_renewal

Connect = Callable[..., Client]
DAY = datetime.timedelta(days=1)
EXPORT: Json = {"Passphrase": PASSPHRASE}


@pytest.fixture
def acm(connect: Connect) -> Client:
    return connect("acm")


@pytest.mark.parametrize(
    "algorithm",
    [
        pytest.param("RSA_2048", marks=pytest.mark.long),
        "EC_prime256v1",
        pytest.param("EC_secp384r1", marks=pytest.mark.long),
        pytest.param("EC_secp521r1", marks=pytest.mark.long),
    ],
)
def test_a_requested_certificate(acm: Client, root: Authority, algorithm: str) -> None:
    others = ["Shop.example.com", "web.example.com"]
    managed = Managed.request(acm, root, "WEB.example.com", SubjectAlternativeNames=others, KeyAlgorithm=algorithm)
    leaf, found = managed.certificate(), managed.describe()
    lint_certificate(leaf, root.certificate())
    assert leaf.not_valid_after_utc - leaf.not_valid_before_utc == 395 * DAY + datetime.timedelta(hours=1)
    expected = {
        "DomainName": "web.example.com",
        "SubjectAlternativeNames": ["web.example.com", "shop.example.com"],
        "Serial": leaf.serial_number.to_bytes(16).hex(":"),
        "Subject": "CN=web.example.com",
        "Issuer": "Root",
        "Status": "ISSUED",
        "Type": "PRIVATE",
        "KeyAlgorithm": algorithm,
        "SignatureAlgorithm": "SHA256WITHECDSA",
        "NotAfter": leaf.not_valid_after_utc,
        "CertificateAuthorityArn": root.arn,
        "RenewalEligibility": "INELIGIBLE",
    }
    assert {name: found[name] for name in expected} == expected
    assert managed.key().public_key() == leaf.public_key()
    assert managed.describe()["RenewalEligibility"] == "ELIGIBLE"


def test_a_wildcard_is_requested(acm: Client, root: Authority) -> None:
    leaf = Managed.request(acm, root, "*.Example.com").certificate()
    lint_certificate(leaf, root.certificate(), "*.example.com")
    names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert (leaf.subject.rfc4514_string(), list(names)) == ("CN=*.example.com", [x509.DNSName("*.example.com")])


def test_the_validity_fits_the_ca(acm: Client, pca: Client, root: Authority) -> None:
    issuer = root.subordinate()
    managed = Managed.request(acm, issuer)
    assert managed.certificate().not_valid_after_utc == issuer.certificate().not_valid_after_utc
    assert managed.call("get_certificate")["CertificateChain"].encode() == issuer.path()
    found = Managed.request(acm, Authority.root(pca, UsageMode="SHORT_LIVED_CERTIFICATE")).describe()
    assert 7 * DAY < found["NotAfter"] - found["NotBefore"] < 8 * DAY


@pytest.mark.long
def test_openssl_and_keytool_open_the_export(acm: Client, root: Authority, tmp_path: Path) -> None:
    exported = Managed.request(acm, root).export()
    (tmp_path / "key.pem").write_text(exported["PrivateKey"])
    (tmp_path / "chain.pem").write_text(exported["Certificate"] + exported["CertificateChain"])
    commands = f"""
        ! openssl pkey -in key.pem -passin pass:wrong &&
        openssl pkcs12 -export -in chain.pem -inkey key.pem -passin 'pass:{PASSPHRASE.decode()}' \
            -out web.p12 -passout pass:changeit &&
        keytool -list -keystore web.p12 -storepass changeit
    """
    done = subprocess.run(["sh", "-c", commands], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "PrivateKeyEntry" in done.stdout, done.stderr


def test_bad_requests_are_refused(acm: Client, pca: Client, root: Authority, connect: Connect) -> None:
    with refused("InvalidParameter", "publicly trusted"):
        acm.request_certificate(DomainName="web.example.com", ValidationMethod="DNS")
    cases: list[tuple[Json, str, str]] = [
        ({"ValidationMethod": "DNS"}, "InvalidParameter", "only to public"),
        ({"KeyAlgorithm": "RSA_1024"}, "InvalidParameter", "too weak"),
        ({"DomainName": f"{'a' * 60}.example.com"}, "InvalidParameter", "64 characters"),
        ({"SubjectAlternativeNames": ["10.0.0.10"]}, "InvalidParameter", "IP address"),
        ({"DomainName": "a b.example.com"}, "Validation", "domainName"),
        ({"Tags": [{"Key": "aws:a"}]}, "InvalidTag", "reserved"),
        ({"CertificateAuthorityArn": root.arn[:-1] + "x"}, "ResourceNotFound", "no CA"),
        ({"CertificateAuthorityArn": Authority.pending(pca, "New").arn}, "InvalidState", "PENDING_CERTIFICATE"),
    ]
    for members, code, text in cases:
        with refused(code, text):
            Managed.request(acm, root, **members)
    connect("kms").disable_key(KeyId=root.id)
    with refused("InvalidState", "is Disabled"):
        Managed.request(acm, root)
    assert acm.search_certificates()["Results"] == []


def test_an_expired_ca_neither_issues_nor_renews(tmp_path: Path, account: str) -> None:
    with running(tmp_path) as api:
        acm, root = client(api, "acm", account), Authority.pending(client(api, "acm-pca", account), "Root")
        root.install(root.issue(root.csr(), "RootCACertificate", Validity=days(9)))
        permit_renewal(root)
        managed = Managed.request(acm, root)
        managed.export()
        advance(api, 10)
        assert managed.describe()["Status"] == "EXPIRED"
        with refused("InvalidState", "EXPIRED"):
            Managed.request(acm, root)
        with refused("InvalidState", "EXPIRED"):
            managed.call("renew_certificate")


def test_a_token_repeats_only_an_identical_request(acm: Client, root: Authority) -> None:
    first, again, other = (Managed.request(acm, root, f"{it}.example.com", IdempotencyToken="t").arn for it in "aab")
    assert first == again != other


def test_bad_exports_are_refused(acm: Client, root: Authority, api: str) -> None:
    managed = Managed.request(acm, root)
    for passphrase in (b"secret\n", b"secret\r\n", "gehëim".encode()):
        with refused("Validation", "line break"):
            managed.call("export_certificate", Passphrase=passphrase)
    with refused("Validation", "Export=DISABLED"):
        Managed.request(acm, root, Options={"Export": "DISABLED"}).export()
    with refused("ResourceNotFound"):
        Managed(client(api, "acm", "799999999999"), managed.arn).export()
    with refused("InvalidArn"):
        Managed(acm, f"{managed.arn}/a").export()
    managed.call("delete_certificate")
    with refused("ResourceNotFound"):
        managed.export()


def test_renewal_needs_an_export_and_a_permission(acm: Client, root: Authority, connect: Connect) -> None:
    managed = Managed.request(acm, root, SubjectAlternativeNames=["b.example.com", "a.example.com"])
    first, names = managed.certificate(), managed.describe()["SubjectAlternativeNames"]
    with refused("Validation", "never exported"):
        managed.call("renew_certificate")
    managed.export()
    with refused("AccessDenied", "create-permission"):
        managed.call("renew_certificate")
    permit_renewal(root)
    managed.call("renew_certificate")
    second, found = managed.certificate(), managed.describe()
    lint_certificate(second, root.certificate())
    assert first.public_key() != second.public_key() == managed.key().public_key()
    assert (found["SubjectAlternativeNames"], found["RenewalSummary"]["RenewalStatus"]) == (names, "SUCCESS")
    connect("kms").disable_key(KeyId=root.id)
    with refused("InvalidState", "is Disabled"):
        managed.call("renew_certificate")


def test_a_revoked_certificate_is_neither_exported_nor_renewed(acm: Client, root: Authority, crls: str) -> None:
    direct, through_ca = Managed.request(acm, root), Managed.request(acm, root)
    permit_renewal(root)
    direct.export()
    with refused("Validation", "permanent"):
        direct.call("revoke_certificate", RevocationReason="CERTIFICATE_HOLD")
    direct.call("revoke_certificate", RevocationReason="CA_COMPROMISE")
    root.revoke(through_ca.certificate())
    assert root.revoked(crls) == {it.certificate().serial_number for it in (direct, through_ca)}
    lint_crl(root.crl(crls), root.certificate())
    for managed, reason in [(direct, "CA_COMPROMISE"), (through_ca, "KEY_COMPROMISE")]:
        assert (managed.describe()["Status"], managed.describe()["RevocationReason"]) == ("REVOKED", reason)
        with refused("Validation", "revoked"):
            managed.export()
        with refused("Conflict", "already revoked"):
            managed.call("revoke_certificate", RevocationReason="UNSPECIFIED")
    with refused("Validation", "revoked"):
        direct.call("renew_certificate")


@pytest.mark.long
def test_lists_and_searches(acm: Client, root: Authority) -> None:
    a = Managed.request(acm, root.subordinate(), "a.example.com", KeyAlgorithm="RSA_2048")
    b = Managed.request(acm, root, "b.example.com", SubjectAlternativeNames=["shop.example.org"])
    c = Managed.request(acm, root, "c.example.com", Options={"Export": "DISABLED"})
    b.call("revoke_certificate", RevocationReason="SUPERCEDED")
    letters = {a.arn: "a", b.arn: "b", c.arn: "c"}

    def paged(operation: str, member: str, request: Json) -> str:
        pages = acm.get_paginator(operation).paginate(**request, PaginationConfig={"PageSize": 1})
        return "".join(letters[it["CertificateArn"]] for page in pages for it in page[member])

    every = {"keyTypes": ["RSA_2048", "EC_prime256v1"]}
    lists: list[tuple[Json, str]] = [
        ({}, "a"),
        ({"Includes": every, "SortBy": "CREATED_AT", "SortOrder": "DESCENDING"}, "cba"),
        ({"Includes": every, "CertificateStatuses": ["REVOKED", "EXPIRED"]}, "b"),
        ({"Includes": every | {"keyUsage": ["KEY_ENCIPHERMENT"]}}, "a"),
        ({"Includes": every | {"extendedKeyUsage": ["CODE_SIGNING"]}}, ""),
        ({"Includes": every | {"exportOption": "DISABLED"}}, "c"),
        ({"CertificateKeyPairOrigins": ["CUSTOMER_PROVIDED"]}, ""),
    ]
    for request, expected in lists:
        assert paged("list_certificates", "CertificateSummaryList", request) == expected, request

    def attribute(**member: object) -> Json:
        return {"Filter": {"X509AttributeFilter": member}}

    def metadata(**member: object) -> Json:
        return {"Filter": {"AcmCertificateMetadataFilter": member}}

    end, revoked = a.describe()["NotAfter"], metadata(Status="REVOKED")
    searches: list[tuple[Json, str]] = [
        ({"Filter": {"CertificateArn": c.arn}}, "c"),
        (attribute(Subject={"CommonName": {"Value": "A.example.com", "ComparisonOperator": "EQUALS"}}), "a"),
        (attribute(Subject={"CommonName": {"Value": "example", "ComparisonOperator": "EQUALS"}}), ""),
        (attribute(SubjectAlternativeName={"DnsName": {"Value": "shop", "ComparisonOperator": "CONTAINS"}}), "b"),
        (attribute(SerialNumber=c.describe()["Serial"]), "c"),
        (attribute(KeyAlgorithm="EC_prime256v1"), "bc"),
        (attribute(KeyUsage="KEY_ENCIPHERMENT"), "a"),
        (attribute(ExtendedKeyUsage="CODE_SIGNING"), ""),
        (attribute(NotAfter={"End": end}), "a"),
        (attribute(NotAfter={"Start": end + DAY}), "bc"),
        (attribute(NotBefore={"Start": end}), ""),
        (metadata(ExportOption="DISABLED"), "c"),
        (metadata(Type="IMPORTED"), ""),
        (metadata(Exported=True), ""),
        (metadata(InUse=True), ""),
        (metadata(RenewalStatus="FAILED"), ""),
        (metadata(CertificateKeyPairOrigin="ACME"), ""),
        ({"Not": revoked}, "ac"),
        ({"And": [{"Not": revoked}, {"Or": [revoked, attribute(KeyAlgorithm="RSA_2048")]}]}, "a"),
    ]
    for statement, expected in searches:
        assert paged("search_certificates", "Results", {"FilterStatement": statement}) == expected, statement
    assert paged("search_certificates", "Results", {"SortBy": "COMMON_NAME", "SortOrder": "DESCENDING"}) == "cba"
    assert paged("search_certificates", "Results", {"SortBy": "STATUS"})[-1] == "b"
    token = acm.search_certificates(MaxResults=1)["NextToken"]
    with refused("Validation", "NextToken"):
        acm.search_certificates(NextToken=token, SortBy="NOT_AFTER")
    with refused("Validation", "at most 250"):
        acm.search_certificates(FilterStatement={"Or": [{"Or": [{"Not": revoked}] * 15}] * 15})
    with refused("InvalidArgs", "SortOrder"):
        acm.list_certificates(SortBy="CREATED_AT")


def test_policies_limit_names_and_tags(acm: Client, root: Authority, connect_user: Connect) -> None:
    condition = {
        "ForAllValues:StringLike": {"acm:DomainNames": "*.team.example"},
        "StringEquals": {"acm:CertificateKeyPairOrigin": "AWS_MANAGED"},
    }
    actions = ["acm:RequestCertificate", "acm:ExportCertificate", "acm:RevokeCertificate"]
    by_name = {"Action": actions, "Resource": "*", "Condition": condition}
    with refused("AccessDenied", "acm-pca:IssueCertificate"):
        Managed.request(connect_user("acm", by_name), root, "a.team.example")
    user = connect_user("acm", by_name, {"Action": "acm-pca:IssueCertificate", "Resource": root.arn})
    with refused("AccessDenied", "acm:RequestCertificate"):
        Managed.request(user, root, "a.team.example", SubjectAlternativeNames=["other.example"])
    tags = [{"Key": "team", "Value": "a"}]
    with refused("AccessDenied", "acm:AddTagsToCertificate"):
        Managed.request(user, root, "a.team.example", Tags=tags)
    own, other = Managed.request(user, root, "A.TEAM.example"), Managed(user, Managed.request(acm, root, Tags=tags).arn)
    revoke: Json = {"RevocationReason": "UNSPECIFIED"}
    for operation, members in [("export_certificate", EXPORT), ("revoke_certificate", revoke)]:
        own.call(operation, **members)
        with refused("AccessDenied"):
            other.call(operation, **members)
    by_tag = {"Action": "acm:*", "Resource": "*", "Condition": {"StringEquals": {"aws:ResourceTag/team": "a"}}}
    own.client = other.client = connect_user("acm", by_tag)
    other.describe()
    with refused("AccessDenied"):
        own.describe()


def test_managed_policies(root: Authority, connect: Connect, api: str) -> None:
    def holder(name: str) -> Authority:
        iam = connect("iam")
        iam.create_user(UserName=name)
        iam.attach_user_policy(UserName=name, PolicyArn=f"arn:aws:iam::aws:policy/{name}")
        return Authority(client(api, "acm-pca", iam.create_access_key(UserName=name)["AccessKey"]), root.arn)

    leaf, subordinate = "EndEntityCertificate", "SubordinateCACertificate_PathLen0"
    for name, allowed in [
        ("AWSPrivateCAFullAccess", {leaf, subordinate}),
        ("AWSPrivateCAUser", {leaf}),
        ("AWSPrivateCAPrivilegedUser", {subordinate}),
        ("AWSPrivateCAAuditor", set()),
        ("AWSPrivateCAReadOnly", set()),
    ]:
        authority = holder(name)
        authority.call("list_permissions")
        for kind in (leaf, subordinate):
            members = {"Csr": csr(), "SigningAlgorithm": root.signing, "Validity": days(1)}
            if kind in allowed:
                authority.call("issue_certificate", TemplateArn=template(kind), **members)
                continue
            with refused("AccessDenied"):
                authority.call("issue_certificate", TemplateArn=template(kind), **members)


def test_only_full_access_exports(acm: Client, root: Authority, connect: Connect, api: str) -> None:
    iam, arn = connect("iam"), Managed.request(acm, root).arn

    def seen_with(name: str) -> Managed:
        iam.create_user(UserName=name)
        iam.attach_user_policy(UserName=name, PolicyArn=f"arn:aws:iam::aws:policy/{name}")
        return Managed(client(api, "acm", iam.create_access_key(UserName=name)["AccessKey"]), arn)

    key = seen_with("AWSCertificateManagerFullAccess").key()
    for reader in map(seen_with, ("AWSCertificateManagerReadOnly", "ReadOnlyAccess")):
        assert reader.certificate().public_key() == key.public_key()
        with refused("AccessDenied", "acm:ExportCertificate"):
            reader.export()


def test_the_permission_of_a_ca(root: Authority, account: str) -> None:
    wrong: list[Json] = [{"Principal": "s3.amazonaws.com"}, {"SourceAccount": "1" * 12}, {"Actions": ACTIONS[:2]}]
    for members in wrong:
        with refused("Validation"):
            root.call("create_permission", **{"Principal": PRINCIPAL, "Actions": ACTIONS} | members)
    permit_renewal(root)
    with refused("PermissionAlreadyExists"):
        permit_renewal(root)
    [found] = root.call("list_permissions")["Permissions"]
    assert (found["Principal"], found["SourceAccount"], found["Actions"]) == (PRINCIPAL, account, ACTIONS)
    assert json.loads(found["Policy"])["Statement"][0]["Resource"] == root.arn
    root.call("delete_permission", Principal=PRINCIPAL)
    with refused("ResourceNotFound"):
        root.call("delete_permission", Principal=PRINCIPAL)


def test_keys_are_encrypted_under_the_managed_key(acm: Client, root: Authority, connect: Connect) -> None:
    managed = Managed.request(acm, root)
    managed.export()
    key = connect("kms").describe_key(KeyId="alias/aws/acm")["KeyMetadata"]["Arn"]
    for name in ("GenerateDataKey", "Decrypt"):
        [event] = events(connect("cloudtrail"), name, 1)
        assert event["requestParameters"]["encryptionContext"] == {"aws:acm:arn": managed.arn}
        assert (event["sourceIPAddress"], event["resources"][0]["ARN"]) == (PRINCIPAL, key)
    [event] = events(connect("cloudtrail"), "ExportCertificate", 1)
    assert (event["requestParameters"], event["responseElements"]) == ({"certificateArn": managed.arn}, None)


def test_days_to_expiry(acm: Client, root: Authority, connect: Connect) -> None:
    managed, now = Managed.request(acm, root), datetime.datetime.now(datetime.UTC)
    [point] = connect("cloudwatch").get_metric_statistics(
        Namespace="AWS/CertificateManager",
        MetricName="DaysToExpiry",
        Dimensions=[{"Name": "CertificateArn", "Value": managed.arn}],
        StartTime=now - DAY / 2,
        EndTime=now + DAY / 2,
        Period=86400,
        Statistics=["Minimum"],
    )["Datapoints"]
    assert point["Minimum"] == 394


def test_name_constraints_apply(acm: Client, pca: Client, root: Authority) -> None:
    constraints = x509.NameConstraints([x509.DNSName("example.org")], None)
    child = Authority.pending(pca, "Child", CertificateAuthorityType="SUBORDINATE")
    value = base64.b64encode(constraints.public_bytes()).decode()
    extensions = {"CustomExtensions": [{"ObjectIdentifier": "2.5.29.30", "Value": value, "Critical": True}]}
    kind = "SubordinateCACertificate_PathLen0_APIPassthrough"
    child.install(root.issue(child.csr(), kind, ApiPassthrough={"Extensions": extensions}), root.path())
    Managed.request(acm, child, "web.example.org")
    with refused("InvalidArgs", "web.example.com"):
        Managed.request(acm, child)
