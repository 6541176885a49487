"""Wine, and a production server that enforces mutual TLS."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import PASSWORD, ZONES, Cluster, Operator, until
from pages import free_ports
from wine import Wine


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    server = Operator(tmp_path_factory.mktemp("server"))
    # Clients must find the server again after a restart.
    settings, [port] = server.folder / "server.toml", free_ports(1)
    settings.write_text(settings.read_text().removesuffix('0"\n') + f'{port}"\n')
    server.start()
    cluster = Cluster(server, Mode="NON_FIPS")
    cluster.add_hsm(ZONES[0])
    until(cluster.shown, lambda shown: "sealed" in shown["Hsms"][0].get("StateMessage", ""))
    server.unseal()
    cluster.initialize()
    cluster.activate()
    new = "req -x509 -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 9"
    server.openssl(f"{new} -keyout clientCA.key -out clientCA.crt -subj /CN=Machines")
    issuer = "-CA clientCA.crt -CAkey clientCA.key -addext basicConstraints=CA:FALSE"
    server.openssl(f"{new} -keyout machine.key -out machine.crt -subj /CN=Machine {issuer}")
    cluster.command("cluster", "mtls", "register-trust-anchor", "--path", "clientCA.crt", **cluster.admin)
    cluster.configuration = str(server.folder / "pkcs11.toml")
    Path(cluster.configuration).write_text(
        f"[[cluster]]\nname = 'payments'\nid = '{cluster.id}'\naddress = '{server.address()}'\n"
        "ca = 'customerCA.crt'\nclient_certificate = 'machine.crt'\nclient_key = 'machine.key'\n"
    )
    cluster.command("cluster", "mtls", "set-enforcement", "--level", "cluster", **cluster.admin)
    yield server
    server.stop()


@pytest.fixture(scope="session")
def wine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Wine]:
    wine = Wine(tmp_path_factory.mktemp("wine"))
    try:
        wine.start()
        wine.install_hsm_clients()
        yield wine
    finally:
        wine.stop()


@pytest.fixture(autouse=True)
def configuration(server: Operator, wine: Wine) -> Path:
    """Installs a working configuration at the default path."""
    folder = wine.drive / "Program Files" / "Strongroom"
    folder.mkdir(exist_ok=True)
    for name in ("pkcs11.toml", "customerCA.crt", "machine.crt", "machine.key"):
        shutil.copy(server.folder / name, folder)
    (wine.folder / "pin").write_text(f"alice:{PASSWORD}")
    return folder / "pkcs11.toml"
