"""A key in a custom key store can be protected only where nobody can destroy its material alone."""

from functools import partial

import pytest
from approvers import DEVELOPMENT_ROOT, Approvers, awaited, request_in
from botocore.exceptions import ClientError
from cluster import ZONES, Cluster, until
from key_store_server import KeyStoreServer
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
