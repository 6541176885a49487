"""A cluster of two HSMs, known by the certificate that its owner signed."""

import os
import pathlib
import signal
from collections.abc import Iterator

import pytest
from cluster import PASSWORD, ZONES, Cluster, Owner, until
from command_line import Shell


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    owner = Owner(tmp_path_factory.mktemp("owner"))
    owner.start()
    cluster = Cluster(owner)
    for zone in ZONES:
        cluster.add_hsm(zone)
    cluster.initialize()
    users = cluster.command("user", "list")["data"]["users"]
    assert [user["role"] for user in users] == ["unactivated-admin", "internal(APPLIANCE_USER)"]
    cluster.activate()
    yield cluster
    owner.stop()


def test_all_hsms_are_told_of(cluster: Cluster) -> None:
    shown = cluster.wait("ACTIVE", len(ZONES))["Hsms"]
    found = cluster.command("cluster", "hsm-info")["data"]["hsms"]
    assert [hsm["serial-number"] for hsm in found] == sorted(hsm["HsmId"] for hsm in shown)


def await_another(owner: Owner, process: int) -> None:
    """Until another process has the place of one that was killed."""
    until(owner.hsm_processes, lambda found: process not in found and len(found) == len(ZONES))


@pytest.mark.long
def test_a_shell_goes_on_when_either_hsm_is_killed(cluster: Cluster) -> None:
    owner = cluster.owner
    environment = os.environ | {"STRONGROOM_PKCS11": cluster.configuration}
    program = owner.folder / "cloudhsm-cli"
    program.symlink_to(owner.program)
    with Shell(str(program), owner.folder, environment) as shell:
        shell.send(f"login --username alice --role crypto-user --password '{PASSWORD}'\n")
        shell.send("key generate-symmetric aes --label kept --key-length-bytes 32\n")
        for process in owner.hsm_processes():
            os.kill(process, signal.SIGKILL)
            found = shell.send("key list --filter attr.label=kept\n")
            assert found["data"]["total_key_count"] == 1
            await_another(owner, process)
            cluster.wait("ACTIVE", len(ZONES))


def test_a_backup_is_made_when_it_is_asked_for(cluster: Cluster) -> None:
    server = ("--data", str(cluster.owner.data))
    made = cluster.command("backup", *server)["data"]["backup_id"]
    found = cluster.owner.client.describe_backups(Filters={"backupIds": [made]})["Backups"]
    assert [backup["ClusterId"] for backup in found] == [cluster.id]
    other = ("backup", "--cluster-id", "development", *server)
    answer = cluster.owner.run(cluster.owner.program, "cloudhsm", *other, status=1)
    assert "there is no backup of development" in answer


def test_an_hsm_of_another_owner_gets_no_password(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    cluster.owner.openssl(
        f"req -x509 -new -newkey rsa:2048 -nodes -keyout other.key -out {tmp_path}/ca.crt -subj /CN=X"
    )
    sockets = pathlib.Path(cluster.configuration).parent
    (tmp_path / "pkcs11.toml").write_text(f'[[cluster]]\nname = "x"\nsockets = ["{sockets}"]\nca = "ca.crt"\n')
    answer = cluster.owner.run(
        cluster.owner.program, "cloudhsm", "user", "list", status=1, STRONGROOM_PKCS11=str(tmp_path / "pkcs11.toml")
    )
    assert "identity does not match the configuration" in answer


def test_machines_without_a_certificate_stay_outside(cluster: Cluster) -> None:
    owner, configuration = cluster.owner, cluster.configuration
    authority = "-CA machines.crt -CAkey machines.key -CAcreateserial"
    owner.openssl("req -x509 -new -newkey rsa:2048 -nodes -keyout machines.key -out machines.crt -days 9 -subj /CN=M")
    owner.openssl("req -new -newkey rsa:2048 -nodes -keyout machine.key -out machine.csr -subj /CN=m1")
    owner.openssl(f"x509 -req -days 9 -in machine.csr {authority} -out machine.crt")
    known = str(owner.folder / "known.toml")
    cluster.command(
        *("configure", "add-cluster", "--config", known, "--cluster-id", cluster.id),
        *("-a", str(pathlib.Path(configuration).parent), "--hsm-ca-cert", "customerCA.crt"),
        *("--client-cert-hsm-tls-file", "machine.crt", "--client-key-hsm-tls-file", "machine.key"),
        "--enable-key-availability-check",
    )
    path = ("--path", "machines.crt")
    anchor = cluster.command("cluster", "mtls", "register-trust-anchor", *path, **cluster.admin)["data"]["trust_anchor"]
    assert anchor["certificate-reference"] == "0x01"
    assert anchor["certificate"] == (owner.folder / "machines.crt").read_text()
    enforce = ("cluster", "mtls", "set-enforcement", "--level")
    assert "with a client certificate" in cluster.refusal(*enforce, "cluster", **cluster.admin)
    cluster.configuration = known
    answer = cluster.command(*enforce, "cluster", **cluster.admin)["data"]["message"]
    assert answer == "Mtls enforcement level set to Cluster successfully"
    cluster.configuration = configuration
    assert "cannot be reached" in cluster.refusal("user", "list")
    cluster.configuration = known
    assert cluster.command("cluster", "mtls", "get-enforcement")["data"] == {"mtls-enforcement-level": "cluster"}
    cluster.tool("--keygen", "--key-type", "AES:32", "--label", "inside", "--id", "02")
    cluster.command(*enforce, "none", **cluster.admin)
    cluster.command("cluster", "mtls", "deregister-trust-anchor", "--certificate-reference", "0x01", **cluster.admin)
    assert cluster.command("cluster", "mtls", "list-trust-anchors")["data"] == {"trust_anchors": []}
    cluster.configuration = configuration


def test_keys_and_users_follow_into_a_restored_cluster(cluster: Cluster) -> None:
    owner = cluster.owner
    backup = cluster.command("backup", "--data", str(owner.data))["data"]["backup_id"]
    restored = Cluster(owner, SourceBackupId=backup)
    restored.wait("ACTIVE", 0)
    restored.add_hsm(ZONES[0])
    restored.wait("ACTIVE", 1)
    bob = ("--username", "bob", "--role", "crypto-user")
    cluster.command("user", "create", *bob, "--password", PASSWORD, **cluster.admin)
    as_bob = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"bob:{PASSWORD}"}
    made = cluster.command("key", "generate-symmetric", "aes", "--label", "late", "--key-length-bytes", "32", **as_bob)

    both = str(owner.folder / "both.toml")
    for one in (cluster, restored):
        place = ("-a", str(pathlib.Path(one.configuration).parent), "--hsm-ca-cert", "customerCA.crt")
        cluster.command("configure", "add-cluster", "--config", both, "--cluster-id", one.id, *place)
    before, cluster.configuration = cluster.configuration, both
    way = ("--source-cluster-id", cluster.id, "--destination-cluster-id", restored.id)
    there = {f"DESTINATION_{name}": value for name, value in cluster.admin.items()}
    key = ("key", "replicate", "--filter", f"key-reference={made['data']['key']['key-reference']}", *way)
    assert "see user replicate" in cluster.refusal(*key, **cluster.admin, **there)
    user = cluster.command("user", "replicate", *bob, *way, **cluster.admin, **there)["data"]
    assert (user["message"], user["user"]["username"]) == ("Successfully replicated user", "bob")
    there = {f"DESTINATION_{name}": value for name, value in as_bob.items()}
    answer = cluster.command(*key, **as_bob, **there)["data"]
    assert answer["message"] == "Successfully replicated key"
    assert answer["key"]["attributes"] == made["data"]["key"]["attributes"]
    cluster.configuration = before
    found = restored.command("key", "list", "--filter", "attr.label=late", **as_bob)["data"]
    assert found["total_key_count"] == 1
