"""A small file system in a mount namespace of its own, and a program that keeps filling it."""

import contextlib
import errno
import os
import pathlib
import shlex
import subprocess
import threading
from collections.abc import Iterator

import pytest

MIB = 1 << 20


class SmallDisk(contextlib.ExitStack):
    """A tmpfs at `folder`, which only `program`, a wrapper of the server's binary, sees there."""

    def __init__(self, folder: pathlib.Path, size_mib: int) -> None:
        super().__init__()
        folder.mkdir()
        mount = f'mount -t tmpfs -o size={size_mib}m,mode=700 none "$0" && echo mounted && exec cat'
        command = ["unshare", "--mount", "sh", "-c", mount, str(folder)]
        holder = self.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert holder.stdout
        if not holder.stdout.readline():
            self.close()
            pytest.skip("mounting a small disk needs root")
        self.contents = pathlib.Path(f"/proc/{holder.pid}/root{folder}")
        self._filler = self.contents / "filler"
        wrapper = folder.with_suffix(".sh")
        enter = f'nsenter --mount=/proc/{holder.pid}/ns/mnt env --chdir="$PWD"'
        wrapper.write_text(f'#!/bin/sh\nexec {enter} {shlex.quote(os.environ["STRONGROOM"])} "$@"\n')
        wrapper.chmod(0o700)
        self.program = str(wrapper)
        self._unmount = ["nsenter", "--mount", f"--target={holder.pid}", "umount", "--lazy", str(folder)]

    def unmount(self) -> None:
        subprocess.run(self._unmount, check=True)

    def fill(self, left_bytes: int = 0) -> None:
        """Takes all free space but `left_bytes`."""
        with self._filler.open("ab") as filler:
            while True:
                disk = os.fstatvfs(filler.fileno())
                if (excess := disk.f_bavail * disk.f_frsize - left_bytes) <= 0:
                    return
                try:
                    os.posix_fallocate(filler.fileno(), filler.tell(), excess)
                    return
                except OSError as error:
                    # If the server has taken space since the measurement, nothing was allocated.
                    if error.errno != errno.ENOSPC:
                        raise

    def free(self) -> None:
        self._filler.unlink()

    @contextlib.contextmanager
    def kept_full(self, pause: float = 0.005) -> Iterator[None]:
        """Takes all space that becomes free, with `pause` seconds between two attempts."""
        is_done = threading.Event()

        def keep_filling() -> None:
            while not is_done.wait(pause):
                self.fill()

        self.fill()
        thread = threading.Thread(target=keep_filling)
        thread.start()
        try:
            yield
        finally:
            is_done.set()
            thread.join()
