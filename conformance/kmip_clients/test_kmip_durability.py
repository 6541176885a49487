"""Objects of production servers survive kills, the loss of a site, and a change of the leader."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import ZONES, Cluster
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from journal_outage import begin, outage
from journal_site import Site, destroy, wait
from key_stores import Store, add_kmsuser, cluster_settings
from kmip.core import enums
from kmip_gateway import Gateway, Identity
from kmip_nodes import gateway_of, new_client
from kmip_objects import DENIED, GENERAL_FAILURE, UNAUTHENTICATED, create, creation, locate, material
from kmip_service import section
from kmip_wire import connect, only, reasons, request
from nodes import ACCOUNT, Node, running


def kill_during_creation(node: Node, server: Gateway, identity: Identity, prefix: str) -> dict[str, str]:
    """Returns the identifiers of the confirmed keys by name."""
    confirmed: dict[str, str] = {}

    def write(writer: int) -> None:
        with connect(server, identity) as client:
            for number in itertools.count():
                name = f"{prefix}-{writer}-{number}"
                results = client.exchange(request(4, creation(name)))
                if reasons(results) == [GENERAL_FAILURE]:
                    return
                confirmed[name] = str(only(results[0], "response_payload", "unique_identifier"))

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, writer) for writer in range(3)]
        try:
            wait(node, lambda: len(confirmed) >= 10 or any(writer.done() for writer in writers))
        finally:
            node.kill()
    for writer in writers:
        writer.result()
    assert len(confirmed) >= 10
    return confirmed


def fetch_all(server: Gateway, identity: Identity, keys: dict[str, str]) -> dict[str, bytes]:
    with connect(server, identity) as client:
        assert set(locate(client)) >= set(keys.values())
        assert all(locate(client, name) == [key] for name, key in keys.items())
        return {name: material(client, key) for name, key in keys.items()}


def test_neither_a_kill_nor_the_loss_of_the_disk_loses_a_confirmed_key(site: Site) -> None:
    node = site.begin(site.single("a"))
    server = gateway_of(node)
    identity = new_client(node, server)
    keys = kill_during_creation(node, server, identity, "kill")
    node.start()
    fetched = fetch_all(server, identity, keys)

    keys |= kill_during_creation(node, server, identity, "loss")
    destroy(node)
    assert fetch_all(gateway_of(site.restored("b")), identity, keys).items() > fetched.items()


def test_an_outage_of_the_journal_refuses_only_new_objects(site: Site) -> None:
    node = begin(site, site.single("a"))
    server = gateway_of(node)
    with connect(server, new_client(node, server)) as client:
        key = create(client, "before")
        with outage(site):
            assert reasons(client.exchange(request(4, creation("during")))) == [GENERAL_FAILURE]
            client.call("activate", unique_identifier=key)
            assert (locate(client), len(material(client, key))) == ([key], 32)
        create(client, "during")


def test_a_key_in_a_custom_key_store_protects_objects_while_it_is_connected(site: Site) -> None:
    node = site.begin(site.single("a"))
    cluster = Cluster(node)
    cluster.begin(ZONES)
    add_kmsuser(cluster)
    store, server = Store(node.connect("kms"), **cluster_settings(cluster)), gateway_of(node)
    store.connect()
    with connect(server, new_client(node, server, "--key", store.create_key())) as client:
        key, gcm, data = create(client, "k"), {"block_cipher_mode": enums.BlockCipherMode.GCM}, b"ledger"
        client.call("activate", unique_identifier=key)
        fields = {"unique_identifier": key, "cryptographic_parameters": gcm, "data": data}
        encrypted = client.call("encrypt", **fields)
        ciphertext = encrypted["data"][0] + encrypted["authenticated_encryption_tag"][0]
        assert AESGCM(material(client, key)).decrypt(encrypted["iv_counter_nonce"][0], ciphertext, None) == data
        store.disconnect()
        assert client.reason("encrypt", **fields) == DENIED


@pytest.mark.long
def test_all_nodes_agree_at_once_and_outlive_their_leader(tmp_path_factory: pytest.TempPathFactory) -> None:
    with running(tmp_path_factory.mktemp("n"), configuration=section(ACCOUNT)) as nodes:
        leader, followers = nodes.leader(), nodes.followers()
        kms, iam = leader.connect("kms"), leader.connect("iam")
        arn = kms.create_key()["KeyMetadata"]["Arn"]
        servers = [gateway_of(node) for node in followers]
        identity = new_client(leader, servers[0], "--key", arn, "--days", "5")
        followers[1].reports("kmip_certificate_expiring", "client db", "kmip renew")
        with connect(servers[0], identity) as writer, connect(servers[1], identity) as reader:
            assert locate(reader) == []
            key = create(writer, "shared")
            assert (locate(reader), material(reader, key)) == ([key], material(writer, key))
            kms.disable_key(KeyId=arn)
            assert reader.reason("get", unique_identifier=key) == DENIED
            kms.enable_key(KeyId=arn)
            [certificate] = iam.list_signing_certificates(UserName="db")["Certificates"]
            for status, reason in [("Inactive", UNAUTHENTICATED), ("Active", 0)]:
                iam.update_signing_certificate(UserName="db", CertificateId=certificate["CertificateId"], Status=status)
                assert reader.reason("get", unique_identifier=key) == reason

        keys = kill_during_creation(leader, gateway_of(leader), identity, "kill")
        nodes.leader()
        assert fetch_all(servers[0], identity, keys) == fetch_all(servers[1], identity, keys)
