"""The XKS proxy of a production server, and a client that signs with botocore as KMS would."""

import base64
import datetime
import http.client
import json
import os
import pathlib
import ssl
import uuid
from dataclasses import dataclass, field
from typing import Any

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cluster import PASSWORD, Cluster
from etcd import Authority
from pages import free_ports
from production import Production

Json = dict[str, Any]
Credential = tuple[str, str]

URI_PATH = "/one/kms/xks/v1"
PRINCIPAL = "arn:aws:iam::444455556666:role/app"
KMS_KEY = "arn:aws:kms:eu-west-1:444455556666:key/1234abcd-12ab-34cd-56ef-1234567890ab"
OWNER = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"alice:{PASSWORD}"}
AS_USER = ("--role", "crypto-user", "--username")


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def new_credential() -> Credential:
    return base64.b32encode(os.urandom(15)).decode(), encode(os.urandom(32))


def replace(path: pathlib.Path, text: str) -> None:
    """Replaces a file in one step, so that the server never reads half of it."""
    path.with_suffix(".new").write_text(text)
    path.with_suffix(".new").replace(path)


def listener_table(port: int, folder: pathlib.Path) -> str:
    files = f'certificate = "{folder}/proxy.pem"\nkey = "{folder}/proxy.key"\n'
    return f'[xks_proxy]\nlisten = "127.0.0.1:{port}"\n{files}'


def key_store_table(folder: pathlib.Path, name: str, cluster: str, credential: Credential, **more: object) -> str:
    """The key store `/NAME/kms/xks/v1`, whose user and files have the same name. None removes a setting."""
    (folder / f"{name}.credentials").write_text(":".join(credential) + "\n")
    (folder / f"{name}.password").write_text(f"{PASSWORD}\n")
    settings = {
        "uri_path": f"/{name}/kms/xks/v1",
        "credentials_file": f"{folder}/{name}.credentials",
        "cluster": cluster,
        "user": name,
        "key_owners": ["alice"],
        "password_file": f"{folder}/{name}.password",
    }
    lines = [f"{key} = {json.dumps(value)}\n" for key, value in (settings | more).items() if value is not None]
    return "".join(["[[xks_proxy.key_store]]\n", *lines])


class ProxyError(Exception):
    def __init__(self, status: int, body: Json) -> None:
        super().__init__(f"{status} {body['errorName']}: {body['errorMessage']}")


@dataclass
class Client:
    """Keeps one connection, and opens another when the proxy has closed it."""

    port: int
    context: ssl.SSLContext
    credential: Credential
    uri_path: str = URI_PATH
    principal: str = PRINCIPAL
    service: str = "kms-xks-proxy"
    clock_error: datetime.timedelta = datetime.timedelta()
    connection: http.client.HTTPSConnection = field(init=False)

    def __post_init__(self) -> None:
        self.connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=self.context, timeout=30)

    def sign(self, path: str, body: bytes) -> dict[str, str]:
        time = (datetime.datetime.now(datetime.UTC) + self.clock_error).strftime("%Y%m%dT%H%M%SZ")
        request = AWSRequest("POST", f"https://127.0.0.1:{self.port}{path}", {"X-Amz-Date": time}, body)
        request.context["timestamp"] = time
        signer = SigV4Auth(Credentials(*self.credential), self.service, "eu-west-1")
        signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
        scope = f"Credential={signer.scope(request)}, SignedHeaders=host;x-amz-date"
        authorization = f"AWS4-HMAC-SHA256 {scope}, Signature={signature}"
        return {"X-Amz-Date": time, "Authorization": authorization, "Content-Type": "application/json"}

    def send(self, method: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None) -> Json:
        self.connection.request(method, path, body, self.sign(path, body) if headers is None else headers)
        response = self.connection.getresponse()
        answer: Json = json.loads(response.read())
        assert response.getheader("Content-Type") == "application/json"
        if response.status != 200:
            raise ProxyError(response.status, answer)
        return answer

    def metadata(self) -> Json:
        caller = {"awsPrincipalArn": self.principal, "kmsKeyArn": KMS_KEY}
        return caller | {"kmsOperation": "GenerateDataKey", "kmsRequestId": str(uuid.uuid4())}

    def call(self, operation: str, **members: object) -> Json:
        """Sends a request with valid metadata. A member that is None is left out."""
        members = {"requestMetadata": self.metadata()} | members
        body = {name: value for name, value in members.items() if value is not None}
        return self.send("POST", f"{self.uri_path}/{operation}", json.dumps(body).encode())

    def health(self) -> Json:
        return self.call("health", requestMetadata={"kmsOperation": "KmsHealthCheck", "kmsRequestId": "1"})

    def encrypt(self, key: str, data: bytes = b"data", aad: bytes | None = None, **more: object) -> Json:
        members = {"plaintext": encode(data), "additionalAuthenticatedData": None if aad is None else encode(aad)}
        return self.call(f"keys/{key}/encrypt", **members | {"encryptionAlgorithm": "AES_GCM"} | more)

    def decrypt(self, key: str, encrypted: Json, aad: bytes | None = None) -> bytes:
        members = {"additionalAuthenticatedData": None if aad is None else encode(aad)} | encrypted
        members.pop("ciphertextDataIntegrityValue", None)
        return base64.b64decode(self.call(f"keys/{key}/decrypt", encryptionAlgorithm="AES_GCM", **members)["plaintext"])

    def ping(self) -> int:
        self.connection.request("GET", "/ping")
        with self.connection.getresponse() as response:
            return response.status

    def problem(self) -> str:
        """The error of a health check, or "" if it succeeds."""
        try:
            self.health()
        except ProxyError as error:
            return str(error)
        return ""


class ProxyServer(Production):
    """A server with an active cluster, whose crypto user `alice` owns the keys."""

    def __init__(self, folder: pathlib.Path, hsms: int = 1) -> None:
        super().__init__(folder)
        self.port, self.metrics_port = free_ports(2)
        self.authority = Authority(folder)
        self.authority.issue("proxy")
        self.credential = new_credential()
        self.configure(f'[metrics]\nlisten = "127.0.0.1:{self.metrics_port}"\n')
        self.base = (folder / "server.toml").read_text()
        self.start()
        self.unseal()
        self.cluster: Cluster = self.active_cluster(hsms)

    def key_store(self, name: str, credential: Credential | None = None, **more: object) -> str:
        """Creates the crypto user `name`, and returns the table of a key store that uses it."""
        self.cluster.command("user", "create", *AS_USER, name, "--password", PASSWORD, **self.cluster.admin)
        return key_store_table(self.folder, name, self.cluster.id, credential or self.credential, **more)

    def restart(self, tables: str) -> None:
        """Restarts the server with a proxy that has these further tables, and unseals it."""
        self.stop()
        (self.folder / "server.toml").write_text(self.base + listener_table(self.port, self.folder) + tables)
        self.start()
        self.unseal()

    def context(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.folder / "ca.pem")
        return context

    def connect(self, name: str = "one") -> Client:
        return Client(self.port, self.context(), self.credential, f"/{name}/kms/xks/v1")

    def new_key(self, *attributes: str, user: str = "one", length: int = 32, label: str = "") -> str:
        """Generates a key, shares it with `user`, and returns its label."""
        label = label or f"key_{uuid.uuid4()}.1"
        options = ["--label", label, "--key-length-bytes", str(length), "--share-crypto-users", user]
        usages = attributes or ("encrypt=true", "decrypt=true")
        self.cluster.command("key", "generate-symmetric", "aes", *options, "--attributes", *usages, **OWNER)
        return label

    def set_password(self, user: str, password: str) -> None:
        self.cluster.command("user", "change-password", *AS_USER, user, "--password", password, **self.cluster.admin)

    def events(self) -> list[Json]:
        listed = self.run(self.program, "audit", "list", "--json", "--config", "server.toml")
        return [json.loads(line) for line in listed.splitlines()]

    def calls(self) -> list[Json]:
        """The proxy's events, without those that the server's timers add at any time."""
        return [event for event in self.events() if event["eventSource"] == "kms-xks-proxy.amazonaws.com"]

    def log(self) -> str:
        return (self.folder / "server.log").read_text()
