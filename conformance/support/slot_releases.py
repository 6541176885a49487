"""Opens the stored folders of released versions, and changes their passphrase."""

import base64
import json
import subprocess

from slots import Server
from stored_folder import FOLDERS, MESSAGE
from stored_services import load

RELEASES = ("80dc7dd-server", "4bfd892c-server", "services/15d55315-server")


def check_release(server: Server, name: str, source: str) -> None:
    """`source` is `folder`, or `backup` for a restored backup of the folder."""
    node = server.node
    decrypt, plaintext = unpack(server, name)
    original = server.seal_path.read_bytes()
    server.configure()
    if source == "backup":
        node.command("backup", "backup")
        accept = server.restore(node.folder / "backup")
        server.restart_sealed()
        server.unseal("initial", status=1)
        node.command(*accept)
    else:
        server.restart_sealed()
        server.unseal("initial")
    assert server.unsealed_by() == "initial"
    assert node.connect("kms").decrypt(**decrypt)["Plaintext"] == plaintext
    assert list(server.slots()) == ["initial"]
    assert server.seal_path.read_bytes() == original

    server.add("new", "--passphrase", secret="a new passphrase")
    server.test("new")
    server.remove("initial", by="new")
    server.restart_sealed()
    server.unseal("initial", status=1)
    server.unseal("new")
    assert node.connect("kms").decrypt(**decrypt)["Plaintext"] == plaintext


def unpack(server: Server, name: str) -> tuple[dict[str, object], bytes]:
    """Returns the arguments of a Decrypt call, and the plaintext that the released version returned."""
    nodes, path = server.node.nodes, FOLDERS.parent / name
    subprocess.run(["tar", "-xzf", f"{path}.tar.gz", "--no-same-owner"], cwd=nodes.folder, check=True)
    (nodes.folder / "data").rename(server.node.data)
    if path.parent == FOLDERS:
        known = load(path.name)
        nodes.root = known["credentials"]["root"]
        return next(call["request"] for call in known["calls"] if call["operation"] == "decrypt"), MESSAGE
    known = json.loads(path.with_suffix(".json").read_text())
    nodes.root = dict(zip(("AccessKeyId", "SecretAccessKey"), known["credentials"]["root"], strict=True))
    server.keep("initial", "correct horse battery")
    call = next(call for call in known["questions"] if call["operation"] == "Decrypt")
    blob = {"CiphertextBlob": base64.b64decode(call["input"]["CiphertextBlob"])}
    return call["input"] | blob, base64.b64decode(call["reply"]["Plaintext"])
