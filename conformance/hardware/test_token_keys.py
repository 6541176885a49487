"""KMS keys in a PKCS#11 token: SoftHSM, and the library of a second server."""

import contextlib
import hashlib
import os
import pathlib
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import authorities
import openssl
import pytest
from authorities import Authority, pem
from botocore.exceptions import ClientError
from clients import fresh_account, refused
from cluster import until
from enclave import Enclave
from hsm import Hsm
from key_store_server import KeyStoreServer
from key_stores import Json, Read, Store, check_revocation, kms_reads, object_calls, secret_read
from pages import free_ports
from production import Production
from slot_tokens import PIN, TokenService
from tokens import CLUSTER, FaultyToken, saying, signing, signing_key, token_store, token_table

# The cluster ID whose socket is in the folder `second`, where tests start programs of their own.
SECOND = "cluster-secondtoken"
CONTEXT = {"purpose": "test"}
UNAVAILABLE = "KeyUnavailableException"
RSA_ALGORITHMS = [f"RSASSA_{padding}_SHA_{bits}" for padding in ("PKCS1_V1_5", "PSS") for bits in (256, 384, 512)]


class Site(KeyStoreServer):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        [crl_port] = free_ports(1)
        self.crls = f"http://127.0.0.1:{crl_port}"
        self.options += ["--crl", f"127.0.0.1:{crl_port}", "--token", f"{CLUSTER}={folder}/token/token.sock"]
        self.options += ["--token", f"{SECOND}={folder}/second.sock"]

    def use_as_second(self, socket: pathlib.Path) -> None:
        (self.folder / "second.sock").unlink(missing_ok=True)
        (self.folder / "second.sock").symlink_to(socket)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    site = Site(tmp_path_factory.mktemp("t"))
    with site.proxy:
        site.start()
        yield site
        site.stop()


@pytest.fixture(scope="module")
def token(site: Site) -> Iterator[FaultyToken]:
    with FaultyToken(site.folder / "token") as token:
        token.start(PIN)
        yield token


@pytest.fixture(scope="module")
def store(site: Site, token: FaultyToken) -> Store:
    store: Store = token_store(site.kms)
    return store


def succeeds(call: Read) -> bool:
    with contextlib.suppress(ClientError):
        call()
        return True
    return False


def test_symmetric_keys(site: Site, store: Store) -> None:
    kms, key, data = store.kms, store.create_key(), os.urandom(4096)
    metadata = kms.describe_key(KeyId=key)["KeyMetadata"]
    assert (metadata["Origin"], metadata["CloudHsmClusterId"]) == ("AWS_CLOUDHSM", CLUSTER)
    context = {f"{number:04}": "long" for number in range(1024)}
    blob = kms.encrypt(KeyId=key, Plaintext=data, EncryptionContext=context)["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=blob, EncryptionContext=context)["Plaintext"] == data

    ordinary = kms.create_key()["KeyMetadata"]["Arn"]
    moved = kms.re_encrypt(CiphertextBlob=blob, SourceEncryptionContext=context, DestinationKeyId=ordinary)
    back = kms.re_encrypt(CiphertextBlob=moved["CiphertextBlob"], DestinationKeyId=key)
    assert kms.decrypt(CiphertextBlob=back["CiphertextBlob"])["Plaintext"] == data

    enclave = Enclave()
    made = kms.generate_data_key(KeyId=key, NumberOfBytes=1024, Recipient=enclave.recipient())
    assert not made.get("Plaintext")
    plaintext = kms.decrypt(CiphertextBlob=made["CiphertextBlob"])["Plaintext"]
    assert enclave.open(made["CiphertextForRecipient"]) == plaintext and len(plaintext) == 1024
    assert len(set(kms.generate_random(NumberOfBytes=1024, CustomKeyStoreId=store.id)["Plaintext"])) > 200
    refused(kms.enable_key_rotation, "UnsupportedOperationException", KeyId=key)


def test_no_changed_ciphertext_decrypts(store: Store) -> None:
    kms, key = store.kms, store.create_key()
    blob = kms.encrypt(KeyId=key, Plaintext=b"data", EncryptionContext=CONTEXT)["CiphertextBlob"]
    flipped = [blob[:at] + bytes([blob[at] ^ 1]) + blob[at + 1 :] for at in range(len(blob))]
    for changed in [*flipped, blob[:-1], blob[:-5], blob + b"x", blob.ljust(6144)]:
        with pytest.raises(ClientError, match=r"InvalidCiphertext|IncorrectKey|AccessDenied"):
            kms.decrypt(CiphertextBlob=changed, EncryptionContext=CONTEXT, KeyId=key)
    refused(kms.decrypt, "InvalidCiphertextException", CiphertextBlob=blob)


def test_concurrent_callers_get_their_own_replies(store: Store) -> None:
    kms, key = store.kms, store.create_key()

    def round_trip(number: int) -> None:
        data = bytes([number]) * (1 + 32 * number)
        blob = kms.encrypt(KeyId=key, Plaintext=data)["CiphertextBlob"]
        assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == data

    with ThreadPoolExecutor(10) as pool:
        list(pool.map(round_trip, range(128)))


@pytest.mark.parametrize(
    ("spec", "algorithms"),
    [
        ("RSA_2048", RSA_ALGORITHMS),
        ("ECC_NIST_P256", ["ECDSA_SHA_256"]),
        pytest.param("ECC_NIST_P384", ["ECDSA_SHA_384"], marks=pytest.mark.long),
        pytest.param("ECC_NIST_P521", ["ECDSA_SHA_512"], marks=pytest.mark.long),
        pytest.param("ECC_SECG_P256K1", ["ECDSA_SHA_256"], marks=pytest.mark.long),
    ],
)
def test_openssl_verifies_signatures(store: Store, spec: str, algorithms: list[str]) -> None:
    kms, key = store.kms, signing_key(store, spec)
    public = kms.get_public_key(KeyId=key)
    assert sorted(public["SigningAlgorithms"]) == sorted(algorithms)
    for algorithm in algorithms:
        digest = f"sha{algorithm[-3:]}"
        options = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if "PSS" in algorithm else []
        for kind, message in [("RAW", b"data"), ("DIGEST", hashlib.new(digest, b"data").digest())]:
            request = {"KeyId": key, "SigningAlgorithm": algorithm, "MessageType": kind, "Message": message}
            signature = kms.sign(**request)["Signature"]
            command = ["dgst", f"-{digest}", "-verify", "KEY", "-keyform", "DER", "-signature", "SIGNATURE", *options]
            openssl.run(*command, "DATA", key=public["PublicKey"], signature=signature, data=b"data")
            assert kms.verify(**request, Signature=signature)["SignatureValid"]
            other = request | {"Message": bytes(len(message))}
            refused(kms.verify, "KMSInvalidSignatureException", **other, Signature=signature)


def test_a_signing_key_follows_its_state_and_its_store(token: FaultyToken, store: Store) -> None:
    kms, key = store.kms, signing_key(store)
    request = {"KeyId": key, "Message": b"data", "SigningAlgorithm": "ECDSA_SHA_256"}
    refused(kms.encrypt, "InvalidKeyUsageException", KeyId=key, Plaintext=b"data")
    if token.has_aes:
        refused(kms.sign, "InvalidKeyUsageException", **request | {"KeyId": store.create_key()})
    refused(kms.sign, "DryRunOperationException", **request, DryRun=True)
    kms.disable_key(KeyId=key)
    refused(kms.sign, "DisabledException", **request)
    kms.enable_key(KeyId=key)
    store.disconnect()
    refused(kms.sign, "KMSInvalidStateException", **request)
    assert kms.get_public_key(KeyId=key)["PublicKey"]
    store.connect()
    kms.sign(**request)


@pytest.mark.long
def test_a_certificate_authority_signs_in_the_token(site: Site, token: FaultyToken, store: Store) -> None:
    key = signing_key(store, "ECC_NIST_P384")
    root = Authority.root(site.connect("acm-pca"), key="EC_secp384r1", Tags=[{"Key": "strongroom:key", "Value": key}])
    good, revoked = root.issue(), root.issue()
    root.revoke(revoked)
    crl = until(lambda: root.crl(site.crls), lambda crl: len(crl) == 1)
    verify = ["verify", "-crl_check", "-CAfile", "ROOT", "-CRLfile", "CRL", "LEAF"]
    openssl.run(*verify, root=root.path(), crl=pem(crl), leaf=pem(good))
    assert openssl.is_refused(*verify, root=root.path(), crl=pem(crl), leaf=pem(revoked))
    refused(store.kms.sign, "AccessDeniedException", KeyId=key, Message=b"data", SigningAlgorithm="ECDSA_SHA_384")

    token.stop()
    with authorities.refused("InvalidState", "strongroom-token is not reachable"):
        root.issue()
    root.revoke(good)
    assert len(root.crl(site.crls)) == 1
    token.start(PIN)
    root.issue()
    until(lambda: root.crl(site.crls), lambda crl: len(crl) == 2)


def test_keys_cannot_be_read_and_deletion_destroys_only_them(site: Site, token: FaultyToken, store: Store) -> None:
    symmetric, pair, kept = store.create_key(), signing_key(store), store.create_key()
    for key, count in [(symmetric, 1), (pair, 2)]:
        listed = token.objects(key)
        assert len(listed) == count and "sensitive, always sensitive, never extractable, local" in "".join(listed)
        store.kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    with pytest.raises(AssertionError, match="CKR_ATTRIBUTE_SENSITIVE"):
        token.tool(f"--read-object --type secrkey --label {symmetric}")

    token.stop()
    site.control("POST", "clock", {"advance": "8d"})
    refused(store.kms.describe_key, "NotFoundException", KeyId=symmetric)
    assert token.objects(symmetric)
    token.start(PIN)
    until(lambda: token.objects(symmetric) + token.objects(pair), lambda left: not left)
    assert token.objects(kept) and token.objects("known")


def test_keys_recover_without_an_operator_and_other_keys_go_on(site: Site, token: FaultyToken, store: Store) -> None:
    calls = [*kms_reads(store.kms, store.create_key()), signing(store)]
    ordinary = kms_reads(site.kms, site.kms.create_key()["KeyMetadata"]["Arn"])

    def check_outage(cause: str) -> None:
        for call in calls:
            refused(call, UNAVAILABLE, saying(cause))
        assert all(map(succeeds, ordinary))

    for end in (token.stop, token.kill):
        end()
        check_outage("strongroom-token is not reachable")
        token.start(PIN)
        assert all(map(succeeds, calls))

    with ThreadPoolExecutor() as pool:
        with token.paused():
            waiting = [pool.submit(call) for call in calls]
            assert all(map(succeeds, ordinary * 5))
            assert not any(future.done() for future in waiting)
        for future in waiting:
            future.result()

    for fault in ("crash", "hang"):
        token.start(PIN, "--timeout", "2")
        with token.fault(fault):
            refused(calls[0], UNAVAILABLE, saying("strongroom-token"))
            assert token.program.wait(timeout=60) != 0
        token.start(PIN)
        assert all(map(succeeds, calls))

    with token.unplugged():
        check_outage("the token is not present")
    until(lambda: all(map(succeeds, calls)), bool)
    assert store.state() == "CONNECTED"


def test_s3_and_secrets_lose_access_with_the_store_and_survive_a_restart(site: Site, store: Store) -> None:
    key = store.create_key()
    calls = [*kms_reads(store.kms, key), *object_calls(site.connect("s3"), key), signing(store)]
    calls.append(secret_read(site.connect("secretsmanager"), key))
    check_revocation(calls, lambda: store.kms.disconnect_custom_key_store(CustomKeyStoreId=store.id), store.connect)
    rotated = site.run(site.program, "domain", "rotate", "--data", str(site.data))
    site.run(site.program, "domain", "retire", str(int(rotated.split()[1]) - 1), "--data", str(site.data))
    site.stop()
    site.start()
    for call in calls:
        call()


@pytest.mark.long
def test_requests_that_a_token_cannot_serve_are_refused(site: Site, token: FaultyToken, store: Store) -> None:
    kms, settings = store.kms, {"CustomKeyStoreName": "another", "CloudHsmClusterId": CLUSTER}
    create = kms.create_custom_key_store
    refused(create, "CloudHsmClusterInUseException", **settings)
    refused(store.update, "CloudHsmClusterNotRelatedException", CloudHsmClusterId=SECOND)
    cases: list[Json] = [
        {"KeySpec": "RSA_2048", "KeyUsage": "ENCRYPT_DECRYPT"},
        {"KeySpec": "ECC_NIST_P256", "KeyUsage": "KEY_AGREEMENT"},
        {"KeySpec": "ECC_NIST_EDWARDS25519", "KeyUsage": "SIGN_VERIFY"},
        {"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"},
    ]
    for changes in cases:
        refused(store.create_key, "ValidationException", **changes)
    refused(lambda: signing_key(site.external_store()), "ValidationException")
    with token.fault("no-gcm"):
        refused(store.create_key, "UnsupportedOperationException", saying("no usable AES-GCM"))
        signing(store)()


@pytest.mark.long
def test_a_password_and_a_trust_anchor_are_accepted_and_not_used(site: Site, token: FaultyToken) -> None:
    kms = site.connect("kms", fresh_account())
    members = {"KeyStorePassword": "not the PIN", "TrustAnchorCertificate": "certificate"}
    store = Store(kms, CustomKeyStoreName="stock", CloudHsmClusterId=CLUSTER, **members)
    store.update(KeyStorePassword="nor is this")
    store.connect()
    signing(store)()
    [described] = kms.describe_custom_key_stores()["CustomKeyStores"]
    assert described["TrustAnchorCertificate"] == "certificate"


@pytest.mark.long
def test_a_failed_connection_names_its_cause(site: Site, folder: pathlib.Path) -> None:
    with FaultyToken(folder / "token") as token:
        site.use_as_second(token.socket)
        store = token_store(site.connect("kms", fresh_account()), "NETWORK_ERRORS", SECOND)
        token.start(None)
        store.connect("INVALID_CREDENTIALS")
        token.start("wrong")
        for _ in range(2):
            store.connect("INVALID_CREDENTIALS")
        assert (token.folder / "logins").read_text() == "."
        token.write_pin(PIN)
        with token.fault("final-try"):
            store.connect("USER_LOCKED_OUT")
        with token.unplugged():
            store.connect("INSUFFICIENT_CLOUDHSM_HSMS")
        store.connect()


@pytest.mark.long
def test_the_library_of_a_second_server_is_a_token(site: Site, folder: pathlib.Path) -> None:
    second = Hsm(folder)
    second.start()
    try:
        with TokenService(folder / "service", second.module, "development", second.environment()) as token:
            token.start("1234")
            site.use_as_second(token.socket)
            store = token_store(site.connect("kms", fresh_account()), cluster=SECOND)
            calls = [*kms_reads(store.kms, store.create_key()), signing(store)]
            second.stop()
            refused(calls[0], UNAVAILABLE)
            second.start()
            until(lambda: all(map(succeeds, calls)), bool)
    finally:
        second.stop()


@pytest.mark.long
def test_invalid_tables_stop_the_server_from_starting(folder: pathlib.Path) -> None:
    server = Production(folder)
    base, table = (folder / "server.toml").read_text(), token_table("111122223333", "token.sock")
    for tables, message in [
        (table.replace(CLUSTER, "cluster-1"), "the cluster ID must be"),
        (table.replace("111122223333", "1111"), "account"),
        (table.replace('account = "111122223333"\n', ""), "missing field `account`"),
        (table.replace("token.sock", "x" * 120), "too long"),
        (table + 'pin = "1234"\n', "unknown field"),
        (table * 2, "configured twice"),
    ]:
        (folder / "server.toml").write_text(base + tables)
        command = [server.program, "serve", "--config", "server.toml"]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 1 and message in done.stderr, done.stderr
