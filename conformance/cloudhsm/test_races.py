"""Zeroization and deletion of HSMs while the server is busy. `cargo xtask prove` runs more rounds."""

import json
import os
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import PASSWORD, ZONES, Cluster, Owner, until

ROUNDS = int(os.environ.get("STRONGROOM_RACE_ROUNDS", "3"))
ALICE = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"alice:{PASSWORD}"}
GENERATE = "key generate-symmetric aes --label raced --key-length-bytes 16"

pytestmark = pytest.mark.timeout(300 + 10 * ROUNDS)


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    owner = Owner(tmp_path_factory.mktemp("race"))
    owner.start()
    cluster = Cluster(owner)
    cluster.begin(ZONES[:1])
    yield cluster
    owner.stop()


def add_hsm(cluster: Cluster) -> tuple[str, dict[str, str]]:
    """Returns a new HSM, and the environment of a client that uses no other."""
    hsm = cluster.add_hsm(ZONES[1])
    cluster.wait("ACTIVE", len(cluster.shown()["Hsms"]))
    file = cluster.owner.folder / "one.toml"
    file.write_text(f'[[cluster]]\nname = "one"\nsocket = "data/hsm/{cluster.id}/{hsm}.sock"\n')
    return hsm, {"STRONGROOM_PKCS11": str(file)}


def back_up(cluster: Cluster) -> None:
    """Returns after the server has compared the cluster's record with its running HSMs."""
    cluster.command("backup", "--data", "data")


def zeroize_during_backups(cluster: Cluster, client: dict[str, str]) -> None:
    done = threading.Event()

    def keep_busy() -> None:
        while not done.is_set():
            back_up(cluster)

    with ThreadPoolExecutor() as pool:
        busy = [pool.submit(keep_busy) for _ in range(2)]
        try:
            cluster.command("cluster", "zeroize", "--confirm", **cluster.admin, **client)
        finally:
            done.set()
        for one in busy:
            one.result()


def test_a_zeroized_hsm_never_answers_again(cluster: Cluster) -> None:
    owner = cluster.owner

    def states() -> list[str]:
        hsms = json.loads(owner.run(owner.program, "status", "--data", "data", "--json"))["hsms"]
        return sorted(hsm["state"] for hsm in hsms if hsm["cluster"] == cluster.id)

    for number in range(ROUNDS):
        hsm, client = add_hsm(cluster)
        if number % 3 == 2:
            cluster.command("cluster", "zeroize", "--confirm", **cluster.admin, **client)
            owner.process.kill()
            owner.process.wait()
            owner.start()
        else:
            zeroize_during_backups(cluster, client)
        back_up(cluster)
        until(states, ["serving", "zeroized"].__eq__)
        assert "cannot be reached" in cluster.refusal("user", "list", **client)
        assert [one["State"] for one in cluster.shown()["Hsms"]] == ["ACTIVE", "DEGRADED"]
        until(owner.hsm_processes, lambda found: len(found) == 1)
        owner.client.delete_hsm(ClusterId=cluster.id, HsmId=hsm)
        cluster.wait("ACTIVE", 1)


@pytest.mark.long
def test_an_hsm_that_is_deleted_while_it_starts_is_gone(cluster: Cluster) -> None:
    for _ in range(ROUNDS):
        cluster.owner.client.delete_hsm(ClusterId=cluster.id, HsmId=cluster.add_hsm(ZONES[1]))
        cluster.wait("ACTIVE", 1)
        until(cluster.owner.hsm_processes, lambda found: len(found) == 1)


def delete_while_generating(cluster: Cluster) -> int:
    """Deletes an HSM that is generating keys, and returns how many it acknowledged."""
    owner, (hsm, client) = cluster.owner, add_hsm(cluster)
    script = owner.folder / "script"
    script.write_text(f"{GENERATE}\n" * 5000)
    command, environment = [owner.program, "cloudhsm", "interactive"], os.environ | ALICE | client
    acknowledged = 0
    with (
        script.open() as lines,
        subprocess.Popen(command, env=environment, stdin=lines, stdout=subprocess.PIPE, text=True) as shell,
    ):
        assert shell.stdout
        for line in shell.stdout:
            if '"error_code": 1' in line:
                break
            if '"error_code": 0' in line:
                acknowledged += 1
                if acknowledged == 1:
                    owner.client.delete_hsm(ClusterId=cluster.id, HsmId=hsm)
        shell.kill()
    cluster.wait("ACTIVE", 1)
    return acknowledged


def test_the_backup_of_a_deleted_hsm_has_every_key(cluster: Cluster) -> None:
    def count_keys(one: Cluster) -> int:
        return int(one.command("key", "list", **ALICE)["data"]["total_key_count"])

    client = cluster.owner.client
    for _ in range(ROUNDS):
        acknowledged = count_keys(cluster) + delete_while_generating(cluster)
        restored = Cluster(
            cluster.owner, SourceBackupId=client.describe_backups(MaxResults=1)["Backups"][0]["BackupId"]
        )
        hsm, _client = add_hsm(restored)
        assert count_keys(restored) == count_keys(cluster) >= acknowledged
        # The remaining HSM can still write.
        cluster.command(*GENERATE.split(), **ALICE)
        client.delete_hsm(ClusterId=restored.id, HsmId=hsm)
        restored.wait("ACTIVE", 0)
        restored.delete()
