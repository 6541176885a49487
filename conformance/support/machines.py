"""Machines with the Debian package installed, each in its own mount and network namespace, on a private bridge.

Pages run there with their own paths, users, addresses and ports. Only systemd and ssh are imitated.
"""

import contextlib
import os
import pathlib
import re
import shlex
import shutil
import subprocess

import pytest
from pages import ROOT, process_group

ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
# Runs in the machine's folder, with the installed package in $0. The namespaces last until standard input closes.
BOOT = """
mkdir -p etc var home
mount -t tmpfs none etc
mkdir etc/upper etc/work
mount -t overlay -o "lowerdir=$0/etc:/etc,upperdir=etc/upper,workdir=etc/work" none /etc
mount -t overlay -o "lowerdir=$0/usr:/usr" none /usr
mount --bind var /var/lib
mount -t tmpfs -o mode=755 none /run
systemd-tmpfiles --create strongroom.conf
echo 127.0.0.1 localhost kms.example.com > /etc/hosts
ip link set lo up
echo ready
exec cat
"""


class Unit:
    """The settings of a unit file."""

    def __init__(self, text: str) -> None:
        self.settings = re.findall(r"^(\w+)=(.*)$", text.replace("\\\n", " "), re.MULTILINE)

    def all(self, name: str) -> list[str]:
        return [value for key, value in self.settings if key == name]

    def one(self, name: str) -> str:
        [value] = self.all(name)
        return value


class Machine:
    """Runs commands as root, in a folder that no other user can enter."""

    def __init__(self, network: "Network", name: str, address: str) -> None:
        self.network, self.name, self.address = network, name, address
        self.folder = network.folder / name
        self.folder.mkdir()
        (self.folder / "home").mkdir(0o700)
        self.services: dict[str, subprocess.Popen[bytes]] = {}
        self.holder = subprocess.Popen(
            ["unshare", "--mount", "--net", "sh", "-ec", BOOT, network.image],
            cwd=self.folder,
            env=ENVIRONMENT,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            process_group=network.group,
        )
        network.enter_context(self.holder)
        assert self.holder.stdout and self.holder.stdout.readline() == b"ready\n"
        self.enter = ["nsenter", f"--target={self.holder.pid}", "--mount", "--net"]

    def path(self, path: str) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self.holder.pid}/root{path}")

    def run(self, commands: str, typed: str = "") -> str:
        """Returns what the commands print, each of which must succeed. `systemctl` must begin its line."""
        printed = ""
        for part in filter(None, re.split(r"^(systemctl .*)\n?", commands, flags=re.MULTILINE)):
            if part.startswith("systemctl "):
                self._control(*part.split()[1:])
                continue
            done = self.attempt(part, typed)
            assert done.returncode == 0, f"on {self.name}: {part}{done.stdout}{done.stderr}{self.log()[-3000:]}"
            printed += done.stdout
        return printed

    def attempt(self, commands: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        hosts = "".join(f'{one.address}) {shlex.join(one.enter)} "${{@:2}}";; ' for one in self.network.machines)
        # `set -e` ignores a failure before `&&`.
        script = f"ssh() {{ case $1 in {hosts}*) false;; esac; }}\ncd {self.folder}/home\n{commands}\n[ $? = 0 ]"
        command = [*self.enter, "bash", "-euo", "pipefail", "-c", script]
        return subprocess.run(
            command, env=ENVIRONMENT, input=typed, capture_output=True, text=True, umask=0o022, check=False
        )

    def spawn(self, name: str, command: list[str], variables: dict[str, str], umask: int = 0o022) -> None:
        with (self.folder / f"{name}.log").open("ab") as log:
            self.services[name] = subprocess.Popen(
                [*self.enter, *command],
                env=ENVIRONMENT | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                umask=umask,
                process_group=self.network.group,
            )

    def kill(self, *names: str) -> None:
        for service in map(self.services.pop, names):
            service.kill()
            service.wait()

    def log(self, name: str = "strongroom") -> str:
        path = self.folder / f"{name}.log"
        return path.read_text() if path.exists() else ""

    def _control(self, verb: str, *words: str) -> None:
        assert verb in {"start", "stop", "restart"} or (verb, words[0]) == ("enable", "--now")
        for name in [word for word in words if word != "--now"]:
            if verb in {"stop", "restart"} and (service := self.services.pop(name, None)):
                service.terminate()
                # etcd ends by the signal itself.
                assert service.wait() in {0, -15}, self.log(name)[-3000:]
            if verb != "stop" and name not in self.services:
                self._start(name)

    def _start(self, name: str) -> None:
        """Starts a unit with its command, environment, user, folders and umask. It is never restarted."""
        unit = Unit(self.path(f"/usr/lib/systemd/system/{name}.service").read_text())
        assignments = unit.all("Environment")
        for file in unit.all("EnvironmentFile"):
            if not file.startswith("-") or self.path(file[1:]).exists():
                assignments += self.path(file.removeprefix("-")).read_text().splitlines()
        variables = dict(assignment.split("=", 1) for assignment in assignments)
        command = [re.sub(r"\$\{(\w+)\}", lambda it: variables[it[1]], word) for word in unit.one("ExecStart").split()]
        user, mode = unit.one("User"), unit.one("StateDirectoryMode")
        self.run(f"install -d -o {user} -g {user} -m {mode} /var/lib/{unit.one('StateDirectory')}")
        as_user = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups", "--no-new-privs"]
        self.spawn(name, [*as_user, *command], variables, int(unit.one("UMask"), 8))


class Network(contextlib.ExitStack):
    """Machines in 10.0.0.0/24, which reach nothing else. `client` has the bridge.

    The package is the file that `STRONGROOM_PACKAGE` names, or else is made of the program under test.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        can_mount = subprocess.run(["unshare", "--mount", "--net", "true"], capture_output=True, check=False)
        if can_mount.returncode:
            pytest.skip("machines with their own users and addresses need root")
        self.folder, self.image = folder, folder / "image"
        self.machines: list[Machine] = []

    def __enter__(self) -> "Network":
        self._install(os.environ.get("STRONGROOM_PACKAGE") or self._build())
        self.group = self.enter_context(process_group())
        self.client = Machine(self, "client", "10.0.0.100")
        self.client.run("ip link add hub up type bridge\nip address add 10.0.0.100/24 dev hub")
        return self

    def add(self, name: str, number: int) -> Machine:
        machine = Machine(self, name, f"10.0.0.{number}")
        # A replacement has the same hardware address, so that no neighbor's cache is outdated.
        card = f"name eth0 address 02:00:00:00:00:{number:02x} netns {machine.holder.pid}"
        self.client.run(f"ip link add name to-{name} up master hub type veth peer {card}")
        machine.run(f"ip address add {machine.address}/24 dev eth0\nip link set eth0 up")
        self.machines.append(machine)
        return machine

    def destroy(self, machine: Machine) -> None:
        """Cuts the machine off, so that its peers get no answer, and discards its disk."""
        self.client.run(f"ip link delete to-{machine.name}")
        machine.kill(*machine.services)
        machine.holder.kill()
        machine.holder.wait()
        self.machines.remove(machine)
        shutil.rmtree(machine.folder)

    def _build(self) -> str:
        command = [str(ROOT / "packaging/debian/build"), os.environ["STRONGROOM"], str(self.folder)]
        uncompressed = os.environ | {"DPKG_DEB_COMPRESSOR_TYPE": "none"}
        return subprocess.check_output(command, env=uncompressed, text=True).strip()

    def _install(self, package: str) -> None:
        """Installs the package into `image`, and runs its scripts on a copy of this machine's users."""
        for folder in ("etc", "var/lib/dpkg/info", "var/lib/dpkg/updates"):
            (self.image / folder).mkdir(parents=True)
        (self.image / "var/lib/dpkg/status").touch()
        for name in ("passwd", "group"):
            shutil.copy(f"/etc/{name}", self.image / "etc")
        options = [f"--root={self.image}", "--log=/dev/null", "--force-script-chrootless,depends,unsafe-io"]
        subprocess.run(["dpkg", *options, "--install", package], env=ENVIRONMENT, umask=0o022, check=True)
