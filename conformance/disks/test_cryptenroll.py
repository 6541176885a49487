"""A LUKS image whose key systemd-cryptenroll has encrypted for an HSM. Its header stores the token's URI."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import PASSWORD, ZONES, Cluster, Owner, until

# For root, p11-kit reads only the system's folders, so the module is registered in a private mount namespace.
REGISTER = """mount -t tmpfs none /usr/share && mkdir -p /usr/share/p11-kit/modules &&
echo "module: $0" > /usr/share/p11-kit/modules/strongroom.module && """
OPEN = 'printf %s "$PIN" | cryptsetup open --test-passphrase --token-only disk'


@pytest.fixture
def owner(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Owner]:
    if subprocess.run(["unshare", "--map-root-user", "--mount", "true"], check=False).returncode:
        pytest.skip("mount namespaces are unavailable")
    server = Owner(tmp_path_factory.mktemp("o"))
    server.start()
    yield server
    server.stop()


def run(cluster: Cluster, script: str) -> None:
    line = ["unshare", "--map-root-user", "--mount", "sh", "-c", REGISTER + script, cluster.owner.module]
    secrets = {"PIN": f"alice:{PASSWORD}", "PASSWORD": "first"}
    cluster.owner.run(*line, status=0, STRONGROOM_PKCS11=cluster.configuration, **secrets)


def restore(cluster: Cluster) -> Cluster:
    [backup] = re.findall(r"backup-\w{11,}", str(cluster.command("backup", "--data", "data")))
    restored = Cluster(cluster.owner, SourceBackupId=backup)
    restored.wait("ACTIVE", 0)
    restored.add_hsm(ZONES[0])
    restored.wait("ACTIVE", 1)
    return restored


def labels(owner: Owner, configuration: str) -> list[str]:
    (owner.folder / "pkcs11.toml").write_text(configuration)
    listed = owner.run("pkcs11-tool", "--module", owner.module, "--list-slots", STRONGROOM_PKCS11="pkcs11.toml")
    return re.findall(r"token label *: (.*)", listed)


def table(cluster: Cluster, name: str = "") -> str:
    return f'[[cluster]]\nname = "{name or cluster.id}"\nsockets = ["{Path(cluster.configuration).parent}"]\n'


def test_a_disk_opens_after_its_cluster_is_restored_twice(owner: Owner) -> None:
    cluster = original = Cluster(owner, Mode="NON_FIPS")
    cluster.begin(ZONES[:1])
    owner.openssl("req -x509 -newkey rsa:2048 -nodes -subj /CN=disk -keyout privkey -out cert")
    for kind in ("privkey", "cert"):
        cluster.tool("--write-object", kind, "--type", kind, "--label", "disk", "--id", "01", "--usage-decrypt")
    cheap = "--pbkdf pbkdf2 --pbkdf-force-iterations 1000"
    run(cluster, f'truncate -s 20M disk && printf %s "$PASSWORD" | cryptsetup luksFormat -q {cheap} disk -')
    run(cluster, "systemd-cryptenroll --pkcs11-token-uri=auto --wipe-slot=password disk")
    assert f"token={original.id}" in owner.run("cryptsetup", "luksDump", "--dump-json-metadata", "disk")
    run(cluster, OPEN)

    cluster = restore(original)
    assert labels(owner, table(cluster) + table(original)) == [cluster.id, original.id]
    assert labels(owner, table(cluster, "drill") + table(original, "main")) == [cluster.id, original.id]
    assert labels(owner, table(cluster) + table(original) + 'label = "hsm1"') == [original.id, "hsm1"]
    owner.client.delete_hsm(ClusterId=original.id, HsmId=original.shown()["Hsms"][0]["HsmId"])
    until(original.shown, lambda shown: not shown["Hsms"])
    original.delete()
    run(cluster, OPEN)
    latest = restore(cluster)
    assert labels(owner, table(cluster) + table(latest)) == [original.id, latest.id]
    assert labels(owner, table(latest) + table(cluster)) == [latest.id, original.id]
    run(latest, OPEN)
