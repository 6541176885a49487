"""An owner of HSMs, with the stock aws and openssl, and the programs that use them."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import time
from collections.abc import Callable
from typing import Any, ClassVar, TypeVar

import boto3
from aws_cli import AWS
from hsm import module

SUBNETS = ("subnet-0123456789abcdef0", "subnet-0123456789abcdef1")
ZONES = ("us-east-1a", "us-east-1b")
PASSWORD = "correct horse"

Answer = dict[str, Any]
Seen = TypeVar("Seen")


class Owner:
    """The owner of a development server in a folder, where all its files are."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.data = folder / "data"
        self.program = os.environ["STRONGROOM"]
        self.module = module()

    def start(self) -> None:
        command = [self.program, "dev", "--data", str(self.data), "--listen", "127.0.0.1:0", "--json"]
        log = (self.folder / "server.log").open("ab")
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout
        self.endpoint = json.loads(self.process.stdout.readline())["endpoint"]
        self.client = boto3.client("cloudhsmv2", endpoint_url=self.endpoint)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(timeout=60) == 0

    def run(self, *command: str, status: int = 0, **variables: str) -> str:
        """What a program prints that must end with `status`."""
        environment = os.environ | {"AWS_ENDPOINT_URL": self.endpoint} | variables
        done = subprocess.run(
            command, env=environment, cwd=self.folder, capture_output=True, timeout=120, check=False, text=True
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout

    def openssl(self, arguments: str) -> str:
        return self.run("openssl", *shlex.split(arguments))

    def aws(self, operation: str, *arguments: str) -> Answer:
        answer = self.run(str(AWS), "cloudhsmv2", operation, "--output", "json", *arguments)
        found: Answer = json.loads(answer or "{}")
        return found

    def hsm_processes(self) -> list[int]:
        """The processes of all HSMs that run."""
        children = subprocess.run(
            ["pgrep", "-P", str(self.process.pid), "-f", "hsm 3 partition"], capture_output=True, check=False, text=True
        )
        return [int(line) for line in children.stdout.split()]


class Operator(Owner):
    """The owner of a production server that people unseal."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        (folder / "passphrase").write_text("correct horse battery")
        (folder / "server.toml").write_text(
            'data = "data"\nlisten = "127.0.0.1:0"\n[hsm]\nsockets = "data/hsm"\nlisten = "127.0.0.1:0"\n'
        )

    def operate(self, command: str, *more: str) -> str:
        return self.run(self.program, command, "--config", "server.toml", *more)

    def start(self) -> None:
        self.endpoint = ""
        printed = self.operate("init", "--passphrase-file", "passphrase")
        credentials = dict(re.findall(r"export AWS_(\w+)=(\S+)", printed))
        self.serve_and_unseal()
        self.client = boto3.client(
            "cloudhsmv2",
            endpoint_url=self.endpoint,
            aws_access_key_id=credentials["ACCESS_KEY_ID"],
            aws_secret_access_key=credentials["SECRET_ACCESS_KEY"],
        )

    def serve_and_unseal(self) -> None:
        log = (self.folder / "server.log").open("ab")
        command = [self.program, "serve", "--config", "server.toml"]
        self.process = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.PIPE, stderr=log)
        assert self.process.stdout
        greeting = self.process.stdout.readline().decode()
        self.endpoint = greeting.split()[3].rstrip(",")
        self.unseal()

    def unseal(self) -> str:
        return self.operate("unseal", "--secret-file", "passphrase")

    def address(self) -> str:
        """Where applications on other machines reach HSMs."""
        found = re.search(r"remote HSM clients\S* address=(\S+)", (self.folder / "server.log").read_text())
        assert found
        return found[1]


def until(look: Callable[[], Seen], is_wanted: Callable[[Seen], bool]) -> Seen:
    """What `look` gives as soon as it is wanted; an error after two minutes."""
    for attempt in range(300):
        found = look()
        if is_wanted(found):
            return found
        time.sleep(0.1 + attempt / 500)
    raise AssertionError(found)


class Cluster:
    """A cluster of an owner."""

    # What logs the command line in.
    admin: ClassVar = {"CLOUDHSM_ROLE": "admin", "CLOUDHSM_PIN": f"admin:{PASSWORD}"}

    def __init__(self, owner: Owner, known: str | None = None, **arguments: str) -> None:
        self.owner = owner
        if known is None:
            made = owner.client.create_cluster(HsmType="hsm2m.medium", SubnetIds=SUBNETS, **arguments)
            known = str(made["Cluster"]["ClusterId"])
        self.id = known
        # What the PKCS#11 library and the command line read.
        self.configuration = str(owner.data / "hsm" / self.id / "pkcs11.toml")

    def shown(self) -> Answer:
        # Not by the command line, which takes a second for each question.
        found = self.owner.client.describe_clusters(Filters={"clusterIds": [self.id]})["Clusters"]
        return found[0] if found else {}

    def wait(self, state: str, hsms: int) -> Answer:
        """The cluster as soon as it is in a state, with so many HSMs that run."""

        def is_there(shown: Answer) -> bool:
            active = [hsm for hsm in shown["Hsms"] if hsm["State"] == "ACTIVE"]
            return bool(shown["State"] == state and len(active) == hsms == len(shown["Hsms"]))

        return until(self.shown, is_there)

    def add_hsm(self, zone: str) -> str:
        hsm = self.owner.client.create_hsm(ClusterId=self.id, AvailabilityZone=zone)["Hsm"]
        return str(hsm["HsmId"])

    def delete(self) -> None:
        """Deletes the cluster and waits until it is gone. Until then, it counts towards the quota."""
        self.owner.client.delete_cluster(ClusterId=self.id)
        until(self.shown, lambda shown: not shown)

    def begin(self, zones: tuple[str, ...]) -> None:
        """Makes an HSM in each of these zones, and has users log in there."""
        for zone in zones:
            self.add_hsm(zone)
        self.initialize()
        self.activate()
        self.wait("ACTIVE", len(zones))

    def initialize(self) -> None:
        """Checks the certificates and signs the cluster's, step by step as AWS's guide has it."""
        owner, certificates = self.owner, self.wait("UNINITIALIZED", len(self.shown()["Hsms"]))["Certificates"]
        for name, certificate in certificates.items():
            (owner.folder / name).write_text(certificate)
        (owner.folder / "root").write_text((owner.data / "hsm-root.crt").read_text())
        for hardware in ("AwsHardwareCertificate", "ManufacturerHardwareCertificate"):
            assert "OK" in owner.openssl(f"verify -x509_strict -CAfile root {hardware}")
            chain = (owner.folder / hardware).read_text() + (owner.folder / "root").read_text()
            (owner.folder / "chain").write_text(chain)
            assert "OK" in owner.openssl("verify -x509_strict -CAfile chain HsmCertificate")
        key = owner.openssl("x509 -in HsmCertificate -pubkey -noout")
        assert key == owner.openssl("req -in ClusterCsr -verify -pubkey -noout")
        validity, authority = "-days 3652", "-CA customerCA.crt -CAkey customerCA.key -CAcreateserial"
        # Three primes are found faster than two, and the public key looks the same.
        new_key = "-newkey rsa:2048 -pkeyopt rsa_keygen_primes:3 -nodes -keyout customerCA.key"
        owner.openssl(f"req -x509 -new {new_key} -out customerCA.crt {validity} -subj /CN=Owner")
        owner.openssl(f"x509 -req {validity} -in ClusterCsr {authority} -out cluster.crt")
        files = {"SignedCert": "cluster.crt", "TrustAnchor": "customerCA.crt"}
        texts = {name: (owner.folder / file).read_text() for name, file in files.items()}
        answer = owner.client.initialize_cluster(ClusterId=self.id, **texts)
        assert answer["State"] == "INITIALIZE_IN_PROGRESS"
        shown = self.wait("INITIALIZED", len(self.shown()["Hsms"]))
        assert shown["Certificates"] == {"ClusterCertificate": (owner.folder / "cluster.crt").read_text()}

    def command(self, *words: str, **variables: str) -> Answer:
        """`strongroom cloudhsm`, which `variables` log in."""
        return self.answer(0, words, variables)

    def refusal(self, *words: str, **variables: str) -> str:
        """Why `strongroom cloudhsm` does not do something."""
        return str(self.answer(1, words, variables)["data"])

    def answer(self, status: int, words: tuple[str, ...], variables: dict[str, str]) -> Answer:
        environment = {"STRONGROOM_PKCS11": self.configuration} | variables
        printed = self.owner.run(self.owner.program, "cloudhsm", *words, status=status, **environment)
        answer: Answer = json.loads(printed)
        return answer

    def activate(self) -> None:
        """Sets the admin's password, and makes the crypto user `alice`."""
        self.command("cluster", "activate", "--password", PASSWORD)
        alice = ["--username", "alice", "--role", "crypto-user", "--password", PASSWORD]
        self.command("user", "create", *alice, **self.admin)

    def tool(self, *arguments: str, status: int = 0) -> str:
        """pkcs11-tool of OpenSC, logged in as `alice`."""
        login = ["--module", self.owner.module, "--login", "--pin", f"alice:{PASSWORD}"]
        return self.owner.run("pkcs11-tool", *login, *arguments, status=status, STRONGROOM_PKCS11=self.configuration)
