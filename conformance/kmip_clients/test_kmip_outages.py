"""What clients and operators see while a server or its gateway is down."""

import contextlib
import http.client
import os

import pytest
from journal_site import Site
from kmip.core import enums
from kmip.pie.client import ProxyKmipClient
from kmip_nodes import gateway_of, new_client, unseal
from kmip_objects import GENERAL_FAILURE, create, material
from kmip_service import section
from kmip_wire import connect, reasons, request, step
from nodes import ACCOUNT, running
from pages import free_ports

CONTINUE = enums.BatchErrorContinuationOption.CONTINUE


@pytest.mark.long
def test_pykmip_reads_while_each_node_is_sealed_in_turn(tmp_path_factory: pytest.TempPathFactory) -> None:
    with running(tmp_path_factory.mktemp("n"), "ab", configuration=section(ACCOUNT)) as nodes:
        [port], hosts, ca = free_ports(1), ["127.0.0.1", "127.0.0.2"], nodes.folder / "gateways.pem"
        servers = [gateway_of(node, f"{host}:{port}") for node, host in zip(nodes, hosts, strict=True)]
        ca.write_text("".join(server.ca.read_text() for server in servers))
        identity = new_client(nodes.leader(), servers[0])
        files = [str(path) for path in (identity.certificate, identity.key, ca)]
        client = ProxyKmipClient(",".join(hosts), port, *files, config_file=os.devnull)
        with client:
            key = client.create(enums.CryptographicAlgorithm.AES, 256)
            created = client.get(key)
        for node, other in zip(nodes, reversed(hosts), strict=True):
            node.command("seal")
            with client:
                assert (client.get(key), client.proxy.host) == (created, other)
            unseal(node)


@pytest.mark.long
def test_an_open_connection_gets_errors_and_then_works_again(site: Site) -> None:
    node = site.begin(site.single("a"))
    server = gateway_of(node)
    identity = new_client(node, server)
    with connect(server, identity) as client:
        key = create(client, "master")
        fetched = material(client, key)
        for begin, end in [(lambda: node.command("seal"), lambda: unseal(node)), (node.stop, node.start)]:
            begin()
            assert client.reason("query") == GENERAL_FAILURE
            # Item Not Found would make a client create a new key.
            batch = request(4, step("locate"), step("get"), batch_error_continuation_option=CONTINUE)
            assert reasons(client.exchange(batch)) == [GENERAL_FAILURE] * 2
            with pytest.raises(OSError), connect(server, identity):
                pass
            end()
            assert material(client, key) == fetched


@pytest.mark.long
def test_a_server_that_has_never_heard_from_its_gateway_misses_it(site: Site) -> None:
    node = site.begin(site.single("a"))
    node.reports("gateway_down", "KMIP gateway")
    gateway_of(node)
    node.ends("gateway_down")


@pytest.mark.long
def test_the_http_listeners_of_a_sealed_node_keep_no_connection(tmp_path_factory: pytest.TempPathFactory) -> None:
    paths = {"vault": "/v1/secret/data/a", "crl": "/crl/a.crl", "acme": "/acme/a/directory"}
    ports = dict(zip(paths, free_ports(len(paths)), strict=True))
    with running(tmp_path_factory.mktemp("n"), "a") as nodes:
        [node] = nodes
        node.stop()
        node.settings |= {name: {"listen": f"127.0.0.1:{port}"} for name, port in ports.items()}
        node.settings["acme"]["url"] = f"http://127.0.0.1:{ports['acme']}"
        node.configure()
        node.start()
        node.command("seal")
        for name, path in paths.items():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", ports[name])) as connection:
                connection.request("GET", path)
                response = connection.getresponse()
                assert (response.status, response.will_close) == (503, True), name
