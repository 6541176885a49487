"""A Kubernetes node with the real kubelet, containerd, runc and kube-proxy, on the kernel of the test."""

import contextlib
import json
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from kube_apiserver import ApiServer

# The address of the test, the control plane, DNS and etcd.
GATEWAY = "10.240.0.1"
PAUSE_IMAGE = "registry.example.com/pause:1"
CONTAINERD = """
version = 2
# This plugin would create a folder in /opt.
disabled_plugins = ["io.containerd.internal.v1.opt"]
[grpc]
address = "{socket}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
# A profile would stay in the host's kernel.
disable_apparmor = true
# Lowering the score needs CAP_SYS_RESOURCE.
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "{folder}/cni"
"""


class Node:
    def __init__(self, parent: Path, api: ApiServer, number: int) -> None:
        self.api, self.name = api, f"node{number}"
        self.address, self.pod_range = f"10.240.0.{10 + number}", f"10.244.{number}.0/24"
        self.folder = parent / self.name
        self._socket = self.folder / "containerd.sock"

    @contextlib.contextmanager
    def running(self, archives: list[Path]) -> Iterator[None]:
        """Starts the node with the images in `archives`."""
        self._configure()
        for archive in archives:
            (self.folder / archive.name).symlink_to(archive)
        command = ["bash", str(Path(__file__).with_suffix(".sh")), "start", self.name, self.address, GATEWAY]
        # In a session of its own, the script survives an interrupted test and removes its control groups.
        with (
            (self.folder / "node.log").open("w") as log,
            subprocess.Popen(
                command, cwd=self.folder, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True
            ) as self._process,
        ):
            yield
        assert self._process.returncode == 0, (self.folder / "node.log").read_text()

    def is_ready(self) -> bool:
        assert self._process.poll() is None, (self.folder / "node.log").read_text()
        status, text = self.api.request("GET", f"/api/v1/nodes/{self.name}")
        return status == 200 and not json.loads(text)["spec"].get("taints")

    def load(self, archive: Path) -> None:
        """Adds an image to the running node."""
        command = ["ctr", f"--address={self._socket}", "--namespace=k8s.io", "images", "import", str(archive)]
        subprocess.run(command, check=True, capture_output=True)

    def signal(self, container: str, number: signal.Signals) -> None:
        """Signals all processes of a container, without the kubelet's knowledge."""
        command = ["ctr", f"--address={self._socket}", "--namespace=k8s.io", "tasks", "kill", "--all"]
        subprocess.run([*command, f"--signal={number.name}", container.removeprefix("containerd://")], check=True)

    def _configure(self) -> None:
        for name in ("lib", "log", "cni"):
            (self.folder / name).mkdir(parents=True)
        containerd = CONTAINERD.format(socket=self._socket, pause=PAUSE_IMAGE, folder=self.folder)
        (self.folder / "containerd.toml").write_text(containerd)
        addresses = {"type": "host-local", "subnet": self.pod_range, "routes": [{"dst": "0.0.0.0/0"}]}
        network = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": addresses}]}
        kubelet = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "containerRuntimeEndpoint": f"unix://{self._socket}",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [GATEWAY],
            "clusterDomain": "cluster.local",
            "resolvConf": "",
            # Changed Secrets and ConfigMaps reach pods at this interval.
            "syncFrequency": "10s",
            # The rest keeps the node from changing its host, or depending on it.
            "protectKernelDefaults": True,
            "volumePluginDir": "/var/lib/kubelet/volume-plugins",
            "oomScoreAdj": 0,
            "failSwapOn": False,
            "evictionHard": {"memory.available": "0%"},
            "imageGCHighThresholdPercent": 100,
        }
        proxy = {
            "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
            "kind": "KubeProxyConfiguration",
            "clientConnection": {"kubeconfig": str(self.api.kubeconfig(self.folder, GATEWAY))},
            "hostnameOverride": self.name,
            "clusterCIDR": "10.244.0.0/16",
            "oomScoreAdj": 0,
            # The size of this table is a setting of the host.
            "conntrack": {"maxPerCore": 0},
        }
        for name, content in {"cni/pods.conflist": network, "kubelet.json": kubelet, "kube-proxy.json": proxy}.items():
            (self.folder / name).write_text(json.dumps(content))
