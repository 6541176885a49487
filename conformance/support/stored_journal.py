"""Writes a data folder with its backup target at each of the `STAGES`.

To add one, with the variables of a development server in the environment:
STRONGROOM=BINARY python stored_journal.py NAME
"""

import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from journal_site import Site, accept, destroy, encrypt, journal, new_key, wait, wait_for_copy, wait_for_digest_key
from nodes import Node
from stored_folder import FOLDERS

# As created; after a restore and `resume`; after a start on an empty backup disk; and after `resume --keep store`, with
# the files of the former disk copied back.
STAGES = ("original", "resumed", "branched", "confirmed")
# The server creates these again.
OMITTED = shutil.ignore_patterns("*.sock", "*reserve")


def enter(stage: str, site: Site, node: Node) -> None:
    former = site.folder / "former-disk"
    match stage:
        case "resumed":
            destroy(node)
            accept(node, node.command("restore", "--until", "end"))
            node.command("resume", "--yes")
        case "branched":
            site.target.rename(former)
            node.start()
            wait(node, site.files)
            assert node.status()["restrictions"] == {"destroy": "uncompared"}
        case "confirmed":
            node.start()
            node.command("resume", "--keep", "store", "--yes")
            shutil.copytree(former, site.target, dirs_exist_ok=True)
            wait(node, lambda: not node.status()["restrictions"])
    wait(node, lambda: node.status()["backup"].get("last"))


def write(name: str, site: Site) -> None:
    node = site.begin(site.single("a", folder="../backup-disk/target"))
    wait_for_digest_key(node)
    stages, ciphertexts = {}, []
    for stage in STAGES:
        enter(stage, site, node)
        ciphertexts.append(encrypt(node, new_key(node)).hex())
        disabled = new_key(node)
        node.connect("kms").disable_key(KeyId=disabled)
        wait_for_copy(node)
        stages[stage] = {"journal": journal(node)["name"], "ciphertexts": [*ciphertexts], "disabled": disabled}
        node.stop()
        for folder in (node.data, site.target):
            shutil.copytree(folder, site.folder / stage / folder.name, ignore=OMITTED)
    known = {"credentials": {"root": site.root}, "stopped_at": int(time.time()), **stages}
    # Stored data is never written again.
    with (FOLDERS / f"{name}.json").open("x") as file:
        file.write(json.dumps(known, indent=1) + "\n")
    subprocess.run(["tar", "-czf", FOLDERS / f"{name}.tar.gz", "secret", *STAGES], cwd=site.folder, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place, Site(pathlib.Path(place)) as started:
        write(sys.argv[1], started)
