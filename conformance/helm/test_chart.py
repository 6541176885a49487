"""The Helm chart without a cluster: its lint, its schema, and what it renders."""

import functools
import json
import re
import tomllib

import pytest
import yaml
from chart import (
    BUCKET,
    CHART,
    EXTENDED,
    KEYS,
    REMOTE,
    SIGN_IN,
    THREE,
    VARIANTS,
    Object,
    helm,
    immutable_fields,
    of_kind,
    render,
)
from pages import ROOT

SECRET = "hunter2"
PRIVATE_KEY = f"-----BEGIN EC PRIVATE KEY-----\n{SECRET}\n-----END EC PRIVATE KEY-----\n"
ISSUER = "https://oidc.example.com"


@functools.cache
def rendered(variant: str) -> list[Object]:
    return render(VARIANTS[variant])


def template_of(objects: list[Object]) -> Object:
    [found] = of_kind(objects, "StatefulSet")
    return dict(found["spec"]["template"])


def test_the_chart_has_the_version_of_the_program() -> None:
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    assert (chart["version"], chart["appVersion"]) == (version, version)


@pytest.mark.parametrize(
    "variant", [pytest.param(name, marks=() if name == "three-extended" else pytest.mark.long) for name in VARIANTS]
)
def test_lint(variant: str) -> None:
    done = helm("lint", "--strict", CHART, values=VARIANTS[variant])
    # Lint only logs a template's refusal.
    assert (done.returncode, done.stderr) == (0, ""), done.stdout


@pytest.mark.parametrize("variant", VARIANTS)
def test_every_configured_path_is_mounted_and_every_volume_is_used(variant: str) -> None:
    objects = rendered(variant)
    [config, _], [workload], pod = of_kind(objects, "ConfigMap"), of_kind(objects, "StatefulSet"), template_of(objects)
    settings = json.dumps(tomllib.loads(config["data"]["strongroom.toml"]))
    used = set()
    for container in pod["spec"].get("initContainers", []) + pod["spec"]["containers"]:
        if container in EXTENDED["extraInitContainers"] + EXTENDED["extraContainers"]:
            continue
        text = json.dumps(container["args"]) + ("" if container["name"] in ("s3", "kmip") else settings)
        folders = tuple(f"{mount['mountPath']}/" for mount in container["volumeMounts"])
        assert [path for path in re.findall(r'["=](/[^"]+)"', text) if not f"{path}/".startswith(folders)] == []
        assert set(re.findall(r'["=]([\w-]+\.(?:pem|json|toml))"', text)) <= set(config["data"])
        used |= {mount["name"] for mount in container["volumeMounts"]}
    volumes = pod["spec"]["volumes"] + [claim["metadata"] for claim in workload["spec"]["volumeClaimTemplates"]]
    names = {volume["name"] for volume in volumes}
    assert used <= names if "maintenance" in variant else used == names
    assert of_kind(objects, "Secret") == []


def test_each_container_gets_only_its_own_secrets() -> None:
    pod = template_of(rendered("three-remote"))["spec"]
    private = {volume["name"] for volume in pod["volumes"] if "secret" in volume} | {"data"}
    seen = {one["name"]: private & {mount["name"] for mount in one["volumeMounts"]} for one in pod["containers"]}
    assert seen == {"server": {"data", "tls", "kms", "etcd", "join", "backup"}, "s3": {"tls", "store"}}
    assert pod["automountServiceAccountToken"] is False


@pytest.mark.parametrize(("variant", "is_read_only"), [("one-s3", True), ("one-maintenance", False)])
def test_the_server_reads_the_objects_and_writes_them_only_in_maintenance(variant: str, is_read_only: bool) -> None:
    server = template_of(rendered(variant))["spec"]["containers"][0]
    assert {"name": "objects", "mountPath": "/objects", "readOnly": is_read_only} in server["volumeMounts"]


def test_backups_include_the_objects_unless_that_is_turned_off() -> None:
    for objects, expected in (rendered("one-s3"), None), (render({"backup": {"includeObjects": False}}), False):
        settings = tomllib.loads(of_kind(objects, "ConfigMap")[0]["data"]["strongroom.toml"])
        assert settings["backup"].get("include_objects") is expected


def test_the_kmip_gateway_is_reachable_and_shares_no_socket_or_key() -> None:
    objects = rendered("three-kmip")
    containers = template_of(objects)["spec"]["containers"]
    mounts = {one["name"]: {mount["name"] for mount in one["volumeMounts"]} for one in containers}
    assert mounts["kmip"] == {"config", "kmip-tls", "kmip-socket"} and mounts["kmip"] & mounts["s3"] == {"config"}
    assert {"port": 5696} in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"][1]["ports"]
    assert 5696 in [port["port"] for port in of_kind(objects, "Service")[0]["spec"]["ports"]]
    assert "set kmip.account" in helm("template", CHART, values={"kmip": {"enabled": True}}).stderr


def test_three_nodes_are_spread_and_stop_one_at_a_time() -> None:
    pod, [budget] = template_of(rendered("three")), of_kind(rendered("three"), "PodDisruptionBudget")
    [rule] = pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert (rule["topologyKey"], budget["spec"]["maxUnavailable"]) == ("kubernetes.io/hostname", 1)
    for selector in rule["labelSelector"], budget["spec"]["selector"]:
        assert selector["matchLabels"].items() <= pod["metadata"]["labels"].items()
    assert of_kind(rendered("one"), "PodDisruptionBudget") == []


def test_only_the_nodes_reach_the_link_and_join_ports() -> None:
    objects = rendered("three-tuned")
    [policy], labels = of_kind(objects, "NetworkPolicy"), template_of(objects)["metadata"]["labels"]
    [own, others], selector = policy["spec"]["ingress"], policy["spec"]["podSelector"]
    assert selector["matchLabels"].items() <= labels.items() and own == {"from": [{"podSelector": selector}]}
    public, headless = ({port["port"] for port in one["spec"]["ports"]} for one in of_kind(objects, "Service"))
    assert {port["port"] for port in others["ports"]} == public | {4600}
    assert headless - public == {4600, 4601, 4602}


def test_no_feature_changes_what_an_upgrade_cannot_change() -> None:
    expected = immutable_fields(rendered("one"))
    # Those that are tuned have another size of volumes.
    assert [name for name in VARIANTS if "tuned" not in name and immutable_fields(rendered(name)) != expected] == []


@pytest.mark.long
@pytest.mark.parametrize("name", ["", "kms"])
def test_the_monitor_scrapes_sealed_pods_as_the_job_of_the_alert_rules(name: str) -> None:
    objects = render(VARIANTS["three-tuned"] | {"nameOverride": name})
    [monitor] = [found["spec"] for found in of_kind(objects, "ServiceMonitor")]
    wanted = monitor["selector"]["matchLabels"].items()
    [service] = [found for found in of_kind(objects, "Service") if wanted <= found["metadata"]["labels"].items()]
    assert service["spec"]["publishNotReadyAddresses"]
    assert monitor["endpoints"][0]["port"] in [port["name"] for port in service["spec"]["ports"]]
    job = service["metadata"]["labels"][monitor["jobLabel"]]
    assert f'up{{job="{job}"}}' in (ROOT / "packaging/prometheus-alerts.yml").read_text()


@pytest.mark.long
def test_pods_restart_for_new_settings_but_not_for_new_keys_of_the_issuer() -> None:
    values = {"oidc": {"issuer": ISSUER, "keys": KEYS}}
    original = template_of(render(values))
    assert template_of(render({"oidc": {"issuer": ISSUER, "keys": '{"keys": []}'}})) == original
    assert template_of(render(values | {"backup": {"keep": 8}})) != original


@pytest.mark.parametrize(
    ("values", "mode"),
    [
        ({}, "required"),
        ({"backup": {"journal": ""}}, "required"),
        ({"backup": {"journal": "preferred"}}, "required"),
        (THREE, "required"),
        ({"backup": {"journal": "off", "bucket": BUCKET}}, "off"),
        ({"backup": {"journal": False}, "health": {"accept": ["no_journal"]}}, "off"),
    ],
)
def test_the_journal_is_required_unless_it_is_turned_off(values: Object, mode: str) -> None:
    [config, _] = of_kind(render(values), "ConfigMap")
    settings = tomllib.loads(config["data"]["strongroom.toml"])
    assert (settings["backup"]["journal"], settings.get("health")) == (mode, values.get("health"))


def test_the_chart_has_the_backup_and_audit_settings_of_the_package() -> None:
    [config, _] = of_kind(rendered("one"), "ConfigMap")
    settings = tomllib.loads(config["data"]["strongroom.toml"])
    packaged = tomllib.loads((CHART.parents[1] / "strongroom.toml").read_text())
    assert settings["backup"] == packaged["backup"] | {"folder": settings["backup"]["folder"]}
    assert settings["audit"] == packaged["audit"]
    assert settings["enforce_fips_mode"] and packaged["enforce_fips_mode"]
    [config, _] = of_kind(render({"enforceFipsMode": False}), "ConfigMap")
    assert not tomllib.loads(config["data"]["strongroom.toml"])["enforce_fips_mode"]


def test_only_the_init_container_gets_a_token_and_it_can_only_patch_the_record() -> None:
    objects = rendered("one")
    [role], [_, record], pod = of_kind(objects, "Role"), of_kind(objects, "ConfigMap"), template_of(objects)["spec"]
    rule = {"apiGroups": [""], "resources": ["configmaps"], "resourceNames": ["strongroom-installed"]}
    assert role["rules"] == [rule | {"verbs": ["patch"]}] and "data" not in record
    containers = pod["initContainers"] + pod["containers"]
    assert [one["name"] for one in containers if "installation" in json.dumps(one["volumeMounts"])] == ["init"]
    assert of_kind(rendered("one-bare"), "Role") == []


def test_text_cannot_leave_its_setting() -> None:
    text = 'a"\n[vault]\nlisten = "\\ <é>'
    [config, _] = of_kind(render({"unseal": {"kms": REMOTE["unseal"]["kms"] | {"key": text}}}), "ConfigMap")
    assert tomllib.loads(config["data"]["strongroom.toml"])["seal"]["kms"]["key"] == text


@pytest.mark.parametrize(
    ("values", "cause"),
    [
        ({"image": {}}, "set image.repository"),
        ({"image": {"repository": "example.com/strongroom:1"}}, "repository"),
        ({"replicas": 2}, "replicas"),
        ({"replicaCount": 3}, "replicaCount"),
        ({"unseal": {"passphrase": SECRET}}, "passphrase"),
        ({"initialize": "false"}, "initialize"),
        ({"hold": "true"}, "hold"),
        (THREE | {"standby": {"enabled": True}}, "a standby is a single server"),
        ({"standby": {"enabled": True}}, "set standby.mainSite"),
        ({"standby": {"enabled": True, "mainSite": "a"}}, "follows the main site's journal"),
        ({"standby": {"mainSite": "a"}}, "set standby.enabled"),
        (THREE | {"hold": True}, "a copy runs as a single server"),
        ({"vault": {"enabled": True}, "extraConfig": '[vault]\nlisten = "[::]:8200"'}, "already opens the Vault port"),
        ({"vault": {"enabled": True}, "service": {"extraPorts": [{"name": "vault", "port": 8201}]}}, "adds the Vault"),
        ({"vault": {"enabled": True}, "service": {"extraPorts": [{"name": "bao", "port": 8200}]}}, "adds the Vault"),
        ({"service": {"type": "NodePort", "nodePorts": {"vault": 30820}}}, "no port called vault"),
        ({"backup": {"bucket": REMOTE["backup"]["bucket"] | {"addressing": "dns"}}}, "addressing"),
        ({"storage": {"size": "10GB"}}, "size"),
        ({"backup": {"keep": 0}}, "keep"),
        ({"backup": {"journal": True}}, "journal"),
        (THREE | {"backup": {}}, "three replicas need one backup target; set backup.bucket"),
        (THREE | {"backup": {"journal": "off"}, "health": {"accept": ["no_journal"]}}, "need one backup target"),
        ({"backup": {"journal": "off"}}, "add no_journal to health.accept"),
        ({"backup": {"journal": False, "sharedClaim": "nfs"}}, "add no_journal to health.accept"),
        ({"health": {"accept": ["sealed"]}}, "accept"),
        ({"backup": {"interval": "daily"}}, "interval"),
        ({"backup": {"bucket": {"name": "backups"}}}, "set both backup.bucket.name and"),
        ({"backup": {"bucket": REMOTE["backup"]["bucket"] | {"ca": PRIVATE_KEY}}}, "backup.bucket.ca contains a priv"),
        ({"unseal": {"kms": {"key": "alias/strongroom"}}}, "set both unseal.kms.key and"),
        ({"unseal": {"kms": {"ca": "text"}}}, "set both unseal.kms.key and"),
        ({"backup": {"bucket": {"prefix": "kms"}}}, "set both backup.bucket.name and"),
        ({"s3": {"domains": ["s3.example.com"]}}, "set s3.enabled"),
        ({"s3": {"enabled": True, "store": {"ca": "text"}}}, "set s3.store.url"),
        ({"podLabels": {"app.kubernetes.io/name": "kms"}}, "the chart sets the label"),
        ({"podAnnotations": {"checksum/config": "1"}}, "the chart sets the annotation"),
        ({"service": {"extraPorts": [{"name": "join", "port": 4602}]}}, "extraPorts"),
        ({"replicas": 3}, "set etcd.endpoints"),
        (THREE | {"replicas": 1}, "set replicas to 3"),
        ({"replicas": 3, "etcd": {"endpoints": ["https://etcd:2379"]}}, "endpoints"),
        (THREE | {"s3": {"enabled": True}}, "set s3.store.url"),
        ({"s3": {"store": {"url": "https://store"}}}, "set s3.enabled"),
        ({"s3": {"enabled": True, "store": {"url": f"https://id:{SECRET}@store"}}}, "s3.store.url contains credent"),
        ({"oidc": {"keys": KEYS}}, "set oidc.issuer"),
        ({"signIn": {"label": "Staff"}}, "set signIn.issuer, signIn.clientId and"),
        ({"signIn": SIGN_IN | {"clientSecret": SECRET}}, "clientSecret"),
        ({"signIn": SIGN_IN | {"ca": PRIVATE_KEY}}, "signIn.ca contains a private"),
        ({"signIn": SIGN_IN | {"scopes": ["email"]}}, "add openid"),
        ({"signIn": SIGN_IN, "oidc": {"issuer": SIGN_IN["issuer"]}}, "remove oidc.issuer"),
        ({"oidc": {"issuer": f"{ISSUER}:0", "keys": KEYS}}, "issuer"),
        ({"oidc": {"issuer": ISSUER, "keys": json.dumps({"keys": [{"d": SECRET}]})}}, "oidc.keys contains a private"),
        ({"extraConfig": "connections_max = 1"}, "must begin with a [table]"),
        ({"enabled": False}, "condition: strongroom.enabled"),
        ({"fullnameOverride": "My.KMS"}, "fullnameOverride"),
        ({"image": VARIANTS["one-tuned"]["image"] | {"digest": f"sha256:{'1' * 64}"}}, "already has a digest"),
        ({"commonLabels": {"app.kubernetes.io/instance": "kms"}}, "the chart sets the label"),
        ({"commonAnnotations": {"checksum/config": "1"}}, "the chart sets the annotation"),
        ({"serviceAccount": {"annotations": {"role": "kms"}}}, "set serviceAccount.create"),
        ({"service": {"externalTrafficPolicy": "Local"}}, "set service.type to NodePort or"),
        ({"service": {"extraPorts": [{"name": "hsm", "port": 2223, "nodePort": 30223}]}}, "set service.type to Node"),
        ({"service": {"loadBalancerSourceRanges": ["192.0.2.0/24"]}}, "set service.type to LoadBalancer"),
        ({"service": {"type": "NodePort", "nodePorts": {"s3": 30900}}}, "no port called s3"),
        ({"ingress": {"enabled": True}}, "set ingress.hosts"),
        ({"ingress": {"enabled": True, "hosts": [{"host": "a", "port": "join"}]}}, "use one of: api, console"),
        ({"networkPolicy": EXTENDED["networkPolicy"] | {"enabled": False}}, "set networkPolicy.enabled"),
        ({"extraEnv": {"TOKEN": SECRET}}, "extraEnv"),
        ({"extraEnv": [{"name": "STRONGROOM_NODE_NAME", "value": SECRET}]}, "the chart sets the variable"),
        ({"extraEnv": [{"name": "STRONGROOM_RECOVERY_SECRET_FILE", "value": "/a"}]}, "the chart sets the variable"),
        ({"extraVolumes": [{"name": "data", "emptyDir": {}}]}, "has a volume called data"),
        ({"proxy": {"url": "http://a:1", "secretName": "a"}, "extraVolumes": [{"name": "proxy"}]}, "called proxy"),
        ({"livenessProbe": {"httpGet": {}}}, "httpGet"),
    ],
)
def test_bad_values_are_refused_without_showing_secrets(values: Object, cause: str) -> None:
    done = helm("template", "strongroom", CHART, values=values)
    assert done.returncode != 0 and cause in done.stderr
    assert SECRET not in done.stdout + done.stderr


@pytest.mark.long
def test_a_release_name_that_pods_cannot_have_is_refused() -> None:
    assert render({}, "n" * 41)
    assert "choose a shorter release name" in helm("template", "n" * 42, CHART, values={}).stderr
