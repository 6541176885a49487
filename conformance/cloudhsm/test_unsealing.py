"""Unsealing the server by hand opens its HSMs, too."""

import os
import pathlib
import shutil
import signal
import socket
from collections.abc import Iterator

import boto3
import pytest
from cluster import ZONES, Cluster, Operator, Owner, until
from production import Production, open_server


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Production]:
    yield from open_server(tmp_path_factory.mktemp("p"))


def assert_serving(server: Production, cluster: Cluster) -> None:
    assert {hsm["state"] for hsm in server.hsms()} == {"serving"}
    cluster.tool("--keygen", "--key-type", "AES:32")


def test_each_share_is_given_once(server: Production) -> None:
    cluster = server.active_cluster(hsms=2)
    server.stop()
    server.start()
    assert server.give(server.shares[0]).count("has 1 of 3 shares") == 2
    # Sealing discards the shares in the HSMs as well.
    server.operate("seal")
    until(server.hsm_processes, lambda found: not found)
    assert server.give(server.shares[4]).count("has 1 of 3 shares") == 2
    assert server.give(server.shares[2]).count("has 2 of 3 shares") == 2
    assert "no HSM is active" in cluster.refusal("user", "list")
    server.give(server.shares[1])
    assert_serving(server, cluster)
    assert len(server.hsm_processes()) == 2


@pytest.mark.long
def test_an_hsm_that_lost_its_shares_asks_for_more(server: Production) -> None:
    cluster = server.active_cluster()
    server.operate("seal")
    until(server.hsm_processes, lambda found: not found)
    server.give(server.shares[0])
    (process,) = server.hsm_processes()
    os.kill(process, signal.SIGKILL)
    server.give(server.shares[1])
    assert "has 2 of 3 shares" in server.give(server.shares[2])
    server.give(server.shares[0])
    assert_serving(server, cluster)


@pytest.mark.parametrize("has_roster", [True, pytest.param(False, marks=pytest.mark.long)])
def test_after_a_restore(server: Production, has_roster: bool) -> None:
    cluster = server.active_cluster()
    server.stop()
    if not has_roster:
        (server.data / "hsm.roster").unlink()
    server.operate("backup", "backup")
    shutil.rmtree(server.data)
    accept = server.operate("restore", "backup").splitlines()[-1].split()[1:]
    server.start()
    server.give(server.shares[0])
    server.give(server.shares[1])
    server.give(server.shares[2], status=1)
    printed = server.run(server.program, *accept)
    if not has_roster:
        assert "is still sealed: run `strongroom unseal" in printed
        server.unseal()
    assert_serving(server, cluster)


def test_an_outdated_roster_revives_no_zeroized_hsm(server: Production) -> None:
    cluster = server.active_cluster(hsms=2)
    roster = (server.data / "hsm.roster").read_text()
    cluster.command("cluster", "zeroize", "--confirm", **cluster.admin)
    until(server.hsms, lambda hsms: "zeroized" in [hsm["state"] for hsm in hsms])
    server.stop()
    (server.data / "hsm.roster").write_text(roster)
    server.start()
    for share in server.shares[:3]:
        server.give(share)
    assert sorted(hsm["state"] for hsm in server.hsms()) == ["serving", "zeroized"]
    until(server.hsm_processes, lambda found: len(found) == 1)


@pytest.mark.long
def test_while_the_other_kms_hangs_or_is_down(server: Production, tmp_path_factory: pytest.TempPathFactory) -> None:
    cluster = server.active_cluster()
    other = Owner(tmp_path_factory.mktemp("kms"))
    other.start()
    key = boto3.client("kms", endpoint_url=other.endpoint).create_key()["KeyMetadata"]["KeyId"]
    credentials = server.folder / "credentials"
    credentials.write_text("aws_access_key_id = test\naws_secret_access_key = test\n")
    credentials.chmod(0o400)
    settings = f'endpoint = "{other.endpoint}"\nregion = "us-east-1"\nkey = "{key}"\ncredentials_file = "credentials"'
    server.configure(f"[seal.kms]\n{settings}\n")
    server.operate("encrypt-secret", "--secret-file", "shares")
    other.stop()
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        file = server.folder / "server.toml"
        file.write_text(file.read_text().replace(other.endpoint, f"http://127.0.0.1:{silent.getsockname()[1]}"))
        for accepts_connections in (False, True):
            if accepts_connections:
                silent.listen()
            server.stop()
            server.start()
            server.unseal()
            assert_serving(server, cluster)


@pytest.mark.long
def test_configured_and_typed_shares_add_up(server: Production) -> None:
    cluster = server.active_cluster()
    (server.folder / "secret").write_text(server.shares[0])
    (server.folder / "secret").chmod(0o400)
    server.configure('[seal]\nfile = "secret"\n')
    server.stop()
    server.start()
    until((server.folder / "server.log").read_text, lambda log: "1 of 3 shares" in log)
    server.give(server.shares[1])
    server.give(server.shares[2])
    assert_serving(server, cluster)


@pytest.mark.long
def test_a_sealed_hsm_opens_when_the_secret_is_back(server: Production) -> None:
    server.configure('[seal]\nfile = "secret"\n')
    server.stop()
    server.start()
    server.unseal()
    cluster = Cluster(server)
    cluster.add_hsm(ZONES[0])
    (hsm,) = until(server.hsms, lambda hsms: [hsm["state"] for hsm in hsms] == ["sealed"])
    assert "[seal] file" in hsm["last_failure"]
    (server.folder / "shares").chmod(0o400)
    (server.folder / "shares").rename(server.folder / "secret")
    cluster.wait("UNINITIALIZED", 1)


def test_a_wrong_passphrase_fails(tmp_path: pathlib.Path) -> None:
    server = Operator(tmp_path)
    server.start()
    hsm = Cluster(server).add_hsm(ZONES[0])
    (tmp_path / "wrong").write_text("not the passphrase")
    server.run(server.program, "unseal", "--config", "server.toml", "--secret-file", "wrong", status=1)
    assert f"{hsm} is open" in server.unseal()
    server.stop()
