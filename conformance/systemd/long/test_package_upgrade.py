"""Upgrades of the package, and drop-ins for the units of version 0.3.0, which had no readiness or confined gateway."""

import os
import pathlib
from collections.abc import Callable

import pytest
from installed import (
    AS_ADMINISTRATOR,
    CONFIG,
    DATA,
    GATEWAY_CERTIFICATE,
    READ_BACK,
    as_service,
    check_isolation,
    set_up,
)
from machines import Machine, Network
from previous_release import PREVIOUS_FORMAT, RELEASES, Release

pytestmark = pytest.mark.timeout(600)

GATEWAY = "[Service]\nExecStart=\nExecStart=/usr/bin/strongroom s3"
OBJECTS = "--folder /var/lib/strongroom-s3/objects"


@pytest.fixture
def release() -> Release:
    return PREVIOUS_FORMAT


@pytest.fixture
def old(network: Network, release: Release, old_package: Callable[[Release], pathlib.Path]) -> Machine:
    os.link(old_package(release), network.shared / "old.deb")
    machine = network.add("old", 1, "/shared/old.deb")
    set_up(machine, "--auto-unseal")
    return machine


def upgrade(machine: Machine, options: str = "", restart: str = "strongroom strongroom-s3") -> None:
    """An object stays readable after the upgrade, after restarting these units, and after a reboot."""
    aws = f"{AS_ADMINISTRATOR}aws {options}"
    read = f"{aws} s3 cp s3://orders/note - | cmp - note\n{READ_BACK}"
    machine.run("systemctl restart strongroom\nsystemctl enable --now strongroom-s3")
    machine.wait(f"{aws} s3 ls")
    machine.run(f"{aws} s3 mb s3://orders\n{aws} s3 cp note s3://orders/")
    process, settings = machine.show("strongroom", "MainPID"), machine.path(CONFIG).read_text()
    assert "WARNING" not in machine.run(f"dpkg --install strongroom_*.deb\nsystemctl reload strongroom\n{read}")
    assert (machine.show("strongroom", "MainPID"), machine.path(CONFIG).read_text()) == (process, settings)
    machine.run(f"systemctl try-restart {restart}")
    machine.wait(read)
    machine.reboot()
    machine.wait(read)
    machine.run(f"{aws} s3 cp note s3://orders/later\nsystemctl reload strongroom strongroom-s3")


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_the_packaged_units_and_their_removal(old: Machine) -> None:
    # The gateway can restart while the old server still runs.
    upgrade(old, restart="strongroom-s3")
    check_isolation(old)
    assert "keys are still in" in old.run(f"dpkg --purge strongroom\ntest -s {DATA}/hsm.seal\ntest ! -e {CONFIG}")
    assert not old.run("systemctl list-units --no-legend --state active,activating 'strongroom*'")


def test_a_gateway_with_its_own_certificate_and_folder(old: Machine) -> None:
    renew = f"{GATEWAY_CERTIFICATE}\ninstall -D -o strongroom -m 400 -t /opt/tls s3.pem s3.key"
    old.run(f"{renew}\ninstall -d -o strongroom /srv/objects")
    settings = f"""{GATEWAY} --service {DATA}/s3.sock --folder /srv/objects \\
          --listen 0.0.0.0:443 --certificate /opt/tls/s3.pem --key=/opt/tls/s3.key
        ReadWritePaths=/srv/objects
        CapabilityBoundingSet=CAP_NET_BIND_SERVICE
        AmbientCapabilities=CAP_NET_BIND_SERVICE"""
    old.edit("strongroom-s3", settings)
    upgrade(old, "--endpoint-url https://s3.example.com --ca-bundle s3.pem")
    check_isolation(old)
    old.run(renew)
    old.wait("curl --cacert s3.pem https://s3.example.com")


def test_the_upgrade_warns_of_drop_ins_that_need_a_change(old: Machine) -> None:
    old.run(f"{GATEWAY_CERTIFICATE}\ninstall -o strongroom -m 400 s3.pem s3.key /etc/strongroom")
    tls = "--certificate /etc/strongroom/s3.pem --key /etc/strongroom/s3.key"
    settings = f"{GATEWAY} --service {DATA}/s3.sock {OBJECTS} {tls}"
    old.edit("strongroom-s3", settings)
    old.edit("strongroom", "[Service]\nReadWritePaths=/mnt\n")
    printed = old.run("dpkg --install strongroom_*.deb")
    assert "move its files to /etc/strongroom-s3" in printed and "ReadWritePaths=-" in printed
    old.run("mkdir /etc/strongroom-s3\nmv /etc/strongroom/s3.* /etc/strongroom-s3")
    old.edit("strongroom-s3", settings.replace("/etc/strongroom/", "/etc/strongroom-s3/"))
    old.run("systemctl restart strongroom strongroom-s3\ncurl --cacert s3.pem https://s3.example.com:9000")


def test_a_gateway_with_a_remote_store_behind_a_proxy(old: Machine) -> None:
    store = "strongroom dev --listen 127.0.0.1:5000 --data /var/lib/store/data"
    old.write(
        "/etc/systemd/system/store.service", f"[Service]\nDynamicUser=yes\nStateDirectory=store\nExecStart={store}"
    )
    old.run("systemctl add-wants multi-user.target store\nsystemctl start store")
    old.wait("grep _KEY /var/lib/store/data/aws.env | install -D -o strongroom -m 400 /dev/stdin /opt/store/keys")
    old.write("/etc/tmpfiles.d/proxy.conf", "d /run/strongroom-s3 2750 strongroom www-data\n")
    old.run("ln -s /opt/store/keys /etc/store.credentials\nsystemd-tmpfiles --create proxy.conf")
    options = f"--service {DATA}/s3.sock --store http://localhost:5000 --store-credentials /etc/store.credentials"
    old.edit("strongroom-s3", f"{GATEWAY} {options}\n")
    upgrade(old)
    socket = "/run/strongroom-s3/front.sock"
    options += f" --socket {socket} --socket-group"
    old.edit("strongroom-s3", f"{GATEWAY} {options}\nReadWritePaths=/run/strongroom-s3")
    old.run(f"systemctl restart strongroom-s3\nrunuser -u www-data -- curl --unix-socket {socket} localhost")
    check_isolation(old)


def test_a_server_with_another_configuration_and_data_folder(old: Machine) -> None:
    old.run(f"""systemctl stop strongroom
        mv {DATA} /srv/keys
        sed 's|{DATA}|/srv/keys|' {CONFIG} > /etc/strongroom/own.toml
        echo unused > {CONFIG}""")
    start = "/usr/bin/strongroom serve --config /etc/strongroom/own.toml"
    old.edit("strongroom", f"[Service]\nExecStart=\nExecStart={start}\nReadWritePaths=/srv/keys\n")
    old.edit("strongroom-s3", f"{GATEWAY} --service /srv/keys/s3.sock {OBJECTS}\n")
    upgrade(old)
    old.edit("strongroom-s3", "[Service]\nTemporaryFileSystem=/srv/keys:ro\n")
    assert "orders" in old.run(f"{AS_ADMINISTRATOR}systemctl restart strongroom-s3\naws s3 ls")
    assert not old.run(f"{as_service(old, 'strongroom-s3')} ls /srv/keys")


@pytest.mark.parametrize("unit", ["strongroom", "strongroom-s3"])
def test_a_full_copy_of_one_unit(old: Machine, unit: str) -> None:
    old.run(f"cp /usr/lib/systemd/system/{unit}.service /etc/systemd/system\nsystemctl daemon-reload")
    upgrade(old)
