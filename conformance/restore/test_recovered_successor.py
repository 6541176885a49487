"""S3 objects that a replacement has moved still hold their key after a restore to before it."""

import json

from buckets import encrypted_by, read
from deployment import Deployment, Process
from journal_site import Site, new_key
from nodes import client
from pages import free_ports
from recovering import lost, recover


def test_a_recovered_successor_counts_its_bucket_before_any_object_is_read(site: Site) -> None:
    site.more_configuration = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
    node = site.begin(site.single("a", journal="off"))
    [port] = free_ports(1)
    s3, former = client(f"http://127.0.0.1:{port}", "s3", site.root), new_key(node)
    deployment = site.enter_context(Deployment(node.folder))

    def start_gateway() -> Process:
        options = ["--service=data/s3.sock", f"--listen=127.0.0.1:{port}", "--allow-loopback-sse"]
        return deployment.strongroom("s3", "--folder=objects", *options)[0]

    def key(*words: str) -> str:
        variables = [
            f"AWS_ENDPOINT_URL={node.endpoint}",
            f"AWS_ACCESS_KEY_ID={site.root['AccessKeyId']}",
            f"AWS_SECRET_ACCESS_KEY={site.root['SecretAccessKey']}",
        ]
        return node.run("env", *variables, node.program, "key", *words)

    gateway = start_gateway()
    s3.create_bucket(Bucket="orders")
    encrypted_by(s3, "orders", former)
    s3.put_object(Bucket="orders", Key="first", Body=b"kept")
    with lost(node):
        successor = json.loads(key("replace", former, "--yes", "--json"))["SuccessorArn"]
        gateway.kill()
        gateway.wait()
    start_gateway()
    recover(node, successor)

    # A read would record the bucket's use of the key by itself.
    [line] = [line for line in key("dependents", successor).splitlines() if "arn:aws:s3:::orders" in line]
    assert "1 object version" in line
    node.connect("kms").enable_key(KeyId=successor)
    assert read(s3, "orders", "first") == b"kept"
