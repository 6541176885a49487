"""Data folders of commit 4bfd892c move to etcd, gain a node, and move back with everything in them."""

import json
import pathlib
import shutil
import subprocess
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.httpsession import URLLib3Session
from cluster import ZONES, Cluster
from etcd import Etcd
from nodes import Node, Nodes
from stored_folder import FOLDERS, MESSAGE, check_cluster

QUERY_VERSIONS = {"iam": "2010-05-08", "sts": "2011-06-15"}
JSON_TARGETS = {"kms": "TrentService", "cloudtrail": "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101"}


@pytest.fixture
def nodes(folder: pathlib.Path) -> Iterator[Nodes]:
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        yield nodes


def test_keys_policies_users_and_ciphertexts_survive_both_moves(nodes: Nodes) -> None:
    known = json.loads((FOLDERS.parent / "4bfd892c-server.json").read_text())
    nodes.set_secret("correct horse battery")
    nodes.root = dict(zip(("AccessKeyId", "SecretAccessKey"), known["credentials"]["root"], strict=True))
    first, second = nodes.add("a"), nodes.add("b")
    for node in nodes:
        (node.folder / "trails/audit").mkdir(parents=True)
        node.settings["delivery"] = {"folder": "trails"}
        node.configure()

    def check(node: Node) -> None:
        for question in known["questions"]:
            status, text = ask(node, Credentials(*known["credentials"][question["by"]]), question)
            expected = question["reply"]
            is_same = in_order(text, expected) if isinstance(expected, list) else contains(json.loads(text), expected)
            assert status == question["status"] and is_same, (question, text)

    move_there_and_back(FOLDERS.parent / "4bfd892c-server.tar.gz", first, second, check)


@pytest.mark.long
def test_hsms_with_their_users_keys_and_backups_survive_both_moves(nodes: Nodes) -> None:
    known = json.loads((FOLDERS / "4bfd892c-server.json").read_text())
    nodes.set_secret("\n".join(known["shares"]))
    nodes.root = known["root"]
    first, second = nodes.add("a"), nodes.add("b")

    def check(node: Node) -> None:
        blob = (first.folder / "kms.cipher").read_bytes()
        assert node.connect("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == MESSAGE
        host = first if first.is_running else node
        for name in ("message", "hsm.cipher", "hsm.signature") if host is not first else ():
            shutil.copy(first.folder / name, host.folder)
        check_cluster(Cluster(host, known["cluster"]), 1, {"aes", "rsa", "after-backup"})
        if node is host:
            restored = Cluster(host, SourceBackupId=known["backup"])
            restored.add_hsm(ZONES[0])
            check_cluster(restored, 1, {"aes", "rsa"})

    move_there_and_back(FOLDERS / "4bfd892c-server.tar.gz", first, second, check)


def move_there_and_back(archive: pathlib.Path, first: Node, second: Node, check: Callable[[Node], None]) -> None:
    """Moves back from the node that joined, whose copy came entirely through etcd."""
    nodes = first.nodes
    subprocess.run(["tar", "-xzf", archive], cwd=first.folder, check=True)
    printed = first.command("move", "--to", nodes.location())
    assert "strongroom serve" in printed and "strongroom unseal" not in printed
    first.start()
    nodes.admit(second)
    check(first)
    check(second)
    assert "stop" in second.command("move", "--to", "sqlite", status=1)
    first.stop()
    second.stop()
    seal, second.settings["seal"] = second.settings["seal"], {}
    second.configure()
    assert "strongroom unseal" in second.command("move", "--to", "sqlite")
    second.settings["seal"] = seal
    nodes.etcd.kill()
    second.settings["cluster"] = {}
    second.configure()
    second.start()
    check(second)


def ask(node: Node, credentials: Credentials, question: dict[str, Any]) -> tuple[int, str]:
    """Sends a recorded request as it was, and returns the response's status and body."""
    service, operation = question["service"], question["operation"]
    if service in QUERY_VERSIONS:
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        body = urllib.parse.urlencode({"Action": operation, "Version": QUERY_VERSIONS[service], **question["input"]})
    else:
        headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"{JSON_TARGETS[service]}.{operation}"}
        body = json.dumps(question["input"])
    request = AWSRequest("POST", f"{node.endpoint}/", headers, body)
    SigV4Auth(credentials, service, question["region"]).add_auth(request)
    response = URLLib3Session().send(request.prepare())
    return response.status_code, response.text


def in_order(text: str, parts: list[str]) -> bool:
    for part in parts:
        _, found, text = text.partition(part)
        if not found:
            return False
    return True


def contains(found: object, expected: object) -> bool:
    """Later versions may add members and items."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return all(name in found and contains(found[name], value) for name, value in expected.items())
    if isinstance(found, list) and isinstance(expected, list):
        return all(any(contains(item, wanted) for item in found) for wanted in expected)
    return found == expected
