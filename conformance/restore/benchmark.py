"""Times a start after a crash for `cargo xtask bench crash-before`, and prints one line of JSON for each round.

Usage: benchmark.py FOLDER KEYS ROUNDS, with the earlier program in STRONGROOM_BEFORE
"""

import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from journal_site import Site, encrypt, new_key


def new_site(folder: Path) -> Site:
    folder.mkdir()
    return Site(folder)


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
    for line in crash(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])):
        print(json.dumps(line, separators=(",", ":")))
