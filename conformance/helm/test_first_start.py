"""The init container's command against the real API server, with only the rights that the chart gives it."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from chart import CHART, helm
from deployment import eventually
from etcd import Etcd
from kube_apiserver import ApiServer

OBJECTS = "/api/v1/namespaces/default"


class InitContainer:
    """Runs `init` in `folder`, with the variables and the token that the kubelet would give it."""

    def __init__(self, api: ApiServer, folder: Path) -> None:
        self.api, self.folder, self.data = api, folder, folder / "data"
        (folder / "strongroom.toml").write_text('data = "data"\n[backup]\nfolder = "backups"\njournal = "required"\n')
        (folder / "passphrase").write_text("correct horse battery")
        shutil.copy(api.folder / "ca.pem", folder / "ca.crt")
        self.helm("install", "strongroom", CHART, "--set=serviceAccount.create=true")

    def helm(self, *words: object) -> None:
        done = helm(*words, f"--kubeconfig={self.api.kubeconfig()}", values={})
        assert done.returncode == 0, done.stderr

    def variables(self) -> dict[str, str]:
        workload = self.api.call("GET", "/apis/apps/v1/namespaces/default/statefulsets/strongroom")
        [container], variables = workload["spec"]["template"]["spec"]["initContainers"], {}
        for variable in container["env"]:
            if source := variable.get("valueFrom", {}).get("configMapKeyRef"):
                data = self.api.call("GET", f"{OBJECTS}/configmaps/{source['name']}").get("data", {})
                with contextlib.suppress(KeyError):
                    variables[variable["name"]] = data[source["key"]]
            else:
                value = variable["value"].replace("https://kubernetes.default.svc", self.api.url)
                variables[variable["name"]] = value.replace("/secrets/installation", str(self.folder))
        return variables

    def run(self, *, is_authorized: bool = True, status: int = 0) -> str:
        issued = self.api.call("POST", f"{OBJECTS}/serviceaccounts/strongroom/token", {"spec": {}})
        (self.folder / "token").write_text(issued["status"]["token"] if is_authorized else "unknown")
        words = ["init", "--config=strongroom.toml", "--unattended", "--secret-file=passphrase"]
        done = subprocess.run(
            [os.environ["STRONGROOM"], *words],
            cwd=self.folder,
            env=os.environ | self.variables(),
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr


@pytest.fixture
def init(tmp_path_factory: pytest.TempPathFactory) -> Iterator[InitContainer]:
    folder = tmp_path_factory.mktemp("kube")
    with Etcd(folder / "etcd") as etcd:
        api = ApiServer(folder, etcd, {"authorization-mode": "RBAC"})
        with api.running():
            eventually(lambda: api.is_ready() and api.request("GET", OBJECTS)[0] == 200)
            yield InitContainer(api, tmp_path_factory.mktemp("pod"))


def test_an_installation_creates_a_server_only_once(init: InitContainer) -> None:
    # A new server does not start without the record.
    assert "HTTP status 401" in init.run(is_authorized=False, status=1)
    assert "was initialized" in init.run()
    assert "warning" not in init.run(is_authorized=False)

    init.helm("upgrade", "strongroom", CHART, "--reuse-values", "--set=backup.keep=8")
    kept = init.data.rename(init.folder / "kept")
    assert "this installation has had a server" in init.run(status=1)
    assert not init.data.exists()

    # One that may have keys starts regardless, as after an upgrade from a chart without the record.
    subprocess.run([os.environ["HELM"], "uninstall", "strongroom", f"--kubeconfig={init.api.kubeconfig()}"], check=True)
    init.helm("install", "strongroom", CHART, "--set=serviceAccount.create=true")
    kept.rename(init.data)
    assert "warning: cannot record" in init.run(is_authorized=False)
    assert "already initialized" in init.run()
    shutil.rmtree(init.data)
    assert "this installation has had a server" in init.run(status=1)
