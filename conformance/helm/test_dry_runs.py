"""Every variant of the chart against the real API server, under the restricted Pod Security level."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from chart import CHART, VARIANTS, Object, helm, of_kind, previous_chart, render
from deployment import eventually
from etcd import Etcd
from kube_apiserver import ApiServer
from kube_cluster import SERVICE_RANGE
from previous_release import PREVIOUS_FORMAT, PREVIOUS_RELEASE

NAMESPACE = "dry"
MONITORS = f"/apis/monitoring.coreos.com/v1/namespaces/{NAMESPACE}/servicemonitors"


@pytest.fixture(scope="module")
def api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiServer]:
    """An API server without nodes, which needs no root."""
    folder = tmp_path_factory.mktemp("kube")
    with Etcd(folder / "etcd") as etcd:
        api = ApiServer(folder, etcd, {"service-cluster-ip-range": SERVICE_RANGE})
        with api.running():
            eventually(api.is_ready)
            with api.controllers("serviceaccount"):
                yield api


@pytest.fixture(scope="module", autouse=True)
def namespace(api: ApiServer) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    assert api.request("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})[0] == 201
    # The Prometheus Operator's own definition is in no package, so this one accepts any fields.
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    definition = {
        "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
        "spec": {
            "group": "monitoring.coreos.com",
            "scope": "Namespaced",
            "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }
    assert api.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)[0] == 201
    account = f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts/default"
    eventually(lambda: api.request("GET", MONITORS)[0] == api.request("GET", account)[0] == 200)


def dry_run(api: ApiServer, found: Object) -> tuple[int, str]:
    group = "apis" if "/" in found["apiVersion"] else "api"
    plural = f"{found['kind'].lower()}s".replace("policys", "policies").replace("sss", "sses")
    path = f"/{group}/{found['apiVersion']}/namespaces/{NAMESPACE}/{plural}"
    return api.request("POST", f"{path}?dryRun=All&fieldValidation=Strict", found)


def pod_of(objects: list[Object]) -> Object:
    """The StatefulSet's first pod. Pod Security only warns about a StatefulSet, but refuses a pod."""
    [workload] = of_kind(json.loads(json.dumps(objects)), "StatefulSet")
    pod: Object = workload["spec"]["template"] | {"apiVersion": "v1", "kind": "Pod"}
    pod["metadata"]["name"] = f"{workload['metadata']['name']}-0"
    for name in (claim["metadata"]["name"] for claim in workload["spec"]["volumeClaimTemplates"]):
        pod["spec"]["volumes"].append({"name": name, "persistentVolumeClaim": {"claimName": name}})
    return pod


@pytest.mark.parametrize(
    "variant", [pytest.param(name, marks=() if name == "three-extended" else pytest.mark.long) for name in VARIANTS]
)
def test_the_api_server_accepts(api: ApiServer, variant: str) -> None:
    options = ["--dry-run=server", f"--namespace={NAMESPACE}", f"--kubeconfig={api.kubeconfig()}"]
    done = helm("install", variant, CHART, *options, values=VARIANTS[variant])
    assert (done.returncode, done.stderr) == (0, "")
    objects = render(VARIANTS[variant], variant, NAMESPACE)
    for found in [*objects, pod_of(objects)]:
        status, text = dry_run(api, found)
        assert status == 201, text
        # A pod is admitted only if its service account exists.
        if found["kind"] == "ServiceAccount":
            api.call("POST", f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts", found)


@pytest.mark.long
def test_an_upgrade_requires_the_journal_and_keeps_the_record_of_the_first_start(
    api: ApiServer, tmp_path: Path
) -> None:
    options = [f"--namespace={NAMESPACE}", f"--kubeconfig={api.kubeconfig()}"]
    maps = f"/api/v1/namespaces/{NAMESPACE}/configmaps"

    def requires_journal(release: str, chart: Path, values: Object) -> bool:
        done = helm("upgrade", release, chart, "--install", "--reset-values", *options, values=values)
        assert done.returncode == 0, done.stderr
        return 'journal = "required"' in api.call("GET", f"{maps}/{release}-strongroom")["data"]["strongroom.toml"]

    assert requires_journal("new", CHART, {})
    record = f"{maps}/new-strongroom-installed"
    api.call("PUT", record, api.call("GET", record) | {"data": {"initialized": "true"}})
    assert requires_journal("new", CHART, {"backup": {"keep": 8}, "initialize": False})
    subprocess.run([os.environ["HELM"], "rollback", "new", *options], check=True)
    assert api.call("GET", record)["data"] == {"initialized": "true"}
    for release, previous in ("old", PREVIOUS_FORMAT), ("recent", PREVIOUS_RELEASE):
        assert not requires_journal(release, previous_chart(tmp_path, previous), {})
        assert requires_journal(release, CHART, {})
    subprocess.run([os.environ["HELM"], "uninstall", "new", "old", "recent", *options], check=True)
    api.call("DELETE", f"/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims")


@pytest.mark.long
def test_the_dry_run_refuses_a_root_user_and_an_unknown_field(api: ApiServer) -> None:
    status, text = dry_run(api, pod_of(render({"podSecurityContext": {"runAsUser": 0}}, namespace=NAMESPACE)))
    assert status == 403 and "restricted" in text
    status, text = dry_run(api, pod_of(render({"tolerations": [{"kee": "a"}]}, namespace=NAMESPACE)))
    assert status == 400 and "unknown field" in text
