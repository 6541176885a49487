"""Measures the journal for `cargo xtask bench`, and prints one line of JSON for each round.

Usage: benchmark.py size FOLDER KEYS MINUTES
       benchmark.py latency FOLDER FILES ROUNDS
       benchmark.py crash FOLDER KEYS ROUNDS, with the earlier program in STRONGROOM_BEFORE
"""

import json
import os
import shutil
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from deployment import STORE_KEYS, Deployment, client
from journal_site import BUCKET, Site, assert_decrypts, encrypt, journal, new_key, wait_for_copy, wait_for_digest_key
from slow_relay import SlowRelay

LATENCY_SECONDS = 0.02
# Long enough for the last uses and metrics of the preparation to reach the journal.
SETTLING_SECONDS = 130


def new_site(folder: Path) -> Site:
    folder.mkdir()
    return Site(folder)


def size(folder: Path, keys: int, minutes: int) -> Iterator[dict[str, float]]:
    """The bytes that an idle server writes, and one whose keys each decrypt once a minute."""
    with new_site(folder / "idle") as idle, new_site(folder / "busy") as busy:
        wait_for_digest_key(idle.begin(idle.single("a")))
        server = busy.begin(busy.single("a"))
        kms = server.connect("kms")
        ids = [kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(keys)]
        ciphertexts = [kms.encrypt(KeyId=key, Plaintext=b"kept")["CiphertextBlob"] for key in ids]
        time.sleep(SETTLING_SECONDS)
        earlier, start = {*idle.files(), *busy.files()}, time.monotonic()
        for minute in range(1, minutes + 1):
            assert_decrypts(server, *ciphertexts)
            time.sleep(max(0, start + 60 * minute - time.monotonic()))
        yield {
            site.folder.name: sum(file.stat().st_size for file in set(site.files()) - earlier) for site in (idle, busy)
        }


def latency(folder: Path, files: int, rounds: int) -> Iterator[dict[str, float]]:
    """The seconds of a restore from SeaweedFS, through a relay with and without latency."""
    with Deployment(folder) as store, new_site(folder / "site") as site:
        _, endpoint = store.seaweedfs()
        client(endpoint, STORE_KEYS).create_bucket(Bucket=BUCKET)
        port = int(endpoint.rsplit(":", 1)[1])
        site.use_bucket(port)
        server = site.begin(site.single("a"))
        kms = server.connect("kms")
        for _ in range(files):
            kms.create_key()
        wait_for_copy(server)
        assert journal(server)["file"] >= files
        server.stop()
        relay = site.enter_context(SlowRelay(port, 0))
        site.tables["backup.s3"]["endpoint"] = f"http://127.0.0.1:{relay.port}"
        copy, delays = site.single("b"), [("near", 0.0), ("far", LATENCY_SECONDS)]
        for _ in range(rounds):
            figures = {}
            for name, delay in delays:
                relay.delay, start = delay, time.monotonic()
                copy.command("restore", "--until", "end")
                figures[name] = time.monotonic() - start
                shutil.rmtree(copy.data)
            delays.reverse()
            yield figures


def crash(folder: Path, keys: int, rounds: int) -> Iterator[dict[str, float]]:
    """The seconds from a start after a power failure to the first Decrypt and CreateKey, for two programs."""
    with new_site(folder / "before") as before, new_site(folder / "after") as after:
        servers = [before.single("before"), after.single("after")]
        servers[0].program = os.environ["STRONGROOM_BEFORE"]
        ciphertexts = {}
        for site, server in zip((before, after), servers, strict=True):
            kms = site.begin(server).connect("kms")
            for _ in range(keys):
                kms.create_key()
            ciphertexts[server] = encrypt(server, new_key(server))
        for _ in range(rounds):
            figures = {}
            for server in servers:
                server.kill()
                # Without this file, the server asks for an original as it does after a reboot.
                (server.data / "identity").unlink(missing_ok=True)
                kms, start = server.connect("kms"), time.monotonic()
                server.spawn()
                while server.process.poll() is None and not server.is_ready():
                    time.sleep(0.002)
                kms.decrypt(CiphertextBlob=ciphertexts[server])
                figures[f"decrypt_{server.name}"] = time.monotonic() - start
                kms.create_key()
                figures[f"create_{server.name}"] = time.monotonic() - start
            servers.reverse()
            yield figures


if __name__ == "__main__":
    measure = {"size": size, "latency": latency, "crash": crash}[sys.argv[1]]
    for line in measure(Path(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4])):
        print(json.dumps(line, separators=(",", ":")))
