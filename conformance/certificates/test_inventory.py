"""The inventory of issued certificates, through the API and the command line."""

import json
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from access_api import AccessApi
from authorities import Authority, Endpoint, csr, days, obtain, policy, refused
from cluster import until
from cryptography import x509
from dev_server import Client, advance, client, running
from linting import lint_certificate
from pages import Shell

Connect = Callable[[str], Client]
DAY = 86_400


def serial(certificate: x509.Certificate) -> str:
    return f"{certificate.serial_number:x}"


def found(api: AccessApi, authority: Authority, **filters: object) -> list[str]:
    """Returns the serial numbers of all pages."""
    serials: list[str] = []
    while True:
        page = api.list_issued_certificates(CertificateAuthorityArn=authority.arn, **filters)
        serials += (it["Serial"] for it in page["Certificates"])
        if "NextMarker" not in page:
            return serials
        filters["Marker"] = page["NextMarker"]


@pytest.fixture
def inventory(api: str, account: str) -> AccessApi:
    return AccessApi(api, account)


def test_every_route_is_listed_when_the_call_returns(root: Authority, inventory: AccessApi, connect: Connect) -> None:
    expected = [serial(root.certificate())]
    assert found(inventory, root) == expected
    expected.insert(0, serial(root.subordinate().certificate()))
    account = Endpoint(connect("acm"), connect("iam"), root).account()
    expected.insert(0, serial(obtain(account)[0]))
    expected.insert(0, serial(leaf := root.issue()))
    assert found(inventory, root) == expected
    root.revoke(leaf)
    direct, ordered, below, own = inventory.list_issued_certificates(CertificateAuthorityArn=root.arn)["Certificates"]
    assert abs(direct.pop("RevokedAt") - time.time()) < 300
    assert direct == {
        "CertificateArn": f"{root.arn}/certificate/{serial(leaf)}",
        "Serial": serial(leaf),
        "Subject": "CN=web.example.com",
        "SubjectAlternativeNames": ["DNS:web.example.com"],
        "IsCertificateAuthority": False,
        "IsSelfSigned": False,
        "State": "REVOKED",
        "NotBefore": leaf.not_valid_before_utc.timestamp(),
        "NotAfter": leaf.not_valid_after_utc.timestamp(),
        "RevocationReason": "KEY_COMPROMISE",
    }
    assert str(account.url).endswith(ordered["AcmeAccountId"])
    assert [(it["IsCertificateAuthority"], it["IsSelfSigned"]) for it in (below, own)] == [(True, False), (True, True)]
    connect("acm").request_certificate(DomainName="managed.example.com", CertificateAuthorityArn=root.arn)
    until(lambda: found(inventory, root, Name="managed.example.com"), lambda serials: len(serials) == 1)


@pytest.mark.long
def test_filters_and_pages(root: Authority, inventory: AccessApi) -> None:
    requests = [
        csr(names=("db.example.com", "DB2.example.com"), subject="CN=Database,O=Bücher"),
        csr(names=("*.shop.example.com",), subject=""),
        csr(names=("shop.example.com",), subject=""),
    ]
    leaves = [root.issue(request, Validity=days(count)) for count, request in enumerate(requests, 1)]
    database, wildcard, shop = map(serial, leaves)
    root.revoke(leaves[2])
    middle = leaves[1].not_valid_after_utc.timestamp()
    cases: list[tuple[dict[str, object], list[str]]] = [
        ({"Name": " db2.EXAMPLE.com "}, [database]),
        ({"Name": "BÜCHER"}, [database]),
        ({"Name": "shop.example.com"}, [wildcard, shop]),
        ({"Name": "www.shop.example.com"}, [wildcard]),
        ({"Name": "a.www.shop.example.com"}, []),
        ({"Name": "shop", "State": "ISSUED"}, [wildcard]),
        ({"State": "REVOKED"}, [shop]),
        ({"State": "EXPIRED"}, []),
        ({"ExpiresBefore": middle}, [database]),
        ({"ExpiresAfter": middle, "ExpiresBefore": middle + 9 * DAY}, [shop]),
        ({"ExpiresAfter": middle + 1, "ExpiresBefore": middle - 1}, []),
        ({"Serial": bytes.fromhex(shop).hex(":").upper()}, [shop]),
        ({"Serial": shop, "State": "ISSUED"}, []),
        ({"Serial": shop, "Name": "database"}, []),
        ({"Serial": shop, "ExpiresBefore": middle}, []),
        ({"Serial": "1000"}, []),
    ]
    for filters, expected in cases:
        assert found(inventory, root, Limit=1, **filters) == expected, filters
    ties = [serial(root.issue(Validity={"Type": "ABSOLUTE", "Value": int(middle) + 9})) for _ in range(5)]
    assert found(inventory, root, Limit=2, Name="web.") == sorted(ties)


def test_bad_requests_and_other_callers_are_refused(
    root: Authority, inventory: AccessApi, api: str, connect: Connect
) -> None:
    other = root.subordinate()
    marker = inventory.list_issued_certificates(CertificateAuthorityArn=root.arn, Limit=1)["NextMarker"]
    for member, value in [("Marker", marker), ("Marker", "x"), ("Serial", "xyz"), ("Serial", "ab" * 21)]:
        with refused("InvalidArgs", member):
            found(inventory, other, **{member: value})
    with refused("InvalidArn"):
        found(inventory, Authority(None, root.id))
    for stranger in (AccessApi(api, "799999999999"), AccessApi(api, root.arn.split(":")[4], "eu-west-1")):
        with refused("ResourceNotFound"):
            found(stranger, root)
    iam = connect("iam")
    iam.create_user(UserName="auditor")
    allowed = policy({"Action": "strongroom:ListIssuedCertificates", "Resource": other.arn})
    iam.put_user_policy(UserName="auditor", PolicyName="p", PolicyDocument=allowed)
    auditor = AccessApi(api, iam.create_access_key(UserName="auditor")["AccessKey"])
    assert found(auditor, other) == []
    with refused("AccessDenied"):
        found(auditor, root)


@pytest.mark.long
def test_certificates_expire_leave_and_survive_a_restart(
    tmp_path: Path, account: str, pass_days: Callable[[str, int], None]
) -> None:
    with running(tmp_path) as api:
        root = Authority.root(client(api, "acm-pca", account))
        short, revoked, long = (root.issue(Validity=days(count)) for count in (1, 2, 90))
        root.revoke(revoked, "SUPERSEDED")
    with running(tmp_path) as api:
        inventory = AccessApi(api, account)
        advance(api, 3)
        states = [found(inventory, root, Name="web", State=state) for state in ("EXPIRED", "REVOKED", "ISSUED")]
        assert states == [[serial(short)], [serial(revoked)], [serial(long)]]
        pass_days(api, 34)
        # A full page shows that the index has dropped the deleted certificates too.
        request = {"CertificateAuthorityArn": root.arn, "Limit": 1}
        until(
            lambda: inventory.list_issued_certificates(**request)["Certificates"],
            lambda page: [it["Serial"] for it in page] == [serial(long)],
        )


def test_the_command_line_searches_all_authorities_and_revokes(root: Authority, shell: Shell, crls: str) -> None:
    below = root.subordinate()
    leaves = [authority.issue(Validity=days(count)) for authority, count in [(below, 3), (root, 6), (below, 40)]]
    first, second, third = map(serial, leaves)

    def listed(options: str) -> list[str]:
        return [it["Serial"] for it in json.loads(shell.run(f"strongroom ca certificates --json {options}"))]

    assert listed("--name web") == [first, second, third]
    assert listed("--expires-within 30") == listed("--limit 2") == [first, second]
    assert listed(f"{below.arn} --state ISSUED") == [first, third]
    assert listed(f"--serial serial={second.upper()}") == [second]
    shell.run(
        f"strongroom ca revoke {first} --reason superseded", f"strongroom ca revoke {root.arn}/certificate/{second}"
    )
    [entry] = below.crl(crls)
    assert entry.extensions.get_extension_for_class(x509.CRLReason).value.reason == x509.ReasonFlags.superseded
    assert (entry.serial_number, root.revoked(crls)) == (leaves[0].serial_number, {leaves[1].serial_number})
    end = f"{leaves[0].not_valid_after_utc:%FT%TZ}"
    table = shell.run("strongroom ca certificates --state revoked").splitlines()
    assert table[1].split() == [first, "REVOKED", end, below.id, "DNS:web.example.com"]
    for given, text in [(first, "already revoked"), ("1000", "no CA of this account"), (root.arn, "expected a serial")]:
        assert text in shell.run(f"! strongroom ca revoke {given}")


def test_revoking_without_a_crl_fails(pca: Client, crls: str, shell: Shell) -> None:
    root = Authority.root(pca, RevocationConfiguration={"CrlConfiguration": {"Enabled": False}})
    leaf = root.issue()
    refusal = shell.run(f"! strongroom ca revoke {serial(leaf)}")
    assert "clients still accept" in refusal and "listener" not in refusal
    remedy = refusal.split("`")[1].replace("ARN", root.arn).replace("HOST:PORT", crls.removeprefix("http://"))
    shell.run(remedy)
    assert root.revoked(crls) == {leaf.serial_number}


def test_revoking_without_a_crl_listener_fails(account: str, shell: Shell, tmp_path: Path) -> None:
    with running(tmp_path) as endpoint:
        root = Authority.root(client(endpoint, "acm-pca", account))
        shell.environment["AWS_ENDPOINT_URL"] = endpoint
        refusal = shell.run(f"! strongroom ca revoke {serial(root.issue())}")
        assert "no CRL listener, so clients still accept" in refusal and "[crl]" in refusal


@pytest.mark.long
def test_revoking_with_a_disabled_key_fails(root: Authority, pca: Client, connect: Connect, shell: Shell) -> None:
    kms = connect("kms")
    key = kms.create_key(KeyUsage="SIGN_VERIFY", KeySpec="ECC_NIST_P256")["KeyMetadata"]["KeyId"]
    adopter = Authority.root(pca, Tags=[{"Key": "strongroom:key", "Value": key}])
    for authority, key_id in [(root, root.id), (adopter, key)]:
        first, second = (serial(authority.issue()) for _ in range(2))
        assert "clients still accept" not in shell.run(f"strongroom ca revoke {first}")
        kms.disable_key(KeyId=key_id)
        refusal = shell.run(f"! strongroom ca revoke {second}")
        assert "so clients still accept" in refusal and f"{key_id} is Disabled" in refusal


def test_revoking_fails_if_the_caller_cannot_check_the_crl(
    root: Authority, crls: str, connect: Connect, shell: Shell
) -> None:
    iam, leaves = connect("iam"), [root.issue() for _ in range(3)]
    iam.create_user(UserName="revoker")
    key = iam.create_access_key(UserName="revoker")["AccessKey"]
    shell.environment |= {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    first, second, third = (f"strongroom ca revoke {root.arn}/certificate/{serial(leaf)}" for leaf in leaves)

    def allow(*operations: str) -> None:
        statement = {"Action": [f"acm-pca:{operation}" for operation in operations], "Resource": root.arn}
        iam.put_user_policy(UserName="revoker", PolicyName="p", PolicyDocument=policy(statement))

    allow("RevokeCertificate")
    refusal = shell.run(f"! {first}")
    assert "may still accept" in refusal and "acm-pca:DescribeCertificateAuthority" in refusal
    assert root.revoked(crls) == {leaves[0].serial_number}
    allow("RevokeCertificate", "DescribeCertificateAuthority")
    shell.run(second)
    # The caller has no permission on the key.
    connect("kms").disable_key(KeyId=root.id)
    assert "so clients still accept" in shell.run(f"! {third}")


def test_a_new_authority_has_a_crl_unless_that_is_declined(pca: Client, shell: Shell) -> None:
    def create(options: str) -> tuple[str, str | None]:
        arn = shell.run(f"strongroom ca create {options} 2> notes").strip()
        return arn, Authority(pca, arn).describe()["RevocationConfiguration"]["CrlConfiguration"].get("CustomCname")

    assert "--no-crl" in shell.run("! strongroom ca create Root")
    assert pca.list_certificate_authorities()["CertificateAuthorities"] == []
    root, _ = create("Root --crl-host pki.example.com")
    assert create(f"Below --parent {root}")[1] == "pki.example.com"
    without, host = create("Without --no-crl")
    assert host is None
    assert "--crl-host" in shell.run(f"! strongroom ca create Below --parent {without}")


@pytest.mark.long
def test_a_new_authority_has_a_path_length_and_fits_its_parent(pca: Client, shell: Shell) -> None:
    def create(options: str) -> Authority:
        return Authority(pca, shell.run(f"strongroom ca create {options} 2> notes").strip())

    root = create("Root --path-length 2 --days 100 --crl-host pki.example.com")
    middle = create(f"Middle --parent {root.arn} --path-length 1")
    assert "its parent allows less" in (shell.folder / "notes").read_text()
    last = create(f"Last --parent {middle.arn}")
    for authority, issuer, length in [(root, root, 2), (middle, root, 1), (last, middle, 0)]:
        lint_certificate(certificate := authority.certificate(), issuer.certificate())
        assert certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.path_length == length
        assert certificate.not_valid_after_utc == root.certificate().not_valid_after_utc
    for options, text in [
        ("--path-length 2", "constraint of CN=Root limits the CAs below it to 2"),
        ("--days 101", "The certificate of CN=Root expires"),
        ("--path-length 4", "0..=3"),
    ]:
        assert text in shell.run(f"! strongroom ca create Other --parent {root.arn} {options}")
    for mode, count in [("GENERAL_PURPOSE", 1825), ("SHORT_LIVED_CERTIFICATE", 7)]:
        end = create(f"Below --parent {Authority.root(pca, UsageMode=mode).arn}").certificate().not_valid_after_utc
        assert round((end.timestamp() - time.time()) / DAY) == count
