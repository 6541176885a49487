"""A stand-in for the scheduler, the kubelet, DNS and Services, which runs the pods of a real API server.

Unlike the kubelet, it never restarts a container: one that fails is recorded in `Kubelet.faults`.
"""

import base64
import contextlib
import ctypes
import http.client
import itertools
import json
import os
import random
import shlex
import signal
import socket
import subprocess
import threading
import traceback
from collections.abc import Iterator
from pathlib import Path

import kubelet_volumes
import pytest
from chart import Object
from image import Container, Image
from kube_apiserver import ApiServer
from relay import Relay

CLONE_NEWNET = 0x4000_0000
# The address of the test, and of its etcd.
GATEWAY = "10.244.0.1"
POLL_SECONDS = 0.5

_addresses = (f"10.244.1.{number}" for number in range(1, 255))


def ip(*commands: str, network: Path | None = None) -> None:
    enter = ["nsenter", f"--net={network}"] if network else []
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


@contextlib.contextmanager
def pod_network() -> Iterator[None]:
    """Moves this thread, and what it starts, into a new network that has only loopback and a bridge for pods."""
    libc = ctypes.CDLL(None)
    with Path("/proc/thread-self/ns/net").open() as original:
        if os.geteuid() != 0 or libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip("pods need root, with CAP_SYS_ADMIN and CAP_NET_ADMIN")
        try:
            # Otherwise the bridge would take the hardware address of a pod's link, and change it with the pods.
            ip("link add pods address 02:00:00:00:00:01 type bridge", f"address add {GATEWAY}/16 dev pods")
            ip("link set lo up", "link set pods up")
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


class Kubelet(contextlib.AbstractContextManager["Kubelet"]):
    """Runs the pods of one namespace."""

    def __init__(self, folder: Path, api: ApiServer, namespace: str, image: Image) -> None:
        self.folder, self.api, self.namespace, self.image = folder, api, namespace, image
        self.pods: dict[str, Pod] = {}
        self.faults: list[str] = []
        self.hosts = folder / "hosts"
        (folder / "exec").mkdir(parents=True)
        self.hosts.touch()
        self._is_ending = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def __exit__(self, *_: object) -> None:
        self._is_ending.set()
        self._thread.join()
        self.crash(*self.running())

    def running(self) -> list["Pod"]:
        return sorted((pod for pod in list(self.pods.values()) if pod.is_alive()), key=lambda pod: pod.name)

    def ready(self) -> list["Pod"]:
        return [pod for pod in self.running() if pod.is_ready and not pod.is_deleted.is_set()]

    def crash(self, *pods: "Pod") -> None:
        """Kills these pods without warning, and deletes them."""
        for pod in pods:
            pod.is_lost.set()
        for pod in pods:
            pod.join()

    def logs(self) -> str:
        paths = sorted(self.folder.glob("*/*/log"))
        return "".join(f"--- {path.parent.relative_to(self.folder)}\n{path.read_text()}" for path in paths)

    def call(self, method: str, path: str, body: object = None) -> Object:
        """Calls the core API in the namespace. An object that does not exist is empty."""
        status, text = self.api.request(method, f"/api/v1/namespaces/{self.namespace}/{path}", body)
        assert status < 300 or status == 404, text
        return {} if status == 404 else dict(json.loads(text))

    def volume_of(self, claim: Object) -> Path:
        return self.folder / f"volume-{claim['metadata']['uid']}"

    def _run(self) -> None:
        try:
            while not self._is_ending.wait(POLL_SECONDS):
                self._provision()
                for found in self.call("GET", "pods")["items"]:
                    uid = found["metadata"]["uid"]
                    if "deletionTimestamp" in found["metadata"] and uid in self.pods:
                        self.pods[uid].is_deleted.set()
                    elif uid not in self.pods and self._has_claims(found):
                        self.pods[uid] = Pod(self, found)
                        self.pods[uid].start()
                self._publish_names()
        except Exception:
            self.faults.append(traceback.format_exc())

    def _provision(self) -> None:
        for claim in self.call("GET", "persistentvolumeclaims")["items"]:
            if not self.volume_of(claim).exists():
                kubelet_volumes.format_disk(self.volume_of(claim))
                path = f"persistentvolumeclaims/{claim['metadata']['name']}/status"
                self.call("PATCH", path, {"status": {"phase": "Bound"}})

    def _has_claims(self, pod: Object) -> bool:
        """Whether a scheduler would place the pod."""
        sources = [volume.get("persistentVolumeClaim") for volume in pod["spec"]["volumes"]]
        claims = [self.call("GET", f"persistentvolumeclaims/{one['claimName']}") for one in sources if one]
        return all(
            one and "deletionTimestamp" not in one["metadata"] and self.volume_of(one).exists() for one in claims
        )

    def _publish_names(self) -> None:
        lines = [f"{GATEWAY} etcd.example.com"]
        for service, pod in itertools.product(self.call("GET", "services")["items"], self.running()):
            name, spec = service["metadata"]["name"], service["spec"]
            is_named = spec["clusterIP"] == "None" and pod.spec["subdomain"] == name
            if is_named and pod.is_selected_by(service) and (pod.is_ready or spec.get("publishNotReadyAddresses")):
                lines.append(f"{pod.address} {pod.spec['hostname']}.{name}.{self.namespace}.svc")
        if self.hosts.read_text().splitlines() != lines:
            self.hosts.write_text("".join(f"{line}\n" for line in lines))


class Pod(threading.Thread):
    """The life of a pod. Each has an address that no other has had."""

    def __init__(self, kubelet: Kubelet, found: Object) -> None:
        super().__init__(name=found["metadata"]["name"])
        self.kubelet, self.address, self.spec = kubelet, next(_addresses), found["spec"]
        self.object: Object = found | {"status": {"podIP": self.address}}
        self.folder = kubelet.folder / f"{self.name}-{self.address}"
        self.containers: dict[str, Container] = {}
        self.is_ready = False
        self.is_deleted, self.is_lost = threading.Event(), threading.Event()
        self._volumes = {"hosts": kubelet.hosts}

    def is_selected_by(self, service: Object) -> bool:
        return bool(service["spec"]["selector"].items() <= self.object["metadata"]["labels"].items())

    def port(self, name: str) -> int:
        ports = [port for container in self.spec["containers"] for port in container.get("ports", [])]
        return next((int(port["containerPort"]) for port in ports if port["name"] == name), 0)

    def passes(self, probe: Object | None) -> bool:
        if probe is None:
            return True
        with contextlib.suppress(OSError, http.client.HTTPException):
            address = self.address, self.port((probe.get("tcpSocket") or probe["httpGet"])["port"])
            if "tcpSocket" in probe:
                socket.create_connection(address, probe["timeoutSeconds"]).close()
                return True
            with contextlib.closing(http.client.HTTPConnection(*address, probe["timeoutSeconds"])) as connection:
                connection.request("GET", probe["httpGet"]["path"])
                return connection.getresponse().status == 200
        return False

    def run(self) -> None:
        try:
            binding = {"metadata": {"name": self.name}, "target": {"name": "machine"}}
            self.kubelet.call("POST", f"pods/{self.name}/binding", binding)
            with self._network() as network:
                try:
                    self._live(network)
                finally:
                    self.is_ready = False
                    for container in self.containers.values():
                        container.kill()
            self.kubelet.call("DELETE", f"pods/{self.name}", {"gracePeriodSeconds": 0})
        except Exception:
            self.kubelet.faults.append(traceback.format_exc())

    def _live(self, network: Path) -> None:
        self.folder.mkdir()
        self._mount()
        waiting = [[spec] for spec in self.spec.get("initContainers", [])] + [self.spec["containers"]]
        failures: dict[str, int] = {}
        for tick in itertools.count():
            if self.is_lost.wait(POLL_SECONDS):
                return
            if self.is_deleted.is_set():
                return self._terminate()
            statuses = [container.process.poll() for container in self.containers.values()]
            if waiting and all(status == 0 for status in statuses):
                for spec in waiting.pop(0):
                    self._start(spec, network)
                continue
            if tick % 4 == 0:
                self._project()
            self._report(not waiting and all([self._probe(spec, failures) for spec in self.spec["containers"]]))
            for name, container in self.containers.items():
                if (
                    container.process.poll()
                    and (fault := f"{self.folder.name}/{name} failed") not in self.kubelet.faults
                ):
                    self.kubelet.faults.append(fault)

    def _probe(self, spec: Object, failures: dict[str, int]) -> bool:
        """Returns whether a container is ready. It becomes unready only after its threshold of failures."""
        kinds = ["readinessProbe"] if self.is_ready else ["startupProbe", "livenessProbe", "readinessProbe"]
        name = spec["name"]
        if self.containers[name].process.poll() is not None:
            return False
        if all(self.passes(spec.get(kind)) for kind in kinds):
            failures[name] = 0
            return True
        failures[name], probe = failures.get(name, 0) + 1, spec["readinessProbe"]
        return self.is_ready and failures[name] * POLL_SECONDS < probe["failureThreshold"] * probe["periodSeconds"]

    def _start(self, spec: Object, network: Path) -> None:
        mounts = [*spec["volumeMounts"], {"name": "hosts", "mountPath": "/etc/hosts", "readOnly": True}]
        folder, spec = self.folder / spec["name"], spec | {"volumeMounts": mounts}
        container = Container(self.kubelet.image, folder, spec, self.object, network, self._volumes)
        self.containers[spec["name"]] = container
        if spec["name"] == self.object["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"]:
            (self.kubelet.folder / "exec" / self.name).write_text(f'exec {shlex.join(container.exec_command())} "$@"\n')

    def _report(self, is_ready: bool) -> None:
        if is_ready != self.is_ready:
            self.is_ready = is_ready
            conditions = [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": "2000-01-01T00:00:00Z"}]
            status = {"phase": "Running", "conditions": conditions}
            self.kubelet.call("PATCH", f"pods/{self.name}/status", {"status": status})

    def _terminate(self) -> None:
        running = {name: one for name, one in self.containers.items() if one.process.poll() is None}
        hooks = [one.spec["lifecycle"]["preStop"] for one in running.values() if "lifecycle" in one.spec]
        pause = max((hook["sleep"]["seconds"] for hook in hooks), default=0)
        self.is_lost.wait(pause)
        for container in running.values():
            container.signal(signal.SIGTERM)
        for name, container in running.items():
            if container.process.wait(self.spec["terminationGracePeriodSeconds"] - pause) and name != "init":
                self.kubelet.faults.append(f"{self.folder.name}/{name} did not stop in order")

    def _mount(self) -> None:
        for volume in self.spec["volumes"]:
            path = self.folder / f"volume-{volume['name']}"
            if source := volume.get("persistentVolumeClaim"):
                path = self.kubelet.volume_of(self.kubelet.call("GET", f"persistentvolumeclaims/{source['claimName']}"))
            elif "emptyDir" in volume:
                path.mkdir()
                path.chmod(0o777)
            if path.exists():
                kubelet_volumes.apply_group(path, self.spec["securityContext"])
            self._volumes[volume["name"]] = path
        self._project()

    def _project(self) -> None:
        for volume in self.spec["volumes"]:
            if source := volume.get("secret"):
                found = self.kubelet.call("GET", f"secrets/{source['secretName']}")
                files = {name: base64.b64decode(value) for name, value in found.get("data", {}).items()}
            elif source := volume.get("configMap"):
                found = self.kubelet.call("GET", f"configmaps/{source['name']}")
                files = {name: value.encode() for name, value in found.get("data", {}).items()}
            else:
                continue
            path = self._volumes[volume["name"]]
            assert found or source.get("optional") or path.exists(), f"{source} does not exist"
            if found or source.get("optional"):
                kubelet_volumes.project(path, files, source["defaultMode"], self.spec["securityContext"]["fsGroup"])

    @contextlib.contextmanager
    def _network(self) -> Iterator[Path]:
        """A network namespace, which lasts as long as the input of the process that holds it."""
        command = ["unshare", "--net", "sh", "-c", "echo; read -r _"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            assert holder.stdout and holder.stdout.readline()
            link, network = f"pod{holder.pid}", Path(f"/proc/{holder.pid}/ns/net")
            ip(f"link add {link} type veth peer name eth0 netns {holder.pid}", f"link set {link} master pods up")
            ip(f"address add {self.address}/16 dev eth0", "link set eth0 up", "link set lo up", network=network)
            yield network


class Service(Relay):
    """Serves a port of a Service on loopback. Each connection goes to any ready pod, or to `only`."""

    def __init__(self, kubelet: Kubelet, service: str, port: int) -> None:
        self.kubelet, self.service = kubelet, service
        self.only: Pod | None = None
        super().__init__(port, port)

    def destination(self) -> tuple[str, int]:
        service = self.kubelet.call("GET", f"services/{self.service}")
        [name] = [port["targetPort"] for port in service["spec"]["ports"] if port["port"] == self.port]
        pods = [pod for pod in self.kubelet.ready() if pod.is_selected_by(service) and self.only in (None, pod)]
        if not pods:
            raise ConnectionRefusedError
        pod = random.choice(pods)
        return pod.address, pod.port(name)
