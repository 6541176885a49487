"""Custom key stores as their owners set them up, and load that checks when access ends."""

import contextlib
import itertools
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from botocore.exceptions import ClientError
from cluster import PASSWORD, Cluster, until
from fake_proxy import CREDENTIAL

Client = Any
Json = dict[str, Any]
Read = Callable[[], object]

HOST = "xks.example.com"
KMSUSER = ("--username", "kmsuser", "--role", "crypto-user")
TIMED_OUT = "did not respond in time"
TIMEOUT_RETRIES_MAX = 40

_names = itertools.count()


def patient(client: Client) -> Client:
    """Makes a client retry when the proxy misses its 250 ms, as it may on a busy machine."""

    def delay(response: tuple[Any, Json] | None, attempts: int, **_: object) -> float | None:
        message = response[1].get("Error", {}).get("Message", "") if response else ""
        return 0.05 if TIMED_OUT in message and attempts < TIMEOUT_RETRIES_MAX else None

    event = f"needs-retry.{client.meta.service_model.service_id.hyphenize()}"
    client.meta.events.register_first(event, delay, unique_id="patient")
    return client


def proxy_settings(**changes: object) -> Json:
    """The input of CreateCustomKeyStore with a name and a path of its own. None removes a member."""
    name = f"store-{next(_names)}"
    settings = {
        "CustomKeyStoreName": name,
        "CustomKeyStoreType": "EXTERNAL_KEY_STORE",
        "XksProxyConnectivity": "PUBLIC_ENDPOINT",
        "XksProxyUriEndpoint": f"https://{HOST}",
        "XksProxyUriPath": f"/{name}/kms/xks/v1",
        "XksProxyAuthenticationCredential": CREDENTIAL,
    }
    return {member: value for member, value in (settings | changes).items() if value is not None}


def cluster_settings(cluster: Cluster, **changes: object) -> Json:
    """The same for the cluster that its owner initialized last."""
    return {
        "CustomKeyStoreName": f"store-{next(_names)}",
        "CloudHsmClusterId": cluster.id,
        "TrustAnchorCertificate": (cluster.owner.folder / "customerCA.crt").read_text(),
        "KeyStorePassword": PASSWORD,
    } | changes


def add_kmsuser(cluster: Cluster) -> None:
    cluster.command("user", "create", *KMSUSER, "--password", PASSWORD, **cluster.admin)


def reset_kmsuser(cluster: Cluster, password: str = PASSWORD) -> None:
    cluster.command("user", "change-password", *KMSUSER, "--password", password, **cluster.admin)


def as_kmsuser(password: str = PASSWORD) -> dict[str, str]:
    return {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"kmsuser:{password}"}


def is_kmsuser_locked(cluster: Cluster) -> bool:
    [user] = (user for user in cluster.command("user", "list")["data"]["users"] if user["username"] == "kmsuser")
    return bool({"true": True, "false": False}[user["locked"]])


def lock_kmsuser(cluster: Cluster) -> None:
    for _ in range(5):
        cluster.refusal("key", "list", **as_kmsuser("a wrong password"))


class Store:
    def __init__(self, kms: Client, **settings: object) -> None:
        self.kms = kms
        self.id: str = kms.create_custom_key_store(**settings)["CustomKeyStoreId"]
        self.is_external = "XksProxyUriPath" in settings

    def describe(self) -> Json:
        [entry] = self.kms.describe_custom_key_stores(CustomKeyStoreId=self.id)["CustomKeyStores"]
        return dict(entry)

    def state(self) -> str:
        """The connection state, or the error code if it is FAILED."""
        entry = self.describe()
        assert ("ConnectionErrorCode" in entry) == (entry["ConnectionState"] == "FAILED")
        return str(entry.get("ConnectionErrorCode", entry["ConnectionState"]))

    def wait(self, state: str) -> None:
        until(self.state, state.__eq__)

    def disconnect(self) -> None:
        if self.state() != "DISCONNECTED":
            self.kms.disconnect_custom_key_store(CustomKeyStoreId=self.id)
            self.wait("DISCONNECTED")

    def connect(self, expected: str = "CONNECTED") -> None:
        """Disconnects if necessary, connects, and checks the outcome."""
        for _ in range(TIMEOUT_RETRIES_MAX):
            self.disconnect()
            self.kms.connect_custom_key_store(CustomKeyStoreId=self.id)
            outcome = until(self.state, "CONNECTING".__ne__)
            if outcome == expected or outcome != "XKS_PROXY_TIMED_OUT":
                break
        assert outcome == expected

    def update(self, **changes: object) -> None:
        self.kms.update_custom_key_store(CustomKeyStoreId=self.id, **changes)

    def reconnect(self, **changes: object) -> None:
        self.disconnect()
        self.update(**changes)
        self.connect()

    def key_request(self, **changes: object) -> Json:
        origin = {"Origin": "EXTERNAL_KEY_STORE", "XksKeyId": str(uuid.uuid4())}
        return {"CustomKeyStoreId": self.id, **(origin if self.is_external else {"Origin": "AWS_CLOUDHSM"}), **changes}

    def create_key(self, **changes: object) -> str:
        return str(self.kms.create_key(**self.key_request(**changes))["KeyMetadata"]["Arn"])


def kms_reads(kms: Client, key: str) -> list[Read]:
    """Calls that each return a plaintext under `key`."""
    blob = kms.encrypt(KeyId=key, Plaintext=b"data")["CiphertextBlob"]

    def decrypt() -> None:
        assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == b"data"

    return [decrypt, lambda: kms.generate_data_key(KeyId=key, KeySpec="AES_256")]


def secret_read(secrets: Client, key: str) -> Read:
    name = f"secret-{uuid.uuid4()}"
    secrets.create_secret(Name=name, SecretString="value", KmsKeyId=key)

    def read() -> None:
        assert secrets.get_secret_value(SecretId=name)["SecretString"] == "value"

    return read


def object_calls(s3: Client, key: str) -> list[Read]:
    """Reads an object with a bucket key and one without, and writes one with a bucket key."""
    bucket = f"bucket-{uuid.uuid4()}"
    s3.create_bucket(Bucket=bucket)

    def put(name: str, has_bucket_key: bool) -> None:
        encryption = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key, "BucketKeyEnabled": has_bucket_key}
        s3.put_object(Bucket=bucket, Key=name, Body=b"content", **encryption)

    def get(name: str) -> None:
        assert s3.get_object(Bucket=bucket, Key=name)["Body"].read() == b"content"

    put("with", True)
    put("without", False)
    return [lambda: get("with"), lambda: get("without"), lambda: put("new", True)]


class Caller(threading.Thread):
    """Repeats a call, and records when each began and its error code, if any."""

    def __init__(self, call: Read) -> None:
        super().__init__()
        self.call = call
        self.is_stopping = False
        self.results: list[tuple[float, str]] = []

    def run(self) -> None:
        while not self.is_stopping:
            began = time.monotonic()
            try:
                self.call()
                self.results.append((began, ""))
            except ClientError as failure:
                self.results.append((began, failure.response["Error"]["Code"]))

    def codes_since(self, start: float) -> list[str]:
        assert self.is_alive()
        return [code for began, code in self.results if began >= start]

    def expect_success(self) -> None:
        until(lambda: self.codes_since(0), lambda codes: "" in codes)

    def expect_only_errors(self, start: float) -> None:
        codes = until(lambda: self.codes_since(start), lambda codes: len(codes) >= 5)
        assert set(codes) <= {"KMSInvalidStateException", "KMS.KMSInvalidStateException", "DecryptionFailure"}


@contextlib.contextmanager
def load(calls: list[Read]) -> Iterator[list[Caller]]:
    callers = [Caller(call) for call in calls]
    for caller in callers:
        caller.start()
    try:
        yield callers
    finally:
        for caller in callers:
            caller.is_stopping = True
        for caller in callers:
            caller.join()


def check_revocation(calls: list[Read], revoke: Read, restore: Read) -> None:
    """Under load, every call that begins after `revoke` returns fails. All work again after `restore`."""
    with load(calls) as callers:
        for caller in callers:
            caller.expect_success()
        revoke()
        revoked = time.monotonic()
        for caller in callers:
            caller.expect_only_errors(revoked)
    restore()
    for call in calls:
        call()
