"""A former main server that returns behind the guide's HAProxy undoes no revocation."""

import json
import re
import time

import pytest
from botocore.config import Config
from journal_site import Site, assert_decrypts, encrypt, new_key, wait
from nodes import Node, client
from pages import block, free_ports
from second_site import GUIDE, error_of, serving
from standbys import assert_superseded, promote

# HAProxy checks each server several times within this time.
WATCH_SECONDS = 3


def start_guide_s_haproxy(site: Site, main: Node, standby: Node) -> str:
    """Changes only the addresses, and omits the two further nodes."""
    [port] = free_ports(1)
    text = re.sub(r"(?m)^ +server [bc] .*\n", "", block(GUIDE, "listen strongroom", "haproxy"))
    for address, node in [("10.0.0.1", main), ("10.1.0.1", standby)]:
        text = text.replace(f"{address}:4599 check port 4600", f"127.0.0.1:{node.port} check port {node.metrics_port}")
    return site.start_haproxy(text.replace("bind :4599", f"bind 127.0.0.1:{port}"), port)


@pytest.mark.parametrize("mount_point", [pytest.param("missing", marks=pytest.mark.long), "empty"])
def test_it_gets_no_client_without_its_target_and_answers_none_with_it(site: Site, mount_point: str) -> None:
    (mount := site.folder / "mount").symlink_to(site.target.parent)
    main = site.begin(site.single("a", folder=str(mount / site.target.name)))
    key, iam = new_key(main), main.connect("iam")
    ciphertext = encrypt(main, key)
    iam.create_user(UserName="leaver")
    user = iam.create_access_key(UserName="leaver")["AccessKey"]
    standby = serving(site)
    endpoint = start_guide_s_haproxy(site, main, standby)

    def decrypt() -> str:
        return error_of(lambda: client(endpoint, "kms", site.root).decrypt(CiphertextBlob=ciphertext))

    main.kill()
    wait(standby, lambda: "strongroom/a is DOWN" in (site.folder / "haproxy.log").read_text())
    promote(standby)
    standby.connect("kms").disable_key(KeyId=key)
    standby.connect("iam").delete_access_key(UserName="leaver", AccessKeyId=user["AccessKeyId"])
    mount.unlink()
    if mount_point == "empty":
        (mount / site.target.name).mkdir(parents=True)
    main.spawn()
    main.reports("deletion_held" if mount_point == "empty" else "journal_failing")
    assert json.loads(main.monitor("/ready")) == {"ready": False, "reasons": ["may_be_superseded"]}
    deadline = time.monotonic() + WATCH_SECONDS
    while time.monotonic() < deadline:
        assert "InvalidClientTokenId" in error_of(client(endpoint, "sts", user).get_caller_identity)
        assert "DisabledException" in decrypt()

    if mount_point == "empty":
        mount.rename(site.folder / "mount-point")
    mount.symlink_to(site.target.parent)
    assert_superseded(main, key)
    assert "DisabledException" in decrypt()
    main.stop()
    with site.outage():
        main.spawn()
        assert_superseded(main, key)


@pytest.mark.long
def test_it_serves_while_nothing_else_answers_and_is_ready_once_it_has_compared(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext, standby = encrypt(main, new_key(main)), serving(site)
    endpoint = start_guide_s_haproxy(site, main, standby)
    main.kill()
    standby.kill()
    with site.outage():
        main.spawn()
        main.reports("journal_failing")
        assert not main.is_ready()
        patient = client(endpoint, "kms", site.root, Config(retries={"total_max_attempts": 10}))
        answer = patient.decrypt(CiphertextBlob=ciphertext)
        # Otherwise the client would stay here when the standby returns.
        assert answer["ResponseMetadata"]["HTTPHeaders"]["connection"] == "close"
    wait(main, main.is_ready)
    with site.outage():
        main.reports("journal_failing")
        assert main.is_ready()
        assert_decrypts(main, ciphertext)
