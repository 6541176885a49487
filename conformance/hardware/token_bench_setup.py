"""Creates the keys of `cargo xtask bench token-keys`, and prints them as one line of JSON.

Usage: token_bench_setup.py ENDPOINT CLUSTER_ID
"""

import json
import sys

import dev_server
from cluster import until
from key_stores import Store


def main(endpoint: str, cluster: str) -> None:
    store = Store(dev_server.client(endpoint, "kms", "test"), CustomKeyStoreName="bench", CloudHsmClusterId=cluster)

    def connect() -> str:
        store.disconnect()
        store.kms.connect_custom_key_store(CustomKeyStoreId=store.id)
        return until(store.state, "CONNECTING".__ne__)

    # strongroom-token may still be starting.
    until(connect, "CONNECTED".__eq__)
    keys = {
        "aes": store.create_key(),
        "p256": store.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY"),
        "rsa2048": store.create_key(KeySpec="RSA_2048", KeyUsage="SIGN_VERIFY"),
    }
    sys.stdout.write(json.dumps(keys, separators=(",", ":")) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
