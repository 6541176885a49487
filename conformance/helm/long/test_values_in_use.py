"""Upgrades, an ingress controller and the Service's traffic policy, with running pods."""

import json
import os
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from chart import IMAGE, previous_chart
from deployment import eventually
from helm_site import GUIDE, Site
from kube_apiserver import daemon
from kube_node import GATEWAY
from pages import block, free_ports
from previous_release import PREVIOUS_FORMAT

NODE_PORT = 30599
# The file's equivalent of the ServersTransport that the guide asks for.
TRAEFIK = """
[http.serversTransports.strongroom]
serverName = "localhost"
rootCAs = ["ca.crt"]
"""

pytestmark = pytest.mark.timeout(900)


def test_an_installation_of_the_previous_chart_takes_the_new_values(site: Site, tmp_path: Path) -> None:
    site.run(
        f"helm install strongroom {previous_chart(tmp_path, PREVIOUS_FORMAT)} --wait "
        f"--set image.repository={IMAGE},image.tag={site.image.tag},s3.enabled=true"
    )
    site.create_administrator()
    site.client("s3").create_bucket(Bucket="orders")
    site.client("s3").put_object(Bucket="orders", Key="first", Body=b"an order", ServerSideEncryption="aws:kms")
    site.run("helm upgrade strongroom packaging/helm/strongroom --wait --reuse-values")

    site.configure(
        {
            "serviceAccount": {"create": True},
            "commonLabels": {"owner": "security"},
            "commonAnnotations": {"contact": "security"},
            "extraEnv": [{"name": "PART", "value": "exports"}],
            "extraVolumes": [{"name": "shared", "emptyDir": {}}],
            "extraVolumeMounts": [{"name": "shared", "mountPath": "/exports", "subPathExpr": "$(PART)"}],
        }
    )
    assert site.workloads.call("GET", "pods/strongroom-0")["spec"]["serviceAccountName"] == "strongroom"
    site.strongroom("backup /exports/backup")
    [pod] = site.pods()
    volumes = site.cluster.nodes[pod.node].folder / "lib/kubelet/pods" / pod.uid / "volumes"
    assert (volumes / "kubernetes.io~empty-dir/shared/exports/backup").is_file()

    # Helm deletes the account, so a pod that still named it would not be admitted.
    site.configure({"serviceAccount": {"create": False}})
    assert site.client("s3").get_object(Bucket="orders", Key="first")["Body"].read() == b"an order"
    site.check_clean()


def test_signed_requests_pass_an_ingress_and_a_forwarded_port(site: Site) -> None:
    site.run("configure --wait")
    site.create_administrator()
    site.issue("public.crt", "public.key", "kms.example.com", "console.example.com")
    site.run("kubectl create secret tls kms-example-com --cert public.crt --key public.key")
    (site.folder / "ingress.yaml").write_text(block(GUIDE, "ingress:", "yaml"))
    site.run("configure --wait --values ingress.yaml")
    site.configure(
        {"service": {"annotations": {"traefik.ingress.kubernetes.io/service.serverstransport": "strongroom@file"}}}
    )
    controller = {"metadata": {"name": "traefik"}, "spec": {"controller": "traefik.io/ingress-controller"}}
    site.api.call("POST", "/apis/networking.k8s.io/v1/ingressclasses", controller)

    port, forwarded = free_ports(2)
    (site.folder / "transport.toml").write_text(TRAEFIK)
    flags = {
        "global.checknewversion": "false",
        "entrypoints.websecure.address": f"127.0.0.1:{port}",
        "entrypoints.websecure.http.tls": "true",
        "providers.file.filename": "transport.toml",
        "providers.kubernetesingress.namespaces": site.namespace,
    }
    curl = f"curl --silent --show-error --noproxy '*' --cacert ca.crt --connect-to ::127.0.0.1:{port}"
    create_key = (
        f'{curl} --aws-sigv4 aws:amz:us-east-1:kms --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" --data {{}} '
        "--header 'Content-Type: application/x-amz-json-1.1' --header 'X-Amz-Target: TrentService.CreateKey'"
    )
    with daemon(site.folder, Path(os.environ["TRAEFIK"]), flags, KUBECONFIG=str(site.api.kubeconfig())):
        eventually(lambda: "<html" in site.run(f"{curl} https://console.example.com/ || true"))
        key = json.loads(site.run(". ./admin.env", f"{create_key} https://kms.example.com/"))["KeyMetadata"]["KeyId"]

    assert key in site.run(
        f"mkfifo ready; kubectl port-forward service/strongroom {forwarded}:4599 > ready &",
        "exec 3< ready; read -r _ <&3",
        block(GUIDE, ". ./admin.env").replace("4599", str(forwarded)),
        "aws kms list-keys",
    )
    site.check_clean()


def test_the_local_traffic_policy_shows_policies_the_address_of_the_client(site: Site) -> None:
    site.configure({"service": {"type": "NodePort", "nodePorts": {"api": NODE_PORT}}})
    site.create_administrator()
    everything = {"Effect": "Allow", "Principal": {"AWS": "111122223333"}, "Action": "kms:*", "Resource": "*"}
    elsewhere = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "kms:Encrypt",
        "Resource": "*",
        "Condition": {"NotIpAddress": {"aws:SourceIp": GATEWAY}},
    }
    policy = json.dumps({"Version": "2012-10-17", "Statement": [everything, elsewhere]})
    key = site.client("kms").create_key(Policy=policy)["KeyMetadata"]["KeyId"]
    site.services[4599].only = site.cluster.nodes[site.pods()[0].node].address, NODE_PORT

    def may_encrypt() -> bool:
        try:
            return bool(site.client("kms").encrypt(KeyId=key, Plaintext=b"a"))
        except ClientError as error:
            assert error.response["Error"]["Code"] == "AccessDeniedException"
            return False

    assert not may_encrypt()
    site.configure({"service": {"externalTrafficPolicy": "Local"}})
    eventually(may_encrypt)
