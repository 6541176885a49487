"""`xtask/debian-packages` enables and starts nothing, as root on a Debian system that runs systemd."""

import pathlib
from collections.abc import Iterator

import pytest
from machines import Machine, Network, require_image
from pages import ROOT

SCRIPT = "/shared/debian-packages"
# It has a service, a socket and a SysV script.
PACKAGE = "openssh-server"


@pytest.fixture
def machine(tmp_path: pathlib.Path) -> Iterator[Machine]:
    """A machine that already runs HAProxy."""
    require_image()
    script = tmp_path / "debian-packages"
    script.write_bytes((ROOT / "xtask/debian-packages").read_bytes())
    script.chmod(0o755)
    with Network(tmp_path, script) as network:
        machine = Machine(network, "first", 1)
        machine.install("haproxy")
        machine.run("systemctl is-active haproxy")
        yield machine


def services(machine: Machine) -> str:
    """What starts at boot, what is active, and which instance of HAProxy runs."""
    return machine.run("""
        find /etc/systemd /etc/rc?.d -type l | sort
        systemctl list-units --type=service,socket,timer --state=active --plain --no-legend
        systemctl show --property=InvocationID haproxy
    """)


def test_unpacking_changes_nothing_outside_its_folder_even_if_killed(machine: Machine) -> None:
    files = "find /etc /usr /var/lib /var/cache -xdev -printf '%p %C@\\n' | sort"
    machine.write("killer/tar", '#!/bin/sh\nhead -c 50000 | /bin/tar "$@"\nkill -KILL 0\n')
    machine.run("chmod +x killer/tar")
    before = services(machine), machine.run(files)
    unpack = f"{SCRIPT} unpack packages {PACKAGE}"
    assert machine.attempt(f"PATH=$PWD/killer:$PATH setsid --wait {unpack}").returncode == 128 + 9
    machine.run(f"{unpack}\n{SCRIPT} run packages /usr/sbin/sshd -V")
    assert (services(machine), machine.run(files)) == before


def test_installing_leaves_services_alone_unlike_apt(machine: Machine) -> None:
    before = services(machine)
    machine.run(f"{SCRIPT} install {PACKAGE}\n/usr/sbin/sshd -V")
    assert services(machine) == before
    machine.run(f"apt-get purge {PACKAGE}\napt-get install {PACKAGE}")
    assert "multi-user.target.wants/ssh.service" in services(machine)
