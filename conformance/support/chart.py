"""The Helm chart, and the variants of it that the tests install."""

import json
import os
import subprocess
from typing import Any

import pytest
import yaml
from pages import ROOT

Object = dict[str, Any]

CHART = ROOT / "packaging/helm/strongroom"
IMAGE = "registry.example.com/strongroom"
CA = (ROOT / "conformance/support/attestation-root.pem").read_text()
KEYS = (ROOT / "conformance/support/oidc-keys.json").read_text()

THREE: Object = {"replicas": 3, "etcd": {"endpoints": ["a.example.com:2379", "10.0.0.2:2379", "[fd00::3]:2379"]}}
REMOTE: Object = {
    "unseal": {"kms": {"key": "alias/strongroom", "endpoint": "https://kms.example.com", "ca": CA}},
    "backup": {"bucket": {"name": "backups", "prefix": "kms", "endpoint": "https://s3.example.com", "ca": CA}},
    "s3": {"enabled": True, "domains": ["s3.example.com"], "store": {"url": "https://store.example.com", "ca": CA}},
}
TUNED: Object = {
    "image": {"repository": IMAGE, "tag": f"1@sha256:{'0' * 64}", "pullSecrets": ["registry"]},
    "storage": {"size": "1.5Ti", "className": "fast"},
    "oidc": {"issuer": "https://oidc.example.com/id/1/", "keys": KEYS},
    "service": {"type": "LoadBalancer", "annotations": {"a": "1"}, "extraPorts": [{"name": "hsm", "port": 2223}]},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "listenAddress": "[::]",
    "logFormat": "text",
    "requireSecretMemory": True,
    "extraConfig": '# For applications.\n[hsm]\nlisten = "[::]:2223"\n',
    "extraSecrets": ["webhook.token"],
    "resources": {"limits": {"memory": "2Gi"}},
    "antiAffinity": "preferred",
    "nodeSelector": {"kubernetes.io/arch": "amd64"},
    "tolerations": [{"key": "dedicated", "operator": "Exists"}],
    "priorityClassName": "system-cluster-critical",
    "podAnnotations": {"note": "true"},
    "podLabels": {"team": "1"},
}
VARIANTS: dict[str, Object] = {
    "one": {},
    "one-bare": {"initialize": False, "console": {"enabled": False}, "audit": {"maxAge": ""}},
    "one-s3": {"s3": {"enabled": True}},
    "one-remote": REMOTE,
    "one-tuned": TUNED,
    "one-maintenance": {"maintenance": True, "s3": {"enabled": True}},
    "three": THREE,
    "three-remote": THREE | REMOTE,
    "three-tuned": THREE | REMOTE | TUNED | {"initialize": False},
    "three-maintenance": THREE | REMOTE | {"maintenance": True},
}


def helm(*arguments: object, values: Object) -> subprocess.CompletedProcess[str]:
    if "HELM" not in os.environ:
        pytest.skip("Helm is missing: install micromamba, or set HELM")
    command = [os.environ["HELM"], *map(str, arguments), "--values=-"]
    given = json.dumps({"image": {"repository": IMAGE}} | values)
    return subprocess.run(command, input=given, capture_output=True, text=True, check=False)


def render(values: Object, release: str = "strongroom", namespace: str = "kms") -> list[Object]:
    done = helm("template", release, CHART, f"--namespace={namespace}", values=values)
    assert done.returncode == 0, done.stderr
    return [found for found in yaml.safe_load_all(done.stdout) if found]


def of_kind(objects: list[Object], kind: str) -> list[Object]:
    return [found for found in objects if found["kind"] == kind]
