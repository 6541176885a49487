"""A network with only a loopback interface, so that a wrong endpoint cannot reach AWS."""

import ctypes
import os
import pathlib
import socket
import subprocess

CLONE_NEWNS = 0x0002_0000
CLONE_NEWUSER = 0x1000_0000
CLONE_NEWNET = 0x4000_0000


def is_available() -> bool:
    command = ["unshare", "--user", "--map-root-user", "--mount", "--net", "true"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def enter(hosts: pathlib.Path) -> None:
    """Moves this process into new namespaces for good, with `hosts` as /etc/hosts. It must have no other thread."""
    user, group = os.getuid(), os.getgid()
    # Python 3.11 has no os.unshare.
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), f"unshare: {os.strerror(ctypes.get_errno())}")
    for name, text in [("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")]:
        pathlib.Path("/proc/self", name).write_text(text)
    path = {"PATH": os.pathsep.join([os.environ["PATH"], "/usr/sbin", "/sbin"])}
    subprocess.run(["ip", "link", "set", "lo", "up"], env=path, check=True)
    subprocess.run(["mount", "--bind", hosts, "/etc/hosts"], env=path, check=True)
    assert [name for _, name in socket.if_nameindex()] == ["lo"]
