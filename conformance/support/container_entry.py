"""Confines itself as a container runtime would, and executes a program of the image.

Usage: container_entry.py CONFIGURATION [COMMAND...]. Without a command, it first mounts the container's volumes.
"""

import ctypes
import json
import os
import platform
import resource
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

# The default of Podman and Buildah, which CRI-O also uses as RuntimeDefault with small changes.
SECCOMP = Path("/usr/share/containers/seccomp.json")
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
# What containers inherit from a runtime that systemd starts.
MEMLOCK_BYTES = 8 << 20
PR_CAPBSET_DROP = 24
ACTIONS = {"SCMP_ACT_ALLOW": 0x7FFF_0000, "SCMP_ACT_ERRNO": 0x5_0000}
OPERATORS = {"SCMP_CMP_NE": 1, "SCMP_CMP_EQ": 4}

libc, libseccomp = ctypes.CDLL(None), ctypes.CDLL("libseccomp.so.2")


class Comparison(ctypes.Structure):
    _fields_ = (("index", ctypes.c_uint), ("op", ctypes.c_int), ("a", ctypes.c_uint64), ("b", ctypes.c_uint64))


def mount(configuration: dict[str, Any]) -> None:
    root = configuration["root"]
    commands = [["--bind", root, root], ["--types=proc", "proc", f"{root}/proc"]]
    commands += [["--bind", f"--options={mode}", source, root + path] for source, path, mode in configuration["mounts"]]
    if configuration["is_read_only"]:
        commands.append(["--options=remount,bind,ro", root])
    for arguments in commands:
        subprocess.run(["mount", "--no-mtab", *arguments], check=True)


def seccomp_filter() -> ctypes.c_void_p:
    """The profile as it applies to a container without capabilities. Loading it also sets no_new_privs."""
    profile = json.loads(SECCOMP.read_text())
    libseccomp.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(libseccomp.seccomp_init(ACTIONS[profile["defaultAction"]] | profile["defaultErrnoRet"]))
    for rule in profile["syscalls"]:
        if rule["includes"].get("caps") or ARCHITECTURE not in rule["includes"].get("arches", [ARCHITECTURE]):
            continue
        action = ACTIONS[rule["action"]] | rule.get("errnoRet", 0)
        tests = [Comparison(test["index"], OPERATORS[test["op"]], test["value"]) for test in rule["args"] or []]
        for name in rule["names"]:
            if (number := libseccomp.seccomp_syscall_resolve_name(name.encode())) >= 0:
                libseccomp.seccomp_rule_add_array(context, action, number, len(tests), (Comparison * 6)(*tests))
    return context


def main(path: str, *command: str) -> None:
    configuration = json.loads(Path(path).read_text())
    if not command:
        mount(configuration)
    context, arguments = seccomp_filter(), command or configuration["arguments"]
    resource.setrlimit(resource.RLIMIT_MEMLOCK, (MEMLOCK_BYTES, MEMLOCK_BYTES))
    for capability in range(int(Path("/proc/sys/kernel/cap_last_cap").read_text()) + 1):
        assert libc.prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0
    os.chroot(configuration["root"])
    os.setgroups(configuration["groups"])
    os.setgid(configuration["groups"][0])
    os.setuid(configuration["user"])
    os.chdir(configuration["folder"])
    # Python ignores it, and the program would inherit that.
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    assert libseccomp.seccomp_load(context) == 0
    os.execvpe(arguments[0], list(arguments), configuration["environment"])


if __name__ == "__main__":
    main(*sys.argv[1:])
