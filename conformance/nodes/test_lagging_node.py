"""A client acts on the response of one node at another, which still has its lease but lacks the last change."""

import contextlib
import json
import pathlib
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import partial

import hvac
import pytest
from clients import refused
from cluster import until
from etcd import Etcd
from fake_proxy import FakeProxy, self_signed
from key_stores import HOST, Store, patient, proxy_settings
from nodes import Client, Node, Nodes, add_vault_user, partition
from pages import free_ports

# Unlike the errors of an outdated copy, SDKs retry it.
NO_LEASE = "ServiceUnavailableException"


@pytest.fixture
def lagging_lease_seconds() -> int:
    return 5


@pytest.fixture
def nodes(folder: pathlib.Path, lagging_lease_seconds: int) -> Iterator[Nodes]:
    port, *vault_ports = free_ports(4)
    certificate, key = self_signed(folder, "proxy", HOST)
    endpoint = f'[[xks_endpoint]]\nuri = "https://{HOST}"\naddress = "127.0.0.1:{port}"\nca = "{certificate}"\n'
    with (
        FakeProxy(certificate, key, port),
        Etcd(folder / "etcd") as etcd,
        Nodes(folder, etcd, relays=True, configuration=endpoint) as nodes,
    ):
        for name, vault_port, lease in zip("abc", vault_ports, (5, 5, lagging_lease_seconds), strict=True):
            node = nodes.add(name)
            node.settings["vault"] = {"listen": f"127.0.0.1:{vault_port}"}
            node.settings["cluster"]["lease_seconds"] = lease
            node.configure()
            nodes.admit(node)
        yield nodes


@contextlib.contextmanager
def held_back(lagging: Node) -> Iterator[None]:
    """Keeps further changes from a node. If it was the leader, another takes over first."""
    with partition(lagging.etcd_relays):
        until(lambda: any(node.is_leader() for node in lagging.nodes if node is not lagging), bool)
        yield


def run_together(*tasks: Callable[[], object]) -> None:
    """Runs all tasks at once, because only the first calls after a change can find a node that lacks it."""
    with ThreadPoolExecutor(len(tasks)) as pool:
        running = [pool.submit(task) for task in tasks]
    if errors := [error for task in running if (error := task.exception())]:
        raise BaseExceptionGroup("some tasks failed", errors)


@pytest.mark.long
def test_no_node_denies_a_connection_that_another_has_reported(nodes: Nodes) -> None:
    current, _, lagging = nodes
    kms, lagging_kms = patient(current.connect("kms")), patient(lagging.connect("kms"))
    store = Store(kms, **proxy_settings())
    store.connect()
    key = store.create_key()
    store.disconnect()

    def use_when(is_reported: Callable[[], bool]) -> None:
        until(is_reported, bool)
        refused(lagging_kms.encrypt, NO_LEASE, KeyId=key, Plaintext=b"text")

    with held_back(lagging):
        run_together(
            store.connect,
            partial(use_when, lambda: store.state() == "CONNECTED"),
            partial(use_when, lambda: kms.describe_key(KeyId=key)["KeyMetadata"]["Enabled"]),
        )
    lagging.wait_until_ready()
    assert lagging_kms.encrypt(KeyId=key, Plaintext=b"text")["KeyId"] == key


@pytest.mark.long
def test_no_node_rejects_what_another_has_encrypted_during_a_rotation(nodes: Nodes) -> None:
    _, token = add_vault_user(nodes, "shop")
    current, _, lagging = nodes
    kms, lagging_kms = current.connect("kms"), lagging.connect("kms")
    transit, lagging_transit = (
        hvac.Client(f"http://{node.settings['vault']['listen']}", token).secrets.transit for node in (current, lagging)
    )
    old_text = transit.encrypt_data("k", "AAAA")["data"]["ciphertext"]
    old = kms.encrypt(KeyId="alias/k", Plaintext=b"text")
    key, blobs = old["KeyId"], []

    def decrypt(produce: Callable[..., dict[str, bytes]], **parameters: object) -> None:
        [blob] = (value for name, value in produce(**parameters).items() if name.endswith("CiphertextBlob"))
        blobs.append(blob)
        refused(lagging_kms.decrypt, NO_LEASE, CiphertextBlob=blob)

    def decrypt_in_transit(produce: Callable[[str, str], dict[str, dict[str, str]]], argument: str) -> None:
        text = produce("k", argument)["data"]["ciphertext"]
        with pytest.raises(hvac.exceptions.VaultDown):
            lagging_transit.decrypt_data("k", text)

    def verify_in_transit() -> None:
        mac = transit.generate_hmac("k", "AAAA")["data"]["hmac"]
        with pytest.raises(hvac.exceptions.VaultDown):
            lagging_transit.verify_signed_data("k", "AAAA", hmac=mac)

    def use_new_material() -> None:
        until(lambda: kms.list_key_rotations(KeyId=key)["Rotations"], bool)
        run_together(
            partial(decrypt, kms.encrypt, KeyId=key, Plaintext=b"text"),
            partial(decrypt, kms.re_encrypt, DestinationKeyId=key, CiphertextBlob=old["CiphertextBlob"]),
            partial(decrypt, kms.generate_data_key, KeyId=key, KeySpec="AES_256"),
            partial(decrypt, kms.generate_data_key_without_plaintext, KeyId=key, KeySpec="AES_256"),
            partial(decrypt, kms.generate_data_key_pair, KeyId=key, KeyPairSpec="ECC_NIST_P256"),
            partial(decrypt, kms.generate_data_key_pair_without_plaintext, KeyId=key, KeyPairSpec="ECC_NIST_P256"),
            partial(decrypt_in_transit, transit.encrypt_data, "AAAA"),
            partial(decrypt_in_transit, transit.rewrap_data, old_text),
            partial(decrypt_in_transit, transit.generate_data_key, "wrapped"),
            verify_in_transit,
        )

    with held_back(lagging):
        run_together(partial(kms.rotate_key_on_demand, KeyId=key), use_new_material)
    lagging.wait_until_ready()
    assert {lagging_kms.decrypt(CiphertextBlob=blob)["KeyId"] for blob in blobs} == {key}


@pytest.mark.long
def test_no_node_rejects_a_mac_that_another_has_made_with_a_new_version(nodes: Nodes) -> None:
    _, token = add_vault_user(nodes, "shop")
    current, _, lagging = nodes
    kms, lagging_kms = current.connect("kms"), lagging.connect("kms")
    vault = hvac.Client(f"http://{current.settings['vault']['listen']}", token)
    transit = vault.secrets.transit
    vault.write_data("transit/keys/mac", data={"type": "hmac", "key_size": 32})
    arguments = {"KeyId": "alias/mac", "Message": b"text", "MacAlgorithm": "HMAC_SHA_256"}

    def select_second_version(params: dict[str, bytes], **_: object) -> None:
        params["body"] = json.dumps(json.loads(params["body"]) | {"KeyVersion": 2}).encode()

    for client in (kms, lagging_kms):
        client.meta.events.register("before-call.kms", select_second_version)

    def use_new_version() -> None:
        until(lambda: transit.read_key("mac")["data"]["latest_version"], (2).__eq__)
        refused(lagging_kms.verify_mac, NO_LEASE, Mac=kms.generate_mac(**arguments)["Mac"], **arguments)

    with held_back(lagging):
        run_together(partial(transit.rotate_key, "mac"), use_new_version)
    lagging.wait_until_ready()
    assert lagging_kms.verify_mac(Mac=kms.generate_mac(**arguments)["Mac"], **arguments)["MacValid"]


@pytest.mark.long
def test_no_node_lacks_a_secret_version_that_another_has_described(nodes: Nodes) -> None:
    current, _, lagging = nodes
    secrets, lagging_secrets = current.connect("secretsmanager"), lagging.connect("secretsmanager")
    secrets.create_secret(Name="app", SecretString="first")

    def read_new_version() -> None:
        until(lambda: secrets.describe_secret(SecretId="app")["VersionIdsToStages"], lambda found: len(found) == 2)
        refused(lagging_secrets.get_secret_value, NO_LEASE, SecretId="app")

    with held_back(lagging):
        run_together(partial(secrets.put_secret_value, SecretId="app", SecretString="second"), read_new_version)
    lagging.wait_until_ready()
    assert lagging_secrets.get_secret_value(SecretId="app")["SecretString"] == "second"


def start_delayed_data_key(pool: ThreadPoolExecutor, kms: Client, key: str) -> Future[object]:
    """Rotates a key while a node lags, and returns a GenerateDataKey that waits for that node."""
    count = len(kms.list_key_rotations(KeyId=key)["Rotations"])
    pool.submit(kms.rotate_key_on_demand, KeyId=key)
    until(lambda: len(kms.list_key_rotations(KeyId=key)["Rotations"]), count.__lt__)
    delayed = pool.submit(kms.generate_data_key, KeyId=key, KeySpec="AES_256")
    assert wait([delayed], timeout=1).not_done
    return delayed


@pytest.mark.parametrize("lagging_lease_seconds", [60])
def test_a_data_key_waits_only_for_a_change_of_keys_and_is_then_authorized_again(nodes: Nodes) -> None:
    current, _, lagging = nodes
    kms = current.connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    kms.rotate_key_on_demand(KeyId=key)
    with ThreadPoolExecutor(4) as pool, held_back(lagging):
        ssm = current.connect("ssm")
        unrelated = pool.submit(ssm.put_parameter, Name="unrelated", Value="text", Type="String")
        until(lambda: ssm.describe_parameters()["Parameters"], bool)
        kms.generate_data_key(KeyId=key, KeySpec="AES_256")
        assert not unrelated.done()

        delayed = start_delayed_data_key(pool, kms, key)
        pool.submit(kms.disable_key, KeyId=key)
        until(lambda: kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"], "Disabled".__eq__)
    refused(delayed.result, "DisabledException")


@pytest.mark.parametrize("lagging_lease_seconds", [20])
def test_a_node_that_loses_its_lease_during_the_wait_returns_no_data_key(nodes: Nodes) -> None:
    current, _, lagging = nodes
    kms = current.connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    with ThreadPoolExecutor(2) as pool, held_back(lagging):
        delayed = start_delayed_data_key(pool, kms, key)
        with partition(current.etcd_relays + lagging.link_relays):
            refused(delayed.result, "KMSInternalException")


# A wait for this lease would exceed the client's timeout.
@pytest.mark.long
@pytest.mark.parametrize("lagging_lease_seconds", [120])
def test_a_node_that_restarts_without_etcd_waits_for_no_earlier_change(nodes: Nodes) -> None:
    first, restarted, lost = nodes
    kms, secrets = restarted.connect("kms"), restarted.connect("secretsmanager")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    kms.rotate_key_on_demand(KeyId=key)
    secret = secrets.create_secret(Name="app", SecretString="first")["ARN"]
    store = Store(patient(kms), **proxy_settings())
    nodes.stop_etcd()
    lost.kill()
    restarted.stop()
    restarted.spawn()
    for node in (first, restarted):
        node.reports("node_not_serving", "these do not: c", "serve-read-only")
    restarted.command("node", "serve-read-only", "--accept-risk")
    restarted.wait_until_ready()

    assert kms.encrypt(KeyId=key, Plaintext=b"text")["KeyId"] == key
    assert secrets.describe_secret(SecretId="app")["ARN"] == secret
    assert store.state() == "DISCONNECTED"
