"""Moves the system clock of a server. Only debug builds allow that."""

import os
import pathlib
import shutil
import struct


class MovedClock:
    """A copy of the program in `folder`, and the clock that all its processes see."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.program = str(shutil.copy(os.environ.get("STRONGROOM_TEST_BUILD", os.environ["STRONGROOM"]), folder))
        self.file = pathlib.Path(f"{self.program}.clock")
        self.file.write_bytes(bytes(16))

    def set_ahead(self, seconds: int) -> None:
        with self.file.open("r+b") as file:
            file.write(struct.pack("=q", seconds * 1000))
