"""Custom key stores on three nodes, one of which has no HSM. Each node has an S3 gateway."""

import dataclasses
from collections.abc import Iterator

import nodes as cluster_nodes
import pytest
from cluster import PASSWORD, ZONES, until
from deployment import Deployment, client
from fake_proxy import FakeProxy, self_signed
from key_stores import (
    HOST,
    Client,
    Read,
    Store,
    add_kmsuser,
    check_revocation,
    cluster_settings,
    is_kmsuser_locked,
    kms_reads,
    load,
    lock_kmsuser,
    object_calls,
    patient,
    proxy_settings,
    reset_kmsuser,
    secret_read,
)
from nodes import Nodes
from pages import free_ports
from zones import Zones

SERVICE = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'


@dataclasses.dataclass
class Site:
    nodes: Nodes
    proxy: FakeProxy
    gateways: list[Client]
    zones: Zones
    store: Store

    def calls(self, store: Store) -> list[Read]:
        """For each node: Decrypt, a secret, and an object under a bucket key."""
        key, calls = store.create_key(), []
        for node, s3 in zip(self.nodes, self.gateways, strict=True):
            kms, secrets = patient(node.connect("kms")), patient(node.connect("secretsmanager"))
            calls += [kms_reads(kms, key)[0], secret_read(secrets, key), object_calls(s3, key)[0]]
        return calls


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder, [port] = tmp_path_factory.mktemp("k"), free_ports(1)
    certificate, key = self_signed(folder, "proxy", HOST)
    endpoint = f'[[xks_endpoint]]\nuri = "https://{HOST}"\naddress = "127.0.0.1:{port}"\nca = "{certificate}"\n'
    with (
        FakeProxy(certificate, key, port) as proxy,
        cluster_nodes.running(folder, configuration=SERVICE + endpoint) as nodes,
        Deployment(tmp_path_factory.mktemp("s3")) as deployment,
    ):
        options = [*deployment.store_options(deployment.dev("store"), ("test", "test")), *deployment.tls_options()]
        keys = (nodes.root["AccessKeyId"], nodes.root["SecretAccessKey"])
        endpoints = [deployment.gateway(*options, data=str(node.data))[1] for node in nodes]
        gateways = [patient(client(endpoint, keys, deployment.folder / "s3.pem")) for endpoint in endpoints]
        zones = Zones(nodes)
        zones.begin(ZONES)
        zones.keep_authority()
        add_kmsuser(zones)
        store = Store(nodes.all[2].connect("kms"), **cluster_settings(zones))
        with zones.local(nodes.all[1]).session("kmsuser"):
            store.connect("USER_LOGGED_IN")
        store.connect()
        yield Site(nodes, proxy, gateways, zones, store)


@pytest.mark.long
def test_access_to_a_cluster_ends_on_every_node(site: Site) -> None:
    store, zones, calls = site.store, site.zones, site.calls(site.store)

    def after_new_password() -> None:
        store.wait("INVALID_CREDENTIALS")
        assert not is_kmsuser_locked(zones)
        store.reconnect(KeyStorePassword=PASSWORD)

    def after_lockout() -> None:
        store.wait("USER_LOCKED_OUT")
        reset_kmsuser(zones)
        store.reconnect(KeyStorePassword=PASSWORD)

    check_revocation(calls, lambda: store.kms.disconnect_custom_key_store(CustomKeyStoreId=store.id), store.connect)
    check_revocation(calls, lambda: reset_kmsuser(zones), after_new_password)
    check_revocation(calls, lambda: lock_kmsuser(zones), after_lockout)


def test_access_to_a_proxy_ends_on_every_node(site: Site) -> None:
    store = Store(patient(site.nodes.all[1].connect("kms")), **proxy_settings())
    store.connect()
    calls = site.calls(store)
    check_revocation(calls, lambda: store.kms.disconnect_custom_key_store(CustomKeyStoreId=store.id), store.connect)
    check_revocation(calls, site.proxy.stop, site.proxy.start)


@pytest.mark.long
def test_the_store_outlives_a_node_with_an_hsm(site: Site) -> None:
    first, *others = site.nodes
    key = site.store.create_key()
    calls = [kms_reads(node.connect("kms"), key)[0] for node in others]
    with load(calls) as callers:
        first.kill()
        counts = [len(caller.results) + 5 for caller in callers]
        until(lambda: all(len(one.results) > count for one, count in zip(callers, counts, strict=True)), bool)
    assert {code for caller in callers for _, code in caller.results} == {""}
    site.store.connect()
    for call in calls:
        call()
