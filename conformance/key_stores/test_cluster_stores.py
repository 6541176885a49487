"""AWS_CLOUDHSM key stores: `kmsuser`, the cluster's keys, and restored clusters."""

import os
import pathlib
import re
import signal
from collections.abc import Iterator

import pytest
from clients import refused
from cluster import PASSWORD, ZONES, Cluster, until
from hsm_uses import totals
from key_store_server import KeyStoreServer
from key_stores import (
    Json,
    Read,
    Store,
    add_kmsuser,
    as_kmsuser,
    check_revocation,
    cluster_settings,
    is_kmsuser_locked,
    kms_reads,
    load,
    lock_kmsuser,
    object_calls,
    reset_kmsuser,
    secret_read,
)
from zones import Machine

INVALID_STATE = "CustomKeyStoreInvalidStateException"
TOO_FEW_HSMS = "CloudHsmClusterInvalidConfigurationException"

Setup = tuple[Cluster, Store]


@pytest.fixture(scope="module")
def shared(server: KeyStoreServer) -> Setup:
    cluster, store = server.cluster_store()
    (server.folder / f"{cluster.id}.crt").write_text(store.describe()["TrustAnchorCertificate"])
    return cluster, store


@pytest.fixture
def setup(shared: Setup) -> Iterator[Setup]:
    yield shared
    if shared[1].state() != "CONNECTED":
        repair(*shared)


def repair(cluster: Cluster, store: Store) -> None:
    reset_kmsuser(cluster)
    store.reconnect(KeyStorePassword=PASSWORD)


def hsm_keys(cluster: Cluster, store: Store) -> dict[str, Json]:
    """Takes `kmsuser` back, and returns the attributes of its keys by label."""
    store.disconnect()
    reset_kmsuser(cluster)
    keys = cluster.command("key", "list", "--verbose", "--max-items", "100", **as_kmsuser())["data"]["matched_keys"]
    return {key["attributes"]["label"]: key["attributes"] for key in keys}


def all_calls(server: KeyStoreServer, store: Store) -> list[Read]:
    key, s3, secrets = store.create_key(), server.connect("s3"), server.connect("secretsmanager")
    return [*kms_reads(server.kms, key), *object_calls(s3, key), secret_read(secrets, key)]


def wait_for_log(server: KeyStoreServer, pattern: str) -> None:
    until(server.log, lambda log: bool(re.search(pattern, log)))


def delete_hsms(cluster: Cluster, count: int) -> None:
    hsms = cluster.shown()["Hsms"]
    for hsm in hsms[:count]:
        cluster.owner.client.delete_hsm(ClusterId=cluster.id, HsmId=hsm["HsmId"])
    cluster.wait("ACTIVE", len(hsms) - count)


def test_material_is_a_non_extractable_key_of_kmsuser(setup: Setup) -> None:
    cluster, store = setup
    key = store.create_key()
    attributes = hsm_keys(cluster, store)[key]
    assert (attributes["key-type"], attributes["key-length-bytes"]) == ("aes", 32)
    assert attributes["never-extractable"] and attributes["always-sensitive"] and attributes["local"]
    assert not any(attributes[use] for use in ("extractable", "wrap", "unwrap", "derive", "sign"))


def test_the_use_of_a_key_is_logged_with_its_store(server: KeyStoreServer, setup: Setup) -> None:
    _, store = setup
    key = store.create_key()
    server.kms.encrypt(KeyId=key, Plaintext=b"data")
    [use] = until(lambda: [total for total in totals(server) if total.get("label") == key], bool)
    assert (use["user"], use["use"], use["source"]) == ("kmsuser", "encrypt", store.id)


def test_connecting_replaces_the_password(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup
    cluster.refusal("key", "list", **as_kmsuser())
    store.connect()
    assert PASSWORD not in str(store.describe()) + server.log() + str(server.events())


def test_generate_random(setup: Setup) -> None:
    _, store = setup
    request = {"CustomKeyStoreId": store.id, "NumberOfBytes": 1024}
    first, second = (store.kms.generate_random(**request)["Plaintext"] for _ in range(2))
    assert len(first) == 1024 and first != second
    store.disconnect()
    refused(store.kms.generate_random, INVALID_STATE, **request)
    store.connect()


def test_only_the_name_changes_while_connected(setup: Setup) -> None:
    cluster, store = setup
    calls = kms_reads(store.kms, store.create_key())
    refused(store.update, INVALID_STATE, KeyStorePassword=PASSWORD)
    refused(store.update, INVALID_STATE, CloudHsmClusterId=cluster.id)
    refused(store.update, "ValidationException", XksProxyUriPath="/kms/xks/v1")
    store.update(NewCustomKeyStoreName="renamed")
    assert (store.describe()["CustomKeyStoreName"], store.state()) == ("renamed", "CONNECTED")
    for call in calls:
        call()


def test_a_wrong_password_never_locks_kmsuser_out(setup: Setup) -> None:
    cluster, store = setup
    calls = kms_reads(store.kms, store.create_key())
    store.disconnect()
    store.update(KeyStorePassword="wrong password")
    for _ in range(6):
        store.connect("INVALID_CREDENTIALS")
    refused(store.kms.connect_custom_key_store, INVALID_STATE, CustomKeyStoreId=store.id)
    for number, outcome in enumerate(["INVALID_CREDENTIALS"] * 3 + ["USER_LOCKED_OUT"] * 2):
        store.disconnect()
        store.update(KeyStorePassword=f"wrong password {number}")
        store.connect(outcome)
    assert not is_kmsuser_locked(cluster)
    # A reset to the password that the store has needs no update.
    reset_kmsuser(cluster, "wrong password 4")
    store.connect()
    for call in calls:
        call()


def test_connecting_fails_while_somebody_is_logged_in(setup: Setup) -> None:
    cluster, store = setup
    store.disconnect()
    reset_kmsuser(cluster)
    store.update(KeyStorePassword=PASSWORD)
    for socket in (cluster.owner.data / "hsm" / cluster.id).glob("*.sock"):
        with Machine(cluster, sockets=[str(socket)]).session("kmsuser"):
            store.connect("USER_LOGGED_IN")
    store.connect()


def test_a_new_password_ends_all_access(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup

    def restore() -> None:
        store.wait("INVALID_CREDENTIALS")
        store.reconnect(KeyStorePassword=PASSWORD)

    check_revocation(all_calls(server, store), lambda: reset_kmsuser(cluster), restore)


def test_a_lockout_ends_all_access(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup

    def restore() -> None:
        store.wait("USER_LOCKED_OUT")
        assert is_kmsuser_locked(cluster)
        store.connect("USER_LOCKED_OUT")
        repair(cluster, store)

    check_revocation(all_calls(server, store), lambda: lock_kmsuser(cluster), restore)


@pytest.mark.parametrize("fault", [signal.SIGKILL, pytest.param(signal.SIGSTOP, marks=pytest.mark.long)])
def test_calls_fail_over_to_the_other_hsm(server: KeyStoreServer, setup: Setup, fault: signal.Signals) -> None:
    cluster, store = setup
    calls = kms_reads(store.kms, store.create_key())
    with load(calls) as callers:
        for process in server.hsm_processes():
            os.kill(process, fault)
            for call in calls * 4:
                call()
            if fault == signal.SIGSTOP:
                os.kill(process, signal.SIGCONT)
            cluster.wait("ACTIVE", 2)
    assert {code for caller in callers for _, code in caller.results} == {""}


def test_deleting_a_key_destroys_its_material(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup
    kept, deleted = store.create_key(), store.create_key()
    store.kms.schedule_key_deletion(KeyId=deleted, PendingWindowInDays=7)
    store.disconnect()
    server.control("POST", "clock", {"advance": "8d"})
    refused(store.kms.describe_key, "NotFoundException", KeyId=deleted)
    assert {kept, deleted} <= hsm_keys(cluster, store).keys()
    listed = cluster.command("key", "list", "--filter", f"attr.label={deleted}", **as_kmsuser())["data"]
    noted = {"customKeyStoreId": store.id, "keyHandle": listed["matched_keys"][0]["key-reference"]}
    until(
        lambda: [event["eventName"] for event in server.events() if event.get("additionalEventData") == noted],
        ["CreateKey", "DeleteKey"].__eq__,
    )
    repair(cluster, store)
    until(server.events, lambda events: "CN_DESTROY_OBJECT" in str(events))
    assert {kept, deleted} & hsm_keys(cluster, store).keys() == {kept}


@pytest.mark.long
def test_failed_logins_are_reported_and_a_rename_keeps_the_login(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup
    decrypt, _ = kms_reads(store.kms, store.create_key())
    for _attempt in range(4):
        cluster.refusal("key", "list", **as_kmsuser("a wrong password"))
    wait_for_log(server, r"kmsuser has failed logins.*count\W+4")
    store.kms.update_custom_key_store(CustomKeyStoreId=store.id, NewCustomKeyStoreName="renamed with a login")
    decrypt()
    repair(cluster, store)


def test_a_key_whose_material_was_destroyed(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup
    key = store.create_key()
    decrypt, _ = kms_reads(store.kms, key)
    hsm_keys(cluster, store)
    cluster.command("key", "delete", "--filter", f"attr.label={key}", **as_kmsuser())
    repair(cluster, store)
    with pytest.raises(store.kms.exceptions.KMSInvalidStateException, match="is not in the AWS CloudHSM cluster"):
        decrypt()
    store.kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    server.control("POST", "clock", {"advance": "8d"})
    wait_for_log(server, f"deleted key is not in this cluster.*{key[-36:]}")


@pytest.mark.long
def test_the_requirements_on_a_cluster(server: KeyStoreServer, setup: Setup) -> None:
    kms, (first, first_store) = server.kms, setup
    create = kms.create_custom_key_store
    refused(create, "CloudHsmClusterInUseException", **cluster_settings(first))
    missing = cluster_settings(first, CloudHsmClusterId="cluster-234567abcde")
    refused(create, "CloudHsmClusterNotFoundException", **missing)
    stranger = server.connect("kms", "111122223333")
    refused(stranger.create_custom_key_store, "CloudHsmClusterNotFoundException", **cluster_settings(first))
    refused(create, "ValidationException", **cluster_settings(first, XksProxyUriPath="/kms/xks/v1"))
    refused(create, "ValidationException", CustomKeyStoreName="incomplete")

    cluster = Cluster(server)
    refused(create, "CloudHsmClusterNotActiveException", **cluster_settings(cluster))
    cluster.begin(ZONES[:1])
    for anchor in ("no certificate", first_store.describe()["TrustAnchorCertificate"]):
        refused(create, "IncorrectTrustAnchorException", **cluster_settings(cluster, TrustAnchorCertificate=anchor))
    refused(create, TOO_FEW_HSMS, **cluster_settings(cluster))
    cluster.add_hsm(ZONES[1])
    cluster.wait("ACTIVE", 2)
    first_store.disconnect()
    refused(first_store.update, "CloudHsmClusterNotRelatedException", CloudHsmClusterId=cluster.id)
    first_store.connect()

    store = Store(kms, **cluster_settings(cluster))
    store.connect("USER_NOT_FOUND")
    add_kmsuser(cluster)
    store.connect()
    decrypt, _ = kms_reads(kms, key := store.create_key())
    delete_hsms(cluster, 1)
    decrypt()
    refused(kms.create_key, TOO_FEW_HSMS, **store.key_request())
    delete_hsms(cluster, 1)
    refused(decrypt, "KeyUnavailableException")
    store.connect("INSUFFICIENT_CLOUDHSM_HSMS")

    # Its key's material can no longer be destroyed, which does not keep the store alive.
    kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    server.control("POST", "clock", {"advance": "8d"})
    store.disconnect()
    kms.delete_custom_key_store(CustomKeyStoreId=store.id)
    assert "stays in its cluster" in server.log()


@pytest.mark.long
def test_a_key_that_is_newer_than_the_backup_can_be_replicated(server: KeyStoreServer) -> None:
    cluster, store = server.cluster_store()
    backup = cluster.command("backup", "--data", str(server.data))["data"]["backup_id"]
    key = store.create_key()
    decrypt, _ = kms_reads(store.kms, key)
    restored = Cluster(server, SourceBackupId=backup)
    restored.wait("ACTIVE", 0)
    for zone in ZONES:
        restored.add_hsm(zone)
    restored.wait("ACTIVE", 2)
    store.reconnect(CloudHsmClusterId=restored.id)
    refused(decrypt, "KMSInvalidStateException")

    store.disconnect()
    both = str(server.folder / "both.toml")
    for one in (cluster, restored):
        place = ("-a", str(pathlib.Path(one.configuration).parent), "--hsm-ca-cert", "customerCA.crt")
        cluster.command("configure", "add-cluster", "--config", both, "--cluster-id", one.id, *place)
        reset_kmsuser(one)
    cluster.configuration = both
    way = ("--source-cluster-id", cluster.id, "--destination-cluster-id", restored.id)
    there = {f"DESTINATION_{name}": value for name, value in as_kmsuser().items()}
    cluster.command("key", "replicate", "--filter", f"attr.label={key}", *way, **as_kmsuser(), **there)
    store.reconnect(KeyStorePassword=PASSWORD)
    decrypt()


def test_a_restored_cluster_serves_the_same_keys(server: KeyStoreServer, setup: Setup) -> None:
    cluster, store = setup
    calls = all_calls(server, store)
    delete_hsms(cluster, 2)
    backups = server.client.describe_backups(Filters={"clusterIds": [cluster.id]}, SortAscending=False)["Backups"]
    cluster.delete()
    store.wait("CLUSTER_NOT_FOUND")

    restored = Cluster(server, SourceBackupId=backups[0]["BackupId"])
    restored.wait("ACTIVE", 0)
    for zone in ZONES:
        restored.add_hsm(zone)
    restored.wait("ACTIVE", 2)
    settings = cluster_settings(restored, TrustAnchorCertificate=store.describe()["TrustAnchorCertificate"])
    refused(server.kms.create_custom_key_store, "CloudHsmClusterInUseException", **settings)
    store.reconnect(CloudHsmClusterId=restored.id)
    for call in [*calls, *all_calls(server, store)]:
        call()
