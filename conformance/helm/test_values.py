"""The values that most charts have reach the right objects, and only those."""

import json
import tomllib

import pytest
from chart import (
    EXTENDED,
    IMAGE,
    POD_FIELDS,
    REMOTE,
    RESTRICTED,
    SERVICE_FIELDS,
    STATEFUL_SET_FIELDS,
    THREE,
    VARIANTS,
    Object,
    of_kind,
    render,
)


@pytest.fixture(scope="module")
def objects() -> list[Object]:
    return render(VARIANTS["one-extended"])


def pod_of(objects: list[Object]) -> Object:
    [workload] = of_kind(objects, "StatefulSet")
    return dict(workload["spec"]["template"]["spec"])


def config_of(objects: list[Object]) -> Object:
    [settings, _] = of_kind(objects, "ConfigMap")
    return tomllib.loads(settings["data"]["strongroom.toml"])


def test_fields_are_passed_on(objects: list[Object]) -> None:
    [workload], [public, headless] = of_kind(objects, "StatefulSet"), of_kind(objects, "Service")
    assert STATEFUL_SET_FIELDS.items() <= workload["spec"].items()
    assert POD_FIELDS.items() <= pod_of(objects).items()
    assert SERVICE_FIELDS.items() <= public["spec"].items()
    assert SERVICE_FIELDS.keys() & headless["spec"].keys() == {"clusterIP"}
    assert public["spec"]["ports"][0] == {"name": "api", "port": 443, "targetPort": "api", "nodePort": 30599}
    assert of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"][1]["from"] == EXTENDED["networkPolicy"]["from"]
    [endpoint] = of_kind(objects, "ServiceMonitor")[0]["spec"]["endpoints"]
    assert all(endpoint[name] == EXTENDED["serviceMonitor"][name] for name in ("scrapeTimeout", "relabelings"))
    assert pod_of(render({"runtimeClassName": "kata"}))["runtimeClassName"] == "kata"


def test_common_metadata_is_everywhere_and_the_rest_on_its_object(objects: list[Object]) -> None:
    for found in [*objects, of_kind(objects, "StatefulSet")[0]["spec"]["template"]]:
        assert EXTENDED["commonLabels"].items() <= found["metadata"]["labels"].items()
        assert EXTENDED["commonAnnotations"].items() <= found["metadata"]["annotations"].items()
    for part, name, kind in [
        ("labels", "public", "Service"),
        ("labels", "identity", "ServiceAccount"),
        ("annotations", "role", "ServiceAccount"),
        ("annotations", "issuer", "Ingress"),
        ("annotations", "reload", "StatefulSet"),
    ]:
        assert [found["kind"] for found in objects if name in found["metadata"][part]] == [kind]


def test_each_claim_gets_its_annotations() -> None:
    data, backups, s3 = ({"storage": {"annotations": {"tier": tier}}} for tier in "abc")
    objects = render(data | {"backup": backups, "s3": s3 | {"enabled": True}})
    claims = of_kind(objects, "StatefulSet")[0]["spec"]["volumeClaimTemplates"]
    annotations = [claim["metadata"]["annotations"] for claim in claims + of_kind(objects, "PersistentVolumeClaim")]
    assert annotations == [{"tier": "a"}, {"tier": "b"}, {"tier": "c", "helm.sh/resource-policy": "keep"}]


@pytest.mark.parametrize(
    ("values", "used", "created"),
    [
        ({}, "default", []),
        ({"name": "kms"}, "kms", []),
        ({"create": True}, "strongroom", ["strongroom"]),
        ({"create": True, "name": "kms", "automount": True}, "kms", ["kms"]),
    ],
)
def test_service_account(values: Object, used: str, created: list[str]) -> None:
    objects = render({"serviceAccount": values})
    assert [found["metadata"]["name"] for found in of_kind(objects, "ServiceAccount")] == created
    assert pod_of(objects)["serviceAccountName"] == used
    assert pod_of(objects)["automountServiceAccountToken"] is ("automount" in values)


def test_the_ingress_routes_each_host_to_its_port(objects: list[Object]) -> None:
    [ingress] = [found["spec"] for found in of_kind(objects, "Ingress")]
    assert (ingress["ingressClassName"], ingress["tls"]) == ("public", EXTENDED["ingress"]["tls"])
    assert [
        (rule["host"], path["path"], path["pathType"], path["backend"]["service"]["port"]["name"])
        for rule in ingress["rules"]
        for path in rule["http"]["paths"]
    ] == [("kms.example.com", "/", "Prefix", "api"), ("*.example.com", "/a", "Exact", "console")]


@pytest.mark.parametrize(
    ("values", "url"),
    [
        (
            {"fullnameOverride": "a", "namespaceOverride": "b", "service": {"ports": {"api": 443}}},
            "https://a.b.svc:443",
        ),
        ({"ingress": {"enabled": True, "hosts": [{"host": "a", "port": "console"}, {"host": "b"}]}}, "https://b"),
        ({"ingress": {"enabled": True, "hosts": [{"host": "b"}]}, "url": "https://c:1"}, "https://c:1"),
    ],
)
def test_printed_commands_get_the_url_of_the_api(values: Object, url: str) -> None:
    assert {"name": "STRONGROOM_URL", "value": url} in pod_of(render(values))["containers"][0]["env"]


def test_a_gateway_with_its_own_certificate_mounts_no_secret_of_the_server() -> None:
    pod = pod_of(render({"s3": {"enabled": True, "tlsSecretName": "objects"}}))
    mounted = {mount["name"] for mount in pod["containers"][1]["volumeMounts"]}
    secrets = [volume["secret"] for volume in pod["volumes"] if volume["name"] in mounted and "secret" in volume]
    assert [secret["secretName"] for secret in secrets] == ["objects"]


def test_the_server_and_the_gateway_get_only_their_own_additions() -> None:
    own: Object = {
        "extraEnv": [{"name": "TZ", "value": "UTC"}],
        "extraEnvFrom": [{"secretRef": {"name": "gateway"}}],
        "extraVolumeMounts": [{"name": "trails", "mountPath": "/shared"}],
    }
    pod = pod_of(render(EXTENDED | {"s3": {"enabled": True, **own}}))
    containers = pod["initContainers"] + pod["containers"]
    assert [one["name"] for one in containers] == ["before", "init", "server", "s3", "beside"]
    for value, field in {"extraEnv": "env", "extraEnvFrom": "envFrom", "extraVolumeMounts": "volumeMounts"}.items():
        for [addition], names in (EXTENDED[value], ["init", "server"]), (own[value], ["s3"]):
            assert [one["name"] for one in containers if addition in one.get(field, [])] == names
    assert pod_of(render(EXTENDED | {"initialize": False}))["initContainers"] == EXTENDED["extraInitContainers"]


def test_a_changed_field_keeps_the_other_defaults(objects: list[Object]) -> None:
    server, default = pod_of(objects)["containers"][0], pod_of(render({}))["containers"][0]
    assert server["securityContext"] == RESTRICTED | {"readOnlyRootFilesystem": False}
    assert server["livenessProbe"] == default["livenessProbe"] | {"timeoutSeconds": 9}


def test_scheduling_rules_add_to_those_of_the_chart() -> None:
    pod = pod_of(render(VARIANTS["three-extended"]))
    own, added = pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert (own["topologyKey"], added["topologyKey"]) == ("kubernetes.io/hostname", "rack")
    assert pod["topologySpreadConstraints"][0]["labelSelector"] == own["labelSelector"]


def test_the_budget_can_be_disabled() -> None:
    assert of_kind(render(THREE | {"podDisruptionBudget": {"enabled": False}}), "PodDisruptionBudget") == []


def test_the_image_and_its_secrets_are_assembled() -> None:
    digest = f"sha256:{'0' * 64}"
    image = {"registry": "registry.example.com", "repository": "strongroom", "tag": "1", "digest": digest}
    pod = pod_of(render({"image": image | {"pullSecrets": ["a"]}, "imagePullSecrets": [{"name": "a"}, "b"]}))
    assert pod["containers"][0]["image"] == f"{IMAGE}:1@{digest}"
    assert pod["imagePullSecrets"] == [{"name": "a"}, {"name": "b"}]


def test_overridden_names_are_used_everywhere() -> None:
    objects = render(THREE | EXTENDED | {"fullnameOverride": "keys", "namespaceOverride": "safe"}, "a", "unused")
    assert {(found["metadata"]["namespace"], found["metadata"]["name"]) for found in objects} == {
        ("safe", "keys"),
        ("safe", "keys-installed"),
        ("safe", "keys-pods"),
    }
    text = json.dumps(objects)
    assert "keys-2.keys-pods.safe.svc:4602" in text and "unused" not in text and "a-strongroom" not in text


def test_only_extra_objects_that_are_strings_are_templates() -> None:
    extra = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "{{ .Release.Name }}"}}
    found = of_kind(render({"extraObjects": [extra, json.dumps(extra)]}), "LimitRange")
    assert [one["metadata"]["name"] for one in found] == ["{{ .Release.Name }}", "strongroom"]


def test_the_server_and_the_gateway_get_the_proxy() -> None:
    url, file = "http://proxy.example.com:3128", "/secrets/proxy/credentials"
    objects = render(REMOTE | {"proxy": {"url": url, "noProxy": ["10.0.0.0/8"], "secretName": "login"}})
    config, pod = config_of(objects), pod_of(objects)
    direct = [".svc", ".cluster.local", "10.0.0.0/8"]
    assert config["proxy"] == {"url": url, "no_proxy": direct, "credentials_file": file}
    options = {f"--proxy={url}", f"--no-proxy={','.join(direct)}", f"--proxy-credentials={file}"}
    assert options <= set(pod["containers"][1]["args"])
    for container in pod["initContainers"] + pod["containers"]:
        assert {"name": "proxy", "mountPath": "/secrets/proxy", "readOnly": True} in container["volumeMounts"]
    assert [volume["secret"]["secretName"] for volume in pod["volumes"] if volume["name"] == "proxy"] == ["login"]


def test_three_replicas_keep_their_journal_on_a_shared_claim() -> None:
    objects = render(THREE | {"backup": {"sharedClaim": "nfs"}})
    pod, backup = pod_of(objects), config_of(objects)["backup"]
    [name] = [mount["name"] for mount in pod["containers"][0]["volumeMounts"] if mount["mountPath"] == backup["folder"]]
    assert {"name": name, "persistentVolumeClaim": {"claimName": "nfs"}} in pod["volumes"]
    assert backup["journal"] == "required"


@pytest.mark.parametrize(
    ("values", "recovering"),
    [
        ({}, ["init"]),
        ({"initialize": False}, ["server"]),
        (REMOTE, ["init"]),
        (REMOTE | {"initialize": False}, []),
        (THREE | {"initialize": False}, []),
    ],
)
def test_the_container_that_recovers_has_the_passphrase(values: Object, recovering: list[str]) -> None:
    pod, file = pod_of(render(values)), "/secrets/unseal/passphrase"
    variable = {"name": "STRONGROOM_RECOVERY_SECRET_FILE", "value": file}
    containers = pod.get("initContainers", []) + pod["containers"]
    found = [one for one in containers if f"--secret-file={file}" in one["args"] or variable in one.get("env", [])]
    assert [one["name"] for one in found] == recovering
    for container in found:
        assert {"name": "unseal", "mountPath": "/secrets/unseal", "readOnly": True} in container["volumeMounts"]


@pytest.mark.parametrize(
    ("values", "arguments"),
    [
        ({}, ["serve", "--config=strongroom.toml"]),
        ({"hold": True}, ["serve", "--config=strongroom.toml", "--hold"]),
        ({"hold": True, "maintenance": True}, ["pause"]),
    ],
)
def test_hold(values: Object, arguments: list[str]) -> None:
    assert pod_of(render(values))["containers"][0]["args"] == arguments


def test_a_standby_gets_its_table() -> None:
    standby = {"enabled": True, "mainSite": "https://a:4599", "follow": "journal-1"}
    objects = render({"standby": standby, "backup": {"sharedClaim": "journal"}})
    table = {"serve": True, "main_site": "https://a:4599", "max_age": "16h", "follow": "journal-1"}
    assert config_of(objects)["standby"] == table


def test_the_vault_port_is_open_from_the_ingress_to_the_server() -> None:
    ingress = {"enabled": True, "hosts": [{"host": "vault.example.com", "port": "vault"}]}
    service = {"type": "NodePort", "ports": {"vault": 443}, "nodePorts": {"vault": 30820}}
    objects = render(THREE | {"vault": {"enabled": True}, "service": service, "ingress": ingress})
    [path] = of_kind(objects, "Ingress")[0]["spec"]["rules"][0]["http"]["paths"]
    assert path["backend"]["service"]["port"] == {"name": "vault"}
    port = {"name": "vault", "port": 443, "targetPort": "vault", "nodePort": 30820}
    assert port in of_kind(objects, "Service")[0]["spec"]["ports"]
    assert {"port": 8200} in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"][1]["ports"]
    assert {"name": "vault", "containerPort": 8200} in pod_of(objects)["containers"][0]["ports"]
    assert config_of(objects)["vault"] == {"listen": "0.0.0.0:8200"}
    assert config_of(render({"vault": {"enabled": True, "audiences": ["k3s"]}}))["vault"]["audiences"] == ["k3s"]


def test_extra_settings_can_still_open_the_vault_port() -> None:
    port = {"name": "vault", "port": 8200}
    objects = render({"extraConfig": '[vault]\nlisten = "[::]:8200"', "service": {"extraPorts": [port]}})
    assert config_of(objects)["vault"] == {"listen": "[::]:8200"}
    assert [one for one in of_kind(objects, "Service")[0]["spec"]["ports"] if one["port"] == 8200] == [port]


@pytest.mark.parametrize(("addressing", "setting"), [("path", None), ("virtual", "virtual")])
def test_only_virtual_addressing_adds_a_setting_that_earlier_images_refuse(
    addressing: str, setting: str | None
) -> None:
    bucket = REMOTE["backup"]["bucket"] | {"addressing": addressing}
    assert config_of(render({"backup": {"bucket": bucket}}))["backup"].get("addressing") == setting
