"""Moves the system clock of a server. Only debug builds allow that."""

import datetime
import os
import pathlib
import shutil
import struct

import pytest
from botocore.compat import HAS_CRT


class MovedClock:
    """A copy of the program in `folder`, and the clock that all its processes see."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.program = str(shutil.copy(os.environ.get("STRONGROOM_TEST_BUILD", os.environ["STRONGROOM"]), folder))
        self.file = pathlib.Path(f"{self.program}.clock")
        self.file.write_bytes(bytes(16))
        self.ahead = datetime.timedelta()

    def set_ahead(self, seconds: int) -> None:
        with self.file.open("r+b") as file:
            file.write(struct.pack("=q", seconds * 1000))
        self.ahead = datetime.timedelta(seconds=seconds)

    def now(self) -> datetime.datetime:
        return datetime.datetime.now(datetime.UTC) + self.ahead

    def sign_requests(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Makes botocore sign with this clock's time. It signs with awscrt if that is installed."""
        for signer in ["botocore.auth", "botocore.crt.auth"] if HAS_CRT else ["botocore.auth"]:
            monkeypatch.setattr(f"{signer}.get_current_datetime", lambda **_: self.now())
