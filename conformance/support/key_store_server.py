"""A development server with an XKS proxy in its configuration."""

import json
import pathlib
import subprocess
from collections.abc import Iterator

import clients
import dev_server
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.httpsession import URLLib3Session
from cluster import ZONES, Cluster, Owner
from fake_proxy import FakeProxy, self_signed
from key_stores import HOST, Client, Json, Store, add_kmsuser, cluster_settings, patient, proxy_settings
from pages import free_ports

# The proxy's certificate is not valid for this name.
WRONG_NAME = "wrong.example.com"
# Nothing listens for this name.
CLOSED = "closed.example.com"


class KeyStoreServer(Owner):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.port, proxy_port, closed_port = free_ports(3)
        certificate, key = self_signed(folder, "proxy", HOST)
        self.proxy = FakeProxy(certificate, key, proxy_port)
        roots = pathlib.Path(__file__).with_name("attestation-root.pem")
        self.options = ["--xks-ca", str(certificate), "--attestation-roots", str(roots)]
        for host, port in [(HOST, proxy_port), (WRONG_NAME, proxy_port), (CLOSED, closed_port)]:
            self.options += ["--xks-endpoint", f"https://{host}=127.0.0.1:{port}"]

    def start(self) -> None:
        command = [self.program, "dev", "--data", str(self.data), "--listen", f"127.0.0.1:{self.port}", "--json"]
        with (self.folder / "server.log").open("ab") as log:
            self.process = subprocess.Popen([*command, *self.options], stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout
        self.endpoint = json.loads(self.process.stdout.readline())["endpoint"]
        self.client = self.connect("cloudhsmv2")
        self.kms = self.connect("kms")

    def connect(self, service: str, account: str = "test", region: str = "us-east-1") -> Client:
        """A client that retries only the timeouts of the proxy. KMS responses are checked against the model."""
        client = patient(dev_server.client(self.endpoint, service, account, region))
        client.meta.events.register("before-parse.kms.*", clients.check_reply)
        return client

    def control(self, method: str, path: str, body: Json) -> None:
        request = AWSRequest(method, f"{self.endpoint}/_strongroom/{path}", data=json.dumps(body))
        SigV4Auth(Credentials("test", "test"), "kms", "us-east-1").add_auth(request)
        response = URLLib3Session().send(request.prepare())
        assert response.status_code == 200, response.text

    def log(self) -> str:
        return (self.folder / "server.log").read_text()

    def events(self) -> list[Json]:
        listed = self.run(self.program, "audit", "list", "--json", "--data", str(self.data))
        return [json.loads(line) for line in listed.splitlines()]

    def external_store(self, account: str = "test") -> Store:
        store = Store(self.connect("kms", account), **proxy_settings())
        store.connect()
        return store

    def cluster_store(self) -> tuple[Cluster, Store]:
        cluster = Cluster(self)
        cluster.begin(ZONES)
        add_kmsuser(cluster)
        store = Store(self.kms, **cluster_settings(cluster))
        store.connect()
        return cluster, store


def running(folder: pathlib.Path) -> Iterator[KeyStoreServer]:
    """The body of a fixture."""
    server = KeyStoreServer(folder)
    with server.proxy:
        server.start()
        yield server
        server.stop()
