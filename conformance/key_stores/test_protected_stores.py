"""A key in a custom key store can be protected only where nobody can destroy its material alone."""

import pathlib
import subprocess
from functools import partial

import pytest
from approvers import DEVELOPMENT_ROOT, Approvers, awaited, request_in
from botocore.exceptions import ClientError
from cluster import PASSWORD, ZONES, Cluster, until
from key_store_server import KeyStoreServer
from key_stores import as_kmsuser, reset_kmsuser
from pages import block


def test_a_key_is_protected_only_in_a_protected_cluster_which_it_does_not_leave(server: KeyStoreServer) -> None:
    approvers = Approvers(server.folder, DEVELOPMENT_ROOT)
    approvers.enrol_for_development(server.data)
    run = partial(approvers.run, server.endpoint)
    assert "external key manager" in run("key", "protect", server.external_store().create_key(), status=1)

    cluster, store = server.cluster_store()
    key = store.create_key()
    command = block("docs/operations/protected-keys.md", "--cluster").replace('"$CLUSTER"', cluster.id).strip()
    assert command in run("key", "protect", key, status=1)
    run(*command.split()[1:])
    run("key", "protect", key)

    # The deletion of an HSM makes a backup, of which a clone has the same identity.
    hsms = [hsm["HsmId"] for hsm in cluster.shown()["Hsms"]]
    server.client.delete_hsm(ClusterId=cluster.id, HsmId=hsms[0])
    awaited(partial(server.client.delete_hsm, ClusterId=cluster.id, HsmId=hsms[1]))
    cluster.wait("ACTIVE", 1)
    backups = partial(server.client.describe_backups, Filters={"clusterIds": [cluster.id]})
    backup = until(backups, lambda found: bool(found["Backups"]))["Backups"][0]["BackupId"]
    awaited(partial(server.client.delete_backup, BackupId=backup))
    clone = Cluster(server, SourceBackupId=backup)
    for zone in ZONES:
        clone.add_hsm(zone)
    clone.wait("ACTIVE", len(ZONES))
    store.disconnect()
    move = partial(store.update, CloudHsmClusterId=clone.id)
    with pytest.raises(ClientError, match=f"key protect --cluster {clone.id}.*{key[-36:]}"):
        move()
    assert key[-36:] in run("key", "unprotect", "--cluster", cluster.id, status=1)
    awaited(partial(store.update, KeyStorePassword="not-the-password"))
    run("key", "protect", "--cluster", clone.id)
    approvers.sign(server.endpoint, awaited(move))
    move()
    assert key[-36:] in run("key", "unprotect", "--cluster", clone.id, status=1)

    request = request_in(run("key", "unprotect", "--cluster", cluster.id, status=1))
    approvers.sign(server.endpoint, request)
    run("key", "unprotect", "--cluster", cluster.id)
    assert cluster.id not in run("key", "list-protected")


def test_the_port_of_a_protected_cluster_destroys_no_key(server: KeyStoreServer, tmp_path: pathlib.Path) -> None:
    approvers = Approvers(tmp_path, DEVELOPMENT_ROOT)
    approvers.enrol_for_development(server.data)
    cluster, store = server.cluster_store()
    kept, deleted = store.create_key(), store.create_key()
    ciphertext = store.kms.encrypt(KeyId=kept, Plaintext=b"kept")["CiphertextBlob"]
    set_policy = ("cluster", "lockout-policy", "--set", "zeroize")
    cluster.command(*set_policy, **cluster.admin)
    approvers.run(server.endpoint, "key", "protect", "--cluster", cluster.id)
    approvers.run(server.endpoint, "key", "protect", kept)

    # Each HSM learns of the protection at its start, and later within a second.
    def is_policy_refused() -> bool:
        environment = {"STRONGROOM_PKCS11": cluster.configuration, **cluster.admin}
        done = subprocess.run(
            [server.program, "cloudhsm", *set_policy], env=environment, capture_output=True, check=False
        )
        return b"is protected" in done.stdout

    until(is_policy_refused, bool)
    server.stop()
    server.start()
    cluster.wait("ACTIVE", len(ZONES))
    assert "is protected" in cluster.refusal("cluster", "zeroize", "--confirm", **cluster.admin)

    store.kms.schedule_key_deletion(KeyId=deleted, PendingWindowInDays=7)
    server.control("POST", "clock", {"advance": "8d"})
    until(server.events, lambda events: "CN_DESTROY_OBJECT" in str(events))
    store.disconnect()
    reset_kmsuser(cluster)
    key = ("--filter", f"attr.label={kept}")
    for words in (("delete", *key), ("set-attribute", *key, "--name", "decrypt", "--value", "false")):
        assert "protected cluster" in cluster.refusal("key", *words, **as_kmsuser())
    store.connect("INVALID_CREDENTIALS")
    store.reconnect(KeyStorePassword=PASSWORD)

    for _ in range(5):
        cluster.refusal("key", "list", CLOUDHSM_ROLE="admin", CLOUDHSM_PIN="admin:a wrong password")
    assert "30 minutes" in cluster.refusal("key", "list", **cluster.admin)
    assert "CN_ZEROIZE" not in str(server.events())
    assert store.kms.decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"kept"
