"""An S3 gateway on each of three nodes. A development server is the store behind them."""

import itertools
import os
import pathlib
import subprocess
from collections.abc import Iterator

import nodes as cluster_nodes
import pytest
from botocore.exceptions import ClientError
from buckets import Client, read, refused
from deployment import Deployment, Process, client, eventually
from nodes import ACCOUNT, Node, Nodes, partition
from pages import free_ports

SERVICE = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
OTHER_STORE = "does not use the object store of its cluster"
PART = 5 << 20

_numbers = itertools.count()


class Site:
    """The nodes, and the gateways and stores that a test starts."""

    def __init__(self, nodes: Nodes, deployment: Deployment) -> None:
        self.nodes, self.deployment = nodes, deployment
        self.tls = deployment.tls_options()
        self.running: list[Process] = []

    def store(self, endpoint: str) -> list[str]:
        return self.deployment.store_options(endpoint, ("test", "test"))

    def new_store(self) -> str:
        return self.deployment.dev(f"store-{next(_numbers)}")

    def gateway(self, node: Node, options: list[str]) -> Client:
        process, endpoint = self.deployment.gateway(*options, *self.tls, data=str(node.data))
        self.running.append(process)
        keys = (self.nodes.root["AccessKeyId"], self.nodes.root["SecretAccessKey"])
        return client(endpoint, keys, self.deployment.folder / "s3.pem")

    def refusal(self, node: Node, options: list[str]) -> str:
        """What a gateway prints that does not start."""
        command = [node.program, "s3", "--service", str(node.data / "s3.sock"), "--listen", "127.0.0.1:0", *options]
        done = subprocess.run(
            command, cwd=self.deployment.folder, capture_output=True, text=True, timeout=60, check=False
        )
        assert (done.returncode, done.stdout) == (1, "")
        return done.stderr

    def reset(self) -> None:
        """Stops all gateways, and lets the cluster accept another store."""
        while self.running:
            process = self.running.pop()
            process.kill()
            process.wait()
        self.nodes.wait_until_ready()
        self.nodes.followers()[0].command("s3", "forget-store")


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    with cluster_nodes.running(tmp_path_factory.mktemp("s3"), relays=True, configuration=SERVICE) as nodes:
        yield nodes


@pytest.fixture
def site(nodes: Nodes, tmp_path: pathlib.Path) -> Iterator[Site]:
    with Deployment(tmp_path) as deployment:
        site = Site(nodes, deployment)
        yield site
        site.reset()


@pytest.fixture
def gateways(site: Site) -> list[Client]:
    options = site.store(site.new_store())
    return [site.gateway(node, options) for node in site.nodes]


def new_bucket(s3: Client) -> str:
    name = f"bucket-{next(_numbers)}"
    s3.create_bucket(Bucket=name)
    return name


@pytest.mark.long
def test_one_upload_goes_through_three_gateways(gateways: list[Client]) -> None:
    target = {"Bucket": new_bucket(gateways[2]), "Key": "large"}
    upload = target | {"UploadId": gateways[1].create_multipart_upload(**target)["UploadId"]}
    bodies = [os.urandom(size) for size in (PART, PART, 1000)]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, (s3, body) in enumerate(zip(gateways, bodies, strict=True), 1)
    ]
    assert [part["Size"] for part in gateways[1].list_parts(**upload)["Parts"]] == [PART, PART, 1000]
    gateways[0].complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    for s3 in gateways:
        assert read(s3, target["Bucket"], "large") == b"".join(bodies)


def test_a_bucket_change_holds_at_every_gateway(gateways: list[Client]) -> None:
    for changing in gateways:
        bucket = new_bucket(changing)
        gateways[0].put_object(Bucket=bucket, Key="k", Body=b"x")
        deny = f'{{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{bucket}/*"}}'
        changing.put_bucket_policy(Bucket=bucket, Policy=f'{{"Version":"2012-10-17","Statement":[{deny}]}}')
        for s3 in gateways:
            refused(s3.get_object, 403, "AccessDenied", Bucket=bucket, Key="k")
        gateways[1].delete_object(Bucket=bucket, Key="k")
        changing.delete_bucket(Bucket=bucket)
        for s3 in gateways:
            refused(s3.put_object, 404, "NoSuchBucket", Bucket=bucket, Key="k", Body=b"x")


def test_a_disabled_key_stops_cached_bucket_keys_at_every_gateway(nodes: Nodes, gateways: list[Client]) -> None:
    away = nodes.followers()[0]
    kms = nodes.leader().connect("kms")
    key, bucket = kms.create_key()["KeyMetadata"]["Arn"], new_bucket(gateways[0])
    sealed = {"Bucket": bucket, "ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key, "BucketKeyEnabled": True}
    for number, s3 in enumerate(gateways):
        s3.put_object(**sealed, Key=str(number), Body=b"secret")
        assert read(s3, bucket, "0") == b"secret"

    def expect_refusal(s3: Client, status: int, code: str) -> None:
        refused(s3.get_object, status, code, Bucket=bucket, Key="0")
        refused(s3.put_object, status, code, **sealed, Key="new", Body=b"x")

    with partition(away.etcd_relays + away.link_relays):
        kms.disable_key(KeyId=key)
        for node, s3 in zip(nodes, gateways, strict=True):
            expect_refusal(s3, *((503, "ServiceUnavailable") if node is away else (400, "KMS.DisabledException")))
    away.wait_until_ready()
    for s3 in gateways:
        expect_refusal(s3, 400, "KMS.DisabledException")


@pytest.mark.long
def test_the_managed_key_is_created_through_any_gateway(nodes: Nodes, gateways: list[Client]) -> None:
    s3 = gateways[nodes.all.index(nodes.followers()[0])]
    bucket = new_bucket(s3)
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", ServerSideEncryption="aws:kms")
    assert [read(other, bucket, "k") for other in gateways] == [b"x"] * 3


def test_a_gateway_with_another_store_is_refused(site: Site) -> None:
    first, second, _ = site.nodes
    endpoint = site.new_store()
    site.gateway(first, site.store(endpoint))
    for options in (site.store(site.new_store()), ["--folder", "objects"]):
        assert f"the cluster keeps its objects in {endpoint}" in site.refusal(second, options)
    new_bucket(site.gateway(second, site.store(f"{endpoint}/")))


@pytest.mark.long
def test_a_folder_allows_one_gateway(site: Site) -> None:
    first, second, _ = site.nodes
    s3 = site.gateway(first, ["--folder", "objects"])
    bucket = new_bucket(s3)
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    site.running[-1].terminate()
    site.running[-1].wait()
    for node, folder in ((second, "other"), (second, "objects"), (first, "other")):
        assert "on node a" in site.refusal(node, ["--folder", folder])
    site.reset()
    assert read(site.gateway(second, ["--folder", "objects"]), bucket, "k") == b"x"


@pytest.mark.long
def test_a_gateway_that_started_before_its_node_is_refused(site: Site) -> None:
    first, late, _ = site.nodes
    s3 = site.gateway(first, site.store(site.new_store()))
    bucket = new_bucket(s3)
    late.stop()
    stray = site.gateway(late, ["--folder", "objects"])
    late.start()
    refused(stray.put_object, 503, "ServiceUnavailable", f".*{OTHER_STORE}.*", Bucket=bucket, Key="k", Body=b"x")
    refused(stray.delete_bucket, 503, "ServiceUnavailable", f".*{OTHER_STORE}.*", Bucket=bucket)
    assert "refusing the requests of an S3 gateway" in late.log()


@pytest.mark.long
def test_one_url_must_lead_to_the_same_buckets(site: Site) -> None:
    """As if each node had a store of its own at localhost."""
    first, second, _ = site.nodes
    [port] = free_ports(1)
    options = site.store(f"http://127.0.0.1:{port}")

    def serve(data: str) -> Process:
        return site.deployment.strongroom("dev", "--data", data, "--listen", f"127.0.0.1:{port}", "--json")[0]

    store = serve("one")
    bucket = new_bucket(site.gateway(first, options))
    started_early = site.gateway(second, options)
    store.terminate()
    store.wait()
    serve("two")
    assert "does not hold the cluster's buckets" in site.refusal(second, options)

    def is_refused() -> bool:
        # A gateway remembers for ten seconds that it has seen a bucket.
        with pytest.raises(ClientError) as caught:
            started_early.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        return OTHER_STORE in str(caught.value)

    eventually(is_refused)
    refused(started_early.delete_bucket, 503, "ServiceUnavailable", Bucket=bucket)


@pytest.mark.long
def test_a_bucket_that_never_reached_the_store_blocks_nothing(site: Site) -> None:
    """A bucket that is adopted and then removed from the store is like one whose creation was interrupted."""
    first, second, _ = site.nodes
    endpoint = site.new_store()
    options, store = site.store(endpoint), client(endpoint)
    s3, lost = site.gateway(first, options), new_bucket(store)
    owner = ["--account", ACCOUNT, "--region", "us-east-1", "--data", str(first.data)]
    site.deployment.run("s3", "adopt", lost, *owner, *options)
    store.delete_bucket(Bucket=lost)
    site.gateway(second, options).delete_bucket(Bucket=lost)
    new_bucket(s3)


@pytest.mark.long
def test_the_first_gateway_must_hold_the_existing_buckets(site: Site) -> None:
    first, late, _ = site.nodes
    endpoint = site.new_store()
    options, bucket = site.store(endpoint), new_bucket(client(endpoint))
    owner = ["--account", ACCOUNT, "--region", "us-east-1", "--data", str(first.data)]
    site.deployment.run("s3", "adopt", bucket, *owner, *options)
    assert "does not hold the cluster's buckets" in site.refusal(late, ["--folder", "objects"])
    late.stop()
    stray = site.gateway(late, site.store(site.new_store()))
    late.start()
    refused(stray.list_buckets, 503, "ServiceUnavailable")
    site.gateway(first, options).put_object(Bucket=bucket, Key="k", Body=b"x")
