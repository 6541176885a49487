"""Debian's radosgw, with the settings of the guide."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from ceph import radosgw
from journal_site import Site
from kmip_gateway import GUIDE
from kmip_nodes import gateway_of, new_client, unseal
from kmip_objects import create
from kmip_wire import connect
from pages import block


@pytest.mark.timeout(600)
def test_a_busy_radosgw_recovers_after_a_seal_and_a_restart(site: Site, tmp_path: Path) -> None:
    node = site.begin(site.single("a"))
    server = gateway_of(node)
    identity = new_client(node, server)
    with connect(server, identity) as client:
        create(client, "objects")
    settings = block(GUIDE, "rgw crypt", "ini").replace("kms.example.com:5696", f"127.0.0.1:{server.port}")
    with radosgw(tmp_path, settings.replace("/etc/kmip", str(identity.folder))) as s3, ThreadPoolExecutor() as pool:
        s3.create_bucket(Bucket="orders")
        s3.put_object(Bucket="orders", Key="a", Body=b"order", ServerSideEncryption="aws:kms", SSEKMSKeyId="objects")

        def read() -> bytes | None:
            with contextlib.suppress(ClientError):
                return bytes(s3.get_object(Bucket="orders", Key="a")["Body"].read())
            return None

        for change, expected in [
            (lambda: node.command("seal"), None),
            (lambda: unseal(node), b"order"),
            (node.stop, None),
            (node.start, b"order"),
        ]:
            # radosgw would replace a connection that was idle for five seconds.
            changing = pool.submit(change)
            while not changing.done():
                read()
                time.sleep(0.1)
            changing.result()
            assert read() == expected
