"""Runs docs/operations/high-availability.md, with a folder for each machine and loopback ports for its addresses."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator

import boto3
import pytest
from deployment import eventually
from nodes import STANDARD_RETRIES, Client, credentials_in
from pages import ROOT, block, blocks, free_ports, is_free, process_group

pytestmark = pytest.mark.timeout(900)

PAGE = "docs/operations/high-availability.md"
NAMES = "abc"
PORTS = (2379, 2380, 4599, 4600, 4601)


class Machine:
    """Runs the guide's commands in a folder. A line that calls `systemctl` starts or stops its server."""

    def __init__(self, site: "Site", name: str) -> None:
        self.site, self.name = site, name
        self.folder = site.folder / name
        (self.folder / "var/lib/etcd").mkdir(parents=True)
        (self.folder / "var/lib/strongroom").mkdir()
        (self.folder / "typed").write_text("correct horse battery\n" * 2)
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def follow(self, text: str, page: str = PAGE) -> str:
        """Runs the block that contains `text`."""
        self.site.followed.add(block(page, text))
        printed = ""
        for part in re.split(r"^(systemctl .*)\n", block(page, text), flags=re.MULTILINE):
            if part.startswith(("systemctl stop", "systemctl restart")):
                self.stop()
            if part.startswith(("systemctl start", "systemctl restart")):
                self.start()
            if not part.startswith("systemctl"):
                printed += self.run(part)
        return printed

    def run(self, commands: str, status: int = 0) -> str:
        commands = re.sub(r"strongroom (init|unseal|move)", r"\g<0> < typed", commands)
        command = ["bash", "-euo", "pipefail", "-c", f"{self._localize(commands)}\n[ $? = 0 ]"]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        assert done.returncode == status, commands + done.stdout + done.stderr
        return done.stdout

    def spawn(self, name: str, command: str) -> None:
        with (self.folder / f"{name}.log").open("ab") as log:
            shell = ["bash", "-c", self._localize(f"exec {command}")]
            group = self.site.group
            self.processes[name] = subprocess.Popen(shell, cwd=self.folder, stdout=log, stderr=log, process_group=group)

    def start(self) -> None:
        self.spawn("server", "strongroom serve --config strongroom.toml")

    def start_etcd(self) -> None:
        self.site.followed.add(block(PAGE, "etcd --name"))
        self.spawn("etcd", block(PAGE, "etcd --name"))

    def stop(self) -> None:
        server = self.processes.pop("server")
        server.terminate()
        assert server.wait() == 0

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def wait_until_ready(self) -> None:
        self.run(block(PAGE, "--retry").splitlines()[-1])

    def wait_for_etcd(self) -> None:
        def is_healthy() -> bool:
            with contextlib.suppress(AssertionError):
                self.follow("endpoint health")
                return True
            return False

        eventually(is_healthy)

    def _localize(self, commands: str) -> str:
        number = NAMES.index(self.name) + 1
        commands = commands.replace("$ADDRESS", f"10.0.0.{number}").replace("/var/", f"{self.folder}/var/")
        commands = commands.replace("127.0.0.1:4599", f"10.0.0.{number}:4599")
        return f"NAME={self.name} PATH={self.site.folder}:$PATH no_proxy=127.0.0.1\n{self.site.localize(commands)}"


class Site:
    """The three machines of the guide."""

    def __init__(self, folder: pathlib.Path, group: int) -> None:
        self.folder, self.group = folder, group
        (folder / "strongroom").symlink_to(os.environ["STRONGROOM"])
        addresses = [f"10.0.0.{number}:{port}" for number in (1, 2, 3) for port in PORTS]
        self.ports = dict(zip(addresses, free_ports(len(addresses)), strict=True))
        self.machines = [Machine(self, name) for name in NAMES]
        self.followed: set[str] = set()
        self.ciphertexts: list[bytes] = []
        self.printed_by_init = ""

    def localize(self, text: str) -> str:
        text = re.sub(r"(10\.0\.0\.\d)(:\d+ check port )(\d+)", lambda m: m[1] + m[2] + self._port(m[1], m[3]), text)
        text = re.sub(r"(10\.0\.0\.\d):(\d+)", lambda m: f"127.0.0.1:{self._port(m[1], m[2])}", text)
        return re.sub(r"10\.0\.0\.\d", "127.0.0.1", text)

    def kms(self, port: int) -> Client:
        root = credentials_in(self.printed_by_init)
        session = boto3.Session(root["AccessKeyId"], root["SecretAccessKey"], region_name="us-east-1")
        ca = str(self.machines[0].folder / "ca.pem")
        return session.client("kms", endpoint_url=f"https://127.0.0.1:{port}", verify=ca, config=STANDARD_RETRIES)

    def verify(self, *ports: int) -> None:
        """Encrypts under a new key, and decrypts everything so far at these ports, or at every running server."""
        running = (number for number, one in enumerate(self.machines, 1) if "server" in one.processes)
        clients = [self.kms(port) for port in ports or [self.ports[f"10.0.0.{number}:4599"] for number in running]]
        key = clients[-1].create_key()["KeyMetadata"]["Arn"]
        self.ciphertexts.append(clients[0].encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"])
        for kms in clients:
            assert {kms.decrypt(CiphertextBlob=blob)["Plaintext"] for blob in self.ciphertexts} == {b"text"}

    def add(self, inviter: Machine, *machines: Machine) -> None:
        for machine in machines:
            inviter.follow("node invite")
            shutil.move(inviter.folder / "invitation", machine.folder)
            machine.follow("strongroom join")

    def _port(self, host: str, port: str) -> str:
        return str(self.ports[f"{host}:{port}"])


@pytest.fixture
def site(folder: pathlib.Path) -> Iterator[Site]:
    with process_group() as group:
        yield Site(folder, group)


def test_from_one_machine_to_three_and_through_every_runbook(site: Site) -> None:
    start_one_server(site)
    site.verify()
    grow_to_three_nodes(site)
    balanced = start_haproxy(site)
    site.verify(balanced)
    runbooks = [replace_a_node, resume_alone, regain_quorum, replace_etcd, upgrade, restore_a_backup]
    for runbook in [renew_a_certificate, *runbooks, return_to_one_machine]:
        runbook(site)
        site.verify()
    assert set(blocks(PAGE)) - site.followed == {block(PAGE, "NAME=a")}


def start_one_server(site: Site) -> None:
    first, production = site.machines[0], "docs/operations/production.md"
    first.follow("cat > strongroom.toml", production)
    first.follow("openssl req", production)
    site.printed_by_init = first.follow("init --config strongroom.toml\n", production)
    first.start()
    first.run("strongroom unseal --config strongroom.toml")


def grow_to_three_nodes(site: Site) -> None:
    first, *others = site.machines
    first.follow("etcd CA")
    for other in others:
        for name in ("etcd-ca.pem", f"etcd-{other.name}.pem", f"etcd-{other.name}.key", "server.pem", "server.key"):
            shutil.copy(first.folder / name, other.folder)
    for machine in site.machines:
        machine.start_etcd()
        machine.follow("cat > strongroom.toml")
    first.wait_for_etcd()
    first.follow("2379/strongroom")
    site.add(first, *others)
    assert first.follow("status --all").count("serving") >= 3


def start_haproxy(site: Site) -> int:
    [port], first = free_ports(1), site.machines[0]
    configuration = (ROOT / "packaging/haproxy.cfg").read_text().replace("bind :4599", f"bind 127.0.0.1:{port}")
    (first.folder / "haproxy.cfg").write_text(site.localize(configuration))
    first.spawn("haproxy", "/usr/sbin/haproxy -db -n 256 -f haproxy.cfg")
    eventually(lambda: not is_free(port))
    return port


def renew_a_certificate(site: Site) -> None:
    first = site.machines[0]
    before = (first.folder / "etcd-a.pem").read_text()
    first.follow("renewed.pem")
    assert (first.folder / "etcd-a.pem").read_text() != before
    first.wait_for_etcd()


def replace_a_node(site: Site) -> None:
    first, _, lost = site.machines
    lost.kill("server")
    shutil.rmtree(lost.folder / "var/lib/strongroom/data")
    first.follow("node remove")
    site.add(first, lost)


def resume_alone(site: Site) -> None:
    first, *others = site.machines
    for machine in site.machines:
        machine.kill("server")
    first.start()
    assert "node resume" in first.run("strongroom unseal --config strongroom.toml 2>&1 || true")
    first.follow("node resume")
    first.wait_until_ready()
    site.verify()
    for machine in others:
        machine.start()
        machine.run("strongroom unseal --config strongroom.toml")


def regain_quorum(site: Site) -> None:
    first, *others = site.machines
    for machine in others:
        machine.kill("etcd")
    eventually(lambda: "etcd_unavailable" in first.run("strongroom status --config strongroom.toml"))
    assert "Serving read-only" in first.follow("serve-read-only")
    for machine in others:
        machine.start_etcd()
    first.wait_for_etcd()
    for machine in site.machines:
        machine.wait_until_ready()


def replace_etcd(site: Site) -> None:
    for machine in site.machines:
        machine.kill("etcd")
        shutil.rmtree(machine.folder / "var/lib/etcd/strongroom")
    newest, *others = sorted(site.machines, key=lambda machine: -int(machine.follow("jq .node.index")))
    for machine in site.machines:
        machine.start_etcd()
    newest.wait_for_etcd()
    newest.follow("--abandon-etcd")
    for machine in others:
        machine.follow("mv /var")
    site.add(newest, *others)


def upgrade(site: Site) -> None:
    for machine in site.machines:
        machine.follow("systemctl restart")
        site.verify()


def restore_a_backup(site: Site) -> None:
    first, second, third = site.machines
    third.run(f"strongroom backup {site.folder}/backup --config strongroom.toml")
    for machine in site.machines:
        machine.stop()
        machine.follow("mv /var")
    first.run(block(PAGE, "--to sqlite").splitlines()[1])
    printed = first.run(f"strongroom restore {site.folder}/backup --config strongroom.toml")
    [accept] = re.findall("strongroom anchor accept .*", printed)
    first.start()
    first.run("strongroom unseal --config strongroom.toml", status=1)
    first.run(accept)
    first.follow("cat > strongroom.toml")
    first.follow("2379/strongroom")
    site.add(first, second, third)


def return_to_one_machine(site: Site) -> None:
    for machine in site.machines:
        machine.stop()
    site.machines[-1].follow("--to sqlite")
    for machine in site.machines:
        machine.kill("etcd")
