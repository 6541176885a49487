"""The Helm guide as printed, with the chart's pods on three Kubernetes nodes."""

import contextlib
import itertools
import json
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml
from botocore.exceptions import BotoCoreError, ClientError
from chart import IMAGE, Object, previous_chart
from deployment import eventually
from dev_server import Client
from etcd import Authority
from helm_site import GUIDE, Site
from kube_apiserver import ApiServer
from kube_cluster import Cluster, ip
from kube_namespace import Forward
from kube_node import Node
from pages import ROOT, block
from previous_release import RELEASES, Release
from workload import CLIENT as CLIENT_PROGRAM

RECIPE = "recipes/containers.md"
APPLICATION = "registry.example.com/orders:1"
ROLE = "arn:aws:iam::111122223333:role/orders"
CLIENT = ". ./admin.env"
RECOVER = "strongroom recover"
RESUME = "strongroom resume"
SHARED_CLAIM = "shared-backups"
SHARED_TARGET = f" --set backup.sharedClaim={SHARED_CLAIM}"
RIGHT_SECRET = "delete secret strongroom-unseal"
WRONG_SECRET = """kubectl patch secret strongroom-unseal --patch '{"stringData": {"passphrase": "another one"}}'"""

pytestmark = pytest.mark.timeout(900)


class Writer(threading.Thread):
    """Creates keys, encrypts under them and disables some, and remembers what was acknowledged."""

    def __init__(self, site: Site) -> None:
        super().__init__()
        self.site, self.kms = site, site.client("kms")
        self.created: list[str] = []
        self.enabled: dict[str, bytes] = {}
        self.disabled: list[str] = []
        self.errors: list[Exception] = []
        self._is_ending = threading.Event()

    def run(self) -> None:
        while not self._is_ending.wait(0.1):
            try:
                key = self.kms.create_key()["KeyMetadata"]["KeyId"]
                self.created.append(key)
                if len(self.enabled) > 3 * len(self.disabled):
                    self.kms.disable_key(KeyId=key)
                    self.disabled.append(key)
                else:
                    self.enabled[key] = self.kms.encrypt(KeyId=key, Plaintext=key)["CiphertextBlob"]
            except (BotoCoreError, ClientError) as error:
                self.errors.append(error)

    def wait_for_changes(self) -> None:
        count = len(self.enabled)
        eventually(lambda: len(self.enabled) > count + 5)

    def finish(self) -> None:
        self._is_ending.set()
        self.join()

    def check(self, kms: Client) -> None:
        """Checks that a server has every change that was acknowledged."""
        listed = kms.get_paginator("list_keys").paginate().search("Keys[].KeyId")
        assert set(self.created) - set(listed) == set()
        for key, blob in self.enabled.items():
            assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == key.encode()
        for key in self.disabled:
            with pytest.raises(kms.exceptions.DisabledException):
                kms.encrypt(KeyId=key, Plaintext=key)


@contextlib.contextmanager
def writing(site: Site, writers: list[Writer], replicas: int = 3) -> Iterator[Writer]:
    """Writes during the block, and then checks that each pod has every change of all `writers`."""
    writers.append(writer := Writer(site))
    writer.start()
    try:
        writer.wait_for_changes()
        yield writer
        eventually(lambda: len(site.pods()) == replicas)
        writer.wait_for_changes()
    finally:
        writer.finish()
    for pod in site.pods():
        with site.only(pod):
            kms = site.client("kms")
            for one in writers:
                one.check(kms)


def install(site: Site, values: Object | None = None, replicas: int = 1) -> None:
    """Follows the guide up to the first administrator, with additional `values`."""
    (site.folder / "values.json").write_text(json.dumps(values or {}))
    commands = "configure --wait"
    if replicas > 1:
        site.start_etcd()
        commands = block(GUIDE, "strongroom-join")
        if "backup" in (values or {}):
            commands = commands.replace(SHARED_TARGET, "")
        else:
            site.workloads.create_shared_claim(SHARED_CLAIM)
    site.run(commands.replace("configure --wait", "configure --wait --values values.json"))
    site.follow("account create")


def encrypt(site: Site, plaintext: bytes) -> bytes:
    """Encrypts under a new key."""
    kms = site.client("kms")
    return bytes(kms.encrypt(KeyId=kms.create_key()["KeyMetadata"]["KeyId"], Plaintext=plaintext)["CiphertextBlob"])


def conditions(site: Site) -> str:
    """The server's conditions as JSON, apart from those of this machine's one disk and its memory."""
    found = json.loads(site.strongroom("status --json"))["conditions"]
    return json.dumps([one for one in found if one["name"] not in ("backup_shares_disk", "no_secret_memory")])


def survive_faults(site: Site) -> None:
    writers: list[Writer] = []
    # The first pod is the only one that could initialize again.
    with writing(site, writers):
        lost = site.workloads.call("GET", "persistentvolumeclaims/data-strongroom-0")
        site.run("kubectl delete persistentvolumeclaim data-strongroom-0 --wait=false")
        site.workloads.crash(site.pods()[0])
    assert site.workloads.call("GET", "persistentvolumeclaims/data-strongroom-0")["metadata"] != lost["metadata"]

    with writing(site, writers):
        before = site.pods()
        site.workloads.crash(*before)
    assert {pod.address for pod in before}.isdisjoint(pod.address for pod in site.pods())

    # The kubelet restarts the containers in the same pods, where their sockets and locks remain.
    with writing(site, writers):
        before = site.pods()
        site.workloads.kill_containers(*before)
    assert site.pods() == before

    with writing(site, writers) as writer:
        before = site.pods()
        site.run("kubectl rollout restart statefulset/strongroom", "kubectl rollout status statefulset/strongroom")
    assert set(before).isdisjoint(site.pods()) and writer.errors == []

    assert site.workloads.logs().count("/data/server was initialized") == 1 + ("remote-" in site.workloads.logs())
    listed = site.strongroom("status --all")
    assert all(f"{pod.address}:4601" in listed for pod in site.pods()), listed
    site.check_clean()


def evict(site: Site, pod: str) -> int:
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    return site.api.request("POST", f"/api/v1/namespaces/{site.namespace}/pods/{pod}/eviction", eviction)[0]


def test_three_pods_need_no_operator(site: Site) -> None:
    install(site, replicas=3)
    assert len({pod.node for pod in site.pods()}) == 3
    survive_faults(site)

    budget = "kubectl get poddisruptionbudget strongroom --output jsonpath={.status.disruptionsAllowed}"
    eventually(lambda: site.run(budget) == "1")
    assert [evict(site, "strongroom-1"), evict(site, "strongroom-2")] == [201, 429]


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_three_pods_upgrade_roll_back_and_finalize(site: Site, tmp_path: Path, release: Release) -> None:
    version = subprocess.check_output([release.program(), "--version"], text=True).strip()
    site.start_etcd()
    chart = previous_chart(tmp_path, release)
    command = f"helm install strongroom {chart} --set image.repository={IMAGE},image.tag={release}"
    # Not every earlier chart has a shared claim.
    (site.folder / "values.json").write_text(json.dumps({"backup": install_remote(site)["backup"]}))
    commands = block(GUIDE, "strongroom-join").replace(SHARED_TARGET, " --values values.json")
    site.run(commands.replace("configure", command))
    site.create_administrator()
    site.shell.environment["TAG"] = site.image.tag
    with writing(site, []):
        assert ("run `strongroom upgrade finalize" in site.follow("upgrade status")) == release.needs_finalizing
        site.follow("helm rollback")
        assert version in site.run("kubectl exec strongroom-0 -- strongroom --version")
        assert "finalized: stored version" in site.follow("upgrade status", "upgrade finalize")
    site.check_clean()


def install_remote(site: Site) -> Object:
    """Installs a second release as another KMS and S3 store, and returns the values that use it."""
    host = f"remote-strongroom.{site.namespace}.svc"
    aws = "kubectl exec remote-strongroom-0 -- strongroom"
    site.run(
        f"helm install remote packaging/helm/strongroom --wait --set image.repository={IMAGE},s3.enabled=true",
        f"{aws} account create --config strongroom.toml --administrator admin > remote.env",
        ". ./remote.env",
        "printf '[default]\\naws_access_key_id=%s\\naws_secret_access_key = %s\\n' "
        '"$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" > credentials',
        "kubectl create secret generic strongroom-kms --from-file credentials",
        "kubectl create secret generic strongroom-store --from-file credentials",
        'kubectl create secret generic strongroom-backup --from-literal "access-key-id=$AWS_ACCESS_KEY_ID" '
        '--from-literal "secret-access-key=$AWS_SECRET_ACCESS_KEY"',
    )
    with site.release("remote-strongroom"):
        key = site.client("kms", **site.credentials("remote.env")).create_key()["KeyMetadata"]["Arn"]
        site.client("s3", **site.credentials("remote.env")).create_bucket(Bucket="backups")
    # Only the store has its own CA file. The others depend on the image's bundle.
    store = {"url": f"https://{host}:9000", "ca": (site.folder / "ca.crt").read_text()}
    return {
        "unseal": {"kms": {"key": key, "endpoint": f"https://{host}:4599"}},
        "backup": {"bucket": {"name": "backups", "prefix": "kms", "endpoint": f"https://{host}:9000"}},
        "s3": {"enabled": True, "store": store},
    }


def test_three_pods_with_another_kms_and_remote_storage(site: Site) -> None:
    install(site, install_remote(site), replicas=3)
    site.run("kubectl delete secret strongroom-unseal")
    site.client("s3").create_bucket(Bucket="orders")
    site.client("s3").put_object(Bucket="orders", Key="first", Body=b"an order", ServerSideEncryption="aws:kms")

    survive_faults(site)

    for pod in site.pods():
        with site.only(pod):
            assert site.client("s3").get_object(Bucket="orders", Key="first")["Body"].read() == b"an order"
    with site.release("remote-strongroom"):
        remote = site.client("s3", **site.credentials("remote.env"))
        for prefix in "kms/strongroom-", "kms/journal-":
            assert remote.list_objects_v2(Bucket="backups", Prefix=prefix)["KeyCount"] >= 1


def certificate_at(port: int, authority: Path) -> object:
    context = ssl.create_default_context(cafile=authority)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost") as stream:
        return stream.getpeercert(binary_form=True)


def test_one_server_keeps_its_data_its_sandbox_and_a_current_certificate(site: Site) -> None:
    install(site)
    # Without OnRootMismatch the kubelet changes every file, as it does for a copied volume.
    site.configure({"s3": {"enabled": True}, "podSecurityContext": {"fsGroupChangePolicy": "Always"}})
    site.client("s3").create_bucket(Bucket="orders")
    site.client("s3").put_object(Bucket="orders", Key="first", Body=b"an order", ServerSideEncryption="aws:kms")
    site.run("kubectl delete pod strongroom-0")
    eventually(site.pods)
    assert site.client("s3").get_object(Bucket="orders", Key="first")["Body"].read() == b"an order"
    assert "<html" in site.run("curl --silent --fail --cacert ca.crt https://localhost:4443/")

    backups = site.workloads.volume_of(site.workloads.call("GET", "persistentvolumeclaims/backups-strongroom-0"))
    [backup] = [path for path in backups.iterdir() if path.is_file()]
    site.run(f"kubectl exec strongroom-0 -- strongroom backup verify /backups/{backup.name}")
    holding = set(re.findall(r"holds  (\S+)", site.strongroom("status")))
    assert holding >= {"never-swapped", "not-dumpable", "no-capabilities", "no-new-privileges", "seccomp"}

    site.issue("tls.crt", "tls.key", "localhost")
    renewed = ssl.PEM_cert_to_DER_cert((site.folder / "tls.crt").read_text())
    secret = "kubectl create secret tls strongroom-tls --cert tls.crt --key tls.key --dry-run=client --output json"
    site.run(f"{secret} | kubectl replace --filename -")
    eventually(lambda: all(certificate_at(port, site.folder / "ca.crt") == renewed for port in site.services))
    site.check_clean()

    scaled = site.run("configure --set 'replicas=3,etcd.endpoints={etcd.example.com:2379},s3.enabled=false' || true")
    assert "set maintenance to true and move the store" in scaled
    site.run("helm uninstall strongroom --wait")
    eventually(lambda: not site.workloads.pods())
    site.configure({"s3": {"enabled": True}, "initialize": False})
    assert site.client("s3").get_object(Bucket="orders", Key="first")["Body"].read() == b"an order"

    lose_volumes(site, "data", "backups")
    check_refusal(site, "there is no data folder here", "server")
    assert site.workloads.logs().count("was initialized") == 1


def assume(site: Site, account: str, audience: str = "sts.amazonaws.com") -> str:
    """Calls as a pod would, and returns its identity or the error."""
    return site.run(
        block(GUIDE, CLIENT),
        f"kubectl create token {account} --namespace shop --audience {audience} > token",
        "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY",
        "rm -rf .aws/cli/cache",
        f"AWS_WEB_IDENTITY_TOKEN_FILE=token AWS_ROLE_ARN={ROLE} aws sts get-caller-identity || true",
    )


def test_a_service_account_gets_its_role(site: Site) -> None:
    install(site)
    site.follow(CLIENT, "jwks.json", "role add")
    site.run("kubectl create namespace shop", *(f"kubectl create sa {name} -n shop" for name in ("orders", "other")))
    assert "arn:aws:sts::111122223333:assumed-role/orders/" in assume(site, "orders")
    assert "AccessDenied" in assume(site, "other")
    assert "InvalidIdentityToken" in assume(site, "orders", "vault")

    before = site.pods()
    site.run(f"configure --wait --set-file oidc.keys={ROOT}/conformance/support/oidc-keys.json")
    eventually(lambda: "InvalidIdentityToken" in assume(site, "orders"))
    assert site.pods() == before
    site.check_clean()


@contextlib.contextmanager
def staging_node(folder: Path, api: ApiServer, archives: list[Path]) -> Iterator[None]:
    """Gives a second cluster a node, on the network of the first."""
    node = Node(folder, api, 4)
    # The first cluster translates the addresses of outsiders, so that its replies take the same way back.
    node.pod_range = "10.245.0.0/24"
    ip(f"route replace {node.pod_range} via {node.address}")
    with api.scheduler(), api.controllers("nodelifecycle", "root-ca-cert-publisher"), node.running(archives):
        eventually(node.is_ready)
        yield


def read_in_pod(site: Site, context: str, owner: str, role: str) -> str:
    """Runs the recipe's pod with the secret of `owner` and with `role`, and returns its log."""
    pod = yaml.safe_load(block(RECIPE, "kind: Pod", "yaml").replace("shop/env", f"{owner}/env"))
    pod["metadata"] = {"name": f"orders-{uuid.uuid4().hex[:8]}", "namespace": "store"}
    pod["spec"]["restartPolicy"] = "Never"
    for container in pod["spec"]["initContainers"] + pod["spec"]["containers"]:
        container["image"] = APPLICATION
    pod["spec"]["containers"][0]["env"] = [{"name": "AWS_ROLE_ARN", "value": ROLE.replace("orders", role)}]
    (site.folder / "pod.json").write_text(json.dumps(pod))
    kubectl, name = f"kubectl --context {context} --namespace store", pod["metadata"]["name"]
    site.run(f"{kubectl} apply --filename pod.json")
    eventually(lambda: site.run(f"{kubectl} get pod {name} -o jsonpath={{.status.phase}}") in {"Succeeded", "Failed"})
    return site.run(f"{kubectl} logs {name} --container orders")


def test_the_pods_of_two_clusters_get_only_their_own_secrets(site: Site, tmp_path: Path) -> None:
    contexts = {"production": "test", "staging": "staging"}

    def check_isolation() -> None:
        for own, other in itertools.permutations(contexts):
            assert read_in_pod(site, contexts[own], own, own) == f"password of {own}\n"
            assert "AccessDenied" in read_in_pod(site, contexts[own], other, own)
            assert "cannot assume" in read_in_pod(site, contexts[own], other, other)

    def trust(name: str) -> str:
        return site.run(block(GUIDE, "provider add").replace("staging", contexts[name]), 'echo "$ISSUER"').split()[-1]

    def restart(flags: dict[str, str | list[str]]) -> None:
        running.close()
        staging.flags = {**staging.flags, **flags}
        running.enter_context(staging.running())
        eventually(staging.is_ready)

    install(site, replicas=3)
    image = site.image.build_application(APPLICATION, CLIENT_PROGRAM, 'echo "$PASSWORD"')
    for node in site.cluster.nodes.values():
        node.load(image)
    own_flags = {"etcd-prefix": "staging", "service-cluster-ip-range": "10.97.0.0/24"}
    staging = ApiServer(tmp_path, site.api.etcd, {**site.api.flags, **own_flags})
    site.run(
        f"kubectl config set-cluster staging --server {staging.url} --certificate-authority {tmp_path}/ca.pem",
        "kubectl config set-context staging --cluster staging --user test",
    )
    with contextlib.ExitStack() as running:
        restart({})
        issuers = {"production": trust("production")}
        with pytest.raises(AssertionError, match="nothing was changed"):
            trust("staging")
        restart({"service-account-issuer": ["https://staging.example.com", issuers["production"]]})
        issuers["staging"] = trust("staging")

        eventually(site.services[4599].connects)
        for name, context in contexts.items():
            steps = block(RECIPE, "role add").replace("shop/env", f"{name}/env").replace("shop", "store")
            steps = re.sub(r"(add|allow) orders", rf"\1 {name}", steps).replace("correct horse", f"password of {name}")
            steps = steps.replace("=$AWS_ENDPOINT_URL", f"=https://strongroom.{site.namespace}.svc:4599")
            steps = steps.replace("kubectl", f"kubectl --context {context}")
            site.run(block(GUIDE, CLIENT), f"ISSUER={issuers[name]}", steps)
        with staging_node(tmp_path, staging, [site.image.archives[1], image]):
            check_isolation()
            site.run("kubectl rollout restart statefulset/strongroom", "kubectl rollout status statefulset/strongroom")
            check_isolation()

            (tmp_path / "keys").mkdir()
            Authority(tmp_path / "keys").issue("next")
            keys = ["api.pem", "keys/next.pem"]
            restart({"service-account-key-file": keys, "service-account-signing-key-file": "keys/next.key"})
            assert "renew the keys" in read_in_pod(site, "staging", "staging", "staging")
            trust("staging")
            check_isolation()
    site.check_clean()


def test_the_vault_port_encrypts_without_any_right_in_kubernetes(site: Site) -> None:
    install(site)
    site.follow("vault.enabled")
    account = f"system:serviceaccount:{site.namespace}:default"
    assert site.run(f"kubectl auth can-i get secrets --as {account} || true").strip() == "no"
    eventually(site.services[4599].connects)
    site.run(block(GUIDE, CLIENT), "strongroom key create --alias orders", "strongroom vault-token > token")

    def transit(action: str, **body: str) -> Object:
        curl = 'curl --silent --fail-with-body --cacert ca.crt --header "X-Vault-Token: $(cat token)"'
        url = f"https://localhost:8200/v1/transit/{action}/orders"
        return dict(json.loads(site.run(f"{curl} --data '{json.dumps(body)}' {url}"))["data"])

    with Forward(site.workloads, "strongroom", 8200) as service:
        eventually(service.connects)
        ciphertext = transit("encrypt", plaintext="a2VwdA==")["ciphertext"]
        assert transit("decrypt", ciphertext=ciphertext)["plaintext"] == "a2VwdA=="
    site.check_clean()


def test_a_wrong_unseal_secret_is_reported_and_a_corrected_one_is_tried_within_a_minute(site: Site) -> None:
    def correct_secret(is_noticed: Callable[[], object]) -> None:
        site.follow(RIGHT_SECRET)
        start = time.monotonic()
        eventually(is_noticed)
        assert time.monotonic() - start < 60

    install(site)
    site.run(WRONG_SECRET)
    eventually(lambda: "auto_unseal_failing" in conditions(site))
    site.client("kms").create_key()
    correct_secret(lambda: "auto_unseal_failing" not in conditions(site))

    site.run(WRONG_SECRET)
    eventually(lambda: "auto_unseal_failing" in conditions(site))
    site.run("kubectl delete pod strongroom-0")
    eventually(lambda: "does not unseal this domain" in site.run("kubectl logs strongroom-0 || true"))
    assert site.pods() == []
    correct_secret(site.pods)
    site.check_clean()


def test_a_copy_stays_on_hold_until_it_is_resumed(site: Site) -> None:
    install(site)
    blob = encrypt(site, b"kept")
    # The next installation finds used volumes, as it does after they were cloned.
    site.run("helm uninstall strongroom --wait")
    eventually(lambda: not site.workloads.pods())
    site.follow("hold=true")
    eventually(lambda: "restore_hold" in conditions(site))
    assert site.client("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"kept"

    site.run("configure --wait --set hold=false")
    eventually(lambda: "restore_hold" in conditions(site))
    site.follow(RESUME)
    eventually(lambda: conditions(site) == "[]")
    site.check_clean()


def wait_for_backup(site: Site) -> None:
    listing = "kubectl exec strongroom-0 -- strongroom backup list --json --config strongroom.toml || true"
    eventually(lambda: ".backup" in site.run(listing))


def lose_volumes(site: Site, *kinds: str) -> None:
    pods = [pod for pod in site.workloads.pods() if pod.name.startswith("strongroom-")]
    for pod, kind in itertools.product(pods, kinds):
        site.workloads.call("DELETE", f"persistentvolumeclaims/{kind}-{pod.name}")
    site.workloads.crash(*pods)
    eventually(lambda: {pod.uid for pod in pods}.isdisjoint(pod.uid for pod in site.workloads.pods()))


def check_refusal(site: Site, words: str, container: str = "init") -> None:
    """Checks that a container has refused in words that the guide quotes, and that no pod serves."""
    assert f'"{words}"' in (ROOT / GUIDE).read_text()
    eventually(lambda: f"strongroom-0/{container} exited with 1" in site.workloads.faults)
    eventually(lambda: words in site.run(f"kubectl logs strongroom-0 --container {container} || true"))
    assert site.pods() == []


def resume_recovered(site: Site) -> None:
    """Follows the guide from the pod's report to the end of the hold."""
    printed = site.follow("kubectl wait")
    assert "The server is recovered" in printed and "keys may be missing" not in printed, printed
    eventually(lambda: "restore_hold" in conditions(site))
    site.follow(RESUME)


def recover_three_pods(site: Site) -> None:
    site.follow("replicas=1")
    resume_recovered(site)
    site.follow("strongroom move")
    eventually(lambda: len(site.pods()) == 3)
    site.follow("accept-gaps")


def check_healthy(site: Site) -> None:
    eventually(lambda: conditions(site) == "[]")
    assert site.workloads.logs().count("was initialized") == 1 + ("remote-" in site.workloads.logs())


def test_one_server_recovers_every_key_after_losing_its_volume(site: Site) -> None:
    install(site)
    writers: list[Writer] = []
    # The second recovery needs the backups and the journal of the recovered server.
    for initialize in True, False:
        site.configure({"initialize": initialize})
        wait_for_backup(site)
        with writing(site, writers, replicas=1):
            lose_volumes(site, "data")
            resume_recovered(site)
        check_healthy(site)
    site.check_clean()


def test_no_empty_server_starts_after_both_volumes_are_lost(site: Site) -> None:
    install(site)
    lose_volumes(site, "data", "backups")
    check_refusal(site, "this installation has had a server")

    site.run("helm uninstall strongroom --wait")
    eventually(lambda: not site.workloads.pods())
    site.run("configure --wait")
    assert site.workloads.logs().count("was initialized") == 2


def test_one_server_waits_for_an_unreachable_target(site: Site) -> None:
    install(site, {"backup": install_remote(site)["backup"]})
    wait_for_backup(site)
    blob = encrypt(site, b"kept")
    site.run("kubectl scale statefulset/remote-strongroom --replicas 0")
    eventually(lambda: len(site.workloads.pods()) == 1)
    lose_volumes(site, "data", "backups")
    check_refusal(site, "cannot be read")

    site.run("kubectl scale statefulset/remote-strongroom --replicas 1")
    resume_recovered(site)
    assert site.client("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"kept"
    check_healthy(site)


def test_one_server_recovers_once_its_secret_is_corrected(site: Site) -> None:
    install(site)
    wait_for_backup(site)
    blob = encrypt(site, b"kept")
    site.run(WRONG_SECRET)
    lose_volumes(site, "data")
    check_refusal(site, "cannot be recovered without an operator")

    site.follow(RIGHT_SECRET)
    resume_recovered(site)
    assert site.client("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"kept"
    check_healthy(site)


def test_one_server_without_a_journal_is_recovered_only_by_hand(site: Site) -> None:
    install(site, {"backup": {"journal": "off"}, "health": {"accept": ["no_journal"]}})
    wait_for_backup(site)
    lose_volumes(site, "data")
    check_refusal(site, "has the backups of a server")

    assert "The drill succeeded" in site.run(block(GUIDE, RECOVER).replace("--yes", "--drill"))
    assert "The server is recovered" in site.follow(RECOVER)
    site.run("configure --wait --set maintenance=false")
    check_healthy(site)


def test_three_pods_recover_every_key_after_losing_their_volumes_and_etcd(site: Site) -> None:
    install(site, replicas=3)
    wait_for_backup(site)
    nodes = " ".join(site.cluster.nodes)
    with writing(site, []):
        # The kubelet can restart a killed container before it sees the deletion, so new pods must wait for the old.
        try:
            site.run(f"kubectl cordon {nodes}")
            lose_volumes(site, "data", "backups")
            site.empty_etcd()
        finally:
            site.run(f"kubectl uncordon {nodes}")
        check_refusal(site, "has the backups of a server")
        recover_three_pods(site)
    check_healthy(site)


def test_three_pods_recover_every_key_from_a_bucket_and_unseal_with_another_kms(site: Site) -> None:
    install(site, install_remote(site), replicas=3)
    site.run("kubectl delete secret strongroom-unseal")
    wait_for_backup(site)
    joins = site.workloads.logs().count("stays empty")
    with writing(site, []):
        lose_volumes(site, "data", "backups")
        eventually(lambda: site.workloads.logs().count("stays empty") == joins + 3)
        assert site.pods() == []
        site.follow(RIGHT_SECRET)
        recover_three_pods(site)
    check_healthy(site)


def test_a_backup_is_restored_and_moves_to_three_nodes(tmp_path: Path, cluster: Cluster) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    old.mkdir()
    with Site(old, cluster) as site:
        install(site)
        blob = encrypt(site, b"kept")
        site.follow("> strongroom.backup")
    new.mkdir()
    for name in ("passphrase", "admin.env", "strongroom.backup"):
        shutil.copy(old / name, new)

    with Site(new, cluster) as site:
        [accept] = re.findall(r"strongroom anchor accept .*", site.follow("< strongroom.backup"))
        site.run("configure --set maintenance=false")
        eventually(
            lambda: "anchor" in site.run("kubectl exec strongroom-0 -- strongroom status --data /data/server || true")
        )
        site.run(f"kubectl exec strongroom-0 -- {accept}")
        eventually(site.pods)
        assert site.client("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"kept"
        eventually(lambda: "restore_hold" in conditions(site))
        site.follow(RESUME)
        eventually(lambda: "restore_hold" not in conditions(site))

        site.start_etcd()
        site.run(block(GUIDE, "strongroom-join").partition("configure")[0])
        site.workloads.create_shared_claim(SHARED_CLAIM)
        site.run(f"configure --wait{SHARED_TARGET}")
        site.follow("strongroom move")
        eventually(lambda: len(site.pods()) == 3)
        for pod in site.pods():
            with site.only(pod):
                assert site.client("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"kept"
        site.check_clean()
