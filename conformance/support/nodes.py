"""Production nodes that share an etcd, and HAProxy in front of them, all on loopback."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import botocore.session
import health
from botocore.config import Config
from cluster import Operator, until
from deployment import eventually
from etcd import Etcd
from pages import free_ports, is_free
from relay import Relay

Client = Any
# `AccessKeyId`, `SecretAccessKey` and perhaps `SessionToken`, as IAM and STS return them.
Credentials = dict[str, str]

ACCOUNT = "111122223333"
REGION = "us-east-1"
NO_RETRIES = Config(retries={"total_max_attempts": 1}, connect_timeout=5, read_timeout=30)
STANDARD_RETRIES = Config(retries={"mode": "standard"})
ALLOW_ALL = json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}})
# Most servers of tests have no backups, or have them beside their data.
ACCEPTED_CONDITIONS = ["no_backups", "no_journal", "backup_shares_disk"]

_SESSION = botocore.session.get_session()
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def client(endpoint: str, service: str, credentials: Credentials, config: Config = NO_RETRIES) -> Client:
    return _SESSION.create_client(
        service,
        config.region_name or REGION,
        endpoint_url=endpoint,
        aws_access_key_id=credentials["AccessKeyId"],
        aws_secret_access_key=credentials["SecretAccessKey"],
        aws_session_token=credentials.get("SessionToken"),
        config=config,
    )


def credentials_in(printed: str) -> Credentials:
    """The root credentials that `init` or `account create` printed."""
    found = dict(re.findall(r"export AWS_(\w+)=(\S+)", printed))
    return {"AccessKeyId": found["ACCESS_KEY_ID"], "SecretAccessKey": found["SECRET_ACCESS_KEY"]}


class Node(Operator):
    """One server in its own folder. It keeps its ports across restarts, and unseals itself."""

    def __init__(self, nodes: "Nodes", name: str) -> None:
        (nodes.folder / name).mkdir()
        self._program = os.environ["STRONGROOM"]
        super().__init__(nodes.folder / name)
        self.nodes = nodes
        self.name = name
        self.port, self.link_port, self.metrics_port, self.hsm_port = free_ports(4)
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.host = "127.0.0.1"
        self.is_running = False
        # The configuration by table; "" is the top level. `configure` writes it.
        self.settings: dict[str, dict[str, object]] = {
            "": {"data": "data", "listen": f"127.0.0.1:{self.port}"},
            "seal": {"file": "../secret"},
            "metrics": {"listen": f"127.0.0.1:{self.metrics_port}"},
            "hsm": {"sockets": "data/hsm", "listen": f"127.0.0.1:{self.hsm_port}"},
            "health": {"accept": [*ACCEPTED_CONDITIONS, "no_secret_memory"]},
            "cluster": {"name": name, "listen": f"127.0.0.1:{self.link_port}", "zone": name},
            "cluster.etcd": {},
        }
        if authority := nodes.etcd.authority:
            authority.issue(name)
            files = {"ca": "ca.pem", "certificate": f"{name}.pem", "key": f"{name}.key"}
            self.settings["cluster.etcd"] |= {key: str(authority.folder / file) for key, file in files.items()}
        self.etcd_relays: list[Relay] = []
        self.link_relays: list[Relay] = []
        if nodes.has_relays:
            self._add_relays()
        self.configure()

    @property
    def program(self) -> str:
        return self._program

    @program.setter
    def program(self, program: str) -> None:
        was_earlier, self._program = self._is_earlier_release(), program
        if was_earlier != self._is_earlier_release():
            self.configure()

    def configure(self) -> None:
        lines = []
        for table, values in self.settings.items():
            if table == "health" and self._is_earlier_release():
                continue
            lines += [f"[{table}]"] if table and values else []
            lines += [f"{key} = {json.dumps(value)}" for key, value in values.items()]
        (self.folder / "server.toml").write_text("\n".join([*lines, self.nodes.more_configuration]))

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs `strongroom WORDS --config …`, which may fail."""
        command = [self.program, *words, "--config", "server.toml"]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=240, check=False)

    def command(self, *words: str, status: int = 0) -> str:
        """Runs a command that must exit with `status`, and returns its standard output and error."""
        done = self.attempt(*words)
        # A summary of failures has only the first line.
        summary = f"`{' '.join(words)}` exited with {done.returncode}: {' '.join(done.stderr.split())}"
        assert done.returncode == status, f"{summary}\n{done.stdout}{self.log()[-3000:]}"
        return done.stdout + done.stderr

    def audit_events(self) -> list[dict[str, Any]]:
        """Returns the events of `audit list`, without its notes."""
        lines = self.command("audit", "list", "--json").splitlines()
        return [json.loads(line) for line in lines if line.startswith("{")]

    def spawn(self, *options: str) -> None:
        """Starts the server without waiting for it."""
        with (self.folder / "server.log").open("ab") as log:
            command = [self.program, "serve", "--config", "server.toml", *options]
            group = self.nodes.etcd.group
            self.process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, process_group=group)
        self.is_running = True

    def start(self) -> None:
        self.spawn()
        self.wait_until_ready()
        self.client = self.connect("cloudhsmv2")

    def wait_until_ready(self) -> None:
        def is_ready_or_gone() -> bool:
            return self.process.poll() is not None or self.is_ready()

        with contextlib.suppress(AssertionError):
            eventually(is_ready_or_gone)
        assert self.process.poll() is None and self.is_ready(), f"{self.name}: {self.log()[-3000:]}"

    def awaits_acceptance(self) -> bool:
        """Whether a restored server can take `anchor accept`. It logs the need before it binds its socket."""
        if "the anchor is missing or invalid" not in self.log():
            return False
        return "cannot reach a server" not in self.attempt("status").stderr

    def stop(self) -> None:
        self.is_running = False
        super().stop()

    def kill(self) -> None:
        if self.is_running:
            self.is_running = False
            self.process.kill()
            self.process.wait()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Stops the service process. Its key process and HSMs keep running."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def connect(self, service: str, credentials: Credentials | None = None) -> Client:
        """A client of this node that never retries; by default, of the first account's root."""
        return client(self.endpoint, service, credentials or self.nodes.root)

    def monitor(self, path: str) -> str:
        """The body of `/metrics`, `/ready` or `/health`, whatever its status."""
        try:
            response = _DIRECT.open(f"http://{self.host}:{self.metrics_port}{path}", timeout=10)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return str(response.read().decode())

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError):
            return bool(json.loads(self.monitor("/ready"))["ready"])
        return False

    def is_leader(self) -> bool:
        return bool((self.status().get("node") or {}).get("role") == "leader")

    def status(self, *options: str) -> dict[str, Any]:
        """The output of `status --json`, whatever its exit status; empty if the server does not respond."""
        command = [self.program, "status", "--json", "--config", "server.toml", *options]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, timeout=60, check=False)
        return dict(json.loads(done.stdout or "{}"))

    def reports(self, condition: str, cause: str = "", next_step: str = "") -> dict[str, Any]:
        """Waits until `status` and the metrics show a health condition with these texts, and returns it."""
        return dict(health.wait_for(self.status, lambda: self.monitor("/metrics"), condition, cause, next_step))

    def ends(self, condition: str) -> None:
        health.wait_for_absence(self.status, lambda: self.monitor("/metrics"), condition)

    def log(self) -> str:
        path = self.folder / "server.log"
        return path.read_text() if path.exists() else ""

    def _is_earlier_release(self) -> bool:
        """Those refuse the table `[health]`."""
        return self._program in (os.environ.get("STRONGROOM_OLD"), os.environ.get("STRONGROOM_OLD_FORMAT"))

    def _add_relays(self) -> None:
        self.etcd_relays = [self.nodes.enter_context(Relay(port)) for port in self.nodes.etcd.ports]
        self.link_relays = [self.nodes.enter_context(Relay(self.link_port))]
        self.settings["cluster"]["advertise"] = f"127.0.0.1:{self.link_relays[0].port}"
        self.settings["cluster.etcd"]["endpoints"] = ",".join(f"127.0.0.1:{one.port}" for one in self.etcd_relays)


class Nodes(contextlib.ExitStack):
    """The nodes of one store, which are killed on exit. A node's name is also its zone.

    With `relays`, each node reaches etcd, and is reached by other nodes, through relays that `partition` can cut.
    `configuration` is appended to every node's configuration file.
    """

    def __init__(
        self,
        folder: pathlib.Path,
        etcd: Etcd,
        *,
        prefix: str = "strongroom",
        relays: bool = False,
        configuration: str = "",
    ) -> None:
        super().__init__()
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.etcd = etcd
        self.prefix = prefix
        self.has_relays = relays
        self.more_configuration = configuration
        self.all: list[Node] = []
        self.root: Credentials = {}

    def __iter__(self) -> Iterator[Node]:
        return iter(self.all)

    def add(self, name: str) -> Node:
        """A node that has a configuration, but no data folder yet."""
        node = Node(self, name)
        self.all.append(node)
        self.callback(node.kill)
        return node

    def clone(self, original: Node, name: str) -> Node:
        """A stopped copy of a node in the folder `name`, with its own ports. It is not in `all`."""
        copy = Node(self, name)
        self.callback(copy.kill)
        copy.name = original.name
        copy.settings["cluster"] |= {"name": original.name, "zone": original.name}
        copy.configure()
        with original.paused() if original.is_running else contextlib.nullcontext():
            shutil.copytree(original.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
        return copy

    def location(self) -> str:
        return self.etcd.location(self.prefix)

    def initialize(self, node: Node) -> None:
        # Shares, unlike a passphrase, unseal without Argon2id.
        store = ["--store", self.location()] if node.settings["cluster"] else []
        printed = node.command("init", *store, "--account", ACCOUNT, "--shares", "2", "--threshold", "2")
        self.root = credentials_in(printed)
        self.set_secret("\n".join(re.findall(r"srshare1-\S+", printed)))

    def set_secret(self, secret: str) -> None:
        (self.folder / "secret").unlink(missing_ok=True)
        (self.folder / "secret").write_text(secret)
        (self.folder / "secret").chmod(0o400)

    def invite(self, inviter: Node) -> str:
        """Returns the path of a new invitation."""
        path = self.folder / f"invitation-{len(list(self.folder.glob('invitation-*')))}"
        inviter.command("node", "invite", "--output", str(path))
        return str(path)

    def join(self, node: Node) -> None:
        inviter = next(other for other in self if other.is_running)
        node.command("join", self.invite(inviter))

    def admit(self, node: Node) -> None:
        """Creates the node's data folder and starts it. The first node creates the store."""
        if self.root:
            self.join(node)
        else:
            self.initialize(node)
        node.start()

    def grow(self, names: str) -> None:
        """Adds and starts a node for each letter."""
        for name in names:
            self.admit(self.add(name))

    def leader(self) -> Node:
        """Waits until a running node leads."""
        found: list[Node] = []

        def look() -> list[Node]:
            found[:] = [node for node in self if node.is_running and node.is_leader()]
            return found

        eventually(look)
        return found[0]

    def followers(self) -> list[Node]:
        leader = self.leader()
        return [node for node in self if node is not leader]

    def wait_until_ready(self) -> None:
        for node in self:
            node.wait_until_ready()

    def stop_etcd(self) -> None:
        """Stops etcd between two changes, so that all nodes have the last one, and none is marked absent."""

        def is_settled() -> bool:
            shown = [node.status()["node"] for node in self]
            return all(one["present"] and one["index"] == shown[0]["index"] for one in shown)

        while True:
            until(is_settled, bool)
            self.etcd.kill()
            if is_settled():
                return
            self.etcd.start()

    def balance(self) -> str:
        """Starts HAProxy, which sends each request to the next ready node, and returns its endpoint."""
        lines = ["defaults", "mode http", "timeout connect 1s", "timeout client 60s", "timeout server 60s"]
        lines += ["retries 3", "option redispatch 1", "listen api", "bind 127.0.0.1:{port}", "balance roundrobin"]
        lines += ["option httpchk GET /ready", "default-server inter 500ms fall 2 rise 1"]
        lines += [f"server {one.name} 127.0.0.1:{one.port} check port {one.metrics_port}" for one in self]
        [port] = free_ports(1)
        return self.start_haproxy("\n".join([*lines, ""]).format(port=port), port)

    def start_haproxy(self, configuration: str, port: int) -> str:
        path = self.folder / f"haproxy-{port}.cfg"
        path.write_text(configuration)
        with (self.folder / "haproxy.log").open("ab") as log:
            command = ["/usr/sbin/haproxy", "-db", "-n", "256", "-f", str(path)]
            process = subprocess.Popen(command, stdout=log, stderr=log, process_group=self.etcd.group)
        self.enter_context(process)
        self.callback(process.kill)
        eventually(lambda: process.poll() is not None or not is_free(port))
        assert process.poll() is None, (self.folder / "haproxy.log").read_text()
        return f"http://127.0.0.1:{port}"


def add_vault_user(nodes: Nodes, name: str) -> tuple[str, str]:
    """Returns the access key ID and the Vault token of a new user who may do anything."""
    iam = nodes.all[0].connect("iam")
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="all", PolicyDocument=ALLOW_ALL)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    variables = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    token = subprocess.check_output([nodes.all[0].program, "vault-token", "--region", REGION], env=variables, text=True)
    return key["AccessKeyId"], token.strip()


@contextlib.contextmanager
def partition(relays: list[Relay]) -> Iterator[None]:
    """Cuts relays, such as a node's `etcd_relays` and `link_relays`."""
    assert relays, "create the nodes with relays=True"
    for relay in relays:
        relay.cut()
    try:
        yield
    finally:
        for relay in relays:
            relay.heal()


@contextlib.contextmanager
def running(
    folder: pathlib.Path, names: str = "abc", *, members: int = 1, relays: bool = False, configuration: str = ""
) -> Iterator[Nodes]:
    """Starts an etcd with this many members, and a node for each letter of `names`."""
    with (
        Etcd(folder / "etcd", members) as etcd,
        Nodes(folder, etcd, relays=relays, configuration=configuration) as nodes,
    ):
        nodes.grow(names)
        yield nodes
