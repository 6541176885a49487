"""The Helm chart, and the variants of it that the tests install."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml
from pages import ROOT
from previous_release import Release

Object = dict[str, Any]

CHART = ROOT / "packaging/helm/strongroom"
IMAGE = "registry.example.com/strongroom"
CA = (ROOT / "conformance/support/attestation-root.pem").read_text()
KEYS = (ROOT / "conformance/support/oidc-keys.json").read_text()

BUCKET: Object = {"name": "backups", "prefix": "kms", "endpoint": "https://s3.example.com", "ca": CA}
THREE: Object = {
    "replicas": 3,
    "etcd": {"endpoints": ["a.example.com:2379", "10.0.0.2:2379", "[fd00::3]:2379"]},
    "backup": {"bucket": BUCKET},
}
REMOTE: Object = {
    "unseal": {"kms": {"key": "alias/strongroom", "endpoint": "https://kms.example.com", "ca": CA}},
    "backup": {"bucket": BUCKET},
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
RESTRICTED: Object = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
# Values that become the field of the same name.
SERVICE_FIELDS: Object = {
    "type": "LoadBalancer",
    "externalTrafficPolicy": "Local",
    "internalTrafficPolicy": "Local",
    "trafficDistribution": "PreferClose",
    "sessionAffinity": "ClientIP",
    "clusterIP": "10.96.0.9",
    "ipFamilyPolicy": "SingleStack",
    "ipFamilies": ["IPv4"],
    "loadBalancerClass": "example.com/balancer",
    "loadBalancerIP": "192.0.2.1",
    "loadBalancerSourceRanges": ["192.0.2.0/24"],
}
POD_FIELDS: Object = {
    "schedulerName": "careful",
    "dnsPolicy": "None",
    "dnsConfig": {"nameservers": ["192.0.2.53"]},
    "hostAliases": [{"ip": "192.0.2.2", "hostnames": ["etcd.example.com"]}],
    "terminationGracePeriodSeconds": 120,
}
STATEFUL_SET_FIELDS: Object = {"updateStrategy": {"type": "OnDelete"}, "minReadySeconds": 5, "revisionHistoryLimit": 2}
EXTENDED: Object = {
    **POD_FIELDS,
    **STATEFUL_SET_FIELDS,
    "commonLabels": {"owner": "security"},
    "commonAnnotations": {"contact": "a\nb\n"},
    "statefulSetAnnotations": {"reload": "true"},
    "serviceAccount": {"create": True, "labels": {"identity": "1"}, "annotations": {"role": "kms"}},
    "service": SERVICE_FIELDS | {"labels": {"public": "1"}, "ports": {"api": 443}, "nodePorts": {"api": 30599}},
    "serviceMonitor": {"enabled": True, "scrapeTimeout": "5s", "relabelings": [{"action": "labeldrop", "regex": "a"}]},
    "ingress": {
        "enabled": True,
        "className": "public",
        "annotations": {"issuer": "acme"},
        "hosts": [
            {"host": "kms.example.com"},
            {"host": "*.example.com", "port": "console", "paths": [{"path": "/a", "pathType": "Exact"}]},
        ],
        "tls": [{"secretName": "public", "hosts": ["kms.example.com"]}],
    },
    "networkPolicy": {"from": [{"namespaceSelector": {"matchLabels": {"kms": "client"}}}]},
    "extraEnv": [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "webhook", "key": "token"}}}],
    "extraEnvFrom": [{"configMapRef": {"name": "environment"}}],
    "extraVolumes": [{"name": "trails", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "trails", "mountPath": "/trails"}],
    "extraInitContainers": [{"name": "before", "image": IMAGE, "securityContext": RESTRICTED}],
    "extraContainers": [{"name": "beside", "image": IMAGE, "securityContext": RESTRICTED}],
    "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}},
    "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "room", "whenUnsatisfiable": "DoNotSchedule"}],
    "securityContext": {"readOnlyRootFilesystem": False},
    "livenessProbe": {"timeoutSeconds": 9},
}
SIGN_IN: Object = {
    "issuer": "https://sso.example.com:8443/realms/staff",
    "clientId": "strongroom",
    "secretName": "sso",
    "ca": CA,
    "roles": [{"arn": "arn:aws:iam::111122223333:role/admin", "groups": ["kms-admins"]}],
    "scopes": ["openid", "groups"],
    "loginPort": 8400,
    "refreshSeconds": 60,
}
# The variants that the chart of version 0.3.0 also accepts.
PREVIOUS_VARIANTS: dict[str, Object] = {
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
VARIANTS = PREVIOUS_VARIANTS | {
    "one-extended": EXTENDED | {"s3": {"enabled": True}},
    "three-kmip": THREE | REMOTE | {"kmip": {"enabled": True, "account": "011122223333", "tlsSecretName": "kmip"}},
    "three-extended": THREE | EXTENDED,
    "one-sign-in": {"signIn": SIGN_IN, "oidc": {"issuer": "https://api.example.com:6443"}},
}


def previous_chart(folder: Path, release: Release) -> Path:
    """Unpacks the chart of an earlier release."""
    path = CHART.relative_to(ROOT)
    archive = subprocess.run(["git", "archive", release.commit, path], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip(f"this clone lacks the commit {release.commit}")
    subprocess.run(["tar", "--extract"], cwd=folder, input=archive.stdout, check=True)
    return folder / path


def helm(*arguments: object, values: Object) -> subprocess.CompletedProcess[str]:
    if "HELM" not in os.environ:
        pytest.skip("Helm is missing: install micromamba, or set HELM")
    command = [os.environ["HELM"], *map(str, arguments), "--values=-"]
    given = json.dumps({"image": {"repository": IMAGE}} | values)
    return subprocess.run(command, input=given, capture_output=True, text=True, check=False)


def render(values: Object, release: str = "strongroom", namespace: str = "kms", chart: Path = CHART) -> list[Object]:
    done = helm("template", release, chart, f"--namespace={namespace}", values=values)
    assert done.returncode == 0, done.stderr
    return [found for found in yaml.safe_load_all(done.stdout) if found]


def of_kind(objects: list[Object], kind: str) -> list[Object]:
    return [found for found in objects if found["kind"] == kind]


def immutable_fields(objects: list[Object]) -> Object:
    """The fields of the StatefulSet that Kubernetes does not let an upgrade change."""
    [workload] = of_kind(objects, "StatefulSet")
    mutable = {"replicas", "template", *STATEFUL_SET_FIELDS}
    return {name: value for name, value in workload["spec"].items() if name not in mutable}
