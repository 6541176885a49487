"""The XKS proxy on three nodes, one of which has no HSM."""

import contextlib
import os
import pathlib
import signal
import ssl
import time

import nodes as cluster_nodes
import pytest
from cluster import PASSWORD, ZONES, until
from etcd import Authority
from pages import free_ports
from xks import Client, ProxyError, key_store_table, listener_table, new_credential, replace
from zones import Zones


def wait_until_steady(clients: list[Client]) -> None:
    """Waits until no client has failed for longer than an attempt to connect to an HSM takes."""
    start = last_failure = time.monotonic()
    while time.monotonic() - last_failure < 5:
        if any(client.problem() for client in clients):
            last_failure = time.monotonic()
            assert last_failure - start < 40
        time.sleep(0.1)


def test_every_node_serves_until_an_admin_changes_the_password(folder: pathlib.Path) -> None:
    with cluster_nodes.running(folder) as nodes:
        zones = Zones(nodes)
        zones.begin(ZONES)
        zones.keep_authority()
        machine = zones.remote(nodes.all[0])
        machine.add_user("one")
        options = "--key-length-bytes 32 --share-crypto-users one --attributes encrypt=true decrypt=true"
        machine.answer(f"key generate-symmetric aes --label shared {options}")

        files = folder / "proxy"
        files.mkdir()
        Authority(files).issue("proxy")
        context, credential = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), new_credential()
        context.load_verify_locations(files / "ca.pem")
        table = key_store_table(files, "one", zones.id, credential)
        clients = [Client(port, context, credential) for port in free_ports(3)]
        for node, client in zip(nodes, clients, strict=True):
            node.stop()
            nodes.more_configuration = listener_table(client.port, files) + table
            node.configure()
            node.start()

        def wait_for_all() -> None:
            until(lambda: [client.problem() for client in clients], lambda problems: not any(problems))

        wait_for_all()
        encrypted = clients[2].encrypt("shared")
        assert [client.decrypt("shared", encrypted) for client in clients] == [b"data"] * 3

        [process] = nodes.all[1].hsm_processes()
        os.kill(process, signal.SIGSTOP)
        try:
            wait_until_steady(clients)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGCONT)

        # The file gets the next password before the cluster does.
        replace(files / "one.password", f"early {PASSWORD}")
        until(lambda: [client.problem() for client in clients], lambda seen: all("rejected" in one for one in seen))
        machine.manage(f"user change-password --username one --role crypto-user --password 'early {PASSWORD}'")
        (files / "one.password").touch()
        wait_for_all()

        machine.manage(f"user change-password --username one --role crypto-user --password 'new {PASSWORD}'")
        for client in clients * 4:
            with pytest.raises(ProxyError, match=r"InvalidStateException|DependencyTimeoutException"):
                client.decrypt("shared", encrypted)
        replace(files / "one.password", f"new {PASSWORD}")
        wait_for_all()
        assert [client.decrypt("shared", encrypted) for client in clients] == [b"data"] * 3
