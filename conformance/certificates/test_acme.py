"""The ACME protocol and its permissions, with requests that stock clients never send."""

import ipaddress
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from access_api import AccessApi
from acme_client import Account, Key, Response, encode, fetch, jwk, sign
from authorities import Authority, Endpoint, Json, csr, events, history, key_usage, new_key, obtain, policy, refused
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from dev_server import Client
from linting import lint_certificate
from named_events import search
from pages import Shell

Connect = Callable[..., Client]
WEB = "web.example.com"


@pytest.fixture
def endpoint(connect: Connect, root: Authority) -> Endpoint:
    return Endpoint(connect("acm"), connect("iam"), root)


def request(*extensions: x509.ExtensionType, names: tuple[str, ...] = (WEB,), subject: str = "") -> bytes:
    return csr(*extensions, names=names, subject=subject, encoding=Encoding.DER)


def revoke(account: Account, certificate: x509.Certificate, reason: int = 1) -> Response:
    payload = {"certificate": encode(certificate.public_bytes(Encoding.DER)), "reason": reason}
    return account.post(account.directory["revokeCert"], payload)


@pytest.mark.long
def test_every_kind_of_account_key(endpoint: Endpoint, root: Authority) -> None:
    keys: list[Key] = [ec.generate_private_key(it) for it in (ec.SECP256R1(), ec.SECP384R1(), ec.SECP521R1())]
    for key in [*keys, rsa.generate_private_key(65537, 2048), ed25519.Ed25519PrivateKey.generate()]:
        url = endpoint.account(key).url
        again = Account(endpoint.url, key)
        assert (again.register(*endpoint.credentials, contact=["tel:1"]).status, again.url) == (200, url)
        other = endpoint.account()
        assert other.finalize(other.order(WEB), csr(key=key, encoding=Encoding.DER)).problem == "badCSR"
    leaf, issuer = obtain(again)
    assert issuer == root.certificate()
    lint_certificate(leaf, issuer)
    weak = Account(endpoint.url, rsa.generate_private_key(65537, 1024))
    assert weak.register(*endpoint.credentials).problem == "badPublicKey"


def test_registration_needs_a_valid_binding(endpoint: Endpoint, connect: Connect, root: Authority) -> None:
    earlier, account = endpoint.account(), Account(endpoint.url)
    url, (key_id, mac_key) = account.directory["newAccount"], endpoint.credentials
    assert account.post(url, {}).problem == "externalAccountRequired"
    assert account.post(url, {"onlyReturnExisting": True}).problem == "accountDoesNotExist"
    foreign = Endpoint(endpoint.acm, connect("iam"), root).credentials
    for credentials in [(key_id, foreign[1]), foreign]:
        assert account.register(*credentials).problem == "unauthorized"
    stolen = Account(endpoint.url).binding(key_id, mac_key)
    assert account.post(url, {"externalAccountBinding": stolen}).problem == "unauthorized"
    assert account.register(key_id, mac_key, contact=["tel:1"]).problem == "unsupportedContact"
    endpoint.acm.update_acme_endpoint(AcmeEndpointArn=endpoint.arn, Contact="REQUIRED")
    assert account.register(key_id, mac_key).problem == "invalidContact"
    endpoint.acm.revoke_acme_external_account_binding(AcmeExternalAccountBindingArn=endpoint.binding)
    assert account.register(key_id, mac_key).problem == "unauthorized"
    assert len(endpoint.acm.list_acme_accounts(AcmeEndpointArn=endpoint.arn)["AcmeAccounts"]) == 1
    obtain(earlier)
    endpoint.acm.revoke_acme_account(AcmeEndpointArn=endpoint.arn, AccountUrl=earlier.url)
    assert earlier.order(WEB).problem == "unauthorized"


def test_a_new_account_repeats_its_binding(endpoint: Endpoint) -> None:
    account = Account(endpoint.url)
    binding = account.binding(*endpoint.credentials)
    assert account.register(*endpoint.credentials).json["externalAccountBinding"] == binding
    assert account.post(str(account.url), {"externalAccountBinding": 1, "orders": 2}).status == 200


def test_authorizations_for_all_names_allow_revoking(endpoint: Endpoint) -> None:
    owner, other, names = endpoint.account(), endpoint.account(), (WEB, "*.example.com")
    done = owner.finalize(owner.order(*names), request(names=names))
    certificate = x509.load_pem_x509_certificate(owner.post(done.json["certificate"]).body)
    other.order(WEB, "example.com")
    other.post(other.order("*.example.com").json["authorizations"][0], {"status": "deactivated"})
    assert revoke(other, certificate).problem == "unauthorized"
    other.order("*.example.com")
    assert revoke(other, certificate).status == 200


def test_a_nonce_is_accepted_once(endpoint: Endpoint) -> None:
    account = endpoint.account()
    url, payload = account.directory["newOrder"], {"identifiers": [{"type": "dns", "value": WEB}]}
    message = account.signed(url, payload)
    assert fetch(url, "POST", message).status == 201
    replayed = fetch(url, "POST", message)
    assert replayed.problem == "badNonce"
    assert account.post(url, payload, {"nonce": replayed.headers["Replay-Nonce"]}).status == 201
    assert account.post(url, payload, {"nonce": encode(bytes(40))}).problem == "badNonce"
    nonce = {"nonce": account.nonce()}
    assert account.post(url, payload, nonce | {"url": endpoint.url}).problem == "unauthorized"
    assert account.post(url, payload, nonce).problem == "badNonce"
    fresh = account.post(account.directory["newNonce"])
    assert fresh.status == 204 and "no-store" in fresh.headers["Cache-Control"]


def test_bad_messages_are_refused(endpoint: Endpoint) -> None:
    account, other = endpoint.account(), endpoint.account()
    url = str(account.url)
    cases: list[tuple[Json, str]] = [
        ({"url": account.directory["newOrder"]}, "unauthorized"),
        ({"alg": "none"}, "badSignatureAlgorithm"),
        ({"alg": "HS256"}, "badSignatureAlgorithm"),
        ({"alg": "ES384"}, "malformed"),
        ({"kid": other.url}, "malformed"),
        ({"kid": f"{url}0"}, "accountDoesNotExist"),
        ({"jwk": jwk(account.key)}, "malformed"),
        ({"crit": ["b64"]}, "malformed"),
        ({"nonce": "not base64url"}, "malformed"),
    ]
    for header, problem in cases:
        assert account.post(url, None, header).problem == problem, header
    unsupported = {"alg": "ES256K", "jwk": jwk(account.key) | {"crv": "secp256k1"}}
    refusal = Account(endpoint.url).post(account.directory["newAccount"], {}, unsupported)
    assert refusal.problem == "badSignatureAlgorithm" and "ES256" in refusal.json["algorithms"]
    assert fetch(f"{url}?query", "POST", account.signed(url, None)).problem == "unauthorized"
    changed = account.signed(url, None) | {"payload": encode({"status": "deactivated"})}
    assert fetch(url, "POST", changed).problem == "malformed"
    assert fetch(url, "POST", account.signed(url, None), "application/json").status == 415
    assert [fetch(url).status, fetch(url).headers["Allow"], fetch(endpoint.url + "x").status] == [405, "POST", 404]
    assert account.post(url).json["status"] == "valid"


def test_accounts_reach_only_their_own_resources(endpoint: Endpoint, root: Authority, crls: str) -> None:
    owner, other = endpoint.account(), endpoint.account()
    order = owner.order(WEB)
    assert other.finalize(order, request()).status == 404
    done = owner.finalize(order, request())
    for url in (owner.url, order.headers["Location"], done.json["certificate"], *order.json["authorizations"]):
        assert (other.post(str(url)).status, owner.post(str(url)).status) == (404, 200)
    assert owner.finalize(order, request()).problem == "orderNotReady"
    key = new_key()
    first, second = obtain(owner)[0], obtain(owner, key)[0]
    for account, certificate in [(other, first), (Account(endpoint.url, key), first), (owner, root.issue())]:
        assert revoke(account, certificate).problem == "unauthorized"
    assert revoke(owner, first, 6).problem == "badRevocationReason"
    assert revoke(owner, first).status == revoke(Account(endpoint.url, key), second).status == 200
    assert revoke(owner, first).problem == "alreadyRevoked"
    assert root.revoked(crls) == {first.serial_number, second.serial_number}


def test_the_csr_must_match_the_order(endpoint: Endpoint) -> None:
    account = endpoint.account()
    order = account.order("WEB.example.com", WEB)
    address = x509.SubjectAlternativeName([x509.DNSName(WEB), x509.IPAddress(ipaddress.ip_address("192.0.2.1"))])
    for bad in [
        request(names=(WEB, "www.example.com")),
        request(names=("www.example.com",)),
        request(subject="CN=bank.example"),
        request(address, names=()),
        request(x509.BasicConstraints(True, None)),
        request().replace(b"web", b"Web"),
        csr(key=account.key, encoding=Encoding.DER),
        csr(key=rsa.generate_private_key(65537, 1024), encoding=Encoding.DER),
    ]:
        assert account.finalize(order, bad).problem == "badCSR"
    done = account.finalize(order, request(key_usage("key_agreement"), subject=f"CN={WEB},O=Bank"))
    leaf = x509.load_pem_x509_certificate(account.post(done.json["certificate"]).body)
    assert leaf.subject.rfc4514_string() == f"CN={WEB}"
    assert leaf.extensions.get_extension_for_class(x509.KeyUsage).value == key_usage("digital_signature")
    only_rsa = {"PublicCertificateAuthority": {"AllowedKeyAlgorithms": ["RSA_2048"]}}
    endpoint.acm.update_acme_endpoint(AcmeEndpointArn=endpoint.arn, CertificateAuthority=only_rsa)
    assert account.finalize(account.order(WEB), request()).problem == "badCSR"


@pytest.mark.parametrize("form", ["compressed", "hybrid"])
def test_a_key_is_recognized_in_any_point_form(endpoint: Endpoint, tmp_path: Path, form: str) -> None:
    def finalize(key: Key) -> Response:
        (tmp_path / "key").write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        shell.run(
            f"openssl ec -in key -conv_form {form} -out converted",
            f"openssl req -new -key converted -subj /CN={WEB} -outform DER -out csr",
        )
        return account.finalize(account.order(WEB), (tmp_path / "csr").read_bytes())

    account, key, shell = endpoint.account(), new_key(), Shell(tmp_path)
    leaf = x509.load_pem_x509_certificate(account.post(finalize(key).json["certificate"]).body)
    assert revoke(Account(endpoint.url), leaf).problem == "unauthorized"
    assert revoke(Account(endpoint.url, key), leaf).status == 200
    assert finalize(account.key).problem == "badCSR"


def test_only_approved_names_are_ordered(endpoint: Endpoint) -> None:
    account = endpoint.account()
    for name in ["example.org", "badexample.com", "example.com.evil.org", "*.com", "a.*.example.com", "example.com."]:
        assert account.order(WEB, name).problem == "rejectedIdentifier", name
    for scopes, expected in [
        ("ExactDomain", [""]),
        ("Subdomains", ["a.", "a.b."]),
        ("Wildcards", ["*."]),
        ("Subdomains Wildcards", ["a.", "a.b.", "*.", "*.b."]),
    ]:
        domain = scopes.replace(" ", "-").lower() + ".test"
        endpoint.approve(domain, {"ExactDomain": "DISABLED"} | dict.fromkeys(scopes.split(), "ENABLED"))
        assert [it for it in ["", "a.", "a.b.", "*.", "*.b."] if account.order(it + domain).status == 201] == expected
    url = account.directory["newOrder"]
    assert account.post(url, {"identifiers": [{"type": "email", "value": "a@b"}]}).problem == "unsupportedIdentifier"
    order = account.order(WEB)
    endpoint.acm.delete_acme_domain_validation(AcmeDomainValidationArn=endpoint.domain)
    assert account.finalize(order, request()).problem == "rejectedIdentifier"
    endpoint.acm.delete_acme_endpoint(AcmeEndpointArn=endpoint.arn)
    assert fetch(endpoint.url).status == 404


def test_the_role_decides_at_finalization_too(endpoint: Endpoint, connect: Connect) -> None:
    def allow(*names: str) -> None:
        condition = {"ForAllValues:StringLike": {"acm:DomainNames": names}}
        document = policy({"Action": "acm:RequestCertificate", "Resource": "*", "Condition": condition})
        iam.put_role_policy(RoleName=endpoint.role, PolicyName="names", PolicyDocument=document)

    iam, account = connect("iam"), endpoint.account()
    order, trust = account.order(WEB), iam.get_role(RoleName=endpoint.role)["Role"]["AssumeRolePolicyDocument"]
    assert "LastUsedDate" in iam.get_role(RoleName=endpoint.role)["Role"]["RoleLastUsed"]
    allow("www.example.com")
    assert account.order("www.example.com").status == 201
    assert account.order("www.example.com", WEB).problem == account.finalize(order, request()).problem == "unauthorized"
    allow(WEB)
    other = policy({"Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"})
    iam.update_assume_role_policy(RoleName=endpoint.role, PolicyDocument=other)
    assert account.finalize(order, request()).problem == "unauthorized"
    with refused("Validation", "trust policy"):
        endpoint.acm.create_acme_external_account_binding(AcmeEndpointArn=endpoint.arn, RoleArn=endpoint.role_arn)
    iam.delete_role_policy(RoleName=endpoint.role, PolicyName="names")
    iam.delete_role(RoleName=endpoint.role)
    iam.create_role(RoleName=endpoint.role, AssumeRolePolicyDocument=policy(*trust["Statement"]))
    allow(WEB)
    assert account.finalize(order, request()).problem == "unauthorized"


def test_the_role_decides_revocations(endpoint: Endpoint, root: Authority, connect: Connect, crls: str) -> None:
    def allow(statement: Json) -> None:
        iam.put_role_policy(RoleName=endpoint.role, PolicyName="names", PolicyDocument=policy(statement))

    iam, account, key = connect("iam"), endpoint.account(), new_key()
    first, second = obtain(account)[0], obtain(account, key)[0]
    allow({"Action": "acm:RequestCertificate", "Resource": "*"})
    assert "acm:RevokeCertificate" in revoke(account, first).json["detail"]
    resource = f"arn:aws:acm:*:*:certificate/{first.serial_number:x}"
    condition = {"StringEquals": {"acm:CertificateKeyPairOrigin": "ACME"}}
    allow({"Action": "acm:RevokeCertificate", "Resource": resource, "Condition": condition})
    assert [revoke(account, it).status for it in (first, second)] == [200, 403]
    iam.delete_role_policy(RoleName=endpoint.role, PolicyName="names")
    iam.delete_role(RoleName=endpoint.role)
    assert revoke(account, second).problem == "unauthorized"
    assert root.revoked(crls) == {first.serial_number}
    assert revoke(Account(endpoint.url, key), second).status == 200


def test_policies_written_for_aws_apply(endpoint: Endpoint, connect: Connect) -> None:
    iam, account = connect("iam"), endpoint.account()
    trust = {
        "Principal": {"Service": "acm-acme.amazonaws.com"},
        "Action": ["sts:AssumeRole", "sts:TagSession", "sts:SetSourceIdentity"],
        "Condition": {"StringLikeIfExists": {"sts:SourceIdentity": "acm-acme-*"}},
    }
    iam.update_assume_role_policy(RoleName=endpoint.role, PolicyDocument=policy(trust))
    wanted = {"CertificateKeyPairOrigin": "ACME", "KeyAlgorithm": "EC_secp384r1", "ValidationMethod": "DNS"}
    condition = {"StringEquals": {f"acm:{name}": value for name, value in wanted.items()}}
    allowed = {"Action": "acm:RequestCertificate", "Resource": "arn:aws:acm:*:*:certificate/*", "Condition": condition}
    iam.put_role_policy(RoleName=endpoint.role, PolicyName="names", PolicyDocument=policy(allowed))
    assert account.finalize(account.order(WEB), request()).problem == "unauthorized"
    obtain(account, ec.generate_private_key(ec.SECP384R1()))


@pytest.mark.long
def test_clients_register_at_the_same_time(endpoint: Endpoint) -> None:
    with ThreadPoolExecutor(60) as pool:
        assert len({it.url for it in pool.map(lambda _: endpoint.account(), range(120))}) == 120


@pytest.mark.long
def test_an_issuance_is_found_by_its_role_and_its_name(endpoint: Endpoint, connect: Connect) -> None:
    obtain(endpoint.account())
    api = AccessApi(connect("acm").meta.endpoint_url, endpoint.arn.split(":")[4])
    assert search(api, Principal=endpoint.role, Resource=WEB, Operations=["RequestCertificate"])


def test_a_disabled_key_stops_issuing(endpoint: Endpoint, root: Authority, connect: Connect) -> None:
    kms, account = connect("kms"), endpoint.account()
    order = account.order(WEB)
    kms.disable_key(KeyId=root.id)
    assert account.finalize(order, request()).status == 503
    kms.enable_key(KeyId=root.id)
    assert account.finalize(order, request()).json["status"] == "valid"
    logged = [str(it) for it in events(connect("cloudtrail"), "RequestCertificate", 2)]
    assert all(WEB in it and endpoint.role in it for it in logged)
    assert sum(f"{root.arn}/certificate/" in it for it in logged) == 1


def test_reading_credentials_needs_the_right_to_pass_the_role(
    endpoint: Endpoint, connect: Connect, connect_user: Connect
) -> None:
    def read(acm: Client) -> str:
        found = acm.get_acme_external_account_binding_credentials(AcmeExternalAccountBindingArn=endpoint.binding)
        return str(found["MacKey"])

    iam, reading = connect("iam"), {"Action": "acm:*", "Resource": "*"}
    user = connect_user("acm", {"Action": "sts:GetCallerIdentity", "Resource": "*"})
    for name in ("ReadOnlyAccess", "SecurityAudit", "PowerUserAccess", "AWSCertificateManagerFullAccess"):
        iam.attach_user_policy(UserName="user0", PolicyArn=f"arn:aws:iam::aws:policy/{name}")
        user.list_acme_endpoints()
        with refused("AccessDenied"):
            read(user)
    wanted = {"iam:PassedToService": "acm-acme.amazonaws.com", "iam:ResourceTag/team": "web"}
    passing = {"Action": "iam:PassRole", "Resource": endpoint.role_arn, "Condition": {"StringEquals": wanted}}
    user = connect_user("acm", reading, passing)
    with refused("AccessDenied", "iam:PassRole"):
        read(user)
    iam.tag_role(RoleName=endpoint.role, Tags=[{"Key": "team", "Value": "web"}])
    assert read(user) == endpoint.credentials[1]


@pytest.mark.long
def test_refusals_are_audited(endpoint: Endpoint, connect: Connect) -> None:
    (key_id, _), owner, other = endpoint.credentials, endpoint.account(), endpoint.account()
    for named in ("unknown", key_id):
        assert Account(endpoint.url).register(named, encode(bytes(32))).problem == "unauthorized"
    certificate = {"certificate": encode(obtain(owner)[0].public_bytes(Encoding.DER))}
    for stranger in (Account(endpoint.url), other):
        assert stranger.post(owner.directory["revokeCert"], certificate).problem == "unauthorized"
    endpoint.acm.revoke_acme_account(AcmeEndpointArn=endpoint.arn, AccountUrl=other.url)
    assert other.order(WEB).status == 401
    for name, count, culprit in [
        ("CreateAcmeAccount", 3, key_id),
        ("RevokeCertificate", 1, other.url),
        ("AuthenticateAcmeAccount", 1, other.url),
    ]:
        [refusal] = (it for it in events(connect("cloudtrail"), name, count) if "errorCode" in it)
        assert culprit in refusal["requestParameters"].values()


@pytest.mark.long
def test_repeated_requests_do_not_fill_the_audit_log(endpoint: Endpoint, connect: Connect) -> None:
    trail, account, stranger = connect("cloudtrail"), endpoint.account(), Account(endpoint.url)
    order, wrong = account.order(WEB), request(names=("www.example.com",))
    for _ in range(110):
        assert account.finalize(order, wrong).problem == "badCSR"
        assert stranger.register(endpoint.credentials[0], encode(bytes(32))).problem == "unauthorized"
    for _ in range(3):
        assert account.post(order.json["authorizations"][0], {"status": "deactivated"}).status == 200
    endpoint.acm.revoke_acme_account(AcmeEndpointArn=endpoint.arn, AccountUrl=account.url)
    assert account.order(WEB).status == 401
    events(trail, "AuthenticateAcmeAccount", 1)
    # The events of changes reach the log later than those of refusals. This was the last change.
    events(trail, "RevokeAcmeAccount", 1)
    counts = [len(history(trail, name)) for name in ("RequestCertificate", "CreateAcmeAccount", "UpdateAcmeOrder")]
    # One registration succeeded.
    assert counts == [100, 101, 1]


def test_an_account_lists_its_orders(endpoint: Endpoint) -> None:
    account, other = endpoint.account(), endpoint.account()
    order, abandoned = account.order(WEB), account.order(WEB)
    other.order(WEB)
    account.post(abandoned.json["authorizations"][0], {"status": "deactivated"})
    url = account.post(str(account.url)).json["orders"]
    assert account.post(url).json == {"orders": [order.headers["Location"]]}
    refusal = other.post(url)
    assert refusal.status == 404
    assert order.headers["Link"] == refusal.headers["Link"] == f'<{endpoint.url}>;rel="index"'


@pytest.mark.long
def test_orders_are_limited(endpoint: Endpoint) -> None:
    account = endpoint.account()
    assert account.order("-a.example.com").problem == "rejectedIdentifier"
    # Refused orders count too, and these cost no commit.
    assert {account.order().problem for _ in range(999)} == {"malformed"}
    limited = account.order(WEB)
    assert limited.problem == "rateLimited" and 0 < int(limited.headers["Retry-After"]) <= 3600
    assert account.post(str(account.url), {"contact": ["mailto:a@example.com"]}).problem == "rateLimited"
    assert account.post(str(account.url), {"status": "deactivated"}).status == 200
    assert endpoint.account().order(WEB).status == 201


@pytest.mark.long
def test_large_orders_count_more(endpoint: Endpoint) -> None:
    account, names = endpoint.account(), [f"{'a' * 60}.{'b' * 60}.{'c' * 60}.{it}.example.org" for it in range(100)]
    problems = [account.order(*names).problem for _ in range(100)]
    assert (problems[0], problems[-1]) == ("rejectedIdentifier", "rateLimited")


def test_key_change_and_deactivation(endpoint: Endpoint) -> None:
    def change_to(key: Key, old: Key) -> Response:
        url = account.directory["keyChange"]
        return account.post(url, sign(key, {"jwk": jwk(key), "url": url}, {"account": account.url, "oldKey": jwk(old)}))

    account, other, key = endpoint.account(), endpoint.account(), new_key()
    assert change_to(key, other.key).problem == "malformed"
    assert change_to(other.key, account.key).status == 409
    assert change_to(key, account.key).status == 200
    assert account.order(WEB).problem == "malformed"
    account.key = key
    order = account.order(WEB)
    assert account.post(order.json["authorizations"][0], {"status": "deactivated"}).json["status"] == "deactivated"
    assert account.finalize(order, request()).problem == "orderNotReady"
    assert account.post(str(account.url), {"contact": ["mailto:a@example.com"]}).json["contact"]
    assert account.post(str(account.url), {"status": "deactivated"}).json["status"] == "deactivated"
    assert account.order(WEB).problem == "unauthorized"
    found = endpoint.acm.describe_acme_account(AcmeEndpointArn=endpoint.arn, AccountUrl=account.url)["AcmeAccount"]
    assert (found["Status"], found["Contacts"]) == ("DEACTIVATED", ["mailto:a@example.com"])


def test_delegating_needs_the_right_to_issue(endpoint: Endpoint, root: Authority, connect_user: Connect) -> None:
    acm = connect_user("acm", {"Action": "acm:*", "Resource": "*"})
    options: Json = {"PrevalidationOptions": {"DnsPrevalidation": {}}}
    with refused("AccessDenied", "acm-pca:IssueCertificate"):
        acm.create_acme_endpoint(**Endpoint.request(root.arn))
    with refused("AccessDenied", "acm-pca:IssueCertificate"):
        acm.create_acme_domain_validation(AcmeEndpointArn=endpoint.arn, DomainName="bank.example", **options)
    with refused("AccessDenied", "acm-pca:IssueCertificate"):
        acm.update_acme_domain_validation(AcmeDomainValidationArn=endpoint.domain, **options)
    with refused("AccessDenied", "iam:PassRole"):
        acm.create_acme_external_account_binding(AcmeEndpointArn=endpoint.arn, RoleArn=endpoint.role_arn)
    tagger = connect_user("acm", {"Action": ["acm:TagResource", "acm-pca:*"], "Resource": "*"})
    tagger.tag_resource(ResourceArn=endpoint.arn, Tags=[{"Key": "team", "Value": "web"}])
    for tags in (Endpoint.request(root.arn)["Tags"], [{"Key": "strongroom:lifetime", "Value": "1d"}]):
        for user, action in [(acm, "acm-pca:IssueCertificate"), (tagger, "acm:UpdateAcmeEndpoint")]:
            with refused("AccessDenied", action):
                user.tag_resource(ResourceArn=endpoint.arn, Tags=tags)
        with refused("Validation", "reserved"):
            endpoint.acm.tag_resource(ResourceArn=endpoint.domain, Tags=tags)
        with refused("Validation", "reserved"):
            endpoint.acm.untag_resource(ResourceArn=endpoint.arn, TagKeys=[tags[0]["Key"]])
    with refused("Validation", "There is no CA"):
        endpoint.acm.create_acme_endpoint(**Endpoint.request(root.arn.replace("800", "900", 1)))


def test_a_repeated_token_creates_nothing(endpoint: Endpoint, root: Authority) -> None:
    acm, named = endpoint.acm, {"AcmeEndpointArn": endpoint.arn}
    domain = named | {"DomainName": "example.org", "PrevalidationOptions": {"DnsPrevalidation": {}}}
    for create, members in [
        (acm.create_acme_endpoint, Endpoint.request(root.arn)),
        (acm.create_acme_domain_validation, domain),
        (acm.create_acme_external_account_binding, named | {"RoleArn": endpoint.role_arn}),
    ]:
        first, second = (create(IdempotencyToken="once", **members) | {"ResponseMetadata": None} for _ in range(2))
        assert first == second
    with refused("Conflict", "already has"):
        acm.create_acme_domain_validation(**domain)
