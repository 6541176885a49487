"""The versions of a transit key, after a lost disk and after `backup recover`."""

import base64
from collections.abc import Iterator
from pathlib import Path

import hvac
import openbao
import pytest
from dev_server import Client
from journal_site import Site, accept, destroy
from nodes import Node
from pages import free_ports
from recovering import lost, recover
from secret_clients import allow, create_user
from workstation import Workstation

TEXT = base64.b64encode(b"text").decode()


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with Site(tmp_path) as site:
        yield site


def begin(site: Site, folder: Path, journal: str) -> tuple[Node, Workstation, Client]:
    """Starts a server, and returns it with the command line and hvac of a user who may do anything in KMS."""
    node, address = site.single("a", journal=journal), f"127.0.0.1:{free_ports(1)[0]}"
    node.settings["vault"] = {"listen": address}
    node.configure()
    site.begin(node)
    user, me = create_user(node.connect("iam"), allow("kms:*")), Workstation(folder, node.endpoint)
    me.environment |= {"AWS_ACCESS_KEY_ID": user["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"]}
    return node, me, hvac.Client(f"http://{address}", me.run("vault-token").decode().strip()).secrets.transit


def rotate_and_encrypt(transit: Client) -> str:
    transit.rotate_key("k")
    return str(transit.encrypt_data("k", TEXT)["data"]["ciphertext"])


def test_a_lost_disk_loses_no_imported_version(site: Site, tmp_path: Path) -> None:
    node, me, ours = begin(site, tmp_path, "required")
    with openbao.running(tmp_path) as bao:
        bao.sys.enable_secrets_engine("transit")
        theirs = bao.secrets.transit
        ciphertexts = [theirs.encrypt_data("k", TEXT)["data"]["ciphertext"]]
        ciphertexts += [rotate_and_encrypt(theirs) for _ in range(2)]
        me.run("key import-transit transit --yes", **openbao.variables(bao))
    ciphertexts.append(rotate_and_encrypt(ours))
    destroy(node)
    accept(node, site.restore(node, "--until", "end"))
    assert [ours.decrypt_data("k", it)["data"]["plaintext"] for it in ciphertexts] == [TEXT] * 4


def test_a_recovered_version_has_its_number(site: Site, tmp_path: Path) -> None:
    node, _, ours = begin(site, tmp_path, "off")
    ciphertexts = [ours.encrypt_data("k", TEXT)["data"]["ciphertext"], rotate_and_encrypt(ours)]
    mac = ours.generate_hmac("k", TEXT)["data"]["hmac"]
    with lost(node):
        ciphertexts.append(rotate_and_encrypt(ours))
    recover(node, "alias/k")
    assert [ours.decrypt_data("k", it)["data"]["plaintext"] for it in ciphertexts] == [TEXT] * 3
    assert ours.verify_signed_data("k", TEXT, hmac=mac)["data"]["valid"]


def sign_twice(transit: Client) -> list[str]:
    """Returns a signature from before a rotation, and one from after it."""
    first = transit.sign_data("s", TEXT)["data"]["signature"]
    transit.rotate_key("s")
    return [first, transit.sign_data("s", TEXT)["data"]["signature"]]


@pytest.mark.parametrize("journal", ["required", "off"])
def test_the_versions_of_a_signing_key_come_back(site: Site, tmp_path: Path, journal: str) -> None:
    node, _, ours = begin(site, tmp_path, journal)
    ours.create_key("s", key_type="ecdsa-p256")
    signatures, public = sign_twice(ours), node.connect("kms").get_public_key(KeyId="alias/s")["PublicKey"]
    if journal == "required":
        destroy(node)
        accept(node, site.restore(node, "--until", "end"))
    else:
        with lost(node):
            signatures += sign_twice(ours)
        recover(node, "alias/s")
        signatures += sign_twice(ours)
    assert all(ours.verify_signed_data("s", TEXT, signature=it)["data"]["valid"] for it in signatures)
    assert node.connect("kms").get_public_key(KeyId="alias/s")["PublicKey"] == public
