"""The XKS proxy API, its bad input, and its audit records."""

import base64
import contextlib
import dataclasses
import datetime
import hashlib
import json
import os
import socket
import subprocess
import urllib.request
from collections.abc import Iterator

import pytest
from audit_failures import expect_failure, expect_use
from cluster import PASSWORD, until
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from xks import (
    AS_USER,
    KMS_KEY,
    OWNER,
    PRINCIPAL,
    URI_PATH,
    Client,
    Json,
    ProxyError,
    ProxyServer,
    encode,
    key_store_table,
    new_credential,
)

OTHER = new_credential()
INTEGRITY: Json = {"ciphertextDataIntegrityValueAlgorithm": "SHA_256"}
PARTS = ("initializationVector", "ciphertext", "authenticationTag")


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProxyServer]:
    server = ProxyServer(tmp_path_factory.mktemp("x"))
    server.restart(
        server.key_store("one")
        + server.key_store("two", OTHER, allowed_principals=["arn:aws:iam::111122223333:*", "AWS Internal"])
        + server.key_store("own", key_owners=None)
        + key_store_table(server.folder, "nobody", server.cluster.id, server.credential)
        + key_store_table(server.folder, "nowhere", "cluster-22222222222", server.credential)
    )
    until(server.connect().problem, lambda problem: not problem)
    yield server
    server.stop()


@pytest.fixture
def client(server: ProxyServer) -> Client:
    return server.connect()


@pytest.fixture(scope="module")
def key(server: ProxyServer) -> str:
    return server.new_key()


def fails(error: str) -> pytest.RaisesExc[ProxyError]:
    return pytest.RaisesExc(ProxyError, match=f"^{error}")


def test_health_names_the_cluster(server: ProxyServer, client: Client) -> None:
    health = client.health()
    assert (health["xksProxyFleetSize"], health["xksProxyVendor"], health["ekmVendor"]) == (1, *["Strongroom"] * 2)
    assert [(one["id"], one["healthStatus"]) for one in health["ekmFleetDetails"]] == [(server.cluster.id, "ACTIVE")]
    assert client.ping() == 200


@pytest.mark.parametrize(("data_bytes", "aad_bytes"), [(0, 0), (1, 0), (32, 1), (4300, 8192), (16384, 16384)])
def test_data_survives_a_round_trip(client: Client, key: str, data_bytes: int, aad_bytes: int) -> None:
    data, aad = os.urandom(data_bytes), os.urandom(aad_bytes)
    encrypted = client.encrypt(key, data, aad, **INTEGRITY)
    parts = [base64.b64decode(encrypted[name]) for name in PARTS]
    assert [len(part) for part in parts] == [12, data_bytes, 16]
    assert encrypted["ciphertextDataIntegrityValue"] == encode(hashlib.sha256(b"".join([aad, *parts])).digest())
    assert client.decrypt(key, encrypted, aad or None) == data
    again = client.encrypt(key, data, aad)
    assert set(again) == set(PARTS) and again["initializationVector"] != encrypted["initializationVector"]


def test_the_cipher_is_aes_gcm_with_either_iv_length(server: ProxyServer, client: Client) -> None:
    value = os.urandom(32)
    (server.folder / "known").write_bytes(value)
    options = ["--type", "secrkey", "--key-type", "AES:32", "--label", "known", "--usage-decrypt"]
    server.cluster.tool("--write-object", "known", *options)
    server.cluster.command("key", "share", "--filter", "attr.label=known", *AS_USER, "one", **OWNER)
    encrypted = client.encrypt("known", aad=b"a")
    iv, *sealed = (base64.b64decode(encrypted[name]) for name in PARTS)
    assert AESGCM(value).decrypt(iv, b"".join(sealed), b"a") == b"data"
    iv = os.urandom(16)
    ours = AESGCM(value).encrypt(iv, b"ours", None)
    assert client.decrypt("known", dict(zip(PARTS, map(encode, [iv, ours[:4], ours[4:]]), strict=True))) == b"ours"


def test_altered_data_does_not_decrypt(server: ProxyServer, client: Client, key: str) -> None:
    encrypted = client.encrypt(key, aad=b"context")
    altered: list[Json] = [{name: encode(base64.b64decode(encrypted[name])[::-1])} for name in PARTS]
    altered += [{"ciphertextMetadata": "AA=="}, {"ciphertext": ""}]
    altered += [{"additionalAuthenticatedData": aad} for aad in (None, "", encode(b"other"))]
    for change in altered:
        with fails("400 InvalidCiphertextException"):
            client.decrypt(key, encrypted | change, b"context")
    with fails("400 InvalidCiphertextException"):
        client.decrypt(server.new_key(), encrypted, b"context")
    assert client.decrypt(key, encrypted, b"context") == b"data"


def test_the_attributes_of_a_key_apply(server: ProxyServer, client: Client, key: str) -> None:
    def describe(label: str) -> tuple[str, set[str]]:
        described = client.call(f"keys/{label}/metadata")
        assert described["keyStatus"] == "ENABLED"
        return described["keySpec"], set(described["keyUsage"]) & {"ENCRYPT", "DECRYPT"}

    short, encrypting, decrypting = server.new_key(length=16), *map(server.new_key, ["encrypt=true", "decrypt=true"])
    assert describe(key) == ("AES_256", {"ENCRYPT", "DECRYPT"})
    assert describe(short) == ("AES_128", {"ENCRYPT", "DECRYPT"})
    assert describe(encrypting) == ("AES_256", {"ENCRYPT"})
    encrypted = client.encrypt(encrypting)
    for label, more in [(short, {}), (decrypting, {}), (encrypting, INTEGRITY)]:
        with fails("400 InvalidKeyUsageException"):
            client.encrypt(label, **more)
    with fails("400 InvalidKeyUsageException"):
        client.decrypt(encrypting, encrypted)


def test_a_key_is_gone_as_soon_as_it_is_unshared(server: ProxyServer, client: Client) -> None:
    key = server.new_key()
    encrypted = client.encrypt(key)
    selection = ["--filter", f"attr.label={key}", *AS_USER, "one"]
    server.cluster.command("key", "unshare", *selection, **OWNER)
    with fails("404 KeyNotFoundException"):
        client.decrypt(key, encrypted)
    server.cluster.command("key", "share", *selection, **OWNER)
    assert client.decrypt(key, encrypted) == b"data"
    server.new_key(label=key)
    with fails("400 InvalidStateException: Several keys have this label, owned by alice and alice"):
        client.encrypt(key)


LARGE_ID = "ab" * 25_000


def generate_as(server: ProxyServer, user: str, label: str, *options: str, count: int = 1, more: str = "") -> None:
    command = f"key generate-symmetric aes --label {label} --key-length-bytes 32 {' '.join(options)}"
    lines = f"{command} --attributes encrypt=true decrypt=true {more}\n" * count
    script = f"login --username {user} --role crypto-user\n{PASSWORD}\n{lines}"
    environment = {"STRONGROOM_PKCS11": server.cluster.configuration}
    shell = [server.program, "cloudhsm", "interactive"]
    done = subprocess.run(shell, env=environment, input=script, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-1000:] + done.stderr


def test_another_user_can_neither_block_nor_replace_a_key(server: ProxyServer, client: Client) -> None:
    server.cluster.command("user", "create", *AS_USER, "bob", "--password", PASSWORD, **server.cluster.admin)
    key = server.new_key()
    encrypted = client.encrypt(key)
    # Each of these would fill a page of search results.
    generate_as(server, "bob", key, "--share-crypto-users one", count=50, more=f"id=0x{LARGE_ID}")
    assert client.decrypt(key, encrypted) == b"data"
    server.cluster.command("key", "unshare", "--filter", f"attr.label={key}", *AS_USER, "one", **OWNER)
    for operation in (client.encrypt, lambda label: client.call(f"keys/{label}/metadata")):
        with fails("404 KeyNotFoundException.*key_owners"):
            operation(key)
    server.new_key(label=key)
    assert client.decrypt(key, client.encrypt(key)) == b"data"


def test_by_default_only_the_users_own_keys_are_served(server: ProxyServer) -> None:
    client, key = server.connect("own"), server.new_key(user="own")
    with fails("404 KeyNotFoundException"):
        client.encrypt(key)
    generate_as(server, "own", key)
    assert client.decrypt(key, client.encrypt(key)) == b"data"


@pytest.mark.parametrize(
    ("members", "error"),
    [
        ({"plaintext": None}, "400 ValidationException.*plaintext is required"),
        ({"plaintext": "QQ"}, "400 ValidationException.*plaintext must be padded Base64"),
        ({"plaintext": 1}, "400 ValidationException.*plaintext must be a string"),
        ({"encryptionAlgorithm": "AES_CBC"}, "400 ValidationException.*must be AES_GCM"),
        ({"ciphertextDataIntegrityValueAlgorithm": "MD5"}, "400 ValidationException.*must be SHA_256"),
        ({"additionalAuthenticatedDate": "QQ=="}, "400 ValidationException.*does not define"),
        ({"requestMetadata": None}, "400 ValidationException.*requestMetadata is required"),
        ({"requestMetadata": {}}, "400 ValidationException.*awsPrincipalArn is required"),
        ({"requestMetadata": {"awsPrincipalArn": "a" * 2049}}, "501 UnsupportedOperationException"),
        ({"plaintext": encode(bytes(16385))}, "501 UnsupportedOperationException.*plaintext"),
        ({"additionalAuthenticatedData": encode(bytes(16385))}, "501 UnsupportedOperationException"),
        ({"plaintext": "A" * 65536}, "501 UnsupportedOperationException.*the body"),
    ],
    ids=range(12),
)
def test_an_invalid_request_names_its_fault(client: Client, key: str, members: Json, error: str) -> None:
    with fails(error):
        client.encrypt(key, **members)
    assert client.decrypt(key, client.encrypt(key)) == b"data"


def test_malformed_bodies_and_paths_are_rejected(client: Client, key: str) -> None:
    for body in [b"", b"[]", b"{", b"\xff", b'{"a": 1, "a": 1}', b"[" * 10000]:
        with fails("400 ValidationException"):
            client.send("POST", f"{URI_PATH}/health", body)
    for change in [{"initializationVector": encode(bytes(13))}, {"authenticationTag": encode(bytes(12))}]:
        with fails("400 ValidationException"):
            client.decrypt(key, client.encrypt(key) | change)
    for operation in ["", "health/", "health?a=b", "keys/a%20b/metadata", f"keys/{'a' * 129}/metadata", "keys/a/sign"]:
        with fails("404 InvalidUriPathException"):
            client.call(operation)
    with fails("404 InvalidUriPathException"):
        dataclasses.replace(client, uri_path="/kms/xks/v1").health()
    with fails("405"):
        client.send("GET", f"{URI_PATH}/health")


def test_the_longest_and_future_metadata_is_accepted(server: ProxyServer, client: Client, key: str) -> None:
    names = [*client.metadata(), "awsSourceVpc", "awsSourceVpce", "kmsViaService"]
    metadata = dict.fromkeys(names, "\n" + "a" * 2047)
    client.encrypt(key, requestMetadata=metadata | {"principalTags": {"team": ["payments"]}})
    assert server.calls()[-1]["requestParameters"].items() >= metadata.items()


def test_only_a_valid_signature_of_the_key_store_is_accepted(server: ProxyServer, client: Client, key: str) -> None:
    access_key_id, secret = server.credential
    minutes = datetime.timedelta(minutes=1)
    changes: list[Json] = [
        {"credential": OTHER},
        {"credential": (access_key_id, OTHER[1])},
        {"credential": (OTHER[0], secret)},
        {"service": "kms"},
        {"clock_error": 6 * minutes},
        {"clock_error": -6 * minutes},
    ]
    for change in changes:
        with fails("401 AuthenticationFailedException"):
            dataclasses.replace(client, **change).encrypt(key)
    path, body = f"{URI_PATH}/keys/{key}/metadata", json.dumps({"requestMetadata": client.metadata()}).encode()
    for headers in [{}, client.sign(path, body + b" "), client.sign(f"{URI_PATH}/keys/other/metadata", body)]:
        with fails("401 AuthenticationFailedException"):
            client.send("POST", path, body, headers)
    assert dataclasses.replace(client, clock_error=-4 * minutes).send("POST", path, body)["keySpec"] == "AES_256"
    assert server.log().count("rejected a signature") == 1


def test_a_key_store_has_its_own_keys_and_principals(server: ProxyServer, key: str) -> None:
    client, own = dataclasses.replace(server.connect("two"), credential=OTHER), server.new_key(user="two")
    assert not client.problem()
    for operation in (client.encrypt, lambda label: client.call(f"keys/{label}/metadata")):
        with fails("403 AccessDeniedException"):
            operation(own)
    for client.principal in ("arn:aws:iam::111122223333:role/app", "AWS Internal"):
        assert client.decrypt(own, client.encrypt(own)) == b"data"
    with fails("404 KeyNotFoundException"):
        client.encrypt(key)


def test_a_missing_user_or_cluster_is_named(server: ProxyServer) -> None:
    assert server.connect("nobody").problem().startswith("400 InvalidStateException: The crypto user does not exist")
    assert server.connect("nowhere").problem().startswith("400 InvalidStateException: The CloudHSM cluster does not")
    assert server.calls()[-1]["requestParameters"]["uriPath"] == "/nowhere/kms/xks/v1"


def test_the_audit_record_names_the_principal_and_holds_no_data(server: ProxyServer, client: Client, key: str) -> None:
    data, aad, metadata = os.urandom(30), os.urandom(30), client.metadata() | {"kmsViaService": "s3"}
    encrypted = client.encrypt(key, data, aad, requestMetadata=metadata)
    client.decrypt(key, encrypted, aad)
    with fails("400 ValidationException"):
        client.encrypt(key, plaintext=encode(data) + "!")
    events = server.calls()[-3:]
    outcomes = [(event["eventName"], event.get("errorCode")) for event in events]
    assert outcomes == [("Encrypt", None), ("Decrypt", None), ("Encrypt", "ValidationException")]
    expect_failure(server.data, "Encrypt", "ValidationException")
    expect_use(server.data, PRINCIPAL, key, "Decrypt")
    assert [event["userIdentity"]["invokedBy"] for event in events] == [PRINCIPAL] * 3
    target = {"uriPath": URI_PATH, "accessKeyId": server.credential[0], "externalKeyId": key}
    assert events[0]["requestParameters"] == target | metadata and metadata["kmsKeyArn"] == KMS_KEY
    assert events[0]["sourceIPAddress"] == "127.0.0.1" and events[0]["resources"][0]["ARN"].endswith(server.cluster.id)
    written = json.dumps(server.events()) + server.log()
    for secret in (encode(data), encode(aad), encrypted["authenticationTag"], server.credential[1], PASSWORD):
        assert secret not in written


def test_metrics_count_requests(server: ProxyServer, client: Client, key: str) -> None:
    def count(result: str) -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{server.metrics_port}/metrics") as page:
            prefix = f'strongroom_xks_proxy_requests_total{{result="{result}"}} '
            return int(page.read().decode().split(prefix)[1].split()[0])

    before = count("success"), count("client_error")
    client.encrypt(key)
    with fails("404 KeyNotFoundException"):
        client.encrypt("absent")
    assert (count("success"), count("client_error")) == (before[0] + 1, before[1] + 1)


def is_closed(connection: socket.socket) -> bool:
    try:
        while connection.recv(4096):
            pass
    except OSError as error:
        return not isinstance(error, TimeoutError)
    return True


def test_slow_clients_are_disconnected_and_block_nobody(server: ProxyServer, client: Client, key: str) -> None:
    encrypted = client.encrypt(key)
    with contextlib.ExitStack() as stack:

        def connect() -> socket.socket:
            return stack.enter_context(socket.create_connection(("127.0.0.1", server.port), timeout=30))

        def send(text: str) -> socket.socket:
            secure = stack.enter_context(server.context().wrap_socket(connect(), server_hostname="127.0.0.1"))
            secure.sendall(text.encode())
            return secure

        # More than may be unauthenticated at once.
        slow = [connect() for _ in range(600)]
        head = f"POST {URI_PATH}/health HTTP/1.1\r\nHost: proxy\r\n"
        slow += [send(""), send(head), send(f"{head}Content-Length: 9\r\n\r\n{{")]
        assert server.connect().decrypt(key, encrypted) == b"data"
        assert all(map(is_closed, slow))
    # The authenticated connection has outlived them.
    assert client.decrypt(key, encrypted) == b"data"
