"""Creates the keys of `cargo xtask bench key-stores` on a running development server.

Usage: bench_setup.py ENDPOINT SERVER_FOLDER PROXY_FOLDER PROXY_PORT

It prints the keys as one line of JSON, and then runs an XKS proxy that never responds.
"""

import json
import pathlib
import sys
import threading

import dev_server
from cluster import ZONES, Cluster, Owner
from fake_proxy import FakeProxy
from key_stores import Store, add_kmsuser, cluster_settings, patient, proxy_settings


def main(endpoint: str, server_folder: str, proxy_folder: str, proxy_port: str) -> None:
    owner, kms = Owner(pathlib.Path(server_folder)), patient(dev_server.client(endpoint, "kms", "test"))
    owner.endpoint, owner.client = endpoint, dev_server.client(endpoint, "cloudhsmv2", "test")
    cluster = Cluster(owner)
    cluster.begin(ZONES)
    add_kmsuser(cluster)
    files = pathlib.Path(proxy_folder)
    with FakeProxy(files / "certificate.pem", files / "key.pem", int(proxy_port)) as proxy:
        keys = {"ordinary": kms.create_key()["KeyMetadata"]["Arn"]}
        for name, settings in [
            ("in_cluster", cluster_settings(cluster)),
            ("hanging", proxy_settings(XksProxyUriEndpoint="https://127.0.0.1")),
        ]:
            store = Store(kms, **settings)
            store.connect()
            keys[name] = store.create_key()
        with proxy.failing(lambda _: None):
            sys.stdout.write(json.dumps(keys, separators=(",", ":")) + "\n")
            sys.stdout.flush()
            threading.Event().wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
