"""PowerDNS signs a zone with keys in the HSM."""

import contextlib
import pathlib
import sqlite3
import subprocess

import dns.dnssec
import dns.exception
import dns.message
import dns.name
import dns.query
import dns.rrset
import pytest
from deployment import eventually
from hsm import Hsm
from pages import free_ports

SCHEMA = pathlib.Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql")
# PowerDNS loads only modules that are registered with p11-kit, as the Debian package's is.
REGISTER = 'mount --bind modules /usr/share/p11-kit/modules && exec "$@"'
REGISTERED = ("unshare", "--map-root-user", "--mount", "sh", "-c", REGISTER, "sh")
ZONE = "example.test"
RECORDS = f"""
{ZONE}. 60 IN SOA ns.{ZONE}. admin.{ZONE}. 1 60 60 60 60
{ZONE}. 60 IN NS ns.{ZONE}.
ns.{ZONE}. 60 IN A 192.0.2.1
"""


def signed(port: int, name: str, kind: str) -> list[dns.rrset.RRset]:
    """Returns the records and their signatures, or nothing while the server does not answer."""
    query = dns.message.make_query(name, kind, want_dnssec=True)
    with contextlib.suppress(OSError, dns.exception.Timeout):
        return dns.query.tcp(query, "127.0.0.1", port=port, timeout=30).answer
    return []


@pytest.mark.parametrize(("key_type", "algorithm"), [("EC:prime256v1", "ecdsa256"), ("RSA:2048", "rsasha256")])
def test_a_signed_zone_validates(tmp_path_factory: pytest.TempPathFactory, key_type: str, algorithm: str) -> None:
    folder, [port] = tmp_path_factory.mktemp("dns"), free_ports(1)
    hsm = Hsm(folder)
    with contextlib.closing(sqlite3.connect(folder / "zones.db")) as database:
        database.executescript(SCHEMA.read_text())
    (folder / "modules").mkdir()
    (folder / "modules/strongroom.module").write_text(f"module: {hsm.module}\n")
    (folder / "zone").write_text(RECORDS)
    (folder / "pdns.conf").write_text(
        f"launch=gsqlite3\ngsqlite3-database={folder}/zones.db\ngsqlite3-dnssec=yes\nsecurity-poll-suffix=\n"
        f"local-address=127.0.0.1\nlocal-port={port}\nsocket-dir={folder}\n"
    )
    hsm.start()
    try:
        hsm.tool("--keypairgen", "--key-type", key_type, "--label", "zone", "--id", "01")
        # PowerDNS searches all slots for the label, and must get past an unused one.
        with pathlib.Path(hsm.environment()["STRONGROOM_PKCS11"]).open("a") as file:
            file.write("slot = 1\n")
        util = (*REGISTERED, "pdnsutil", f"--config-dir={folder}")
        hsm.run(*util, "load-zone", ZONE, "zone")
        hsm.run(*util, "hsm", "assign", ZONE, algorithm, "ksk", "strongroom", "development", "1234", "zone", "zone")
        hsm.run(*util, "rectify-zone", ZONE)
        serve = [*REGISTERED, "/usr/sbin/pdns_server", f"--config-dir={folder}"]
        with subprocess.Popen(serve, cwd=folder, env=hsm.environment()) as server:
            try:
                eventually(lambda: bool(signed(port, ZONE, "DNSKEY")))
                keys, _ = signed(port, ZONE, "DNSKEY")
                for name, kind in ((ZONE, "DNSKEY"), (ZONE, "SOA"), (f"ns.{ZONE}", "A")):
                    records, signatures = signed(port, name, kind)
                    dns.dnssec.validate(records, signatures, {dns.name.from_text(ZONE): keys})
            finally:
                server.kill()
    finally:
        hsm.stop()
