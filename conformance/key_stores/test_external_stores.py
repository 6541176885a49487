"""External key stores, with a proxy that is correct, strict, slow or wrong."""

import base64
import os
import re

import dev_server
import pytest
from clients import refused
from cluster import until
from fake_proxy import CREDENTIAL, ExternalKey, Fault, Response, encode, error, health
from key_store_server import CLOSED, WRONG_NAME, KeyStoreServer
from key_stores import (
    TIMED_OUT,
    Store,
    check_revocation,
    kms_reads,
    load,
    object_calls,
    proxy_settings,
    secret_read,
)

INVALID_STATE = "CustomKeyStoreInvalidStateException"
UNREACHABLE = "XksProxyUriUnreachableException"
INVALID_RESPONSE = "XksProxyInvalidResponseException"
UNUSABLE = "KMSInvalidStateException"
UNINTERPRETABLE = "cannot interpret the response"


def saying(text: str) -> re.Pattern[str]:
    return re.compile(f"(?!.*private to the proxy).*{text}.*")


def replacing(response: Response | None) -> Fault:
    return lambda _: response


def changing(**members: str | None) -> Fault:
    def fault(response: Response) -> Response:
        assert isinstance(response.body, dict)
        return Response(200, {name: value for name, value in (response.body | members).items() if value is not None})

    return fault


@pytest.fixture(scope="module")
def store(server: KeyStoreServer) -> Store:
    return server.external_store()


def test_life_cycle(server: KeyStoreServer) -> None:
    kms, settings = server.connect("kms", "200000000001"), proxy_settings()
    store = Store(kms, **settings)
    assert re.fullmatch("cks-[0-9a-f]{17}", store.id)
    assert store.describe()["XksProxyConfiguration"] == {
        "Connectivity": "PUBLIC_ENDPOINT",
        "AccessKeyId": CREDENTIAL["AccessKeyId"],
        "UriEndpoint": settings["XksProxyUriEndpoint"],
        "UriPath": settings["XksProxyUriPath"],
    }
    assert store.state() == "DISCONNECTED"
    refused(kms.disconnect_custom_key_store, INVALID_STATE, CustomKeyStoreId=store.id)
    store.connect()
    kms.connect_custom_key_store(CustomKeyStoreId=store.id)
    assert store.state() == "CONNECTED"
    refused(kms.delete_custom_key_store, INVALID_STATE, CustomKeyStoreId=store.id)
    refused(store.update, INVALID_STATE, XksProxyUriEndpoint=f"https://{CLOSED}")
    refused(store.update, "ValidationException", KeyStorePassword="password")
    refused(kms.generate_random, "UnsupportedOperationException", NumberOfBytes=1, CustomKeyStoreId=store.id)

    kms.schedule_key_deletion(KeyId=store.create_key(XksKeyId="reused"), PendingWindowInDays=7)
    refused(store.create_key, "XksKeyAlreadyInUseException", XksKeyId="reused")
    server.control("POST", "clock", {"advance": "8d"})
    kms.schedule_key_deletion(KeyId=store.create_key(XksKeyId="reused"), PendingWindowInDays=7)
    server.control("POST", "clock", {"advance": "8d"})
    store.disconnect()
    kms.delete_custom_key_store(CustomKeyStoreId=store.id)
    refused(store.describe, "CustomKeyStoreNotFoundException")


def test_disconnecting_while_connecting(server: KeyStoreServer) -> None:
    store = Store(server.kms, **proxy_settings())

    def interrupt() -> str:
        store.disconnect()
        store.kms.connect_custom_key_store(CustomKeyStoreId=store.id)
        store.kms.disconnect_custom_key_store(CustomKeyStoreId=store.id)
        state = store.state()
        store.wait("DISCONNECTED")
        return state

    until(interrupt, "DISCONNECTING".__eq__)


def test_names_paths_pages_and_the_quota(server: KeyStoreServer) -> None:
    kms, first = server.connect("kms", "200000000002"), proxy_settings()
    ids = [Store(kms, **first).id, *(Store(kms, **proxy_settings()).id for _ in range(9))]
    create, name = kms.create_custom_key_store, first["CustomKeyStoreName"]
    refused(create, "CustomKeyStoreNameInUseException", **proxy_settings(CustomKeyStoreName=name))
    refused(create, "XksProxyUriInUseException", **proxy_settings(XksProxyUriPath=first["XksProxyUriPath"]))
    update = kms.update_custom_key_store
    refused(update, "CustomKeyStoreNameInUseException", CustomKeyStoreId=ids[1], NewCustomKeyStoreName=name)
    refused(update, "XksProxyUriInUseException", CustomKeyStoreId=ids[1], XksProxyUriPath=first["XksProxyUriPath"])

    describe = kms.describe_custom_key_stores
    pages = kms.get_paginator("describe_custom_key_stores").paginate(PaginationConfig={"PageSize": 4})
    listed = [[entry["CustomKeyStoreId"] for entry in page["CustomKeyStores"]] for page in pages]
    assert listed == [sorted(ids)[start : start + 4] for start in (0, 4, 8)]
    assert [entry["CustomKeyStoreId"] for entry in describe(CustomKeyStoreName=name)["CustomKeyStores"]] == ids[:1]
    refused(describe, "CustomKeyStoreNotFoundException", CustomKeyStoreName="missing")
    refused(describe, "ValidationException", CustomKeyStoreName=name, CustomKeyStoreId=ids[0])
    refused(describe, "InvalidMarkerException", Marker="forged")

    server.control("PUT", "faults", {"quotas": {"defaults": "aws"}})
    refused(create, "LimitExceededException", **proxy_settings())
    server.control("PUT", "faults", {})
    create(**proxy_settings())


@pytest.mark.parametrize(
    ("changes", "code", "text"),
    [
        ({"XksProxyUriEndpoint": "https://unlisted.example.com"}, UNREACHABLE, "does not list"),
        ({"XksProxyUriEndpoint": f"https://{CLOSED}"}, UNREACHABLE, "cannot communicate"),
        ({"XksProxyUriEndpoint": f"https://{WRONG_NAME}"}, UNREACHABLE, "cannot establish a TLS connection"),
        ({"XksProxyUriPath": "/missing/kms/xks/v1"}, "XksProxyInvalidConfigurationException", "invalid URI path"),
        (
            {"XksProxyAuthenticationCredential": CREDENTIAL | {"RawSecretAccessKey": "b" * 43}},
            "XksProxyIncorrectAuthenticationCredentialException",
            "could not authenticate",
        ),
        ({"XksProxyConnectivity": None}, "ValidationException", "xksProxyConnectivity"),
        ({"XksProxyConnectivity": "VPC_ENDPOINT_SERVICE"}, "ValidationException", "xksProxyVpcEndpointServiceName"),
        ({"XksProxyVpcEndpointServiceOwner": "1" * 12}, "ValidationException", "PUBLIC_ENDPOINT"),
        ({"KeyStorePassword": "password"}, "ValidationException", "KeyStorePassword"),
    ],
)
def test_wrong_settings_create_nothing(
    server: KeyStoreServer, changes: dict[str, object], code: str, text: str
) -> None:
    kms = server.connect("kms", "200000000003")
    refused(kms.create_custom_key_store, code, saying(text), **proxy_settings(**changes))
    assert kms.describe_custom_key_stores()["CustomKeyStores"] == []


@pytest.mark.parametrize(
    ("response", "exception", "code"),
    [
        (health("UNAVAILABLE"), UNREACHABLE, "XKS_PROXY_NOT_REACHABLE"),
        (Response(200, {}), INVALID_RESPONSE, "XKS_PROXY_INVALID_RESPONSE"),
        (
            error(401, "AuthenticationFailed"),
            "XksProxyIncorrectAuthenticationCredentialException",
            "INVALID_CREDENTIALS",
        ),
        (error(403, "AccessDenied"), "XksProxyInvalidConfigurationException", "XKS_PROXY_ACCESS_DENIED"),
        (error(404, "InvalidUriPath"), "XksProxyInvalidConfigurationException", "XKS_PROXY_INVALID_CONFIGURATION"),
        (None, UNREACHABLE, "XKS_PROXY_TIMED_OUT"),
    ],
)
def test_failed_health_checks(server: KeyStoreServer, response: Response | None, exception: str, code: str) -> None:
    store = Store(server.kms, **proxy_settings())
    kms = server.kms if response else dev_server.client(server.endpoint, "kms", "test")
    with server.proxy.failing(replacing(response)):
        refused(kms.create_custom_key_store, exception, **proxy_settings())
        store.connect(code)
    store.connect()


def test_the_credential_rotates_while_connected(server: KeyStoreServer) -> None:
    store, new = server.external_store(), {"AccessKeyId": "N" * 20, "RawSecretAccessKey": "n" * 64}
    decrypt, _ = kms_reads(store.kms, store.create_key())
    refused(store.update, "XksProxyIncorrectAuthenticationCredentialException", XksProxyAuthenticationCredential=new)
    decrypt()
    secrets = server.proxy.secrets
    server.proxy.secrets = {new["AccessKeyId"]: new["RawSecretAccessKey"]}
    try:
        refused(decrypt, UNUSABLE, saying("could not authenticate"))
        store.update(XksProxyAuthenticationCredential=new, XksProxyUriPath="/moved/kms/xks/v1")
        decrypt()
    finally:
        server.proxy.secrets = secrets
    assert server.proxy.requests[-1][0].startswith("/moved/")
    assert new["RawSecretAccessKey"] not in str(store.describe()) + server.log() + str(server.events())


@pytest.mark.parametrize(
    "key", [ExternalKey(spec="AES_128"), ExternalKey(status="DISABLED"), ExternalKey(usage=("ENCRYPT", "SIGN"))]
)
def test_an_unsuitable_external_key(server: KeyStoreServer, store: Store, key: ExternalKey) -> None:
    server.proxy.keys["unsuitable"] = key
    refused(store.create_key, "XksKeyInvalidConfigurationException", XksKeyId="unsuitable")


def test_failures_of_create_key(server: KeyStoreServer, store: Store) -> None:
    refused(store.create_key, "XksKeyNotFoundException", XksKeyId="missing")
    for response, code in [(error(403, "AccessDenied"), UNUSABLE), (Response(200, b"{"), INVALID_STATE)]:
        with server.proxy.failing(replacing(response)):
            refused(store.create_key, code, XksKeyId="retried")
    store.create_key(XksKeyId="retried")


def test_the_proxy_learns_the_caller_but_not_the_data(server: KeyStoreServer, store: Store) -> None:
    server.proxy.keys["versioned"] = ExternalKey(iv_bytes=16, metadata=os.urandom(20))
    kms, key, data = store.kms, store.create_key(XksKeyId="versioned"), os.urandom(32)
    encrypted = kms.encrypt(KeyId=key, Plaintext=data)
    request = server.proxy.requests[-1][1]
    assert request["requestMetadata"] == {
        "awsPrincipalArn": "arn:aws:iam::000000000000:root",
        "kmsKeyArn": key,
        "kmsOperation": "Encrypt",
        "kmsRequestId": encrypted["ResponseMetadata"]["RequestId"],
    }
    inner = base64.b64decode(request["plaintext"])
    assert data not in inner
    refused(kms.decrypt, "InvalidCiphertextException", CiphertextBlob=inner)
    refused(kms.re_encrypt, "InvalidCiphertextException", CiphertextBlob=inner, DestinationKeyId=key)
    assert kms.decrypt(CiphertextBlob=encrypted["CiphertextBlob"])["Plaintext"] == data
    assert len(encrypted["CiphertextBlob"]) == len(data) + 238
    secret_read(server.connect("secretsmanager"), key)()
    assert server.proxy.requests[-1][1]["requestMetadata"]["kmsViaService"] == "secretsmanager.us-east-1.amazonaws.com"


@pytest.mark.parametrize(
    ("response", "text"),
    [
        (error(400, "Validation"), UNINTERPRETABLE),
        (error(400, "InvalidState"), "is not enabled"),
        (error(400, "InvalidCiphertext"), "is corrupted"),
        (error(400, "InvalidKeyUsage"), "does not support the requested operation. Enable"),
        (error(403, "AccessDenied"), "denied access"),
        (error(404, "KeyNotFound"), "was not found"),
        (error(429, "Throttling"), "very high request rate"),
        (error(500, "Internal"), "cannot communicate with the external key manager"),
        (error(501, "UnsupportedOperation"), "does not support the requested operation. If"),
        (error(503, "DependencyTimeout"), "time allotted"),
        (error(400, "Unknown"), UNINTERPRETABLE),
        (Response(502, b"<html>"), UNINTERPRETABLE),
        (Response(307, b"", {"Location": "/elsewhere/kms/xks/v1/health"}), UNINTERPRETABLE),
        (Response(200, b""), UNINTERPRETABLE),
        (Response(200, b"[" * 60_000), UNINTERPRETABLE),
        (Response(200, b" " * (8 << 20)), UNINTERPRETABLE),
        (Response(200, b"{", {"Content-Length": "9", "Connection": "close"}), UNINTERPRETABLE),
        (Response(200, {"plaintext": "not base64"}), UNINTERPRETABLE),
    ],
    ids=lambda value: str(value.status) if isinstance(value, Response) else value[:20],
)
def test_errors_and_malformed_responses(server: KeyStoreServer, store: Store, response: Response, text: str) -> None:
    calls = kms_reads(store.kms, store.create_key())
    for call in calls:
        with server.proxy.failing(replacing(response)):
            refused(call, UNUSABLE, saying(text))
        call()
    assert not any(path.startswith("/elsewhere") for path, _ in server.proxy.requests)


@pytest.mark.parametrize(
    "members",
    [
        {"ciphertext": encode(bytes(118))},
        {"ciphertext": encode(b"short")},
        {"authenticationTag": encode(bytes(16))},
        {"initializationVector": encode(bytes(12))},
        {"initializationVector": encode(bytes(300))},
        {"ciphertextMetadata": encode(b"added")},
        {"ciphertextDataIntegrityValue": None},
    ],
)
def test_a_damaged_ciphertext_is_never_returned(
    server: KeyStoreServer, store: Store, members: dict[str, str | None]
) -> None:
    key = store.create_key()
    with server.proxy.failing(changing(**members)):
        refused(store.kms.encrypt, UNUSABLE, saying(UNINTERPRETABLE), KeyId=key, Plaintext=b"data")


def test_the_proxy_cannot_substitute_a_plaintext(server: KeyStoreServer, store: Store) -> None:
    key = store.create_key()
    decrypt, _ = kms_reads(store.kms, key)
    store.kms.encrypt(KeyId=key, Plaintext=b"else")
    for inner in (server.proxy.requests[-1][1]["plaintext"], encode(bytes(118)), encode(bytes(40_000))):
        with server.proxy.failing(changing(plaintext=inner)):
            refused(decrypt, UNUSABLE, saying("submitted for decryption"))


@pytest.mark.parametrize("failure", [None, error(500, "Internal"), Response(502, b"Bad Gateway")])
def test_a_transient_failure_is_retried_once(server: KeyStoreServer, store: Store, failure: Response | None) -> None:
    key, failures = store.create_key(), [failure]
    start = len(server.proxy.requests)
    with server.proxy.failing(lambda good: failures.pop() if failures and "ciphertext" in str(good.body) else good):
        store.kms.encrypt(KeyId=key, Plaintext=b"data")
    calls = [request["requestMetadata"]["kmsRequestId"] for _, request in server.proxy.requests[start:]]
    assert calls.count(calls[0]) == 2


def test_a_slow_handshake_serves_later_requests(server: KeyStoreServer, store: Store) -> None:
    key = store.create_key()
    server.proxy.stop()
    server.proxy.handshake_seconds = 0.4
    server.proxy.start()
    try:
        store.kms.encrypt(KeyId=key, Plaintext=b"data")
    finally:
        server.proxy.handshake_seconds = 0


@pytest.mark.long
def test_a_key_that_hangs_gets_one_request_at_a_time(server: KeyStoreServer, store: Store) -> None:
    impatient = dev_server.client(server.endpoint, "kms", "test")
    key, others = store.create_key(XksKeyId="hanging"), kms_reads(store.kms, store.create_key())

    def sent() -> int:
        return sum("/hanging/" in path for path, _ in server.proxy.requests)

    def encrypt() -> None:
        impatient.encrypt(KeyId=key, Plaintext=b"data")

    with server.proxy.failing(replacing(None), "hanging"):
        refused(encrypt, UNUSABLE, saying(TIMED_OUT))
        before = sent()
        with load([encrypt] * 8) as callers:
            until(lambda: min(len(caller.results) for caller in callers), lambda count: count >= 6)
            for call in others:
                call()
        assert sent() - before < sum(len(caller.results) for caller in callers) / 2
    store.kms.encrypt(KeyId=key, Plaintext=b"data")


@pytest.mark.parametrize("how", ["stop the proxy", "disable the external key"])
def test_the_owner_ends_all_access(server: KeyStoreServer, store: Store, how: str) -> None:
    proxy, name = server.proxy, how.replace(" ", "-")
    key, s3, secrets = store.create_key(XksKeyId=name), server.connect("s3"), server.connect("secretsmanager")
    calls = [*kms_reads(store.kms, key), *object_calls(s3, key), secret_read(secrets, key)]

    def set_status(status: str) -> None:
        proxy.keys[name].status = status

    if how == "stop the proxy":
        check_revocation(calls, proxy.stop, proxy.start)
    else:
        check_revocation(calls, lambda: set_status("DISABLED"), lambda: set_status("ENABLED"))
    assert store.state() == "CONNECTED"
